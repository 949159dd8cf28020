//! The list of channels by which messages reach users, and objects that subscribe to events. Whatever differs by channel
//! follows from it; `pd_channels` has how each checks its addresses and sends.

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
    /// By SMTP relay.
    Email,
    /// An HTTP POST in PagerDuty's V3 form.
    Webhook,
    /// Printed on `pd serve`'s terminal.
    Console,
    /// Text message.
    Sms,
    /// Voice call.
    Phone,
    /// Push notification.
    Push,
    /// Like `Webhook`, but to objects that subscribe to events. It has limits of its own, so that their receivers delay
    /// no page.
    Subscription,
    /// Push notification by an ntfy server.
    Ntfy,
    /// Push notification by Pushover, which repeats it until somebody confirms.
    Pushover,
    /// Message in Slack.
    Slack,
    /// Message by a Microsoft Teams workflow.
    Teams,
    /// Message in Telegram.
    Telegram,
    /// By a provider that the configuration describes: `[deliver.gateway.NAME]`.
    Gateway,
    /// Notification in a browser, or in the app that it has installed.
    WebPush,
}

/// Ends the reason of a failed push whose subscription no longer exists. The rules then delete the contact method.
pub const PUSH_SUBSCRIPTION_GONE: &str = "the browser has ended its subscription";

/// What differs between channels.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub struct ChannelSpec {
    /// PagerDuty's type of its contact methods, or one like it.
    pub contact_type: &'static str,
    /// For people; the default label of its contact methods.
    pub label: &'static str,
    pub provider: Provider,
    /// Whether the receiver recognises repeats of a message, so that one with an unknown outcome can be sent again.
    pub deduplicates: bool,
    /// Whether messages to one user are bundled when there are many.
    pub bundles: bool,
    /// Whether a second message fails while the first one is received, as a call does. So services' first pages do not come
    /// at the same time.
    pub rings: bool,
    /// Maximum number of messages to one contact method within an hour, where they cost money or ring. Further pages are
    /// bundled: the urgent ones for minutes, the others for the rest of the hour.
    pub hourly_max: Option<u32>,
    /// Whether messages are retried for hours: a late one still informs.
    pub retries_for_hours: bool,
    /// Whether its providers may report later that a message did not arrive.
    pub reports: bool,
    /// Whether its messages change with their incidents after they were sent.
    pub updates: bool,
    /// Whether a team can share one address.
    pub for_teams: bool,
    /// Whether messages contain the details of events.
    pub has_details: bool,
    pub limits: SendLimits,
    /// How its addresses are protected; `None`: they are public.
    pub privacy: Option<PrivateData>,
    /// What its contact methods have besides an address.
    pub extra: Option<ExtraField>,
    /// Whether the owner of a new address confirms it by a code that is sent there.
    pub needs_code: bool,
    /// The address of the canaries of drills. Nobody else has it, and nothing is sent there.
    pub canary: Option<&'static str>,
}

/// Who sends a channel's messages.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub enum Provider {
    /// Nobody: its contact methods are only stored and shown.
    Missing,
    /// The process itself.
    Local,
    /// One for all users. While it fails, only urgent notifications are claimed, and self-monitoring reports it.
    Shared,
    /// The server that each address names.
    PerAddress,
}

#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub enum ExtraField {
    CountryCode,
    /// Whether to send a short text.
    ShortEmail,
    /// Given to the receiver as proof of the sender.
    Secret,
}

/// Limits of one process and channel.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub struct SendLimits {
    /// Claimed messages with a slow provider: those that are being sent, and the next ones.
    pub claimed: usize,
    /// Claimed messages with a fast provider. It equals `claimed` where duplicates cannot be detected: there, what a
    /// process that crashes has claimed is given up.
    pub claimed_max: usize,
    /// Messages that are being sent.
    pub sending: usize,
    /// Messages that are being sent to one destination.
    pub per_destination: usize,
    /// Messages that are being sent to one contact method, where users enter the URL.
    pub per_contact: usize,
    /// Claimed messages to one destination; `None`: it may have all of the channel's.
    pub claimed_per_destination: Option<usize>,
    /// Further claims and sends for destinations that have few of them, so that others that hang cannot take every place.
    pub reserved: usize,
}

