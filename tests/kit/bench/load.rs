//! The load generator. It runs keep-alive connections on a single thread, each with one request in flight. It uses
//! as little CPU as possible, because it shares the machine with the server.

use std::cell::RefCell;
use std::io;
use std::ops::Range;
use std::rc::Rc;
use std::time::Duration;

use pd_base::clock::{Clock, SystemClock};
use tokio::io::{AsyncReadExt as _, AsyncWriteExt as _};
use tokio::net::TcpStream;

/// The placeholder for the dedup key. It has the same length as the keys that replace it.
pub const KEY: &str = "key-0000000000000000";

/// A request whose dedup key can be changed in place.
#[derive(Clone)]
pub struct Template {
    bytes: Vec<u8>,
    /// The byte range of the key's digits, for each occurrence of the key in the request.
    digits: Vec<Range<usize>>,
}

impl Template {
    /// Builds a typical trigger event from a monitoring system.
    pub fn trigger(host: &str, routing_key: &str) -> Self {
        Self::trigger_with(host, routing_key, 0)
    }

    /// Builds a typical trigger event with `details` bytes of custom details.
    pub fn trigger_with(host: &str, routing_key: &str, details: usize) -> Self {
        let mut body = serde_json::json!({
            "routing_key": routing_key,
            "event_action": "trigger",
            "dedup_key": KEY,
            "payload": {
                "summary": "the disk of the database is nearly full: 97 % of 512 GB are used",
                "source": "db-7.example.com",
                "severity": "critical",
                "component": "postgres",
                "group": "databases",
                "class": "disk",
            },
        });
        if details > 0 {
            body["payload"]["custom_details"] = "x".repeat(details).into();
        }
        Self::post(host, "/v2/enqueue", &body.to_string())
    }

    /// Builds an arbitrary POST request. Each [`KEY`] in the body is replaced when the request is sent.
    pub fn post(host: &str, path: &str, body: &str) -> Self {
        let head = format!(
            "POST {path} HTTP/1.1\r\nhost: {host}\r\ncontent-type: application/json\r\ncontent-length: {}\r\n\r\n",
            body.len()
        );
        let text = head + body;
        let digits = text.match_indices(KEY).map(|(at, _)| at + 4..at + KEY.len()).collect();
        Self { bytes: text.into_bytes(), digits }
    }

    pub fn body(&self) -> Vec<u8> {
        let head = self.bytes.windows(4).position(|four| four == b"\r\n\r\n").expect("a request");
        self.bytes[head + 4..].to_vec()
    }

    fn keyed(&mut self, number: u64) -> &[u8] {
        for range in &self.digits {
            let mut rest = number;
            for digit in self.bytes[range.clone()].iter_mut().rev() {
                *digit = b'0' + (rest % 10) as u8;
                rest /= 10;
            }
        }
        &self.bytes
    }
}

#[derive(Clone, Copy)]
pub enum End {
    After(Duration),
    /// Stop after this many events have been accepted.
    Accepted(u64),
}

/// The load to generate.
#[derive(Clone)]
pub struct Plan {
    pub address: String,
    pub template: Template,
    pub connections: usize,
    pub end: End,
    /// The number of the first dedup key, or `None` to use the same key for all events.
    pub keys_from: Option<u64>,
    /// How long a client waits before it retries a rejected event.
    pub pause: Duration,
    /// The minimum interval between accepted events on one connection. If zero, the next event is sent as soon as
    /// the response arrives.
    pub every: Duration,
}

/// The results of a load run.
#[derive(Clone, Default, Debug)]
pub struct Load {
    pub accepted: u64,
    /// The number of responses that were not successful.
    pub rejected: u64,
    pub took: Duration,
    /// The CPU time that the server used.
    pub used: Duration,
    /// Sorted latencies of accepted events, from the first byte sent until the response arrives.
    latencies: Vec<Duration>,
    /// Sorted latencies of rejected events.
    rejections: Vec<Duration>,
}

impl Load {
    /// Builds the results of a run in which every request succeeded.
    pub fn of(mut latencies: Vec<Duration>, took: Duration) -> Self {
        latencies.sort_unstable();
        Self { accepted: latencies.len() as u64, took, latencies, ..Self::default() }
    }

    pub fn rate(&self) -> f64 {
        self.accepted as f64 / self.took.as_secs_f64()
    }

    /// Returns the given latency quantile for accepted events.
    pub fn latency(&self, fraction: f64) -> Duration {
        quantile(&self.latencies, fraction)
    }

    /// Returns the given latency quantile for rejected events.
    pub fn rejection_latency(&self, fraction: f64) -> Duration {
        quantile(&self.rejections, fraction)
    }
}

