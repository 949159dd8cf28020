//! The key binding table, which lists every action with its keys and labels. The footer, help, command palette,
//! configuration and manual are all generated from this table.

use std::cmp::Ordering;
use std::collections::BTreeMap;
use std::fmt;

use crossterm::event::{KeyCode, KeyEvent, KeyModifiers};
use strum::{IntoStaticStr, VariantArray};

use super::screen_keys;

/// An action triggered by a key or a command palette entry. Variants are in footer order.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Debug, IntoStaticStr, VariantArray)]
#[strum(serialize_all = "kebab-case")]
pub enum Action {
    Acknowledge,
    Resolve,
    Snooze,
    Undo,
    Filter,
    Select,
    Assign,
    Escalate,
    Note,
    Merge,
    Priority,
    RequestResponders,
    Join,
    Decline,
    Lead,
    Bridge,
    Update,
    Rename,
    Postmortem,
    Page,
    Override,
    RequestCover,
    AcceptCover,
    HandoffNote,
    SelectRange,
    SelectAll,
    Palette,
    Sort,
    Freeze,
    Mine,
    Team,
    ShowResolved,
    Expand,
    Wider,
    #[strum(serialize = "detail")]
    Open,
    Unfold,
    Back,
    #[strum(serialize = "open")]
    Browse,
    Copy,
    Incidents,
    Oncall,
    Services,
    Notifications,
    Rate,
    Nodes,
    Me,
    Down,
    Up,
    Top,
    Bottom,
    HalfPageDown,
    HalfPageUp,
    PageDown,
    PageUp,
    NextPane,
    Left,
    Right,
    Help,
    Theme,
    Reconnect,
    Redraw,
    Suspend,
    Quit,
}

/// A section of the help. Variants are in display order.
#[derive(Clone, Copy, PartialEq, Eq, Debug, VariantArray)]
pub enum Group {
    Act,
    Coordinate,
    OnCall,
    Select,
    View,
    Screen,
    Move,
    Program,
}

impl Group {
    pub fn title(self) -> &'static str {
        match self {
            Self::Act => "Act on the current or selected incidents",
            Self::Coordinate => "Coordinate the response",
            Self::OnCall => "On call",
            Self::Select => "Select",
            Self::View => "View",
            Self::Screen => "Screens",
            Self::Move => "Move",
            Self::Program => "General",
        }
    }

    pub fn actions(self) -> impl Iterator<Item = Action> {
        Action::ALL.iter().copied().filter(move |action| action.binding().group == self)
    }
}

/// An action's default keys and labels.
#[derive(Clone, Copy, Debug)]
pub(crate) struct KeyBinding {
    pub group: Group,
    /// The default keys, separated by spaces. The configuration can override them.
    pub keys: &'static str,
    /// The action's label in the footer, or an empty string if the footer does not show the action.
    pub short: &'static str,
    pub help: &'static str,
}

impl Action {
    pub const ALL: &'static [Self] = Self::VARIANTS;

