//! One problem in a monitored system: the events that it causes, and how people respond once they are paged.

use pd_kit::mocks::twilio;
use pd_kit::rig::Rig;
use pd_kit::rig::http::Connection;
use pd_kit::rig::rng::Rng;
use serde_json::{Value, json};

use crate::providers::{Provider, Providers};
use crate::team::{self, Person, SERVICES, Team};

/// Each problem has its own host, whose name identifies the problem in a message.
const HOST_PREFIX: &str = "host-";
const HOST_DIGITS: usize = 6;
const SYMPTOMS: [&str; 4] = ["Disk is nearly full", "Error rate is high", "Latency is high", "Probe failed"];

#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub(crate) enum Course {
    /// A low-urgency problem, which the alert source resolves.
    Warning,
    /// The alert source resolves it before anyone responds.
    Transient,
    Acknowledged,
    /// The first responder misses the page, and the next one acknowledges it.
    Escalated,
}

#[derive(Clone, Copy, PartialEq, Eq, Debug)]
enum Progress {
    /// The problem lasts until a page names it, so its end never excuses a missing page.
    AwaitingPage,
    Ending {
        ticks_left: u64,
    },
    Over,
}

#[derive(Debug)]
pub(crate) struct Problem {
    number: usize,
    service: usize,
    pub(crate) course: Course,
    progress: Progress,
    /// The people to whom a provider delivered a page that names the problem or links to it, in order.
    pub(crate) reached: Vec<Person>,
    /// Ticks that began without anyone reached, although a provider for the problem's urgency was up.
    pub(crate) unreached_ticks: u32,
    /// Likewise, until the person who responds was reached.
    pub(crate) unanswered_ticks: u32,
    pub(crate) triggers_accepted: u64,
    pub(crate) resolves_accepted: u64,
}

impl Problem {
    pub(crate) fn begin(number: usize, rig: &Rig, rng: &mut Rng) -> Self {
        let course = match rng.below(10) {
            0..3 => Course::Warning,
            3..5 => Course::Transient,
            5..9 => Course::Acknowledged,
            _ => Course::Escalated,
        };
        let mut problem = Self {
            number,
            service: rng.below(SERVICES.len() as u64) as usize,
            course,
            progress: Progress::AwaitingPage,
            reached: Vec::new(),
            unreached_ticks: 0,
            unanswered_ticks: 0,
            triggers_accepted: 0,
            resolves_accepted: 0,
        };
        problem.trigger(rig, rng);
        problem
    }

    pub(crate) fn host(&self) -> String {
        format!("{HOST_PREFIX}{:0HOST_DIGITS$}", self.number)
    }

    pub(crate) fn is_over(&self) -> bool {
        self.progress == Progress::Over
    }

    pub(crate) fn awaits_page(&self) -> bool {
        self.progress == Progress::AwaitingPage
    }

    pub(crate) fn can_be_delivered(&self, providers: &Providers) -> bool {
        if self.course == Course::Warning { providers.is_up(Provider::Email) } else { providers.is_any_up() }
    }

    /// Returns the person who responds, once they have been reached.
    pub(crate) fn responder(&self) -> Option<Person> {
        self.reached.get(usize::from(self.course == Course::Escalated)).copied()
    }

    /// Returns the problem's incidents, including archived ones. There should be exactly one.
    pub(crate) fn incidents(&self, rig: &Rig) -> Vec<Value> {
        rig.list(&format!("/incidents?date_range=all&incident_key={}", self.host()), "incidents")
    }

    /// Plays what the alert source and the responders do during one tick.
    pub(crate) fn step(&mut self, rig: &Rig, team: &Team, providers: &Providers, rng: &mut Rng) {
        match (self.progress, self.responder()) {
            (Progress::Over, _) => return,
            (Progress::AwaitingPage, None) => {
                if self.can_be_delivered(providers) {
                    self.unreached_ticks += u32::from(self.reached.is_empty());
                    self.unanswered_ticks += 1;
                }
            }
            (Progress::AwaitingPage, Some(responder)) => {
                if self.needs_responder() {
                    self.acknowledge(responder, rig, team, providers.is_up(Provider::Sms) && rng.coin());
                }
                let ticks_left = if self.course == Course::Transient { 0 } else { rng.below(24) };
                self.progress = Progress::Ending { ticks_left };
            }
            (Progress::Ending { ticks_left: 0 }, responder) => {
                let resolver = responder.filter(|_| self.needs_responder() && rng.coin());
                match resolver.and_then(|person| team.token(person)) {
                    Some(token) => self.set_status("resolved", token, rig),
                    None => self.resolve_at_source(rig),
                }
                self.progress = Progress::Over;
                return;
            }
            (Progress::Ending { ticks_left }, _) => {
                self.progress = Progress::Ending { ticks_left: ticks_left - 1 }
            }
        }
        if rng.coin() {
            self.trigger(rig, rng);
        }
    }

    fn needs_responder(&self) -> bool {
        matches!(self.course, Course::Acknowledged | Course::Escalated)
    }

    fn trigger(&mut self, rig: &Rig, rng: &mut Rng) {
        let host = self.host();
        let payload = json!({
            "summary": format!("{} on {host}", SYMPTOMS[self.number % SYMPTOMS.len()]),
            "source": host,
            "severity": if self.course == Course::Warning { "warning" } else { "critical" },
            "custom_details": {
                "value": rng.below(10_000),
                "trace": format!("{:016x}{:016x}", rng.number(), rng.number()),
                "runbook": format!("https://wiki.example.com/runbooks/{}", SERVICES[self.service]),
            },
        });
        self.send(json!({"event_action": "trigger", "payload": payload}), rig);
        self.triggers_accepted += 1;
    }

    fn resolve_at_source(&mut self, rig: &Rig) {
        self.send(json!({"event_action": "resolve"}), rig);
        self.resolves_accepted += 1;
    }

    fn send(&self, mut event: Value, rig: &Rig) {
        event["routing_key"] = team::routing_key(self.service).into();
        event["dedup_key"] = self.host().into();
        let response = rig.post_event(&event);
        assert_eq!(response.status, 202, "{response}\n{}", rig.output());
    }

    fn acknowledge(&self, responder: Person, rig: &Rig, team: &Team, by_sms: bool) {
        let Some(token) = team.token(responder) else { return };
        if !by_sms {
            return self.set_status("acknowledged", token, rig);
        }
        let text = format!("ack {}", self.incidents(rig)[0]["incident_number"]);
        let sid = format!("SM{:032}", self.number);
        let (status, reply) =
            twilio::post_inbound_sms(&rig.url(), &sid, &responder.phone(), &text, twilio::TOKEN);
        assert!(status == 200 && reply.contains("acknowledged by you"), "{self:?}: {status} {reply}");
    }

    fn set_status(&self, status: &str, token: &str, rig: &Rig) {
        let path = format!("/incidents/{}", self.incidents(rig)[0]["id"].as_str().unwrap());
        let body = json!({"incident": {"status": status}}).to_string();
        let mut connection = Connection::open(&rig.context().address).unwrap();
        let response = connection.request("PUT", &path, token, Some(body.as_bytes())).unwrap();
        assert_eq!(response.status, 200, "{self:?}: {response}");
    }
}

/// Returns the numbers of the problems that a message names.
pub(crate) fn named_in(text: &str) -> impl Iterator<Item = usize> {
    text.split(HOST_PREFIX).skip(1).filter_map(|rest| rest.get(..HOST_DIGITS)?.parse().ok())
}
