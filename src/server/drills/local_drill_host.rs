//! Runs drills in this process. It observes the process's health, sends canaries through the intake, and injects
//! faults.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;
use std::time::Duration;

use futures_util::future::BoxFuture;
use pd_base::clock::within;
use pd_base::ids::SharedIds;
use pd_base::time::Timestamp;
use pd_domain::command::{
    CommandOutput, EscalationRuleFields, NewContactMethod, NewUser, NotificationRuleFields, Operation,
    PolicyChange, ServiceChange,
};
use pd_domain::event::DedupKey;
use pd_domain::id::{ContactMethodId, IncidentNumber, PolicyId, ServiceId, UserId};
use pd_domain::incident::{Incident, LogEntryKind, NotifyOutcome};
use pd_domain::on_call::policy::{EscalationPolicy, Strategy, Target};
use pd_domain::state::State;
use pd_domain::user::channel::Channel;
use pd_domain::user::{Occasion, Role, Urgency, User};
use pd_pipeline::drill::plan::InjectedFault;
use pd_pipeline::drill::rules::SystemHealth;
use pd_pipeline::drill::{CanaryStatus, DrillHost, Guard};
use pd_pipeline::ingest::{CommandIntake, EventIntake};
use pd_pipeline::keyring::Keyring;
use pd_store::shared::Database;
use pd_wire::status::ProcessReport;
use tokio::sync::watch;

use super::fault_injection::FaultInjector;
use crate::status::StatusSources;
use crate::status::internal_service::{self, Trigger};

/// The name of the service, policy and user that receive canaries.
const NAME: &str = "pd drill";
const DESCRIPTION: &str =
    "Canary events for drills (pd drill). Their notifications never leave pd, so nobody is paged.";
/// Delay before the console notification, if another channel is tried first.
const SECOND_CHANNEL_DELAY: Duration = Duration::from_secs(60);
/// A drill that was announced longer ago than this is assumed to have been interrupted.
const ANNOUNCED_MAX: Duration = Duration::from_secs(60 * 60);
/// A process whose last report is older than this is not considered healthy.
const PEER_AGE_MAX: Duration = Duration::from_secs(60);

pub(crate) struct LocalDrillHost {
    pub(crate) sources: Arc<StatusSources>,
    pub(crate) faults: FaultInjector,
    pub(crate) events: EventIntake,
    pub(crate) commands: CommandIntake,
    pub(crate) keyring: Arc<Keyring>,
    pub(crate) ids: SharedIds,
    pub(crate) channels: BTreeSet<Channel>,
    pub(crate) peers: watch::Receiver<Arc<Vec<ProcessReport>>>,
}

impl LocalDrillHost {
    fn state(&self) -> Arc<State> {
        Arc::clone(&self.sources.incidents.view().borrow())
    }

    async fn submit(&self, operation: Operation) -> Result<CommandOutput, String> {
        internal_service::submit(&self.commands, operation).await
    }

    /// Returns the canary user, creating it if necessary.
    async fn ensure_user(&self) -> Result<Arc<User>, String> {
        if canary_user(&self.state()).is_none() {
            let key = self.keyring.new_user_key(&*self.ids);
            let email = canary_address(Channel::Email)?;
            let email = self.keyring.seal(&key, email, &*self.ids).map_err(|error| error.to_string())?;
            self.submit(Operation::CreateUser(Box::new(NewUser {
                key,
                name: NAME.into(),
                email,
                role: Role::ReadOnlyUser,
                time_zone: "UTC".into(),
                job_title: None,
                description: Some(DESCRIPTION.into()),
                color: None,
            })))
            .await?;
        }
        canary_user(&self.state()).cloned().ok_or_else(|| format!("cannot create the user `{NAME}`"))
    }

