//! `pd setup`: asks a few questions, shows and applies the resulting plan, and sends a test page.

mod answers;
mod ask;
mod first_user;
mod machine;
mod protection;
mod server_settings;
mod slack;
mod summary;

use std::time::Duration;

use pd_base::encoding::shell_quote;
use pd_base::integration::IntegrationKind;
use pd_client::{Client, Secret};
use pd_commands::configuration::{apply, export};
use pd_commands::dry_run::DryRun;
use pd_commands::error::{CliError, Exit};
use pd_commands::on_call::schedule::create::new_layer;
use pd_commands::on_call::team;
use pd_commands::on_call::user::create::new_user;
use pd_commands::on_call::user::{contact, default_role, invite};
use pd_commands::output::escape;
use pd_commands::session::Session;
use pd_commands::time_args::{self, WallClock};
use pd_wire::configuration::seconds::{WEEK, length};
use pd_wire::configuration::{
    Configuration, Grouping, Integration, Layer, Level, Policy, Rule, Schedule, Service, Target, User,
};
use pd_wire::endpoints;

use self::answers::{
    parse_seconds, parse_shift_length, parse_source_kind, require_unused_name, with_paging_method,
};
use self::ask::ask;
use self::first_user::FirstUser;
use self::protection::Protection;
use self::server_settings::ServerSettings;
use crate::admin::serve::InstallationArgs;

const WARNINGS_RULE: &str = "page on warnings";

/// The time window for grouping alerts. Alertmanager and Grafana wait 5 minutes before they send more alerts for a
/// group, so the window must be longer than that.
const GROUPING_WINDOW: Duration = Duration::from_mins(10);

/// How long to wait for the server to obtain its first TLS certificate.
const CERTIFICATE_TIMEOUT: Duration = Duration::from_secs(60);

/// Set up a team by answering ten questions
///
/// Shows a plan, creates users, a schedule, an escalation policy and a service, and sends a test page. You take over
/// the initial user that the server created on first start, as long as it is the last resort and its only contact method
/// is the console. Otherwise, you are added as a separate user. Without a terminal, answers are read from standard
/// input, one per line.
///
/// No token is needed on the server host. If the server configuration is writable, setup also asks for the public URL
/// and notification providers, saves them, and restarts the service.
#[derive(Debug, clap::Args)]
#[command(after_long_help = "Examples:\n  $ pd setup\n  $ pd setup --dry-run\n  $ pd setup slack")]
#[command(args_conflicts_with_subcommands = true)]
pub(crate) struct Args {
    #[command(subcommand)]
    topic: Option<Topic>,
    /// Protect the team by limiting non-members to this role; manager leaves it unprotected
    #[arg(long, value_name = "ROLE", value_parser = ["manager", "responder", "observer"])]
    team_default_role: Option<String>,
    #[command(flatten)]
    place: InstallationArgs,
    #[command(flatten)]
    dry: DryRun,
}

#[derive(Debug, clap::Subcommand)]
enum Topic {
    Slack(slack::Args),
}

struct Answers {
    plan: Configuration,
    /// The person who is running the setup.
    person: User,
    service: String,
}

