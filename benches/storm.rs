//! Sends an alert storm through the real binary: 5,000 events on 50 services, for 20 people with push, SMS and
//! email. Halfway through, the push provider stops responding. In a second phase, so many services page one person
//! that the hourly SMS cap is reached.
//!
//! `cargo bench --bench storm` prints what the providers received, and fails if a bound is exceeded.
#![allow(clippy::unwrap_used, clippy::print_stdout, reason = "a benchmark")]

use std::collections::{BTreeMap, BTreeSet};
use std::process::ExitCode;
use std::time::Duration;

use pd_base::clock::{Clock as _, SystemClock};
use pd_domain::notification::limits::SLOW_PROVIDER_TIMEOUT;
use pd_domain::user::channel::Channel;
use pd_kit::mocks::{pushover, smtp, twilio};
use pd_kit::rig::{self, Rig, poll};
use serde_json::{Value, json};

const SERVICES: usize = 50;
const PEOPLE: usize = 20;
/// Number of alerts per service. Every fifth alert is critical, so each critical alert arrives after several
/// warnings.
const ALERTS: usize = 20;
const REPEATS: usize = 5;
/// The time between one service failing and the next.
const PACE: Duration = Duration::from_millis(500);
const FIRST_PAGE_MAX: Duration = Duration::from_secs(5);
/// The deadline by which every incident must have been mentioned in a message.
const TIMEOUT: Duration = Duration::from_secs(150);
/// How long high-urgency pages are delayed once the cap is reached.
const CAPPED_WAIT: Duration = Duration::from_secs(300);

struct Providers {
    push: pushover::Server,
    sms: twilio::Server,
    email: smtp::Server,
}

impl Providers {
    fn pushes(&self, person: usize) -> Vec<String> {
        let theirs = self.push.messages().into_iter().filter(|message| message["user"] == push_key(person));
        theirs.map(|message| format!("{} {}", message["title"], message["message"])).collect()
    }

    fn texts(&self, person: usize) -> Vec<String> {
        self.sms.sent_to(&phone(person)).iter().map(|sms| sms.get("Body").to_owned()).collect()
    }

    fn has_paged(&self, service: usize) -> bool {
        let person = service % PEOPLE;
        let title = format!("critical of s{service:02}");
        self.pushes(person).iter().chain(&self.texts(person)).any(|text| text.contains(&title))
    }
}

fn main() -> ExitCode {
    let providers = Providers {
        push: pushover::Server::start(),
        sms: twilio::Server::start(),
        email: smtp::Server::start(),
    };
    let mut rig = Rig::prepare("");
    let token = rig.secret_file("pushover", pushover::TOKEN);
    let push = format!("[deliver.pushover]\nurl = '{}'\ntoken_file = '{token}'\n", providers.push.url());
    let sms = providers.sms.config(&rig.secret_file("twilio", twilio::TOKEN));
    rig.configure(&format!("{push}{}{sms}callbacks = true\n", providers.email.config()));
    rig.up();
    rig.apply(&configuration());

    let delays = storm(&rig.context().address, &providers);
    let (before, after) = delays.split_at(SERVICES / 2);
    let slowest = |delays: &[Duration]| delays.iter().max().unwrap().as_secs_f64();
    let (unmentioned, mentioned_twice) = mentions(&rig, SERVICES * ALERTS);
    let max_per_person = |messages: fn(&Providers, usize) -> Vec<String>| {
        (0..PEOPLE).map(|person| messages(&providers, person).len()).max().unwrap() as f64
    };
    let cap = |channel: Channel| f64::from(channel.spec().hourly_max.unwrap());
    let mut all: Vec<String> =
        (0..PEOPLE).flat_map(|person| [providers.pushes(person), providers.texts(person)].concat()).collect();
    all.extend(providers.email.emails().iter().map(smtp::Email::message_id));
    let repeated = all.len() - all.iter().collect::<BTreeSet<_>>().len();

    println!(
        "{} events, {} incidents, {} messages",
        SERVICES * ALERTS * REPEATS,
        SERVICES * ALERTS,
        all.len()
    );
    drop(rig);
    let capped = beyond_the_cap();
    println!("{SERVICES} services of one person: {} text messages at once", capped.texts_immediate);
    let mut passed = true;
    for (what, value, bound) in [
        ("slowest first critical page of a service, s", slowest(before), FIRST_PAGE_MAX.as_secs_f64()),
        (
            "the same by SMS while push is silent, s",
            slowest(after),
            (SLOW_PROVIDER_TIMEOUT + FIRST_PAGE_MAX).as_secs_f64(),
        ),
        ("most push messages to a person", max_per_person(Providers::pushes), cap(Channel::Pushover)),
        ("most text messages to a person", max_per_person(Providers::texts), cap(Channel::Sms)),
        ("incidents not mentioned to their assignee", unmentioned as f64, 0.0),
        ("repeated messages", (repeated + mentioned_twice) as f64, 0.0),
        ("at the cap: difference from it", (capped.texts_immediate as f64 - cap(Channel::Sms)).abs(), 0.0),
        ("at the cap: messages for the rest", capped.texts_later as f64, 1.0),
        ("at the cap: incidents not mentioned once", capped.not_mentioned_once as f64, 0.0),
    ] {
        println!("{what:<46} {:>6} (at most {bound})", (value * 100.0).round() / 100.0);
        passed &= value <= bound;
    }
    if passed { ExitCode::SUCCESS } else { ExitCode::FAILURE }
}

