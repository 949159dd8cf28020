//! The command palette, which runs any action or opens any screen by name.

use super::keyboard;
use crate::keys::{Action, Group};
use crate::message::Command;
use crate::model::overlay::PaletteEntry;
use crate::model::picker::Picker;
use crate::model::{Model, Overlay, Screen};
use crate::theme::ThemeName;

pub(super) fn open(model: &mut Model) {
    model.overlay = Some(Overlay::Palette(Picker::new(entries(model))));
}

/// Returns all palette entries: screens, actions, other contexts and themes.
fn entries(model: &Model) -> Vec<(String, PaletteEntry)> {
    let screens = Screen::ALL.iter();
    let screens = screens.map(|screen| (screen.name().to_owned(), PaletteEntry::OpenScreen(*screen)));
    let is_useful = |action: &&Action| {
        **action != Action::Palette && !matches!(action.binding().group, Group::Move | Group::Screen)
    };
    let actions = Action::ALL.iter().filter(is_useful);
    let actions = actions.map(|action| (action.name().to_owned(), PaletteEntry::Perform(*action)));
    let themes = ThemeName::ALL.iter();
    let themes = themes.map(|name| (format!("theme {}", name.as_str()), PaletteEntry::SetTheme(*name)));
    let others = model.settings.contexts.iter().filter(|name| **name != model.settings.server);
    let contexts = others.map(|name| (format!("context {name}"), PaletteEntry::SwitchContext(name.clone())));
    screens.chain(actions).chain(contexts).chain(themes).collect()
}

/// Returns the entry whose name or alias matches the input exactly. If there is none, returns the entry under the
/// cursor.
fn selected_entry(picker: &Picker<PaletteEntry>) -> Option<PaletteEntry> {
    let typed = picker.input.value().trim();
    if let Some(screen) = Screen::ALL.iter().find(|screen| screen.aliases().contains(&typed)) {
        return Some(PaletteEntry::OpenScreen(*screen));
    }
    if typed == "q" {
        return Some(PaletteEntry::Perform(Action::Quit));
    }
    let exact = picker.choices.iter().find(|(name, _)| name == typed);
    exact.or_else(|| picker.current()).map(|(_, entry)| entry.clone())
}

/// Runs the selected entry.
pub(super) fn run_selected(model: &mut Model, picker: &Picker<PaletteEntry>, commands: &mut Vec<Command>) {
    match selected_entry(picker) {
        Some(PaletteEntry::OpenScreen(screen)) => keyboard::open_screen(model, screen),
        Some(PaletteEntry::Perform(action)) => keyboard::perform(model, action, None, commands),
        Some(PaletteEntry::SetTheme(name)) => keyboard::set_theme(model, name),
        Some(PaletteEntry::SwitchContext(name)) => {
            keyboard::exit(model, Command::SwitchContext(name), commands)
        }
        None => {
            let typed = crate::text::clean(picker.input.value());
            model.show_error(format!("unknown command `{typed}`"));
        }
    }
}
