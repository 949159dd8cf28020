//! Receives the stream of changes. Reconnects with back-off and full jitter, and resumes where the stream ended.

use std::sync::Arc;
use std::time::Duration;

use pd_base::ids::SharedIds;
use pd_client::stream::Stream;
use pd_client::{Client, Error};
use tokio::sync::{Notify, mpsc};

use super::message::Message;
use super::requests::BACKOFF;

/// Minimum pause, so that a starting server is not hit by reconnects.
const PAUSE_MIN: Duration = Duration::from_millis(300);

/// Passes on what the server sends until the receiver is closed. `now` ends a pause.
pub(super) async fn run(client: Client, ids: SharedIds, now: Arc<Notify>, to: mpsc::Sender<Message>) {
    let clock = client.clock().clone();
    let mut resume: Option<String> = None;
    let mut backoff = BACKOFF;
    loop {
        let error = match Stream::open(&client, resume.as_deref()).await {
            Ok(stream) => {
                let (heard, error) = listen(stream, &mut resume, &to).await;
                if heard {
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
            if to.send(Message::TokenRejected { reason: message }).await.is_err() {
                return;
            }
            // The same token will not be accepted a second later; the user may replace it.
            now.notified().await;
            continue;
        }
        let asked = match &error {
            Error::Unavailable { retry_after, .. } => retry_after.unwrap_or_default(),
            _ => Duration::ZERO,
        };
        let retry_in = backoff.next_pause(&*ids).max(PAUSE_MIN).max(asked);
        if to.send(Message::Disconnected { reason: error_text(&error), retry_in }).await.is_err() {
            return;
        }
        tokio::select! {
            () = clock.sleep(retry_in) => {}
            () = now.notified() => {}
        }
    }
}

/// Reads until the connection ends. Returns whether anything arrived, and why it ended; `None`: the receiver is closed.
async fn listen(
    mut stream: Stream,
    resume: &mut Option<String>,
    to: &mpsc::Sender<Message>,
) -> (bool, Option<Error>) {
    let mut heard = false;
    loop {
        match stream.next().await {
            Ok(event) => {
                heard = true;
                if to.send(Message::Change(event.change)).await.is_err() {
                    return (heard, None);
                }
                // Only what was passed on need not be sent again.
                if event.id.is_some() {
                    *resume = event.id;
                }
            }
            Err(error) => return (heard, Some(error)),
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
