//! What was accepted and had no effect on any alert, with the reason.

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

/// Of one integration and one kind of reason, so that routine does not displace what is rare.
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
    /// Of a trigger, and of what is ignored.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub summary: Option<Arc<str>>,
    pub reason: Reason,
    /// So many followed at once for this kind of reason, and are only counted.
    #[serde(default, skip_serializing_if = "is_default")]
    pub more: u64,
}

#[derive(Clone, PartialEq, Eq, Debug, Serialize, Deserialize, EnumDiscriminants)]
#[serde(rename_all = "snake_case")]
#[strum_discriminants(name(ReasonKind), derive(PartialOrd, Ord, VariantArray))]
pub enum Reason {
    /// Its translation says why it is no alarm.
    Ignored(Arc<str>),
    Dropped(RuleRef),
    ServiceDisabled,
    NoOpenAlert,
    /// Something later is known of its alert.
    Outdated,
    /// Its sender's id was seen before.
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
    /// Each list in the order in which it was decided.
    pub fn iter(&self) -> impl Iterator<Item = &Arc<Unapplied>> {
        self.0.values().flatten()
    }

    pub fn at(&self, integration: IntegrationId, address: EventAddress) -> Option<&Arc<Unapplied>> {
        let lists = ReasonKind::VARIANTS.iter().filter_map(|kind| self.0.get(&(integration, *kind)));
        lists.flatten().find(|it| it.address == address)
    }

    pub(crate) fn push(&mut self, new: Arc<Unapplied>) {
        let (since, list) =
            (new.accepted_at.minus(UNAPPLIED_KEPT_FOR), self.0.entry(new.list_key()).or_default());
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
