//! The keys of integrations. Opsgenie's API does not give them, so the user brings them.

use std::collections::{BTreeMap, BTreeSet};

use serde_json::Value;

use crate::json::{items, text};

/// By the integration's name in lower case, without hyphens.
#[derive(Default)]
pub struct Keys(pub(super) BTreeMap<String, String>);

impl Keys {
    /// Reads lines of `NAME = KEY`, also as a spreadsheet saves them, or Terraform's state.
    ///
    /// # Errors
    /// The line that cannot be read, without its text: that may hold a key.
    pub fn parse(file: &str) -> Result<Self, String> {
        let bare = |text: &str| text.trim().trim_matches('"').to_owned();
        let pair = |name: &str, key: &str| {
            let key = bare(key).replace('-', "");
            (key.len() == 32 && key.chars().all(|c| c.is_ascii_alphanumeric()))
                .then(|| (bare(name).to_lowercase(), key))
        };
        if let Ok(state @ Value::Object(_)) = serde_json::from_str(file) {
            let all =
                items(&state["resources"]).flat_map(|it| items(&it["instances"])).map(|it| &it["attributes"]);
            return Ok(Self(all.filter_map(|it| pair(text(&it["name"]), text(&it["api_key"]))).collect()));
        }
        let (mut keys, mut seen) = (BTreeMap::new(), BTreeSet::new());
        for (number, line) in (1..).zip(file.lines().map(|it| it.trim().trim_end_matches([',', ';']))) {
            if line.is_empty()
                || line.starts_with('#')
                || (number == 1 && bare(line).to_lowercase().ends_with("key"))
            {
                continue;
            }
            let found = line.rsplit_once(['=', ',', ';', '\t', ':']).and_then(|(name, key)| pair(name, key));
            let (name, key) = found.ok_or_else(|| {
                format!("line {number}: expected a name followed by a key of 32 letters and digits")
            })?;
            if !seen.insert(key.clone()) || keys.insert(name, key).is_some() {
                return Err(format!("line {number}: duplicate name or key"));
            }
        }
        Ok(Self(keys))
    }
}

#[cfg(test)]
#[expect(clippy::unwrap_used, reason = "tests")]
mod tests {
    use super::*;

    #[test]
    fn keys_are_read_as_people_have_them() {
        let key = "01234567-89ab-cdef-0123-456789abcdef";
        let state = r#"{"resources": [{"instances": [{"attributes": {"name": "A: b", "api_key": "KEY"}}]}]}"#;
        for file in ["# ours\nA: b = KEY\n\n", "Name;Key\r\n\"a: B\";\"KEY\"\r\n;\r\n", state] {
            assert_eq!(
                Keys::parse(&file.replace("KEY", key)).unwrap().0["a: b"],
                key.replace('-', ""),
                "{file}"
            );
        }
        assert!(Keys::parse("a = 123").err().unwrap().contains("line 1"));
    }
}
