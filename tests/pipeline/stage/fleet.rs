//! Complete processes that share one store. Each has an intake, both stages, a dispatcher, and transports that the
//! test controls.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::{Arc, Mutex};
use std::time::Duration;

use futures_util::future::BoxFuture;
use pd_domain::access::actor::Actor;
use pd_domain::command::{
    Command, CommandOutput, CommandResult, IncidentChange, NewContactMethod, NewIncident,
    NotificationRuleFields, Operation, StatusChange,
};
use pd_domain::decide::input::Input;
use pd_domain::event::routing_key::RoutingKey;
use pd_domain::id::{ContactMethodId, UserId};
use pd_domain::notification::id::NotificationId;
use pd_domain::state::State;
use pd_domain::user::{Channel, Occasion, Urgency};
use pd_pipeline::incidents::Incidents;
use pd_pipeline::ingest::{self, Admission, CommandIntake, LatestState, Limits, SubmitError, Writer};
use pd_pipeline::keyring::Keyring;
use pd_pipeline::notify::compose::Links;
use pd_pipeline::notify::dispatcher::{Deps, dispatcher};
use pd_pipeline::notify::stage::Notify;
use pd_pipeline::notify::transport::{Message, Outcome, Transport};
use pd_pipeline::overload::StageProgress;
use pd_pipeline::stage::{Handle, Loop, NoCrashMarker, PeerSettings, Settings, Sharing, Wakeup, WorkKind};
use pd_store::journal::{JournalName, Seq};
use tokio::sync::watch;
use tokio::task::JoinHandle;
use tokio_util::sync::CancellationToken;

use super::fixture::Fixture;
use super::incident_rules::bootstrap;

/// How a process's transport behaves.
#[derive(Clone, Copy, PartialEq, Eq, Debug, Default)]
pub(super) enum TransportMode {
    #[default]
    Works,
    /// Fails with a retryable error.
    Broken,
    /// Accepts the message but never responds.
    Hangs,
}

/// The process, channel and notification ID of each message that was handed to a provider, in order.
pub(super) type Sent = Arc<Mutex<Vec<(u32, Channel, NotificationId)>>>;

pub(super) struct Fleet {
    pub(super) fixture: Fixture,
    pub(super) processes: BTreeMap<u32, Process>,
    /// The messages that were handed to working or hanging transports.
    pub(super) sent: Sent,
    pub(super) transport_modes: Arc<Mutex<BTreeMap<(u32, Channel), TransportMode>>>,
    keyring: Arc<Keyring>,
    /// Whether only one process runs at a time, as on SQLite.
    is_exclusive: bool,
}

/// A running process.
pub(super) struct Process {
    pub(super) incidents: Handle<Incidents>,
    pub(super) notify: Handle<Notify>,
    pub(super) commands: CommandIntake,
    tasks: Vec<JoinHandle<()>>,
}

struct FakeTransport {
    process: u32,
    channel: Channel,
    sent: Sent,
    modes: Arc<Mutex<BTreeMap<(u32, Channel), TransportMode>>>,
}

impl Transport for FakeTransport {
    fn timeout(&self) -> Duration {
        Duration::from_secs(5)
    }

    fn send<'a>(&'a self, message: &'a Message) -> BoxFuture<'a, Outcome> {
        Box::pin(async move {
            let mode =
                self.modes.lock().unwrap().get(&(self.process, self.channel)).copied().unwrap_or_default();
            if mode == TransportMode::Broken {
                return Outcome::Retry { after: None, reason: "no route".to_owned(), todo: None };
            }
            self.sent.lock().unwrap().push((self.process, self.channel, message.id.unwrap()));
            if mode == TransportMode::Hangs {
                std::future::pending::<()>().await;
            }
            Outcome::sent("ok")
        })
    }
}

/// Exposes a stage handle's read positions to the intake.
struct HandleState(Handle<Incidents>);

impl LatestState for HandleState {
    fn latest(&self) -> BoxFuture<'_, Option<Arc<State>>> {
        Box::pin(async move { None })
    }

    fn consumed(&self, log: &JournalName) -> Seq {
        self.0.consumed(log)
    }

    fn stage_progress(&self, _: &JournalName) -> StageProgress {
        StageProgress::default()
    }
}

impl Fleet {
    /// Creates a new installation and starts these processes, each with email, console and webhook providers.
    pub(super) async fn new(fixture: Fixture, processes: &[u32]) -> Self {
        Self::create(fixture, processes, false).await
    }

