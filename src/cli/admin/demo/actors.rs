//! Performs the steps of the demo scenario: sets up the team, sends events, and acts on behalf of its users.

use std::collections::BTreeMap;
use std::path::Path;
use std::time::Duration;

use anyhow::Context as _;
use pd_base::kind::Kind;
use pd_client::contexts::Contexts;
use pd_client::{Client, Error, Secret, Target, Timeouts, events};
use pd_commands::configuration::apply::files::{self, FileFormat};
use pd_commands::error::CliError;
use pd_commands::incidents::change_status::TargetStatus;
use pd_commands::session::Session;
use pd_wire::configuration::Apply;
use pd_wire::endpoint::Call;
use pd_wire::endpoints;
use pd_wire::rest::envelope::One;
use pd_wire::rest::incident::{ConferenceBridgeUpdate, IncidentStatus, IncidentUpdate, Merge};
use pd_wire::rest::reference::ReferenceInput;
use pd_wire::rest::responder::{NewTarget, RequestCreate, RequestReply};
use pd_wire::rest::schedule::{OverrideCreate, OverridesCreate};
use pd_wire::rest::shifts::HandoffNoteUpdate;
use pd_wire::rest::status_update::StatusUpdateCreate;
use pd_wire::rest::token::TokenCreate;
use pd_wire::rest::user::User;
use serde_json::{Value, json};

use super::story::{HEARTBEAT_KEY, Pace, Problem, StepAction, TEAM};

/// Request timeouts. They can be short because the server is local and idle.
const TIMEOUTS: Timeouts = Timeouts { attempt: Duration::from_secs(10), total: Duration::from_secs(20) };
/// Length of the override that puts bob on call.
const OVERRIDE_LENGTH: Duration = Duration::from_secs(8 * 3600);
const POLL_INTERVAL: Duration = Duration::from_millis(250);
/// How long to wait for an expected change. This is generous because the machine may be busy.
const STEP_TIMEOUT: Duration = Duration::from_secs(60);

/// The scenario's users, each with an authenticated client.
#[derive(Debug)]
pub(super) struct Actors {
    /// The client for Ann, the user that the demo's CLI context is signed in as.
    owner: Client,
    others: BTreeMap<String, Client>,
    /// User IDs by name.
    user_ids: BTreeMap<String, String>,
    primary_schedule_id: String,
}

/// Creates the team, a token for each user, and an override.
pub(super) async fn prepare(session: &Session, contexts: &Path, pace: Pace) -> anyhow::Result<Actors> {
    let contexts = Contexts::load(contexts)?;
    let name = contexts.current().unwrap_or("local").to_owned();
    let target = contexts.get(&name)?.resolve()?;
    let owner = session.client_with(target, TIMEOUTS)?;
    let mut team = files::parse(TEAM, FileFormat::Toml)
        .map_err(anyhow::Error::msg)
        .context("invalid demo configuration")?;
    pace.apply(&mut team);
    let names: Vec<(String, String)> =
        team.users.iter().flatten().map(|user| (user.name.clone(), user.email.clone())).collect();
    let body = Apply { configuration: team, ..Apply::default() };
    owner.call(&endpoints::APPLY.send(body)).await.map_err(|error| setup_error(&error))?;

    let users = owner.all(&endpoints::LIST_USERS.call()).await?;
    let mut others = BTreeMap::new();
    for (name, email) in names {
        let user = users.iter().find(|user| user.email == email);
        let user = user.with_context(|| format!("demo user {name} not found"))?;
        others.insert(name.clone(), create_client(session, &owner, &name, user).await?);
    }
    let user_ids = users.iter().map(|user| (user.name.clone(), user.head.id.clone())).collect();
    let schedules = owner.all(&endpoints::LIST_SCHEDULES.call()).await?;
    let primary =
        schedules.iter().find(|schedule| schedule.name == "primary").context("demo schedule not found")?;
    let actors = Actors { owner, others, user_ids, primary_schedule_id: primary.head.id.clone() };
    actors.put_on_call("bob").await?;
    Ok(actors)
}

