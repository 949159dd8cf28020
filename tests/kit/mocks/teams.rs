//! A mock Microsoft Teams workflow. It accepts Adaptive Cards as documented and can simulate each documented
//! failure.

use std::collections::VecDeque;

use serde_json::{Value, json};
use tokio::io::BufReader;
use tokio::net::TcpStream;

use super::http::{Request, read_request};
use super::json;
use super::server::{MockProvider, Shared};

/// The configuration that lets the Teams channel reach this mock.
pub const CONFIG: &str = "[deliver.teams]\nallow = [\"127.0.0.0/8\"]\n";

/// Maximum card size, in bytes. The workflow accepts a larger card, but Teams then rejects it.
const BYTES_MAX: usize = 28 * 1024;

/// A failure to inject for a valid card.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub enum Failure {
    /// 429 with this many seconds in `Retry-After`.
    TooMany(u64),
    /// 400 because the workflow is disabled.
    Disabled,
    /// 401 because the workflow restricts who may trigger it.
    Forbidden,
    /// 404 because the workflow was deleted.
    Deleted,
    /// 502 after the card was accepted.
    PostedAndFailed,
    /// Accepts the card, then resets the connection before responding.
    PostedAndReset,
    /// Never responds.
    Hang,
}

#[derive(Default)]
pub struct Record {
    cards: Vec<Value>,
    failures: VecDeque<Failure>,
}

pub type Server = MockProvider<Record>;

impl Server {
    pub fn start() -> Self {
        Self::serve(serve)
    }

    /// The URL of the workflow.
    pub fn url(&self) -> String {
        format!(
            "{}/workflows/1a2b/triggers/manual/paths/invoke?api-version=1&sv=1.0&sig=Ab-c_9",
            self.origin()
        )
    }

    /// Queues a failure that applies to one request.
    pub fn fail_once(&self, failure: Failure) {
        self.record.with(|record| record.failures.push_back(failure));
    }

    /// The cards that were posted.
    pub fn cards(&self) -> Vec<Value> {
        self.record.with(|record| record.cards.clone())
    }
}

async fn serve(stream: TcpStream, record: Shared<Record>) -> std::io::Result<()> {
    let mut stream = BufReader::new(stream);
    while let Some(request) = read_request(&mut stream, 1).await? {
        let card = card(&request);
        let failure = record.with(|record| {
            let failure = record.failures.pop_front();
            if matches!(failure, None | Some(Failure::PostedAndFailed | Failure::PostedAndReset)) {
                record.cards.extend(card.clone().ok().filter(fits));
            }
            failure
        });
        let error = |code: &str| json!({"error": {"code": code, "message": "…"}});
        let (status, headers, body) = match (card, failure) {
            (Err((status, code)), _) => (status, String::new(), error(code)),
            (Ok(_), None) => (202, String::new(), Value::Null),
            (_, Some(Failure::TooMany(after))) => {
                (429, format!("Retry-After: {after}\r\n"), error("TooManyRequests"))
            }
            (_, Some(Failure::Disabled)) => (400, String::new(), error("WorkflowTriggerIsNotEnabled")),
            (_, Some(Failure::Forbidden)) => (401, String::new(), error("DirectApiAuthorizationRequired")),
            (_, Some(Failure::Deleted)) => (404, String::new(), error("WorkflowNotFound")),
            (_, Some(Failure::PostedAndFailed)) => (502, String::new(), error("NoResponse")),
            (_, Some(Failure::PostedAndReset)) => return stream.get_mut().set_zero_linger(),
            (_, Some(Failure::Hang)) => std::future::pending().await,
        };
        json::write_json_response(stream.get_mut(), status, &headers, &body).await?;
    }
    Ok(())
}

/// Returns whether Teams would accept a card of this size. The size is scaled up, because Teams has been observed
/// to count a 24,453-byte card as 28,897 bytes.
fn fits(card: &Value) -> bool {
    card.to_string().len() * 28_897 / 24_453 <= BYTES_MAX
}

/// Extracts the card from a request, or returns an HTTP status and an error code.
fn card(request: &Request) -> Result<Value, (u16, &'static str)> {
    if request.method != "POST" || !request.path.contains("sig=Ab-c_9") {
        return Err((401, "AuthorizationFailed"));
    }
    let body: Value = serde_json::from_slice(&request.body).unwrap_or_default();
    let attachment = &body["attachments"][0];
    let is_card = body["type"] == "message"
        && attachment["contentType"] == "application/vnd.microsoft.card.adaptive"
        && attachment["content"]["type"] == "AdaptiveCard"
        && attachment["content"]["actions"].as_array().is_some_and(|actions| actions.len() <= 6);
    if is_card { Ok(attachment["content"].clone()) } else { Err((400, "TriggerInputSchemaMismatch")) }
}
