//! Interprets a reply: who wrote it, which incidents it is about, and whether it gets a confirmation.
//!
//! A reply can refer only to messages that were sent to its author before the reply was written. Its target is the
//! first of the following that applies:
//!
//! 1. The message that it replies to.
//! 2. The incidents that it names.
//! 3. All incidents in those messages, if it says `all`.
//! 4. The latest message that still needs action.
//!
//! The time needed to interpret a reply does not depend on how many incidents other users have.

use std::collections::BTreeSet;
use std::sync::Arc;
use std::time::Duration;

use pd_base::mutants::{self, Mutant};
use pd_base::time::Timestamp;

use super::operations::{Changes, authorize_reply, effect};
use super::{bundle, cover, unrecorded};
use crate::access::actor::Agent;
use crate::command::Operation;
use crate::id::{ContactMethodId, IncidentNumber, UserId};
use crate::incident::{Incident, Status};
use crate::notification::reply::conversation::{About, DecidedReply, Delivery, KEPT_MAX, SentMessage};
use crate::notification::reply::parser::{Target, Words, mentions_incident};
use crate::notification::reply::{
    Author, Choice, Confirmation, Done, Effect, REPLY_LIFETIME, Reply, ReplyContent, ReplyRejection,
    ReplyResult,
};
use crate::state::State;

/// The maximum number of incidents that an `all` reply can change. Every other command has the same limit. The
/// confirmation lists the incidents that were left unchanged.
pub const ALL_MAX: usize = 500;
/// Maximum number of no-op text replies that get a confirmation. Each user's count restarts when that user is sent
/// a new message. All unknown numbers share a single count.
pub const NOOP_REPLIES_MAX: usize = 5;
/// Only no-op replies within this window count toward the limit.
const NOOP_REPLIES_WINDOW: Duration = Duration::from_secs(3600);

/// How to handle a reply.
#[derive(Clone, PartialEq, Debug)]
pub struct Plan {
    /// The [`Operation::Answer`] to execute on behalf of the user in `result`, or `None` if there is nothing to
    /// execute.
    pub operation: Option<Operation>,
    /// The result to report if the operation succeeds.
    pub result: ReplyResult,
    /// Whether the reply is new, rather than a duplicate of one that was already decided.
    pub is_new: bool,
}

/// The context in which one reply is interpreted.
struct Context<'a> {
    state: &'a State,
    reply: &'a Reply,
    /// The contact methods that match the reply's token or address.
    methods: Vec<(UserId, ContactMethodId)>,
    now: Timestamp,
}

/// The user who wrote a reply, and the incidents that the reply applies to. An empty list means that the user is
/// replying to a test page.
struct ReplyTarget {
    user: UserId,
    incidents: Vec<IncidentNumber>,
}

#[derive(Clone, Copy)]
struct Sent<'a> {
    user: UserId,
    message: &'a SentMessage,
}

impl Sent<'_> {
    fn target(self) -> ReplyTarget {
        ReplyTarget { user: self.user, incidents: self.message.asks().to_vec() }
    }
}

/// Decides what a reply means, without changing anything.
pub fn plan(state: &State, reply: &Reply, now: Timestamp) -> Plan {
    let methods = match &reply.from {
        Author::Token(grant) => grant.owner(state, now).map(|user| vec![(user.id, grant.contact_method)]),
        Author::Address { address, .. } => Some(address.contact_methods(state))
            .filter(|found| !found.is_empty())
            .ok_or(ReplyRejection::Stranger),
    };
    let context = Context { state, reply, methods: methods.clone().unwrap_or_default(), now };
    if let Some(result) = context.earlier_result() {
        return Plan { operation: None, result, is_new: false };
    }
    let (user, effect, operation) = match methods.and_then(|_| context.interpret()) {
        Ok((user, effect, operation)) => (Some(user), effect, Some(operation)),
        Err(rejection) => (context.methods.first().map(|(user, _)| *user), Effect::Rejected(rejection), None),
    };
    let confirmation = context.confirmation(user, &effect);
    Plan { operation, result: ReplyResult { user, effect, reply: confirmation }, is_new: true }
}

