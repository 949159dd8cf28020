//! The console channel: prints pages on the terminal of `pd serve`, with a bell.
//!
//! A dedicated thread prints pages one at a time, so that a paused terminal (Ctrl-S) blocks nothing else and pages
//! never interleave.

use std::fmt::Write as _;
use std::io::{self, IsTerminal as _, Write};
use std::sync::Arc;
use std::sync::mpsc::{self, Receiver, SyncSender, TrySendError};
use std::time::Duration;

use anstyle::{AnsiColor, Effects, Style};
use futures_util::future::BoxFuture;
use pd_base::clock::{SharedClock, within};
use pd_domain::user::channel::Channel;
use pd_domain::user::{CONSOLE_ADDRESS, Urgency};
use pd_pipeline::notify::transport::{AboutIncident, Message, Outcome, Transport};
use tokio::sync::oneshot;

use super::driver::{Addresses, Connection, Driver, Setup};
use super::preview::Preview;
use super::summary::{notice_line, suggested_command};
use super::text::{escape_invisible, lines};

/// Maximum number of pages queued for a paused terminal.
const WAITING_MAX: usize = 64;
/// How long a send waits for its page to be printed.
const TIMEOUT: Duration = Duration::from_secs(5);

pub(crate) const DRIVER: Driver = Driver {
    channel: Channel::Console,
    addresses: Addresses::Text(|_| Ok(CONSOLE_ADDRESS.to_owned())),
    preview: |message| Preview::text(page(message, false).replace('\x07', "")),
    setup: Setup::Shared(|deps| Connection::direct(Console::new(terminal(), Arc::clone(deps.clock)))),
};

struct ConsoleOutput {
    out: Box<dyn Write + Send>,
    color: bool,
}

pub(super) fn has_terminal() -> bool {
    io::stdout().is_terminal()
}

/// Returns this process's terminal, if it has one.
fn terminal() -> Option<ConsoleOutput> {
    let color = std::env::var_os("NO_COLOR").is_none_or(|value| value.is_empty());
    has_terminal().then(|| ConsoleOutput { out: Box::new(io::stdout()), color })
}

/// A page to print, and the channel on which to report the result.
type Job = (String, oneshot::Sender<io::Result<()>>);

#[derive(Debug)]
struct Console {
    jobs: Option<SyncSender<Job>>,
    color: bool,
    clock: SharedClock,
}

impl Console {
    /// Creates the console channel. If there is no terminal, every message fails permanently.
    fn new(sink: Option<ConsoleOutput>, clock: SharedClock) -> io::Result<Self> {
        let Some(sink) = sink else {
            return Ok(Self { jobs: None, color: false, clock });
        };
        let (jobs, waiting) = mpsc::sync_channel(WAITING_MAX);
        let color = sink.color;
        std::thread::Builder::new().name("console".to_owned()).spawn(move || print(sink.out, &waiting))?;
        Ok(Self { jobs: Some(jobs), color, clock })
    }
}

impl Transport for Console {
    fn timeout(&self) -> Duration {
        TIMEOUT
    }

    fn send<'a>(&'a self, message: &'a Message) -> BoxFuture<'a, Outcome> {
        Box::pin(async move {
            let Some(jobs) = &self.jobs else {
                return Outcome::Permanent { reason: "the server is not running in a terminal".into() };
            };
            let (done, printed) = oneshot::channel();
            match jobs.try_send((page(message, self.color), done)) {
                Ok(()) => {}
                Err(TrySendError::Full(_)) => {
                    let reason = format!("{WAITING_MAX} pages are already queued for the terminal");
                    return Outcome::Retry { after: None, reason, todo: None };
                }
                Err(TrySendError::Disconnected(_)) => {
                    return Outcome::Permanent { reason: "the terminal was closed".into() };
                }
            }
            match within(self.clock.as_ref(), TIMEOUT, printed).await {
                Some(Ok(Ok(()))) => Outcome::sent("printed"),
                Some(Ok(Err(error))) => {
                    Outcome::Unknown { reason: format!("cannot print to the terminal: {error}") }
                }
                Some(Err(_)) => Outcome::Unknown { reason: "the terminal was closed while printing".into() },
                None => Outcome::Unknown { reason: "timed out printing to a paused terminal".into() },
            }
        })
    }
}

