//! Cuts the power twenty times at random moments under load. Synced data survives a cut, and unsynced data may be
//! lost or torn.

use pd_kit::rig::power::Unsynced;
use pd_kit::rig::rng::{Rng, seed};

use super::fixture::Fixture;

#[test]
#[cfg_attr(not(target_os = "linux"), ignore = "the disk shims require Linux")]
fn accepted_events_survive_power_cuts() {
    let mut rng = Rng::new(seed("cuts"));
    let mut fixture = Fixture::prepare("");
    fixture.rig.enable_power_cuts();
    fixture.rig.up();
    fixture.add_contact_methods();
    let sent = fixture.restart_under_load(
        &mut rng,
        |rig, rng| {
            let torn = rng.coin().then(|| Unsynced::Torn { seed: rng.number() });
            rig.cut_power(torn.unwrap_or(Unsynced::Lost));
        },
        |rig| {
            rig.enable_power_cuts();
            rig.up();
        },
    );
    fixture.check_guarantees(&sent);
}

/// The first start creates the data directory. A power cut at that point must not leave a directory that cannot be
/// opened.
#[test]
#[cfg_attr(not(target_os = "linux"), ignore = "the disk shims require Linux")]
fn first_start_survives_power_cuts() {
    let mut rng = Rng::new(seed("first start"));
    for _ in 0..6 {
        let mut fixture = Fixture::prepare("");
        fixture.rig.enable_power_cuts();
        fixture.rig.spawn();
        std::thread::sleep(std::time::Duration::from_millis(rng.below(250)));
        fixture.rig.cut_power(Unsynced::Torn { seed: rng.number() });
        fixture.rig.enable_power_cuts();
        fixture.rig.up();
        assert_eq!(fixture.rig.trigger("after the cut").status, 202, "{}", fixture.rig.output());
    }
}
