//! Commands for integrations.

use std::sync::Arc;
use std::time::Duration;

use pd_base::integration::IntegrationKind;
use pd_base::integration::settings::Settings;

use crate::command::{CommandOutput, NewIntegration, Rejection};
use crate::decide::check::{self, Errors, LABEL_MAX};
use crate::decide::draft::Draft;
use crate::event::routing_key::RoutingKey;
use crate::fact::Fact;
use crate::id::{IntegrationId, ObjectId, ServiceId};
use crate::service::{FormerKey, Integration, IntegrationSetup, Service, address_spellings};

const INTEGRATIONS_MAX: usize = 100;
/// Maximum total size of a service's integration settings, in bytes of JSON. The limit is needed because one fact
/// holds the whole service.
const SETTINGS_BYTES_MAX: usize = 128 << 10;
const OVERLAP_MAX: Duration = Duration::from_secs(90 * 24 * 60 * 60);
const FORMER_KEYS_MAX: usize = 10;
/// Minimum time that a former key is remembered after it expires. Events that were accepted with the key may still
/// be queued.
const FORMER_KEY_KEPT_FOR: Duration = Duration::from_secs(60 * 60);

pub(crate) fn create(
    draft: &mut Draft,
    service: ServiceId,
    new: &NewIntegration,
) -> Result<CommandOutput, Rejection> {
    let service = check::find::<Service>(draft, service)?;
    let mut errors = Errors::default();
    errors.required_text("type", &new.kind, LABEL_MAX);
    errors.unless(service.integrations.len() < INTEGRATIONS_MAX, || {
        format!("a service can have at most {INTEGRATIONS_MAX} integrations: remove one first")
    });
    errors.unless(!draft.state.routing_keys.contains_key(&new.routing_key), || {
        "integration_key is already in use: generate a new one".to_owned()
    });
    errors.into_invalid()?;
    let object = check::next_object_id(draft)?;
    let integration = Integration {
        id: IntegrationId::from(object),
        name: new.name.clone(),
        kind: new.kind.clone(),
        routing_key: new.routing_key,
        vendor: new.vendor,
        created_at: draft.now,
        settings: Arc::default(),
        secret: None,
        former_keys: Vec::new(),
    };
    save(draft, &service, integration, &new.setup)?;
    Ok(CommandOutput::Object(object))
}

pub(crate) fn update(
    draft: &mut Draft,
    service: ServiceId,
    id: IntegrationId,
    name: Option<&Arc<str>>,
    setup: &IntegrationSetup,
) -> Result<CommandOutput, Rejection> {
    let service = check::find::<Service>(draft, service)?;
    let old = service.integration(id).ok_or_else(|| check::not_found("integration", id))?;
    save(draft, &service, Integration { name: name.unwrap_or(&old.name).clone(), ..old.clone() }, setup)?;
    Ok(CommandOutput::Changed)
}

/// Sets the integration's vendor without changing its type.
pub(crate) fn set_vendor(
    draft: &mut Draft,
    service: ServiceId,
    id: IntegrationId,
    vendor: ObjectId,
) -> Result<(), Rejection> {
    let service = check::find::<Service>(draft, service)?;
    let old = service.integration(id).ok_or_else(|| check::not_found("integration", id))?;
    save(draft, &service, Integration { vendor: Some(vendor), ..old.clone() }, &IntegrationSetup::default())
}

