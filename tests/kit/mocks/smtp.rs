//! A mock SMTP server that accepts email, or fails in the phase that a test chooses.
#![expect(clippy::unwrap_used, reason = "a test")]

use std::collections::BTreeMap;
use std::net::{IpAddr, Ipv4Addr, SocketAddr};
use std::sync::Arc;
use std::time::Duration;

use tokio::io::{AsyncBufReadExt, AsyncRead, AsyncWrite, AsyncWriteExt, BufReader};
use tokio::net::TcpStream;
use tokio_rustls::TlsAcceptor;
use tokio_rustls::rustls::ServerConfig;

use super::relay::{Client, RelayKind, Restriction, rejection};
use super::server::{ServerThread, Shared};

/// Phases of an SMTP session.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Debug)]
pub enum Phase {
    /// Before the greeting.
    Greeting,
    Ehlo,
    StartTls,
    Auth,
    Email,
    Rcpt,
    Data,
    /// After the first line of the message has been read, while the rest is still to come.
    Body,
    /// After the dot that terminates the message.
    End,
}

/// What the server does instead of sending its usual reply. At [`Phase::End`], the email counts as accepted unless
/// the reply rejects it.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub enum Behavior {
    /// Replies with this line.
    Reply(&'static str),
    /// Replies with these bytes.
    Bytes(&'static [u8]),
    /// Sends no reply and keeps the connection open.
    Hang,
    Close,
    Reset,
}

/// An accepted email.
#[derive(Clone, Debug)]
pub struct Email {
    pub from: String,
    pub to: Vec<String>,
    /// The complete message, with SMTP dot-stuffing removed.
    pub raw: String,
    /// Whether the email was sent over TLS.
    pub over_tls: bool,
    /// The argument of AUTH, such as `PLAIN …`.
    pub login: Option<String>,
    /// The client's EHLO name.
    pub ehlo_name: String,
    /// Parameters of MAIL FROM, such as `SIZE=1000`.
    pub parameters: String,
}

impl Email {
    /// Returns the unfolded value of a header.
    pub fn header(&self, name: &str) -> Option<String> {
        let (head, _) = self.raw.split_once("\r\n\r\n")?;
        let unfolded = head.replace("\r\n ", " ").replace("\r\n\t", " ");
        unfolded.lines().find_map(|line| {
            let (key, value) = line.split_once(':')?;
            key.eq_ignore_ascii_case(name).then(|| value.trim().to_owned())
        })
    }

    /// Returns the Message-ID, which tests use to detect duplicates.
    pub fn message_id(&self) -> String {
        self.header("Message-ID").unwrap()
    }

    /// Returns the whole message, with quoted-printable decoded.
    pub fn text(&self) -> String {
        let raw = self.raw.replace("=\r\n", "").replace("\r\n", "\n");
        let mut bytes = Vec::new();
        let mut rest = raw.as_bytes();
        while let Some((first, after)) = rest.split_first() {
            let code =
                after.get(..2).filter(|_| *first == b'=').and_then(|code| std::str::from_utf8(code).ok());
            let decoded = code.and_then(|code| u8::from_str_radix(code, 16).ok());
            bytes.push(decoded.unwrap_or(*first));
            rest = if decoded.is_some() { &after[2..] } else { after };
        }
        String::from_utf8_lossy(&bytes).into_owned()
    }

    pub fn subject(&self) -> String {
        self.header("Subject").unwrap()
    }
}

#[derive(Default)]
struct Record {
    emails: Vec<Email>,
    connections: usize,
    script: BTreeMap<Phase, (Behavior, usize)>,
    /// The relays that the server imitates, and what each one rejects.
    restrictions: Vec<(RelayKind, Restriction)>,
    valid_token: String,
}

/// Extensions that the server supports.
#[derive(Clone, Default)]
pub struct Extensions {
    /// The TLS configuration, if the server supports TLS.
    pub tls: Option<Arc<ServerConfig>>,
    /// Whether TLS starts with the first byte, rather than with STARTTLS.
    pub implicit: bool,
    /// Whether the server supports AUTH PLAIN. Any password is accepted.
    pub auth: bool,
    /// Other extensions, such as `SIZE 1000`.
    pub others: &'static [&'static str],
}

pub struct Server {
    running: ServerThread,
    record: Shared<Record>,
}

impl Server {
    /// Starts a server that supports no extensions and accepts every email.
    pub fn start() -> Self {
        Self::start_with(Extensions::default())
    }

