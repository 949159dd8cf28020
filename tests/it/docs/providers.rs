//! Mock servers that stand in for the providers and hosts that the manual's examples use.

use std::net::{TcpListener, TcpStream};

use pd_kit::mocks::{http, ntfy, pushover, slack, smtp, teams, telegram, twilio};
use pd_kit::rig::Rig;
use toml::{Table, Value};

pub(super) struct Providers {
    relay: smtp::Server,
    twilio: twilio::Server,
    slack: slack::Server,
    telegram: telegram::Server,
    pushover: pushover::Server,
    ntfy: ntfy::Server,
    teams: teams::Server,
    receiver: http::Server,
    /// The proxy for every other host. It forwards nothing, so that a mistake in an example cannot leave the machine.
    pub(super) dead_end: http::Server,
    smtp_listener: String,
}

impl Providers {
    pub(super) fn start() -> Self {
        let dead_end = http::Server::start();
        dead_end.reply_with(http::Reply::Status(502));
        Self {
            relay: smtp::Server::start(),
            twilio: twilio::Server::start(),
            slack: slack::Server::start(),
            telegram: telegram::Server::start(),
            pushover: pushover::Server::start(),
            ntfy: ntfy::Server::start(),
            teams: teams::Server::start(),
            receiver: http::Server::start(),
            dead_end,
            smtp_listener: reserved_address(),
        }
    }

    /// Returns each address in the manual, paired with the address that replaces it.
    pub(super) fn addresses(&self) -> Vec<(String, String)> {
        let origin = |url: String| url::Url::parse(&url).unwrap().origin().ascii_serialization();
        let addresses = [
            ("smtp://mail.example.com:25", self.relay.url()),
            ("https://ntfy.sh", self.ntfy.url()),
            ("https://ntfy.example.com", self.ntfy.url()),
            ("https://example.logic.azure.com", origin(self.teams.url())),
            ("https://hooks.example.com", origin(self.receiver.url())),
            ("127.0.0.1:2525", self.smtp_listener.clone()),
            ("0.0.0.0:2525", self.smtp_listener.clone()),
        ];
        addresses.into_iter().map(|(documented, actual)| (documented.to_owned(), actual)).collect()
    }

    /// Points the providers that a server configuration has at their mocks, with credentials that the mocks accept.
    pub(super) fn redirect(&self, config: &mut Table, rig: &Rig) {
        let deliver = subtable(config, "deliver");
        for channel in ["ntfy", "teams", "webhook"] {
            subtable(deliver, channel).insert("allow".to_owned(), "127.0.0.1".into());
        }
        for (name, url, token) in [
            ("twilio", self.twilio.url(), twilio::TOKEN),
            ("slack", self.slack.url(), slack::TOKEN),
            ("telegram", self.telegram.url(), telegram::TOKEN),
            ("pushover", self.pushover.url(), pushover::TOKEN),
        ] {
            let Some(Value::Table(provider)) = deliver.get_mut(name) else { continue };
            provider.insert("url".to_owned(), url.into());
            provider.insert("token_file".to_owned(), rig.secret_file(name, token).into());
            if name == "twilio" {
                provider.insert("account".to_owned(), twilio::ACCOUNT.into());
            }
        }
        if let Some(Value::Table(email)) = deliver.get_mut("email") {
            email.insert("relays".to_owned(), vec![self.relay.url()].into());
        }
    }
}

fn subtable<'t>(table: &'t mut Table, name: &str) -> &'t mut Table {
    table.entry(name).or_insert_with(|| Table::new().into()).as_table_mut().unwrap()
}

/// Returns an unused address. Closing a connection leaves its port in `TIME_WAIT`, so that the kernel does not give it
/// to the server's HTTP listener or to another test.
fn reserved_address() -> String {
    let listener = TcpListener::bind("127.0.0.1:0").unwrap();
    let address = listener.local_addr().unwrap();
    let _client = TcpStream::connect(address).unwrap();
    drop(listener.accept().unwrap());
    address.to_string()
}
