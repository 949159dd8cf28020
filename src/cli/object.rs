//! `list`, `show` and `delete` of configuration objects. Each command describes its kind in an [`Object`].

use clap::Arg;
use http::Method;
use pd_base::kind::Kind;
use pd_client::{Client, Request, Typed};
use pd_wire::rest::reference::AnyObject;
use serde::Serialize;
use serde::de::DeserializeOwned;
use serde_json::{Value, json};

use super::dry_run::DryRun;
use super::error::{CliError, Exit};
use super::lookup;
use super::output::{Column, TimeFormat, Tone, escape};
use super::references::{self, UsedBy};
use super::session::Session;

/// How the objects of a kind are shown and deleted.
pub(super) struct Object<T: 'static> {
    pub(super) kind: Kind,
    pub(super) columns: &'static [Column<T>],
    /// Parts that `show` requests in addition.
    pub(super) include: &'static [&'static str],
    /// The text of `show`; [`head`] is its beginning.
    pub(super) describe: fn(&T, &TimeFormat) -> String,
    /// What prevents a deletion.
    pub(super) used_by: Option<UsedBy>,
}

/// The argument of `list`.
#[derive(Debug, Default, clap::Args)]
pub(super) struct NamePart {
    /// Only names that contain this text
    #[arg(value_name = "PART")]
    part: Option<String>,
}

/// The argument of `show`; [`takes`] says which kind it names.
#[derive(Debug, clap::Args)]
pub(super) struct Name {
    /// Name or id, or the beginning of one
    pub(super) name: String,
}

/// The arguments of a deletion that the name confirms; [`takes`] says of which kind.
#[derive(Debug, clap::Args)]
pub(super) struct Deletion {
    /// Name or id
    pub(super) name: String,
    /// Confirm with the name instead of a prompt
    #[arg(long, value_name = "NAME")]
    confirm: Option<String>,
    #[command(flatten)]
    dry: DryRun,
}

/// The arguments of a deletion without a confirmation; [`takes`] says of which kind.
#[derive(Debug, clap::Args)]
pub(super) struct Removal {
    /// Name or id
    name: String,
    #[command(flatten)]
    dry: DryRun,
}

/// Sets the kind that an argument names. Completion finds it by the placeholder.
pub(super) fn takes(kind: Kind) -> impl FnOnce(Arg) -> Arg {
    move |name| name.value_name(kind.names().placeholder)
}

impl<T: DeserializeOwned> Object<T> {
    /// Without `show`.
    pub(super) const fn new(kind: Kind, columns: &'static [Column<T>]) -> Self {
        Self { kind, columns, include: &[], describe: |_, _| String::new(), used_by: None }
    }

    /// Lists the objects with this part in their name.
    pub(super) async fn list(&self, session: &mut Session, args: NamePart) -> anyhow::Result<Exit> {
        let client = session.client().await?;
        let request = Request::get(format!("/{}", self.kind.names().plural));
        let request = match args.part {
            Some(part) => request.with("query", part),
            None => request,
        };
        self.print_list(session, &client, &request).await
    }

    /// Prints the objects that the request gets.
    pub(super) async fn print_list(
        &self,
        session: &mut Session,
        client: &Client,
        request: &Request,
    ) -> anyhow::Result<Exit> {
        session.out.check_columns(self.columns)?;
        let names = self.kind.names();
        let found = client.all_at::<T>(request, names.plural).await?;
        session.out.allow_pager();
        session.list(names.singular, &found, self.columns, &format!("no {}", names.plural.replace('_', " ")))
    }

    pub(super) async fn show(&self, session: &mut Session, args: &Name) -> anyhow::Result<Exit> {
        let client = session.client().await?;
        let names = self.kind.names();
        let id = lookup::id(&client, self.kind, &args.name).await?;
        let mut request = Request::get(format!("/{}/{id}", names.plural));
        for part in self.include {
            request = request.with("include[]", *part);
        }
        let found = client.one_at::<T>(&request, names.singular).await?;
        session.out.allow_pager();
        self.print(session, &found, |format| (self.describe)(&found, format))
    }

    /// Prints the object, or its description for people.
    pub(super) fn print(
        &self,
        session: &mut Session,
        it: &impl Serialize,
        describe: impl FnOnce(&TimeFormat) -> String,
    ) -> anyhow::Result<Exit> {
        let now = session.now();
        session.out.object(self.kind.names().singular, it, describe, now)?;
        Ok(Exit::Ok)
    }

    /// Deletes an object after its name was confirmed.
    pub(super) async fn delete(&self, session: &mut Session, args: &Deletion) -> anyhow::Result<Exit> {
        delete(session, self.kind, self.used_by, args).await
    }

