//! Translates CloudWatch alarms and any other messages delivered through Amazon SNS.

use std::sync::LazyLock;

use aws_lc_rs::signature::{
    RSA_PKCS1_2048_8192_SHA1_FOR_LEGACY_USE_ONLY, RSA_PKCS1_2048_8192_SHA256, UnparsedPublicKey,
};
use base64::prelude::{BASE64_STANDARD, Engine as _};
use pd_base::time::Timestamp;
use pd_domain::event::EventAction;
use pd_domain::event::source_order::SourceOrder;
use regex::Regex;
use serde_json::Value;
use url::{Url, form_urlencoded};

use super::json::{first_text, items, parse_any, pick, text};
use super::{NewEvent, Translation, generic};
use crate::events_v2::lenient::CommonFields;

const CLIENT: &str = "CloudWatch";
/// The maximum subject length that SNS accepts.
const SUBJECT_CHARS_MAX: usize = 100;

/// Matches the prefix of Alertmanager's and Grafana's default subjects. The rest of the subject lists the alert
/// group's labels.
static STATE_IN_SUBJECT: LazyLock<Regex> = LazyLock::new(|| {
    Regex::new(r"^\[(RESOLVED|FIRING:[0-9]+(?:, RESOLVED:[0-9]+)?)\] *").expect("a valid pattern")
});

/// Matches SNS hosts. Only real region names may match, because anyone can create an S3 bucket that is served at
/// `sns.s3-REGION.amazonaws.com`.
static SNS_HOST: LazyLock<Regex> = LazyLock::new(|| {
    let commercial = r"[a-z]{2}(-[a-z]+){1,2}-[0-9]{1,2}\.amazonaws\.com(\.cn)?";
    let european_sovereign = r"eusc-[a-z]{2}-[a-z]+-[0-9]{1,2}\.amazonaws\.eu";
    Regex::new(&format!(r"^sns\.({commercial}|{european_sovereign})$")).expect("a valid pattern")
});

/// Whether the payload claims to come from SNS.
pub fn is_sns(body: &Value) -> bool {
    body["TopicArn"].is_string() && body["Type"].is_string()
}

/// Parses a URL, and returns it only if it points to SNS.
pub fn amazon_url(value: &Value) -> Option<Url> {
    let url = Url::parse(value.as_str()?).ok()?;
    let is_plain = url.scheme() == "https"
        && url.port().is_none()
        && url.username().is_empty()
        && url.password().is_none();
    (is_plain && SNS_HOST.is_match(url.host_str()?)).then_some(url)
}

/// Whether the owner of this public key has signed the message.
pub fn is_signed(body: &Value, public_key: &[u8]) -> bool {
    let names: &[&str] = if body["Type"] == "Notification" {
        &["Message", "MessageId", "Subject", "Timestamp", "TopicArn", "Type"]
    } else {
        &["Message", "MessageId", "SubscribeURL", "Timestamp", "Token", "TopicArn", "Type"]
    };
    let signed: String =
        names.iter().filter_map(|name| Some(format!("{name}\n{}\n", body[name].as_str()?))).collect();
    let algorithm = match text(&body["SignatureVersion"]).as_str() {
        "1" => &RSA_PKCS1_2048_8192_SHA1_FOR_LEGACY_USE_ONLY,
        "2" => &RSA_PKCS1_2048_8192_SHA256,
        _ => return false,
    };
    let signature = BASE64_STANDARD.decode(text(&body["Signature"])).unwrap_or_default();
    UnparsedPublicKey::new(algorithm, public_key).verify(signed.as_bytes(), &signature).is_ok()
}

pub(super) fn translate(body: &Value) -> Option<Translation> {
    if !is_sns(body) {
        return alarm(body);
    }
    if body["Type"] != "Notification" {
        let reason = format!("an SNS {} message", text(&body["Type"]));
        return Some(Translation::ignored(reason).about(text(&body["TopicArn"])));
    }
    let message = parse_any(text(&body["Message"]).as_bytes(), None);
    alarm(&message).or_else(|| Some(Translation::of([published(body, &message)])))
}

