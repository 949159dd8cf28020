//! The load: senders for each server, which remember when they sent each event and what the answer was.

use std::sync::atomic::{AtomicBool, Ordering};
use std::sync::{Arc, Mutex};
use std::thread::JoinHandle;
use std::time::Duration;

use pd_base::clock::{Clock as _, SystemClock};
use pd_base::time::Timestamp;
use pd_wire::status::BUFFERED_HEADER;

use super::scenario::Pace;
use crate::rig::event;
use crate::rig::http::{self, Connection};

/// The pause before a broken connection is opened again.
const RECONNECT_PAUSE: Duration = Duration::from_millis(50);

/// The pause after a refusal for senders that otherwise have none: immediate retries would be a load of their own.
const REJECTION_PAUSE: Duration = Duration::from_millis(300);

pub(super) struct Sent {
    /// The index of the server.
    pub(super) server: usize,
    pub(super) key: String,
    pub(super) at: Timestamp,
    /// Until the answer, or until the connection broke.
    pub(super) took: Duration,
    pub(super) response: Option<Response>,
}

/// A server's answer to an event.
#[derive(Clone, Copy)]
pub(super) struct Response {
    pub(super) status: u16,
    /// Whether it had `Retry-After`.
    pub(super) has_retry_after: bool,
    pub(super) is_buffered: bool,
}

impl Response {
    pub(super) fn of(response: &http::Response) -> Self {
        Self {
            status: response.status,
            has_retry_after: !response.header("retry-after").is_empty(),
            is_buffered: !response.header(BUFFERED_HEADER).is_empty(),
        }
    }
}

impl Sent {
    pub(super) fn accepted(&self) -> bool {
        self.response.is_some_and(|response| response.status == 202)
    }

    pub(super) fn responded_at(&self) -> Timestamp {
        self.at.plus(self.took)
    }
}

/// The routing key of a sender, the same for all servers.
fn routing_key_for_client(routing_keys: &[String], client: usize) -> &str {
    &routing_keys[client % routing_keys.len()]
}

/// The routing key with which an event with this dedup key was sent.
pub(super) fn routing_key_for_event<'a>(routing_keys: &'a [String], key: &str) -> &'a str {
    let client = key.rsplit('-').nth(1).and_then(|client| client.parse().ok());
    routing_key_for_client(routing_keys, client.expect("a sender names itself in its keys"))
}

/// Senders, each on its own thread.
pub(super) struct LoadGenerator {
    target: Arc<Target>,
    clients: Vec<JoinHandle<()>>,
}

struct Target {
    /// Changes when a server is restarted.
    addresses: Mutex<Vec<String>>,
    routing_keys: Vec<String>,
    name: String,
    pause: Duration,
    stop: AtomicBool,
    sent: Mutex<Vec<Sent>>,
}

impl LoadGenerator {
    /// Starts sending. All dedup keys begin with `name`; senders share the routing keys, see [`routing_key_for_client`].
    pub(super) fn start(addresses: Vec<String>, routing_keys: &[String], name: &str, pace: &Pace) -> Self {
        let fronts = addresses.len();
        let target = Arc::new(Target {
            addresses: Mutex::new(addresses),
            routing_keys: routing_keys.to_vec(),
            name: name.to_owned(),
            pause: pace.pause,
            stop: AtomicBool::new(false),
            sent: Mutex::default(),
        });
        let all = (0..fronts).flat_map(|front| (0..pace.clients).map(move |client| (front, client)));
        let begin = |(front, client)| {
            let target = Arc::clone(&target);
            std::thread::spawn(move || target.send(front, client))
        };
        Self { clients: all.map(begin).collect(), target }
    }

    /// Uses new addresses, after a server was restarted.
    pub(super) fn redirect(&self, addresses: Vec<String>) {
        *self.target.addresses.lock().unwrap() = addresses;
    }

    /// Stops the senders, and returns everything that was sent.
    pub(super) fn finish(self) -> Vec<Sent> {
        self.target.stop.store(true, Ordering::Relaxed);
        for client in self.clients {
            client.join().expect("a sender does not panic");
        }
        std::mem::take(&mut self.target.sent.lock().unwrap())
    }
}

impl Target {
    fn send(&self, front: usize, client: usize) {
        let clock = SystemClock::new();
        let mut connection = None;
        for number in 0_u64.. {
            let Some(open) = self.connected(front, &mut connection) else { return };
            // Every third key is sent to all servers, at about the same time.
            let key = match number % 3 {
                0 => format!("{}-all-{client}-{number}", self.name),
                _ => format!("{}-{front}-{client}-{number}", self.name),
            };
            let body = event(routing_key_for_client(&self.routing_keys, client), "trigger", &key).to_string();
            let (at, began) = (clock.now(), clock.monotonic());
            let response = open.request("POST", "/v2/enqueue", "", Some(body.as_bytes())).ok();
            let took = clock.monotonic() - began;
            let response = response.as_ref().map(Response::of);
            if response.is_none() {
                connection = None;
            }
            let rejected = self.pause.is_zero() && response.is_some_and(|response| response.status != 202);
            self.sent.lock().unwrap().push(Sent { server: front, key, at, took, response });
            let pause = if rejected { REJECTION_PAUSE } else { self.pause };
            std::thread::sleep(pause.saturating_sub(took));
        }
    }

    /// The connection, reopened until that succeeds; `None` when the load ends.
    fn connected<'a>(
        &self,
        front: usize,
        connection: &'a mut Option<Connection>,
    ) -> Option<&'a mut Connection> {
        while connection.is_none() && !self.stop.load(Ordering::Relaxed) {
            let address = self.addresses.lock().unwrap()[front].clone();
            *connection = Connection::open(&address).ok();
            if connection.is_none() {
                std::thread::sleep(RECONNECT_PAUSE);
            }
        }
        connection.as_mut().filter(|_| !self.stop.load(Ordering::Relaxed))
    }
}
