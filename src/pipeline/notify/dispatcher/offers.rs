//! Computes the sending capacity that this process offers. On channels where the address determines the provider,
//! each provider has a separate claim limit, so that a hanging provider cannot use up the capacity of the others.
//!
//! Addresses are encrypted, so the domain rules cannot tell providers apart. While every provider is well below its
//! limit, the offer is simply capped at the remaining capacity of the busiest provider. Otherwise, the offer lists
//! the contact methods whose provider has spare capacity.

use std::cell::Cell;
use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

use pd_domain::id::ContactMethodId;
use pd_domain::notification::id::NotificationId;
use pd_domain::notification::recipient::Recipient;
use pd_domain::notify::input::Input;
use pd_domain::notify::state::{FirstSend, State};
use pd_domain::state::State as IncidentsState;
use pd_domain::user::channel::{Channel, SendLimits};

use super::Dispatcher;
use crate::notify::compose;
use crate::notify::transport::Addressee;

/// How many more messages may be claimed on a channel.
enum Room {
    Anywhere(usize),
    /// The provider is failing, so ordinary notifications wait.
    UrgentOnly(usize),
    ByDestination {
        total: usize,
        claimed_max: usize,
        claimed: BTreeMap<String, usize>,
        /// Maximum number of contact methods whose destination is looked up.
        lookups_max: usize,
    },
}

/// Maximum number of destination lookups when filling reserved capacity. A limit is needed because each lookup
/// decrypts an address, and a busy channel often falls back to its reserve.
const RESERVE_LOOKUPS_MAX: usize = 256;

impl Dispatcher {
    /// Returns inputs that describe this process's current capacity on these channels. The inputs must be included
    /// in every batch that is decided.
    pub(crate) fn offers(
        &self,
        state: &State,
        channels: impl IntoIterator<Item = Channel>,
        deferred_ids: BTreeSet<NotificationId>,
    ) -> Vec<Input> {
        let process = self.process;
        let deferred_ids = Arc::new(deferred_ids);
        let mut offers = Vec::new();
        let mut anywhere = Vec::new();
        for channel in channels {
            match self.room(channel) {
                Room::Anywhere(room) => anywhere.push((channel, room)),
                Room::UrgentOnly(room) => {
                    let due = state.due_sends(channel, &deferred_ids, self.now());
                    let urgent = due.filter(|send| is_urgent(state, send));
                    let contacts = urgent.take(room).map(|send| send.contact).collect();
                    offers.push(Input::CapacityFor {
                        process,
                        channel,
                        contacts,
                        excluded: Arc::clone(&deferred_ids),
                    });
                }
                Room::ByDestination { total, claimed_max, mut claimed, lookups_max } => {
                    let incidents = (self.incidents)();
                    let fits = |send: &FirstSend| {
                        let destination = self.destination(&incidents, state, send.id);
                        let claimed = claimed.entry(destination).or_default();
                        *claimed += 1;
                        *claimed <= claimed_max
                    };
                    let sends =
                        state.due_sends(channel, &deferred_ids, self.now()).take(lookups_max).filter(fits);
                    let contacts: Vec<ContactMethodId> = sends.take(total).map(|send| send.contact).collect();
                    offers.push(Input::CapacityFor {
                        process,
                        channel,
                        contacts,
                        excluded: Arc::clone(&deferred_ids),
                    });
                }
            }
        }
        offers.push(Input::Capacity { process, channels: anywhere, excluded: deferred_ids });
        offers
    }

    /// Returns the next notification on a channel that this process has room for.
    pub(crate) fn next_claim(
        &self,
        state: &State,
        channel: Channel,
        deferred_ids: &BTreeSet<NotificationId>,
    ) -> Option<FirstSend> {
        match self.room(channel) {
            Room::Anywhere(0) => None,
            Room::Anywhere(_) => state.next_claim(channel, deferred_ids, self.now()),
            Room::UrgentOnly(_) => {
                state.next_claim_where(channel, deferred_ids, self.now(), |send| is_urgent(state, send))
            }
            Room::ByDestination { claimed_max, claimed, lookups_max, .. } => {
                let incidents = (self.incidents)();
                let lookups = Cell::new(0);
                state.next_claim_where(channel, deferred_ids, self.now(), |send| {
                    if lookups.replace(lookups.get() + 1) >= lookups_max {
                        return false;
                    }
                    let destination = self.destination(&incidents, state, send.id);
                    claimed.get(&destination).is_none_or(|claimed| *claimed < claimed_max)
                })
            }
        }
    }

    /// Returns a notification's destination, or an empty string if its address is unknown. A claim with an unknown
    /// address finishes without contacting a provider.
    pub(super) fn destination(
        &self,
        incidents: &IncidentsState,
        state: &State,
        id: NotificationId,
    ) -> String {
        let known = state.notifications.get(&id).zip(state.pages.get(&id.page()));
        let destination = known.and_then(|(notification, page)| {
            let contact = &notification.contact;
            let recipient = Recipient::of(page.recipient, contact.channel, contact.id);
            if let Some(destination) = compose::fixed_destination(contact.channel, recipient) {
                return Some(destination.to_owned());
            }
            let to = Addressee::for_contact(incidents, recipient, contact, &self.keyring).ok()??;
            Some(compose::destination(contact.channel, &to.address))
        });
        destination.unwrap_or_default()
    }

    fn room(&self, channel: Channel) -> Room {
        let total = self.capacity.free(channel, self.clock.monotonic());
        if total == 0 {
            return self.room_when_full(channel);
        }
        let Some(claimed_max) = channel.spec().limits.claimed_per_destination else {
            return Room::Anywhere(total);
        };
        let claimed = self.capacity.claimed_by_destination(channel);
        match claimed.values().copied().max().unwrap_or_default() {
            busiest if busiest <= claimed_max / 2 => Room::Anywhere(total.min(claimed_max - busiest)),
            _ => Room::ByDestination { total, claimed_max, claimed, lookups_max: usize::MAX },
        }
    }

    /// Returns the capacity that remains when the channel's regular capacity is exhausted, or its circuit is open.
    fn room_when_full(&self, channel: Channel) -> Room {
        let urgent = self.capacity.free_while_open(channel, self.clock.monotonic());
        if urgent > 0 {
            return Room::UrgentOnly(urgent);
        }
        match self.capacity.free_in_reserve(channel) {
            0 => Room::Anywhere(0),
            total => Room::ByDestination {
                total,
                claimed_max: SendLimits::RESERVED_PER_DESTINATION,
                claimed: self.capacity.claimed_by_destination(channel),
                lookups_max: RESERVE_LOOKUPS_MAX,
            },
        }
    }
}

fn is_urgent(state: &State, send: &FirstSend) -> bool {
    state.pages.get(&send.id.page()).is_some_and(|page| page.is_urgent())
}
