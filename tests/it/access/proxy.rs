//! Tests sign-in when a reverse proxy adds headers, or when another site on the same domain sets cookies.

use pd_kit::office::{Office, assert_contains_all, signed_in};
use pd_kit::rig::http::{Connection, Response};

fn office() -> Office {
    let office = Office::open("");
    office.run("pd user create bob@example.org");
    office
}

/// Posts a valid sign-in code with the given header lines.
fn sign_in(office: &Office, headers: &str) -> Response {
    let body = format!("email=bob@example.org&code={}", office.run("pd user login bob --jq .code").trim());
    let head = format!(
        "POST /login/code HTTP/1.1\r\n{headers}content-type: application/x-www-form-urlencoded\r\ncontent-length: {}\r\n",
        body.len()
    );
    Connection::open(&office.rig.context().address).unwrap().send(&head, body.as_bytes()).unwrap()
}

#[test]
fn sign_in_behind_tls_proxy_sets_secure_cookie() {
    let office = office();
    for headers in [
        "host: 127.0.0.1:7433\r\norigin: https://pd.example.com\r\n",
        "host: pd.example.com:443\r\n",
        "host: pd.example.com\r\nx-forwarded-proto: https\r\n",
    ] {
        let response = sign_in(&office, &format!("{headers}sec-fetch-site: same-origin\r\n"));
        assert_eq!(response.header("location"), "/app/", "{headers}{response}");
        assert_contains_all(response.header("set-cookie"), &["__Host-pd=", "; Secure"]);
    }
}

#[test]
fn form_from_unknown_origin_is_rejected_with_public_url_hint() {
    let office = office();
    let response = sign_in(&office, "host: 127.0.0.1:7433\r\norigin: http://pager.example\r\n");
    assert_eq!(response.status, 403);
    assert_contains_all(&response.to_string(), &["http://pager.example", &office.rig.url(), "`public_url`"]);
    let through_proxy = format!("host: upstream:7433\r\norigin: {}\r\n", office.rig.url());
    assert_eq!(sign_in(&office, &through_proxy).status, 303);
}

#[test]
fn cookies_from_other_sites_do_not_shadow_session_cookie() {
    let office = office();
    let session = signed_in(&office, "bob").cookies["pd"].clone();
    for foreign in ["name=Jürgen".to_owned(), "pd=other".to_owned(), format!("jwt={}", "x".repeat(30_000))] {
        let mut connection = Connection::open(&office.rig.context().address).unwrap();
        let response =
            connection.request_with("GET", "/app/me", &format!("cookie: {foreign}; pd={session}\r\n"), None);
        assert_eq!(response.unwrap().status, 200, "{foreign:.20}");
    }
}

#[test]
fn successful_sign_ins_are_not_rate_limited() {
    let office = office();
    for _ in 0..25 {
        assert_eq!(sign_in(&office, "host: pd\r\nsec-fetch-site: same-origin\r\n").status, 303);
    }
}