/// Prints pages until all senders are dropped.
fn print(mut out: Box<dyn Write + Send>, waiting: &Receiver<Job>) {
    while let Ok((page, done)) = waiting.recv() {
        let printed = out.write_all(page.as_bytes()).and_then(|()| out.flush());
        // The caller may have timed out, in which case the page is still printed.
        let _ = done.send(printed);
    }
}

/// Renders a page as a bell followed by one block per incident.
fn page(message: &Message, color: bool) -> String {
    let styles = Styles::new(color);
    let mut page = String::from("\x07\n");
    if message.about().is_empty() {
        let bar = styles.bar;
        let name = escape_invisible(&message.to.name);
        writeln!(page, "{bar}┃{bar:#} {name}: {}\n", escape_invisible(&notice_line(message)))
            .expect("writing to a String cannot fail");
    }
    for about in message.about() {
        block(&mut page, about, message, &styles).expect("writing to a String cannot fail");
    }
    page
}

fn block(page: &mut String, about: &AboutIncident, message: &Message, styles: &Styles) -> std::fmt::Result {
    let incident = &about.incident;
    let Styles { bar, strong, dim, .. } = *styles;
    let urgency = styles.urgency(incident.urgency);
    let title = escape_invisible(&incident.title);
    writeln!(page, "{bar}┃{bar:#} {urgency}#{}{urgency:#} {strong}{title}{strong:#}", incident.number)?;
    let mut line = |label: &str, value: &str| writeln!(page, "{bar}┃{bar:#} {dim}{label:<8}{dim:#} {value}");
    line("service", &escape_invisible(&about.service_name))?;
    let urgency_name = incident.urgency.as_str();
    let status = incident.status.as_str();
    line("urgency", &format!("{urgency}{urgency_name}{urgency:#}, {status}"))?;
    line("since", &message.to.zone.format_with_zone(incident.started_at()))?;
    line("for", &escape_invisible(&message.to.name))?;
    if message.may_repeat {
        line("note", "possible duplicate of an earlier message")?;
    }
    let why = about.explanation.as_deref().map(lines).unwrap_or_default();
    for (n, why) in why.lines().enumerate() {
        line(if n == 0 { "why" } else { "" }, &escape_invisible(why))?;
    }
    if let Some(suggested) = suggested_command(about) {
        line(suggested.short_label, &format!("{strong}{}{strong:#}", suggested.command))?;
    }
    line("link", &escape_invisible(about.reply_url.as_ref().unwrap_or(&about.html_url)))?;
    writeln!(page)
}

struct Styles {
    bar: Style,
    strong: Style,
    dim: Style,
    high: Style,
    low: Style,
}

impl Styles {
    fn new(color: bool) -> Self {
        if !color {
            let plain = Style::new();
            return Self { bar: plain, strong: plain, dim: plain, high: plain, low: plain };
        }
        let colored = |color: AnsiColor| Style::new().fg_color(Some(color.into()));
        Self {
            bar: colored(AnsiColor::Red),
            strong: Style::new().effects(Effects::BOLD),
            dim: Style::new().effects(Effects::DIMMED),
            high: colored(AnsiColor::Red).effects(Effects::BOLD),
            low: colored(AnsiColor::Yellow),
        }
    }

    fn urgency(&self, urgency: Urgency) -> Style {
        match urgency {
            Urgency::High => self.high,
            Urgency::Low => self.low,
        }
    }
}

#[cfg(test)]
mod tests {
    #![expect(clippy::unwrap_used, reason = "a test")]

    use std::sync::mpsc::Sender;

    use super::*;
    use pd_base::clock::SystemClock;
    use pd_pipeline::notify::fixture;
    use pd_pipeline::notify::transport::MessageKind;

    /// A fake terminal that forwards its output to a channel.
    struct ForwardingTerminal(Sender<String>);

    impl Write for ForwardingTerminal {
        fn write(&mut self, bytes: &[u8]) -> io::Result<usize> {
            self.0.send(String::from_utf8(bytes.to_vec()).unwrap()).unwrap();
            Ok(bytes.len())
        }

        fn flush(&mut self) -> io::Result<()> {
            Ok(())
        }
    }

    /// A fake terminal that blocks until the other end of its channel is dropped, and then fails as if it had been
    /// closed.
    struct PausedTerminal(Receiver<()>, mpsc::Sender<()>);

    impl Write for PausedTerminal {
        fn write(&mut self, _: &[u8]) -> io::Result<usize> {
            let _ignored = self.1.send(());
            let _dropped = self.0.recv();
            Err(io::ErrorKind::BrokenPipe.into())
        }

