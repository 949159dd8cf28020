//! Tests for leaks of private data. The tests store a routing key, a password and a reason for time off, and then
//! search for these values in the output that each role can see.

use std::io::{Read as _, Write as _};
use std::net::TcpStream;

use pd_kit::mocks::http::{Reply, Server};
use pd_kit::office::{LIMIT, Office, SCREENS, assert_contains_all, link, office_at, signed_in};
use pd_kit::rig::http::Connection;
use serde_json::Value;

const PASSWORD: &str = "hunter2hunter2";
const REASON: &str = "chemotherapy";
const FEED: &str = "BEGIN:VCALENDAR\r\nBEGIN:VEVENT\r\nSUMMARY:dan - sick leave, chemotherapy\r\nDTSTART;VALUE=DATE:20410114\r\n\
                    END:VEVENT\r\nEND:VCALENDAR\r\n";
const INCLUDES: &str =
    "include[]=integrations&include[]=services&include[]=contact_methods&include[]=channels";

/// Requests every GET route and concatenates the responses. Path parameters are filled in with the IDs of existing
/// objects.
fn api_responses(office: &Office, token: &str) -> String {
    let get = |token: &str, path: &str| {
        let mut connection = Connection::open(&office.rig.context().address).unwrap();
        let response =
            connection.request_with("GET", path, &format!("authorization: Bearer {token}\r\n"), None);
        String::from_utf8_lossy(&response.unwrap().body).into_owned()
    };
    let paths_of = |route: &str| {
        let mut paths = vec![String::new()];
        for part in route.split('/').skip(1) {
            let ids = |path: &String| {
                let list: Value =
                    serde_json::from_str(&get(&office.rig.context().token, path)).unwrap_or_default();
                let items =
                    list.as_object().and_then(|list| list.values().find_map(Value::as_array)).cloned();
                Vec::from_iter(
                    items
                        .into_iter()
                        .flatten()
                        .filter_map(|item| Some(format!("{path}/{}", item["id"].as_str()?))),
                )
            };
            paths = if part.starts_with('{') {
                paths.iter().flat_map(ids).take(2).collect()
            } else {
                paths.iter().map(|path| format!("{path}/{part}")).collect()
            };
        }
        paths
    };
    let routes = pd_api::table().into_iter().filter(|route| route.method == "GET" && route.path != "/stream");
    let paths: Vec<String> = routes.flat_map(|route| paths_of(route.path)).collect();
    assert!(paths.len() > 60, "{paths:?}");
    paths.iter().map(|path| format!("{path}: {}\n", get(token, &format!("{path}?{INCLUDES}")))).collect()
}

fn open_stream(office: &Office, token: &str) -> TcpStream {
    let mut stream = TcpStream::connect(&office.rig.context().address).unwrap();
    stream.set_read_timeout(Some(LIMIT)).unwrap();
    write!(stream, "GET /stream HTTP/1.1\r\nhost: pd\r\nauthorization: Bearer {token}\r\n\r\n").unwrap();
    stream
}

fn read_until(stream: &mut TcpStream, end: &str) -> String {
    let mut text = String::new();
    let mut buffer = [0; 65_536];
    while !text.contains(end) {
        let length = stream.read(&mut buffer).unwrap();
        assert!(length > 0, "{text}");
        text += &String::from_utf8_lossy(&buffer[..length]);
    }
    text
}

fn token_of(office: &Office, name: &str) -> String {
    office.run(&format!("pd key create test --user {name} -q 2>/dev/null")).trim().to_owned()
}

#[track_caller]
fn assert_hidden(label: &str, text: &str, secrets: &[&str]) {
    for secret in secrets {
        let line = text.lines().find(|line| line.contains(secret));
        assert!(line.is_none(), "{label} shows {secret}: {line:?}");
    }
}

