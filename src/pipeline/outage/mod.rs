//! Processes the [outage buffer](crate::buffer): sends pages for the buffered events while the shared store is
//! down, and replays the events afterward. The design and its invariants are described in `docs/design/buffer.md`.
//!
//! Read `replay` and `report` first, and then `paging` together with `messages`.

mod messages;
mod paging;
mod replay;
mod report;

use std::time::Duration;

use futures_util::future::join3;

pub use self::messages::Messenger;
use crate::buffer::Buffer;
use crate::ingest::{self, CommandIntake};

/// How often the tasks look for work.
const TICK: Duration = Duration::from_millis(250);

/// Replays buffered events, sends outage pages, and keeps the saved configuration up to date. Never returns.
pub async fn run(buffer: Buffer, intake: ingest::Deps, commands: CommandIntake, messenger: Messenger) {
    let replay = replay::Replay::new(&buffer, &intake, &commands, &messenger);
    join3(replay.run(), paging::run(&buffer, &messenger), buffer.keep_configuration_saved()).await;
}
