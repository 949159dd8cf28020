//! Previews how a request changes shifts before submitting it.

use pd_client::Client;
use pd_client::names::shorten;
use pd_wire::configuration::ShiftChange;
use pd_wire::endpoint::Call;
use pd_wire::param;
use pd_wire::rest::envelope::One;
use pd_wire::rest::shifts::Effect;

use crate::configuration::apply::describe_move;
use crate::dry_run::DryRun;
use crate::error::{CliError, Exit};
use crate::output::{Tone, escape};
use crate::session::Session;
use crate::time_args;

/// The options of a command that shows its effect, and on a terminal asks before it acts.
#[derive(Debug, Clone, Copy, clap::Args)]
pub struct Consent {
    /// Skip the confirmation prompt
    #[arg(short, long)]
    pub yes: bool,
    #[command(flatten)]
    pub dry: DryRun,
}

impl Consent {
    /// Submits the request, first previewing its effect and asking for confirmation if the session is interactive.
    /// `heading` is printed above the effect, such as `time off for Ann from … to …`.
    pub(crate) async fn submit(
        self,
        session: &mut Session,
        client: &Client,
        request: Call<One<Effect>>,
        heading: &str,
    ) -> anyhow::Result<Exit> {
        let now = session.now();
        let should_confirm = !self.yes && session.out.can_prompt() && session.out.is_text();
        let mut previewed = None;
        if self.dry.is_set() || should_confirm {
            let effect = client.submit(request.clone().with(param::DRY_RUN, true)).await?;
            session.out.object("effect", &effect, |_| format!("{heading}\n{}", describe(&effect)), now)?;
            if self.dry.is_set() {
                session.out.note("no changes were made");
                return Ok(Exit::Ok);
            }
            if !effect.unchanged && !session.out.confirm("Continue?")? {
                return Err(CliError::failed("no changes were made").into());
            }
            previewed = Some(describe(&effect));
        }
        let effect = client.submit(request).await?;
        let result = describe(&effect);
        // Shifts may have changed while the prompt was open.
        let text = match previewed.filter(|preview| *preview == result) {
            Some(_) if effect.unchanged => "nothing changed".to_owned(),
            Some(_) => "applied the changes above".to_owned(),
            None if effect.unchanged => format!("{heading}\n{result}"),
            None => format!("{heading}\n{result}\napplied the changes above"),
        };
        session.out.object("effect", &effect, |_| text, now)?;
        Ok(Exit::Ok)
    }
}

pub fn describe(effect: &Effect) -> String {
    let local = time_args::local_zone();
    let mut lines = Vec::new();
    for change in &effect.moves {
        let time_zone = local.iana_name().unwrap_or(&change.time_zone).to_owned();
        lines.extend(describe_move(&ShiftChange { time_zone, ..change.clone() }));
    }
    if lines.is_empty() {
        lines.push(
            if effect.unchanged {
                "  already up to date; nothing changed"
            } else {
                "  no shifts are reassigned"
            }
            .to_owned(),
        );
    }
    for warning in summarize_warnings(&effect.warnings) {
        lines.push(format!("{}: {}", Tone::Warning.paint("warning"), escape(&warning)));
    }
    lines.join("\n")
}

/// Shortens the warnings about long shifts, which repeat for every cycle of a rotation. Other warnings are all kept.
fn summarize_warnings(warnings: &[String]) -> Vec<String> {
    const LONG_SHIFTS_SHOWN: usize = 3;
    let (long_shifts, mut shown): (Vec<_>, Vec<_>) =
        warnings.iter().cloned().partition(|warning| warning.contains(" days in a row"));
    shown.extend(shorten(long_shifts, LONG_SHIFTS_SHOWN, "more like this; use `-o json` to see them all"));
    shown
}