impl<'a> Context<'a> {
    fn earlier_result(&self) -> Option<ReplyResult> {
        let id = self.reply.id.as_ref().filter(|_| !mutants::is(Mutant::ReplyDecidedAgain))?;
        let user = self.methods.first().map(|(user, _)| *user);
        // The token is invalid now, but it may have been valid when the reply was first decided, for example before
        // a restore. Look for a duplicate under the token's original recipient as well.
        let former = match &self.reply.from {
            Author::Token(grant) if user.is_none() => grant.recipient(self.state).map(|user| user.id),
            Author::Token(_) | Author::Address { .. } => None,
        };
        let writers = self.methods.iter().map(|(user, _)| *user).chain(former).map(Some).chain([None]);
        let mut decided = writers.flat_map(|user| self.state.conversations.replies_from(user));
        if let Some(earlier) = decided.find(|decided_reply| decided_reply.id.as_ref() == Some(id)) {
            let confirmation = if earlier.result.reply == Confirmation::Withheld {
                Confirmation::Withheld
            } else {
                Confirmation::Repeated
            };
            return Some(ReplyResult { reply: confirmation, ..earlier.result.clone() });
        }
        // Earlier formats recorded replies as commands with this idempotency key.
        let is_executed = self.state.idempotency_keys.contains_key(format!("local:{id}").as_str());
        let later = self
            .state
            .conversations
            .replies_from(user)
            .filter(|decided_reply| decided_reply.written_at > self.reply.written_at);
        let may_be_forgotten =
            later.count() >= KEPT_MAX || self.now.since(self.reply.written_at) >= REPLY_LIFETIME;
        let incidents = match &self.reply.from {
            Author::Token(grant) => grant.incidents.iter().copied().collect(),
            Author::Address { .. } => crate::notification::reply::Listed::default(),
        };
        let effect = Effect::Applied { incidents, done: Vec::new() };
        (is_executed || may_be_forgotten).then_some(ReplyResult {
            user,
            effect,
            reply: Confirmation::Repeated,
        })
    }

    fn confirmation(&self, user: Option<UserId>, effect: &Effect) -> Confirmation {
        let latest = user.and_then(|user| self.state.conversations.messages_to(user).next_back());
        let since =
            self.now.minus(NOOP_REPLIES_WINDOW).max(latest.map_or(Timestamp::MIN, |message| message.at));
        let is_noop = |decided: &&Arc<DecidedReply>| {
            decided.is_text && decided.at >= since && !decided.result.effect.is_progress()
        };
        let is_exempt = matches!(self.reply.from, Author::Token(_)) || effect.is_progress();
        let noop_count = self.state.conversations.replies_from(user).filter(is_noop).count();
        if is_exempt || noop_count < NOOP_REPLIES_MAX { Confirmation::Due } else { Confirmation::Withheld }
    }

