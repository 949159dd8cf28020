//! The queue between a chat platform's endpoint and the task that runs its requests.
//!
//! Platforms wait only briefly for a response. A request is therefore run outside the HTTP request that delivered it,
//! and its reply is sent separately if it comes too late.

use std::time::Duration;

use pd_base::clock::{SharedClock, within};
use tokio::sync::{Mutex, mpsc, oneshot};

use super::{Request, Text};

const QUEUE_MAX: usize = 64;
const BUSY: &str = "pd is too busy, so nothing was done. Try again.";
const INTERRUPTED: &str = "The server stopped, so this may not have been done. Check, and try again.";

pub struct Inbox {
    sender: mpsc::Sender<Pending>,
    receiver: Mutex<mpsc::Receiver<Pending>>,
    clock: SharedClock,
}

/// A request that has not been answered.
pub struct Pending {
    pub request: Request,
    response: oneshot::Sender<Text>,
}

impl Inbox {
    pub fn new(clock: SharedClock) -> Self {
        let (sender, receiver) = mpsc::channel(QUEUE_MAX);
        Self { sender, receiver: Mutex::new(receiver), clock }
    }

    /// Submits a request. Returns its reply, or `None` if that takes longer than `patience`.
    pub async fn ask(&self, request: Request, patience: Duration) -> Option<Text> {
        let (response, mut reply) = oneshot::channel();
        if self.sender.try_send(Pending { request, response }).is_err() {
            return Some(Text::plain(BUSY));
        }
        match within(&*self.clock, patience, &mut reply).await {
            Some(received) => Some(received.unwrap_or_else(|_| Text::plain(INTERRUPTED))),
            None => {
                // Closing first ensures that the reply is either received here or returned to its sender.
                reply.close();
                reply.try_recv().ok()
            }
        }
    }

    pub async fn next(&self) -> Option<Pending> {
        self.receiver.lock().await.recv().await
    }
}

impl Pending {
    /// Hands over the reply. If nobody is waiting for it any more, returns it with the request.
    pub fn finish(self, reply: Text) -> Option<(Request, Text)> {
        self.response.send(reply).err().map(|reply| (self.request, reply))
    }
}
