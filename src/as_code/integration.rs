//! Integrations in configuration files.

use std::sync::Arc;

use pd_base::ids::Ids;
use pd_base::integration::IntegrationKind;
use pd_base::integration::settings::Settings;
use pd_base::kind::EVENTS_V2;
use pd_base::kind::Kind;
use pd_domain::command::desired::DesiredIntegration;
use pd_domain::id::ObjectId;
use pd_domain::query::privacy::placeholder_id;
use pd_domain::service::vendor::{VENDORS, Vendor};
use pd_domain::service::{Integration, IntegrationSetup};
use pd_domain::state::State;
use pd_pipeline::keyring::Keyring;
use pd_sources::Translator;
use pd_wire::configuration as file;

use super::reader::Reader;
use super::{ConfigContext, Secrets, secret_mark};

pub(super) fn export(
    cx: ConfigContext<'_>,
    integration: &Integration,
    secrets: Secrets<'_>,
) -> file::Integration {
    let vendor = integration.vendor.and_then(|id| cx.vendor(id));
    file::Integration {
        name: integration.name.to_string(),
        vendor: integration
            .vendor
            .map(|id| vendor.map_or_else(|| id.to_string(), |vendor| vendor.name.to_owned())),
        kind: (&*integration.kind != default_type(vendor)).then(|| integration.kind.to_string()),
        key: secrets.key(integration.routing_key),
        secret: integration
            .secret
            .as_ref()
            .filter(|_| matches!(secrets, Secrets::Marked(_)))
            .map(|secret| secret_mark(&secret.text)),
        settings: (!integration.settings.is_empty()).then(|| (*integration.settings).clone()),
    }
}

fn default_type(vendor: Option<Vendor>) -> &'static str {
    vendor.map_or(EVENTS_V2, |vendor| vendor.kind.type_name())
}

impl ConfigContext<'_> {
    fn vendor(self, id: ObjectId) -> Option<Vendor> {
        Vendor::with_id(id, self.state.account.as_ref()?.id_key)
    }

    /// Resolves a vendor's name or ID to its ID. PagerDuty has hundreds of vendors that `pd` does not know, so any
    /// well-formed ID is accepted, as it is in the API.
    fn vendor_id(self, name: &str) -> Result<ObjectId, String> {
        match Vendor::named(name).zip(self.state.account.as_ref()) {
            Some((vendor, account)) => Ok(vendor.id(account.id_key)),
            None => name.parse().map_err(|_| {
                format!("`{name}` is not one of {}", VENDORS.map(|vendor| vendor.name).join(", "))
            }),
        }
    }
}

impl Reader<'_> {
    pub(super) fn integration(
        &mut self,
        path: &str,
        integration: &file::Integration,
    ) -> Option<DesiredIntegration> {
        // Otherwise, copying a heartbeat's hidden key to one's own integration would reveal it.
        if let Some(id) = integration.key.as_deref().and_then(placeholder_id)
            && self.cx.state.object(Kind::Heartbeat, id).is_some()
        {
            self.report(&format!("{path}.key"), "this is a heartbeat's key; omit it to generate a new one");
            return None;
        }
        let (routing_key, is_key_generated) =
            self.key(path, integration.key.as_ref().map(|key| key.replace('-', "")).as_deref())?;
        let cx = self.cx;
        let vendor = self.field(path, "vendor", integration.vendor.as_deref(), |name| cx.vendor_id(name));
        let old_vendor = cx.state.integration_with_key(routing_key).and_then(|(_, known)| known.vendor);
        let kind = integration.kind.as_deref().unwrap_or(default_type(vendor.and_then(|id| cx.vendor(id))));
        let kind = kind.parse::<IntegrationKind>().map_or(kind, |short| short.type_name()).into();
        let setup = checked_setup(
            self.cx.state,
            self.cx.keyring,
            self.cx.ids,
            integration.settings.clone(),
            integration.secret.as_deref(),
        );
        Some(DesiredIntegration {
            name: integration.name.trim().into(),
            kind,
            routing_key,
            is_key_generated,
            // Setting a vendor requires the newest storage format, so omit the vendor if it has not changed.
            vendor: vendor.filter(|vendor| Some(*vendor) != old_vendor),
            setup: self.check(path, setup)?,
        })
    }
}

/// Validates an integration's settings and encrypts its secret, for use in a command.
///
/// # Errors
/// Returns an error that names the invalid field and the reason.
pub fn checked_setup(
    state: &State,
    keyring: &Keyring,
    ids: &dyn Ids,
    mut settings: Option<Settings>,
    secret: Option<&str>,
) -> Result<IntegrationSetup, String> {
    if let Some(address) = settings.as_mut().and_then(|settings| settings.integration_email.as_mut())
        && let Some(id) = placeholder_id(address)
    {
        let known = state
            .integration(id.into())
            .and_then(|(_, integration)| integration.settings.integration_email.clone());
        *address = known.ok_or(
            "integration_email: the value is redacted and unknown to this server; provide the actual address",
        )?;
    }
    settings.as_ref().map(Translator::new).transpose()?;
    let secret = secret.map(|plain| keyring.seal_signing_secret(plain, ids)).transpose();
    Ok(IntegrationSetup {
        settings: settings.map(Arc::new),
        secret: secret.map_err(|error| format!("secret: {error}"))?,
    })
}
