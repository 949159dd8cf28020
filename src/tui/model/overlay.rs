//! Dialogs shown on top of the screen: text input, choosers, confirmations and the help.

use tui_input::Input;

use super::Screen;
use super::action_queue::{Operation, Target};
use super::detail::Loaded;
use super::filter::Filter;
use super::form::{Chooser, Prompt};
use super::picker::Picker;
use super::read::Reference;
use crate::keys::{Action, Key};
use crate::theme::ThemeName;

#[derive(Clone, Debug)]
pub enum Overlay {
    /// Edit the filter. The previous filter is restored if the input is canceled.
    Filter {
        input: Input,
        before: Filter,
        problem: Option<String>,
    },
    Palette(Picker<PaletteEntry>),
    Choose(Chooser),
    Prompt(Prompt),
    /// Choose a duration.
    Snooze {
        targets: Vec<Target>,
        picker: Picker<u64>,
    },
    Copy(Picker<String>),
    /// Confirm an action. `repeat_key` is the key that requested the action. Pressing it again counts as
    /// confirmation.
    Confirm {
        operation: Operation,
        targets: Vec<Target>,
        repeat_key: Option<Key>,
    },
    /// Choose how long to take over a schedule.
    Override {
        schedule: Reference,
        picker: Picker<u64>,
    },
    Postmortem {
        number: u64,
        markdown: Loaded<String>,
        offset: usize,
    },
    Help {
        offset: usize,
        /// Whether the help lists every key rather than only those for the current screen.
        is_complete: bool,
    },
}

/// The effect of a command palette entry.
#[derive(Clone, PartialEq, Eq, Debug)]
pub enum PaletteEntry {
    OpenScreen(Screen),
    Perform(Action),
    SetTheme(ThemeName),
    /// Switch to another context.
    SwitchContext(String),
}
