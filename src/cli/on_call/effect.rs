//! Shows what a request does to shifts before it is made.

use pd_client::{Client, Request};
use pd_wire::rest::shifts::Effect;

use crate::configuration::apply::describe_move;
use crate::dry_run::DryRun;
use crate::error::{CliError, Exit};
use crate::output::{Tone, escape};
use crate::session::Session;

/// The options of a command that shows its effect, and on a terminal asks before it acts.
#[derive(Debug, Clone, Copy, clap::Args)]
pub(crate) struct Consent {
    /// Skip the confirmation prompt
    #[arg(short, long)]
    pub(crate) yes: bool,
    #[command(flatten)]
    pub(crate) dry: DryRun,
}

impl Consent {
    /// `what` is the change as a sentence: `Ann is away from … to …`.
    pub(crate) async fn submit(
        self,
        session: &mut Session,
        client: &Client,
        request: Request,
        what: &str,
    ) -> anyhow::Result<Exit> {
        let (now, asks) = (session.now(), !self.yes && session.out.can_prompt() && session.out.is_text());
        if self.dry.is_set() || asks {
            let effect = client
                .one::<Effect>(&request.clone().with("dry_run", "true").with_key(client.fresh_key()))
                .await?;
            session.out.object("effect", &effect, |_| format!("{what}\n{}", describe(&effect)), now)?;
            if self.dry.is_set() {
                session.out.note("nothing was done");
                return Ok(Exit::Ok);
            }
            if !effect.unchanged && !session.out.confirm("Do this?")? {
                return Err(CliError::failed("nothing was done").into());
            }
        }
        let effect = client.one::<Effect>(&request.with_key(client.fresh_key())).await?;
        let text = if asks { "done".to_owned() } else { format!("{what}\n{}", describe(&effect)) };
        session.out.object("effect", &effect, |_| text, now)?;
        Ok(Exit::Ok)
    }
}

pub(crate) fn describe(effect: &Effect) -> String {
    let mut lines: Vec<String> = effect.moves.iter().flat_map(describe_move).collect();
    if lines.is_empty() {
        lines.push(
            if effect.unchanged { "  that is so already" } else { "  no shift changes hands" }.to_owned(),
        );
    }
    lines.extend(
        effect.warnings.iter().map(|it| format!("{}: {}", Tone::Warning.paint("warning"), escape(it))),
    );
    lines.join("\n")
}
