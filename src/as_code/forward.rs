//! Forwards in files.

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
    const NAME: fn(&ForwardSettings) -> &str = |it| &it.name;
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

    fn read(reader: &mut Reader<'_>, _: usize, it: &ForwardSettings) {
        let (cx, path) = (reader.cx, path_of(Kind::Forward, &it.name));
        let known = cx.state.forwards.with_name(&it.name).next().map(|it| &**it);
        let Some(new) = reader.check(&path, requested_forward(cx.keyring, cx.ids, known, it)) else { return };
        let references = vec![(Kind::Service, it.service.trim().into())];
        reader.push(
            path,
            Desired::Object(Box::new(DesiredObject { nth: 0, object: new.stored(), references })),
        );
    }
}

/// A forward with its URL and key sealed, and with placeholders for ids.
///
/// # Errors
/// The field that is invalid, and why.
pub fn requested_forward(
    keyring: &Keyring,
    ids: &dyn Ids,
    old: Option<&Forward>,
    it: &ForwardSettings,
) -> Result<Forward, String> {
    let to = parse_enum(&it.to).map_err(|error| format!("to: {error}"))?;
    let url = it.url.as_deref().or(match to {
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
        secret: it.key.as_ref().map(|key| key.trim().to_owned()),
        ..EndpointChange::default()
    };
    let endpoint = keyring.endpoint(old.map(|old| &old.endpoint), change, ids)?;
    // Otherwise whoever may change the URL could read the key.
    if it.key.is_none()
        && old.is_some_and(|old| old.endpoint.secret.is_some() && old.endpoint.address != endpoint.address)
    {
        return Err("key: must be provided again when the URL changes".to_owned());
    }
    Ok(Forward {
        id: ObjectId::FIRST,
        name: it.name.trim().into(),
        service: ServiceId::from(ObjectId::FIRST),
        to,
        endpoint,
        created_at: Timestamp::EPOCH,
    })
}
