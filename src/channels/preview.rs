//! What the channels would send, by the same code, but without their providers.

use std::collections::BTreeMap;

use pd_domain::channel::Channel;
use pd_pipeline::notify::transport::Message;
use serde_json::Value;

use super::content::Content;
use super::message_template::MessageTemplate;
use super::{Settings, console, email, ntfy, slack, teams, telegram, twilio, webhook};

/// A message as a channel would send it.
#[derive(Clone, PartialEq, Eq, Debug, Default)]
pub struct Preview {
    /// The subject or the title, if the channel has one.
    pub subject: Option<String>,
    /// What the reader sees or hears.
    pub text: String,
    /// The HTML of a mail, or the JSON that a provider gets.
    pub body: Option<String>,
}

/// Writes previews.
#[derive(Default)]
pub struct Previews {
    templates: BTreeMap<Channel, MessageTemplate>,
}

impl Previews {
    /// Fails if a template cannot be used.
    pub fn new(settings: &Settings) -> Result<Self, String> {
        let mut templates = BTreeMap::new();
        for (channel, file) in &settings.templates {
            templates.insert(*channel, MessageTemplate::read(*channel, file)?);
        }
        Ok(Self { templates })
    }

    pub fn preview(&self, channel: Channel, message: &Message) -> Preview {
        let templated = self.templates.get(&channel).map(|template| template.apply(message));
        let message = templated.as_ref().unwrap_or(message);
        let content = Content::of(message);
        let titled = |text: String| Preview { subject: Some(content.headline.clone()), text, body: None };
        let said = |text: String| Preview { text, ..Preview::default() };
        match channel {
            Channel::Email if message.to.wants_short => titled(content.short_mail()),
            Channel::Email => {
                let (text, html) = email::texts(message);
                Preview { body: Some(html), ..titled(text) }
            }
            Channel::Sms => said(twilio::text_message(message)),
            Channel::Phone => said(twilio::spoken_text(message)),
            Channel::Console => said(console::page(message, false).replace('\x07', "")),
            Channel::Ntfy => titled(ntfy::text(message)),
            Channel::Pushover => titled(content.plain(super::pushover::TEXT_BYTES_MAX)),
            Channel::Telegram => said(telegram::text(message)),
            Channel::Slack => structured(&slack::body(message)),
            Channel::Teams => structured(&teams::body(message)),
            Channel::Webhook | Channel::Subscription => {
                let body = webhook::body(message);
                Preview { body: Some(pretty(&body)), ..said(content.headline.clone()) }
            }
            // Gateways have templates of their own, which can use all of this.
            Channel::Gateway | Channel::Push => titled(content.plain(4096)),
        }
    }
}

fn pretty(body: &Value) -> String {
    serde_json::to_string_pretty(body).unwrap_or_default()
}

/// A message that consists of parts, with buttons in brackets.
fn structured(body: &Value) -> Preview {
    let mut lines = Vec::new();
    collect(body, &mut lines);
    Preview { text: lines.join("\n"), body: Some(pretty(body)), subject: None }
}

/// The texts of Slack's blocks and of Adaptive Cards, in the order in which they are shown.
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
