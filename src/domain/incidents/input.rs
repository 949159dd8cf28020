//! Inputs of the incidents stage.

use std::sync::Arc;

use pd_base::time::Timestamp;
use uuid::Uuid;

use crate::change_event::IncomingChange;
use crate::command::Command;
use crate::event::{Event, EventAddress};
use crate::heartbeat::Ping;
use crate::id::IncidentNumber;
use crate::notify;
use crate::service::RoutingKey;

/// One input. Timers are not inputs: every batch also decides whatever is due at `now`.
#[derive(Clone, PartialEq, Debug)]
pub enum Input {
    Event(Event),
    Ping(Ping),
    Change(Box<IncomingChange>),
    Command(Box<Command>),
    /// A fact of the notify stage.
    Notify(notify::Fact),
    /// A process opened a door.
    DoorRegistered {
        door: Uuid,
        process: Uuid,
        at: Timestamp,
    },
    /// A closed door has been fully read.
    DoorDrained {
        door: Uuid,
    },
    /// A closed incident is in the archive.
    Archived {
        number: IncidentNumber,
        revision: u32,
    },
    /// An input that cannot be processed. It is quarantined in its journal.
    Poison(Poison),
    /// The store was restored from a backup.
    Restored,
}

/// An input that the rules cannot process.
#[derive(Clone, PartialEq, Debug)]
pub struct Poison {
    pub address: EventAddress,
    /// The command's id; `None` for an event.
    pub command_id: Option<Uuid>,
    /// The event's routing key, if it could be read.
    pub routing_key: Option<RoutingKey>,
    pub reason: Arc<str>,
}
