//! Interprets Twilio's responses and error codes to determine whether a message was accepted. For a failure, this
//! module also determines who is at fault and how to fix the problem.

use std::time::Duration;

use pd_pipeline::notify::transport::{Fault, Outcome};
use reqwest::StatusCode;

use super::NAME;
use crate::provider_client::ProviderResponse;
use crate::replies::DeliveryFailure;

const LOGIN: &str = "check `account`, `token_file`, `key` and `secret_file` in [deliver.twilio]";
const BALANCE: &str = "add funds to the Twilio account or reactivate it in the Twilio Console";
const TRIAL: &str = "upgrade the Twilio account: trial accounts can only send Twilio's predefined messages, and only to \
     verified numbers";
const UNVERIFIED: &str =
    "verify the number in the Twilio Console, or upgrade the account and get its compliance profile approved";
const TOLL_FREE: &str =
    "complete toll-free verification in the Twilio Console, or send from a different number";
const FROM: &str = "set `from` and `voice_from` in [deliver.twilio] to numbers in this Twilio account that can \
                    reach the destination";
const SERVICE: &str =
    "check that the messaging service set as `from` in [deliver.twilio] has a number that can send SMS";
const COUNTRY: &str = "enable messages and calls to this country under geo permissions in the Twilio Console";
const CALLBACK: &str =
    "set `public_url` to a URL that Twilio can reach, or set `callbacks = false` in [deliver.twilio]";
const REGISTER: &str =
    "register the number for A2P 10DLC in the Twilio Console, or send from a different number";
const DAILY_LIMIT: &str = "ask Twilio for a higher daily limit";
const OTHER: &str = "look up the error at https://www.twilio.com/docs/api/errors";

/// Returns who is at fault for an error code, or `None` if the code is not recognized.
fn fault(code: u64) -> Option<Fault> {
    let account = |todo| Fault::Provider { todo: Some(todo) };
    Some(match code {
        // The number is invalid, unreachable, a landline, a premium number, or unsubscribed.
        21201
        | 21211
        | 21214
        | 21217
        | 21265
        | 21266
        | 21267
        | 21407
        | 21610
        | 21614
        | 21635
        | 30003..=30006 => Fault::Recipient,
        30007 => Fault::Message,
        20003 | 20404 => account(LOGIN),
        10001 | 20005 | 30002 | 90010 => account(BALANCE),
        10002 | 21607 | 572_006 | 573_002 => account(TRIAL),
        21219 | 21608 | 572_005 | 573_005 => account(UNVERIFIED),
        30032 => account(TOLL_FREE),
        30034 => account(REGISTER),
        21210 | 21212 | 21213 | 21601 | 21603 | 21606 | 21612 | 21659 | 21660 | 21661 => account(FROM),
        21701..=21705 => account(SERVICE),
        21215 | 21408 => account(COUNTRY),
        21205 | 21502 | 21609 => account(CALLBACK),
        63038 => account(DAILY_LIMIT),
        10004 | 14107 | 20429 | 21611 | 30001 => Fault::Provider { todo: None },
        _ => return None,
    })
}

/// Returns who is at fault for a rejected request. An unknown error code is blamed on the provider, so that the
/// next provider is tried.
fn rejection_fault(code: Option<u64>) -> Fault {
    code.and_then(fault).unwrap_or(Fault::Provider { todo: Some(OTHER) })
}

/// Interprets a delivery report. Returns `None` if the message or call may have reached its recipient.
pub(super) fn reported_failure(
    status: &str,
    answered_by: &str,
    code: Option<u64>,
) -> Option<DeliveryFailure> {
    let reason = failure(status, answered_by, code)?;
    // Most failure reports concern a single phone, so an unknown code is blamed on the recipient, not on Twilio.
    let fault = code.and_then(fault).unwrap_or(Fault::Recipient);
    Some(DeliveryFailure { provider: NAME.to_owned(), fault, reason })
}

