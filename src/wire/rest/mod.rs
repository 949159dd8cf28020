//! Request and response bodies for the parts of PagerDuty's REST API v2 that `pd` supports.
//!
//! Clients use the same types, and parse responses with [`tolerant`](super::tolerant). Times are ISO 8601 strings
//! in UTC. Unknown fields are ignored.
//!
//! In a request, `None` means that the field was omitted, so its value stays unchanged. If null means something
//! different from an omitted field, the field's type is `Option<Option<_>>`.
//!
//! A type named `…Update` is the request body for updating an object. It is also used to create the object, unless
//! there is a separate `…Create` type.

pub mod alert;
pub mod analysis;
pub mod analytics;
pub mod audit;
pub mod business_service;
pub mod change_event;
pub mod chat;
pub mod compat;
pub mod contact_card;
pub mod contact_method;
pub mod drill;
pub mod dry_run;
pub mod email_relay;
pub mod envelope;
pub mod error;
pub mod escalation_policy;
pub mod event;
pub mod event_rule;
pub mod feed;
pub mod forward;
pub mod heartbeat;
pub mod incident;
pub mod integration;
pub mod link;
pub mod log_entry;
pub mod maintenance_window;
pub mod message_preview;
pub mod note;
pub mod notification_rule;
pub mod oncall;
pub mod orchestration;
pub mod overview;
pub mod page;
pub mod preferences;
pub mod priority;
pub mod reference;
pub mod report;
pub mod responder;
pub mod schedule;
pub mod service;
pub mod shift_import;
pub mod shifts;
pub mod sign_in;
pub mod status_update;
pub mod summary;
pub mod tag;
pub mod team;
pub mod team_channel;
pub mod token;
pub mod undo;
pub mod user;
