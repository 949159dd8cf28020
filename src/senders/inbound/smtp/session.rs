//! One SMTP connection.

use std::io;
use std::sync::Arc;
use std::time::Duration;

use http::StatusCode;
use pd_base::clock::within;
use pd_pipeline::ingest::RejectReason;
use smtp_proto::Request;
use tokio::io::{
    AsyncBufReadExt as _, AsyncRead, AsyncReadExt as _, AsyncWrite, AsyncWriteExt as _, BufReader,
};
use tokio::net::TcpStream;
use tokio_rustls::TlsAcceptor;

use super::Server;
use super::data::Position;
use crate::inbound::bad_request;
use crate::inbound::mail::{ORIGIN, RECIPIENTS_MAX, Recipient};
use crate::mail::Collector;

const LINE_BYTES_MAX: u64 = 2_048;
/// How long a client may be silent.
const SILENCE_MAX: Duration = Duration::from_secs(60);
/// How long a client may take for one mail, and how many commands.
const MAIL_TIMEOUT: Duration = Duration::from_secs(10 * 60);
const COMMANDS_MAX: u32 = 200;
const OK: &str = "250 2.0.0 ok";

trait Stream: AsyncRead + AsyncWrite + Send + Unpin {}
impl<T: AsyncRead + AsyncWrite + Send + Unpin> Stream for T {}

struct Session<'a> {
    server: &'a Server,
    stream: BufReader<Box<dyn Stream>>,
    /// `None` without a certificate, and once TLS is in use.
    tls: Option<TlsAcceptor>,
    from: Option<String>,
    recipients: Vec<Recipient>,
    /// Since the last accepted mail.
    commands: u32,
    began: Duration,
}

pub(super) async fn run(server: &Server, stream: TcpStream) -> io::Result<()> {
    let mut session = Session {
        server,
        stream: BufReader::new(Box::new(stream)),
        tls: server.tls.as_ref().map(|config| Arc::clone(&config.borrow()).into()),
        from: None,
        recipients: Vec::new(),
        commands: 0,
        began: server.inbound.deps.clock.monotonic(),
    };
    session.say(&format!("220 {} ESMTP pd", server.name)).await?;
    let last =
        session.serve().await.unwrap_or_else(|error| format!("421 4.4.2 {}", printable(&error.to_string())));
    session.say(&last).await?;
    within(&*server.inbound.deps.clock, SILENCE_MAX, session.stream.shutdown()).await.unwrap_or(Ok(()))
}

/// Waits for the client, within the limits of a mail that `began`.
async fn wait<T>(
    server: &Server,
    began: Duration,
    work: impl Future<Output = io::Result<T>>,
) -> io::Result<T> {
    let clock = &*server.inbound.deps.clock;
    let left = (began + MAIL_TIMEOUT).checked_sub(clock.monotonic()).ok_or(io::ErrorKind::TimedOut)?;
    let done = server.shutdown.run_until_cancelled(within(clock, left.min(SILENCE_MAX), work)).await;
    done.ok_or_else(|| io::Error::other("shutting down"))?.ok_or(io::ErrorKind::TimedOut)?
}

