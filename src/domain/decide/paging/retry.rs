//! Retries incidents that have reached nobody. Such an incident keeps restarting its escalation at level 1 for as
//! long as it is open.

use std::collections::BTreeSet;
use std::time::Duration;

use pd_base::mutants::{self, Mutant};
use pd_base::time::Timestamp;

use super::{escalation, page};
use crate::access::actor::Agent;
use crate::decide::draft::Draft;
use crate::fact::Fact;
use crate::id::{ContactMethodId, IncidentNumber, PolicyId};
use crate::incident::unreached::{RETRY_PAUSE_MIN, ReportWait, RetryPace};
use crate::incident::{CancelReason, EscalateReason, Incident, LogEntryKind, NotifyOutcome};
use crate::state::State;

/// Maximum number of incidents per policy that are retried in each probe while nobody can be reached. A probe uses
/// several incidents, so that one whose message is always rejected does not block the rest.
const PROBES_MAX: usize = 3;
/// The initial backoff between probes. It doubles with each probe.
const PROBE_PAUSE_FIRST: Duration = Duration::from_secs(10);
/// The maximum backoff between probes. It is short enough that a page arrives within 90 s of a provider's recovery,
/// even if the page is then delayed for bundling.
const PROBE_PAUSE_MAX: Duration = Duration::from_secs(25);
/// Maximum number of incidents per policy that are retried in each [`CATCH_UP_PAUSE`] once a page has been
/// delivered.
const CATCH_UP_MAX: usize = 200;
const CATCH_UP_PAUSE: Duration = Duration::from_secs(1);
/// How long to wait for a provider to report that a retried page was also undelivered.
pub(crate) const REPORT_WAIT: Duration = Duration::from_mins(2);
const DOUBTED_METHODS_MAX: usize = 32;

/// Restarts the escalations that are due. Call this after the batch's pages are planned. Before then, an incident
/// can appear to have reached nobody even though its last resort is about to be paged.
pub(crate) fn decide(draft: &mut Draft, before: &State) {
    if !draft.state.has_format_8() || draft.state.unreached.is_empty() {
        return;
    }
    recall_pages(draft);
    let signals = Signals::of(draft, before);
    if signals.may_reach_others {
        draft.emit(Fact::RetriesAdvanced { at: draft.now });
    }
    for policy in signals.doubted_policies.difference(&signals.reached_policies) {
        include_backlog(draft, *policy);
    }
    for policy in signals.reached_policies {
        begin_catch_up(draft, policy);
    }
    draft.budget.for_each(draft, signals.repeated.into_iter(), restart);

    let now = draft.now;
    let due = draft.state.unreached.due_times(&draft.state.retry_paces).filter(|(at, _)| *at <= now);
    let due: BTreeSet<_> = due.collect();
    draft.budget.for_each(draft, due.into_iter(), |draft, (_, policy)| retry_policy(draft, policy));
    page::decide(draft);
}

/// Cancels the pending notifications of incidents whose escalation reached nobody in this batch. Otherwise every
/// level and the last resort would be paged at the same time when a provider recovers.
fn recall_pages(draft: &mut Draft) {
    let failed = |fact: &Fact| match fact {
        Fact::NobodyReached { number, .. } | Fact::EscalationExhausted { number, .. } => Some(*number),
        _ => None,
    };
    let numbers: BTreeSet<_> = draft.facts().iter().filter_map(failed).collect();
    for number in numbers {
        if draft.incident(number).is_some_and(|incident| incident.is_unreached()) {
            draft.emit(Fact::PagesRecalled { number, reason: CancelReason::Unreached, at: draft.now });
        }
    }
}

/// Signals in a batch's facts that suggest retrying sooner than planned.
#[derive(Default)]
struct Signals {
    /// Whether a contact method, schedule or policy changed, a contact method recovered, or the clock was set back.
    may_reach_others: bool,
    reached_policies: BTreeSet<PolicyId>,
    /// Policies for which a provider accepted a page whose delivery is in doubt, because earlier pages to the same
    /// contact method were also accepted and later reported as undelivered.
    doubted_policies: BTreeSet<PolicyId>,
    /// Incidents whose alert fired again.
    repeated: BTreeSet<IncidentNumber>,
}

