//! `/audit/records`: who changed what in the configuration.

use pd_base::kind::Kind;
use pd_base::time::Timestamp;
use pd_domain::id::TeamId;
use pd_domain::state::State;
use pd_domain::system::audit::Change;
use pd_domain::user::team::Team;
use pd_wire::endpoints;
use pd_wire::rest::audit as wire;
use pd_wire::rest::reference::Reference;

use crate::rest::context::RequestContext;
use crate::rest::error::{ApiResult, Error};
use crate::routes::Routes;
use crate::view::View;

const LIMIT_DEFAULT: usize = 100;
const LIMIT_MAX: usize = 1_000;

pub(crate) fn routes() -> Routes {
    Routes::default()
        .add(endpoints::LIST_AUDIT_RECORDS, all_records)
        .add(endpoints::LIST_TEAM_AUDIT_RECORDS, team_records)
}

async fn all_records(cx: RequestContext) -> ApiResult<wire::Records> {
    records(&cx, None)
}

async fn team_records(cx: RequestContext, id: String) -> ApiResult<wire::Records> {
    let team = cx.object::<Team>(&id)?;
    let principal = cx.principal();
    if principal.is_admin() {
        return records(&cx, Some(team.id));
    }
    if principal.role_in(&team).is_none() {
        let name = &team.name;
        return Err(Error::denied(format!(
            "only members of team `{name}` and admins can read its audit log"
        )));
    }
    let mut found = records(&cx, Some(team.id))?;
    for record in &mut found.records {
        // A calendar's fields include event titles and filter terms, which are private.
        if record.root_resource.kind.starts_with(Kind::Calendar.names().singular) {
            record.details.fields.clear();
        }
    }
    Ok(found)
}

/// Lists the audit records, newest first.
fn records(cx: &RequestContext, team: Option<TeamId>) -> ApiResult<wire::Records> {
    let query = RecordQuery::parse(cx)?;
    let view = cx.view()?;
    let mut found: Vec<&Change> = Vec::new();
    for change in cx.state.audit.iter().rev() {
        if query.matches(change) && team.is_none_or(|team| is_in_team_log(&cx.state, change, team)) {
            found.push(change);
        }
        // Collect one more than the limit to find out whether there is another page.
        if found.len() > query.limit {
            break;
        }
    }
    let more = found.len() > query.limit;
    found.truncate(query.limit);
    let next = found.last().filter(|_| more).map(|last| last.number.to_string());
    let response = wire::Records {
        records: found.iter().map(|change| to_wire(&view, change)).collect(),
        limit: u32::try_from(query.limit).unwrap_or(u32::MAX),
        next_cursor: next,
    };
    Ok(response)
}

fn is_in_team_log(state: &State, change: &Change, team: TeamId) -> bool {
    if change.is_global || !change.teams.is_empty() {
        return change.concerns(team);
    }
    // Records from before format 8 name no teams, so use the object's current owners.
    match (Kind::ALL.iter().find(|kind| change.is_about(**kind)), change.object) {
        (Some(Kind::EventRule), service) => {
            service.is_none_or(|id| state.service_teams(id.into()).contains(&team))
        }
        (Some(kind), Some(id)) => state.owners(*kind, id).contains(&team),
        _ => false,
    }
}

/// Returns a pair of names for each resource type. The first name is used in filters and paths, and the second in
/// audit records.
fn resource_types() -> impl Iterator<Item = (&'static str, &'static str)> {
    let kinds = Kind::ALL.iter().filter(|kind| **kind != Kind::Priority).map(|kind| {
        let names = kind.names();
        // A list of event rules is audited as a single resource, so its records use the plural name.
        (names.plural, if *kind == Kind::EventRule { names.plural } else { names.singular })
    });
    kinds.chain([("page_links", "page_links")])
}

struct RecordQuery {
    limit: usize,
    /// Only changes whose number is lower than this value match.
    before: u64,
    since: Option<Timestamp>,
    until: Option<Timestamp>,
    actions: Vec<String>,
    kinds: Vec<&'static str>,
}

