//! Tests SSO with OpenID Connect, using invalid tokens and the token formats of the major identity providers.

use std::time::Duration;

use pd_base::clock::{Clock as _, SystemClock};
use pd_kit::mocks::oidc::{Account, CLIENT_ID, CLIENT_SECRET, Server, Signature};
use pd_kit::office::{Office, assert_contains_all, signed_in};
use pd_kit::rig::Rig;
use pd_kit::rig::browser::{Browser, Page};
use pd_kit::rig::http::Connection;
use serde_json::{Value, json};

use super::sign_in::ask_for_code;
use crate::support::LIMIT;

const TEAMS: &str =
    "[oidc.teams.Payments]\nmanager = ['pay-leads']\nresponder = ['pay']\nobserver = ['finance']";
const ROLES: &str = "[oidc.roles]\nadmin = ['leads']\nuser = ['ops']";

struct Company {
    office: Office,
    provider: Server,
    attempts: std::cell::Cell<u8>,
    _secret: tempfile::NamedTempFile,
}

impl Company {
    /// Starts an identity provider and a server, and creates the user Bob.
    fn new(path: &str, settings: &str) -> Self {
        let provider = Server::start(path);
        let secret = tempfile::NamedTempFile::new().unwrap();
        std::fs::write(&secret, format!("{CLIENT_SECRET}\n")).unwrap();
        let issuer = provider.issuer();
        let file = secret.path().display();
        let office = Office::open(&format!(
            "trusted_proxies = ['127.0.0.1']\n[oidc]\nname = 'Work'\nissuer = '{issuer}'\nclient_id = '{CLIENT_ID}'\n\
             client_secret_file = '{file}'\n{settings}"
        ));
        office.run("pd user create 'Bob <bob@example.org>' --role observer");
        Self { office, provider, attempts: 0.into(), _secret: secret }
    }

    fn sign_in(&self, claims: Value) -> Page {
        self.sign_in_as(Account { claims, ..Account::default() })
    }

    /// Signs in as `account`. Each attempt comes from a different IP address, because attempts are rate limited.
    fn sign_in_as(&self, account: Account) -> Page {
        self.provider.set_account(account);
        let headers =
            format!("x-forwarded-for: 10.0.0.{}\r\n", self.attempts.replace(self.attempts.get() + 1));
        let mut browser = Browser { headers, ..Browser::default() };
        let page = browser.open(&self.office.url("/app/me"));
        let page = browser.follow(&page, "Sign in with Work");
        assert_eq!(browser.cookies.contains_key("pd"), page.status == 200, "{}", page.text());
        page
    }

    /// Returns Bob's role in a team, or an empty string if he is not a member.
    fn team_role(&self, team: &str) -> String {
        let id = self.office.run(&format!("pd team show {team} --jq .id"));
        let members = self.office.rig.list(&format!("/teams/{}/members", id.trim()), "members");
        let bob = members.iter().find(|member| member["user"]["summary"] == "Bob");
        bob.map_or("", |member| member["role"].as_str().unwrap()).to_owned()
    }

    fn sign_in_with_groups(&self, groups: &[&str]) {
        self.sign_in(bob(&json!({"groups": groups}))).shows(200, &["Bob"]);
    }

    fn wait_for_log(&self, text: &str) {
        self.office.rig.wait_until(text, LIMIT, || self.office.rig.output().contains(text));
    }

    fn role(&self, name: &str) -> String {
        self.office.run(&format!("pd user show {name} --jq .role")).trim().to_owned()
    }
}

fn bob(extra_claims: &Value) -> Value {
    let mut claims = json!({"sub": "1", "email": "bob@example.org", "email_verified": true});
    claims.as_object_mut().unwrap().extend(extra_claims.as_object().unwrap().clone());
    claims
}

