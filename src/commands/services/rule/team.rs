//! `pd rule list --team`: every rule that applies to a team's services. A context's default team does not select this
//! view, because the plain list is the input of `pd rule set`.

use pd_client::{Client, Typed};
use pd_wire::rest::event_rule::EventRule;
use pd_wire::{endpoints, param};
use serde::Serialize;

use super::{columns, with_names};
use crate::error::Exit;
use crate::output::{Cell, Column, column, shrinking};
use crate::session::Session;
use crate::team_scope::find_team;

#[derive(Serialize)]
struct Row {
    /// The name of the service, or `None` for a global rule.
    service: Option<String>,
    #[serde(flatten)]
    rule: Typed<EventRule>,
}

const COLUMNS: [Column<Row>; 4] = [
    column("SERVICE", |row, _| Cell::new(row.service.as_deref().unwrap_or("(global)"))),
    column("NAME", |row, _| Cell::new(&row.rule.name)),
    shrinking("IF", |row, _| Cell::new(columns::condition(&row.rule))),
    shrinking("THEN", |row, _| Cell::new(columns::actions(&row.rule))),
];

pub(super) async fn list(session: &mut Session, client: &Client, name: &str) -> anyhow::Result<Exit> {
    let team = find_team(client, name).await?.id;
    let global = client.many(&endpoints::LIST_GLOBAL_RULES.call().with(param::TEAM_IDS, &team)).await?;
    let mut rows: Vec<Row> = global.into_iter().map(|rule| Row { service: None, rule }).collect();
    for service in client.all(&endpoints::LIST_SERVICES.call().with(param::TEAM_IDS, &team)).await? {
        let rules = client.many(&endpoints::LIST_SERVICE_RULES.call_at(&service.head.id)).await?;
        rows.extend(rules.into_iter().map(|rule| Row { service: Some(service.name.clone()), rule }));
    }
    if session.out.is_table() {
        for row in &mut rows {
            row.rule = with_names(client, &row.rule).await?;
        }
    }
    session.list("event_rule", &rows, &COLUMNS, "no rules")
}
