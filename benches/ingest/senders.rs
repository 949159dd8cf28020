//! Compares the throughput of each alert source endpoint with that of `/v2/enqueue`, and measures the speed and
//! memory use of email ingestion.

use pd_base::clock::{Clock as _, SystemClock};
use pd_kit::bench::load::{self, End, KEY, Template};
use pd_kit::bench::server;
use pd_kit::mocks::http::{Reply, Server};
use pd_kit::rig::Rig;
use pd_kit::rig::smtp::{CONFIG, Client};
use serde_json::{Value, json};

use crate::{Options, TIMEOUT, figure, median, plan};

const RATIO_MIN: f64 = 0.5;
const MEMORY_MAX: u64 = 256 << 20;
const SESSIONS: usize = 50;
const TO: &str = "db@pd.example.org";
const WEBHOOK: &str = "/integration/ROUTING/enqueue";

/// Loads a test payload, trims it to one alert, and puts the key placeholder at the JSON pointer `key_at`.
fn body(name: &str, key_at: &str) -> String {
    let text = std::fs::read(format!("{}/tests/payloads/{name}.json", env!("CARGO_MANIFEST_DIR"))).unwrap();
    let mut body: Value = serde_json::from_slice(&text).unwrap();
    if let Some(alerts) = body.get_mut("alerts").and_then(Value::as_array_mut) {
        alerts.truncate(1);
    }
    if let Some(key) = body.pointer_mut(key_at) {
        *key = KEY.into();
    }
    body.to_string()
}

/// Measures the throughput of each endpoint, and returns whether all of them are fast enough. Each request opens an
/// incident, except for change events and SNS. The SNS case repeats one signed message, which is verified and
/// stored every time.
pub(crate) fn endpoints(options: &Options) -> bool {
    let summary = "the disk of the database is nearly full: 97 % of 512 GB are used";
    let templates = format!("webhook --settings={}/docs/senders/pingdom.toml", env!("CARGO_MANIFEST_DIR"));
    let v1 = json!({"service_key": "ROUTING", "event_type": "trigger", "incident_key": KEY, "description": summary});
    let cases = [
        ("events-v1", "/generic/2010-04-15/create_event.json", v1.to_string()),
        (
            "nagios",
            "/nagios/2010-04-15/create_event",
            format!("CONTACTPAGER=ROUTING&NOTIFICATIONTYPE=PROBLEM&HOSTNAME={KEY}&HOSTSTATE=DOWN"),
        ),
        (
            "events",
            "/v2/change/enqueue",
            json!({"routing_key": "ROUTING", "payload": {"summary": KEY}}).to_string(),
        ),
        (
            "opsgenie",
            "/v2/alerts?apiKey=ROUTING",
            json!({"message": summary, "alias": KEY, "source": "db-7", "tags": ["disk"]}).to_string(),
        ),
        ("alertmanager", WEBHOOK, body("alertmanager", "/alerts/0/fingerprint")),
        ("grafana", WEBHOOK, body("grafana", "/alerts/0/fingerprint")),
        ("cloudwatch", WEBHOOK, body("cloudwatch", "/none")),
        ("datadog", WEBHOOK, body("datadog", "/alert_cycle_key")),
        ("zabbix", WEBHOOK, body("zabbix", "/event_id")),
        ("uptime-kuma", WEBHOOK, body("uptime-kuma", "/monitor/id")),
        ("sentry", WEBHOOK, body("sentry", "/data/event/issue_id")),
        ("github", WEBHOOK, body("github", "/workflow_run/workflow_id")),
        (&templates, WEBHOOK, body("pingdom", "/check_id")),
    ];
    let amazon = Server::start();
    amazon.reply_with(Reply::Text(include_str!("../../tests/payloads/sns.pem")));
    let rate = |arguments: &[&str], template: &dyn Fn(&str, &str) -> Template| {
        let mut rig = Rig::prepare(&format!("[cloudwatch]\nsns_url = \"{}\"\n", amazon.url()));
        rig.use_terminal();
        rig.up();
        let key = rig.add_integration(arguments);
        let address = &rig.context().address;
        load::run(&plan(options.connections, address, template(address, &key), End::After(options.seconds)))
            .rate()
    };
    let ratios = cases.map(|(arguments, path, body)| {
        let arguments: Vec<_> = arguments.splitn(2, ' ').collect();
        let template = |host: &str, key: &str| {
            Template::post(host, &path.replace("ROUTING", key), &body.replace("ROUTING", key))
        };
        let ratio = median(
            (0..options.rounds.max(1))
                .map(|_| rate(&arguments, &template) / rate(&["events"], &Template::trigger))
                .collect(),
        );
        figure(
            &format!("{} at {path}, requests a second, of /v2/enqueue (bound: {RATIO_MIN})", arguments[0]),
            format!("{ratio:.2}"),
        );
        ratio
    });
    ratios.iter().all(|ratio| *ratio >= RATIO_MIN)
}

