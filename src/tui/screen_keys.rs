//! Keys that have another meaning on one screen, for the footer, the help and the manual.

use super::keys::{Action, HelpLine, Keymap};
use super::model::Screen;

/// Keys with their own meaning on a screen.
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

/// All of them, in the order of the footer.
pub(crate) const SCREEN_KEYS: &[ScreenKey] = &[
    on(Screen::Oncall, &[Action::Left, Action::Right], "scroll", "scroll back or forward in time; esc: now"),
    on(Screen::Oncall, &[Action::Expand, Action::Wider], "zoom", "zoom in or out"),
    on(Screen::Oncall, &[Action::Open], "shifts", "show the schedule's shifts and coverage gaps"),
    on(Screen::Services, &[Action::Open], "incidents", "show the service's incidents"),
    on(Screen::Notifications, &[Action::Open], "incident", "open the related incident"),
    on(Screen::Notifications, &[Action::Freeze], "freeze", "freeze or unfreeze the log"),
    on(Screen::Me, &[Action::Open], "open", "open the incident, or accept the cover request"),
];

/// The first key of each action, as `h l`.
pub(crate) fn first_keys(actions: &[Action], keymap: &Keymap) -> String {
    let keys = actions.iter().filter_map(|action| keymap.first(*action));
    keys.collect::<Vec<_>>().join(" ")
}

/// Keys and labels for the footer of a screen.
pub(crate) fn footer(screen: Screen, keymap: &Keymap) -> Vec<(String, String)> {
    let here = SCREEN_KEYS.iter().filter(|it| it.screen == screen);
    let pairs = here.map(|own| (first_keys(own.actions, keymap), own.short.to_owned()));
    pairs.filter(|(keys, _)| !keys.is_empty()).collect()
}

pub(crate) fn help(keymap: &Keymap) -> Vec<HelpLine> {
    let line = |it: &ScreenKey| HelpLine {
        keys: first_keys(it.actions, keymap),
        name: "",
        help: format!("{}: {}", it.screen.name(), it.help),
    };
    SCREEN_KEYS.iter().map(line).collect()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn what_is_shown_follows_the_keys() {
        let keymap = Keymap::default();
        assert_eq!(footer(Screen::Services, &keymap), [("enter".to_owned(), "incidents".to_owned())]);
        assert_eq!(footer(Screen::Oncall, &keymap)[1], ("+ -".to_owned(), "zoom".to_owned()));
        assert!(footer(Screen::Incidents, &keymap).is_empty());
        assert_eq!(help(&keymap).len(), SCREEN_KEYS.len());
    }
}
