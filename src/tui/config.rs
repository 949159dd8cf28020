//! The `[tui]` table of the client's configuration file, which sets the appearance and the key bindings.
//!
//! ```toml
//! [tui]
//! theme = "light"
//! mouse = true
//! icons = false
//!
//! [tui.keys]
//! acknowledge = ["a", "f2"]
//! quit = "ctrl-q"
//! ```

use std::collections::BTreeMap;
use std::io::ErrorKind;
use std::path::Path;

use pd_base::config::{Error, Reader, Section};
use pd_base::encoding;

use super::keys::{Action, Key, Keymap};
use super::theme::ThemeName;

/// The settings from the configuration file. A setting that the file omits is `None`, and the caller picks its
/// default.
#[derive(Clone, PartialEq, Eq, Debug, Default)]
pub struct File {
    pub theme: Option<ThemeName>,
    pub mouse: Option<bool>,
    /// Whether to draw icons in addition to plain letters.
    pub icons: Option<bool>,
    pub keymap: Keymap,
}

impl File {
    /// Reads the file at `path`. A missing file is treated as empty.
    ///
    /// # Errors
    /// Returns an error if the file cannot be read or the table is invalid. The error lists every problem in the
    /// table.
    pub fn load(path: &Path) -> Result<Self, Error> {
        let text = match encoding::read_file(path) {
            Ok(text) => text,
            Err(error) if error.kind() == ErrorKind::NotFound => String::new(),
            Err(reason) => return Err(Error::Unreadable { path: path.to_path_buf(), reason }),
        };
        Self::parse(&path.display().to_string(), &text)
    }

    fn parse(file: &str, text: &str) -> Result<Self, Error> {
        Reader::new(file, text).read(|top| {
            // These keys are parsed elsewhere.
            top.ignore("current");
            top.ignore("contexts");
            let mut section = top.section("tui");
            let theme = section.text("theme", ThemeName::parse);
            let mouse = section.boolean("mouse");
            let icons = section.boolean("icons");
            let keymap = keys(&mut section.section("keys"));
            section.finish();
            Self { theme, mouse, icons, keymap }
        })
    }
}

fn keys(section: &mut Section<'_, '_>) -> Keymap {
    let mut remapped: BTreeMap<Action, Vec<Key>> = BTreeMap::new();
    for action in Action::ALL {
        if let Some(keys) = section.texts(action.name(), Key::parse) {
            remapped.insert(*action, keys);
        }
    }
    section.finish();
    match Keymap::with(&remapped) {
        Ok(keymap) => {
            let is_unbound = |action: Action| remapped.get(&action).is_some_and(Vec::is_empty);
            if is_unbound(Action::Quit) {
                section.report_key("quit", "no key is bound to `quit`", "bind a key, such as \"ctrl-q\"");
            }
            keymap
        }
        Err((one, other, key)) => {
            let one = one.name();
            let other = other.name();
            section.report_key(
                other,
                format!("`{key}` is bound to both `{one}` and `{other}`"),
                "bind it to only one action",
            );
            Keymap::default()
        }
    }
}

#[cfg(test)]
mod tests {
    #![allow(clippy::unwrap_used, reason = "tests")]
    use super::*;

    #[test]
    fn tui_table_is_parsed_from_client_config() {
        let text = "current = \"a\"\n[contexts.a]\nurl = \"x\"\n[tui]\ntheme = \"light\"\nmouse = true\n\
                    [tui.keys]\nacknowledge = [\"f2\", \"x\"]\nquit = \"ctrl-q\"\n";
        let file = File::parse("f", text).unwrap();
        assert_eq!((file.theme, file.mouse, file.icons), (Some(ThemeName::Light), Some(true), None));
        assert_eq!(file.keymap.action(Key::parse("f2").unwrap()), Some(Action::Acknowledge));
        assert_eq!(file.keymap.action(Key::parse("ctrl-q").unwrap()), Some(Action::Quit));
        assert_eq!(file.keymap.action(Key::parse("q").unwrap()), None);
        assert_eq!(File::parse("f", "").unwrap(), File::default());
    }

    #[test]
    fn invalid_settings_are_reported_with_location() {
        for (text, expected) in [
            (
                "[tui]\ntheme = \"dark\"",
                "f:2:9: invalid value for `theme`: \"dark\"\n  expected default, light, colour-blind, mono",
            ),
            (
                "[tui]\nmouse = 1",
                "f:2:9: invalid value for `mouse`: 1\n  expected true or false, without quotes",
            ),
            (
                "[tui.keys]\nacknowlege = \"x\"",
                "f:2:1: unknown key `acknowlege` in [tui.keys]\n  did you mean `acknowledge`?",
            ),
            (
                "[tui.keys]\nresolve = \"ctrl\"",
                "f:2:11: invalid value for `resolve`: \"ctrl\"\n  expected a key, such as \"a\", \"A\", \"ctrl-a\", \"alt-x\", \"space\" or \"f5\"",
            ),
            (
                "[tui.keys]\nresolve = \"x\"\nacknowledge = \"x\"",
                "f:2:1: `x` is bound to both `acknowledge` and `resolve`\n  bind it to only one action",
            ),
            ("[tui.keys]\nquit = []", "f:2:1: no key is bound to `quit`\n  bind a key, such as \"ctrl-q\""),
        ] {
            assert_eq!(File::parse("f", text).unwrap_err().to_string(), expected, "{text}");
        }
    }
}