/// Returns the outcome of a request to create a message or a call.
pub(super) fn outcome(response: &ProviderResponse) -> Outcome {
    let body = response.json();
    let text = |key: &str| body[key].as_str().unwrap_or_default();
    if response.status.is_success() {
        let code = body["error_code"].as_u64();
        return match (text("sid"), failure(text("status"), "", code)) {
            ("", _) => Outcome::Unknown { reason: format!("{} without a message SID", response.status) },
            (sid, None) => Outcome::sent(sid.to_owned()),
            // Twilio created the resource and immediately marked it as failed.
            (_, Some(reason)) if code.is_none() => Outcome::Permanent { reason },
            (_, Some(reason)) => rejection_fault(code).outcome(reason, None),
        };
    }
    let code = body["code"].as_u64().filter(|code| *code != 0);
    let reason = match (text("message"), code) {
        ("", _) => response.status.to_string(),
        (message, Some(code)) => format!("{} ({code})", message.trim_end_matches('.')),
        (message, None) => message.to_owned(),
    };
    let unavailable = |after: Option<Duration>, todo| Outcome::Retry { reason: reason.clone(), after, todo };
    match response.status {
        // Twilio documents that these requests were not processed.
        StatusCode::TOO_MANY_REQUESTS | StatusCode::SERVICE_UNAVAILABLE => {
            unavailable(response.retry_after, None)
        }
        // Twilio warns that the message may have been sent.
        status if status.is_server_error() => Outcome::Unknown { reason },
        StatusCode::UNAUTHORIZED => unavailable(None, Some(LOGIN)),
        // This rejection has no error code.
        _ if code.is_none() && reason.to_lowercase().contains("trial account") => {
            unavailable(None, Some(TRIAL))
        }
        _ if code == Some(21610) => Outcome::Permanent {
            reason: format!("{reason}: text START to the sending number to opt back in"),
        },
        _ => rejection_fault(code).outcome(reason, response.retry_after),
    }
}

/// Returns why a message or call did not reach its recipient, or `None` if it may have been delivered.
fn failure(status: &str, answered_by: &str, code: Option<u64>) -> Option<String> {
    if answered_by.starts_with("machine") || answered_by == "fax" {
        return Some("the call went to voicemail".to_owned());
    }
    let status = match status {
        "undelivered" => "not delivered",
        "failed" => "failed",
        "canceled" => "canceled",
        "busy" => "busy",
        "no-answer" => "nobody answered the call",
        _ => return None,
    };
    let why = match code {
        None => return Some(status.to_owned()),
        Some(21610) => "the recipient opted out with STOP and must text START",
        Some(30001 | 30036) => "the message expired in the queue",
        Some(30002) => "the Twilio account is suspended",
        Some(30003) => "the phone is off or has no signal",
        Some(30004) => "the recipient or carrier blocked the message",
        Some(30005) => "the number does not exist",
        Some(30006) => "the number is a landline or the carrier is unreachable",
        Some(30007) => "the carrier filtered it as spam",
        Some(30032) => {
            return Some(format!("{status}: carriers are blocking the sending number: {TOLL_FREE}"));
        }
        Some(30034) => "the sending number is not registered with the carriers",
        Some(code) => return Some(format!("{status} (Twilio error {code})")),
    };
    Some(format!("{status}: {why}"))
}

#[cfg(test)]
#[expect(clippy::unwrap_used, reason = "a test")]
mod tests {
    use serde_json::json;

    use super::*;

    fn response(status: u16, body: &serde_json::Value) -> ProviderResponse {
        let status = StatusCode::from_u16(status).unwrap();
        let retry_after = Some(Duration::from_secs(7));
        let body = body.to_string().into_bytes();
        ProviderResponse { status, retry_after, body, ..ProviderResponse::default() }
    }

