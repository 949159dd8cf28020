//! `pd user test` and `pd user verify`: whether messages reach a user.

use std::time::Duration;

use http::Method;
use pd_base::kind::Kind;
use pd_client::Request;
use serde_json::{Value, json};

use super::describe_contact_method;
use crate::error::Exit;
use crate::lookup;
use crate::loose::{field, items, text};
use crate::output::{Cell, Column, Tone, column, escape, shrinking};
use crate::session::Session;

pub(crate) const POLL_INTERVAL: Duration = Duration::from_millis(300);
/// A provider has 40 seconds to answer, and a message may wait for its turn before.
pub(crate) const RESULT_TIMEOUT: Duration = Duration::from_secs(60);

const TEST_EXAMPLES: &str = "\
Examples:
  $ pd user test
  $ pd user test ann
  $ pd user test ann -o json

Exit code: 0 if at least one message was sent, 1 if none was.";

/// Send a test message by each contact method
///
/// Prints what came of each: sent, failed and why, or unconfirmed. At a new telephone number, chat or push address, the
/// message has a code for `pd user verify`.
#[derive(Debug, clap::Args)]
#[command(after_long_help = TEST_EXAMPLES)]
pub(crate) struct Test {
    /// Name, e-mail address or id of the user [default: you]
    #[arg(value_name = "USER")]
    pub(crate) user: Option<String>,
}

const VERIFY_EXAMPLES: &str = "\
Examples:
  $ pd user verify 123456
  $ pd user verify 123456 --user ann";

/// Confirm a new contact method with the code sent there
#[derive(Debug, clap::Args)]
#[command(after_long_help = VERIFY_EXAMPLES)]
pub(super) struct Verify {
    /// Code in the message
    #[arg(value_name = "CODE")]
    code: String,
    /// User who got the code [default: you]
    #[arg(long, value_name = "USER")]
    user: Option<String>,
}

const CARD_EXAMPLES: &str = "\
Examples:
  $ pd user card
  $ pd user card > pd.vcf";

/// Print a contact card with the numbers of this server
///
/// It has the telephone numbers and mail addresses that messages come from. Add it to the contacts of your telephone, and
/// let that contact through at night.
#[derive(Debug, clap::Args)]
#[command(after_long_help = CARD_EXAMPLES)]
pub(super) struct Card {}

const COLUMNS: [Column; 5] = [
    column("RESULT", |it, _| Cell::new(text(&it["result"])).tone(tone(text(&it["result"])))),
    shrinking("CONTACT METHOD", |it, _| field(it, "address")),
    column("LABEL", |it, _| field(it, "label")),
    shrinking("REASON", |it, _| field(it, "reason")),
    column("ID", |it, _| field(it, "id")),
];

fn tone(result: &str) -> Tone {
    match result {
        "sent" => Tone::Good,
        "failed" => Tone::Bad,
        _ => Tone::Warning,
    }
}