    fn interpret(&self) -> Result<(UserId, Effect, Operation), ReplyRejection> {
        let words = match (&self.reply.said, &self.reply.from) {
            (ReplyContent::Choice(choice), _) => Some(Words::of(choice.clone())),
            // Any other text in an email reply becomes a note.
            (ReplyContent::Text(text), Author::Token(_)) => Words::parse(text).or_else(|| Words::note(text)),
            (ReplyContent::Text(text), Author::Address { .. }) => Words::parse(text),
        };
        let words = words.ok_or(ReplyRejection::NotUnderstood)?;
        let ReplyTarget { user, incidents } = self.resolve_target(&words)?;
        let incidents = self.state.without_duplicates(&incidents);
        // A missing incident has normally been resolved and archived, but another server may be paging about it.
        let outages = &self.state.outages;
        let is_unknown = |number| {
            !self.state.incidents.contains_key(number) && (outages.is_local() || outages.is_reserved(*number))
        };
        if !incidents.is_empty() && incidents.iter().all(is_unknown) {
            return Err(ReplyRejection::Rejected(
                "this server cannot find the incident during the database outage; try again".into(),
            ));
        }
        let existing = incidents.iter().filter_map(|number| self.state.incidents.get(number));
        let (allowed, forbidden): (Vec<&Incident>, Vec<_>) =
            existing.map(|incident| &**incident).partition(|incident| self.has_permission(user, incident));
        let current: Vec<_> =
            allowed.iter().copied().filter(|incident| self.is_current(&words.choice, incident)).collect();
        let mut changes = Changes::default();
        changes.add(self.state, user, &words.choice, &current);
        if let Some(note) = &words.note {
            changes.add(self.state, user, &Choice::Note(note.as_str().into()), &allowed);
        }
        let Changes { operations, done } = changes;
        let would_change =
            |incident: &&&Incident| effect(self.state, user, &words.choice, incident).is_some();
        if let Some(incident) = forbidden.iter().find(would_change).filter(|_| operations.is_empty()) {
            return Err(self.denial(user, incident));
        }
        let effect = if incidents.is_empty() {
            Effect::Tested
        } else {
            Effect::Applied { incidents: incidents.iter().copied().collect(), done: Vec::from_iter(done) }
        };
        let (_, contact_method) =
            *self.methods.iter().find(|(owner, _)| *owner == user).ok_or(ReplyRejection::Removed)?;
        Ok((user, effect, Operation::Answer { contact_method, incidents, operations }))
    }

    fn has_permission(&self, user: UserId, incident: &Incident) -> bool {
        self.state.users.get(&user).is_some_and(|user| authorize_reply(self.state, user, incident).is_ok())
    }

    fn denial(&self, user: UserId, incident: &Incident) -> ReplyRejection {
        let state = self.state;
        match state.users.get(&user).map(|user| authorize_reply(state, user, incident)) {
            Some(Err(denial)) if denial.is_by_team(state) => ReplyRejection::Rejected(
                denial.explain(state, &format!("update #{}", incident.number)).into(),
            ),
            _ => ReplyRejection::NoRight(incident.number),
        }
    }

    /// Whether the reply still applies. A text reply does not apply to an incident that was triggered again after
    /// the reply was written.
    fn is_current(&self, choice: &Choice, incident: &Incident) -> bool {
        let is_retriggered = incident.status == Status::Triggered
            && incident.status_changed_at > incident.created_at
            && incident.status_changed_at.whole_second() > self.reply.written_at;
        !is_retriggered || matches!(choice, Choice::Note(_)) || matches!(self.reply.from, Author::Token(_))
    }

    /// Whether the choice would still have an effect on the incident. An `ack` counts only if no one has
    /// acknowledged the incident yet.
    fn is_actionable(&self, user: UserId, choice: &Choice, number: IncidentNumber) -> bool {
        self.state.incidents.get(&number).is_some_and(|incident| {
            let is_needed = |done| done != Done::Acknowledged || incident.status == Status::Triggered;
            effect(self.state, user, choice, incident).is_some_and(is_needed)
                && self.has_permission(user, incident)
                && self.is_current(choice, incident)
        })
    }

