//! The Microsoft Teams channel. It posts Adaptive Cards to the URL of a workflow, which forwards them to a Teams
//! chat or channel.
//!
//! A workflow accepts a card before posting it, and does not deduplicate. All text goes into `TextRun` elements,
//! which are not parsed as markup, so text from users and monitoring systems needs no escaping.

use std::sync::Arc;
use std::time::Duration;

use futures_util::future::BoxFuture;
use pd_base::address::{self, AddressError};
use pd_base::details::{Part, parts};
use pd_domain::incident::Status;
use pd_domain::user::Urgency;
use pd_domain::user::channel::Channel;
use pd_pipeline::notify::transport::{AboutIncident, Message, Outcome, Transport};
use reqwest::StatusCode;
use serde_json::{Value, json};
use url::Url;

use super::content::{Content, IncidentContent, more};
use super::driver::{Addresses, Configured, Connection, Deps, Driver, Setup};
use super::preview::Preview;
use super::receivers::{Receivers, Settings};
use super::shared_room;
use super::text::{cut, cut_bytes};

/// Maximum card size, as measured by [`size`]. Teams allows 28 KiB, but its count is higher than the number of
/// bytes sent. The margin is generous because Teams rejects an oversized card only after the workflow has accepted
/// it.
const CARD_BYTES_MAX: usize = 20_000;
/// Size limits for a card's details, tried in order until the card fits.
const DETAILS_BYTES: [usize; 6] = [8_000, 4_000, 2_000, 1_000, 500, DETAILS_BYTES_MIN];
const DETAILS_BYTES_MIN: usize = 250;
/// Maximum number of incidents on a card, because Teams shows at most six buttons.
const INCIDENTS_MAX: usize = 6;
const TITLE_CHARS_MAX: usize = 150;
const FACT_BYTES_MAX: usize = 1_000;
/// The suffix that marks a workflow URL as posting to a chat or channel that other people can read. The rest of the
/// URL does not reveal who can read the posts.
const SHARED_SUFFIX: &str = "#shared";

pub(crate) const DRIVER: Driver = Driver {
    channel: Channel::Teams,
    addresses: Addresses::Text(check_address),
    preview: |message| Preview::structured(&body(message)),
    setup: Setup::Section(|section, _| Some(Configured::new(Settings::read(section), connect))),
};

/// Validates a workflow URL, as Teams displays it when the workflow is created.
fn check_address(text: &str) -> Result<String, AddressError> {
    const HINT: &str =
        "create a workflow in Teams from the `Send webhook alerts to a chat` template and copy its URL";
    let reject = |why| Err(AddressError::new(text, "a Teams workflow URL", why, HINT));
    let (workflow, suffix) =
        text.trim().strip_suffix(SHARED_SUFFIX).map_or((text, ""), |workflow| (workflow, SHARED_SUFFIX));
    let plain = address::url(workflow)?;
    let Ok(url) = Url::parse(&plain) else { return reject("the URL is malformed") };
    let host = url.host_str().unwrap_or_default();
    if host == "outlook.office.com" || host.ends_with(".webhook.office.com") {
        return reject("Microsoft has retired Office 365 connector URLs");
    }
    let is_signed = url.query_pairs().any(|(name, value)| name == "sig" && !value.is_empty());
    if is_signed { Ok(plain + suffix) } else { reject("the `sig=` parameter at the end is missing") }
}

/// Returns a warning if the URL uses the host that Microsoft has retired for Teams workflows. Such URLs are still
/// accepted, because Azure Logic Apps continue to use that host.
pub(crate) fn retired_url_warning(address: &str) -> Option<&'static str> {
    let url = Url::parse(address).ok()?;
    url.host_str()?.ends_with(".logic.azure.com").then_some(
        "Microsoft retired Teams workflow URLs on logic.azure.com in November 2025; unless this is an Azure \
         Logic App, open the workflow and copy its new URL",
    )
}

#[derive(Debug)]
struct Teams(Receivers);

fn connect(settings: &Settings, deps: &Deps<'_>) -> Result<Connection, String> {
    let receivers =
        Receivers::new(Channel::Teams, settings.clone(), &deps.settings.proxy, Arc::clone(deps.clock));
    Ok(Connection {
        policy: Some(settings.policy(Channel::Teams)),
        ..Connection::direct(receivers.map(Teams))?
    })
}

impl Transport for Teams {
    fn timeout(&self) -> Duration {
        self.0.timeout()
    }

    fn send<'a>(&'a self, message: &'a Message) -> BoxFuture<'a, Outcome> {
        Box::pin(async move {
            let (url, body) = match message.to.address.strip_suffix(SHARED_SUFFIX) {
                Some(url) => (url, body(&shared_room::read_only(message))),
                None => (message.to.address.as_str(), body(message)),
            };
            match self
                .0
                .post_explained(
                    url,
                    body.to_string().into_bytes(),
                    |request| request,
                    |status, _| remedy(status),
                )
                .await
            {
                // The workflow does not report whether it actually posts the card.
                Outcome::Sent { receipt, .. } => Outcome::sent(format!("{receipt} by the workflow")),
                failure @ (Outcome::Retry { .. }
                | Outcome::Deferred { .. }
                | Outcome::Permanent { .. }
                | Outcome::Unknown { .. }) => failure,
            }
        })
    }
}

