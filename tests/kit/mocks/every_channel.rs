//! Mock providers for every channel that can page. They all fail and recover together.
#![expect(clippy::unwrap_used, reason = "a test")]

use std::collections::BTreeMap;
use std::time::Duration;

use pd_domain::user::channel::Channel;

use super::http::{self, Reply};
use super::proxy::Front;
use super::smtp::{self, Behavior, Phase};
use super::{ntfy, pushover, slack, teams, telegram, twilio, web_push};
use crate::rig::Rig;

pub const CHANNELS: [Channel; 11] = [
    Channel::Email,
    Channel::Sms,
    Channel::Phone,
    Channel::Gateway,
    Channel::Slack,
    Channel::Telegram,
    Channel::Pushover,
    Channel::Webhook,
    Channel::Ntfy,
    Channel::Teams,
    Channel::WebPush,
];

#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub enum Failure {
    RefusesConnections,
    Returns5xx,
    RejectsCredentials,
    Hangs,
    ReportsUndelivered,
}

/// A working mock server for each channel, each behind its own proxy. During an outage, the proxy forwards to a
/// broken server instead.
pub struct Providers {
    routes: BTreeMap<Channel, Route>,
    pub twilio: twilio::Server,
    /// A gateway that speaks Twilio's protocol.
    pub pager: twilio::Server,
    browser: web_push::Subscription,
    /// The remaining mock servers. They are held here only to keep them running.
    _running: Box<dyn std::any::Any>,
}

struct Route {
    front: Front,
    working_url: String,
    /// The URL of the broken server, or `None` if the outage is simulated by refusing connections.
    broken_url: Option<String>,
}

impl Providers {
    /// Starts the providers in the failed state.
    pub fn start(failure: Failure) -> Self {
        let (twilio, pager, browser) =
            (twilio::Server::start(), twilio::Server::start(), web_push::Subscription::start());
        let relay = smtp::Server::start();
        let slack = slack::Server::start();
        let telegram = telegram::Server::start();
        let pushover = pushover::Server::start();
        let ntfy = ntfy::Server::start();
        let teams = teams::Server::start();
        let receiver = http::Server::start();
        let broken = http::Server::start();
        let broken_relay = smtp::Server::start();
        match failure {
            Failure::Returns5xx => {
                broken.reply_with(Reply::Status(500));
                broken_relay.set_behavior(Phase::Greeting, Behavior::Reply("554 5.3.2 Service unavailable"));
            }
            Failure::RejectsCredentials => {
                let body =
                    r#"{"ok":false,"error":"invalid_auth","error_code":401,"token":"invalid","status":0}"#;
                broken.reply_with(Reply::Error(401, body));
                broken_relay.set_behavior(Phase::Email, Behavior::Reply("530 5.7.0 Authentication required"));
            }
            Failure::Hangs => {
                broken.reply_with(Reply::Hang);
                broken_relay.set_behavior(Phase::Greeting, Behavior::Hang);
            }
            Failure::RefusesConnections | Failure::ReportsUndelivered => {}
        }
        let working = [
            (Channel::Email, relay.url()),
            (Channel::Sms, twilio.url()),
            (Channel::Gateway, pager.url()),
            (Channel::Slack, slack.url()),
            (Channel::Telegram, telegram.url()),
            (Channel::Pushover, pushover.url()),
            (Channel::Webhook, receiver.url()),
            (Channel::Ntfy, ntfy.url()),
            (Channel::Teams, teams.url()),
            (Channel::WebPush, browser.service.url()),
        ];
        let route = |(channel, working_url): (Channel, String)| {
            let broken_url = match failure {
                Failure::RefusesConnections => None,
                Failure::ReportsUndelivered => Some(working_url.clone()),
                _ if channel == Channel::Email => Some(broken_relay.url()),
                _ => Some(broken.url()),
            };
            (channel, Route { front: Front::start(), working_url, broken_url })
        };
        let routes = working.into_iter().map(route).collect();
        let running = (relay, slack, telegram, pushover, ntfy, teams, receiver, broken, broken_relay);
        let providers = Self { routes, twilio, pager, browser, _running: Box::new(running) };
        providers.fail();
        providers
    }

