//! Tests the account's default role for new users.

use pd_kit::office::{Office, assert_contains_all};

/// Creates a user without a role through the API, and returns the role that they get.
fn role_after_post(office: &Office, pd: &str, path: &str, name: &str) -> String {
    let body = format!(r#"{{"user": {{"name": "{name}", "email": "{name}@example.org"}}}}"#);
    office.run(&format!("{pd} api POST {path} --input - <<< '{body}'"));
    office.run(&format!("pd user show {name} --jq .role")).trim().to_owned()
}

#[test]
fn default_role_is_shown_and_applies_only_to_new_users() {
    let mut office = Office::open("");
    assert_contains_all(
        &office.run("pd user create bob@example.org"),
        &["the manager role", "pd user default-role"],
    );
    assert_eq!(office.run("pd user default-role responder"), "the default role for new users is responder\n");
    office.rig.restart();
    assert_contains_all(&office.run("pd user create cleo@example.org"), &["the responder role"]);
    assert_contains_all(
        &office.run(r"printf 'Email,Team\nbob@example.org,ops\ndan@example.org,ops\n' > ~/people.csv; pd import people ~/people.csv --yes"),
        &["dan, responder (default)", "ops (responder)", "pd user default-role"],
    );
    assert_eq!(
        office.run("for name in bob cleo dan; do pd user show $name --jq .role; done"),
        "user\nlimited_user\nlimited_user\n"
    );
    assert_eq!(role_after_post(&office, "pd", "/users", "eva"), "limited_user");
    assert_contains_all(&office.run("pd audit"), &["default user role"]);

    office.run("pd user default-role --reset");
    assert_eq!(role_after_post(&office, "pd", "/users", "finn"), "user");
    assert_eq!(role_after_post(&office, "pd", "/invitations", "gus"), "limited_user");
}

#[test]
fn default_role_does_not_escalate_privileges() {
    let office = Office::open("");
    office.add_signed_in_user("bob", "--role manager");
    office.run_with_exit_code(4, "as bob pd user default-role observer");
    for role in ["admin", "owner"] {
        office.run_with_exit_code(2, &format!("pd user default-role {role}"));
        let body = format!(r#"{{"default_user_role": {{"role": "{role}"}}}}"#);
        assert_contains_all(
            &office.run(&format!("! pd api PUT /default_user_role --input - <<< '{body}'")),
            &["cannot be owner or admin"],
        );
    }
    office.run("pd user default-role manager");
    assert_eq!(role_after_post(&office, "as bob pd", "/invitations", "cleo"), "limited_user");
    assert_eq!(role_after_post(&office, "pd", "/invitations", "dan"), "user");
    office.run("pd user default-role observer");
    assert_eq!(role_after_post(&office, "as bob pd", "/invitations", "eva"), "observer");
}
