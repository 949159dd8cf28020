//! Records the events that were accepted but had no effect on any alert, and why they had none.

use std::sync::Arc;
use std::time::Duration;

use imbl::{OrdMap, Vector};
use pd_base::fields::is_default;
use pd_base::time::Timestamp;
use serde::{Deserialize, Serialize};
use strum::{EnumDiscriminants, VariantArray};

use crate::event::rule::RuleRef;
use crate::event::{DedupKey, EventAction, EventAddress};
use crate::id::IntegrationId;

/// Maximum number of records for each integration and kind of reason. Each kind has its own limit, so routine
/// events cannot evict rare ones.
pub(crate) const UNAPPLIED_MAX: usize = 200;
const UNAPPLIED_KEPT_FOR: Duration = Duration::from_secs(30 * 24 * 60 * 60);
pub const SUMMARY_CHARS_MAX: usize = 200;

#[derive(Clone, PartialEq, Eq, Debug, Serialize, Deserialize)]
pub struct Unapplied {
    pub integration: IntegrationId,
    pub address: EventAddress,
    pub accepted_at: Timestamp,
    pub action: EventAction,
    pub dedup_key: DedupKey,
    /// The summary of a trigger, or a description of an ignored payload.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub summary: Option<Arc<str>>,
    pub reason: Reason,
    /// Number of later events in the same batch that had no effect for the same kind of reason. Those events are
    /// counted but not recorded individually.
    #[serde(default, skip_serializing_if = "is_default")]
    pub more: u64,
}

#[derive(Clone, PartialEq, Eq, Debug, Serialize, Deserialize, EnumDiscriminants)]
#[serde(rename_all = "snake_case")]
#[strum_discriminants(name(ReasonKind), derive(PartialOrd, Ord, VariantArray))]
pub enum Reason {
    /// The translator determined that the payload is not an alert. The string explains why.
    Ignored(Arc<str>),
    Dropped(RuleRef),
    ServiceDisabled,
    NoOpenAlert,
    /// A later event for the same alert has already been seen.
    Outdated,
    /// The event's idempotency key has been seen before.
    Retry,
}

pub(crate) type ListKey = (IntegrationId, ReasonKind);

impl Unapplied {
    pub(crate) fn list_key(&self) -> ListKey {
        (self.integration, ReasonKind::from(&self.reason))
    }
}

#[derive(Clone, PartialEq, Debug, Default)]
pub struct UnappliedLists(OrdMap<ListKey, Vector<Arc<Unapplied>>>);

impl UnappliedLists {
    /// Iterates over all records, one list at a time. Within a list, records are in the order in which their events
    /// were decided.
    pub fn iter(&self) -> impl Iterator<Item = &Arc<Unapplied>> {
        self.0.values().flatten()
    }

    pub fn at(&self, integration: IntegrationId, address: EventAddress) -> Option<&Arc<Unapplied>> {
        let lists = ReasonKind::VARIANTS.iter().filter_map(|kind| self.0.get(&(integration, *kind)));
        lists.flatten().find(|record| record.address == address)
    }

    pub(crate) fn push(&mut self, new: Arc<Unapplied>) {
        let since = new.accepted_at.minus(UNAPPLIED_KEPT_FOR);
        let list = self.0.entry(new.list_key()).or_default();
        list.push_back(new);
        while list.len() > UNAPPLIED_MAX || list.front().is_some_and(|oldest| oldest.accepted_at < since) {
            list.pop_front();
        }
    }

    pub(crate) fn remove_integration(&mut self, id: IntegrationId) {
        for kind in ReasonKind::VARIANTS {
            self.0.remove(&(id, *kind));
        }
    }
}
