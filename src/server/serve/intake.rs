//! Starts the writers that append incoming events and commands to their journals.

use std::sync::Arc;

use pd_pipeline::ingest::{Admission, CommandIntake, Deps, EventIntake, FirstIntake, Limits, Writer};
use tokio::task::JoinSet;

use crate::config::Config;
use crate::drills::fault_injection::FaultInjector;
use crate::systemd::watchdog::Loops;

pub(super) struct Writers {
    pub(super) events: EventIntake,
    pub(super) commands: CommandIntake,
    pub(super) intake: FirstIntake,
    pub(super) event_admission: Admission,
    /// The writer tasks. Each one exits when all handles to it are dropped.
    pub(super) tasks: JoinSet<()>,
}

impl Writers {
    pub(super) fn start(deps: &Deps, limits: Limits, loops: &Loops, faults: &FaultInjector) -> Self {
        let intake = FirstIntake::default();
        // Commands have separate admission control, so that a flood of events cannot block an acknowledgment.
        let event_admission =
            Admission::new(&limits, Arc::clone(&deps.clock)).with_stages(Arc::clone(&deps.latest), &limits);
        let command_admission = Admission::new(&limits, Arc::clone(&deps.clock));
        let (events, events_task) = Writer::events(deps.clone(), intake.clone(), event_admission.clone());
        let (commands, commands_task) =
            Writer::commands(deps.clone(), intake.clone(), command_admission.clone());
        let mut tasks = JoinSet::new();
        tasks.spawn(loops.watch("events", events_task));
        tasks.spawn(loops.watch("commands", commands_task));
        Self {
            commands: CommandIntake::new(deps.clone(), commands, command_admission),
            events: EventIntake::new(deps.clone(), events, event_admission.clone(), limits)
                .storing_twice(faults.duplicate_events.subscribe()),
            intake,
            event_admission,
            tasks,
        }
    }
}

pub(super) fn limits(config: &Config) -> Limits {
    let waiting_bytes = usize::try_from(config.limits.waiting_bytes).unwrap_or(usize::MAX);
    Limits { waiting_bytes, ..Limits::default() }
}
