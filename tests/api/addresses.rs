//! Tests contact addresses in the REST API. Covers how a phone number is split into PagerDuty's `country_code` and
//! `address` fields, and addresses that only older releases accepted.

use pd_domain::command::{NewContactMethod, Operation};
use pd_domain::user::Channel;
use serde_json::{Value, json};

use super::fixture::Fixture;

#[tokio::test]
async fn phone_number_is_split_into_country_code_and_address() {
    let fixture = Fixture::new();
    let methods = format!("/users/{}/contact_methods", fixture.first_id("users").await);
    let phone = |address: &str, code: Value| json!({"contact_method": {"type": "phone_contact_method", "address": address, "country_code": code}});
    let created =
        fixture.call("POST", &methods, Some(phone("+49 (0)170 / 1234567", Value::Null))).await.expect(201);
    let created = &created["contact_method"];
    assert_eq!((&created["address"], &created["country_code"]), (&json!("1701234567"), &json!(49)));
    let path = format!("{methods}/{}", created["id"].as_str().unwrap());
    let updated =
        fixture.call("PUT", &path, Some(phone("tel:+1-555-305-1234", Value::Null))).await.expect(200);
    let updated = &updated["contact_method"];
    assert_eq!((&updated["address"], &updated["country_code"]), (&json!("5553051234"), &json!(1)));
    let (_, error) = fixture.call("PUT", &path, Some(phone("+49 170 1234567", json!(1)))).await.error(400);
    assert!(error.contains("the number starts with +49, but `country_code` is 1"), "{error}");
}

#[tokio::test]
async fn unusable_addresses_are_flagged_by_configuration_check() {
    let fixture = Fixture::new();
    let eve = fixture.state().users.values().next().unwrap().clone();
    // Earlier releases validated less strictly and accepted these addresses.
    for (channel, address) in [
        (Channel::Email, "eve@example..com"),
        (Channel::Email, "eve@example.com."),
        (Channel::Phone, "+49170"),
    ] {
        let method = Box::new(NewContactMethod {
            channel,
            label: address.into(),
            address: fixture.keyring.seal(&eve.key, address, &*fixture.ids()).unwrap(),
            country_code: None,
            send_short_email: false,
            secret: None,
        });
        fixture.submit(Operation::CreateContactMethod { user: eve.id, method });
    }
    let check = fixture.get("/check").await["check"].take();
    let findings: Vec<&Value> = check["findings"]
        .as_array()
        .unwrap()
        .iter()
        .filter(|finding| finding["type"] == "address_unusable")
        .collect();
    // An address that can be corrected at send time is not reported.
    assert_eq!(findings.len(), 1, "{check}");
    let (problem, fix) = findings[0]["summary"].as_str().unwrap().split_once(": run ").unwrap();
    assert!(fix.starts_with("`pd user contact set eve P"), "{fix}");
    assert_eq!(
        problem,
        "user eve: cannot send to contact method eve@example..com (email): it contains consecutive dots; use \
         the form ann@example.com"
    );
    assert_eq!(findings[0]["subject"]["summary"], "eve");
    // An exported configuration can be applied unchanged.
    let file = fixture.get("/configuration").await["configuration"].take();
    let request = json!({"configuration": file, "dry_run": true});
    let plan = fixture.call("POST", "/configuration", Some(request)).await.expect(200);
    assert_eq!(plan["plan"]["changes"], json!([]), "{plan}");
}
