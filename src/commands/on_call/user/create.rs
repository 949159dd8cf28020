//! `pd user create`: creates a user who can be paged right away.

use pd_base::address;
use pd_base::kind::Kind;
use pd_wire::configuration::{Configuration, User};

use super::default_role;
use crate::configuration::apply;
use crate::dry_run::DryRun;
use crate::error::Exit;
use crate::session::Session;
use crate::time_args::ZoneArgs;
use crate::{arguments, lookup};

const EXAMPLES: &str = "\
Examples:
  $ pd user create ann@example.org --name Ann --phone '+49 151 2345678'
  $ pd user create bob@example.org --ntfy https://ntfy.sh/oncall-x7Kq2 --role admin --dry-run";

/// Create a user
///
/// All pages are sent by email. High-urgency pages are also sent immediately by ntfy and SMS, followed by a voice call
/// after two minutes.
#[derive(Debug, clap::Args)]
#[command(after_long_help = EXAMPLES)]
pub(super) struct Create {
    /// Email address
    email: String,
    /// Display name [default: derived from the email address]
    #[arg(long)]
    name: Option<String>,
    /// Phone number with country code, for SMS and voice calls
    #[arg(long, value_name = "NUMBER")]
    phone: Option<String>,
    /// URL of the ntfy topic
    #[arg(long, value_name = "URL")]
    ntfy: Option<String>,
    /// Role: owner, admin, manager, responder, observer [default: see `pd user default-role`]
    #[arg(long, value_parser = arguments::any_role())]
    role: Option<String>,
    #[command(flatten)]
    zone: ZoneArgs,
    #[command(flatten)]
    dry: DryRun,
}

pub(super) async fn run(session: &mut Session, args: Create) -> anyhow::Result<Exit> {
    let mut user = new_user(&args.email, args.zone.clock(session.now())?.zone_name()?)?;
    user.name = args.name.unwrap_or(user.name);
    user.role = args.role;
    user.add_high_urgency_methods(args.phone.as_deref(), args.ntfy.as_deref());
    let client = session.client().await?;
    lookup::check_new(&client, Kind::User, &user.email).await?;
    let implied_role = if user.role.is_none() { Some(default_role::current(&client).await?) } else { None };
    let email = user.email.clone();
    let configuration = Configuration { users: Some(vec![user]), ..Configuration::default() };
    let exit =
        apply::create_object(session, &client, Kind::User, &email, configuration, args.dry.is_set()).await?;
    if let Some(role) = implied_role {
        default_role::note(session, &role);
    }
    Ok(exit)
}

/// Creates a user from an address such as `ann@example.org` or `Ann <ann@example.org>`.
pub fn new_user(input: &str, zone: &str) -> anyhow::Result<User> {
    let email = address::email(input)?;
    let name =
        input.split_once('<').map(|(name, _)| name.trim().trim_matches('"')).filter(|name| !name.is_empty());
    let user = User::paged_by_email(&email, zone);
    Ok(User { name: name.map_or(user.name, str::to_owned), ..user })
}
