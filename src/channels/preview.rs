//! Previews of the messages that each channel would send. They are rendered by the same code as real messages, but
//! no provider is contacted.

use pd_pipeline::notify::transport::Message;
use serde_json::Value;

use crate::content::Content;

/// A message as a channel would send it.
#[derive(Clone, PartialEq, Eq, Debug, Default)]
pub struct Preview {
    /// The subject or the title, if the channel has one.
    pub subject: Option<String>,
    /// The text that the recipient sees or hears.
    pub text: String,
    /// The HTML of an email, or the JSON sent to a provider.
    pub body: Option<String>,
}

impl Preview {
    pub(crate) fn text(text: String) -> Self {
        Self { text, ..Self::default() }
    }

    /// Creates a preview whose subject is the message's headline.
    pub(crate) fn titled(message: &Message, text: impl FnOnce(&Content) -> String) -> Self {
        let content = Content::of(message);
        Self { text: text(&content), subject: Some(content.headline), body: None }
    }

    pub(crate) fn json(text: String, body: &Value) -> Self {
        Self { text, body: serde_json::to_string_pretty(body).ok(), subject: None }
    }

    /// Creates a preview of a structured message, with its buttons shown in brackets.
    pub(crate) fn structured(body: &Value) -> Self {
        let mut lines = Vec::new();
        collect(body, &mut lines);
        Self::json(lines.join("\n"), body)
    }
}

/// Collects the text of Slack blocks and Adaptive Cards in display order.
fn collect(value: &Value, lines: &mut Vec<String>) {
    const INNER: [&str; 8] =
        ["blocks", "attachments", "content", "text", "body", "items", "elements", "actions"];
    match value {
        Value::Array(list) => list.iter().for_each(|item| collect(item, lines)),
        Value::Object(part) => match (part.get("type").and_then(Value::as_str), &value["text"]) {
            (Some("plain_text" | "mrkdwn"), Value::String(text)) => lines.push(text.clone()),
            (Some("RichTextBlock"), _) => {
                let runs = value["inlines"].as_array().into_iter().flatten();
                lines.push(runs.filter_map(|run| run["text"].as_str()).collect());
            }
            (Some("button"), button) => lines.extend(button["text"].as_str().map(|text| format!("[{text}]"))),
            (Some("Action.OpenUrl"), _) => {
                lines.extend(value["title"].as_str().map(|text| format!("[{text}]")));
            }
            _ => INNER.iter().filter_map(|name| part.get(*name)).for_each(|inner| collect(inner, lines)),
        },
        _ => {}
    }
}
