//! Incident channels, and the shortcut that adds a message to the timeline.

use pd_kit::mocks::slack::Failure;
use pd_kit::mocks::slack_workspace::{Channel, member_id};
use pd_kit::office::assert_contains_all;
use pd_kit::rig::event;
use serde_json::json;

use super::{OPS, Team};

impl Team {
    /// Waits until the app's only channel meets the condition.
    #[track_caller]
    fn wait_for_channel(&self, what: &str, condition: impl Fn(&Channel) -> bool) -> Channel {
        let created = || self.slack.workspace(|workspace| workspace.created_channels());
        self.wait_until(what, || created().first().is_some_and(&condition));
        assert_eq!(created().len(), 1, "{:?}", created());
        created().remove(0)
    }
}

#[test]
fn major_incident_has_a_channel_until_it_is_resolved() {
    let team = Team::start("incident_channel_priority = 'P2'\narchive_after = '1s'");
    team.office
        .run("pd page shop 'slow search' --priority P3; pd page shop 'Checkout is down!' --priority P1");
    let channel = team.wait_for_channel("Bob is invited", |channel| channel.invited == [member_id("bob")]);
    assert_eq!(channel.name, "inc-2-checkout-is-down");
    let command = |name, text| team.send_command(&team.command_fields(name, &channel.id, text));
    assert_contains_all(&team.command("carol", "channel 2"), &[&channel.id]);
    team.wait_for_channel("Carol is invited", |channel| channel.invited.contains(&member_id("carol")));

    team.office.run("pd lead 2 carol; pd bridge 2 https://meet.example.org/war-room");
    assert_contains_all(&command("carol", "update rolling back"), &["Status update added"]);
    assert_contains_all(&command("carol", "note 500 errors"), &["Nothing was done", "ambiguous"]);
    let channel =
        team.wait_for_channel("the topic is current", |channel| channel.topic.contains("rolling back"));
    let [summary] = &team.messages_in(&channel.id)[..] else { panic!("expected only the summary") };
    for shown in [&channel.topic, &summary.to_string()] {
        assert_contains_all(shown, &["Lead:", "carol", "https://meet.example.org/war-room", "rolling back"]);
    }
    assert_eq!(channel.pinned, [summary["ts"].as_str().unwrap()]);

    let shortcut = |conversation: &str, action_ts: &str| {
        let payload = json!({
            "type": "message_action", "callback_id": "add_to_timeline", "action_ts": action_ts,
            "team": {"domain": "acme"}, "channel": {"id": conversation}, "response_url": team.slack.reply_url(),
            "message": {"user": member_id("gus"), "ts": "1799000000.000100", "text": "errors began with 2.4 &amp; 2.5"},
        });
        team.interact("bob", payload)
    };
    assert_contains_all(&shortcut(OPS, "1.1"), &["Nothing was done"]);
    assert_contains_all(&shortcut(&channel.id, "1.2"), &["Added the message"]);
    assert_contains_all(&shortcut(&channel.id, "1.3"), &["already on the timeline"]);

    assert_contains_all(&command("carol", "resolve"), &["#2", "resolved by you"]);
    team.wait_for_channel("it is archived", |channel| channel.is_archived);
    team.wait_for_first_message(&channel.id, "resolved by carol");
    assert_contains_all(
        &team.office.run("pd postmortem 2"),
        &["gus wrote in Slack", "errors began with 2.4"],
    );
}

#[test]
fn lost_responses_and_a_crash_cause_no_second_channel_or_summary() {
    let mut team = Team::start("");
    team.office.trigger("shop", "disk full");
    team.wait_for_first_message(OPS, "disk full");
    team.slack.fail_method_once("conversations.create", Failure::SentAndReset);
    team.slack.fail_once(Failure::SentAndReset);
    team.command("bob", "channel 1");
    let channel = team.wait_for_channel("it exists", |_| true);
    team.wait_for_first_message(&channel.id, "disk full");
    team.office.rig.kill9();
    team.office.rig.up();

    team.wait_for_channel("the summary is pinned", |channel| channel.pinned.len() == 1);
    assert_eq!([team.messages_in(&channel.id).len(), team.messages_in(OPS).len()], [1, 1]);
}

#[test]
fn failure_to_create_a_channel_is_reported_and_retried() {
    let team = Team::start("");
    team.slack
        .workspace(|workspace| workspace.scopes = Some(vec!["chat:write", "users:read", "users:read.email"]));
    team.office.trigger("shop", "disk full");
    assert_contains_all(&team.command("bob", "channel 1"), &["does not exist yet"]);
    team.wait_until("the status names the scope", || {
        team.office.run("pd status || true").contains("lacks the scope channels:manage")
    });
    team.slack.workspace(|workspace| workspace.scopes = None);
    team.wait_for_channel("Bob is invited", |channel| channel.invited == [member_id("bob")]);
}

#[test]
fn storm_creates_few_posts_and_channels() {
    const INCIDENTS: usize = 1_000;
    let team = Team::start("incident_channel_priority = 'P1'");
    let rig = &team.office.rig;
    team.office.run("pd rule add major --if \"severity == 'critical'\" --priority P1");
    let key = team.office.run("pd integration add shop events --jq .integration_key");
    for number in 0..INCIDENTS {
        let mut alert = event(key.trim(), "trigger", &format!("host-{number}"));
        alert["payload"]["severity"] = json!("critical");
        team.wait_until("the event is accepted", || rig.post_event(&alert).status == 202);
    }
    team.wait_until("all are open", || rig.get(&format!("/incidents/{INCIDENTS}")).status == 200);
    let channels = || team.slack.workspace(|workspace| workspace.created_channels().len());
    team.wait_until("the limit is reported", || {
        channels() >= 10 && team.office.run("pd status || true").contains("got no channel")
    });
    team.office.skip_bundling_window();
    rig.wait_until_idle();

    assert_eq!(channels(), 10);
    let posts = team.messages_in(OPS).len();
    assert!((1..=40).contains(&posts), "{posts} posts");
}

#[test]
fn commands_do_not_use_an_archived_channel_or_a_merged_incident() {
    let team = Team::start("");
    team.office.trigger("shop", "disk full");
    team.office.trigger("shop", "load high");
    team.command("bob", "channel 2");
    let first = team.wait_for_channel("it is complete", |channel| !channel.invited.is_empty());
    team.slack.workspace(|workspace| workspace.channels[1].is_archived = true);
    let reply = team.command("bob", "channel 2");
    assert!(!reply.contains(&first.id), "{reply}");

    let second = || team.slack.workspace(|workspace| workspace.created_channels().get(1).cloned());
    team.wait_until("Bob is invited again", || second().is_some_and(|channel| !channel.invited.is_empty()));
    team.office.run("pd merge 2 --into 1");
    let reply = team.send_command(&team.command_fields("bob", &second().unwrap().id, "note restarted it"));
    assert_contains_all(&reply, &["Nothing was done", "merged into #1"]);
    assert_contains_all(&team.command("bob", "update 2 fixed soon"), &["Nothing was done", "merged into #1"]);
}
