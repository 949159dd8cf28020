//! Attaches the validator's errors, which name paths in a configuration file, to the inputs of a form.

use pd_api::rest::error::Error;
use pd_base::details::capitalized;

use super::field::Control;
use super::input::{Row, join};
use crate::prose::Prose;

pub(super) struct Problem {
    /// The name of the input, or an empty string if the problem concerns the whole form.
    pub(super) input: String,
    pub(super) text: String,
}

impl Problem {
    pub(super) fn new(input: &str, text: impl Into<String>) -> Self {
        Self { input: input.to_owned(), text: text.into() }
    }

    pub(super) fn all_in(error: Error, form: &Row) -> Vec<Self> {
        let summary = error.text();
        let lines = error.into_errors();
        if lines.is_empty() {
            return vec![Self::new("", summary)];
        }
        lines.iter().map(|line| Self::from_message(line, form)).collect()
    }

    /// Parses a message such as `schedules["primary"].layers[0].turn: too short`.
    pub(super) fn from_message(message: &str, form: &Row) -> Self {
        let message = message.replace(" without `--team`", " without a team");
        let (path, text) = split_path(&message);
        // The form for an integration or a rule starts further down the path.
        let mut tails = (0..path.len()).map(|skipped| path[skipped..].join("."));
        match tails.find_map(|tail| locate(form, &tail)) {
            Some((input, _)) => Self::new(&input, text),
            None if text.starts_with("must ") => Self::new("", format!("`{}` {text}", path.join("."))),
            None => Self::new("", text),
        }
    }

    /// Returns the text with the labels that lead to its input, such as `Layer 1, Shift length: too short.`
    pub(super) fn describe(&self, form: &Row) -> Prose {
        match locate(form, &self.input) {
            Some((_, label)) => Prose::new(format!("{label}: {}", self.text)),
            None => Prose::new(&self.text),
        }
    }
}

/// Splits a message into the segments of its path, without the object's name, and its text.
fn split_path(message: &str) -> (Vec<&str>, &str) {
    let is_path =
        |text: &str| text.chars().all(|c| c.is_ascii_lowercase() || c.is_ascii_digit() || "._[]".contains(c));
    let named = message
        .split_once("[\"")
        .filter(|(kind, _)| is_path(kind))
        .and_then(|(_, rest)| rest.split_once("\"]"));
    let mut text = named.map_or(message, |(_, rest)| rest);
    let mut path = Vec::new();
    // A path is followed by a colon, or is the subject of the sentence.
    while let Some((word, rest)) = text.split_once(' ')
        && let prefix = word.trim_end_matches(':')
        && is_path(prefix)
        && (word.ends_with(':') || word.contains('[') || rest.starts_with("must "))
    {
        path.extend(prefix.split(['.', '[', ']']).filter(|segment| !segment.is_empty()));
        text = rest;
    }
    // Some errors use the REST API's names.
    let in_file = |segment| match segment {
        "condition" => "when",
        "escalation_rules" => "levels",
        "escalation_delay_in_minutes" => "delay",
        other => other,
    };
    (path.into_iter().map(in_file).collect(), text)
}

/// Returns the name and label of the innermost input on this path.
fn locate(row: &Row, path: &str) -> Option<(String, String)> {
    row.inputs.iter().find_map(|input| {
        let field = input.field;
        let rest = path
            .strip_prefix(field.key)
            .filter(|rest| rest.is_empty() || rest.starts_with('.'))?
            .trim_start_matches('.');
        let (index, rest) = rest.split_once('.').unwrap_or((rest, ""));
        if let Control::List { noun, .. } = field.control
            && let Ok(index) = index.parse::<usize>()
            && let Some(item) = input.rows.get(index)
        {
            let item_label = format!("{} {}", capitalized(noun), index + 1);
            return Some(match locate(item, rest) {
                Some((name, _)) if field.is_name_list() => (join(&join(field.key, index), name), item_label),
                Some((name, label)) => {
                    (join(&join(field.key, index), name), format!("{item_label}, {label}"))
                }
                None => (field.key.to_owned(), item_label),
            });
        }
        Some((field.key.to_owned(), field.label.to_owned()))
    })
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn message_is_split_into_path_and_text() {
        for (message, path, text) in [
            (r#"schedules["a: b"].layers[0].turn: too short"#, "layers.0.turn", "too short"),
            (
                r#"services["shop"]: event_rules[2].condition: line 1: bad"#,
                "event_rules.2.when",
                "line 1: bad",
            ),
            ("layers[0].turn must be longer", "layers.0.turn", "must be longer"),
            ("you cannot change it: ask ann", "", "you cannot change it: ask ann"),
        ] {
            let (segments, rest) = split_path(message);
            assert_eq!((segments.join(".").as_str(), rest), (path, text));
        }
    }
}
