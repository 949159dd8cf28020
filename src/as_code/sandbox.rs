//! An in-memory installation that contains only a given configuration. Importers use it to test the configuration
//! that they produce.

use std::sync::Arc;

use pd_base::ids::{Ids as _, SystemIds};
use pd_base::time::Timestamp;
use pd_domain::access::actor::{Actor, Agent};
use pd_domain::command::{Bootstrap, Command, NewUser, Operation};
use pd_domain::decide::input::Input;
use pd_domain::decide::{decide, dry_run_configuration, dry_run_event};
use pd_domain::event::Event;
use pd_domain::event::options::EventOptions;
use pd_domain::event::routing_key::RoutingKey;
use pd_domain::id::{IdKey, UserId};
use pd_domain::incident::Incident;
use pd_domain::query::incidents::triage::PRIORITIES;
use pd_domain::state::State;
use pd_domain::user::{CONSOLE_ADDRESS, Role};
use pd_pipeline::keyring::{self, Keyring};
use pd_sources::events_v2::parse_sample;
use pd_wire::configuration::{Configuration, Orchestration};
use serde_json::Value;

use crate::ConfigContext;

/// The email address of the sandbox's first user, who is paged as the last resort.
const LAST_RESORT: &str = "last-resort@pd.invalid";
const ID_KEY: IdKey = IdKey::new([1, 2]);

pub struct Sandbox {
    pub state: State,
    pub keyring: Keyring,
}

impl Sandbox {
    /// # Errors
    /// Returns the first error that `pd apply` would report for this configuration.
    pub fn new(configuration: Configuration, now: Timestamp) -> Result<Self, String> {
        // A fixed key is safe, because nothing that it encrypts leaves memory.
        let keyring = Keyring::new(Default::default());
        let operation =
            Operation::Bootstrap(Box::new(bootstrap(&keyring).map_err(|error| error.to_string())?));
        let id = SystemIds.uuid(now);
        let command =
            Command { id, actor: Actor::SERVER, accepted_at: now, idempotency_key: None, operation };
        let state = decide(&State::default(), &[Input::Command(Box::new(command))], now).state;
        let priorities =
            (0..).zip(PRIORITIES).map(|(n, (name, ..))| (name.to_owned(), ID_KEY.priority(n))).collect();
        let cx = ConfigContext {
            team: None,
            only: None,
            state: &state,
            keyring: &keyring,
            ids: &SystemIds,
            priorities: &priorities,
            address_rules: &pd_channels::AddressRules::default(),
            now,
        };
        let config =
            crate::read(cx, configuration).map_err(|errors| errors.into_iter().next().unwrap_or_default())?;
        let dry_run = dry_run_configuration(&state, Agent::Account, &config.desired, now);
        for (name, result) in config.names.iter().zip(dry_run.results) {
            result.map_err(|rejection| format!("{name}: {rejection}"))?;
        }
        Ok(Self { state: dry_run.state, keyring })
    }

    pub fn user(&self, email: &str) -> Option<UserId> {
        self.state.users.with_unique_key(&self.keyring.fingerprint(email)).map(|user| user.id)
    }

    pub fn email(&self, id: UserId) -> String {
        let user = self.state.users.get(&id);
        user.and_then(|user| self.keyring.open(&user.key, &user.email).ok())
            .unwrap_or_default()
            .to_lowercase()
    }

    /// Returns the incident that an Events API v2 event would open. Does not modify the sandbox.
    pub fn incident(
        &self,
        key: RoutingKey,
        mut event: Value,
        event_options: Option<EventOptions>,
        at: Timestamp,
    ) -> Option<Arc<Incident>> {
        event.as_object_mut()?.insert("routing_key".to_owned(), key.as_str().into());
        let event = Event { options: event_options.map(Arc::new), ..parse_sample(&event, at).ok()? };
        dry_run_event(&self.state, &event, at).state.incidents.values().next().cloned()
    }
}

/// Whether `pd apply` would accept this orchestration.
pub fn accepts_orchestration(orchestration: &Orchestration) -> bool {
    let priority = |name: &str| {
        (0..).zip(PRIORITIES).find(|(_, known)| known.0 == name).map(|(n, _)| ID_KEY.priority(n))
    };
    crate::orchestration::parse(&orchestration.sets, orchestration.catch_all.as_ref(), &priority)
        .is_ok_and(|parsed| parsed.is_valid())
}

fn bootstrap(keyring: &Keyring) -> Result<Bootstrap, keyring::Error> {
    let key = keyring.new_user_key(&SystemIds);
    Ok(Bootstrap {
        id_key: ID_KEY,
        console: keyring.seal(&key, CONSOLE_ADDRESS, &SystemIds)?,
        user: NewUser {
            email: keyring.seal(&key, LAST_RESORT, &SystemIds)?,
            key,
            name: "the last resort".into(),
            role: Role::Owner,
            time_zone: "UTC".into(),
            job_title: None,
            description: None,
            color: None,
        },
        routing_key: RoutingKey::from_random(SystemIds.key()),
        token_sha256: "0".repeat(64).into(),
    })
}
