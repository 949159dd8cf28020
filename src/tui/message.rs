//! Input for the model, and the commands that the model returns.

use std::time::Duration;

use crossterm::event::{KeyEvent, MouseEvent};
use pd_base::time::Timestamp;
use pd_client::stream::Change;
use pd_wire::rest::shifts::Effect;
use pd_wire::rest::status_update::Recipients;

use super::model::action_queue::{QueuedAction, Target};
use super::model::data::LogLine;
use super::model::detail::Alert;
use super::model::form::{Choice, ChoiceKind, TextPurpose};
use super::model::incident::{Post, Responder};
use super::model::oncall_data::{OnCallResponse, Shift, TimeRange};
use super::model::overview::{CoverRequest, Overview};
use super::model::summary::Summary;
use super::model::{Incident, StoryLine};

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
    Summary {
        number: u64,
        result: Result<Summary, String>,
    },
    /// The draft in Markdown.
    Postmortem {
        number: u64,
        result: Result<String, String>,
    },
    Overview(Result<Overview, String>),
    RecentlyResolved(Result<Vec<Incident>, String>),
    Choices {
        kinds: &'static [ChoiceKind],
        result: Result<Vec<Choice>, String>,
    },
    Hint {
        purpose: TextPurpose,
        hint: Hint,
    },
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
        is_error: bool,
    },
}

/// The result of an action.
#[derive(Clone, Debug)]
pub enum Outcome {
    Done(Receipt),
    /// The server is unreachable: try again after this time.
    Unreachable {
        reason: String,
        retry_in: Duration,
    },
    /// The server refused it.
    Failed(String),
}

/// The server's response to a successful action.
#[derive(Clone, Debug)]
pub enum Receipt {
    /// The incidents after the change.
    Incidents(Vec<Incident>),
    Notes,
    /// What was undone, in words.
    Undone(String),
    StatusUpdate(Option<Recipients>),
    Responders {
        /// Those of the incident's latest responder request.
        responders: Vec<Responder>,
        /// Where the incident's pages go, if the server says.
        recipients: Option<Recipients>,
    },
    Replied {
        joins: bool,
    },
    Page {
        incident: Box<Incident>,
        recipients: Recipients,
    },
    Override {
        schedule: String,
        shift: Shift,
        /// Conflicts, such as time off during the override.
        warnings: Vec<String>,
    },
    CoverRequested(CoverRequest),
    CoverAccepted(Effect),
    HandoffNote {
        schedule: String,
        is_set: bool,
    },
}

/// What the user should know before submitting a prompt.
#[derive(Clone, Debug)]
pub enum Hint {
    /// Who would get a status update.
    Audience(Recipients),
    /// The note that would be replaced.
    HandoffNote(Option<Post>),
    Unknown,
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
    Summary {
        number: u64,
        id: String,
    },
    Postmortem {
        number: u64,
        id: String,
    },
    /// Write the draft to a new file in the working directory.
    SavePostmortem {
        number: u64,
        markdown: String,
    },
    Overview,
    RecentlyResolved,
    Choices(&'static [ChoiceKind]),
    Hint(TextPurpose),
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
