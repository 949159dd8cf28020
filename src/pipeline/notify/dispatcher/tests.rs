//! Tests the dispatcher's task against misbehaving transports, using the real decision rules and a paused clock.

#![expect(clippy::unwrap_used, reason = "a test")]

mod providers;
mod shutdown;

use std::collections::BTreeSet;
use std::sync::Mutex;
use std::sync::atomic::AtomicUsize;
use std::sync::atomic::Ordering::SeqCst;

use futures_util::future::BoxFuture;
use pd_base::clock::{Clock, VirtualClock};
use pd_base::ids::{Ids, SystemIds};
use pd_domain::fact::Fact as IncidentsFact;
use pd_domain::id::{ContactMethodId, IdKey, IncidentNumber, ObjectId, UserId};
use pd_domain::incident::{CancelReason, Incident, NotifyOutcome, PageId, Status};
use pd_domain::notification::page::{PageContact, PageStep, UserPaged};
use pd_domain::notification::purpose::Purpose;
use pd_domain::notify::decide::decide;
use pd_domain::state::Account;
use pd_domain::user::{ContactHealth, ContactMethod, Role, Urgency, User};
use tokio::sync::watch;

use super::*;
use crate::notify::transport::{self, Message};

#[cfg(test)]
use crate::notify::fixture;

const KEY: IdKey = IdKey::new([3, 4]);
const START: Timestamp = Timestamp::from_millis(1_700_000_000_000);
const US: Uuid = Uuid::from_u128(1);

/// A deterministic source of random bytes.
#[derive(Debug, Default)]
struct DeterministicIds(AtomicUsize);

impl Ids for DeterministicIds {
    fn fill(&self, bytes: &mut [u8]) {
        let n = self.0.fetch_add(7_919, SeqCst).to_le_bytes();
        bytes.iter_mut().zip(n.iter().cycle()).for_each(|(byte, n)| *byte = *n);
    }
}

type Respond = Box<dyn Fn(&Message) -> (Duration, transport::Outcome) + Send + Sync>;

/// A transport that gives scripted responses, and records the messages that it was asked to send.
struct FakeTransport {
    channel: Channel,
    timeout: Duration,
    respond: Respond,
    seen: Mutex<Vec<Message>>,
    in_flight: AtomicUsize,
    peak_in_flight: AtomicUsize,
}

impl Transport for FakeTransport {
    fn timeout(&self) -> Duration {
        self.timeout
    }

    fn send<'a>(&'a self, message: &'a Message) -> BoxFuture<'a, transport::Outcome> {
        Box::pin(async move {
            self.seen.lock().unwrap().push(message.clone());
            self.peak_in_flight.fetch_max(self.in_flight.fetch_add(1, SeqCst) + 1, SeqCst);
            let (pause, outcome) = (self.respond)(message);
            tokio::time::sleep(pause).await;
            self.in_flight.fetch_sub(1, SeqCst);
            outcome
        })
    }
}

fn fake(channel: Channel, respond: Respond) -> Arc<FakeTransport> {
    let in_flight = AtomicUsize::new(0);
    let peak_in_flight = AtomicUsize::new(0);
    Arc::new(FakeTransport {
        channel,
        timeout: Duration::from_secs(5),
        respond,
        seen: Mutex::default(),
        in_flight,
        peak_in_flight,
    })
}

fn after(ms: u64, outcome: transport::Outcome) -> (Duration, transport::Outcome) {
    (Duration::from_millis(ms), outcome)
}

fn sent() -> transport::Outcome {
    transport::Outcome::sent("ok")
}

fn connection_refused() -> transport::Outcome {
    transport::Outcome::Retry { after: None, reason: "connection refused".to_owned(), todo: None }
}

fn object(n: u64) -> ObjectId {
    KEY.object_id(n)
}

fn user_id() -> UserId {
    UserId::from(object(1))
}

/// Returns the ID of the user's contact method for a channel. The user has one per channel.
fn method_id(channel: Channel) -> ContactMethodId {
    ContactMethodId::from(object(10 + channel as u64))
}