    /// Returns the action's name as used in the configuration and the command palette.
    pub fn name(self) -> &'static str {
        self.into()
    }

    pub(crate) const fn binding(self) -> KeyBinding {
        use Group::{Act, Coordinate, Move, OnCall, Program, Screen, Select, View};
        let (group, keys, short, help) = match self {
            Self::Acknowledge => (Act, "a", "ack", "acknowledge"),
            Self::Resolve => (Act, "r", "resolve", "resolve"),
            Self::Snooze => (Act, "s", "snooze", "acknowledge and get paged again later"),
            Self::Undo => (Act, "z", "undo", "undo your last action (like `pd undo`)"),
            Self::Filter => (View, "/", "filter", "filter: text, !text, -f fuzzy, -l key=value"),
            Self::Select => (Select, "space", "select", "toggle selection and move down"),
            Self::Assign => (Act, "A", "assign", "assign to users or to an escalation policy"),
            Self::Escalate => (Act, "e", "escalate", "page the next level now"),
            Self::Note => (Act, "n", "note", "write a note in $EDITOR"),
            Self::Merge => (Act, "m", "merge", "merge the selected incidents into the one under the cursor"),
            Self::Priority => (Act, "p", "priority", "set the priority"),
            Self::RequestResponders => (Coordinate, "i", "responders", "request responders"),
            Self::Join => (Coordinate, "J", "", "accept a responder request"),
            Self::Decline => (Coordinate, "D", "", "decline a responder request"),
            Self::Lead => (Coordinate, "L", "lead", "choose the lead"),
            Self::Bridge => (Coordinate, "b", "bridge", "set the conference bridge"),
            Self::Update => (Coordinate, "u", "update", "post a status update"),
            Self::Rename => (Coordinate, "t", "", "change the title"),
            Self::Postmortem => {
                (Coordinate, "w", "postmortem", "view the postmortem draft; again to save it")
            }
            Self::Page => (OnCall, "P", "page", "page a user, team or service"),
            Self::Override => (OnCall, "O", "take over", "take over on call now"),
            Self::RequestCover => (OnCall, "c", "request cover", "request cover for your shift"),
            Self::AcceptCover => (OnCall, "C", "", "accept a cover request"),
            Self::HandoffNote => (OnCall, "N", "handoff note", "write the handoff note"),
            Self::SelectRange => (Select, "v", "", "start or end a range selection"),
            Self::SelectAll => (Select, "ctrl-a", "all", "select or deselect all listed incidents"),
            Self::Palette => (View, ":", "", "open the command palette"),
            Self::Sort => (View, "S", "sort", "change the sort order"),
            Self::Freeze => (View, "f", "freeze", "freeze or unfreeze the row order"),
            Self::Mine => (View, "M", "mine", "show only your incidents"),
            Self::Team => (View, "T", "", "switch to one team or all teams"),
            Self::ShowResolved => (View, "R", "", "show or hide resolved incidents"),
            Self::Expand => (View, "+", "", "maximize the list or the timeline"),
            Self::Wider => (View, "-", "", "zoom out (on-call screen)"),
            Self::Open => (View, "enter", "detail", "show the summary, alerts and timeline"),
            Self::Unfold => (View, "x", "unfold", "unfold or fold the alerts"),
            Self::Back => (View, "esc", "", "go back, or clear the selection or filter"),
            Self::Browse => (View, "o", "open", "open the incident in $BROWSER"),
            Self::Copy => (View, "y", "copy", "copy the ID, number, title, URL or bridge"),
            Self::Incidents => (Screen, "1", "", "incidents"),
            Self::Oncall => (Screen, "2", "", "who is on call"),
            Self::Services => (Screen, "3", "", "services"),
            Self::Notifications => (Screen, "4", "", "live notification log"),
            Self::Rate => (Screen, "5", "", "incoming event rate"),
            Self::Nodes => (Screen, "6", "", "nodes and stores"),
            Self::Me => (Screen, "7", "", "your shifts, handoff note and incidents"),
            Self::Down => (Move, "j down", "", "move down"),
            Self::Up => (Move, "k up", "", "move up"),
            Self::Top => (Move, "g home", "", "go to the top"),
            Self::Bottom => (Move, "G end", "", "go to the bottom"),
            Self::HalfPageDown => (Move, "ctrl-d", "", "half a page down"),
            Self::HalfPageUp => (Move, "ctrl-u", "", "half a page up"),
            Self::PageDown => (Move, "pgdn ctrl-f", "", "page down"),
            Self::PageUp => (Move, "pgup ctrl-b", "", "page up"),
            Self::NextPane => (Move, "tab", "", "switch panes"),
            Self::Left => (Move, "h left", "", "focus the list"),
            Self::Right => (Move, "l right", "", "focus the timeline"),
            Self::Help => (Program, "?", "help", "show this screen's keys; again for all keys"),
            Self::Theme => (Program, "", "", "switch theme (`:theme NAME`)"),
            Self::Reconnect => (Program, "ctrl-r", "", "reconnect now"),
            Self::Redraw => (Program, "ctrl-l", "", "redraw the screen"),
            Self::Suspend => (Program, "ctrl-z", "", "suspend (resume with `fg`)"),
            Self::Quit => (Program, "q ctrl-c", "quit", "quit"),
        };
        KeyBinding { group, keys, short, help }
    }
}

/// A key with its modifiers.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub struct Key {
    pub(super) code: KeyCode,
    pub(super) ctrl: bool,
    alt: bool,
}

impl PartialOrd for Key {
    fn partial_cmp(&self, other: &Self) -> Option<Ordering> {
        Some(self.cmp(other))
    }
}

impl Ord for Key {
    fn cmp(&self, other: &Self) -> Ordering {
        // `KeyCode` only implements `PartialOrd`, but any two codes are comparable.
        let codes = self.code.partial_cmp(&other.code).unwrap_or(Ordering::Equal);
        codes.then(self.ctrl.cmp(&other.ctrl)).then(self.alt.cmp(&other.alt))
    }
}

