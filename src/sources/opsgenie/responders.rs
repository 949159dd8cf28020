//! What the responders of Opsgenie's API mean here. They are named by name, by an id of `pd`, or by their id at Opsgenie,
//! which an import has written into their descriptions.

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

/// Comes before the id, at the end of a description.
pub const ID_MARK: &str = "Opsgenie id: ";
const RESPONDERS_MAX: usize = 50;

/// What responders are looked up in.
#[derive(Clone, Copy)]
pub struct Directory<'a> {
    pub state: &'a State,
    pub keyring: &'a dyn Fingerprinter,
    pub now: Timestamp,
}

#[derive(Default)]
pub struct ResolvedResponders {
    /// The teams.
    pub(crate) services: Vec<ServiceId>,
    pub(crate) responders: Responders,
    /// In words.
    pub(crate) unknown: Vec<String>,
}

impl ResolvedResponders {
    /// With the policies of the teams' services, where their rules do not run.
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
    /// `kind` is that of a responder without a type.
    pub fn find(self, given: &[Value], kind: &str) -> ResolvedResponders {
        let (state, mut found) = (self.state, ResolvedResponders::default());
        for it in given.iter().take(RESPONDERS_MAX) {
            let (name, id) = (first_text([&it["username"], &it["name"], &it["id"], it]), text(&it["id"]));
            let kind = it["type"].as_str().unwrap_or(kind).to_lowercase();
            let is_known = match kind.as_str() {
                _ if name.is_empty() => continue,
                "user" => {
                    let by_address = state.users.with_unique_key(&self.keyring.fingerprint(&name));
                    let users = by_address.map_or_else(
                        || objects::<User>(state, &name, &id, |it| &it.description),
                        |it| vec![it],
                    );
                    add(&mut found.responders.users, users.into_iter().map(|user| user.id))
                }
                "schedule" => {
                    // One that an import has split has the same id in all its parts.
                    let schedules = objects::<Schedule>(state, &name, &id, |it| &it.description);
                    let shifts =
                        schedules.into_iter().filter_map(|it| state.resolve_schedule(it).shift(self.now));
                    add(&mut found.responders.users, shifts.map(|shift| shift.on_call.user))
                }
                "escalation" => {
                    let policies = objects::<EscalationPolicy>(state, &name, &id, |it| &it.description);
                    add(&mut found.responders.policies, policies.into_iter().map(|policy| policy.id))
                }
                _ => {
                    let services = objects::<Service>(state, &name, &id, |it| &it.description);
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

/// Adds those that it does not have. Returns whether there was any.
fn add<T: PartialEq>(all: &mut Vec<T>, more: impl IntoIterator<Item = T>) -> bool {
    let mut is_any = false;
    for it in more {
        is_any = true;
        if !all.contains(&it) {
            all.push(it);
        }
    }
    is_any
}

/// All that stand for the same object of Opsgenie as the one with this name, or else for the one with this id.
fn objects<'s, T: InState>(
    state: &'s State,
    name: &str,
    id: &str,
    description: fn(&T) -> &Option<Arc<str>>,
) -> Vec<&'s Arc<T>> {
    let id_of = |it: &'s Arc<T>| Some(description(it).as_deref()?.rsplit_once(ID_MARK)?.1.trim());
    let by_name = named::<T>(state, name);
    match by_name.map_or(Some(id), id_of).filter(|id| !id.is_empty()) {
        Some(id) => T::table(state).values().filter(|it| id_of(it) == Some(id)).collect(),
        None => Vec::from_iter(by_name),
    }
}

fn named<'s, T: InState>(state: &'s State, name: &str) -> Option<&'s Arc<T>> {
    let table = T::table(state);
    table.with_name(name).next().or_else(|| table.get(&T::Id::from(name.parse::<ObjectId>().ok()?)))
}
