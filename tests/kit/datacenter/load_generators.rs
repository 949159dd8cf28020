//! The load generator. It runs clients against each server, and records when each event was sent and how the server
//! responded.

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

/// How long to wait before reopening a broken connection.
const RECONNECT_PAUSE: Duration = Duration::from_millis(50);

/// How long a client waits after a rejection if it normally sends without pausing. Retrying immediately would add
/// to the load.
const REJECTION_PAUSE: Duration = Duration::from_millis(300);

pub(super) struct Sent {
    /// The index of the server.
    pub(super) server: usize,
    pub(super) key: String,
    pub(super) at: Timestamp,
    /// Time until the response arrived or the connection broke.
    pub(super) took: Duration,
    pub(super) response: Option<Response>,
}

/// A server's response to an event.
#[derive(Clone, Copy)]
pub(super) struct Response {
    pub(super) status: u16,
    /// Whether the response had a `Retry-After` header.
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

/// Returns the routing key for a client. The key does not depend on which server the client sends to.
fn routing_key_for_client(routing_keys: &[String], client: usize) -> &str {
    &routing_keys[client % routing_keys.len()]
}

/// Returns the routing key that was used to send the event with this dedup key.
pub(super) fn routing_key_for_event<'a>(routing_keys: &'a [String], key: &str) -> &'a str {
    let client = key.rsplit('-').nth(1).and_then(|client| client.parse().ok());
    routing_key_for_client(routing_keys, client.expect("a sender names itself in its keys"))
}

/// A set of clients that send events, each on its own thread.
pub(super) struct LoadGenerator {
    target: Arc<Target>,
    clients: Vec<JoinHandle<()>>,
}

struct Target {
    /// The server addresses, which change when a server is restarted.
    addresses: Mutex<Vec<String>>,
    routing_keys: Vec<String>,
    name: String,
    pause: Duration,
    stop: AtomicBool,
    sent: Mutex<Vec<Sent>>,
}

impl LoadGenerator {
    /// Starts sending events. All dedup keys start with `name`. [`routing_key_for_client`] assigns a routing key to
    /// each client.
    pub(super) fn start(addresses: Vec<String>, routing_keys: &[String], name: &str, pace: &Pace) -> Self {
        let server_count = addresses.len();
        let target = Arc::new(Target {
            addresses: Mutex::new(addresses),
            routing_keys: routing_keys.to_vec(),
            name: name.to_owned(),
            pause: pace.pause,
            stop: AtomicBool::new(false),
            sent: Mutex::default(),
        });
        let all = (0..server_count).flat_map(|server| (0..pace.clients).map(move |client| (server, client)));
        let spawn_client = |(server, client)| {
            let target = Arc::clone(&target);
            std::thread::spawn(move || target.send(server, client))
        };
        Self { clients: all.map(spawn_client).collect(), target }
    }

    /// Switches to new addresses after a server has been restarted.
    pub(super) fn redirect(&self, addresses: Vec<String>) {
        *self.target.addresses.lock().unwrap() = addresses;
    }

    /// Stops the clients and returns everything that they sent.
    pub(super) fn finish(self) -> Vec<Sent> {
        self.target.stop.store(true, Ordering::Relaxed);
        for client in self.clients {
            client.join().expect("a sender does not panic");
        }
        std::mem::take(&mut self.target.sent.lock().unwrap())
    }
}

impl Target {
    fn send(&self, server: usize, client: usize) {
        let clock = SystemClock::new();
        let mut connection = None;
        for number in 0_u64.. {
            let Some(open) = self.connected(server, &mut connection) else { return };
            // Every third dedup key is sent to all servers at about the same time.
            let key = match number % 3 {
                0 => format!("{}-all-{client}-{number}", self.name),
                _ => format!("{}-{server}-{client}-{number}", self.name),
            };
            let body = event(routing_key_for_client(&self.routing_keys, client), "trigger", &key).to_string();
            let at = clock.now();
            let began = clock.monotonic();
            let response = open.request("POST", "/v2/enqueue", "", Some(body.as_bytes())).ok();
            let took = clock.monotonic() - began;
            let response = response.as_ref().map(Response::of);
            if response.is_none() {
                connection = None;
            }
            let rejected = self.pause.is_zero() && response.is_some_and(|response| response.status != 202);
            self.sent.lock().unwrap().push(Sent { server, key, at, took, response });
            let pause = if rejected { REJECTION_PAUSE } else { self.pause };
            std::thread::sleep(pause.saturating_sub(took));
        }
    }

    /// Returns an open connection, reconnecting until that succeeds, or `None` once the load has been stopped.
    fn connected<'a>(
        &self,
        server: usize,
        connection: &'a mut Option<Connection>,
    ) -> Option<&'a mut Connection> {
        while connection.is_none() && !self.stop.load(Ordering::Relaxed) {
            let address = self.addresses.lock().unwrap()[server].clone();
            *connection = Connection::open(&address).ok();
            if connection.is_none() {
                std::thread::sleep(RECONNECT_PAUSE);
            }
        }
        connection.as_mut().filter(|_| !self.stop.load(Ordering::Relaxed))
    }
}