    fn resolve_target(&self, words: &Words) -> Result<ReplyTarget, ReplyRejection> {
        let reply_to = match &self.reply.from {
            Author::Token(grant) => {
                let (user, _) = *self.methods.first().ok_or(ReplyRejection::Removed)?;
                bundle::check_target(self.state, &grant.incidents, &self.reply.said, words)?;
                return narrow(ReplyTarget { user, incidents: grant.incidents.clone() }, &words.target);
            }
            Author::Address { reply_to, .. } => reply_to.as_ref(),
        };
        let sent = self.sent_before();
        let to_this_address: Vec<_> =
            sent.iter().copied().filter(|message| self.is_to_this_address(*message)).collect();
        if let Some(named) = to_this_address
            .iter()
            .find(|candidate| reply_to.is_some() && candidate.message.receipt() == reply_to)
        {
            self.check_not_about_cover(&[*named], &words.choice)?;
            if !named.message.accepts_replies() {
                return Err(ReplyRejection::OnlyInforms);
            }
            return narrow(named.target(), &words.target);
        }
        // If several users share this phone, consider only the messages that were sent to the phone. Otherwise, one
        // user could reply to an email that was sent to another user.
        let is_shared = self.methods.windows(2).any(|pair| pair[0].0 != pair[1].0);
        let all = if is_shared { &to_this_address } else { &sent };
        match &words.target {
            Target::Incidents(named) => named_incidents(all, named)
                .or_else(|rejection| self.unrecorded_page(named).filter(|_| !is_shared).ok_or(rejection)),
            Target::All => self.all_incidents(all, &words.choice),
            // The target is ambiguous if the reply refers to an unknown message, or if its note seems to mention an
            // incident.
            Target::Unnamed if reply_to.is_some() || words.note.as_deref().is_some_and(mentions_incident) => {
                Err(self.ambiguous(&to_this_address))
            }
            // A note may also refer to a phone call. The user may have been called because the SMS did not arrive,
            // but can add a note only by SMS.
            Target::Unnamed if matches!(words.choice, Choice::Note(_)) => {
                let is_call =
                    |sent: &Sent<'_>| sent.message.channel.spec().rings && sent.message.is_accepted();
                let candidates =
                    all.iter().copied().filter(|sent| self.is_to_this_address(*sent) || is_call(sent));
                self.latest_message(candidates.collect(), &words.choice)
            }
            Target::Unnamed => self.latest_message(to_this_address, &words.choice),
        }
    }

    /// A local state may lack the last messages before the outage, so it accepts incidents that involve the author.
    fn unrecorded_page(&self, named: &BTreeSet<IncidentNumber>) -> Option<ReplyTarget> {
        let &(user, _) = self.methods.first().filter(|_| self.state.outages.is_local())?;
        let incidents = Vec::from_iter(named.iter().copied());
        let is_plausible = match &incidents[..] {
            // The caller reports that the incident cannot be found.
            [number] if !self.state.incidents.contains_key(number) => true,
            _ => named.iter().all(|number| unrecorded::involves(self.state, *number, user)),
        };
        is_plausible.then_some(ReplyTarget { user, incidents })
    }

    fn is_to_this_address(&self, sent: Sent<'_>) -> bool {
        self.methods.contains(&(sent.user, sent.message.contact_method))
    }

