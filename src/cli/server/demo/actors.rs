//! Performs the steps of the story: sets the team up, sends events, and acts as its users.

use std::collections::BTreeMap;
use std::path::Path;
use std::time::Duration;

use anyhow::Context as _;
use http::Method;
use pd_base::kind::Kind;
use pd_client::contexts::Contexts;
use pd_client::{Client, Error, Request, Secret, Target, Timeouts, events};
use pd_wire::configuration::Apply;
use pd_wire::rest::envelope::One;
use pd_wire::rest::heartbeat::Heartbeat;
use pd_wire::rest::reference::ReferenceInput;
use pd_wire::rest::schedule::{OverrideCreate, OverridesCreate, Schedule};
use pd_wire::rest::token::{Token, TokenCreate};
use pd_wire::rest::user::User;
use serde_json::{Value, json};

use super::story::{HEARTBEAT_KEY, Pace, StepAction, TEAM};
use crate::configuration::apply::files::{self, FileFormat};
use crate::error::CliError;
use crate::incidents::change_status::TargetStatus;
use crate::session::Session;

/// The server is local and idle.
const TIMEOUTS: Timeouts = Timeouts { attempt: Duration::from_secs(10), total: Duration::from_secs(20) };
/// Length of the override that puts bob on call.
const OVERRIDE_LENGTH: Duration = Duration::from_secs(8 * 3600);
/// Polling interval.
const POLL_INTERVAL: Duration = Duration::from_millis(250);
/// How long to wait for an expected change: the machine may be busy.
const STEP_TIMEOUT: Duration = Duration::from_secs(60);

/// The story's users, each with a token.
#[derive(Debug)]
pub(super) struct Actors {
    /// Ann's, whose context it is.
    owner: Client,
    others: BTreeMap<String, Client>,
}

/// Sets up the team, its tokens and an override.
pub(super) async fn prepare(session: &Session, contexts: &Path, pace: Pace) -> anyhow::Result<Actors> {
    let contexts = Contexts::load(contexts)?;
    let name = contexts.current().unwrap_or("local").to_owned();
    let target = contexts.get(&name)?.resolve()?;
    let owner = session.client_with(target, TIMEOUTS)?;
    let mut team =
        files::parse(TEAM, FileFormat::Toml).map_err(anyhow::Error::msg).context("the team of the demo")?;
    pace.apply(&mut team);
    let names: Vec<(String, String)> =
        team.users.iter().flatten().map(|user| (user.name.clone(), user.email.clone())).collect();
    let body = serde_json::to_value(Apply { configuration: team, ..Apply::default() })?;
    owner
        .send(&Request::command(Method::POST, "/configuration", body))
        .await
        .map_err(|error| setup_error(&error))?;

    let users = owner.all::<User>(&Request::get("/users")).await?;
    let mut others = BTreeMap::new();
    for (name, email) in names {
        let user = users.iter().find(|user| user.email == email);
        let user = user.with_context(|| format!("the demo's user {name} is missing"))?;
        others.insert(name.clone(), create_client(session, &owner, &name, user).await?);
    }
    let bob = users.iter().find(|user| user.name == "bob").context("the demo's user bob is missing")?;
    put_on_call(session, &owner, "primary", bob).await?;
    Ok(Actors { owner, others })
}

/// Lists the server's errors, one per line.
fn setup_error(error: &Error) -> anyhow::Error {
    let mut lines = vec![format!("cannot set up the demo's team: {error}")];
    if let Error::Refused { errors, .. } = error {
        lines.extend(errors.iter().map(|error| format!("  {error}")));
    }
    CliError::failed(lines.join("\n")).into()
}

/// Creates a token for the user, and a client with it.
async fn create_client(session: &Session, owner: &Client, name: &str, user: &User) -> anyhow::Result<Client> {
    let user = Some(ReferenceInput::new(Kind::User, &user.head.id));
    let new = TokenCreate { label: Some(format!("{name}'s")), user, ..TokenCreate::default() };
    let created = owner.submit::<Token>(Method::POST, "/tokens", json!(One(new))).await?;
    let token = created.token.as_deref().map(Secret::new);
    session.client_with(Target { token, ..owner.target().clone() }, TIMEOUTS)
}

