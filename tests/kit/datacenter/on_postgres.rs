//! Runs two servers on PostgreSQL under load while one of the servers or the database fails.

use pd_base::clock::{Clock as _, SystemClock};

use super::load_generators::LoadGenerator;
use super::measurements::{Figures, Impact, Times};
use super::scenario::ActiveLoad;
use super::{Installation, Pace};

/// Kills the active server and restarts it later.
pub fn kill_server(installation: &mut Installation, pace: &Pace) -> Figures {
    under_load(installation, ("server-killed", Impact::StaysUp), pace, |installation, load| {
        let worker = installation.worker();
        installation.servers[worker].kill9();
        std::thread::sleep(pace.during);
        installation.servers[worker].up();
        load.redirect(installation.addresses());
        Some(worker)
    })
}

/// Keeps the load running during a database outage. `outage` must disrupt the database, and return once the
/// database accepts commits again.
pub fn interrupt_database(
    installation: &mut Installation,
    name: &'static str,
    pace: &Pace,
    outage: impl FnOnce(),
) -> Figures {
    under_load(installation, (name, Impact::Outage), pace, |_, _| {
        outage();
        None
    })
}

/// Calls `failure` while the servers are under load. If `failure` affects a server, it must return that server's
/// index.
fn under_load(
    installation: &mut Installation,
    (name, impact): (&'static str, Impact),
    pace: &Pace,
    failure: impl FnOnce(&mut Installation, &LoadGenerator) -> Option<usize>,
) -> Figures {
    installation.wait_ready();
    let clock = SystemClock::new();
    let ActiveLoad { load, began, .. } =
        ActiveLoad::start(installation, name, pace, impact == Impact::StaysUp);
    let broken = clock.now();
    let down = failure(installation, &load);
    let repaired = clock.now();
    // Keep the load running until the servers have reconnected to the database, however slow the machine is.
    installation.wait_ready();
    std::thread::sleep(pace.after);
    let stopped = clock.now();
    Figures::collect(
        installation,
        (name, impact),
        &load.finish(),
        down,
        &Times { began, broken, repaired, stopped },
    )
}
