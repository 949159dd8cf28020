//! `pd user contact` and `pd user rule`: how a user is reached. They use REST, by which users may change themselves.

use std::time::Duration;

use http::Method;
use pd_base::kind::Kind;
use pd_client::{Client, Request, Typed};
use pd_domain::channel::Channel;
use pd_import::layers;
use pd_wire::configuration::{self as file, Configuration};
use pd_wire::rest::contact_method::ContactMethod;
use pd_wire::rest::incident::Urgency;
use pd_wire::rest::notification_rule::{NotificationRule, NotificationRuleUpdate};
use pd_wire::rest::reference::ReferenceInput;
use pd_wire::rest::user::User;
use serde::Serialize;
use serde_json::json;

use super::{describe_contact_method, page_occasion};
use crate::configuration::{apply, export};
use crate::dry_run::DryRun;
use crate::error::{CliError, Exit};
use crate::lookup;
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
        #[arg(allow_hyphen_values = true)]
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
            let new = Typed::<ContactMethod>::read(
                json!({"type": channel.spec().contact_type, "address": address, "label": label}),
            )?;
            edit.submit(session, None, &new, &describe_contact_method(&new)).await?;
            if !of.dry.is_set() && session.out.is_prose() {
                session.out.note(&escape(&format!(
                    "to be paged by it: pd user rule add {} '{label}'",
                    &edit.user.email
                )));
            }
            let line =
                file::ContactMethod { kind: channel.name().to_owned(), label, address, ..Default::default() };
            edit.print_lines(session, |user| user.contact_methods.get_or_insert_default().push(line)).await
        }
        Contact::Remove { of, method } => {
            let edit = Edit::new(session, &of, "contact_method").await?;
            let method = edit.method(&method)?;
            edit.submit(session, Some(&method.head.id), method, &describe_contact_method(method)).await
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
    let occasion = page_occasion(&args.urgency, seconds / 60);
    let what = format!("the rule `{occasion}: {}`", describe_contact_method(method));
    let known = edit.user.embedded::<NotificationRule>()?.into_iter().find(|rule| {
        rule.contact_method.id == method.head.id
            && rule.urgency.as_str() == args.urgency
            && rule.start_delay_in_minutes == seconds / 60
    });
    let hint = "`pd user show` lists the rules";
    match (&command, known) {
        (Rule::Add(_), Some(_)) => Err(CliError::usage(format!("{what} exists already"), hint).into()),
        (Rule::Remove(_), None) => Err(CliError::not_found(format!("{what} does not exist"), hint).into()),
        (Rule::Remove(_), Some(known)) => edit.submit(session, Some(&known.head.id), &known, &what).await,
        (Rule::Add(_), None) => {
            let new = NotificationRuleUpdate {
                kind: Some("assignment_notification_rule".to_owned()),
                start_delay_in_minutes: Some(seconds / 60),
                urgency: Some(if args.urgency == "low" { Urgency::Low } else { Urgency::High }),
                contact_method: Some(ReferenceInput {
                    id: method.head.id.clone(),
                    kind: Some(method.head.kind.clone()),
                }),
            };
            edit.submit(session, None, &new, &what).await?;
            let contact_method = format!("{} {}", channel_name(method), &method.address);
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

fn channel_name(method: &ContactMethod) -> &'static str {
    Channel::of_contact_type(&method.head.kind).map_or("", Channel::name)
}

/// A change of one of a user's lists.
struct Edit {
    client: Client,
    user: Typed<User>,
    methods: Vec<Typed<ContactMethod>>,
    kind: &'static str,
    dry: DryRun,
}

impl Edit {
    async fn new(session: &mut Session, of: &Whose, kind: &'static str) -> anyhow::Result<Self> {
        let client = session.client().await?;
        let request = Request::get(format!("/users/{}", lookup::id(&client, Kind::User, &of.user).await?));
        let request = request.with("include[]", "contact_methods").with("include[]", "notification_rules");
        let user = client.one::<User>(&request).await?;
        Ok(Self { client, methods: user.embedded()?, user, kind, dry: of.dry })
    }

    fn method(&self, name: &str) -> Result<&Typed<ContactMethod>, CliError> {
        let all = || self.methods.iter();
        let fits = |it: &&Typed<ContactMethod>| {
            [channel_name(it), &it.label, &it.address, &it.head.id]
                .iter()
                .any(|it| it.eq_ignore_ascii_case(name))
        };
        let known: Vec<_> =
            all().map(|it| format!("{} {}", escape(&it.head.id), describe_contact_method(it))).collect();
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

    /// Removes the object with this id; without one, adds the object.
    async fn submit(
        &self,
        session: &mut Session,
        id: Option<&str>,
        it: &impl Serialize,
        what: &str,
    ) -> anyhow::Result<Exit> {
        let (path, who) = (format!("/users/{}/{}s", &self.user.head.id, self.kind), escape(&self.user.name));
        let (verb, done, request) = match id {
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
            &answer.field(self.kind).unwrap_or_else(|_| json!(it)),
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
                .find(|it| self.user.email == it.email)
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
