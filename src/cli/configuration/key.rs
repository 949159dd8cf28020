//! `pd key`: API tokens.

use http::Method;
use pd_base::kind::Kind;
use pd_client::Request;
use pd_wire::rest::envelope::One;
use pd_wire::rest::reference::ReferenceInput;
use pd_wire::rest::token::{Scope, Token, TokenCreate};
use serde_json::json;

use crate::dry_run::DryRun;
use crate::error::Exit;
use crate::incidents::view::{names, time_cell};
use crate::lookup;
use crate::object::{Deletion, NamePart, Object, takes};
use crate::output::{Cell, Column, column, escape, shrinking, wide};
use crate::session::Session;
use crate::time_args::ZoneArgs;

/// Manage API tokens
#[derive(Debug, clap::Args)]
pub(crate) struct Args {
    #[command(subcommand)]
    command: Command,
}

const LIST_EXAMPLES: &str = "\
Examples:
  $ pd key list
  $ pd key list --sort expires -o wide";

const CREATE_EXAMPLES: &str = "\
Examples:
  A token of the account:
  $ pd key create dashboard --read

  One that acts as ann, for a year:
  $ pd key create 'ann, laptop' --user ann --expires 365d

  Into a file; run `umask 077` first to keep it private:
  $ pd key create ci --role observer -q > token";

/// Create an API token and print it once
#[derive(Debug, clap::Args)]
#[command(after_long_help = CREATE_EXAMPLES)]
struct Create {
    /// Label
    #[arg(value_name = "LABEL")]
    label: String,
    /// User it acts as: name, e-mail address, id or `me` [default: the account, or you if you may create no others]
    #[arg(long, value_name = "USER")]
    user: Option<String>,
    /// Allow reading only
    #[arg(long)]
    read: bool,
    /// For an AI agent: it reads only, and texts of senders are marked as foreign
    #[arg(long, conflicts_with_all = ["read", "role"])]
    agent: bool,
    /// Maximum role
    #[arg(long, value_name = "ROLE")]
    #[arg(value_parser = ["owner", "admin", "user", "limited_user", "observer", "read_only_user", "restricted_access"])]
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

/// Revoke all links to incident pages, which open without a token
///
/// Notifications contain such links. They expire after four weeks, or when the incident is archived. Later
/// notifications contain new ones.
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
    Create(Create),
    /// Revoke an API token
    #[command(after_long_help = DELETE_EXAMPLES)]
    #[command(mut_arg("name", |label| takes(Kind::Token)(label).help("Label or id")))]
    Delete(Deletion),
    RevokeLinks(RevokeLinks),
}

const COLUMNS: [Column<Token>; 8] = [
    shrinking("LABEL", |it, _| Cell::new(&it.label)),
    column("USER", |it, _| Cell::new(names(&it.user))),
    column("SCOPE", |it, _| Cell::new(it.scope.as_str())),
    column("EXPIRES", |it, at| time_cell(&it.expires_at, at)),
    column("ID", |it, _| Cell::new(&it.head.id)),
    column("LAST USED", |it, at| time_cell(&it.last_used_at, at)),
    wide("ROLE", |it, _| it.role.as_ref().map(|role| Cell::new(role.as_str())).unwrap_or_default()),
    wide("CREATED", |it, at| Cell::new(at.show(&it.created_at))),
];

const TOKENS: Object<Token> = Object::new(Kind::Token, &COLUMNS);

pub(crate) async fn run(session: &mut Session, args: Args) -> anyhow::Result<Exit> {
    match args.command {
        Command::List => TOKENS.list(session, NamePart::default()).await,
        Command::Create(args) => create(session, args).await,
        Command::Delete(args) => TOKENS.delete(session, &args).await,
        Command::RevokeLinks(args) => revoke_links(session, args.dry).await,
    }
}

async fn revoke_links(session: &mut Session, dry: DryRun) -> anyhow::Result<Exit> {
    let client = session.client().await?;
    let what = "revoke all links to incident pages";
    if let Some(exit) = dry.report(session, "page_links", &json!({"revoked": false}), what)? {
        return Ok(exit);
    }
    let request = Request::command(Method::DELETE, "/page_links", json!({})).with_key(session.fresh_key());
    client.send(&request).await?;
    let now = session.now();
    let said = |_: &_| "revoked all links to incident pages".to_owned();
    session.out.object("page_links", &json!({"revoked": true}), said, now)?;
    Ok(Exit::Ok)
}

async fn create(session: &mut Session, args: Create) -> anyhow::Result<Exit> {
    let client = session.client().await?;
    let now = session.now();
    let what = format!("create the token {}", escape(&args.label));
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
    if let Some(exit) = args.dry.report(session, "token", &token, &what)? {
        return Ok(exit);
    }
    let made = client.submit::<Token>(Method::POST, "/tokens", json!(One(token))).await?;
    let secret = escape(made.token.as_deref().unwrap_or_default());
    if session.out.is_quiet() {
        // Scripts need the token here, not its id.
        session.out.text(&secret)?;
        return Ok(Exit::Ok);
    }
    TOKENS.print(session, &made, |_| secret)?;
    if session.out.is_text() {
        session.out.note("this is the token; it is never shown again");
    }
    Ok(Exit::Ok)
}
