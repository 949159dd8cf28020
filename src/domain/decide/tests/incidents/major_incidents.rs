//! Tests of incident leads, manual pages, the data that merges carry over, and changes to archived incidents.

use std::time::Duration;

use super::commands::new_incident;
use crate::access::actor::Actor;
use crate::analysis::summary::{Contribution, contributions};
use crate::command::{CommandOutput, ExpectedFields, IncidentChange, NewIncident, Operation, StatusChange};
use crate::decide::amend_archived;
use crate::decide::tests::world::World;
use crate::event::EventAction;
use crate::evolve::snapshot;
use crate::fact::Fact;
use crate::id::{IncidentNumber, PriorityId};
use crate::incident::responder::ResponderReply;
use crate::incident::{Incident, Status};
use crate::notification::notice::Notice;
use crate::notification::purpose::Purpose;
use crate::on_call::duty::Duty;
use crate::query::incidents::involvement::{Involvement, OwnIncidents};
use crate::query::offboarding::duties;
use crate::user::Urgency;

const FIRST: IncidentNumber = IncidentNumber::new(1);
const SECOND: IncidentNumber = IncidentNumber::new(2);

fn priority(world: &World, level: u64) -> PriorityId {
    world.state.account.as_ref().unwrap().id_key.priority(level - 1)
}

fn open(world: &mut World, level: Option<u64>) {
    let new = NewIncident {
        incident_key: None,
        priority: level.map(|level| priority(world, level)),
        ..new_incident(world)
    };
    world.accepts(Some("eve"), Operation::CreateIncident(Box::new(new)));
}

fn change(world: &mut World, user: &str, change: IncidentChange) {
    world.accepts(Some(user), Operation::UpdateIncidents(vec![change]));
}

fn set_status(world: &mut World, user: &str, status: StatusChange) {
    change(world, user, IncidentChange { status: Some(status), ..IncidentChange::of(FIRST) });
}

fn first(world: &World) -> Incident {
    Incident::clone(&world.state.incidents[&FIRST])
}

/// Drains the log, and returns the recipient and purpose of each message in it.
fn take_messages(world: &mut World) -> Vec<String> {
    let log = std::mem::take(&mut world.log);
    let pages =
        log.iter().filter_map(|(_, fact)| if let Fact::UserPaged(page) = fact { Some(page) } else { None });
    let describe = |purpose| match purpose {
        Purpose::Notice(Notice::PageUnanswered(_)) => "unanswered".to_owned(),
        Purpose::Notice(Notice::MadeLead(_)) => "made lead".to_owned(),
        Purpose::Notice(Notice::LeadDeclined { .. }) => "lead declined".to_owned(),
        Purpose::Notice(Notice::Reopened(_)) => "reopened".to_owned(),
        Purpose::StatusUpdate { .. } => "update".to_owned(),
        other => format!("{other:?}"),
    };
    pages
        .map(|page| format!("{} {}", world.name(page.recipient.assume_user()), describe(page.purpose)))
        .collect()
}

fn messages_after(world: &mut World, minutes: u64) -> Vec<String> {
    world.wait_until(world.now.plus(Duration::from_mins(minutes)));
    take_messages(world)
}

fn page_cid(world: &mut World) {
    world.log.clear();
    let new = NewIncident { assignees: vec![world.user("cid")], ..new_incident(world) };
    world.accepts(Some("eve"), Operation::SendPage(Box::new(new)));
}

#[test]
fn unanswered_manual_page_repeats_before_escalating() {
    let mut world = World::new();
    page_cid(&mut world);
    assert_eq!(take_messages(&mut world), ["cid Reassigned"]);
    assert_eq!(messages_after(&mut world, 14), ["cid Reassigned", "cid Reassigned"]);
    assert_eq!(messages_after(&mut world, 1), ["eve unanswered", "ann Escalated"]);
    assert_eq!(snapshot::restore(snapshot::records(&world.state)), world.state);
    let rest = messages_after(&mut world, 24 * 60);
    assert_eq!(rest[0], "bob Escalated");
    assert_eq!(rest.iter().filter(|message| *message == "eve unanswered").count(), 1, "{rest:?}");
}

