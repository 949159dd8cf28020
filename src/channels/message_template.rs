//! Per-channel templates that replace the built-in message text. They use the same language and variables as
//! gateway templates.
//!
//! Each template is test-rendered at startup. If it still fails on a real message, the built-in text is sent
//! instead.

use std::collections::BTreeMap;
use std::path::{Path, PathBuf};
use std::sync::Arc;
use std::time::Duration;

use futures_util::future::BoxFuture;
use pd_base::config::{Section, path};
use pd_base::encoding;
use pd_domain::user::channel::Channel;
use pd_pipeline::notify::transport::{Message, Outcome, Transport, UpdateOutcome};

use super::content::Content;
use super::gateway::fields::{self, Request};
use super::gateway::template::{Escaping, Template};
use super::text::lines;

/// Variables that are available only in gateway templates.
const GATEWAY_ONLY_NAMES: [&str; 4] = ["secrets", "callback_url", "report_url", "token"];
/// Maximum length of rendered text. No channel can carry more.
const TEXT_CHARS_MAX: usize = 32 * 1024;

/// The template file of each channel that has one.
pub(super) type Files = BTreeMap<Channel, PathBuf>;

/// Returns a channel's configuration section, after recording its `template_file` in `files`.
pub(super) fn section<'r, 'a>(
    deliver: &mut Section<'r, 'a>,
    channel: Channel,
    files: &mut Files,
) -> Section<'r, 'a> {
    let mut section = deliver.section(channel.name());
    files.extend(section.text("template_file", path).map(|file| (channel, file)));
    section
}

#[derive(Clone)]
pub(super) struct MessageTemplate {
    channel: Channel,
    template: Template,
}

impl MessageTemplate {
    /// Loads a template and test-renders it.
    pub(super) fn read(channel: Channel, file: &Path) -> Result<Self, String> {
        let text = encoding::read_file(file).map_err(|error| error.to_string());
        let template = text.and_then(|text| Self::new(channel, &text));
        template.map_err(|reason| format!("cannot load template {}: {reason}", file.display()))
    }

    fn new(channel: Channel, text: &str) -> Result<Self, String> {
        let names: Vec<_> =
            fields::names().into_iter().filter(|name| !GATEWAY_ONLY_NAMES.contains(name)).collect();
        let template = Template::new(text, Escaping::Text, &names)?;
        template.render(&fields::sample(&BTreeMap::new()))?;
        Ok(Self { channel, template })
    }

    /// Returns a copy of the message with its text replaced by the rendered template. If rendering fails, the copy
    /// is unchanged.
    pub(super) fn apply(&self, message: &Message) -> Message {
        let mut message = message.clone();
        // Skip messages that are not about incidents. They may contain a code, which a template could leave out.
        if message.about().is_empty() {
            return message;
        }
        match self.text(&message) {
            Ok(text) => message.text = Some(text),
            Err(error) => {
                let channel = self.channel.name();
                tracing::warn!(
                    channel,
                    error,
                    "cannot render the channel's template; sending the default message"
                );
            }
        }
        message
    }

    fn text(&self, message: &Message) -> Result<Arc<str>, String> {
        let content = Arc::new(Content::of(message));
        let id = &format!("pd-{}", message.id_text());
        let to = &message.to.address;
        let request = Request { message, id, channel: self.channel, to, callback_url: "", report_url: "" };
        let document = fields::document(request, &content);
        let text = self.template.render(&fields::values(&document, &content, &BTreeMap::new()))?;
        match lines(&text).trim() {
            "" => Err("the output is empty".to_owned()),
            text if text.chars().nth(TEXT_CHARS_MAX).is_some() => {
                Err(format!("the output exceeds {TEXT_CHARS_MAX} characters"))
            }
            text => Ok(text.into()),
        }
    }
}

/// A transport that applies a template to each message before sending it.
pub(crate) struct Templated {
    pub(crate) template: MessageTemplate,
    pub(crate) transport: Arc<dyn Transport>,
}

impl Transport for Templated {
    fn send<'a>(&'a self, message: &'a Message) -> BoxFuture<'a, Outcome> {
        Box::pin(async move { self.transport.send(&self.template.apply(message)).await })
    }

    fn timeout(&self) -> Duration {
        self.transport.timeout()
    }

    fn senders(&self) -> Vec<String> {
        self.transport.senders()
    }

    fn update<'a>(&'a self, receipt: &'a str, message: &'a Message) -> BoxFuture<'a, UpdateOutcome> {
        Box::pin(async move { self.transport.update(receipt, &self.template.apply(message)).await })
    }
}

#[cfg(test)]
mod tests {
    #![expect(clippy::unwrap_used, reason = "a test")]

    use super::*;
    use crate::content::tests::group;
    use pd_pipeline::notify::fixture;

    fn render(template: &str, message: &Message) -> String {
        let message = MessageTemplate::new(Channel::Sms, template).unwrap().apply(message);
        Content::of(&message).short(1000)
    }

    #[test]
    fn template_replaces_built_in_text() {
        let message = group();
        for (template, expected) in [
            (
                "{{ service }}: {{ title }}\n{{ link }}\n",
                "Shop: [#7] [FIRING:2] KubeNodeNotReady eu1\nhttps://pd.example.com/a/tokenofone",
            ),
            (
                "{% for it in incidents %}{{ it.mark }} {{ it.number }} {{ it.links[0].text }}{% endfor %}",
                "🔴 7 Runbook",
            ),
            (
                "URGENT {{ short(80) }}",
                "URGENT #7 [FIRING:2] KubeNodeNotReady eu1\nhttps://pd.example.com/a/tokenofone",
            ),
            ("{% if urgency == 'high' %}!{% endif %}", "!"),
        ] {
            assert_eq!(render(template, &message), expected, "{template}");
        }
    }

    #[test]
    fn failing_template_falls_back_to_built_in_text() {
        let message = fixture::message();
        let built_in = Content::of(&message).short(1000);
        for template in
            ["{% if number != 7 %}x{% endif %}", "{{ 1 // (number - 7) if service == 'Shop' else '' }}"]
        {
            assert_eq!(render(template, &message), built_in, "{template}");
        }
        let endless = "{% if service == 'Shop' %}{% for a in range(9999) %}{% for b in range(9999) %}{{ b }}\
                       {% endfor %}{% endfor %}{% endif %}";
        assert_eq!(render(endless, &message), built_in);
        let test = fixture::test_message(Some("123456"));
        assert!(render("{{ title }}!", &test).contains("123456"));
    }

    #[test]
    fn invalid_templates_are_rejected_at_startup() {
        for (template, expected) in [
            ("{{ titel }}", "unknown variable `titel`"),
            ("{{ secrets.x }}", "unknown variable `secrets`"),
            ("{{ title", "unexpected end of input"),
            ("{% for it in incidents %}{{ it.title | shout }}{% endfor %}", "filter shout is unknown"),
        ] {
            let error = MessageTemplate::new(Channel::Sms, template).err().unwrap();
            assert!(error.starts_with(expected), "{template}: {error}");
        }
    }
}
