//! Describes the screen-specific keys for the footer, the help and the manual.

use super::keys::{Action, HelpLine, Keymap};
use super::model::Screen;

/// Keys that have a special meaning on one screen.
#[derive(Debug)]
pub(crate) struct ScreenKey {
    pub screen: Screen,
    pub actions: &'static [Action],
    /// Label in the footer.
    pub short: &'static str,
    pub help: &'static str,
}

const fn on(
    screen: Screen,
    actions: &'static [Action],
    short: &'static str,
    help: &'static str,
) -> ScreenKey {
    ScreenKey { screen, actions, short, help }
}

/// All screen-specific keys, in footer order.
pub(crate) const SCREEN_KEYS: &[ScreenKey] = &[
    on(Screen::Oncall, &[Action::Left, Action::Right], "scroll", "scroll back or forward in time; esc: now"),
    on(Screen::Oncall, &[Action::Expand, Action::Wider], "zoom", "zoom in or out"),
    on(Screen::Oncall, &[Action::Open], "shifts", "show the schedule's shifts and coverage gaps"),
    on(Screen::Services, &[Action::Open], "incidents", "show the service's incidents"),
    on(Screen::Notifications, &[Action::Open], "incident", "open the related incident"),
    on(Screen::Notifications, &[Action::Freeze], "freeze", "freeze or unfreeze the log"),
    on(Screen::Me, &[Action::Open], "open", "open the incident, or accept the cover request"),
];

/// Returns the first key bound to each action, separated by spaces, as in `h l`.
pub(crate) fn first_keys(actions: &[Action], keymap: &Keymap) -> String {
    let keys = actions.iter().filter_map(|action| keymap.first(*action));
    keys.collect::<Vec<_>>().join(" ")
}

/// Returns the screen-specific keys and labels for a screen's footer.
pub(crate) fn footer(screen: Screen, keymap: &Keymap) -> Vec<(String, String)> {
    let bindings = SCREEN_KEYS.iter().filter(|binding| binding.screen == screen);
    let pairs = bindings.map(|binding| (first_keys(binding.actions, keymap), binding.short.to_owned()));
    pairs.filter(|(keys, _)| !keys.is_empty()).collect()
}

pub(crate) fn help(keymap: &Keymap) -> Vec<HelpLine> {
    let line = |binding: &ScreenKey| HelpLine {
        keys: first_keys(binding.actions, keymap),
        name: "",
        help: format!("{}: {}", binding.screen.name(), binding.help),
    };
    SCREEN_KEYS.iter().map(line).collect()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn screen_specific_shortcuts_appear_in_footer_and_help() {
        let keymap = Keymap::default();
        assert_eq!(footer(Screen::Services, &keymap), [("enter".to_owned(), "incidents".to_owned())]);
        assert_eq!(footer(Screen::Oncall, &keymap)[1], ("+ -".to_owned(), "zoom".to_owned()));
        assert!(footer(Screen::Incidents, &keymap).is_empty());
        assert_eq!(help(&keymap).len(), SCREEN_KEYS.len());
    }
}
