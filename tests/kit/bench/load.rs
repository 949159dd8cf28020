//! The load generator: keep-alive connections on one thread, each with one request at a time. They use as little
//! processor time as possible, because they share the machine with the server.

use std::cell::RefCell;
use std::io;
use std::ops::Range;
use std::rc::Rc;
use std::time::Duration;

use pd_base::clock::{Clock, SystemClock};
use tokio::io::{AsyncReadExt as _, AsyncWriteExt as _};
use tokio::net::TcpStream;

/// The placeholder for the dedup key, with the length of a key.
pub const KEY: &str = "key-0000000000000000";

/// A request whose dedup key can be changed in place.
#[derive(Clone)]
pub struct Template {
    bytes: Vec<u8>,
    /// The positions of the key's digits, wherever it occurs.
    digits: Vec<Range<usize>>,
}

impl Template {
    /// A typical trigger of a monitoring system.
    pub fn trigger(host: &str, routing_key: &str) -> Self {
        Self::trigger_with(host, routing_key, 0)
    }

    /// The same with this many bytes of details.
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

    /// Any request, with [`KEY`] in its body.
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
    /// After this number of accepted events.
    Accepted(u64),
}

/// The load to generate.
#[derive(Clone)]
pub struct Plan {
    pub address: String,
    pub template: Template,
    pub connections: usize,
    pub end: End,
    /// The number of the first dedup key; `None`: all events have the same key.
    pub keys_from: Option<u64>,
    /// How long a sender waits before it repeats a refused event.
    pub pause: Duration,
    /// The shortest interval between accepted events of a connection; zero: the next one follows the response at once.
    pub every: Duration,
}

/// The result of a load.
#[derive(Clone, Default, Debug)]
pub struct Load {
    pub accepted: u64,
    /// Responses other than a success.
    pub rejected: u64,
    pub took: Duration,
    /// The processor time that the server used.
    pub used: Duration,
    /// From the first byte sent to the response, of accepted events; sorted.
    latencies: Vec<Duration>,
    /// The same for refused events.
    rejections: Vec<Duration>,
}

impl Load {
    /// A result in which every request succeeded.
    pub fn of(mut latencies: Vec<Duration>, took: Duration) -> Self {
        latencies.sort_unstable();
        Self { accepted: latencies.len() as u64, took, latencies, ..Self::default() }
    }

    pub fn rate(&self) -> f64 {
        self.accepted as f64 / self.took.as_secs_f64()
    }

    /// This quantile of the latencies of accepted events.
    pub fn latency(&self, share: f64) -> Duration {
        quantile(&self.latencies, share)
    }

    /// This quantile of the latencies of refusals.
    pub fn rejection_latency(&self, share: f64) -> Duration {
        quantile(&self.rejections, share)
    }
}

fn quantile(sorted: &[Duration], share: f64) -> Duration {
    let last = sorted.len().saturating_sub(1);
    let at = (last as f64 * share).round() as usize;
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
            let (template, shared) = (plan.template.clone(), Rc::clone(&shared));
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
    let mut again = None;
    loop {
        let (sent_at, key) = {
            let mut shared = shared.borrow_mut();
            let now = shared.clock.monotonic();
            if now >= shared.ends_at || shared.load.accepted >= shared.accepted_max {
                return Ok(());
            }
            let key = again.take().unwrap_or_else(|| match &mut shared.next_key {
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
                again = Some(key);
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

/// The length of the response that starts here; `None`: its head is not complete.
fn response_length(response: &[u8]) -> Option<usize> {
    let head = response.windows(4).position(|four| four == b"\r\n\r\n")?;
    let name = b"content-length: ";
    let at = response[..head].windows(name.len()).position(|bytes| bytes.eq_ignore_ascii_case(name))?;
    let digits = response[at + name.len()..].iter().take_while(|byte| byte.is_ascii_digit());
    Some(head + 4 + digits.fold(0, |length, digit| length * 10 + usize::from(digit - b'0')))
}
