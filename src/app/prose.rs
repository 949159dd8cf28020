//! Turns the API's error messages and notes into sentences for a screen.

use askama::Template;
use pd_base::details::capitalized;

/// A sentence in which text between backticks is shown as code.
#[derive(Clone, Template)]
#[template(
    ext = "html",
    source = "{% for part in self.0.split('`') %}{% if loop.index % 2 == 0 %}<code>{{ part }}</code>{% else %}{{ part }}{% endif %}{% endfor %}"
)]
pub(crate) struct Prose(pub(crate) String);

impl Prose {
    pub(crate) fn new(text: impl AsRef<str>) -> Self {
        let text = text.as_ref();
        let period = if text.ends_with(['.', '?']) { "" } else { "." };
        let starts_with_address = text.split(' ').next().is_some_and(|word| word.contains('@'));
        Self(if starts_with_address { text.to_owned() } else { capitalized(text) } + period)
    }

    /// For the warnings of a plan, whose commands all have an equivalent in the app.
    pub(crate) fn of_warning(text: impl AsRef<str>) -> Self {
        Self::new(without_command(text.as_ref()))
    }

    pub(crate) fn of_error(text: &str) -> Self {
        Self::new(without_field(text))
    }
}

/// Omits a leading REST field path, such as `contact_method.address: `, which means nothing to someone filling in a form.
pub(crate) fn without_field(error: &str) -> &str {
    let is_path = |prefix: &str| {
        prefix.contains(['.', '_']) && prefix.chars().all(|c| c.is_ascii_lowercase() || "._".contains(c))
    };
    error.split_once(": ").filter(|(prefix, _)| is_path(prefix)).map_or(error, |(_, message)| message)
}

/// Omits the closing advice to run a command, for a screen where the same can be done without a terminal.
pub(crate) fn without_command(text: &str) -> String {
    const LEAD_INS: [&str; 6] = [
        ", then run `pd ",
        "; then run `pd ",
        "; run `pd ",
        ": run `pd ",
        "; `pd heartbeat show ",
        "; use `pd cover ask`",
    ];
    let end = LEAD_INS.iter().filter_map(|lead_in| text.rfind(lead_in)).max().unwrap_or(text.len());
    text[..end].replace(" with `pd user last-resort USER`", "")
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_the_command_is_omitted() {
        for (text, expected) in [
            ("ann has not signed in; run `pd user invite` to resend it", "ann has not signed in"),
            ("ann replied STOP; text START, then run `pd user test ann`", "ann replied STOP; text START"),
            ("ann is on call for 9 days; use `pd cover ask` to request cover", "ann is on call for 9 days"),
            (
                "choose someone else with `pd user last-resort USER`, and more",
                "choose someone else, and more",
            ),
            ("schedule ops: has gaps; add layers", "schedule ops: has gaps; add layers"),
        ] {
            assert_eq!(without_command(text), expected);
        }
    }

    #[test]
    fn only_a_field_path_is_omitted() {
        assert_eq!(without_field("responder_request_targets: nobody is on call"), "nobody is on call");
        assert_eq!(without_field("shop: nobody is on call"), "shop: nobody is on call");
    }
}