    /// Like [`start`](Self::start), but listens on the given local address.
    pub fn start_at(ip: IpAddr) -> Self {
        Self::start_on(ip, Extensions::default())
    }

    /// Starts a server with these extensions.
    pub fn start_with(extensions: Extensions) -> Self {
        Self::start_on(IpAddr::V4(Ipv4Addr::LOCALHOST), extensions)
    }

    fn start_on(ip: IpAddr, extensions: Extensions) -> Self {
        let record = Shared::new(Record::default());
        let shared = record.clone();
        let running = ServerThread::start_at(ip, move |stream| {
            let record = shared.clone();
            let extensions = extensions.clone();
            async move {
                record.with(|record| record.connections += 1);
                // An error means that the connection was closed, which affects only this session.
                let _disconnected = serve(stream, &record, &extensions).await;
            }
        });
        Self { running, record }
    }

    pub fn address(&self) -> SocketAddr {
        self.running.address
    }

    /// Returns the server's URL, such as `smtp://127.0.0.1:2525`.
    pub fn url(&self) -> String {
        format!("smtp://{}", self.address())
    }

    /// Returns the `pd` configuration section for sending email through this server.
    pub fn config(&self) -> String {
        format!("[deliver.email]\nrelays = ['{}']\nfrom = 'pd@example.com'\n", self.url())
    }

    /// Applies the behavior to every session that enters the phase.
    pub fn set_behavior(&self, phase: Phase, behavior: Behavior) {
        self.set_behavior_times(phase, behavior, usize::MAX);
    }

    /// Applies the behavior the next `times` times that a session enters the phase.
    pub fn set_behavior_times(&self, phase: Phase, behavior: Behavior, times: usize) {
        self.record.with(|record| record.script.insert(phase, (behavior, times)));
    }

    /// Adds a restriction. The server enforces it with the same replies that the given relay would send.
    pub fn restrict(&self, relay: RelayKind, restriction: Restriction) {
        self.record.with(|record| record.restrictions.push((relay, restriction)));
    }

    /// Sets the only OAuth access token that XOAUTH2 accepts.
    pub fn set_valid_token(&self, token: &str) {
        self.record.with(|record| token.clone_into(&mut record.valid_token));
    }

    /// Clears all scripted behaviors and restrictions.
    pub fn accept_all(&self) {
        self.record.with(|record| {
            record.script.clear();
            record.restrictions.clear();
        });
    }

    /// Returns all accepted emails, in order.
    pub fn emails(&self) -> Vec<Email> {
        self.record.with(|record| record.emails.clone())
    }

    /// Like [`emails`](Self::emails), but skips the first `count`.
    pub fn emails_after(&self, count: usize) -> Vec<Email> {
        self.record.with(|record| record.emails[count..].to_vec())
    }

    pub fn connections(&self) -> usize {
        self.record.with(|record| record.connections)
    }

    /// Returns how many times each email was accepted, by Message-ID.
    pub fn counts(&self) -> BTreeMap<String, usize> {
        let mut counts = BTreeMap::new();
        for email in self.emails() {
            *counts.entry(email.message_id()).or_default() += 1;
        }
        counts
    }

    /// Blocks until `count` emails have been accepted, and returns them.
    ///
    /// # Panics
    /// Panics if fewer emails have been accepted after `limit`.
    pub fn wait_for(&self, count: usize, limit: Duration) -> Vec<Email> {
        let enough = |record: &mut Record| (record.emails.len() >= count).then(|| record.emails.clone());
        let got = self.record.wait(limit, enough);
        got.unwrap_or_else(|| panic!("{count} mails expected in {limit:?}, got {:#?}", self.emails()))
    }
}

/// An error indicating that the connection was closed, either by the client or deliberately by the server.
#[derive(Debug)]
struct Disconnected;

impl From<std::io::Error> for Disconnected {
    fn from(_: std::io::Error) -> Self {
        Self
    }
}

trait Stream: AsyncRead + AsyncWrite + Unpin + Send {
    /// Configures the stream so that dropping it resets the connection instead of closing it gracefully.
    fn reset(&self);
}

impl Stream for TcpStream {
    fn reset(&self) {
        self.set_zero_linger().unwrap();
    }
}

impl Stream for tokio_rustls::server::TlsStream<TcpStream> {
    fn reset(&self) {
        self.get_ref().0.set_zero_linger().unwrap();
    }
}

struct Session<'a, S> {
    stream: BufReader<S>,
    record: &'a Shared<Record>,
    extensions: &'a Extensions,
    over_tls: bool,
    login: Option<String>,
    ehlo_name: String,
}