fn incident(number: u64, status: Status) -> Incident {
    let urgency = if number.is_multiple_of(2) { Urgency::High } else { Urgency::Low };
    let sample = fixture::about(number, &format!("incident {number}")).incident;
    Incident { urgency, status, ..Arc::unwrap_or_clone(sample) }
}

/// A small installation that consists of the decision rules, the dispatcher's task, and an incident state that
/// tests can change.
struct Harness {
    clock: Arc<VirtualClock>,
    keyring: Arc<Keyring>,
    incidents: watch::Sender<IncidentsState>,
    state: State,
    dispatcher: Dispatcher,
    outcomes: mpsc::Receiver<Input>,
    facts: Vec<Fact>,
    inputs: Vec<Input>,
    shutdown: CancellationToken,
    task: Option<tokio::task::JoinHandle<()>>,
}

impl Harness {
    fn new(transports: &[Arc<FakeTransport>]) -> Self {
        let (mut harness, work) = Self::unstarted(transports);
        harness.task = Some(tokio::spawn(work));
        harness
    }

    /// Creates the harness without spawning the task. Nothing is sent until the returned future is polled.
    fn unstarted(transports: &[Arc<FakeTransport>]) -> (Self, BoxFuture<'static, ()>) {
        let clock = Arc::new(VirtualClock::new(START));
        let keyring = Arc::new(Keyring::new([5; 32]));
        let account = Account {
            id_key: KEY,
            founded_at: START,
            fallback_user: user_id(),
            epoch: 0,
            id_shifts: Vec::new(),
            default_user_role: None,
        };
        let state = IncidentsState { account: Some(account), ..Default::default() };
        let (incidents, newest) = watch::channel(state);
        let deps = Deps {
            process: US,
            clock: clock.clone(),
            ids: Arc::new(DeterministicIds::default()),
            keyring: Arc::clone(&keyring),
            links: Links::new("https://pd.example.org"),
            incidents: Arc::new(move || Arc::new(newest.borrow().clone())),
            transports: transports
                .iter()
                .map(|transport| (transport.channel, Arc::clone(transport) as Arc<dyn Transport>))
                .collect(),
        };
        let (dispatcher, task) = super::dispatcher(deps);
        let (outcomes_in, outcomes) = mpsc::channel(1_000);
        let shutdown = CancellationToken::new();
        let work = Box::pin(task.run(outcomes_in, shutdown.clone()));
        let facts = Vec::new();
        let inputs = Vec::new();
        let state = State::default();
        let mut harness = Self {
            clock,
            keyring,
            incidents,
            state,
            dispatcher,
            outcomes,
            facts,
            inputs,
            shutdown,
            task: None,
        };
        harness.add_user();
        (harness, work)
    }

    fn add_user(&mut self) {
        let key = self.keyring.new_user_key(&SystemIds);
        let seal = |text: &str| self.keyring.seal(&key, text, &SystemIds).unwrap();
        let method = |channel: Channel| ContactMethod {
            id: method_id(channel),
            channel,
            label: Arc::from("Work"),
            address: seal(if channel == Channel::Webhook { "http://hook.test/x" } else { "ann@example.org" }),
            country_code: None,
            send_short_email: false,
            secret: (channel == Channel::Webhook).then(|| seal("s3cret")),
            health: ContactHealth::default(),
        };
        let contact_methods = Channel::ALL.iter().map(|channel| method(*channel)).collect();
        let user = User {
            preferences: Default::default(),
            id: user_id(),
            email: seal("ann@example.org"),
            key,
            name: Arc::from("Ann"),
            role: Role::User,
            time_zone: Arc::from("UTC"),
            job_title: None,
            description: None,
            color: Arc::from("red"),
            created_at: START,
            contact_methods,
            notification_rules: Vec::new(),
        };
        self.incidents.send_modify(|state| {
            state.users.insert(Arc::new(user));
        });
    }