pub(crate) async fn test(session: &mut Session, args: Test) -> anyhow::Result<Exit> {
    session.out.check_columns(&COLUMNS)?;
    let client = session.client().await?;
    let user = lookup::id(&client, Kind::User, args.user.as_deref().unwrap_or("me")).await?;
    let request = Request::command(Method::POST, format!("/users/{user}/test_messages"), json!({}));
    let before = client.fetch(&request.with_key(session.fresh_key()), "contact_methods").await?;
    let mut open: Vec<Value> = items(&before).cloned().collect();
    let began = session.clock().monotonic();
    let list = Request::get(format!("/users/{user}/contact_methods"));
    let mut results = Vec::new();
    while !open.is_empty() && session.clock().monotonic().saturating_sub(began) < RESULT_TIMEOUT {
        session.clock().sleep(POLL_INTERVAL).await;
        let methods = client.fetch(&list, "contact_methods").await?;
        for method in items(&methods) {
            let known = open.iter().position(|old| old["id"] == method["id"] && has_news(old, method));
            if let Some(known) = known {
                open.remove(known);
                let (result, reason) = (text(&method["last_result"]), text(&method["last_failure"]));
                results.push(report(session, method, result, reason)?);
            }
        }
    }
    for method in &open {
        let reason = "no result within a minute; `pd user show` has it later";
        results.push(report(session, method, "pending", reason)?);
    }
    if !session.out.is_prose() {
        let now = session.now();
        session.out.list("contact_method", &results, &COLUMNS, now)?;
    }
    let is_sent = |method: &&Value| method["result"] == "sent";
    if session.out.is_text() && results.iter().filter(is_sent).any(|method| method["unverified"] == true) {
        // Without it, the code would be tried for the token's user.
        let whose = if args.user.is_some() { format!(" --user {user}") } else { String::new() };
        session.out.note(&format!(
            "confirm a new contact method with the code in its message: pd user verify CODE{whose}"
        ));
    }
    Ok(if results.iter().any(|method| is_sent(&method)) { Exit::Ok } else { Exit::Failed })
}

/// Whether a result was recorded since.
pub(crate) fn has_news(before: &Value, after: &Value) -> bool {
    ["last_sent_at", "last_failed_at"].iter().any(|name| before[name] != after[name])
}

/// The contact method with its result, which is printed at once for people.
fn report(session: &mut Session, method: &Value, result: &str, reason: &str) -> anyhow::Result<Value> {
    if session.out.is_prose() {
        let reason = if reason.is_empty() { String::new() } else { format!(": {}", escape(reason)) };
        let result = tone(result).paint(&format!("{:<12}", escape(result)));
        session.out.text(&format!("{result}{}{reason}", describe_contact_method(method)))?;
    }
    let mut reported = method.clone();
    (reported["result"], reported["reason"]) = (result.into(), reason.into());
    Ok(reported)
}

pub(super) async fn verify(session: &mut Session, args: Verify) -> anyhow::Result<Exit> {
    let client = session.client().await?;
    let user = lookup::id(&client, Kind::User, args.user.as_deref().unwrap_or("me")).await?;
    let body = json!({"verification": {"code": args.code}});
    let request = Request::command(Method::POST, format!("/users/{user}/verifications"), body);
    let method = client.fetch(&request.with_key(session.fresh_key()), "contact_method").await?;
    let now = session.now();
    session.out.object(
        "contact_method",
        &method,
        |_| format!("confirmed {}", describe_contact_method(&method)),
        now,
    )?;
    Ok(Exit::Ok)
}

pub(super) async fn card(session: &mut Session, _: Card) -> anyhow::Result<Exit> {
    let client = session.client().await?;
    let card = client.fetch(&Request::get("/contact_card"), "contact_card").await?;
    if !session.out.is_prose() {
        let now = session.now();
        session.out.object("contact_card", &card, |_| String::new(), now)?;
        return Ok(Exit::Ok);
    }
    session.out.write_foreign(text(&card["vcard"]).as_bytes())?;
    if items(&card["senders"]).next().is_none() {
        session.out.note("no provider with a telephone number or a mail address is configured");
    } else {
        session.out.note(&format!("on your telephone, open {}", escape(text(&card["url"]))));
    }
    Ok(Exit::Ok)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_a_new_result_counts() {
        let old = json!({"last_result": "sent", "last_sent_at": "2026-01-05T07:00:00.000Z"});
        let again = json!({"last_result": "sent", "last_sent_at": "2026-01-05T07:00:01.000Z"});
        let failed = json!({"last_result": "failed", "last_sent_at": "2026-01-05T07:00:00.000Z",
            "last_failed_at": "2026-01-05T07:00:01.000Z"});
        assert_eq!([&old, &again, &failed].map(|new| has_news(&old, new)), [false, true, true]);
        assert!(has_news(&json!({}), &old));
    }
}