/// How a session ended.
enum SessionEnd {
    Closed,
    StartTls,
}

async fn serve(
    stream: TcpStream,
    record: &Shared<Record>,
    extensions: &Extensions,
) -> Result<(), Disconnected> {
    if extensions.implicit {
        let acceptor = TlsAcceptor::from(extensions.tls.clone().unwrap());
        return Session::new(acceptor.accept(stream).await?, record, extensions, true)
            .run(true)
            .await
            .map(drop);
    }
    let mut session = Session::new(stream, record, extensions, false);
    if let SessionEnd::StartTls = session.run(true).await? {
        let acceptor = TlsAcceptor::from(extensions.tls.clone().unwrap());
        let stream = acceptor.accept(session.stream.into_inner()).await?;
        Session::new(stream, record, extensions, true).run(false).await?;
    }
    Ok(())
}

impl<'a, S: Stream> Session<'a, S> {
    fn new(stream: S, record: &'a Shared<Record>, extensions: &'a Extensions, over_tls: bool) -> Self {
        Self {
            stream: BufReader::new(stream),
            record,
            extensions,
            over_tls,
            login: None,
            ehlo_name: String::new(),
        }
    }

    async fn run(&mut self, greet: bool) -> Result<SessionEnd, Disconnected> {
        if greet {
            self.reply_or_fail(Phase::Greeting, "220 double ESMTP").await?;
        }
        let mut from = String::new();
        let mut to = Vec::new();
        let mut parameters = String::new();
        loop {
            let line = self.read_line().await?;
            let (verb, rest) = line.split_once(' ').unwrap_or((&line, ""));
            match verb.to_ascii_uppercase().as_str() {
                "EHLO" => {
                    rest.clone_into(&mut self.ehlo_name);
                    let hello = self.ehlo_reply();
                    self.reply_or_fail(Phase::Ehlo, &hello).await?;
                }
                "STARTTLS" => {
                    if self.reply_or_fail(Phase::StartTls, "220 go ahead").await? {
                        return Ok(SessionEnd::StartTls);
                    }
                }
                "AUTH" if rest.starts_with("XOAUTH2") => self.log_in_with_token(rest).await?,
                "AUTH" => {
                    if self.reply_or_fail(Phase::Auth, "235 welcome").await? {
                        self.login = Some(rest.to_owned());
                    }
                }
                "MAIL" => {
                    from = parse_address(rest);
                    rest.split_once("> ").map_or("", |(_, after)| after).clone_into(&mut parameters);
                    to.clear();
                    self.reply_about(Phase::Email, &from, "250 sender ok").await?;
                }
                "RCPT" => {
                    if self.reply_about(Phase::Rcpt, &parse_address(rest), "250 recipient ok").await? {
                        to.push(parse_address(rest));
                    }
                }
                "DATA" => {
                    if self.reply_or_fail(Phase::Data, "354 go on").await? {
                        self.receive_email(&from, &to, &parameters).await?;
                    }
                }
                "NOOP" | "RSET" => self.reply("250 ok").await?,
                "QUIT" => {
                    self.reply("221 bye").await?;
                    return Ok(SessionEnd::Closed);
                }
                _ => self.reply("500 what?").await?,
            }
        }
    }

    /// Handles XOAUTH2, reporting errors the way Google does.
    async fn log_in_with_token(&mut self, argument: &str) -> Result<(), Disconnected> {
        let proof = match argument.split_once(' ') {
            Some((_, proof)) if argument.len() <= 505 => proof.to_owned(),
            Some(_) => return self.reply("500 5.5.6 line too long").await,
            None => {
                self.reply("334 ").await?;
                self.read_line().await?
            }
        };
        let proof = String::from_utf8(data_encoding::BASE64.decode(proof.as_bytes()).unwrap()).unwrap();
        if self.record.with(|record| proof.ends_with(&format!("Bearer {}\x01\x01", record.valid_token))) {
            self.login = Some(format!("XOAUTH2 {proof}"));
            return self.reply("235 2.7.0 Accepted").await;
        }
        self.reply("334 eyJzdGF0dXMiOiI0MDEifQ==").await?;
        assert_eq!(self.read_line().await?, "");
        self.reply("535 5.7.8 Username and Password not accepted.").await
    }

    fn ehlo_reply(&self) -> String {
        let mut lines = vec!["double"];
        if self.extensions.tls.is_some() && !self.over_tls {
            lines.push("STARTTLS");
        }
        if self.extensions.auth {
            lines.push("AUTH PLAIN");
        }
        lines.extend(self.extensions.others);
        lines.push("8BITMIME");
        let last = lines.len() - 1;
        let mark = |n| if n == last { ' ' } else { '-' };
        let lines: Vec<_> =
            lines.iter().enumerate().map(|(n, line)| format!("250{}{line}", mark(n))).collect();
        lines.join("\r\n")
    }

