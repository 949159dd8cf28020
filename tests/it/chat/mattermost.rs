//! Mattermost's slash commands.

use pd_kit::mocks::http::{Reply, Server};
use pd_kit::office::{Office, assert_contains_all, status};
use pd_kit::rig::http::{Connection, Response};
use tempfile::TempDir;
use url::form_urlencoded::Serializer;

const COMMAND_TOKEN: &str = "qzgakf1nx3yt9dr4n8585ihbxy";

/// The mock gives the same response for the user and for the server's settings, so each of these has both.
const VERIFIED: &str =
    r#"{"username": "bob", "email": "bob@example.org", "RequireEmailVerification": "true"}"#;
const UNVERIFIED: &str =
    r#"{"username": "bob", "email": "bob@example.org", "RequireEmailVerification": "false"}"#;

#[test]
fn commands_act_as_the_user_with_the_verified_address() {
    let mattermost = Server::start();
    let folder = TempDir::new().unwrap();
    let token_file = folder.path().join("token");
    std::fs::write(&token_file, COMMAND_TOKEN).unwrap();
    let office = Office::open(&format!(
        "[deliver.mattermost]\nurl = 'http://{}'\ncommand_token_file = {token_file:?}\ntoken_file = {token_file:?}",
        mattermost.address()
    ));
    office.run(
        "pd user create 'bob <bob@example.org>'; pd policy create store bob; pd service create shop --policy store",
    );
    office.trigger("shop", "@channel see [this](https://evil.example)");
    let reply = |text: &str| send(&office, COMMAND_TOKEN, text).json()["text"].as_str().unwrap().to_owned();

    mattermost.reply_with(Reply::Text(UNVERIFIED));
    assert_contains_all(&reply("resolve 1"), &["Nothing was done", "no verified email address"]);
    mattermost.reply_with(Reply::Text(VERIFIED));
    assert_eq!(send(&office, "another token", "resolve 1").status, 403);
    assert_contains_all(&reply("list"), &["@\u{200b}channel see \\[this\\]"]);
    assert_contains_all(&reply("ack 1"), &["acknowledged by you"]);
    assert_contains_all(&reply("channel 1"), &["cannot create channels in Mattermost"]);
    assert_eq!(status(&office, 1), "acknowledged");
    assert!(mattermost.requests().iter().any(|request| request.path == "/api/v4/users/bobid"));
}

fn send(office: &Office, token: &str, text: &str) -> Response {
    let fields =
        [("token", token), ("command", "/pd"), ("text", text), ("user_id", "bobid"), ("trigger_id", text)];
    let form = Serializer::new(String::new()).extend_pairs(fields).finish();
    let head = format!(
        "POST /answers/mattermost HTTP/1.1\r\nHost: pd\r\nContent-Type: application/x-www-form-urlencoded\r\n\
         Content-Length: {}\r\n",
        form.len()
    );
    Connection::open(&office.rig.context().address).unwrap().send(&head, form.as_bytes()).unwrap()
}
