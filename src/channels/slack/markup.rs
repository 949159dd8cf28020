//! Converts between Slack's markup and text that is independent of it.

use pd_base::details::{cut_point, one_line};
use serde_json::{Value, json};

use super::blocks::escape;
use crate::chat::{PlainText, Span, Text};
use crate::text::{cut, lines};

/// Maximum size of a text's elements as JSON. It leaves room for buttons within Slack's limit on a message.
const ELEMENTS_BYTES_MAX: usize = 10_000;
const SPAN_CHARS_MAX: usize = 2_000;
/// Maximum length of the text that notifications show.
const PREVIEW_CHARS_MAX: usize = 600;
const TOPIC_CHARS_MAX: usize = 250;
/// The least room in a topic that is worth using.
const TOPIC_ROOM_MIN: usize = 30;
const TOPIC_SEPARATOR: &str = " | ";

/// Returns the `text` and `blocks` of a message. Slack does not parse the text in a rich text block.
pub(super) fn message(text: &Text) -> Value {
    let mut elements = Vec::new();
    let mut bytes = 0;
    for element in text.0.iter().filter_map(element) {
        bytes += element.to_string().len();
        if bytes > ELEMENTS_BYTES_MAX {
            elements.push(json!({"type": "text", "text": "… (too long to show in full)"}));
            break;
        }
        elements.push(element);
    }
    let block =
        json!({"type": "rich_text", "elements": [{"type": "rich_text_section", "elements": elements}]});
    let preview = escape(&cut(&text.to_string(), PREVIEW_CHARS_MAX, "…"));
    json!({"text": preview, "mrkdwn": false, "blocks": [block]})
}

/// Returns `None` for an empty span, which Slack would reject.
fn element(span: &Span) -> Option<Value> {
    let visible = |text: &str| Some(cut(&lines(text), SPAN_CHARS_MAX, "…")).filter(|text| !text.is_empty());
    Some(match span {
        Span::Plain(text) => json!({"type": "text", "text": visible(text)?}),
        Span::Bold(text) => json!({"type": "text", "text": visible(text)?, "style": {"bold": true}}),
        Span::Code(text) => json!({"type": "text", "text": visible(text)?, "style": {"code": true}}),
        Span::Link { label, url } => json!({"type": "link", "text": visible(label)?, "url": url}),
        Span::Conversation(id) => json!({"type": "channel", "channel_id": id}),
    })
}

/// Converts a command or a message back into what its author typed.
pub(super) fn to_plain(markup: &str) -> PlainText {
    let unescape = |text: &str| text.replace("&lt;", "<").replace("&gt;", ">").replace("&amp;", "&");
    let mut plain = PlainText::default();
    let mut rest = markup;
    while let Some((before, after)) = rest.split_once('<')
        && let Some((entity, after)) = after.split_once('>')
    {
        plain.text += &unescape(before);
        let (target, label) = entity.split_once('|').unwrap_or((entity, ""));
        let (target, label) = (unescape(target), unescape(label));
        let label_or = |fallback: &str| if label.is_empty() { fallback.to_owned() } else { label.clone() };
        if let Some(member) = target.strip_prefix('@') {
            let mention = format!("@{}", label_or(member).replace(char::is_whitespace, "_"));
            plain.text += &mention;
            plain.mentions.insert(mention, member.to_owned());
        } else if let Some(channel) = target.strip_prefix('#') {
            plain.text += &format!("#{}", label_or(channel));
        } else if let Some(special) = target.strip_prefix('!') {
            plain.text += &label_or(&format!("@{special}"));
        } else if label.is_empty() || target.ends_with(&label) {
            // Slack itself turned an address or a host name into this link.
            plain.text += &label_or(&target);
        } else {
            plain.text += &format!("{label} ({target})");
        }
        rest = after;
    }
    plain.text += &unescape(rest);
    plain
}

