//! Tests adding, correcting and removing contact methods, and what `pd check` reports about them.

use pd_kit::mocks::http::Server;
use pd_kit::office::{Office, assert_contains_all, signed_in};

/// Restarts the server with Twilio as its only phone provider. Returns the mock Twilio server.
fn add_twilio(office: &mut Office) -> Server {
    let token = office.rig.home().join("twilio-token");
    std::fs::write(&token, "0123456789abcdef0123456789abcdef").unwrap();
    let provider = Server::start();
    office.rig.configure(&format!(
        "public_url = '{}'\n{}\n[deliver.twilio]\naccount = 'AC0123456789abcdef0123456789abcdef'\n\
         token_file = '{}'\nfrom = '+15550100100'\nurl = 'http://{}'",
        office.rig.url(),
        office.relay.config(),
        token.display(),
        provider.address()
    ));
    office.rig.restart();
    provider
}

#[test]
fn phone_number_without_country_code_is_rejected_or_reported() {
    let mut office = Office::open("");
    let created = office.run("pd user create bob@example.org --phone '07700 900102'");
    assert_contains_all(&created, &["no provider is configured for sms"]);
    let _twilio = add_twilio(&mut office);
    assert_contains_all(
        &office.run_with_exit_code(9, "pd check"),
        &["problem: user bob: cannot send to", "has no country code"],
    );
    office.run("pd export > all.toml; pd apply -f all.toml --yes");
    for command in [
        "pd user create cleo@example.org --phone 491512345670",
        "pd user contact add bob sms 491512345670",
        "pd user contact set bob sms '07700 900103'",
    ] {
        assert_contains_all(&office.run(&format!("! {command}")), &["has no country code"]);
    }
    assert_contains_all(&office.run("! pd user contact add bob ntfy oncall"), &["the topic has no server"]);

    let mut bob = signed_in(&office, "bob");
    let page = bob.open(&office.url("/app/me"));
    let rejected = bob.press(&page, "Add method", &[("channel", "telephone"), ("address", "07700 900104")]);
    assert_contains_all(&rejected.text(), &["has no country code"]);

    office.run("pd user set bob --phone '+44 7700 900102'");
    assert!(!office.run("pd check || true").contains("cannot send"));
    assert_contains_all(&office.run("! pd user contact set bob sms 491512345670"), &["has no country code"]);
}

#[test]
fn changing_an_address_keeps_its_notification_rules() {
    let office = Office::open("");
    let apply = |address: &str| {
        let file = format!(
            "[[users]]\nemail = 'bob@example.org'\nname = 'bob'\n\
             contact_methods = [{{ type = 'email', label = 'm', address = '{address}' }}]\n\
             notification_rules = [{{ urgency = 'high', contact_method = 'm', delay = '5m' }}]"
        );
        std::fs::write(office.rig.home().join("bob.toml"), file).unwrap();
        office.run("pd apply -f bob.toml --yes")
    };
    let assert_rule_uses = |address: &str| {
        let shown = office.run("pd user show bob");
        assert_contains_all(&shown, &[&format!("high urgency, after 5 min: email {address} (m)")]);
        assert_eq!(shown.matches("(m)").count(), 2, "expected one contact method and one rule: {shown}");
    };
    apply("one@example.org");
    apply("two@example.org");
    assert_rule_uses("two@example.org");
    assert_contains_all(
        &office.run("pd user contact set bob m three@example.org"),
        &["kept 1 notification rule"],
    );
    assert_rule_uses("three@example.org");

    let mut bob = signed_in(&office, "bob");
    let page = bob.open(&office.url("/app/me"));
    page.shows(200, &["This also removes its notification rules: ▲ High urgency, after 5m"]);
    bob.press(&page, "Update address", &[("address", "four@example.org")])
        .shows(200, &["Contact method updated"]);
    assert_rule_uses("four@example.org");
    assert_contains_all(
        &office.run("pd user contact remove bob m"),
        &["1 notification rule (high urgency, after 5 min)"],
    );
}

#[test]
fn check_command_prints_one_row_per_user_with_shell_quoted_name() {
    let office = Office::open("");
    office.run(
        "pd user invite \"Pat O'Brien <pat@example.org>\" --print
         pd user contact add pat ntfy http://127.0.0.1:1/pat; pd user last-resort pat",
    );
    let report = office.run("pd check || true");
    let rows: Vec<&str> = report.lines().filter(|line| line.contains("Pat O'Brien")).collect();
    assert_eq!(rows.len(), 1, "{report}");
    assert_contains_all(
        rows[0],
        &["unverified contact methods", "was invited", r"`pd user test 'Pat O'\''Brien'`"],
    );
}
