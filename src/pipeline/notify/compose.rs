//! Checks which notifications are still needed and composes their messages, using the latest incident state.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

use pd_base::mutants::{self, Mutant};
use pd_base::time::Timestamp;
use pd_domain::access::actor::Agent;
use pd_domain::id::{IncidentNumber, LongId};
use pd_domain::incident::event_type::IncidentEvent;
use pd_domain::incident::responder::{Responder, ResponderReply};
use pd_domain::incident::{CancelReason, Incident, Status};
use pd_domain::notification::id::NotificationId;
use pd_domain::notification::notice::Notice;
use pd_domain::notification::purpose::Purpose;
use pd_domain::notification::recipient::Recipient;
use pd_domain::notification::reply::ReplyGrant;
use pd_domain::on_call::shift_notice::ShiftNotice;
use pd_domain::query::access::destinations::{needs_verification, verification_subject};
use pd_domain::state::State;
use pd_domain::user::Urgency;
use pd_domain::user::channel::{Channel, Provider};

use super::claim::{Claim, Item};
use super::explanation::why;
use super::notices::Writer;
use super::transport::{AboutEntry, AboutIncident, AboutShift, Addressee, Message, MessageKind};
use crate::keyring::Keyring;
use crate::keyring::links::LinkGrant;

/// Builds URLs that point to this installation.
#[derive(Clone, Debug)]
pub struct Links {
    public_url: Arc<str>,
}

impl Links {
    pub fn new(public_url: &str) -> Self {
        Self { public_url: Arc::from(public_url.trim_end_matches('/')) }
    }

    /// The signed URL of an incident's web page.
    pub fn page(&self, number: IncidentNumber, grant: &LinkGrant, keyring: &Keyring) -> String {
        format!("{}/i/{number}?s={}", self.public_url, keyring.sign_link(number, grant))
    }

    /// The URL of the page where the holder of this token can reply to a message.
    pub fn reply_page(&self, token: &str) -> String {
        format!("{}/a/{token}", self.public_url)
    }

    /// Returns the absolute URL for `path`, which must start with a slash.
    pub(super) fn url(&self, path: &str) -> String {
        format!("{}{path}", self.public_url)
    }

    /// The REST URL of an incident, given its `Q`-prefixed ID.
    pub fn resource(&self, id: &str) -> String {
        format!("{}/incidents/{id}", self.public_url)
    }
}

/// Whether the state has caught up with the claim's pages. Until it has, the state cannot show whether those pages
/// are still needed.
pub(super) fn includes_pages(state: &State, claim: &Claim) -> bool {
    // A local state never lags, and has page IDs from other servers. Its claims may outlast the outage.
    state.outages.is_local()
        || claim.ids().all(|id| {
            id.page().is_local() || (state.epoch(), state.pages_total) >= (id.page().epoch(), id.page().n())
        })
}

/// A notification that is still needed.
pub(super) struct Needed {
    pub(super) id: NotificationId,
    /// The incident, or `None` if the notification is not about an incident, as with a test or a shift notice.
    pub(super) incident: Option<Arc<Incident>>,
    pub(super) purpose: Purpose,
}

#[derive(Default)]
pub(super) struct Recheck {
    /// The notifications to send. Those that ask for a reply come before informational ones, and each of the two
    /// groups is ordered by importance.
    pub(super) needed: Vec<Needed>,
    pub(super) not_needed: Vec<(CancelReason, Vec<NotificationId>)>,
}

/// Checks which notifications of a claim are still needed.
pub(super) fn recheck(state: &State, claim: &Claim) -> Recheck {
    let mut recheck = Recheck::default();
    for item in &claim.items {
        match still_needed(state, claim, item) {
            Ok(incident) => recheck.needed.push(Needed { id: item.id, incident, purpose: item.purpose }),
            Err(reason) => {
                match recheck.not_needed.iter_mut().find(|(known_reason, _)| *known_reason == reason) {
                    Some((_, ids)) => ids.push(item.id),
                    None => recheck.not_needed.push((reason, vec![item.id])),
                }
            }
        }
    }
    sort_bundle(state, &mut recheck.needed);
    recheck
}

