//! `pd user default-role`: shows or sets the role of users who are created without one.

use pd_client::Client;
use pd_wire::endpoints;
use pd_wire::rest::envelope::One;
use pd_wire::rest::user::{DefaultUserRoleUpdate, Role, role_label};
use serde_json::json;

use crate::arguments;
use crate::dry_run::DryRun;
use crate::error::{CliError, Exit};
use crate::output::escape;
use crate::session::Session;

const KIND: &str = "default_user_role";

/// The API name of the role that applies until an admin chooses another.
pub const BUILT_IN: &str = "user";

/// Show or set the default role for new users
///
/// Applies to users who are created, invited or imported without a role. Existing users keep their roles. Only an admin
/// can change the default, which is initially manager.
#[derive(Debug, clap::Args)]
#[command(after_long_help = "Examples:\n  $ pd user default-role\n  $ pd user default-role responder")]
pub(super) struct Args {
    /// New default role
    #[arg(value_name = "ROLE", value_parser = arguments::role(&["user", "limited_user", "observer"]))]
    role: Option<String>,
    /// Restore the built-in default
    #[arg(long, conflicts_with = "role")]
    reset: bool,
    #[command(flatten)]
    dry: DryRun,
}

pub(super) async fn run(session: &mut Session, args: Args) -> anyhow::Result<Exit> {
    let client = session.client().await?;
    let mut setting = match client.one(&endpoints::GET_DEFAULT_USER_ROLE.call()).await {
        Err(pd_client::Error::NotFound { .. }) => {
            let hint = "upgrade the server, or pass --role when you create a user";
            return Err(CliError::rejected("this server has no default role setting", hint).into());
        }
        found => found?,
    };
    if let Some(name) = &args.role {
        let role: Role = serde_json::from_value(json!(name))?;
        let call = endpoints::SET_DEFAULT_USER_ROLE.send(One(DefaultUserRoleUpdate { role }));
        if let Some(preview) = args.dry.check(&client, &call).await? {
            let action = format!("make {} the default role for new users", role_label(name));
            return preview.report(session, KIND, &json!({"role": role, "is_set": true}), &action);
        }
        setting = client.submit(call).await?;
    } else if args.reset {
        let call = endpoints::RESET_DEFAULT_USER_ROLE.call();
        if let Some(preview) = args.dry.check(&client, &call).await? {
            let planned = json!({"role": BUILT_IN, "is_set": false});
            return preview.report(session, KIND, &planned, "reset the default role for new users");
        }
        client.execute(call).await?;
        setting = client.one(&endpoints::GET_DEFAULT_USER_ROLE.call()).await?;
    }
    let message = format!("the default role for new users is {}", escape(role_label(setting.role.as_str())));
    session.out.object(KIND, &setting, |_| message, session.now())?;
    Ok(Exit::Ok)
}

/// Returns the API name of the default role.
pub async fn current(client: &Client) -> Result<String, pd_client::Error> {
    match client.one(&endpoints::GET_DEFAULT_USER_ROLE.call()).await {
        // Older servers have no such setting.
        Err(pd_client::Error::NotFound { .. }) => Ok(BUILT_IN.to_owned()),
        found => Ok(found?.role.as_str().to_owned()),
    }
}

/// Says which role new users get, and how to change that.
pub fn note(session: &mut Session, role: &str) {
    if session.out.is_prose() {
        session.out.note(&format!(
            "new users get the {} role by default; change the default with `pd user default-role ROLE`",
            escape(role_label(role))
        ));
    }
}
