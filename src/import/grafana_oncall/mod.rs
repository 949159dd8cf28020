//! Reads an instance of Grafana OnCall, and translates it to configuration. [`fetch()`] and [`Database`] read, the rest is
//! pure.

mod chains;
mod database;
mod fetch;
mod jinja;
mod patterns;
mod people;
mod schedules;
mod series;
mod services;
#[cfg(test)]
mod tests;

pub use self::database::Database;
pub use self::fetch::{Account, fetch};
use pd_base::time::Timestamp;

use crate::TranslatedAccount;
use crate::builder::Builder;
use crate::field::text;

/// `database` has what the API does not give.
pub fn translate(account: &Account, database: Option<&Database>, now: Timestamp) -> TranslatedAccount {
    let mut out = Builder::new(now);
    out.shifts_until = account.shifts_until;
    account.read_errors.iter().for_each(|(what, why)| out.note(what, why));
    people::people(&mut out, account, database);
    account.schedules.iter().for_each(|it| schedules::schedule(&mut out, account, it));
    let chains = chains::chains(&mut out, account, database);
    account.integrations.iter().for_each(|it| services::service(&mut out, account, database, &chains, it));
    for webhook in &account.webhooks {
        out.skip(text(&webhook["name"]), "outgoing webhooks (recreate them with `pd webhook create`)");
    }
    out.finish()
}
