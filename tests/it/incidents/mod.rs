//! Tests the incident lifecycle, from triggering through escalation to archiving.

mod archived;
mod clock_correction;
mod delayed_resolves;
mod event_details;
mod exact_text;
mod major_incident;
mod messages;
mod paging;
mod queued_resolves;
mod severity;