struct Capped {
    texts_immediate: usize,
    /// Number of additional SMS messages sent after `CAPPED_WAIT`.
    texts_later: usize,
    not_mentioned_once: usize,
}

/// Triggers incidents on all services, with one person on call for all of them. Each service's first page is a
/// separate message until the hourly SMS cap is reached.
///
/// This phase needs a controllable clock. Reading that clock is slower, so the phase runs on a separate server.
fn beyond_the_cap() -> Capped {
    let sms = twilio::Server::start();
    let mut rig = Rig::prepare("");
    let settings = sms.config(&rig.secret_file("twilio", twilio::TOKEN));
    rig.configure(&format!("{settings}callbacks = true\n"));
    rig.control_clock();
    rig.up();
    let mut configuration = configuration();
    configuration["users"][0]["notification_rules"] = json!([{"urgency": "high", "contact_method": "sms"}]);
    for service in 0..SERVICES {
        configuration["services"][service]["escalation_policy"] = "p0".into();
    }
    rig.apply(&configuration);
    let texts = || sms.sent_to(&phone(0)).len();
    for service in 0..SERVICES {
        let event = rig::event(&routing_key(service), "trigger", &format!("s{service:02}"));
        assert_eq!(rig.post_event(&event).status, 202);
    }
    rig.wait_until_idle();
    let texts_immediate = texts();
    rig.advance_clock(CAPPED_WAIT);
    // Overdue timers fire only when the next input arrives, so send an event.
    rig.post_event(&rig::event(&routing_key(0), "trigger", "s00"));
    let (unmentioned, mentioned_twice) = mentions(&rig, SERVICES);
    Capped {
        texts_immediate,
        texts_later: texts() - texts_immediate,
        not_mentioned_once: unmentioned + mentioned_twice,
    }
}

