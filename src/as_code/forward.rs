//! Event forwarding in configuration files.

use pd_base::address;
use pd_base::ids::Ids;
use pd_base::kind::Kind;
use pd_base::time::Timestamp;
use pd_domain::command::desired::{Deletion, Desired, DesiredObject};
use pd_domain::id::{ObjectId, ServiceId};
use pd_domain::notification::forward::{Forward, Receiver};
use pd_domain::query::privacy::placeholder_id;
use pd_domain::service::Service;
use pd_pipeline::keyring::Keyring;
use pd_pipeline::keyring::endpoint::EndpointChange;
use pd_wire::rest::forward::ForwardSettings;

use super::object::{ConfigObject, List};
use super::reader::{Reader, path_of};
use super::text::{enum_name, parse_enum};
use super::{ConfigContext, Secrets, secret_mark};

impl ConfigObject for Forward {
    type File = ForwardSettings;
    const LIST: List<ForwardSettings> = |file| &mut file.forwards;
    const NAME: fn(&ForwardSettings) -> &str = |forward| &forward.name;
    const DELETION: fn(ObjectId) -> Deletion = |id| Deletion::Object(Kind::Forward, id);

    fn export(&self, cx: ConfigContext<'_>, secrets: Secrets<'_>) -> ForwardSettings {
        let url = cx
            .keyring
            .open(&self.endpoint.key, &self.endpoint.address)
            .unwrap_or_else(|error| format!("({error})"));
        let (url, key) = match secrets {
            Secrets::VisibleTo(viewer) => (viewer.subscriber_address(self.id, url), None),
            Secrets::Marked(_) => (url, self.endpoint.secret.as_ref().map(secret_mark)),
        };
        ForwardSettings {
            name: self.name.to_string(),
            service: cx.name::<Service>(self.service),
            to: enum_name(self.to),
            url: Some(url),
            key,
        }
    }

    fn read(reader: &mut Reader<'_>, _: usize, settings: &ForwardSettings) {
        let cx = reader.cx;
        let path = path_of(Kind::Forward, &settings.name);
        let known = cx.state.forwards.with_name(&settings.name).next().map(|forward| &**forward);
        let Some(new) = reader.check(&path, requested_forward(cx.keyring, cx.ids, known, settings)) else {
            return;
        };
        let references = vec![(Kind::Service, settings.service.trim().into())];
        reader.push(
            path,
            Desired::Object(Box::new(DesiredObject { nth: 0, object: new.stored(), references })),
        );
    }
}

/// Builds a forward from its settings. The URL and key are encrypted, and the IDs are placeholders.
///
/// # Errors
/// Returns an error that names the invalid field and the reason.
pub fn requested_forward(
    keyring: &Keyring,
    ids: &dyn Ids,
    old: Option<&Forward>,
    settings: &ForwardSettings,
) -> Result<Forward, String> {
    let to = parse_enum(&settings.to).map_err(|error| format!("to: {error}"))?;
    let url = settings.url.as_deref().or(match to {
        Receiver::Pagerduty => Some("https://events.pagerduty.com"),
        Receiver::Opsgenie => Some("https://api.opsgenie.com"),
        Receiver::Alertmanager | Receiver::Url => None,
    });
    let address = url
        .filter(|url| placeholder_id(url).is_none())
        .map(address::url)
        .transpose()
        .map_err(|error| format!("url: {error}"))?;
    let change = EndpointChange {
        address,
        secret: settings.key.as_ref().map(|key| key.trim().to_owned()),
        ..EndpointChange::default()
    };
    let endpoint = keyring.endpoint(old.map(|old| &old.endpoint), change, ids)?;
    // Require the key again when the URL changes. Otherwise, anyone who may edit the URL could obtain the key by
    // pointing the URL at their own server.
    if settings.key.is_none()
        && old.is_some_and(|old| old.endpoint.secret.is_some() && old.endpoint.address != endpoint.address)
    {
        return Err("key: must be provided again when the URL changes".to_owned());
    }
    Ok(Forward {
        id: ObjectId::FIRST,
        name: settings.name.trim().into(),
        service: ServiceId::from(ObjectId::FIRST),
        to,
        endpoint,
        created_at: Timestamp::EPOCH,
    })
}
