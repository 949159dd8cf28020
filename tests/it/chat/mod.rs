//! Tests working on incidents from Slack and Mattermost, against mocks.

mod commands;
mod incident_channels;
mod mattermost;
mod on_call;
mod posts;
mod setup;

use std::cell::Cell;

use pd_base::clock::{Clock as _, SystemClock};
use pd_kit::mocks::slack::{SIGNING_SECRET, Server, TOKEN, post_signed};
use pd_kit::mocks::slack_workspace::member_id;
use pd_kit::office::{LIMIT, Office};
use serde_json::{Value, json};
use tempfile::TempDir;
use url::form_urlencoded::Serializer;

/// The ID of the team channel `ops`.
const OPS: &str = "C0000000OPS";
const SIGNED: [(&str, &str); 2] = [("token_file", TOKEN), ("signing_secret_file", SIGNING_SECRET)];

/// A team that uses Slack. Bob is on call for `shop`, whose incidents are posted to `ops`, and Carol is the second
/// level. Olga is an observer, and Gus has no account.
struct Team {
    office: Office,
    slack: Server,
    requests: Cell<usize>,
    _secrets: TempDir,
}

impl Team {
    /// `settings` are added to `[deliver.slack]`.
    fn start(settings: &str) -> Self {
        Self::start_with(Server::start(), &SIGNED, settings)
    }

    fn start_with(slack: Server, secrets: &[(&str, &str)], settings: &str) -> Self {
        slack.workspace(|workspace| {
            workspace.add_channel(OPS, "ops", "Runbooks are in the wiki");
            for name in ["bob", "carol", "olga", "gus"] {
                workspace.add_member(name);
            }
        });
        let folder = TempDir::new().unwrap();
        let office = Office::open(&(slack.config(folder.path(), secrets) + settings));
        office.run(&format!(
            "for name in bob carol; do pd user create \"$name <$name@example.org>\" --role responder; done
            pd user create 'olga <olga@example.org>' --role observer
            pd schedule create primary --weekly bob,carol; pd schedule create backup --weekly carol
            pd policy create store primary backup; pd service create shop --policy store
            pd channel create ops slack {OPS}; pd policy level set store 1 --channel ops"
        ));
        Self { office, slack, requests: Cell::default(), _secrets: folder }
    }

    /// Returns the fields of a new slash command.
    fn command_fields(&self, name: &str, conversation: &str, text: &str) -> Value {
        self.requests.set(self.requests.get() + 1);
        json!({
            "command": "/pd", "text": text, "user_id": member_id(name), "channel_id": conversation,
            "trigger_id": format!("trigger-{}", self.requests.get()), "response_url": self.slack.reply_url(),
        })
    }

    /// Runs `/pd TEXT` as a member in `ops`, and returns the reply.
    fn command(&self, name: &str, text: &str) -> String {
        self.send_command(&self.command_fields(name, OPS, text))
    }

    fn send_command(&self, fields: &Value) -> String {
        let pairs = fields.as_object().unwrap().iter().map(|(name, value)| (name, value.as_str().unwrap()));
        self.send(&Serializer::new(String::new()).extend_pairs(pairs).finish())
    }

    /// Sends a button press or a shortcut as a member, and returns the reply.
    fn interact(&self, name: &str, mut payload: Value) -> String {
        payload["user"] = json!({"id": member_id(name)});
        self.send(&Serializer::new(String::new()).append_pair("payload", &payload.to_string()).finish())
    }

    /// Returns the reply to a request, whether it is in the response or follows later.
    fn send(&self, form: &str) -> String {
        let earlier = self.slack.replies().len();
        let address = &self.office.rig.context().address;
        let response = post_signed(address, form, SIGNING_SECRET, SystemClock::new().now());
        assert_eq!(response.status, 200, "{response}");
        let immediate = (!response.body.is_empty()).then(|| response.json());
        let reply =
            immediate.filter(|reply| !text_of(reply).starts_with("Not done yet")).unwrap_or_else(|| {
                self.wait_until("the reply arrives", || self.slack.replies().len() > earlier);
                self.slack.replies().remove(earlier)
            });
        assert_eq!(reply["response_type"], "ephemeral");
        text_of(&reply)
    }

    fn messages_in(&self, conversation: &str) -> Vec<Value> {
        self.slack.messages().into_iter().filter(|message| message["channel"] == conversation).collect()
    }

    /// Waits until the first message in a conversation contains `text`.
    #[track_caller]
    fn wait_for_first_message(&self, conversation: &str, text: &str) {
        let first = || self.messages_in(conversation).first().map(|message| message["blocks"].to_string());
        self.wait_until(&format!("the message shows {text}"), || first().unwrap_or_default().contains(text));
    }

    #[track_caller]
    fn wait_until(&self, what: &str, condition: impl FnMut() -> bool) {
        self.office.rig.wait_until(what, LIMIT, condition);
    }
}

fn text_of(message: &Value) -> String {
    let spans = message["blocks"][0]["elements"][0]["elements"].as_array().unwrap();
    spans.iter().filter_map(|span| span["text"].as_str().or(span["channel_id"].as_str())).collect()
}