    /// Sets the user's notification rules to exactly these channels and delays.
    async fn set_notification_rules(&self, desired: &[(Channel, Duration)]) -> Result<UserId, String> {
        let mut user = self.ensure_user().await?;
        for (channel, _) in desired {
            if self.canary_method(&user, *channel).is_none() {
                let address = canary_address(*channel)?;
                let sealed = self.keyring.seal(&user.key, address, &*self.ids);
                let method = NewContactMethod {
                    channel: *channel,
                    label: "canaries".into(),
                    address: sealed.map_err(|error| error.to_string())?,
                    country_code: None,
                    send_short_email: false,
                    secret: None,
                };
                self.submit(Operation::CreateContactMethod { user: user.id, method: Box::new(method) })
                    .await?;
                user = self.ensure_user().await?;
            }
        }
        let rules: Vec<_> = desired
            .iter()
            .filter_map(|(channel, delay)| {
                let contact_method = self.canary_method(&user, *channel)?;
                Some(NotificationRuleFields {
                    urgency: Urgency::High,
                    delay: *delay,
                    contact_method,
                    on: Occasion::Page,
                })
            })
            .collect();
        let surplus = user.notification_rules.iter().filter(|rule| !rules.contains(&rule.fields()));
        for rule in surplus {
            self.submit(Operation::DeleteNotificationRule { user: user.id, id: rule.id }).await?;
        }
        for rule in rules {
            if !user.notification_rules.iter().any(|existing| existing.fields() == rule) {
                self.submit(Operation::CreateNotificationRule { user: user.id, rule }).await?;
            }
        }
        Ok(user.id)
    }

    /// Returns the canary user's contact method for this channel.
    fn canary_method(&self, user: &User, channel: Channel) -> Option<ContactMethodId> {
        let address = channel.spec().canary?;
        let is_canary_address =
            |sealed| self.keyring.open(&user.key, sealed).is_ok_and(|open| open == address);
        let mut methods = user.contact_methods.iter();
        methods
            .find(|method| method.channel == channel && is_canary_address(&method.address))
            .map(|method| method.id)
    }

    async fn ensure_policy(&self, user: UserId) -> Result<PolicyId, String> {
        let levels = vec![EscalationRuleFields {
            id: None,
            delay: ANNOUNCED_MAX,
            targets: vec![Target::User(user)],
            strategy: Strategy::default(),
            channels: Vec::new(),
        }];
        let change = PolicyChange {
            name: Some(NAME.into()),
            description: Some(Some(DESCRIPTION.into())),
            rules: Some(levels),
            ..PolicyChange::default()
        };
        match canary_policy(&self.state()) {
            Some(policy) if only_pages(policy, user) => Ok(policy.id),
            // Someone has edited the policy. Reset it, because canaries must not page anyone else.
            Some(policy) => {
                self.submit(Operation::UpdatePolicy { id: policy.id, change: Box::new(change) }).await?;
                Ok(policy.id)
            }
            None => {
                let create = Operation::CreatePolicy(Box::new(change));
                internal_service::create(&self.commands, create).await.map(PolicyId::from)
            }
        }
    }

    async fn ensure_service(&self, policy: PolicyId) -> Result<(), String> {
        let change = ServiceChange {
            name: Some(NAME.into()),
            description: Some(Some(DESCRIPTION.into())),
            disabled: Some(false),
            escalation_policy: Some(policy),
            auto_resolve_timeout: Some(Some(ANNOUNCED_MAX)),
            ..ServiceChange::default()
        };
        let existing = internal_service::find_service(&self.state(), NAME).cloned();
        let id = match &existing {
            Some(service) if service.escalation_policy == policy && !service.disabled => service.id,
            Some(service) => {
                self.submit(Operation::UpdateService { id: service.id, change: Box::new(change) }).await?;
                service.id
            }
            None => {
                let create = Operation::CreateService(Box::new(change));
                ServiceId::from(internal_service::create(&self.commands, create).await?)
            }
        };
        if existing.is_none_or(|service| service.integrations.is_empty()) {
            internal_service::add_integration(&self.commands, &*self.ids, id, "canaries").await?;
        }
        Ok(())
    }
}

