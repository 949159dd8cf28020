//! `pd integration`: connects senders to services.

mod trial;
mod watch;

use std::path::{Path, PathBuf};
use std::time::Duration;

use http::Method;
use pd_base::encoding::shell_quote;
use pd_base::integration::IntegrationKind;
use pd_base::integration::settings::Settings;
use pd_base::kind::Kind;
use pd_client::names::{self, NameMatch};
use pd_client::{Client, Request, Typed};
use pd_wire::rest::envelope::One;
use pd_wire::rest::integration::{Instructions, Integration, IntegrationUpdate, KeyReplacement};
use pd_wire::rest::service::Service;
use serde_json::json;

use crate::dry_run::DryRun;
use crate::error::{CliError, Exit};
use crate::input::file_or_stdin;
use crate::lookup;
use crate::object::with_field;
use crate::output::{Cell, Column, column, escape, escape_lines, shrinking, wide};
use crate::session::Session;
use crate::time_args;

const KIND: &str = "integration";
const ADD_EXAMPLES: &str = "\
Examples:
  $ pd integration add shop alertmanager
  $ pd integration add shop email --address shop@pd.example.com
  $ pd integration add shop github --secret-file secret.txt
  $ pd integration add shop webhook --settings azure-monitor.toml";

const ROTATE_EXAMPLES: &str = "\
Examples:
  $ pd integration rotate-key shop alertmanager

  If the key has leaked:
  $ pd integration rotate-key shop alertmanager --overlap none";

/// Connect monitoring and other senders
#[derive(Debug, clap::Args)]
pub(crate) struct Args {
    #[command(subcommand)]
    command: Command,
}

#[derive(Debug, clap::Subcommand)]
enum Command {
    Add(Add),
    /// List integrations
    #[command(after_long_help = "Examples:\n  $ pd integration list shop")]
    List {
        /// Only those of this service
        #[arg(value_name = "SERVICE")]
        service: Option<String>,
    },
    /// Show what to enter in an integration's sender
    #[command(after_long_help = "Examples:\n  $ pd integration show shop alertmanager")]
    Show(Named),
    /// Change an integration
    #[command(after_long_help = "Examples:\n  $ pd integration set shop sentry --secret-file secret.txt")]
    Set {
        #[command(flatten)]
        named: Named,
        #[command(flatten)]
        fields: Fields,
    },
    /// Replace an integration's key
    ///
    /// The old key works for the time of the overlap, so that senders can be changed one by one. Open alerts stay the same
    /// under both keys.
    #[command(after_long_help = ROTATE_EXAMPLES)]
    RotateKey {
        #[command(flatten)]
        named: Named,
        /// How long the old key still works, or `none`
        #[arg(long, value_name = "DURATION", default_value = "7d", value_parser = overlap)]
        overlap: Duration,
        #[command(flatten)]
        dry: DryRun,
    },
    /// Delete an integration; its key and address stop working
    #[command(after_long_help = "Examples:\n  $ pd integration delete shop zabbix --yes")]
    Delete {
        #[command(flatten)]
        named: Named,
        /// Skip the confirmation prompt
        #[arg(short, long)]
        yes: bool,
        #[command(flatten)]
        dry: DryRun,
    },
    Test(trial::Args),
    Watch(watch::Args),
}

/// Add an integration, and show what to enter in its sender
#[derive(Debug, clap::Args)]
#[command(after_long_help = ADD_EXAMPLES)]
struct Add {
    /// Service by name or id
    #[arg(value_name = "SERVICE")]
    service: String,
    /// What sends to it
    #[arg(value_parser = KindParser)]
    kind: IntegrationKind,
    /// Key that the sender has already, instead of a new one
    #[arg(long)]
    key: Option<String>,
    #[command(flatten)]
    fields: Fields,
}

/// Offers the kinds in the help and for completion, and takes their other spellings, too.
#[derive(Clone)]
struct KindParser;

impl clap::builder::TypedValueParser for KindParser {
    type Value = IntegrationKind;

    fn parse_ref(
        &self,
        command: &clap::Command,
        arg: Option<&clap::Arg>,
        value: &std::ffi::OsStr,
    ) -> Result<Self::Value, clap::Error> {
        str::parse::<IntegrationKind>.parse_ref(command, arg, value)
    }

    fn possible_values(&self) -> Option<Box<dyn Iterator<Item = clap::builder::PossibleValue>>> {
        Some(Box::new(<IntegrationKind as strum::VariantArray>::VARIANTS.iter().map(|it| it.name().into())))
    }
}

