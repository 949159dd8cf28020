//! Twenty times `kill -9` at random moments under load.

use pd_kit::rig::rng::{Rng, seed};

use super::fixture::Fixture;

#[test]
fn what_was_accepted_survives_kills() {
    let mut chance = Rng::new(seed("kills"));
    let mut world = Fixture::prepare("");
    world.rig.up();
    world.add_contact_methods();
    let sent = world.restart_under_load(&mut chance, |rig, _| rig.kill9(), |rig| rig.up());
    world.check_guarantees(&sent);
    assert_eq!(world.rig.term(), Some(0), "a graceful stop after all that");
}