impl Signals {
    fn of(draft: &Draft, before: &State) -> Self {
        let mut signals = Self::default();
        let mut has_working_method = false;
        for fact in draft.facts() {
            match fact {
                Fact::PageSettled { number, reached: true, .. } => {
                    let Some(incident) = draft.incident(*number) else { continue };
                    if incident.has_reached_nobody() {
                        signals.doubted_policies.insert(incident.policy);
                    } else {
                        signals.reached_policies.insert(incident.policy);
                    }
                }
                Fact::AlertRepeated { number, .. } | Fact::AlertAdded { number, .. } => {
                    let unreached = draft.incident(*number).filter(|incident| incident.is_unreached());
                    signals.repeated.extend(unreached.map(|incident| incident.number));
                }
                // This fact also records failures, which do not justify a retry.
                Fact::ContactMethodSet { user, method } => {
                    let old = before.users.get(user).and_then(|user| user.contact_method(method.id));
                    let is_new_address = old.is_none_or(|old| old.address != method.address);
                    signals.may_reach_others |= is_new_address;
                    has_working_method |= method.health.failure.is_none();
                }
                Fact::NotificationRuleSet { .. }
                | Fact::PolicyUpdated(_)
                | Fact::ScheduleUpdated(_)
                | Fact::OverrideSet { .. }
                | Fact::OverrideRemoved { .. }
                | Fact::OverrideRestored { .. }
                | Fact::TeamSet(_)
                | Fact::TimersCorrected { .. }
                | Fact::LastResortChosen { .. } => signals.may_reach_others = true,
                _ => {}
            }
        }
        // A contact method looks healthy as soon as a page is accepted, even if that page's delivery is in doubt.
        signals.may_reach_others |= has_working_method && signals.doubted_policies.is_empty();
        signals
    }
}

fn begin_catch_up(draft: &mut Draft, policy: PolicyId) {
    let now = draft.now;
    let Some((oldest_try, _)) = draft.state.unreached.of_policy(policy).next() else { return };
    let old = draft.state.retry_paces.get(&policy).copied().unwrap_or_default();
    // If a catch-up is already in progress, further successful pages must not speed it up.
    let is_catching_up = oldest_try < old.reached_at;
    let not_before = if is_catching_up { old.not_before.min(now.plus(CATCH_UP_PAUSE)) } else { now };
    draft.emit(Fact::RetryScheduled { policy, pace: RetryPace { not_before, probes: 0, reached_at: now } });
}

/// Makes the next retry cover the policy's whole backlog, because the provider accepted a page and may have
/// recovered. The backoff is not reset, since the provider may again fail to deliver the page and still bill for
/// it.
fn include_backlog(draft: &mut Draft, policy: PolicyId) {
    if draft.state.unreached.of_policy(policy).next().is_none() {
        return;
    }
    let old = draft.state.retry_paces.get(&policy).copied().unwrap_or_default();
    let not_before = old.not_before.min(draft.now.plus(PROBE_PAUSE_FIRST));
    draft.emit(Fact::RetryScheduled { policy, pace: RetryPace { not_before, reached_at: draft.now, ..old } });
}