#[test]
fn undoing_acknowledgment_resumes_manual_page() {
    let mut world = World::new();
    page_cid(&mut world);
    set_status(&mut world, "cid", StatusChange::Acknowledged);
    take_messages(&mut world);
    assert_eq!(messages_after(&mut world, 9), [""; 0]);
    world.accepts(Some("cid"), Operation::Undo);
    assert!(messages_after(&mut world, 10).contains(&"ann Escalated".to_owned()));
}

#[test]
fn manual_page_to_unreachable_user_escalates_immediately() {
    let mut world = World::new();
    world.drop_contacts("cid");
    page_cid(&mut world);
    assert_eq!(take_messages(&mut world), ["eve unanswered", "ann Escalated"]);
}

#[test]
fn incident_assigned_via_pagerduty_api_pages_only_once() {
    let mut world = World::new();
    let new = NewIncident { assignees: vec![world.user("cid")], ..new_incident(&world) };
    world.accepts(Some("eve"), Operation::CreateIncident(Box::new(new)));
    take_messages(&mut world);
    assert_eq!(messages_after(&mut world, 120), [""; 0]);
}

#[test]
fn new_lead_is_paged_unless_already_working_on_incident() {
    let mut world = World::new();
    open(&mut world, None);
    set_status(&mut world, "ann", StatusChange::Acknowledged);
    take_messages(&mut world);
    for (by, lead, expected) in
        [("bob", "bob", &[][..]), ("bob", "ann", &["ann made lead"]), ("ann", "cid", &["cid Responder"])]
    {
        let lead = world.user(lead);
        change(&mut world, by, IncidentChange { lead: Some(Some(lead)), ..IncidentChange::of(FIRST) });
        assert_eq!(take_messages(&mut world), expected);
        let own = OwnIncidents::new(&world.state, lead, world.now);
        assert_eq!(own.involvement(&first(&world)), Some(Involvement::Leading));
    }
    world.accepts(None, Operation::DeleteUser { id: world.user("cid") });
    assert_eq!(first(&world).lead, None);
    assert_eq!(first(&world).responders[0].reply, ResponderReply::Cancelled);
}

#[test]
fn requester_is_notified_when_user_declines_lead_role() {
    let mut world = World::new();
    open(&mut world, None);
    let lead = Some(Some(world.user("cid")));
    change(&mut world, "bob", IncidentChange { lead, ..IncidentChange::of(FIRST) });
    take_messages(&mut world);
    world.accepts(Some("cid"), Operation::ReplyToRequest { incident: FIRST, joined: false });
    assert_eq!(first(&world).lead, None);
    assert_eq!(take_messages(&mut world), ["bob lead declined"]);
    assert!(contributions(&first(&world)).contains(&(world.user("cid"), vec![Contribution::Declined])));
}

#[test]
fn offboarding_transfers_lead_role_to_successor() {
    let mut world = World::new();
    open(&mut world, None);
    let [user, successor] = ["cid", "bob"].map(|name| world.user(name));
    change(&mut world, "cid", IncidentChange { lead: Some(Some(user)), ..IncidentChange::of(FIRST) });
    let duties = duties(&world.state, user, world.now);
    assert!(duties.contains(&Duty::Lead(FIRST)));
    take_messages(&mut world);
    let successors = duties.into_iter().map(|duty| (duty, Some(successor))).collect();
    world.accepts(Some("eve"), Operation::Offboard { user, successors });
    assert_eq!(first(&world).lead, Some(successor));
    assert!(take_messages(&mut world).contains(&"bob Responder".to_owned()));
}

