//! Joins the lines of `format=flowed` text (RFC 3676), in which a line that ends with a space continues on the next.

use mail_parser::MessagePart;

const SIGNATURE_SEPARATOR: &str = "-- ";

#[derive(Clone, Copy)]
pub(super) struct Flowed {
    /// Whether the sender added the space at each wrap (`delsp=yes`).
    deletes_space: bool,
}

impl Flowed {
    /// Returns `None` unless the part declares flowed text.
    pub(super) fn of(part: MessagePart<'_>) -> Option<Self> {
        let content_type = part.content_type()?;
        let has = |name, value: &str| {
            content_type.attribute(name).is_some_and(|found| found.eq_ignore_ascii_case(value))
        };
        has("format", "flowed").then(|| Self { deletes_space: has("delsp", "yes") })
    }

    pub(super) fn join_lines(self, text: &str) -> String {
        let mut lines: Vec<String> = Vec::new();
        let mut wrapped_at_depth = None;
        for line in text.lines() {
            let unquoted = line.trim_start_matches('>');
            let quote_depth = line.len() - unquoted.len();
            // A leading space only sets the content off from the quote marks.
            let content = unquoted.strip_prefix(' ').unwrap_or(unquoted);
            match lines.last_mut() {
                Some(previous) if wrapped_at_depth == Some(quote_depth) => {
                    if self.deletes_space {
                        previous.pop();
                    }
                    previous.push_str(content);
                }
                _ => lines.push(line.to_owned()),
            }
            wrapped_at_depth =
                (content.ends_with(' ') && content != SIGNATURE_SEPARATOR).then_some(quote_depth);
        }
        lines.join("\n")
    }
}
