//! A minimal HTTP/1.1 client that uses a single persistent connection.

use std::collections::BTreeMap;
use std::fmt;
use std::io::{self, BufRead as _, BufReader, Read as _, Write as _};
use std::net::TcpStream;
use std::time::Duration;

/// Timeout for each read and write.
const TIMEOUT: Duration = Duration::from_secs(60);

/// A connection that sends one request at a time.
pub struct Connection {
    stream: BufReader<TcpStream>,
}

#[derive(Clone, Debug)]
pub struct Response {
    pub status: u16,
    /// Header names are lowercase. Multiple `Set-Cookie` headers are joined with newlines.
    pub headers: BTreeMap<String, String>,
    pub body: Vec<u8>,
}

impl Response {
    pub fn json(&self) -> serde_json::Value {
        serde_json::from_slice(&self.body).unwrap_or_else(|error| panic!("{error}: {self}"))
    }

    /// Returns the value of a header, or an empty string if it is missing. `name` must be lowercase.
    pub fn header(&self, name: &str) -> &str {
        self.headers.get(name).map_or("", String::as_str)
    }
}

impl fmt::Display for Response {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{} {}", self.status, String::from_utf8_lossy(&self.body))
    }
}

impl Connection {
    /// Connects to an address such as `127.0.0.1:7433`.
    pub fn open(address: &str) -> io::Result<Self> {
        let stream = TcpStream::connect(address)?;
        stream.set_nodelay(true)?;
        stream.set_read_timeout(Some(TIMEOUT))?;
        stream.set_write_timeout(Some(TIMEOUT))?;
        Ok(Self { stream: BufReader::new(stream) })
    }

    /// Sends a request and reads the whole response. With an empty `token`, no `authorization` header is sent.
    pub fn request(
        &mut self,
        method: &str,
        path: &str,
        token: &str,
        body: Option<&[u8]>,
    ) -> io::Result<Response> {
        let header =
            if token.is_empty() { String::new() } else { format!("authorization: Token token={token}\r\n") };
        self.request_with(method, path, &header, body)
    }

    /// Like `request`, but with custom header lines, each of which must end with CRLF.
    pub fn request_with(
        &mut self,
        method: &str,
        path: &str,
        headers: &str,
        body: Option<&[u8]>,
    ) -> io::Result<Response> {
        let mut request =
            format!("{method} {path} HTTP/1.1\r\nhost: pd\r\naccept: application/json\r\n{headers}");
        if let Some(body) = body {
            request += &format!("content-type: application/json\r\ncontent-length: {}\r\n", body.len());
        }
        self.send(&request, body.unwrap_or_default())
    }

    /// Sends a raw request. `head` contains the request line and headers, without the blank line that follows them.
    pub fn send(&mut self, head: &str, body: &[u8]) -> io::Result<Response> {
        self.stream.get_mut().write_all(&[head.as_bytes(), b"\r\n", body].concat())?;
        self.read_response()
    }

    fn read_response(&mut self) -> io::Result<Response> {
        let first = self.read_line()?;
        let status = first.split(' ').nth(1).and_then(|status| status.parse().ok());
        let status = status.ok_or_else(|| io::Error::new(io::ErrorKind::InvalidData, first.clone()))?;
        let mut headers = BTreeMap::new();
        loop {
            let line = self.read_line()?;
            let Some((name, value)) = line.split_once(':') else { break };
            let name = name.to_ascii_lowercase();
            let value = value.trim();
            let earlier = headers.remove(&name).filter(|_| name == "set-cookie");
            headers.insert(
                name,
                earlier.map_or_else(|| value.to_owned(), |earlier| format!("{earlier}\n{value}")),
            );
        }
        let body = if headers.get("transfer-encoding").is_some_and(|coding| coding == "chunked") {
            self.read_chunks()?
        } else {
            let length = headers.get("content-length").and_then(|length| length.parse().ok()).unwrap_or(0);
            self.read_bytes(length)?
        };
        Ok(Response { status, headers, body })
    }

    fn read_chunks(&mut self) -> io::Result<Vec<u8>> {
        let mut body = Vec::new();
        loop {
            let line = self.read_line()?;
            let length = usize::from_str_radix(line.trim(), 16);
            let length = length.map_err(|error| io::Error::new(io::ErrorKind::InvalidData, error))?;
            body.extend(self.read_bytes(length)?);
            self.read_line()?;
            if length == 0 {
                return Ok(body);
            }
        }
    }

    fn read_bytes(&mut self, length: usize) -> io::Result<Vec<u8>> {
        let mut bytes = vec![0; length];
        self.stream.read_exact(&mut bytes)?;
        Ok(bytes)
    }

    fn read_line(&mut self) -> io::Result<String> {
        let mut line = String::new();
        if self.stream.read_line(&mut line)? == 0 {
            return Err(io::ErrorKind::UnexpectedEof.into());
        }
        Ok(line.trim_end().to_owned())
    }
}
