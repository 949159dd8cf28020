//! Redacts keys from a message before it is sent. Alert sources sometimes include keys in titles and details. Keys
//! are redacted regardless of the recipient's role, because a message passes through providers and shared chat
//! rooms, where the keys would be exposed.

use std::borrow::Cow;
use std::sync::Arc;

use pd_domain::incident::Incident;
use pd_domain::notification::recipient::Recipient;
use pd_domain::query::privacy::{hide_keys, without_keys};
use pd_domain::state::State;
use serde::Serialize;
use serde::de::DeserializeOwned;

use super::transport::{Message, MessageKind};

impl Message {
    /// Redacts keys. This must be the last step before the message is passed to a transport.
    pub(crate) fn hide_keys(&mut self, state: &State) {
        // Subscriptions are exempt, because they deliver to other software and are set up by managers, who may see
        // keys.
        if matches!(self.to.recipient, Recipient::Subscription(_)) {
            return;
        }
        let hide = |text: &mut String| *text = without_keys(state, text).into_owned();
        match &mut self.kind {
            MessageKind::Incidents(incidents) => {
                for about in incidents {
                    hide_in_incident(state, &mut about.incident);
                    about.explanation.iter_mut().for_each(hide);
                    if let Some(event) = &mut about.entry
                        && let Some(Ok(entry)) = redact(state, &event.entry)
                    {
                        event.entry = entry;
                    }
                    for event in &mut about.events {
                        if let Cow::Owned(redacted) = without_keys(state, &event.body) {
                            event.body = redacted.into();
                        }
                    }
                }
            }
            MessageKind::Notice(text) => {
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
        Some(Ok(redacted)) => *incident = Arc::new(redacted),
        // Send it unredacted, because delivering the page matters more than hiding the key.
        Some(Err(error)) => {
            tracing::error!(%error, incident = %incident.number, "failed to hide a key in a notification")
        }
    }
}

/// Returns a copy of `value` with its keys redacted, or `None` if it contains no keys. Redacting the serialized
/// JSON covers every text field, including fields that are added in the future.
fn redact<T: Serialize + DeserializeOwned>(state: &State, value: &T) -> Option<serde_json::Result<T>> {
    let json = serde_json::to_vec(value).ok()?;
    Some(serde_json::from_slice(&hide_keys(state, &json)?))
}
