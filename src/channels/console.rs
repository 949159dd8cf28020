//! The console channel: prints pages on the terminal of `pd serve`, with a bell.
//!
//! A separate thread prints one page after the other, so that a paused terminal (Ctrl-S) blocks nothing else, and pages
//! never mix.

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

/// Maximum number of pages that wait for a paused terminal.
const WAITING_MAX: usize = 64;
/// How long a page waits to be printed.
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

/// This process's terminal, if it has one.
fn terminal() -> Option<ConsoleOutput> {
    let colour = std::env::var_os("NO_COLOR").is_none_or(|value| value.is_empty());
    has_terminal().then(|| ConsoleOutput { out: Box::new(io::stdout()), color: colour })
}

/// A page to print, and where to report the result.
type Job = (String, oneshot::Sender<io::Result<()>>);

#[derive(Debug)]
struct Console {
    jobs: Option<SyncSender<Job>>,
    color: bool,
    clock: SharedClock,
}

impl Console {
    /// Without a terminal every message fails permanently.
    fn new(sink: Option<ConsoleOutput>, clock: SharedClock) -> io::Result<Self> {
        let Some(sink) = sink else {
            return Ok(Self { jobs: None, color: false, clock });
        };
        let (jobs, waiting) = mpsc::sync_channel(WAITING_MAX);
        let colour = sink.color;
        std::thread::Builder::new().name("console".to_owned()).spawn(move || print(sink.out, &waiting))?;
        Ok(Self { jobs: Some(jobs), color: colour, clock })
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
        // The sender may have timed out; the page is printed all the same.
        let _ = done.send(printed);
    }
}

/// The page as it is printed: a bell, then a block per incident.
fn page(message: &Message, colour: bool) -> String {
    let styles = Styles::new(colour);
    let mut page = String::from("\x07\n");
    if message.about().is_empty() {
        let (bar, name) = (styles.bar, escape_invisible(&message.to.name));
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
    let (named, status) = (incident.urgency.as_str(), incident.status.as_str());
    line("urgency", &format!("{urgency}{named}{urgency:#}, {status}"))?;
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
    fn new(colour: bool) -> Self {
        if !colour {
            let plain = Style::new();
            return Self { bar: plain, strong: plain, dim: plain, high: plain, low: plain };
        }
        let coloured = |colour: AnsiColor| Style::new().fg_color(Some(colour.into()));
        Self {
            bar: coloured(AnsiColor::Red),
            strong: Style::new().effects(Effects::BOLD),
            dim: Style::new().effects(Effects::DIMMED),
            high: coloured(AnsiColor::Red).effects(Effects::BOLD),
            low: coloured(AnsiColor::Yellow),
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

    /// A terminal that forwards what it is given.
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

    /// A terminal that is paused until its other end is dropped, and then closed.
    struct PausedTerminal(Receiver<()>, mpsc::Sender<()>);

    impl Write for PausedTerminal {
        fn write(&mut self, _: &[u8]) -> io::Result<usize> {
            let _unheard = self.1.send(());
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
    async fn pages_are_printed_whole() {
        let (out, printed) = mpsc::channel();
        let console = console(ForwardingTerminal(out));
        let message = fixture::message();
        for _ in 0..3 {
            assert_eq!(console.send(&message).await, Outcome::sent("printed"));
            assert_eq!(printed.try_recv().unwrap(), page(&message, false));
        }
    }

    #[tokio::test]
    async fn without_a_terminal_it_fails_for_good() {
        let console = Console::new(None, Arc::new(SystemClock::new())).unwrap();
        let outcome = console.send(&fixture::message()).await;
        assert_eq!(outcome, Outcome::Permanent { reason: "the server is not running in a terminal".into() });
    }

    // Virtual time advances whenever the test is idle; the terminal never prints.
    #[tokio::test(start_paused = true)]
    async fn a_terminal_that_is_held_holds_nobody_up() {
        let (hold, held) = mpsc::channel();
        let (begin, began) = mpsc::channel();
        let console = console(PausedTerminal(held, begin));
        let message = fixture::message();
        // One is being printed once its thread has taken it; the others wait.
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
    async fn a_terminal_that_fails_may_have_printed() {
        let (hold, held) = mpsc::channel();
        drop(hold);
        let outcome = console(PausedTerminal(held, mpsc::channel().0)).send(&fixture::message()).await;
        assert!(matches!(outcome, Outcome::Unknown { .. }), "{outcome:?}");
    }

    #[test]
    fn a_page_is_a_bell_and_a_block() {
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
    fn an_update_keeps_its_lines() {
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
    fn colour_is_only_added() {
        let (plain, coloured) = (page(&fixture::message(), false), page(&fixture::message(), true));
        assert!(!plain.contains('\x1b'));
        assert!(coloured.contains("\x1b[31m"));
        assert_eq!(
            anstream::adapter::strip_str(&coloured).to_string().replace('\x07', ""),
            plain.replace('\x07', "")
        );
    }

    #[test]
    fn the_terminal_obeys_nothing_in_a_title() {
        let mut message = fixture::message();
        message.kind = MessageKind::Incidents(vec![fixture::about(7, "\x1b]0;owned\x07 \x1b[2J\nfake #8")]);
        let page = page(&message, false);
        assert!(page.contains("#7 \\u{1b}]0;owned\\u{7} \\u{1b}[2J\\nfake #8\n"), "{page}");
        assert_eq!(page.matches('\x07').count(), 1, "the bell");
    }
}
