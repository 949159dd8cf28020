//! `pd message preview`: shows the notification text for an incident.

use pd_client::Typed;
use pd_domain::user::channel::Channel;
use pd_wire::rest::message_preview::MessagePreview;
use pd_wire::{endpoints, param};

use crate::error::Exit;
use crate::output::escape_lines;
use crate::session::{Session, find_incident};

const EXAMPLES: &str = "\
Examples:
  $ pd message preview 12
  $ pd message preview 12 --channel sms
  $ pd message preview 12 --channel email --jq '.[0].body' > mail.html";

/// Preview notifications
#[derive(Debug, clap::Args)]
pub struct Args {
    #[command(subcommand)]
    command: Command,
}

#[derive(Debug, clap::Subcommand)]
enum Command {
    Preview(Preview),
}

/// Preview the notifications you would get for an incident
///
/// Nothing is sent. The previews match the real notifications and contain working links. Channels that are not
/// configured are included.
#[derive(Debug, clap::Args)]
#[command(after_long_help = EXAMPLES)]
struct Preview {
    /// Incident number, ID or dedup key
    #[arg(value_name = "INCIDENT")]
    incident: String,
    /// Filter by channel, such as sms or email (repeatable)
    #[arg(long, value_name = "CHANNEL", value_parser = channel)]
    channel: Vec<Channel>,
}

fn channel(name: &str) -> Result<Channel, String> {
    Channel::named(name)
}

pub async fn run(session: &mut Session, args: Args) -> anyhow::Result<Exit> {
    let Command::Preview(args) = args.command;
    let client = session.client().await?;
    let incident = find_incident(&client, args.incident).await?;
    let channels = args.channel.iter().map(|channel| channel.name());
    let request = channels
        .fold(endpoints::PREVIEW_MESSAGES.call_at(&incident.head.id), |request, channel| {
            request.with(param::CHANNEL, channel)
        });
    let previews = client.many::<MessagePreview>(&request).await?;
    let now = session.now();
    session.out.object("message_previews", &previews, |_| describe(&previews), now)?;
    Ok(Exit::Ok)
}

fn describe(previews: &[Typed<MessagePreview>]) -> String {
    let bold = anstyle::Style::new().bold();
    let render = |preview: &Typed<MessagePreview>| {
        let subject = preview.subject.as_ref().map(|subject| format!("{}\n\n", escape_lines(subject)));
        format!(
            "{bold}{}{bold:#}\n{}{}\n",
            preview.channel,
            subject.unwrap_or_default(),
            escape_lines(preview.text.trim_end())
        )
    };
    previews.iter().map(render).collect::<Vec<_>>().join("\n")
}
