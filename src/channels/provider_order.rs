//! In which order the providers of one channel are tried: `providers` in `[deliver.sms]` and `[deliver.phone]`.

use std::sync::Arc;

use pd_base::config::Section;

use super::providers::Provider;

/// Reads names of `configured` providers; by default all of them.
pub(super) fn read(section: &mut Section<'_, '_>, configured: &[&str]) -> Vec<String> {
    let named = section.texts("providers", |name| {
        if configured.contains(&name) {
            Ok(name.to_owned())
        } else if configured.is_empty() {
            Err("no provider is configured for this: add its section, such as [deliver.twilio]".to_owned())
        } else {
            Err(format!("expected one of these, which are configured for it: {}", configured.join(", ")))
        }
    });
    section.finish();
    named.unwrap_or_else(|| configured.iter().copied().map(str::to_owned).collect())
}

/// The providers with these names, in this order.
pub(super) fn arrange(mut providers: Vec<Arc<dyn Provider>>, names: &[String]) -> Vec<Arc<dyn Provider>> {
    let place = |provider: &Arc<dyn Provider>| names.iter().position(|name| name == provider.name());
    providers.retain(|provider| place(provider).is_some());
    providers.sort_by_key(place);
    providers
}
