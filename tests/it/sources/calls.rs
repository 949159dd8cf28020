//! Inbound calls to a team's phone number.

use pd_kit::mocks::twilio::{NUMBER, Server, TOKEN, post};
use pd_kit::rig::Rig;

use super::{add_team, expect_incidents, expect_output};

/// Extracts the URL from the attribute `name` in a TwiML response.
fn url(twiml: &str, name: &str) -> String {
    twiml.split(&format!(" {name}=\"")).nth(1).unwrap().split('"').next().unwrap().replace("&amp;", "&")
}

#[test]
fn call_rings_each_level_then_goes_to_voicemail() {
    let twilio = Server::start();
    let mut rig = Rig::prepare("");
    rig.configure(&twilio.config(&rig.secret_file("token", TOKEN)));
    rig.up();
    add_team(&rig);
    let start = format!("{}/integration/{}/call", rig.url(), rig.add_integration(&["call"]));
    let step = |url: &str, call: &str, extra_params: &[(&str, &str)]| {
        let (status, twiml) = post(
            url,
            &[&[("CallSid", call), ("From", "+15550100199"), ("To", NUMBER)], extra_params].concat(),
            TOKEN,
        );
        assert_eq!(status, 200, "{twiml}");
        twiml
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

    // Voicemail picks up at the first level, and no one answers at the second.
    let second =
        step(&url(&first, "action"), "CA2", &[("DialCallStatus", "completed"), ("DialBridged", "false")]);
    assert!(second.contains(">+4917012345672<"), "{second}");
    let voicemail = step(&url(&second, "action"), "CA2", &[("DialCallStatus", "no-answer")]);
    for name in ["action", "recordingStatusCallback"] {
        step(&url(&voicemail, name), "CA2", &[("RecordingUrl", "https://twilio.example/RE1")]);
    }
    // Another caller hangs up while the phone is ringing.
    step(&url(&first, "action"), "CA3", &[("CallStatus", "completed")]);
    expect_incidents(&rig, &["triggered Missed call from +15550100199"; 2]);
    expect_output(&rig, "log 1", &["Voicemail: https://twilio.example/RE1.mp3"]);
}
