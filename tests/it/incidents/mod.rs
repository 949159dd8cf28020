//! Incidents, from the trigger through escalation to the archive.

mod archived;
mod clock_correction;
mod event_details;
mod exact_text;
mod major_incident;
mod messages;
mod paging;
mod severity;