pub(crate) async fn run(session: &mut Session, args: Args) -> anyhow::Result<Exit> {
    if let Some(Topic::Slack(args)) = args.topic {
        return slack::run(session, args).await;
    }
    if args.dry.is_set() && !session.has_target() {
        return plan_without_server(session, args.team_default_role);
    }
    machine::sign_in(session, &args.place)?;
    let client = session.client().await?;
    let existing = export::current(&client).await?;
    let Answers { plan, person, service } = ask_questions(session, &existing)?;
    let protection = Protection::choose(session, &plan, args.team_default_role)?;
    let file = machine::config_file(&args.place, &client);
    let mut settings = file.map(|file| ServerSettings::ask(session, file, &person)).transpose()?;
    let first_user = FirstUser::find(&client, &existing, &person).await?;
    // Only a new installation still has its initial user.
    if first_user.is_some()
        && let Some(settings) = &mut settings
    {
        settings.enable_buffer()?;
    }
    if args.dry.is_set() {
        apply::apply_configuration(session, &client, plan.clone(), true).await?;
    } else {
        apply::apply_quietly(&client, plan.clone(), true).await?;
    }
    if let Some(url) = client.target().urls.first() {
        session.out.note(&format!("server: {url}"));
    }
    session.out.note(&summary::describe(&plan));
    session.out.note(&protection.describe());
    default_role::note(session, &default_role::current(&client).await?);
    session.out.note(
        "events with severity info (such as Opsgenie P5) are low urgency, and new users get those by email only; \
         all other events are high urgency",
    );
    session.out.note(&escape(&format!(
        "to make warnings low urgency as well: pd rule remove '{WARNINGS_RULE}' --service {}",
        shell_quote(&service)
    )));
    let is_known = existing.users.iter().flatten().any(|user| user.email.eq_ignore_ascii_case(&person.email));
    if first_user.is_none() && !is_known {
        session.out.note(&escape(&format!(
            "{} will be added as a separate user, because the initial user has already been set up or replaced",
            person.name
        )));
    }
    let server_changes = settings.as_ref().and_then(ServerSettings::describe);
    first_user
        .iter()
        .map(|first_user| first_user.describe(&person))
        .chain(server_changes.clone())
        .for_each(|text| session.out.note(&text));
    if let Some(warning) = summary::unreachable(&plan, &provided_channels(&client, settings.as_ref()).await?)
    {
        session.out.warn(&warning);
    }
    if args.dry.is_set() {
        return Ok(Exit::Ok);
    }
    if !session.out.confirm("Apply this plan?")? {
        return Err(CliError::failed("canceled; no changes were made").into());
    }
    // Configure the server first, because this step is the most likely to fail and can be rolled back.
    let mut needs_restart = false;
    if let Some(settings) = settings.filter(|_| server_changes.is_some()) {
        needs_restart = !machine::is_service(&settings.file);
        configure_server(session, &client, &settings).await?;
    }
    let client = session.client().await?;
    let is_new =
        |email: &String| !existing.users.iter().flatten().any(|user| user.email.eq_ignore_ascii_case(email));
    let emails = plan.users.iter().flatten().map(|user| user.email.clone());
    let teammates: Vec<_> = emails.filter(|email| *email != person.email && is_new(email)).collect();
    create_team(session, &client, plan, first_user, &person).await?;
    let client = session.client().await?;
    // Setup cannot be repeated for this team, so finish it before reporting a failure to protect the team.
    let protected = protection.apply(session, &client).await;
    let user = person.email;
    remember_routing_key(session, &client, &service).await?;
    session.out.note(&escape(&format!(
        "to connect your monitoring: pd integration show {} monitoring",
        shell_quote(&service)
    )));
    session.out.note(&escape(&format!("sending a test page to {user}")));
    let test_exit = contact::test(session, contact::Test { user: Some(user.clone()), wait: None }).await?;
    if needs_restart {
        session.out.warn(&escape(&format!(
            "the test page did not use the new configuration; restart the server, then run `pd user test {user}`"
        )));
    } else if test_exit != Exit::Ok {
        session.out.note(&escape(&format!(
            "setup is complete, but the test page was not sent; configure a notification provider, then \
             run `pd user test {user}`"
        )));
    }
    offer_invitations(session, &client, &teammates).await?;
    session.out.note(
        "run `pd check` to see who cannot be reached yet, and `pd user contact add` to add contact methods",
    );
    protected.map(|()| test_exit)
}

/// Shows the plan for a dry run without contacting a server. Reading the server's configuration would require a
/// token, and a dry run must not create one.
fn plan_without_server(session: &mut Session, team_role: Option<String>) -> anyhow::Result<Exit> {
    let Answers { plan, .. } = ask_questions(session, &Configuration::default())?;
    let protection = Protection::choose(session, &plan, team_role)?;
    apply::print_configuration(session, &plan)?;
    session.out.note(&summary::describe(&plan));
    session.out.note(&protection.describe());
    session
        .out
        .note("you are not signed in, so this plan was not checked against a server; no changes were made");
    Ok(Exit::Ok)
}

/// Offers to invite the new teammates. They need an invitation before they can sign in or add a phone number.
async fn offer_invitations(session: &mut Session, client: &Client, emails: &[String]) -> anyhow::Result<()> {
    if emails.is_empty() {
        return Ok(());
    }
    if session.out.can_prompt()
        && session.out.confirm(&escape(&format!("Invite {} now?", emails.join(", "))))?
    {
        invite::send(session, client, emails, false).await?;
    } else {
        session.out.note(&escape(&format!("to invite your team: pd user invite {}", emails.join(" "))));
    }
    Ok(())
}