#[test]
fn entra_sign_in_succeeds_without_email_verified_or_groups_claim() {
    let company = Company::new("/tenant/v2.0", &format!("trust_email = true\n{ROLES}"));
    let account = json!({"sub": "a", "oid": "o-1", "preferred_username": "Bob@example.org", "groups": ["ops", "other"]});
    company.sign_in(account).shows(200, &["Bob"]);
    assert_eq!(company.role("bob"), "user");
    // Simulate registering the application again, which changes the account's `sub` claim. The account also has a
    // new email address and more than 200 groups.
    let overage =
        json!({"sub": "b", "oid": "o-1", "email": "robert@example.org", "_claim_names": {"groups": "src1"}});
    company.provider.replace_key();
    company.sign_in(overage).shows(200, &["Bob"]);
    assert_eq!(company.role("bob"), "user");
    let namesake = json!({"sub": "c", "oid": "o-2", "email": "bob@example.org", "groups": ["leads"]});
    company.sign_in(namesake).shows(403, &["linked to another account"]);
}

#[test]
fn google_sign_in_requires_hosted_domain_and_existing_user() {
    let company = Company::new("", "domain = 'example.org'");
    company.sign_in(bob(&json!({}))).shows(403, &["does not belong to example.org"]);
    company.sign_in(bob(&json!({"hd": "example.org", "azp": CLIENT_ID}))).shows(200, &["Bob"]);
    assert_eq!(company.role("bob"), "observer");
    let stranger = bob(&json!({"sub": "2", "email": "eve@example.org", "hd": "example.org"}));
    company.sign_in(stranger).shows(403, &["ask an admin for an invitation"]);
}

#[test]
fn okta_profile_and_groups_come_from_userinfo() {
    let company = Company::new("/oauth2/default", ROLES);
    let hana = |sub: &str, groups: &[&str]| Account {
        claims: json!({"sub": "00u1", "ver": 1, "amr": ["pwd"]}),
        user_info: Some(
            json!({"sub": sub, "email": "hana@example.org", "email_verified": true, "name": "Hana <b>",
            "zoneinfo": "Asia/Tokyo", "groups": groups}),
        ),
        ..Account::default()
    };
    company.sign_in_as(hana("00u2", &["leads"])).shows(403, &["for a different account"]);
    company.sign_in_as(hana("00u1", &["Everyone"])).shows(403, &["none of the groups in [oidc.roles]"]);
    company.sign_in_as(hana("00u1", &["ops", "leads"])).shows(200, &["Hana <b>"]);
    assert_contains_all(
        &company.office.run("pd user show hana"),
        &["admin", "Asia/Tokyo", "hana@example.org"],
    );
    company.sign_in_as(hana("00u1", &["ops"])).shows(200, &[]);
    assert_eq!(company.role("hana"), "user");
}

#[test]
fn authentik_user_with_unverified_email_must_link_account_first() {
    let company = Company::new("/application/o/pd/", "");
    let claims = bob(&json!({"email_verified": false}));
    company.sign_in(claims.clone()).shows(403, &["did not return a verified email address", "trust_email"]);
    let mut browser = signed_in(&company.office, "bob");
    let profile = browser.open(&company.office.url("/app/me"));
    browser.follow(&profile, "Link your Work account").shows(200, &["Bob"]);
    company.sign_in(claims.clone()).shows(200, &["Bob"]);
    for (signature, hint) in [
        (Signature::ByClientSecret, "select a signing key"),
        (Signature::Encrypted, "remove the application's encryption key"),
    ] {
        company
            .sign_in_as(Account { claims: claims.clone(), signature, ..Account::default() })
            .shows(403, &[hint]);
    }
}

