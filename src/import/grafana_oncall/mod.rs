//! Reads an instance of Grafana OnCall, and translates it to configuration. [`fetch()`] and [`Database`] read, the rest is
//! pure.

mod database;
mod fetch;
mod people;
mod schedules;
mod services;

pub use self::database::Database;
pub use self::fetch::{Account, fetch};
use pd_base::time::Timestamp;

use crate::TranslatedAccount;
use crate::builder::Builder;

pub fn translate(account: &Account, database: &Database, now: Timestamp) -> TranslatedAccount {
    let mut out = Builder::new(now);
    people::people(&mut out, account, database);
    account.schedules.iter().for_each(|it| schedules::schedule(&mut out, account, it));
    services::services(&mut out, account, database);
    out.finish()
}
