//! Reads an account of Opsgenie, and translates it to configuration. [`fetch()`] sends the requests, the rest is pure.

mod conditions;
mod escalations;
mod fetch;
mod keys;
mod people;
mod schedules;
mod services;

use pd_base::time::Timestamp;
use serde_json::Value;

pub use self::fetch::{Account, fetch};
pub use self::keys::Keys;
use crate::TranslatedAccount;
use crate::builder::Builder;
use crate::json::{number, text};
use crate::layers::{DAY, HOUR};

pub fn translate(account: &Account, keys: &Keys, now: Timestamp) -> TranslatedAccount {
    let mut out = Builder::new(now);
    for what in &account.refused {
        out.skip(what, "lists that the API refused");
    }
    account.users.iter().for_each(|it| people::user(&mut out, it));
    account.teams.iter().for_each(|it| people::team(&mut out, it));
    account.schedules.iter().for_each(|it| schedules::schedule(&mut out, it));
    services::services(&mut out, account, keys);
    out.finish()
}

fn in_seconds(amount: &Value, unit: &Value) -> u64 {
    number(amount).saturating_mul(match text(unit) {
        "seconds" => 1,
        "hours" => HOUR,
        "days" => DAY,
        _ => 60,
    })
}

fn delay(value: &Value) -> u64 {
    in_seconds(&value["timeAmount"], &value["timeUnit"])
}