#[test]
fn invalid_id_token_is_rejected_with_reason() {
    let company = Company::new("", "");
    let now = SystemClock::new().now().as_millis() / 1000;
    for (claims, reason) in [
        (json!({"iss": "https://other.example"}), "was issued by `https://other.example`"),
        (json!({"iss": null}), "was issued by ``"),
        (json!({"aud": "other"}), "audience does not match"),
        (json!({"aud": [CLIENT_ID, "other"], "azp": "other"}), "audience does not match"),
        (json!({"aud": [CLIENT_ID, "other"]}), "audience does not match"),
        (json!({"nonce": "earlier"}), "nonce does not match"),
        (json!({"nonce": null}), "nonce does not match"),
        (json!({"iat": now - 4000, "exp": now - 400}), "this server's clock shows"),
        (json!({"nbf": now + 1800}), "this server's clock shows"),
        (json!({"exp": null}), "missing the `iat` or `exp` claim"),
        (json!({"sub": ""}), "has no `sub` claim"),
    ] {
        company.sign_in(bob(&claims)).shows(403, &[reason]);
    }
    for signature in [Signature::Forged, Signature::ByEncryptionKey, Signature::None] {
        company
            .sign_in_as(Account { claims: bob(&json!({})), signature, ..Account::default() })
            .shows(403, &["signed"]);
    }
    let callback = company.office.url("/login/oidc/callback?code=stolen&state=guessed");
    Browser::default().open(&callback).shows(403, &["was not started in this browser"]);
    assert_eq!(company.office.run("pd session list -q"), "");
    company.sign_in(bob(&json!({"iat": now + 60}))).shows(200, &["Bob"]);
}

#[test]
fn link_arrives_at_its_destination_after_a_failed_sso_attempt() {
    let company = Company::new("", "");
    let destination = company.office.url("/app/incidents?q=db.example,disk");
    let fail = |browser: &mut Browser| {
        let claims = bob(&json!({"sub": "2", "email": "eve@example.org"}));
        company.provider.set_account(Account { claims, ..Account::default() });
        let sign_in = browser.open(&destination);
        browser.follow(&sign_in, "Sign in with Work").shows(403, &["Sign-in failed"]).clone()
    };

    let browser = &mut Browser::default();
    let failure = fail(browser);
    company.provider.set_account(Account { claims: bob(&json!({})), ..Account::default() });
    assert_eq!(browser.follow(&failure, "Sign in with Work").url.as_str(), destination);

    let browser = &mut Browser::default();
    let failure = fail(browser);
    let code = company.office.run("pd user login bob --jq .code");
    let fields = [("email", "bob@example.org"), ("code", code.trim())];
    assert_eq!(browser.press(&failure, "Sign in", &fields).url.as_str(), destination);
}

#[test]
fn identity_provider_outage_does_not_lock_users_out() {
    let mut company = Company::new("", "");
    let mut browser = Browser::default();
    company.provider.go_down();
    company.office.rig.restart();
    company.sign_in(bob(&json!({}))).shows(503, &["Work is unavailable", "sign in with a code instead"]);
    let (page, code, _) = ask_for_code(&company.office, &mut browser, "bob");
    browser.press(&page, "Sign in", &[("code", &code)]).shows(200, &["Nothing needs you"]);
}

#[test]
fn email_verified_claim_can_come_from_okta_userinfo() {
    let company = Company::new("", "");
    let account = |verified_email: &str| Account {
        claims: json!({"sub": "1", "email": "bob@example.org"}),
        user_info: Some(json!({"sub": "1", "email": verified_email, "email_verified": true})),
        ..Account::default()
    };
    company.sign_in_as(account("other@example.org")).shows(403, &["did not return a verified email address"]);
    company.sign_in_as(account("bob@example.org")).shows(200, &["Bob"]);
}

#[test]
fn groups_scope_is_requested_only_if_provider_supports_it() {
    for (supported, requested) in
        [("groups", "openid email profile groups"), ("phone", "openid email profile")]
    {
        let company = Company::new("/dex", ROLES);
        company.provider.publish_scopes(&["openid", "email", "profile", supported]);
        company.sign_in(bob(&json!({"groups": ["ops"]}))).shows(200, &["Bob"]);
        assert_eq!(company.provider.requested("scope").unwrap(), requested);
    }
}

