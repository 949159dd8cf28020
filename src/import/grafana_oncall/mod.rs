//! Reads a Grafana OnCall instance and translates it into a configuration. Only [`fetch()`] and [`Database`] do
//! I/O.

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

/// Translates a fetched account. `database` supplies the data that the API does not expose.
pub fn translate(account: &Account, database: Option<&Database>, now: Timestamp) -> TranslatedAccount {
    let mut out = Builder::new(now);
    out.shifts_until = account.shifts_until;
    account.read_errors.iter().for_each(|(what, why)| out.note(what, why));
    people::people(&mut out, account, database);
    account.schedules.iter().for_each(|schedule| schedules::schedule(&mut out, account, schedule));
    let chains = chains::chains(&mut out, account, database);
    account
        .integrations
        .iter()
        .for_each(|integration| services::service(&mut out, account, database, &chains, integration));
    for webhook in &account.webhooks {
        out.skip(text(&webhook["name"]), "outgoing webhooks (recreate them with `pd webhook create`)");
    }
    out.finish()
}
