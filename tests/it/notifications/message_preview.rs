//! Tests that `pd message preview` shows the same text that is actually sent, and that templates override the
//! default text.

use pd_kit::rig::Rig;
use serde_json::{Value, json};

use crate::support::fixture::{ContactMethod, Fixture, SOON};

/// Returns the message previews for the user who owns `token`.
fn previews(rig: &Rig, token: &str, extra_args: &[&str]) -> Vec<Value> {
    let mut command = rig.command();
    command.env("PD_URL", rig.url()).env("PD_TOKEN", token);
    let output = command.args(["message", "preview", "1", "-o", "json"]).args(extra_args).output().unwrap();
    assert!(output.status.success(), "{output:?}");
    serde_json::from_slice(&output.stdout).unwrap()
}

/// Removes the signatures from links, because they differ on every render.
fn strip_signatures(text: &str) -> String {
    let strip_word = |word: &str| {
        let end = ["/a/", "?s="].iter().find_map(|mark| Some(word.find(mark)? + mark.len()));
        word[..end.unwrap_or(word.len())].to_owned()
    };
    text.trim()
        .split(' ')
        .map(|part| part.split('\n').map(strip_word).collect::<Vec<_>>().join("\n"))
        .collect::<Vec<_>>()
        .join(" ")
}

#[test]
fn preview_matches_delivered_message() {
    let fixture = Fixture::start();
    let ann = fixture.create_user("ann-smith", &[ContactMethod::Email(0)]);
    fixture.set_levels(&[(&ann, 60.0)]);
    let token = json!({"token": {"label": "ann", "user": {"id": ann, "type": "user_reference"}}});
    let created = fixture.rig.rest("POST", "/tokens", Some(&token));
    fixture.trigger("db1/disk");
    let email = fixture.email.wait_for(1, SOON)[0].text();
    let (_, text) = email.split_once("quoted-printable\n\n").unwrap();
    let (text, _) = text.split_once("\n--=_pd").unwrap();
    let shown = previews(&fixture.rig, created["token"]["token"].as_str().unwrap(), &["--channel", "email"]);
    assert_eq!(strip_signatures(shown[0]["text"].as_str().unwrap()), strip_signatures(text));
    assert!(text.contains("/a/") && text.contains("Why: "), "{text}");
}

#[test]
fn template_overrides_text_for_its_channel_only() {
    let mut rig = Rig::prepare("");
    let file = rig.home().join("sms.txt");
    std::fs::write(&file, "{{ service }} is broken: {{ incidents[0].title }}\n{{ link }}\n").unwrap();
    rig.configure(&format!("[deliver.sms]\ntemplate_file = \"{}\"\n", file.display()));
    rig.up();
    assert_eq!(rig.trigger("db1/disk").status, 202);
    rig.wait_until("the incident is open", SOON, || rig.list("/incidents", "incidents").len() == 1);
    let title = rig.list("/incidents", "incidents")[0]["title"].as_str().unwrap().to_owned();

    let all = previews(&rig, &rig.context().token, &[]);
    for channel in ["email", "sms", "phone", "slack", "teams", "telegram", "pushover", "ntfy", "webhook"] {
        let preview =
            all.iter().find(|preview| preview["channel"] == channel).unwrap_or_else(|| panic!("{channel}"));
        let shown = format!("{}{}", preview["subject"], preview["text"]);
        assert!(channel == "phone" || shown.contains(&title), "{preview}");
        assert!(!preview["text"].as_str().unwrap().trim().is_empty(), "{preview}");
        let is_templated = preview["text"].as_str().unwrap().contains(" is broken: ");
        assert_eq!(is_templated, channel == "sms", "{preview}");
    }
    let output = rig.ok(&["message", "preview", "1", "--channel", "sms"]);
    assert!(output.starts_with("sms\n") && output.contains(" is broken: "), "{output}");

    // An invalid template is detected at startup, not when a message has to be sent.
    std::fs::write(&file, "{{ titel }}").unwrap();
    rig.term();
    let error = rig.try_up().unwrap_err();
    assert!(error.contains("unknown variable `titel`"), "{error}");
}