/// Returns troubleshooting advice for an HTTP error status.
fn remedy(status: StatusCode) -> Option<&'static str> {
    match status {
        StatusCode::BAD_REQUEST => {
            Some("the workflow may be turned off; Microsoft turns off unused workflows")
        }
        StatusCode::UNAUTHORIZED | StatusCode::FORBIDDEN => {
            Some("allow anyone to trigger the workflow, then copy its URL again")
        }
        StatusCode::NOT_FOUND | StatusCode::GONE => {
            Some("the workflow was deleted or its owner has left: create a new one")
        }
        _ => None,
    }
}

/// Builds the request body. It includes as many incidents as fit, and uses the remaining space for details.
fn body(message: &Message) -> Value {
    let content = Content::of(message);
    let build = |shown, details| {
        json!({"type": "message", "attachments": [{
            "contentType": "application/vnd.microsoft.card.adaptive",
            "contentUrl": null,
            "content": card(message, &content, shown, details),
        }]})
    };
    let fits = |body: &Value| size(body) <= CARD_BYTES_MAX;
    let mut counts = (1..=content.incidents.len().min(INCIDENTS_MAX)).rev();
    let shown = counts.find(|shown| fits(&build(*shown, DETAILS_BYTES_MIN))).unwrap_or(1);
    DETAILS_BYTES
        .into_iter()
        .map(|details| build(shown, details))
        .find(fits)
        .unwrap_or_else(|| build(shown, 0))
}

/// Returns the worst-case size of the JSON when it is embedded as a string in other JSON, with all non-ASCII
/// characters escaped.
fn size(body: &Value) -> usize {
    let escaped = |c: char| match c {
        '"' | '\\' => 2,
        _ if c.is_ascii() => 1,
        _ => c.len_utf16() * r"\\u0000".len(),
    };
    body.to_string().chars().map(escaped).sum()
}

fn card(message: &Message, content: &Content, shown: usize, details_bytes: usize) -> Value {
    let mut body: Vec<Value> = content.duplicate.into_iter().map(|text| line(text, "Default")).collect();
    if content.incidents.is_empty() {
        body.extend([
            line(&content.headline, "Default"),
            line(&content.plain(details_bytes.max(1000)), "Default"),
        ]);
    }
    let is_custom = content.custom.is_some();
    if is_custom {
        body = content
            .plain(details_bytes)
            .lines()
            .filter(|text| !text.is_empty())
            .map(|text| line(text, "None"))
            .collect();
    }
    for (about, incident) in message.about().iter().zip(&content.incidents).take(shown).filter(|_| !is_custom)
    {
        body.extend(section(about, incident, details_bytes / shown));
    }
    if content.incidents.len() > shown && !is_custom {
        body.push(line(&more(content.incidents.len() - shown), "Default"));
    }
    let action = |incident: &IncidentContent| {
        let label = incident.action_label();
        let title =
            if content.incidents.len() == 1 { label } else { format!("{label} #{}", incident.number) };
        json!({"type": "Action.OpenUrl", "title": title, "url": incident.url})
    };
    json!({
        "$schema": "http://adaptivecards.io/schemas/adaptive-card.json",
        "type": "AdaptiveCard",
        "version": "1.4",
        "fallbackText": content.headline,
        "msteams": {"width": "Full"},
        "body": body,
        "actions": content.incidents.iter().take(shown).map(action).collect::<Vec<_>>(),
    })
}

fn section(about: &AboutIncident, incident: &IncidentContent, details_bytes: usize) -> Vec<Value> {
    let style = match (&about.incident.status, about.incident.urgency) {
        (Status::Triggered, Urgency::High) => "attention",
        (Status::Triggered, Urgency::Low) => "warning",
        (Status::Acknowledged, _) => "accent",
        (Status::Resolved { .. }, _) => "good",
    };
    let title = format!("#{} {}{}", incident.number, incident.kind, incident.title);
    let title = cut(&title, TITLE_CHARS_MAX, "…");
    let title = json!({"type": "TextRun", "text": title, "weight": "Bolder", "size": "Large"});
    let urgency = match incident.severity {
        "" => incident.urgency.to_owned(),
        severity => format!("{}, {severity}", incident.urgency),
    };
    let facts = [
        ("Service", incident.service.as_str()),
        ("Where", &incident.location),
        ("Urgency", &urgency),
        ("Status", incident.status),
        ("Since", &incident.since),
        ("Why", incident.why.as_deref().unwrap_or_default()),
    ];
    let fact = |(name, value): (&str, &str)| {
        let name = json!({"type": "TextRun", "text": format!("{name}: "), "weight": "Bolder"});
        block(vec![name, json!({"type": "TextRun", "text": cut_bytes(value, FACT_BYTES_MAX)})], "None")
    };
    let mut section = vec![json!({
        "type": "Container", "style": style, "bleed": true, "items": [block(vec![title], "Default")],
    })];
    section.extend(facts.into_iter().filter(|(_, value)| !value.is_empty()).map(fact));
    section.extend(incident.briefing.iter().map(|(label, value)| fact((label, value))));
    let details = incident.details(details_bytes);
    let lines = details.lines().filter(|line| !line.is_empty()).enumerate();
    section.extend(lines.map(|(n, text)| line(text, if n == 0 { "Medium" } else { "None" })));
    section
}

