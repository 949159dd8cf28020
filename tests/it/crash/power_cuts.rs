//! Twenty power cuts at random moments under load: only what was synced remains, and perhaps some of the rest.

use pd_kit::rig::power::Unsynced;
use pd_kit::rig::rng::{Rng, seed};

use super::fixture::Fixture;

#[test]
#[cfg_attr(not(target_os = "linux"), ignore = "the disk shims require Linux")]
fn what_was_accepted_survives_power_cuts() {
    let mut chance = Rng::new(seed("cuts"));
    let mut world = Fixture::prepare("");
    world.rig.enable_power_cuts();
    world.rig.up();
    world.add_contact_methods();
    let sent = world.restart_under_load(
        &mut chance,
        |rig, chance| {
            let torn = chance.coin().then(|| Unsynced::Torn { seed: chance.number() });
            rig.cut_power(torn.unwrap_or(Unsynced::Lost));
        },
        |rig| {
            rig.enable_power_cuts();
            rig.up();
        },
    );
    world.check_guarantees(&sent);
}

/// The first start creates the data directory; a power cut during that must not leave one that cannot be opened.
#[test]
#[cfg_attr(not(target_os = "linux"), ignore = "the disk shims require Linux")]
fn the_first_start_survives_power_cuts() {
    let mut chance = Rng::new(seed("first start"));
    for _ in 0..6 {
        let mut world = Fixture::prepare("");
        world.rig.enable_power_cuts();
        world.rig.spawn();
        std::thread::sleep(std::time::Duration::from_millis(chance.below(250)));
        world.rig.cut_power(Unsynced::Torn { seed: chance.number() });
        world.rig.enable_power_cuts();
        world.rig.up();
        assert_eq!(world.rig.trigger("after the cut").status, 202, "{}", world.rig.output());
    }
}
