//! Renders messages as Slack Block Kit.
//!
//! Text from users and monitoring systems is sent as plain text or escaped, so that it cannot add formatting, links
//! or mentions.

use pd_base::details::{Part, parts};
use pd_domain::incident::Status;
use pd_domain::notification::purpose::Purpose;
use pd_domain::notification::recipient::Recipient;
use pd_pipeline::notify::transport::{AboutIncident, Message};
use serde_json::{Value, json};
use url::{Host, Url};

use crate::buttons::buttons_for;
use crate::chat::{Button, ButtonTarget};
use crate::content::{Content, IncidentContent, more};
use crate::text::{cut, cut_bytes};

/// Maximum number of incidents shown in full. Slack accepts 50 blocks per message. Each incident shown in full
/// needs at most five blocks, and the remaining incidents share one block.
const INCIDENTS_MAX: usize = 8;
const HEADER_CHARS_MAX: usize = 150;
const SECTION_CHARS_MAX: usize = 3_000;
/// Maximum size of all blocks as JSON. Slack rejects messages of about 13,200 characters or more, including the
/// block structure, but does not document exactly how it measures the size.
const BLOCKS_BYTES_MAX: usize = 12_000;
/// The byte budgets that are tried in order until the blocks fit. A budget applies separately to an incident's
/// details, links and reason. The largest budget leaves room in a section for the surrounding markup.
const BUDGETS: [usize; 8] = [2_800, 2_000, 1_400, 1_000, 700, 500, 300, BUDGET_MIN];
const BUDGET_MIN: usize = 150;
/// Maximum size of the text from a custom template.
const CUSTOM_BYTES_MAX: usize = 6_000;
/// Maximum size of the list of remaining incidents.
const LIST_BYTES_MAX: usize = 1_200;
/// Maximum size of the service name, the location, and each line in the list of remaining incidents.
const FACT_BYTES_MAX: usize = 200;
/// Maximum size of a message's `text` field. Slack rejects updates with a longer `text`.
const TEXT_BYTES_MAX: usize = 4_000;
const LINK_CHARS_MAX: usize = 75;
const ALT_CHARS_MAX: usize = 200;

/// The buttons that `pd` can handle.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub(super) enum Buttons {
    /// Slack has no way to deliver a press.
    None,
    /// Only those in direct messages, because the app may not find out who pressed one in a channel.
    Personal,
    All,
}

/// Returns the text and blocks of a message.
/// Details are truncated before incidents are dropped, so that as many incidents as possible have buttons.
pub(super) fn message(message: &Message, available: Buttons) -> Value {
    let has_buttons = match message.to.recipient {
        Recipient::TeamChannel(_) => available == Buttons::All,
        Recipient::User(_) | Recipient::Subscription(_) => available != Buttons::None,
    };
    let content = Content::of(message);
    let render = |count, budget| json!(blocks(message, &content, has_buttons, count, budget));
    let fits = |blocks: &Value| blocks.to_string().len() <= BLOCKS_BYTES_MAX;
    let mut counts = (1..=content.incidents.len().min(INCIDENTS_MAX)).rev();
    let count = counts.find(|count| fits(&render(*count, BUDGET_MIN))).unwrap_or(1);
    let blocks = BUDGETS.into_iter().map(|budget| render(count, budget)).find(fits);
    json!({"text": escape(&content.headline), "blocks": blocks.unwrap_or_else(|| render(count, BUDGET_MIN))})
}

/// Returns a plain-text fallback for when Slack rejects the blocks. The fallback has an empty `blocks` list, which
/// removes the old blocks when a message is updated.
pub(super) fn short(message: &Message) -> Value {
    let content = Content::of(message);
    let whole = Some(escape(&content.short(SECTION_CHARS_MAX))).filter(|text| text.len() <= TEXT_BYTES_MAX);
    // After escaping, no character takes more bytes than `&amp;`, so this length always fits.
    let text = whole.unwrap_or_else(|| escape(&content.short(TEXT_BYTES_MAX / "&amp;".len())));
    json!({"text": text, "blocks": []})
}

