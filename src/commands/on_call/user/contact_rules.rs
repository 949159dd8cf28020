//! `pd user contact` and `pd user rule`: manage a user's contact methods and notification rules. These commands
//! call the user endpoints directly, because those endpoints let users edit their own settings.

use std::time::Duration;

use pd_base::encoding::shell_quote;
use pd_base::kind::Kind;
use pd_base::text::count_of;
use pd_client::{Client, Typed};
use pd_domain::user::channel::Channel;
use pd_wire::configuration::{self as file, Configuration, seconds};
use pd_wire::endpoint::Call;
use pd_wire::rest::contact_method::{ContactMethod, ContactMethodUpdate};
use pd_wire::rest::envelope::One;
use pd_wire::rest::incident::Urgency;
use pd_wire::rest::notification_rule::{NotificationRule, NotificationRuleUpdate};
use pd_wire::rest::reference::ReferenceInput;
use pd_wire::rest::user::User;
use pd_wire::{endpoints, param};
use serde::Serialize;
use serde_json::{Value, json};

use super::{describe_contact_method, describe_page_trigger};
use crate::configuration::{apply, export};
use crate::confirmation::Confirmation;
use crate::dry_run::DryRun;
use crate::error::{CliError, Exit};
use crate::lookup;
use crate::output::escape;
use crate::session::Session;
use crate::time_args::length;

#[derive(Debug, clap::Subcommand)]
pub(super) enum Contact {
    /// Add a contact method
    #[command(
        after_long_help = "Examples:\n  $ pd user contact add me sms '+49 151 2345678'\n  $ pd user contact add me slack"
    )]
    Add {
        #[command(flatten)]
        of: UserArgs,
        /// Type: email, sms, phone, ntfy, pushover, slack, teams, telegram, webhook or gateway
        #[arg(value_name = "TYPE", value_parser = |text: &str| Channel::named(&text.to_lowercase()))]
        channel: Channel,
        /// Address, phone number, URL or ID [default for slack: the user's email address]
        #[arg(allow_hyphen_values = true)]
        address: Option<String>,
        /// Label, such as Work [default: the type]
        #[arg(long)]
        label: Option<String>,
    },
    /// Change a contact method's address or label, keeping its notification rules
    #[command(
        after_long_help = "Examples:\n  $ pd user contact set me sms '+44 7700 900123'\n  $ pd user contact set ann sms --label Work"
    )]
    Set {
        #[command(flatten)]
        of: UserArgs,
        /// Contact method type, label, address or ID
        method: String,
        /// New address, phone number, URL or ID
        #[arg(required_unless_present = "label", allow_negative_numbers = true)]
        address: Option<String>,
        /// New label
        #[arg(long)]
        label: Option<String>,
    },
    /// Remove a contact method and the notification rules that use it
    #[command(after_long_help = "Examples:\n  $ pd user contact remove me sms")]
    Remove {
        #[command(flatten)]
        of: UserArgs,
        /// Contact method type, label, address or ID
        method: String,
        #[command(flatten)]
        confirmation: Confirmation,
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
    Remove {
        #[command(flatten)]
        rule: RuleArgs,
        #[command(flatten)]
        confirmation: Confirmation,
    },
}

#[derive(Debug, clap::Args)]
pub(super) struct UserArgs {
    /// User name, email or ID, or `me`
    #[arg(value_name = "USER")]
    user: String,
    #[command(flatten)]
    dry: DryRun,
}

#[derive(Debug, clap::Args)]
pub(super) struct RuleArgs {
    #[command(flatten)]
    of: UserArgs,
    /// Contact method type, label, address or ID
    method: String,
    /// Delay before notifying, in whole minutes
    #[arg(long, value_name = "DURATION", value_parser = length, default_value = "0m")]
    after: Duration,
    /// Incident urgency that the rule applies to
    #[arg(long, value_parser = ["high", "low"], default_value = "high")]
    urgency: String,
}

