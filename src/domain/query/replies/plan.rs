//! What an answer means: whose it is, which incidents it is about, and whether it gets a reply.
//!
//! It is about what was sent to its writer before it was written: the message that it names; else the incidents that it
//! names; else all of them, if it says so; else the latest message with something left to do. The time this takes does not
//! depend on the incidents of others.

use std::collections::BTreeSet;
use std::sync::Arc;
use std::time::Duration;

use pd_base::mutants::{self, Mutant};
use pd_base::time::Timestamp;

use super::operations::{Changes, effect, may_reply};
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
use crate::system::activity::{Disruption, DisruptionKind};

/// Maximum number of incidents that `all` changes, as of any command. The reply names the rest.
pub const ALL_MAX: usize = 500;
/// So many texts that lead to nothing get a reply: of a user since the latest message, or of all strangers together.
pub const NOOP_REPLIES_MAX: usize = 5;
/// Older texts do not count.
const NOOP_REPLIES_WINDOW: Duration = Duration::from_secs(3600);

/// What is to be done about an answer.
#[derive(Clone, PartialEq, Debug)]
pub struct Plan {
    /// An [`Operation::Answer`] of the result's user; `None`: there is nothing to execute.
    pub operation: Option<Operation>,
    /// Unless the operation is rejected.
    pub result: ReplyResult,
    /// Whether it was not decided before.
    pub is_new: bool,
}

/// The state, as one answer sees it.
struct Context<'a> {
    state: &'a State,
    reply: &'a Reply,
    /// Those of the token or the address.
    methods: Vec<(UserId, ContactMethodId)>,
    now: Timestamp,
}

/// Whose answer it is, and about which incidents. Without any, it answers a test.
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
    let reply = context.confirmation(user, &effect);
    Plan { operation, result: ReplyResult { user, effect, reply }, is_new: true }
}

impl<'a> Context<'a> {
    fn earlier_result(&self) -> Option<ReplyResult> {
        let id = self.reply.id.as_ref().filter(|_| !mutants::is(Mutant::ReplyDecidedAgain))?;
        let user = self.methods.first().map(|(user, _)| *user);
        // A token may have been valid when it was decided, as before a restore.
        let former = match &self.reply.from {
            Author::Token(grant) if user.is_none() => grant.recipient(self.state).map(|it| it.id),
            Author::Token(_) | Author::Address { .. } => None,
        };
        let writers = self.methods.iter().map(|(user, _)| *user).chain(former).map(Some).chain([None]);
        let mut decided = writers.flat_map(|user| self.state.conversations.replies_from(user));
        if let Some(earlier) = decided.find(|it| it.id.as_ref() == Some(id)) {
            let reply = if earlier.result.reply == Confirmation::Withheld {
                Confirmation::Withheld
            } else {
                Confirmation::Repeated
            };
            return Some(ReplyResult { reply, ..earlier.result.clone() });
        }
        // Earlier formats know answers as commands with this key.
        let is_executed = self.state.idempotency_keys.contains_key(format!("local:{id}").as_str());
        let later =
            self.state.conversations.replies_from(user).filter(|it| it.written_at > self.reply.written_at);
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
        let since = self.now.minus(NOOP_REPLIES_WINDOW).max(latest.map_or(Timestamp::MIN, |it| it.at));
        let is_fruitless =
            |it: &&Arc<DecidedReply>| it.is_text && it.at >= since && !it.result.effect.is_progress();
        let is_free = matches!(self.reply.from, Author::Token(_)) || effect.is_progress();
        let fruitless = self.state.conversations.replies_from(user).filter(is_fruitless).count();
        if is_free || fruitless < NOOP_REPLIES_MAX { Confirmation::Due } else { Confirmation::Withheld }
    }

