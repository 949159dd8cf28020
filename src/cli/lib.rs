//! The command line: parses the arguments and runs a command.
//!
//! The client commands are in `pd-commands`. This crate contains the modules that need the definitions of all
//! commands (`help`, `complete`, `pick`), and the commands that depend on server code (`admin`, `import`).

mod admin;
mod complete;
mod completions;
mod grammar;
mod help;
mod import;
mod nouns;
mod pagerduty_cli;
mod pick;
mod suggestions;
#[cfg(test)]
mod tests;

use std::ffi::OsString;
use std::io::Write as _;
use std::process::ExitCode;

use clap::error::{ContextKind, ContextValue, ErrorKind};
use clap::{CommandFactory as _, FromArgMatches as _, Parser, Subcommand};
use pd_base::error_text::hide_passwords;
use pd_client::Secret;
use pd_commands::client::{self, api, context, spool};
use pd_commands::configuration::{self, apply, audit, export, key};
use pd_commands::error::Exit;
use pd_commands::global::{self, Global};
use pd_commands::incidents::{
    self, ack, change, explain, link, list, log, merge, message, note, open, resolve, responder, show,
    snooze, trigger, tui, unack, undo, update, wait, watch,
};
use pd_commands::on_call::{
    self, calendar, check, feed, oncall, overrides, policy, report, schedule, team, team_channel, user,
};
use pd_commands::output::{self, Output};
use pd_commands::server::{drill, status};
use pd_commands::services::{
    self, change_event, exec, forward, heartbeat, ingest, integration, maintenance, route, rule, service,
    simulate, webhook,
};
use pd_commands::session::Session;

use self::admin::{
    admin_token, backup, config, demo, doctor, journal, recover, restore, serve, setup, store,
};
use self::help::{layout, man, overview};
use pagerduty_cli::Translation;

const QUICK_START: &str = "\
On-call alerting that never loses an alert.

Usage: pd COMMAND

Common commands:
  tui               Open the terminal UI (the default on a terminal)
  trigger SUMMARY   Trigger an incident
  list              List open incidents
  show INCIDENT     Show an incident with its alerts and timeline
  ack INCIDENT...   Acknowledge incidents
  resolve INCIDENT  Resolve an incident
  snooze INCIDENT   Snooze an incident
  note INCIDENT     Add a note
  page WHO MESSAGE  Page a person, team or service
  me                Show your shifts and incidents
  oncall            Show who is on call
  undo              Undo your last action

Other commands are grouped by noun: `pd incident`, `pd schedule`, `pd service`,
`pd user`, `pd server` and more. Run `pd --help` for the full list, or
`pd COMMAND --help` for examples.

Refer to an incident by its number, ID or dedup key.
New here? Run `pd demo`, `pd setup` or `pd login URL`.";

/// On-call alerting that never loses an alert
#[derive(Debug, Parser)]
#[command(name = "pd", version, after_long_help = help_footer(), disable_help_subcommand = true)]
#[command(mut_subcommands(grammar::apply))]
struct Cli {
    #[command(flatten)]
    global: Global,
    #[command(subcommand)]
    command: Option<Command>,
}

