//! Addresses over REST: telephone numbers in PagerDuty's two fields, and addresses that older releases accepted.

use pd_domain::command::{NewContactMethod, Operation};
use pd_domain::user::Channel;
use serde_json::{Value, json};

use super::fixture::Fixture;

#[tokio::test]
async fn a_number_is_kept_in_two_parts() {
    let world = Fixture::new();
    let methods = format!("/users/{}/contact_methods", world.first_id("users").await);
    let phone = |address: &str, code: Value| json!({"contact_method": {"type": "phone_contact_method", "address": address, "country_code": code}});
    let made =
        world.call("POST", &methods, Some(phone("+49 (0)170 / 1234567", Value::Null))).await.expect(201);
    let made = &made["contact_method"];
    assert_eq!((&made["address"], &made["country_code"]), (&json!("1701234567"), &json!(49)));
    let path = format!("{methods}/{}", made["id"].as_str().unwrap());
    let moved = world.call("PUT", &path, Some(phone("tel:+1-555-305-1234", Value::Null))).await.expect(200);
    let moved = &moved["contact_method"];
    assert_eq!((&moved["address"], &moved["country_code"]), (&json!("5553051234"), &json!(1)));
    let (_, error) = world.call("PUT", &path, Some(phone("+49 170 1234567", json!(1)))).await.error(400);
    assert!(error.contains("the number starts with +49, but `country_code` is 1"), "{error}");
}

#[tokio::test]
async fn a_check_names_addresses_that_cannot_work() {
    let world = Fixture::new();
    let eve = world.state().users.values().next().unwrap().clone();
    // As earlier releases accepted them, which checked less.
    for (channel, address) in [
        (Channel::Email, "eve@example..com"),
        (Channel::Email, "eve@example.com."),
        (Channel::Phone, "+49170"),
    ] {
        let method = Box::new(NewContactMethod {
            channel,
            label: address.into(),
            address: world.keyring.seal(&eve.key, address, &*world.ids()).unwrap(),
            country_code: None,
            send_short_email: false,
            secret: None,
        });
        world.submit(Operation::CreateContactMethod { user: eve.id, method });
    }
    let check = world.get("/check").await["check"].take();
    let found: Vec<&Value> =
        check["findings"].as_array().unwrap().iter().filter(|it| it["type"] == "address_unusable").collect();
    // An address that can be corrected when it is used is no problem.
    assert_eq!(found.len(), 1, "{check}");
    let (problem, fix) = found[0]["summary"].as_str().unwrap().split_once(": run ").unwrap();
    assert!(fix.starts_with("`pd user contact set eve P"), "{fix}");
    assert_eq!(
        problem,
        "user eve: cannot send to contact method eve@example..com (email): it contains consecutive dots; use \
         the form ann@example.com"
    );
    assert_eq!(found[0]["subject"]["summary"], "eve");
    // An exported configuration can be applied unchanged.
    let file = world.get("/configuration").await["configuration"].take();
    let asked = json!({"configuration": file, "dry_run": true});
    let plan = world.call("POST", "/configuration", Some(asked)).await.expect(200);
    assert_eq!(plan["plan"]["changes"], json!([]), "{plan}");
}
