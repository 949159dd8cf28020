//! `pd merge`: merges incidents into one.

use pd_base::text;
use pd_wire::endpoints;
use pd_wire::rest::incident::{Incident, IncidentStatus, Merge};
use pd_wire::rest::reference::ReferenceInput;
use pd_wire::rest::status_update::Subscriber;

use super::change_status::IncidentArgs;
use super::{notified, responder, selection, view};
use crate::error::Exit;
use crate::output::escape;
use crate::session::{Session, incident_names};

const EXAMPLES: &str = "\
Examples:
  Move the alerts from incidents 13 and 14 to 12, and resolve 13 and 14:
  $ pd merge 13 14 --into 12

  $ pd merge 13 14 --into 12 --dry-run";

/// Merge incidents into one
///
/// Moves the alerts, subscribers, responders and highest priority to the target incident, and resolves the source
/// incidents.
#[derive(Debug, clap::Args)]
#[command(after_long_help = EXAMPLES)]
pub struct Args {
    /// Incident to merge into
    #[arg(long, value_name = "INCIDENT")]
    into: String,
    #[command(flatten)]
    of: IncidentArgs,
}

pub async fn run(session: &mut Session, args: Args) -> anyhow::Result<Exit> {
    let names = incident_names(args.of.incidents)?;
    let client = session.client().await?;
    let into = client.find_incident(&args.into).await?;
    let found = selection::find_every(session, &client, names, selection::Choice::Unique).await?;
    let source_incidents = found.iter().map(|source| ReferenceInput::incident(&source.head.id)).collect();
    let action = format!("merge {} into {}", view::numbers(&found), view::headline(&into));
    let call = endpoints::MERGE_INCIDENTS.send_to(&into.head.id, Merge { source_incidents });
    // Do not count source incidents that were already resolved. The server accepts a resolved source only if it was
    // merged into the target earlier, so this command does not change it.
    let count = found.iter().filter(|source| source.status != IncidentStatus::Resolved).count();
    let unchanged =
        format!("{}: already merged into {}; nothing changed", view::numbers(&found), view::headline(&into));
    if let Some(preview) = args.of.dry.check(&client, &call).await? {
        return preview.report(session, "incident", &into, &action);
    }
    let is_prose = session.out.is_prose();
    let subscribers = async || if is_prose { notified::subscribers(&client, &into).await } else { None };
    let old_subscribers = subscribers().await;
    let merged = client.submit(call).await?;

    let headline = view::headline(&merged);
    let text = if count == 0 {
        unchanged
    } else {
        let mut lines = vec![format!("merged {} into {headline}", text::count_of(count, "incident"))];
        lines.extend(carried_over(&into, &merged));
        lines.extend(
            old_subscribers.zip(subscribers().await).and_then(|(old, new)| new_subscribers(&old, new)),
        );
        let mut text = lines.join("\n  carried over ");
        if into.status != merged.status {
            text += "\n  triggered again, because nobody had acknowledged a more important incident in the merge\n";
            text += &notified::pages(session, &client, &merged).await;
        } else if into.urgency != merged.urgency && merged.status == IncidentStatus::Triggered {
            text += &format!("\n{}", notified::pages(session, &client, &merged).await);
        }
        text
    };
    session.out.object("incident", &merged, |_| text, session.now())?;
    Ok(Exit::Ok)
}

fn carried_over(before: &Incident, after: &Incident) -> Vec<String> {
    let mut parts = Vec::new();
    let alerts = after.alert_counts.all.saturating_sub(before.alert_counts.all);
    if alerts > 0 {
        parts.push(text::count_of(alerts, "alert"));
    }
    if let Some(priority) = after.priority.as_ref().filter(|_| before.priority != after.priority) {
        parts.push(format!("priority {}", escape(&priority.name)));
    }
    if before.urgency != after.urgency {
        parts.push(format!("{} urgency", after.urgency.as_str()));
    }
    if let Some(lead) = after.lead.as_ref().filter(|_| before.lead.is_none()) {
        parts.push(format!("lead: {}", escape(lead.name())));
    }
    if let Some(bridge) = after.conference_bridge.as_ref().filter(|_| before.conference_bridge.is_none()) {
        parts.push(format!("bridge: {}", escape(&bridge.to_string())));
    }
    let responders = responder::changed(before, after);
    if !responders.is_empty() {
        parts.push(format!(
            "responders: {}",
            notified::names(responders.iter().map(|responder| &responder.user))
        ));
    }
    parts
}

fn new_subscribers(old: &[Subscriber], mut new: Vec<Subscriber>) -> Option<String> {
    new.retain(|subscriber| !old.contains(subscriber));
    let names = notified::list(
        new.into_iter().map(|subscriber| subscriber.summary.unwrap_or(subscriber.subscriber_id)),
    );
    (!names.is_empty()).then(|| format!("subscribers: {names}"))
}