    /// Returns the messages that this address's users may have received on any channel before the reply was
    /// written. The newest message comes first.
    fn sent_before(&self) -> Vec<Sent<'a>> {
        let users: BTreeSet<_> = self.methods.iter().map(|(user, _)| *user).collect();
        let sent_to = |user| {
            self.state.conversations.messages_to(user).rev().map(move |message| Sent { user, message })
        };
        let mut sent: Vec<_> = users.into_iter().flat_map(sent_to).collect();
        // Providers report times in whole seconds.
        sent.retain(|candidate| candidate.message.at.whole_second() <= self.reply.written_at);
        sent.retain(|candidate| self.now.since(candidate.message.at) < REPLY_LIFETIME);
        sent.retain(|candidate| {
            !matches!(candidate.message.delivery, Delivery::Undelivered(_))
                || mutants::is(Mutant::UndeliveredAcceptsReplies)
        });
        sent.sort_by_key(|candidate| std::cmp::Reverse(candidate.message.at));
        sent
    }

    fn all_incidents(&self, sent: &[Sent<'_>], choice: &Choice) -> Result<ReplyTarget, ReplyRejection> {
        let sent = self.definitely_before(sent.to_vec());
        let needs_action = |candidate: &&Sent<'_>| {
            candidate.message.asks().iter().any(|number| self.is_actionable(candidate.user, choice, *number))
        };
        let Some(user) = sent.iter().find(needs_action).map(|candidate| candidate.user) else {
            return self.fallback_target(&sent);
        };
        let numbers = sent
            .iter()
            .filter(|candidate| candidate.user == user)
            .flat_map(|candidate| candidate.message.asks().iter().copied());
        let actionable = numbers
            .collect::<BTreeSet<_>>()
            .into_iter()
            .filter(|number| self.is_actionable(user, choice, *number));
        Ok(ReplyTarget { user, incidents: actionable.take(ALL_MAX).collect() })
    }

    /// Drops messages that were sent in the same second as the reply, because they may have arrived after the reply
    /// was written. If that would leave no messages, they are all kept.
    fn definitely_before<'m>(&self, mut sent: Vec<Sent<'m>>) -> Vec<Sent<'m>> {
        let is_before = |candidate: &Sent<'_>| candidate.message.at <= self.reply.written_at;
        if sent.iter().any(is_before) {
            sent.retain(is_before);
        }
        sent
    }

    fn is_open_test(&self, Sent { user, message }: Sent<'_>) -> bool {
        let method = self.state.users.get(&user).and_then(|user| user.contact_method(message.contact_method));
        message.about == About::Test
            && method.is_some_and(|method| !method.health.has_answered_test(message.at))
    }

    fn latest_message(&self, sent: Vec<Sent<'_>>, choice: &Choice) -> Result<ReplyTarget, ReplyRejection> {
        let sent = self.definitely_before(sent);
        self.check_not_about_cover(&sent, choice)?;
        // A test page is acknowledged with the same reply as a real page. If the latest message is a test, apply
        // the reply to the test, so that it does not stop the escalation of an earlier real page.
        if let Some(test) =
            sent.first().filter(|latest| *choice == Choice::Acknowledge && self.is_open_test(**latest))
        {
            return Ok(test.target());
        }
        let needs_action = |candidate: &Sent<'_>| {
            candidate.message.asks().iter().any(|number| self.is_actionable(candidate.user, choice, *number))
        };
        // Prefer messages that the provider accepted over those that the author may never have seen.
        let accepted =
            sent.iter().position(|candidate| candidate.message.is_accepted() && needs_action(candidate));
        let Some(at) = accepted.or_else(|| sent.iter().position(needs_action)) else {
            // No message needs action, perhaps because someone else acknowledged the incident. However, the author
            // may have been replying to a later outage page. In that case, a confirmation would wrongly suggest
            // that the outage page has been handled.
            let is_misleading = |latest: &Sent<'_>| {
                latest.message.asks().iter().any(|number| self.is_open(*number))
                    && unrecorded::may_follow(self.state, self.reply, latest.message, true)
            };
            if sent.iter().find(|sent| sent.message.accepts_replies()).is_some_and(is_misleading) {
                return Err(self.ambiguous(&sent));
            }
            return self.fallback_target(&sent);
        };
        let is_unclear = match choice {
            Choice::Resolve => self.could_mean_another(&sent, at),
            // The author may not know that the latest page has already been handled. Applying the reply to an
            // earlier page would snooze or escalate the wrong incident.
            Choice::Snooze(_) | Choice::Escalate => skips_later_page(&sent, at),
            _ => false,
        };
        // When the database is down, a stopped server must not keep everyone from acknowledging. The confirmation
        // names the incident.
        let is_outage_ack = *choice == Choice::Acknowledge
            && self.state.outages.is_local()
            && !unrecorded::is_waiting_for(self.state, sent[at].user);
        if is_unclear || unrecorded::may_follow(self.state, self.reply, sent[at].message, !is_outage_ack) {
            return Err(self.ambiguous(&sent));
        }
        Ok(sent[at].target())
    }

    /// Rejects a `yes` or `no` if the latest question in `sent` may have been a cover request.
    fn check_not_about_cover(&self, sent: &[Sent<'_>], choice: &Choice) -> Result<(), ReplyRejection> {
        let latest = sent.iter().find(|candidate| candidate.message.accepts_replies());
        if cover::is_yes_or_no(&self.reply.said, choice)
            && latest.is_some_and(|latest| cover::may_be_request(self.state, latest.user, latest.message))
        {
            return Err(ReplyRejection::Rejected(cover::USE_LINK.into()));
        }
        Ok(())
    }

    fn is_open(&self, number: IncidentNumber) -> bool {
        self.state.incidents.get(&number).is_some_and(|incident| incident.is_open())
    }

    /// Whether a plain `resolve` could refer to a message other than the one at index `at`. This is the case if
    /// another message is about different open incidents, or if a later message is about incidents that the author
    /// has not already resolved.
    fn could_mean_another(&self, sent: &[Sent<'_>], at: usize) -> bool {
        let Sent { user, message } = sent[at];
        sent.iter().enumerate().any(|(index, other)| {
            let is_rival = index < at || !message.is_accepted();
            let About::Incidents { asks, informs } = &other.message.about else {
                return is_rival && other.message.about == About::Test;
            };
            let is_other = |number: &&IncidentNumber| !message.asks().contains(number);
            let incident = |number: &IncidentNumber| self.state.incidents.get(number);
            let was_resolved_by_user = |candidate: &Arc<Incident>| {
                !candidate.is_open() && candidate.status_changed_by == Agent::User(user)
            };
            asks.iter().filter(is_other).filter_map(incident).any(|candidate| candidate.is_open())
                || (is_rival
                    && asks
                        .iter()
                        .chain(informs)
                        .filter(is_other)
                        .any(|number| !incident(number).is_some_and(was_resolved_by_user)))
        })
    }

    fn ambiguous(&self, sent: &[Sent<'_>]) -> ReplyRejection {
        let numbers: BTreeSet<_> =
            sent.iter().flat_map(|candidate| candidate.message.asks()).copied().collect();
        ReplyRejection::Ambiguous(numbers.into_iter().rev().filter(|number| self.is_open(*number)).collect())
    }

    /// Picks a target when no message needs action. An unanswered test page comes first. Otherwise, the reply is
    /// applied to the latest message, so that the confirmation can report the current status of that message's
    /// incidents.
    fn fallback_target(&self, sent: &[Sent<'_>]) -> Result<ReplyTarget, ReplyRejection> {
        let tested = self.methods.iter().find(|(user, _)| self.state.unanswered_test(*user).is_some());
        if let Some((user, _)) = tested {
            return Ok(ReplyTarget { user: *user, incidents: Vec::new() });
        }
        match sent.iter().find(|candidate| candidate.message.accepts_replies()) {
            Some(latest) => Ok(latest.target()),
            None if sent.is_empty() => Err(ReplyRejection::NothingSent),
            None => Err(ReplyRejection::OnlyInforms),
        }
    }
}

/// Narrows a message's incidents to those that the reply names.
fn narrow(message: ReplyTarget, target: &Target) -> Result<ReplyTarget, ReplyRejection> {
    let Target::Incidents(named) = target else { return Ok(message) };
    match named.iter().find(|number| !message.incidents.contains(number)) {
        Some(other) => Err(ReplyRejection::NotAbout(*other)),
        None => Ok(ReplyTarget { incidents: named.iter().copied().collect(), ..message }),
    }
}

/// Resolves the incidents that a reply names. A single user must have been paged about all of them.
fn named_incidents(
    sent: &[Sent<'_>],
    named: &BTreeSet<IncidentNumber>,
) -> Result<ReplyTarget, ReplyRejection> {
    let was_paged = |user, number| {
        sent.iter().any(|candidate| candidate.user == user && candidate.message.asks().contains(number))
    };
    let user = sent
        .iter()
        .find(|candidate| named.iter().any(|number| candidate.message.asks().contains(number)))
        .map(|candidate| candidate.user);
    let user = user.filter(|user| named.iter().all(|number| was_paged(*user, number)));
    Ok(ReplyTarget {
        user: user.ok_or(ReplyRejection::NothingSent)?,
        incidents: named.iter().copied().collect(),
    })
}

/// Whether a page about other incidents was accepted by its provider later than the message at index `at`.
fn skips_later_page(sent: &[Sent<'_>], at: usize) -> bool {
    let is_other = |number: &IncidentNumber| !sent[at].message.asks().contains(number);
    sent[..at].iter().any(|later| later.message.is_accepted() && later.message.asks().iter().any(is_other))
}