/// Runs the storm. Returns, for each service, the time from its first critical event until a provider received the
/// page.
fn storm(address: &str, providers: &Providers) -> Vec<Duration> {
    let clock = &SystemClock::new();
    let fail = move |service: usize| {
        let mut connection = rig::http::Connection::open(address).unwrap();
        std::thread::scope(|scope| {
            let mut first_page = None;
            for alert in (0..ALERTS).cycle().take(ALERTS * REPEATS) {
                let severity = if alert % 5 == 4 { "critical" } else { "warning" };
                if severity == "critical" && first_page.is_none() {
                    let began = clock.monotonic();
                    first_page = Some(scope.spawn(move || {
                        poll(TIMEOUT, || providers.has_paged(service));
                        clock.monotonic() - began
                    }));
                }
                let event = json!({
                    "routing_key": routing_key(service), "event_action": "trigger", "dedup_key": alert.to_string(),
                    "payload": {"summary": format!("{severity} of s{service:02}"), "source": "storm", "severity": severity},
                });
                let response =
                    connection.request("POST", "/v2/enqueue", "", Some(event.to_string().as_bytes()));
                assert_eq!(response.unwrap().status, 202);
            }
            first_page.unwrap().join().unwrap()
        })
    };
    let wave = |services: std::ops::Range<usize>| -> Vec<Duration> {
        std::thread::scope(|scope| {
            let start = |service| {
                poll(PACE, || false);
                scope.spawn(move || fail(service))
            };
            services.map(start).collect::<Vec<_>>().into_iter().map(|thread| thread.join().unwrap()).collect()
        })
    };
    let before = wave(0..SERVICES / 2);
    (0..SERVICES * ALERTS).for_each(|_| providers.push.fail_once(pushover::Failure::Hang));
    [before, wave(SERVICES / 2..SERVICES)].concat()
}

/// Reads the timelines and returns two counts: incidents that no accepted message mentioned, and incidents that
/// were sent twice on the same channel.
fn mentions(rig: &Rig, incidents_total: usize) -> (usize, usize) {
    let mut result = (0, 0);
    poll(TIMEOUT, || {
        poll(Duration::from_secs(5), || false);
        let incidents = rig.list("/incidents", "incidents");
        let ours = incidents.iter().filter(|incident| incident["service"]["summary"] != "pd");
        let assignees: BTreeMap<_, _> = ours
            .map(|incident| (incident["id"].to_string(), &incident["assignments"][0]["assignee"]["id"]))
            .collect();
        let mut sent = Vec::new();
        for entry in rig.list("/log_entries", "log_entries") {
            let incident = entry["incident"]["id"].to_string();
            let message = &entry["channel"]["notification"];
            if message["status"] == "success" && assignees.get(&incident) == Some(&&entry["user"]["id"]) {
                sent.push((incident, message["type"].to_string()));
            }
        }
        let mentioned: BTreeSet<_> = sent.iter().map(|(incident, _)| incident).collect();
        result = (incidents_total - mentioned.len(), sent.len() - sent.iter().collect::<BTreeSet<_>>().len());
        result.0 == 0
    });
    result
}

fn configuration() -> Value {
    let email = |person: usize| format!("p{person}@example.com");
    let user = |person: usize| {
        json!({
            "email": email(person), "name": format!("p{person}"),
            "contact_methods": [
                {"type": "pushover", "address": push_key(person)},
                {"type": "sms", "address": phone(person)},
                {"type": "email", "address": email(person)},
            ],
            "notification_rules": [
                {"urgency": "high", "contact_method": "pushover"},
                {"urgency": "high", "contact_method": "sms", "delay": "10m"},
                {"urgency": "high", "contact_method": "email", "delay": "20m"},
                {"urgency": "low", "contact_method": "pushover"},
                {"urgency": "low", "contact_method": "email"},
            ],
        })
    };
    let policy = |person: usize| json!({"name": format!("p{person}"), "levels": [{"delay": "30m", "targets": [{"user": email(person)}]}]});
    let service = |service: usize| {
        json!({
            "name": format!("s{service:02}"), "escalation_policy": format!("p{}", service % PEOPLE),
            "urgency": "severity_based", "integrations": [{"name": "events", "key": routing_key(service)}],
        })
    };
    json!({
        "users": (0..PEOPLE).map(user).collect::<Value>(),
        "escalation_policies": (0..PEOPLE).map(policy).collect::<Value>(),
        "services": (0..SERVICES).map(service).collect::<Value>(),
    })
}

fn routing_key(service: usize) -> String {
    format!("5707{service:028}")
}

fn push_key(person: usize) -> String {
    pushover::key(&format!("p{person}p"))
}

fn phone(person: usize) -> String {
    format!("+49170123456{person:02}")
}
