//! CloudWatch's alarms, in messages of Amazon's SNS.

use std::sync::LazyLock;

use aws_lc_rs::signature::{
    RSA_PKCS1_2048_8192_SHA1_FOR_LEGACY_USE_ONLY, RSA_PKCS1_2048_8192_SHA256, UnparsedPublicKey,
};
use base64::prelude::{BASE64_STANDARD, Engine as _};
use regex::Regex;
use serde_json::Value;
use url::{Url, form_urlencoded};

use super::json::{first_text, items, parse_any, pick, text};
use super::{NewEvent, Translation, generic};

/// Only names of regions: anybody can have a bucket at `sns.s3-REGION.amazonaws.com`.
static AMAZON: LazyLock<Regex> = LazyLock::new(|| {
    Regex::new(r"^sns\.[a-z]{2}(-[a-z]+){1,2}-[0-9]{1,2}\.amazonaws\.com(\.cn)?$").expect("a valid pattern")
});

/// Whether it claims to come from SNS.
pub(crate) fn is_sns(body: &Value) -> bool {
    body["TopicArn"].is_string() && body["Type"].is_string()
}

/// The URL, if it is one of SNS itself.
pub(crate) fn amazon_url(given: &Value) -> Option<Url> {
    let url = Url::parse(given.as_str()?).ok()?;
    let is_plain = url.scheme() == "https"
        && url.port().is_none()
        && url.username().is_empty()
        && url.password().is_none();
    (is_plain && AMAZON.is_match(url.host_str()?)).then_some(url)
}

/// Whether the owner of this public key has signed the message.
pub(crate) fn is_signed(body: &Value, public_key: &[u8]) -> bool {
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
        return Some(Translation::ignored(format!("a {} of SNS", text(&body["Type"]))));
    }
    let message = parse_any(text(&body["Message"]).as_bytes(), None);
    alarm(&message).or_else(|| {
        // Anything can be published to a topic.
        let event = generic::guess(&message);
        let summary = first_text([&body["Subject"], &message["detail-type"], &event.summary.as_str().into()]);
        Some(Translation::of([NewEvent { summary, source: text(&body["TopicArn"]), client: "SNS", ..event }]))
    })
}

fn alarm(alarm: &Value) -> Option<Translation> {
    let (name, state) = (alarm["AlarmName"].as_str()?, alarm["NewStateValue"].as_str()?);
    let (arn, trigger) = (first_text([&alarm["AlarmArn"], &alarm["AlarmName"]]), &alarm["Trigger"]);
    let console =
        arn.strip_prefix("arn:aws:cloudwatch:").and_then(|rest| rest.split(':').next()).map(|region| {
            let encode = |text: &str| {
                form_urlencoded::byte_serialize(text.as_bytes()).collect::<String>().replace('+', "%20")
            };
            let (region, name) = (encode(region), encode(name));
            format!("https://console.aws.amazon.com/cloudwatch/home?region={region}#alarmsV2:alarm/{name}")
        });
    Some(Translation::of([NewEvent {
        // It is only sent if the alarm has an action for missing data, so somebody wants to know.
        summary: if state == "INSUFFICIENT_DATA" { format!("{name}: no data") } else { name.to_owned() },
        source: first_text(
            items(&trigger["Dimensions"]).iter().map(|it| &it["value"]).chain([&alarm["Region"]]),
        ),
        component: text(&trigger["Namespace"]),
        class: text(&trigger["MetricName"]),
        group: text(&alarm["AWSAccountId"]),
        timestamp: text(&alarm["StateChangeTime"]),
        details: pick(alarm, &["AlarmDescription", "NewStateReason", "Region", "Trigger", "AlarmRule"]),
        links: console.map(|url| ("Graph".to_owned(), url)).into_iter().collect(),
        ..NewEvent::of_state("CloudWatch", state == "OK", arn)
    }]))
}
