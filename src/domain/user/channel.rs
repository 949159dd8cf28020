//! The channels through which messages reach users and event subscribers. All channel-specific behavior is derived
//! from this list. Address validation and sending are implemented in `pd_channels`.

use serde::{Deserialize, Serialize};
use strum::{IntoStaticStr, VariantArray};

#[derive(
    Clone,
    Copy,
    PartialEq,
    Eq,
    PartialOrd,
    Ord,
    Hash,
    Debug,
    Serialize,
    Deserialize,
    VariantArray,
    IntoStaticStr,
)]
#[serde(rename_all = "snake_case")]
#[strum(serialize_all = "snake_case")]
pub enum Channel {
    /// Email through an SMTP relay.
    Email,
    /// An HTTP POST in PagerDuty's V3 webhook format.
    Webhook,
    /// Printed on `pd serve`'s terminal.
    Console,
    /// Text message.
    Sms,
    /// Voice call.
    Phone,
    /// Push notification.
    Push,
    /// Like `Webhook`, but for event subscriptions. This channel has separate limits, so that slow subscribers
    /// cannot delay pages.
    Subscription,
    /// Push notification through an ntfy server.
    Ntfy,
    /// Push notification through Pushover, which repeats it until someone confirms.
    Pushover,
    /// Message in Slack.
    Slack,
    /// Message through a Microsoft Teams workflow.
    Teams,
    /// Message in Telegram.
    Telegram,
    /// Message through a custom provider that is configured in `[deliver.gateway.NAME]`.
    Gateway,
    /// Push notification to a browser or the installed web app.
    WebPush,
}

/// The suffix of the failure reason that is reported when a push subscription no longer exists. A failure with this
/// suffix causes the contact method to be deleted.
pub const PUSH_SUBSCRIPTION_GONE: &str = "the browser has ended its subscription";

/// The properties that differ between channels.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub struct ChannelSpec {
    /// PagerDuty's type name for the channel's contact methods, or a similar name if PagerDuty has none.
    pub contact_type: &'static str,
    /// The human-readable name, which is also the default label for the channel's contact methods.
    pub label: &'static str,
    pub provider: Provider,
    /// Whether the receiver deduplicates messages, which makes it safe to retry a message whose outcome is unknown.
    pub deduplicates: bool,
    /// Whether a burst of notifications to one user is bundled into a single message.
    pub bundles: bool,
    /// Whether a second message fails while the first is being received, as with a phone call. If so, the initial
    /// pages for different services are not sent simultaneously.
    pub rings: bool,
    /// The maximum number of messages per hour to one contact method. It is set for channels that cost money or
    /// make a phone ring. Beyond this limit, pages are held and bundled. Urgent pages are held for a few minutes,
    /// and other pages for the rest of the hour.
    pub hourly_max: Option<u32>,
    /// Whether messages are retried for hours, because a late message is still useful.
    pub retries_for_hours: bool,
    /// Whether the channel's providers may report later that a message was not delivered.
    pub reports: bool,
    /// Whether sent messages are updated when their incidents change.
    pub updates: bool,
    /// Whether each incident gets its own post in a team channel, with its updates in a thread.
    pub threads: bool,
    /// Whether a team can share one address.
    pub for_teams: bool,
    /// Whether messages include event details.
    pub has_details: bool,
    pub limits: SendLimits,
    /// The category of private data that the channel's addresses belong to, or `None` if they are public.
    pub privacy: Option<PrivateData>,
    /// The field that the channel's contact methods have in addition to the address, if any.
    pub extra: Option<ExtraField>,
    /// Whether a new address must be verified with a code that is sent to it.
    pub needs_code: bool,
    /// The address used by canaries in drills. It never belongs to a real user, and nothing is sent to it.
    pub canary: Option<&'static str>,
}

/// The kind of provider that sends a channel's messages.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub enum Provider {
    /// There is no provider. Contact methods are only stored and displayed.
    Missing,
    /// The process itself.
    Local,
    /// One provider for all users. While it is failing, only urgent notifications are claimed, and self-monitoring
    /// reports the failure.
    Shared,
    /// Messages go directly to the server that each address points to.
    PerAddress,
}

#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub enum ExtraField {
    CountryCode,
    /// Whether to send a shortened email.
    ShortEmail,
    /// A secret that authenticates `pd` to the receiver.
    Secret,
}

/// Concurrency limits for one channel in one process.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub struct SendLimits {
    /// Maximum number of claimed messages, both in flight and queued, when the provider is slow.
    pub claimed: usize,
    /// Maximum number of claimed messages when the provider is fast. On channels that cannot deduplicate, a crash
    /// abandons the claimed messages instead of retrying them, so this limit stays as low as `claimed`.
    pub claimed_max: usize,
    /// Maximum number of messages in flight.
    pub sending: usize,
    /// Maximum number of messages in flight to one destination.
    pub per_destination: usize,
    /// Maximum number of in-flight messages per contact method. Applies to channels with user-supplied URLs, such
    /// as webhooks.
    pub per_contact: usize,
    /// Maximum number of claimed messages for one destination, or `None` if one destination may use all of the
    /// channel's claims.
    pub claimed_per_destination: Option<usize>,
    /// Extra claim and send capacity for destinations that have few messages in progress. Reserving it prevents
    /// unresponsive destinations from starving healthy ones.
    pub reserved: usize,
}

