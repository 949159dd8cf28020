//! Writes HCL, Terraform's configuration language: blocks, values, and references between resources.

use std::collections::{BTreeMap, BTreeSet};
use std::fmt::Display;

#[derive(Default)]
pub(super) struct Writer {
    pub(super) text: String,
    depth: usize,
    /// Resource addresses such as `pagerduty_user.ann`, keyed by type and lowercase name.
    addresses: BTreeMap<(&'static str, String), String>,
    labels: BTreeSet<(&'static str, String)>,
}

impl Writer {
    pub(super) fn line(&mut self, line: &str) {
        self.text += &format!("{}{line}\n", "  ".repeat(self.depth));
    }

    pub(super) fn value(&mut self, name: &str, value: impl Display) {
        self.line(&format!("{name} = {value}"));
    }

    pub(super) fn text(&mut self, name: &str, text: &str) {
        self.value(name, quoted(text));
    }

    pub(super) fn block(&mut self, head: &str, body: impl FnOnce(&mut Self)) {
        self.line(&format!("{head} {{"));
        self.depth += 1;
        body(self);
        self.depth -= 1;
        self.line("}");
    }

    /// Writes a resource block and records its address, so that later references can find it by `kind` and `name`.
    pub(super) fn resource(&mut self, kind: &'static str, name: &str, body: impl FnOnce(&mut Self)) {
        let words: Vec<_> =
            name.split(|c: char| !c.is_ascii_alphanumeric()).filter(|word| !word.is_empty()).collect();
        let stem = words.join("_").to_lowercase();
        let stem = if stem.starts_with(char::is_alphabetic) { stem } else { format!("_{stem}") };
        let mut labels = (1..).map(|n| if n == 1 { stem.clone() } else { format!("{stem}_{n}") });
        let label = labels.find(|label| self.labels.insert((kind, label.clone()))).unwrap_or_default();
        self.addresses.insert((kind, name.to_lowercase()), format!("pagerduty_{kind}.{label}"));
        self.line("");
        self.block(&format!("resource \"pagerduty_{kind}\" \"{label}\""), body);
    }

    /// Returns the address of a resource, or `None` if it has not been written.
    pub(super) fn address(&self, kind: &'static str, name: &str) -> Option<String> {
        self.addresses.get(&(kind, name.to_lowercase())).cloned()
    }

    fn id(&self, kind: &'static str, name: &str) -> String {
        self.address(kind, name).map_or_else(|| "null".to_owned(), |address| format!("{address}.id"))
    }

    pub(super) fn reference(&mut self, field: &str, kind: &'static str, name: &str) {
        self.value(field, self.id(kind, name));
    }

    /// Returns an HCL list of the IDs of the named resources.
    pub(super) fn ids(&self, kind: &'static str, names: &[String]) -> String {
        let ids: Vec<_> = names.iter().map(|name| self.id(kind, name)).collect();
        format!("[{}]", ids.join(", "))
    }
}

/// Returns `text` as an HCL string literal, escaped so that user input is never evaluated as an expression.
pub(super) fn quoted(text: &str) -> String {
    let mut quoted = String::from('"');
    for (at, c) in text.char_indices() {
        match c {
            '"' | '\\' => quoted.extend(['\\', c]),
            '\n' => quoted += "\\n",
            '$' | '%' if text[at + 1..].starts_with('{') => quoted.extend([c, c]),
            // In a run of `$` or `%`, use a Unicode escape for all but the last character. Otherwise, the run could
            // be misparsed as the `$${` or `%%{` escape sequence.
            _ if c.is_control() || matches!(c, '$' | '%') && text[at + 1..].starts_with(c) => {
                quoted += &format!("\\u{:04x}", u32::from(c));
            }
            _ => quoted.push(c),
        }
    }
    quoted + "\""
}