/// Puts the most important incident first. Among equally important ones, services with fewer incidents come first,
/// because a message names only its first few and a flood from one service would hide the others.
fn sort_bundle(state: &State, bundle: &mut [Needed]) {
    if bundle.len() < 2 {
        return;
    }
    let mut service_counts: BTreeMap<_, usize> = BTreeMap::new();
    for incident in bundle.iter().filter_map(|needed| needed.incident.as_ref()) {
        *service_counts.entry(incident.service).or_default() += 1;
    }
    bundle.sort_by_cached_key(|needed| {
        let incident = needed.incident.as_ref()?;
        let rank = state.rank(incident);
        let service_count = service_counts.get(&incident.service).copied();
        let is_update = matches!(needed.purpose, Purpose::StatusUpdate { .. });
        Some((!needed.purpose.asks(), rank.ignoring_age(), service_count, rank, is_update))
    });
}

fn still_needed(state: &State, claim: &Claim, item: &Item) -> Result<Option<Arc<Incident>>, CancelReason> {
    if !item.purpose.is_about_incident() {
        return Ok(None);
    }
    // If the incident is missing, it has been resolved and archived.
    let incident =
        item.number.and_then(|number| state.incidents.get(&number)).ok_or(CancelReason::Resolved)?;
    let is_for_user = match item.purpose {
        Purpose::Event(_) | Purpose::Post => false,
        Purpose::StatusUpdate { .. } => claim.recipient.user().is_some(),
        _ => true,
    };
    if !is_for_user {
        return Ok(Some(Arc::clone(incident)));
    }
    if !mutants::is(Mutant::NoRecheckBeforeSend)
        && let Some(reason) = cancel_reason(incident, claim, item.purpose)
    {
        return Err(reason);
    }
    let user = claim.user(state).ok_or(CancelReason::ContactRemoved)?;
    user.contact_method(claim.contact.id).ok_or(CancelReason::ContactRemoved)?;
    Ok(Some(Arc::clone(incident)))
}

/// Returns why the incident no longer calls for this notification, or `None` if it still does.
fn cancel_reason(incident: &Incident, claim: &Claim, purpose: Purpose) -> Option<CancelReason> {
    if let Some(reason) = purpose.cancel_reason(&incident.status) {
        return Some(reason);
    }
    let is_pending = |responder: &Responder| {
        Some(responder.user) == claim.recipient.user() && responder.reply == ResponderReply::Pending
    };
    match purpose {
        Purpose::Responder if !incident.responders.iter().any(is_pending) => Some(CancelReason::Answered),
        Purpose::Reminder if incident.status == Status::Triggered => Some(CancelReason::Unacknowledged),
        _ => None,
    }
}

/// The destination of posts in team channels with threads.
pub(super) const TEAM_POSTS: &str = "team channels";

/// Returns the destination for a channel with a single provider, or `None` if it depends on the address. Posts in
/// Slack have their own limits and circuit breaker, so that a burst of them cannot delay a direct message.
pub(super) fn fixed_destination(channel: Channel, recipient: Recipient) -> Option<&'static str> {
    let spec = channel.spec();
    match recipient {
        _ if spec.provider == Provider::PerAddress => None,
        Recipient::TeamChannel(_) if spec.threads => Some(TEAM_POSTS),
        Recipient::TeamChannel(_) | Recipient::User(_) | Recipient::Subscription(_) => Some(""),
    }
}

/// Returns the circuit breaker key for an address: a URL's host and port, or a gateway's name.
pub(super) fn destination(channel: Channel, address: &str) -> String {
    if channel == Channel::Gateway {
        return address.split(':').next().unwrap_or_default().to_owned();
    }
    let url = pd_base::address::parsed_url(address).ok();
    let host = |url: &url::Url| {
        Some(format!("{}:{}", url.host_str()?, url.port_or_known_default().unwrap_or_default()))
    };
    url.as_ref().and_then(host).unwrap_or_default()
}

pub(crate) struct MessageContext<'a> {
    pub(crate) keyring: &'a Keyring,
    pub(crate) links: &'a Links,
}

