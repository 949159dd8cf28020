//! `pd user test` and `pd user verify`: check that messages reach a user.

use std::time::Duration;

use pd_base::encoding::shell_quote;
use pd_base::kind::Kind;
use pd_client::{Client, Typed};
use pd_wire::endpoint::Call;
use pd_wire::endpoints;
use pd_wire::rest::contact_method::{ContactHealth, ContactMethod, Verification};
use pd_wire::rest::envelope::Many;
use pd_wire::rest::envelope::One;
use serde::Serialize;

use super::describe_contact_method;
use crate::error::Exit;
use crate::lookup;
use crate::output::{Cell, Column, Tone, column, escape, shrinking};
use crate::session::Session;
use crate::time_args::length;

pub(crate) const POLL_INTERVAL: Duration = Duration::from_millis(300);
/// How often to poll for an acknowledgment. This is less frequent than polling for a delivery result, because
/// people take longer to respond than providers do.
const ACK_POLL_INTERVAL: Duration = Duration::from_secs(1);
/// How long to wait for a delivery result. This covers the 40 seconds that a provider has to respond, plus the time
/// that the message spends queued.
pub(crate) const RESULT_TIMEOUT: Duration = Duration::from_secs(60);

const TEST_EXAMPLES: &str = "\
Examples:
  $ pd user test
  $ pd user test ann
  $ pd user test ann -o json
  $ pd user test ann --wait 5m

Exits with code 0 if at least one test page was sent (with --wait, acknowledged), and 1 otherwise.";

/// Send a test page to each of a user's contact methods
///
/// A test page is as loud as a high-urgency page, and you acknowledge it the same way. Prints the result for each
/// contact method: sent, failed (with the reason) or unconfirmed. For a new phone number, chat or push address, the
/// message includes a code for `pd user verify`.
#[derive(Debug, clap::Args)]
#[command(after_long_help = TEST_EXAMPLES)]
pub struct Test {
    /// User name, email or ID [default: you]
    #[arg(value_name = "USER")]
    pub user: Option<String>,
    /// Wait up to this long for an acknowledgment, such as 5m
    #[arg(long, value_name = "DURATION", value_parser = length)]
    pub wait: Option<Duration>,
}

const VERIFY_EXAMPLES: &str = "\
Examples:
  $ pd user verify 123456
  $ pd user verify 123456 --user ann";

/// Verify a new contact method using the code sent to it
#[derive(Debug, clap::Args)]
#[command(after_long_help = VERIFY_EXAMPLES)]
pub(super) struct Verify {
    /// Verification code
    #[arg(value_name = "CODE")]
    code: String,
    /// User who received the code [default: you]
    #[arg(long, value_name = "USER")]
    user: Option<String>,
}

const CARD_EXAMPLES: &str = "\
Examples:
  $ pd user card
  $ pd user card > pd.vcf";

/// Print a contact card (vCard) for this server
///
/// The card contains the phone numbers and email addresses that notifications come from. Add it to your phone's
/// contacts and allow it to bypass Do Not Disturb.
#[derive(Debug, clap::Args)]
#[command(after_long_help = CARD_EXAMPLES)]
pub(super) struct Card {}

#[derive(Serialize)]
struct TestResult {
    #[serde(flatten)]
    method: Typed<ContactMethod>,
    /// One of `sent`, `failed`, `unconfirmed` or `pending`. With `--wait`, it can also be `answered`.
    result: String,
    reason: String,
}

const COLUMNS: [Column<TestResult>; 5] = [
    column("RESULT", |tested, _| Cell::new(&tested.result).tone(tone(&tested.result))),
    shrinking("CONTACT METHOD", |tested, _| Cell::new(&tested.method.address)),
    column("LABEL", |tested, _| Cell::new(&tested.method.label)),
    shrinking("REASON", |tested, _| Cell::new(&tested.reason)),
    column("ID", |tested, _| Cell::new(&tested.method.head.id)),
];

fn tone(result: &str) -> Tone {
    match result {
        "sent" | "answered" => Tone::Good,
        "failed" => Tone::Bad,
        _ => Tone::Warning,
    }
}

