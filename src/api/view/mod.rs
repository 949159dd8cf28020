//! Converts the state into PagerDuty's API objects. This module handles references and names, and each kind of
//! object has its own submodule.

mod alert;
pub(crate) mod analysis_text;
mod dry_run;
pub(crate) mod grouping;
mod incident;
mod policy;
mod recipients;
mod responder;
pub(crate) mod rule_text;
mod schedule;
mod service;
pub(crate) mod team_impact;
mod timeline;
pub mod timeline_text;
mod user;

pub(crate) use alert::alert_status;
pub(crate) use incident::urgency;
pub(crate) use schedule::RenderOptions;
pub(crate) use service::{window_reference, window_summary};
pub(crate) use timeline::{is_overview, notification_type};
pub(crate) use user::{health, role, role_of};

use std::borrow::Cow;
use std::collections::BTreeSet;
use std::fmt::Display;

use pd_base::kind::{Kind, Names};
use pd_base::time::Timestamp;
use pd_domain::access::actor::Agent;
use pd_domain::id::long_ids::LongIds;
use pd_domain::id::{
    IdKey, IncidentNumber, IntegrationId, LongId, ObjectId, PolicyId, PriorityId, ScheduleId, ServiceId,
    TeamId, UserId,
};
use pd_domain::incident::ClosedIncident;
use pd_domain::notification::endpoint::Endpoint;
use pd_domain::object::{Id, Object};
use pd_domain::on_call::policy::EscalationPolicy;
use pd_domain::on_call::schedule::Schedule;
use pd_domain::query::incidents::triage::PRIORITIES;
use pd_domain::query::privacy::Viewer;
use pd_domain::service::{Integration, Service};
use pd_domain::state::State;
use pd_domain::state::tables::InState;
use pd_domain::user::team::Team;
use pd_domain::user::{Channel, User};
use pd_pipeline::keyring::Keyring;
use pd_wire::rest::priority::Priority;
use pd_wire::rest::reference::{Linked, Reference};

use crate::deps::Deps;
use crate::protocol::links::Links;
use crate::protocol::query::Query;
use crate::token_uses::TokenUses;

/// A consistent state, along with everything needed to render it.
pub struct View<'a> {
    pub state: &'a State,
    /// The current time. Links that this view signs are valid from this time.
    pub now: Timestamp,
    pub(crate) id_key: IdKey,
    pub(crate) long_ids: LongIds,
    pub(crate) keyring: &'a Keyring,
    pub(crate) links: &'a Links,
    pub(crate) query: &'a Query,
    /// The channels through which messages can be sent.
    pub(crate) channels: &'a BTreeSet<Channel>,
    pub(crate) address_rules: &'a pd_channels::AddressRules,
    /// The archived incident being shown, if any. It supplies the names of objects that have since been deleted.
    pub(crate) closed: Option<&'a ClosedIncident>,
    pub(crate) viewer: Viewer<'a>,
    pub(crate) token_uses: &'a TokenUses,
}

/// The ID of an object that responses can refer to.
pub trait Referable: Id + Display + 'static {
    type Object: InState<Id = Self>;
}

impl Referable for UserId {
    type Object = User;
}

impl Referable for TeamId {
    type Object = Team;
}

impl Referable for ScheduleId {
    type Object = Schedule;
}

impl Referable for PolicyId {
    type Object = EscalationPolicy;
}

impl Referable for ServiceId {
    type Object = Service;
}

impl<'a> View<'a> {
    /// Creates a view, or returns `None` if the installation is not set up yet.
    pub fn new(
        deps: &'a Deps,
        state: &'a State,
        links: &'a Links,
        query: &'a Query,
        viewer: Viewer<'a>,
    ) -> Option<Self> {
        let account = state.account.as_ref()?;
        let now = deps.clock.now();
        let channels = &deps.settings.channels;
        Some(Self {
            state,
            now,
            id_key: account.id_key,
            long_ids: account.long_ids(),
            keyring: &deps.keyring,
            links,
            query,
            channels,
            closed: None,
            viewer,
            address_rules: &deps.settings.address_rules,
            token_uses: &deps.token_uses,
        })
    }

    /// Returns the fields that every API object starts with.
    pub(super) fn head<T: InState>(&self, object: &T) -> Reference {
        self.head_in(T::KIND.names(), object.id().into(), object.name())
    }

    fn head_in(&self, names: Names, id: ObjectId, summary: &str) -> Reference {
        self.nested_head(names.singular, names.plural, id, Some(summary))
    }

    /// Like `head`, but for nested resources and for anything else that is not a configuration object. An example
    /// is an `alert` in `incidents/Q…/alerts`.
    pub(super) fn nested_head(
        &self,
        kind: &str,
        collection: &str,
        id: impl Display,
        summary: Option<&str>,
    ) -> Reference {
        Reference {
            kind: kind.to_owned(),
            summary: summary.map(str::to_owned),
            self_url: Some(self.links.api(collection, &id)),
            html_url: Some(self.links.html(format_args!("{collection}/{id}"))),
            id: id.to_string(),
        }
    }

    /// Returns a reference to an object, even if the object has been deleted.
    pub(crate) fn reference<I: Referable>(&self, id: I) -> Reference {
        let names = <I::Object>::KIND.names();
        self.nested_reference(names.singular, names.plural, id, Some(&self.name(id)))
    }