pub(super) async fn contact(session: &mut Session, command: Contact) -> anyhow::Result<Exit> {
    match command {
        Contact::Add { of, channel, address, label } => {
            let edit = Edit::new(session, &of, "contact_method").await?;
            let address = match address {
                Some(address) => address,
                None if channel == Channel::Slack => edit.user.email.clone(),
                None => {
                    let hint = format!("add it, as in `pd user contact add me {} ADDRESS`", channel.name());
                    return Err(CliError::usage("the address is missing", hint).into());
                }
            };
            let label = label.unwrap_or_else(|| channel.name().to_owned());
            let new = ContactMethodUpdate {
                kind: Some(channel.spec().contact_type.to_owned()),
                address: Some(address.clone()),
                label: Some(label.clone()),
                ..ContactMethodUpdate::default()
            };
            let description = describe_contact_method(&*Typed::read(json!(new))?);
            let call = endpoints::CREATE_CONTACT_METHOD.send_to(&edit.user.head.id, One(new.clone()));
            let added = edit.submit(session, call, &new, &description).await?;
            if let Some(reason) = added.as_ref().and_then(|method| method["blocked_reason"].as_str()) {
                session.out.warn(&format!("this contact method cannot be paged yet: {}", escape(reason)));
            }
            if let Some(warning) = added.as_ref().and_then(|method| method["address_warning"].as_str()) {
                session.out.warn(&escape(warning));
            }
            if added.as_ref().is_some_and(|method| method["enabled"] == false) {
                session.out.note(&format!(
                    "no provider is configured for {}, so this contact method cannot be paged yet",
                    channel.name()
                ));
            }
            if let Some(added) = added.filter(|_| session.out.is_prose()) {
                let user = if of.user == "me" { "me".to_owned() } else { email_argument(&edit.user.email) };
                let is_label_usable =
                    !label.trim().is_empty() && !edit.methods.iter().any(|other| is_named(other, &label));
                let method =
                    if is_label_usable { label.as_str() } else { added["id"].as_str().unwrap_or_default() };
                session.out.note(&escape(&format!(
                    "to page this contact method, run: pd user rule add {user} {}",
                    shell_quote(method)
                )));
            }
            let line =
                file::ContactMethod { kind: channel.name().to_owned(), label, address, ..Default::default() };
            edit.print_lines(session, |user| user.contact_methods.get_or_insert_default().push(line)).await
        }
        Contact::Set { of, method, address, label } => {
            let edit = Edit::new(session, &of, "contact_method").await?;
            let update = address.map(ContactMethodUpdate::replacing_address).unwrap_or_default();
            edit.update(session, edit.method(&method)?, ContactMethodUpdate { label, ..update }).await
        }
        Contact::Remove { of, method, confirmation } => {
            let edit = Edit::new(session, &of, "contact_method").await?;
            let method = edit.method(&method)?;
            let call = endpoints::DELETE_CONTACT_METHOD.call_at((&edit.user.head.id, &method.head.id));
            let mut description = describe_contact_method(method);
            let rules = edit.rules_using(method);
            if !rules.is_empty() {
                description = format!(
                    "{description} and its {} ({})",
                    count_of(rules.len(), "notification rule"),
                    escape(&rules.join("; "))
                );
            }
            let mut methods = edit.user.contact_methods.iter().filter_map(|linked| linked.object());
            if !methods.any(|other| other.head.id != method.head.id && super::has_provider(other)) {
                let name = escape(&edit.user.name);
                session.out.warn(&format!("{name} has no other contact method that can be paged"));
            }
            edit.confirm_removal(session, confirmation, &description)?;
            edit.submit(session, call, method, &description).await.map(|_| Exit::Ok)
        }
    }
}

/// Quotes an email address for the shell if needed. `@` needs no quotes, but the apostrophe in
/// `o'brien@example.org` does.
fn email_argument(email: &str) -> String {
    let without_at = email.replace('@', "");
    if shell_quote(&without_at) == without_at { email.to_owned() } else { shell_quote(email) }
}

pub(super) async fn rule(session: &mut Session, command: Rule) -> anyhow::Result<Exit> {
    let (Rule::Add(args) | Rule::Remove { rule: args, .. }) = &command;
    let edit = Edit::new(session, &args.of, "notification_rule").await?;
    let seconds = args.after.as_secs();
    if seconds % 60 != 0 {
        return Err(CliError::usage(
            "--after must be a whole number of minutes",
            "use a duration such as 5m",
        )
        .into());
    }
    let method = edit.method(&args.method)?;
    let trigger = describe_page_trigger(&args.urgency, seconds / 60);
    let description = format!("the rule `{trigger}: {}`", describe_contact_method(method));
    let existing = edit.user.embedded::<NotificationRule>()?.into_iter().find(|rule| {
        rule.contact_method.id == method.head.id
            && rule.urgency.as_str() == args.urgency
            && rule.start_delay_in_minutes == seconds / 60
    });
    let hint = "run `pd user show` to list notification rules";
    match (&command, existing) {
        (Rule::Add(_), Some(_)) => Err(CliError::usage(format!("{description} already exists"), hint).into()),
        (Rule::Remove { .. }, None) => {
            Err(CliError::not_found(format!("{description} does not exist"), hint).into())
        }
        (Rule::Remove { confirmation, .. }, Some(existing)) => {
            edit.confirm_removal(session, *confirmation, &description)?;
            let call = endpoints::DELETE_NOTIFICATION_RULE.call_at((&edit.user.head.id, &existing.head.id));
            edit.submit(session, call, &existing, &description).await.map(|_| Exit::Ok)
        }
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
            let call = endpoints::CREATE_NOTIFICATION_RULE.send_to(&edit.user.head.id, One(new.clone()));
            edit.submit(session, call, &new, &description).await?;
            let contact_method = format!("{} {}", channel_name(method), method.address);
            let line = file::NotificationRule {
                urgency: args.urgency.clone(),
                contact_method,
                delay: (seconds > 0).then(|| seconds::length(seconds)),
                ..Default::default()
            };
            edit.print_lines(session, |user| user.notification_rules.get_or_insert_default().push(line)).await
        }
    }
}

fn channel_name(method: &ContactMethod) -> &'static str {
    Channel::from_contact_type(&method.head.kind).map_or("", Channel::name)
}

