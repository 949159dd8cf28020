//! `pd integration`: connects alert sources to services.

mod preview;
mod watch;

use std::path::{Path, PathBuf};
use std::time::Duration;

use pd_base::encoding::shell_quote;
use pd_base::integration::IntegrationKind;
use pd_base::integration::settings::Settings;
use pd_base::kind::Kind;
use pd_client::names::{self, NameMatch};
use pd_client::{Client, Typed};
use pd_sources::Translator;
use pd_wire::endpoint::Call;
use pd_wire::endpoints;
use pd_wire::param;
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
use crate::team_scope::{TeamArgs, TeamScope};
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

/// Connect monitoring tools and other alert sources
#[derive(Debug, clap::Args)]
pub struct Args {
    #[command(subcommand)]
    command: Command,
}

#[derive(Debug, clap::Subcommand)]
enum Command {
    Add(Add),
    /// List integrations
    #[command(after_long_help = "Examples:\n  $ pd integration list shop")]
    List {
        /// Filter by service
        #[arg(value_name = "SERVICE", conflicts_with = "team")]
        service: Option<String>,
        #[command(flatten)]
        teams: TeamArgs,
    },
    /// Show an integration's setup instructions
    #[command(after_long_help = "Examples:\n  $ pd integration show shop alertmanager")]
    Show(Named),
    /// Update an integration
    #[command(after_long_help = "Examples:\n  $ pd integration set shop sentry --secret-file secret.txt")]
    Set {
        #[command(flatten)]
        named: Named,
        #[command(flatten)]
        fields: Fields,
    },
    /// Rotate an integration's key
    ///
    /// The old key keeps working during the overlap period, so you can update alert sources one at a time. Both keys
    /// refer to the same open alerts.
    #[command(after_long_help = ROTATE_EXAMPLES)]
    RotateKey {
        #[command(flatten)]
        named: Named,
        /// How long the old key remains valid, or `none`
        #[arg(long, value_name = "DURATION", default_value = "7d", value_parser = parse_overlap)]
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
    Test(preview::Args),
    Watch(watch::Args),
}

/// Add an integration and show its setup instructions
#[derive(Debug, clap::Args)]
#[command(after_long_help = ADD_EXAMPLES)]
struct Add {
    /// Service name or ID
    #[arg(value_name = "SERVICE")]
    service: String,
    /// Type of alert source
    #[arg(value_parser = KindParser)]
    kind: IntegrationKind,
    /// Use an existing key instead of generating one
    #[arg(long)]
    key: Option<String>,
    #[command(flatten)]
    fields: Fields,
}

/// Parses an integration kind. Alternative spellings are accepted, but help and shell completions list only the
/// canonical names.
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
        Some(Box::new(
            <IntegrationKind as strum::VariantArray>::VARIANTS.iter().map(|kind| kind.name().into()),
        ))
    }
}

#[derive(Debug, clap::Args)]
struct Named {
    /// Service name or ID
    #[arg(value_name = "SERVICE")]
    service: String,
    /// Integration name or ID
    integration: String,
}

#[derive(Debug, clap::Args)]
struct Fields {
    /// Name shown in timelines
    #[arg(long)]
    name: Option<String>,
    /// Inbound email address
    #[arg(long)]
    address: Option<String>,
    /// TOML file with templates or email rules
    #[arg(long, value_name = "FILE")]
    settings: Option<PathBuf>,
    /// File containing the secret used to sign requests
    #[arg(long, value_name = "FILE")]
    secret_file: Option<PathBuf>,
    /// Remove the secret and accept unsigned requests
    #[arg(long, conflicts_with = "secret_file")]
    no_secret: bool,
    #[command(flatten)]
    dry: DryRun,
}

const COLUMNS: [Column<Integration>; 6] = [
    shrinking("SERVICE", |integration, _| Cell::new(integration.service.name())),
    shrinking("NAME", |integration, _| Cell::new(&integration.name)),
    column("KIND", |integration, _| Cell::new(kind_of(integration).name())),
    shrinking("ADDRESS", |integration, _| Cell::optional(&integration.settings.integration_email)),
    column("ID", |integration, _| Cell::new(&integration.head.id)),
    wide("KEY", |integration, _| Cell::new(&integration.integration_key)),
];