    #[test]
    fn api_response_determines_delivery_outcome() {
        let after = Some(Duration::from_secs(7));
        for (status, code, expected) in [
            (400, 21211, "refused"),
            (400, 21610, "refused"),
            (400, 21614, "refused"),
            (401, 20003, LOGIN),
            (404, 20404, LOGIN),
            (403, 20005, BALANCE),
            (400, 21608, UNVERIFIED),
            (400, 572_006, TRIAL),
            (400, 30032, TOLL_FREE),
            (400, 21606, FROM),
            (400, 21408, COUNTRY),
            (400, 21609, CALLBACK),
            (400, 99999, OTHER),
            (429, 20429, "later"),
            (503, 20503, "later"),
            (400, 21611, "later"),
            (500, 20500, "unknown"),
            (502, 0, "unknown"),
        ] {
            let body = json!({"code": code, "message": "It says so.", "status": status});
            let reason = if code == 0 { "It says so.".to_owned() } else { format!("It says so ({code})") };
            match outcome(&response(status, &body)) {
                Outcome::Permanent { reason: actual } => {
                    assert!(expected == "refused" && actual.starts_with(&reason), "{code}: {actual}");
                }
                Outcome::Retry { reason: actual, after: wait, todo } => {
                    assert_eq!((actual, todo.unwrap_or("later")), (reason, expected));
                    assert_eq!(wait, after.filter(|_| todo.is_none()), "{code}");
                }
                other => assert_eq!((other, expected), (Outcome::Unknown { reason }, "unknown")),
            }
        }
        let sent = outcome(&response(201, &json!({"sid": "SM1", "status": "queued"})));
        assert_eq!(sent, Outcome::sent("SM1"));
        // A success response that is not from Twilio, such as a captive portal's login page, has an unknown
        // outcome.
        assert!(matches!(outcome(&response(200, &json!("hello"))), Outcome::Unknown { .. }));
    }

    #[test]
    fn delivery_status_maps_to_failure_reason() {
        for (status, answered_by, code, expected) in [
            ("delivered", "", None, None),
            ("sent", "", None, None),
            ("completed", "human", None, None),
            ("completed", "unknown", None, None),
            ("undelivered", "", Some(30003), Some("not delivered: the phone is off or has no signal")),
            ("failed", "", Some(31000), Some("failed (Twilio error 31000)")),
            ("no-answer", "", None, Some("nobody answered the call")),
            ("in-progress", "machine_start", None, Some("the call went to voicemail")),
        ] {
            assert_eq!(failure(status, answered_by, code).as_deref(), expected, "{status}");
        }
    }

    #[test]
    fn error_code_determines_who_is_at_fault() {
        let account = |todo| Fault::Provider { todo: Some(todo) };
        for (code, expected) in [
            (Some(30034), account(REGISTER)),
            (Some(30002), account(BALANCE)),
            (Some(30032), account(TOLL_FREE)),
            (Some(30001), Fault::Provider { todo: None }),
            (Some(30007), Fault::Message),
            (Some(30003), Fault::Recipient),
            (Some(30008), Fault::Recipient),
            (None, Fault::Recipient),
        ] {
            assert_eq!(reported_failure("undelivered", "", code).unwrap().fault, expected, "{code:?}");
        }
    }

    #[test]
    fn trial_account_error_suggests_upgrade() {
        let reason =
            "Invalid or disallowed parameters provided - trial accounts have limited parameter access";
        let rejected = outcome(&response(400, &json!({"code": 0, "message": reason})));
        assert_eq!(rejected, Outcome::Retry { reason: reason.to_owned(), after: None, todo: Some(TRIAL) });
    }

    #[test]
    fn message_that_fails_immediately_is_not_counted_as_sent() {
        let created = |code: u32| {
            outcome(&response(201, &json!({"sid": "SM1", "status": "failed", "error_code": code})))
        };
        assert!(matches!(created(21610), Outcome::Permanent { reason } if reason.ends_with("text START")));
        assert!(
            matches!(created(30032), Outcome::Retry { reason, todo: Some(TOLL_FREE), .. } if reason.ends_with(TOLL_FREE))
        );
    }
}
