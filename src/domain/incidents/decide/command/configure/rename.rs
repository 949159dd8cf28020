//! Renames an object. Files cannot: there, another name is another object.

use std::sync::Arc;

use pd_base::kind::Kind;

use super::super::{check, heartbeat, maintenance, object, policy, schedule, service, team};
use crate::business_service::BusinessService;
use crate::command::{PolicyChange, Rejection, ServiceChange};
use crate::forward::Forward;
use crate::heartbeat::HeartbeatChange;
use crate::id::ObjectId;
use crate::incident::Agent;
use crate::incidents::decide::draft::Draft;
use crate::incidents::state::StoredObject;
use crate::maintenance::WindowChange;
use crate::schedule::changes::ScheduleChange;
use crate::tag::Tag;
use crate::team::TeamChange;
use crate::team_channel::TeamChannel;
use crate::webhook::WebhookSubscription;

pub(super) fn apply(
    draft: &mut Draft,
    by: Agent,
    kind: Kind,
    id: ObjectId,
    new: &Arc<str>,
) -> Result<(), Rejection> {
    let (name, new) = (Some(new.clone()), new.clone());
    let done = match kind {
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
    done.map(drop)
}
