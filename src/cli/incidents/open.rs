//! `pd open`: opens incident pages in the browser.

use std::process::{Command, Stdio};

use pd_wire::rest::incident::Incident;

use super::change_status;
use super::view;
use crate::error::{CliError, Exit};
use crate::output::escape;
use crate::session::{Session, env, incident_names};

const EXAMPLES: &str = "\
Examples:
  $ pd open 12

  Only print the URL:
  $ pd open 12 --print";

const PAGES_MAX: usize = 10;

/// Open incidents in the browser
///
/// Uses the program in BROWSER, or the desktop's browser. Without one, prints the URLs.
#[derive(Debug, clap::Args)]
#[command(after_long_help = EXAMPLES)]
pub(crate) struct Args {
    /// Numbers, ids or dedup keys; `-` reads them from standard input, one a line
    #[arg(value_name = "INCIDENT", required = true)]
    incidents: Vec<String>,
    /// Print the URLs instead
    #[arg(long)]
    print: bool,
}

pub(crate) async fn run(session: &mut Session, args: Args) -> anyhow::Result<Exit> {
    let names = incident_names(args.incidents)?;
    if names.len() > PAGES_MAX && !args.print {
        let message = format!("{} pages are more than a browser should open at once", names.len());
        return Err(CliError::usage(message, "--print prints their addresses").into());
    }
    let client = session.client().await?;
    let mut found = Vec::new();
    for incident in change_status::find_all(&client, &names).await {
        found.push(incident?);
    }
    for incident in &found {
        let url = page_url(incident)?;
        let opened = !args.print && open_browser(url);
        if opened && session.out.is_prose() {
            session.out.note(&format!("opened {} in the browser", view::headline(incident)));
        } else {
            let now = session.now();
            let object = serde_json::json!({"id": incident.head.id, "html_url": url, "opened": opened});
            session.out.object("incident", &object, |_| escape(url), now)?;
        }
    }
    Ok(Exit::Ok)
}

/// The page's URL, which must be http or https to be given to a browser.
fn page_url(incident: &Incident) -> anyhow::Result<&str> {
    let url = incident.head.html_url.as_deref().unwrap_or_default();
    if url.starts_with("http://") || url.starts_with("https://") {
        return Ok(url);
    }
    let message = format!("{} has no page on the web", view::headline(incident));
    Err(CliError::usage(message, "`pd show` shows it here").into())
}

/// Opens the URL. `false`: there is no browser, or it failed.
pub(crate) fn open_browser(url: &str) -> bool {
    let named = env("BROWSER");
    let on_desktop =
        cfg!(target_os = "macos") || env("DISPLAY").is_some() || env("WAYLAND_DISPLAY").is_some();
    let usual = if cfg!(target_os = "macos") { "open" } else { "xdg-open" };
    let program = match &named {
        Some(program) => program.as_str(),
        None if on_desktop => usual,
        None => return false,
    };
    // Without a shell, which would interpret characters of the URL.
    let mut parts = program.split_whitespace();
    let Some(program) = parts.next() else { return false };
    let opened = Command::new(program)
        .args(parts)
        .arg(url)
        .stdin(Stdio::null())
        .stdout(Stdio::null())
        .stderr(Stdio::null())
        .status();
    opened.is_ok_and(|status| status.success())
}
