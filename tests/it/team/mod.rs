//! A team that runs itself, by the real program: joining, signing in, the app, holidays, cover, changes and leaving.
#![allow(clippy::unwrap_used, reason = "tests")]

mod app;
mod calendars;
mod changes;
mod in_chromium;
mod month;
mod moving;
mod oidc;
mod push;
mod sign_in;

use std::cell::RefCell;
use std::collections::BTreeSet;
use std::time::Duration;

use pd_base::clock::{Clock as _, SystemClock};
use pd_base::time::Timestamp;
use pd_kit::doubles::smtp;
use pd_kit::rig::Rig;
use serde_json::json;

/// A generous limit: the machine may be busy with other tests.
const LIMIT: Duration = Duration::from_secs(90);

/// A server with a relay, whose links work, and whose clock can be put forward.
struct Office {
    rig: Rig,
    relay: smtp::Server,
    /// The places of the mails that [`told`](Self::told) has returned.
    read: RefCell<BTreeSet<usize>>,
    ahead: RefCell<Duration>,
}

impl Office {
    fn open(config: &str) -> Self {
        Self::open_at(None, config)
    }

    fn open_at(time: Option<&str>, config: &str) -> Self {
        let (mut rig, relay) = (Rig::prepare(""), smtp::Server::start());
        rig.control_clock();
        let mut office = Self { rig, relay, read: RefCell::default(), ahead: RefCell::default() };
        if let Some(time) = time {
            office.go_to(time);
        }
        // The first start finds the address.
        office.rig.up();
        office.rig.keep_address();
        let local = "[deliver.ntfy]\nallow = '127.0.0.1'\n[deliver.webhook]\nallow = '127.0.0.1'\n[deliver.web_push]\nallow = '127.0.0.1'";
        let (url, relay) = (office.rig.url(), office.relay.config());
        office.rig.configure(&format!("public_url = '{url}'\n{config}\n{relay}\n{local}"));
        office.rig.restart();
        office.rig.apply(&json!({}));
        office
    }

    fn url(&self, path: &str) -> String {
        format!("{}{path}", self.rig.url())
    }

    fn wait(&self, time: Duration) {
        *self.ahead.borrow_mut() += time;
        self.rig.advance_clock(time);
    }

    fn go_to(&self, time: &str) {
        let now = SystemClock::new().now().plus(*self.ahead.borrow());
        self.wait(Duration::from_secs(Timestamp::parse(time).unwrap().since(now).as_secs() + 1));
    }

    /// Runs a script that must end with this code; returns all its output. In it, `as NAME pd …` runs a command in that
    /// person's own home.
    #[track_caller]
    fn ends(&self, code: i32, script: &str) -> String {
        let own_home = "as() { XDG_CONFIG_HOME=$HOME/homes/$1 \"${@:2}\"; }";
        let output = self.rig.shell(&format!("exec 2>&1; {own_home}\n{}{script}", self.rig.share_clock()));
        let said = String::from_utf8_lossy(&output.stdout).into_owned();
        assert_eq!(output.status.code(), Some(code), "{script}\n{said}\n{}", self.rig.output());
        said
    }

    #[track_caller]
    fn run(&self, script: &str) -> String {
        self.ends(0, script)
    }

    #[track_caller]
    fn trigger(&self, service: &str, title: &str) {
        self.run(&format!("pd trigger '{title}' --service {service}"));
        self.rig.wait_until("the incident is open", LIMIT, || self.run("pd list").contains(title));
    }

    /// Creates `NAME@example.org`, whose terminal is signed in.
    #[track_caller]
    fn hire(&self, name: &str, options: &str) {
        self.run(&format!(
            "as {name} pd login $(pd user invite {name}@example.org --print {options} --jq .url)"
        ));
    }

    /// Waits for a mail to this person that was not returned before, and has this in its subject; returns all of it.
    #[track_caller]
    fn told(&self, name: &str, subject: &str) -> String {
        let is_meant = |mail: &smtp::Mail| {
            mail.to == [format!("{name}@example.org")] && mail.subject().contains(subject)
        };
        let mut found = None;
        pd_kit::rig::poll(LIMIT, || {
            found = self.unread().into_iter().find(|(_, mail)| is_meant(mail));
            found.is_some()
        });
        let (place, mail) =
            found.unwrap_or_else(|| panic!("{name} was not told {subject:?}: {:#?}", self.untold()));
        self.read.borrow_mut().insert(place);
        format!("{}\n{}", mail.subject(), mail.text())
    }

    /// The recipient and subject of each other mail.
    fn untold(&self) -> Vec<String> {
        self.rig.wait_until_idle();
        self.unread().iter().map(|(_, mail)| format!("{}: {}", mail.to[0], mail.subject())).collect()
    }

    fn unread(&self) -> Vec<(usize, smtp::Mail)> {
        self.relay
            .mails()
            .into_iter()
            .enumerate()
            .filter(|(place, _)| !self.read.borrow().contains(place))
            .collect()
    }
}

#[track_caller]
fn has(text: &str, parts: &[&str]) {
    for part in parts {
        assert!(text.contains(part), "no {part:?} in:\n{text}");
    }
}

/// The first link in a text that has this in it.
#[track_caller]
fn link(text: &str, part: &str) -> String {
    let found = text.split_whitespace().find(|word| word.starts_with("http") && word.contains(part));
    found.unwrap_or_else(|| panic!("no link with {part} in:\n{text}")).to_owned()
}