#[test]
fn creating_token_requires_recent_sso_authentication() {
    let company = Company::new("", "");
    let mut browser = Browser::default();
    let authenticated = |ago: Duration| {
        let auth_time = SystemClock::new().now().minus(ago).as_millis() / 1000;
        company
            .provider
            .set_account(Account { claims: bob(&json!({"auth_time": auth_time})), ..Account::default() });
    };
    authenticated(Duration::from_hours(24));
    let login = browser.open(&company.office.url("/app/me"));
    let profile = browser.follow(&login, "Sign in with Work");
    assert_eq!(company.provider.requested("max_age"), None);
    let again = browser.press(&profile, "Create token", &[("label", "script")]);
    again.shows(200, &["Sign in again to continue"]);
    browser.follow(&again, "Sign in with Work").shows(403, &["last authenticated you at"]);
    assert_eq!(company.provider.requested("max_age").unwrap(), "300");
    authenticated(Duration::ZERO);
    let profile = browser.follow(&again, "Sign in with Work");
    browser.press(&profile, "Create token", &[("label", "script")]).shows(200, &["Your new token"]);
}

#[test]
fn concurrent_sign_ins_from_one_browser_or_address_succeed() {
    let company = Company::new("", "");
    let mut browser = Browser::default();
    company.provider.set_account(Account { claims: bob(&json!({})), ..Account::default() });
    let provider_urls = [(); 2].map(|()| {
        let response = Connection::open(&company.office.rig.context().address)
            .unwrap()
            .request("GET", "/login/oidc", "", None)
            .unwrap();
        let (name, value) = response.header("set-cookie").split(';').next().unwrap().split_once('=').unwrap();
        browser.cookies.insert(name.to_owned(), value.to_owned());
        response.header("location").to_owned()
    });
    for url in provider_urls {
        browser.open(&url).shows(200, &["Nothing needs you"]);
    }
    assert_eq!(Vec::from_iter(browser.cookies.keys()), ["pd"]);
    for _ in 0..25 {
        Browser::default().open(&company.office.url("/login/oidc")).shows(200, &["Nothing needs you"]);
    }
}

#[test]
fn sso_denies_users_who_were_removed_from_groups_or_offboarded() {
    let company = Company::new("", ROLES);
    let admin = bob(&json!({"groups": ["leads"]}));
    company.sign_in(admin.clone()).shows(200, &["Bob"]);
    company.sign_in(bob(&json!({"groups": []}))).shows(403, &["none of the groups in [oidc.roles]"]);
    assert_eq!(company.role("bob"), "observer");
    company.office.run("pd user offboard bob --yes");
    let renamed = bob(&json!({"groups": ["leads"], "email": "robert@example.org"}));
    for account in [admin.clone(), renamed] {
        company.sign_in(account).shows(403, &["was removed from pd"]);
    }
    company.office.run("pd user invite bob@example.org --print");
    company.sign_in(admin).shows(200, &[]);
}

#[test]
fn user_can_unlink_sso_account_after_being_notified_of_link() {
    let company = Company::new("", "");
    company.sign_in(bob(&json!({}))).shows(200, &["Bob"]);
    company.office.wait_for_email("bob", "An SSO account was linked");
    company.office.run("pd user unlink bob");
    company.sign_in(bob(&json!({"email_verified": false}))).shows(403, &[]);
    assert_contains_all(
        &company.office.run_with_exit_code(1, "pd user unlink bob"),
        &["no linked SSO account"],
    );
}

#[test]
fn mapped_teams_follow_groups_at_each_sign_in() {
    let company = Company::new("", &format!("{ROLES}\n{TEAMS}"));
    company.office.run("pd team create payments me; pd team create search bob");
    for (groups, role) in [
        (&["ops", "finance", "/pay-leads", "pay"][..], "manager"),
        (&["ops", "finance"], "observer"),
        (&["ops"], ""),
        (&["ops", "pay"], "responder"),
    ] {
        company.sign_in_with_groups(groups);
        assert_eq!(company.team_role("payments"), role, "{groups:?}");
    }
    company.sign_in(bob(&json!({"groups": []}))).shows(403, &["none of the groups"]);
    assert_eq!(company.team_role("payments"), "");
    assert_eq!(company.team_role("search"), "manager");
    let audit = company.office.run("pd audit");
    assert_eq!(audit.lines().filter(|line| line.contains("payments")).count(), 6, "{audit}");
}

