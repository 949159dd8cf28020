//! `pd user create`: creates a user who can be paged right away.

use pd_base::address;
use pd_base::kind::Kind;
use pd_wire::configuration::{Configuration, ContactMethod, DurationValue, NotificationRule, User};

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
    add_high_urgency_methods(&mut user, args.phone.as_deref(), args.ntfy.as_deref());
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
    let name = name.or(email.split('@').next()).unwrap_or_default().to_owned();
    let mut user = User { email: email.clone(), name, time_zone: Some(zone.to_owned()), ..User::default() };
    for urgency in ["high", "low"] {
        add_notification_rule(&mut user, "email", &email, urgency, None);
    }
    Ok(user)
}

pub fn add_high_urgency_methods(user: &mut User, phone: Option<&str>, ntfy: Option<&str>) {
    for (kind, address, delay) in [("ntfy", ntfy, None), ("sms", phone, None), ("phone", phone, Some("2m"))] {
        // Skip blank addresses, because a script may pass an empty variable for a user who has no phone.
        if let Some(address) = address.filter(|address| !address.trim().is_empty()) {
            add_notification_rule(user, kind, address, "high", delay);
        }
    }
}

pub fn add_notification_rule(user: &mut User, kind: &str, address: &str, urgency: &str, delay: Option<&str>) {
    let methods = user.contact_methods.get_or_insert_default();
    if !methods.iter().any(|method| method.kind == kind && method.address == address) {
        methods.push(ContactMethod {
            kind: kind.to_owned(),
            address: address.to_owned(),
            ..ContactMethod::default()
        });
    }
    let delay = delay.map(|text| DurationValue::Text(text.to_owned()));
    user.notification_rules.get_or_insert_default().push(NotificationRule {
        urgency: urgency.to_owned(),
        contact_method: format!("{kind} {address}"),
        delay,
        ..NotificationRule::default()
    });
}