    /// Pages the user about incidents 1 to `count`.
    fn page(&mut self, count: u64, steps: &[Channel]) {
        let user = Arc::clone(&self.incidents.borrow().users[&user_id()]);
        let step = |channel: &Channel| {
            let method = user.contact_method(method_id(*channel)).unwrap();
            let id = method.id;
            let channel = method.channel;
            let contact = PageContact {
                id,
                channel,
                address: method.address.clone(),
                secret: method.secret.clone(),
                country_code: None,
            };
            PageStep { rule: None, due: START, contact }
        };
        for n in 1..=count {
            self.incidents.send_modify(|state| {
                state.incidents.insert(IncidentNumber::new(n), Arc::new(incident(n, Status::Triggered)));
                state.pages_total = n;
            });
            self.inputs.push(Input::Incidents(IncidentsFact::UserPaged(Box::new(UserPaged {
                page: PageId::new(0, n),
                number: Some(IncidentNumber::new(n)),
                source: object(2).into(),
                recipient: user_id().into(),
                urgency: Urgency::High,
                purpose: Purpose::Triggered,
                at: START,
                may_repeat: false,
                steps: steps.iter().map(step).collect(),
                spare: Vec::new(),
            }))));
        }
    }

    fn offers(&self) -> Vec<Input> {
        self.dispatcher.offers(&self.state, Channel::ALL.iter().copied(), BTreeSet::new())
    }

    /// Makes one decision, and sends the notifications that it claims.
    fn step(&mut self) {
        let mut inputs = std::mem::take(&mut self.inputs);
        while let Ok(input) = self.outcomes.try_recv() {
            inputs.push(input);
        }
        inputs.extend(self.offers());
        let decision = decide(&self.state, &inputs, self.clock.now());
        self.state = decision.state;
        self.dispatcher.send_claims(&decision.facts, &self.state, |_| true);
        self.facts.extend(decision.facts);
    }

    /// Makes decisions until no notifications are pending. Returns how long that took.
    async fn drain(&mut self) -> Duration {
        let began = self.clock.monotonic();
        self.step();
        while !self.state.notifications.is_empty() {
            assert!(self.clock.monotonic() < began + Duration::from_secs(3_600), "{:#?}", self.state);
            if let Some(Some(outcome)) =
                pd_base::clock::within(&*self.clock, Duration::from_millis(50), self.outcomes.recv()).await
            {
                self.inputs.push(outcome);
            }
            self.step();
        }
        self.clock.monotonic() - began
    }

    fn counts(&self, channel: Channel) -> crate::notify::metrics::Counts {
        self.dispatcher.metrics().counts().find(|(counted, _)| *counted == channel).unwrap().1
    }

    fn reasons(&self) -> Vec<String> {
        let ended = self.facts.iter().filter_map(|fact| match fact {
            Fact::NotificationEnded {
                outcome: NotifyOutcome::Failed { reason } | NotifyOutcome::Unknown { reason },
                ..
            } => Some(reason.to_string()),
            _ => None,
        });
        ended.collect()
    }
}

#[tokio::test(start_paused = true)]
async fn sent_message_includes_address_secret_and_incident_links() {
    let hook = fake(Channel::Webhook, Box::new(|_| after(20, sent())));
    let mut harness = Harness::new(&[Arc::clone(&hook)]);
    harness.page(1, &[Channel::Webhook]);
    harness.drain().await;
    let seen = hook.seen.lock().unwrap();
    let message = &seen[0];
    assert_eq!((seen.len(), message.id_text().as_str()), (1, "0-1-0"));
    assert_eq!(
        (message.to.address.as_str(), message.to.secret.as_deref()),
        ("http://hook.test/x", Some("s3cret"))
    );
    assert_eq!((&*message.to.name, message.may_repeat), ("Ann", false));
    let about = &message.about()[0];
    assert_eq!(about.self_url, format!("https://pd.example.org/incidents/{}", about.id));
    assert!(about.html_url.starts_with("https://pd.example.org/i/1?s="), "{}", about.html_url);
    assert!(
        matches!(harness.facts.last(), Some(Fact::PageSettled { reached: true, .. })),
        "{:?}",
        harness.facts
    );
}

