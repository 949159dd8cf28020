//! A first start creates a user who is nobody yet, with the server's console alone. `pd setup` makes a person of it.

use pd_client::{Client, Typed};
use pd_commands::lookup;
use pd_commands::on_call::user::last_resort;
use pd_commands::output::escape;
use pd_wire::configuration::{self as file, Configuration, Service};
use pd_wire::endpoints;
use pd_wire::rest::envelope::One;
use pd_wire::rest::user::{User, UserUpdate};

/// The service of the server's own incidents, and the policy that it begins with.
const OWN_SERVICE: &str = "pd";
const FIRST_POLICY: &str = "default";
const CONSOLE: &str = "console";

/// The user of the first start, while it is the last resort and nobody has taken it over.
pub(super) struct FirstUser {
    user: Typed<User>,
    /// Whether the person has no user yet, and so becomes this one.
    is_taken_over: bool,
}

impl FirstUser {
    pub(super) async fn find(
        client: &Client,
        known: &Configuration,
        person: &file::User,
    ) -> anyhow::Result<Option<Self>> {
        let id = match last_resort::current(client).await {
            // An earlier release.
            Err(pd_client::Error::NotFound { .. }) => return Ok(None),
            found => found?.into_inner().user.id,
        };
        let user: Typed<User> = client.one(&endpoints::GET_USER.call_at(&id)).await?;
        let with_address =
            |email: &str| known.users.iter().flatten().find(|it| it.email.eq_ignore_ascii_case(email));
        if !with_address(&user.email).is_some_and(has_console_only) {
            return Ok(None);
        }
        // With the person's own address it is what an interrupted setup has left.
        let is_taken_over =
            with_address(&person.email).is_none() || user.email.eq_ignore_ascii_case(&person.email);
        Ok(Some(Self { user, is_taken_over }))
    }

    pub(super) fn is_taken_over(&self) -> bool {
        self.is_taken_over
    }

    pub(super) fn describe(&self, person: &file::User) -> String {
        escape(&match self.is_taken_over {
            true => format!(
                "the initial user ({}) will become {}, the owner and last resort",
                self.user.email, person.name
            ),
            false => format!("{} will replace {} as the last resort", person.name, self.user.email),
        })
    }

    /// Before the team is created, which then finds the person.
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

    /// Once the person has contact methods.
    pub(super) async fn finish(&self, client: &Client, person: &file::User) -> anyhow::Result<()> {
        if !self.is_taken_over {
            last_resort::choose(client, lookup::id(client, pd_base::kind::Kind::User, &person.email).await?)
                .await?;
            return Ok(());
        }
        // The console takes every message, and would count as reaching the person at night.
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

/// The service `pd` with the team's policy, unless somebody has chosen one for it.
pub(super) fn own_service(known: &Configuration, policy: &str) -> Option<Service> {
    let own = known
        .services
        .iter()
        .flatten()
        .find(|it| it.name == OWN_SERVICE && it.escalation_policy == FIRST_POLICY)?;
    Some(Service {
        escalation_policy: policy.to_owned(),
        integrations: None,
        event_rules: None,
        ..own.clone()
    })
}