#[test]
fn leaving_the_groups_ends_team_permissions_despite_files_and_unmapped_teams() {
    let company = Company::new("", &format!("{ROLES}\n{TEAMS}"));
    let office = &company.office;
    office.run(
        "pd team create payments me; pd team create search bob; pd team set search --default-role observer",
    );
    company.sign_in_with_groups(&["ops", "pay"]);
    assert!(!office.run("pd export --team payments").contains("members"));
    company.sign_in(bob(&json!({"groups": []}))).shows(403, &["none of the groups"]);
    let file = r#"teams = [{ name = "payments", members = [{ user = "bob@example.org" }] }]"#;
    assert!(
        office.run(&format!("pd apply -f - --team payments <<< '{file}'")).contains("`members` is ignored")
    );
    assert_eq!([company.team_role("payments"), company.role("bob")], ["", "read_only_user"]);
}

#[test]
fn team_sync_problems_are_reported_and_stop_neither_sign_in_nor_pages() {
    let company = Company::new("", &format!("{TEAMS}\n[oidc.teams.gone]\nmanager = 'old'"));
    let office = &company.office;
    office.run(
        "pd team create payments bob; pd policy create pay payments; pd service create shop --policy pay",
    );
    let assert_reported = |text: &str| {
        company.wait_for_log(text);
        assert_contains_all(&office.run("pd check || true"), &[text]);
    };
    for claims in [json!({}), json!({"groups": [], "_claim_names": {"groups": "src1"}})] {
        company.sign_in(bob(&claims)).shows(200, &["Bob"]);
        assert_eq!(company.team_role("payments"), "manager");
        assert_reported("the groups claim was missing or truncated");
    }
    for groups in [&["old"][..], &["old", "finance"]] {
        company.sign_in_with_groups(groups);
        assert_eq!(company.team_role("payments"), "responder");
        assert_reported("team `gone` was not found");
        assert_reported("kept as a responder in team `payments`");
    }
    office.trigger("shop", "checkout is down");
    office.wait_for_email("bob", "checkout is down");

    office.run("pd team create gone bob; pd user invite cleo@example.org --team payments");
    assert!(!office.run("pd check || true").contains("`gone`"));
    company.sign_in_with_groups(&[]);
    assert_eq!([company.team_role("payments"), company.team_role("gone")], ["", ""]);
    assert!(!office.run("pd check || true").contains("SSO"));
}

#[test]
fn full_team_is_skipped_and_other_teams_are_synced() {
    let company = Company::new("", &format!("{TEAMS}\n[oidc.teams.search]\nresponder = 'pay'"));
    company.office.run(
        "{ echo Email,Team; seq -f 'user%g@example.org,payments' 100; } > ~/people.csv
         pd import people ~/people.csv --yes; pd policy create pay payments; pd team create search me",
    );
    company.sign_in_with_groups(&["pay"]);
    assert_eq!([company.team_role("payments"), company.team_role("search")], ["", "responder"]);
    company.wait_for_log("people at once");
}

#[test]
fn ambiguous_team_mapping_is_rejected_at_startup() {
    let mut rig = Rig::prepare(&format!(
        "public_url = 'http://127.0.0.1'\n[oidc]\nissuer = 'http://127.0.0.1'\nclient_id = 'pd'\n{TEAMS}\n\
         [oidc.teams.payments]\nmanagers = ['pay']"
    ));
    let error = rig.try_up().unwrap_err();
    assert_contains_all(&error, &["`managers`", "has no groups", "is mapped twice"]);
}
