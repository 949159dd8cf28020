//! `pd setup`: ten questions, a plan, and a test page.

use std::io::IsTerminal as _;

use pd_base::address;
use pd_base::integration::IntegrationKind;
use pd_import::layers::{DAY, WEEK, length};
use pd_wire::configuration::{
    Configuration, Integration, Layer, Level, Policy, Rule, Schedule, Service, Target, User,
};

use super::{apply, export};
use crate::dry_run::DryRun;
use crate::error::{CliError, Exit};
use crate::on_call::schedule::create::new_layer;
use crate::on_call::team;
use crate::on_call::user::contact;
use crate::on_call::user::create::{add_wakers, new_user};
use crate::output::escape;
use crate::session::Session;
use crate::time_args::{self, WallClock};

const WARNINGS_RULE: &str = "warnings wake";

/// Set up a team by answering ten questions
///
/// Shows the plan, creates the users, a schedule, an escalation policy and a service, and sends a test page. Without a
/// terminal it reads one answer from each line of standard input.
#[derive(Debug, clap::Args)]
#[command(after_long_help = "Examples:\n  $ pd setup\n  $ pd setup --dry-run")]
pub(crate) struct Args {
    #[command(flatten)]
    dry: DryRun,
}

pub(crate) async fn run(session: &mut Session, args: Args) -> anyhow::Result<Exit> {
    let client = session.client().await?;
    let (lines, user, service) = questions(session, &export::current(&client).await?)?;
    apply::apply_lines(session, &client, lines.clone(), true).await?;
    session.out.note(
        "events of the severity info, such as Opsgenie's P5, get low urgency, which is e-mail for new users; all others wake",
    );
    session.out.note(&escape(&format!(
        "for quiet warnings, too: pd rule remove '{WARNINGS_RULE}' --service '{service}'"
    )));
    if args.dry.is_set() {
        return Ok(Exit::Ok);
    }
    if !session.out.confirm("Create this?")? {
        return Err(CliError::failed("nothing was done").into());
    }
    apply::apply_lines(session, &client, lines, false).await?;
    session
        .out
        .note(&escape(&format!("to connect your monitoring: pd integration show '{service}' monitoring")));
    session.out.note(&escape(&format!("sending a test page to {user}")));
    let tested = contact::test(session, contact::Test { user: Some(user.clone()), wait: None }).await?;
    if tested != Exit::Ok {
        session.out.note(&escape(&format!(
            "all is set up, but no page went out: configure a provider, then run `pd user test {user}`"
        )));
    }
    session.out.note("`pd check` names who cannot be reached yet; `pd user contact add` gives them a way");
    Ok(tested)
}

/// With the first user's address, and the service's name.
fn questions(
    session: &mut Session,
    known: &Configuration,
) -> anyhow::Result<(Configuration, String, String)> {
    let now = session.now();
    let taken = known
        .teams
        .iter()
        .flatten()
        .map(|it| &it.name)
        .chain(known.schedules.iter().flatten().map(|it| &it.name));
    let taken: Vec<_> = taken.chain(known.escalation_policies.iter().flatten().map(|it| &it.name)).collect();
    let name = ask(session, "1. What is your team called?", "ops", |it| unused(it, &taken))?;
    let clock =
        ask(session, "2. In which time zone?", time_args::local_zone().iana_name().unwrap_or("UTC"), |it| {
            WallClock::of(Some(it), None, now)
        })?;
    let zone = clock.zone_name()?;
    // Users who exist keep their rules.
    let user = |typed: &str| {
        new_user(typed.trim(), zone).map(|new| {
            known
                .users
                .iter()
                .flatten()
                .find(|it| it.email.eq_ignore_ascii_case(&new.email))
                .cloned()
                .unwrap_or(new)
        })
    };
    let first = ask(session, "3. Who are you? Such as Ann <ann@example.org>:", "", user)?;
    let first = ask(
        session,
        "4. What wakes you? The URL of an ntfy topic, or your telephone number:",
        "e-mail",
        |it| woken_by(first.clone(), it),
    )?;
    let others: Vec<User> = ask(session, "5. Who else takes turns? Addresses with commas:", "", |it| {
        it.split([',', ';']).filter(|it| !it.trim().is_empty()).map(user).collect()
    })?;
    let you = first.email.clone();
    let users: Vec<_> = [first].into_iter().chain(others.into_iter().filter(|it| it.email != you)).collect();
    let emails: Vec<_> = users.iter().map(|it| it.email.clone()).collect();
    let (turn, working_days) =
        ask(session, "6. How long is a turn? week, day, working day, or such as 12h:", "week", turn)?;
    let layer =
        ask(session, "7. When is the handoff?", if turn == WEEK { "monday 09:00" } else { "09:00" }, |it| {
            new_layer(emails.clone(), turn, it, &clock)
        })?;
    let wait = ask(session, "8. After how long without an answer is the whole team paged?", "15m", seconds)?;
    let taken: Vec<_> = known.services.iter().flatten().map(|it| &it.name).collect();
    let service =
        ask(session, "9. What is your first service called?", "production", |it| unused(it, &taken))?;
    let sender = ask(
        session,
        "10. What sends its alerts? alertmanager, grafana, zabbix, datadog, …:",
        "webhook",
        sender,
    )?;

    let on_call = vec![Target { user: None, schedule: Some(name.clone()) }];
    // A level has ten targets at most.
    let everybody = emails
        .chunks(10)
        .map(|some| some.iter().map(|it| Target { user: Some(it.clone()), schedule: None }).collect());
    let levels = [on_call]
        .into_iter()
        .chain(everybody)
        .map(|targets| Level { delay: length(wait), targets, ..Level::default() })
        .collect();
    let (teams, layers) = (Some(vec![name.clone()]), vec![Layer { working_days, ..layer }]);
    let lines = Configuration {
        users: Some(users),
        schedules: Some(vec![Schedule {
            name: name.clone(),
            description: None,
            time_zone: zone.to_owned(),
            teams: teams.clone(),
            layers,
        }]),
        escalation_policies: Some(vec![Policy {
            name: name.clone(),
            num_loops: 1,
            teams,
            levels,
            ..Policy::default()
        }]),
        services: Some(vec![Service {
            name: service.clone(),
            escalation_policy: name.clone(),
            urgency: Some("severity_based".to_owned()),
            integrations: Some(vec![sender]),
            // By severity alone, warnings would be quiet, too. That is for the team to choose.
            event_rules: Some(vec![Rule {
                name: WARNINGS_RULE.to_owned(),
                when: Some("severity == 'warning'".to_owned()),
                severity: Some("error".to_owned()),
                ..Rule::default()
            }]),
            ..Service::default()
        }]),
        teams: Some(vec![team::new_team(name, emails)]),
        ..Configuration::default()
    };
    Ok((lines, you, service))
}

