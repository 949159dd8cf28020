//! Shared `list`, `show` and `delete` commands for configuration objects. Each kind of configuration object is
//! described by an `Object` value.

use anyhow::Context as _;
use clap::Arg;
use pd_base::kind::Kind;
use pd_client::{Client, Request, Typed};
use pd_wire::endpoint::Call;
use pd_wire::endpoints;
use pd_wire::param;
use pd_wire::rest::reference::AnyObject;
use serde::Serialize;
use serde::de::DeserializeOwned;
use serde_json::{Value, json};

use super::confirmation::Confirmation;
use super::dry_run::{DryRun, Preview};
use super::error::{CliError, Exit};
use super::lookup;
use super::output::{Column, TimeFormat, Tone, escape};
use super::references::{self, UsedBy};
use super::session::Session;
use super::team_scope::TeamArgs;
use pd_base::encoding::shell_quote;

/// Describes how objects of one kind are shown and deleted.
pub(super) struct Object<T: 'static> {
    pub(super) kind: Kind,
    pub(super) columns: &'static [Column<T>],
    /// The values that `show` sends in the `include` query parameter.
    pub(super) include: &'static [&'static str],
    /// Renders the text output of `show`, which begins with [`head`].
    pub(super) describe: fn(&T, &TimeFormat) -> String,
    /// The kind of object that can refer to this object and thereby block its deletion.
    pub(super) used_by: Option<UsedBy>,
}

/// The argument of `list`.
#[derive(Debug, Default, clap::Args)]
pub(super) struct NamePart {
    /// Show only names that contain this text
    #[arg(value_name = "PART")]
    part: Option<String>,
}

/// The arguments of `list`, for objects that belong to teams.
#[derive(Debug, clap::Args)]
pub(super) struct TeamList {
    #[command(flatten)]
    name: NamePart,
    #[command(flatten)]
    teams: TeamArgs,
}

/// The argument of `show`; [`takes`] says which kind it names.
#[derive(Debug, clap::Args)]
pub(super) struct Name {
    /// Name or ID, or a unique prefix
    pub(super) name: String,
}

/// The arguments of a deletion that the name confirms; [`takes`] says of which kind.
#[derive(Debug, clap::Args)]
pub(super) struct Deletion {
    /// Name or ID
    pub(super) name: String,
    /// Skip the prompt by passing the name as confirmation
    #[arg(long, value_name = "NAME")]
    confirm: Option<String>,
    #[command(flatten)]
    confirmation: Confirmation,
    #[command(flatten)]
    dry: DryRun,
}

impl Deletion {
    pub(super) async fn find(
        &self,
        session: &mut Session,
        client: &Client,
        kind: Kind,
    ) -> anyhow::Result<Typed<AnyObject>> {
        // `--yes` skips the prompt, so a partial name could delete the wrong object. Apply the stricter lookup,
        // except when `--confirm` also gives the object's name.
        if self.confirmation.yes && self.confirm.is_none() {
            lookup::find_for_removal(session, client, kind, &self.name).await
        } else {
            lookup::find(client, kind, &self.name).await
        }
    }
}

/// The object that a command ends or deletes; [`takes`] says of which kind.
#[derive(Debug, clap::Args)]
pub(super) struct Ending {
    /// Name or ID
    pub(super) name: String,
    #[command(flatten)]
    pub(super) dry: DryRun,
}

/// The arguments of a deletion that scripts need not confirm.
#[derive(Debug, clap::Args)]
pub(super) struct Removal {
    #[command(flatten)]
    object: Ending,
    #[command(flatten)]
    confirmation: Confirmation,
}

/// Returns a function that marks an argument as the name of an object of `kind`. The function sets the argument's
/// placeholder, and shell completion infers the kind from that placeholder.
pub(super) fn takes(kind: Kind) -> impl FnOnce(Arg) -> Arg {
    move |name| name.value_name(kind.names().placeholder)
}

impl<T: DeserializeOwned> Object<T> {
    /// Creates an `Object` with no `describe` function. Show it with [`Self::show_columns`].
    pub(super) const fn new(kind: Kind, columns: &'static [Column<T>]) -> Self {
        Self { kind, columns, include: &[], describe: |_, _| String::new(), used_by: None }
    }

    /// Lists the objects, optionally only those whose name contains the given text.
    pub(super) async fn list(&self, session: &mut Session, args: NamePart) -> anyhow::Result<Exit> {
        let client = session.client().await?;
        self.print_list(session, &client, &self.list_request(args)).await
    }