#[test]
fn reopening_notifies_lead_responders_and_subscribers() {
    let mut world = crate::decide::tests::script::run("reopen 1h").0;
    let send = |world: &mut World, action| {
        let event = world.event(action, "db", 1, Duration::ZERO);
        world.decide(&[event]);
    };
    let [bob, cid, eve] = ["bob", "cid", "eve"].map(|name| world.user(name));
    let request = Operation::RequestResponders {
        incident: FIRST,
        message: "".into(),
        users: vec![cid],
        policies: Vec::new(),
    };
    send(&mut world, EventAction::Trigger);
    change(&mut world, "bob", IncidentChange { lead: Some(Some(bob)), ..IncidentChange::of(FIRST) });
    world.accepts(
        Some("ann"),
        Operation::ChangeSubscribers { incident: FIRST, add: vec![eve], remove: Vec::new() },
    );
    world.accepts(Some("ann"), request.clone());
    world.accepts(Some("cid"), Operation::ReplyToRequest { incident: FIRST, joined: true });
    send(&mut world, EventAction::Resolve);
    messages_after(&mut world, 1);

    send(&mut world, EventAction::Trigger);
    let mut messages = take_messages(&mut world);
    messages.sort();
    assert_eq!(messages, ["ann Reopened", "bob reopened", "cid reopened", "eve reopened"]);
    assert!(contributions(&first(&world)).contains(&(cid, vec![Contribution::Responder])));
    world.accepts(Some("ann"), request);
    assert_eq!(take_messages(&mut world), ["cid Responder"]);
}

#[test]
fn merging_urgent_incident_into_less_urgent_one_does_not_silence_it() {
    use Urgency::{High, Low};
    // The source incident is an unacknowledged, high-urgency P1. Each case describes the target incident, and
    // whether it pages again after the merge.
    for (urgency, priority_level, is_snoozed, pages_again) in [
        (Low, 1, false, true),
        (Low, 4, true, true),
        (High, 4, true, true),
        (High, 4, false, false),
        (High, 1, true, false),
    ] {
        let mut world = World::new();
        open(&mut world, Some(priority_level));
        change(&mut world, "ann", IncidentChange { urgency: Some(urgency), ..IncidentChange::of(FIRST) });
        set_status(&mut world, "ann", StatusChange::Acknowledged);
        if is_snoozed {
            let duration = Duration::from_hours(8);
            world
                .accepts(Some("ann"), Operation::Snooze { incidents: vec![FIRST], duration, if_open: false });
        }
        open(&mut world, Some(1));
        take_messages(&mut world);

        world.accepts(Some("bob"), Operation::Merge { into: FIRST, sources: vec![SECOND] });
        let case = format!("{urgency:?} P{priority_level}, snoozed: {is_snoozed}");
        assert_eq!(first(&world).urgency, High, "{case}");
        assert_eq!(first(&world).status == Status::Triggered, pages_again, "{case}");
        assert_eq!(take_messages(&mut world) == ["ann Unacknowledged"], pages_again, "{case}");
        world.accepts(Some("bob"), Operation::Undo);
        let target = first(&world);
        assert_eq!(
            (target.urgency, target.status, target.snoozed),
            (urgency, Status::Acknowledged, is_snoozed),
            "{case}"
        );
    }
}

#[test]
fn merge_never_lowers_target_priority() {
    for (target, source, expected) in [
        (Some(3), Some(1), Some(1)),
        (Some(1), Some(3), Some(1)),
        (None, Some(2), Some(2)),
        (None, Some(5), None),
        (Some(4), None, Some(4)),
    ] {
        let mut world = World::new();
        open(&mut world, target);
        open(&mut world, source);
        world.accepts(Some("ann"), Operation::Merge { into: FIRST, sources: vec![SECOND] });
        assert_eq!(
            first(&world).priority,
            expected.map(|level| priority(&world, level)),
            "{source:?} into {target:?}"
        );
    }
}

