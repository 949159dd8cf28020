//! What an incident's channel shows at the top: a pinned message, and a short form of it in the topic.

use pd_api::incidents::briefing::web_link;
use pd_api::sha256_hex;
use pd_base::details::one_line;
use pd_base::text::some_of;
use pd_channels::chat::{Button, ButtonTarget, Card, Span, Text};
use pd_domain::id::{LongId, UserId};
use pd_domain::incident::{Incident, LogEntryKind, ResolveReason, Status};
use pd_domain::query::privacy::without_keys;
use pd_domain::state::State;

use crate::service::Service;

pub(super) const TOPIC_LABEL: &str = "Status: ";
const NAMES_MAX: usize = 3;

pub(super) struct Summary {
    pub(super) card: Card,
    pub(super) topic: String,
    /// Changes whenever the card or the topic does.
    pub(super) hash: String,
}

impl Summary {
    pub(super) fn of(service: &Service, state: &State, incident: &Incident) -> Self {
        let hide_keys = |text: &str| without_keys(state, text).into_owned();
        let mut text = service.headline(incident.number.get(), &incident.title);
        let mut facts =
            Vec::from_iter(state.priority_level(incident.priority).map(|level| format!("P{level}")));
        facts.extend(state.services.get(&incident.service).map(|service| service.name.to_string()));
        facts.push(status(state, incident));
        text.add_line(Text::plain(facts.join(" · ")));

        let mut topic = vec![match incident.status {
            Status::Resolved { reason: ResolveReason::Merged { into }, .. } => {
                format!("merged into incident {into}")
            }
            ref status => status.as_str().to_owned(),
        }];
        let mut add = |label: &str, short: String, value: Vec<Span>| {
            topic.push(format!("{label}: {short}"));
            text.add_line(Text(
                [vec![Span::Bold(format!("{label}:")), Span::Plain(" ".to_owned())], value].concat(),
            ));
        };
        if let Some(lead) = incident.lead {
            let name = names(state, [lead]);
            add("Lead", name.clone(), vec![Span::Plain(name)]);
        }
        if let Some(bridge) = incident.conference_bridge.as_ref().filter(|_| incident.is_open()) {
            let mut value = Vec::new();
            for address in [&bridge.url, &bridge.number].into_iter().flatten() {
                let label = one_line(&hide_keys(address));
                if !value.is_empty() {
                    value.push(Span::Plain(" or ".to_owned()));
                }
                value.push(
                    web_link(&label).map_or(Span::Plain(label.clone()), |url| Span::Link { label, url }),
                );
            }
            add("Bridge", hide_keys(&bridge.to_string()), value);
        }
        if let Some((_, entry)) = incident.latest_update()
            && let LogEntryKind::StatusUpdated { message, .. } = &entry.what
        {
            add("Update", hide_keys(message), vec![Span::Plain(hide_keys(message))]);
        }

        let id = state
            .account
            .as_ref()
            .map(|account| account.long_ids().encode(LongId::Incident(incident.number)));
        let target = ButtonTarget { incident: id.unwrap_or_default(), level: incident.escalation.level };
        let buttons =
            Button::offered_for(incident).iter().copied().filter(|button| *button != Button::Channel);
        let card = Card { text, buttons: buttons.collect(), target };
        Self { hash: sha256_hex(&format!("{card:?}")), card, topic: topic.join(" · ") }
    }
}

fn status(state: &State, incident: &Incident) -> String {
    let by = |users: String| if users.is_empty() { users } else { format!(" by {users}") };
    match incident.status {
        Status::Triggered if incident.hold.is_some() => "on hold".to_owned(),
        Status::Triggered if incident.assignments.is_empty() => "not acknowledged".to_owned(),
        Status::Triggered => {
            let assignees = incident.assignments.iter().map(|assignment| assignment.user);
            format!("not acknowledged, assigned to {}", names(state, assignees))
        }
        Status::Acknowledged => {
            let users =
                incident.acknowledgements.iter().filter_map(|acknowledgement| acknowledgement.by.user());
            format!(
                "{}{}",
                if incident.snoozed { "snoozed" } else { "acknowledged" },
                by(names(state, users))
            )
        }
        Status::Resolved { reason: ResolveReason::Merged { into }, .. } => {
            format!("merged into #{into}, where the work continues")
        }
        Status::Resolved { .. } => format!("resolved{}", by(names(state, incident.status_changed_by.user()))),
    }
}

fn names(state: &State, users: impl IntoIterator<Item = UserId>) -> String {
    some_of(users.into_iter().filter_map(|user| state.user_name(user)), NAMES_MAX)
}
