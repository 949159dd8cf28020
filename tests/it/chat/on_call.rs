//! The topic and the user group that follow who is on call.

use pd_kit::mocks::slack::Failure;
use pd_kit::mocks::slack_workspace::{Group, member_id};

use super::Team;

impl Team {
    fn topic(&self) -> String {
        self.slack.workspace(|workspace| workspace.channels[0].topic.clone())
    }

    fn group(&self) -> Group {
        self.slack.workspace(|workspace| workspace.groups.first().cloned().unwrap_or_default())
    }

    #[track_caller]
    fn wait_for_on_call(&self, topic: &str, names: &[&str]) {
        let topic = format!("On call: {topic} | Runbooks are in the wiki");
        self.wait_until(&topic, || {
            let mut members = self.group().members;
            members.sort();
            self.topic() == topic && members == Vec::from_iter(names.iter().copied().map(member_id))
        });
    }
}

#[test]
fn topic_and_group_follow_several_schedules_with_overrides_and_time_off() {
    let mut team = Team::start("");
    team.office.run("pd channel set ops --on-call primary,backup --user-group store-oncall");
    team.wait_for_on_call("bob (primary), carol (backup)", &["bob", "carol"]);
    assert_eq!(team.group().handle, "store-oncall");

    team.office.run("pd override create backup --user bob --for 2h");
    team.wait_for_on_call("bob (primary), bob (backup)", &["bob"]);

    // Each change of the topic posts a message, so a restart must not repeat one.
    let reads = team.slack.calls("conversations.info");
    team.office.rig.restart();
    team.wait_until("the topic is checked", || team.slack.calls("conversations.info") > reads);
    team.office.run("pd away today..tomorrow --user bob --yes");
    team.wait_for_on_call("carol (primary), carol (backup)", &["carol"]);
    assert_eq!(team.slack.calls("conversations.setTopic"), 3);
    assert_eq!(team.slack.rejected(), [""; 0]);
}

#[test]
fn existing_group_is_changed_only_if_its_description_allows_it() {
    let team = Team::start("");
    let admins = Group { handle: "admins".to_owned(), members: vec![member_id("gus")], ..Group::default() };
    team.slack.workspace(|workspace| workspace.groups.push(admins));
    team.office.run("pd channel set ops --on-call primary --user-group admins");
    team.wait_until("the status explains it", || {
        team.office.run("pd status || true").contains("Managed by pd")
    });
    assert_eq!(team.group().members, [member_id("gus")]);

    team.slack.workspace(|workspace| workspace.groups[0].description = "Managed by pd".to_owned());
    team.wait_for_on_call("bob (primary)", &["bob"]);
}

/// With two servers, the failures make the other one take over.
#[test]
fn removed_settings_are_cleared_after_slack_recovers() {
    let team = Team::start("");
    team.office.run("pd channel set ops --on-call primary --user-group store-oncall");
    team.wait_for_on_call("bob (primary)", &["bob"]);
    (0..3).for_each(|_| team.slack.fail_method_once("conversations.setTopic", Failure::Unavailable));
    team.office.run("pd channel set ops --on-call '' --user-group ''");
    team.wait_until("both are cleared", || {
        team.group().is_disabled && team.topic() == "Runbooks are in the wiki"
    });
}
