//! Calls to a team's number.

use pd_kit::mocks::twilio::{NUMBER, Server, TOKEN, post};
use pd_kit::rig::Rig;

use super::{add_team, expect_incidents, expect_output};

/// The URL in an attribute of Twilio's instructions.
fn url(instructions: &str, name: &str) -> String {
    instructions
        .split(&format!(" {name}=\""))
        .nth(1)
        .unwrap()
        .split('"')
        .next()
        .unwrap()
        .replace("&amp;", "&")
}

#[test]
fn a_call_rings_level_by_level_and_then_takes_a_message() {
    let (twilio, mut rig) = (Server::start(), Rig::prepare(""));
    rig.configure(&twilio.config(&rig.secret_file("token", TOKEN)));
    rig.up();
    add_team(&rig);
    let start = format!("{}/integration/{}/call", rig.url(), rig.add_integration(&["call"]));
    let step = |url: &str, call: &str, more: &[(&str, &str)]| {
        let (status, said) = post(
            url,
            &[&[("CallSid", call), ("From", "+15550100199"), ("To", NUMBER)], more].concat(),
            TOKEN,
        );
        assert_eq!(status, 200, "{said}");
        said
    };
    assert_eq!(post(&start, &[("CallSid", "CA0")], "another token").0, 403);
    let first = step(&start, "CA1", &[]);
    assert!(first.contains(">+4917012345671</Number></Dial>"), "{first}");
    let screen = step(&url(&first, "url"), "CA9", &[]);
    assert!(
        screen.contains("</Gather><Hangup/>")
            && !step(&url(&screen, "action"), "CA9", &[("Digits", "1")]).contains("Hangup")
    );
    assert!(step(&url(&first, "action"), "CA1", &[("DialBridged", "true")]).contains("<Response><Hangup/>"));

    // A mailbox picks up on the first level, and nobody on the second.
    let second =
        step(&url(&first, "action"), "CA2", &[("DialCallStatus", "completed"), ("DialBridged", "false")]);
    assert!(second.contains(">+4917012345672<"), "{second}");
    let voicemail = step(&url(&second, "action"), "CA2", &[("DialCallStatus", "no-answer")]);
    for name in ["action", "recordingStatusCallback"] {
        step(&url(&voicemail, name), "CA2", &[("RecordingUrl", "https://twilio.example/RE1")]);
    }
    // Another caller gives up while it rings.
    step(&url(&first, "action"), "CA3", &[("CallStatus", "completed")]);
    expect_incidents(&rig, &["triggered Missed call from +15550100199"; 2]);
    expect_output(&rig, "log 1", &["Voicemail: https://twilio.example/RE1.mp3"]);
}