    /// Returns a reference to an object that has a [`nested_head`](Self::nested_head).
    pub(crate) fn nested_reference(
        &self,
        kind: &str,
        collection: &str,
        id: impl Display,
        summary: Option<&str>,
    ) -> Reference {
        Reference { kind: format!("{kind}_reference"), ..self.nested_head(kind, collection, id, summary) }
    }

    /// Returns the full object if `include[]` contains one of `includes`, and a reference otherwise.
    fn linked<I: Referable, T>(&self, id: I, includes: &[&str], show: impl Fn(&I::Object) -> T) -> Linked<T> {
        match <I::Object>::table(self.state).get(&id) {
            Some(object) if includes.iter().any(|name| self.query.includes(name)) => {
                Linked::Object(Box::new(show(object)))
            }
            _ => Linked::Reference(self.reference(id)),
        }
    }

    fn teams_of(&self, id: impl Into<ObjectId>) -> Vec<Reference> {
        let teams = self.state.teams.referrers(id);
        teams.map(|team| self.reference(team.id)).collect()
    }

    pub(crate) fn account(&self) -> Reference {
        Reference {
            id: self.id_key.built_in(0).to_string(),
            kind: "account_reference".to_owned(),
            summary: Some("the account".to_owned()),
            ..Reference::default()
        }
    }

    pub(crate) fn license_id(&self) -> ObjectId {
        self.id_key.built_in(1)
    }

    /// Returns the reason why the server would refuse to connect to an active endpoint, if there is one.
    pub(crate) fn blocked_reason(&self, channel: Channel, endpoint: &Endpoint) -> Option<String> {
        let url = self.keyring.open(&endpoint.key, &endpoint.address).ok().filter(|_| endpoint.active)?;
        self.address_rules.blocked_reason(channel, &url)
    }

    /// Returns a warning if an endpoint's address is unlikely to work.
    pub(crate) fn address_warning(&self, channel: Channel, endpoint: &Endpoint) -> Option<&'static str> {
        let address = self.keyring.open(&endpoint.key, &endpoint.address).ok()?;
        self.address_rules.address_warning(channel, &address)
    }

    /// Returns all priorities, highest first.
    pub fn priorities(&self) -> Vec<Priority> {
        (0u64..).zip(PRIORITIES).map(|(n, priority)| self.priority_at(n, priority)).collect()
    }

    pub fn priority(&self, id: PriorityId) -> Option<Priority> {
        let (n, priority) = (0u64..).zip(PRIORITIES).find(|(n, _)| self.id_key.priority(*n) == id)?;
        Some(self.priority_at(n, priority))
    }

    fn priority_at(&self, n: u64, (name, description, color): (&str, &str, &str)) -> Priority {
        let id = self.id_key.priority(n).object_id();
        Priority {
            head: Reference { html_url: None, ..self.head_in(Kind::Priority.names(), id, name) },
            name: name.to_owned(),
            description: Some(description.to_owned()),
            // A larger value means a higher priority, as in PagerDuty.
            order: 1 << (PRIORITIES.len() as u64 - n),
            color: color.to_owned(),
        }
    }

    pub(crate) fn incident_id(&self, number: IncidentNumber) -> String {
        self.long_ids.encode(LongId::Incident(number))
    }

    /// Returns an object's name. A deleted object's name is taken from the history or the archived incident, if
    /// either has it.
    pub fn name<I: Referable>(&self, id: I) -> Cow<'a, str> {
        let archived = || {
            let closed = self.closed?;
            let id: ObjectId = id.into();
            let user = closed.users.iter().find(|(user, _)| user.object_id() == id).map(|(_, name)| &**name);
            user.or_else(|| (closed.incident.service.object_id() == id).then_some(&*closed.service_name))
        };
        let former = || self.state.former_name(<I::Object>::KIND, id.into()).map(|name| &**name);
        match <I::Object>::table(self.state)
            .get(&id)
            .map(|object| object.name())
            .or_else(former)
            .or_else(archived)
        {
            Some(name) => name.into(),
            None => format!("a deleted {}", <I::Object>::KIND.names().label).into(),
        }
    }

    /// Returns the users' names, separated by commas.
    pub fn user_names(&self, ids: &[UserId]) -> String {
        ids.iter().map(|id| self.name(*id)).collect::<Vec<_>>().join(", ")
    }

    /// Finds an integration, looking in `service` first.
    pub(crate) fn integration_of(&self, service: ServiceId, id: IntegrationId) -> Option<&'a Integration> {
        let own = self.state.services.get(&service).and_then(|service| service.integration(id));
        // Merges and routing rules can give an incident alerts from other services.
        own.or_else(|| self.state.services.referrers(id).find_map(|service| service.integration(id)))
    }

    pub(crate) fn integration_reference(&self, service: ServiceId, id: IntegrationId) -> Reference {
        let collection = format!("services/{service}/integrations");
        let integration = self.integration_of(service, id);
        let kind = integration.map_or("inbound_integration", |integration| &integration.kind);
        let name = integration.map_or("a deleted integration", |integration| &integration.name);
        self.nested_reference(kind, &collection, id, Some(name))
    }

    /// Returns a reference to an agent. `service` is the service of the incident that the agent acted on.
    pub(crate) fn agent(&self, service: ServiceId, agent: Agent) -> Reference {
        match agent {
            Agent::User(id) => self.reference(id),
            Agent::Integration(id) => self.integration_reference(service, id),
            Agent::Service(id) => self.reference(id),
            Agent::Account => self.account(),
        }
    }
}
