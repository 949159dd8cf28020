//! What messages look like in Slack, as Block Kit.
//!
//! What users and monitoring wrote is plain text or escaped, so that it formats, links and mentions nothing.

use pd_base::details::{Part, parts};
use pd_domain::incident::Status;
use pd_pipeline::notify::transport::{AboutIncident, Message};
use serde_json::{Value, json};
use url::{Host, Url};

use crate::buttons::buttons_for;
use crate::content::{Content, IncidentContent};
use crate::text::cut;

/// Slack accepts 50 blocks. Each incident has at most five; further ones are listed in one.
const INCIDENTS_MAX: usize = 8;
const HEADER_CHARS_MAX: usize = 150;
const SECTION_CHARS_MAX: usize = 3_000;
/// Leaves room for the signs around them.
const DETAILS_CHARS_MAX: usize = 2_800;
const LINK_CHARS_MAX: usize = 75;
const ALT_CHARS_MAX: usize = 200;

/// The text and the blocks of a message; without buttons where nobody receives their answers.
pub(super) fn message(message: &Message, has_buttons: bool) -> Value {
    let content = Content::of(message);
    if let Some(text) = &content.custom {
        let shown = message.about().iter().zip(&content.incidents).take(INCIDENTS_MAX);
        let buttons = shown
            .map(|(about, shown)| json!({"type": "actions", "elements": buttons(about, shown, has_buttons)}));
        let blocks: Vec<_> = std::iter::once(section(text)).chain(buttons).collect();
        return json!({"text": escape(&content.headline), "blocks": blocks});
    }
    let mut blocks: Vec<Value> = content.duplicate.into_iter().map(section).collect();
    if content.incidents.is_empty() {
        blocks.extend([section(&content.headline), section(&content.plain(SECTION_CHARS_MAX))]);
    }
    for (about, shown) in message.about().iter().zip(&content.incidents).take(INCIDENTS_MAX) {
        blocks.extend(incident(about, shown, has_buttons));
    }
    let rest: Vec<_> = content.incidents.iter().skip(INCIDENTS_MAX).collect();
    if !rest.is_empty() {
        let line = |it: &&IncidentContent| format!("#{} {}{}: {}", it.number, it.kind, it.title, it.service);
        blocks.push(section(&rest.iter().map(line).collect::<Vec<_>>().join("\n")));
    }
    let is_open = message.about().iter().any(|about| about.incident.status == Status::Triggered);
    if let Some(token) =
        message.token.as_ref().filter(|_| has_buttons && is_open && message.about().len() > 1)
    {
        let all = button("acknowledge", "Acknowledge all", token);
        blocks.push(json!({"type": "actions", "elements": [all]}));
    }
    json!({"text": escape(&content.headline), "blocks": blocks})
}

/// For when Slack refuses the blocks.
pub(super) fn short(message: &Message) -> Value {
    json!({"text": escape(&Content::of(message).short(SECTION_CHARS_MAX))})
}

fn incident(about: &AboutIncident, shown: &IncidentContent, has_buttons: bool) -> Vec<Value> {
    let sign = match &about.incident.status {
        Status::Triggered => shown.mark,
        Status::Acknowledged => "👀",
        Status::Resolved { .. } => "✅",
    };
    let title = format!("{sign} #{} {}{}", shown.number, shown.kind, shown.title);
    let severity = if shown.severity.is_empty() { String::new() } else { format!("{}, ", shown.severity) };
    let mut facts = vec![format!("{}: {severity}{} urgency, {}", shown.service, shown.urgency, shown.status)];
    facts.extend(Some(shown.place.clone()).filter(|place| !place.is_empty()));
    facts.push(format!("Since {}", shown.since));
    facts.extend(shown.why.clone());
    let mut facts = section(&facts.join("\n"));
    if let Some(image) = shown.images.iter().find(|image| is_public(&image.url)) {
        // Slack refuses a message if it cannot fetch an image, unless the image stands beside a text.
        let text = cut(&image.text, ALT_CHARS_MAX, "…");
        facts["accessory"] = json!({"type": "image", "image_url": image.url, "alt_text": text});
    }
    let formatted =
        |text: String| json!({"type": "section", "text": {"type": "mrkdwn", "text": text, "verbatim": true}});
    let header = json!({"type": "header", "text": plain(&cut(&title, HEADER_CHARS_MAX, "…"))});
    let mut blocks = vec![header, facts];
    let (details, links) = (details(shown), links(shown));
    blocks.extend((!details.is_empty()).then(|| formatted(format!("```\n{details}\n```"))));
    blocks.extend((!links.is_empty()).then(|| formatted(links)));
    blocks.push(json!({"type": "actions", "elements": buttons(about, shown, has_buttons)}));
    blocks
}

