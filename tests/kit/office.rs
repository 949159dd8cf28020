//! A server with an email relay and a team, for tests that simulate the team's users.

use std::cell::{Cell, RefCell};
use std::collections::BTreeSet;
use std::time::Duration;

use crate::mocks::smtp;
use crate::rig::Rig;
use crate::rig::browser::Browser;
use pd_base::clock::{Clock as _, SystemClock};
use pd_base::time::Timestamp;

/// A generous timeout, because the machine may be busy with other tests.
pub const LIMIT: Duration = Duration::from_secs(90);

/// A server with an email relay, a working public URL for links, and a clock that tests can advance.
pub struct Office {
    pub rig: Rig,
    pub relay: smtp::Server,
    /// Indices of the emails that [`wait_for_email`](Self::wait_for_email) has already returned.
    read: RefCell<BTreeSet<usize>>,
    ahead: RefCell<Duration>,
    /// The number of emails that had arrived when the clock was last advanced.
    settled_emails: Cell<usize>,
}

impl Office {
    pub fn open(config: &str) -> Self {
        Self::open_at(None, config)
    }

    pub fn open_at(time: Option<&str>, config: &str) -> Self {
        Self::start(Rig::prepare(""), time, config)
    }

    /// Opens an office whose clock stays at this Unix time, in seconds, until [`wait`](Self::wait) advances it.
    pub fn open_with_stopped_clock(seconds: &str) -> Self {
        let mut rig = Rig::prepare("");
        rig.stop_clock_at(seconds);
        Self::start(rig, None, "")
    }

    fn start(mut rig: Rig, time: Option<&str>, config: &str) -> Self {
        let relay = smtp::Server::start();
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
        // Start once to get an address, which is needed for `public_url`.
        office.rig.up();
        office.rig.keep_address();
        let local = "[deliver.ntfy]\nallow = '127.0.0.1'\n[deliver.webhook]\nallow = '127.0.0.1'\n[deliver.web_push]\nallow = '127.0.0.1'";
        let url = office.rig.url();
        let relay = office.relay.config();
        office.rig.configure(&format!("public_url = '{url}'\n{config}\n{relay}\n{local}"));
        office.rig.restart();
        office
    }

    pub fn url(&self, path: &str) -> String {
        format!("{}{path}", self.rig.url())
    }

    pub fn wait(&self, time: Duration) {
        // An email arrives before the server records it as sent. If the clock jumps in between, the claim expires
        // and the page counts as undelivered. To avoid that race, wait for the server to be idle if new emails have
        // arrived.
        let emails = self.relay.emails().len();
        if self.settled_emails.replace(emails) != emails && self.rig.is_up() {
            self.rig.wait_until_idle();
        }
        *self.ahead.borrow_mut() += time;
        self.rig.advance_clock(time);
    }

    /// Advances the clock past the 30 seconds in which a second email to the same address would be held back.
    pub fn skip_bundling_window(&self) {
        self.wait(Duration::from_secs(30));
    }

    pub fn go_to(&self, time: &str) {
        let now = SystemClock::new().now().plus(*self.ahead.borrow());
        self.wait(Duration::from_secs(Timestamp::parse(time).unwrap().since(now).as_secs() + 1));
    }

    /// Runs a script, asserts that it exits with `code`, and returns its combined output. Within the script,
    /// `as NAME pd …` runs a command with that user's own configuration directory.
    #[track_caller]
    pub fn run_with_exit_code(&self, code: i32, script: &str) -> String {
        let own_home = "as() { XDG_CONFIG_HOME=$HOME/homes/$1 \"${@:2}\"; }";
        let output = self.rig.shell(&format!("exec 2>&1; {own_home}\n{}{script}", self.rig.share_clock()));
        let stdout = String::from_utf8_lossy(&output.stdout).into_owned();
        assert_eq!(output.status.code(), Some(code), "{script}\n{stdout}\n{}", self.rig.output());
        stdout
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

    /// Invites `NAME@example.org` and signs in their CLI.
    #[track_caller]
    pub fn add_signed_in_user(&self, name: &str, options: &str) {
        self.run(&format!(
            "as {name} pd login $(pd user invite {name}@example.org --print {options} --jq .url)"
        ));
    }

    /// Waits until `name` has an unread email whose subject contains `subject`. Marks the email as read, and
    /// returns its subject and body.
    #[track_caller]
    pub fn wait_for_email(&self, name: &str, subject: &str) -> String {
        let is_match = |email: &smtp::Email| {
            email.to == [format!("{name}@example.org")] && email.subject().contains(subject)
        };
        let mut found = None;
        crate::rig::poll(LIMIT, || {
            found = self.unread().into_iter().find(|(_, email)| is_match(email));
            found.is_some()
        });
        let (index, email) =
            found.unwrap_or_else(|| panic!("{name} was not told {subject:?}: {:#?}", self.unread_subjects()));
        self.read.borrow_mut().insert(index);
        format!("{}\n{}", email.subject(), email.text())
    }

    /// Returns the recipient and subject of each unread email, once the server is idle.
    pub fn unread_subjects(&self) -> Vec<String> {
        self.rig.wait_until_idle();
        self.unread().iter().map(|(_, email)| format!("{}: {}", email.to[0], email.subject())).collect()
    }

    pub fn unread(&self) -> Vec<(usize, smtp::Email)> {
        self.relay
            .emails()
            .into_iter()
            .enumerate()
            .filter(|(index, _)| !self.read.borrow().contains(index))
            .collect()
    }
}

#[track_caller]
pub fn assert_contains_all(text: &str, parts: &[&str]) {
    for part in parts {
        assert!(text.contains(part), "no {part:?} in:\n{text}");
    }
}

/// Returns the first link in `text` that contains `part`.
#[track_caller]
pub fn link(text: &str, part: &str) -> String {
    let found = text.split_whitespace().find(|word| word.starts_with("http") && word.contains(part));
    found.unwrap_or_else(|| panic!("no link with {part} in:\n{text}")).to_owned()
}

/// The paths of the app screens that do not refer to a specific incident.
pub const SCREENS: [&str; 16] = [
    "/app/",
    "/app/incidents",
    "/app/on_call",
    "/app/page",
    "/app/services",
    "/app/policies",
    "/app/check",
    "/app/teams",
    "/app/users",
    "/app/reports",
    "/app/reports?of=people",
    "/app/reports?of=incidents",
    "/app/reports?of=services",
    "/app/reports?of=noise",
    "/app/reports?of=promise",
    "/app/me",
];

/// Creates an office in which Bob is on call for `shop` this week and Carol next week. Dan is on the `backup`
/// schedule.
pub fn office() -> Office {
    office_at(None)
}

/// Like [`office`], but with the clock set to `time`.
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