    /// Starts a new installation in which process 1 has exclusive access to the store, as on SQLite.
    pub(super) async fn exclusive(fixture: Fixture) -> Self {
        Self::create(fixture, &[1], true).await
    }

    async fn create(fixture: Fixture, processes: &[u32], is_exclusive: bool) -> Self {
        let mut fleet = Self {
            fixture,
            processes: BTreeMap::new(),
            sent: Sent::default(),
            transport_modes: Arc::default(),
            keyring: Arc::new(Keyring::new([1; 32])),
            is_exclusive,
        };
        for process in processes {
            fleet.start(*process, &[Channel::Email, Channel::Console, Channel::Webhook]).await;
        }
        let Input::Command(command) = bootstrap(&fleet.fixture, RoutingKey::from_random([7; 16])) else {
            panic!("not a command")
        };
        let Command { actor, operation, .. } = *command;
        let first = &fleet.processes[&processes[0]];
        assert!(matches!(first.commands.submit(actor, None, operation).await, Ok(CommandResult::Done(_))));
        fleet.add_contact_method(processes[0], Channel::Email, "ann@example.com").await;
        fleet
    }

    /// Gives the administrator a contact method that is notified without delay.
    pub(super) async fn add_contact_method(&self, process: u32, channel: Channel, address: &str) {
        let actor = self.actor();
        let user = actor.user.unwrap();
        let submit = async |operation| match self.processes[&process]
            .commands
            .submit(actor, None, operation)
            .await
            .unwrap()
        {
            CommandResult::Done(CommandOutput::Object(id)) => id,
            other => panic!("{other:?}"),
        };
        let key = self.state().users[&user].key.clone();
        let method = NewContactMethod {
            channel,
            label: "Default".into(),
            address: self.keyring.seal(&key, address, &*self.fixture.ids).unwrap(),
            country_code: None,
            send_short_email: false,
            secret: None,
        };
        let method = submit(Operation::CreateContactMethod { user, method: Box::new(method) }).await;
        for urgency in [Urgency::High, Urgency::Low] {
            let contact_method = ContactMethodId::from(method);
            let rule =
                NotificationRuleFields { urgency, delay: Duration::ZERO, contact_method, on: Occasion::Page };
            submit(Operation::CreateNotificationRule { user, rule }).await;
        }
    }

    /// Starts a process with providers for these channels.
    pub(super) async fn start(&mut self, process: u32, channels: &[Channel]) {
        let (env, _) = self.fixture.process_env(process);
        let incidents_wakeup = Wakeup::default();
        let notify_wakeup = Wakeup::default();
        let peers = PeerSettings::default();
        let sharing = if self.is_exclusive { Sharing::Exclusive } else { Sharing::Shared(peers.clone()) };
        let settings = Settings { sharing, ..Settings::default() };
        let stage = Incidents::new(notify_wakeup.clone());
        let crash_marker = || Box::new(NoCrashMarker);
        let (incidents_loop, incidents) =
            Loop::load(stage, env.clone(), settings.clone(), incidents_wakeup.clone(), crash_marker())
                .await
                .unwrap();
        let transport = |channel: &Channel| {
            let sent = Arc::clone(&self.sent);
            let modes = Arc::clone(&self.transport_modes);
            let fake = FakeTransport { process, channel: *channel, sent, modes };
            (*channel, Arc::new(fake) as Arc<dyn Transport>)
        };
        let state = incidents.state.clone();
        let (dispatcher, send_loop) = dispatcher(Deps {
            process: env.process,
            clock: Arc::clone(&env.clock),
            ids: Arc::clone(&env.ids),
            keyring: Arc::clone(&self.keyring),
            links: Links::new("https://pd.example"),
            incidents: Arc::new(move || Arc::clone(&state.borrow())),
            transports: channels.iter().map(transport).collect(),
        });
        let stage = Notify::new(dispatcher, incidents_wakeup.clone(), 0);
        let stage =
            if self.is_exclusive { stage.sending_early() } else { stage.with_peers(peers.stall_timeout * 2) };
        let (notify_loop, notify) =
            Loop::load(stage, env.clone(), settings, notify_wakeup, crash_marker()).await.unwrap();
        let intake_deps = ingest::Deps {
            store: Arc::clone(&env.intakes),
            clock: Arc::clone(&env.clock),
            ids: Arc::clone(&env.ids),
            process: env.process,
            node: format!("node {process}"),
            wakeup: incidents_wakeup,
            state: incidents.state.clone(),
            latest: Arc::new(HandleState(incidents.clone())),
            buffer: None,
            closed: watch::channel(None).1,
        };
        let intake = ingest::register(&intake_deps).await.unwrap();
        let admission = Admission::new(&Limits::default(), Arc::clone(&intake_deps.clock));
        let (writer, write_loop) = Writer::commands(intake_deps.clone(), intake.into(), admission.clone());
        let commands = CommandIntake::new(intake_deps, writer, admission);
        let tasks = vec![
            tokio::spawn(async { drop(incidents_loop.run().await) }),
            tokio::spawn(async { drop(notify_loop.run().await) }),
            tokio::spawn(send_loop.run(notify.local.clone(), CancellationToken::new())),
            tokio::spawn(write_loop),
        ];
        self.processes.insert(process, Process { incidents, notify, commands, tasks });
    }