/// Returns the topic with `label` and `text` in place of the part that starts with `label`, or else at the front.
/// Returns `None` if the other parts leave no room.
pub(super) fn merge_topic(topic: &str, label: &str, text: &str) -> Option<String> {
    let mut parts: Vec<&str> = topic.split(TOPIC_SEPARATOR).filter(|part| !part.trim().is_empty()).collect();
    let position = parts.iter().position(|part| part.starts_with(label));
    if let Some(position) = position {
        parts.remove(position);
    }
    if text.is_empty() {
        return Some(parts.join(TOPIC_SEPARATOR));
    }
    let used: usize = parts.iter().map(|part| part.chars().count() + TOPIC_SEPARATOR.len()).sum();
    let room = TOPIC_CHARS_MAX.checked_sub(used).filter(|room| *room >= TOPIC_ROOM_MIN)?;
    let own = topic_part(&format!("{label}{text}"), room);
    parts.insert(position.unwrap_or(0), &own);
    Some(parts.join(TOPIC_SEPARATOR))
}

/// Escapes and shortens text for a topic. A URL is left out rather than cut.
fn topic_part(text: &str, chars_max: usize) -> String {
    let text = one_line(text).replace(TOPIC_SEPARATOR, " / ");
    // Slack's reference says that a topic is not linkified. The invisible space makes sure of it for `@channel`.
    let render = |text: &str| escape(text.trim_end_matches([' ', '|'])).replace(" @", " @\u{200b}");
    let whole = render(&text);
    if whole.chars().count() <= chars_max {
        return whole;
    }
    let lengths = (0..text.len().min(4 * chars_max)).rev();
    let mut shortened = lengths.map(|bytes| render(&text[..cut_point(&text, bytes)]) + "…");
    shortened.find(|part| part.chars().count() <= chars_max).unwrap_or_default()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn markup_is_converted_to_what_was_typed() {
        for (markup, typed) in [
            ("a &lt;b&gt; &amp;amp; c", "a <b> &amp; c"),
            ("page <@U1|tom> hi", "page @tom hi"),
            ("page <@U1> hi", "page @U1 hi"),
            ("--user <mailto:a@example.org|a@example.org>", "--user a@example.org"),
            ("<http://db1.example.org|db1.example.org> is down", "db1.example.org is down"),
            ("<https://example.org/?a=1&amp;b=2>", "https://example.org/?a=1&b=2"),
            ("see <https://example.org/x|the graph>", "see the graph (https://example.org/x)"),
            ("<!here> <!subteam^S1|@ops> <#C1|db>", "@here @ops #db"),
            ("1 < 2", "1 < 2"),
        ] {
            assert_eq!(to_plain(markup).text, typed);
        }
        assert_eq!(to_plain("<@U1|tom>").mentions["@tom"], "U1");
    }

    #[test]
    fn topic_keeps_what_people_wrote() {
        let long = "x".repeat(230);
        for (topic, names, expected) in [
            ("", "Ann", Some("On call: Ann")),
            (
                "Runbook: <https://a.example|wiki>",
                "Ann",
                Some("On call: Ann | Runbook: <https://a.example|wiki>"),
            ),
            ("Shop | On call: Bob | Be kind", "Ann", Some("Shop | On call: Ann | Be kind")),
            ("On call: Bob", "A | <!here> @channel", Some("On call: A / &lt;!here&gt; @\u{200b}channel")),
            (&long, "Ann", None),
        ] {
            assert_eq!(merge_topic(topic, "On call: ", names).as_deref(), expected);
        }
    }

    #[test]
    fn long_topic_is_shortened_without_cutting_a_link() {
        let text = format!("Lead: Ann · Bridge: https://meet.example.org/{}", "a".repeat(300));
        assert_eq!(merge_topic("Mine", "#7 ", &text).as_deref(), Some("#7 Lead: Ann · Bridge:… | Mine"));
        let escaped = merge_topic("", "#7 ", &"é & ".repeat(200)).unwrap_or_default();
        assert!((240..=TOPIC_CHARS_MAX).contains(&escaped.chars().count()), "{escaped}");
    }
}