fn canary_address(channel: Channel) -> Result<&'static str, String> {
    channel.spec().canary.ok_or_else(|| "this channel does not support canaries".to_owned())
}

fn canary_user(state: &State) -> Option<&Arc<User>> {
    state.users.values().find(|user| &*user.name == NAME)
}

fn canary_policy(state: &State) -> Option<&Arc<EscalationPolicy>> {
    state.policies.values().find(|policy| &*policy.name == NAME)
}

fn only_pages(policy: &EscalationPolicy, user: UserId) -> bool {
    policy.rules.iter().all(|level| level.targets == [Target::User(user)])
}

/// Returns the open drill alerts whose keys start with `prefix`.
fn open_alerts<'a>(
    state: &'a State,
    prefix: &str,
) -> impl Iterator<Item = (&'a str, IncidentNumber)> + use<'a> {
    let from = internal_service::find_integration(state, NAME)
        .map(|integration| (integration.id, DedupKey::new(prefix)));
    let prefix = prefix.to_owned();
    from.into_iter().flat_map(move |from| {
        let id = from.0;
        let prefix = prefix.clone();
        state
            .open_alerts
            .range(from..)
            .take_while(move |((integration_id, key), _)| {
                *integration_id == id && key.as_str().starts_with(&prefix)
            })
            .map(|((_, key), number)| (key.as_str(), *number))
    })
}

impl DrillHost for LocalDrillHost {
    fn health(&self) -> SystemHealth {
        let now = self.sources.clock.now();
        let state = self.state();
        let process = self.sources.process_status();
        let backlog_seconds =
            process.stages.iter().map(|stage| stage.oldest_undone_seconds).fold(0.0, f64::max);
        let failing = match (state.account.is_none(), self.sources.load.failing_store()) {
            (true, _) => Some("the server is still loading its data".to_owned()),
            (_, Some(store)) => Some(format!("writes to the {store} store are failing")),
            _ => process
                .health
                .why_not
                .first()
                .cloned()
                .or_else(|| process.stores.iter().find_map(|store| store.risk.clone())),
        };
        let mut health = SystemHealth {
            cluster: self.sources.stores.has_cassandra(),
            healthy_peers: healthy_peers(&self.peers.borrow(), &self.sources.process, now),
            backlog_age: Duration::from_secs_f64(backlog_seconds.max(0.0)),
            failing,
            channels: self.channels.clone(),
            other_drill: running_drill(&state, now),
            outage_page_after: self
                .sources
                .can_buffer()
                .then(|| self.sources.config.borrow().buffer.page_after),
            outage_pages: process.buffer.as_ref().map_or(0, |buffer| buffer.outage_pages),
            ..SystemHealth::default()
        };
        let databases = self.sources.kind.databases();
        let stores: Vec<_> = databases.iter().filter_map(Database::cassandra).collect();
        let reports: Vec<_> = stores.iter().map(|store| store.report()).collect();
        health.margin = reports.iter().map(|report| report.margin()).min().flatten();
        let mut margins_without_datacenter: BTreeMap<String, Option<i64>> = BTreeMap::new();
        for (store, report) in stores.iter().zip(&reports) {
            let (preferred, names) = store.datacenters();
            health.preferred = health.preferred.or(preferred);
            for name in names {
                let margin = report.without(&name).margin();
                margins_without_datacenter
                    .entry(name)
                    .and_modify(|least| *least = margin.min(*least))
                    .or_insert(margin);
            }
        }
        health.datacenters = margins_without_datacenter;
        health
    }

    fn prepare(&self, first: Option<Channel>) -> BoxFuture<'_, Result<(), String>> {
        Box::pin(async move {
            let console =
                (Channel::Console, if first.is_some() { SECOND_CHANNEL_DELAY } else { Duration::ZERO });
            let rules: Vec<_> =
                first.map(|channel| (channel, Duration::ZERO)).into_iter().chain([console]).collect();
            let user = self.set_notification_rules(&rules).await?;
            let policy = self.ensure_policy(user).await?;
            self.ensure_service(policy).await
        })
    }

    fn send<'a>(&'a self, key: &'a str, summary: Option<&'a str>) -> BoxFuture<'a, Result<(), String>> {
        Box::pin(async move {
            let key_of = |state: &State| {
                internal_service::find_integration(state, NAME).map(|integration| integration.routing_key)
            };
            let routing_key = key_of(&self.state()).ok_or_else(|| format!("service `{NAME}` not found"))?;
            let trigger = summary.map(|summary| Trigger {
                summary,
                node: &self.sources.node,
                severity: "info",
                class: "drill",
            });
            internal_service::send_event(&self.events, routing_key, key, trigger.as_ref()).await
        })
    }

    fn note<'a>(&'a self, incident: IncidentNumber, text: &'a str) -> BoxFuture<'a, Result<(), String>> {
        Box::pin(
            async move { self.submit(Operation::AddNote { incident, content: text.into() }).await.map(drop) },
        )
    }

    fn open_alerts(&self, prefix: &str) -> Vec<String> {
        open_alerts(&self.state(), prefix).map(|(key, _)| key.to_owned()).collect()
    }

    fn canary_status(&self, key: &str, number: Option<IncidentNumber>) -> CanaryStatus {
        let state = self.state();
        let lookup = || {
            let id = internal_service::find_integration(&state, NAME)?.id;
            state.open_alerts.get(&(id, DedupKey::new(key))).copied()
        };
        let number = number.or_else(lookup);
        let incident = number.and_then(|number| state.incidents.get(&number));
        let (delivered, repeated) = incident
            .zip(canary_user(&state))
            .map_or((0, 0), |(incident, user)| count_messages(incident, user.id));
        CanaryStatus { incident: number, delivered, repeated }
    }

    fn inject(&self, effect: &InjectedFault) -> Guard {
        self.faults.inject(effect, self.sources.kind.databases())
    }

    fn wait_for_change(&self, limit: Duration) -> BoxFuture<'_, ()> {
        Box::pin(async move {
            let mut state = self.sources.incidents.view();
            state.mark_unchanged();
            // Once the stage has stopped, nothing can change, so wait for the timeout.
            let changed = async {
                if state.changed().await.is_err() {
                    std::future::pending::<()>().await;
                }
            };
            within(&*self.sources.clock, limit, changed).await;
        })
    }
}

