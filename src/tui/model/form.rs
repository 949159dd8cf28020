//! The two dialogs that collect an operation's arguments: a chooser for objects on the server, and a text prompt.

use tui_input::Input;

use super::action_queue::{Target, describe_targets};
use super::oncall_data::TimeRange;
use super::picker::Picker;
use super::read::Reference;

#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub enum ChoiceKind {
    User,
    Team,
    Service,
    Policy,
    Schedule,
    Priority,
    CoverRequest,
}

/// An object on the server that can be chosen.
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct Choice {
    pub kind: ChoiceKind,
    pub reference: Reference,
    /// For a cover request, the period that its shifts span.
    pub period: Option<TimeRange>,
}

impl Choice {
    pub fn new(kind: ChoiceKind, reference: Reference) -> Self {
        Self { kind, reference, period: None }
    }
}

/// Joins the names of the choices with commas: `ann, database`.
pub(crate) fn choice_names(choices: &[Choice]) -> String {
    choices.iter().map(|choice| choice.reference.name.as_str()).collect::<Vec<_>>().join(", ")
}

#[derive(Clone, Debug)]
pub struct Chooser {
    pub purpose: ChoicePurpose,
    /// The entries to choose from. A `None` entry clears the current value.
    pub picker: Picker<Option<Choice>>,
    /// The entries marked with Tab.
    pub marked: Vec<Choice>,
    pub is_loading: bool,
}

#[derive(Clone, PartialEq, Eq, Debug)]
pub enum ChoicePurpose {
    Assign(Vec<Target>),
    Priority(Vec<Target>),
    Lead(Target),
    Responders(Target),
    Page,
    Schedule(ShiftTask),
    AcceptCover,
    Team,
}

/// The task for which the user is choosing a schedule.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub enum ShiftTask {
    Override,
    RequestCover,
    HandoffNote,
}

impl ChoicePurpose {
    pub(crate) fn kinds(&self) -> &'static [ChoiceKind] {
        use ChoiceKind::{CoverRequest, Policy, Priority, Schedule, Service, Team, User};
        match self {
            Self::Assign(_) | Self::Responders(_) => &[User, Policy],
            Self::Priority(_) => &[Priority],
            Self::Lead(_) => &[User],
            Self::Page => &[User, Team, Service, Policy],
            Self::Schedule(_) => &[Schedule],
            Self::Team => &[Team],
            Self::AcceptCover => &[CoverRequest],
        }
    }

    pub(crate) fn title(&self) -> String {
        match self {
            Self::Assign(targets) => format!("assign {} to", describe_targets(targets)),
            Self::Priority(targets) => format!("priority of {}", describe_targets(targets)),
            Self::Lead(target) => format!("lead of #{}", target.number),
            Self::Responders(target) => format!("request responders for #{}", target.number),
            Self::Page => "page a user, team or service".to_owned(),
            Self::Schedule(ShiftTask::Override) => "take over on call for".to_owned(),
            Self::Schedule(ShiftTask::RequestCover) => "request cover for".to_owned(),
            Self::Schedule(ShiftTask::HandoffNote) => "handoff note for".to_owned(),
            Self::Team => "switch team".to_owned(),
            Self::AcceptCover => "cover for".to_owned(),
        }
    }

    /// Returns the plural noun for the objects in the list.
    pub(crate) fn noun(&self) -> &'static str {
        match self {
            Self::Assign(_) | Self::Lead(_) | Self::Responders(_) | Self::Page => "users",
            Self::Priority(_) => "priorities",
            Self::Schedule(_) => "schedules",
            Self::Team => "teams",
            Self::AcceptCover => "open cover requests",
        }
    }

    /// Whether an entry of this kind can be chosen together with others.
    pub(crate) fn allows_several(&self, kind: ChoiceKind) -> bool {
        matches!((self, kind), (Self::Responders(_), _) | (Self::Assign(_), ChoiceKind::User))
    }
}

#[derive(Clone, Debug)]
pub struct Prompt {
    pub purpose: TextPurpose,
    pub input: Input,
    /// Text shown above the input, such as who will be notified.
    pub hint: String,
    pub is_hint_a_warning: bool,
    /// Why the input was rejected.
    pub problem: Option<String>,
}

#[derive(Clone, PartialEq, Eq, Debug)]
pub enum TextPurpose {
    Bridge(Target),
    Rename(Target),
    StatusUpdate(Target),
    ResponderMessage(Target, Vec<Choice>),
    Page(Choice),
    /// A note for a cover request on this schedule.
    CoverNote(Reference),
    /// The handoff note for this schedule.
    HandoffNote(Reference),
}

impl TextPurpose {
    pub(crate) fn title(&self) -> String {
        match self {
            Self::Bridge(target) => format!("bridge for #{}", target.number),
            Self::Rename(target) => format!("rename #{}", target.number),
            Self::StatusUpdate(target) => format!("status update for #{}", target.number),
            Self::ResponderMessage(target, responders) => {
                format!("ask {} to help with #{}", choice_names(responders), target.number)
            }
            Self::Page(target) => format!("page {}", target.reference.name),
            Self::CoverNote(schedule) => format!("request cover for {}", schedule.name),
            Self::HandoffNote(schedule) => format!("handoff note for {}", schedule.name),
        }
    }

    /// Returns the maximum input length in characters. This maximum never exceeds the server's limit, so the user
    /// cannot type a long message only to have it rejected.
    pub(crate) fn chars_max(&self) -> usize {
        match self {
            Self::CoverNote(_) => 500,
            Self::Bridge(_) | Self::ResponderMessage(..) => 1000,
            Self::Rename(_) | Self::Page(_) => 1024,
            Self::StatusUpdate(_) | Self::HandoffNote(_) => 2000,
        }
    }
}
