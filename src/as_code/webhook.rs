//! Exports and reads the webhook subscriptions in configuration files. Headers and secrets can be set but are never
//! exported.

use std::collections::BTreeMap;
use std::sync::Arc;

use pd_base::kind::Kind;
use pd_channels::check_address;
use pd_domain::command::desired::{Deletion, Desired, DesiredObject};
use pd_domain::command::stored_object::StoredObject;
use pd_domain::id::{ObjectId, ServiceId, TeamId};
use pd_domain::notification::webhook::{Scope, WebhookSubscription};
use pd_domain::query::privacy::placeholder_id;
use pd_domain::service::Service;
use pd_domain::user::channel::Channel;
use pd_domain::user::team::Team;
use pd_pipeline::keyring::endpoint::EndpointChange;
use pd_wire::webhook::WebhookInFile;

use super::object::{ConfigObject, List};
use super::reader::{Reader, path_of};
use super::{ConfigContext, Secrets, secret_mark};

impl ConfigObject for WebhookSubscription {
    type File = WebhookInFile;
    const ALLOWS_DUPLICATE_NAMES: bool = true;

    const LIST: List<WebhookInFile> = |file| &mut file.webhook_subscriptions;
    const NAME: fn(&WebhookInFile) -> &str = |webhook| &webhook.description;
    const DELETION: fn(ObjectId) -> Deletion = |id| Deletion::Object(Kind::Webhook, id);

    fn export(&self, cx: ConfigContext<'_>, secrets: Secrets<'_>) -> WebhookInFile {
        let endpoint = &self.endpoint;
        let url =
            cx.keyring.open(&endpoint.key, &endpoint.address).unwrap_or_else(|error| format!("({error})"));
        let (service, team) = match self.scope {
            Scope::Account => (None, None),
            Scope::Service(id) => (Some(cx.name::<Service>(id)), None),
            Scope::Team(id) => (None, Some(cx.name::<Team>(id))),
        };
        let (url, custom_headers, secret) = match secrets {
            Secrets::VisibleTo(viewer) => (viewer.subscriber_address(self.id, url), None, None),
            Secrets::Marked(_) => {
                let headers = endpoint.headers.iter();
                let headers: BTreeMap<_, _> =
                    headers.map(|(name, value)| (name.to_string(), secret_mark(value))).collect();
                (url, Some(headers), endpoint.secret.as_ref().map(secret_mark))
            }
        };
        WebhookInFile {
            description: self.description.to_string(),
            url,
            service,
            team,
            events: Some(self.events.iter().map(ToString::to_string).collect()),
            active: Some(endpoint.active),
            custom_headers,
            secret,
        }
    }

    fn read(reader: &mut Reader<'_>, index: usize, webhook: &WebhookInFile) {
        let cx = reader.cx;
        let path = if webhook.description.trim().is_empty() {
            format!("webhook_subscriptions[{index}]")
        } else {
            path_of(Kind::Webhook, &webhook.description)
        };
        let address = match placeholder_id(&webhook.url) {
            Some(_) => None,
            None => {
                let check = |url: &str| check_address(Channel::Subscription, url, None).map_err(String::from);
                let Some(url) = reader.field(&path, "url", Some(&*webhook.url), check) else { return };
                Some(url.address)
            }
        };
        let nth = reader.match_existing(webhook, |existing: &Self| match &address {
            Some(url) => existing.endpoint.address.fingerprint == cx.keyring.fingerprint(url),
            None => placeholder_id(&webhook.url) == Some(existing.id),
        });
        let existing = cx.state.webhooks.with_name(&webhook.description).nth(nth);
        let headers = webhook
            .custom_headers
            .as_ref()
            .map(|headers| headers.iter().map(|(name, value)| (name.clone(), Some(value.clone()))).collect());
        let change =
            EndpointChange { address, headers, secret: webhook.secret.clone(), active: webhook.active };
        let endpoint = cx.keyring.endpoint(existing.map(|current| &current.endpoint), change, cx.ids);
        let Some(endpoint) = reader.check(&path, endpoint) else { return };
        // A placeholder. The real IDs are looked up by name when the command is decided.
        let id = ObjectId::FIRST;
        let (scope, reference) = match (&webhook.service, &webhook.team) {
            (None, None) => (Scope::Account, None),
            (Some(name), None) => (Scope::Service(ServiceId::from(id)), Some((Kind::Service, name))),
            (None, Some(name)) => (Scope::Team(TeamId::from(id)), Some((Kind::Team, name))),
            (Some(_), Some(_)) => return reader.report(&path, "specify a service or a team, not both"),
        };
        let events = match &webhook.events {
            Some(events) => events.iter().map(|event| Arc::from(event.trim())).collect(),
            None => Self::all_events(),
        };
        let description = webhook.description.trim().into();
        let object = Self { id, description, events, scope, endpoint, created_at: cx.now };
        let references = reference.into_iter().map(|(kind, name)| (kind, Arc::from(name.trim()))).collect();
        let object = Box::new(StoredObject::Webhook(object));
        reader.push(path, Desired::Object(Box::new(DesiredObject { nth, object, references })));
    }

    fn title(&self, _: ConfigContext<'_>) -> String {
        if self.description.is_empty() { self.id.to_string() } else { self.description.to_string() }
    }
}
