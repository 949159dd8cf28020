//! Inputs to the incidents stage.

use std::sync::Arc;

use pd_base::time::Timestamp;
use uuid::Uuid;

use crate::command::Command;
use crate::event::change_event::IncomingChange;
use crate::event::routing_key::RoutingKey;
use crate::event::{DedupKey, Event, EventAddress};
use crate::id::IncidentNumber;
use crate::notify;
use crate::service::heartbeat::Ping;
use crate::system::clock_step::ClockStep;

/// An input to the incidents stage. Timers are not inputs, because every batch also processes the timers that are
/// due at `now`.
#[derive(Clone, PartialEq, Debug)]
pub enum Input {
    Event(Event),
    Ping(Ping),
    Change(Box<IncomingChange>),
    Command(Box<Command>),
    /// A fact from the notify stage.
    Notify(notify::Fact),
    /// A process opened an intake.
    IntakeRegistered {
        intake: Uuid,
        process: Uuid,
        at: Timestamp,
        /// Whether the intake replays events from an outage buffer.
        is_replay: bool,
    },
    /// A closed intake has been fully read.
    IntakeDrained {
        intake: Uuid,
    },
    /// A closed incident has been written to the archive.
    Archived {
        number: IncidentNumber,
        revision: u32,
    },
    /// An input that cannot be processed. It stays in its journal and is marked as quarantined.
    Poison(Poison),
    /// The store was restored from a backup.
    Restored,
    /// This process can read the store again after an outage.
    StoreRecovered,
    /// This process saw its wall clock jump backward.
    ClockSetBack(ClockStep),
}

/// An input that the rules cannot process.
#[derive(Clone, PartialEq, Debug)]
pub struct Poison {
    pub address: EventAddress,
    /// The command's ID, or `None` for an event.
    pub command_id: Option<Uuid>,
    /// The event's routing key, if it could be read.
    pub routing_key: Option<RoutingKey>,
    pub reason: Arc<str>,
    /// Set if the event is a trigger, or may be one.
    pub trigger: Option<FailedTrigger>,
    /// Whether to page the last resort. This is set after an attempt to quarantine the input and page the service's
    /// on-call user has itself failed.
    pub needs_last_resort: bool,
}

impl Poison {
    pub fn new(address: EventAddress, reason: impl Into<Arc<str>>) -> Self {
        let reason = reason.into();
        Self { address, command_id: None, routing_key: None, reason, trigger: None, needs_last_resort: false }
    }
}

/// The data needed to page someone about a trigger that could not be processed.
#[derive(Clone, PartialEq, Debug)]
pub struct FailedTrigger {
    pub summary: Arc<str>,
    pub dedup_key: Option<DedupKey>,
}
