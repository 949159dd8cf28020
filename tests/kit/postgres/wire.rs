//! A TCP proxy that can hold back the traffic on existing connections, to simulate loss or delay. New connections
//! are unaffected.

use std::io::{Read as _, Write as _};
use std::net::{Ipv4Addr, Shutdown, TcpListener, TcpStream};
use std::sync::atomic::{AtomicBool, Ordering::SeqCst};
use std::sync::{Arc, Mutex};
use std::time::Duration;

use super::{PORT, new_address};

#[derive(Default)]
struct Holds {
    requests: AtomicBool,
    responses: AtomicBool,
}

pub struct Wire {
    pub address: Ipv4Addr,
    connections: Arc<Mutex<Vec<Arc<Holds>>>>,
}

impl Wire {
    pub fn to(server: Ipv4Addr) -> Self {
        let wire = Self { address: new_address(), connections: Arc::default() };
        let listener = TcpListener::bind((wire.address, PORT)).unwrap();
        let connections = Arc::clone(&wire.connections);
        std::thread::spawn(move || {
            for client in listener.incoming().flatten() {
                let Ok(server) = TcpStream::connect((server, PORT)) else { continue };
                let holds = Arc::<Holds>::default();
                connections.lock().unwrap().push(Arc::clone(&holds));
                forward(&client, &server, Arc::clone(&holds), |holds| &holds.requests);
                forward(&server, &client, holds, |holds| &holds.responses);
            }
        });
        wire
    }

    pub fn hold_requests(&self) {
        self.connections.lock().unwrap().iter().for_each(|holds| holds.requests.store(true, SeqCst));
    }

    pub fn hold_responses(&self) {
        self.connections.lock().unwrap().iter().for_each(|holds| holds.responses.store(true, SeqCst));
    }

    /// Delivers the requests that were held back, including those from clients that have disconnected.
    pub fn release_requests(&self) {
        self.connections.lock().unwrap().iter().for_each(|holds| holds.requests.store(false, SeqCst));
    }
}

impl Drop for Wire {
    fn drop(&mut self) {
        self.release_requests();
        self.connections.lock().unwrap().iter().for_each(|holds| holds.responses.store(false, SeqCst));
    }
}

fn forward(from: &TcpStream, to: &TcpStream, holds: Arc<Holds>, is_held: fn(&Holds) -> &AtomicBool) {
    let mut from = from.try_clone().unwrap();
    let mut to = to.try_clone().unwrap();
    to.set_nodelay(true).unwrap();
    std::thread::spawn(move || {
        let mut buffer = vec![0; 64 << 10];
        while let Ok(length @ 1..) = from.read(&mut buffer) {
            while is_held(&holds).load(SeqCst) {
                std::thread::sleep(Duration::from_millis(10));
            }
            // Ignore write errors. If the client has disconnected, the server must not notice until it has executed
            // the requests that the client already sent.
            let _ = to.write_all(&buffer[..length]);
        }
        let _ = to.shutdown(Shutdown::Write);
    });
}
