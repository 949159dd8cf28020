//! An SMTP connection, which sends commands and reads replies. Replies may use any text encoding.

use std::io;
use std::net::IpAddr;
use std::time::Duration;

use pd_base::clock::{Clock, within};
use tokio::io::{AsyncBufReadExt, AsyncRead, AsyncReadExt, AsyncWrite, AsyncWriteExt, BufReader};
use tokio::net::TcpStream;

use super::oauth::TokenError;
use super::rejection::Remedy;
use super::tls::Tls;

/// Maximum length of a reply line. RFC 5321 allows 512 bytes.
const LINE_MAX: u64 = 4096;
/// Maximum number of lines in a reply.
const LINES_MAX: usize = 128;

/// Why a session failed.
#[derive(Debug)]
pub(super) enum Failure {
    /// The relay replied with an error.
    Rejected(Reply),
    /// The connection failed or broke.
    Network(String),
    /// TLS failed with an error that retrying will not fix, such as an invalid certificate.
    Tls(String),
    Timeout,
    /// The relay lacks a capability that this email or the configuration requires.
    Unsupported(String),
    /// The relay sent an invalid or an unexpected reply.
    InvalidReply(String),
    /// The relay does not offer the configured login mechanism.
    LoginUnsupported(String, Remedy),
    /// No OAuth access token could be obtained.
    Token(TokenError),
}

impl From<io::Error> for Failure {
    fn from(error: io::Error) -> Self {
        Self::Network(error.to_string())
    }
}

#[derive(Clone, PartialEq, Eq, Debug)]
pub(super) struct Reply {
    /// The three-digit reply code.
    pub code: u16,
    /// The text of each line; the last may be empty.
    pub lines: Vec<String>,
}

impl Reply {
    /// Returns the text of all lines, joined into one.
    pub(super) fn text(&self) -> String {
        self.lines.join(" ").trim().to_owned()
    }

    /// Returns the code followed by the text.
    pub(super) fn code_and_text(&self) -> String {
        format!("{} {}", self.code, self.text()).trim_end().to_owned()
    }
}

/// The extensions that a relay announces.
#[derive(Clone, PartialEq, Eq, Debug, Default)]
pub(super) struct Extensions {
    pub starttls: bool,
    /// The login mechanisms, in uppercase.
    pub auth: Vec<String>,
    /// The maximum email size in bytes from the `SIZE` extension, or `Some(None)` if the relay announces `SIZE`
    /// without a limit.
    pub size: Option<Option<usize>>,
    pub eight_bit: bool,
    pub utf8: bool,
}

impl Extensions {
    fn parse(reply: &Reply) -> Self {
        let mut extensions = Self::default();
        for line in reply.lines.iter().skip(1) {
            // Some old relays write `AUTH=LOGIN`.
            let line = line.to_ascii_uppercase().replace('=', " ");
            let mut words = line.split_ascii_whitespace();
            match words.next() {
                Some("STARTTLS") => extensions.starttls = true,
                Some("AUTH") => extensions.auth.extend(words.map(str::to_owned)),
                Some("SIZE") => {
                    let bound = words.next().and_then(|bytes| bytes.parse().ok()).filter(|bytes| *bytes > 0);
                    extensions.size = Some(bound);
                }
                Some("8BITMIME") => extensions.eight_bit = true,
                Some("SMTPUTF8") => extensions.utf8 = true,
                _ => {}
            }
        }
        extensions
    }
}

trait Stream: AsyncRead + AsyncWrite + Send + Unpin {}
impl<T: AsyncRead + AsyncWrite + Send + Unpin> Stream for T {}

/// A connection to a relay.
pub(super) struct Connection {
    stream: BufReader<Box<dyn Stream>>,
    pub local: IpAddr,
    pub encrypted: bool,
    pub extensions: Extensions,
}

impl Connection {
    /// Connects to the first address of `host` that responds. `timeout` applies to each address.
    pub(super) async fn open(
        host: &str,
        port: u16,
        timeout: Duration,
        clock: &dyn Clock,
    ) -> Result<Self, Failure> {
        let mut failure = "the hostname did not resolve to an address".to_owned();
        for address in tokio::net::lookup_host((host, port)).await? {
            match within(clock, timeout, TcpStream::connect(address)).await {
                Some(Ok(stream)) => {
                    // Commands are small, so send them immediately. If this fails, the connection is only slower.
                    let _best_effort = stream.set_nodelay(true);
                    return Ok(Self {
                        local: stream.local_addr()?.ip(),
                        stream: BufReader::new(Box::new(stream)),
                        encrypted: false,
                        extensions: Extensions::default(),
                    });
                }
                Some(Err(error)) => failure = error.to_string(),
                None => "the connection timed out".clone_into(&mut failure),
            }
        }
        Err(Failure::Network(failure))
    }

    /// Upgrades the connection to TLS. Any unread plaintext is discarded, because an attacker could have injected
    /// it.
    pub(super) async fn upgrade_to_tls(self, tls: &Tls) -> Result<Self, Failure> {
        let stream = tls.connect(self.stream.into_inner()).await.map_err(|error| match error.kind() {
            io::ErrorKind::InvalidData => Failure::Tls(error.to_string()),
            _ => Failure::from(error),
        })?;
        Ok(Self { stream: BufReader::new(Box::new(stream)), encrypted: true, ..self })
    }

