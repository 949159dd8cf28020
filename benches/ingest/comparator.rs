//! Comparators: baseline servers to measure `pd` against. One is just `pd`'s HTTP stack, and the other adds a
//! minimal store. Each comparator is a separate process that runs this benchmark's binary with a special argument.

use std::io::{BufRead as _, BufReader};
use std::path::{Path, PathBuf};
use std::process::{Child, Command, Stdio};
use std::sync::Arc;

use axum::Router;
use axum::body::Body;
use axum::extract::State;
use axum::http::{HeaderValue, Request, StatusCode, header};
use axum::response::{IntoResponse as _, Response};
use axum::routing::post;
use bytes::Bytes;
use http_body_util::{BodyExt as _, Limited};
use pd_base::clock::SystemClock;
use pd_listener::{Listener, Socket};
use pd_sources::events_v2::EVENT_BYTES_MAX;
use rusqlite::Connection;
use tokio::sync::{mpsc, oneshot};
use tokio_util::sync::CancellationToken;

/// The argument that makes this binary run as a comparator.
pub(crate) const ARGUMENT: &str = "--comparator";

/// The comparator's response body, which matches the server's except for the dedup key.
const RESPONSE_BODY: &[u8] =
    br#"{"status":"success","message":"Event processed","dedup_key":"key-0000000000000000"}"#;

/// Maximum number of events in a transaction.
const BATCH: usize = 4096;

/// A running comparator, killed when dropped.
pub(crate) struct Comparator {
    child: Child,
    pub(crate) address: String,
}

impl Comparator {
    /// Starts a comparator that responds without storing anything.
    pub(crate) fn without_store() -> Self {
        Self::start(&[])
    }

    /// Starts a comparator that stores one row per event in a SQLite file in `folder`.
    pub(crate) fn with_store(folder: &Path) -> Self {
        Self::start(&[&folder.join("rows.db")])
    }

    fn start(file: &[&Path]) -> Self {
        let mut child = Command::new(std::env::current_exe().unwrap())
            .arg(ARGUMENT)
            .args(file)
            .stdin(Stdio::null())
            .stdout(Stdio::piped())
            .spawn()
            .unwrap();
        let mut address = String::new();
        BufReader::new(child.stdout.take().unwrap()).read_line(&mut address).unwrap();
        Self { child, address: address.trim().to_owned() }
    }
}

impl Comparator {
    pub(crate) fn pid(&self) -> u32 {
        self.child.id()
    }
}

impl Drop for Comparator {
    fn drop(&mut self) {
        // Both calls fail only if the process has already exited.
        let _ = self.child.kill();
        let _ = self.child.wait();
    }
}

/// Runs a comparator until it is killed. If `file` is given, events are stored in it.
pub(crate) fn run(file: Option<PathBuf>) {
    let runtime = tokio::runtime::Builder::new_multi_thread().enable_all().build().unwrap();
    runtime.block_on(async {
        let listener = pd_listener::bind("127.0.0.1:0".parse().unwrap()).await.unwrap();
        println!("{}", listener.local_addr().unwrap());
        let router = match file {
            None => Router::new().route("/v2/enqueue", post(discard_event)),
            Some(file) => {
                Router::new().route("/v2/enqueue", post(store_event)).with_state(spawn_writer(&file))
            }
        };
        Listener {
            sockets: vec![Socket { listener, tls: None }],
            has_successor: false,
            trusted_proxies: Vec::new(),
            router,
            fast_path: None,
            connections: 10_000,
            client_timeout: std::time::Duration::from_secs(20),
            counts: Arc::default(),
            clock: Arc::new(SystemClock::new()),
            shutdown: CancellationToken::new(),
        }
        .run()
        .await;
    });
}

async fn discard_event(request: Request<Body>) -> Response {
    read_body(request).await;
    accepted_response()
}

async fn store_event(State(rows): State<mpsc::Sender<Row>>, request: Request<Body>) -> Response {
    let body = read_body(request).await;
    let (reply, stored) = oneshot::channel();
    rows.send(Row { body, reply }).await.unwrap();
    stored.await.unwrap();
    accepted_response()
}

async fn read_body(request: Request<Body>) -> Bytes {
    Limited::new(request.into_body(), EVENT_BYTES_MAX).collect().await.unwrap().to_bytes()
}

fn accepted_response() -> Response {
    let mut response = (StatusCode::ACCEPTED, RESPONSE_BODY).into_response();
    let json = HeaderValue::from_static("application/json; charset=utf-8");
    response.headers_mut().insert(header::CONTENT_TYPE, json);
    response
}

struct Row {
    body: Bytes,
    reply: oneshot::Sender<()>,
}

/// Starts the thread that stores events. All queued events are inserted in one transaction, with one row each.
fn spawn_writer(file: &Path) -> mpsc::Sender<Row> {
    let mut store = Connection::open(file).unwrap();
    store.pragma_update_and_check(None, "journal_mode", "WAL", |row| row.get::<_, String>(0)).unwrap();
    store.pragma_update(None, "synchronous", "FULL").unwrap();
    store.execute("CREATE TABLE event (id INTEGER PRIMARY KEY, body BLOB NOT NULL)", []).unwrap();
    let (sender, mut waiting) = mpsc::channel::<Row>(16 * 1024);
    std::thread::spawn(move || {
        while let Some(first) = waiting.blocking_recv() {
            let mut batch = vec![first];
            while batch.len() < BATCH {
                let Ok(row) = waiting.try_recv() else { break };
                batch.push(row);
            }
            let transaction = store.transaction().unwrap();
            {
                let mut insert = transaction.prepare_cached("INSERT INTO event (body) VALUES (?1)").unwrap();
                for row in &batch {
                    insert.execute([&row.body[..]]).unwrap();
                }
            }
            transaction.commit().unwrap();
            for row in batch {
                // This fails only if the client has disconnected, which means that the run is over.
                let _ = row.reply.send(());
            }
        }
    });
    sender
}
