//! Tests how Twilio API responses are interpreted.

use pd_domain::user::channel::Channel;
use pd_kit::mocks::twilio::{Failure, LANDLINE, Server, TOKEN, UNSUBSCRIBED};
use pd_kit::rig::paging::ANN;
use pd_pipeline::notify::fixture;
use pd_pipeline::notify::transport::Outcome;

use crate::{outcome_text, timeout_setting, transports};

#[tokio::test]
async fn twilio_response_determines_outcome() {
    let folder = tempfile::tempdir().unwrap();
    let token_file = folder.path().join("token");
    std::fs::write(&token_file, TOKEN).unwrap();
    for (channel, to, failure, expected, expected_text) in [
        (Channel::Sms, ANN, None, "sent", "SM0"),
        (Channel::Phone, ANN, None, "sent", "CA0"),
        (Channel::Sms, ANN, Some(Failure::Reject(429, 20429)), "retry", "20429"),
        (Channel::Sms, ANN, Some(Failure::Reject(503, 20503)), "retry", "20503"),
        (Channel::Sms, ANN, Some(Failure::Reject(403, 20005)), "retry", "20005"),
        (Channel::Phone, ANN, Some(Failure::Reject(400, 21215)), "retry", "21215"),
        (Channel::Sms, ANN, Some(Failure::AcceptAndFail), "unknown", "20500"),
        (Channel::Phone, ANN, Some(Failure::AcceptAndReset), "unknown", ""),
        (Channel::Sms, ANN, Some(Failure::AcceptAndHang), "unknown", "no response"),
        (Channel::Sms, UNSUBSCRIBED, None, "permanent", "text START"),
        (Channel::Sms, LANDLINE, None, "permanent", "21614"),
        (Channel::Phone, "+0", None, "permanent", "21217"),
        (Channel::Sms, "17012345671", None, "permanent", "no country code"),
    ] {
        let server = Server::start();
        failure.into_iter().for_each(|failure| server.fail_once(failure));
        let config = server.config(token_file.to_str().unwrap())
            + &timeout_setting(failure == Some(Failure::AcceptAndHang));
        let transports = transports(&config);
        let message = fixture::message_to(to);
        let outcome = transports.by_channel[&channel].send(&message).await;
        let (outcome_kind, text) = outcome_text(&outcome);
        assert_eq!(outcome_kind, expected, "{to} {failure:?}: {text}");
        assert!(text.contains(expected_text) && !text.contains(to), "{to} {failure:?}: {text}");
        assert_eq!(server.attempts(), usize::from(to.starts_with('+')), "{to} {failure:?}");
        if failure == Some(Failure::Reject(429, 20429)) {
            assert!(matches!(outcome, Outcome::Retry { after: Some(after), .. } if after.as_secs() == 1));
        }
        let problem = transports.providers[&channel].statuses().remove(0).problem;
        let needs_admin_action = matches!(failure, Some(Failure::Reject(400 | 403, _)));
        assert_eq!(problem.and_then(|problem| problem.todo).is_some(), needs_admin_action, "{failure:?}");
    }
}
