//! Renames an object. Configuration files cannot do this, because they identify objects by name.

use std::sync::Arc;

use pd_base::kind::Kind;

use super::super::object;
use crate::access::actor::Agent;
use crate::command::stored_object::StoredObject;
use crate::command::{PolicyChange, Rejection, ServiceChange};
use crate::decide::check;
use crate::decide::draft::Draft;
use crate::decide::on_call::{policy, schedule};
use crate::decide::services::{heartbeat, maintenance, service};
use crate::decide::users::team;
use crate::id::ObjectId;
use crate::notification::forward::Forward;
use crate::notification::team_channel::TeamChannel;
use crate::notification::webhook::WebhookSubscription;
use crate::object::tag::Tag;
use crate::on_call::schedule::changes::ScheduleChange;
use crate::service::business_service::BusinessService;
use crate::service::heartbeat::HeartbeatChange;
use crate::service::maintenance::WindowChange;
use crate::user::team::TeamChange;

pub(super) fn apply(
    draft: &mut Draft,
    by: Agent,
    kind: Kind,
    id: ObjectId,
    new: &Arc<str>,
) -> Result<(), Rejection> {
    let name = Some(new.clone());
    let new = new.clone();
    let result = match kind {
        Kind::Team => team::update(draft, id.into(), &TeamChange { name, ..Default::default() }),
        Kind::Schedule => schedule::update(draft, id.into(), &ScheduleChange { name, ..Default::default() }),
        Kind::Policy => policy::update(draft, id.into(), &PolicyChange { name, ..Default::default() }),
        Kind::Service => service::update(draft, id.into(), &ServiceChange { name, ..Default::default() }),
        Kind::Heartbeat => {
            heartbeat::update(draft, by, id.into(), &HeartbeatChange { name, ..Default::default() })
        }
        Kind::Window => {
            maintenance::update(draft, id.into(), &WindowChange { description: name, ..Default::default() })
        }
        Kind::TeamChannel => {
            let old = check::find::<TeamChannel>(draft, id)?;
            object::save(draft, Some(id), &TeamChannel { name: new, ..(*old).clone() }.stored())
        }
        Kind::Forward => {
            let old = check::find::<Forward>(draft, id)?;
            object::save(draft, Some(id), &Forward { name: new, ..(*old).clone() }.stored())
        }
        Kind::BusinessService => {
            let old = check::find::<BusinessService>(draft, id)?;
            object::save(draft, Some(id), &BusinessService { name: new, ..(*old).clone() }.stored())
        }
        Kind::Tag => {
            let old = check::find::<Tag>(draft, id)?;
            object::save(draft, Some(id), &Tag { label: new, ..(*old).clone() }.stored())
        }
        Kind::Webhook => {
            let old = check::find::<WebhookSubscription>(draft, id)?;
            object::save(
                draft,
                Some(id),
                &StoredObject::Webhook(WebhookSubscription { description: new, ..(*old).clone() }),
            )
        }
        Kind::User | Kind::EventRule | Kind::Calendar | Kind::Feed | Kind::Token | Kind::Priority => {
            Err(check::invalid(format!(
                "{} are not identified by name in configuration files",
                kind.names().plural
            )))
        }
    };
    result.map(drop)
}