impl SendLimits {
    /// A destination can use the reserved places while it has fewer messages in progress than this.
    pub const RESERVED_PER_DESTINATION: usize = 8;

    /// For receivers that do not recognise repeats.
    const FEW: Self = Self {
        claimed: 16,
        claimed_max: 16,
        sending: 8,
        per_destination: 8,
        per_contact: 8,
        claimed_per_destination: None,
        reserved: 0,
    };

    /// As few for each provider that addresses name. A good one has room beside seven that hang.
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
                for_teams: false,
                has_details: false,
                // A terminal accepts pages as fast as they are claimed, so only the number of claims limits them.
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
            Self::Slack => ChannelSpec { updates: true, ..Self::app("slack_contact_method", "Slack") },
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

    /// Whether a second copy of a message is harmless, whenever it arrives. That is not so for a subscription: its events
    /// are ordered, and a late copy could follow its successor.
    pub fn is_idempotent(self) -> bool {
        self.spec().deduplicates && self != Self::Subscription
    }

    /// A channel whose addresses belong to an account with one provider.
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

    /// A channel of telephone numbers.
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
            for_teams: false,
            has_details: true,
            limits: SendLimits::FEW,
            privacy: Some(PrivateData::Contact),
            extra: Some(ExtraField::CountryCode),
            needs_code: true,
            canary: Some("drill"),
        }
    }

    /// In files, metrics, drills and the server's configuration: `email`.
    pub fn name(self) -> &'static str {
        self.into()
    }

    /// In PagerDuty's log entries: `push_notification`.
    pub fn log_name(self) -> &'static str {
        let kind = self.spec().contact_type;
        kind.strip_suffix("_contact_method").unwrap_or(kind)
    }

    /// Whether `pd` can send by it at all.
    pub fn has_provider(self) -> bool {
        self.spec().provider != Provider::Missing
    }

    /// Whether the state keeps its latest messages to each user. The others go to programs and terminals, unbundled.
    pub fn has_conversations(self) -> bool {
        self.spec().bundles
    }

    /// Those that contact methods of users can have.
    pub fn for_users() -> impl Iterator<Item = Self> {
        Self::ALL.iter().copied().filter(|channel| *channel != Self::Subscription)
    }

    /// Those by which `pd` can reach users.
    pub fn all_with_provider() -> impl Iterator<Item = Self> {
        Self::for_users().filter(|channel| channel.has_provider())
    }

    /// The channel whose contact methods, or references to them, have this type.
    pub fn from_contact_type(kind: &str) -> Option<Self> {
        let kind = kind.strip_suffix("_reference").unwrap_or(kind);
        Self::for_users().find(|channel| channel.spec().contact_type == kind)
    }

    /// The channel of contact methods with this name.
    ///
    /// # Errors
    /// There is none: lists the names of all.
    pub fn named(name: &str) -> Result<Self, String> {
        let found = Self::for_users().find(|channel| channel.name() == name);
        found.ok_or_else(|| {
            let names: Vec<_> = Self::for_users().map(Self::name).collect();
            format!("`{name}` is not one of {}", names.join(", "))
        })
    }
}

/// Kinds of data that not everybody can see.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub enum PrivateData {
    /// The key of an integration or a heartbeat, or the mail address of an integration: whoever has it can resolve incidents.
    Key,
    /// The address of a webhook or a device, which is often a credential.
    Credential,
    /// A phone number, or an email address other than the user's main one.
    Contact,
    /// The titles in a calendar feed, which can say who is ill. Its owner is the user who gave its URL.
    CalendarDetails,
}
