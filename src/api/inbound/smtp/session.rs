//! One SMTP connection.

use std::io;
use std::net::IpAddr;
use std::sync::Arc;
use std::time::Duration;

use http::StatusCode;
use pd_base::clock::within;
use pd_pipeline::ingest::{Origin, RejectReason};
use pd_sources::email::Collector;
use smtp_proto::{AUTH_LOGIN, AUTH_PLAIN, Request};
use tokio::io::{
    AsyncBufReadExt as _, AsyncRead, AsyncReadExt as _, AsyncWrite, AsyncWriteExt as _, BufReader,
};
use tokio::net::TcpStream;
use tokio_rustls::TlsAcceptor;

use super::Server;
use super::data::Position;
use super::progress::{Progress, Step};
use crate::inbound::bad_request;
use crate::inbound::email::{ORIGIN, RECIPIENTS_MAX, Recipient};

const LINE_BYTES_MAX: u64 = 2_048;
/// How long a client may be idle.
const IDLE_TIMEOUT: Duration = Duration::from_secs(60);
/// Limits on the time and the number of commands that a client may use for one email.
const EMAIL_TIMEOUT: Duration = Duration::from_secs(10 * 60);
const COMMANDS_MAX: u32 = 200;
/// The first bytes of a TLS handshake.
const TLS_HELLO: &[u8] = b"\x16\x03";
const OK: &str = "250 2.0.0 ok";

trait Stream: AsyncRead + AsyncWrite + Send + Unpin {}
impl<T: AsyncRead + AsyncWrite + Send + Unpin> Stream for T {}

struct Session<'a> {
    server: &'a Server,
    stream: BufReader<Box<dyn Stream>>,
    /// `None` if there is no certificate, or if TLS is already in use.
    tls: Option<TlsAcceptor>,
    from: Option<String>,
    recipients: Vec<Recipient>,
    /// The number of commands since the last accepted email.
    commands: u32,
    began: Duration,
    progress: Progress,
}

pub(super) async fn run(server: &Server, stream: TcpStream, client: IpAddr) -> io::Result<()> {
    let mut session = Session {
        server,
        stream: BufReader::new(Box::new(stream)),
        tls: server.tls.as_ref().map(|config| Arc::clone(&config.borrow()).into()),
        from: None,
        recipients: Vec::new(),
        commands: 0,
        began: server.inbound.deps.clock.monotonic(),
        progress: Progress::default(),
    };
    let served = session.serve().await;
    let end = served.as_ref().map_or_else(ToString::to_string, |_| "the client quit".to_owned());
    if let Some(description) = session.progress.unreported(&end, server.tls.is_some()) {
        let origin = Origin { key: session.recipients.iter().find_map(Recipient::key), ..ORIGIN };
        server
            .inbound
            .intake()
            .rejected(origin, &bad_request(format!("{client} did not send an email: {description}")));
    }
    let last = served.unwrap_or_else(|error| format!("421 4.4.2 {}", printable(&error.to_string())));
    session.send_reply(&last).await?;
    within(&*server.inbound.deps.clock, IDLE_TIMEOUT, session.stream.shutdown()).await.unwrap_or(Ok(()))
}

/// Waits for client I/O, subject to the idle timeout and to the time limit for an email that started at `began`.
async fn wait<T>(
    server: &Server,
    began: Duration,
    work: impl Future<Output = io::Result<T>>,
) -> io::Result<T> {
    let clock = &*server.inbound.deps.clock;
    let remaining = (began + EMAIL_TIMEOUT).checked_sub(clock.monotonic()).ok_or(io::ErrorKind::TimedOut)?;
    let result = server.shutdown.run_until_cancelled(within(clock, remaining.min(IDLE_TIMEOUT), work)).await;
    result.ok_or_else(|| io::Error::other("shutting down"))?.ok_or(io::ErrorKind::TimedOut)?
}

