//! `pd open`: opens the web app or incident pages in a browser.

use std::process::{Command, Stdio};

use pd_base::kind::Kind;
use pd_base::platform;
use pd_client::Client;
use pd_wire::endpoints;
use pd_wire::rest::incident::Incident;
use serde_json::json;

use super::selection;
use super::view;
use crate::error::{CliError, Exit};
use crate::lookup;
use crate::output::escape;
use crate::session::{Session, incident_names};

const EXAMPLES: &str = "\
Examples:
  $ pd open
  $ pd open 12

  Only print the URL:
  $ pd open 12 --print";

const PAGES_MAX: usize = 10;

/// Open the web app or incidents in a browser
///
/// Uses $BROWSER or the default browser, and prints the URLs if neither is available. Opening the web app or a single
/// incident signs you in. Printed incident URLs are read-only and can be shared.
#[derive(Debug, clap::Args)]
#[command(after_long_help = EXAMPLES)]
pub struct Args {
    /// Incident numbers, IDs or dedup keys; `-` reads them from standard input, one per line
    #[arg(value_name = "INCIDENT")]
    incidents: Vec<String>,
    /// Print the URLs instead of opening them
    #[arg(long)]
    print: bool,
}

pub async fn run(session: &mut Session, args: Args) -> anyhow::Result<Exit> {
    if args.incidents.is_empty() {
        return open_app(session, args.print).await;
    }
    let names = incident_names(args.incidents)?;
    check_count(names.len(), args.print)?;
    let client = session.client().await?;
    let found = selection::find_every(session, &client, names, selection::Choice::Newest).await?;
    check_count(found.len(), args.print)?;
    for incident in &found {
        let url = page_url(incident)?;
        let in_app = match found.len() == 1 && !args.print && platform::browser_command().is_some() {
            // Creating a sign-in link fails on PagerDuty, on older servers, and with a limited token. In those
            // cases, fall back to the plain incident page.
            true => sign_in_link(&client, &format!("/app/incidents/{}", incident.incident_number)).await.ok(),
            false => None,
        };
        let opened = !args.print && open_browser(in_app.as_deref().unwrap_or(url));
        if opened && session.out.is_prose() {
            session.out.note(&format!("opened {} in the browser", view::headline(incident)));
        } else {
            let now = session.now();
            let object = json!({"id": incident.head.id, "html_url": url, "opened": opened});
            session.out.object("incident", &object, |_| escape(url), now)?;
        }
    }
    Ok(Exit::Ok)
}

fn check_count(count: usize, print_only: bool) -> Result<(), CliError> {
    if count > PAGES_MAX && !print_only {
        let message = format!("too many incidents to open in a browser ({count})");
        return Err(CliError::usage(message, "use --print to print their URLs instead"));
    }
    Ok(())
}

async fn open_app(session: &mut Session, print_only: bool) -> anyhow::Result<Exit> {
    let url = sign_in_link(&session.client().await?, "/app/").await?;
    let opened = !print_only && open_browser(&url);
    let text = if opened { "opened the web app in the browser".to_owned() } else { escape(&url) };
    session.out.object("app", &json!({"url": url, "opened": opened}), |_| text, session.now())?;
    if !opened && session.out.is_text() {
        session.out.note("this sign-in link works once and expires in 10 minutes");
    }
    Ok(Exit::Ok)
}

/// Creates a link that signs in the client's user automatically and then redirects to `page`.
pub async fn sign_in_link(client: &Client, page: &str) -> anyhow::Result<String> {
    let code = client
        .one(&endpoints::CREATE_SIGN_IN_CODE.call_at(&lookup::id(client, Kind::User, "me").await?))
        .await?
        .into_inner();
    let url = code.url.filter(|url| url.starts_with("http://") || url.starts_with("https://"));
    Ok(format!(
        "{}?next={page}#now",
        url.ok_or_else(|| CliError::failed("the server did not return a sign-in link"))?
    ))
}

/// Returns the incident's web URL. Only HTTP and HTTPS URLs are accepted, because other schemes are not safe to
/// pass to a browser.
fn page_url(incident: &Incident) -> anyhow::Result<&str> {
    let url = incident.head.html_url.as_deref().unwrap_or_default();
    if url.starts_with("http://") || url.starts_with("https://") {
        return Ok(url);
    }
    let message = format!("{} has no web URL", view::headline(incident));
    Err(CliError::usage(message, "run `pd show` to view it in the terminal").into())
}

/// Opens the URL in a browser. Returns `false` if there is no browser or it fails.
pub fn open_browser(url: &str) -> bool {
    let Some(program) = platform::browser_command() else { return false };
    // Avoid a shell, which would interpret special characters in the URL.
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
