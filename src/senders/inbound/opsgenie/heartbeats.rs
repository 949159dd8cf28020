//! Pings and reads heartbeats, by name.

use http::StatusCode;
use pd_domain::heartbeat::{Health, Heartbeat, PingKind};
use pd_pipeline::door::PingHead;
use pd_pipeline::ingest::{Origin, RejectReason};
use serde_json::{Value, json};

use super::{Answer, Request, data, not_found};

impl Request<'_> {
    pub(super) async fn heartbeat(&self, origin: Origin) -> Answer {
        let (intake, name) = (self.inbound.intake(), self.path.id.as_str());
        match (self.method, name, self.path.action.as_str()) {
            (_, _, "ping") => {
                match intake.look_up(|state| state.heartbeats.with_name(name).next().map(|it| it.key)).await?
                {
                    Some(key) => {
                        intake
                            .store_ping(key, PingHead { kind: PingKind::Success, made_at: None }, b"")
                            .await?
                    }
                    // Opsgenie does not tell the sender either, and a job must not fail over it.
                    None => {
                        let (key, about) = (self.integration.routing_key, format!("ping: {name}"));
                        intake.accept_ignored(origin.via, key, &about, "heartbeat not found").await?
                    }
                }
                Ok((StatusCode::ACCEPTED, json!({"result": "PONG - Heartbeat received"})))
            }
            ("GET", "", _) => {
                let all: Value = self.decided_state().await?.heartbeats.values().map(|it| show(it)).collect();
                data(json!({"heartbeats": all}))
            }
            ("GET", _, "") => {
                let found = self.decided_state().await?.heartbeats.with_name(name).next().map(|it| show(it));
                data(found.ok_or_else(|| not_found("Heartbeat does not exist"))?)
            }
            _ => Err(RejectReason::invalid(
                StatusCode::FORBIDDEN,
                "an integration key cannot configure heartbeats: use `pd heartbeat` or `pd apply`",
            )),
        }
    }
}

fn show(it: &Heartbeat) -> Value {
    json!({
        "name": it.name, "description": "", "enabled": !it.paused,
        "interval": it.period.as_secs().div_ceil(60), "intervalUnit": "minutes",
        "expired": matches!(it.beat.health, Health::Missed | Health::Failed),
        "lastPingTime": it.beat.last.as_ref().map(|ping| ping.at.to_iso_millis()),
    })
}
