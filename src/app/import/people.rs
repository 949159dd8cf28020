//! Imports users and their team memberships.

use pd_api::rest::error::Error;
use pd_import::spreadsheet::{people, people_merge};
use pd_wire::configuration::{Apply, Configuration, Plan};
use pd_wire::endpoints;
use pd_wire::rest::envelope::One;

use super::{Step, Upload};
use crate::context::AppContext;
use crate::outcome::Outcome;
use crate::plan_view::PlanView;
use crate::prose::Prose;

pub(super) async fn import(cx: &AppContext, upload: &Upload) -> Result<Step, Error> {
    let One(current) = cx.call(endpoints::EXPORT_CONFIGURATION.call()).await?;
    let One(setting) = cx.call(endpoints::GET_DEFAULT_USER_ROLE.call()).await?;
    let default_role = setting.role.as_str();
    let options = people::Options {
        table: upload.table_options()?,
        country_code: upload.parse("country-code", "a code such as 44", |text| {
            text.parse().ok().filter(|code| (1..=999).contains(code))
        })?,
        teams: current.teams.iter().flatten().map(|team| team.name.clone()).collect(),
    };
    let zone = upload.zone()?.unwrap_or_else(|| cx.reader.zone.clone());
    let mut parsed =
        people::read(&upload.file, &options).map_err(|problems| Error::invalid_all(problems.lines()))?;
    let merge = |people: &[people::Person], notes: &mut Vec<String>| {
        people_merge::merge(current.clone(), people, zone.name(), default_role, notes).map_err(Error::invalid)
    };

    let mut notes = Vec::new();
    let mut configuration = merge(&parsed.people, &mut notes)?;
    let mut plan = apply(cx, &configuration, None).await?;
    if !plan.former_users.is_empty() {
        notes = people_merge::skip_former_users(&mut parsed.people, &plan.former_users);
        configuration = merge(&parsed.people, &mut notes)?;
        plan = apply(cx, &configuration, None).await?;
    }
    let token = upload.token(&plan.digest);
    if upload.confirmed.as_ref() == Some(&token) {
        let applied = apply(cx, &configuration, Some(plan.digest)).await?;
        return Ok(Step::Done(report(&applied), "/app/users"));
    }

    let mut view = PlanView::default();
    view.warnings.extend(
        [&parsed.notes, &notes, &plan.notes, &plan.team_impact].into_iter().flatten().map(Prose::new),
    );
    let lines = people_merge::describe_users(&configuration, &plan, default_role);
    let users =
        lines.chunk_by(|_, next| next.starts_with(' ')).map(|user| (user[0].clone(), user[1..].join("\n")));
    view.add_section("People after the import", users);
    view.add_changes("Changes", plan.changes.iter());
    Ok(Step::Review(view, (!plan.changes.is_empty()).then_some(token)))
}

/// Without the digest of a reviewed plan, this is a dry run.
async fn apply(
    cx: &AppContext,
    configuration: &Configuration,
    expect: Option<String>,
) -> Result<Plan, Error> {
    let request =
        Apply { configuration: configuration.clone(), dry_run: expect.is_none(), expect, ..Apply::default() };
    Ok(cx.call(endpoints::APPLY.send(request)).await?.0)
}

fn report(plan: &Plan) -> Outcome {
    let count = |kind: &str| {
        let of = |action: &str| {
            plan.changes.iter().filter(|change| change.kind == kind && change.action == action).count()
        };
        format!("{} created, {} updated", of("create"), of("update"))
    };
    Outcome::new(format!(
        "People: {}. Teams: {}. No invitations were sent; send them from each person's page.",
        count("user"),
        count("team")
    ))
}