pub async fn run(session: &mut Session, args: Args) -> anyhow::Result<Exit> {
    match args.command {
        Command::Test(args) => preview::run(session, args).await,
        Command::Watch(args) => watch::run(session, args).await,
        Command::Add(Add { service, kind, key, fields }) => {
            let client = session.client().await?;
            let service = lookup::id(&client, Kind::Service, &service).await?;
            let mut new =
                IntegrationUpdate { kind: Some(kind.type_name().to_owned()), key, ..fields.read()? };
            let name = new.name.get_or_insert_with(|| kind.name().to_owned());
            let action = format!("add the integration {}", escape(name));
            save(
                session,
                &client,
                &action,
                |new| endpoints::CREATE_INTEGRATION.send_to(&service, new),
                new,
                fields.dry,
            )
            .await
        }
        Command::Set { named, fields } => {
            let client = session.client().await?;
            let old = find(&client, &named).await?;
            let call = |update| endpoints::UPDATE_INTEGRATION.send_to(ids_of(&old), update);
            let action = format!("change the integration {}", escape(&old.name));
            save(session, &client, &action, call, fields.read()?, fields.dry).await
        }
        Command::List { service, teams } => {
            let client = session.client().await?;
            let found = match service {
                Some(name) => of_service(&client, &name).await?,
                None => of_teams(&client, &teams.resolve(session, &client).await?).await?,
            };
            session.list(
                KIND,
                &found,
                &COLUMNS,
                "no integrations; run `pd integration add` to connect an alert source",
            )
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
        if secret.as_ref().is_some_and(|secret| secret.trim().is_empty()) {
            anyhow::bail!(CliError::usage(
                "the secret file is empty",
                "add the secret to the file, or pass --no-secret"
            ));
        }
        let secret = secret.or_else(|| self.no_secret.then(String::new));
        Ok(IntegrationUpdate { name: self.name.clone(), settings, secret, ..IntegrationUpdate::default() })
    }
}

fn read_settings(path: &Path) -> anyhow::Result<Settings> {
    let invalid = |error| {
        CliError::usage(
            format!("{}: {error}", path.display()),
            "see the settings for this kind of integration in docs/reference/integrations.md",
        )
    };
    Ok(toml::from_str(&file_or_stdin(path)?).map_err(invalid)?)
}

fn kind_of(integration: &Integration) -> IntegrationKind {
    IntegrationKind::from_type_name(&integration.head.kind)
}

fn ids_of(integration: &Integration) -> (&str, &str) {
    (&integration.service.id, &integration.head.id)
}

fn title(integration: &Integration) -> String {
    escape(&format!("{} on {}", integration.name, integration.service.name()))
}

async fn of_service(client: &Client, name: &str) -> anyhow::Result<Vec<Typed<Integration>>> {
    let id = lookup::id(client, Kind::Service, name).await?;
    let call = endpoints::GET_SERVICE.call_at(&id).with(param::INCLUDE, "integrations");
    Ok(client.one(&call).await?.embedded()?)
}

async fn of_teams(client: &Client, scope: &TeamScope) -> anyhow::Result<Vec<Typed<Integration>>> {
    let call = endpoints::LIST_SERVICES.call().with(param::INCLUDE, "integrations");
    let services: Vec<Typed<Service>> = client.all(&scope.add_to(client, call).await?).await?;
    Ok(services.iter().map(Typed::embedded).collect::<Result<Vec<_>, _>>()?.concat())
}

async fn find(client: &Client, named: &Named) -> anyhow::Result<Typed<Integration>> {
    let all = of_service(client, &named.service).await?;
    let name = escape(&named.integration);
    let hint =
        format!("run `pd integration list {}` to see names and IDs", escape(&shell_quote(&named.service)));
    match names::find(&all, &named.integration) {
        NameMatch::Exact(integration) => Ok(integration.clone()),
        NameMatch::Ambiguous(_) => {
            Err(CliError::usage(format!("several integrations match `{name}`"), hint).into())
        }
        NameMatch::Partial(_) | NameMatch::NoMatch => {
            Err(CliError::not_found(format!("integration `{name}` not found on this service"), hint).into())
        }
    }
}

async fn save(
    session: &mut Session,
    client: &Client,
    action: &str,
    call: impl FnOnce(One<IntegrationUpdate>) -> Call<One<Integration>>,
    update: IntegrationUpdate,
    dry: DryRun,
) -> anyhow::Result<Exit> {
    let redacted = json!(IntegrationUpdate { secret: None, ..update.clone() });
    let call = call(One(update));
    if let Some(preview) = dry.check(client, &call).await? {
        return preview.report(session, KIND, &redacted, action);
    }
    let saved = client.submit(call).await?;
    show(session, client, saved).await
}

async fn show(
    session: &mut Session,
    client: &Client,
    integration: Typed<Integration>,
) -> anyhow::Result<Exit> {
    let request = endpoints::GET_INSTRUCTIONS.call_at(ids_of(&integration));
    let instructions = client.one::<Instructions>(&request).await?;
    if let Some(warning) = Translator::warning_for(&integration.settings) {
        session.out.warn(warning);
    }
    let signing = match (kind_of(&integration).can_sign(), integration.signed) {
        (false, _) => String::new(),
        (true, true) => {
            "Only signed requests are accepted. Configure the same secret in the alert source.\n".to_owned()
        }
        (true, false) => {
            let [service, name] =
                [integration.service.name(), &integration.name].map(|name| escape(&shell_quote(name)));
            format!(
                "To accept only signed requests: pd integration set {service} {name} --secret-file FILE\n"
            )
        }
    };
    let now = session.now();
    let times = session.out.time_format(now);
    let overlap = integration
        .former_key_until
        .as_ref()
        .map(|until| format!("The previous key is valid until {}.\n", times.date(until)));
    let overlap = overlap.unwrap_or_default();
    let steps = escape_lines(&instructions.text);
    let text = format!(
        "Integration {}\n\n{steps}\n\n{overlap}{signing}To watch incoming events: pd integration watch",
        title(&integration)
    );
    session.out.object(KIND, &with_field(&integration, "instructions", &instructions.text), |_| text, now)?;
    Ok(Exit::Ok)
}

fn parse_overlap(input: &str) -> Result<Duration, String> {
    match &*input.trim().to_lowercase() {
        "none" | "0" | "0s" => Ok(Duration::ZERO),
        _ => time_args::length(input),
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
    let call = endpoints::REPLACE_ROUTING_KEY
        .send_to(ids_of(&old), One(KeyReplacement { overlap_seconds: overlap.as_secs() }));
    if let Some(preview) = dry.check(&client, &call).await? {
        return preview.report(session, KIND, &old, &format!("rotate the key for {}", title(&old)));
    }
    let new = client.submit(call).await?;
    if new.former_key_until.is_none() {
        session.out.note("the old key is no longer valid");
    }
    show(session, &client, new).await
}

async fn delete(session: &mut Session, named: &Named, yes: bool, dry: DryRun) -> anyhow::Result<Exit> {
    let client = session.client().await?;
    let integration = find(&client, named).await?;
    let description = format!("delete the integration {}", title(&integration));
    let call = endpoints::DELETE_INTEGRATION.call_at(ids_of(&integration));
    if let Some(preview) = dry.check(&client, &call).await? {
        return preview.report(session, KIND, &integration, &description);
    }
    if !(yes || session.out.can_prompt() && session.out.confirm(&format!("{description}?"))?) {
        anyhow::bail!(CliError::usage("nothing was deleted", "confirm with --yes"));
    }
    client.execute(call).await?;
    let now = session.now();
    session.out.object(KIND, &integration, |_| format!("deleted {}", title(&integration)), now)?;
    Ok(Exit::Ok)
}
