//! A mock HTTP server that counts requests by `X-Webhook-Id` and fails as configured.
#![expect(clippy::unwrap_used, reason = "a test")]

use std::collections::{BTreeMap, VecDeque};
use std::net::{IpAddr, Ipv4Addr, SocketAddr};
use std::time::Duration;

use pd_base::clock::{Clock as _, SystemClock};
use pd_base::time::Timestamp;
use tokio::io::{AsyncBufReadExt, AsyncReadExt, AsyncWriteExt, BufReader};
use tokio::net::TcpStream;

use super::server::{ServerThread, Shared};

/// How the server responds once it has read a request.
#[derive(Clone, PartialEq, Eq, Debug)]
pub enum Reply {
    /// 202 with an empty body.
    Normal,
    /// 202 after this delay.
    Delayed(Duration),
    /// This status with an empty body.
    Status(u16),
    /// This status if the request body contains the given text, and 202 otherwise.
    StatusFor(u16, &'static str),
    /// 429 with this many seconds in `Retry-After`.
    TooMany(u64),
    /// This status, with the given URL in the `Location` header.
    Redirect(u16, String),
    /// Resets the connection without a response.
    Reset,
    /// Sends no response and keeps the connection open.
    Hang,
    /// 200 with an endless body: one byte per interval.
    SlowBody(Duration),
    /// 200 with a body of this many bytes.
    LargeBody(usize),
    /// 200 with this body.
    Text(&'static str),
    /// This status with this body.
    Error(u16, &'static str),
}

/// A fully received request. It is recorded regardless of the response.
#[derive(Clone, Debug)]
pub struct Request {
    /// When the server finished reading the request.
    pub received_at: Timestamp,
    /// The number of the connection that carried the request, starting at 1.
    pub connection: usize,
    pub method: String,
    pub path: String,
    /// The request headers, with lowercase names.
    pub headers: BTreeMap<String, String>,
    pub body: Vec<u8>,
}

impl Request {
    /// Returns the value of a header, or an empty string if it is missing. `name` must be lowercase.
    pub fn header(&self, name: &str) -> &str {
        self.headers.get(name).map_or("", String::as_str)
    }

    pub fn json(&self) -> serde_json::Value {
        serde_json::from_slice(&self.body).unwrap()
    }
}

struct Record {
    requests: Vec<Request>,
    connections: usize,
    next_replies: VecDeque<Reply>,
    reply: Reply,
}

pub struct Server {
    running: ServerThread,
    record: Shared<Record>,
}

impl Server {
    /// Starts a server that accepts everything.
    pub fn start() -> Self {
        Self::start_at(IpAddr::V4(Ipv4Addr::LOCALHOST))
    }

    /// Like [`start`](Self::start), but listens on the given local address.
    pub fn start_at(address: IpAddr) -> Self {
        let record = Shared::new(Record {
            requests: Vec::new(),
            connections: 0,
            next_replies: VecDeque::new(),
            reply: Reply::Normal,
        });
        let shared = record.clone();
        let running = ServerThread::start_at(address, move |stream| {
            let record = shared.clone();
            async move {
                let connection = record.with(|record| {
                    record.connections += 1;
                    record.connections
                });
                // An I/O error means that the client disconnected, which affects only this connection.
                let _disconnected = serve(stream, &record, connection).await;
            }
        });
        Self { running, record }
    }

    pub fn address(&self) -> SocketAddr {
        self.running.address
    }

    /// Returns the server's webhook URL, such as `http://127.0.0.1:8080/hook`.
    pub fn url(&self) -> String {
        format!("http://{}/hook", self.address())
    }

    /// Sets the default response.
    pub fn reply_with(&self, mode: Reply) {
        self.record.with(|record| record.reply = mode);
    }

    /// Queues a response for one request. Queued responses take precedence over the default.
    pub fn reply_once_with(&self, mode: Reply) {
        self.record.with(|record| record.next_replies.push_back(mode));
    }

    /// All requests, in order.
    pub fn requests(&self) -> Vec<Request> {
        self.record.with(|record| record.requests.clone())
    }

    pub fn connections(&self) -> usize {
        self.record.with(|record| record.connections)
    }

    /// Returns the number of requests for each `X-Webhook-Id`.
    pub fn counts(&self) -> BTreeMap<String, usize> {
        self.record.with(|record| {
            let mut counts = BTreeMap::new();
            for request in &record.requests {
                *counts.entry(request.header("x-webhook-id").to_owned()).or_default() += 1;
            }
            counts
        })
    }

    /// Blocks until there are `count` requests, and returns them.
    ///
    /// # Panics
    /// Panics if fewer requests have arrived after `limit`.
    pub fn wait_for(&self, count: usize, limit: Duration) -> Vec<Request> {
        self.wait_for_count(count, limit);
        self.requests()
    }

    /// Like [`wait_for`](Self::wait_for), but does not spend time on copying the requests.
    pub fn wait_for_count(&self, count: usize, limit: Duration) {
        let arrived = self.record.wait(limit, |record| (record.requests.len() >= count).then_some(()));
        assert!(arrived.is_some(), "{count} requests expected in {limit:?}, got {}", self.requests().len());
    }
}

async fn serve(stream: TcpStream, record: &Shared<Record>, connection: usize) -> std::io::Result<()> {
    let mut stream = BufReader::new(stream);
    while let Some(request) = read_request(&mut stream, connection).await? {
        let body = request.body.clone();
        let mode = record.with(|record| {
            record.requests.push(request);
            record.next_replies.pop_front().unwrap_or_else(|| record.reply.clone())
        });
        let out = stream.get_mut();
        match mode {
            Reply::Normal => write_head(out, 202, "", 0).await?,
            Reply::Delayed(delay) => {
                tokio::time::sleep(delay).await;
                write_head(out, 202, "", 0).await?;
            }
            Reply::Status(status) => write_head(out, status, "", 0).await?,
            Reply::StatusFor(status, text) => {
                let is_match = String::from_utf8_lossy(&body).contains(text);
                write_head(out, if is_match { status } else { 202 }, "", 0).await?
            }
            Reply::TooMany(seconds) => {
                write_head(out, 429, &format!("retry-after: {seconds}\r\n"), 0).await?
            }
            Reply::Redirect(status, to) => write_head(out, status, &format!("location: {to}\r\n"), 0).await?,
            Reply::Text(text) => {
                write_head(out, 200, "", text.len()).await?;
                out.write_all(text.as_bytes()).await?;
            }
            Reply::Error(status, text) => {
                write_head(out, status, "", text.len()).await?;
                out.write_all(text.as_bytes()).await?;
            }
            Reply::Reset => return out.set_zero_linger(),
            Reply::Hang => std::future::pending().await,
            Reply::SlowBody(pause) => {
                write_head(out, 200, "", 1_000_000).await?;
                loop {
                    out.write_all(b".").await?;
                    tokio::time::sleep(pause).await;
                }
            }
            Reply::LargeBody(length) => {
                write_head(out, 200, "", length).await?;
                out.write_all(&vec![b'.'; length]).await?;
            }
        }
    }
    Ok(())
}

async fn write_head(out: &mut TcpStream, status: u16, headers: &str, length: usize) -> std::io::Result<()> {
    let head = format!("HTTP/1.1 {status} Said\r\n{headers}content-length: {length}\r\n\r\n");
    out.write_all(head.as_bytes()).await
}

/// Reads the next request, or returns `None` if the client has closed the connection.
pub(super) async fn read_request(
    stream: &mut BufReader<TcpStream>,
    connection: usize,
) -> std::io::Result<Option<Request>> {
    let mut line = String::new();
    if stream.read_line(&mut line).await? == 0 {
        return Ok(None);
    }
    let mut words = line.split_whitespace().map(str::to_owned);
    let method = words.next().unwrap_or_default();
    let path = words.next().unwrap_or_default();
    let mut headers = BTreeMap::new();
    loop {
        let mut line = String::new();
        stream.read_line(&mut line).await?;
        let Some((name, value)) = line.trim_end().split_once(':') else { break };
        headers.insert(name.to_ascii_lowercase(), value.trim().to_owned());
    }
    let length = headers.get("content-length").and_then(|length| length.parse().ok()).unwrap_or(0);
    let mut body = vec![0; length];
    stream.read_exact(&mut body).await?;
    Ok(Some(Request { received_at: SystemClock::new().now(), connection, method, path, headers, body }))
}
