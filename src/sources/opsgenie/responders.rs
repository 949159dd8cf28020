//! Resolves the responders in an Opsgenie API request. A responder is identified by its name, its `pd` ID or its
//! Opsgenie ID. The import stores the Opsgenie ID in each object's description.

use std::sync::Arc;

use pd_base::time::Timestamp;
use pd_domain::event::options::Responders;
use pd_domain::id::{ObjectId, ServiceId};
use pd_domain::object::sealed::Fingerprinter;
use pd_domain::on_call::policy::EscalationPolicy;
use pd_domain::on_call::schedule::Schedule;
use pd_domain::service::Service;
use pd_domain::state::State;
use pd_domain::state::tables::InState;
use pd_domain::user::User;
use pd_domain::user::team::Team;
use serde_json::Value;

use crate::json::{first_text, text};

/// The marker that precedes the Opsgenie ID at the end of a description.
pub const ID_MARK: &str = "Opsgenie id: ";
const RESPONDERS_MAX: usize = 50;

/// The context needed to look up responders.
#[derive(Clone, Copy)]
pub struct Directory<'a> {
    pub state: &'a State,
    pub keyring: &'a dyn Fingerprinter,
    pub now: Timestamp,
}

#[derive(Default)]
pub struct ResolvedResponders {
    /// The services that correspond to the Opsgenie teams.
    pub(crate) services: Vec<ServiceId>,
    pub(crate) responders: Responders,
    /// The type and name of each responder that was not found.
    pub(crate) unknown: Vec<String>,
}

impl ResolvedResponders {
    /// Returns the responders, with each team's service replaced by that service's escalation policy. Use this for
    /// requests that do not go through the services' event rules.
    pub fn by_policies(self, state: &State) -> Responders {
        let mut policies = Vec::new();
        add(
            &mut policies,
            self.services.iter().filter_map(|id| Some(state.services.get(id)?.escalation_policy)),
        );
        add(&mut policies, self.responders.policies);
        Responders { policies, users: self.responders.users }
    }
}

impl Directory<'_> {
    /// Looks up the responders. `kind` is the default type for responders that have no `type` field.
    pub fn find(self, responders: &[Value], kind: &str) -> ResolvedResponders {
        let state = self.state;
        let mut found = ResolvedResponders::default();
        for responder in responders.iter().take(RESPONDERS_MAX) {
            let name = first_text([&responder["username"], &responder["name"], &responder["id"], responder]);
            let id = text(&responder["id"]);
            let kind = responder["type"].as_str().unwrap_or(kind).to_lowercase();
            let is_known = match kind.as_str() {
                _ if name.is_empty() => continue,
                "user" => {
                    let by_address = state.users.with_unique_key(&self.keyring.fingerprint(&name));
                    let users = by_address.map_or_else(
                        || objects::<User>(state, &name, &id, |user| &user.description),
                        |user| vec![user],
                    );
                    add(&mut found.responders.users, users.into_iter().map(|user| user.id))
                }
                "schedule" => {
                    // If the import split a schedule, all of its parts have the same Opsgenie ID.
                    let schedules = objects::<Schedule>(state, &name, &id, |schedule| &schedule.description);
                    let shifts = schedules
                        .into_iter()
                        .filter_map(|schedule| state.resolve_schedule(schedule).shift(self.now));
                    add(&mut found.responders.users, shifts.map(|shift| shift.on_call.user))
                }
                "escalation" => {
                    let policies =
                        objects::<EscalationPolicy>(state, &name, &id, |policy| &policy.description);
                    add(&mut found.responders.policies, policies.into_iter().map(|policy| policy.id))
                }
                _ => {
                    let services = objects::<Service>(state, &name, &id, |service| &service.description);
                    let policy = named::<Team>(state, &name).and_then(|team| team.policies.first().copied());
                    add(&mut found.services, services.into_iter().map(|service| service.id))
                        || add(&mut found.responders.policies, policy)
                }
            };
            if !is_known {
                found.unknown.push(format!("{kind} {name}"));
            }
        }
        found
    }
}

/// Appends the items of `more` that `all` does not contain yet. Returns whether `more` had any items.
fn add<T: PartialEq>(all: &mut Vec<T>, more: impl IntoIterator<Item = T>) -> bool {
    let mut is_any = false;
    for item in more {
        is_any = true;
        if !all.contains(&item) {
            all.push(item);
        }
    }
    is_any
}

/// Finds the object called `name`, and returns every object that was imported from the same Opsgenie object. If no
/// object has that name, returns the objects whose Opsgenie ID is `id`.
fn objects<'s, T: InState>(
    state: &'s State,
    name: &str,
    id: &str,
    description: fn(&T) -> &Option<Arc<str>>,
) -> Vec<&'s Arc<T>> {
    let id_of = |object: &'s Arc<T>| Some(description(object).as_deref()?.rsplit_once(ID_MARK)?.1.trim());
    let by_name = named::<T>(state, name);
    match by_name.map_or(Some(id), id_of).filter(|id| !id.is_empty()) {
        Some(id) => T::table(state).values().filter(|object| id_of(object) == Some(id)).collect(),
        None => Vec::from_iter(by_name),
    }
}

fn named<'s, T: InState>(state: &'s State, name: &str) -> Option<&'s Arc<T>> {
    let table = T::table(state);
    table.with_name(name).next().or_else(|| table.get(&T::Id::from(name.parse::<ObjectId>().ok()?)))
}