/// Returns the channels that already have a provider, or will have one once `settings` are applied.
async fn provided_channels(
    client: &Client,
    settings: Option<&ServerSettings>,
) -> anyhow::Result<Vec<String>> {
    let providers = client.one(&endpoints::GET_STATUS.call()).await?.into_inner().process.providers;
    let mut channels: Vec<_> = providers.into_iter().map(|provider| provider.channel).collect();
    if let Some(deliver) = settings.map(ServerSettings::config).transpose()?.map(|config| config.deliver) {
        channels.extend(deliver.email.map(|_| "email".to_owned()));
        channels.extend(deliver.twilio.map(|_| "sms".to_owned()));
    }
    Ok(channels)
}

async fn create_team(
    session: &mut Session,
    client: &Client,
    plan: Configuration,
    first_user: Option<FirstUser>,
    person: &User,
) -> anyhow::Result<()> {
    let Some(first_user) = first_user else {
        return apply::apply_configuration(session, client, plan, false).await.map(drop);
    };
    first_user.rename(client, person).await?;
    apply::apply_configuration(session, client, plan, false).await?;
    first_user.finish(client, person).await?;
    if first_user.is_taken_over() {
        machine::become_owner(session, client, &person.email).await?;
    }
    Ok(())
}

/// Saves the service's routing key in the current context, so that `pd trigger` works. Does nothing if the context
/// already has a routing key.
async fn remember_routing_key(session: &mut Session, client: &Client, service: &str) -> anyhow::Result<()> {
    if client.target().routing_key.is_some() {
        return Ok(());
    }
    let id = pd_commands::lookup::id(client, pd_base::kind::Kind::Service, service).await?;
    let request = endpoints::LIST_INTEGRATIONS.call_at(&id);
    let integrations = client.many::<pd_wire::rest::integration::Integration>(&request).await?;
    let key = integrations.first().map(|integration| Secret::new(&integration.integration_key));
    machine::change_context(session, client, |context| context.routing_key = key)
}

async fn configure_server(
    session: &mut Session,
    client: &Client,
    settings: &ServerSettings,
) -> anyhow::Result<()> {
    settings.write()?;
    if !machine::is_service(&settings.file) {
        session.out.note("configuration saved; restart the server to apply it");
        return Ok(());
    }
    if !machine::restart_service() {
        settings.roll_back()?;
        machine::restart_service();
        let message = "the server failed to start with the new configuration, so the previous one was restored; no \
             team was created";
        return Err(CliError::rejected(message, "run `journalctl -u pd` for details").into());
    }
    session.out.note("configuration saved and server restarted");
    let config = settings.config()?;
    machine::change_context(session, client, |context| context.urls = vec![machine::local_url(&config)])?;
    match &config.acme {
        Some(acme) => wait_for_certificate(session, &acme.domain).await,
        None => Ok(()),
    }
}

/// Waits for the first TLS certificate. Paging works without a certificate, so a failure is only a warning.
async fn wait_for_certificate(session: &mut Session, domain: &str) -> anyhow::Result<()> {
    let client = session.client().await?;
    let started_at = session.clock().monotonic();
    let problem = loop {
        let process = client.one(&endpoints::GET_STATUS.call()).await?.into_inner().process;
        if process.safeguards.is_some_and(|safeguards| safeguards.certificate_until.is_some()) {
            session.out.note(&format!("obtained a TLS certificate for {domain}"));
            return Ok(());
        }
        match process.hints.into_iter().find(|hint| hint.contains(domain)) {
            Some(hint) => break escape(&hint),
            None if session.clock().monotonic() - started_at > CERTIFICATE_TIMEOUT => {
                break "no TLS certificate has been issued yet".to_owned();
            }
            None => session.clock().sleep(Duration::from_secs(1)).await,
        }
    };
    session.out.warn(&format!(
        "{problem}; make sure that {domain} resolves to this machine and port 443 is open. The server will \
         keep retrying"
    ));
    Ok(())
}

