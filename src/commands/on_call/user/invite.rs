//! `pd user invite` and `pd user login`: create single-use sign-in links and codes.

use pd_base::kind::Kind;
use pd_client::{Client, Typed};
use pd_wire::configuration::{Configuration, Member};
use pd_wire::rest::sign_in::SignInCode;
use pd_wire::rest::user::{User, role_label};
use pd_wire::{endpoints, param};
use qrcodegen::{QrCode, QrCodeEcc};
use serde_json::{Value, json};

use super::create::new_user;
use super::default_role;
use crate::configuration::{apply, export};
use crate::dry_run::DryRun;
use crate::error::{CliError, Exit};
use crate::object::title;
use crate::output::escape;
use crate::session::Session;
use crate::time_args::ZoneArgs;
use crate::{arguments, lookup};

const INVITE_EXAMPLES: &str = "\
Examples:
  $ pd user invite 'Hana <hana@example.org>' --team platform --zone Asia/Tokyo
  $ pd user invite tom@example.org wei@example.org --role responder
  $ pd user invite bob --print";

/// Invite users with single-use links
///
/// Creates the user if needed. The link is valid for a week; it signs them in so they can add a contact method and receive
/// a test page. It is emailed if the server has an SMTP relay, and printed otherwise. `pd check` lists users who have not
/// finished setup.
#[derive(Debug, clap::Args)]
#[command(after_long_help = INVITE_EXAMPLES)]
pub(super) struct Invite {
    /// Email addresses, or existing users
    #[arg(value_name = "EMAIL", required = true)]
    who: Vec<String>,
    /// Name for a new user [default: derived from the email address]
    #[arg(long)]
    name: Option<String>,
    /// Role for new users: admin, manager, responder, observer [default: see `pd user default-role`]
    #[arg(long, value_parser = arguments::any_role())]
    role: Option<String>,
    /// Team to add the user to (repeatable)
    #[arg(long, value_name = "TEAM")]
    team: Vec<String>,
    /// Print the link instead of emailing it
    #[arg(long)]
    print: bool,
    #[command(flatten)]
    zone: ZoneArgs,
    #[command(flatten)]
    dry: DryRun,
}

/// Show a code for signing in to the web app
///
/// Scan the QR code with your phone, or enter the code at `/login`. The code works once and expires in 10 minutes.
#[derive(Debug, clap::Args)]
#[command(after_long_help = "Examples:\n  $ pd user login\n  $ pd user login bob")]
pub(super) struct Login {
    /// User to sign in; only admins can specify someone else
    #[arg(value_name = "USER", default_value = "me")]
    user: String,
}

pub(super) async fn invite(session: &mut Session, args: Invite) -> anyhow::Result<Exit> {
    let client = session.client().await?;
    let (emails, config) = plan_invitations(session, &client, &args).await?;
    let uses_default_role = config.users.is_some() && args.role.is_none();
    if config != Configuration::default() {
        for change in apply::apply_quietly(&client, config, args.dry.is_set()).await?.changes {
            let sign = if change.action == "create" { "+" } else { "~" };
            session.out.note(&escape(&format!("{sign} {} {}", change.kind, change.name)));
        }
    }
    if uses_default_role {
        default_role::note(session, &default_role::current(&client).await?);
    }
    let planned = one_or_list(emails.iter().map(|email| json!({"email": email})).collect());
    let description = format!("invite {}", escape(&emails.join(", ")));
    if let Some(preview) = args.dry.without_check() {
        // New users do not exist yet. For them, the plan above was the check.
        for email in &emails {
            if let Ok(id) = lookup::id(&client, Kind::User, email).await {
                client.dry_run(&endpoints::INVITE_USER.call_at(&id).with(param::PRINT, args.print)).await?;
            }
        }
        return preview.report(session, "sign_in_code", &planned, &description);
    }
    send(session, &client, &emails, args.print).await
}

/// Invites existing users, and reports for each whether the link was emailed.
pub async fn send(
    session: &mut Session,
    client: &Client,
    emails: &[String],
    print: bool,
) -> anyhow::Result<Exit> {
    let mut invitations: Vec<Typed<SignInCode>> = Vec::new();
    for email in emails {
        let id = lookup::id(client, Kind::User, email).await?;
        let invitation = client.one(&endpoints::INVITE_USER.call_at(&id).with(param::PRINT, print)).await?;
        if session.out.is_prose() {
            let text = invitation.url.clone().unwrap_or_else(|| format!("sending an invitation to {email}"));
            session.out.text(&escape(&text))?;
        }
        // An invitation has no ID for `-q` to print, and its link cannot be retrieved later.
        if let Some(url) = &invitation.url
            && session.out.is_quiet()
        {
            session.out.text(&escape(url))?;
        }
        if invitation.url.is_some() && session.out.is_text() {
            session.out.note(&escape(&format!(
                "share this link only with {email}; it works once and expires in a week"
            )));
        }
        invitations.push(invitation);
    }
    if !session.out.is_prose() {
        let invitations = one_or_list(invitations.into_iter().map(Typed::into_json).collect());
        session.out.object("sign_in_code", &invitations, |_| String::new(), session.now())?;
    }
    Ok(Exit::Ok)
}

/// Returns a single value unwrapped, and several values as an array. Scripts that invite one user expect an object.
fn one_or_list(mut values: Vec<Value>) -> Value {
    if values.len() == 1 { values.remove(0) } else { Value::Array(values) }
}