#[tokio::test(start_paused = true)]
async fn concurrent_webhooks_to_one_receiver_stay_within_limit() {
    let hook = fake(Channel::Webhook, Box::new(|_| after(20, sent())));
    let mut harness = Harness::new(&[Arc::clone(&hook)]);
    harness.page(2_000, &[Channel::Webhook]);
    let took = harness.drain().await;
    assert_eq!(harness.counts(Channel::Webhook).sent, 2_000);
    assert_eq!(hook.peak_in_flight.load(SeqCst), Channel::Webhook.spec().limits.per_contact);
    // 2,000 sends of 20 ms each, 64 at a time, take 0.63 s if no permit is ever idle.
    assert!(took < Duration::from_secs(1), "{took:?}");
}

#[tokio::test(start_paused = true)]
async fn recheck_before_sending_cancels_unneeded_notifications() {
    let email = fake(Channel::Email, Box::new(|_| after(20, sent())));
    let mut harness = Harness::new(&[Arc::clone(&email)]);
    harness.page(5, &[Channel::Email]);
    harness.step();
    // Two of the incidents change after their notifications are claimed, but before they are sent.
    harness.incidents.send_modify(|state| {
        state.incidents.insert(IncidentNumber::new(1), Arc::new(incident(1, Status::Acknowledged)));
        state.incidents.remove(&IncidentNumber::new(3));
    });
    harness.drain().await;
    let notified: Vec<Vec<u64>> = (email.seen.lock().unwrap().iter())
        .map(|message| message.about().iter().map(|about| about.incident.number.get()).collect())
        .collect();
    assert_eq!(notified, [vec![4, 2, 5]], "notifications should be ordered by urgency, then newest first");
    let cancelled: Vec<_> = (harness.facts.iter())
        .filter_map(|fact| match fact {
            Fact::NotificationsCancelled { number: Some(number), reason, .. } => {
                Some((number.get(), *reason))
            }
            _ => None,
        })
        .collect();
    assert_eq!(cancelled, [(1, CancelReason::Acknowledged), (3, CancelReason::Resolved)]);
    assert_eq!(harness.counts(Channel::Email).cancelled, 2);
}

#[tokio::test(start_paused = true)]
async fn message_is_held_until_incident_state_catches_up() {
    let hook = fake(Channel::Webhook, Box::new(|_| after(20, sent())));
    let mut harness = Harness::new(&[Arc::clone(&hook)]);
    harness.page(1, &[Channel::Webhook]);
    harness.incidents.send_modify(|state| {
        state.pages_total = 0;
        state.incidents.clear();
    });
    harness.step();
    tokio::time::sleep(Duration::from_secs(3)).await;
    assert!(hook.seen.lock().unwrap().is_empty());
    harness.page(1, &[Channel::Webhook]);
    harness.inputs.clear();
    let took = harness.drain().await;
    assert_eq!(hook.seen.lock().unwrap().len(), 1);
    assert!(took < Duration::from_secs(1), "{took:?}");
}

#[tokio::test(start_paused = true)]
async fn message_is_not_sent_after_its_claim_expires() {
    let hook = fake(Channel::Webhook, Box::new(|_| after(20, sent())));
    let mut harness = Harness::new(&[Arc::clone(&hook)]);
    harness.page(1, &[Channel::Webhook]);
    harness.incidents.send_modify(|state| state.pages_total = 0);
    harness.step();
    tokio::time::sleep(Duration::from_secs(11)).await;
    assert_eq!(harness.counts(Channel::Webhook).postponed, 1);
    assert!(hook.seen.lock().unwrap().is_empty());
    // Simulate a claim whose deadline passed while it was being appended.
    let claim = Fact::NotificationsClaimed {
        ids: vec!["0-1-0".parse().unwrap()],
        process: US,
        deadline: harness.clock.now().minus(Duration::from_millis(1)),
        at: harness.clock.now(),
    };
    harness.incidents.send_modify(|state| state.pages_total = 1);
    harness.dispatcher.send_claims(&[claim], &harness.state, |_| true);
    tokio::time::sleep(Duration::from_secs(1)).await;
    assert_eq!(harness.counts(Channel::Webhook).postponed, 2);
    assert!(hook.seen.lock().unwrap().is_empty());
}

