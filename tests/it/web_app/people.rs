//! What an admin does with users in the app.

use pd_kit::office::{Office, assert_contains_all, office, signed_in};
use pd_kit::rig::browser::{Browser, Page};

fn admin(office: &Office) -> Browser {
    office.run("pd user create 'ada <ada@example.org>' --role admin");
    signed_in(office, "ada")
}

fn user_page(office: &Office, browser: &mut Browser, name: &str) -> Page {
    let list = browser.open(&office.url("/app/users"));
    browser.follow(&list, name)
}

#[test]
fn only_an_admin_edits_a_user_and_their_contact_methods_stay() {
    let office = office();
    office.run("pd user contact add dan ntfy http://127.0.0.1:9/dan");
    let ada = &mut admin(&office);
    let before = office.run("pd export");
    let dan = user_page(&office, ada, "dan");
    let form = ada.follow(&dan, "Edit");
    ada.press(&form, "Review changes", &[("time_zone", "Europe/Berln")]).shows(400, &["Time zone: "]);
    let review = ada.press(&form, "Review changes", &[("name", "Daniel")]);
    signed_in(&office, "bob").press(&review, "Save", &[]).shows(403, &["admin"]);
    let saved = ada.press(&review, "Save", &[]);
    assert_eq!(office.run("pd export"), before.replace("name = \"dan\"", "name = \"Daniel\""));

    let form = ada.follow(&saved, "Edit");
    let review = ada.press(&form, "Review changes", &[("role", "observer")]);
    ada.press(review.shows(200, &["stays on call in backup"]), "Save", &[]);
    assert_eq!(office.run("pd user show Daniel --jq .role").trim(), "observer");
}

#[test]
fn offboarding_applies_only_the_plan_that_was_shown() {
    let office = office();
    let ada = &mut admin(&office);
    let bob = user_page(&office, ada, "bob");
    let plan = ada.follow(&bob, "Offboard");
    plan.shows(
        200,
        &["Shifts in primary", "carol instead of bob", "also moves later shifts", "Membership in team store"],
    );
    ada.press(&plan, "Update plan", &[("successor", "carl")]).shows(400, &["did you mean carol?"]);
    let changed = ada.press(&plan, "Yes, offboard", &[("successor", "dan")]);
    changed.shows(409, &["Nothing was done", "dan instead of bob"]);

    office.trigger("shop", "disk full");
    let with_incident = ada.press(&changed, "Yes, offboard", &[]);
    ada.press(with_incident.shows(409, &["Incident #1 disk full"]), "Yes, offboard", &[])
        .shows(200, &["Offboarded bob."]);
    office.wait_for_email("dan", "disk full");
    assert_contains_all(&office.run("pd oncall --schedule primary"), &["dan"]);
    assert!(!office.run("pd user list").contains("bob"));
}

#[test]
fn findings_about_people_are_fixed_without_a_terminal() {
    let office = office();
    office.run("pd user invite erin@example.org --role responder");
    pd_kit::rig::paging::user(&office.rig, "silent", &[]);
    let ada = &mut admin(&office);
    let findings = ada.open(&office.url("/app/check"));
    assert!(!findings.shows(200, &["has not signed in", "The last resort"]).html.contains("<code>pd "));

    let form = ada.follow(&findings, "Choose last resort");
    ada.press(&form, "Save", &[("user", "silent")]).shows(400, &["No contact method can reach silent"]);
    ada.press(&form, "Save", &[("user", "carol")]).shows(200, &["carol is now the last resort"]);
    assert!(!ada.open(&office.url("/app/check")).text().contains("The last resort"));

    let dan = user_page(&office, ada, "dan");
    ada.press(&dan, "Send test page", &[]).shows(200, &["on its way: Email dan@example.org"]);
    office.wait_for_email("dan", "Test");
}

#[test]
fn offboarding_warns_about_files_a_last_manager_and_your_own_account() {
    let office = office();
    let ada = &mut admin(&office);
    office.run("pd team create search ada; pd team set search --default-role observer --yes; pd export | pd apply -f -");
    let own_page = user_page(&office, ada, "ada");
    let form = ada.follow(&own_page, "Edit");
    ada.press(&form, "Review changes", &[("role", "user")]).shows(200, &["This is your own account"]);
    ada.follow(&form, "Delete").shows(
        200,
        &[
            "deletes your own account",
            "search will have no manager",
            "A file or Terraform manages team search",
        ],
    );
}
