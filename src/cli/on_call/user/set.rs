//! `pd user set`. It uses REST, by which users may change themselves.

use http::Method;
use pd_base::kind::Kind;
use pd_client::Request;
use pd_wire::rest::envelope::One;
use pd_wire::rest::preferences::Preferences;
use pd_wire::rest::user::{User, UserUpdate};
use serde_json::json;

use crate::dry_run::DryRun;
use crate::error::Exit;
use crate::lookup;
use crate::output::escape;
use crate::session::Session;

/// Change a user
#[derive(Debug, clap::Args)]
#[command(
    after_long_help = "Examples:\n  $ pd user set me --zone Asia/Tokyo\n  $ pd user set bob --role admin"
)]
pub(super) struct Args {
    /// Name, e-mail address or id, or `me`
    #[arg(value_name = "USER")]
    user: String,
    /// New name
    #[arg(long, value_name = "NEW")]
    name: Option<String>,
    /// Address by which they sign in, and by which files know them
    #[arg(long)]
    email: Option<String>,
    /// Role
    #[arg(long, value_parser = ["owner", "admin", "user", "limited_user", "observer"])]
    role: Option<String>,
    /// Time zone, such as Europe/Berlin
    #[arg(long, value_name = "ZONE")]
    zone: Option<String>,
    /// Job title
    #[arg(long, value_name = "TEXT")]
    title: Option<String>,
    /// Whether they are told of changed shifts, and of what is open at a handoff
    #[arg(long, value_name = "yes|no", value_parser = clap::builder::BoolishValueParser::new(), hide_possible_values = true)]
    shift_notices: Option<bool>,
    #[command(flatten)]
    dry: DryRun,
}

pub(super) async fn run(session: &mut Session, args: Args) -> anyhow::Result<Exit> {
    let client = session.client().await?;
    let mut user = lookup::find_as::<User>(&client, Kind::User, &args.user).await?;
    let notices = args.shift_notices.map(|is_told| if is_told { "yes" } else { "no" }.to_owned());
    let fields = [
        ("name", &args.name),
        ("email", &args.email),
        ("role", &args.role),
        ("zone", &args.zone),
        ("title", &args.title),
        ("shift notices", &notices),
    ];
    let given: Vec<_> =
        fields.iter().filter_map(|(name, value)| Some(format!("{name} {}", value.as_ref()?))).collect();
    let what = escape(&format!(
        "set for {}: {}",
        user.name,
        if given.is_empty() { "nothing".to_owned() } else { given.join(", ") }
    ));
    let update = UserUpdate {
        name: args.name,
        email: args.email,
        role: serde_json::from_value(args.role.into())?,
        time_zone: args.zone,
        job_title: args.title.map(|title| Some(title).filter(|title| !title.is_empty())),
        ..UserUpdate::default()
    };
    if let Some(exit) = args.dry.report(session, "user", &update, &what)? {
        return Ok(exit);
    }
    let path = format!("/users/{}", user.head.id);
    if update.email.is_some() && session.out.is_text() {
        session.out.note("their contact methods stay as they are: `pd user contact` changes those");
    }
    if update != UserUpdate::default() {
        user = client.submit(Method::PUT, &path, json!(One(update))).await?;
    }
    if let Some(is_told) = args.shift_notices {
        let path = format!("{path}/preferences");
        let old = client.one::<Preferences>(&Request::get(&path)).await?.into_inner();
        client
            .submit::<Preferences>(
                Method::PUT,
                &path,
                json!(One(Preferences { mute_shift_notices: !is_told, ..old })),
            )
            .await?;
    }
    session.out.object("user", &user, |_| what, session.now())?;
    Ok(Exit::Ok)
}
