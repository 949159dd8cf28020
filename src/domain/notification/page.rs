//! A page to one user, and the steps in which that user's contact methods are notified.

use pd_base::time::Timestamp;
use serde::{Deserialize, Serialize};

use super::purpose::Purpose;
use crate::id::{
    ContactMethodId, IncidentNumber, NotificationRuleId, PageSourceId, RecipientId, zero_if_none,
};
use crate::incident::PageId;
use crate::object::sealed::Sealed;
use crate::user::{Channel, ContactMethod, NotificationRule, Occasion, Urgency, User};

/// The data that the notify stage needs to page one recipient. See [`Fact::UserPaged`](crate::fact::Fact::UserPaged).
#[derive(Clone, PartialEq, Debug, Serialize, Deserialize)]
pub struct UserPaged {
    pub page: PageId,
    /// The incident, or `None` for a test message or a message about a shift.
    #[serde(with = "zero_if_none")]
    pub number: Option<IncidentNumber>,
    /// The source that the page is attributed to. During an alert storm, a source's first page is sent on its own
    /// and later ones are bundled.
    #[serde(rename = "service")]
    pub source: PageSourceId,
    #[serde(rename = "user")]
    pub recipient: RecipientId,
    pub urgency: Urgency,
    #[serde(default, skip_serializing_if = "Purpose::is_triggered")]
    pub purpose: Purpose,
    pub at: Timestamp,
    /// Whether an earlier message with an unknown outcome may have reached the user already.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub may_repeat: bool,
    /// The planned notifications, ordered by due time.
    pub steps: Vec<PageStep>,
    /// The user's other contact methods, which are used immediately if a message's outcome is unknown.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub spare: Vec<PageContact>,
}

/// One planned notification of a page.
#[derive(Clone, PartialEq, Debug, Serialize, Deserialize)]
pub struct PageStep {
    /// The user's notification rule. `None` if there is no rule for this urgency, in which case the first contact
    /// method is used.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub rule: Option<NotificationRuleId>,
    pub due: Timestamp,
    pub contact: PageContact,
}

/// The copy of a contact method that is stored in a page.
#[derive(Clone, PartialEq, Debug, Serialize, Deserialize)]
pub struct PageContact {
    pub id: ContactMethodId,
    pub channel: Channel,
    pub address: Sealed,
    /// A webhook's secret.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub secret: Option<Sealed>,
    /// The phone number's country code. It is set only if the number was changed or removed, because the code can
    /// then no longer be looked up on the contact method. Since format 7.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub country_code: Option<u16>,
}

pub(crate) fn usable_methods(user: &User) -> impl Iterator<Item = &ContactMethod> {
    user.contact_methods.iter().filter(|method| !method.is_oversized())
}

/// Returns the steps of a page that starts at `now`, ordered by due time. The steps follow the user's notification
/// rules for this urgency. If the user has no such rules, their first contact method is notified immediately.
pub fn page_steps(user: &User, urgency: Urgency, now: Timestamp) -> Vec<PageStep> {
    let step = |rule: &NotificationRule| {
        let contact = page_contact(usable_methods(user).find(|method| method.id == rule.contact_method)?);
        Some(PageStep { rule: Some(rule.id), due: now.plus(rule.delay), contact })
    };
    let rules = user.rules_for(Occasion::Page, urgency);
    let mut steps: Vec<_> = rules.filter_map(step).collect();
    steps.sort_by_key(|step| step.due);
    if steps.is_empty() {
        let first = usable_methods(user).next();
        steps.extend(first.map(|method| PageStep { rule: None, due: now, contact: page_contact(method) }));
    }
    steps
}

pub(crate) fn page_contact(method: &ContactMethod) -> PageContact {
    PageContact {
        id: method.id,
        channel: method.channel,
        address: method.address.clone(),
        secret: method.secret.clone(),
        country_code: None,
    }
}
