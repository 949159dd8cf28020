//! Tests of responder requests, status updates, notes and links.

use crate::access::token::Scope;
use crate::command::{CommandOutput, CommandResult, NewToken, Operation};
use crate::decide::input::Input;
use crate::decide::tests::script::{check, run};
use crate::decide::tests::world::World;
use crate::id::IncidentNumber;
use crate::incident::LogEntryKind;
use crate::incident::responder::ResponderReply;
use crate::user::Role;

#[test]
fn each_requested_responder_is_paged_separately() {
    check(
        "0m trigger db; 1m ann ack 1; 2m ann ask 1 bob,cid; 3m bob join 1; 4m cid decline 1; \
         5m ann ask 1 bob,cid; 3h",
        "0m: #1 opened, #1 level 1 ann, page ann
         1m: #1 acknowledged
         2m: ask bob, ask cid
         3m: bob joined
         4m: cid declined
         5m: ask cid",
    );
    // Acknowledging also counts as a reply. A request can be canceled, and a reply can be changed.
    check(
        "0m trigger db; 1m ann ask 1 bob,cid; 2m bob ack 1; 3m ann cancel 1; 4m cid join 1; 5m cid decline 1",
        "0m: #1 opened, #1 level 1 ann, page ann
         1m: ask bob, ask cid
         2m: #1 acknowledged, bob joined
         3m: cid cancelled
         4m: cid joined
         5m: cid declined",
    );
    check(
        "silent cid; 0m trigger db; 1m ann ask 1 cid; 2m bob join 1; 3m ann resolve 1; 4m ann ask 1 bob",
        "0m: #1 opened, #1 level 1 ann, page ann
         1m: #1 level 0: NoContactMethod
         2m: rejected: you have no responder request for incident #1: ask its assignee to add you, or add yourself if you may respond to it
         3m: #1 resolved (Requested)
         4m: rejected: incident #1 is already resolved",
    );
    let (world, _) = run("0m trigger db; 1m ann ask 1 bob; 2m bob join 1");
    let responder = &world.state.incidents[&IncidentNumber::new(1)].responders[0];
    assert_eq!((responder.reply, &*responder.message), (ResponderReply::Joined, "help"));
}

#[test]
fn acknowledging_again_accepts_a_later_responder_request() {
    check(
        "0m trigger db; 1m ann ack 1; 2m bob ask 1 ann; 3m ann ack 1; 4m ann ack 1",
        "0m: #1 opened, #1 level 1 ann, page ann
         1m: #1 acknowledged
         2m: ask ann
         3m: ann joined",
    );
}

#[test]
fn responder_request_to_policy_pages_its_first_level() {
    let (mut world, _) = run("policy bob,cid 5m / ann 5m; 0m trigger db; 1m bob ack 1");
    let incident = IncidentNumber::new(1);
    let policy = world.policy;
    let mut request = |policies: Vec<_>| {
        let operation =
            Operation::RequestResponders { incident, message: "".into(), users: vec![], policies };
        world.submit(Some("ann"), operation)
    };
    assert!(matches!(request(vec![]), CommandResult::Rejected(_)));
    assert_eq!(request(vec![policy]), CommandResult::Done(CommandOutput::Changed));
    assert_eq!(request(vec![policy]), CommandResult::Done(CommandOutput::Unchanged));
    let responders = world.state.incidents[&incident].responders.iter();
    let responders: Vec<_> = responders.map(|responder| world.name(responder.user).to_owned()).collect();
    assert_eq!(responders, ["bob", "cid"]);
}

#[test]
fn subscribers_are_notified_of_updates_and_resolution() {
    check(
        "0m trigger db; 1m ann subscribe 1 bob,cid,bob; 2m ann tell 1 soon; 3m ann resolve 1; 4m ann tell 1 over",
        "0m: #1 opened, #1 level 1 ann, page ann
         2m: tell bob, tell cid
         3m: #1 resolved (Requested), page bob, page cid
         4m: tell bob, tell cid",
    );
    let (mut world, _) = run("0m trigger db; 1m ann subscribe 1 bob,cid");
    let incident = IncidentNumber::new(1);
    let bob = world.user("bob");
    let unsubscribe =
        Operation::ChangeSubscribers { incident, add: vec![], remove: vec![bob, world.user("eve")] };
    assert_eq!(world.submit(Some("ann"), unsubscribe), CommandResult::Done(CommandOutput::Changed));
    assert_eq!(world.state.incidents[&incident].subscribers, [world.user("cid")]);
    let again = Operation::ChangeSubscribers { incident, add: vec![], remove: vec![bob] };
    assert_eq!(world.submit(Some("ann"), again), CommandResult::Done(CommandOutput::Unchanged));
    let empty_update = Operation::UpdateStatus { incident, subject: "".into(), message: " ".into() };
    assert!(matches!(world.submit(Some("ann"), empty_update), CommandResult::Rejected(_)));
}

