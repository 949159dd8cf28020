//! A minimal CQL client that sends each statement to one specific node. A regular driver balances the load across
//! nodes, so it cannot guarantee which node receives a statement.

use std::io::{Error, ErrorKind, Read as _, Result, Write as _};
use std::net::{IpAddr, SocketAddr, TcpStream};
use std::time::Duration;

/// The port on which every node serves clients.
pub(super) const PORT: u16 = 9042;

/// How many replicas must respond. The discriminants are the protocol's values.
#[derive(Clone, Copy, Debug)]
pub enum Consistency {
    One = 1,
    /// More than half of all replicas.
    Quorum = 4,
    All = 5,
}

const VERSION: u8 = 4;
const ERROR: u8 = 0;
const STARTUP: u8 = 1;
const AUTHENTICATE: u8 = 3;
const AUTH_RESPONSE: u8 = 15;
const QUERY: u8 = 7;
/// The query flag that omits column metadata from the response.
const NO_METADATA: u8 = 2;
/// The result kind of a response that contains rows.
const ROWS: u32 = 2;
/// Maximum response size in bytes. The statements used here have small responses.
const RESPONSE_BYTES_MAX: usize = 1 << 20;

/// Runs a statement with this node as its coordinator. `limit` applies to each network operation.
///
/// # Errors
/// Returns an error if the node is unreachable, times out, or rejects the statement.
pub fn execute(node: IpAddr, statement: &str, consistency: Consistency, limit: Duration) -> Result<()> {
    run_statement(node, None, statement, consistency, limit).map(|_| ())
}

/// Runs a statement on a node that requires authentication.
///
/// # Errors
/// Fails in the same cases as [`execute`].
pub fn execute_as(
    node: IpAddr,
    (user, password): (&str, &str),
    statement: &str,
    limit: Duration,
) -> Result<()> {
    let login = format!("\0{user}\0{password}");
    run_statement(node, Some(&login), statement, Consistency::One, limit).map(|_| ())
}

/// Queries a small table on this node only, and returns the number of rows.
///
/// # Errors
/// Fails in the same cases as [`execute`].
pub fn rows(node: IpAddr, query: &str, limit: Duration) -> Result<u32> {
    let response = run_statement(node, None, query, Consistency::One, limit)?;
    let number = |at: usize| {
        response.get(at..at + 4).map(|bytes| u32::from_be_bytes(bytes.try_into().expect("four bytes")))
    };
    // The body starts with the result kind, the flags and the column count. Column metadata is omitted, so the row
    // count comes next.
    match (number(0), number(12)) {
        (Some(ROWS), Some(rows)) => Ok(rows),
        _ => Err(Error::new(ErrorKind::InvalidData, "not an answer with rows")),
    }
}

/// Returns the node's schema version as an opaque value. Nodes with the same schema return the same value.
pub(super) fn schema_version(node: IpAddr, limit: Duration) -> Result<Vec<u8>> {
    run_statement(node, None, "SELECT schema_version FROM system.local", Consistency::One, limit)
}

/// Runs a statement on a new connection, and returns the response body.
fn run_statement(
    node: IpAddr,
    login: Option<&str>,
    statement: &str,
    consistency: Consistency,
    limit: Duration,
) -> Result<Vec<u8>> {
    let mut stream = TcpStream::connect_timeout(&SocketAddr::new(node, PORT), limit)?;
    stream.set_read_timeout(Some(limit))?;
    stream.set_write_timeout(Some(limit))?;
    let mut startup = 1_u16.to_be_bytes().to_vec();
    for text in ["CQL_VERSION", "3.0.0"] {
        startup.extend(u16::try_from(text.len()).expect("short").to_be_bytes());
        startup.extend(text.as_bytes());
    }
    let (opcode, _) = exchange(&mut stream, STARTUP, &startup)?;
    if let (AUTHENTICATE, Some(login)) = (opcode, login) {
        let mut response = u32::try_from(login.len()).expect("short").to_be_bytes().to_vec();
        response.extend(login.as_bytes());
        exchange(&mut stream, AUTH_RESPONSE, &response)?;
    }
    let mut query = u32::try_from(statement.len()).expect("short").to_be_bytes().to_vec();
    query.extend(statement.as_bytes());
    query.extend((consistency as u16).to_be_bytes());
    query.push(NO_METADATA);
    exchange(&mut stream, QUERY, &query).map(|(_, body)| body)
}

/// Sends a request, and returns the response's opcode and body.
fn exchange(stream: &mut TcpStream, operation: u8, body: &[u8]) -> Result<(u8, Vec<u8>)> {
    let mut frame = vec![VERSION, 0, 0, 0, operation];
    frame.extend(u32::try_from(body.len()).expect("short").to_be_bytes());
    frame.extend(body);
    stream.write_all(&frame)?;
    let mut head = [0; 9];
    stream.read_exact(&mut head)?;
    let size = u32::from_be_bytes(head[5..].try_into().expect("four bytes")) as usize;
    if size > RESPONSE_BYTES_MAX {
        return Err(Error::new(ErrorKind::InvalidData, format!("an answer of {size} bytes")));
    }
    let mut response = vec![0; size];
    stream.read_exact(&mut response)?;
    if head[4] != ERROR {
        return Ok((head[4], response));
    }
    // An error body is a four-byte code, followed by a message with a two-byte length prefix.
    let length = response.get(4..6).map_or(0, |bytes| usize::from(u16::from_be_bytes([bytes[0], bytes[1]])));
    let text = response.get(6..6 + length).unwrap_or_default();
    Err(Error::other(String::from_utf8_lossy(text).into_owned()))
}
