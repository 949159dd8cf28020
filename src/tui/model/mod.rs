//! All the state that the screen displays, and nothing else. The view is a pure function of the model.

pub(crate) mod action_queue;
pub(crate) mod connection;
pub(crate) mod data;
pub(crate) mod detail;
pub(crate) mod filter;
pub(crate) mod form;
pub(crate) mod incident;
pub(crate) mod list;
pub mod oncall_data;
pub(crate) mod overlay;
pub(crate) mod overview;
pub(crate) mod pane;
pub mod picker;
pub mod read;
pub(crate) mod service_counts;
pub(crate) mod settings;
pub(crate) mod summary;
mod team;

use pd_base::time::Timestamp;
use pd_client::times;
use strum::{IntoStaticStr, VariantArray};

use super::message::Command;

pub use action_queue::{ActionQueue, Operation, QueuedAction};
pub use connection::ConnectionState;
pub use data::Data;
pub use detail::{Detail, Timelines};
pub use filter::Filter;
pub use incident::{Incident, Status};
pub use list::{List, Sort};
pub use oncall_data::OnCallData;
pub use overlay::Overlay;
pub use overview::OverviewData;
pub use pane::Pane;
pub use settings::Settings;

/// What the screen shows below the header.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Debug, Default, IntoStaticStr, VariantArray)]
#[strum(serialize_all = "lowercase")]
pub enum Screen {
    #[default]
    Incidents,
    Oncall,
    Services,
    Notifications,
    Rate,
    Nodes,
    Me,
}

impl Screen {
    pub const ALL: &'static [Self] = Self::VARIANTS;

    /// Returns the screen's name as shown in the command palette and the header.
    pub fn name(self) -> &'static str {
        self.into()
    }

    /// Short names for the palette.
    pub fn aliases(self) -> &'static [&'static str] {
        match self {
            Self::Incidents => &["in", "inc"],
            Self::Oncall => &["oc", "on-call"],
            Self::Services => &["svc", "se"],
            Self::Notifications => &["no", "log"],
            Self::Rate => &["ra", "traffic"],
            Self::Nodes => &["nd", "status"],
            Self::Me => &["handoff"],
        }
    }
}

/// The pane of the incidents screen that has the focus.
#[derive(Clone, Copy, PartialEq, Eq, Debug, Default, VariantArray)]
pub enum Focus {
    #[default]
    List,
    Timeline,
}

/// Whether the focused pane is maximized.
#[derive(Clone, Copy, PartialEq, Eq, Debug, Default, VariantArray)]
pub enum Expanded {
    #[default]
    Both,
    Focused,
}

/// A message in the status line.
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct Notice {
    pub text: String,
    pub is_error: bool,
    pub at: Timestamp,
}

/// A line of the demo's story.
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct StoryLine {
    /// When the line occurs, in seconds of story time since the story began.
    pub second: u64,
    pub text: String,
}

#[derive(Clone, Debug)]
pub struct Model {
    pub now: Timestamp,
    pub width: u16,
    pub height: u16,
    pub settings: Settings,
    pub data: Data,
    pub connection: ConnectionState,
    pub screen: Screen,
    pub focus: Focus,
    pub expanded: Expanded,
    pub list: List,
    pub timelines: Timelines,
    /// The incident whose details are shown instead of the list.
    pub detail: Option<Detail>,
    pub overlay: Option<Overlay>,
    pub notice: Option<Notice>,
    pub actions: ActionQueue,
    pub oncall: Pane,
    /// Shifts and policies for the on-call screen.
    pub oncall_data: OnCallData,
    pub services: Pane,
    pub notifications: Pane,
    pub rate: Pane,
    pub nodes: Pane,
    pub me: Pane,
    pub overview: OverviewData,
    /// When the user last pressed a key or used the mouse.
    pub last_input_at: Option<Timestamp>,
    /// The demo's story, if this is a demo.
    pub story: Vec<StoryLine>,
    /// Whether the terminal has focus. Not all terminals report this.
    pub has_focus: bool,
    /// A quit or context switch that is postponed until the queued actions have been sent. If the user repeats the
    /// request, the UI exits immediately.
    pub pending_exit: Option<Command>,
    pub quit: bool,
}

