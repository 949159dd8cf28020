//! Starts the tasks that report on a server: status publishing, activity recording and self-monitoring.

use std::sync::Arc;

use pd_api::TokenUses;
use pd_pipeline::self_monitor::SelfMonitor;
use pd_wire::status::Process;
use tokio::sync::{oneshot, watch};
use tokio_util::sync::DropGuard;

use super::Server;
use crate::Error;
use crate::config::Config;
use crate::status::liveness_file::LivenessFile;
use crate::status::local_monitor_host::{self, LocalMonitorHost};
use crate::status::peers;
use crate::status::recorder::{self, Predecessor, Recorder};
use crate::status::unrecorded::UnrecordedFile;
use crate::stores::StoreKind;

impl Server {
    /// Starts publishing this process's status, both locally and to its peers.
    pub(super) fn publish_status(&mut self) -> (watch::Receiver<Arc<Process>>, Predecessor) {
        let (publish, process) = watch::channel(Arc::new(self.sources.process_status()));
        tokio::spawn(Arc::clone(&self.sources).run(publish));
        let StoreKind::Clusters(clusters) = &self.stores.kind else {
            return (process, Predecessor::File(LivenessFile::new(&self.data_dir)));
        };
        let (publish_first, first_reports) = oneshot::channel();
        if let Some(intakes) = clusters.iter().find(|cluster| cluster.uses.contains(&"doors")) {
            let clock = Arc::clone(&self.env.clock);
            let shutdown = self.env.shutdown.clone();
            let results = (self.peers.clone(), publish_first);
            let refresh = Arc::clone(&self.refresh_peers);
            let exchange =
                peers::exchange_status(intakes.clone(), process.clone(), results, refresh, clock, shutdown);
            // Shutdown waits for the tasks in this set, so this task has time to notify peers of the exit.
            self.stages.spawn(async {
                exchange.await;
                Ok(())
            });
        }
        (process, Predecessor::Reports(first_reports))
    }

    /// Starts the activity recorder. The command intake stays open until the recorder has written its final record.
    pub(super) fn start_recorder(
        &mut self,
        predecessor: Predecessor,
        token_uses: Arc<TokenUses>,
    ) -> recorder::Handle {
        let recorder = Recorder {
            commands: self.commands.clone(),
            sources: Arc::clone(&self.sources),
            refresh_peers: Arc::clone(&self.refresh_peers),
            tally: Arc::clone(self.events.tally()),
            token_uses,
            ids: Arc::clone(&self.env.ids),
        };
        let file = UnrecordedFile::open(self.data_dir.at("unrecorded.json"));
        let (handle, task) = recorder.start(predecessor, file, self.recording.clone());
        self.intakes.spawn(task);
        handle
    }

    /// Starts self-monitoring, which runs until shutdown or until the returned guard is dropped.
    pub(super) fn start_self_monitor(&self, config: &Config) -> Result<DropGuard, Error> {
        let stop = self.serving.child_token();
        let host = Arc::new(LocalMonitorHost::new(
            config.watch.clone(),
            &config.deliver.proxy,
            Arc::clone(&self.sources),
            self.events.clone(),
            self.commands.clone(),
            Arc::clone(&self.env.ids),
            self.store_health.clone(),
        )?);
        let monitor = SelfMonitor {
            host: Arc::clone(&host) as _,
            clock: Arc::clone(&self.env.clock),
            ids: Arc::clone(&self.env.ids),
            settings: local_monitor_host::settings(&config.watch, &self.data_dir.node),
            outage_marker: self.data_dir.at("outage-reported"),
            reporter: self.heartbeat.clone(),
            shutdown: stop.clone(),
        };
        tokio::spawn(monitor.run());
        tokio::spawn(stop.clone().run_until_cancelled_owned(async move { host.compare_clock().await }));
        Ok(stop.drop_guard())
    }
}