impl MessageContext<'_> {
    /// Builds a message that belongs to no claim and cannot be replied to.
    pub(crate) fn message(&self, to: Addressee, kind: MessageKind, at: Timestamp) -> Message {
        let public_url = Arc::clone(&self.links.public_url);
        Message {
            id: None,
            original_id: None,
            to,
            kind,
            may_repeat: false,
            token: None,
            has_credential: false,
            text: None,
            public_url,
            at,
        }
    }
}

/// Composes the message for `needed`, which must not be empty. Returns `None` if the installation is not set up.
pub(super) fn message(
    state: &State,
    claim: &Claim,
    needed: &[Needed],
    to: Addressee,
    context: &MessageContext<'_>,
    at: Timestamp,
) -> Option<Message> {
    state.account.as_ref()?;
    // The message takes its ID from the first notification in the claim, regardless of the order in which the
    // notifications appear in the text.
    let first = claim.items.iter().find(|item| needed.iter().any(|needed| needed.id == item.id))?;
    // Most messages are about one incident, which then has the same token as the message. Sign it only once.
    let mut tokens = BTreeMap::new();
    let mut token = |incidents: Vec<IncidentNumber>| {
        claim.user(state)?;
        let token = tokens.entry(incidents).or_insert_with_key(|incidents| {
            context.keyring.sign_reply_token(&ReplyGrant::new(state, claim.contact.id, incidents.clone(), at))
        });
        Some(token.clone())
    };
    // Each part shows its incident's current status, so one informational part per incident is enough. Status
    // updates are not deduplicated, because each one has its own text.
    let mut shown = BTreeSet::new();
    let parts = needed.iter().filter_map(|Needed { incident, purpose, .. }| {
        let incident = incident.as_ref()?;
        let is_update = matches!(purpose, Purpose::StatusUpdate { .. });
        if !is_update && !shown.insert(incident.number) && purpose.informs() {
            return None;
        }
        let about = about(state, incident, *purpose, claim.recipient, context, at)?;
        let token = if purpose.asks() { token(vec![incident.number]) } else { None };
        Some(AboutIncident { reply_url: token.map(|token| context.links.reply_page(&token)), ..about })
    });
    let parts: Vec<_> = parts.collect();
    let (kind, token) = if needed.first()?.purpose == Purpose::OptedOut {
        (MessageKind::OptedOut, None)
    } else if let Some(text) = (Writer { state, context, to: &to, now: at }).text(needed.first()?.purpose) {
        (MessageKind::Notice(text), None)
    } else if parts.is_empty() {
        // A token without incidents identifies a test message.
        (notice(state, claim, needed.first()?.purpose, context.keyring, at), token(Vec::new()))
    } else {
        // A recipient who is only being informed about an incident cannot act on it.
        let asking_parts = parts.iter().filter(|about| about.purpose.asks());
        let repliable: BTreeSet<_> = asking_parts.map(|about| about.incident.number).collect();
        let token = if repliable.is_empty() { None } else { token(repliable.into_iter().collect()) };
        (MessageKind::Incidents(parts), token)
    };
    let has_credential =
        matches!(needed.first()?.purpose, Purpose::Notice(Notice::SignInCode(_) | Notice::Invitation { .. }));
    Some(Message {
        id: Some(first.id),
        original_id: first.original_id,
        may_repeat: claim.may_repeat,
        token,
        has_credential,
        ..context.message(to, kind, at)
    })
}

/// Returns the `MessageKind` for a message that is not about an incident.
fn notice(state: &State, claim: &Claim, purpose: Purpose, keyring: &Keyring, at: Timestamp) -> MessageKind {
    if let Purpose::Shift(notice) = purpose {
        return MessageKind::Shift(about_shift(state, notice));
    }
    let is_urgent = claim.items.iter().any(|item| item.urgency == Urgency::High);
    let code = claim.user(state).and_then(|user| {
        let method =
            user.contact_method(claim.contact.id).filter(|method| needs_verification(state, user, method))?;
        Some(keyring.contact_code(method.id, &verification_subject(state, user, method), at))
    });
    MessageKind::Test { code, urgency: if is_urgent { Urgency::High } else { Urgency::Low } }
}