    /// Like [`Self::list`], but limited to the selected teams.
    pub(super) async fn list_by_team(&self, session: &mut Session, args: TeamList) -> anyhow::Result<Exit> {
        let client = session.client().await?;
        let scope = args.teams.without_default_if(args.name.part.is_some()).resolve(session, &client).await?;
        let request = scope.add_to(&client, self.list_request(args.name)).await?;
        self.print_list(session, &client, &request).await
    }

    fn list_request(&self, args: NamePart) -> Call<Value> {
        let request = endpoints::list(self.kind);
        match args.part {
            Some(part) => request.with(param::QUERY, part),
            None => request,
        }
    }

    /// Prints the objects that `request` returns.
    pub(super) async fn print_list<R>(
        &self,
        session: &mut Session,
        client: &Client,
        request: &Call<R>,
    ) -> anyhow::Result<Exit> {
        session.out.check_columns(self.columns)?;
        let names = self.kind.names();
        let found = client.all_at::<T>(&request.into(), names.plural).await?;
        session.out.allow_pager();
        session.list(names.singular, &found, self.columns, &format!("no {}", names.plural.replace('_', " ")))
    }

    pub(super) async fn show(&self, session: &mut Session, args: &Name) -> anyhow::Result<Exit> {
        let client = session.client().await?;
        let names = self.kind.names();
        let id = lookup::id(&client, self.kind, &args.name).await?;
        let mut request = endpoints::get(self.kind, &id).context("objects of this kind cannot be shown")?;
        for part in self.include {
            request = request.with(param::INCLUDE, *part);
        }
        let found = client.one_at::<T>(&Request::from(&request), names.singular).await?;
        session.out.allow_pager();
        self.print(session, &found, |format| (self.describe)(&found, format))
    }

    /// Implements `show` for a kind that is fully described by its columns.
    pub(super) async fn show_columns(&self, session: &mut Session, args: &Name) -> anyhow::Result<Exit> {
        let client = session.client().await?;
        let found = lookup::find_as::<T>(&client, self.kind, &args.name).await?;
        self.print(session, &found, |format| describe_row(&*found, self.columns, format))
    }

    /// Prints the object. Text output uses `describe`, and machine-readable formats serialize the object itself.
    pub(super) fn print(
        &self,
        session: &mut Session,
        object: &impl Serialize,
        describe: impl FnOnce(&TimeFormat) -> String,
    ) -> anyhow::Result<Exit> {
        let now = session.now();
        session.out.object(self.kind.names().singular, object, describe, now)?;
        Ok(Exit::Ok)
    }

    /// Deletes an object once the user has confirmed its name.
    pub(super) async fn delete(&self, session: &mut Session, args: &Deletion) -> anyhow::Result<Exit> {
        delete(session, self.kind, self.used_by, args).await
    }

    /// Deletes an object and returns it, prompting first if the session is interactive. A dry run prints the action
    /// and returns `None`.
    pub(super) async fn remove(
        &self,
        session: &mut Session,
        args: &Removal,
        describe_action: impl FnOnce(&T) -> String,
    ) -> anyhow::Result<Option<Typed<T>>> {
        let client = session.client().await?;
        let object = lookup::find_for_removal(session, &client, self.kind, &args.object.name).await?;
        let found = lookup::read_as::<T>(object.clone())?;
        let action = describe_action(&found);
        if let Some(preview) =
            check_deletion(&client, self.kind, self.used_by, &object, args.object.dry).await?
        {
            preview.report(session, self.kind.names().singular, &found, &action)?;
            return Ok(None);
        }
        args.confirmation.ask(session, &action)?;
        request_deletion(&client, self.kind, self.used_by, &object).await?;
        Ok(Some(found))
    }
}