    async fn receive_email(
        &mut self,
        from: &str,
        to: &[String],
        parameters: &str,
    ) -> Result<(), Disconnected> {
        let mut raw = String::new();
        loop {
            let line = self.read_line().await?;
            if raw.is_empty()
                && let Some(behavior) = self.scripted(Phase::Body)
            {
                self.fail(behavior).await?;
            }
            if line == "." {
                break;
            }
            raw.push_str(line.strip_prefix('.').unwrap_or(&line));
            raw.push_str("\r\n");
        }
        let behavior = self.scripted(Phase::End);
        if !matches!(behavior, Some(Behavior::Reply(reply)) if !reply.starts_with('2')) {
            let from = from.to_owned();
            let to = to.to_vec();
            let email = Email {
                from,
                to,
                raw,
                over_tls: self.over_tls,
                login: self.login.clone(),
                ehlo_name: self.ehlo_name.clone(),
                parameters: parameters.to_owned(),
            };
            self.record.with(|record| record.emails.push(email));
        }
        match behavior {
            Some(behavior) => self.fail(behavior).await,
            None => self.reply("250 2.0.0 taken as 4711").await,
        }
    }

    /// Sends the usual reply, unless a failure is configured for this phase. Returns whether the usual reply was
    /// sent.
    async fn reply_or_fail(&mut self, phase: Phase, usual: &str) -> Result<bool, Disconnected> {
        self.reply_about(phase, "", usual).await
    }

    /// Like `reply_or_fail`, but for a command that names a sender or a recipient.
    async fn reply_about(&mut self, phase: Phase, address: &str, usual: &str) -> Result<bool, Disconnected> {
        let client = Client { name: &self.ehlo_name, is_authenticated: self.login.is_some(), address };
        let restrictions = self.record.with(|record| record.restrictions.clone());
        let mut rejections =
            restrictions.iter().map(|(relay, restriction)| rejection(*relay, *restriction, phase, &client));
        if let Some(reply) = rejections.find_map(|rejection| rejection) {
            self.reply(&reply).await?;
            // After a 421 the server closes the connection.
            return if reply.starts_with("421") { Err(Disconnected) } else { Ok(false) };
        }
        match self.scripted(phase) {
            Some(behavior) => self.fail(behavior).await.map(|()| false),
            None => self.reply(usual).await.map(|()| true),
        }
    }

    fn scripted(&self, phase: Phase) -> Option<Behavior> {
        self.record.with(|record| {
            let (behavior, times) = record.script.get_mut(&phase)?;
            *times = times.checked_sub(1)?;
            Some(*behavior)
        })
    }

    async fn fail(&mut self, behavior: Behavior) -> Result<(), Disconnected> {
        match behavior {
            Behavior::Reply(reply) => self.reply(reply).await,
            Behavior::Bytes(bytes) => Ok(self.stream.get_mut().write_all(bytes).await?),
            Behavior::Hang => std::future::pending().await,
            Behavior::Close => Err(Disconnected),
            Behavior::Reset => {
                self.stream.get_ref().reset();
                Err(Disconnected)
            }
        }
    }

    async fn reply(&mut self, reply: &str) -> Result<(), Disconnected> {
        let terse = self.record.with(|record| {
            record.restrictions.iter().any(|(_, restriction)| *restriction == Restriction::CodesOnly)
        });
        let is_single_line_success = reply.starts_with(['2', '3']) && !reply.contains('\n');
        let answer = if terse && is_single_line_success { &reply[..3] } else { reply };
        self.stream.get_mut().write_all(format!("{answer}\r\n").as_bytes()).await?;
        Ok(self.stream.get_mut().flush().await?)
    }

    async fn read_line(&mut self) -> Result<String, Disconnected> {
        let mut line = String::new();
        if self.stream.read_line(&mut line).await? == 0 {
            return Err(Disconnected);
        }
        Ok(line.trim_end_matches(['\r', '\n']).to_owned())
    }
}

/// Extracts the address from an argument such as `FROM:<ann@example.com> SIZE=1`.
fn parse_address(rest: &str) -> String {
    let start = rest.find('<').map_or(0, |at| at + 1);
    let end = rest.find('>').unwrap_or(rest.len());
    rest[start..end].to_owned()
}
