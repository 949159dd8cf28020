//! Handles the placeholder user that the server creates on first start. This user's only contact method is the
//! console. `pd setup` turns the placeholder into the account of the person who is running the setup.

use pd_client::{Client, Typed};
use pd_commands::lookup;
use pd_commands::on_call::user::last_resort;
use pd_commands::output::escape;
use pd_wire::configuration::{self as file, Configuration, Service};
use pd_wire::endpoints;
use pd_wire::rest::envelope::One;
use pd_wire::rest::user::{User, UserUpdate};

/// The names of the service for the server's own incidents and of that service's initial escalation policy.
pub(super) const OWN_SERVICE: &str = "pd";
const FIRST_POLICY: &str = "default";
const CONSOLE: &str = "console";

/// The placeholder user that was created on first start. It counts as a placeholder only while it is the last
/// resort and nobody has taken it over.
pub(super) struct FirstUser {
    user: Typed<User>,
    /// Whether the person running the setup takes over the placeholder user. This is the case if they do not have
    /// an account yet.
    is_taken_over: bool,
}

impl FirstUser {
    pub(super) async fn find(
        client: &Client,
        existing: &Configuration,
        person: &file::User,
    ) -> anyhow::Result<Option<Self>> {
        let id = match last_resort::current(client).await {
            // Older servers do not have this endpoint.
            Err(pd_client::Error::NotFound { .. }) => return Ok(None),
            found => found?.into_inner().user.id,
        };
        let user: Typed<User> = client.one(&endpoints::GET_USER.call_at(&id)).await?;
        let with_address = |email: &str| {
            existing.users.iter().flatten().find(|candidate| candidate.email.eq_ignore_ascii_case(email))
        };
        if !with_address(&user.email).is_some_and(has_console_only) {
            return Ok(None);
        }
        // If the placeholder already has the person's email address, an earlier setup renamed it and was then
        // interrupted.
        let is_taken_over =
            with_address(&person.email).is_none() || user.email.eq_ignore_ascii_case(&person.email);
        Ok(Some(Self { user, is_taken_over }))
    }

    pub(super) fn is_taken_over(&self) -> bool {
        self.is_taken_over
    }

    pub(super) fn describe(&self, person: &file::User) -> String {
        escape(&if self.is_taken_over {
            format!(
                "the initial user ({}) will become {}, the owner and last resort",
                self.user.email, person.name
            )
        } else {
            format!("{} will replace {} as the last resort", person.name, self.user.email)
        })
    }

    /// Gives the placeholder user the person's name and email. Call this before creating the team. Otherwise,
    /// applying the plan would create a second user for the person.
    pub(super) async fn rename(&self, client: &Client, person: &file::User) -> anyhow::Result<()> {
        if self.is_taken_over {
            let update = UserUpdate {
                name: Some(person.name.clone()),
                email: Some(person.email.clone()),
                ..UserUpdate::default()
            };
            client.submit(endpoints::UPDATE_USER.send_to(&self.user.head.id, One(update))).await?;
        }
        Ok(())
    }

    /// Completes the handover. If the placeholder user was taken over, removes its console contact method.
    /// Otherwise, makes the person the last resort. Call this after the person's contact methods have been created.
    pub(super) async fn finish(&self, client: &Client, person: &file::User) -> anyhow::Result<()> {
        if !self.is_taken_over {
            last_resort::choose(client, lookup::id(client, pd_base::kind::Kind::User, &person.email).await?)
                .await?;
            return Ok(());
        }
        // Delivery to the console always succeeds, so a page would count as delivered even if the person is asleep.
        for method in &self.user.contact_methods {
            client
                .execute(endpoints::DELETE_CONTACT_METHOD.call_at((&self.user.head.id, &method.id)))
                .await?;
        }
        Ok(())
    }
}

pub(super) fn has_console_only(user: &file::User) -> bool {
    let methods = user.contact_methods.as_deref().unwrap_or_default();
    !methods.is_empty() && methods.iter().all(|method| method.kind == CONSOLE)
}

/// Returns a copy of the `pd` service that uses the team's escalation policy, or `None` if the service's policy has
/// already been changed.
pub(super) fn own_service(existing: &Configuration, policy: &str) -> Option<Service> {
    let own = existing
        .services
        .iter()
        .flatten()
        .find(|service| service.name == OWN_SERVICE && service.escalation_policy == FIRST_POLICY)?;
    Some(Service {
        escalation_policy: policy.to_owned(),
        integrations: None,
        event_rules: None,
        ..own.clone()
    })
}
