//! Tests that the last administrator cannot be removed.

use std::time::Duration;

use pd_base::time::Timestamp;

use crate::access::token::Scope;
use crate::command::desired::{Deletion, Desired, DesiredUser};
use crate::command::{CommandOutput, CommandResult, NewToken, Operation, UserChange};
use crate::decide::tests::world::World;
use crate::id::{TokenId, UserId};
use crate::query::access::last_administrator;
use crate::user::Role;

const DAY: Duration = Duration::from_secs(24 * 60 * 60);

fn role(id: UserId, role: Role) -> Operation {
    Operation::UpdateUser { id, change: Box::new(UserChange { role: Some(role), ..UserChange::default() }) }
}

fn token(world: &mut World, user: Option<UserId>, days: Option<u32>, token_role: Option<Role>) -> TokenId {
    let sha256 = format!("{:064x}", world.state.objects_total);
    let expires_at = days.map(|days| world.now.plus(DAY * days));
    let label = "more".into();
    let scope = Scope::Full;
    let new = NewToken { sha256: sha256.into(), user, scope, role: token_role, label, expires_at };
    TokenId::from(world.create(Operation::IssueToken(Box::new(new))))
}

/// Returns an installation with its owner and the owner's first token.
fn installation() -> (World, UserId, TokenId) {
    let mut world = World::new();
    let eve = world.user("eve");
    assert_eq!(world.submit(None, role(eve, Role::Owner)), CommandResult::Done(CommandOutput::Changed));
    let first = *world.state.tokens.keys().next().unwrap();
    (world, eve, first)
}

/// Returns a desired configuration that makes `eve` a manager.
fn desired_manager(world: &World, eve: UserId) -> Desired {
    let user = &world.state.users[&eve];
    Desired::User(Box::new(DesiredUser {
        key: user.key.clone(),
        email: user.email.clone(),
        name: user.name.clone(),
        role: Some(Role::User),
        time_zone: None,
        job_title: None,
        description: None,
        color: None,
        contact_methods: None,
        notification_rules: None,
    }))
}

#[test]
fn last_administrator_cannot_be_removed() {
    let (mut world, eve, first) = installation();
    let ann = world.user("ann");
    let cid = world.user("cid");
    // None of these counts as another long-term administrator: an account-level token, a manager's token, a
    // read-only token, an admin without a token, or (in the second round below) a token that expires soon.
    token(&mut world, None, None, None);
    token(&mut world, Some(ann), None, Some(Role::Owner));
    world.submit(None, role(cid, Role::Admin));
    token(&mut world, Some(cid), None, Some(Role::Observer));
    let operations = [
        role(eve, Role::Observer),
        role(eve, Role::LimitedUser),
        Operation::RevokeToken { id: first },
        Operation::Configure(vec![desired_manager(&world, eve)]),
    ];
    for (expected_message, add_expiring_token) in
        [("`eve` is the last owner or admin", false), ("would expire at 2", true)]
    {
        if add_expiring_token {
            token(&mut world, Some(cid), Some(20), None);
        }
        for operation in &operations {
            let before = (world.state.users.clone(), world.state.tokens.clone());
            let CommandResult::Rejected(rejection) = world.submit(Some("ann"), operation.clone()) else {
                panic!("{operation:?} was done")
            };
            let text = rejection.to_string();
            assert!(
                text.contains(expected_message) && text.contains("pd key create"),
                "{operation:?}: {text}"
            );
            assert_eq!((world.state.users.clone(), world.state.tokens.clone()), before);
        }
    }
    // With another long-term administrator, each operation is accepted.
    token(&mut world, Some(cid), Some(31), None);
    let before = world.state.clone();
    for operation in operations {
        world.state = before.clone();
        assert_eq!(
            world.submit(Some("ann"), operation.clone()),
            CommandResult::Done(CommandOutput::Changed),
            "{operation:?}"
        );
    }
    world.state = before;
    // Once `cid` is the last administrator, `cid` cannot be deleted either, directly or through configuration as
    // code.
    world.submit(None, role(eve, Role::User));
    for operation in
        [Operation::DeleteUser { id: cid }, Operation::Configure(vec![Desired::Gone(Deletion::User(cid))])]
    {
        let CommandResult::Rejected(rejection) = world.submit(Some("ann"), operation.clone()) else {
            panic!("{operation:?}")
        };
        assert!(rejection.to_string().contains("`cid` is the last owner or admin"), "{rejection}");
        // The deletion is allowed from the server's own host, because a new token can be created there.
        let before = world.state.clone();
        assert_eq!(world.submit(None, operation), CommandResult::Done(CommandOutput::Changed));
        world.state = before;
    }
}

#[test]
fn changes_are_allowed_once_last_administrator_token_has_expired() {
    let (mut world, eve, first) = installation();
    world.submit(None, role(eve, Role::Admin));
    let expiring = token(&mut world, Some(eve), Some(40), None);
    assert_eq!(
        world.submit(Some("ann"), Operation::RevokeToken { id: first }),
        CommandResult::Done(CommandOutput::Changed)
    );
    assert_eq!(last_administrator(&world.state, world.now).unwrap().user.id, eve);
    world.now = world.now.plus(DAY * 41);
    assert!(last_administrator(&world.state, world.now).is_none());
    assert_eq!(
        world.submit(Some("ann"), Operation::RevokeToken { id: expiring }),
        CommandResult::Done(CommandOutput::Changed)
    );
    assert_eq!(world.submit(Some("ann"), role(eve, Role::User)), CommandResult::Done(CommandOutput::Changed));
    // An owner whose token never expires counts as an administrator indefinitely.
    world.submit(None, role(eve, Role::Owner));
    token(&mut world, Some(eve), None, None);
    assert_eq!(last_administrator(&world.state, world.now).unwrap().until, Timestamp::MAX);
}