/// Formats a setup failure, with one line for each error that the server reported.
fn setup_error(error: &Error) -> anyhow::Error {
    let mut lines = vec![format!("cannot set up the demo team: {error}")];
    if let Error::Rejected { errors, .. } = error {
        lines.extend(errors.iter().map(|error| format!("  {error}")));
    }
    CliError::failed(lines.join("\n")).into()
}

/// Creates a token for the user and returns a client that uses it.
async fn create_client(session: &Session, owner: &Client, name: &str, user: &User) -> anyhow::Result<Client> {
    let user = Some(ReferenceInput::new(Kind::User, &user.head.id));
    let new = TokenCreate { label: Some(format!("{name}'s token")), user, ..TokenCreate::default() };
    let created = owner.submit(endpoints::CREATE_TOKEN.send(One(new))).await?;
    let token = created.token.as_deref().map(Secret::new);
    session.client_with(Target { token, ..owner.target().clone() }, TIMEOUTS)
}

impl Actors {
    pub(super) fn owner(&self) -> &Client {
        &self.owner
    }

    pub(super) async fn perform_action(&self, action: StepAction) -> anyhow::Result<()> {
        match action {
            StepAction::Trigger(problem) => self.send_event(&problem.event(None)).await,
            StepAction::Storm(problem, count) => {
                for n in 0..count {
                    self.send_event(&problem.event(Some(n))).await?;
                }
                Ok(())
            }

            StepAction::Acknowledge(who, problem) => {
                let id = self.wait_for(|| self.incident_id(problem.incident_key())).await?;
                TargetStatus::Acknowledged.submit(self.client_of(who)?, &[&id], false).await?;
                Ok(())
            }
            StepAction::Lead(who, problem) => {
                let lead = Some(Some(self.user(who)?));
                self.change(who, problem, IncidentUpdate { lead, ..IncidentUpdate::default() }).await
            }
            StepAction::Bridge(who, problem, url) => {
                let bridge =
                    ConferenceBridgeUpdate { conference_url: Some(url.to_owned()), conference_number: None };
                self.change(
                    who,
                    problem,
                    IncidentUpdate { conference_bridge: Some(Some(bridge)), ..IncidentUpdate::default() },
                )
                .await
            }
            StepAction::ResolveManually(who, problem, note) => {
                let status = Some(IncidentStatus::Resolved);
                self.change(
                    who,
                    problem,
                    IncidentUpdate { status, resolution: Some(note.to_owned()), ..IncidentUpdate::default() },
                )
                .await
            }
            StepAction::RequestHelp(who, problem, responders) => {
                let target = |name| Ok(NewTarget { responder_request_target: self.user(name)? });
                let request = RequestCreate {
                    requester_id: None,
                    message: Some("I need someone on the database".to_owned()),
                    responder_request_targets: responders
                        .into_iter()
                        .map(target)
                        .collect::<anyhow::Result<_>>()?,
                };
                self.execute(who, problem, |id| endpoints::REQUEST_RESPONDERS.send_to(id, request)).await
            }
            StepAction::Join(who, problem) => {
                let reply = RequestReply { state: "joined".to_owned() };
                self.execute(who, problem, |id| endpoints::REPLY_TO_RESPONDER_REQUEST.send_to(id, reply))
                    .await
            }
            StepAction::Merge(who, problem, source) => {
                let source = self.wait_for(|| self.incident_id(source.incident_key())).await?;
                let merge = Merge { source_incidents: vec![ReferenceInput::incident(source)] };
                self.execute(who, problem, |id| endpoints::MERGE_INCIDENTS.send_to(id, merge)).await
            }
            StepAction::Update(who, problem, message) => {
                let update = StatusUpdateCreate { message: message.to_owned(), subject: None };
                self.execute(who, problem, |id| endpoints::CREATE_STATUS_UPDATE.send_to(id, update)).await
            }
            StepAction::HandOff(from, to, note) => {
                let note = One(HandoffNoteUpdate { text: note.to_owned() });
                self.client_of(from)?
                    .execute(endpoints::SET_HANDOFF_NOTE.send_to(&self.primary_schedule_id, note))
                    .await?;
                self.put_on_call(to).await
            }
            StepAction::Postmortem(problem) => {
                self.execute("ann", problem, |id| endpoints::GET_POSTMORTEM.call_at(id)).await
            }
            StepAction::Ping => {
                let ping =
                    json!({"heartbeat": HEARTBEAT_KEY, "path": "success", "detail": "412 GiB in 38 min"});
                self.send_event(&ping).await
            }
            StepAction::AwaitLevel(problem, level) => {
                self.wait_for(|| self.has_reached_level(problem.incident_key(), level)).await
            }
            StepAction::AwaitMissedPing => self.wait_for(|| self.has_missed_ping()).await,
        }
    }

