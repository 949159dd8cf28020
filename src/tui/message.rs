//! Input for the model, and the commands that the model returns.

use std::time::Duration;

use crossterm::event::{KeyEvent, MouseEvent};
use pd_base::time::Timestamp;
use pd_client::stream::Change;
use pd_wire::rest::shifts::Effect;
use pd_wire::rest::status_update::Recipients;

use super::model::action_queue::{Denial, QueuedAction, Target};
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
    /// The current time. The event loop sends a tick before each frame and whenever it wakes up, which is at least
    /// once per second.
    Tick(Timestamp),
    Key(KeyEvent),
    Paste(String),
    Mouse(MouseEvent),
    Resize(u16, u16),
    /// Whether the terminal has focus.
    Focus(bool),
    /// The server sent a change.
    Change(Change),
    /// The connection was lost or could not be established. The next attempt is made after `retry_in`.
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
    /// A postmortem draft in Markdown.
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
    /// Shifts and policies for the on-call screen. If loading failed, `result` holds the reason and the delay
    /// before the next attempt.
    OnCallData {
        window: TimeRange,
        result: Result<OnCallResponse, (String, Duration)>,
    },
    ActionResult {
        ticket: u64,
        outcome: Outcome,
    },
    /// The editor has exited. `text` is `Ok(None)` if the note is empty.
    NoteWritten {
        targets: Vec<Target>,
        text: Result<Option<String>, String>,
    },
    /// All lines of the demo's story so far.
    Story(Vec<StoryLine>),
    /// The result of a command that has no dedicated message variant.
    Notice {
        text: String,
        is_error: bool,
    },
}

/// The result of an action.
#[derive(Clone, Debug)]
pub enum Outcome {
    Done(Receipt),
    /// The action was denied for some or all of its incidents, and applied to the rest.
    PartlyDenied(Box<Receipt>, Vec<Denial>),
    /// The server is unreachable. The action is retried after the given delay.
    Unreachable {
        reason: String,
        retry_in: Duration,
    },
    /// The server rejected the action.
    Failed(String),
}

/// The server's response to a successful action.
#[derive(Clone, Debug)]
pub enum Receipt {
    /// The incidents after the change.
    Incidents(Vec<Incident>),
    Notes,
    /// A description of what was undone.
    Undone(String),
    StatusUpdate(Option<Recipients>),
    Responders {
        /// The responders in the incident's latest responder request.
        responders: Vec<Responder>,
        /// The recipients of the incident's pages, if the server reports them.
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

/// Information that is shown in a text prompt, so that the user sees it before submitting.
#[derive(Clone, Debug)]
pub enum Hint {
    /// The recipients that a status update would reach.
    Audience(Recipients),
    /// The note that would be replaced.
    HandoffNote(Option<Post>),
    Unknown,
}

/// Side effects that the model requests.
#[derive(Clone, PartialEq, Eq, Debug)]
pub enum Command {
    Quit,
    /// Quit and restart with another context.
    SwitchContext(String),
    /// Suspend the process until the shell resumes it.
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
    /// Load shifts and policies. `tries` is the number of failed attempts so far.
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
    /// Open a URL in the browser.
    OpenBrowser(String),
    /// Copy text to the clipboard.
    Copy(String),
}