fn retry_policy(draft: &mut Draft, policy: PolicyId) {
    let now = draft.now;
    let old = draft.state.retry_paces.get(&policy).copied().unwrap_or_default();
    let waiting = || draft.state.unreached.of_policy(policy);
    let backlog = waiting().take_while(|(tried_at, _)| *tried_at < old.reached_at);
    let mut retried: Vec<_> = backlog.take(CATCH_UP_MAX).map(|(_, number)| number).collect();
    let is_backlog = !retried.is_empty();
    let is_full = retried.len() == CATCH_UP_MAX;
    if !is_backlog {
        retried.extend(waiting().take(PROBES_MAX).map(|(_, number)| number));
    }
    let mut retried = retried.into_iter();
    draft.budget.for_each(draft, &mut retried, restart);
    // If the budget cut this step short, continue with the rest of the backlog without waiting for the next probe.
    let has_more = is_full || (is_backlog && retried.next().is_some());
    let pace = if has_more {
        RetryPace { not_before: now.plus(CATCH_UP_PAUSE), ..old }
    } else {
        // After a quiet period, treat this as a new outage and reset the backoff.
        let probes = if now.since(old.not_before) > PROBE_PAUSE_MAX * 4 { 0 } else { old.probes };
        RetryPace { not_before: now.plus(probe_pause(probes, now)), probes: probes.saturating_add(1), ..old }
    };
    draft.emit(Fact::RetryScheduled { policy, pace });
}

/// Returns the delay before the next probe, minus up to 20% jitter. `decide` must be deterministic, so the jitter
/// is derived from `now`.
fn probe_pause(probes: u8, now: Timestamp) -> Duration {
    let pause = PROBE_PAUSE_FIRST.saturating_mul(2u32.saturating_pow(probes.into())).min(PROBE_PAUSE_MAX);
    let permille = u32::try_from(now.as_millis().rem_euclid(1000)).unwrap_or_default();
    pause.saturating_sub(pause / 5 * permille / 1000)
}

fn restart(draft: &mut Draft, number: IncidentNumber) {
    let Some(incident) = draft.incident(number).filter(|incident| incident.is_unreached()) else { return };
    if draft.now.since(incident.last_tried_at()) < RETRY_PAUSE_MIN || mutants::is(Mutant::UnreachedAbandoned)
    {
        return;
    }
    let by = Agent::Service(incident.service);
    // A manual page is meant for the people that it names, so it must not end at whoever is on call.
    let mut addressees = incident.manual_page_addressees().to_vec();
    addressees.retain(|user| draft.state.users.contains_key(user));
    let doubted = undelivered_contact_methods(incident);
    if !doubted.is_empty() {
        wait_for_reports(draft, number, doubted);
    }
    escalation::enter_level_with(draft, number, 1, 0, EscalateReason::Retry, by, addressees);
}

/// Returns the contact methods that have had an undelivered page since the incident last triggered. This includes
/// undelivered pages from earlier retries, which are omitted from the timeline.
fn undelivered_contact_methods(incident: &Incident) -> Vec<ContactMethodId> {
    let entries = incident.timeline.iter().filter(|entry| entry.at >= incident.status_changed_at);
    let reported = entries.filter_map(|entry| match entry.what {
        LogEntryKind::Notified { contact_method, outcome: NotifyOutcome::Undelivered { .. }, .. } => {
            Some(contact_method)
        }
        _ => None,
    });
    let mut methods: BTreeSet<_> = reported.collect();
    methods.extend(incident.doubted_contact_methods());
    methods.into_iter().take(DOUBTED_METHODS_MAX).collect()
}

fn wait_for_reports(draft: &mut Draft, number: IncidentNumber, contact_methods: Vec<ContactMethodId>) {
    let wait = ReportWait { contact_methods, until: draft.now.plus(REPORT_WAIT) };
    draft.emit(Fact::ReportWaitSet { number, wait: Some(Box::new(wait)), at: draft.now });
}

/// Restarts the wait for a delivery report when a provider accepts a page. During a retry, later levels are paged
/// well after the wait began, and their reports need just as long to arrive.
pub(super) fn extend_report_wait(draft: &mut Draft, number: IncidentNumber, method: ContactMethodId) {
    let Some(incident) = draft.open_incident(number) else { return };
    let doubted = incident.doubted_contact_methods().to_vec();
    if doubted.contains(&method) {
        wait_for_reports(draft, number, doubted);
    }
}

pub(crate) fn end_report_wait(draft: &mut Draft, number: IncidentNumber) {
    draft.emit(Fact::ReportWaitSet { number, wait: None, at: draft.now });
}
