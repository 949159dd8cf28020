//! Gateways: the example files against the APIs that they are for, programs, and a page that is answered through one.
#![expect(clippy::unwrap_used, reason = "a test")]

use std::fs;
use std::path::Path;
use std::time::Duration;

use pd_domain::channel::Channel;
use pd_pipeline::notify::transport::{Message, MessageKind, Outcome};
use serde_json::{Value, json};
use url::form_urlencoded;

use super::outcome_text;
use super::paging::{SOON, outcomes, page_by, status, transports};
use pd_kit::doubles::gateway::{Failure, Provider, SECRET, Server, UNKNOWN, UNKNOWN_NUMBER};
use pd_kit::rig::http::Connection;
use pd_kit::rig::{Rig, poll};
use pd_pipeline::notify::fixture;

const NUMBER: &str = "+447700900123";

struct Example {
    /// Of the file, and of the gateway in it.
    name: &'static str,
    provider: Provider,
    /// What the file has instead of the address of the double.
    host: &'static str,
    secret: &'static str,
    to: &'static str,
    /// An address that the provider refuses.
    unknown: Option<&'static str>,
    receipt: &'static str,
}

const EXAMPLES: [Example; 9] = [
    Example {
        name: "discord",
        provider: Provider::Discord,
        host: "https://discord.com",
        secret: "1234/SECRET",
        to: "80351110224678912",
        unknown: Some(UNKNOWN),
        receipt: "1100000000000000001",
    },
    Example {
        name: "matrix",
        provider: Provider::Matrix,
        host: "https://matrix.example.org",
        secret: "SECRET",
        to: "!room:example.org",
        unknown: Some(UNKNOWN),
        receipt: "$event",
    },
    Example {
        name: "mattermost",
        provider: Provider::Mattermost,
        host: "https://mattermost.example.com",
        secret: "SECRET",
        to: "ann",
        unknown: Some(UNKNOWN),
        receipt: "200 OK",
    },
    Example {
        name: "rocketchat",
        provider: Provider::RocketChat,
        host: "https://rocketchat.example.com",
        secret: "1234/SECRET",
        to: "ann",
        unknown: Some(UNKNOWN),
        receipt: "200 OK",
    },
    Example {
        name: "google-chat",
        provider: Provider::GoogleChat,
        host: "",
        secret: "HOST/v1/spaces/AAA/messages?key=k&token=SECRET",
        to: "117115148395241733899",
        unknown: None,
        receipt: "spaces/AAA/messages/m1",
    },
    Example {
        name: "gotify",
        provider: Provider::Gotify,
        host: "https://gotify.example.com",
        secret: "",
        to: "AnnsToken.1",
        unknown: Some(UNKNOWN),
        receipt: "25",
    },
    Example {
        name: "vonage",
        provider: Provider::Vonage,
        host: "https://rest.nexmo.com",
        secret: "SECRET",
        to: NUMBER,
        unknown: Some(UNKNOWN_NUMBER),
        receipt: "0C000000217B7F02",
    },
    Example {
        name: "sinch",
        provider: Provider::Sinch,
        host: "https://eu.sms.api.sinch.com",
        secret: "SECRET",
        to: NUMBER,
        unknown: Some(UNKNOWN_NUMBER),
        receipt: "01FC66621XXXXX119Z8PMV1QPQ",
    },
    Example {
        name: "46elks",
        provider: Provider::Elks,
        host: "https://api.46elks.com",
        secret: "SECRET",
        to: NUMBER,
        unknown: None,
        receipt: "s70df59406a1b4643b96f3f91e0bfb7b0",
    },
];

fn read_example(name: &str) -> String {
    let file = Path::new(env!("CARGO_MANIFEST_DIR")).join(format!("docs/gateways/{name}.toml"));
    fs::read_to_string(file).unwrap()
}

impl Example {
    /// The file, unchanged but for the provider's address and the folder of its secrets.
    fn config(&self, url: &str, folder: &Path) -> String {
        let text = read_example(self.name);
        let text = if self.host.is_empty() { text } else { text.replace(self.host, url) };
        for path in text.split('"').filter_map(|part| part.strip_prefix("/etc/pd/")) {
            let secret = self.secret.replace("HOST", url).replace("SECRET", SECRET);
            fs::write(folder.join(path), format!("{secret}\n")).unwrap();
        }
        text.replace("/etc/pd/", &format!("{}/", folder.display()))
    }

