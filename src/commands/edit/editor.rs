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

/// `how` checks what was written, and says how it is applied. What cannot be applied stays in its file.
pub(crate) async fn edit_configuration(
    session: &mut Session,
    client: &Client,
    lines: Configuration,
    consent: Consent,
    how: impl Fn(&mut Configuration) -> anyhow::Result<Apply>,
) -> anyhow::Result<Exit> {
    // Only its user may read it: it can have keys and contact data.
    let mut file = tempfile::Builder::new()
        .prefix("pd-")
        .suffix(".toml")
        .tempfile()
        .context("cannot create a file to edit")?;
    write!(file, "# Save and quit to see the plan.\n\n{}", export::toml_of(&lines)?)?;
    loop {
        run_editor(file.path())?;
        let Err(error) = apply_file(session, client, file.path(), consent, &how).await else {
            return Ok(Exit::Ok);
        };
        let exit = session.report_error(&error);
        if !session.out.can_prompt() || !session.out.confirm("Reopen the editor?")? {
            session.out.note(&format!("your edits are saved in {}", file.keep()?.1.display()));
            return Ok(exit);
        }
    }
}

/// By a shell, as git does: the variable may hold options.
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
    Consent { yes, dry }: Consent,
    how: impl Fn(&mut Configuration) -> anyhow::Result<Apply>,
) -> anyhow::Result<Exit> {
    let mut files = Files::read(&[path.to_owned()])?;
    let how = how(&mut files.configuration)?;
    let plan = super::submit(client, &files, Apply { dry_run: true, ..how.clone() }).await?;
    if dry.is_set() || plan.changes.is_empty() {
        return super::show(session, &plan, true);
    }
    let asks = !yes && session.out.can_prompt();
    if asks {
        session.out.text(&apply::describe_plan(&plan))?;
        if !session.out.confirm("Apply these changes?")? {
            return Err(CliError::failed("no changes were made").into());
        }
    }
    let done = super::submit(client, &files, Apply { expect: Some(plan.digest), ..how }).await?;
    if asks { Ok(session.out.text("done").map(|()| Exit::Ok)?) } else { super::show(session, &done, false) }
}