const NAMED: &[(&str, KeyCode)] = &[
    ("space", KeyCode::Char(' ')),
    ("enter", KeyCode::Enter),
    ("esc", KeyCode::Esc),
    ("tab", KeyCode::Tab),
    ("shift-tab", KeyCode::BackTab),
    ("up", KeyCode::Up),
    ("down", KeyCode::Down),
    ("left", KeyCode::Left),
    ("right", KeyCode::Right),
    ("home", KeyCode::Home),
    ("end", KeyCode::End),
    ("pgup", KeyCode::PageUp),
    ("pgdn", KeyCode::PageDown),
    ("insert", KeyCode::Insert),
    ("delete", KeyCode::Delete),
    ("backspace", KeyCode::Backspace),
];

impl Key {
    pub fn from_event(event: &KeyEvent) -> Self {
        let has = |modifier| event.modifiers.contains(modifier);
        let code = match event.code {
            // For a capital letter, some terminals send the lowercase letter plus Shift, and others send the
            // capital itself.
            KeyCode::Char(c) if has(KeyModifiers::SHIFT) && c.is_lowercase() => {
                KeyCode::Char(c.to_uppercase().next().unwrap_or(c))
            }
            KeyCode::Char(c) if has(KeyModifiers::CONTROL) => KeyCode::Char(c.to_ascii_lowercase()),
            code => code,
        };
        Self { code, ctrl: has(KeyModifiers::CONTROL), alt: has(KeyModifiers::ALT) }
    }

    /// Parses a key such as `a`, `A`, `ctrl-a`, `alt-x`, `space` or `f5`.
    ///
    /// # Errors
    /// Returns a description of the expected format if `text` is not a valid key.
    pub fn parse(text: &str) -> Result<Self, String> {
        let expected =
            || "expected a key, such as \"a\", \"A\", \"ctrl-a\", \"alt-x\", \"space\" or \"f5\"".to_owned();
        let mut rest = text;
        let mut ctrl = false;
        let mut alt = false;
        while rest.len() > 1 {
            if let Some(after) = rest.strip_prefix("ctrl-") {
                rest = after;
                ctrl = true;
            } else if let Some(after) = rest.strip_prefix("alt-") {
                rest = after;
                alt = true;
            } else {
                break;
            }
        }
        let mut chars = rest.chars();
        let code = match (chars.next(), chars.next()) {
            (Some(c), None) if !c.is_control() && !c.is_whitespace() => {
                KeyCode::Char(if ctrl { c.to_ascii_lowercase() } else { c })
            }
            _ => {
                let function = || {
                    let number = rest.strip_prefix('f')?.parse().ok()?;
                    (1..=12).contains(&number).then_some(KeyCode::F(number))
                };
                let named = NAMED.iter().find(|(name, _)| *name == rest).map(|(_, code)| *code);
                named.or_else(function).ok_or_else(expected)?
            }
        };
        Ok(Self { code, ctrl, alt })
    }
}

impl fmt::Display for Key {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        if self.ctrl {
            f.write_str("ctrl-")?;
        }
        if self.alt {
            f.write_str("alt-")?;
        }
        if let Some((name, _)) = NAMED.iter().find(|(_, code)| *code == self.code) {
            return f.write_str(name);
        }
        match self.code {
            KeyCode::Char(c) => write!(f, "{c}"),
            KeyCode::F(number) => write!(f, "f{number}"),
            _ => f.write_str("?"),
        }
    }
}

/// Maps keys to actions, using the default bindings and the overrides from the configuration.
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct Keymap(BTreeMap<Key, Action>);

impl Default for Keymap {
    fn default() -> Self {
        Self::with(&BTreeMap::new()).unwrap_or_else(|_| Self(BTreeMap::new()))
    }
}

impl Keymap {
    /// Builds a keymap from the defaults and the `remapped` actions. A remapped action loses all of its default
    /// keys. If one of its new keys is another action's default, that other action loses the key.
    ///
    /// # Errors
    /// If two actions are remapped to the same key, returns both actions and the key.
    pub fn with(remapped: &BTreeMap<Action, Vec<Key>>) -> Result<Self, (Action, Action, Key)> {
        let mut map: BTreeMap<Key, Action> = BTreeMap::new();
        for (action, keys) in remapped {
            for key in keys {
                match map.insert(*key, *action) {
                    Some(other) if other != *action => return Err((other, *action, *key)),
                    _ => {}
                }
            }
        }
        for action in Action::ALL.iter().filter(|action| !remapped.contains_key(action)) {
            for key in action.binding().keys.split_whitespace().filter_map(|key| Key::parse(key).ok()) {
                map.entry(key).or_insert(*action);
            }
        }
        Ok(Self(map))
    }

    pub fn action(&self, key: Key) -> Option<Action> {
        self.0.get(&key).copied()
    }

