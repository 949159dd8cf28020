//! Tests how Pushover API responses are interpreted.

use pd_domain::user::channel::Channel;
use pd_kit::mocks::pushover::{Failure, GONE, NO_DEVICE, Server, TOKEN, key};
use pd_pipeline::notify::fixture;

use crate::{outcome_text, timeout_setting, transports};

#[tokio::test]
async fn pushover_response_determines_outcome() {
    let folder = tempfile::tempdir().unwrap();
    let [right, wrong] =
        [("right", TOKEN), ("wrong", "aWrongToken0000000000000000000")].map(|(name, token)| {
            let file = folder.path().join(name);
            std::fs::write(&file, token).unwrap();
            file
        });
    let ann = key("ann");
    for (failure, token, user, expected) in [
        (None, &right, ann.as_str(), "sent"),
        (None, &right, GONE, "permanent"),
        (None, &right, NO_DEVICE, "permanent"),
        (None, &wrong, &ann, "retry"),
        (Some(Failure::Quota), &right, &ann, "retry"),
        (Some(Failure::Unavailable), &right, &ann, "retry"),
        (Some(Failure::Blocked), &right, &ann, "retry"),
        (Some(Failure::QueuedAndFailed), &right, &ann, "unknown"),
        (Some(Failure::QueuedAndReset), &right, &ann, "unknown"),
        (Some(Failure::Hang), &right, &ann, "unknown"),
    ] {
        let server = Server::start();
        failure.into_iter().for_each(|failure| server.fail_once(failure));
        let transports = transports(&server.config(token, &timeout_setting(failure == Some(Failure::Hang))));
        let message = fixture::message_to(user);
        let outcome = transports.by_channel[&Channel::Pushover].send(&message).await;
        let (outcome_kind, detail) = outcome_text(&outcome);
        assert_eq!(outcome_kind, expected, "{failure:?}: {detail}");
        assert!(!detail.contains(user), "{detail}");
        let problem = transports.providers[&Channel::Pushover].statuses().remove(0).problem;
        let needs_admin_action =
            token == &wrong || matches!(failure, Some(Failure::Quota | Failure::Blocked));
        assert_eq!(problem.is_some_and(|problem| problem.todo.is_some()), needs_admin_action, "{failure:?}");
    }
}
