//! Input for the model, and the commands that the model returns.

use std::time::Duration;

use crossterm::event::{KeyEvent, MouseEvent};
use pd_base::time::Timestamp;
use pd_client::stream::Change;

use super::model::StoryLine;
use super::model::action_queue::{QueuedAction, Target};
use super::model::data::LogLine;
use super::model::detail::Alert;
use super::model::oncall_data::{OnCallResponse, TimeRange};
use super::model::overlay::Assignee;

/// Input for the model.
#[derive(Clone, Debug)]
pub enum Message {
    /// The current time. Comes before other messages, and each second.
    Tick(Timestamp),
    Key(KeyEvent),
    Paste(String),
    Mouse(MouseEvent),
    Resize(u16, u16),
    /// Whether the terminal has the focus.
    Focus(bool),
    /// The server sent a change.
    Change(Change),
    /// The connection ended, or failed; the next attempt follows after `retry_in`.
    Disconnected {
        reason: String,
        retry_in: Duration,
    },
    /// The server rejected the token.
    TokenRejected {
        reason: String,
    },
    Timeline {
        number: u64,
        result: Result<Vec<LogLine>, String>,
    },
    Alerts {
        number: u64,
        result: Result<Vec<Alert>, String>,
    },
    Assignees(Result<Vec<Assignee>, String>),
    /// Shifts and policies; or why they are unknown, and the pause before the next attempt.
    OnCallData {
        window: TimeRange,
        result: Result<OnCallResponse, (String, Duration)>,
    },
    ActionResult {
        ticket: u64,
        outcome: Outcome,
    },
    /// The note from the editor; `None`: it is empty.
    NoteWritten {
        targets: Vec<Target>,
        text: Result<Option<String>, String>,
    },
    /// All lines of the demo's story.
    Story(Vec<StoryLine>),
    /// The result of a command that has no message of its own.
    Notice {
        text: String,
        bad: bool,
    },
}

/// The result of an action.
#[derive(Clone, PartialEq, Eq, Debug)]
pub enum Outcome {
    /// With a text if there is more to say.
    Done(Option<String>),
    /// The server is unreachable: try again after this time.
    Unreachable { reason: String, again_in: Duration },
    /// The server refused it.
    Failed(String),
}

/// Side effects that the model requests.
#[derive(Clone, PartialEq, Eq, Debug)]
pub enum Command {
    Quit,
    /// Quit, and start again with another context.
    SwitchContext(String),
    /// Stop the process until the shell continues it.
    Suspend,
    Redraw,
    Reconnect,
    Timeline {
        number: u64,
        id: String,
    },
    Alerts {
        number: u64,
        id: String,
    },
    Assignees,
    /// Load shifts and policies; so many attempts have failed.
    LoadOnCallData {
        window: TimeRange,
        tries: u32,
    },
    SendAction(QueuedAction),
    /// Open the editor for a note.
    EditNote {
        targets: Vec<Target>,
        about: String,
    },
    /// Open an address in the browser.
    OpenBrowser(String),
    /// Copy a text to the clipboard.
    Copy(String),
}