/// Builds the blocks. The first `count` incidents are shown in full.
fn blocks(
    message: &Message,
    content: &Content,
    has_buttons: bool,
    count: usize,
    budget: usize,
) -> Vec<Value> {
    let token = message.token.as_ref().filter(|_| has_buttons);
    let shown = message.about().iter().zip(&content.incidents).take(count);
    let mut blocks = Vec::new();
    if let Some(text) = &content.custom {
        blocks.push(section(&cut_bytes(text, CUSTOM_BYTES_MAX)));
        blocks.extend(shown.map(|(about, shown)| actions(&buttons(about, shown, has_buttons))));
    } else if content.incidents.is_empty() {
        blocks.extend([section(&content.headline), section(&content.plain(SECTION_CHARS_MAX))]);
        let confirm = token.zip(crate::buttons::buttons(message).first());
        blocks.extend(confirm.map(|(token, confirm_button)| {
            actions(&[button(confirm_button.choice, confirm_button.label, token)])
        }));
    } else {
        blocks.extend(content.duplicate.map(section));
        blocks.extend(shown.flat_map(|(about, shown)| incident(about, shown, has_buttons, budget)));
        blocks.extend(list(content.incidents.get(count..).unwrap_or_default()));
    }
    let is_open = message.about().iter().any(|about| about.incident.status == Status::Triggered);
    if let Some(token) = token.filter(|_| is_open && message.about().len() > 1) {
        let is_p1 =
            |about: &&AboutIncident| about.priority == Some(1) && about.incident.status == Status::Triggered;
        let numbers: Vec<_> =
            message.about().iter().filter(is_p1).map(|about| about.incident.number.get()).collect();
        let label = format!("Acknowledge all{}", pd_base::triage::including_p1(&numbers));
        blocks.push(actions(&[button("acknowledge", &label, token)]));
    }
    blocks
}

fn list(incidents: &[IncidentContent]) -> Option<Value> {
    let line = |incident: &IncidentContent| {
        cut_bytes(
            &format!("#{} {}{}: {}", incident.number, incident.kind, incident.title, incident.service),
            FACT_BYTES_MAX,
        )
    };
    let mut used = 0;
    let fits = |line: &String| {
        used += line.len() + 1;
        used <= LIST_BYTES_MAX
    };
    let mut lines: Vec<_> = incidents.iter().map(line).take_while(fits).collect();
    if lines.len() < incidents.len() {
        lines.push(more(incidents.len() - lines.len()));
    }
    (!lines.is_empty()).then(|| section(&lines.join("\n")))
}

fn incident(about: &AboutIncident, shown: &IncidentContent, has_buttons: bool, budget: usize) -> Vec<Value> {
    let icon = match &about.incident.status {
        Status::Triggered | Status::Resolved { .. } => shown.mark,
        Status::Acknowledged => "👀",
    };
    let title = format!("{icon} #{} {}{}", shown.number, shown.kind, shown.title);
    let severity = if shown.severity.is_empty() { String::new() } else { format!("{}, ", shown.severity) };
    let service = cut_bytes(&shown.service, FACT_BYTES_MAX);
    let mut facts = vec![format!("{service}: {severity}{} urgency, {}", shown.urgency, shown.status)];
    facts.extend(Some(cut_bytes(&shown.location, FACT_BYTES_MAX)).filter(|place| !place.is_empty()));
    facts.push(format!("Since {}", shown.since));
    facts.extend(shown.why.as_deref().map(|why| cut_bytes(why, budget)));
    facts.extend(shown.briefing_lines().map(|line| cut_bytes(&line, budget)));
    let mut facts = section(&facts.join("\n"));
    if let Some(image) = shown.images.iter().find(|image| image.url.len() <= budget && is_public(&image.url))
    {
        // Attach the image as an accessory. Anywhere else, an image that Slack cannot fetch would make it reject
        // the whole message.
        let text = cut(&image.text, ALT_CHARS_MAX, "…");
        facts["accessory"] = json!({"type": "image", "image_url": image.url, "alt_text": text});
    }
    let formatted =
        |text: String| json!({"type": "section", "text": {"type": "mrkdwn", "text": text, "verbatim": true}});
    let header = json!({"type": "header", "text": plain(&cut(&title, HEADER_CHARS_MAX, "…"))});
    let mut blocks = vec![header, facts];
    let details = details(shown, budget);
    let links = links(shown, budget);
    if !details.is_empty() {
        blocks.push(formatted(format!("```\n{details}\n```")));
    }
    if !links.is_empty() {
        blocks.push(formatted(links));
    }
    blocks.push(actions(&buttons(about, shown, has_buttons)));
    blocks
}

fn buttons(about: &AboutIncident, shown: &IncidentContent, has_buttons: bool) -> Vec<Value> {
    let mut buttons = Vec::new();
    // The reply URL ends with this incident's token.
    let token = about.reply_url.as_deref().and_then(|url| url.rsplit('/').next());
    if let Some(token) = token.filter(|_| has_buttons && about.incident.is_open()) {
        let is_new = about.incident.status == Status::Triggered;
        let choices =
            buttons_for(about.purpose).iter().filter(|option| is_new || option.choice != "acknowledge");
        buttons.extend(choices.map(|option| button(option.choice, option.label, token)));
    }
    if has_buttons && about.purpose == Purpose::Post {
        let target = ButtonTarget { incident: about.id.clone(), level: about.incident.escalation.level };
        buttons.extend(shared_buttons(Button::offered_for(&about.incident), &target));
    }
    if let Some(first) = buttons.first_mut() {
        first["style"] = json!("primary");
    }
    buttons.push(json!({"type": "button", "action_id": "open", "text": plain("Open"), "url": shown.url}));
    buttons
}