/// Measures email ingestion. Returns whether every accepted email opened an incident and memory use stayed within
/// its bound.
pub(crate) fn email() -> bool {
    let lines = |kind: &str, bytes: usize| {
        format!("--b\r\nContent-Type: {kind}\r\n\r\n{}", format!("{}\r\n", "A".repeat(78)).repeat(bytes / 80))
    };
    let parts =
        |parts: String| format!("Content-Type: multipart/mixed; boundary=b\r\n\r\n{parts}--b--").into_bytes();
    let unlimited = "mails_per_minute = 1000000";
    let kinds = [
        ("small mails", 10_000, unlimited, b"\r\nsee the log".to_vec()),
        ("mails of a bomb, at the default rate limit", 10_000, "", b"\r\nsee the log".to_vec()),
        (
            "mails with a wrong charset",
            1_000,
            unlimited,
            [
                b"Content-Type: text/plain; charset=utf-8\r\n\r\n",
                &b"K\xfchlung f\xe4llt aus\r\n".repeat(100)[..],
            ]
            .concat(),
        ),
        ("mails nested 50,000 deep", 50, unlimited, b"Content-Type :message/rfc822\r\n\r\n".repeat(50_000)),
        ("mails with 10,000 parts", 50, unlimited, parts(lines("text/html", 800).repeat(10_000))),
        ("mails with 5 MB of text", 50, unlimited, parts(lines("text/plain", 1_000_000).repeat(5))),
        ("mails with a 40 MB attachment", 50, unlimited, parts(lines("application/zip", 40_000_000 / 3 * 4))),
    ];
    let results = kinds.map(|(name, count, limits, rest)| {
        let mut rig = Rig::prepare(&format!("{CONFIG}{limits}"));
        rig.use_terminal();
        rig.up();
        rig.add_integration(&["email", "--address", TO]);
        let email = [b"Subject: disk full\r\n", &rest[..]].concat();
        let clock = SystemClock::new();
        let session = |mut client: Client| {
            // The server closes a session after too many rejections.
            let replies = (0..count / SESSIONS)
                .map(|_| client.send(TO, &email))
                .take_while(|reply| reply.starts_with("250") || reply.starts_with("451"));
            replies.filter(|reply| reply.starts_with("250")).count() as u64
        };
        let accepted: u64 = std::thread::scope(|scope| {
            let clients = (0..SESSIONS).map(|_| Client::connect(&rig).0);
            let sessions: Vec<_> = clients.map(|client| scope.spawn(|| session(client))).collect();
            sessions.into_iter().map(|handle| handle.join().unwrap()).sum()
        });
        let took = clock.monotonic().as_secs_f64();
        let opened = server::wait_opened(&rig, accepted, TIMEOUT);
        let memory = server::resident_peak(rig.pid());
        figure(
            &format!("{count} {name}"),
            format!("{accepted} accepted in {took:.1} s, {} MiB at most", memory >> 20),
        );
        opened.is_some() && memory <= MEMORY_MAX
    });
    results.iter().all(|passed| *passed)
}