fn ask_questions(session: &mut Session, existing: &Configuration) -> anyhow::Result<Answers> {
    let now = session.now();
    let taken = existing
        .teams
        .iter()
        .flatten()
        .map(|team| &team.name)
        .chain(existing.schedules.iter().flatten().map(|schedule| &schedule.name));
    let taken: Vec<_> =
        taken.chain(existing.escalation_policies.iter().flatten().map(|policy| &policy.name)).collect();
    let name =
        ask(session, "1. What is your team called?", "ops", |input| require_unused_name(input, &taken))?;
    let clock = ask(
        session,
        "2. What time zone is the team in?",
        time_args::local_zone().iana_name().unwrap_or("UTC"),
        |input| WallClock::new(Some(input), None, now),
    )?;
    let zone = clock.zone_name()?;
    // Existing users keep their notification rules, unless their only contact method is the console.
    let parse_user = |typed: &str| {
        new_user(typed.trim(), zone).map(|new| {
            existing
                .users
                .iter()
                .flatten()
                .find(|user| {
                    user.email.eq_ignore_ascii_case(&new.email) && !first_user::has_console_only(user)
                })
                .cloned()
                .unwrap_or(new)
        })
    };
    let first = ask(session, "3. What is your name and email? (e.g. Ann <ann@example.org>)", "", parse_user)?;
    let first =
        ask(session, "4. How do you want to be paged? (ntfy topic URL or phone number)", "email", |input| {
            with_paging_method(first.clone(), input)
        })?;
    let others: Vec<User> =
        ask(session, "5. Who else is in the rotation? (comma-separated emails)", "", |input| {
            input.split([',', ';']).filter(|entry| !entry.trim().is_empty()).map(parse_user).collect()
        })?;
    let person = first.clone();
    let users: Vec<_> =
        [first].into_iter().chain(others.into_iter().filter(|other| other.email != person.email)).collect();
    let emails: Vec<_> = users.iter().map(|member| member.email.clone()).collect();
    let (shift_seconds, working_days) = ask(
        session,
        "6. How long is a shift? (week, day, working day, or a duration such as 12h)",
        "week",
        parse_shift_length,
    )?;
    let layer = ask(
        session,
        "7. When is the handoff?",
        if shift_seconds == WEEK { "monday 09:00" } else { "09:00" },
        |input| new_layer(emails.clone(), shift_seconds, input, &clock),
    )?;
    let wait = ask(
        session,
        "8. How long before an unacknowledged incident escalates to the whole team?",
        "15m",
        parse_seconds,
    )?;
    let taken: Vec<_> = existing.services.iter().flatten().map(|service| &service.name).collect();
    let service = ask(session, "9. What is your first service called?", "production", |input| {
        require_unused_name(input, &taken)
    })?;
    let source_kind = ask(
        session,
        "10. Where do its alerts come from? (alertmanager, grafana, zabbix, datadog, …)",
        "webhook",
        parse_source_kind,
    )?;

    let levels = [vec![Target::schedule(&name)], vec![Target::team(&name)]]
        .into_iter()
        .map(|targets| Level { delay: length(wait), targets, ..Level::default() })
        .collect();
    let teams = Some(vec![name.clone()]);
    let layers = vec![Layer { working_days, ..layer }];
    let own_service = first_user::own_service(existing, &name);
    let mut plan = Configuration {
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
            grouping: grouping(source_kind),
            integrations: Some(vec![Integration {
                name: "monitoring".to_owned(),
                kind: Some(source_kind.name().to_owned()),
                ..Integration::default()
            }]),
            // Severity-based urgency treats warnings as low urgency. This rule raises them to errors so that they
            // page. The team can remove the rule later.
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
    plan.services.get_or_insert_default().extend(own_service);
    Ok(Answers { plan, person, service })
}

/// Returns the alert grouping for an alert source. Alertmanager and Grafana send one alert per host and use the
/// alerting rule's name as the class, so their alerts are grouped by class. Other sources get no grouping, because
/// their class could mean anything.
fn grouping(kind: IntegrationKind) -> Option<Grouping> {
    matches!(kind, IntegrationKind::Alertmanager | IntegrationKind::Grafana).then(|| Grouping {
        fields: Some(vec!["class".to_owned()]),
        within: Some(length(GROUPING_WINDOW.as_secs())),
        any: false,
    })
}
