//! Receives the change stream. Reconnects with backoff and full jitter, and resumes where the stream left off.

use std::sync::Arc;
use std::time::Duration;

use pd_base::ids::SharedIds;
use pd_client::stream::Stream;
use pd_client::{Client, Error};
use tokio::sync::{Notify, mpsc};

use super::message::Message;
use super::requests::BACKOFF;

/// Minimum delay before reconnecting, so that a server that is starting up is not flooded with attempts.
const PAUSE_MIN: Duration = Duration::from_millis(300);

/// Forwards changes from the server until the receiver is closed. Notifying `reconnect` skips the current retry
/// delay.
pub(super) async fn run(
    client: Client,
    ids: SharedIds,
    reconnect: Arc<Notify>,
    messages: mpsc::Sender<Message>,
) {
    let clock = client.clock().clone();
    let mut resume: Option<String> = None;
    let mut backoff = BACKOFF;
    loop {
        let error = match Stream::open(&client, resume.as_deref()).await {
            Ok(stream) => {
                let (has_received, error) = listen(stream, &mut resume, &messages).await;
                if has_received {
                    backoff.reset();
                }
                match error {
                    Some(error) => error,
                    None => return,
                }
            }
            Err(error) => error,
        };
        if let Error::Auth { message, .. } = error {
            if messages.send(Message::TokenRejected { reason: message }).await.is_err() {
                return;
            }
            // Retrying with the same token is pointless, so wait for the user to reconnect manually, possibly after
            // replacing the token.
            reconnect.notified().await;
            continue;
        }
        let requested_delay = match &error {
            Error::Unavailable { retry_after, .. } => retry_after.unwrap_or_default(),
            _ => Duration::ZERO,
        };
        let retry_in = backoff.next_pause(&*ids).max(PAUSE_MIN).max(requested_delay);
        if messages.send(Message::Disconnected { reason: error_text(&error), retry_in }).await.is_err() {
            return;
        }
        tokio::select! {
            () = clock.sleep(retry_in) => {}
            () = reconnect.notified() => {}
        }
    }
}

/// Forwards changes until the connection is lost. Returns whether any event arrived, and the error that ended the
/// stream. The error is `None` if the receiver was closed.
async fn listen(
    mut stream: Stream,
    resume: &mut Option<String>,
    messages: &mpsc::Sender<Message>,
) -> (bool, Option<Error>) {
    let mut has_received = false;
    loop {
        match stream.next().await {
            Ok(event) => {
                has_received = true;
                if messages.send(Message::Change(event.change)).await.is_err() {
                    return (has_received, None);
                }
                // Advance the resume position only after the event has been forwarded.
                if event.id.is_some() {
                    *resume = event.id;
                }
            }
            Err(error) => return (has_received, Some(error)),
        }
    }
}

fn error_text(error: &Error) -> String {
    match error {
        Error::NotFound { .. } => {
            "this server does not support live updates: it may be running an older release".to_owned()
        }
        other => other.to_string(),
    }
}
