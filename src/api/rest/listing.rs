//! Pagination for objects of one kind. Pages are read in order from the table's indexes, so requests never need to
//! sort.

use std::collections::BTreeSet;
use std::sync::Arc;

use pd_base::kind::Kind;
use pd_domain::id::{ObjectId, ServiceId};
use pd_domain::object::{Object, Table};
use pd_domain::query::ownership::Teams;
use pd_domain::state::State;
use pd_wire::rest::envelope::Page;

use super::error::Error;
use super::query::{PageRequest, Query};

#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub(crate) enum Order {
    /// Oldest first.
    Age,
    /// By name, ignoring case.
    Name,
    /// By name, descending.
    NameDescending,
}

impl Order {
    /// Parses `sort_by`, which only supports sorting by name.
    pub(crate) fn parse(query: &Query, default: Self) -> Result<Self, Error> {
        match query.get("sort_by") {
            None => Ok(default),
            Some("name" | "name:asc") => Ok(Self::Name),
            Some("name:desc") => Ok(Self::NameDescending),
            Some(other) => {
                Err(Error::invalid(format!("sort_by: `{other}` is not one of name, name:asc, name:desc")))
            }
        }
    }
}

/// A predicate that selects the objects to list, or `None` to list all of them.
pub(crate) type Filter<'a, T> = Option<Box<dyn Fn(&T) -> bool + 'a>>;

/// Returns the requested page of the objects that match the filter. Without a filter, objects before the page are
/// not read.
pub(crate) fn list_page<'a, T: Object>(
    table: &'a Table<T>,
    order: Order,
    request: PageRequest,
    filter: Option<&dyn Fn(&T) -> bool>,
) -> (Vec<&'a Arc<T>>, Page) {
    let ids: Box<dyn Iterator<Item = T::Id>> = match order {
        Order::Age => Box::new(table.by_age()),
        Order::Name => Box::new(table.by_name()),
        Order::NameDescending => Box::new(table.by_name().rev()),
    };
    let is_match =
        |id: &T::Id| filter.is_none_or(|filter| table.get(id).is_some_and(|object| filter(object)));
    let (ids, page) = request.take_page(ids.filter(is_match));
    (ids.into_iter().filter_map(|id| table.get(&id)).collect(), page)
}

/// The `team_ids[]` filter of a list endpoint. If the parameter is absent, everything matches.
#[derive(Default)]
pub(crate) struct TeamFilter {
    teams: Teams,
    /// The teams' members, policies and schedules.
    objects: BTreeSet<ObjectId>,
}

impl TeamFilter {
    /// Parses the filter from the query. Unknown teams match nothing.
    pub(crate) fn parse(query: &Query, state: &State) -> Result<Self, Error> {
        let teams = Teams::from_iter(query.parse_all("team_ids", "a team ID")?);
        let objects =
            teams.iter().filter_map(|id| state.teams.get(id)).flat_map(|team| team.references()).collect();
        Ok(Self { teams, objects })
    }

    pub(crate) fn is_set(&self) -> bool {
        !self.teams.is_empty()
    }

    /// Whether one of the teams owns or uses this object.
    pub(crate) fn is_affected_by(&self, state: &State, kind: Kind, id: ObjectId) -> bool {
        !self.is_set() || !state.affected_teams(kind, id).is_disjoint(&self.teams)
    }

    pub(crate) fn matches_service(&self, state: &State, id: ServiceId) -> bool {
        state.services.get(&id).is_some_and(|service| self.matches(service.escalation_policy))
    }

    /// Returns the services that use the teams' policies.
    pub(crate) fn services(&self, state: &State) -> impl Iterator<Item = ServiceId> {
        self.objects.iter().flat_map(|id| state.services.referrers(*id)).map(|service| service.id)
    }

    /// Whether any of the teams' services satisfies the predicate.
    pub(crate) fn any_service(&self, state: &State, predicate: impl Fn(ServiceId) -> bool) -> bool {
        !self.is_set() || self.services(state).any(predicate)
    }

    /// Whether this user, policy or schedule belongs to one of the teams.
    pub(crate) fn matches(&self, id: impl Into<ObjectId>) -> bool {
        !self.is_set() || self.objects.contains(&id.into())
    }
}
