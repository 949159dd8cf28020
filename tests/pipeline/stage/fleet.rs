//! Complete processes on one store: doors, both stages, senders, and transports that a test controls.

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

/// How the transport of a process behaves.
#[derive(Clone, Copy, PartialEq, Eq, Debug, Default)]
pub(super) enum TransportMode {
    #[default]
    Works,
    /// It fails for now; a retry may succeed.
    Broken,
    /// It accepts the message and never answers.
    Hangs,
}

/// What providers were handed, in order: by which process, through which channel, and which notification.
pub(super) type Sent = Arc<Mutex<Vec<(u32, Channel, NotificationId)>>>;

pub(super) struct Fleet {
    pub(super) fixture: Fixture,
    pub(super) processes: BTreeMap<u32, Process>,
    /// What working and hanging transports were handed.
    pub(super) sent: Sent,
    pub(super) transport_modes: Arc<Mutex<BTreeMap<(u32, Channel), TransportMode>>>,
    keyring: Arc<Keyring>,
    /// Only one process runs at a time, as on SQLite.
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
            let way =
                self.modes.lock().unwrap().get(&(self.process, self.channel)).copied().unwrap_or_default();
            if way == TransportMode::Broken {
                return Outcome::Retry { after: None, reason: "no route".to_owned(), todo: None };
            }
            self.sent.lock().unwrap().push((self.process, self.channel, message.id.unwrap()));
            if way == TransportMode::Hangs {
                std::future::pending::<()>().await;
            }
            Outcome::sent("ok")
        })
    }
}