impl Session<'_> {
    /// Runs the session, and returns the final reply to send.
    async fn serve(&mut self) -> io::Result<String> {
        self.send_reply(&format!("220 {} ESMTP pd", self.server.name)).await?;
        while self.commands < COMMANDS_MAX {
            self.commands += 1;
            let line = self.line().await?;
            let begins = |verb: &str| {
                line.get(..verb.len()).is_some_and(|prefix| prefix.eq_ignore_ascii_case(verb.as_bytes()))
            };
            let reply = match Request::parse(&mut line.iter()) {
                // The client's name is irrelevant, and some devices omit it.
                _ if begins("EHLO") => self.extensions(),
                _ if begins("HELO") => {
                    self.progress.reach(Step::Greeting);
                    self.reset(&format!("250 {}", self.server.name))
                }
                Ok(Request::Rset) => self.reset(OK),
                Ok(Request::Noop { .. }) => OK.to_owned(),
                Ok(Request::Vrfy { .. }) => {
                    "252 2.5.2 cannot verify the address; try sending a message".to_owned()
                }
                Ok(Request::Quit) => return Ok("221 2.0.0 bye".to_owned()),
                Ok(Request::StartTls) if self.tls.is_some() => {
                    self.start_tls().await?;
                    continue;
                }
                Ok(Request::StartTls) => "502 5.5.1 STARTTLS is not offered".to_owned(),
                Ok(Request::Mail { from }) if from.size as u64 > self.server.email_bytes_max => {
                    self.too_large()
                }
                Ok(Request::Mail { from }) => self.begin(from.address.into_owned()),
                // Accept a malformed sender address. Some devices send addresses such as `ups` or `root@(none)`,
                // and the sender is not authenticated anyway.
                Err(_) if begins("MAIL FROM") => self.begin("unknown".to_owned()),
                Ok(Request::Rcpt { to }) => self.recipient(&to.address).await,
                Err(_) if begins("RCPT TO:") => {
                    let rest = String::from_utf8_lossy(&line["RCPT TO:".len()..]);
                    self.recipient(rest.split_whitespace().next().unwrap_or_default()).await
                }
                Ok(Request::Data) if self.recipients.is_empty() => "554 5.5.1 no valid recipients".to_owned(),
                Ok(Request::Data) => match self.data().await? {
                    Some(reply) => self.reset(&reply),
                    None => {
                        return Ok(
                            self.reject(&bad_request("bare CR or LF around a dot: lines must end with CRLF"))
                        );
                    }
                },
                Ok(Request::Auth { mechanism, initial_response }) => {
                    self.log_in(mechanism, !initial_response.is_empty()).await?.to_owned()
                }
                Ok(_) => "502 5.5.1 not supported".to_owned(),
                Err(smtp_proto::Error::UnknownCommand) => "500 5.5.2 unknown command".to_owned(),
                Err(_) => "501 5.5.4 invalid argument".to_owned(),
            };
            self.progress.note_reply(&reply);
            self.send_reply(&reply).await?;
        }
        Err(io::Error::other("too many commands without a message"))
    }

    fn extensions(&mut self) -> String {
        let Server { name, email_bytes_max, .. } = self.server;
        let tls = if self.tls.is_some() { "250-STARTTLS\r\n" } else { "" };
        let always = "250-AUTH PLAIN LOGIN\r\n250-8BITMIME\r\n250-SMTPUTF8\r\n250-PIPELINING\r\n250 ENHANCEDSTATUSCODES";
        self.progress.reach(Step::Greeting);
        self.reset(&format!("250-{name}\r\n250-SIZE {email_bytes_max}\r\n{tls}{always}"))
    }

    /// Handles `AUTH`. Every login succeeds but grants no access, because the recipient address is the only
    /// credential. The username and password are not even decoded.
    async fn log_in(&mut self, mechanism: u64, has_initial_response: bool) -> io::Result<&'static str> {
        let prompts: &[&str] = match mechanism {
            AUTH_PLAIN => &["334 "],
            // `Username:` and `Password:`
            AUTH_LOGIN => &["334 VXNlcm5hbWU6", "334 UGFzc3dvcmQ6"],
            _ => return Ok("504 5.5.4 use AUTH PLAIN or LOGIN, or skip authentication"),
        };
        self.progress.reach(Step::Login);
        for prompt in prompts.iter().skip(usize::from(has_initial_response)) {
            self.send_reply(prompt).await?;
            if self.line().await?.trim_ascii() == b"*" {
                return Ok("501 5.7.0 authentication canceled");
            }
        }
        Ok("235 2.7.0 ok")
    }

    async fn line(&mut self) -> io::Result<Vec<u8>> {
        let mut line = Vec::new();
        let read = wait(
            self.server,
            self.began,
            (&mut self.stream).take(LINE_BYTES_MAX).read_until(b'\n', &mut line),
        )
        .await;
        if line.starts_with(TLS_HELLO) {
            return Err(io::Error::other("the client used implicit TLS: configure it to use STARTTLS"));
        }
        if read? == 0 {
            return Err(hung_up());
        }
        if !line.ends_with(b"\n") {
            return Err(io::Error::other("the line is too long or unterminated"));
        }
        // Reject HTTP requests. Otherwise, a web page could make a browser POST SMTP commands to this port.
        if line.trim_ascii_end().ends_with(b" HTTP/1.1") {
            return Err(io::Error::other("this port speaks SMTP, not HTTP"));
        }
        Ok(line)
    }

    async fn send_reply(&mut self, reply: &str) -> io::Result<()> {
        let written = async {
            self.stream.write_all(format!("{reply}\r\n").as_bytes()).await?;
            self.stream.flush().await
        };
        within(&*self.server.inbound.deps.clock, IDLE_TIMEOUT, written)
            .await
            .ok_or(io::ErrorKind::TimedOut)?
    }

    fn reset(&mut self, reply: &str) -> String {
        (self.from, self.recipients) = Default::default();
        reply.to_owned()
    }

    fn begin(&mut self, from: String) -> String {
        self.from = Some(from);
        self.recipients = Vec::new();
        self.progress.reach(Step::Sender);
        OK.to_owned()
    }

    async fn start_tls(&mut self) -> io::Result<()> {
        let Some(acceptor) = self.tls.take() else { return Ok(()) };
        let reply = self.reset("220 2.0.0 ready");
        self.send_reply(&reply).await?;
        // Any buffered input arrived unencrypted, so it is discarded along with the buffer.
        let plain =
            std::mem::replace(&mut self.stream, BufReader::new(Box::new(tokio::io::empty()))).into_inner();
        self.progress.reach(Step::Tls);
        let secure = wait(self.server, self.began, acceptor.accept(plain)).await;
        let secure = secure.map_err(|error| io::Error::other(format!("TLS failed: {error}")))?;
        self.stream = BufReader::new(Box::new(secure));
        Ok(())
    }

    async fn recipient(&mut self, address: &str) -> String {
        if self.from.is_none() {
            return "503 5.5.1 send MAIL first".to_owned();
        }
        if self.recipients.len() == RECIPIENTS_MAX {
            return "452 4.5.3 too many recipients".to_owned();
        }
        let inbound = &self.server.inbound;
        match inbound
            .recipient(address)
            .await
            .and_then(|recipient| inbound.count_email(&recipient).map(|()| recipient))
        {
            Ok(found) if self.recipients.contains(&found) => {}
            Ok(found) => self.recipients.push(found),
            Err(reason) => return self.reject(&reason),
        }
        self.progress.reach(Step::Recipient);
        OK.to_owned()
    }

    /// Receives an email and returns the reply. Returns `None` if it is unclear where the email ends, in which case
    /// the connection must be closed.
    async fn data(&mut self) -> io::Result<Option<String>> {
        self.progress.reach(Step::Data);
        self.send_reply("354 go ahead").await?;
        let server = self.server;
        let from = self.from.take();
        let mut at = Position::Start(true);
        let mut collector = Collector::default();
        let mut size = 0;
        while !at.is_last() {
            let bytes = wait(server, self.began, self.stream.fill_buf()).await?;
            if bytes.is_empty() {
                return Err(hung_up());
            }
            let used = at.advance(bytes, |bytes| collector.push(bytes));
            self.stream.consume(used);
            size += used as u64;
        }
        if at == Position::Smuggled {
            return Ok(None);
        }
        if size > server.email_bytes_max {
            return Ok(Some(self.too_large()));
        }
        let recipients = &self.recipients;
        let stored = async {
            let email = server.inbound.parse_email(collector, from).await?;
            server.inbound.deliver_email(email, recipients, &*server.replies).await
        };
        if let Err(reason) = stored.await {
            return Ok(Some(self.reject(&reason)));
        }
        self.commands = 0;
        self.began = server.inbound.deps.clock.monotonic();
        self.progress.reported();
        Ok(Some(OK.to_owned()))
    }

    fn too_large(&mut self) -> String {
        let error = format!("the message exceeds the limit of {} bytes", self.server.email_bytes_max);
        self.reject(&RejectReason::invalid(StatusCode::PAYLOAD_TOO_LARGE, error))
    }

    /// Records a rejection, and returns the SMTP reply for it.
    fn reject(&mut self, reason: &RejectReason) -> String {
        self.server.inbound.intake().rejected(ORIGIN, reason);
        self.progress.reported();
        let code = match reason.status() {
            StatusCode::SERVICE_UNAVAILABLE => "451 4.3.0",
            StatusCode::NOT_FOUND => "550 5.1.1",
            StatusCode::PAYLOAD_TOO_LARGE => "552 5.3.4",
            _ => "554 5.6.0",
        };
        format!("{code} {}", printable(&reason.text()))
    }
}

fn hung_up() -> io::Error {
    io::Error::other("the client closed the connection")
}

/// Truncates and sanitizes text so that it fits in one reply line.
fn printable(text: &str) -> String {
    text.chars().take(400).map(|c| if matches!(c, ' '..='~') { c } else { '?' }).collect()
}