    fn address(&self, to: &str) -> (Channel, String) {
        match to.starts_with('+') {
            true => (Channel::Sms, to.to_owned()),
            false => (Channel::Gateway, format!("{}:{to}", self.name)),
        }
    }
}

/// Has everything that a careless template would stumble over.
fn message(address: &str) -> Message {
    let title = "disk \"C:\\\" is <full> & *hot* @all [x](http://evil.example.com)";
    Message { kind: MessageKind::Incidents(vec![fixture::about(7, title)]), ..fixture::message_to(address) }
}

#[tokio::test]
async fn each_example_speaks_the_language_of_its_provider() {
    for example in EXAMPLES {
        let name = example.name;
        let folder = tempfile::tempdir().unwrap();
        let server = Server::start(example.provider);
        let config = example.config(&server.url(), folder.path());
        let transports = transports(&config.replacen("\nurl = ", "\ntimeout = \"20s\"\nurl = ", 1));
        let send = async |to: &str| {
            let (channel, address) = example.address(to);
            let outcome = transports.by_channel[&channel].send(&message(&address)).await;
            let (word, said) = outcome_text(&outcome);
            assert!(!said.contains(SECRET) && (word == "sent" || !said.contains(to)), "{name}: {said}");
            (word, said, outcome)
        };
        let (word, said, _) = send(example.to).await;
        assert_eq!((word, said.as_str()), ("sent", example.receipt), "{name}: {:?}", server.requests());
        let text = server.accepted().remove(0);
        for part in ["#7", "full", "& ", "https://pd.example.com/a/tokenofone"] {
            assert!(text.contains(part), "{name}: no {part:?} in {text}");
        }
        let mentions_all = text.contains("@all") || text.contains("](http");
        let formats = !example.to.starts_with('+') && !["matrix", "gotify", "google-chat"].contains(&name);
        assert!(!(formats && mentions_all), "{name}: {text}");

        if let Some(unknown) = example.unknown {
            let (word, said, _) = send(unknown).await;
            assert_eq!(word, "permanent", "{name}: {said}");
        }
        server.fail_once(Failure::Later);
        let (word, said, outcome) = send(example.to).await;
        assert_eq!(word, "retry", "{name}: {said}");
        let after = if name == "vonage" { 30 } else { 7 };
        let expected = Some(Duration::from_secs(after));
        assert!(matches!(outcome, Outcome::Retry { after, .. } if after == expected), "{name}: {outcome:?}");
        assert_eq!(server.accepted().len(), 1, "{name}");

        let before = server.requests().len();
        server.fail_once(Failure::AcceptedAndReset);
        let (word, said, _) = send(example.to).await;
        // Only Matrix recognises the repetition, so that nobody gets the message twice.
        let expected = if name == "matrix" { ("sent", 2) } else { ("unknown", 1) };
        assert_eq!((word, server.requests().len() - before), expected, "{name}: {said}");
        let people_got = if name == "matrix" { 1 } else { 2 };
        assert_eq!(server.accepted().len(), people_got, "{name}: the message has the same id");
    }
}

#[tokio::test]
async fn a_gateway_that_cannot_be_used_says_what_to_change() {
    let folder = tempfile::tempdir().unwrap();
    let server = Server::start(Provider::Gotify);
    let config = "[deliver.gateway.other]\nurl = \"HOST/elsewhere\"\ntimeout = \"20s\"\n"
        .replace("HOST", &server.url());
    let transports = transports(&config);
    for (address, reason, todo) in [
        ("other:x", "404", "settings in the server's configuration"),
        ("missing:x", "no gateway `missing`", "add [deliver.gateway.NAME]"),
    ] {
        let message = message(address);
        let (word, said) = outcome_text(&transports.by_channel[&Channel::Gateway].send(&message).await);
        assert!(word == "retry" && said.contains(reason), "{address}: {word} {said}");
        let statuses = transports.providers[&Channel::Gateway].statuses();
        let found = statuses.iter().filter_map(|it| it.problem.as_ref()?.todo).find(|it| it.contains(todo));
        assert!(found.is_some(), "{address}: {statuses:?}");
    }
    drop(folder);
}

