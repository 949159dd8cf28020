//! Integration keys. Opsgenie's API does not return them, so the user supplies them in a file.

use std::collections::{BTreeMap, BTreeSet};

use serde_json::Value;

use crate::json::{items, text};

/// Keys with their hyphens removed, indexed by lowercase integration name.
#[derive(Default)]
pub struct Keys(pub(super) BTreeMap<String, String>);

impl Keys {
    /// Parses a key file, which can be a list of `NAME = KEY` lines, a spreadsheet export of names and keys, or a
    /// Terraform state file.
    ///
    /// # Errors
    /// Returns an error with the number of the invalid line. The line's text is omitted because it may contain a
    /// key.
    pub fn parse(file: &str) -> Result<Self, String> {
        let unquote = |text: &str| text.trim().trim_matches('"').to_owned();
        let pair = |name: &str, key: &str| {
            let key = unquote(key).replace('-', "");
            (key.len() == 32 && key.chars().all(|c| c.is_ascii_alphanumeric()))
                .then(|| (unquote(name).to_lowercase(), key))
        };
        if let Ok(state @ Value::Object(_)) = serde_json::from_str(file) {
            let all = items(&state["resources"])
                .flat_map(|resource| items(&resource["instances"]))
                .map(|instance| &instance["attributes"]);
            return Ok(Self(
                all.filter_map(|attributes| pair(text(&attributes["name"]), text(&attributes["api_key"])))
                    .collect(),
            ));
        }
        let mut keys = BTreeMap::new();
        let mut seen = BTreeSet::new();
        for (number, line) in (1..).zip(file.lines().map(|line| line.trim().trim_end_matches([',', ';']))) {
            if line.is_empty()
                || line.starts_with('#')
                || (number == 1 && unquote(line).to_lowercase().ends_with("key"))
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
    fn api_keys_are_parsed_from_every_supported_file_format() {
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
