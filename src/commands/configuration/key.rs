//! `pd key`: manages API tokens.

use pd_base::kind::Kind;
use pd_client::{Client, Typed};
use pd_wire::endpoints;
use pd_wire::rest::envelope::One;
use pd_wire::rest::reference::ReferenceInput;
use pd_wire::rest::token::{Scope, Token, TokenCreate};
use pd_wire::rest::user::{Role, User, role_label};
use serde_json::json;

use crate::dry_run::DryRun;
use crate::error::Exit;
use crate::incidents::view::{names, time_cell};
use crate::object::{Deletion, Name, NamePart, Object, takes};
use crate::output::{Cell, Column, column, escape, shrinking, wide};
use crate::session::Session;
use crate::time_args::ZoneArgs;
use crate::{arguments, lookup};

/// Manage API tokens
#[derive(Debug, clap::Args)]
pub struct Args {
    #[command(subcommand)]
    command: Command,
}

const LIST_EXAMPLES: &str = "\
Examples:
  $ pd key list
  $ pd key list --sort expires -o wide";

const CREATE_EXAMPLES: &str = "\
Examples:
  Create a read-only account token:
  $ pd key create dashboard --read

  Create a token that acts as ann and expires in a year:
  $ pd key create 'ann, laptop' --user ann --expires 365d

  Save the token to a file (run `umask 077` first to keep it private):
  $ pd key create ci --role observer -q > token";

/// Create an API token and print it once
#[derive(Debug, clap::Args)]
#[command(after_long_help = CREATE_EXAMPLES)]
struct Create {
    /// Label for the token
    #[arg(value_name = "LABEL")]
    label: String,
    /// User that the token acts as: name, email, ID or `me`
    ///
    /// Defaults to an account token, or to you if you can only create your own tokens.
    #[arg(long, value_name = "USER")]
    user: Option<String>,
    /// Create a read-only token
    #[arg(long)]
    read: bool,
    /// Create a read-only token for an AI agent; text from alert sources is marked as untrusted
    #[arg(long, conflicts_with_all = ["read", "role"])]
    agent: bool,
    /// Limit the token to this role
    #[arg(long, value_name = "ROLE")]
    #[arg(value_parser = arguments::role(&["owner", "admin", "user", "limited_user", "observer", "read_only_user", "restricted_access"]))]
    role: Option<String>,
    /// Expire after this duration, or at this time [default: never]
    #[arg(long, value_name = "DURATION")]
    expires: Option<String>,
    #[command(flatten)]
    clock: ZoneArgs,
    #[command(flatten)]
    dry: DryRun,
}

const DELETE_EXAMPLES: &str = "\
Examples:
  On a terminal, pd prompts for the label:
  $ pd key delete dashboard

  $ pd key delete dashboard --confirm dashboard";

const REVOKE_LINKS_EXAMPLES: &str = "\
Examples:
  $ pd key revoke-links";

/// Revoke all incident links that work without a token
///
/// Notifications include these links. They expire after four weeks, or when the incident is archived. Future
/// notifications will include new links.
#[derive(Debug, clap::Args)]
#[command(after_long_help = REVOKE_LINKS_EXAMPLES)]
struct RevokeLinks {
    #[command(flatten)]
    dry: DryRun,
}

#[derive(Debug, clap::Subcommand)]
enum Command {
    /// List API tokens, without their secrets
    #[command(after_long_help = LIST_EXAMPLES)]
    List,
    /// Show an API token, without its secret
    #[command(after_long_help = "Examples:\n  $ pd key show dashboard")]
    #[command(mut_arg("name", |label| takes(Kind::Token)(label).help("Token label or ID")))]
    Show(Name),
    Create(Create),
    /// Revoke an API token
    #[command(after_long_help = DELETE_EXAMPLES)]
    #[command(mut_arg("name", |label| takes(Kind::Token)(label).help("Token label or ID")))]
    Delete(Deletion),
    RevokeLinks(RevokeLinks),
}

const COLUMNS: [Column<Token>; 8] = [
    shrinking("LABEL", |token, _| Cell::new(&token.label)),
    column("USER", |token, _| Cell::new(names(&token.user))),
    column("SCOPE", |token, _| Cell::new(token.scope.as_str())),
    column("EXPIRES", |token, at| time_cell(&token.expires_at, at)),
    column("ID", |token, _| Cell::new(&token.head.id)),
    column("LAST USED", |token, at| time_cell(&token.last_used_at, at)),
    column("ROLE", |token, format| {
        arguments::role_cell(token.role.as_ref().map_or("", |role| role.as_str()), format)
    }),
    wide("CREATED", |token, at| Cell::new(at.show(&token.created_at))),
];

const TOKENS: Object<Token> = Object::new(Kind::Token, &COLUMNS);

