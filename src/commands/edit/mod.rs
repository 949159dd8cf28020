//! The `set` and `edit` commands, implemented once for every kind of object that configuration files support.
//!
//! Both commands modify the object as it would appear in a configuration file, and then apply the result. They
//! therefore show the same plan as `pd apply`, including the effect on shifts.

mod editor;
pub mod on_call;
pub mod services;

use std::time::Duration;

use pd_base::kind::Kind;
use pd_client::Client;
use pd_wire::configuration::seconds::length;
use pd_wire::configuration::{Apply, Configuration, DurationValue, Plan, Rename};
use pd_wire::endpoints::{APPLY, APPLY_WITHOUT_USERS};

use crate::configuration::apply::{self, Files};
use crate::configuration::export;
use crate::dry_run::DryRun;
use crate::error::{CliError, Exit};
use crate::lookup;
use crate::object::takes;
use crate::on_call::effect::Consent;
use crate::output::escape;
use crate::session::Session;

pub(crate) use self::editor::edit_configuration;

/// An object as it is represented in configuration files.
pub(crate) trait InFile: Clone + PartialEq {
    const KIND: Kind;
    const LIST: fn(&mut Configuration) -> &mut Option<Vec<Self>>;
    /// Accesses the field that identifies the object in configuration files.
    const NAME: fn(&mut Self) -> &mut String;
}

/// Implements [`InFile`] for each type, given its kind, its list in the configuration, and its name field.
macro_rules! in_file {
    ($($type:ty: $kind:ident, $list:ident, $name:ident;)+) => {$(
        impl InFile for $type {
            const KIND: Kind = Kind::$kind;
            const LIST: fn(&mut Configuration) -> &mut Option<Vec<Self>> = |file| &mut file.$list;
            const NAME: fn(&mut Self) -> &mut String = |object| &mut object.$name;
        }
    )+};
}

in_file! {
    pd_wire::configuration::User: User, users, email;
    pd_wire::configuration::Team: Team, teams, name;
    pd_wire::configuration::TeamChannel: TeamChannel, team_channels, name;
    pd_wire::configuration::Schedule: Schedule, schedules, name;
    pd_wire::configuration::Policy: Policy, escalation_policies, name;
    pd_wire::configuration::Service: Service, services, name;
    pd_wire::configuration::Heartbeat: Heartbeat, heartbeats, name;
    pd_wire::configuration::Window: Window, maintenance_windows, description;
    pd_wire::webhook::WebhookInFile: Webhook, webhook_subscriptions, description;
    pd_wire::rest::forward::ForwardSettings: Forward, forwards, name;
}

/// The `set` options for one kind of object.
pub(crate) trait Fields: clap::Args {
    type Object: InFile;
    /// Example commands, one per line, each starting with `  $ `.
    const EXAMPLES: &'static str;

    /// Whether to show the plan and ask for confirmation before saving, if there is a terminal.
    fn needs_review(&self) -> bool {
        false
    }

    async fn change(
        self,
        object: &mut Self::Object,
        session: &Session,
        client: &Client,
    ) -> anyhow::Result<()>;
}

#[derive(Debug, clap::Subcommand)]
pub(crate) enum Command<F: Fields> {
    #[command(about = format!("Update {}", with_article(F::Object::KIND)))]
    #[command(after_long_help = format!("Examples:\n{}", F::EXAMPLES), mut_arg("object", takes(F::Object::KIND)))]
    Set {
        /// Name or ID
        object: String,
        /// New name
        #[arg(long, value_name = "NEW")]
        name: Option<String>,
        #[command(flatten)]
        fields: F,
        #[command(flatten)]
        dry: DryRun,
    },
    Edit(Edit<F::Object>),
}

#[derive(Debug, clap::Args)]
#[command(about = format!("Edit {} in your editor", with_article(T::KIND)), long_about = None)]
#[command(after_long_help = format!("Examples:\n  $ pd {} edit shop", T::KIND.names().command.unwrap_or_default()))]
#[command(mut_arg("object", takes(T::KIND)))]
pub(crate) struct Edit<T: InFile> {
    /// Name or ID
    object: String,
    #[command(flatten)]
    consent: Consent,
    #[arg(skip)]
    kind: std::marker::PhantomData<T>,
}

