//! `pd user offboard`: somebody leaves.

use http::Method;
use pd_base::kind::Kind;
use pd_client::{Client, Request, Typed};
use pd_wire::rest::envelope::One;
use pd_wire::rest::reference::ReferenceInput;
use pd_wire::rest::shifts::{Duty, Offboarding, OffboardingRequest};
use serde_json::json;

use crate::error::{CliError, Exit};
use crate::lookup;
use crate::on_call::effect::{self, Consent};
use crate::output::{Tone, escape};
use crate::session::Session;

const EXAMPLES: &str = "\
Examples:
  On a terminal, pd asks who takes what:
  $ pd user offboard bob

  Hana takes his place, but Cleo his incident 12:
  $ pd user offboard bob --to hana --give 12=cleo --dry-run";

/// Hand over all duties of a user who leaves, and delete them
///
/// Shows each of their layers, overrides, levels, incidents and tokens, and does it all in one step. Unless they are on call
/// themselves, whoever is stays. Everybody whose shifts change is told.
#[derive(Debug, clap::Args)]
#[command(after_long_help = EXAMPLES)]
pub(super) struct Args {
    /// User who leaves
    #[arg(value_name = "USER")]
    user: String,
    /// User who takes their place everywhere [default: the others, where there are any]
    #[arg(long, value_name = "USER")]
    to: Option<String>,
    /// User who takes one duty, by its id in the plan; may be given several times
    #[arg(long, value_name = "DUTY=USER", value_parser = pair)]
    give: Vec<(String, String)>,
    #[command(flatten)]
    consent: Consent,
}

fn pair(text: &str) -> Result<(String, String), &'static str> {
    let (duty, user) = text.split_once('=').ok_or("expected the id of a duty, `=` and a user")?;
    Ok((duty.trim().trim_start_matches('#').to_owned(), user.to_owned()))
}

pub(super) async fn run(session: &mut Session, args: Args) -> anyhow::Result<Exit> {
    let (client, Consent { yes, dry }) = (session.client().await?, args.consent);
    let user = lookup::find_for_removal(session, &client, Kind::User, &args.user).await?;
    let (path, name) =
        (format!("/users/{}/offboarding", user.head.id), escape(user.display_name().unwrap_or_default()));
    let mut wanted = OffboardingRequest::default();
    if let Some(to) = &args.to {
        wanted.to = Some(reference(&client, to).await?);
    }
    for (duty, user) in &args.give {
        wanted.successors.insert(duty.clone(), Some(reference(&client, user).await?));
    }
    let mut plan = submit(&client, &path, &wanted, true).await?;
    let asks = !yes && !dry.is_set() && session.out.can_prompt();
    wanted =
        OffboardingRequest { to: None, successors: plan.duties.iter().map(choice).collect(), complete: true };
    if asks && args.to.is_none() && args.give.is_empty() {
        for duty in &plan.duties {
            if let Some(successor) = ask(session, &client, duty).await? {
                wanted.successors.insert(duty.id.clone(), Some(successor));
            }
        }
        plan = submit(&client, &path, &wanted, true).await?;
    }
    if !yes || dry.is_set() {
        session.out.object("offboarding", &plan, |_| describe(&name, &plan), session.now())?;
    }
    if dry.is_set() {
        session.out.note("nothing was done");
        return Ok(Exit::Ok);
    }
    if !yes && !asks {
        return Err(CliError::usage(
            format!("deleting {name} needs a confirmation"),
            "check this plan, then add --yes",
        )
        .into());
    }
    if asks && !session.out.confirm(&format!("Do this, and delete {name} for good?"))? {
        return Err(CliError::failed("nothing was done").into());
    }
    let done = submit(&client, &path, &wanted, false).await?;
    let plan = if yes { describe(&name, &done) + "\n" } else { String::new() };
    session.out.object("offboarding", &done, |_| format!("{plan}{name} is deleted"), session.now())?;
    if session.out.is_text() {
        session.out.note("shared secrets stay: `pd key list`, `pd key revoke-links` and `pd integration rotate-key` are about them");
    }
    Ok(Exit::Ok)
}

async fn reference(client: &Client, name: &str) -> anyhow::Result<ReferenceInput> {
    Ok(ReferenceInput::new(Kind::User, lookup::id(client, Kind::User, name).await?))
}

fn choice(duty: &Duty) -> (String, Option<ReferenceInput>) {
    (duty.id.clone(), duty.successor.as_ref().map(|user| ReferenceInput::new(Kind::User, &user.id)))
}

/// `None`: as proposed.
async fn ask(session: &mut Session, client: &Client, duty: &Duty) -> anyhow::Result<Option<ReferenceInput>> {
    loop {
        let answer =
            session.out.prompt(&escape(&format!("Who takes {}? [{}]", duty.summary, outcome(duty))))?;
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
    path: &str,
    wanted: &OffboardingRequest,
    dry_run: bool,
) -> anyhow::Result<Typed<Offboarding>> {
    let request =
        Request::command(Method::POST, path, json!(One(wanted.clone()))).with("dry_run", dry_run.to_string());
    Ok(client.one(&request.with_key(client.fresh_key())).await?)
}

fn outcome(duty: &Duty) -> &str {
    duty.successor.as_ref().map(|user| user.name()).or(duty.otherwise.as_deref()).unwrap_or_default()
}

fn describe(name: &str, plan: &Offboarding) -> String {
    let mut lines = vec![if plan.duties.is_empty() {
        format!("{name} has no duties.")
    } else {
        format!("The duties of {name} go to:")
    }];
    for duty in &plan.duties {
        let id = Tone::Faint.paint(&format!("({})", escape(&duty.id)));
        lines.push(format!("  {}: {} {id}", escape(&duty.summary), escape(outcome(duty))));
    }
    lines.extend(["Shifts:".to_owned(), effect::describe(&plan.effect), "These end at once:".to_owned()]);
    lines.extend(plan.ends.iter().map(|it| format!("  {}", escape(it))));
    lines.join("\n")
}
