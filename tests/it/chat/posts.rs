//! Posts in team channels, with their buttons and threads.

use pd_kit::mocks::slack::Failure;
use pd_kit::mocks::slack_workspace::member_id;
use pd_kit::office::{assert_contains_all, status};

use super::{OPS, Team};

#[test]
fn incident_is_one_post_whose_buttons_act_as_the_member() {
    let team = Team::start("");
    team.office.trigger("shop", "disk full");
    team.wait_for_first_message(OPS, "Acknowledge");
    let [acknowledge, escalate, late_escalate, resolve] =
        ["Acknowledge", "Escalate", "Escalate", "Resolve"].map(|label| team.slack.button_payload(0, label));
    // Whoever can read the post can follow its links.
    let post = team.messages_in(OPS)[0].to_string();
    for link in post.split('"').filter(|part| part.starts_with("http")) {
        let page = pd_kit::rig::browser::Browser::default().open(link);
        assert!(!page.text().contains("Acknowledge"), "{link}: {}", page.text());
    }

    assert_contains_all(
        &team.interact("olga", acknowledge.clone()),
        &["Nothing was done", "your role cannot respond"],
    );
    assert_contains_all(&team.interact("gus", acknowledge.clone()), &["Nothing was done", "no pd account"]);
    assert_eq!(status(&team.office, 1), "triggered");
    assert_contains_all(&team.interact("bob", escalate), &["Escalated to level 2"]);
    assert_contains_all(&team.interact("carol", late_escalate), &["Nothing changed"]);
    assert_contains_all(&team.interact("carol", acknowledge), &["acknowledged by you"]);
    team.wait_for_first_message(OPS, "cknowledged by carol");

    team.command("carol", "update 1 freeing space");
    team.wait_until("the update is posted", || team.messages_in(OPS).len() == 2);
    team.interact("bob", resolve);
    team.wait_for_first_message(OPS, "esolved by bob");
    let messages = team.messages_in(OPS);
    assert_contains_all(&messages[1].to_string(), &["freeing space"]);
    assert!(messages[1..].iter().all(|reply| reply["thread_ts"] == messages[0]["ts"]), "{messages:#?}");
    assert!(!messages[0].to_string().contains("incident_"), "{}", messages[0]);
    assert_eq!(team.slack.rejected(), [""; 0]);
}

#[test]
fn alert_cannot_mention_anyone_or_forge_a_link() {
    let team = Team::start("");
    let title = "<!channel> <@U000000BOB> <https://evil.example|Acknowledge>";
    team.office.trigger("shop", title);
    assert_contains_all(&team.command("bob", "list"), &[title]);
    team.command("bob", "channel 1");
    team.office.run(&format!("pd update 1 '{title}'"));
    let topic = || team.slack.workspace(|workspace| workspace.channels.last().unwrap().topic.clone());
    team.wait_until("the topic has the update", || topic().contains("Update:"));
    team.wait_until("the update is posted", || team.messages_in(OPS).len() == 2);

    assert!(!topic().contains('<'), "{}", topic());
    for message in team.slack.messages() {
        // Slack parses the preview and `mrkdwn` text, but neither plain nor rich text.
        assert!(!message["text"].as_str().unwrap().contains('<'), "{message}");
        for block in message["blocks"].as_array().unwrap() {
            let is_markup = block["text"]["type"] == "mrkdwn";
            assert!(!(is_markup && block["text"]["text"].to_string().contains("<!channel")), "{block}");
        }
    }
}

#[test]
fn user_is_paged_in_slack_without_entering_an_id() {
    let team = Team::start("");
    team.office.run("pd user contact add bob slack; pd user rule add bob slack");
    team.office.trigger("shop", "disk full");
    team.wait_for_first_message(&member_id("bob").replacen('U', "D", 1), "disk full");
}

#[test]
fn pages_go_out_while_slack_hangs() {
    let team = Team::start("incident_channel_priority = 'P5'");
    team.slack.set_hanging(true);
    team.office.run("pd channel set ops --on-call primary --user-group oncall");
    team.office.run("pd page shop 'disk full' --priority P1");
    team.office.wait_for_email("bob", "disk full");
    team.wait_until("the status reports it", || {
        team.office.run("pd status || true").contains("cannot update the")
    });

    team.slack.set_hanging(false);
    team.wait_until("the work is made up", || {
        team.slack
            .workspace(|workspace| workspace.created_channels().len() == 1 && workspace.groups.len() == 1)
    });
}

#[test]
fn post_whose_response_was_lost_still_stays_current() {
    let team = Team::start("");
    team.slack.fail_once(Failure::SentAndReset);
    team.office.trigger("shop", "disk full");
    team.wait_for_first_message(OPS, "Acknowledge");
    team.command("bob", "ack 1");
    team.wait_for_first_message(OPS, "cknowledged by bob");
    team.command("bob", "update 1 freeing space");
    team.wait_until("the update is posted", || team.messages_in(OPS).len() == 2);
    let messages = team.messages_in(OPS);
    assert_eq!(messages[1]["thread_ts"], messages[0]["ts"]);
}
