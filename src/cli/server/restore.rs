//! `pd restore`: restores a backup.

use std::fs::File;
use std::path::PathBuf;
use std::sync::Arc;

use anyhow::Context as _;
use pd_client::names::shorten;
use pd_server::offline::{self, Token, TokenChanges};

use super::serve::InstallationArgs;
use crate::error::Exit;
use crate::output::escape;
use crate::session::Session;

const EXAMPLES: &str = "\
Examples:
  $ pd restore /var/backups/pd-2026-01-05
  $ pd restore --replace --data /var/lib/pd /mnt/pd
  $ pd restore pd.tar";

/// Restore a backup
///
/// Notifications that were being sent when the backup was made are not sent again: their outcome counts as unknown.
///
/// A backup does not know which API tokens were revoked since. They are listed, and on a terminal pd asks whether to
/// revoke them again. Without a terminal they are valid again, unless --revoke-tokens is given. If the existing data
/// cannot be read, this applies to all tokens of the backup.
#[derive(Debug, clap::Args)]
#[command(after_long_help = EXAMPLES)]
pub(crate) struct Args {
    /// Directory that `pd backup` created, or its stream: a file, or `-`
    #[arg(value_name = "DIR")]
    from: PathBuf,
    /// Replace existing data
    #[arg(long)]
    replace: bool,
    /// Revoke tokens that were, or may have been, revoked since the backup
    #[arg(long, conflicts_with = "keep_tokens")]
    revoke_tokens: bool,
    /// Let those tokens become valid again
    #[arg(long)]
    keep_tokens: bool,
    #[command(flatten)]
    place: InstallationArgs,
}

const LISTED_MAX: usize = 20;

pub(crate) fn run(session: &mut Session, args: Args) -> anyhow::Result<Exit> {
    let installation = args.place.installation(session)?;
    let staged = if args.from.as_os_str() == "-" {
        Some(offline::read_stream(&installation, &mut std::io::stdin().lock())?)
    } else if args.from.is_file() {
        let mut file =
            File::open(&args.from).with_context(|| format!("cannot read {}", args.from.display()))?;
        Some(offline::read_stream(&installation, &mut file)?)
    } else {
        None
    };
    let from = staged.as_ref().map_or(&*args.from, offline::Staged::path);
    let tokens = offline::compare_tokens(&installation, from)?;
    let ended = confirm_revocation(session, &tokens, &args)?;
    offline::revoke_tokens(&installation, if ended { &tokens.restored } else { &[] })?;
    let look = || offline::restore_progress(&installation, from);
    let bar = session.out.progress();
    let summary = bar.poll("restoring", look, || offline::restore(&installation, from, args.replace))?;
    drop(bar);
    let now = session.now();
    session.out.object(
        "restore",
        &summary,
        |_| crate::incidents::view::backup_summary("restored", &summary),
        now,
    )?;
    Ok(Exit::Ok)
}

/// Reports what happens to tokens. Returns whether to revoke those that the backup brings back.
fn confirm_revocation(session: &mut Session, tokens: &TokenChanges, args: &Args) -> anyhow::Result<bool> {
    let out = &mut session.out;
    if !tokens.removed.is_empty() {
        out.note(&format!("tokens created since the backup are revoked: {}", token_names(&tokens.removed)));
    }
    if tokens.restored.is_empty() {
        return Ok(false);
    }
    let which = if tokens.compared {
        "tokens that were revoked since the backup"
    } else {
        "tokens of the backup, of which some may have been revoked since,"
    };
    let named = token_names(&tokens.restored);
    if args.revoke_tokens {
        out.note(&format!("{which} are revoked when the server starts: {named}"));
        return Ok(true);
    }
    out.warn(&format!("{which} are valid again: {named}"));
    if args.keep_tokens {
        return Ok(false);
    }
    if out.can_prompt() {
        return out.confirm("Revoke them?");
    }
    out.note("--revoke-tokens revokes them, --keep-tokens accepts them; `pd key delete` revokes one later");
    Ok(false)
}

fn token_names(tokens: &[Arc<Token>]) -> String {
    let names = tokens.iter().map(|token| format!("{} ({})", escape(&token.label), token.id));
    shorten(names, LISTED_MAX, "more").join(", ")
}