fn is_named(method: &ContactMethod, name: &str) -> bool {
    [channel_name(method), &method.label, &method.address, &method.head.id]
        .iter()
        .any(|field| field.eq_ignore_ascii_case(name))
}

/// An edit to a user's contact methods or notification rules.
struct Edit {
    client: Client,
    user: Typed<User>,
    methods: Vec<Typed<ContactMethod>>,
    kind: &'static str,
    dry: DryRun,
}

impl Edit {
    async fn new(session: &mut Session, args: &UserArgs, kind: &'static str) -> anyhow::Result<Self> {
        let client = session.client().await?;
        let request = endpoints::GET_USER.call_at(&lookup::id(&client, Kind::User, &args.user).await?);
        let request =
            request.with(param::INCLUDE, "contact_methods").with(param::INCLUDE, "notification_rules");
        let user = client.one::<User>(&request).await?;
        Ok(Self { client, methods: user.embedded()?, user, kind, dry: args.dry })
    }

    fn method(&self, name: &str) -> Result<&Typed<ContactMethod>, CliError> {
        let all = || self.methods.iter();
        let available: Vec<_> = all()
            .map(|method| format!("{} {}", escape(&method.head.id), describe_contact_method(method)))
            .collect();
        match all().filter(|method| is_named(method, name)).collect::<Vec<_>>()[..] {
            [one] => Ok(one),
            [] => Err(CliError::not_found(
                format!("contact method `{}` not found", escape(name)),
                format!("available contact methods: {}", available.join("; ")),
            )),
            _ => Err(CliError::usage(
                format!("several contact methods match `{}`", escape(name)),
                format!("specify one by ID: {}", available.join("; ")),
            )),
        }
    }

    fn confirm_removal(
        &self,
        session: &mut Session,
        confirmation: Confirmation,
        description: &str,
    ) -> anyhow::Result<()> {
        if self.dry.is_set() {
            return Ok(());
        }
        confirmation.ask(session, &format!("remove {description} for {}", escape(&self.user.name)))
    }

    /// Describes when each notification rule that uses this contact method applies.
    fn rules_using(&self, method: &ContactMethod) -> Vec<String> {
        let rules = super::rules(&self.user).into_iter();
        rules.filter(|(_, used)| used.id == method.head.id).map(|(trigger, _)| trigger).collect()
    }

    async fn update(
        &self,
        session: &mut Session,
        old: &ContactMethod,
        update: ContactMethodUpdate,
    ) -> anyhow::Result<Exit> {
        let who = escape(&self.user.name);
        let before = describe_contact_method(old);
        let call =
            endpoints::UPDATE_CONTACT_METHOD.send_to((&self.user.head.id, &old.head.id), One(update.clone()));
        if let Some(preview) = self.dry.check(&self.client, &call).await? {
            return preview.report(session, self.kind, &update, &format!("change {before} for {who}"));
        }
        let new = self.client.submit(call).await?;
        let after = describe_contact_method(&new);
        // The descriptions omit the query of a URL, so compare the addresses as well.
        let text = if after == before && new.address == old.address {
            format!("{before}: nothing changed")
        } else {
            let rules = count_of(self.rules_using(old).len(), "notification rule");
            format!("changed {before} to {after} for {who}; kept {rules}")
        };
        session.out.object(self.kind, &new, |_| text, session.now())?;
        if let Some(warning) = &new.health.address_warning {
            session.out.warn(&escape(warning));
        }
        if new.health.unverified && (&new.address, new.country_code) != (&old.address, old.country_code) {
            let user = escape(&email_argument(&self.user.email));
            session.out.note(&format!(
                "the new address is not verified; `pd user test {user}` sends a code for `pd user verify`"
            ));
        }
        Ok(Exit::Ok)
    }

    /// Sends `call` and returns the object from the response, or `None` in a dry run. A call with a body is
    /// reported as an addition, and a call without one as a removal.
    async fn submit<R>(
        &self,
        session: &mut Session,
        call: Call<R>,
        payload: &impl Serialize,
        description: &str,
    ) -> anyhow::Result<Option<Value>> {
        let who = escape(&self.user.name);
        let (verb, done) = if call.body.is_some() { ("add", "added") } else { ("remove", "removed") };
        if let Some(preview) = self.dry.check(&self.client, &call).await? {
            preview.report(session, self.kind, payload, &format!("{verb} {description} for {who}"))?;
            return Ok(None);
        }
        let object = self.client.execute(call).await?.field(self.kind).unwrap_or_else(|_| json!(payload));
        session.out.object(
            self.kind,
            &object,
            |_| format!("{done} {description} for {who}"),
            session.now(),
        )?;
        Ok(Some(object))
    }

    /// In a dry run, prints the user's configuration with `change` applied. The whole user is printed, because a
    /// list of rules in a configuration file replaces all existing rules.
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
                .find(|exported| self.user.email == exported.email)
        {
            change(&mut user);
            apply::print_configuration(
                session,
                &Configuration { users: Some(vec![user]), ..Configuration::default() },
            )?;
        }
        Ok(Exit::Ok)
    }
}