fn quantile(sorted: &[Duration], fraction: f64) -> Duration {
    let last = sorted.len().saturating_sub(1);
    let at = (last as f64 * fraction).round() as usize;
    sorted.get(at).copied().unwrap_or_default()
}

impl Load {
    pub fn add(&mut self, other: Load) {
        self.accepted += other.accepted;
        self.rejected += other.rejected;
        self.took += other.took;
        self.used += other.used;
        self.latencies.extend(other.latencies);
        self.latencies.sort_unstable();
        self.rejections.extend(other.rejections);
        self.rejections.sort_unstable();
    }
}

struct Shared {
    clock: SystemClock,
    ends_at: Duration,
    accepted_max: u64,
    next_key: Option<u64>,
    load: Load,
}

/// Generates the load on the calling thread.
pub fn run(plan: &Plan) -> Load {
    let runtime = tokio::runtime::Builder::new_current_thread().enable_all().build().unwrap();
    let local = tokio::task::LocalSet::new();
    local.block_on(&runtime, run_clients(plan))
}

async fn run_clients(plan: &Plan) -> Load {
    let mut open = Vec::new();
    for _ in 0..plan.connections {
        let stream = TcpStream::connect(&plan.address).await.unwrap();
        stream.set_nodelay(true).unwrap();
        open.push(stream);
    }
    let clock = SystemClock::new();
    let (ends_at, accepted_max) = match plan.end {
        End::After(duration) => (clock.monotonic() + duration, u64::MAX),
        End::Accepted(count) => (Duration::MAX, count),
    };
    let started = clock.monotonic();
    let shared = Rc::new(RefCell::new(Shared {
        clock,
        ends_at,
        accepted_max,
        next_key: plan.keys_from,
        load: Load::default(),
    }));
    let clients: Vec<_> = open
        .into_iter()
        .map(|stream| {
            let template = plan.template.clone();
            let shared = Rc::clone(&shared);
            tokio::task::spawn_local(send(stream, template, shared, plan.pause, plan.every))
        })
        .collect();
    for client in clients {
        client.await.unwrap().unwrap();
    }
    let mut shared = shared.borrow_mut();
    shared.load.took = shared.clock.monotonic() - started;
    shared.load.latencies.sort_unstable();
    shared.load.rejections.sort_unstable();
    std::mem::take(&mut shared.load)
}

async fn send(
    mut stream: TcpStream,
    mut template: Template,
    shared: Rc<RefCell<Shared>>,
    pause: Duration,
    every: Duration,
) -> io::Result<()> {
    let mut buffer = vec![0; 4096];
    let mut retry_key = None;
    loop {
        let (sent_at, key) = {
            let mut shared = shared.borrow_mut();
            let now = shared.clock.monotonic();
            if now >= shared.ends_at || shared.load.accepted >= shared.accepted_max {
                return Ok(());
            }
            let key = retry_key.take().unwrap_or_else(|| match &mut shared.next_key {
                Some(next) => {
                    *next += 1;
                    *next - 1
                }
                None => 0,
            });
            (now, key)
        };
        stream.write_all(template.keyed(key)).await?;
        let accepted = read_status(&mut stream, &mut buffer).await?.starts_with(b"20");
        let took = {
            let mut shared = shared.borrow_mut();
            let took = shared.clock.monotonic() - sent_at;
            if accepted {
                shared.load.accepted += 1;
                shared.load.latencies.push(took);
            } else {
                shared.load.rejected += 1;
                shared.load.rejections.push(took);
                retry_key = Some(key);
            }
            took
        };
        if !accepted && !pause.is_zero() {
            tokio::time::sleep(pause).await;
        } else if accepted && took < every {
            tokio::time::sleep(every - took).await;
        }
    }
}

/// Reads one complete response, and returns its status.
async fn read_status(stream: &mut TcpStream, buffer: &mut [u8]) -> io::Result<[u8; 3]> {
    let mut filled = 0;
    loop {
        let read = stream.read(&mut buffer[filled..]).await?;
        if read == 0 {
            return Err(io::ErrorKind::UnexpectedEof.into());
        }
        filled += read;
        if let Some(length) = response_length(&buffer[..filled])
            && filled >= length
        {
            return Ok([buffer[9], buffer[10], buffer[11]]);
        }
    }
}

/// Returns the total length of the response at the start of the buffer, or `None` if its headers are incomplete.
fn response_length(response: &[u8]) -> Option<usize> {
    let head = response.windows(4).position(|four| four == b"\r\n\r\n")?;
    let name = b"content-length: ";
    let at = response[..head].windows(name.len()).position(|bytes| bytes.eq_ignore_ascii_case(name))?;
    let digits = response[at + name.len()..].iter().take_while(|byte| byte.is_ascii_digit());
    Some(head + 4 + digits.fold(0, |length, digit| length * 10 + usize::from(digit - b'0')))
}
