//! Lets the user change configuration in their editor, shows the plan, and applies it.

use std::io::Write as _;
use std::path::Path;
use std::process::Command;

use anyhow::Context as _;
use pd_client::Client;
use pd_wire::configuration::{Apply, Configuration};

use crate::configuration::apply::{self, Files};
use crate::configuration::export;
use crate::error::{CliError, Exit};
use crate::on_call::effect::Consent;
use crate::session::{Session, env};

/// Opens the configuration in the user's editor and applies the result. `build_request` validates the edited
/// configuration and returns the apply options. If the edits cannot be applied, the temporary file is kept so that
/// they are not lost.
pub(crate) async fn edit_configuration(
    session: &mut Session,
    client: &Client,
    configuration: Configuration,
    consent: Consent,
    build_request: impl Fn(&mut Configuration) -> anyhow::Result<Apply>,
) -> anyhow::Result<Exit> {
    // The configuration may contain keys and contact details, so it goes into a temporary file that only the
    // current user can read.
    let mut file = tempfile::Builder::new()
        .prefix("pd-")
        .suffix(".toml")
        .tempfile()
        .context("cannot create a file to edit")?;
    write!(file, "# Save and quit to see the plan.\n\n{}", export::toml_of(&configuration)?)?;
    loop {
        run_editor(file.path())?;
        let Err(error) = apply_file(session, client, file.path(), consent, &build_request).await else {
            return Ok(Exit::Ok);
        };
        let exit = session.report_error(&error);
        if !session.out.can_prompt() || !session.out.confirm("Reopen the editor?")? {
            session.out.note(&format!("your edits are saved in {}", file.keep()?.1.display()));
            return Ok(exit);
        }
    }
}

/// Opens `path` in the user's editor. Like Git, this goes through a shell, because `VISUAL` or `EDITOR` may include
/// arguments.
fn run_editor(path: &Path) -> anyhow::Result<()> {
    let editor = env("VISUAL").or_else(|| env("EDITOR")).unwrap_or_else(|| "vi".to_owned());
    let status = Command::new("sh").args(["-c", &format!("{editor} \"$1\""), "sh"]).arg(path).status();
    if status.is_ok_and(|status| status.success()) {
        return Ok(());
    }
    Err(CliError::usage(
        format!("editor `{editor}` failed; no changes were made"),
        "set VISUAL or EDITOR to a working editor",
    )
    .into())
}

async fn apply_file(
    session: &mut Session,
    client: &Client,
    path: &Path,
    consent: Consent,
    build_request: impl Fn(&mut Configuration) -> anyhow::Result<Apply>,
) -> anyhow::Result<Exit> {
    let mut files = Files::read(&[path.to_owned()])?;
    let options = build_request(&mut files.configuration)?;
    review_and_apply(session, client, &files, options, consent).await
}

/// Shows the plan, asks for confirmation if possible, and applies exactly that plan.
pub(super) async fn review_and_apply(
    session: &mut Session,
    client: &Client,
    files: &Files,
    options: Apply,
    Consent { yes, dry }: Consent,
) -> anyhow::Result<Exit> {
    let plan = super::submit(client, files, Apply { dry_run: true, ..options.clone() }).await?;
    if dry.is_set() || plan.changes.is_empty() {
        return super::show(session, &plan, true);
    }
    let should_confirm = !yes && session.out.can_prompt();
    if should_confirm {
        session.out.text(&apply::describe_plan(&plan))?;
        if !session.out.confirm("Apply these changes?")? {
            return Err(CliError::failed("no changes were made").into());
        }
    }
    let applied = super::submit(client, files, Apply { expect: Some(plan.digest), ..options }).await?;
    if should_confirm {
        Ok(session.out.text("done").map(|()| Exit::Ok)?)
    } else {
        super::show(session, &applied, false)
    }
}