/// Translates an arbitrary message that was published to a topic. Messages belong to the same alert if they have
/// the same topic, subject and text.
fn published(body: &Value, message: &Value) -> NewEvent {
    let topic = text(&body["TopicArn"]);
    let subject = text(&body["Subject"]);
    let has_own_key = !generic::from_common_fields(message).key.is_empty();
    let mut event = generic::guess(message);
    event.summary = first_text([&body["Subject"], &message["detail-type"], &event.summary.as_str().into()]);
    if let Some(state) = STATE_IN_SUBJECT.captures(&subject) {
        let group = &subject[state[0].len()..];
        if state[1] == *"RESOLVED" {
            event.action = EventAction::Resolve;
        }
        // Use the subject as the key only if it was not truncated. Publishers truncate long subjects, so two
        // different groups could end up with the same subject.
        if !group.is_empty() && subject.chars().count() < SUBJECT_CHARS_MAX - 1 {
            event.key = format!("{topic}/{group}");
            return NewEvent { source: topic, client: "SNS", ..event }.updating_title();
        }
    }
    if !has_own_key && !event.key.is_empty() {
        // If the message reports a state, leave the subject out of the key, because the matching recovery message
        // may have a different subject.
        let subject = if CommonFields::of(message).action.is_some() { "" } else { &subject };
        event.key = format!("{topic}/{subject}/{}", event.key);
    }
    NewEvent { source: topic, client: "SNS", ..event }
}

/// Translates an alarm, as sent either by an alarm action or by EventBridge.
fn alarm(body: &Value) -> Option<Translation> {
    if body["source"] == "aws.cloudwatch" {
        return eventbridge_alarm(body);
    }
    let name = body["AlarmName"].as_str()?;
    let state = body["NewStateValue"].as_str()?;
    let trigger = &body["Trigger"];
    let event = NewEvent {
        source: first_text(
            items(&trigger["Dimensions"])
                .iter()
                .map(|dimension| &dimension["value"])
                .chain([&body["Region"]]),
        ),
        component: text(&trigger["Namespace"]),
        class: text(&trigger["MetricName"]),
        group: text(&body["AWSAccountId"]),
        timestamp: text(&body["StateChangeTime"]),
        details: pick(body, &["AlarmDescription", "NewStateReason", "Region", "Trigger", "AlarmRule"]),
        ..NewEvent::trigger_or_resolve(
            CLIENT,
            state == "OK",
            first_text([&body["AlarmArn"], &body["AlarmName"]]),
        )
    };
    Some(state_change(event, name, state))
}

fn eventbridge_alarm(body: &Value) -> Option<Translation> {
    let detail = &body["detail"];
    let name = detail["alarmName"].as_str()?;
    let state = text(&detail["state"]["value"]);
    if body["detail-type"] == "CloudWatch Alarm Configuration Change" {
        return Some(Translation::ignored("the alarm was created, changed or deleted").about(name));
    }
    let metric =
        items(&detail["configuration"]["metrics"]).iter().find_map(|query| query["metricStat"].get("metric"));
    let metric = metric.unwrap_or(&Value::Null);
    let dimensions = metric["dimensions"].as_object().into_iter().flat_map(|all| all.values());
    let mut details = pick(&detail["state"], &["reason", "actionsSuppressedReason"]);
    details.extend(pick(&detail["configuration"], &["description", "alarmRule", "metrics"]));
    let event = NewEvent {
        source: first_text(dimensions.chain([&body["region"]])),
        component: text(&metric["namespace"]),
        class: text(&metric["name"]),
        group: text(&body["account"]),
        timestamp: first_text([&detail["state"]["timestamp"], &body["time"]]),
        details,
        ..NewEvent::trigger_or_resolve(
            CLIENT,
            state == "OK",
            first_text([&body["resources"][0], &detail["alarmName"]]),
        )
    };
    Some(state_change(event, name, &state))
}

/// Translates an alarm state change. A "no data" state opens a separate alert, so that someone who has acknowledged
/// that alert is still paged when the alarm itself fires.
fn state_change(mut event: NewEvent, name: &str, state: &str) -> Translation {
    let order = Timestamp::parse(&event.timestamp).map(SourceOrder::Changed);
    let region = event.key.strip_prefix("arn:aws:cloudwatch:").and_then(|rest| rest.split(':').next());
    event.links.extend(region.map(|region| {
        let encode = |text: &str| {
            form_urlencoded::byte_serialize(text.as_bytes()).collect::<String>().replace('+', "%20")
        };
        let region = encode(region);
        let name = encode(name);
        let url =
            format!("https://console.aws.amazon.com/cloudwatch/home?region={region}#alarmsV2:alarm/{name}");
        ("Graph".to_owned(), url)
    }));
    let no_data_key = format!("{}/no data", event.key);
    if state == "INSUFFICIENT_DATA" {
        return Translation::of([NewEvent {
            summary: format!("No data: {name}"),
            key: no_data_key,
            ..event
        }
        .ordered(order)]);
    }
    let event = NewEvent { summary: name.to_owned(), ..event }.ordered(order);
    Translation::of([event, NewEvent::implied_resolve(CLIENT, no_data_key, order)])
}