/// Each command must be listed in a section of `help::overview`, or under a noun in `nouns`.
#[derive(Debug, Subcommand)]
enum Command {
    Demo(demo::Args),
    Setup(setup::Args),
    Login(client::login::Login),
    Import(import::Args),
    Trigger(trigger::Args),
    List(list::Args),
    Show(show::Args),
    #[command(visible_alias = "acknowledge")]
    Ack(ack::Args),
    #[command(alias = "close")]
    Resolve(resolve::Args),
    Snooze(snooze::Args),
    Note(note::Args),
    Page(incidents::page::Args),
    #[command(visible_alias = "whoami")]
    Me(incidents::me::Args),
    Tui(tui::Args),
    Watch(watch::Args),
    Undo(undo::Args),
    Log(log::Args),
    Wait(wait::Args),
    Unack(unack::Args),
    Assign(change::Assign),
    Escalate(change::Escalate),
    Merge(merge::Args),
    Urgency(change::Urgency),
    Priority(change::Priority),
    Responder(responder::Args),
    Lead(incidents::coordinate::Lead),
    Bridge(incidents::coordinate::Bridge),
    Rename(incidents::coordinate::Rename),
    Link(link::Args),
    Update(update::Update),
    Subscribe(update::Subscribe),
    Postmortem(incidents::postmortem::Args),
    Open(open::Args),
    Explain(explain::Args),
    Message(message::Args),
    Oncall(oncall::Args),
    Schedule(schedule::Args),
    Shifts(on_call::shifts::Args),
    Override(overrides::Args),
    #[command(visible_alias = "timeoff", alias = "vacation")]
    Away(on_call::time_off::Args),
    Cover(on_call::cover::Args),
    Handoff(on_call::handoff::Args),
    Policy(policy::Args),
    User(user::Args),
    Team(team::Args),
    Channel(team_channel::Args),
    Calendar(calendar::Args),
    Feed(feed::Args),
    Check(check::Args),
    Report(report::Args),
    Service(service::Args),
    Apply(apply::Args),
    Rule(rule::Args),
    Maintenance(maintenance::Args),
    Integration(integration::Args),
    Change(change_event::Args),
    Ingest(ingest::Args),
    Route(route::Args),
    Simulate(Box<simulate::Args>),
    Heartbeat(heartbeat::Args),
    Exec(exec::Args),
    Webhook(webhook::Args),
    Forward(forward::Args),
    BusinessService(services::business_service::Args),
    Export(export::Args),
    Audit(audit::Args),
    #[command(visible_alias = "token")]
    Key(key::Args),
    Session(configuration::sessions::Args),
    Serve(serve::Args),
    Status(status::Args),
    Doctor(doctor::Args),
    Drill(drill::Args),
    Backup(backup::Args),
    Restore(restore::Args),
    Recover(recover::Args),
    Journal(journal::Args),
    Store(store::Args),
    Config(config::Args),
    Admin(admin_token::Args),
    Context(context::Args),
    Logout(client::login::Logout),
    Api(api::Args),
    Spool(spool::Args),
    Completions(completions::Args),
    Man(man::Args),
    Help(help::Args),
}

/// Returns the command definition with fully formatted help. Formatting is slow, so it is only done when help is
/// needed.
fn definition() -> clap::Command {
    let command = nouns::tree();
    let help = overview::template(&command);
    layout::apply(command).help_template(help)
}

fn parse(args: &[OsString]) -> Result<Cli, clap::Error> {
    use ErrorKind::{DisplayHelp, DisplayHelpOnMissingArgumentOrSubcommand};
    let matches = Cli::command().try_get_matches_from(args).or_else(|error| match error.kind() {
        DisplayHelp | DisplayHelpOnMissingArgumentOrSubcommand => definition().try_get_matches_from(args),
        _ => Err(error),
    })?;
    let mut cli = Cli::from_arg_matches(&matches)?;
    cli.global.sources = global::sources(&matches);
    cli.global.command_path = global::command_path(&matches);
    Ok(cli)
}