fn about_shift(state: &State, notice: ShiftNotice) -> AboutShift {
    let schedule = state.schedules.get(&notice.schedule);
    let shift = schedule.and_then(|schedule| state.resolve_schedule(schedule).shift(notice.at));
    let next_user = shift.as_ref().and_then(|shift| state.users.get(&shift.on_call.user));
    AboutShift {
        kind: notice.kind,
        schedule_name: schedule.map_or_else(|| "(removed)".into(), |schedule| Arc::clone(&schedule.name)),
        at: notice.at,
        until: shift.map(|shift| shift.span.end).filter(|end| *end < Timestamp::MAX),
        next_user: next_user.map(|user| Arc::clone(&user.name)),
    }
}

/// Describes an incident for a message that is sent at `sent_at`. Returns `None` if the installation is not set up.
pub(super) fn about(
    state: &State,
    incident: &Arc<Incident>,
    purpose: Purpose,
    recipient: Recipient,
    context: &MessageContext<'_>,
    sent_at: Timestamp,
) -> Option<AboutIncident> {
    let long_ids = state.account.as_ref()?.long_ids();
    let grant = LinkGrant::new(sent_at, state.links_revoked_at, false);
    let id = long_ids.encode(LongId::Incident(incident.number));
    let removed = || Arc::from("(removed)");
    let name_of = |user| state.user_name(user).map_or_else(removed, Arc::clone);
    let entry = |event: IncidentEvent| {
        let (index, entry) = event.find_entry(incident)?;
        let agent = match entry.agent {
            Agent::User(user) => Some(name_of(user)),
            Agent::Integration(_) | Agent::Service(_) | Agent::Account => None,
        };
        Some(AboutEntry {
            id: long_ids.encode(LongId::LogEntry(incident.number, index)),
            entry: entry.clone(),
            agent_name: agent,
            responder: event.responder(entry).map(|user| (user, name_of(user))),
        })
    };
    Some(AboutIncident {
        self_url: context.links.resource(&id),
        html_url: context.links.page(incident.number, &grant, context.keyring),
        reply_url: None,
        id,
        service_name: state
            .services
            .get(&incident.service)
            .map_or_else(removed, |service| Arc::clone(&service.name)),
        policy_name: state
            .policies
            .get(&incident.policy)
            .map_or_else(removed, |policy| Arc::clone(&policy.name)),
        teams: state.teams.referrers(incident.policy).map(|team| (team.id, Arc::clone(&team.name))).collect(),
        assignees: incident
            .assignments
            .iter()
            .map(|assignment| (assignment.user, name_of(assignment.user)))
            .collect(),
        priority: state.priority_level(incident.priority),
        lead_name: incident.lead.map(name_of),
        entry: if let Purpose::Event(event) = purpose { entry(event) } else { None },
        purpose,
        explanation: why(state, purpose, incident, recipient.user()),
        events: Vec::new(),
        incident: Arc::clone(incident),
    })
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn destination_is_derived_from_webhook_url_or_gateway_name() {
        for (channel, address, expected) in [
            (Channel::Webhook, "https://hooks.example.org/a?b=c", "hooks.example.org:443"),
            (Channel::Webhook, "http://127.0.0.1:8080/x", "127.0.0.1:8080"),
            (Channel::Webhook, "not a url", ""),
            (Channel::Gateway, "matrix:!room:example.org", "matrix"),
        ] {
            assert_eq!(destination(channel, address), expected, "{address}");
        }
    }

    #[test]
    fn links_start_with_the_public_url() {
        let links = Links::new("https://pd.example.org/");
        let keyring = Keyring::new([1; 32]);
        let number = IncidentNumber::new(7);
        let grant = LinkGrant::new(Timestamp::EPOCH, Timestamp::EPOCH, false);
        let signature = keyring.sign_link(number, &grant);
        assert_eq!(links.page(number, &grant, &keyring), format!("https://pd.example.org/i/7?s={signature}"));
        assert_eq!(links.resource("Q1"), "https://pd.example.org/incidents/Q1");
    }
}