impl SendLimits {
    /// A destination can use the reserved capacity while it has fewer than this many messages in progress.
    pub const RESERVED_PER_DESTINATION: usize = 8;

    /// Limits for receivers that do not deduplicate.
    const FEW: Self = Self {
        claimed: 16,
        claimed_max: 16,
        sending: 8,
        per_destination: 8,
        per_contact: 8,
        claimed_per_destination: None,
        reserved: 0,
    };

    /// The limits of `FEW`, applied to each destination. A healthy destination still has capacity even if seven
    /// other destinations are unresponsive.
    const FEW_PER_DESTINATION: Self = Self {
        claimed: 8 * Self::FEW.claimed,
        claimed_max: 8 * Self::FEW.claimed,
        sending: 8 * Self::FEW.sending,
        per_destination: Self::FEW.sending,
        per_contact: Self::FEW.sending,
        claimed_per_destination: Some(Self::FEW.claimed),
        reserved: 0,
    };
}

impl Channel {
    pub const ALL: &'static [Self] = Self::VARIANTS;

    pub const fn spec(self) -> ChannelSpec {
        match self {
            Self::Email => ChannelSpec {
                contact_type: "email_contact_method",
                label: "Email",
                provider: Provider::Shared,
                deduplicates: false,
                bundles: true,
                rings: false,
                hourly_max: None,
                retries_for_hours: true,
                reports: false,
                updates: false,
                threads: false,
                for_teams: true,
                has_details: true,
                limits: SendLimits::FEW,
                privacy: Some(PrivateData::Contact),
                extra: Some(ExtraField::ShortEmail),
                needs_code: false,
                canary: Some("drill@pd.invalid"),
            },
            Self::Webhook => ChannelSpec {
                contact_type: "webhook_contact_method",
                label: "Webhook",
                provider: Provider::PerAddress,
                deduplicates: true,
                bundles: false,
                rings: false,
                hourly_max: None,
                retries_for_hours: false,
                reports: false,
                updates: false,
                threads: false,
                for_teams: false,
                has_details: true,
                limits: SendLimits {
                    claimed: 256,
                    claimed_max: 1024,
                    sending: 128,
                    per_destination: 96,
                    per_contact: 64,
                    claimed_per_destination: None,
                    reserved: 16 * SendLimits::RESERVED_PER_DESTINATION,
                },
                privacy: Some(PrivateData::Credential),
                extra: Some(ExtraField::Secret),
                needs_code: false,
                canary: Some("https://pd.invalid/drill"),
            },
            Self::Console => ChannelSpec {
                contact_type: "console_contact_method",
                label: "Console",
                provider: Provider::Local,
                deduplicates: false,
                bundles: false,
                rings: false,
                hourly_max: None,
                retries_for_hours: false,
                reports: false,
                updates: false,
                threads: false,
                for_teams: false,
                has_details: false,
                // A terminal accepts pages as fast as they are claimed, so throughput is limited only by the number
                // of claims.
                limits: SendLimits {
                    claimed: 256,
                    claimed_max: 1024,
                    sending: 1,
                    per_destination: 1,
                    per_contact: 1,
                    claimed_per_destination: None,
                    reserved: 0,
                },
                privacy: None,
                extra: None,
                needs_code: false,
                canary: Some("drill"),
            },
            Self::Sms => Self::phone("sms_contact_method", "SMS"),
            Self::Phone => ChannelSpec {
                rings: true,
                hourly_max: Some(20),
                ..Self::phone("phone_contact_method", "Phone")
            },
            Self::Push => ChannelSpec {
                provider: Provider::Missing,
                reports: false,
                privacy: Some(PrivateData::Credential),
                extra: None,
                needs_code: false,
                canary: None,
                ..Self::phone("push_notification_contact_method", "Push")
            },
            Self::Subscription => ChannelSpec {
                contact_type: "subscription",
                label: "Subscription",
                retries_for_hours: true,
                canary: None,
                ..Self::Webhook.spec()
            },
            Self::Ntfy => ChannelSpec {
                contact_type: "ntfy_contact_method",
                label: "ntfy",
                provider: Provider::PerAddress,
                deduplicates: false,
                bundles: true,
                rings: false,
                hourly_max: None,
                retries_for_hours: false,
                reports: false,
                updates: false,
                threads: false,
                for_teams: true,
                has_details: true,
                limits: SendLimits::FEW_PER_DESTINATION,
                privacy: Some(PrivateData::Credential),
                extra: Some(ExtraField::Secret),
                needs_code: true,
                canary: Some("https://pd.invalid/drill"),
            },
            Self::WebPush => ChannelSpec {
                contact_type: "web_push_contact_method",
                label: "Web Push",
                for_teams: false,
                extra: None,
                needs_code: false,
                ..Self::Ntfy.spec()
            },
            Self::Pushover => {
                ChannelSpec { hourly_max: Some(60), ..Self::app("pushover_contact_method", "Pushover") }
            }
            Self::Slack => ChannelSpec {
                updates: true,
                threads: true,
                // Direct messages and posts in team channels count as two destinations.
                limits: SendLimits::FEW_PER_DESTINATION,
                ..Self::app("slack_contact_method", "Slack")
            },
            Self::Telegram => {
                ChannelSpec { updates: true, ..Self::app("telegram_contact_method", "Telegram") }
            }
            Self::Teams => ChannelSpec {
                provider: Provider::PerAddress,
                limits: SendLimits::FEW_PER_DESTINATION,
                canary: Some("https://pd.invalid/drill"),
                ..Self::app("teams_contact_method", "Microsoft Teams")
            },
            Self::Gateway => ChannelSpec {
                provider: Provider::PerAddress,
                limits: SendLimits::FEW_PER_DESTINATION,
                reports: true,
                hourly_max: Some(60),
                ..Self::app("gateway_contact_method", "Gateway")
            },
        }
    }