    /// Sends `EHLO`, and stores the relay's extensions.
    pub(super) async fn ehlo(&mut self, name: &str) -> Result<(), Failure> {
        let reply = match self.command(&format!("EHLO {name}")).await {
            // The relay predates SMTP extensions (1995), so fall back to `HELO`.
            Err(Failure::Rejected(reply)) if matches!(reply.code, 500 | 502) => {
                self.command(&format!("HELO {name}")).await?
            }
            result => result?,
        };
        self.extensions = Extensions::parse(&reply);
        Ok(())
    }

    /// Sends a command and reads the reply. An error code is returned as a [`Failure`].
    pub(super) async fn command(&mut self, command: &str) -> Result<Reply, Failure> {
        self.write(format!("{command}\r\n").as_bytes()).await?;
        self.reply().await
    }

    /// Writes all bytes and flushes them.
    pub(super) async fn write(&mut self, bytes: &[u8]) -> Result<(), Failure> {
        let stream = self.stream.get_mut();
        stream.write_all(bytes).await?;
        Ok(stream.flush().await?)
    }

    /// Reads a reply. An error code is returned as a [`Failure`].
    pub(super) async fn reply(&mut self) -> Result<Reply, Failure> {
        let mut lines = Vec::new();
        loop {
            let mut bytes = Vec::new();
            let read = (&mut self.stream).take(LINE_MAX).read_until(b'\n', &mut bytes).await?;
            if read == 0 {
                return Err(Failure::Network("the relay closed the connection".to_owned()));
            }
            let Some((code, last, text)) = parse_line(&bytes).filter(|_| lines.len() < LINES_MAX) else {
                return Err(Failure::InvalidReply(format!(
                    "the relay sent an invalid response: {}",
                    decode_text(&bytes)
                )));
            };
            lines.push(text);
            if last {
                let reply = Reply { code, lines };
                return if code < 400 { Ok(reply) } else { Err(Failure::Rejected(reply)) };
            }
        }
    }
}

/// Parses a reply line into its code, a flag that marks the last line, and its text. A line with only a code is
/// valid.
fn parse_line(bytes: &[u8]) -> Option<(u16, bool, String)> {
    let bytes = bytes.strip_suffix(b"\n")?;
    let bytes = bytes.strip_suffix(b"\r").unwrap_or(bytes);
    let (code, rest) = bytes.split_at_checked(3)?;
    let code =
        std::str::from_utf8(code).ok()?.parse::<u16>().ok().filter(|code| (200..600).contains(code))?;
    let (separator, text) = rest.split_first().unwrap_or((&b' ', &[]));
    matches!(separator, b' ' | b'-').then(|| (code, *separator == b' ', decode_text(text)))
}

/// Decodes UTF-8, falling back to Latin-1, in which every byte is a valid character.
fn decode_text(bytes: &[u8]) -> String {
    std::str::from_utf8(bytes).map_or_else(|_| bytes.iter().copied().map(char::from).collect(), str::to_owned)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn smtp_reply_line_is_parsed_into_code_and_text() {
        for (bytes, expected) in [
            (&b"250 2.0.0 taken\r\n"[..], Some((250, true, "2.0.0 taken"))),
            (b"250-SIZE 1000\r\n", Some((250, false, "SIZE 1000"))),
            (b"250\r\n", Some((250, true, ""))),
            (b"250 \n", Some((250, true, ""))),
            (b"550 Empf\xe4nger unbekannt\r\n", Some((550, true, "Empfänger unbekannt"))),
            ("550 Empfänger unbekannt\r\n".as_bytes(), Some((550, true, "Empfänger unbekannt"))),
            (b"2500 ok\r\n", None),
            (b"999 ok\r\n", None),
            (b"ok\r\n", None),
            (b"250 cut", None),
            (b"\r\n", None),
        ] {
            let expected = expected.map(|(code, last, text)| (code, last, text.to_owned()));
            assert_eq!(parse_line(bytes), expected, "{}", decode_text(bytes));
        }
    }

    #[test]
    fn extension_parser_accepts_lowercase_and_legacy_syntax() {
        let parse_extensions = |lines: &[&str]| {
            let lines = lines.iter().map(ToString::to_string).collect();
            Extensions::parse(&Reply { code: 250, lines })
        };
        let expected = Extensions {
            starttls: true,
            auth: vec!["PLAIN".to_owned(), "LOGIN".to_owned()],
            size: Some(Some(35_882_577)),
            eight_bit: true,
            utf8: true,
        };
        let google = ["mx", "SIZE 35882577", "8BITMIME", "StartTLS", "auth=plain login", "SMTPUTF8"];
        assert_eq!(parse_extensions(&google), expected);
        assert_eq!(parse_extensions(&["mx", "SIZE"]).size, Some(None));
        assert_eq!(parse_extensions(&["mx", "SIZE 0"]).size, Some(None));
        assert_eq!(
            parse_extensions(&["STARTTLS"]),
            Extensions::default(),
            "the first EHLO line is the server name and should not be parsed as an extension"
        );
        assert_eq!(parse_extensions(&[""]), Extensions::default());
    }
}
