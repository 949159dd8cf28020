//! `pd restore`: restores a backup.

use std::fs::File;
use std::path::{Path, PathBuf};
use std::sync::Arc;

use anyhow::Context as _;
use pd_client::names::shorten;
use pd_commands::error::Exit;
use pd_commands::output::escape;
use pd_commands::session::Session;
use pd_server::offline::{self, Token, TokenChanges};

use super::serve::InstallationArgs;

const EXAMPLES: &str = "\
Examples:
  $ pd restore /var/backups/pd-before-upgrade
  $ pd restore --replace --data /var/lib/pd /mnt/pd
  $ pd restore pd.tar";

/// Restore a backup
///
/// Notifications that were in flight when the backup was taken are not resent, and their outcome is recorded as
/// unknown.
///
/// Restoring can bring back API tokens that were revoked after the backup was taken. pd lists these tokens and, on a
/// terminal, asks whether to revoke them again. Without a terminal, they become valid again unless you pass
/// --revoke-tokens. If the existing data cannot be read, this applies to every token in the backup.
#[derive(Debug, clap::Args)]
#[command(after_long_help = EXAMPLES)]
pub(crate) struct Args {
    /// Directory or tar file created by `pd backup`, or `-` for standard input
    #[arg(value_name = "DIR")]
    from: PathBuf,
    /// Replace existing data
    #[arg(long)]
    replace: bool,
    /// Revoke tokens that were, or may have been, revoked since the backup
    #[arg(long, conflicts_with = "keep_tokens")]
    revoke_tokens: bool,
    /// Allow tokens that were revoked since the backup to become valid again
    #[arg(long)]
    keep_tokens: bool,
    #[command(flatten)]
    place: InstallationArgs,
}

const LISTED_MAX: usize = 20;

pub(crate) fn run(session: &mut Session, args: Args) -> anyhow::Result<Exit> {
    let installation = args.place.checked_installation(session)?;
    let staged = if args.from.as_os_str() == "-" {
        Some(offline::read_stream(&installation, &mut std::io::stdin().lock(), Path::new("standard input"))?)
    } else if args.from.is_file() {
        let mut file =
            File::open(&args.from).with_context(|| format!("cannot read {}", args.from.display()))?;
        Some(offline::read_stream(&installation, &mut file, &args.from)?)
    } else {
        None
    };
    let from = staged.as_ref().map_or(&*args.from, offline::Staged::path);
    let tokens = offline::compare_tokens(&installation, from)?;
    if !args.replace {
        offline::check_no_files(&installation)?;
    }
    let should_revoke = confirm_revocation(session, &tokens, &args)?;
    offline::revoke_tokens(&installation, if should_revoke { &tokens.restored } else { &[] })?;
    let read_progress = || offline::restore_progress(&installation, from);
    let bar = session.out.progress();
    let summary =
        bar.poll("restoring", read_progress, || offline::restore(&installation, from, args.replace))?;
    drop(bar);
    let now = session.now();
    session.out.object(
        "restore",
        &summary,
        |_| crate::admin::backup::backup_summary("restored", &summary),
        now,
    )?;
    if let Some(replaced) = &summary.replaced {
        session.out.note(&format!("the replaced data is in {}", replaced.display()));
        let previous_key = replaced.join("key");
        if tokens.has_wrong_key && previous_key.exists() {
            session
                .out
                .note(&format!("the previous key file may be the right one: {}", previous_key.display()));
        }
    } else if args.replace {
        session.out.warn("there was no data to replace: if you expected some, check --data and --config");
    }
    if let Some(key) = &summary.new_key {
        session.out.warn(&format!(
            "installed the backup's key as {}: other servers cannot page without it; copy it to each one, and run \
             `pd store init --key-file FILE` there",
            key.display()
        ));
    }
    if let Ok(events @ 1..) = offline::buffered_events(&installation.data) {
        let events = pd_base::text::count_of(usize::try_from(events).unwrap_or(usize::MAX), "event");
        session
            .out
            .note(&format!("the outage buffer was kept: the server will replay its {events} when it starts"));
    } else if installation.config.buffer.is_enabled {
        session.out.note(
            "keep the other servers' data directories: they will replay their outage buffers when they start",
        );
    }
    Ok(Exit::Ok)
}

/// Reports how the restore affects tokens. Returns whether to revoke the tokens that the restore would make valid
/// again.
fn confirm_revocation(session: &mut Session, tokens: &TokenChanges, args: &Args) -> anyhow::Result<bool> {
    let out = &mut session.out;
    if tokens.has_wrong_key {
        out.warn("the backup's key file cannot decrypt its contact methods: pages will fail until you install the right `key`");
    }
    if !tokens.removed.is_empty() {
        out.note(&format!(
            "tokens created since the backup will be revoked: {}",
            token_names(&tokens.removed)
        ));
    }
    if !tokens.returning_users.is_empty() {
        let names = escape(&tokens.returning_users.join(", "));
        out.warn(&format!(
            "users deleted since the backup will be able to sign in again: {names}; run `pd user offboard` \
             again"
        ));
    }
    if !tokens.returning_feeds.is_empty() {
        let ids: Vec<_> = tokens.returning_feeds.iter().map(ToString::to_string).collect();
        out.warn(&format!(
            "feeds deleted since the backup will work again: {}; remove them with `pd feed delete`",
            ids.join(", ")
        ));
    }
    if !tokens.changed_integrations.is_empty() {
        let names = shorten(tokens.changed_integrations.iter().map(|name| escape(name)), LISTED_MAX, "more");
        out.warn(&format!(
            "integrations rotated or deleted since the backup will accept their old routing keys again, and not their \
             new ones: {}; run `pd integration rotate-key` and update the alert sources",
            names.join(", ")
        ));
    }
    if !tokens.removed_integrations.is_empty() {
        let names = shorten(tokens.removed_integrations.iter().map(|name| escape(name)), LISTED_MAX, "more");
        out.warn(&format!(
            "integrations created since the backup will be lost, and their events rejected: {}",
            names.join(", ")
        ));
    }
    if tokens.restored.is_empty() {
        if args.revoke_tokens {
            out.warn(
                "no tokens to revoke, because every token in the backup is also in the current data; use \
                 `pd key delete` instead",
            );
        }
        return Ok(false);
    }
    let subject = if tokens.compared {
        "tokens that were revoked since the backup"
    } else {
        "tokens in the backup, some of which may have been revoked since,"
    };
    let names = token_names(&tokens.restored);
    if args.revoke_tokens {
        out.note(&format!("{subject} will be revoked: {names}"));
        return Ok(true);
    }
    out.warn(&format!("{subject} will be valid again: {names}"));
    if args.keep_tokens {
        return Ok(false);
    }
    if out.can_prompt() {
        return out.confirm("Revoke them?");
    }
    out.note(
        "revoke them with `pd key delete` or `pd session end`; --revoke-tokens cannot detect them after \
         this restore",
    );
    Ok(false)
}

fn token_names(tokens: &[Arc<Token>]) -> String {
    let names = tokens.iter().map(|token| format!("{} ({})", escape(&token.label), token.id));
    shorten(names, LISTED_MAX, "more").join(", ")
}