    async fn put_on_call(&self, who: &str) -> anyhow::Result<()> {
        let now = self.owner.clock().now();
        let shift = OverrideCreate {
            start: now.to_iso(),
            end: now.plus(OVERRIDE_LENGTH).to_iso(),
            user: self.user(who)?,
        };
        let body = OverridesCreate { one: Some(shift), many: None };
        self.owner.execute(endpoints::CREATE_OVERRIDES.send_to(&self.primary_schedule_id, body)).await?;
        Ok(())
    }

    async fn change(&self, who: &str, problem: &Problem, change: IncidentUpdate) -> anyhow::Result<()> {
        self.execute(who, problem, |id| endpoints::UPDATE_INCIDENT.send_to(id, One(change))).await
    }

    /// Sends a request about the problem's incident on behalf of the user `who`.
    async fn execute<R>(
        &self,
        who: &str,
        problem: &Problem,
        call: impl FnOnce(&str) -> Call<R>,
    ) -> anyhow::Result<()> {
        let id = self.wait_for(|| self.incident_id(problem.incident_key())).await?;
        match self.client_of(who)?.execute(call(&id)).await {
            // Ignore a rejection, because the person watching the demo may already have resolved or merged the
            // incident.
            Ok(_) | Err(Error::Rejected { .. }) => Ok(()),
            Err(error) => Err(error.into()),
        }
    }

    fn user(&self, name: &str) -> anyhow::Result<ReferenceInput> {
        let id = self.user_ids.get(name).with_context(|| format!("demo user {name} not found"))?;
        Ok(ReferenceInput::new(Kind::User, id))
    }

    async fn send_event(&self, event: &Value) -> anyhow::Result<()> {
        events::enqueue(&self.owner, &self.owner.fresh_key(), event).await?;
        Ok(())
    }

    fn client_of(&self, who: &str) -> anyhow::Result<&Client> {
        self.others.get(who).with_context(|| format!("demo user {who} not found"))
    }

    /// Polls until the closure returns `Some`.
    async fn wait_for<T>(&self, poll: impl AsyncFn() -> anyhow::Result<Option<T>>) -> anyhow::Result<T> {
        let clock = self.owner.clock();
        let started_at = clock.monotonic();
        loop {
            if let Some(found) = poll().await? {
                return Ok(found);
            }
            if clock.monotonic() - started_at > STEP_TIMEOUT {
                anyhow::bail!(CliError::failed("the demo timed out; run `pd status` to investigate"));
            }
            clock.sleep(POLL_INTERVAL).await;
        }
    }

    /// Returns the incident's ID, or `None` if the incident does not exist yet. That can happen because the server
    /// accepts an event before it opens the incident.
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
        let heartbeats = self.owner.all(&endpoints::LIST_HEARTBEATS.call()).await?;
        Ok(heartbeats
            .iter()
            .any(|heartbeat| heartbeat.key == HEARTBEAT_KEY && heartbeat.status == "missed")
            .then_some(()))
    }
}
