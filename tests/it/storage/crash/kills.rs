//! Kills the server with `kill -9` twenty times, at random moments under load.

use pd_kit::rig::rng::{Rng, seed};

use super::fixture::Fixture;

#[test]
fn accepted_events_survive_kill_9() {
    let mut rng = Rng::new(seed("kills"));
    let mut fixture = Fixture::prepare("");
    fixture.rig.up();
    fixture.add_contact_methods();
    let sent = fixture.restart_under_load(&mut rng, |rig, _| rig.kill9(), |rig| rig.up());
    fixture.check_guarantees(&sent);
    assert_eq!(fixture.rig.term(), Some(0), "the server should shut down gracefully after repeated kills");
}