/// Returns the users' email addresses and the configuration to apply before inviting them. All users are validated
/// before any of them is created.
async fn plan_invitations(
    session: &Session,
    client: &Client,
    args: &Invite,
) -> anyhow::Result<(Vec<String>, Configuration)> {
    let mut config = Configuration::default();
    let mut emails: Vec<String> = Vec::new();
    for who in args.who.iter().flat_map(|input| split_addresses(input)) {
        let new = who.contains('@').then(|| new_user(who, args.zone.clock(session.now())?.zone_name()?));
        match new.transpose()? {
            Some(user) if emails.iter().any(|email| email.eq_ignore_ascii_case(&user.email)) => {}
            Some(mut user) if !lookup::exists(client, Kind::User, &user.email).await? => {
                user.name = args.name.clone().unwrap_or(user.name);
                user.role = args.role.clone();
                emails.push(user.email.clone());
                config.users.get_or_insert_default().push(user);
            }
            existing => {
                let name = existing.map_or_else(|| who.to_owned(), |user| user.email);
                for user in lookup::find_all(client, Kind::User, &[name]).await? {
                    let user = lookup::read_as::<User>(user)?.into_inner();
                    check_flags_match(session, args, &user)?;
                    if !emails.contains(&user.email) {
                        emails.push(user.email);
                    }
                }
            }
        }
    }
    if args.name.is_some() && emails.len() > 1 {
        let hint = "write each user as 'Name <email>' instead";
        return Err(CliError::usage("--name cannot be used with several users", hint).into());
    }
    let names = lookup::file_names(client, Kind::Team, &args.team).await?;
    if !names.is_empty() {
        let mut teams = export::current(client).await?.teams.unwrap_or_default();
        teams.retain(|team| names.contains(&team.name));
        for members in teams.iter_mut().map(|team| team.members.get_or_insert_default()) {
            for email in &emails {
                if !members.iter().any(|member| member.user.eq_ignore_ascii_case(email)) {
                    members.push(Member { user: email.clone(), role: Some("responder".to_owned()) });
                }
            }
        }
        config.teams = Some(teams);
    }
    Ok((emails, config))
}

/// Splits a comma-separated list of addresses, unless the comma is part of a name, as in
/// `Lee, Ann <ann@example.org>`.
fn split_addresses(input: &str) -> Vec<&str> {
    let parts: Vec<&str> = input.split(',').map(str::trim).collect();
    if parts.iter().all(|part| part.contains('@')) { parts } else { vec![input] }
}

/// Returns an error if the flags conflict with the existing user's settings. Matching flags are accepted, because
/// an interrupted invitation may already have created the user and must be safe to retry.
fn check_flags_match(session: &Session, args: &Invite, user: &User) -> anyhow::Result<()> {
    let mut mismatches = Vec::new();
    if args.name.as_ref().is_some_and(|name| name.trim() != user.name) {
        mismatches.push(format!("the name {}", user.name));
    }
    if args.role.as_ref().is_some_and(|role| role != user.role.as_str()) {
        mismatches.push(format!("the role {}", role_label(user.role.as_str())));
    }
    if args.zone.zone.is_some() && args.zone.clock(session.now())?.zone_name()? != user.time_zone {
        mismatches.push(format!("the time zone {}", user.time_zone));
    }
    if mismatches.is_empty() {
        return Ok(());
    }
    let message = escape(&format!("{} already exists with {}", user.email, mismatches.join(" and ")));
    Err(CliError::usage(
        message,
        "--name, --role and --zone only apply to new users; use `pd user set` to update this user",
    )
    .into())
}

pub(super) async fn login(session: &mut Session, args: Login) -> anyhow::Result<Exit> {
    let client = session.client().await?;
    let user = lookup::find_as::<User>(&client, Kind::User, &args.user).await?;
    let sign_in = client.one(&endpoints::CREATE_SIGN_IN_CODE.call_at(&user.head.id)).await?;
    let url = escape(sign_in.url.as_deref().unwrap_or_default());
    let code = escape(sign_in.code.as_deref().unwrap_or_default());
    let text = format!(
        "{}{url}\n\nOr enter {} and the code {} at {}/login. The code works once and expires in 10 minutes.",
        render_qr_code(&url, session.out.has_color()).unwrap_or_default(),
        escape(&user.email),
        title(&code),
        url.split("/login/").next().unwrap_or_default(),
    );
    session.out.object("sign_in_code", &sign_in, |_| text, session.now())?;
    Ok(Exit::Ok)
}

/// Renders a QR code with two rows of modules per line. The block characters represent the light modules, so
/// without color the code displays correctly only on a dark background. With color, it works on any background.
fn render_qr_code(url: &str, has_color: bool) -> Option<String> {
    const MARGIN: i32 = 3;
    let code = QrCode::encode_text(url, QrCodeEcc::Low).ok()?;
    let colors = anstyle::Ansi256Color(231).on(anstyle::Ansi256Color(16));
    let style = if has_color { colors } else { anstyle::Style::new() };
    let line = |y: i32| {
        let chars = (-MARGIN..code.size() + MARGIN).map(|x| {
            match (code.get_module(x, y), code.get_module(x, y + 1)) {
                (false, false) => '█',
                (false, true) => '▀',
                (true, false) => '▄',
                (true, true) => ' ',
            }
        });
        format!("{style}{}{style:#}\n", String::from_iter(chars))
    };
    Some((-MARGIN..code.size() + MARGIN).step_by(2).map(line).collect())
}
