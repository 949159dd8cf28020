//! An HTTP/1.1 load balancer that distributes requests round-robin, even within one connection.

use std::io::{self, BufRead as _, BufReader, Read as _, Write as _};
use std::net::{Shutdown, TcpListener, TcpStream};
use std::sync::atomic::{AtomicBool, Ordering};
use std::sync::{Arc, Mutex};
use std::thread;

type Backends = Mutex<Vec<String>>;

/// A running load balancer, which stops listening when dropped.
pub struct Balancer {
    address: String,
    backends: Arc<Backends>,
    is_stopped: Arc<AtomicBool>,
}

impl Balancer {
    pub fn start() -> Self {
        let listener = TcpListener::bind("127.0.0.1:0").unwrap();
        let balancer = Self {
            address: listener.local_addr().unwrap().to_string(),
            backends: Arc::default(),
            is_stopped: Arc::default(),
        };
        let backends = Arc::clone(&balancer.backends);
        let is_stopped = Arc::clone(&balancer.is_stopped);
        thread::spawn(move || {
            for client in listener.incoming().flatten().take_while(|_| !is_stopped.load(Ordering::SeqCst)) {
                let backends = Arc::clone(&backends);
                thread::spawn(move || forward_requests(&client, &backends));
            }
        });
        balancer
    }

    pub fn address(&self) -> &str {
        &self.address
    }

    pub fn set_backends(&self, addresses: Vec<String>) {
        *self.backends.lock().unwrap() = addresses;
    }
}

impl Drop for Balancer {
    fn drop(&mut self) {
        self.is_stopped.store(true, Ordering::SeqCst);
        // Wakes the thread that is blocked in `accept`.
        let _ = TcpStream::connect(&self.address);
    }
}

/// Forwards each request on a client connection to the next backend. A request with a body must have a
/// `Content-Length`. Responses are relayed unparsed, so that event streams work.
fn forward_requests(client: &TcpStream, backends: &Backends) -> io::Result<()> {
    client.set_nodelay(true)?;
    let mut requests = BufReader::new(client);
    let mut current = None;
    loop {
        let mut head = String::new();
        while !head.ends_with("\r\n\r\n") {
            if requests.read_line(&mut head)? == 0 {
                return Ok(());
            }
        }
        let length = head
            .to_lowercase()
            .lines()
            .find_map(|line| line.strip_prefix("content-length:")?.trim().parse().ok());
        let upstream = current.insert(Upstream::connect(backends, client.try_clone()?)?);
        upstream.stream.write_all(head.as_bytes())?;
        io::copy(&mut requests.by_ref().take(length.unwrap_or(0)), &mut upstream.stream)?;
    }
}

/// The backend connection for one request. It stays open until the client sends its next request.
struct Upstream {
    stream: TcpStream,
    is_finished: Arc<AtomicBool>,
}

impl Upstream {
    fn connect(backends: &Backends, mut client: TcpStream) -> io::Result<Self> {
        let mut backends = backends.lock().unwrap();
        let stream = backends
            .iter()
            .find_map(|address| TcpStream::connect(address).ok())
            .ok_or(io::ErrorKind::ConnectionRefused)?;
        backends.rotate_left(1);
        stream.set_nodelay(true)?;
        let mut response = stream.try_clone()?;
        let upstream = Self { stream, is_finished: Arc::default() };
        let is_finished = Arc::clone(&upstream.is_finished);
        thread::spawn(move || {
            let _ = io::copy(&mut response, &mut client);
            if !is_finished.load(Ordering::SeqCst) {
                let _ = client.shutdown(Shutdown::Both);
            }
        });
        Ok(upstream)
    }
}

impl Drop for Upstream {
    fn drop(&mut self) {
        self.is_finished.store(true, Ordering::SeqCst);
        let _ = self.stream.shutdown(Shutdown::Both);
    }
}
