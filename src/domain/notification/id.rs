//! Notification IDs. The same ID is never sent to a receiver twice, unless that receiver deduplicates.

use std::fmt;
use std::str::FromStr;

use serde::{Deserialize, Serialize};

use crate::incident::PageId;

/// Identifies a notification by its page and its index within that page.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
pub struct NotificationId {
    page: PageId,
    n: u32,
}

impl NotificationId {
    pub const fn new(page: PageId, n: u32) -> Self {
        Self { page, n }
    }

    pub const fn page(self) -> PageId {
        self.page
    }

    /// Returns the zero-based index within the page. Notifications that were planned with the page come before
    /// those added later.
    pub const fn n(self) -> u32 {
        self.n
    }
}

impl fmt::Display for NotificationId {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{}-{}-{}", self.page.epoch(), self.page.n(), self.n)
    }
}

impl fmt::Debug for NotificationId {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        fmt::Display::fmt(self, f)
    }
}

#[derive(Clone, PartialEq, Eq, Debug, thiserror::Error)]
#[error("`{0}` is not a valid notification ID: expected epoch-page-n, such as 0-12-0")]
pub struct InvalidNotificationId(String);

impl FromStr for NotificationId {
    type Err = InvalidNotificationId;

    fn from_str(text: &str) -> Result<Self, InvalidNotificationId> {
        let invalid = || InvalidNotificationId(text.to_owned());
        let mut parts = text.splitn(3, '-');
        let mut part = || parts.next().and_then(|part| part.parse::<u64>().ok()).ok_or_else(invalid);
        let epoch = part()?;
        let page = part()?;
        let n = part()?;
        Ok(Self {
            page: PageId::new(u32::try_from(epoch).map_err(|_| invalid())?, page),
            n: u32::try_from(n).map_err(|_| invalid())?,
        })
    }
}