#[test]
fn private_data_is_hidden_from_unauthorized_roles() {
    let office = office_at(Some("2041-01-08T12:00:00Z"));
    let provider = Server::start();
    let receiver = Server::start();
    provider.reply_with(Reply::Text(FEED));
    let key = office.rig.context().routing_key.clone();
    let with_password = |server: &Server| server.url().replace("://", &format!("://pd:{PASSWORD}@"));
    office.run(&format!(
        "pd calendar import {} --name leave --all-users --only {REASON}
         pd user contact add bob webhook {}/bob; pd user rule add bob webhook
         pd channel create room email room@example.org; pd policy level set ops 1 --channel room
         pd trigger 'curl {key} failed' --service shop -k 'dedup-{key}' -d 'command=ping {key}'",
        with_password(&provider),
        with_password(&receiver)
    ));
    let page = office.wait_for_email("bob", "curl (hidden P");
    office.run(&format!("pd note 1 'try {key}'; pd subscribe 1 --user dan; pd update 1 'rotating {key}'"));
    let update = office.wait_for_email("dan", "#1");
    let in_room = office.wait_for_email("room", "curl (hidden P");
    receiver.wait_for(1, LIMIT);
    let mut messages: String =
        receiver.requests().iter().map(|request| format!("{}\n", request.json())).collect();
    messages += &format!("{page}\n{update}\n{in_room}\n");
    messages += &pd_kit::rig::browser::Browser::default().open(&link(&page, "/a/")).html;
    assert_hidden("a notification", &messages, &[&key, PASSWORD, REASON]);

    for (name, role) in [("olga", "observer"), ("rita", "limited_user"), ("mona", "user")] {
        office.add_signed_in_user(name, &format!("--role {role}"));
        let token = token_of(&office, name);
        let mut seen =
            api_responses(&office, &token) + &read_until(&mut open_stream(&office, &token), "event: synced");
        let mut browser = signed_in(&office, name);
        for path in SCREENS.into_iter().chain(["/app/incidents/1"]) {
            seen += &browser.open(&office.url(path)).html;
        }
        seen += &office.run(&format!(
            "for command in 'show 1 --all' 'log 1' 'explain 1' 'postmortem 1' check export away 'calendar show leave' \
                 'calendar preview leave' 'calendar set leave --user {name} --user dan --yes' 'calendar set leave --user {name} --yes' \
                 'calendar preview leave' 'calendar preview leave --user dan' 'calendar set leave --all-users --yes'; do
                 as {name} pd $command || true
             done"
        ));
        assert_contains_all(&seen, &["curl "]);
        assert_hidden(role, &seen, &[PASSWORD, REASON]);
        assert_eq!(seen.contains(&key), role == "user", "{role}");
        let search = browser.open(&office.url(&format!("/app/incidents?q={}", &key[..8]))).text();
        assert!(!search.contains("failed"), "{search}");
    }

    // Filtering is also restricted. Even with event titles hidden, a filter such as `--only sick` would reveal who
    // is sick.
    for command in
        ["preview leave --only sick", "set leave --exclude sick --dry-run", "set leave --events all --yes"]
    {
        assert_contains_all(
            &office.run_with_exit_code(4, &format!("as mona pd calendar {command}")),
            &["only admins and the user who added"],
        );
    }
    assert_contains_all(&office.run("pd calendar preview leave"), &[REASON]);
    provider.reply_with(Reply::Text(
        "BEGIN:VCALENDAR\nBEGIN:VEVENT\nSUMMARY:chemotherapy\nDTSTART:x\nEND:VEVENT\nEND:VCALENDAR",
    ));
    office.wait(std::time::Duration::from_hours(1));
    office.rig.wait_until("the calendar sync failure is reported", LIMIT, || {
        office.run("pd check || true").contains("not synced")
    });
    assert_hidden("pd check", &office.run("as olga pd check || true"), &[PASSWORD, REASON]);
    assert_hidden("the log", &office.rig.output(), &[PASSWORD, REASON]);
}

#[test]
fn errors_never_show_a_password() {
    let office = Office::open("");
    for value in [
        "postgres://pd:hunter2 hunter3@127.0.0.1:x/pd",
        "host=127.0.0.1 port=x password = hunter2",
        "pd:hunter2@127.0.0.1/pd",
        "postgres://pd@127.0.0.1:1/pd&password=hunter2",
        "smtp://pd:hunter2 hunter3@",
    ] {
        let output = office.run(&format!(
            "printf '[store]\\ndefault = \"{value}\"' > store.toml
             printf '[deliver.email]\\nfrom = \"pd@example.org\"\\nrelays = [\"{value}\"]' > email.toml
             for file in store.toml email.toml; do timeout 20 pd serve --config $file --data other --listen 127.0.0.1:0 || true; done
             pd --url '{value}' list || true; pd list '{value}' || true"
        ));
        assert_contains_all(&output, &["error"]);
        assert_hidden(value, &output, &["hunter"]);
    }
}

#[test]
fn stream_delivers_nothing_after_user_is_offboarded() {
    let office = Office::open("");
    office.add_signed_in_user("olga", "--role observer");
    let mut stream = open_stream(&office, &token_of(&office, "olga"));
    read_until(&mut stream, "event: synced");
    office.run("pd user offboard olga --yes");
    office.trigger("default", "after she left");
    let rest = read_until(&mut stream, "0\r\n\r\n");
    assert!(!rest.contains("after she left"), "{rest}");
}

#[test]
fn one_user_cannot_flood_the_audit_log() {
    let office = Office::open("");
    office.add_signed_in_user("olga", "--role observer");
    let token = token_of(&office, "olga");
    let id = office.run("pd user show olga -q");
    let mut connection = Connection::open(&office.rig.context().address).unwrap();
    for number in 0..pd_domain::system::audit::RESPONDER_CHANGES_MAX + 20 {
        let body = serde_json::json!({"user": {"name": format!("olga {number}")}}).to_string();
        let headers = format!("authorization: Bearer {token}\r\ncontent-type: application/json\r\n");
        let response =
            connection.request_with("PUT", &format!("/users/{}", id.trim()), &headers, Some(body.as_bytes()));
        assert_eq!(response.unwrap().status, 200);
    }
    let records = office.rig.get("/audit/records?limit=1000").json()["records"].take();
    let (own, others): (Vec<_>, Vec<_>) =
        records.as_array().unwrap().iter().partition(|record| record["actors"][0]["id"] == id.trim());
    assert_eq!(own.len(), pd_domain::system::audit::RESPONDER_CHANGES_MAX);
    assert!(others.iter().any(|record| record["action"] == "create"), "{others:?}");
}

#[test]
fn expiring_token_cannot_create_admin() {
    let office = Office::open("");
    office.run("umask 077; pd key create temporary --expires 1h -q > token; pd user create bob@example.org");
    for command in [
        "user create eve@example.org --role admin",
        "user invite eve@example.org --role owner --print",
        "user set bob --role admin",
        "import people - <<< $'Email,Role\\neve@example.org,admin'",
    ] {
        assert_contains_all(
            &office.run_with_exit_code(1, &format!("pd --token-file token {command}")),
            &["a token that expires cannot make"],
        );
    }
    assert!(!office.run("pd user list").contains("eve@"));
}
