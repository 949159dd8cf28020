//! Hides keys in a message before it leaves. Alert sources put them into titles and details, but a message passes through
//! providers and shared rooms, whatever its recipient's role.

use std::sync::Arc;

use pd_domain::incident::Incident;
use pd_domain::notification::recipient::Recipient;
use pd_domain::query::privacy::{hide_keys, without_keys};
use pd_domain::state::State;
use serde::Serialize;
use serde::de::DeserializeOwned;

use super::transport::{Message, MessageKind};

impl Message {
    /// Must be the last step before a transport gets the message.
    pub(crate) fn hide_keys(&mut self, state: &State) {
        // Managers set up subscriptions for programs, and may see keys.
        if matches!(self.to.recipient, Recipient::Subscription(_)) {
            return;
        }
        let hide = |text: &mut String| *text = without_keys(state, text).into_owned();
        match &mut self.kind {
            MessageKind::Incidents(all) => {
                for about in all {
                    hide_in_incident(state, &mut about.incident);
                    about.explanation.iter_mut().for_each(hide);
                    if let Some(event) = &mut about.entry
                        && let Some(Ok(entry)) = redact(state, &event.entry)
                    {
                        event.entry = entry;
                    }
                    for event in &mut about.events {
                        event.body = without_keys(state, &event.body).into();
                    }
                }
            }
            MessageKind::Notice(text) | MessageKind::OutagePage(text) => {
                hide(&mut text.headline);
                text.lines.iter_mut().for_each(hide);
            }
            MessageKind::Shift(_) | MessageKind::OptedOut | MessageKind::Test { .. } => {}
        }
    }
}

fn hide_in_incident(state: &State, incident: &mut Arc<Incident>) {
    match redact(state, &**incident) {
        None => {}
        Some(Ok(shown)) => *incident = Arc::new(shown),
        // The page matters more than the key.
        Some(Err(error)) => {
            tracing::error!(%error, incident = %incident.number, "failed to hide a key in a notification")
        }
    }
}

/// A copy without keys, or `None` if it has none. Going through JSON covers every text field, including future ones.
fn redact<T: Serialize + DeserializeOwned>(state: &State, value: &T) -> Option<serde_json::Result<T>> {
    let json = serde_json::to_vec(value).ok()?;
    Some(serde_json::from_slice(&hide_keys(state, &json)?))
}
