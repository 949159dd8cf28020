//! `pd user offboard`: reassigns a departing user's duties and deletes the user.

use pd_base::kind::Kind;
use pd_client::{Client, Typed};
use pd_wire::endpoints;
use pd_wire::param;
use pd_wire::rest::envelope::One;
use pd_wire::rest::reference::ReferenceInput;
use pd_wire::rest::shifts::{Duty, Offboarding, OffboardingRequest};

use crate::error::{CliError, Exit};
use crate::lookup;
use crate::on_call::effect::{self, Consent};
use crate::output::{Tone, escape};
use crate::session::Session;

const EXAMPLES: &str = "\
Examples:
  In a terminal, pd asks who should take over each duty:
  $ pd user offboard bob

  Hana replaces Bob, except on incident 12, which goes to Cleo:
  $ pd user offboard bob --to hana --give 12=cleo --dry-run";

/// Reassign a departing user's duties and delete the user
///
/// Lists the user's layers, overrides, escalation levels, incidents and tokens, then applies all changes in one step.
/// Whoever is on call now stays on call, unless it is the departing user. Everyone whose shifts change is notified.
#[derive(Debug, clap::Args)]
#[command(after_long_help = EXAMPLES)]
pub(super) struct Args {
    /// User to offboard
    #[arg(value_name = "USER")]
    user: String,
    /// User who takes over the duties that they do not already share [default: the remaining users, if any]
    #[arg(long, value_name = "USER")]
    to: Option<String>,
    /// Assign one duty to a user, using the duty ID from the plan (repeatable)
    #[arg(long, value_name = "DUTY=USER", value_parser = parse_assignment)]
    give: Vec<(String, String)>,
    #[command(flatten)]
    consent: Consent,
}

fn parse_assignment(text: &str) -> Result<(String, String), &'static str> {
    let (duty, user) = text.split_once('=').ok_or("expected DUTY=USER, where DUTY is an ID from the plan")?;
    Ok((duty.trim().trim_start_matches('#').to_owned(), user.to_owned()))
}

pub(super) async fn run(session: &mut Session, args: Args) -> anyhow::Result<Exit> {
    let client = session.client().await?;
    let Consent { yes, dry } = args.consent;
    let user = lookup::find_for_removal(session, &client, Kind::User, &args.user).await?;
    let name = escape(user.display_name().unwrap_or_default());
    let mut requested = OffboardingRequest::default();
    if let Some(to) = &args.to {
        requested.to = Some(reference(&client, to).await?);
    }
    for (duty, user) in &args.give {
        requested.successors.insert(duty.clone(), Some(reference(&client, user).await?));
    }
    let mut plan = submit(&client, &user.head.id, &requested, true).await?;
    let is_interactive = !yes && !dry.is_set() && session.out.can_prompt();
    requested =
        OffboardingRequest { to: None, successors: plan.duties.iter().map(choice).collect(), complete: true };
    if is_interactive && args.to.is_none() && args.give.is_empty() {
        for duty in &plan.duties {
            if let Some(successor) = prompt_for_successor(session, &client, duty).await? {
                requested.successors.insert(duty.id.clone(), Some(successor));
            }
        }
        plan = submit(&client, &user.head.id, &requested, true).await?;
    }
    if !yes || dry.is_set() {
        session.out.object("offboarding", &plan, |_| describe(&name, &plan), session.now())?;
    }
    if dry.is_set() {
        session.out.note("no changes were made");
        return Ok(Exit::Ok);
    }
    if !yes && !is_interactive {
        return Err(CliError::usage(
            format!("deleting {name} requires confirmation"),
            "review the plan, then rerun with --yes",
        )
        .into());
    }
    if is_interactive && !session.out.confirm(&format!("Apply this plan and permanently delete {name}?"))? {
        return Err(CliError::failed("no changes were made").into());
    }
    let result = submit(&client, &user.head.id, &requested, false).await?;
    let plan = if yes { describe(&name, &result) + "\n" } else { String::new() };
    session.out.object("offboarding", &result, |_| format!("{plan}deleted {name}"), session.now())?;
    if session.out.is_text() {
        session.out.note(
            "shared secrets remain valid; see `pd key list`, `pd key revoke-links` and \
             `pd integration rotate-key`",
        );
    }
    Ok(Exit::Ok)
}

async fn reference(client: &Client, name: &str) -> anyhow::Result<ReferenceInput> {
    Ok(ReferenceInput::new(Kind::User, lookup::id(client, Kind::User, name).await?))
}

fn choice(duty: &Duty) -> (String, Option<ReferenceInput>) {
    (duty.id.clone(), duty.successor.as_ref().map(|user| ReferenceInput::new(Kind::User, &user.id)))
}

/// Prompts for the user who takes over a duty. Returns `None` to accept the proposed default.
async fn prompt_for_successor(
    session: &mut Session,
    client: &Client,
    duty: &Duty,
) -> anyhow::Result<Option<ReferenceInput>> {
    loop {
        let answer = session.out.prompt(&escape(&format!(
            "Who should take over {}? [{}]",
            duty.summary,
            outcome(duty)
        )))?;
        if answer.is_empty() {
            return Ok(None);
        }
        match reference(client, &answer).await {
            Ok(user) => return Ok(Some(user)),
            Err(error) => _ = session.report_error(&error),
        }
    }
}

async fn submit(
    client: &Client,
    user: &str,
    requested: &OffboardingRequest,
    dry_run: bool,
) -> anyhow::Result<Typed<Offboarding>> {
    let request =
        endpoints::OFFBOARD_USER.send_to(user, One(requested.clone())).with(param::DRY_RUN, dry_run);
    Ok(client.submit(request).await?)
}

fn outcome(duty: &Duty) -> &str {
    duty.successor.as_ref().map(|user| user.name()).or(duty.otherwise.as_deref()).unwrap_or_default()
}

fn describe(name: &str, plan: &Offboarding) -> String {
    let mut lines = vec![if plan.duties.is_empty() {
        format!("{name} has no duties.")
    } else {
        format!("Duties reassigned from {name}:")
    }];
    for duty in &plan.duties {
        let id = Tone::Faint.paint(&format!("({})", escape(&duty.id)));
        lines.push(format!("  {} {id}: {}", escape(&duty.summary), escape(outcome(duty))));
    }
    lines.extend(["Shifts:".to_owned(), effect::describe(&plan.effect), "Revoked immediately:".to_owned()]);
    lines.extend(plan.ends.iter().map(|item| format!("  {}", escape(item))));
    if !plan.kept.is_empty() {
        lines.push("Kept (review these, because the user may know their secrets):".to_owned());
        lines.extend(plan.kept.iter().map(|item| format!("  {}", escape(item))));
    }
    lines.join("\n")
}