/// Builds a line of text with clickable links.
fn line(text: &str, spacing: &str) -> Value {
    let run = |part: &Part<'_>| match part {
        Part::Text(text) => json!({"type": "TextRun", "text": text}),
        Part::Link(url) => {
            json!({"type": "TextRun", "text": url, "selectAction": {"type": "Action.OpenUrl", "url": url}})
        }
    };
    block(parts(text).iter().map(run).collect(), spacing)
}

fn block(runs: Vec<Value>, spacing: &str) -> Value {
    json!({"type": "RichTextBlock", "inlines": runs, "spacing": spacing})
}

#[cfg(test)]
#[expect(clippy::unwrap_used, reason = "a test")]
mod tests {
    use pd_domain::incident::StoredEvent;
    use pd_pipeline::notify::fixture;
    use pd_pipeline::notify::transport::MessageKind;

    use super::*;

    #[test]
    fn only_signed_workflow_urls_are_accepted() {
        let new = "https://default1a2b.3c.environment.api.powerplatform.com:443/powerautomate/automations/direct/\
                   workflows/4d5e/triggers/manual/paths/invoke?api-version=1&sp=%2Ftriggers%2Fmanual%2Frun&sv=1.0&sig=aB-c_1";
        let old =
            "https://prod-05.westeurope.logic.azure.com:443/workflows/6f/triggers/manual/paths/invoke?sig=x";
        for (text, is_valid) in [
            (new, true),
            (old, true),
            (&format!("{old}#shared"), true),
            (&new[..new.len() - 6], false),
            (new.split('?').next().unwrap(), false),
            ("https://acme.webhook.office.com/webhookb2/1@2/IncomingWebhook/3/4?sig=x", false),
            ("ann", false),
        ] {
            assert_eq!(check_address(text).ok().as_deref(), is_valid.then_some(text), "{text}");
        }
    }

    #[test]
    fn card_includes_incident_title_status_color_and_links() {
        let mut message = fixture::message();
        message.about_mut()[0].incident = {
            let mut incident = (*message.about()[0].incident).clone();
            incident.title = "disk **full** [x](https://evil.example)".into();
            incident.into()
        };
        message.about_mut()[0].events = vec![StoredEvent {
            address: message.about()[0].incident.alerts[0].latest,
            accepted_at: message.about()[0].incident.created_at,
            body: json!({"payload": {"custom_details": {"free": "1 %", "graph": "https://g.example/d?a=b"}}})
                .to_string()
                .into(),
        }];
        let card = &body(&message)["attachments"][0]["content"];
        assert_eq!(card["body"][0]["style"], "attention");
        // Text runs display markup characters literally.
        let title = &card["body"][0]["items"][0]["inlines"][0];
        assert_eq!(
            (&title["type"], &title["text"]),
            (&json!("TextRun"), &json!("#7 disk **full** [x](https://evil.example)"))
        );
        let link =
            card["body"].as_array().unwrap().last().unwrap()["inlines"].as_array().unwrap().last().unwrap();
        assert_eq!(link["selectAction"]["url"], "https://g.example/d?a=b");
        let expected_actions = json!([{"type": "Action.OpenUrl", "title": "To acknowledge", "url": "https://pd.example.com/a/tokenofone"}]);
        assert_eq!(card["actions"], expected_actions);
    }

    #[test]
    fn card_never_exceeds_size_limit() {
        let mut message = fixture::message();
        let event = StoredEvent {
            address: message.about()[0].incident.alerts[0].latest,
            accepted_at: message.about()[0].incident.created_at,
            body: json!({"payload": {"custom_details": vec!["\"ü\"\nx"; 5_000].join("\n")}})
                .to_string()
                .into(),
        };
        for count in [1, 5, 50] {
            message.kind =
                MessageKind::Incidents((1..=count).map(|n| fixture::about(n, &"💥\"".repeat(500))).collect());
            message.about_mut().iter_mut().for_each(|about| about.events = vec![event.clone(); 3]);
            let body = body(&message);
            assert!(size(&body) <= CARD_BYTES_MAX, "{count}: {}", size(&body));
            let text = body.to_string();
            let left_out = count - text.matches("To acknowledge").count() as u64;
            assert_eq!(text.contains(&format!("And {left_out} more")), left_out > 0, "{count}");
            assert!(text.contains("ü"), "{count}");
        }
    }
}
