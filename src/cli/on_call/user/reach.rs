//! `pd user contact` and `pd user rule`: how a user is reached. They use REST, by which users may change themselves.

use std::time::Duration;

use http::Method;
use pd_base::kind::Kind;
use pd_client::{Client, Request};
use pd_domain::channel::Channel;
use pd_import::layers;
use pd_wire::configuration as file;
use pd_wire::configuration::Configuration;
use serde_json::{Value, json};

use super::{describe_contact_method, occasion};
use crate::configuration::{apply, export};
use crate::dry_run::DryRun;
use crate::error::{CliError, Exit};
use crate::lookup;
use crate::loose::{items, text};
use crate::output::escape;
use crate::session::Session;
use crate::time_args::length;

#[derive(Debug, clap::Subcommand)]
pub(super) enum Contact {
    /// Add a contact method
    #[command(after_long_help = "Examples:\n  $ pd user contact add me sms '+49 151 2345678'")]
    Add {
        #[command(flatten)]
        of: Whose,
        /// email, sms, phone, ntfy, pushover, slack, teams, telegram, webhook or gateway
        #[arg(value_name = "TYPE", value_parser = |text: &str| Channel::named(&text.to_lowercase()))]
        channel: Channel,
        /// Address, number, URL or id
        #[arg(allow_negative_numbers = true)]
        address: String,
        /// Label, such as Work [default: its type]
        #[arg(long)]
        label: Option<String>,
    },
    /// Remove a contact method, and the rules that use it
    #[command(after_long_help = "Examples:\n  $ pd user contact remove me sms")]
    Remove {
        #[command(flatten)]
        of: Whose,
        /// Its type, label, address or id
        method: String,
    },
}

#[derive(Debug, clap::Subcommand)]
pub(super) enum Rule {
    /// Add a notification rule
    #[command(
        after_long_help = "Examples:\n  $ pd user rule add me sms\n  $ pd user rule add ann phone --after 5m"
    )]
    Add(RuleArgs),
    /// Remove a notification rule
    #[command(after_long_help = "Examples:\n  $ pd user rule remove me email --urgency low")]
    Remove(RuleArgs),
}

#[derive(Debug, clap::Args)]
pub(super) struct Whose {
    /// User, by name, e-mail address or id, or `me`
    #[arg(value_name = "USER")]
    user: String,
    #[command(flatten)]
    dry: DryRun,
}

#[derive(Debug, clap::Args)]
pub(super) struct RuleArgs {
    #[command(flatten)]
    of: Whose,
    /// Contact method, by type, label, address or id
    method: String,
    /// How long after the page, in whole minutes
    #[arg(long, value_name = "DURATION", value_parser = length, default_value = "0m")]
    after: Duration,
    /// Urgency of the incidents that it is for
    #[arg(long, value_parser = ["high", "low"], default_value = "high")]
    urgency: String,
}

pub(super) async fn contact(session: &mut Session, command: Contact) -> anyhow::Result<Exit> {
    match command {
        Contact::Add { of, channel, address, label } => {
            let (edit, label) = (
                Edit::new(session, &of, "contact_method").await?,
                label.unwrap_or_else(|| channel.name().to_owned()),
            );
            let new = json!({"type": channel.spec().contact_type, "address": address, "label": label});
            edit.submit(session, &new, &describe_contact_method(&new)).await?;
            if !of.dry.is_set() && session.out.is_prose() {
                session.out.note(&escape(&format!(
                    "to be paged by it: pd user rule add {} '{label}'",
                    text(&edit.user["email"])
                )));
            }
            let line =
                file::ContactMethod { kind: channel.name().to_owned(), label, address, ..Default::default() };
            edit.print_lines(session, |user| user.contact_methods.get_or_insert_default().push(line)).await
        }
        Contact::Remove { of, method } => {
            let edit = Edit::new(session, &of, "contact_method").await?;
            let method = edit.method(&method)?;
            edit.submit(session, method, &describe_contact_method(method)).await
        }
    }
}

