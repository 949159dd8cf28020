//! Dialogues over the screen: text input, a choice, a confirmation, the help.

use tui_input::Input;

use super::Screen;
use super::action_queue::{IncidentAction, Target};
use super::filter::Filter;
use super::picker::Picker;
use super::read::Reference;
use crate::keys::{Action, Key};
use crate::theme::ThemeName;

#[derive(Clone, Debug)]
pub enum Overlay {
    /// The old filter returns if the input is cancelled.
    Filter {
        input: Input,
        before: Filter,
        problem: Option<String>,
    },
    Palette(Picker<PaletteEntry>),
    /// Choose assignees.
    Assign {
        targets: Vec<Target>,
        picker: Picker<Assignee>,
        chosen: Vec<Reference>,
        asking: bool,
    },
    /// Choose a duration.
    Snooze {
        targets: Vec<Target>,
        picker: Picker<u64>,
    },
    Copy(Picker<String>),
    /// Confirm an action; `again` is the key that requested it, and confirms it, too.
    Confirm {
        deed: IncidentAction,
        targets: Vec<Target>,
        again: Option<Key>,
    },
    Help {
        offset: usize,
    },
}

/// What an entry of the palette does.
#[derive(Clone, PartialEq, Eq, Debug)]
pub enum PaletteEntry {
    OpenScreen(Screen),
    Perform(Action),
    SetTheme(ThemeName),
    /// Switch to another context.
    SwitchContext(String),
}

/// A user or a policy to assign incidents to.
#[derive(Clone, PartialEq, Eq, Debug)]
pub enum Assignee {
    User(Reference),
    Policy(Reference),
}