/// Parses the arguments as `pd` syntax, falling back to the syntax of PagerDuty's community CLI. If this returns
/// `Err`, the error or help text has already been printed.
fn parse_or_translate(args: &[OsString]) -> Result<Cli, ExitCode> {
    let error = match parse(args) {
        Ok(cli) => return Ok(cli),
        Err(error) if !error.use_stderr() => return Err(print_clap_error(&error, args)),
        Err(error) => error,
    };
    if let Some(incomplete) = pick::detect_incomplete(&error, args) {
        return prompt_for_missing(incomplete);
    }
    let words: Option<Vec<String>> = args.iter().skip(1).map(|arg| arg.to_str().map(str::to_owned)).collect();
    let translation = words.map_or(Translation::NotApplicable, |words| pagerduty_cli::translate(&words));
    if let Some(expanded) = grammar::expand_shortcut(&error, args) {
        let is_native = match &translation {
            // If both syntaxes agree, take the native path, which can prompt for a missing incident.
            Translation::Translated(translated) => {
                translated.token.is_none()
                    && translated.from.is_none()
                    && expanded.iter().skip(1).eq(translated.args.iter().map(String::as_str))
            }
            Translation::NotApplicable => true,
            Translation::Unsupported(_) => !is_community_syntax(&expanded),
        };
        if is_native {
            return parse_or_translate(&expanded);
        }
    }
    match translation {
        Translation::NotApplicable => Err(print_clap_error(&explain_error(error, args), args)),
        Translation::Unsupported(error) => {
            let mut out = Output::new(Global::for_errors(global::wants_json(args)).output_options());
            Err(ExitCode::from(error.print(&mut out).code()))
        }
        Translation::Translated(translated) => {
            let program = args.first().cloned().unwrap_or_else(|| "pd".into());
            let native_args: Vec<OsString> =
                std::iter::once(program).chain(translated.args.into_iter().map(Into::into)).collect();
            let mut cli = parse(&native_args).map_err(|error| print_clap_error(&error, &native_args))?;
            cli.global.token = translated.token.as_deref().map(Secret::new);
            cli.global.from = translated.from;
            Ok(cli)
        }
    }
}

/// Whether our parser rejects the arguments because they are meant for the community CLI. If so, the translator's
/// error is more helpful than clap's.
fn is_community_syntax(args: &[OsString]) -> bool {
    let Err(error) = parse(args) else { return false };
    match (error.kind(), error.get(ContextKind::InvalidArg)) {
        (ErrorKind::UnknownArgument, Some(ContextValue::String(option))) => pagerduty_cli::has_option(option),
        // A subcommand that is close to one of ours is a typo.
        (ErrorKind::InvalidSubcommand, _) => suggestions::hint(&explain_error(error, args)).is_none(),
        _ => false,
    }
}

/// Returns the error to show for rejected arguments, with a suggestion if they contain a typo.
fn explain_error(mut error: clap::Error, args: &[OsString]) -> clap::Error {
    if matches!(error.kind(), ErrorKind::InvalidSubcommand | ErrorKind::MissingSubcommand) {
        // The parser does not know nouns such as `incident`. The full definition yields the noun's help, or an
        // error about the word after the noun.
        let mut root = definition();
        if !global::wants_json(args) {
            // clap shows the help for a bare noun only if no option is set, even by a variable such as PD_COLOR.
            root = root.mut_args(|option| option.env(None));
        }
        error = root.try_get_matches_from(args).err().unwrap_or(error);
    }
    suggestions::suggest(&mut error, nouns::tree, args);
    error
}

/// Prompts for the incidents that are missing from the command line.
fn prompt_for_missing(incomplete: pick::IncompleteCommand) -> Result<Cli, ExitCode> {
    let mut session = Session::new(incomplete.global());
    match incomplete.prompt(&mut session) {
        Ok(pick::PromptResult::Args(args)) => parse(&args).map_err(|error| print_clap_error(&error, &args)),
        Ok(pick::PromptResult::Cancelled(exit)) => Err(ExitCode::from(exit.code())),
        Err(error) => Err(ExitCode::from(session.report_error(&error).code())),
    }
}

fn help_footer() -> String {
    format!("{}\n\n{}", help::ENVIRONMENT, help::EXIT_CODES)
}

/// Parses the arguments, runs the command and returns its exit code.
pub fn main(args: impl IntoIterator<Item = OsString>) -> ExitCode {
    let args: Vec<OsString> = args.into_iter().collect();
    if let Some(exit_code) = complete::run_if_requested(&args).or_else(|| output::run_if_helper(&args)) {
        return exit_code;
    }
    if let [_, flag] = args.as_slice()
        && (flag == "--version" || flag == "-V")
    {
        // Fast path: scripts call this often, so avoid building the clap definitions of about 100 commands.
        let mut out = Output::new(Global::for_errors(false).output_options());
        let _ = out.text(concat!("pd ", env!("CARGO_PKG_VERSION")));
        return ExitCode::SUCCESS;
    }
    match parse_or_translate(&args) {
        Ok(cli) => execute(cli),
        Err(exit_code) => exit_code,
    }
}