#[tokio::test(start_paused = true)]
async fn hanging_transport_times_out_with_unknown_outcome() {
    let email = fake(Channel::Email, Box::new(|_| after(3_600_000, sent())));
    let mut harness = Harness::new(&[email]);
    harness.page(1, &[Channel::Email]);
    let took = harness.drain().await;
    assert_eq!(harness.reasons(), ["no response within 6 s"]);
    assert!(took < Duration::from_secs(7), "{took:?}");
    assert!(matches!(harness.facts.last(), Some(Fact::PageSettled { reached: false, unknown: true, .. })));
}

#[tokio::test(start_paused = true)]
async fn notification_fails_if_its_channel_has_no_provider() {
    let mut harness = Harness::new(&[]);
    harness.page(1, &[Channel::Sms]);
    harness.drain().await;
    assert_eq!(harness.reasons(), ["no provider is configured for SMS"]);
}

#[tokio::test(start_paused = true)]
async fn unreachable_smtp_relay_is_retried_with_backoff() {
    let down = Arc::new(std::sync::atomic::AtomicBool::new(true));
    let is_down = Arc::clone(&down);
    let respond =
        move |_: &Message| after(5, if is_down.load(SeqCst) { connection_refused() } else { sent() });
    let email = fake(Channel::Email, Box::new(respond));
    let mut harness = Harness::new(&[Arc::clone(&email)]);
    harness.page(1, &[Channel::Email]);
    for _ in 0..40 * 20 {
        tokio::time::sleep(Duration::from_millis(50)).await;
        harness.step();
    }
    // Expect five failures within a few seconds, and then probes after pauses of 5, 10 and 20 s.
    let tried = email.seen.lock().unwrap().len();
    assert!((5..=8).contains(&tried), "{tried}");
    down.store(false, SeqCst);
    harness.drain().await;
    assert_eq!(harness.counts(Channel::Email).sent + harness.counts(Channel::Email).failed, 1);
}

#[tokio::test(start_paused = true)]
async fn most_notifications_survive_a_two_minute_receiver_outage() {
    let up_at = START.plus(Duration::from_secs(120));
    let respond =
        move |message: &Message| after(5, if message.at < up_at { connection_refused() } else { sent() });
    let hook = fake(Channel::Webhook, Box::new(respond));
    let mut harness = Harness::new(&[Arc::clone(&hook)]);
    harness.page(300, &[Channel::Webhook]);
    harness.drain().await;
    let counts = harness.counts(Channel::Webhook);
    // All notifications are sent, except for a few that used up their attempts as probes.
    assert!(counts.sent > 290, "{counts:?}");
    assert_eq!(counts.sent + counts.failed, 300);
    let failed_attempts = hook.seen.lock().unwrap().iter().filter(|message| message.at < up_at).count();
    assert!(failed_attempts < 300, "{failed_attempts}");
}

#[tokio::test(start_paused = true)]
async fn retries_of_simultaneous_failures_are_spread_out() {
    let requests = AtomicUsize::new(0);
    let every_other = move |_: &Message| {
        let works = requests.fetch_add(1, SeqCst).is_multiple_of(2);
        after(1_000, if works { sent() } else { connection_refused() })
    };
    let hook = fake(Channel::Webhook, Box::new(every_other));
    let mut harness = Harness::new(&[Arc::clone(&hook)]);
    harness.page(300, &[Channel::Webhook]);
    harness.drain().await;
    let seen = hook.seen.lock().unwrap();
    let mut ids = BTreeSet::new();
    let (first, retries): (Vec<_>, Vec<_>) = seen.iter().partition(|message| ids.insert(message.id));
    // Sends run 64 at a time and take a second each. First attempts must not be delayed by retries.
    let last = first.iter().map(|message| message.at.since(START)).max().unwrap();
    assert!(first.len() == 300 && last < Duration::from_secs(6), "{} until {last:?}", first.len());
    let concurrent_with = |at| {
        retries.iter().filter(|retry| retry.at >= at && retry.at.since(at) < Duration::from_secs(1)).count()
    };
    let peak = retries.iter().map(|message| concurrent_with(message.at)).max().unwrap();
    assert!(
        (1..=6).contains(&peak),
        "expected 1 to 6 concurrent retries, got {peak} ({} retries in total)",
        retries.len()
    );
}