pub(crate) fn replace_key(
    draft: &mut Draft,
    service: ServiceId,
    id: IntegrationId,
    routing_key: RoutingKey,
    overlap: Duration,
) -> Result<CommandOutput, Rejection> {
    let service = check::find::<Service>(draft, service)?;
    let old = service.integration(id).ok_or_else(|| check::not_found("integration", id))?;
    let until = draft.now.plus(overlap);
    let mut former_keys = old.former_keys.clone();
    former_keys.iter_mut().for_each(|former| former.until = former.until.min(until));
    former_keys.push(FormerKey { routing_key: old.routing_key, until });
    if former_keys.len() > FORMER_KEYS_MAX && draft.now.since(former_keys[0].until) >= FORMER_KEY_KEPT_FOR {
        former_keys.remove(0);
    }
    let mut errors = Errors::default();
    errors.unless(overlap <= OVERLAP_MAX, || "overlap cannot exceed 90 days".to_owned());
    errors.unless(!draft.state.routing_keys.contains_key(&routing_key), || {
        "integration_key is already in use: generate a new one".to_owned()
    });
    errors.unless(former_keys.len() <= FORMER_KEYS_MAX, || {
        format!("{FORMER_KEYS_MAX} previous keys are still valid or expired within the last hour: try again later, \
             or delete the integration")
    });
    errors.into_invalid()?;
    let integration = Box::new(Integration { routing_key, former_keys, ..old.clone() });
    draft.emit(Fact::IntegrationSet { service: service.id, integration });
    Ok(CommandOutput::Changed)
}

pub(crate) fn delete(
    draft: &mut Draft,
    service_id: ServiceId,
    id: IntegrationId,
) -> Result<CommandOutput, Rejection> {
    let service = check::find::<Service>(draft, service_id)?;
    service.integration(id).ok_or_else(|| check::not_found("integration", id))?;
    draft.emit(Fact::IntegrationRemoved { service: service_id, id });
    Ok(CommandOutput::Changed)
}

fn save(
    draft: &mut Draft,
    service: &Service,
    mut new: Integration,
    setup: &IntegrationSetup,
) -> Result<(), Rejection> {
    new.settings = setup.settings.clone().unwrap_or(new.settings);
    match (&setup.secret, &new.secret) {
        (None, _) => {}
        // Compare fingerprints, because sealing the same secret again produces a different ciphertext.
        (Some(Some(requested)), Some(old)) if requested.text.fingerprint == old.text.fingerprint => {}
        (Some(requested), _) => new.secret.clone_from(requested),
    }
    if service.integration(new.id) != Some(&new) {
        validate(draft, service, &new)?;
        draft.emit(Fact::IntegrationSet { service: service.id, integration: Box::new(new) });
    }
    Ok(())
}

fn validate(draft: &Draft, service: &Service, new: &Integration) -> Result<(), Rejection> {
    let mut errors = Errors::default();
    let kind = new.source_kind();
    errors.required_text("name", &new.name, LABEL_MAX);
    let for_email = Settings { templates: None, responders: None, scope: None, ..(*new.settings).clone() };
    for (is_valid, what, kinds) in [
        (for_email.is_empty() || kind == IntegrationKind::Email, "email settings", "email"),
        (new.settings.templates.is_none() || kind == IntegrationKind::Webhook, "templates", "webhook"),
        (new.settings.responders.is_none() || kind == IntegrationKind::Opsgenie, "responders", "opsgenie"),
        (new.settings.scope.is_none() || kind == IntegrationKind::Opsgenie, "scopes", "opsgenie"),
        (new.secret.is_none() || kind.can_sign(), "secrets", "grafana, sentry or github"),
    ] {
        errors.unless(is_valid, || format!("{what} apply only to {kinds} integrations, not {}", kind.name()));
    }
    if let Some(address) = new.email_address() {
        // The exact spelling comes first, so that two integrations that already share an address can be edited.
        let owner =
            address_spellings(&address).iter().find_map(|spelling| draft.state.email_addresses.get(spelling));
        errors.unless(owner.is_none_or(|key| *key == new.routing_key), || {
            format!("integration_email: `{address}` is already used by another integration")
        });
    }
    let all = service.integrations.iter().filter(|other| other.id != new.id).chain([new]);
    let bytes: usize = all
        .filter_map(|integration| serde_json::to_vec(&integration.settings).ok())
        .map(|json| json.len())
        .sum();
    errors.unless(bytes <= SETTINGS_BYTES_MAX, || {
        format!(
            "a service's integration settings cannot exceed {SETTINGS_BYTES_MAX} bytes in total: remove some rules"
        )
    });
    errors.into_invalid()
}
