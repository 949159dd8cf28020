//! A webhook receiver that records arrival times. It responds immediately and discards the payloads, so that it
//! takes little CPU time away from the server on the same machine.

use std::sync::Arc;
use std::time::Duration;

use pd_base::clock::{Clock as _, SystemClock};
use tokio::io::{AsyncReadExt as _, AsyncWriteExt as _};
use tokio::net::{TcpListener, TcpStream};
use tokio::sync::watch;

const RESPONSE: &[u8] = b"HTTP/1.1 202 Accepted\r\ncontent-length: 0\r\n\r\n";

/// The number of webhooks received, and when the last one arrived according to the receiver's clock.
#[derive(Clone, Copy, Default)]
pub(crate) struct ReceivedWebhooks {
    pub(crate) count: u64,
    pub(crate) last: Duration,
}

/// The receiver, which runs on a separate thread until the process exits.
pub(crate) struct Receiver {
    pub(crate) url: String,
    pub(crate) clock: Arc<SystemClock>,
    seen: watch::Receiver<ReceivedWebhooks>,
}

impl Receiver {
    pub(crate) fn start() -> Self {
        let listener = std::net::TcpListener::bind("127.0.0.1:0").unwrap();
        listener.set_nonblocking(true).unwrap();
        let url = format!("http://{}/hook", listener.local_addr().unwrap());
        let clock = Arc::new(SystemClock::new());
        let (publish, seen) = watch::channel(ReceivedWebhooks::default());
        let thread_clock = Arc::clone(&clock);
        std::thread::spawn(move || {
            let runtime = tokio::runtime::Builder::new_current_thread().enable_all().build().unwrap();
            let serving = async {
                serve(TcpListener::from_std(listener).unwrap(), &thread_clock, &Arc::new(publish)).await
            };
            runtime.block_on(serving);
        });
        Self { url, clock, seen }
    }

    pub(crate) fn seen(&self) -> ReceivedWebhooks {
        *self.seen.borrow()
    }

    /// Waits for `count` webhooks. Returns `None` if they do not arrive within `limit`.
    pub(crate) fn wait(&self, count: u64, limit: Duration) -> Option<ReceivedWebhooks> {
        let runtime = tokio::runtime::Builder::new_current_thread().enable_all().build().unwrap();
        let mut seen = self.seen.clone();
        let waiting = async { seen.wait_for(|seen| seen.count >= count).await.map(|seen| *seen) };
        runtime.block_on(async { tokio::time::timeout(limit, waiting).await }).ok()?.ok()
    }
}

async fn serve(
    listener: TcpListener,
    clock: &Arc<SystemClock>,
    publish: &Arc<watch::Sender<ReceivedWebhooks>>,
) {
    loop {
        let Ok((stream, _)) = listener.accept().await else { continue };
        let clock = Arc::clone(clock);
        let publish = Arc::clone(publish);
        tokio::spawn(async move {
            // An error means that the client disconnected, which affects only this connection.
            let _result = connection(stream, &clock, &publish).await;
        });
    }
}

async fn connection(
    mut stream: TcpStream,
    clock: &SystemClock,
    publish: &watch::Sender<ReceivedWebhooks>,
) -> std::io::Result<()> {
    stream.set_nodelay(true)?;
    let mut buffer = Vec::with_capacity(16 << 10);
    loop {
        let length = loop {
            if let Some(length) = request_length(&buffer)
                && buffer.len() >= length
            {
                break length;
            }
            if stream.read_buf(&mut buffer).await? == 0 {
                return Ok(());
            }
        };
        buffer.drain(..length);
        let now = clock.monotonic();
        publish.send_modify(|seen| *seen = ReceivedWebhooks { count: seen.count + 1, last: now });
        stream.write_all(RESPONSE).await?;
    }
}

/// Returns the total length of the request at the start of the buffer, or `None` if its headers are incomplete.
fn request_length(request: &[u8]) -> Option<usize> {
    let head = request.windows(4).position(|window| window == b"\r\n\r\n")?;
    let text = std::str::from_utf8(&request[..head]).ok()?;
    let length = text.lines().find_map(|line| {
        let (name, value) = line.split_once(':')?;
        name.eq_ignore_ascii_case("content-length").then(|| value.trim().parse::<usize>().ok())?
    });
    Some(head + 4 + length.unwrap_or(0))
}