#[derive(Debug, clap::Args)]
struct Named {
    /// Service by name or id
    #[arg(value_name = "SERVICE")]
    service: String,
    /// Integration by name or id
    integration: String,
}

#[derive(Debug, clap::Args)]
struct Fields {
    /// Name in timelines
    #[arg(long)]
    name: Option<String>,
    /// Address for mail
    #[arg(long)]
    address: Option<String>,
    /// TOML file with templates, or with rules for mail
    #[arg(long, value_name = "FILE")]
    settings: Option<PathBuf>,
    /// File with the secret that the sender signs with
    #[arg(long, value_name = "FILE")]
    secret_file: Option<PathBuf>,
    /// Accept requests without a signature again
    #[arg(long, conflicts_with = "secret_file")]
    no_secret: bool,
    #[command(flatten)]
    dry: DryRun,
}

const COLUMNS: [Column<Integration>; 6] = [
    shrinking("SERVICE", |it, _| Cell::new(it.service.name())),
    shrinking("NAME", |it, _| Cell::new(&it.name)),
    column("KIND", |it, _| Cell::new(kind_of(it).name())),
    shrinking("ADDRESS", |it, _| Cell::optional(&it.settings.integration_email)),
    column("ID", |it, _| Cell::new(&it.head.id)),
    wide("KEY", |it, _| Cell::new(&it.integration_key)),
];

pub(crate) async fn run(session: &mut Session, args: Args) -> anyhow::Result<Exit> {
    match args.command {
        Command::Test(args) => trial::run(session, args).await,
        Command::Watch(args) => watch::run(session, args).await,
        Command::Add(Add { service, kind, key, fields }) => {
            let client = session.client().await?;
            let path =
                format!("/services/{}/integrations", lookup::id(&client, Kind::Service, &service).await?);
            let mut new =
                IntegrationUpdate { kind: Some(kind.type_name().to_owned()), key, ..fields.read()? };
            new.name.get_or_insert_with(|| kind.name().to_owned());
            save(session, &client, (Method::POST, &path), new, fields.dry).await
        }
        Command::Set { named, fields } => {
            let client = session.client().await?;
            let path = path_of(&*find(&client, &named).await?);
            save(session, &client, (Method::PUT, &path), fields.read()?, fields.dry).await
        }
        Command::List { service } => {
            let found = all(&session.client().await?, service.as_deref()).await?;
            session.list(KIND, &found, &COLUMNS, "no integrations; `pd integration add` connects a sender")
        }
        Command::Show(named) => {
            let client = session.client().await?;
            show(session, &client, find(&client, &named).await?).await
        }
        Command::RotateKey { named, overlap, dry } => rotate_key(session, &named, overlap, dry).await,
        Command::Delete { named, yes, dry } => delete(session, &named, yes, dry).await,
    }
}

impl Fields {
    fn read(&self) -> anyhow::Result<IntegrationUpdate> {
        let mut settings = self.settings.as_deref().map(read_settings).transpose()?.unwrap_or_default();
        settings.integration_email = self.address.clone().or(settings.integration_email);
        let secret = self.secret_file.as_deref().map(file_or_stdin).transpose()?;
        if secret.as_ref().is_some_and(|it| it.trim().is_empty()) {
            anyhow::bail!(CliError::usage(
                "the secret's file is empty",
                "write the secret into it, or give --no-secret"
            ));
        }
        let secret = secret.or_else(|| self.no_secret.then(String::new));
        Ok(IntegrationUpdate { name: self.name.clone(), settings, secret, ..IntegrationUpdate::default() })
    }
}

fn read_settings(path: &Path) -> anyhow::Result<Settings> {
    let invalid =
        |error| CliError::usage(format!("{}: {error}", path.display()), "docs/senders.md has examples");
    Ok(toml::from_str(&file_or_stdin(path)?).map_err(invalid)?)
}

fn kind_of(it: &Integration) -> IntegrationKind {
    IntegrationKind::of_type(&it.head.kind)
}

fn path_of(it: &Integration) -> String {
    format!("/services/{}/integrations/{}", &it.service.id, &it.head.id)
}

fn title(it: &Integration) -> String {
    escape(&format!("{} of {}", &it.name, it.service.name()))
}

async fn all(client: &Client, service: Option<&str>) -> anyhow::Result<Vec<Typed<Integration>>> {
    let request = |path| Request::get(path).with("include[]", "integrations");
    let services: Vec<Typed<Service>> = match service {
        Some(name) => {
            let id = lookup::id(client, Kind::Service, name).await?;
            vec![client.one(&request(format!("/services/{id}"))).await?]
        }
        None => client.all(&request("/services".to_owned())).await?,
    };
    Ok(services.iter().map(Typed::embedded).collect::<Result<Vec<_>, _>>()?.concat())
}

