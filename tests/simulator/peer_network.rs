//! The network between servers, and the parts of a process that use it.

use std::sync::{Arc, Weak};
use std::time::Duration;

use futures_util::future::BoxFuture;
use pd_pipeline::buffer::{Buffer, Settings};
use pd_pipeline::notify::dispatcher::Dispatcher;
use pd_pipeline::outage::{self, Outage};
use pd_pipeline::peers::{Network, Peers, Request, Response};
use pd_pipeline::stage::ProcessEnv;

use super::rng::Rng;
use super::simulation_run::{Process, SimulationRun, StageHandles, machine_name};

struct SimulatedNetwork {
    run: Weak<SimulationRun>,
    machine: usize,
    rng: Rng,
}

impl Network for SimulatedNetwork {
    fn call<'call>(
        &'call self,
        url: &'call str,
        request: Request,
    ) -> BoxFuture<'call, Result<Response, String>> {
        Box::pin(async move {
            let run = self.run.upgrade().ok_or("the run has ended")?;
            let peer: usize = url.parse().expect("a machine's address is its index");
            let travel = async || {
                run.clock.sleep(self.rng.millis(1, 20)).await;
                if [self.machine, peer].iter().any(|machine| run.machine(*machine, |host| host.is_isolated)) {
                    std::future::pending::<()>().await;
                }
            };
            travel().await;
            if run.elapsed() < run.machine(self.machine, |host| host.calls_fail_until) {
                return Err("no route".to_owned());
            }
            let intake = run.machine(peer, |host| host.process.as_ref()?.intake.clone());
            let (gate, outage) =
                intake.and_then(|intake| Some((intake.gate, intake.outage?))).ok_or("refused")?;
            let response = gate.within(outage.respond(request)).await.ok_or("reset")?;
            travel().await;
            Ok(response)
        })
    }
}

pub(super) struct PeerLinks {
    peers: Peers,
    direct: ProcessEnv,
    machine: usize,
}

impl PeerLinks {
    /// Replaces the stores in `env` with ones that can go through a peer.
    pub(super) fn connect(run: &Arc<SimulationRun>, machine: usize, env: &mut ProcessEnv) -> Self {
        let network = Arc::new(SimulatedNetwork { run: Arc::downgrade(run), machine, rng: run.rng.fork() });
        let peers = Peers::new(
            machine_name(machine).to_owned(),
            machine.to_string(),
            network,
            Arc::clone(&env.clock),
        );
        for peer in 0..run.plan.machines {
            peers.add(machine_name(peer), &peer.to_string());
        }
        let direct = env.clone();
        for store in [&mut env.intakes, &mut env.incidents, &mut env.notify] {
            *store = peers.with_relay(store);
        }
        Self { peers, direct, machine }
    }

    /// Opens the machine's buffer, and returns it with the outage handling and its task.
    pub(super) async fn open(
        self,
        run: &SimulationRun,
        process: &Process,
        env: &ProcessEnv,
        StageHandles { incidents, notify }: StageHandles,
        dispatcher: Dispatcher,
    ) -> (Buffer, Arc<Outage>, BoxFuture<'static, ()>) {
        let disk = Arc::new(run.machine(self.machine, |machine| machine.disk.handle(0)));
        let settings = Settings {
            is_enabled: true,
            bytes_max: run.plan.buffer_bytes,
            page_after: Duration::from_secs(10),
        };
        let (clock, ids) = (Arc::clone(&env.clock), Arc::clone(&env.ids));
        let buffer = Buffer::open(disk, settings, incidents.state.clone(), self.peers, clock, ids);
        let buffer = buffer.await.expect("the local disk does not fail");
        let deps = outage::Deps {
            node: machine_name(self.machine).to_owned(),
            buffer: buffer.clone(),
            env: env.clone(),
            direct: self.direct,
            is_store_shared: true,
            archive: Arc::clone(&run.archive) as _,
            archive_after: run.plan.purge.incidents,
            incidents,
            notify,
            dispatcher,
            stopping: process.stop.clone(),
        };
        let (outage, task) = Outage::open(deps).await;
        (buffer, outage, task)
    }
}
