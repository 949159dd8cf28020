//! The difference between two versions of an incident, in pieces that fit into a journal entry.

use pd_base::fields::is_default;
use serde::{Deserialize, Serialize};

use super::{Alert, Incident, LogEntry};

/// Maximum number of alerts in a patch. The same limit applies to timeline entries.
const ITEMS_MAX: usize = 12;

#[derive(Clone, PartialEq, Debug, Serialize, Deserialize)]
pub struct IncidentPatch {
    /// The new version, without its alerts and timeline.
    pub fields: Incident,
    /// The alerts that were added or changed, by index.
    pub alerts: Vec<(usize, Alert)>,
    /// The timeline entries that were added or changed, by position.
    pub entries: Vec<(usize, LogEntry)>,
    pub timeline_len: usize,
    /// Whether the incident returns from the archive, and so is not a new one.
    #[serde(default, skip_serializing_if = "is_default")]
    pub was_archived: bool,
}

impl IncidentPatch {
    /// Returns at least one patch. Applied in order, the patches turn `old` into `new`.
    pub(crate) fn between(old: Option<&Incident>, mut new: Incident) -> Vec<Self> {
        let timeline_len = new.timeline.len();
        let mut alerts = changed(old.map_or(&[], |old| &old.alerts), std::mem::take(&mut new.alerts));
        let mut entries = changed(old.map_or(&[], |old| &old.timeline), std::mem::take(&mut new.timeline));
        let mut patches = Vec::new();
        loop {
            let alerts = Vec::from_iter(alerts.by_ref().take(ITEMS_MAX));
            let entries = Vec::from_iter(entries.by_ref().take(ITEMS_MAX));
            if alerts.is_empty() && entries.is_empty() && !patches.is_empty() {
                return patches;
            }
            patches.push(Self { fields: new.clone(), alerts, entries, timeline_len, was_archived: false });
        }
    }

    pub fn apply(&self, old: Option<&Incident>) -> Incident {
        let mut new = self.fields.clone();
        if let Some(old) = old {
            new.alerts.clone_from(&old.alerts);
            new.timeline.clone_from(&old.timeline);
            new.revision = new.revision.max(old.revision).saturating_add(1);
        } else if self.was_archived {
            // The archive would otherwise keep its old version.
            new.revision = new.revision.saturating_add(1);
        }
        overwrite(&mut new.alerts, &self.alerts);
        overwrite(&mut new.timeline, &self.entries);
        new.timeline.truncate(self.timeline_len);
        new
    }
}

fn changed<T: PartialEq>(old: &[T], new: Vec<T>) -> impl Iterator<Item = (usize, T)> {
    new.into_iter().enumerate().filter(|(index, item)| old.get(*index) != Some(item))
}

fn overwrite<T: Clone>(items: &mut Vec<T>, changes: &[(usize, T)]) {
    for (index, item) in changes {
        match items.get_mut(*index) {
            Some(old) => old.clone_from(item),
            None => items.push(item.clone()),
        }
    }
}