/// Asks again on a terminal. In a pipe, the next line would be the answer to another question.
fn ask<T>(
    session: &mut Session,
    question: &str,
    default: &str,
    read: impl Fn(&str) -> anyhow::Result<T>,
) -> anyhow::Result<T> {
    if std::io::stdin().is_terminal() && !session.out.can_prompt() {
        return Err(
            CliError::usage("`pd setup` cannot ask here", "allow prompts, or pipe the answers in").into()
        );
    }
    loop {
        session.out.note(&if default.is_empty() {
            question.to_owned()
        } else {
            format!("{question} [{default}]")
        });
        let mut line = String::new();
        if std::io::stdin().read_line(&mut line)? == 0 {
            return Err(CliError::usage(
                "the answers have ended; nothing was done",
                "give one line for each question",
            )
            .into());
        }
        match read(Some(line.trim()).filter(|it| !it.is_empty()).unwrap_or(default)) {
            Err(error) if session.out.can_prompt() => _ = session.report_error(&error),
            answer => return answer,
        }
    }
}

fn unused(name: &str, taken: &[&String]) -> anyhow::Result<String> {
    if taken.iter().any(|it| it.to_lowercase() == name.to_lowercase()) {
        return Err(
            CliError::usage(format!("`{}` exists already", escape(name)), "choose another name").into()
        );
    }
    Ok(name.to_owned())
}

fn woken_by(mut user: User, answer: &str) -> anyhow::Result<User> {
    if answer.starts_with(['+', '0']) {
        address::phone(answer, None)?;
        add_wakers(&mut user, Some(answer), None);
    } else if !answer.replace('-', "").eq_ignore_ascii_case("email") {
        add_wakers(&mut user, None, Some(&address::url(answer)?));
    }
    Ok(user)
}

/// In seconds, and whether only working days count.
fn turn(answer: &str) -> anyhow::Result<(u64, bool)> {
    Ok(match answer.to_lowercase().trim_start_matches("a ") {
        "week" | "weekly" => (WEEK, false),
        "day" | "daily" => (DAY, false),
        words if words.starts_with("work") => (DAY, true),
        other => (seconds(other)?, false),
    })
}

fn seconds(answer: &str) -> anyhow::Result<u64> {
    Ok(time_args::length(answer)
        .map_err(|hint| CliError::usage(format!("`{}` is no duration", escape(answer)), hint))?
        .as_secs())
}

fn sender(answer: &str) -> anyhow::Result<Integration> {
    let kind: IntegrationKind = answer
        .parse()
        .map_err(|hint| CliError::usage(format!("`{}` is no known sender", escape(answer)), hint))?;
    if kind == IntegrationKind::Email {
        return Err(CliError::usage(
            "mail needs an address of its own",
            "choose another sender now, and see `pd integration add --help`",
        )
        .into());
    }
    Ok(Integration {
        name: "monitoring".to_owned(),
        kind: Some(kind.name().to_owned()),
        ..Integration::default()
    })
}
