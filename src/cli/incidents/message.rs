//! `pd message preview`: shows what messages about an incident say.

use pd_client::{Request, Typed};
use pd_domain::channel::Channel;
use pd_wire::rest::message_preview::MessagePreview;

use crate::error::Exit;
use crate::output::escape_lines;
use crate::session::{Session, find_incident};

const EXAMPLES: &str = "\
Examples:
  $ pd message preview 12
  $ pd message preview 12 --channel sms
  $ pd message preview 12 --channel email --jq '.[0].body' > mail.html";

/// Show what messages say
#[derive(Debug, clap::Args)]
pub(crate) struct Args {
    #[command(subcommand)]
    command: Command,
}

#[derive(Debug, clap::Subcommand)]
enum Command {
    Preview(Preview),
}

/// Show the messages that you would get about an incident
///
/// Nothing is sent. The texts are those of real messages, with links that work. Channels that are not set up are shown,
/// too.
#[derive(Debug, clap::Args)]
#[command(after_long_help = EXAMPLES)]
struct Preview {
    /// Number, id or dedup key of the incident
    #[arg(value_name = "INCIDENT")]
    incident: String,
    /// Only this channel, such as sms or email; repeatable
    #[arg(long, value_name = "CHANNEL", value_parser = channel)]
    channel: Vec<Channel>,
}

fn channel(name: &str) -> Result<Channel, String> {
    Channel::named(name)
}

pub(crate) async fn run(session: &mut Session, args: Args) -> anyhow::Result<Exit> {
    let Command::Preview(args) = args.command;
    let client = session.client().await?;
    let incident = find_incident(&client, args.incident).await?;
    let path = format!("/incidents/{}/message_preview", incident.head.id);
    let channels = args.channel.iter().map(|channel| channel.name());
    let request = channels.fold(Request::get(path), |request, channel| request.with("channel", channel));
    let previews = client.many::<MessagePreview>(&request).await?;
    let now = session.now();
    session.out.object("message_previews", &previews, |_| describe(&previews), now)?;
    Ok(Exit::Ok)
}

fn describe(previews: &[Typed<MessagePreview>]) -> String {
    let bold = anstyle::Style::new().bold();
    let one = |preview: &Typed<MessagePreview>| {
        let subject = preview.subject.as_ref().map(|subject| format!("{}\n\n", escape_lines(subject)));
        format!(
            "{bold}{}{bold:#}\n{}{}\n",
            preview.channel,
            subject.unwrap_or_default(),
            escape_lines(preview.text.trim_end())
        )
    };
    previews.iter().map(one).collect::<Vec<_>>().join("\n")
}