    /// Deletes an object without a confirmation, and returns it. `None`: a dry run, which has printed `what`.
    pub(super) async fn remove(
        &self,
        session: &mut Session,
        args: &Removal,
        what: impl FnOnce(&T) -> String,
    ) -> anyhow::Result<Option<Typed<T>>> {
        let client = session.client().await?;
        let found = self.find_for_removal(session, &client, args, what).await?;
        if let Some(it) = &found {
            request_deletion(&client, self.kind, self.used_by, &lookup::any_object(it)).await?;
        }
        Ok(found)
    }

    /// As [`Self::remove`], without deleting the object.
    pub(super) async fn find_for_removal(
        &self,
        session: &mut Session,
        client: &Client,
        args: &Removal,
        what: impl FnOnce(&T) -> String,
    ) -> anyhow::Result<Option<Typed<T>>> {
        let it =
            lookup::read_as::<T>(lookup::find_for_removal(session, client, self.kind, &args.name).await?)?;
        let dry_run = args.dry.report(session, self.kind.names().singular, &it, &what(&it))?;
        Ok(Some(it).filter(|_| dry_run.is_none()))
    }
}

async fn delete(
    session: &mut Session,
    kind: Kind,
    used_by: Option<UsedBy>,
    args: &Deletion,
) -> anyhow::Result<Exit> {
    let client = session.client().await?;
    let it = lookup::find(&client, kind, &args.name).await?;
    let name = it.display_name().unwrap_or_default();
    let label = kind.names().label;
    let shown = escape(name);
    if args.dry.is_set()
        && let Some(error) = references::in_use_error(&client, kind, used_by, &it, "").await
    {
        return Err(error.into());
    }
    let what = format!("delete the {label} {shown}");
    if let Some(exit) = args.dry.report(session, kind.names().singular, &it, &what)? {
        return Ok(exit);
    }
    let typed = match &args.confirm {
        Some(typed) => typed.clone(),
        None if session.out.can_prompt() => {
            let question = format!("This deletes the {label} {shown} permanently. Type its name to confirm:");
            session.out.prompt(&question)?
        }
        None => {
            let message = format!("deleting the {label} {shown} needs a confirmation");
            return Err(CliError::usage(message, format!("add --confirm '{shown}'")).into());
        }
    };
    if typed != name && typed != it.head.id {
        let message = format!("`{}` is not the name of the {label} {shown}", escape(&typed));
        return Err(CliError::usage(message, "nothing was deleted").into());
    }
    request_deletion(&client, kind, used_by, &it).await?;
    session.out.object(
        kind.names().singular,
        &it,
        |_| format!("deleted the {label} {shown}"),
        session.now(),
    )?;
    Ok(Exit::Ok)
}

async fn request_deletion(
    client: &Client,
    kind: Kind,
    used_by: Option<UsedBy>,
    it: &AnyObject,
) -> anyhow::Result<()> {
    let path = format!("/{}/{}", kind.names().plural, it.head.id);
    match client.send(&Request::command(Method::DELETE, path, json!({})).with_key(client.fresh_key())).await {
        Ok(_) => Ok(()),
        // The server's text does not name the users of the object: PagerDuty's clients compare it.
        Err(error @ pd_client::Error::Refused { .. }) => {
            let in_use = references::in_use_error(client, kind, used_by, it, &error.to_string()).await;
            Err(in_use.map_or_else(|| error.into(), Into::into))
        }
        Err(error) => Err(error.into()),
    }
}

/// The beginning of a description: the name, lines about the object without the empty ones, and the id.
pub(super) fn head(
    id: &str,
    name: &str,
    email: Option<&str>,
    lines: impl IntoIterator<Item = String>,
) -> String {
    let email = email.map(|email| format!(" <{}>", escape(email))).unwrap_or_default();
    let mut told = format!("{}{email}\n", title(&escape(name)));
    for line in lines.into_iter().filter(|line| !line.is_empty()) {
        told += &format!("{line}\n");
    }
    told + &format!("{}\n\n", Tone::Faint.paint(&format!("id {}", escape(id))))
}

/// The JSON of an object, with one more field.
pub(crate) fn with_field(object: &impl Serialize, name: &str, value: &impl Serialize) -> Value {
    let mut json = json!(object);
    json[name] = json!(value);
    json
}

/// A name or heading in bold.
pub(super) fn title(text: &str) -> String {
    let bold = anstyle::Style::new().bold();
    format!("{bold}{text}{bold:#}")
}
