//! Tests of the limits that the rules enforce on sign-in codes and sessions, independently of the API's own checks.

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
fn code_can_be_redeemed_only_once_with_matching_proof() {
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
        let [with_wrong_proof, first, second] =
            [wrong, right, right].map(|proof| redeem(&mut world, 1, proof));
        world.rejects(None, with_wrong_proof, "it has expired");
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
fn repeated_code_guessing_is_throttled_with_a_single_warning() {
    let mut world = World::new();
    for minute in 0..24 * 60 {
        issue(&mut world, minute, CodeKind::Sent(CodeChannel::Email));
        world.accepts(None, Operation::CountWrongCode { user: world.user("ann") });
        world.wait_until(world.now.plus(Duration::from_mins(1)));
    }
    let (warnings, codes): (Vec<_>, Vec<_>) =
        world.take_notices().into_iter().partition(|notice| notice.1 == Notice::CodeGuessed);
    assert_eq!((warnings.len(), codes.len()), (1, 24 * 6 * 2));
    assert_eq!(world.state.sign_ins[&world.user("ann")].codes.len(), 3);
}

#[test]
fn oldest_session_is_evicted_when_session_limit_is_exceeded() {
    let mut world = World::new();
    let first = world.now;
    let ann = world.user("ann");
    for nonce in 0..21 {
        issue(&mut world, nonce, CodeKind::Shown);
        let sign_in = redeem(&mut world, nonce, Proof::Link);
        world.accepts(None, sign_in);
        world.now = world.now.plus(Duration::from_secs(1));
    }
    assert_eq!(world.state.tokens.referrers(ann).filter(|token| token.created_at > first).count(), 20);
    assert_eq!(world.state.tokens.referrers(ann).count(), 20);
}
