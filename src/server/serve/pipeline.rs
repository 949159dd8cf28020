//! Starts the stages, the dispatcher and the background jobs once the server is accepting events.

use std::sync::Arc;

use futures_util::future::BoxFuture;
use pd_pipeline::compiled::{CompiledStage as _, run_buffered_dispatcher, run_dispatcher};
use pd_pipeline::incidents::Incidents;
use pd_pipeline::ingest::{self, Deps, FirstIntake};
use pd_pipeline::notify::stage::Notify;
use pd_pipeline::notify::updates;
use pd_store::journal;

use super::Server;
use super::outage::PeerLinks;
use crate::Error;
use crate::stages::Tasks;
use crate::startup::format_upgrade::{self, FormatUpgrade};
use crate::startup::{epoch, is_locked_out};
use crate::stores::StoreKind;

/// The components that have been built but are not running yet.
pub(super) struct Pipeline {
    pub(super) stages: Tasks,
    pub(super) jobs: BoxFuture<'static, ()>,
    /// This process's intake. It is opened lazily, so that a failed startup leaves no intake journals behind unless
    /// an event has already arrived.
    pub(super) intake: FirstIntake,
    pub(super) intake_deps: Deps,
    pub(super) links: PeerLinks,
}

impl Server {
    /// Starts the pipeline. On SQLite, this waits for the stages to load their state, which accounts for most of
    /// the startup time.
    pub(super) async fn start_pipeline(
        &mut self,
        mut pipeline: Pipeline,
        upgrade: &mut FormatUpgrade,
        threads: &tokio::runtime::Handle,
    ) -> Result<(), Error> {
        pipeline.stages.finish_loading().await?;
        if matches!(self.stores.kind, StoreKind::Files(_)) {
            upgrade.prepare().await?;
            // Enable compression only after the pre-upgrade backup. The backup is meant for the older release,
            // which may be unable to read compressed entries.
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
            stages: Tasks { incidents, notify, sends, updates, .. },
            jobs,
            intake,
            intake_deps,
            links,
        } = pipeline;
        let outage = self.start_outage_tasks(links, threads).await;
        self.stages.spawn_on(self.loops.watch("incidents", Incidents::run(incidents)), threads);
        if matches!(self.stores.kind, StoreKind::Files(_)) {
            // Determine the epoch before anything can be sent, because the messages in a restored backup may have
            // been sent already.
            self.start_sending(epoch::epoch(&self.data_dir, &self.env, &self.incidents).await?);
        }
        if let Some(outage) = outage.clone() {
            // This task keeps the command intake open, so it must stop when the listener does.
            let writing = outage.write_to_store(intake_deps.clone(), self.commands.clone());
            threads.spawn(self.serving.clone().run_until_cancelled_owned(writing));
        }
        // If this fails, for example on a full disk, the process still serves reads and tries again when the next
        // input arrives.
        if let Err(error) = self.open_intake(&intake, &intake_deps).await {
            tracing::warn!(%error, "failed to open the ingest journal; will retry");
        }
        self.stages.spawn_on(self.loops.watch("notify", Notify::run(notify)), threads);
        self.stages.spawn(async {
            jobs.await;
            Ok(())
        });
        let sending = match outage {
            Some(outage) => run_buffered_dispatcher(sends, outage, self.sending.clone()),
            None => run_dispatcher(sends, self.sources.notify.local.clone(), self.sending.clone()),
        };
        self.sends.spawn(self.loops.watch("sending", sending));
        tokio::spawn(self.env.shutdown.clone().run_until_cancelled_owned(updates::run(updates)));
        Ok(())
    }

    /// Lets the notify stage send, unless the key file is wrong. No address can be decrypted then, so pages wait for a
    /// restart with the right key instead of failing and using up their escalation policies.
    fn start_sending(&self, epoch: u32) {
        if is_locked_out(&self.data_dir.keyring, &self.incidents.state.borrow()) {
            self.key_guard.mark_wrong();
        } else {
            self.epoch.send_replace(Some(epoch));
        }
    }

    async fn open_intake(&self, intake: &FirstIntake, intake_deps: &Deps) -> Result<(), journal::Error> {
        let intake = intake.open(intake_deps).await?;
        if matches!(self.stores.kind, StoreKind::Files(_)) {
            let state = self.incidents.state.borrow().clone();
            // The data directory's lock guarantees that no other process uses this store, so earlier intakes can be
            // closed.
            ingest::close_others(&*self.stores.intakes, &state, intake).await?;
        }
        Ok(())
    }
}
