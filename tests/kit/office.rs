//! A server with an email relay and a team, for tests that act as its users.

use std::cell::{Cell, RefCell};
use std::collections::BTreeSet;
use std::time::Duration;

use crate::mocks::smtp;
use crate::rig::Rig;
use crate::rig::browser::Browser;
use pd_base::clock::{Clock as _, SystemClock};
use pd_base::time::Timestamp;

/// A generous limit: the machine may be busy with other tests.
pub const LIMIT: Duration = Duration::from_secs(90);

/// A server with a relay, whose links work, and whose clock can be put forward.
pub struct Office {
    pub rig: Rig,
    pub relay: smtp::Server,
    /// The places of the mails that [`wait_for_email`](Self::wait_for_email) has returned.
    read: RefCell<BTreeSet<usize>>,
    ahead: RefCell<Duration>,
    /// How many emails had arrived when the clock last jumped.
    settled_emails: Cell<usize>,
}

impl Office {
    pub fn open(config: &str) -> Self {
        Self::open_at(None, config)
    }

    pub fn open_at(time: Option<&str>, config: &str) -> Self {
        let (mut rig, relay) = (Rig::prepare(""), smtp::Server::start());
        rig.control_clock();
        let mut office = Self {
            rig,
            relay,
            read: RefCell::default(),
            ahead: RefCell::default(),
            settled_emails: Cell::default(),
        };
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
        office
    }

    pub fn url(&self, path: &str) -> String {
        format!("{}{path}", self.rig.url())
    }

    pub fn wait(&self, time: Duration) {
        // An email arrives before the server records it as sent. If the clock jumps in between, the claim expires and the
        // page counts as undelivered.
        let emails = self.relay.emails().len();
        if self.settled_emails.replace(emails) != emails && self.rig.is_up() {
            self.rig.wait_until_idle();
        }
        *self.ahead.borrow_mut() += time;
        self.rig.advance_clock(time);
    }

    pub fn go_to(&self, time: &str) {
        let now = SystemClock::new().now().plus(*self.ahead.borrow());
        self.wait(Duration::from_secs(Timestamp::parse(time).unwrap().since(now).as_secs() + 1));
    }

    /// Runs a script that must end with this code; returns all its output. In it, `as NAME pd …` runs a command in that
    /// person's own home.
    #[track_caller]
    pub fn run_with_exit_code(&self, code: i32, script: &str) -> String {
        let own_home = "as() { XDG_CONFIG_HOME=$HOME/homes/$1 \"${@:2}\"; }";
        let output = self.rig.shell(&format!("exec 2>&1; {own_home}\n{}{script}", self.rig.share_clock()));
        let said = String::from_utf8_lossy(&output.stdout).into_owned();
        assert_eq!(output.status.code(), Some(code), "{script}\n{said}\n{}", self.rig.output());
        said
    }

    #[track_caller]
    pub fn run(&self, script: &str) -> String {
        self.run_with_exit_code(0, script)
    }

    #[track_caller]
    pub fn trigger(&self, service: &str, title: &str) {
        self.run(&format!("pd trigger '{title}' --service {service}"));
        self.rig.wait_until("the incident is open", LIMIT, || self.run("pd list").contains(title));
    }

    /// Creates `NAME@example.org`, whose terminal is signed in.
    #[track_caller]
    pub fn add_signed_in_user(&self, name: &str, options: &str) {
        self.run(&format!(
            "as {name} pd login $(pd user invite {name}@example.org --print {options} --jq .url)"
        ));
    }

    /// Waits for a mail to this person that was not returned before, and has this in its subject; returns all of it.
    #[track_caller]
    pub fn wait_for_email(&self, name: &str, subject: &str) -> String {
        let is_meant = |email: &smtp::Email| {
            email.to == [format!("{name}@example.org")] && email.subject().contains(subject)
        };
        let mut found = None;
        crate::rig::poll(LIMIT, || {
            found = self.unread().into_iter().find(|(_, email)| is_meant(email));
            found.is_some()
        });
        let (place, email) =
            found.unwrap_or_else(|| panic!("{name} was not told {subject:?}: {:#?}", self.unread_subjects()));
        self.read.borrow_mut().insert(place);
        format!("{}\n{}", email.subject(), email.text())
    }

    /// The recipient and subject of each other mail.
    pub fn unread_subjects(&self) -> Vec<String> {
        self.rig.wait_until_idle();
        self.unread().iter().map(|(_, email)| format!("{}: {}", email.to[0], email.subject())).collect()
    }

    pub fn unread(&self) -> Vec<(usize, smtp::Email)> {
        self.relay
            .emails()
            .into_iter()
            .enumerate()
            .filter(|(place, _)| !self.read.borrow().contains(place))
            .collect()
    }
}

#[track_caller]
pub fn assert_contains_all(text: &str, parts: &[&str]) {
    for part in parts {
        assert!(text.contains(part), "no {part:?} in:\n{text}");
    }
}

/// The first link in a text that has this in it.
#[track_caller]
pub fn link(text: &str, part: &str) -> String {
    let found = text.split_whitespace().find(|word| word.starts_with("http") && word.contains(part));
    found.unwrap_or_else(|| panic!("no link with {part} in:\n{text}")).to_owned()
}

/// The screens of the app that need no incident.
pub const SCREENS: [&str; 12] = [
    "/app/",
    "/app/incidents",
    "/app/on_call",
    "/app/page",
    "/app/services",
    "/app/policies",
    "/app/check",
    "/app/reports",
    "/app/reports?of=services",
    "/app/reports?of=noise",
    "/app/reports?of=promise",
    "/app/me",
];

/// Bob is on call for `shop` this week, and Carol the next. Dan is in `backup`.
pub fn office() -> Office {
    office_at(None)
}

/// As [`office`], with the clock set to `time`.
pub fn office_at(time: Option<&str>) -> Office {
    let office = Office::open_at(time, "");
    office.run(
        "for name in bob carol dan; do pd user create \"$name <$name@example.org>\"; done
        pd schedule create primary --weekly bob,carol; pd schedule create backup --weekly dan,carol
        pd team create store bob carol dan
        pd policy create ops primary backup --team store; pd service create shop --policy ops",
    );
    office
}

pub fn status(office: &Office, number: u32) -> String {
    office.run(&format!("pd show {number} --jq .status")).trim().to_owned()
}

pub fn signed_in(office: &Office, name: &str) -> Browser {
    let mut browser = Browser::default();
    let page = browser.open(office.run(&format!("pd user login {name} --jq .url")).trim());
    browser.press(&page, "Sign in", &[]).shows(200, &["Page someone"]);
    browser
}
