//! Tests of the rules for schedules and time off.

mod cover;
mod history;
mod schedules;
mod stand_ins;
mod time_off;
mod undo_override;