impl RecordQuery {
    fn parse(cx: &RequestContext) -> Result<Self, Error> {
        let query = &cx.query;
        let invalid = |name: &str, text: &str, expected: &str| {
            Error::invalid(format!("{name}: `{text}` is not {expected}"))
        };
        let limit = match query.get("limit") {
            None => LIMIT_DEFAULT,
            Some(text) => {
                let limit = text.parse().ok().filter(|limit| (1..=LIMIT_MAX).contains(limit));
                limit.ok_or_else(|| invalid("limit", text, "a number from 1 to 1000"))?
            }
        };
        let before = match query.get("cursor").filter(|text| !text.is_empty()) {
            None => u64::MAX,
            Some(text) => {
                text.parse().map_err(|_| invalid("cursor", text, "a cursor from a previous response"))?
            }
        };
        let time = |name: &str| {
            let text = query.get(name);
            let expected = "an ISO 8601 timestamp";
            text.map(|text| Timestamp::parse(text).ok_or_else(|| invalid(name, text, expected))).transpose()
        };
        let actions: Vec<String> = query.all("actions").map(str::to_owned).collect();
        if let Some(text) =
            actions.iter().find(|action| !["create", "update", "delete"].contains(&action.as_str()))
        {
            return Err(invalid("actions[]", text, "one of create, update, delete"));
        }
        let kind = |text: &str| {
            let known = resource_types().find(|(plural, recorded)| [*plural, *recorded].contains(&text));
            known.map(|(_, recorded)| recorded).ok_or_else(|| {
                let all: Vec<&str> = resource_types().map(|(plural, _)| plural).collect();
                invalid("root_resource_types[]", text, &format!("one of {}", all.join(", ")))
            })
        };
        let kinds = query.all("root_resource_types").map(kind).collect::<Result<_, _>>()?;
        Ok(Self { limit, before, since: time("since")?, until: time("until")?, actions, kinds })
    }

    fn matches(&self, change: &Change) -> bool {
        change.number < self.before
            && self.since.is_none_or(|since| change.at >= since)
            && self.until.is_none_or(|until| change.at < until)
            && (self.actions.is_empty() || self.actions.iter().any(|action| action == change.action.as_str()))
            && (self.kinds.is_empty() || self.kinds.contains(&&*change.kind))
    }
}

fn to_wire(view: &View<'_>, change: &Change) -> wire::Record {
    let actor = change.actor.user.map_or_else(|| view.account(), |user| view.reference(user));
    let token = change.actor.token.map(|id| {
        let label = view.state.tokens.get(&id).map(|token| token.label.to_string());
        label.unwrap_or_else(|| format!("revoked token {id}"))
    });
    let collection = resource_types().find(|(_, recorded)| *recorded == &*change.kind);
    let collection = collection.map_or("", |(plural, _)| plural);
    let resource = match change.object {
        Some(id) => view.nested_reference(&change.kind, collection, id, Some(&change.name)),
        None => Reference {
            id: change.kind.to_string(),
            kind: format!("{}_reference", change.kind),
            summary: Some(change.name.to_string()),
            ..Reference::default()
        },
    };
    let text = |side: &Option<std::sync::Arc<str>>| side.as_deref().map(str::to_owned);
    let field = |field: &pd_domain::system::audit::Field| wire::Field {
        name: field.name.to_string(),
        before_value: text(&field.before),
        value: text(&field.after),
    };
    wire::Record {
        id: change.number.to_string(),
        execution_time: change.at.to_iso(),
        actors: vec![actor],
        method: wire::Method {
            kind: if token.is_some() { "api_token" } else { "none" }.to_owned(),
            description: token,
        },
        root_resource: resource.clone(),
        action: change.action.as_str().to_owned(),
        details: wire::Details { resource, fields: change.fields.iter().map(field).collect() },
    }
}