    /// Returns the keys bound to `action`. Its default keys come first, in table order.
    pub fn keys(&self, action: Action) -> Vec<String> {
        let defaults = action.binding().keys;
        let position = |key: &String| {
            defaults.split(' ').position(|default_key| default_key == key).unwrap_or(usize::MAX)
        };
        let mut keys: Vec<String> = self
            .0
            .iter()
            .filter(|(_, bound_action)| **bound_action == action)
            .map(|(key, _)| key.to_string())
            .collect();
        keys.sort_by_key(position);
        keys
    }

    /// Returns the primary key binding for `action`. This is the binding to show when there is room for only one.
    pub fn first(&self, action: Action) -> Option<String> {
        self.keys(action).into_iter().next()
    }
}

/// A line of the help.
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct HelpLine {
    pub keys: String,
    /// The action's name, or empty for a screen-specific binding.
    pub name: &'static str,
    pub help: String,
}

/// Returns the help sections: one for each action group, followed by the screen-specific keys.
pub fn help(keymap: &Keymap) -> Vec<(&'static str, Vec<HelpLine>)> {
    let line = |action: Action| HelpLine {
        keys: keymap.keys(action).join(" "),
        name: action.name(),
        help: action.binding().help.to_owned(),
    };
    let groups = Group::VARIANTS.iter().map(|group| (group.title(), group.actions().map(line).collect()));
    groups.chain([("Screen-specific keys", screen_keys::help(keymap))]).collect()
}

/// Formats the default key bindings for the manual.
pub fn manual() -> String {
    let mut text = String::new();
    for (title, lines) in help(&Keymap::default()) {
        text += &format!("{title}:\n");
        for HelpLine { keys, help, .. } in lines {
            text += &format!("  {keys:<14} {help}\n");
        }
    }
    text
}

#[cfg(test)]
mod tests {
    #![allow(clippy::unwrap_used, reason = "tests")]
    use std::collections::BTreeSet;

    use super::*;

    #[test]
    fn default_key_bindings_are_valid_and_unique() {
        let mut keys = BTreeSet::new();
        for key in Action::ALL.iter().flat_map(|action| action.binding().keys.split_whitespace()) {
            assert_eq!(Key::parse(key).unwrap().to_string(), key);
            assert!(keys.insert(key), "{key} twice");
        }
    }

    #[test]
    fn key_binding_table_in_guide_is_up_to_date() {
        let mut table = String::from("| Keys | Name | What it does |\n|---|---|---|\n");
        for HelpLine { keys, name, help } in help(&Keymap::default()).into_iter().flat_map(|(_, lines)| lines)
        {
            let keys: Vec<_> = keys.split_whitespace().map(|key| format!("`{key}`")).collect();
            let name = if name.is_empty() { " ".to_owned() } else { format!(" `{name}` ") };
            table += &format!("| {} |{name}| {help} |\n", keys.join(" "));
        }
        let page = include_str!("../../docs/reference/tui.md");
        assert!(page.contains(&table), "put this into docs/reference/tui.md:\n{table}");
    }

    #[test]
    fn remapping_replaces_defaults_unless_keys_conflict() {
        let key = |text| Key::parse(text).unwrap();
        let map = Keymap::with(&BTreeMap::from([(Action::Acknowledge, vec![key("x"), key("r")])])).unwrap();
        assert_eq!(map.action(key("x")), Some(Action::Acknowledge));
        assert_eq!(map.action(key("r")), Some(Action::Acknowledge));
        assert_eq!(map.action(key("a")), None);
        assert_eq!(map.keys(Action::Resolve), Vec::<String>::new());
        let both = BTreeMap::from([(Action::Acknowledge, vec![key("x")]), (Action::Resolve, vec![key("x")])]);
        assert_eq!(Keymap::with(&both), Err((Action::Acknowledge, Action::Resolve, key("x"))));
    }

    #[test]
    fn key_events_are_normalized_to_canonical_names() {
        let pressed = |code, modifiers| Key::from_event(&KeyEvent::new(code, modifiers)).to_string();
        assert_eq!(pressed(KeyCode::Char('a'), KeyModifiers::NONE), "a");
        assert_eq!(pressed(KeyCode::Char('A'), KeyModifiers::SHIFT), "A");
        assert_eq!(pressed(KeyCode::Char('a'), KeyModifiers::SHIFT), "A");
        assert_eq!(pressed(KeyCode::Char('a'), KeyModifiers::CONTROL), "ctrl-a");
        assert_eq!(pressed(KeyCode::BackTab, KeyModifiers::SHIFT), "shift-tab");
        for invalid in ["", "ab", "ctrl-", "f13", "hyper-x", " "] {
            assert!(Key::parse(invalid).is_err(), "{invalid:?}");
        }
        assert_eq!(Key::parse("-").unwrap().to_string(), "-");
    }
}