pub async fn run(session: &mut Session, args: Args) -> anyhow::Result<Exit> {
    match args.command {
        Command::List if session.out.is_table() => list_with_effective_roles(session).await,
        Command::List => TOKENS.list(session, NamePart::default()).await,
        Command::Show(args) => TOKENS.show_columns(session, &args).await,
        Command::Create(args) => create(session, args).await,
        Command::Delete(args) => TOKENS.delete(session, &args).await,
        Command::RevokeLinks(args) => revoke_links(session, args.dry).await,
    }
}

/// Lists tokens with their effective roles. A token's role is only an upper limit, so the table shows the lower of
/// the token's role and its user's account role.
async fn list_with_effective_roles(session: &mut Session) -> anyhow::Result<Exit> {
    let client = session.client().await?;
    session.out.check_columns(&COLUMNS)?;
    let mut tokens = client.all(&endpoints::LIST_TOKENS.call()).await?;
    let users = client.all::<User>(&endpoints::LIST_USERS.call()).await?;
    for token in &mut tokens {
        let user = token.user.as_ref().and_then(|owner| users.iter().find(|user| user.head.id == owner.id));
        let Some(role) = user.and_then(|user| user.role.known()) else { continue };
        let is_lower = |own: Role| rank(role) < rank(own);
        if token.role.as_ref().is_none_or(|own| own.known().is_some_and(is_lower)) {
            let mut shown = token.json().clone();
            shown["role"] = json!(role);
            *token = Typed::read(shown)?;
        }
    }
    session.out.allow_pager();
    session.list("token", &tokens, &COLUMNS, "no tokens")
}

fn rank(role: Role) -> u8 {
    match role {
        Role::Owner => 4,
        Role::Admin => 3,
        Role::User => 2,
        Role::LimitedUser => 1,
        Role::Observer | Role::ReadOnlyUser | Role::ReadOnlyLimitedUser | Role::RestrictedAccess => 0,
    }
}

async fn revoke_links(session: &mut Session, dry: DryRun) -> anyhow::Result<Exit> {
    let client = session.client().await?;
    let action = "revoke all links to incident pages";
    let call = endpoints::REVOKE_PAGE_LINKS.call();
    if let Some(preview) = dry.check(&client, &call).await? {
        return preview.report(session, "page_links", &json!({"revoked": false}), action);
    }
    client.execute(call).await?;
    let now = session.now();
    let describe = |_: &_| "revoked all links to incident pages".to_owned();
    session.out.object("page_links", &json!({"revoked": true}), describe, now)?;
    Ok(Exit::Ok)
}

async fn create(session: &mut Session, args: Create) -> anyhow::Result<Exit> {
    let client = session.client().await?;
    let now = session.now();
    let action = format!("create the token {}", escape(&args.label));
    let mut token = TokenCreate {
        label: Some(args.label),
        scope: if args.agent { Some(Scope::Agent) } else { args.read.then_some(Scope::Read) },
        role: serde_json::from_value(args.role.into())?,
        ..TokenCreate::default()
    };
    if let Some(user) = &args.user {
        token.user = Some(ReferenceInput::new(Kind::User, lookup::id(&client, Kind::User, user).await?));
    }
    if let Some(expires) = &args.expires {
        token.expires_at = Some(args.clock.clock(now)?.parse_start(expires)?.to_iso());
    }
    let call = endpoints::CREATE_TOKEN.send(One(token.clone()));
    if let Some(preview) = args.dry.check(&client, &call).await? {
        return preview.report(session, "token", &token, &action);
    }
    let created = client.submit(call).await?;
    if let Some(requested) = token.role {
        warn_if_limited_by_user(session, &client, &created, requested).await;
    }
    let secret = escape(created.token.as_deref().unwrap_or_default());
    if session.out.is_quiet() {
        // `--quiet` normally prints the ID, but scripts need the token itself.
        session.out.text(&secret)?;
        return Ok(Exit::Ok);
    }
    TOKENS.print(session, &created, |_| secret)?;
    if session.out.is_text() {
        session.out.note("copy this token now; it will not be shown again");
    }
    Ok(Exit::Ok)
}

/// Warns if the token's user has a lower role than the one requested, because the lower role applies.
async fn warn_if_limited_by_user(session: &mut Session, client: &Client, token: &Token, requested: Role) {
    let Some(owner) = &token.user else { return };
    // The secret is shown only once, so a failed lookup must not keep it from being printed.
    let Ok(user) = client.one::<User>(&endpoints::GET_USER.call_at(&owner.id)).await else { return };
    if user.role.known().is_some_and(|role| rank(role) < rank(requested)) {
        let exception =
            if user.teams.is_empty() { "" } else { "; in protected teams, their team role also counts" };
        session.out.warn(&format!(
            "this token is limited to the {} role, because it cannot have more permissions than {}{exception}",
            role_label(user.role.as_str()),
            escape(&user.name)
        ));
    }
}
