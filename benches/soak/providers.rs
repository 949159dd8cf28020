//! The mock notification providers: their outages, and the messages that they delivered.

use pd_kit::mocks::proxy::Front;
use pd_kit::mocks::smtp::{Behavior, Phase};
use pd_kit::mocks::{http, pushover, smtp, twilio};
use pd_kit::rig::Rig;

#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub(crate) enum Provider {
    Push,
    Sms,
    Email,
}

impl Provider {
    pub(crate) const ALL: [Self; 3] = [Self::Push, Self::Sms, Self::Email];
}

/// A message that a provider delivered.
pub(crate) struct Message {
    pub(crate) address: String,
    headline: String,
    pub(crate) text: String,
}

impl Message {
    /// Whether the headline has an incident number. Handoff notices also list incidents, but are not pages.
    pub(crate) fn is_page(&self) -> bool {
        self.headline.contains('#')
    }

    /// Returns the path of the link, if this is a bundle that only counts some of its incidents, as in `+2 more`.
    pub(crate) fn link_to_omitted_incidents(&self) -> Option<&str> {
        let (_, after_count) = self.text.split_once(" more")?;
        after_count[after_count.find("/a/")?..].split_whitespace().next()
    }
}

pub(crate) struct Providers {
    push: pushover::Server,
    sms: twilio::Server,
    email: smtp::Server,
    push_front: Front,
    sms_front: Front,
    /// Stands in for an HTTP provider during its outage.
    broken: http::Server,
    down: &'static [Provider],
    pushes_read: usize,
    texts_read: usize,
    emails_read: usize,
}

impl Providers {
    pub(crate) fn start() -> Self {
        let providers = Self {
            push: pushover::Server::start(),
            sms: twilio::Server::start(),
            email: smtp::Server::start(),
            push_front: Front::start(),
            sms_front: Front::start(),
            broken: http::Server::start(),
            down: &[],
            pushes_read: 0,
            texts_read: 0,
            emails_read: 0,
        };
        providers.broken.reply_with(http::Reply::Status(503));
        for provider in Provider::ALL {
            providers.restore(provider);
        }
        providers
    }

    /// Returns the `[deliver]` sections of the server's configuration.
    pub(crate) fn config(&self, rig: &Rig) -> String {
        let push = self.push.config(rig.secret_file("pushover", pushover::TOKEN).as_ref(), "");
        let sms = self.sms.config(&rig.secret_file("twilio", twilio::TOKEN));
        let url = |front: &Front| format!("http://{}", front.address());
        format!(
            "{}{}callbacks = true\n{}",
            push.replace(&self.push.url(), &url(&self.push_front)),
            sms.replace(&self.sms.url(), &url(&self.sms_front)),
            self.email.config()
        )
    }

    pub(crate) fn is_up(&self, provider: Provider) -> bool {
        !self.down.contains(&provider)
    }

    pub(crate) fn is_any_up(&self) -> bool {
        self.down.len() < Provider::ALL.len()
    }

    pub(crate) fn begin_outage(&mut self, providers: &'static [Provider]) {
        self.down = providers;
        for provider in providers {
            match provider {
                Provider::Push => self.push_front.forward_to(&self.broken.url()),
                Provider::Sms => self.sms_front.forward_to(&self.broken.url()),
                Provider::Email => {
                    self.email.set_behavior(Phase::Email, Behavior::Reply("451 4.3.0 Try again later"));
                }
            }
        }
    }

    pub(crate) fn end_outage(&mut self) {
        for &provider in std::mem::take(&mut self.down) {
            self.restore(provider);
        }
    }

    /// Returns the messages that were delivered since the last call.
    pub(crate) fn new_messages(&mut self) -> Vec<Message> {
        let mut messages = Vec::new();
        for push in self.push.messages_after(self.pushes_read) {
            self.pushes_read += 1;
            let text = format!("{}\n{}", push["title"], push["message"]);
            messages.push(Message { address: push["user"].clone(), headline: push["title"].clone(), text });
        }
        for sms in self.sms.sent_after(self.texts_read) {
            self.texts_read += 1;
            let text = sms.get("Body").to_owned();
            // An SMS has room for little more than a headline, which starts with the number if it is a page.
            let headline = text.split(' ').next().unwrap_or_default().to_owned();
            messages.push(Message { address: sms.get("To").to_owned(), headline, text });
        }
        for email in self.email.emails_after(self.emails_read) {
            self.emails_read += 1;
            messages.push(Message {
                address: email.to[0].clone(),
                headline: email.subject(),
                text: email.text(),
            });
        }
        messages
    }

    pub(crate) fn delivered(&self) -> usize {
        self.pushes_read + self.texts_read + self.emails_read
    }

    fn restore(&self, provider: Provider) {
        match provider {
            Provider::Push => self.push_front.forward_to(&self.push.url()),
            Provider::Sms => self.sms_front.forward_to(&self.sms.url()),
            Provider::Email => self.email.accept_all(),
        }
    }
}
