//! A connection on which a test sends any bytes.

use std::io::{self, Read as _, Write as _};
use std::net::{Shutdown, TcpStream};
use std::time::Duration;

/// Timeout of a read.
const TIMEOUT: Duration = Duration::from_secs(120);

pub(super) struct RawConnection(TcpStream);

impl RawConnection {
    pub(super) fn open(address: &str) -> Self {
        let stream = TcpStream::connect(address).unwrap();
        stream.set_nodelay(true).unwrap();
        stream.set_read_timeout(Some(TIMEOUT)).unwrap();
        stream.set_write_timeout(Some(TIMEOUT)).unwrap();
        Self(stream)
    }

    /// Sends bytes. Fails if the server has closed the connection.
    pub(super) fn try_send(&mut self, bytes: impl AsRef<[u8]>) -> io::Result<()> {
        self.0.write_all(bytes.as_ref())
    }

    pub(super) fn send(&mut self, bytes: impl AsRef<[u8]>) {
        self.try_send(bytes).unwrap();
    }

    /// Closes the sending side.
    pub(super) fn close_write(&mut self) {
        self.0.shutdown(Shutdown::Write).unwrap();
    }

    /// Reads until the server closes or resets the connection; it resets if it has not read everything.
    pub(super) fn read_all(&mut self) -> String {
        let mut heard = Vec::new();
        let mut buffer = [0; 4096];
        loop {
            match self.0.read(&mut buffer) {
                Ok(0) => break,
                Ok(read) => heard.extend_from_slice(&buffer[..read]),
                Err(error) if error.kind() == io::ErrorKind::ConnectionReset => break,
                Err(error) => panic!("{error} after {:?}", String::from_utf8_lossy(&heard)),
            }
        }
        String::from_utf8_lossy(&heard).into_owned()
    }

    /// Reads until the text ends with `end`.
    ///
    /// # Panics
    /// If the connection ends before.
    pub(super) fn read_until(&mut self, end: &str) -> String {
        let mut heard = String::new();
        let mut byte = [0; 1];
        while !heard.contains(end) {
            let read = self.0.read(&mut byte).unwrap_or_else(|error| panic!("{error} after {heard:?}"));
            assert_eq!(read, 1, "it ended after {heard:?}");
            heard.push(char::from(byte[0]));
        }
        heard
    }
}

/// The status in the first line of a response.
pub(super) fn status(response: &str) -> Option<u16> {
    response.strip_prefix("HTTP/1.1 ")?.get(..3)?.parse().ok()
}