pub(super) async fn rule(session: &mut Session, command: Rule) -> anyhow::Result<Exit> {
    let (Rule::Add(args) | Rule::Remove(args)) = &command;
    let (edit, seconds) = (Edit::new(session, &args.of, "notification_rule").await?, args.after.as_secs());
    if seconds % 60 != 0 {
        return Err(CliError::usage("--after is not whole minutes", "give a time such as 5m").into());
    }
    let method = edit.method(&args.method)?;
    let mut new = json!({"type": "assignment_notification_rule", "urgency": args.urgency});
    (new["start_delay_in_minutes"], new["contact_method"]) =
        (json!(seconds / 60), json!({"id": method["id"], "type": method["type"]}));
    let what = format!("the rule `{}: {}`", occasion(&new), describe_contact_method(method));
    let known = items(&edit.user["notification_rules"])
        .find(|it| it["contact_method"]["id"] == method["id"] && occasion(it) == occasion(&new));
    let hint = "`pd user show` lists the rules";
    match (&command, known) {
        (Rule::Add(_), Some(_)) => Err(CliError::usage(format!("{what} exists already"), hint).into()),
        (Rule::Remove(_), None) => Err(CliError::not_found(format!("{what} does not exist"), hint).into()),
        (Rule::Remove(_), Some(known)) => edit.submit(session, known, &what).await,
        (Rule::Add(_), None) => {
            edit.submit(session, &new, &what).await?;
            let contact_method = format!("{} {}", channel_name(method), text(&method["address"]));
            let line = file::NotificationRule {
                urgency: args.urgency.clone(),
                contact_method,
                delay: (seconds > 0).then(|| layers::length(seconds)),
                ..Default::default()
            };
            edit.print_lines(session, |user| user.notification_rules.get_or_insert_default().push(line)).await
        }
    }
}

fn channel_name(method: &Value) -> &'static str {
    Channel::of_contact_type(text(&method["type"])).map_or("", Channel::name)
}

/// A change of one of a user's lists.
struct Edit {
    client: Client,
    user: Value,
    kind: &'static str,
    dry: DryRun,
}

impl Edit {
    async fn new(session: &mut Session, of: &Whose, kind: &'static str) -> anyhow::Result<Self> {
        let client = session.client().await?;
        let request = Request::get(format!("/users/{}", lookup::id(&client, Kind::User, &of.user).await?));
        let user = client
            .fetch(
                &request.with("include[]", "contact_methods").with("include[]", "notification_rules"),
                "user",
            )
            .await?;
        Ok(Self { client, user, kind, dry: of.dry })
    }

    fn method(&self, name: &str) -> Result<&Value, CliError> {
        let all = || items(&self.user["contact_methods"]);
        let fits = |it: &&Value| {
            [channel_name(it), text(&it["label"]), text(&it["address"]), text(&it["id"])]
                .iter()
                .any(|it| it.eq_ignore_ascii_case(name))
        };
        let known: Vec<_> =
            all().map(|it| format!("{} {}", escape(text(&it["id"])), describe_contact_method(it))).collect();
        match all().filter(fits).collect::<Vec<_>>()[..] {
            [one] => Ok(one),
            [] => Err(CliError::not_found(
                format!("no contact method is called `{}`", escape(name)),
                format!("there are: {}", known.join("; ")),
            )),
            _ => Err(CliError::usage(
                format!("several contact methods are called `{}`", escape(name)),
                format!("give the id: {}", known.join("; ")),
            )),
        }
    }

    /// Removes what has an id, and adds what has none.
    async fn submit(&self, session: &mut Session, it: &Value, what: &str) -> anyhow::Result<Exit> {
        let (path, who) =
            (format!("/users/{}/{}s", text(&self.user["id"]), self.kind), escape(text(&self.user["name"])));
        let (verb, done, request) = match it["id"].as_str() {
            Some(id) => {
                ("remove", "removed", Request::command(Method::DELETE, format!("{path}/{id}"), json!({})))
            }
            None => ("add", "added", Request::command(Method::POST, path, json!({self.kind: it}))),
        };
        if let Some(exit) = self.dry.report(session, self.kind, it, &format!("{verb} for {who}: {what}"))? {
            return Ok(exit);
        }
        let (answer, now) = (self.client.send(&request.with_key(session.fresh_key())).await?, session.now());
        session.out.object(
            self.kind,
            answer.field(self.kind).as_ref().unwrap_or(it),
            |_| format!("{done} for {who}: {what}"),
            now,
        )?;
        Ok(Exit::Ok)
    }

    /// In a dry run: the whole user, since a list of rules in a file replaces all.
    async fn print_lines(
        &self,
        session: &mut Session,
        change: impl FnOnce(&mut file::User),
    ) -> anyhow::Result<Exit> {
        if self.dry.is_set()
            && let Some(mut user) = export::current(&self.client)
                .await?
                .users
                .into_iter()
                .flatten()
                .find(|it| self.user["email"] == it.email)
        {
            change(&mut user);
            apply::print_lines(
                session,
                &Configuration { users: Some(vec![user]), ..Configuration::default() },
            )?;
        }
        Ok(Exit::Ok)
    }
}
