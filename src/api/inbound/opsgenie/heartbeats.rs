//! Pings and reads heartbeats, by name.

use http::StatusCode;
use pd_domain::service::heartbeat::{Health, Heartbeat, PingKind};
use pd_domain::state::State;
use pd_pipeline::ingest::{Origin, RejectReason};
use pd_pipeline::intake_journal::PingHead;
use serde_json::{Value, json};

use super::{OpsgenieResult, Request, data, not_found};

impl Request<'_> {
    pub(super) async fn heartbeat(&self, origin: Origin) -> OpsgenieResult {
        let intake = self.inbound.intake();
        let name = self.path.id.as_str();
        let is_in_scope =
            |state: &State, heartbeat: &Heartbeat| state.may_ping(self.integration.id, heartbeat);
        let find = |state: &State| {
            state.heartbeats.with_name(name).find(|heartbeat| is_in_scope(state, heartbeat)).cloned()
        };
        match (self.method, name, self.path.action.as_str()) {
            (_, _, "ping") => {
                match intake.look_up(|state| find(state).map(|heartbeat| heartbeat.key)).await? {
                    Some(key) => {
                        intake
                            .store_ping(key, PingHead { kind: PingKind::Success, made_at: None }, b"")
                            .await?
                    }
                    None if intake.state().heartbeats.with_name(name).next().is_some() => {
                        let error =
                            "the heartbeat is outside the scope of this key: use a key of its service";
                        return Err(RejectReason::invalid(StatusCode::FORBIDDEN, error));
                    }
                    // Accept a ping for an unknown heartbeat, as Opsgenie does, so that the calling job does not
                    // fail.
                    None => {
                        let key = self.integration.routing_key;
                        let about = format!("ping: {name}");
                        intake.accept_ignored(origin.via, key, &about, "heartbeat not found").await?
                    }
                }
                Ok((StatusCode::ACCEPTED, json!({"result": "PONG - Heartbeat received"})))
            }
            ("GET", "", _) => {
                let state = self.decided_state().await?;
                let all = state.heartbeats.values().filter(|heartbeat| is_in_scope(&state, heartbeat));
                let all: Value = all.map(|heartbeat| show(heartbeat)).collect();
                data(json!({"heartbeats": all}))
            }
            ("GET", _, "") => {
                let found = find(&*self.decided_state().await?).map(|heartbeat| show(&heartbeat));
                data(found.ok_or_else(|| not_found("Heartbeat does not exist"))?)
            }
            _ => Err(RejectReason::invalid(
                StatusCode::FORBIDDEN,
                "an integration key cannot configure heartbeats: use `pd heartbeat` or `pd apply`",
            )),
        }
    }
}

fn show(heartbeat: &Heartbeat) -> Value {
    json!({
        "name": heartbeat.name, "description": "", "enabled": !heartbeat.paused,
        "interval": heartbeat.period.as_secs().div_ceil(60), "intervalUnit": "minutes",
        "expired": matches!(heartbeat.beat.health, Health::Missed | Health::Failed),
        "lastPingTime": heartbeat.beat.last.as_ref().map(|ping| ping.at.to_iso_millis()),
    })
}