    fn interpret(&self) -> Result<(UserId, Effect, Operation), ReplyRejection> {
        let words = match (&self.reply.said, &self.reply.from) {
            (ReplyContent::Choice(choice), _) => Some(Words::of(choice.clone())),
            // Whatever else a reply to a mail says is a note.
            (ReplyContent::Text(text), Author::Token(_)) => Words::parse(text).or_else(|| Words::note(text)),
            (ReplyContent::Text(text), Author::Address { .. }) => Words::parse(text),
        };
        let words = words.ok_or(ReplyRejection::NotUnderstood)?;
        let ReplyTarget { user, incidents } = self.resolve_target(&words)?;
        let known = incidents.iter().filter_map(|number| self.state.incidents.get(number));
        let (allowed, forbidden): (Vec<&Incident>, Vec<_>) =
            known.map(|it| &**it).partition(|it| self.has_permission(user, it));
        let current: Vec<_> =
            allowed.iter().copied().filter(|it| self.is_current(&words.choice, it)).collect();
        let mut changes = Changes::default();
        changes.add(self.state, user, &words.choice, &current);
        if let Some(note) = &words.note {
            changes.add(self.state, user, &Choice::Note(note.as_str().into()), &allowed);
        }
        let Changes { operations, done } = changes;
        let would_change = |it: &&&Incident| effect(self.state, user, &words.choice, it).is_some();
        if let Some(incident) = forbidden.iter().find(would_change).filter(|_| operations.is_empty()) {
            return Err(ReplyRejection::NoRight(incident.number));
        }
        let effect = match incidents.is_empty() {
            true => Effect::Tested,
            false => {
                Effect::Applied { incidents: incidents.iter().copied().collect(), done: Vec::from_iter(done) }
            }
        };
        let (_, contact_method) =
            *self.methods.iter().find(|(of, _)| *of == user).ok_or(ReplyRejection::Removed)?;
        Ok((user, effect, Operation::Answer { contact_method, incidents, operations }))
    }

    fn has_permission(&self, user: UserId, incident: &Incident) -> bool {
        self.state.users.get(&user).is_some_and(|user| may_reply(user, incident))
    }

    /// A text says nothing about an incident that was triggered again after it was written.
    fn is_current(&self, choice: &Choice, incident: &Incident) -> bool {
        let is_again = incident.status == Status::Triggered
            && incident.status_changed_at > incident.created_at
            && incident.status_changed_at.whole_second() > self.reply.written_at;
        !is_again || matches!(choice, Choice::Note(_)) || matches!(self.reply.from, Author::Token(_))
    }

