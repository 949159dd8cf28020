//! Decides who is paged and when: escalation, retries and holds.

pub(crate) mod escalation;
pub(crate) mod hold;
pub(crate) mod manual_page;
pub(crate) mod outage_pages;
pub(crate) mod outcomes;
pub(crate) mod page;
pub(crate) mod retry;
pub(crate) mod time_off;
