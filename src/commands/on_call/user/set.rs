//! `pd user set`: updates a user. This command calls the user endpoints directly, which allow users to edit their
//! own settings.

use pd_base::kind::Kind;
use pd_wire::endpoints;
use pd_wire::rest::envelope::One;
use pd_wire::rest::preferences::Preferences;
use pd_wire::rest::user::{User, UserUpdate, role_label};

use super::phone::NewPhone;
use crate::dry_run::{DryRun, Preview};
use crate::error::Exit;
use crate::output::escape;
use crate::session::Session;
use crate::{arguments, lookup};

/// Update a user
#[derive(Debug, clap::Args)]
#[command(
    after_long_help = "Examples:\n  $ pd user set me --zone Asia/Tokyo\n  $ pd user set bob --role admin\n  $ pd user set bob --phone '+49 151 2345678'"
)]
pub(super) struct Args {
    /// User name, email or ID, or `me`; omit it with --phone to set your own number
    #[arg(value_name = "USER", required_unless_present = "phone")]
    user: Option<String>,
    /// New name
    #[arg(long, value_name = "NEW")]
    name: Option<String>,
    /// Email address, used to sign in and to identify the user in configuration files
    #[arg(long)]
    email: Option<String>,
    /// Phone number with country code, for SMS and voice calls
    #[arg(long, value_name = "NUMBER")]
    phone: Option<String>,
    /// Role
    #[arg(long, value_parser = arguments::role(&["owner", "admin", "user", "limited_user", "observer", "read_only_user"]))]
    role: Option<String>,
    /// Time zone, such as Europe/Berlin
    #[arg(long, value_name = "ZONE")]
    zone: Option<String>,
    /// Job title
    #[arg(long, value_name = "TEXT")]
    title: Option<String>,
    /// Notify the user of shift changes and of open incidents at handoff
    #[arg(long, value_name = "yes|no", value_parser = arguments::YesOrNo, hide_possible_values = true)]
    shift_notices: Option<bool>,
    #[command(flatten)]
    dry: DryRun,
}

pub(super) async fn run(session: &mut Session, args: Args) -> anyhow::Result<Exit> {
    let client = session.client().await?;
    let mut user = lookup::find_as::<User>(&client, Kind::User, args.user.as_deref().unwrap_or("me")).await?;
    let phone = match &args.phone {
        Some(number) => Some(NewPhone::check(&client, &user.head.id, number).await?),
        None => None,
    };
    let notices = args.shift_notices.map(|is_enabled| if is_enabled { "yes" } else { "no" }.to_owned());
    let role = args.role.as_deref().map(|role| role_label(role).to_owned());
    let fields = [
        ("name", &args.name),
        ("email", &args.email),
        ("phone", &args.phone),
        ("role", &role),
        ("zone", &args.zone),
        ("title", &args.title),
        ("shift notices", &notices),
    ];
    let requested: Vec<_> =
        fields.iter().filter_map(|(name, value)| Some(format!("{name} {}", value.as_ref()?))).collect();
    let description = escape(&format!(
        "set {} for {}",
        if requested.is_empty() { "nothing".to_owned() } else { requested.join(", ") },
        user.name
    ));
    let update = UserUpdate {
        name: args.name,
        email: args.email,
        role: serde_json::from_value(args.role.into())?,
        time_zone: args.zone,
        job_title: args.title.map(|title| Some(title).filter(|title| !title.is_empty())),
        ..UserUpdate::default()
    };
    if args.dry.is_set() {
        let id = &user.head.id;
        let mut outcomes = Vec::new();
        if update != UserUpdate::default() {
            outcomes.push(client.dry_run(&endpoints::UPDATE_USER.send_to(id, One(update.clone()))).await?);
        }
        if let Some(is_notified) = args.shift_notices {
            let old = client.one(&endpoints::GET_PREFERENCES.call_at(id)).await?.into_inner();
            let new = Preferences { mute_shift_notices: !is_notified, ..old };
            outcomes.push(client.dry_run(&endpoints::SET_PREFERENCES.send_to(id, One(new))).await?);
        }
        if let Some(phone) = &phone {
            outcomes.extend(phone.dry_run(&client).await?);
        }
        return Preview::of_steps(outcomes).report(session, "user", &update, &description);
    }

    let before = user.clone();
    if update != UserUpdate::default() {
        user = client.submit(endpoints::UPDATE_USER.send_to(&user.head.id, One(update))).await?;
    }
    if before.email != user.email && session.out.is_text() {
        session.out.note(
            "the default email contact method now uses the new address; use `pd user contact` for others",
        );
    }
    let mut changes = changed_fields(&before, &user);
    if let Some(is_notified) = args.shift_notices {
        let old = client.one(&endpoints::GET_PREFERENCES.call_at(&user.head.id)).await?.into_inner();
        if old.mute_shift_notices == is_notified {
            changes.extend(notices.map(|value| format!("shift notices {value}")));
        }
        let new = Preferences { mute_shift_notices: !is_notified, ..old };
        client.submit(endpoints::SET_PREFERENCES.send_to(&user.head.id, One(new))).await?;
    }
    let mut lines = Vec::new();
    if !changes.is_empty() {
        lines.push(escape(&format!("set {} for {}", changes.join(", "), before.name)));
    }
    if let Some(phone) = phone {
        lines.extend(phone.save(&client).await?);
    }
    if lines.is_empty() {
        lines.push(format!("{}: nothing changed", escape(&user.name)));
    }
    session.out.object("user", &user, |_| lines.join("\n"), session.now())?;
    Ok(Exit::Ok)
}

/// Returns each field that changed, with its value as stored by the server.
fn changed_fields(before: &User, after: &User) -> Vec<String> {
    let fields = |user: &User| {
        [
            format!("name {}", user.name),
            format!("email {}", user.email),
            format!("role {}", role_label(user.role.as_str())),
            format!("zone {}", user.time_zone),
            format!("title {}", user.job_title.as_deref().unwrap_or("(none)")),
        ]
    };
    let old = fields(before);
    fields(after).into_iter().filter(|field| !old.contains(field)).collect()
}
