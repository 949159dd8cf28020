//! Tests addresses in the formats that users type. Every email address that is accepted must be deliverable.

use serde_json::json;

use crate::support::fixture::{ContactMethod, Fixture, SOON};

#[test]
fn email_is_delivered_to_normalized_address() {
    let fixture = Fixture::start();
    let ann = fixture.create_user("ann-smith", &[ContactMethod::Email(0)]);
    let methods = format!("/users/{ann}/contact_methods");
    let method = fixture.rig.list(&methods, "contact_methods")[0]["id"].as_str().unwrap().to_owned();
    let path = format!("{methods}/{method}");
    for (typed, normalized) in [
        ("Ann <mailto:Ann@example.com>.", "Ann@example.com"),
        ("\u{202a}ann.lee@bücher.example.\u{a0}", "ann.lee@bücher.example"),
    ] {
        let change = json!({"contact_method": {"type": "email_contact_method", "address": typed}});
        let changed = fixture.rig.rest("PUT", &path, Some(&change));
        assert_eq!(changed["contact_method"]["address"], normalized);
    }
    for (typed, cause) in
        [("ann@example,com", "the domain cannot contain `,`"), ("ann at home", "the @ sign is missing")]
    {
        let change = json!({"contact_method": {"type": "email_contact_method", "address": typed}});
        let rejected = fixture.rig.request("PUT", &path, Some(change.to_string().as_bytes())).unwrap();
        assert_eq!(rejected.status, 400);
        assert!(rejected.to_string().contains(cause), "{rejected}");
    }
    fixture.set_levels(&[(&ann, 60.0)]);
    fixture.trigger("db1");
    fixture.email.wait_for(1, SOON);
    assert_eq!(fixture.email_recipients(), ["ann.lee@xn--bcher-kva.example"]);
}

#[test]
fn config_files_and_cli_normalize_input_like_the_api() {
    let fixture = Fixture::start();
    let file = fixture.rig.home().join("people.toml");
    let text = "[[users]]\nemail = \"<bob@example.com>\"\nname = \"Bob\"\ntime_zone = \"berlin\"\n\
                contact_methods = [{ type = \"phone\", address = \"tel:+49-170-1234567\" }]\n";
    std::fs::write(&file, text).unwrap();
    let file = file.to_str().unwrap();
    fixture.rig.ok(&["apply", "-y", "-f", file]);
    let bob = fixture.rig.list("/users?query=bob", "users").remove(0);
    assert_eq!((&bob["email"], &bob["time_zone"]), (&json!("bob@example.com"), &json!("Europe/Berlin")));
    let shown = fixture.rig.ok(&["user", "show", "mailto:bob@example.com"]);
    assert!(shown.contains("phone +49 1701234567"), "{shown}");
    // Applying the file again changes nothing, because its addresses are normalized before they are compared.
    let again = fixture.rig.pd(&["apply", "-f", file, "--error-unchanged"]);
    assert_eq!(again.status.code(), Some(3), "{again:?}");
    fixture.rig.ok(&["list", "--since", "9:00", "--zone", "new york"]);
}