#[test]
fn only_author_or_admin_can_change_note() {
    let (mut world, _) = run("0m trigger db; 1m ann ack 1");
    let incident = IncidentNumber::new(1);
    let note = Operation::AddNote { incident, content: "a fuse".into() };
    let CommandResult::Done(CommandOutput::Note(_, entry)) = world.submit(Some("ann"), note) else {
        panic!()
    };
    let edit = |content: &str| Operation::EditNote { incident, entry, content: content.into() };
    let mut assert_rejected = |user: &str, operation: Operation, expected: &str| {
        let CommandResult::Rejected(rejection) = world.submit(Some(user), operation) else {
            panic!("{expected}")
        };
        assert!(rejection.to_string().contains(expected), "{rejection}");
    };
    assert_rejected("bob", edit("a switch"), "only the author or an admin");
    assert_rejected("ann", edit("  "), "content cannot be empty");
    assert_rejected(
        "ann",
        Operation::EditNote { incident, entry: 0, content: "x".into() },
        "note 0 of incident #1 not found",
    );
    assert_rejected("ann", Operation::DeleteNote { incident, entry: 99 }, "note 99 of incident #1 not found");
    assert_eq!(world.submit(Some("ann"), edit("a fuse")), CommandResult::Done(CommandOutput::Unchanged));
    assert_eq!(world.submit(Some("ann"), edit("two fuses")), CommandResult::Done(CommandOutput::Changed));
    let entry_kind = |world: &World| world.state.incidents[&incident].log_entry(entry).unwrap().what.clone();
    let edited = entry_kind(&world);
    assert!(
        matches!(edited, LogEntryKind::Annotated { content, edited: Some(_) } if &*content == "two fuses")
    );
    // An account-level request, which has no user, may delete any note.
    assert_eq!(
        world.submit(None, Operation::DeleteNote { incident, entry }),
        CommandResult::Done(CommandOutput::Changed)
    );
    assert!(matches!(entry_kind(&world), LogEntryKind::NoteDeleted { .. }));
}

#[test]
fn limited_token_can_change_only_its_own_notes() {
    let responder = Some(Role::LimitedUser);
    // Each case has the note's author, the token's user, the token's role, the user named in the request, and
    // whether the change is allowed.
    for (author, owner, role, named, is_allowed) in [
        (Some("ann"), None, responder, None, false),
        (Some("ann"), None, responder, Some("ann"), false),
        (Some("ann"), None, responder, Some("eve"), false),
        (Some("ann"), Some("eve"), responder, Some("eve"), false),
        (Some("ann"), Some("ann"), responder, Some("ann"), true),
        (Some("ann"), Some("eve"), None, Some("eve"), true),
        (Some("ann"), None, None, None, true),
        (Some("ann"), None, None, Some("ann"), true),
        (None, None, responder, None, true),
    ] {
        let (mut world, _) = run("0m trigger db");
        let change = crate::command::UserChange { role: Some(Role::Admin), ..Default::default() };
        world.submit(None, Operation::UpdateUser { id: world.user("eve"), change: change.into() });
        let incident = IncidentNumber::new(1);
        let note = world.submit(author, Operation::AddNote { incident, content: "a fuse".into() });
        let CommandResult::Done(CommandOutput::Note(_, entry)) = note else { panic!("{note:?}") };
        let user = owner.map(|name| world.user(name));
        let sha256 = "cd".repeat(32).into();
        let new = NewToken { sha256, user, scope: Scope::Full, role, label: "bot".into(), expires_at: None };
        let token = world.create(Operation::IssueToken(new.into())).into();
        let edit = Operation::EditNote { incident, entry, content: "a switch".into() };
        for operation in [edit, Operation::DeleteNote { incident, entry }] {
            let Input::Command(mut command) = world.command(named, operation) else { unreachable!() };
            command.actor.token = Some(token);
            world.decide(&[Input::Command(command.clone())]);
            let is_done = matches!(world.state.command_results[&command.id], CommandResult::Done(_));
            assert_eq!(
                is_done, is_allowed,
                "{author:?} {owner:?} {role:?} {named:?}: {:?}",
                command.operation
            );
        }
    }
}

#[test]
fn links_are_validated_and_deduplicated() {
    let (mut world, _) = run("0m trigger db");
    let incident = IncidentNumber::new(1);
    let mut add = |href: &str| {
        let operation = Operation::AddLink { incident, href: href.into(), text: "runbook".into() };
        world.submit(Some("ann"), operation)
    };
    let first = add("https://wiki/db");
    let CommandResult::Done(CommandOutput::Entry(_, entry)) = first else { panic!("{first:?}") };
    assert_eq!(add("https://wiki/db"), first);
    for href in ["javascript:alert(1)", "https://", "wiki/db", "https://a b", "", "ftp://wiki"] {
        assert!(matches!(add(href), CommandResult::Rejected(_)), "{href}");
    }
    let remove = Operation::RemoveLink { incident, entry };
    assert_eq!(world.submit(Some("bob"), remove.clone()), CommandResult::Done(CommandOutput::Changed));
    assert!(matches!(world.submit(Some("bob"), remove), CommandResult::Rejected(_)));
}
