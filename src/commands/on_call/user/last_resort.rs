//! `pd user last-resort`: shows or sets the user who is paged when escalation reaches no one else.

use pd_base::kind::Kind;
use pd_client::{Client, Typed};
use pd_wire::endpoint::Call;
use pd_wire::endpoints;
use pd_wire::rest::envelope::One;
use pd_wire::rest::reference::ReferenceInput;
use pd_wire::rest::user::{LastResort, LastResortUpdate, User};
use serde_json::json;

use crate::dry_run::DryRun;
use crate::error::Exit;
use crate::lookup;
use crate::output::escape;
use crate::session::Session;

const KIND: &str = "last_resort";

/// Show or set the last resort, who is paged when no one else can be reached
#[derive(Debug, clap::Args)]
#[command(after_long_help = "Examples:\n  $ pd user last-resort\n  $ pd user last-resort ann")]
pub(super) struct Args {
    /// Name, email or ID of the new last resort
    #[arg(value_name = "USER")]
    user: Option<String>,
    #[command(flatten)]
    dry: DryRun,
}

pub(super) async fn run(session: &mut Session, args: Args) -> anyhow::Result<Exit> {
    let client = session.client().await?;
    let last_resort = match &args.user {
        None => current(&client).await?,
        Some(name) => {
            let user = lookup::find_as::<User>(&client, Kind::User, name).await?;
            let methods = client.many(&endpoints::LIST_CONTACT_METHODS.call_at(&user.head.id)).await?;
            if !methods.iter().any(|method| super::has_provider(method)) {
                session.out.warn(&format!(
                    "{} has no contact methods that can be paged; add one with `pd user contact add`",
                    escape(user.head.name())
                ));
            }
            let description = format!("make {} the last resort", escape(user.head.name()));
            if let Some(preview) = args.dry.check(&client, &request(user.head.id.clone())).await? {
                return preview.report(session, KIND, &json!({"user": &user}), &description);
            }
            choose(&client, user.head.id.clone()).await?
        }
    };
    let message = format!("the last resort is {}", escape(last_resort.user.name()));
    let now = session.now();
    session.out.object(KIND, &last_resort, |_| message, now)?;
    Ok(Exit::Ok)
}

pub async fn current(client: &Client) -> Result<Typed<LastResort>, pd_client::Error> {
    client.one(&endpoints::GET_LAST_RESORT.call()).await
}

pub async fn choose(client: &Client, user_id: String) -> Result<Typed<LastResort>, pd_client::Error> {
    client.submit(request(user_id)).await
}

fn request(user_id: String) -> Call<One<LastResort>> {
    let update = LastResortUpdate { user: ReferenceInput::new(Kind::User, user_id) };
    endpoints::SET_LAST_RESORT.send(One(update))
}
