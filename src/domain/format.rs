//! The format of stored data that an installation has switched to.
//!
//! During an update, processes of the previous release must be able to read every entry and snapshot of newer ones. So
//! data that they do not know is written only after the installation has switched to the format that includes it.
//! Whatever needs a newer format is refused until then, with this reason.

/// The newest format that this release writes. It reads all formats up to it.
///
/// 1: the first release. 2: adds the switch itself, and recognises repeated events of senders that retry. 3: links to
/// incident pages can be revoked, and users' keys sealed with another key. 4: new kinds of objects share their facts, there are
/// more channels, answers to messages name the contact method, reports of providers are followed, and
/// users and team channels are told of changes of status and of shifts. 5: settings of integrations, change events,
/// events with directions, and all that [`MOVING_IN`] names. 6: all that [`CONVERSATIONS`],
/// [`SENDER_ORDER`], [`NAMED_TEAMS`], [`PRODUCTION`], [`DAILY_LIFE`] and [`APP`] name.
pub const NEWEST: u16 = 6;

/// The first format in which the state has the messages to users, their answers, the positions of polling, and facts say
/// what is forwarded.
pub const CONVERSATIONS: u16 = 6;

/// The first format in which the state has the senders' own order and the events that had no effect, and in which
/// integrations have the settings `changed_at`, `email_accepts` and `responders`.
pub const SENDER_ORDER: u16 = 6;

/// The first format in which an event's directions can name services.
pub const NAMED_TEAMS: u16 = 6;

/// The first format in which the last resort can be chosen, routing keys can be replaced, processes record their activity,
/// and bundling windows end when the clock is set back.
pub const PRODUCTION: u16 = 6;

/// The first format with zones of layers, notices, users who are away, cover, standing subscriptions and sessions.
pub const DAILY_LIFE: u16 = 6;

/// The first format in which stores in files compress their entries.
pub const PACKED_FORMAT: u16 = 6;

/// The first format with Web Push and boards.
pub const APP: u16 = 6;

/// The first format in which links can be revoked.
pub(crate) const LINKS_FORMAT: u16 = 3;

/// The first format with settings of integrations, change events and directions.
pub const SENDERS: u16 = 5;

/// The first format with forwards, cron heartbeats, turns of working days, swaps, shadow rules, ratings and agents' tokens.
pub const MOVING_IN: u16 = 5;

/// The format that a state has; 0 stands for format 1, which has no switch.
pub fn of(switched: u16) -> u16 {
    switched.max(1)
}

/// Why something that needs this format is refused in the format of a state; `None`: it is supported.
pub fn refusal(switched: u16, needed: u16) -> Option<String> {
    let format = of(switched);
    (format < needed).then(|| {
        format!(
            "stored data is in format {format}, which does not support this: update every node, then run `pd store upgrade`"
        )
    })
}
