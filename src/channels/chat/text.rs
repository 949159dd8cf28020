//! Formatted text that is independent of any platform's markup. Each platform renders it so that no span can be read as
//! a mention, a link or formatting.

use std::fmt;

#[derive(Clone, PartialEq, Eq, Debug, Default)]
pub struct Text(pub Vec<Span>);

#[derive(Clone, PartialEq, Eq, Debug)]
pub enum Span {
    /// May contain line breaks.
    Plain(String),
    Bold(String),
    Code(String),
    Link {
        label: String,
        url: String,
    },
    /// A link to the channel with this ID.
    Conversation(String),
}

impl Text {
    pub fn plain(text: impl Into<String>) -> Self {
        Self(vec![Span::Plain(text.into())])
    }

    /// Converts one of `pd`'s own messages, in which backticks mark code.
    pub fn prose(message: &str) -> Self {
        let span = |(index, part): (usize, &str)| {
            if index % 2 == 1 { Span::Code(part.to_owned()) } else { Span::Plain(part.to_owned()) }
        };
        Self(message.split('`').enumerate().filter(|(_, part)| !part.is_empty()).map(span).collect())
    }

    #[must_use]
    pub fn then(mut self, span: Span) -> Self {
        self.0.push(span);
        self
    }

    #[must_use]
    pub fn and(self, text: impl Into<String>) -> Self {
        self.then(Span::Plain(text.into()))
    }

    pub fn add_line(&mut self, line: Self) {
        if !self.0.is_empty() {
            self.0.push(Span::Plain("\n".to_owned()));
        }
        self.0.extend(line.0);
    }
}

/// Writes the text without formatting or link targets.
impl fmt::Display for Text {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        self.0.iter().try_for_each(|span| match span {
            Span::Plain(text) | Span::Bold(text) | Span::Code(text) | Span::Link { label: text, .. } => {
                f.write_str(text)
            }
            Span::Conversation(id) => write!(f, "#{id}"),
        })
    }
}
