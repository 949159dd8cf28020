//! `pd ingest mail`: submits an email that a mail server pipes to standard input.

use std::io::BufRead as _;

use base64::prelude::{BASE64_STANDARD, Engine as _};
use pd_sources::email::Collector;
use pd_wire::endpoints;
use pd_wire::rest::envelope::One;
use pd_wire::rest::integration::IncomingMail;

use crate::error::Exit;
use crate::session::Session;

/// Receive email from a mail server
#[derive(Debug, clap::Args)]
pub struct Args {
    #[command(subcommand)]
    command: Command,
}

#[derive(Debug, clap::Subcommand)]
enum Command {
    Mail(Email),
}

/// Deliver an email from standard input to its integration
///
/// Exits with code 0 once the email is stored, 65 if it is permanently rejected, and 75 if the mail server should
/// retry.
#[derive(Debug, clap::Args)]
#[command(after_long_help = "Examples:\n  $ cat message | pd ingest mail --to db@pd.example.com")]
struct Email {
    /// Recipient address, instead of the recipients in the email headers
    #[arg(long, value_name = "ADDRESS")]
    to: Vec<String>,
    /// Envelope sender; empty for a bounce
    #[arg(long, value_name = "ADDRESS")]
    sender: Option<String>,
}

pub async fn run(session: &mut Session, args: Args) -> anyhow::Result<Exit> {
    let Command::Mail(email) = args.command;
    let Err(error) = send(session, email).await else { return Ok(Exit::Ok) };
    session.report_error(&error);
    // Only a 400 response is a permanent failure. Other errors, such as a wrong token or URL, can be fixed while
    // the email waits in the mail server's queue.
    let is_permanent = matches!(error.downcast_ref(), Some(pd_client::Error::Rejected { status: 400, .. }));
    Ok(if is_permanent { Exit::EmailRejected } else { Exit::EmailDeferred })
}

async fn send(session: &mut Session, args: Email) -> anyhow::Result<()> {
    let mut input = std::io::stdin().lock();
    let mut collector = Collector::default();
    while let bytes @ [_, ..] = input.fill_buf()? {
        let length = bytes.len();
        collector.push(bytes);
        input.consume(length);
    }
    let email =
        IncomingMail { from: args.sender, to: args.to, message: BASE64_STANDARD.encode(collector.finish()) };
    let request = endpoints::SEND_EMAIL.send(One(email));
    session.client_for_events()?.call(&request).await?;
    Ok(())
}