/// Returns buttons that act as whoever presses them.
pub(super) fn shared_buttons(buttons: &[Button], target: &ButtonTarget) -> Vec<Value> {
    let value = format!("{} {}", target.incident, target.level);
    buttons.iter().map(|shared| button(&button_id(*shared), shared.label(), &value)).collect()
}

pub(super) fn button_id(button: Button) -> String {
    format!("incident_{}", <&str>::from(button))
}

pub(super) fn read_button_value(value: &str) -> Option<ButtonTarget> {
    let (incident, level) = value.split_once(' ')?;
    Some(ButtonTarget { incident: incident.to_owned(), level: level.parse().ok()? })
}

/// Returns a reply for an incident's thread. The thread's first message has the details and the buttons.
pub(super) fn thread_reply(message: &Message) -> Value {
    let content = Content::of(message);
    let mut blocks = Vec::new();
    let mut entries: Vec<_> = message.about().iter().zip(&content.incidents).collect();
    // The resolution goes last.
    entries.sort_by_key(|(about, _)| !super::threads::is_status_update(about));
    for (_, incident) in entries.into_iter().take(INCIDENTS_MAX) {
        let heading = format!("#{} {}{}", incident.number, incident.kind, incident.title);
        let text = content.custom.as_deref().or(incident.why.as_deref()).unwrap_or_default();
        blocks.push(section(format!("{}\n{text}", cut(&heading, HEADER_CHARS_MAX, "…")).trim_end()));
    }
    json!({"text": escape(&content.headline), "blocks": blocks})
}

pub(super) fn actions(buttons: &[Value]) -> Value {
    json!({"type": "actions", "elements": buttons})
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

/// Returns the details without their links, which are not clickable in a code block.
fn details(shown: &IncidentContent, budget: usize) -> String {
    let is_link = |line: &&str| {
        let listed = |url: &str| shown.links.iter().chain(&shown.images).any(|link| link.url == url);
        matches!(parts(line).as_slice(), [.., Part::Link(url)] if line.ends_with(url) && listed(url))
    };
    let details = shown.details(budget);
    let details = details.lines().filter(|line| !is_link(line)).collect::<Vec<_>>().join("\n");
    // Escaping makes the text longer, so keep truncating until the escaped text fits.
    let mut kept = details.len();
    loop {
        let text = escape_formatted(cut_bytes(&details, kept).trim_matches('\n'));
        if text.len() <= budget {
            return text;
        }
        kept = kept * budget / text.len();
    }
}

fn links(shown: &IncidentContent, budget: usize) -> String {
    let mut links = Vec::new();
    let mut remaining = budget;
    for link in shown.links.iter().chain(&shown.images) {
        let name = escape_formatted(&cut(&link.text, LINK_CHARS_MAX, "…"));
        let link = format!("<{}|{name}>", escape(&link.url.replace('|', "%7C").replace('`', "%60")));
        if let Some(rest) = remaining.checked_sub(link.len() + " · ".len()) {
            remaining = rest;
            links.push(link);
        }
    }
    let missing = shown.links.len() + shown.images.len() - links.len();
    if missing > 0 {
        links.push(format!("Links not shown: {missing}"));
    }
    links.join(" · ")
}

/// Like [`escape`], but also breaks up runs of three backticks, which would open or close a code block.
fn escape_formatted(text: &str) -> String {
    let mut escaped = String::new();
    for c in escape(text).chars() {
        if c == '`' && escaped.ends_with("``") {
            escaped.push('\u{200b}');
        }
        escaped.push(c);
    }
    escaped
}

/// Whether a URL appears to be on the public internet. This is a heuristic, because only Slack knows whether it can
/// reach the URL.
fn is_public(url: &str) -> bool {
    const INTERNAL: [&str; 8] = ["local", "localhost", "internal", "intranet", "lan", "home", "corp", "test"];
    let Ok(url) = Url::parse(url) else { return false };
    let Some(Host::Domain(host)) = url.host() else { return false };
    let last = host.trim_end_matches('.').rsplit_once('.').map(|(_, last)| last);
    url.scheme() == "https" && url.username().is_empty() && last.is_some_and(|last| !INTERNAL.contains(&last))
}

/// Escapes the three characters that delimit links, mentions and entities in Slack's formatted text.
pub(super) fn escape(text: &str) -> String {
    text.replace('&', "&amp;").replace('<', "&lt;").replace('>', "&gt;")
}

#[cfg(test)]
mod tests;