pub async fn test(session: &mut Session, args: Test) -> anyhow::Result<Exit> {
    session.out.check_columns(&COLUMNS)?;
    let client = session.client().await?;
    let user = lookup::id(&client, Kind::User, args.user.as_deref().unwrap_or("me")).await?;
    let request = endpoints::SEND_TEST_PAGE.call_at(&user);
    let before = client.many::<ContactMethod>(&request.with_key(session.fresh_key())).await?;
    let mut pending: Vec<_> = before.iter().collect();
    let started = session.clock().monotonic();
    let list = endpoints::LIST_CONTACT_METHODS.call_at(&user);
    let mut results = Vec::new();
    while !pending.is_empty() && session.clock().monotonic().saturating_sub(started) < RESULT_TIMEOUT {
        session.clock().sleep(POLL_INTERVAL).await;
        for method in client.many::<ContactMethod>(&list).await? {
            let index = pending
                .iter()
                .position(|old| old.head.id == method.head.id && has_new_result(&old.health, &method.health));
            if let Some(index) = index {
                pending.remove(index);
                let result = method.health.last_result.clone().unwrap_or_default();
                let reason = method.health.last_failure.clone().unwrap_or_default();
                results.push(report(session, TestResult { method, result, reason })?);
            }
        }
    }
    for method in pending.into_iter().cloned() {
        let reason = "no result after one minute; check later with `pd user show`".to_owned();
        results.push(report(session, TestResult { method, result: "pending".to_owned(), reason })?);
    }
    let is_sent = |tested: &TestResult| tested.result == "sent";
    if session.out.is_text()
        && results.iter().any(|tested| is_sent(tested) && tested.method.health.unverified)
    {
        // Without `--user`, the code would be checked against the user who owns the API token.
        let user_option = if args.user.is_some() { format!(" --user {user}") } else { String::new() };
        session.out.note(&format!(
            "to verify a new contact method, use the code sent to it: pd user verify CODE{user_option}"
        ));
    }
    let mut has_passed = results.iter().any(is_sent);
    if let Some(wait) = args.wait.filter(|_| results.iter().any(|tested| tested.result != "failed")) {
        let acknowledged = wait_for_acknowledgment(session, &client, &list, &before, wait).await?;
        has_passed = acknowledged.is_some();
        if let Some(method) = acknowledged {
            results.retain(|tested| tested.method.head.id != method.head.id);
            let acknowledged = TestResult { method, result: "answered".to_owned(), reason: String::new() };
            results.push(report(session, acknowledged)?);
        } else {
            session.out.note("the test page was not acknowledged in time");
        }
    } else if has_passed && session.out.is_text() {
        let user_arg = escape(&shell_quote(args.user.as_deref().unwrap_or("me")));
        session.out.note(&format!(
            "acknowledge the test like a real page, then check with `pd user show {user_arg}`"
        ));
    }
    if !session.out.is_prose() {
        let now = session.now();
        session.out.list("contact_method", &results, &COLUMNS, now)?;
    }
    Ok(if has_passed { Exit::Ok } else { Exit::Failed })
}

/// Waits up to `wait` for the test page to be acknowledged, and returns the contact method that was used. As with a
/// real page, one acknowledgment is enough.
async fn wait_for_acknowledgment(
    session: &Session,
    client: &Client,
    list: &Call<Many<ContactMethod>>,
    before: &[Typed<ContactMethod>],
    wait: Duration,
) -> anyhow::Result<Option<Typed<ContactMethod>>> {
    let is_acknowledged = |new: &Typed<ContactMethod>| {
        let old = before.iter().find(|old| old.head.id == new.head.id);
        old.is_some_and(|old| old.health.test_answered_at < new.health.test_answered_at)
    };
    let started = session.clock().monotonic();
    loop {
        let acknowledged = client.many::<ContactMethod>(list).await?.into_iter().find(is_acknowledged);
        if acknowledged.is_some() || session.clock().monotonic().saturating_sub(started) >= wait {
            return Ok(acknowledged);
        }
        session.clock().sleep(ACK_POLL_INTERVAL).await;
    }
}

/// Whether a delivery result was recorded between `before` and `after`.
pub(crate) fn has_new_result(before: &ContactHealth, after: &ContactHealth) -> bool {
    before.last_sent_at != after.last_sent_at || before.last_failed_at != after.last_failed_at
}

/// Prints a result immediately if the output is human-readable, and returns it.
fn report(session: &mut Session, tested: TestResult) -> anyhow::Result<TestResult> {
    if session.out.is_prose() {
        let TestResult { method, result, reason } = &tested;
        let reason = if reason.is_empty() { String::new() } else { format!(": {}", escape(reason)) };
        let result = tone(result).paint(&format!("{:<12}", escape(result)));
        session.out.text(&format!("{result}{}{reason}", describe_contact_method(method)))?;
    }
    Ok(tested)
}

pub(super) async fn verify(session: &mut Session, args: Verify) -> anyhow::Result<Exit> {
    let client = session.client().await?;
    let user = lookup::id(&client, Kind::User, args.user.as_deref().unwrap_or("me")).await?;
    let body = One(Verification { code: args.code });
    let request = endpoints::VERIFY_CONTACT_METHOD.send_to(&user, body);
    let method = client.submit(request).await?;
    let now = session.now();
    session.out.object(
        "contact_method",
        &method,
        |_| format!("verified {}", describe_contact_method(&method)),
        now,
    )?;
    if method.health.sign_in_blocked {
        session.out.note(&format!("this contact method {}", super::NO_SIGN_IN_CODES));
    }
    Ok(Exit::Ok)
}

pub(super) async fn card(session: &mut Session, _: Card) -> anyhow::Result<Exit> {
    let client = session.client().await?;
    let card = client.one(&endpoints::GET_CONTACT_CARD.call()).await?;
    if !session.out.is_prose() {
        let now = session.now();
        session.out.object("contact_card", &card, |_| String::new(), now)?;
        return Ok(Exit::Ok);
    }
    session.out.write_untrusted(card.vcard.as_bytes())?;
    if card.senders.is_empty() {
        session.out.note("no configured provider has a phone number or email address");
    } else {
        session.out.note(&format!("on your phone, open {}", escape(&card.url)));
    }
    Ok(Exit::Ok)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn delivery_result_is_new_only_if_contact_health_changed() {
        let at = |second: u8| Some(format!("2026-01-05T07:00:0{second}.000Z"));
        let old = ContactHealth {
            last_result: Some("sent".to_owned()),
            last_sent_at: at(0),
            ..ContactHealth::default()
        };
        let again = ContactHealth { last_sent_at: at(1), ..old.clone() };
        let failed =
            ContactHealth { last_result: Some("failed".to_owned()), last_failed_at: at(1), ..old.clone() };
        assert_eq!([&old, &again, &failed].map(|new| has_new_result(&old, new)), [false, true, true]);
        assert!(has_new_result(&ContactHealth::default(), &old));
    }
}
