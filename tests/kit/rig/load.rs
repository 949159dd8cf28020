//! A load generator that sends events continuously and records each response.

use std::sync::atomic::{AtomicBool, Ordering};
use std::sync::{Arc, Mutex};
use std::thread::JoinHandle;
use std::time::Duration;

use super::event;
use super::http::Connection;

/// A set of threads that send events. They survive server restarts, and keep trying with new events while the
/// server is down.
pub struct Load {
    target: Arc<Target>,
    clients: Vec<JoinHandle<()>>,
}

struct Target {
    /// The server's address, which changes when the server restarts on another port.
    address: Mutex<String>,
    routing_key: String,
    name: String,
    stop: AtomicBool,
    sent: Mutex<Vec<SentEvent>>,
}

#[derive(Clone, Debug)]
pub struct SentEvent {
    pub dedup_key: String,
    /// The response status, or `None` if the connection broke before a response arrived. In that case, the event
    /// may or may not have been stored.
    pub status: Option<u16>,
}

impl SentEvent {
    /// Whether the server has confirmed that the event is stored.
    pub fn accepted(&self) -> bool {
        self.status == Some(202)
    }
}

impl Load {
    /// Starts `senders` connections, each of which waits for `pause` between events. Every event has a unique dedup
    /// key that starts with `name`.
    pub fn start(address: &str, routing_key: &str, name: &str, senders: usize, pause: Duration) -> Self {
        let target = Arc::new(Target {
            address: Mutex::new(address.to_owned()),
            routing_key: routing_key.to_owned(),
            name: name.to_owned(),
            stop: AtomicBool::new(false),
            sent: Mutex::default(),
        });
        let spawn_client = |number: usize| {
            let target = Arc::clone(&target);
            std::thread::spawn(move || target.send(number, pause))
        };
        Self { clients: (0..senders).map(spawn_client).collect(), target }
    }

    /// Sends subsequent requests to this address.
    pub fn redirect(&self, address: &str) {
        address.clone_into(&mut self.target.address.lock().unwrap());
    }

    pub fn accepted(&self) -> usize {
        self.target.sent.lock().unwrap().iter().filter(|sent| sent.accepted()).count()
    }

    /// Stops the clients and returns all the events that they sent. Each client's events are in order.
    pub fn finish(self) -> Vec<SentEvent> {
        self.target.stop.store(true, Ordering::Relaxed);
        for client in self.clients {
            client.join().expect("a sender does not panic");
        }
        std::mem::take(&mut self.target.sent.lock().unwrap())
    }
}

impl Target {
    fn send(&self, client: usize, pause: Duration) {
        let mut connection = None;
        for number in 0_u64.. {
            if self.stop.load(Ordering::Relaxed) {
                return;
            }
            let Some(open) = connection.as_mut() else {
                let address = self.address.lock().unwrap().clone();
                connection = Connection::open(&address).ok();
                if connection.is_none() {
                    std::thread::sleep(Duration::from_millis(10));
                }
                continue;
            };
            let dedup_key = format!("{}-{client}-{number}", self.name);
            let body = event(&self.routing_key, "trigger", &dedup_key).to_string();
            let response = open.request("POST", "/v2/enqueue", "", Some(body.as_bytes())).ok();
            let status = response.as_ref().map(|response| response.status);
            if response.is_none_or(|response| response.header("connection") == "close") {
                connection = None;
            }
            self.sent.lock().unwrap().push(SentEvent { dedup_key, status });
            std::thread::sleep(if status == Some(202) {
                pause
            } else {
                pause.max(Duration::from_millis(10))
            });
        }
    }
}
