//! Implements `cargo demo`, which runs the TUI against three local datacenters. Function keys kill and restore each
//! datacenter.

mod counters;
mod display;

use std::io::{IsTerminal as _, Write as _};
use std::sync::atomic::{AtomicBool, Ordering};
use std::sync::{Mutex, mpsc};
use std::time::Duration;

use self::counters::Traffic;
use self::display::Display;
use super::Installation;
use crate::cluster::{Cluster, DATACENTERS, Datacenter, Speed};
use crate::rig::balancer::Balancer;
use crate::rig::{Rig, poll};

const EVENT_INTERVAL: Duration = Duration::from_secs(1);

/// The current outage. Only one datacenter can be down at a time, because the cluster would lose quorum if two were
/// down.
#[derive(Clone, Copy)]
enum Outage {
    None,
    Down(Datacenter),
    Restoring(Datacenter),
}

impl Outage {
    fn help(self) -> String {
        match self {
            Self::None => "All datacenters are up. F1, F2 or F3 kills one. q quits.".to_owned(),
            Self::Down(down) => format!("{} is down. F{} restores it. q quits.", down.name(), down as u8 + 1),
            Self::Restoring(down) => format!("Restoring {}...", down.name()),
        }
    }
}

/// Runs until the user quits the TUI.
///
/// # Errors
/// Returns an error if there is no terminal, a required tool is missing, or a page was lost or duplicated.
pub fn run() -> Result<(), String> {
    if !std::io::stdin().is_terminal() || !std::io::stdout().is_terminal() {
        return Err("the demo needs a terminal".to_owned());
    }
    print_line("Starting five Cassandra nodes in three datacenters. This takes a few minutes...");
    let cluster = Cluster::start(Speed::Start)?;
    print_line("Starting a pd server in each datacenter...");
    let mut installation = Installation::start_with(&cluster, &DATACENTERS, 0);
    let balancer = Balancer::start();
    balancer.set_backends(installation.addresses());
    let routing_key = installation.context().routing_key.clone();
    let mut display = Display::open(&installation.servers[0], &balancer);
    let traffic = Traffic::new(balancer.address(), &routing_key, &installation.hook);
    let outage = Mutex::new(Outage::None);
    let is_over = AtomicBool::new(false);
    // The channel is unbuffered so that key presses during a restore are ignored.
    let (toggle, toggles) = mpsc::sync_channel(0);

    std::thread::scope(|scope| {
        scope.spawn(|| {
            while !is_over.load(Ordering::Relaxed) {
                traffic.send_event();
                std::thread::sleep(EVENT_INTERVAL);
            }
        });
        scope.spawn(|| {
            for datacenter in toggles {
                kill_or_restore(datacenter, &cluster, &mut installation.servers, &balancer, &outage);
            }
        });
        while display.is_running() {
            let help = outage.lock().unwrap().help();
            display.draw([&traffic.counters().to_string(), &help]);
            if let Some(datacenter) = display.forward_keys() {
                let _ = toggle.try_send(datacenter);
            }
        }
        drop((display, toggle));
        is_over.store(true, Ordering::Relaxed);
        print_line("Waiting for the last pages, then cleaning up...");
    });

    poll(counters::LOST_AFTER * 2, || traffic.counters().pending == 0);
    let counters = traffic.counters();
    print_line(&counters.to_string());
    if counters.lost + counters.duplicated > 0 {
        return Err(format!("pages were lost or duplicated\n{}", installation.output()));
    }
    Ok(())
}

fn kill_or_restore(
    datacenter: Datacenter,
    cluster: &Cluster,
    servers: &mut [Rig],
    balancer: &Balancer,
    outage: &Mutex<Outage>,
) {
    let server = &mut servers[datacenter as usize];
    let current = *outage.lock().unwrap();
    let next = match current {
        Outage::None => {
            server.kill9();
            cluster.kill(datacenter.nodes());
            Outage::Down(datacenter)
        }
        Outage::Down(down) if down == datacenter => {
            *outage.lock().unwrap() = Outage::Restoring(datacenter);
            cluster.repair();
            server.up();
            balancer.set_backends(servers.iter().map(|server| server.context().address.clone()).collect());
            Outage::None
        }
        Outage::Down(_) | Outage::Restoring(_) => return,
    };
    *outage.lock().unwrap() = next;
}

fn print_line(text: &str) {
    let _ = writeln!(std::io::stdout(), "{text}");
}
