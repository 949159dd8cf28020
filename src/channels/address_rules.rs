//! Checks whether the configured providers can send to a syntactically valid address.

use std::collections::{BTreeMap, BTreeSet};

use pd_base::address::{AddressError, parsed_url};
use pd_domain::state::State;
use pd_domain::user::channel::Channel;

use crate::receivers::AddressPolicy;
use crate::{ContactAddress, check_address, ntfy, teams};

/// The requirements that the configured providers place on addresses. The default value has no requirements. A
/// channel without providers has no requirements either, so that users can be set up before providers are
/// configured.
#[derive(Clone, PartialEq, Eq, Debug, Default)]
pub struct AddressRules {
    /// The phone channels on which every provider requires a number in international format.
    pub(crate) needs_country_code: BTreeSet<Channel>,
    /// Whether ntfy topics must be URLs, because no default server is configured.
    pub(crate) needs_ntfy_url: bool,
    pub(crate) gateways: BTreeSet<String>,
    pub(crate) without_provider: BTreeSet<Channel>,
    /// The policy on which hosts may be contacted, for each channel whose addresses are URLs.
    pub(crate) policies: BTreeMap<Channel, AddressPolicy>,
}

/// Checks that a new address does not need a storage format that is not enabled yet. Until it is, a server of the
/// previous release may have to page the address.
///
/// # Errors
/// Returns an error for an email address on Slack, which such a server would take for a member ID.
pub fn check_supported_by_all_servers(
    state: &State,
    channel: Channel,
    text: &str,
) -> Result<(), AddressError> {
    if channel == Channel::Slack && text.contains('@') && !state.has_format_8() {
        let fix = "use the member ID, or upgrade every server and run `pd store upgrade`";
        return Err(AddressError::new(
            text,
            "a usable address",
            "older servers cannot page it in Slack",
            fix,
        ));
    }
    Ok(())
}

impl AddressRules {
    /// Parses an address, and checks that it can be used.
    ///
    /// # Errors
    /// Returns an error if the address is invalid, or if no configured provider can send to it.
    pub fn check_new(
        &self,
        channel: Channel,
        text: &str,
        country_code: Option<u16>,
    ) -> Result<ContactAddress, AddressError> {
        let parsed = check_address(channel, text, country_code)?;
        if channel.spec().canary == Some(&*parsed.address) {
            return Ok(parsed);
        }
        let unusable = |why, fix: &str| Err(AddressError::new(text, "a usable address", why, fix));
        if self.needs_country_code.contains(&channel) && parsed.country_code.is_none() {
            // Guessing the country could page a stranger.
            return unusable(
                "the number has no country code, which Twilio requires",
                "start it with + and the country code, as in +44 7700 900123",
            );
        }
        if self.needs_country_code.contains(&channel)
            && parsed.country_code == Some(1)
            && parsed.address.len() != 10
        {
            return unusable("numbers that start with +1 have 10 more digits", "include the area code");
        }
        if channel == Channel::Ntfy && self.needs_ntfy_url && ntfy::is_topic(&parsed.address) {
            return unusable(
                "the topic has no server",
                "use the full URL, such as https://ntfy.sh/TOPIC, or set `server` in [deliver.ntfy]",
            );
        }
        let gateway = parsed.address.split(':').next().unwrap_or_default();
        if channel == Channel::Gateway && !self.gateways.is_empty() && !self.gateways.contains(gateway) {
            let names = self.gateways.iter().cloned().collect::<Vec<_>>().join(", ");
            return unusable(
                "that gateway is not configured",
                &format!("use one of {names}, or add [deliver.gateway.NAME] to the server configuration"),
            );
        }
        Ok(parsed)
    }

    /// If the server's address policy blocks this address, returns the reason. A blocked address is still accepted,
    /// because the server's configuration can be changed later to allow it.
    pub fn blocked_reason(&self, channel: Channel, address: &str) -> Option<String> {
        self.policies.get(&channel)?.blocked_reason(&parsed_url(address).ok()?)
    }

    /// Returns a warning if an address is accepted but will probably not work.
    pub fn address_warning(&self, channel: Channel, address: &str) -> Option<&'static str> {
        if channel == Channel::Teams { teams::retired_url_warning(address) } else { None }
    }

    /// Returns an explanation if this channel cannot send because it has no provider.
    pub fn missing_provider(&self, channel: Channel) -> Option<String> {
        self.without_provider
            .contains(&channel)
            .then(|| format!("no provider is configured for {}", channel.name()))
    }

    /// Returns a warning for a user who adds a contact method on a channel that has no provider yet.
    pub fn missing_provider_warning(&self, channel: Channel) -> Option<String> {
        let reason = self.missing_provider(channel)?;
        Some(format!("{reason}, so {} contact methods cannot be paged yet", channel.name()))
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn private_host_is_blocked_unless_allowed() {
        let allow = Vec::from_iter("10.1.0.0/16".parse().ok());
        let policies = BTreeMap::from([(Channel::Webhook, AddressPolicy::new(Channel::Webhook, allow))]);
        let rules = AddressRules { policies, ..AddressRules::default() };
        for (url, kind) in [
            ("http://127.0.0.1:9000/hook", Some("a loopback")),
            ("http://localhost/hook", Some("a loopback")),
            ("http://[::1]/hook", Some("a loopback")),
            ("http://10.2.0.1/hook", Some("a private")),
            ("http://10.1.0.1/hook", None),
            ("https://hooks.example.org/hook", None),
        ] {
            let expected = kind.map(|kind| {
                format!("the URL has {kind} address; to allow it, add its IP address to `allow` in [deliver.webhook]")
            });
            assert_eq!(rules.blocked_reason(Channel::Webhook, url), expected, "{url}");
        }
    }

    #[test]
    fn address_is_rejected_only_if_configured_provider_cannot_use_it() {
        let rules = AddressRules {
            needs_country_code: BTreeSet::from([Channel::Sms]),
            needs_ntfy_url: true,
            gateways: BTreeSet::from(["matrix".to_owned()]),
            ..AddressRules::default()
        };
        for (channel, text, country_code, is_usable) in [
            (Channel::Sms, "07700 900102", None, false),
            (Channel::Sms, "491512345670", None, false),
            (Channel::Sms, "491512345670", Some(0), false),
            (Channel::Sms, "07700 900102", Some(44), true),
            (Channel::Sms, "0049 151 2345670", None, true),
            (Channel::Phone, "4711", None, true),
            (Channel::Ntfy, "oncall", None, false),
            (Channel::Ntfy, "https://ntfy.example.org/oncall", None, true),
            (Channel::Gateway, "matirx:ann", None, false),
            (Channel::Gateway, "matrix:ann", None, true),
        ] {
            assert_eq!(rules.check_new(channel, text, country_code).is_ok(), is_usable, "{text}");
            assert!(AddressRules::default().check_new(channel, text, country_code).is_ok(), "{text}");
        }
    }
}