fn with_article(kind: Kind) -> String {
    let label = kind.names().label;
    format!("{} {label}", if label.starts_with('e') { "an" } else { "a" })
}

impl<F: Fields> Command<F> {
    /// Returns the name or ID given on the command line.
    pub(crate) fn object(&self) -> &str {
        match self {
            Self::Set { object, .. } | Self::Edit(Edit { object, .. }) => object,
        }
    }

    pub(crate) async fn run(self, session: &mut Session) -> anyhow::Result<Exit> {
        Ok(self.run_with_preview(session).await?.0)
    }

    /// Like [`Self::run`], but a dry run also returns the object as it would have been saved.
    pub(crate) async fn run_with_preview(
        self,
        session: &mut Session,
    ) -> anyhow::Result<(Exit, Option<F::Object>)> {
        let (object, name, fields, dry) = match self {
            Self::Set { object, name, fields, dry } => (object, name, fields, dry),
            Self::Edit(edit) => return Ok((edit.run(session).await?, None)),
        };
        let client = session.client().await?;
        let mut found = Found::<F::Object>::find(&client, &object).await?;
        let needs_review = fields.needs_review() && !dry.is_set() && session.out.can_prompt();
        fields.change(&mut found.new, session, &client).await?;
        if let Some(name) = name {
            *F::Object::NAME(&mut found.new) = name;
        }
        if needs_review {
            let options = found.apply_options(found.new.clone())?;
            let files = Files::from_configuration(configuration_with(found.new));
            let exit =
                editor::review_and_apply(session, &client, &files, options, Consent { yes: false, dry })
                    .await?;
            return Ok((exit, None));
        }
        let unsaved = dry.is_set().then(|| found.new.clone());
        Ok((found.save(session, &client, dry).await?, unsaved))
    }
}

impl<T: InFile> Edit<T> {
    pub(crate) async fn run(self, session: &mut Session) -> anyhow::Result<Exit> {
        let client = session.client().await?;
        let found = Found::<T>::find(&client, &self.object).await?;
        let build_request = |edited: &mut Configuration| match T::LIST(edited).as_deref().map(<[T]>::to_vec) {
            Some(one) if one.len() == 1 && *edited == configuration_with(one[0].clone()) => {
                found.apply_options(one[0].clone())
            }
            _ => Err(CliError::usage(
                format!("the file must contain only this {}", T::KIND.names().label),
                "use `pd apply` to change several objects at once",
            )
            .into()),
        };
        edit_configuration(
            session,
            &client,
            configuration_with(found.old.clone()),
            self.consent,
            build_request,
        )
        .await
    }
}

/// An object being modified, with its old and new values.
pub(crate) struct Found<T> {
    id: String,
    old: T,
    pub(crate) new: T,
}

impl<T: InFile> Found<T> {
    pub(crate) async fn find(client: &Client, name: &str) -> anyhow::Result<Self> {
        let found = lookup::find(client, T::KIND, name).await?;
        let name = if T::KIND == Kind::User { found.email.as_deref() } else { found.display_name() }
            .unwrap_or_default();
        let mut all = T::LIST(&mut export::current(client).await?).take().unwrap_or_default();
        all.retain_mut(|object| T::NAME(object).trim().to_lowercase() == name.trim().to_lowercase());
        let plural = T::KIND.names().plural;
        match all.pop() {
            Some(old) if all.is_empty() => Ok(Self { id: found.head.id.clone(), new: old.clone(), old }),
            Some(_) => {
                let message = format!("several {} are named `{}`", plural.replace('_', " "), escape(name));
                Err(CliError::rejected(
                    message,
                    format!("edit the output of `pd export --only {plural}`, then run `pd apply`"),
                )
                .into())
            }
            None => Err(CliError::failed("nothing to edit: the object has expired or been deleted").into()),
        }
    }