async fn put_on_call(session: &Session, owner: &Client, schedule: &str, user: &User) -> anyhow::Result<()> {
    let schedules = owner.all::<Schedule>(&Request::get("/schedules")).await?;
    let schedule = schedules.iter().find(|it| it.name == schedule).context("no such schedule")?;
    let now = session.now();
    let user = ReferenceInput::new(Kind::User, &user.head.id);
    let shift = OverrideCreate { start: now.to_iso(), end: now.plus(OVERRIDE_LENGTH).to_iso(), user };
    let body = json!(OverridesCreate { one: Some(shift), many: None });
    let path = format!("/schedules/{}/overrides", schedule.head.id);
    owner.send(&Request::command(Method::POST, path, body).with_key(owner.fresh_key())).await?;
    Ok(())
}

impl Actors {
    pub(super) fn owner(&self) -> &Client {
        &self.owner
    }

    pub(super) async fn perform_action(&self, deed: StepAction) -> anyhow::Result<()> {
        match deed {
            StepAction::Trigger(it) => self.send_event(&it.event(None)).await,
            StepAction::Storm(it, count) => {
                for n in 0..count {
                    self.send_event(&it.event(Some(n))).await?;
                }
                Ok(())
            }
            StepAction::Resolve(it) => self.send_event(&it.resolve_event()).await,
            StepAction::Acknowledge(who, it) => {
                let id = self.wait_for(|| self.incident_id(it.incident_key())).await?;
                TargetStatus::Acknowledged.submit(self.client_of(who)?, &[&id], false).await?;
                Ok(())
            }
            StepAction::Note(who, it, note) => {
                let id = self.wait_for(|| self.incident_id(it.incident_key())).await?;
                self.client_of(who)?.add_note(&id, note).await?;
                Ok(())
            }
            StepAction::Ping => {
                let ping =
                    json!({"heartbeat": HEARTBEAT_KEY, "path": "success", "detail": "412 GiB in 38 min"});
                self.send_event(&ping).await
            }
            StepAction::AwaitLevel(it, level) => {
                self.wait_for(|| self.has_reached_level(it.incident_key(), level)).await
            }
            StepAction::AwaitMissedPing => self.wait_for(|| self.has_missed_ping()).await,
        }
    }

    async fn send_event(&self, event: &Value) -> anyhow::Result<()> {
        events::enqueue(&self.owner, &self.owner.fresh_key(), event).await?;
        Ok(())
    }

    fn client_of(&self, who: &str) -> anyhow::Result<&Client> {
        self.others.get(who).with_context(|| format!("the demo has no user {who}"))
    }

    /// Polls until `look` returns something.
    async fn wait_for<T>(&self, look: impl AsyncFn() -> anyhow::Result<Option<T>>) -> anyhow::Result<T> {
        let clock = self.owner.clock();
        let began = clock.monotonic();
        loop {
            if let Some(found) = look().await? {
                return Ok(found);
            }
            if clock.monotonic() - began > STEP_TIMEOUT {
                anyhow::bail!(CliError::failed("the story is stuck: `pd status` may show why"));
            }
            clock.sleep(POLL_INTERVAL).await;
        }
    }

    /// The incident's id, once it exists: an event is accepted before its incident opens.
    async fn incident_id(&self, key: String) -> anyhow::Result<Option<String>> {
        match self.owner.find_incident(&key).await {
            Ok(incident) => Ok(Some(incident.into_inner().head.id)),
            Err(Error::NotFound { .. }) => Ok(None),
            Err(error) => Err(error.into()),
        }
    }

    async fn has_reached_level(&self, key: String, level: u8) -> anyhow::Result<Option<()>> {
        let incident = self.owner.find_incident(&key).await?;
        Ok((incident.current_escalation_level >= level).then_some(()))
    }

    async fn has_missed_ping(&self) -> anyhow::Result<Option<()>> {
        let heartbeats = self.owner.all::<Heartbeat>(&Request::get("/heartbeats")).await?;
        Ok(heartbeats
            .iter()
            .any(|heartbeat| heartbeat.key == HEARTBEAT_KEY && heartbeat.status == "missed")
            .then_some(()))
    }
}