    /// Whether a duplicate message is harmless no matter when it arrives. This is not true for a subscription,
    /// because its events are ordered and a late duplicate could arrive after the next event.
    pub fn is_idempotent(self) -> bool {
        self.spec().deduplicates && self != Self::Subscription
    }

    /// Returns the spec for a channel whose addresses are accounts in a single provider's app.
    const fn app(contact_type: &'static str, label: &'static str) -> ChannelSpec {
        ChannelSpec {
            reports: false,
            hourly_max: None,
            for_teams: true,
            privacy: Some(PrivateData::Credential),
            extra: None,
            ..Self::phone(contact_type, label)
        }
    }

    /// Returns the spec for a channel whose addresses are phone numbers.
    const fn phone(contact_type: &'static str, label: &'static str) -> ChannelSpec {
        ChannelSpec {
            contact_type,
            label,
            provider: Provider::Shared,
            deduplicates: false,
            bundles: true,
            rings: false,
            hourly_max: Some(30),
            retries_for_hours: false,
            reports: true,
            updates: false,
            threads: false,
            for_teams: false,
            has_details: true,
            limits: SendLimits::FEW,
            privacy: Some(PrivateData::Contact),
            extra: Some(ExtraField::CountryCode),
            needs_code: true,
            canary: Some("drill"),
        }
    }

    /// Returns the name used in files, metrics, drills and the server's configuration, such as `email`.
    pub fn name(self) -> &'static str {
        self.into()
    }

    /// Returns the name used in PagerDuty's log entries, such as `push_notification`.
    pub fn log_name(self) -> &'static str {
        let kind = self.spec().contact_type;
        kind.strip_suffix("_contact_method").unwrap_or(kind)
    }

    /// Whether `pd` can send messages on this channel at all.
    pub fn has_provider(self) -> bool {
        self.spec().provider != Provider::Missing
    }

    /// Whether the state keeps the latest messages sent to each user on this channel. This is true only for
    /// channels that bundle messages, which excludes those that deliver to programs and terminals.
    pub fn has_conversations(self) -> bool {
        self.spec().bundles
    }

    /// Returns the channels that users' contact methods can use.
    pub fn for_users() -> impl Iterator<Item = Self> {
        Self::ALL.iter().copied().filter(|channel| *channel != Self::Subscription)
    }

    /// Returns the channels through which `pd` can reach users.
    pub fn all_with_provider() -> impl Iterator<Item = Self> {
        Self::for_users().filter(|channel| channel.has_provider())
    }

    /// Returns the channel for a contact method type or its `_reference` form.
    pub fn from_contact_type(kind: &str) -> Option<Self> {
        let kind = kind.strip_suffix("_reference").unwrap_or(kind);
        Self::for_users().find(|channel| channel.spec().contact_type == kind)
    }

    /// Looks up a contact method channel by name.
    ///
    /// # Errors
    /// Returns an error that lists the valid names if there is no such channel.
    pub fn named(name: &str) -> Result<Self, String> {
        let found = Self::for_users().find(|channel| channel.name() == name);
        found.ok_or_else(|| {
            let names: Vec<_> = Self::for_users().map(Self::name).collect();
            format!("`{name}` is not one of {}", names.join(", "))
        })
    }
}

/// Kinds of data that not everyone can see.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub enum PrivateData {
    /// An integration or heartbeat key, or an integration's email address. Anyone who has it can resolve incidents.
    Key,
    /// The address of a webhook or a device, which is often a credential.
    Credential,
    /// A phone number, or an email address other than the user's main one.
    Contact,
    /// The event titles in a calendar feed, which can reveal who is sick. The titles belong to the user who
    /// supplied the feed's URL.
    CalendarDetails,
}