        fn flush(&mut self) -> io::Result<()> {
            Ok(())
        }
    }

    fn console(out: impl Write + Send + 'static) -> Console {
        let sink = ConsoleOutput { out: Box::new(out), color: false };
        Console::new(Some(sink), Arc::new(SystemClock::new())).unwrap()
    }

    #[tokio::test]
    async fn each_notification_is_printed_in_a_single_write() {
        let (out, printed) = mpsc::channel();
        let console = console(ForwardingTerminal(out));
        let message = fixture::message();
        for _ in 0..3 {
            assert_eq!(console.send(&message).await, Outcome::sent("printed"));
            assert_eq!(printed.try_recv().unwrap(), page(&message, false));
        }
    }

    #[tokio::test]
    async fn send_fails_permanently_without_terminal() {
        let console = Console::new(None, Arc::new(SystemClock::new())).unwrap();
        let outcome = console.send(&fixture::message()).await;
        assert_eq!(outcome, Outcome::Permanent { reason: "the server is not running in a terminal".into() });
    }

    // The terminal never prints, so every send times out. The timeouts take no real time, because the test uses
    // virtual time.
    #[tokio::test(start_paused = true)]
    async fn paused_terminal_does_not_block_callers() {
        let (hold, held) = mpsc::channel();
        let (begin, began) = mpsc::channel();
        let console = console(PausedTerminal(held, begin));
        let message = fixture::message();
        // The printing thread takes the first page and blocks on it. Later pages are queued.
        let outcome = console.send(&message).await;
        assert!(matches!(outcome, Outcome::Unknown { .. }), "{outcome:?}");
        began.recv().unwrap();
        for _ in 0..WAITING_MAX {
            let outcome = console.send(&message).await;
            assert!(matches!(outcome, Outcome::Unknown { .. }), "{outcome:?}");
        }
        let outcome = console.send(&message).await;
        assert!(matches!(outcome, Outcome::Retry { .. }), "{outcome:?}");
        drop(hold);
    }

    #[tokio::test]
    async fn write_error_yields_unknown_delivery_outcome() {
        let (hold, held) = mpsc::channel();
        drop(hold);
        let outcome = console(PausedTerminal(held, mpsc::channel().0)).send(&fixture::message()).await;
        assert!(matches!(outcome, Outcome::Unknown { .. }), "{outcome:?}");
    }

    #[test]
    fn notification_is_printed_as_bell_followed_by_incident_summary() {
        insta::assert_snapshot!(page(&fixture::message(), false).replace('\x07', "(bell)"), @r##"
        (bell)
        ┃ #7 disk full on db1
        ┃ service  Shop
        ┃ urgency  high, triggered
        ┃ since    Mon 5 Jan 2026 08:00 Europe/Berlin
        ┃ for      Ann Ångström
        ┃ ack      pd ack 7
        ┃ link     https://pd.example.com/a/tokenofone
        "##);
    }

    #[test]
    fn status_update_keeps_line_breaks() {
        let mut message = fixture::message();
        message.about_mut()[0].explanation =
            Some("update by Bob: found it\r\n- restart\x1b[2J\n- wait".to_owned());
        let page = page(&message, false);
        let why: Vec<_> = page.lines().skip_while(|line| !line.contains("why")).take(3).collect();
        assert_eq!(
            why,
            ["┃ why      update by Bob: found it", "┃          - restart[2J", "┃          - wait"],
        );
    }

    #[test]
    fn color_does_not_change_the_text() {
        let plain = page(&fixture::message(), false);
        let colored = page(&fixture::message(), true);
        assert!(!plain.contains('\x1b'));
        assert!(colored.contains("\x1b[31m"));
        assert_eq!(
            anstream::adapter::strip_str(&colored).to_string().replace('\x07', ""),
            plain.replace('\x07', "")
        );
    }

    #[test]
    fn control_characters_in_title_are_escaped() {
        let mut message = fixture::message();
        message.kind = MessageKind::Incidents(vec![fixture::about(7, "\x1b]0;owned\x07 \x1b[2J\nfake #8")]);
        let page = page(&message, false);
        assert!(page.contains("#7 \\u{1b}]0;owned\\u{7} \\u{1b}[2J\\nfake #8\n"), "{page}");
        assert_eq!(page.matches('\x07').count(), 1, "a page should ring the terminal bell exactly once");
    }
}