    pub(crate) async fn save(
        self,
        session: &mut Session,
        client: &Client,
        dry: DryRun,
    ) -> anyhow::Result<Exit> {
        let options = Apply { dry_run: dry.is_set(), ..self.apply_options(self.new.clone())? };
        let mut plan =
            submit(client, &Files::from_configuration(configuration_with(self.new)), options).await?;
        if session.out.is_text() {
            for field in plan.changes.iter_mut().flat_map(|change| &mut change.fields) {
                field.path = path_in_words(&field.path);
            }
        }
        show(session, &plan, dry.is_set())
    }

    /// Returns the apply options that replace the object with `new`.
    fn apply_options(&self, mut new: T) -> anyhow::Result<Apply> {
        let name = T::NAME(&mut new);
        let is_renamed = name != T::NAME(&mut self.old.clone());
        if is_renamed && T::KIND == Kind::User {
            return Err(CliError::usage(
                "the email address identifies the user and cannot be edited here",
                "change it with `pd user set --email`",
            )
            .into());
        }
        let rename = is_renamed.then(|| Rename { kind: T::KIND, id: self.id.clone(), to: name.clone() });
        Ok(Apply { rename, prune_parts: true, ..Apply::default() })
    }
}

fn configuration_with<T: InFile>(object: T) -> Configuration {
    let mut configuration = Configuration::default();
    *T::LIST(&mut configuration) = Some(vec![object]);
    configuration
}

async fn submit(client: &Client, files: &Files, options: Apply) -> anyhow::Result<Plan> {
    let endpoint = if files.configuration.users.is_some() { APPLY } else { APPLY_WITHOUT_USERS };
    Ok(Plan { unnamed: Vec::new(), ..apply::submit(client, endpoint, files, options).await? })
}

fn show(session: &mut Session, plan: &Plan, dry_run: bool) -> anyhow::Result<Exit> {
    if plan.changes.is_empty() {
        session.out.object("plan", plan, |_| "no changes".to_owned(), session.now())?;
    } else {
        apply::show(session, plan, dry_run, session.now())?;
    }
    Ok(Exit::Ok)
}

/// Rewrites a file path such as `levels[0].delay` as `level 1 delay`, because the command line counts from 1.
fn path_in_words(path: &str) -> String {
    let Some((list, rest)) = path.split_once('[') else { return path.to_owned() };
    let (label, rest) = if let Some((name, rest)) = rest.split_once("\"]").filter(|_| rest.starts_with('"')) {
        (format!("{name}\""), rest)
    } else if let Some((index, rest)) = rest.split_once(']')
        && let Ok(index) = index.parse::<usize>()
    {
        ((index + 1).to_string(), rest)
    } else {
        return path.to_owned();
    };
    let item = list.strip_suffix('s').unwrap_or(list).replace(['.', '_'], " ");
    match rest.strip_prefix('.') {
        Some(field) => format!("{item} {label} {}", path_in_words(field)),
        None => format!("{item} {label}{rest}"),
    }
}

/// Sets a field if its option was given.
fn set<T>(field: &mut T, input: Option<T>) {
    if let Some(value) = input {
        *field = value;
    }
}

/// Sets an optional text field if its option was given. Blank text clears the field.
fn set_text(field: &mut Option<String>, input: Option<String>) {
    set(field, input.map(|text| Some(text).filter(|text| !text.trim().is_empty())));
}

/// Sets an optional duration. Zero disables the setting.
fn set_duration(field: &mut Option<DurationValue>, input: Option<Duration>) {
    set(field, input.map(|time| (!time.is_zero()).then(|| length(time.as_secs()))));
}

/// Resolves an option's values to the names used in configuration files, or returns `None` if the option was not
/// given. An empty string yields an empty list.
async fn names(client: &Client, kind: Kind, input: &[String]) -> anyhow::Result<Option<Vec<String>>> {
    let names = lookup::file_names(client, kind, input).await?;
    Ok((!input.is_empty()).then_some(names))
}

async fn name(client: &Client, kind: Kind, input: Option<String>) -> anyhow::Result<Option<String>> {
    Ok(lookup::file_names(client, kind, input.as_slice()).await?.pop())
}