    /// Kills a process without a graceful shutdown.
    pub(super) async fn kill(&mut self, process: u32) {
        for task in self.processes.remove(&process).unwrap().tasks {
            task.abort();
            drop(task.await);
        }
    }

    /// Stops all processes.
    pub(super) async fn shutdown(mut self) {
        for process in self.processes.keys().copied().collect::<Vec<_>>() {
            self.kill(process).await;
        }
    }

    /// Returns the operation that creates an incident with this title.
    pub(super) fn incident(&self, title: &str) -> Operation {
        let state = self.state();
        let service = *state.services.keys().next().unwrap();
        Operation::CreateIncident(Box::new(NewIncident {
            title: title.into(),
            service,
            urgency: None,
            priority: None,
            details: None,
            incident_key: None,
            assignees: Vec::new(),
            policy: None,
            conference_bridge: None,
        }))
    }

    pub(super) async fn open(&self, process: u32, title: &str) -> Result<CommandResult, SubmitError> {
        self.processes[&process].commands.submit(self.actor(), None, self.incident(title)).await
    }

    pub(super) async fn resolve(&self, process: u32) {
        let change = |number| IncidentChange {
            status: Some(StatusChange::Resolved),
            if_open: true,
            ..IncidentChange::of(number)
        };
        let changes = self.state().incidents.keys().copied().map(change).collect();
        let operation = Operation::UpdateIncidents(changes);
        self.processes[&process].commands.submit(self.actor(), None, operation).await.unwrap();
    }

    pub(super) fn actor(&self) -> Actor {
        let user: UserId = *self.state().users.keys().next().unwrap();
        Actor { user: Some(user), token: None }
    }

    /// Returns the state of any process in which the account already exists.
    fn state(&self) -> Arc<State> {
        let states = self.processes.values().map(|process| process.incidents.state.borrow().clone());
        states.into_iter().find(|state| state.account.is_some()).unwrap()
    }

    /// Returns the processes that are consuming inputs for the incidents stage and for the notify stage,
    /// respectively.
    pub(super) fn consumers(&self) -> (BTreeSet<u32>, BTreeSet<u32>) {
        let is_consuming = |works_on: Option<Vec<WorkKind>>| works_on.unwrap().contains(&WorkKind::Consuming);
        let consumers_of = |work_of: fn(&Process) -> Option<Vec<WorkKind>>| {
            self.processes
                .iter()
                .filter(|(_, running)| is_consuming(work_of(running)))
                .map(|(process, _)| *process)
                .collect()
        };
        (
            consumers_of(|process| process.incidents.status.borrow().works_on.clone()),
            consumers_of(|process| process.notify.status.borrow().works_on.clone()),
        )
    }

    /// Returns the process that sent each message on this channel, in order.
    pub(super) fn senders_on(&self, channel: Channel) -> Vec<u32> {
        let sent = self.sent.lock().unwrap();
        sent.iter().filter(|(_, on, _)| *on == channel).map(|(process, ..)| *process).collect()
    }

    /// Asserts that no notification was handed to a provider twice.
    pub(super) fn assert_no_message_repeated(&self) {
        let sent = self.sent.lock().unwrap();
        let ids: BTreeSet<_> = sent.iter().map(|(_, _, id)| *id).collect();
        assert_eq!(ids.len(), sent.len(), "{sent:?}");
    }
}
