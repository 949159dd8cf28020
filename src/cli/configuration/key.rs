//! `pd key`: API tokens.

use http::Method;
use pd_base::kind::Kind;
use pd_client::{Request, incidents};
use serde_json::{Value, json};

use crate::dry_run::DryRun;
use crate::error::Exit;
use crate::lookup;
use crate::loose::{field, names, text, time_cell};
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

const COLUMNS: [Column; 7] = [
    shrinking("LABEL", |it, _| field(it, "label")),
    column("USER", |it, _| Cell::new(names(&it["user"]))),
    column("SCOPE", |it, _| field(it, "scope")),
    column("EXPIRES", |it, at| time_cell(&it["expires_at"], at)),
    column("ID", |it, _| field(it, "id")),
    wide("ROLE", |it, _| field(it, "role")),
    wide("CREATED", |it, at| time_cell(&it["created_at"], at)),
];

const TOKENS: Object = Object::new(Kind::Token, &COLUMNS);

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
    let mut token = json!({"label": args.label});
    if let Some(user) = &args.user {
        token["user"] = crate::loose::reference(Kind::User, lookup::id(&client, Kind::User, user).await?);
    }
    if args.agent {
        token["scope"] = "agent".into();
    } else if args.read {
        token["scope"] = "read".into();
    }
    if let Some(role) = args.role {
        token["role"] = role.into();
    }
    if let Some(expires) = &args.expires {
        token["expires_at"] = args.clock.clock(now)?.parse_start(expires)?.to_iso().into();
    }
    let what = format!("create the token {}", escape(text(&token["label"])));
    if let Some(exit) = args.dry.report(session, "token", &token, &what)? {
        return Ok(exit);
    }
    let made: Value =
        incidents::submit(&client, Method::POST, "/tokens", json!({ "token": token }), "token").await?;
    let secret = escape(text(&made["token"]));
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
