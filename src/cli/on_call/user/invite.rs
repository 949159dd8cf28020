//! `pd user invite` and `pd user login`: links and codes that sign a user in once.

use http::Method;
use pd_base::kind::Kind;
use pd_client::{Client, Request};
use pd_wire::configuration::{Configuration, Member};
use pd_wire::rest::sign_in::SignInCode;
use pd_wire::rest::user::User;
use qrcodegen::{QrCode, QrCodeEcc};
use serde_json::json;

use super::create::new_user;
use crate::configuration::{apply, export};
use crate::dry_run::DryRun;
use crate::error::{CliError, Exit};
use crate::lookup;
use crate::object::title;
use crate::output::escape;
use crate::session::Session;
use crate::time_args::ZoneArgs;

const INVITE_EXAMPLES: &str = "\
Examples:
  $ pd user invite 'Hana <hana@example.org>' --team platform --zone Asia/Tokyo
  $ pd user invite bob --print";

/// Invite a colleague by a link for one use
///
/// Creates the user, unless they exist. The link signs them in within a week; there they add their telephone and hear a test
/// page. It is mailed if the server has a relay, and printed otherwise. `pd check` names who has not got that far.
#[derive(Debug, clap::Args)]
#[command(after_long_help = INVITE_EXAMPLES)]
pub(super) struct Invite {
    /// E-mail address, or a user who exists
    #[arg(value_name = "EMAIL")]
    who: String,
    /// Name of a new user [default: from the address]
    #[arg(long)]
    name: Option<String>,
    /// Role of a new user: admin, user, limited_user or observer [default: user]
    #[arg(long)]
    role: Option<String>,
    /// Team that they join; may be given several times
    #[arg(long, value_name = "TEAM")]
    team: Vec<String>,
    /// Print the link instead of mailing it
    #[arg(long)]
    print: bool,
    #[command(flatten)]
    zone: ZoneArgs,
    #[command(flatten)]
    dry: DryRun,
}

/// Show a code that signs a browser in
///
/// Point a telephone's camera at the picture, or type the code on the page `/login`. It works once, within 10 minutes.
#[derive(Debug, clap::Args)]
#[command(after_long_help = "Examples:\n  $ pd user login\n  $ pd user login bob")]
pub(super) struct Login {
    /// User; others than you only for administrators
    #[arg(value_name = "USER", default_value = "me")]
    user: String,
}

pub(super) async fn invite(session: &mut Session, args: Invite) -> anyhow::Result<Exit> {
    let client = session.client().await?;
    let (email, lines) = missing(session, &client, &args).await?;
    if lines != Configuration::default() {
        let plan = apply::apply_quietly(&client, lines, args.dry.is_set()).await?;
        plan.changes.iter().for_each(|it| {
            session.out.note(&escape(&format!(
                "{} {} {}",
                if it.action == "create" { "+" } else { "~" },
                it.kind,
                it.name
            )))
        });
    }
    if let Some(exit) = args.dry.report(
        session,
        "sign_in_code",
        &json!({"email": email}),
        &format!("invite {}", escape(&email)),
    )? {
        return Ok(exit);
    }
    let path = format!("/users/{}/invitations", lookup::id(&client, Kind::User, &email).await?);
    let request = Request::command(Method::POST, path, json!({})).with("print", args.print.to_string());
    let invitation = client.one::<SignInCode>(&request).await?;
    let text = invitation.url.clone().unwrap_or_else(|| format!("the invitation is on its way to {email}"));
    session.out.object("sign_in_code", &invitation, |_| escape(&text), session.now())?;
    if invitation.url.is_some() && session.out.is_text() {
        session.out.note(&escape(&format!(
            "give this link to {email} and nobody else; it works once, within a week"
        )));
    }
    Ok(Exit::Ok)
}

/// The user's address, and what must be applied before the invitation.
async fn missing(
    session: &Session,
    client: &Client,
    args: &Invite,
) -> anyhow::Result<(String, Configuration)> {
    let mut lines = Configuration::default();
    let new = args
        .who
        .contains('@')
        .then(|| new_user(&args.who, args.zone.clock(session.now())?.zone_name()?))
        .transpose()?;
    let email = match new {
        Some(mut user) if !lookup::exists(client, Kind::User, &user.email).await? => {
            (user.name, user.role) = (args.name.clone().unwrap_or(user.name), args.role.clone());
            lines.users.insert(vec![user])[0].email.clone()
        }
        _ if args.name.is_some() || args.role.is_some() || args.zone.zone.is_some() => {
            return Err(CliError::usage(
                "--name, --role and --zone are for new users",
                "change this one with `pd user set`",
            )
            .into());
        }
        known => {
            lookup::find_as::<User>(client, Kind::User, known.as_ref().map_or(&args.who, |it| &it.email))
                .await?
                .into_inner()
                .email
        }
    };
    let names = lookup::file_names(client, Kind::Team, &args.team).await?;
    if !names.is_empty() {
        let mut teams = export::current(client).await?.teams.unwrap_or_default();
        teams.retain(|team| names.contains(&team.name));
        for members in teams.iter_mut().map(|team| team.members.get_or_insert_default()) {
            if !members.iter().any(|member| member.user.eq_ignore_ascii_case(&email)) {
                members.push(Member { user: email.clone(), role: Some("responder".to_owned()) });
            }
        }
        lines.teams = Some(teams);
    }
    Ok((email, lines))
}

pub(super) async fn login(session: &mut Session, args: Login) -> anyhow::Result<Exit> {
    let client = session.client().await?;
    let user = lookup::find_as::<User>(&client, Kind::User, &args.user).await?;
    let path = format!("/users/{}/sign_in_codes", user.head.id);
    let made = client.one::<SignInCode>(&Request::command(Method::POST, path, json!({}))).await?;
    let (url, code) =
        (escape(made.url.as_deref().unwrap_or_default()), escape(made.code.as_deref().unwrap_or_default()));
    let text = format!(
        "{}{url}\n\nOr type {} and the code {} at {}/login. It works once, within 10 minutes.",
        picture(&url, session.out.has_color()).unwrap_or_default(),
        escape(&user.email),
        title(&code),
        url.split("/login/").next().unwrap_or_default(),
    );
    session.out.object("sign_in_code", &made, |_| text, session.now())?;
    Ok(Exit::Ok)
}

/// A QR code with two rows in each line. Its light parts are drawn, which is right on a dark terminal; with colours, on any.
fn picture(url: &str, has_color: bool) -> Option<String> {
    const MARGIN: i32 = 3;
    let code = QrCode::encode_text(url, QrCodeEcc::Low).ok()?;
    let colours = anstyle::Ansi256Color(231).on(anstyle::Ansi256Color(16));
    let style = if has_color { colours } else { anstyle::Style::new() };
    let line = |y: i32| {
        let signs = (-MARGIN..code.size() + MARGIN).map(|x| {
            match (code.get_module(x, y), code.get_module(x, y + 1)) {
                (false, false) => '█',
                (false, true) => '▀',
                (true, false) => '▄',
                (true, true) => ' ',
            }
        });
        format!("{style}{}{style:#}\n", String::from_iter(signs))
    };
    Some((-MARGIN..code.size() + MARGIN).step_by(2).map(line).collect())
}
