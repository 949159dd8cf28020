//! Reads an account over PagerDuty's REST API, and translates it to configuration files.
//!
//! [`fetch()`] sends the requests, [`translate()`] is pure. `pd` has the same API, so the account may also be one of
//! another `pd`.

mod fetch;
mod rotation;
mod services;
mod shifts;
mod translate;

pub use fetch::{Account, fetch};
pub use translate::translate;

use pd_wire::configuration::DAYS;

use crate::{id, items, text};
