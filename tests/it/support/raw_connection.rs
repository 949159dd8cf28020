//! A raw TCP connection on which a test can send arbitrary bytes.

use std::io::{self, Read as _, Write as _};
use std::net::{Shutdown, TcpStream};
use std::time::Duration;

/// Read and write timeout.
const TIMEOUT: Duration = Duration::from_secs(120);

pub(crate) struct RawConnection(TcpStream);

impl RawConnection {
    pub(crate) fn open(address: &str) -> Self {
        let stream = TcpStream::connect(address).unwrap();
        stream.set_nodelay(true).unwrap();
        stream.set_read_timeout(Some(TIMEOUT)).unwrap();
        stream.set_write_timeout(Some(TIMEOUT)).unwrap();
        Self(stream)
    }

    /// Sends bytes. Fails if the server has closed the connection.
    pub(crate) fn try_send(&mut self, bytes: impl AsRef<[u8]>) -> io::Result<()> {
        self.0.write_all(bytes.as_ref())
    }

    pub(crate) fn send(&mut self, bytes: impl AsRef<[u8]>) {
        self.try_send(bytes).unwrap();
    }

    /// Closes the sending side.
    pub(crate) fn close_write(&mut self) {
        self.0.shutdown(Shutdown::Write).unwrap();
    }

    /// Reads until the server closes or resets the connection. The connection is reset if the server closes it
    /// before reading all of the input.
    pub(crate) fn read_all(&mut self) -> String {
        let mut received = Vec::new();
        let mut buffer = [0; 4096];
        loop {
            match self.0.read(&mut buffer) {
                Ok(0) => break,
                Ok(read) => received.extend_from_slice(&buffer[..read]),
                Err(error) if error.kind() == io::ErrorKind::ConnectionReset => break,
                Err(error) => panic!("{error} after {:?}", String::from_utf8_lossy(&received)),
            }
        }
        String::from_utf8_lossy(&received).into_owned()
    }

    /// Reads until the received text ends with `end`.
    ///
    /// # Panics
    /// Panics if the connection is closed before `end` is received.
    pub(crate) fn read_until(&mut self, end: &str) -> String {
        let mut received = String::new();
        let mut byte = [0; 1];
        while !received.contains(end) {
            let read = self.0.read(&mut byte).unwrap_or_else(|error| panic!("{error} after {received:?}"));
            assert_eq!(read, 1, "the connection closed after {received:?}");
            received.push(char::from(byte[0]));
        }
        received
    }
}

/// Parses the status code from the first line of a response.
pub(crate) fn status(response: &str) -> Option<u16> {
    response.strip_prefix("HTTP/1.1 ")?.get(..3)?.parse().ok()
}