async fn delete(
    session: &mut Session,
    kind: Kind,
    used_by: Option<UsedBy>,
    args: &Deletion,
) -> anyhow::Result<Exit> {
    let client = session.client().await?;
    let object = args.find(session, &client, kind).await?;
    let name = object.display_name().unwrap_or_default();
    let label = kind.names().label;
    let shown = escape(name);
    let action = format!("delete {label} {shown}");
    if let Some(preview) = check_deletion(&client, kind, used_by, &object, args.dry).await? {
        return preview.report(session, kind.names().singular, &object, &action);
    }
    let typed = match &args.confirm {
        Some(typed) => typed.clone(),
        None if args.confirmation.yes => name.to_owned(),
        None if session.out.can_prompt() => {
            let question = format!("This will permanently delete {label} {shown}. Type its name to confirm:");
            session.out.prompt(&question)?
        }
        None => {
            let message = format!("deleting {label} {shown} requires confirmation");
            return Err(
                CliError::usage(message, format!("add --yes, or --confirm {}", shell_quote(&shown))).into()
            );
        }
    };
    if typed != name && typed != object.head.id {
        let message = format!("`{}` does not match the name of {label} {shown}", escape(&typed));
        return Err(CliError::usage(message, "nothing was deleted").into());
    }
    request_deletion(&client, kind, used_by, &object).await?;
    session.out.object(
        kind.names().singular,
        &object,
        |_| format!("deleted {label} {shown}"),
        session.now(),
    )?;
    Ok(Exit::Ok)
}

async fn check_deletion(
    client: &Client,
    kind: Kind,
    used_by: Option<UsedBy>,
    object: &AnyObject,
    dry: DryRun,
) -> anyhow::Result<Option<Preview>> {
    let call = endpoints::delete(kind, &object.head.id).context("objects of this kind cannot be deleted")?;
    match dry.check(client, &call).await {
        Ok(preview) => Ok(preview),
        Err(error) => Err(explain_failed_deletion(client, kind, used_by, object, error).await),
    }
}

async fn request_deletion(
    client: &Client,
    kind: Kind,
    used_by: Option<UsedBy>,
    object: &AnyObject,
) -> anyhow::Result<()> {
    let call = endpoints::delete(kind, &object.head.id).context("objects of this kind cannot be deleted")?;
    match client.execute(call).await {
        Ok(_) => Ok(()),
        Err(error) => Err(explain_failed_deletion(client, kind, used_by, object, error).await),
    }
}

/// Looks up what still uses the object. The server cannot add these details to its error message, because PagerDuty
/// clients match on the message's exact text.
async fn explain_failed_deletion(
    client: &Client,
    kind: Kind,
    used_by: Option<UsedBy>,
    object: &AnyObject,
    error: pd_client::Error,
) -> anyhow::Error {
    if !matches!(error, pd_client::Error::Rejected { .. }) {
        return error.into();
    }
    let in_use = references::in_use_error(client, kind, used_by, object, &error.to_string()).await;
    in_use.map_or_else(|| error.into(), Into::into)
}

/// Reports a new object, such as `created team ops (P1A2B3C)`.
pub(super) fn created_line(kind: Kind, name: &str, id: &str) -> String {
    format!("created {}", object_label(kind, name, id))
}

/// Identifies an object, such as `team ops (P1A2B3C)`.
pub(super) fn object_label(kind: Kind, name: &str, id: &str) -> String {
    let label = kind.names().label;
    match name.trim() {
        "" => format!("{label} {}", escape(id)),
        name => format!("{label} {} ({})", escape(name), escape(id)),
    }
}

/// Renders the header of a description: the name, the non-empty `lines`, and the ID.
pub(super) fn head(
    id: &str,
    name: &str,
    email: Option<&str>,
    lines: impl IntoIterator<Item = String>,
) -> String {
    let email = email.map(|email| format!(" <{}>", escape(email))).unwrap_or_default();
    let mut text = format!("{}{email}\n", title(&escape(name)));
    for line in lines.into_iter().filter(|line| !line.is_empty()) {
        text += &format!("{line}\n");
    }
    text + &format!("{}\n\n", Tone::Faint.paint(&format!("id {}", escape(id))))
}

/// Renders an item with one line for each non-empty column.
pub(super) fn describe_row<T>(item: &T, columns: &[Column<T>], format: &TimeFormat) -> String {
    let width = columns.iter().map(|column| column.title.len()).max().unwrap_or_default();
    let mut text = String::new();
    for column in columns {
        let value = (column.cell)(item, format).to_string();
        if !value.is_empty() {
            text += &format!("{:<width$}  {value}\n", column.title.to_lowercase());
        }
    }
    text
}

/// Serializes an object to JSON and adds one field.
pub(crate) fn with_field(object: &impl Serialize, name: &str, value: &impl Serialize) -> Value {
    let mut json = json!(object);
    json[name] = json!(value);
    json
}

/// Formats a name or heading in bold.
pub(super) fn title(text: &str) -> String {
    let bold = anstyle::Style::new().bold();
    format!("{bold}{text}{bold:#}")
}