/// The state as a handle shows it.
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
    /// Starts processes with email, console and webhook providers on a new installation.
    pub(super) async fn new(world: Fixture, processes: &[u32]) -> Self {
        Self::create(world, processes, false).await
    }

    /// The same with process 1 alone, as on SQLite.
    pub(super) async fn exclusive(world: Fixture) -> Self {
        Self::create(world, &[1], true).await
    }

    async fn create(world: Fixture, processes: &[u32], is_exclusive: bool) -> Self {
        let mut fleet = Self {
            fixture: world,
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
        let Command { actor, operation: ask, .. } = *command;
        let first = &fleet.processes[&processes[0]];
        assert!(matches!(first.commands.submit(actor, None, ask).await, Ok(CommandResult::Done(_))));
        fleet.add_contact_method(processes[0], Channel::Email, "ann@example.com").await;
        fleet
    }

    /// Gives the administrator a contact method that is used immediately.
    pub(super) async fn add_contact_method(&self, process: u32, channel: Channel, address: &str) {
        let actor = self.actor();
        let user = actor.user.unwrap();
        let ask = async |ask| match self.processes[&process].commands.submit(actor, None, ask).await.unwrap()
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
        let method = ask(Operation::CreateContactMethod { user, method: Box::new(method) }).await;
        for urgency in [Urgency::High, Urgency::Low] {
            let contact_method = ContactMethodId::from(method);
            let rule =
                NotificationRuleFields { urgency, delay: Duration::ZERO, contact_method, on: Occasion::Page };
            ask(Operation::CreateNotificationRule { user, rule }).await;
        }
    }

    /// Starts a process with providers for these channels.
    pub(super) async fn start(&mut self, process: u32, channels: &[Channel]) {
        let (given, _) = self.fixture.process_env(process);
        let (of_incidents, of_notify) = (Wakeup::default(), Wakeup::default());
        let many = PeerSettings::default();
        let sharing = if self.is_exclusive { Sharing::Exclusive } else { Sharing::Shared(many.clone()) };
        let settings = Settings { sharing, ..Settings::default() };
        let stage = Incidents::new(of_notify.clone());
        let mark = || Box::new(NoCrashMarker);
        let (incidents_loop, incidents) =
            Loop::load(stage, given.clone(), settings.clone(), of_incidents.clone(), mark()).await.unwrap();
        let transport = |channel: &Channel| {
            let (sent, ways) = (Arc::clone(&self.sent), Arc::clone(&self.transport_modes));
            let fake = FakeTransport { process, channel: *channel, sent, modes: ways };
            (*channel, Arc::new(fake) as Arc<dyn Transport>)
        };
        let state = incidents.state.clone();
        let (dispatcher, sends) = dispatcher(Deps {
            process: given.process,
            clock: Arc::clone(&given.clock),
            ids: Arc::clone(&given.ids),
            keyring: Arc::clone(&self.keyring),
            links: Links::new("https://pd.example"),
            incidents: Arc::new(move || Arc::clone(&state.borrow())),
            transports: channels.iter().map(transport).collect(),
        });
        let stage = Notify::new(dispatcher, of_incidents.clone(), 0);
        let stage =
            if self.is_exclusive { stage.sending_early() } else { stage.with_peers(many.stall_timeout * 2) };
        let (notify_loop, notify) =
            Loop::load(stage, given.clone(), settings, of_notify, mark()).await.unwrap();
        let parts = ingest::Deps {
            store: Arc::clone(&given.intakes),
            clock: Arc::clone(&given.clock),
            ids: Arc::clone(&given.ids),
            process: given.process,
            node: format!("node {process}"),
            wakeup: of_incidents,
            state: incidents.state.clone(),
            latest: Arc::new(HandleState(incidents.clone())),
            buffer: None,
            closed: watch::channel(None).1,
        };
        let intake = ingest::register(&parts).await.unwrap();
        let admission = Admission::new(&Limits::default(), Arc::clone(&parts.clock));
        let (writer, writes) = Writer::commands(parts.clone(), intake.into(), admission.clone());
        let commands = CommandIntake::new(parts, writer, admission);
        let tasks = vec![
            tokio::spawn(async { drop(incidents_loop.run().await) }),
            tokio::spawn(async { drop(notify_loop.run().await) }),
            tokio::spawn(sends.run(notify.local.clone(), CancellationToken::new())),
            tokio::spawn(writes),
        ];
        self.processes.insert(process, Process { incidents, notify, commands, tasks });
    }

    /// Kills a process, whatever it is doing.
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

    /// The operation that opens an incident with this title.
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
        let ask = Operation::UpdateIncidents(changes);
        self.processes[&process].commands.submit(self.actor(), None, ask).await.unwrap();
    }

    pub(super) fn actor(&self) -> Actor {
        let user: UserId = *self.state().users.keys().next().unwrap();
        Actor { user: Some(user), token: None }
    }

    /// The state as seen by a process that knows the account.
    fn state(&self) -> Arc<State> {
        let states = self.processes.values().map(|it| it.incidents.state.borrow().clone());
        states.into_iter().find(|state| state.account.is_some()).unwrap()
    }

    /// The processes that consume the sources of the incidents stage, and of the notify stage.
    pub(super) fn consumers(&self) -> (BTreeSet<u32>, BTreeSet<u32>) {
        let does = |works_on: Option<Vec<WorkKind>>| works_on.unwrap().contains(&WorkKind::Consuming);
        let of = |which: fn(&Process) -> Option<Vec<WorkKind>>| {
            self.processes.iter().filter(|(_, it)| does(which(it))).map(|(process, _)| *process).collect()
        };
        (
            of(|it| it.incidents.status.borrow().works_on.clone()),
            of(|it| it.notify.status.borrow().works_on.clone()),
        )
    }

    /// The processes that sent something on this channel, in order.
    pub(super) fn senders_on(&self, channel: Channel) -> Vec<u32> {
        let sent = self.sent.lock().unwrap();
        sent.iter().filter(|(_, on, _)| *on == channel).map(|(process, ..)| *process).collect()
    }

    /// Checks that providers were handed no notification twice.
    pub(super) fn assert_no_message_repeated(&self) {
        let sent = self.sent.lock().unwrap();
        let ids: BTreeSet<_> = sent.iter().map(|(_, _, id)| *id).collect();
        assert_eq!(ids.len(), sent.len(), "{sent:?}");
    }
}
