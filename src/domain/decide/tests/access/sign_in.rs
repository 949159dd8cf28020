//! Codes and sessions: what the rules keep bounded, whatever the server in front of them lets through.

use std::time::Duration;

use crate::access::sign_in::{CodeChannel, CodeKind, NewSession, Proof};
use crate::access::token::SessionKind;
use crate::command::Operation;
use crate::decide::tests::world::World;
use crate::evolve::snapshot::{records, restore};
use crate::notification::notice::Notice;

fn issue(world: &mut World, nonce: u64, kind: CodeKind) {
    world.accepts(None, Operation::IssueCode { user: world.user("ann"), nonce, kind });
}

fn redeem(world: &mut World, nonce: u64, proof: Proof) -> Operation {
    let sha256 = world.id().simple().to_string().repeat(2).into();
    let session =
        NewSession { kind: SessionKind::Browser, sha256, label: "a browser".into(), replaces: None };
    Operation::SignInByCode { user: world.user("ann"), nonce, proof, session }
}

#[test]
fn each_kind_of_code_works_once_by_its_own_proof_and_in_its_time() {
    let minutes = Duration::from_mins;
    for (kind, right, wrong, lifetime) in [
        (CodeKind::Shown, Proof::Typed, Proof::Terminal, minutes(10)),
        (CodeKind::Sent(CodeChannel::Email), Proof::Link, Proof::Terminal, minutes(10)),
        (CodeKind::Terminal, Proof::Terminal, Proof::Typed, minutes(10)),
        (CodeKind::Invitation(None), Proof::Link, Proof::Typed, minutes(7 * 24 * 60)),
    ] {
        let mut world = World::new();
        issue(&mut world, 1, kind);
        world.now = world.now.plus(lifetime - Duration::from_secs(1));
        let [by_wrong, first, second] = [wrong, right, right].map(|proof| redeem(&mut world, 1, proof));
        world.rejects(None, by_wrong, "it has expired");
        world.accepts(None, first);
        world.rejects(None, second, "it was already used at");
        issue(&mut world, 2, kind);
        world.now = world.now.plus(lifetime);
        let late = redeem(&mut world, 2, right);
        world.rejects(None, late, "it has expired");
        assert_eq!(restore(records(&world.state)), world.state);
    }
}

#[test]
fn a_day_of_guessing_sends_two_codes_in_ten_minutes_and_warns_once() {
    let mut world = World::new();
    for minute in 0..24 * 60 {
        issue(&mut world, minute, CodeKind::Sent(CodeChannel::Email));
        world.accepts(None, Operation::CountWrongCode { user: world.user("ann") });
        world.wait_until(world.now.plus(Duration::from_mins(1)));
    }
    let (warnings, codes): (Vec<_>, Vec<_>) =
        world.take_notices().into_iter().partition(|it| it.1 == Notice::CodeGuessed);
    assert_eq!((warnings.len(), codes.len()), (1, 24 * 6 * 2));
    assert_eq!(world.state.sign_ins[&world.user("ann")].codes.len(), 3);
}

#[test]
fn the_session_that_was_unused_for_longest_makes_room() {
    let mut world = World::new();
    let (first, ann) = (world.now, world.user("ann"));
    for nonce in 0..21 {
        issue(&mut world, nonce, CodeKind::Shown);
        let sign_in = redeem(&mut world, nonce, Proof::Link);
        world.accepts(None, sign_in);
        world.now = world.now.plus(Duration::from_secs(1));
    }
    assert_eq!(world.state.tokens.referrers(ann).filter(|it| it.created_at > first).count(), 20);
    assert_eq!(world.state.tokens.referrers(ann).count(), 20);
}