/// A script that gets the message, as a gateway.
fn program(folder: &Path, script: &str, more: &str) -> String {
    let file = folder.join("program.sh");
    fs::write(&file, script).unwrap();
    format!("[deliver.gateway.own]\nexec = [\"/bin/sh\", \"{}\", \"{{{{ to }}}}\"]\n{more}\n", file.display())
}

#[tokio::test]
async fn a_program_gets_the_message_and_says_what_became_of_it() {
    let folder = tempfile::tempdir().unwrap();
    let out = folder.path().join("out");
    let script = format!(
        "cat > {out}; env >> {out}.env; echo \"id $1\"; echo noise; echo \"no $1\" >&2; exit ${{1#code-}}\n",
        out = out.display()
    );
    let transports = transports(&program(folder.path(), &script, "timeout = \"20s\""));
    let send = async |to: &str| {
        let message = message(&format!("own:{to}"));
        outcome_text(&transports.by_channel[&Channel::Gateway].send(&message).await)
    };
    for (code, expected) in
        [(0, "sent"), (75, "retry"), (65, "permanent"), (67, "permanent"), (68, "permanent"), (1, "retry")]
    {
        let (word, said) = send(&format!("code-{code}")).await;
        assert_eq!(word, expected, "{code}: {said}");
        assert_eq!(said == "id code-0", code == 0, "{code}: {said}");
    }
    let got: Value = serde_json::from_slice(&fs::read(&out).unwrap()).unwrap();
    assert_eq!((&got["to"], &got["number"], &got["urgency"]), (&json!("code-1"), &json!(7), &json!("high")));
    assert_eq!(got["incidents"][0]["link"], "https://pd.example.com/a/tokenofone");
    assert!(got["short"].as_str().unwrap().contains("C:\\"), "{got}");
    let environment = fs::read_to_string(format!("{}.env", out.display())).unwrap();
    let names = environment.lines().filter_map(|line| line.split_once('=')).map(|(name, _)| name);
    let allowed = ["PATH", "LANG", "PWD", "OLDPWD", "SHLVL", "_"];
    assert_eq!(names.filter(|name| !allowed.contains(name)).collect::<Vec<_>>(), Vec::<&str>::new());
    // An address is no option.
    let (word, said) = send("--help").await;
    assert!(word == "retry" && said.contains("hyphen"), "{word} {said}");
}

#[tokio::test]
async fn a_program_without_a_result_is_ended_with_all_that_it_started() {
    let folder = tempfile::tempdir().unwrap();
    let pids = folder.path().join("pids");
    let script = format!("sleep 1000 & echo $! $$ > {}; wait\n", pids.display());
    let transports = transports(&program(folder.path(), &script, "timeout = \"2s\"\nprocesses = 1"));
    let message = message("own:x");
    let (word, said) = outcome_text(&transports.by_channel[&Channel::Gateway].send(&message).await);
    assert!(word == "unknown" && said.contains("after 2 s"), "{word} {said}");
    for pid in fs::read_to_string(pids).unwrap().split_whitespace() {
        // An ended process may wait for its parent.
        let lives =
            || fs::read_to_string(format!("/proc/{pid}/stat")).is_ok_and(|stat| !stat.contains(") Z "));
        assert!(poll(SOON, || !lives()), "{pid} still runs");
    }
}

/// The program of gammu, as its manual page describes it.
#[tokio::test]
async fn the_example_of_a_modem_queues_a_text_message() {
    let folder = tempfile::tempdir().unwrap();
    let script = folder.path().join("gammu-smsd-inject");
    let check = format!(
        "[ \"$1 $2 $3 $4 $5 $#\" = 'TEXT {NUMBER} -unicode -len 400 5' ] || {{ echo Failed to create message; exit 1; }}\n\
         cat > {}/sent\necho Written message with ID 7\n",
        folder.path().display()
    );
    fs::write(&script, check).unwrap();
    let called = format!("\"/bin/sh\", \"{}\"", script.display());
    let config = read_example("modem").replace("\"/usr/bin/gammu-smsd-inject\"", &called);
    let transports = transports(&config);
    let message = message(NUMBER);
    let outcome = outcome_text(&transports.by_channel[&Channel::Sms].send(&message).await);
    assert_eq!(outcome, ("sent", "Written message with ID 7".to_owned()));
    let sent = fs::read_to_string(folder.path().join("sent")).unwrap();
    assert!(sent.contains("#7") && sent.contains("https://pd.example.com/a/tokenofone"), "{sent}");
}