fn execute(mut cli: Cli) -> ExitCode {
    let format_result = cli.global.resolve_format();
    let mut session = Session::new(cli.global).with_classifier(admin::classify_error);
    if let Err(error) = format_result {
        return ExitCode::from(session.report_error(&error.into()).code());
    }
    let result = match cli.command {
        Some(command) => command.run(&mut session),
        None if tui::opens_by_default(&session) => Command::Tui(tui::Args::default()).run(&mut session),
        None => session.out.text(QUICK_START).map(|()| Exit::Ok).map_err(Into::into),
    };
    session.print_response_warnings();
    let exit = result.unwrap_or_else(|error| session.report_error(&error));
    ExitCode::from(exit.code())
}

impl Command {
    fn run(self, session: &mut Session) -> anyhow::Result<Exit> {
        match self {
            Self::Trigger(args) => session.run_command(trigger::run, args),
            Self::List(args) => session.run_command(list::run, args),
            Self::Show(args) => session.run_command(show::run, args),
            Self::Watch(args) => session.run_command(watch::run, args),
            Self::Ack(args) => session.run_command(ack::run, args),
            Self::Resolve(args) => session.run_command(resolve::run, args),
            Self::Snooze(args) => session.run_command(snooze::run, args),
            Self::Undo(args) => session.run_command(undo::run, args),
            Self::Note(args) => session.run_command(note::run, args),
            Self::Tui(args) => session.run_async(async |session| tui::run(session, args).await),
            Self::Log(args) => session.run_command(log::run, args),
            Self::Wait(args) => session.run_command(wait::run, args),
            Self::Unack(args) => session.run_command(unack::run, args),
            Self::Assign(args) => session.run_command(change::assign, args),
            Self::Escalate(args) => session.run_command(change::escalate, args),
            Self::Merge(args) => session.run_command(merge::run, args),
            Self::Urgency(args) => session.run_command(change::urgency, args),
            Self::Priority(args) => session.run_command(change::priority, args),
            Self::Responder(args) => session.run_command(responder::run, args),
            Self::Page(args) => session.run_command(incidents::page::run, args),
            Self::Me(args) => session.run_command(incidents::me::run, args),
            Self::Lead(args) => session.run_command(incidents::coordinate::lead, args),
            Self::Bridge(args) => session.run_command(incidents::coordinate::bridge, args),
            Self::Rename(args) => session.run_command(incidents::coordinate::rename, args),
            Self::Postmortem(args) => session.run_command(incidents::postmortem::run, args),
            Self::Link(args) => session.run_command(link::run, args),
            Self::Update(args) => session.run_command(update::update, args),
            Self::Subscribe(args) => session.run_command(update::subscribe, args),
            Self::Open(args) => session.run_command(open::run, args),
            Self::Explain(args) => session.run_command(explain::run, args),
            Self::Message(args) => session.run_command(message::run, args),
            Self::Oncall(args) => session.run_command(oncall::run, args),
            Self::Shifts(args) => session.run_command(on_call::shifts::run, args),
            Self::Schedule(args) => session.run_command(schedule::run, args),
            Self::Override(args) => session.run_command(overrides::run, args),
            Self::Policy(args) => session.run_command(policy::run, args),
            Self::User(args) => session.run_command(user::run, args),
            Self::Team(args) => session.run_command(team::run, args),
            Self::Calendar(args) => session.run_command(calendar::run, args),
            Self::Feed(args) => session.run_command(feed::run, args),
            Self::Away(args) => session.run_command(on_call::time_off::run, args),
            Self::Handoff(args) => session.run_command(on_call::handoff::run, args),
            Self::Cover(args) => session.run_command(on_call::cover::run, args),
            Self::Session(args) => session.run_command(configuration::sessions::run, args),
            Self::Check(args) => session.run_command(check::run, args),
            Self::Service(args) => session.run_command(service::run, args),
            Self::Rule(args) => session.run_command(rule::run, args),
            Self::Maintenance(args) => session.run_command(maintenance::run, args),
            Self::Integration(args) => session.run_command(integration::run, args),
            Self::Change(args) => session.run_command(change_event::run, args),
            Self::Ingest(args) => session.run_command(ingest::run, args),
            Self::Route(args) => session.run_command(route::run, args),
            Self::Simulate(args) => session.run_command(simulate::run, *args),
            Self::Heartbeat(args) => session.run_command(heartbeat::run, args),
            Self::Exec(args) => exec::run(session, args),
            Self::Channel(args) => session.run_command(team_channel::run, args),
            Self::Webhook(args) => session.run_command(webhook::run, args),
            Self::Forward(args) => session.run_command(forward::run, args),
            Self::BusinessService(args) => session.run_command(services::business_service::run, args),
            Self::Report(args) => session.run_command(report::run, args),
            // No signal handler is installed, so that Ctrl-C also exits while a prompt is waiting for input.
            Self::Setup(args) => session.run_async(async |session| setup::run(session, args).await),
            Self::Apply(args) => session.run_command(apply::run, args),
            Self::Export(args) => session.run_command(export::run, args),
            Self::Import(args) => session.with_private_files().run_command(import::run, args),
            Self::Audit(args) => session.run_command(audit::run, args),
            Self::Key(args) => session.run_command(key::run, args),
            Self::Serve(args) => serve::run(session.with_private_files(), args),
            Self::Status(args) => session.run_command(status::run, args),
            Self::Doctor(args) => session.run_command(doctor::run, args),
            Self::Demo(args) => demo::run(session.with_private_files(), args),
            Self::Drill(args) => session.run_command(drill::run, args),
            Self::Backup(args) => backup::run(session.with_private_files(), args),
            Self::Restore(args) => restore::run(session.with_private_files(), args),
            Self::Recover(args) => recover::run(session.with_private_files(), args),
            Self::Journal(args) => journal::run(session.with_private_files(), args),
            Self::Store(args) => store::run(session.with_private_files(), args),
            Self::Config(args) => config::run(session, args),
            Self::Admin(args) => admin_token::run(session, args),
            Self::Context(args) => context::run(session, args),
            Self::Login(args) => session.run_command(client::login::login, args),
            Self::Logout(args) => session.run_command(client::login::logout, args),
            Self::Api(args) => session.run_command(api::run, args),
            Self::Spool(args) if args.is_detached() => spool::retry::detach(),
            Self::Spool(args) => session.run_command(spool::run, args),
            Self::Completions(args) => completions::run(session, args),
            Self::Man(args) => man::run(session, args),
            Self::Help(args) => help::run(session, args),
        }
    }
}