async fn find(client: &Client, named: &Named) -> anyhow::Result<Typed<Integration>> {
    let (all, name) = (all(client, Some(&named.service)).await?, escape(&named.integration));
    let hint =
        format!("`pd integration list {}` shows their names and ids", escape(&shell_quote(&named.service)));
    match names::find(&all, &named.integration) {
        NameMatch::Exact(it) => Ok(it.clone()),
        NameMatch::Ambiguous(_) => {
            Err(CliError::usage(format!("several integrations match `{name}`"), hint).into())
        }
        NameMatch::Partial(_) | NameMatch::NoMatch => {
            Err(CliError::not_found(format!("the service has no integration `{name}`"), hint).into())
        }
    }
}

async fn save(
    session: &mut Session,
    client: &Client,
    (method, path): (Method, &str),
    update: IntegrationUpdate,
    dry: DryRun,
) -> anyhow::Result<Exit> {
    let shown = json!(IntegrationUpdate { secret: None, ..update.clone() });
    if let Some(exit) = dry.report(
        session,
        KIND,
        &shown,
        &format!("save the integration with {}", escape(&shown.to_string())),
    )? {
        return Ok(exit);
    }
    let saved = client.submit(method, path, json!(One(update))).await?;
    show(session, client, saved).await
}

async fn show(session: &mut Session, client: &Client, it: Typed<Integration>) -> anyhow::Result<Exit> {
    let request = Request::get(format!("{}/instructions", path_of(&it)));
    let instructions = client.one::<Instructions>(&request).await?;
    let signing = match (kind_of(&it).can_sign(), it.signed) {
        (false, _) => String::new(),
        (true, true) => "Only signed requests are accepted: the sender needs the same secret.\n".to_owned(),
        (true, false) => {
            let [service, name] = [it.service.name(), &it.name].map(|name| escape(&shell_quote(name)));
            format!(
                "To accept only signed requests: pd integration set {service} {name} --secret-file FILE\n"
            )
        }
    };
    let overlap =
        it.former_key_until.as_ref().map(|until| format!("Its former key works until {}.\n", escape(until)));
    let overlap = overlap.unwrap_or_default();
    let (steps, now) = (escape_lines(&instructions.text), session.now());
    let said = format!(
        "Integration {}\n\n{steps}\n\n{overlap}{signing}To see what comes in: pd integration watch",
        title(&it)
    );
    session.out.object(KIND, &with_field(&it, "instructions", &instructions.text), |_| said, now)?;
    Ok(Exit::Ok)
}

fn overlap(typed: &str) -> Result<Duration, String> {
    match &*typed.trim().to_lowercase() {
        "none" | "0" | "0s" => Ok(Duration::ZERO),
        _ => time_args::length(typed),
    }
}

async fn rotate_key(
    session: &mut Session,
    named: &Named,
    overlap: Duration,
    dry: DryRun,
) -> anyhow::Result<Exit> {
    let client = session.client().await?;
    let old = find(&client, named).await?;
    if let Some(exit) = dry.report(session, KIND, &old, &format!("replace the key of {}", title(&old)))? {
        return Ok(exit);
    }
    let wanted = json!(One(KeyReplacement { overlap_seconds: overlap.as_secs() }));
    let new = client.submit::<Integration>(Method::POST, &format!("{}/key", path_of(&old)), wanted).await?;
    if new.former_key_until.is_none() {
        session.out.note("the old key is refused from now on");
    }
    show(session, &client, new).await
}

async fn delete(session: &mut Session, named: &Named, yes: bool, dry: DryRun) -> anyhow::Result<Exit> {
    let client = session.client().await?;
    let it = find(&client, named).await?;
    let what = format!("delete the integration {}", title(&it));
    if let Some(exit) = dry.report(session, KIND, &it, &what)? {
        return Ok(exit);
    }
    if !(yes || session.out.can_prompt() && session.out.confirm(&format!("{what}?"))?) {
        anyhow::bail!(CliError::usage("nothing was deleted", "confirm with --yes"));
    }
    client
        .send(&Request::command(Method::DELETE, path_of(&it), json!({})).with_key(client.fresh_key()))
        .await?;
    let now = session.now();
    session.out.object(KIND, &it, |_| format!("deleted {}", title(&it)), now)?;
    Ok(Exit::Ok)
}
