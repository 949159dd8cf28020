//! Services of the process that the API only passes on, with fixed results.

use std::sync::Arc;

use async_trait::async_trait;
use pd_api::deps::{DrillRequestError, Drills, MailRelays, MessagePreviews};
use pd_domain::channel::Channel;
use pd_domain::id::UserId;
use pd_domain::incident::Incident;
use pd_domain::incidents::state::State;
use pd_wire::rest::drill::{Drill, DrillKind, NewDrill};
use pd_wire::rest::mail_relay::MailRelay;
use pd_wire::rest::message_preview::MessagePreview;

/// Starts no drills.
pub(super) struct NoDrills;

#[async_trait]
impl Drills for NoDrills {
    fn all(&self) -> Vec<Drill> {
        Vec::new()
    }

    async fn kinds(&self) -> Result<Vec<DrillKind>, DrillRequestError> {
        Ok(Vec::new())
    }

    async fn start(&self, new: NewDrill) -> Result<Drill, DrillRequestError> {
        match new.seconds {
            0 => Err(DrillRequestError::Invalid("seconds: too few".to_owned())),
            _ => Err(DrillRequestError::Conflict("not here".to_owned())),
        }
    }

    async fn stop(&self, id: String) -> Result<Drill, DrillRequestError> {
        Err(DrillRequestError::NotFound(id))
    }
}

/// Messages consist of the incident's title.
pub(super) struct Titles;

#[async_trait]
impl MessagePreviews for Titles {
    async fn preview(
        &self,
        _: &State,
        _: UserId,
        incident: &Arc<Incident>,
        channel: Channel,
    ) -> Option<MessagePreview> {
        let (channel, text) = (channel.name().to_owned(), incident.title.to_string());
        Some(MessagePreview { channel, text, subject: None, body: None })
    }
}

/// One relay, which has no problem until it is tested.
pub(super) struct OneRelay;

#[async_trait]
impl MailRelays for OneRelay {
    fn statuses(&self) -> Vec<MailRelay> {
        vec![MailRelay { url: "smtp://mx:25".to_owned(), problem: None, todo: None }]
    }

    async fn test(&self) -> Vec<MailRelay> {
        vec![MailRelay { url: "smtp://mx:25".to_owned(), problem: Some("denied".to_owned()), todo: None }]
    }
}