/// Returns the number of messages about the incident that were sent to this user, and how many of them were
/// duplicates.
fn count_messages(incident: &Incident, to: UserId) -> (u64, u64) {
    let mut sent: BTreeMap<ContactMethodId, u64> = BTreeMap::new();
    for entry in &incident.timeline {
        if let LogEntryKind::Notified { user, contact_method, outcome: NotifyOutcome::Sent { .. }, .. } =
            &entry.what
            && *user == to
        {
            *sent.entry(*contact_method).or_default() += 1;
        }
    }
    (sent.values().sum(), sent.values().map(|count| count - 1).sum())
}

/// Returns a description of a drill that any process has announced and not yet finished, if there is one.
fn running_drill(state: &State, now: Timestamp) -> Option<String> {
    let mut open = open_alerts(state, "drill/").filter(|(key, _)| key.matches('/').count() == 1);
    open.find_map(|(_, number)| {
        let incident = state.incidents.get(&number)?;
        (now.since(incident.created_at) < ANNOUNCED_MAX)
            .then(|| format!("{} (incident {})", incident.title, number))
    })
}

/// Number of other processes that are healthy.
fn healthy_peers(peers: &[ProcessReport], me: &str, now: Timestamp) -> usize {
    let is_healthy = |peer: &&ProcessReport| {
        let reported_at = Timestamp::parse(&peer.told_at);
        peer.process.process != me
            && peer.process.health.ready
            && peer.process.stages.iter().all(|stage| stage.stopped.is_none())
            && reported_at.is_some_and(|at| now.since(at) < PEER_AGE_MAX)
    };
    peers.iter().filter(is_healthy).count()
}