/// What the provider gets when it calls `url` with this form.
fn call(rig: &Rig, url: &str, form: &[(&str, &str)]) -> (u16, String) {
    let path = url.strip_prefix(&rig.url()).unwrap_or(url);
    let body = form_urlencoded::Serializer::new(String::new()).extend_pairs(form).finish();
    let mut connection = Connection::open(&rig.context().address).unwrap();
    let answer = connection.request("POST", path, "", Some(body.as_bytes())).unwrap();
    (answer.status, answer.to_string())
}

#[test]
fn a_page_by_a_gateway_goes_out_once_and_is_answered() {
    let server = Server::start(Provider::Elks);
    let mut rig = Rig::prepare("");
    let elks = EXAMPLES.iter().find(|example| example.name == "46elks").unwrap();
    let script = format!("cat > {}/page\necho done\n", rig.home().display());
    let own = program(rig.home(), &script, "");
    rig.configure(&format!("{}\n{own}", elks.config(&server.url(), rig.home())));
    rig.set_env("PD_LOG", "trace");
    rig.up();
    rig.wait_until("answers can be stored", SOON, || {
        rig.get("/status").json()["status"]["format"].as_u64().is_some_and(|format| format >= 4)
    });

    page_by(&rig, "sms_contact_method", "ann", "+46700000001", None);
    assert_eq!(rig.trigger("first").status, 202);
    rig.wait_until("it is sent", SOON, || {
        outcomes(&rig, "sms", 1) == [("success".to_owned(), elks.receipt.to_owned())]
    });
    let answers = format!("/answers/gateway?name=46elks&secret={SECRET}");
    let reply = [("id", "s1"), ("from", "+46700000001"), ("message", "4")];
    assert_eq!(call(&rig, &answers.replace(SECRET, "guess"), &reply).0, 403);
    assert_eq!(status(&rig, 1), "triggered");
    for _ in 0..2 {
        let (code, said) = call(&rig, &answers, &reply);
        assert!(code == 200 && said.contains("acknowledged by you"), "{code} {said}");
    }
    assert_eq!(status(&rig, 1), "acknowledged");

    // The gateway reports at the address in the request that a message has not arrived.
    page_by(&rig, "sms_contact_method", "bob", "+46700000002", None);
    assert_eq!(rig.trigger("second").status, 202);
    rig.wait_until("it is sent", SOON, || !outcomes(&rig, "sms", 2).is_empty());
    let request = server.requests().pop().unwrap();
    let form: Vec<(String, String)> = form_urlencoded::parse(&request.body).into_owned().collect();
    let report = form.into_iter().find(|(name, _)| name == "whendelivered").unwrap().1;
    assert!(report.starts_with(&rig.url()), "{report}");
    assert_eq!(call(&rig, &report, &[("id", elks.receipt), ("status", "failed")]).0, 200);
    rig.wait_until("the report is recorded", SOON, || {
        outcomes(&rig, "sms", 2).iter().any(|(status, _)| status == "undelivered")
    });

    page_by(&rig, "gateway_contact_method", "cid", "own:cids-pager", None);
    assert_eq!(rig.trigger("third").status, 202);
    rig.wait_until("it is sent", SOON, || {
        outcomes(&rig, "gateway", 3) == [("success".to_owned(), "done".to_owned())]
    });
    let page: Value = serde_json::from_slice(&fs::read(rig.home().join("page")).unwrap()).unwrap();
    assert_eq!((&page["to"], &page["number"]), (&json!("cids-pager"), &json!(3)));
    let about_first = server.accepted().iter().filter(|text| text.contains("disk of first")).count();
    assert_eq!(about_first, 1, "{:?}", server.accepted());
    let log = rig.output();
    assert_eq!(log.lines().find(|line| line.contains(SECRET)), None, "the secret is in the log");
}