fn buttons(about: &AboutIncident, shown: &IncidentContent, has_buttons: bool) -> Vec<Value> {
    let mut buttons = Vec::new();
    // The page's address ends with the token of this incident.
    let token = about.answer_url.as_deref().and_then(|url| url.rsplit('/').next());
    if let Some(token) = token.filter(|_| has_buttons && about.incident.is_open()) {
        let is_new = about.incident.status == Status::Triggered;
        let choices = buttons_for(about.purpose).iter().filter(|it| is_new || it.choice != "acknowledge");
        buttons.extend(choices.map(|it| button(it.choice, it.label, token)));
    }
    if let Some(first) = buttons.first_mut() {
        first["style"] = json!("primary");
    }
    buttons.push(json!({"type": "button", "action_id": "open", "text": plain("Open"), "url": shown.url}));
    buttons
}

fn button(action: &str, text: &str, token: &str) -> Value {
    json!({"type": "button", "action_id": action, "text": plain(text), "value": token})
}

fn section(text: &str) -> Value {
    json!({"type": "section", "text": plain(&cut(text, SECTION_CHARS_MAX, "…"))})
}

fn plain(text: &str) -> Value {
    json!({"type": "plain_text", "text": text, "emoji": false})
}

/// The details without the links, which cannot be followed within a preformatted text.
fn details(shown: &IncidentContent) -> String {
    let is_link = |line: &&str| {
        let listed = |url: &str| shown.links.iter().chain(&shown.images).any(|link| link.url == url);
        matches!(parts(line).as_slice(), [.., Part::Link(url)] if line.ends_with(url) && listed(url))
    };
    let (mut text, mut left) = (String::new(), DETAILS_CHARS_MAX);
    for line in shown.details(DETAILS_CHARS_MAX).lines().filter(|line| !is_link(line)) {
        // Ends no preformatted text.
        let line = escape(line).replace("```", "``\u{200b}`");
        let length = line.chars().count() + 1;
        if length > left {
            text.push('…');
            break;
        }
        left -= length;
        text.push_str(&line);
        text.push('\n');
    }
    text.trim_matches('\n').to_owned()
}

fn links(shown: &IncidentContent) -> String {
    let (mut text, mut left) = (String::new(), SECTION_CHARS_MAX);
    for link in shown.links.iter().chain(&shown.images) {
        let name = escape(&cut(&link.text, LINK_CHARS_MAX, "…"));
        let link = format!("<{}|{name}>", escape(&link.url.replace('|', "%7C")));
        let length = link.chars().count() + 3;
        if length <= left {
            left -= length;
            text.push_str(if text.is_empty() { "" } else { " · " });
            text.push_str(&link);
        }
    }
    text
}

/// Whether a URL names a server of the internet. Whether it answers there is only known to Slack.
fn is_public(url: &str) -> bool {
    const INTERNAL: [&str; 8] = ["local", "localhost", "internal", "intranet", "lan", "home", "corp", "test"];
    let Ok(url) = Url::parse(url) else { return false };
    let Some(Host::Domain(host)) = url.host() else { return false };
    let last = host.trim_end_matches('.').rsplit_once('.').map(|(_, last)| last);
    url.scheme() == "https"
        && url.as_str().len() <= SECTION_CHARS_MAX
        && url.username().is_empty()
        && last.is_some_and(|last| !INTERNAL.contains(&last))
}

/// Replaces the three characters with which Slack's formatted texts begin links, mentions and escapes.
pub(super) fn escape(text: &str) -> String {
    text.replace('&', "&amp;").replace('<', "&lt;").replace('>', "&gt;")
}

#[cfg(test)]
mod tests;