#[test]
fn participants_carried_over_by_merge_are_removed_on_undo() {
    let mut world = World::new();
    open(&mut world, Some(4));
    open(&mut world, Some(2));
    open(&mut world, Some(1));
    let [bob, cid, eve] = ["bob", "cid", "eve"].map(|name| world.user(name));
    world.accepts(
        Some("ann"),
        Operation::ChangeSubscribers { incident: SECOND, add: vec![eve], remove: Vec::new() },
    );
    world.accepts(
        Some("ann"),
        Operation::RequestResponders {
            incident: SECOND,
            message: "".into(),
            users: vec![cid],
            policies: Vec::new(),
        },
    );
    change(&mut world, "bob", IncidentChange { lead: Some(Some(bob)), ..IncidentChange::of(SECOND) });
    let people = |incident: Incident| {
        let responders = Vec::from_iter(incident.responders.iter().map(|responder| responder.user));
        (incident.priority, incident.lead, incident.subscribers, responders)
    };
    let before = people(first(&world));
    take_messages(&mut world);

    world.accepts(
        Some("ann"),
        Operation::Merge { into: FIRST, sources: vec![SECOND, IncidentNumber::new(3)] },
    );
    assert_eq!(people(first(&world)), (Some(priority(&world, 1)), Some(bob), vec![eve], vec![cid]));
    assert_eq!(
        take_messages(&mut world),
        ["cid Responder"],
        "a merge should not send the subscriber a resolution notice"
    );
    assert_eq!(snapshot::restore(snapshot::records(&world.state)), world.state);

    world.accepts(Some("ann"), Operation::Undo);
    assert_eq!(people(first(&world)), before);
    assert_eq!(first(&world).merged, []);
}

#[test]
fn undoing_merge_pages_only_responders_who_have_not_replied() {
    let mut world = World::new();
    open(&mut world, None);
    open(&mut world, None);
    set_status(&mut world, "ann", StatusChange::Acknowledged);
    let acknowledge =
        IncidentChange { status: Some(StatusChange::Acknowledged), ..IncidentChange::of(SECOND) };
    let users = vec![world.user("bob"), world.user("cid")];
    let request =
        Operation::RequestResponders { incident: SECOND, message: "".into(), users, policies: Vec::new() };
    world.accepts(Some("ann"), request);
    // Bob joins by acknowledging.
    change(&mut world, "bob", acknowledge);
    world.accepts(Some("ann"), Operation::Merge { into: FIRST, sources: vec![SECOND] });
    take_messages(&mut world);

    world.accepts(Some("ann"), Operation::Undo);
    assert_eq!(take_messages(&mut world), ["cid Responder"]);
}

#[test]
fn retried_note_on_archived_incident_is_added_once() {
    let mut world = World::new();
    open(&mut world, None);
    set_status(&mut world, "ann", StatusChange::Resolved);
    let archived = first(&world);
    world.state.incidents.remove(&FIRST);
    let actor = Actor { user: Some(world.user("bob")), token: None };
    let amend = |incident: &Incident, operation: &Operation| {
        amend_archived(&world.state, incident, (actor, operation), world.now, world.now)
    };

    let note = Operation::AddNote { incident: FIRST, content: "it was DNS".into() };
    let noted = amend(&archived, &note).unwrap();
    assert_eq!(noted.output, CommandOutput::Note(FIRST, archived.log_entries_total()));
    assert_eq!(noted.incident.revision, archived.revision + 1);
    assert_eq!(amend(&noted.incident, &note).unwrap(), noted);
    assert!(amend(&archived, &Operation::Undo).is_err());
}

#[test]
fn second_of_two_simultaneous_declarations_is_rejected_unless_they_agree() {
    let mut world = World::new();
    open(&mut world, None);
    let expected =
        ExpectedFields { title: first(&world).title, priority: None, lead: None, conference_bridge: None };
    let declaration = |level, lead| {
        Operation::UpdateIncidents(vec![IncidentChange {
            priority: Some(Some(priority(&world, level))),
            lead: Some(Some(world.user(lead))),
            expected: Some(Box::new(expected.clone())),
            ..IncidentChange::of(FIRST)
        }])
    };
    let [winner, other_priority, other_lead] =
        [declaration(1, "ann"), declaration(3, "ann"), declaration(1, "bob")];
    world.accepts(Some("ann"), winner.clone());
    world.rejects(Some("bob"), other_priority, "someone else has just changed the priority of #1");
    world.rejects(Some("bob"), other_lead, "someone else has just changed the lead of #1");
    world.accepts(Some("bob"), winner);
}