    /// Starts another outage. Refused connections can only be simulated during the first outage.
    pub fn fail(&self) {
        for route in self.routes.values() {
            if let Some(url) = &route.broken_url {
                route.front.forward_to(url);
            }
        }
    }

    pub fn recover(&self) {
        for route in self.routes.values() {
            // Switching resets the open connections, which would be a new failure for a provider that accepts messages.
            if route.broken_url.as_ref() != Some(&route.working_url) {
                route.front.forward_to(&route.working_url);
            }
        }
    }

    /// Returns the number of open connections to the channel's provider. SMS and calls share a provider.
    pub fn connections(&self, channel: Channel) -> usize {
        self.route(channel).front.connections()
    }

    fn route(&self, channel: Channel) -> &Route {
        &self.routes[if channel == Channel::Phone { &Channel::Sms } else { &channel }]
    }

    /// Returns the URL of the channel's working server, with the host and port replaced by the proxy's.
    fn url(&self, channel: Channel) -> String {
        let Route { front, working_url, .. } = self.route(channel);
        working_url.replace(working_url.split('/').nth(2).unwrap(), &front.address().to_string())
    }

    /// Returns the contact address of the nth user on this channel.
    pub fn address(&self, channel: Channel, n: usize) -> String {
        match channel {
            Channel::Email => format!("pager{n}@example.com"),
            Channel::Sms | Channel::Phone => format!("+49170123456{n:02}"),
            Channel::Gateway => format!("pager:+49170123456{n:02}"),
            Channel::Slack => format!("U012AB3CD{n}"),
            Channel::Telegram => format!("50000000{n:02}"),
            Channel::Pushover => pushover::key(&format!("user{n}x")),
            Channel::Ntfy => format!("{}/topic{n}", self.url(channel)),
            Channel::WebPush => {
                let keys = self.browser.to_json()["keys"].take();
                let key = |name: &str| keys[name].as_str().unwrap().to_owned();
                format!("{}{n}#{}.{}", self.url(channel), key("p256dh"), key("auth"))
            }
            _ => self.url(channel),
        }
    }

    pub fn config(&self, rig: &Rig, timeout: Duration) -> String {
        let timeout = format!("timeout = '{}s'\n", timeout.as_secs());
        let mut config = String::new();
        let mut section =
            |name: &str, keys: String| config += &format!("[deliver.{name}]\n{timeout}{keys}\n");
        section("email", format!("relays = ['{}']\nfrom = 'pd@example.com'", self.url(Channel::Email)));
        for name in ["webhook", "ntfy", "teams", "web_push"] {
            section(name, "allow = ['127.0.0.0/8']".to_owned());
        }
        for (channel, token) in [
            (Channel::Slack, slack::TOKEN),
            (Channel::Telegram, telegram::TOKEN),
            (Channel::Pushover, pushover::TOKEN),
        ] {
            let token_file = rig.secret_file(channel.name(), token);
            section(channel.name(), format!("url = '{}'\ntoken_file = '{token_file}'", self.url(channel)));
        }
        let account = twilio::ACCOUNT;
        let number = twilio::NUMBER;
        let token_file = rig.secret_file("twilio", twilio::TOKEN);
        let twilio_url = self.url(Channel::Sms);
        let pager_url = self.url(Channel::Gateway);
        section(
            "twilio",
            format!(
                "url = '{twilio_url}'\naccount = '{account}'\ntoken_file = '{token_file}'\nfrom = '{number}'\n\
                 callbacks = true"
            ),
        );
        let login = format!("basic_auth = {{ username = '{account}', password_file = '{token_file}' }}");
        let url = format!("url = '{pager_url}/2010-04-01/Accounts/{account}/Messages.json'");
        let secret_file = rig.secret_file("pager", "a-long-random-secret");
        section("gateway.pager", format!("{url}\n{login}\n{GATEWAY}secret_file = '{secret_file}'"));
        config
    }
}

const GATEWAY: &str = r#"
format = "form"
body = "From=%2B15550100100&To={{ to }}&Body={{ short(300) }}&StatusCallback={{ callback_url }}"
receipt = "{{ json.sid }}"

[deliver.gateway.pager.answers]
undelivered = "form.MessageStatus == 'undelivered'"
provider_failed = "form.ErrorCode == '30034'"
receipt = "{{ form.MessageSid }}"
reason = "the sender is not registered"
"#;
