//! The incident lead, conference bridge and latest status update, which appear at the top of every incident page.

use askama::Template;
use pd_base::details::{cut_point, is_hidden, one_line};
use pd_base::time::Timestamp;
use pd_domain::incident::responder::ResponderReply;
use pd_domain::incident::{Incident, LogEntryKind};

use crate::view::View;
use crate::view::timeline_text::agent_name;

/// Maximum length of the displayed status update, in bytes. This much fits on a phone screen without scrolling. The
/// timeline has the full text.
const UPDATE_BYTES_MAX: usize = 220;

/// An incident's lead, bridge and latest update, rendered as entries of an HTML description list.
#[derive(Template)]
#[template(path = "briefing.html")]
pub struct Briefing {
    lead: Option<String>,
    bridge: Vec<BridgeAddress>,
    pub update: Option<Update>,
}

struct BridgeAddress {
    text: String,
    href: Option<String>,
}

pub struct Update {
    /// The update's text, shortened and on a single line.
    pub message: String,
    pub sender: String,
    pub time: String,
}

impl Briefing {
    pub fn new(view: &View<'_>, incident: &Incident, format_time: impl Fn(Timestamp) -> String) -> Self {
        let mut bridge = Vec::new();
        if let Some(stored) = &incident.conference_bridge {
            if let Some(url) = &stored.url {
                bridge.push(BridgeAddress { text: one_line(url), href: web_link(url) });
            }
            if let Some(number) = &stored.number {
                bridge.push(BridgeAddress { text: one_line(number), href: phone_link(number) });
            }
        }
        let update = incident.latest_update().and_then(|(_, entry)| {
            let LogEntryKind::StatusUpdated { message, .. } = &entry.what else { return None };
            Some(Update {
                message: shorten(&one_line(message), UPDATE_BYTES_MAX),
                sender: agent_name(view, incident, entry.agent),
                time: format_time(entry.at),
            })
        });
        let lead = incident.lead.map(|lead| {
            let is_pending = incident
                .responders
                .iter()
                .any(|responder| responder.user == lead && responder.reply == ResponderReply::Pending);
            format!("{}{}", view.name(lead), if is_pending { " (has not accepted yet)" } else { "" })
        });
        Self { lead, bridge, update }
    }
}

/// Truncates text at a word boundary. URLs are never cut, because a partial URL would link to the wrong place.
pub fn shorten(text: &str, bytes_max: usize) -> String {
    let end = cut_point(text, bytes_max);
    if end == text.len() { text.to_owned() } else { format!("{} …", &text[..end]) }
}

/// Returns the link target for a URL that a user or an alert source supplied. Only HTTP and HTTPS are allowed,
/// because other schemes could run code.
pub fn web_link(url: &str) -> Option<String> {
    let url = url.trim();
    let (scheme, rest) = url.split_once("://")?;
    let is_web = scheme.eq_ignore_ascii_case("https") || scheme.eq_ignore_ascii_case("http");
    let is_one_word = !rest.is_empty() && !rest.contains(|c: char| c.is_whitespace() || is_hidden(c));
    (is_web && is_one_word).then(|| url.to_owned())
}

fn phone_link(number: &str) -> Option<String> {
    let dialed: String = number.chars().filter(|c| !"-(). ".contains(*c)).collect();
    // A number that starts with `*` or `#` is a command to the phone, such as call forwarding.
    let starts_like_number =
        dialed.strip_prefix('+').unwrap_or(&dialed).starts_with(|c: char| c.is_ascii_digit());
    let is_dialable = dialed.chars().all(|c| c.is_ascii_digit() || "+,;#*".contains(c));
    (starts_like_number && is_dialable).then(|| format!("tel:{}", dialed.replace('#', "%23")))
}

#[cfg(test)]
mod tests {
    #![allow(clippy::unwrap_used, reason = "tests")]
    use super::*;

    #[test]
    fn only_web_urls_and_phone_numbers_become_links() {
        assert_eq!(web_link(" HTTPS://meet.example/a?b=c ").unwrap(), "HTTPS://meet.example/a?b=c");
        for url in
            ["javascript://%0aalert(1)", "data:text/html,x", "//meet.example", "https://", "https://a b"]
        {
            assert_eq!(web_link(url), None, "{url}");
        }
        assert_eq!(phone_link("+1 (415) 555-1212,,1234#").unwrap(), "tel:+14155551212,,1234%23");
        for number in ["ask Dana", "**21*5551212#", "555 ext. 4", ""] {
            assert_eq!(phone_link(number), None, "{number}");
        }
    }
}