impl Session<'_> {
    /// Returns the last reply.
    async fn serve(&mut self) -> io::Result<String> {
        while self.commands < COMMANDS_MAX {
            self.commands += 1;
            let line = self.line().await?;
            let reply = match Request::parse(&mut line.iter()) {
                Ok(Request::Ehlo { .. }) => {
                    let Server { name, mail_bytes_max, .. } = self.server;
                    let tls = if self.tls.is_some() { "250-STARTTLS\r\n" } else { "" };
                    let always = "250-8BITMIME\r\n250-SMTPUTF8\r\n250-PIPELINING\r\n250 ENHANCEDSTATUSCODES";
                    self.reset(&format!("250-{name}\r\n250-SIZE {mail_bytes_max}\r\n{tls}{always}"))
                }
                Ok(Request::Helo { .. }) => self.reset(&format!("250 {}", self.server.name)),
                Ok(Request::Rset) => self.reset(OK),
                Ok(Request::Noop { .. }) => OK.to_owned(),
                Ok(Request::Vrfy { .. }) => "252 2.5.2 send a mail to find out".to_owned(),
                Ok(Request::Quit) => return Ok("221 2.0.0 bye".to_owned()),
                Ok(Request::StartTls) if self.tls.is_some() => {
                    self.start_tls().await?;
                    continue;
                }
                Ok(Request::Mail { from }) if from.size as u64 > self.server.mail_bytes_max => {
                    self.too_large()
                }
                Ok(Request::Mail { from }) => self.begin(from.address.into_owned()),
                // Devices call themselves `ups` or `root@(none)`, and the sender proves nothing anyway.
                Err(_) if line.to_ascii_uppercase().starts_with(b"MAIL FROM") => {
                    self.begin("unknown".to_owned())
                }
                Ok(Request::Rcpt { to }) => self.recipient(&to.address).await,
                Ok(Request::Data) if self.recipients.is_empty() => "554 5.5.1 no valid recipients".to_owned(),
                Ok(Request::Data) => match self.data().await? {
                    Some(reply) => reply,
                    None => {
                        return Ok(
                            self.refusal(&bad_request("a dot between bare CR or LF: end lines with CR LF"))
                        );
                    }
                },
                Ok(Request::Auth { .. }) => {
                    self.refusal(&bad_request("no login is needed: switch it off in the sender"))
                }
                Ok(_) => "502 5.5.1 not supported".to_owned(),
                Err(smtp_proto::Error::UnknownCommand) => "500 5.5.2 unknown command".to_owned(),
                Err(_) => "501 5.5.4 invalid argument".to_owned(),
            };
            self.say(&reply).await?;
        }
        Ok("421 4.7.0 too many commands without a mail".to_owned())
    }

    async fn line(&mut self) -> io::Result<Vec<u8>> {
        let mut line = Vec::new();
        wait(self.server, self.began, (&mut self.stream).take(LINE_BYTES_MAX).read_until(b'\n', &mut line))
            .await?;
        if !line.ends_with(b"\n") {
            return Err(io::Error::other("the line is too long, or has no end"));
        }
        // Otherwise a web page could let a browser post commands.
        if line.trim_ascii_end().ends_with(b" HTTP/1.1") {
            return Err(io::Error::other("this port takes SMTP, not HTTP"));
        }
        Ok(line)
    }

    async fn say(&mut self, reply: &str) -> io::Result<()> {
        let written = async {
            self.stream.write_all(format!("{reply}\r\n").as_bytes()).await?;
            self.stream.flush().await
        };
        within(&*self.server.inbound.deps.clock, SILENCE_MAX, written).await.ok_or(io::ErrorKind::TimedOut)?
    }

    fn reset(&mut self, reply: &str) -> String {
        (self.from, self.recipients) = Default::default();
        reply.to_owned()
    }

    fn begin(&mut self, from: String) -> String {
        (self.from, self.recipients) = (Some(from), Vec::new());
        OK.to_owned()
    }

    async fn start_tls(&mut self) -> io::Result<()> {
        let Some(acceptor) = self.tls.take() else { return Ok(()) };
        let reply = self.reset("220 2.0.0 ready");
        self.say(&reply).await?;
        // What is in the buffer came unprotected, and is dropped with it.
        let plain =
            std::mem::replace(&mut self.stream, BufReader::new(Box::new(tokio::io::empty()))).into_inner();
        let secure = wait(self.server, self.began, acceptor.accept(plain)).await;
        let failed = |error: &io::Error| _ = self.refusal(&bad_request(format!("TLS failed: {error}")));
        self.stream = BufReader::new(Box::new(secure.inspect_err(failed)?));
        Ok(())
    }

    async fn recipient(&mut self, address: &str) -> String {
        if self.from.is_none() {
            return "503 5.5.1 MAIL comes first".to_owned();
        }
        if self.recipients.len() == RECIPIENTS_MAX {
            return "452 4.5.3 too many recipients".to_owned();
        }
        let inbound = &self.server.inbound;
        match inbound.recipient(address).await.and_then(|it| inbound.count_mail(&it).map(|()| it)) {
            Ok(found) if self.recipients.contains(&found) => {}
            Ok(found) => self.recipients.push(found),
            Err(reason) => return self.refusal(&reason),
        }
        OK.to_owned()
    }

    /// Takes a mail, and returns the reply. `None`: it is unclear where the mail ends, so the connection must.
    async fn data(&mut self) -> io::Result<Option<String>> {
        self.say("354 go ahead").await?;
        let (server, from, recipients) =
            (self.server, self.from.take(), std::mem::take(&mut self.recipients));
        let (mut at, mut kept, mut size) = (Position::Start(true), Collector::default(), 0);
        while !at.is_last() {
            let bytes = wait(server, self.began, self.stream.fill_buf()).await?;
            if bytes.is_empty() {
                return Err(io::ErrorKind::UnexpectedEof.into());
            }
            let used = at.advance(bytes, |bytes| kept.push(bytes));
            self.stream.consume(used);
            size += used as u64;
        }
        if at == Position::Smuggled {
            return Ok(None);
        }
        if size > server.mail_bytes_max {
            return Ok(Some(self.too_large()));
        }
        let stored = async {
            let mail = server.inbound.parse_mail(kept, from).await?;
            server.inbound.deliver_mail(&mail, &recipients, &*server.replies).await
        };
        if let Err(reason) = stored.await {
            return Ok(Some(self.refusal(&reason)));
        }
        (self.commands, self.began) = (0, server.inbound.deps.clock.monotonic());
        Ok(Some(OK.to_owned()))
    }

    fn too_large(&self) -> String {
        let error = format!("a mail may have {} bytes at most", self.server.mail_bytes_max);
        self.refusal(&RejectReason::invalid(StatusCode::PAYLOAD_TOO_LARGE, error))
    }

    /// Reports a refusal, and returns its reply.
    fn refusal(&self, reason: &RejectReason) -> String {
        self.server.inbound.intake().refused(ORIGIN, reason);
        let code = match reason.status() {
            StatusCode::SERVICE_UNAVAILABLE => "451 4.3.0",
            StatusCode::NOT_FOUND => "550 5.1.1",
            StatusCode::PAYLOAD_TOO_LARGE => "552 5.3.4",
            _ => "554 5.6.0",
        };
        format!("{code} {}", printable(&reason.text()))
    }
}

/// What one line of a reply can hold.
fn printable(text: &str) -> String {
    text.chars().take(400).map(|c| if matches!(c, ' '..='~') { c } else { '?' }).collect()
}
