//! `pd user set --phone`: sets the number that is used for both SMS and voice calls.

use pd_base::address;
use pd_client::{Client, Typed};
use pd_domain::user::channel::Channel;
use pd_wire::endpoints;
use pd_wire::rest::contact_method::{ContactMethod, ContactMethodUpdate};
use pd_wire::rest::dry_run::DryRunOutcome;
use pd_wire::rest::envelope::One;
use pd_wire::rest::incident::Urgency;
use pd_wire::rest::notification_rule::NotificationRuleUpdate;
use pd_wire::rest::reference::ReferenceInput;

use super::{describe_contact_method, describe_page_trigger};
use crate::error::CliError;

/// The channels that use the number, each with its paging delay in minutes. The delays are the same as in
/// `pd user create`.
const CHANNELS: [(Channel, u64); 2] = [(Channel::Sms, 0), (Channel::Phone, 2)];

/// A new phone number that has been validated but not yet saved.
pub(super) struct NewPhone {
    user_id: String,
    number: String,
    methods: Vec<Typed<ContactMethod>>,
}

impl NewPhone {
    pub(super) async fn check(client: &Client, user_id: &str, number: &str) -> anyhow::Result<Self> {
        address::phone(number, None)?;
        let methods = client.many(&endpoints::LIST_CONTACT_METHODS.call_at(user_id)).await?;
        let phone = Self { user_id: user_id.to_owned(), number: number.to_owned(), methods };
        if CHANNELS.iter().any(|(channel, _)| phone.methods_of(*channel).count() > 1) {
            return Err(CliError::usage(
                "the user has several phone numbers, so it is unclear which one to replace",
                "use `pd user contact set`",
            )
            .into());
        }
        Ok(phone)
    }

    /// Replaces the user's number or, if the user has none, adds the number along with notification rules. Returns
    /// one line of output per change.
    pub(super) async fn save(self, client: &Client) -> anyhow::Result<Vec<String>> {
        let update = ContactMethodUpdate::replacing_address(self.number.clone());
        let mut lines = Vec::new();
        for (channel, delay_minutes) in CHANNELS {
            if let Some(old) = self.methods_of(channel).next() {
                let call = endpoints::UPDATE_CONTACT_METHOD
                    .send_to((&self.user_id, &old.head.id), One(update.clone()));
                let new = client.submit(call).await?;
                if (&old.address, old.country_code) != (&new.address, new.country_code) {
                    lines.push(format!(
                        "replaced {} with {}",
                        describe_contact_method(old),
                        describe_contact_method(&new)
                    ));
                }
            } else if !self.has_number() {
                let kind = Some(channel.spec().contact_type.to_owned());
                lines.push(
                    self.add(client, ContactMethodUpdate { kind, ..update.clone() }, delay_minutes).await?,
                );
            }
        }
        Ok(lines)
    }

    /// Has the server check the contact methods that [`Self::save`] would change or add.
    pub(super) async fn dry_run(&self, client: &Client) -> anyhow::Result<Vec<DryRunOutcome>> {
        let mut outcomes = Vec::new();
        let update = ContactMethodUpdate::replacing_address(self.number.clone());
        for (channel, _) in CHANNELS {
            if let Some(old) = self.methods_of(channel).next() {
                let ids = (&self.user_id, &old.head.id);
                let call = endpoints::UPDATE_CONTACT_METHOD.send_to(ids, One(update.clone()));
                outcomes.push(client.dry_run(&call).await?);
            } else if !self.has_number() {
                let kind = Some(channel.spec().contact_type.to_owned());
                let new = ContactMethodUpdate { kind, ..update.clone() };
                let call = endpoints::CREATE_CONTACT_METHOD.send_to(&self.user_id, One(new));
                outcomes.push(client.dry_run(&call).await?);
            }
        }
        Ok(outcomes)
    }

    async fn add(
        &self,
        client: &Client,
        new: ContactMethodUpdate,
        delay_minutes: u64,
    ) -> anyhow::Result<String> {
        let method = client.submit(endpoints::CREATE_CONTACT_METHOD.send_to(&self.user_id, One(new))).await?;
        let rule = NotificationRuleUpdate {
            kind: Some("assignment_notification_rule".to_owned()),
            start_delay_in_minutes: Some(delay_minutes),
            urgency: Some(Urgency::High),
            contact_method: Some(ReferenceInput {
                id: method.head.id.clone(),
                kind: Some(method.head.kind.clone()),
            }),
        };
        client.submit(endpoints::CREATE_NOTIFICATION_RULE.send_to(&self.user_id, One(rule))).await?;
        Ok(format!(
            "added {}: {}",
            describe_contact_method(&method),
            describe_page_trigger("high", delay_minutes)
        ))
    }

    /// Whether the user already has a number for SMS or for voice calls. If they have only one of the two, `save`
    /// does not add the other, because the omission may be deliberate.
    fn has_number(&self) -> bool {
        CHANNELS.iter().any(|(channel, _)| self.methods_of(*channel).next().is_some())
    }

    fn methods_of(&self, channel: Channel) -> impl Iterator<Item = &Typed<ContactMethod>> {
        self.methods
            .iter()
            .filter(move |method| Channel::from_contact_type(&method.head.kind) == Some(channel))
    }
}
