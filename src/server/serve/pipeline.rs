//! Starts the stages, the sending and the background jobs, once events can come in.

use std::sync::Arc;

use futures_util::future::BoxFuture;
use pd_pipeline::compiled::CompiledStage as _;
use pd_pipeline::incidents::Incidents;
use pd_pipeline::ingest::{self, Deps, FirstIntake};
use pd_pipeline::notify::stage::Notify;
use pd_pipeline::notify::updates;
use pd_pipeline::outage;
use pd_store::journal;

use super::Server;
use crate::Error;
use crate::stages::Tasks;
use crate::startup::epoch;
use crate::startup::format_upgrade::{self, FormatUpgrade};
use crate::stores::StoreKind;

/// What is built, and does not run yet.
pub(super) struct Pipeline {
    pub(super) stages: Tasks,
    pub(super) jobs: BoxFuture<'static, ()>,
    /// An event may open it during the start. Without one, a start that fails leaves no door behind.
    pub(super) intake: FirstIntake,
    pub(super) intake_deps: Deps,
}

impl Server {
    /// On files, this waits for the states: it is most of the time that a start takes.
    pub(super) async fn start_pipeline(
        &mut self,
        mut pipeline: Pipeline,
        upgrade: &mut FormatUpgrade,
        threads: &tokio::runtime::Handle,
    ) -> Result<(), Error> {
        pipeline.stages.finish_loading().await?;
        if matches!(self.stores.kind, StoreKind::Files(_)) {
            upgrade.prepare().await?;
            // Only now: the release that restores the backup may be unable to read compressed entries.
            self.stores.files.iter().for_each(|file| file.start_packing());
        } else {
            let peers = self.peers.subscribe();
            let clock = Arc::clone(&self.env.clock);
            pipeline
                .stages
                .incidents
                .block_start(move |state| format_upgrade::start_blocker(state, &peers.borrow(), clock.now()));
        }
        let Pipeline {
            stages: Tasks { incidents, notify, sends, updates, messenger, .. },
            jobs,
            intake: intake_id,
            intake_deps: intake,
        } = pipeline;
        self.stages.spawn_on(self.loops.watch("incidents", Incidents::run(incidents)), threads);
        if matches!(self.stores.kind, StoreKind::Files(_)) {
            // Before anything can be sent: the messages of a restored backup may have been sent already.
            self.epoch.send_replace(Some(epoch::epoch(&self.data_dir, &self.env, &self.incidents).await?));
        }
        if let Some(buffer) = intake.buffer.clone() {
            let running = outage::run(buffer, intake.clone(), self.commands.clone(), messenger);
            // Its dry runs compute like a stage. It holds the door of commands open, so it ends with the listener.
            threads.spawn(self.serving.clone().run_until_cancelled_owned(running));
        }
        // If the disk is full, say, the process still answers reads, and opens the door when something comes in.
        if let Err(error) = self.open_intake(&intake_id, &intake).await {
            tracing::warn!(%error, "failed to open the ingest journal; will retry");
        }
        self.stages.spawn_on(self.loops.watch("notify", Notify::run(notify)), threads);
        self.stages.spawn(async {
            jobs.await;
            Ok(())
        });
        let sending = sends.run(self.sources.notify.local.clone(), self.sending.clone());
        self.sends.spawn(self.loops.watch("sending", sending));
        tokio::spawn(self.env.shutdown.clone().run_until_cancelled_owned(updates::run(updates)));
        Ok(())
    }

    async fn open_intake(&self, intake_id: &FirstIntake, intake: &Deps) -> Result<(), journal::Error> {
        let intake = intake_id.open(intake).await?;
        if matches!(self.stores.kind, StoreKind::Files(_)) {
            let state = self.incidents.state.borrow().clone();
            // The directory's lock proves that nobody else uses this store: earlier doors can be closed.
            ingest::close_others(&*self.stores.intakes, &state, intake).await?;
        }
        Ok(())
    }
}