impl Model {
    /// The text of a timeline entry, with times in the user's time zone.
    pub fn entry_text(&self, line: &data::LogLine) -> String {
        self.localize_times(line, &line.text())
    }

    /// Like `entry_text`, but preserves the line breaks in a note.
    pub(crate) fn full_entry_text(&self, line: &data::LogLine) -> String {
        self.localize_times(line, &line.full_text())
    }

    fn localize_times(&self, line: &data::LogLine, text: &str) -> String {
        times::format_mentioned(text, &line.mentioned_times, |at| self.settings.clock(at, self.now))
    }

    pub fn new(settings: Settings, now: Timestamp) -> Self {
        Self {
            now,
            width: 80,
            height: 24,
            actions: ActionQueue::new(&settings.key_prefix),
            data: Data::default(),
            connection: ConnectionState::Connecting { since: now },
            screen: Screen::default(),
            focus: Focus::default(),
            expanded: Expanded::default(),
            list: List { team: settings.team.clone(), ..List::default() },
            timelines: Timelines::default(),
            detail: None,
            overlay: None,
            notice: settings.startup_error.clone().map(|text| Notice { text, is_error: true, at: now }),
            oncall: Pane::default(),
            oncall_data: OnCallData::default(),
            services: Pane::default(),
            notifications: Pane::default(),
            rate: Pane::default(),
            nodes: Pane::default(),
            me: Pane::default(),
            overview: OverviewData::default(),
            last_input_at: None,
            story: Vec::new(),
            has_focus: true,
            pending_exit: None,
            quit: false,
            settings,
        }
    }

    /// Returns the cursor and filter state of the current screen, or `None` on the incidents screen.
    pub(crate) fn pane(&self) -> Option<&Pane> {
        match self.screen {
            Screen::Incidents => None,
            Screen::Oncall => Some(&self.oncall),
            Screen::Services => Some(&self.services),
            Screen::Notifications => Some(&self.notifications),
            Screen::Rate => Some(&self.rate),
            Screen::Nodes => Some(&self.nodes),
            Screen::Me => Some(&self.me),
        }
    }

    pub(crate) fn pane_mut(&mut self) -> Option<&mut Pane> {
        match self.screen {
            Screen::Incidents => None,
            Screen::Oncall => Some(&mut self.oncall),
            Screen::Services => Some(&mut self.services),
            Screen::Notifications => Some(&mut self.notifications),
            Screen::Rate => Some(&mut self.rate),
            Screen::Nodes => Some(&mut self.nodes),
            Screen::Me => Some(&mut self.me),
        }
    }

    /// The filter of the current screen.
    pub fn filter(&self) -> &Filter {
        self.pane().map_or(&self.list.filter, |pane| &pane.filter)
    }

    /// The incident whose details are shown, or the one under the cursor.
    pub fn current(&self) -> Option<&Incident> {
        let number = self.detail.as_ref().map(|detail| detail.number).or(self.list.cursor)?;
        self.data.incidents.get(&number)
    }

    /// Whether the screen shows the list of incidents.
    pub(crate) fn shows_list(&self) -> bool {
        self.screen == Screen::Incidents && self.detail.is_none()
    }

    /// Returns the reason why incidents cannot be changed, or `None` if they can.
    pub fn read_only(&self) -> Option<&'static str> {
        if self.settings.read_only {
            return Some("read-only");
        }
        let is_denied = self.data.hello.as_ref().is_some_and(|hello| !hello.may_act);
        is_denied.then_some("read-only token")
    }

    /// Whether the shown data may be out of date.
    pub fn is_stale(&self) -> bool {
        !matches!(self.connection, ConnectionState::Live) && self.data.as_of.is_some()
    }

    /// Shows a message in the status line.
    pub(crate) fn show_message(&mut self, text: impl Into<String>) {
        self.notice = Some(Notice { text: text.into(), is_error: false, at: self.now });
    }

    /// Shows an error in the status line.
    pub(crate) fn show_error(&mut self, text: impl Into<String>) {
        self.notice = Some(Notice { text: text.into(), is_error: true, at: self.now });
    }
}