/// Prints a clap error. Help and version text go to standard output. Usage errors go to standard error, as JSON if
/// requested.
fn print_clap_error(error: &clap::Error, args: &[OsString]) -> ExitCode {
    if !error.use_stderr() {
        // Long help goes through the pager. A closed pipe is not an error.
        let mut out = Output::new(Global::for_errors(false).output_options());
        out.allow_pager();
        let _ = out.text(&error.render().ansi().to_string());
        return ExitCode::SUCCESS;
    }
    let original = error.render().to_string();
    let text = hide_passwords(&suggestions::range_in_words(&original));
    if !global::wants_json(args) {
        // clap's message quotes the rejected value, which may contain a password. If nothing had to be changed,
        // let clap print the message, because only clap can print it in color.
        let _ = if text == original { error.print() } else { std::io::stderr().write_all(text.as_bytes()) };
        return ExitCode::from(u8::try_from(error.exit_code()).unwrap_or(Exit::Usage.code()));
    }
    let message = text.lines().next().unwrap_or_default().trim_start_matches("error: ");
    let mut out = Output::new(Global::for_errors(true).output_options());
    out.error(Exit::Usage.name(), Exit::Usage.code(), message, suggestions::hint(error).as_deref());
    ExitCode::from(Exit::Usage.code())
}
