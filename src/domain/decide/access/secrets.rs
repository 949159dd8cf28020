//! Commands for data that is signed or sealed with the installation's key.

use std::time::Duration;

use crate::command::{CommandOutput, Rejection, ResealedKey};
use crate::decide::draft::Draft;
use crate::fact::Fact;
use crate::id::{CalendarId, IntegrationId, UserId};
use crate::notification::endpoint::Endpoint;
use crate::on_call::schedule::{Calendar, CalendarSource, CalendarUrl};
use crate::service::{Integration, SigningSecret};
use crate::user::User;

/// Revokes all signed links. A link embeds the time of the latest revocation in whole seconds, so each revocation
/// must fall in a different second.
pub(crate) fn revoke_links(draft: &mut Draft) -> Result<CommandOutput, Rejection> {
    let next = draft.state.links_revoked_at.plus(Duration::from_secs(1));
    draft.emit(Fact::LinksRevoked { at: draft.now.whole_second().max(next) });
    Ok(CommandOutput::Changed)
}

/// Replaces the sealed data keys of users and other objects with resealed copies. Skips keys that were already
/// renewed or removed, since several processes may submit the same renewal.
pub(crate) fn renew_user_keys(draft: &mut Draft, keys: &[ResealedKey]) -> Result<CommandOutput, Rejection> {
    for key in keys {
        let user = draft.state.users.get(&UserId::from(key.owner)).filter(|user| user.key == key.before);
        if let Some(user) = user {
            let new = User { key: key.after.clone(), ..(**user).clone() };
            draft.emit(Fact::UserUpdated(Box::new(new)));
        }
        let subscriber =
            draft.state.subscriber(key.owner).filter(|candidate| candidate.endpoint().key == key.before);
        let renewed = subscriber.map(|current| {
            current.with_endpoint(Endpoint { key: key.after.clone(), ..current.endpoint().clone() })
        });
        if let Some(subscriber) = renewed {
            draft.emit(Fact::ObjectSaved(subscriber));
        }
        if let Some(old) = draft.state.calendars.get(&CalendarId::from(key.owner))
            && let Some(url) = old.url().filter(|url| url.key == key.before)
        {
            let source = Some(CalendarSource::Url(CalendarUrl { key: key.after.clone(), ..url.clone() }));
            draft.emit(Fact::CalendarSet(Box::new(Calendar { source, ..(**old).clone() })));
        }
        if let Some((service, old)) = draft.state.integration(IntegrationId::from(key.owner))
            && let Some(secret) = old.secret.clone().filter(|signing_secret| signing_secret.key == key.before)
        {
            let secret = Some(SigningSecret { key: key.after.clone(), ..secret });
            let integration = Box::new(Integration { secret, ..old.clone() });
            draft.emit(Fact::IntegrationSet { service: service.id, integration });
        }
    }
    Ok(CommandOutput::Changed)
}
