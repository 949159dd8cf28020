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

    /// Omits a leading REST field path, such as `contact_method.address: `, which means nothing to someone filling in a
    /// form.
    pub(crate) fn of_error(text: &str) -> Self {
        let is_path = |prefix: &str| {
            prefix.contains('.') && prefix.chars().all(|c| c.is_ascii_lowercase() || "._".contains(c))
        };
        Self::new(
            text.split_once(": ").filter(|(prefix, _)| is_path(prefix)).map_or(text, |(_, message)| message),
        )
    }
}