    /// Whether the choice has something left to do. Whoever says `ack` means what nobody has acknowledged.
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
                return narrow(ReplyTarget { user, incidents: grant.incidents.clone() }, &words.target);
            }
            Author::Address { reply_to, .. } => reply_to.as_ref(),
        };
        let sent = self.sent_before();
        let here: Vec<_> = sent.iter().copied().filter(|it| self.is_to_this_address(*it)).collect();
        if let Some(named) = here.iter().find(|it| reply_to.is_some() && it.message.receipt() == reply_to) {
            if !named.message.accepts_replies() {
                return Err(ReplyRejection::OnlyInforms);
            }
            return narrow(named.target(), &words.target);
        }
        // The users of a shared telephone do not answer each other's mails.
        let is_shared = self.methods.windows(2).any(|pair| pair[0].0 != pair[1].0);
        let all = if is_shared { &here } else { &sent };
        match &words.target {
            Target::Incidents(named) => named_incidents(all, named),
            Target::All => self.all_incidents(all, &words.choice),
            // It replies to something unknown, or its note may say what is meant.
            Target::Unnamed if reply_to.is_some() || words.note.as_deref().is_some_and(mentions_incident) => {
                Err(self.ambiguous(&here))
            }
            // Someone who was called, perhaps because the SMS did not arrive, can only write a note by SMS.
            Target::Unnamed if matches!(words.choice, Choice::Note(_)) => {
                let is_call =
                    |sent: &Sent<'_>| sent.message.channel.spec().rings && sent.message.is_accepted();
                let candidates =
                    all.iter().copied().filter(|sent| self.is_to_this_address(*sent) || is_call(sent));
                self.latest_message(candidates.collect(), &words.choice)
            }
            Target::Unnamed => self.latest_message(here, &words.choice),
        }
    }

    fn is_to_this_address(&self, sent: Sent<'_>) -> bool {
        self.methods.contains(&(sent.user, sent.message.contact_method))
    }

    /// What the users of the address may have got before the answer was written, by any channel; the latest first.
    fn sent_before(&self) -> Vec<Sent<'a>> {
        let users: BTreeSet<_> = self.methods.iter().map(|(user, _)| *user).collect();
        let of_user = |user| {
            self.state.conversations.messages_to(user).rev().map(move |message| Sent { user, message })
        };
        let mut sent: Vec<_> = users.into_iter().flat_map(of_user).collect();
        // Providers give times to the second.
        sent.retain(|it| it.message.at.whole_second() <= self.reply.written_at);
        sent.retain(|it| self.now.since(it.message.at) < REPLY_LIFETIME);
        sent.retain(|it| {
            !matches!(it.message.delivery, Delivery::Undelivered(_))
                || mutants::is(Mutant::UndeliveredAcceptsReplies)
        });
        sent.sort_by_key(|it| std::cmp::Reverse(it.message.at));
        sent
    }

    fn all_incidents(&self, sent: &[Sent<'_>], choice: &Choice) -> Result<ReplyTarget, ReplyRejection> {
        let sent = self.definitely_before(sent.to_vec());
        let has_left = |it: &&Sent<'_>| {
            it.message.asks().iter().any(|number| self.is_actionable(it.user, choice, *number))
        };
        let Some(user) = sent.iter().find(has_left).map(|it| it.user) else {
            return self.fallback_target(&sent);
        };
        let asked = sent.iter().filter(|it| it.user == user).flat_map(|it| it.message.asks().iter().copied());
        let left =
            asked.collect::<BTreeSet<_>>().into_iter().filter(|it| self.is_actionable(user, choice, *it));
        Ok(ReplyTarget { user, incidents: left.take(ALL_MAX).collect() })
    }

    /// A message of the same second may have come after the answer. It counts only if nothing else can be meant.
    fn definitely_before<'m>(&self, mut sent: Vec<Sent<'m>>) -> Vec<Sent<'m>> {
        let is_before = |it: &Sent<'_>| it.message.at <= self.reply.written_at;
        if sent.iter().any(is_before) {
            sent.retain(is_before);
        }
        sent
    }

    fn is_open_test(&self, Sent { user, message }: Sent<'_>) -> bool {
        let method = self.state.users.get(&user).and_then(|user| user.contact_method(message.contact_method));
        message.about == About::Test && method.is_some_and(|it| !it.health.has_answered_test(message.at))
    }

    fn latest_message(&self, sent: Vec<Sent<'_>>, choice: &Choice) -> Result<ReplyTarget, ReplyRejection> {
        let sent = self.definitely_before(sent);
        // A test asks for the same key as a page, and its answer must not stop the escalation of an earlier one.
        if let Some(test) =
            sent.first().filter(|it| *choice == Choice::Acknowledge && self.is_open_test(**it))
        {
            return Ok(test.target());
        }
        let has_left = |it: &Sent<'_>| {
            it.message.asks().iter().any(|number| self.is_actionable(it.user, choice, *number))
        };
        // What has surely left the house goes before what the writer may never have seen.
        let accepted = sent.iter().position(|it| it.message.is_accepted() && has_left(it));
        let Some(at) = accepted.or_else(|| sent.iter().position(has_left)) else {
            // Someone else may have acknowledged it. Confirming that would suggest that the outage page is dealt with.
            let is_misleading = |latest: &Sent<'_>| {
                latest.message.asks().iter().any(|number| self.is_open(*number))
                    && self.could_mean_outage_page(latest.message)
            };
            if sent.iter().find(|sent| sent.message.accepts_replies()).is_some_and(is_misleading) {
                return Err(self.ambiguous(&sent));
            }
            return self.fallback_target(&sent);
        };
        let is_unclear = match choice {
            Choice::Resolve => self.could_mean_another(&sent, at),
            // The writer may not know that the latest page is over, and would silence or escalate an earlier one.
            Choice::Snooze(_) | Choice::Escalate => skips_later_page(&sent, at),
            _ => false,
        };
        if is_unclear || self.could_mean_outage_page(sent[at].message) {
            return Err(self.ambiguous(&sent));
        }
        Ok(sent[at].target())
    }

    fn is_open(&self, number: IncidentNumber) -> bool {
        self.state.incidents.get(&number).is_some_and(|incident| incident.is_open())
    }

    /// Whether a plain `resolve` could mean another message than the one at this index: one with other open incidents; or
    /// a later one, unless the writer has resolved that already.
    fn could_mean_another(&self, sent: &[Sent<'_>], at: usize) -> bool {
        let Sent { user, message } = sent[at];
        sent.iter().enumerate().any(|(index, other)| {
            let is_rival = index < at || !message.is_accepted();
            let About::Incidents { asks, informs } = &other.message.about else {
                return is_rival && other.message.about == About::Test;
            };
            let is_other = |number: &&IncidentNumber| !message.asks().contains(number);
            let incident = |number: &IncidentNumber| self.state.incidents.get(number);
            let is_own_work = |it: &Arc<Incident>| !it.is_open() && it.status_changed_by == Agent::User(user);
            asks.iter().filter(is_other).filter_map(incident).any(|it| it.is_open())
                || (is_rival
                    && asks
                        .iter()
                        .chain(informs)
                        .filter(is_other)
                        .any(|it| !incident(it).is_some_and(is_own_work)))
        })
    }

    /// Whether the writer may have received an outage page after this message. Those are sent without the database, and
    /// their alerts have no numbers yet, so they are not among the known messages.
    fn could_mean_outage_page(&self, message: &SentMessage) -> bool {
        let has_paged_since = |disruption: &Disruption| {
            matches!(disruption.kind, DisruptionKind::Buffered { outage_pages: 1.., .. })
                && disruption.span.start <= self.reply.written_at
                && disruption.span.end >= message.at
        };
        self.reply.during_outage || self.state.ledger.disruptions.iter().any(has_paged_since)
    }

    fn ambiguous(&self, sent: &[Sent<'_>]) -> ReplyRejection {
        let asked: BTreeSet<_> = sent.iter().flat_map(|it| it.message.asks()).copied().collect();
        ReplyRejection::Ambiguous(asked.into_iter().rev().filter(|number| self.is_open(*number)).collect())
    }

    /// The answer is about the latest message all the same, so that the reply says how that stands.
    fn fallback_target(&self, sent: &[Sent<'_>]) -> Result<ReplyTarget, ReplyRejection> {
        let tested = self.methods.iter().find(|(user, _)| self.state.unanswered_test(*user).is_some());
        if let Some((user, _)) = tested {
            return Ok(ReplyTarget { user: *user, incidents: Vec::new() });
        }
        match sent.iter().find(|it| it.message.accepts_replies()) {
            Some(latest) => Ok(latest.target()),
            None if sent.is_empty() => Err(ReplyRejection::NothingSent),
            None => Err(ReplyRejection::OnlyInforms),
        }
    }
}

/// Those of a message's incidents that the answer names.
fn narrow(message: ReplyTarget, target: &Target) -> Result<ReplyTarget, ReplyRejection> {
    let Target::Incidents(named) = target else { return Ok(message) };
    match named.iter().find(|it| !message.incidents.contains(it)) {
        Some(other) => Err(ReplyRejection::NotAbout(*other)),
        None => Ok(ReplyTarget { incidents: named.iter().copied().collect(), ..message }),
    }
}

/// One user must have been asked about all of them.
fn named_incidents(
    sent: &[Sent<'_>],
    named: &BTreeSet<IncidentNumber>,
) -> Result<ReplyTarget, ReplyRejection> {
    let was_asked =
        |user, number| sent.iter().any(|it| it.user == user && it.message.asks().contains(number));
    let user = sent
        .iter()
        .find(|it| named.iter().any(|number| it.message.asks().contains(number)))
        .map(|it| it.user);
    let user = user.filter(|user| named.iter().all(|number| was_asked(*user, number)));
    Ok(ReplyTarget {
        user: user.ok_or(ReplyRejection::NothingSent)?,
        incidents: named.iter().copied().collect(),
    })
}

/// Whether a page about other incidents was accepted after the one at this index.
fn skips_later_page(sent: &[Sent<'_>], at: usize) -> bool {
    let is_other = |number: &IncidentNumber| !sent[at].message.asks().contains(number);
    sent[..at].iter().any(|later| later.message.is_accepted() && later.message.asks().iter().any(is_other))
}
