//! `pd session`: where users are signed in.

use http::Method;
use pd_base::kind::Kind;
use pd_client::{Client, Request, Typed};
use pd_wire::rest::sign_in as wire;
use serde_json::json;

use crate::dry_run::DryRun;
use crate::error::{CliError, Exit};
use crate::lookup;
use crate::output::{Cell, Column, column, escape, shrinking, wide};
use crate::session::Session;

/// List and end sessions of browsers and terminals
#[derive(Debug, clap::Args)]
pub(crate) struct Args {
    #[command(subcommand)]
    command: Command,
}

#[derive(Debug, clap::Subcommand)]
enum Command {
    /// List your sessions; for administrators, everybody's
    #[command(after_long_help = "Examples:\n  $ pd session list\n  $ pd session list --user bob")]
    List {
        /// Only this user's
        #[arg(long, value_name = "USER")]
        user: Option<String>,
    },
    /// End sessions
    #[command(
        after_long_help = "Examples:\n  $ pd session end P1A2B3C\n\n  A telephone is lost:\n  $ pd session end --user bob"
    )]
    End {
        /// Their ids
        #[arg(value_name = "ID", required_unless_present = "user", conflicts_with = "user")]
        ids: Vec<String>,
        /// All of this user, except the one of this terminal
        #[arg(long, value_name = "USER")]
        user: Option<String>,
        #[command(flatten)]
        dry: DryRun,
    },
}

const COLUMNS: [Column<wire::Session>; 6] = [
    column("ID", |it, _| Cell::new(&it.id)),
    shrinking("USER", |it, _| Cell::new(it.user.name())),
    shrinking("WHERE", |it, _| {
        Cell::new(if it.current { format!("{} (this one)", it.label) } else { it.label.clone() })
    }),
    column("LAST USED", |it, at| Cell::new(at.show(&it.last_used_at))),
    wide("CREATED", |it, at| Cell::new(at.show(&it.created_at))),
    wide("KIND", |it, _| Cell::new(&it.kind)),
];

pub(crate) async fn run(session: &mut Session, args: Args) -> anyhow::Result<Exit> {
    session.out.check_columns(&COLUMNS)?;
    let client = session.client().await?;
    let (ids, user, dry) = match args.command {
        Command::List { user } => {
            return session.list("session", &all(&client, user).await?, &COLUMNS, "no sessions");
        }
        Command::End { ids, user, dry } => (ids, user, dry),
    };
    let ids: Vec<_> = ids.iter().map(|id| id.trim_start_matches("session/").to_uppercase()).collect();
    let mut found = all(&client, user).await?;
    if let Some(id) = ids.iter().find(|id| found.iter().all(|it| it.id != **id)) {
        return Err(CliError::not_found(
            format!("no session has the id {}", escape(id)),
            "`pd session list` shows them all",
        )
        .into());
    }
    found.retain(|it| if ids.is_empty() { !it.current } else { ids.contains(&it.id) });
    // This terminal's last, since the others are ended with it.
    found.sort_by_key(|it| it.current);
    for ended in found.iter().filter(|_| !dry.is_set()) {
        client
            .send(
                &Request::command(Method::DELETE, format!("/sessions/{}", ended.id), json!({}))
                    .with_key(client.fresh_key()),
            )
            .await?;
    }
    if session.out.is_text() && !found.is_empty() {
        session.out.note(if dry.is_set() { "would end:" } else { "ended:" });
    }
    session.list("session", &found, &COLUMNS, "no sessions")
}

async fn all(client: &Client, user: Option<String>) -> anyhow::Result<Vec<Typed<wire::Session>>> {
    let mut all = client.all::<wire::Session>(&Request::get("/sessions")).await?;
    if let Some(user) = user {
        let id = lookup::id(client, Kind::User, &user).await?;
        all.retain(|it| it.user.id == id);
    }
    Ok(all)
}
