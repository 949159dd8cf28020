//! The event loop, which is the only part of the UI that waits on I/O. It waits for key presses, server messages
//! and timers, and executes the model's commands.

use std::io;
use std::path::Path;
use std::sync::Arc;
use std::time::Duration;

use base64::Engine as _;
use crossterm::event::{Event, EventStream};
use futures_util::StreamExt as _;
use pd_base::ids::SharedIds;
use pd_client::{Client, Timeouts};
use tokio::signal::unix::{Signal, SignalKind, signal};
use tokio::sync::{Notify, Semaphore, mpsc};
use tokio::task::JoinSet;

use super::message::{Command, Message};
use super::model::action_queue::Target;
use super::model::{Model, Settings};
use super::terminal::Terminal;
use super::{change_stream, editor, requests, story, update, view};

/// Maximum number of queued messages from the server. A full queue applies backpressure.
const QUEUED_MESSAGES_MAX: usize = 1024;
/// Maximum number of messages processed before a frame is drawn.
const BATCH_MAX: usize = 512;
/// Maximum number of concurrent requests.
const CONCURRENT_REQUESTS_MAX: usize = 4;
/// Minimum time between frames caused by server changes. Key presses are drawn immediately.
const FRAME_INTERVAL: Duration = Duration::from_millis(40);
/// Interval at which the time on the screen is updated.
const TICK: Duration = Duration::from_secs(1);
/// How long a single request is retried while the server is unreachable. After that, the action queue schedules
/// further attempts itself.
const RETRY_TIMEOUT: Duration = Duration::from_secs(2);

/// Why the terminal UI exited.
#[derive(Clone, PartialEq, Eq, Debug)]
pub enum ExitReason {
    Quit,
    /// The user is switching to the named context.
    SwitchContext(String),
    Signal,
}

/// Why the terminal UI failed.
#[derive(Debug, thiserror::Error)]
pub enum Error {
    /// Reading from or writing to the terminal failed.
    #[error("terminal error: {0}")]
    Terminal(#[from] io::Error),
}

/// Runs the terminal UI until the user quits.
///
/// # Errors
/// Returns [`Error::Terminal`] if terminal I/O fails.
pub async fn run(client: Client, ids: SharedIds, settings: Settings) -> Result<ExitReason, Error> {
    let clock = client.clock().clone();
    let terminal = Terminal::open(settings.mouse)?;
    let story = settings.story.clone();
    let mut model = Model::new(settings, clock.now());
    (model.width, model.height) = terminal.size()?;
    let (sender, receiver) = mpsc::channel(QUEUED_MESSAGES_MAX);
    let reconnect = Arc::new(Notify::new());
    let mut tasks = JoinSet::new();
    tasks.spawn(change_stream::run(client.clone(), ids.clone(), reconnect.clone(), sender.clone()));
    if let Some(path) = story {
        tasks.spawn(story::follow(path, clock.clone(), sender.clone()));
    }
    let timeouts = Timeouts { attempt: Duration::from_secs(10), total: RETRY_TIMEOUT };
    let event_loop = EventLoop {
        client: client.with_timeouts(timeouts),
        ids,
        model,
        terminal,
        sender,
        receiver,
        reconnect,
        tasks,
        keys: Some(EventStream::new()),
        editing: None,
        exit_reason: None,
        requests: Arc::new(Semaphore::new(CONCURRENT_REQUESTS_MAX)),
    };
    event_loop.run().await
}

struct EventLoop {
    client: Client,
    ids: SharedIds,
    model: Model,
    terminal: Terminal,
    sender: mpsc::Sender<Message>,
    receiver: mpsc::Receiver<Message>,
    reconnect: Arc<Notify>,
    tasks: JoinSet<()>,
    /// Terminal input events, or `None` while another program controls the terminal.
    keys: Option<EventStream>,
    editing: Option<editor::NoteEditor>,
    exit_reason: Option<ExitReason>,
    /// Limits concurrent requests.
    requests: Arc<Semaphore>,
}

/// The signals that terminate, suspend and resume the process.
struct Signals {
    terminate: Signal,
    hang_up: Signal,
    interrupt: Signal,
    stop: Signal,
    resume: Signal,
}

impl Signals {
    fn new() -> io::Result<Self> {
        Ok(Self {
            terminate: signal(SignalKind::terminate())?,
            hang_up: signal(SignalKind::hangup())?,
            interrupt: signal(SignalKind::interrupt())?,
            stop: signal(SignalKind::from_raw(rustix::process::Signal::TSTP.as_raw()))?,
            resume: signal(SignalKind::from_raw(rustix::process::Signal::CONT.as_raw()))?,
        })
    }
}

/// The event that woke the loop.
enum LoopEvent {
    Key(Option<io::Result<Event>>),
    Server(Option<Message>),
    EditorClosed(Result<Option<String>, String>),
    Tick,
    Draw,
    Terminate,
    Stop,
    Continue,
}

impl EventLoop {
    async fn run(mut self) -> Result<ExitReason, Error> {
        let mut signals = Signals::new()?;
        let clock = self.client.clock().clone();
        let mut tick_at = clock.monotonic() + TICK;
        let mut dirty = true;
        let mut drawn_at = None::<Duration>;
        loop {
            let now = clock.monotonic();
            let due = drawn_at.map_or(now, |at| at + FRAME_INTERVAL);
            if dirty && now >= due && self.keys.is_some() {
                self.draw()?;
                dirty = false;
                drawn_at = Some(now);
            }
            let wait = if dirty { due.saturating_sub(now) } else { TICK };
            let loop_event = tokio::select! {
                biased;
                _ = signals.terminate.recv() => LoopEvent::Terminate,
                _ = signals.hang_up.recv() => LoopEvent::Terminate,
                _ = signals.interrupt.recv(), if self.keys.is_some() => LoopEvent::Terminate,
                _ = signals.stop.recv() => LoopEvent::Stop,
                _ = signals.resume.recv() => LoopEvent::Continue,
                event = next_terminal_event(&mut self.keys) => LoopEvent::Key(event),
                text = wait_for_editor(&mut self.editing) => LoopEvent::EditorClosed(text),
                () = clock.sleep(tick_at.saturating_sub(now)) => LoopEvent::Tick,
                message = self.receiver.recv() => LoopEvent::Server(message),
                () = clock.sleep(wait), if dirty && self.keys.is_some() => LoopEvent::Draw,
            };
            self.handle(Message::Tick(clock.now()));
            match loop_event {
                LoopEvent::Draw => continue,
                LoopEvent::Tick => tick_at = clock.monotonic() + TICK,
                LoopEvent::Server(None) | LoopEvent::Terminate | LoopEvent::Key(None) => {
                    self.exit_reason = Some(ExitReason::Signal)
                }
                LoopEvent::Server(Some(message)) => self.handle_all(message),
                LoopEvent::Key(Some(event)) => {
                    // Bypass the frame rate limit, so that a key press is drawn immediately.
                    drawn_at = None;
                    self.handle_terminal_event(event?);
                }
                LoopEvent::EditorClosed(text) => self.handle_editor_exit(text)?,
                LoopEvent::Stop => self.suspend()?,
                LoopEvent::Continue if self.keys.is_some() => {
                    // Regardless of how the process was stopped, the shell has used the terminal in the meantime,
                    // so set the terminal up again.
                    self.terminal.release();
                    self.terminal.reclaim()?;
                }
                LoopEvent::Continue => {}
            }
            dirty = true;
            if let Some(reason) = self.exit_reason.take() {
                return Ok(reason);
            }
        }
    }

    /// Handles `first` and any messages queued behind it, up to the batch limit.
    fn handle_all(&mut self, first: Message) {
        self.handle(first);
        for _ in 1..BATCH_MAX {
            match self.receiver.try_recv() {
                Ok(message) => self.handle(message),
                Err(_) => break,
            }
        }
    }

    fn handle_terminal_event(&mut self, event: Event) {
        match event {
            Event::Key(key) => self.handle(Message::Key(key)),
            Event::Paste(text) => self.handle(Message::Paste(text)),
            Event::Mouse(mouse) => self.handle(Message::Mouse(mouse)),
            Event::Resize(width, height) => self.handle(Message::Resize(width, height)),
            Event::FocusGained => self.handle(Message::Focus(true)),
            Event::FocusLost => self.handle(Message::Focus(false)),
        }
    }

    fn handle(&mut self, message: Message) {
        for command in update::update(&mut self.model, message) {
            self.execute(command);
        }
    }

    fn execute(&mut self, command: Command) {
        let client = self.client.clone();
        let ids = self.ids.clone();
        match command {
            Command::Quit => self.exit_reason = Some(ExitReason::Quit),
            Command::SwitchContext(name) => self.exit_reason = Some(ExitReason::SwitchContext(name)),
            Command::Suspend => {
                if let Err(error) = self.suspend() {
                    self.show_message(format!("cannot suspend: {error}"), true);
                }
            }
            Command::Redraw => self.show_failure(|this| this.terminal.invalidate(), "cannot redraw"),
            Command::Reconnect => self.reconnect.notify_one(),
            Command::Timeline { number, id } => self.spawn(requests::timeline(client, number, id)),
            Command::Alerts { number, id } => self.spawn(requests::alerts(client, number, id)),
            Command::Summary { number, id } => self.spawn(requests::summary(client, number, id)),
            Command::Postmortem { number, id } => {
                // Fall back to UTC if the local time zone has no name. This is unambiguous, because the draft
                // states which time zone it uses.
                let zone = self.model.settings.zone.iana_name().unwrap_or("UTC").to_owned();
                self.spawn(requests::postmortem(client, number, id, zone));
            }
            Command::SavePostmortem { number, markdown } => {
                let message = editor::save_postmortem(Path::new("."), number, &markdown);
                self.handle(message);
            }
            Command::Overview => self.spawn(requests::overview(client)),
            Command::RecentlyResolved => {
                self.spawn(requests::recently_resolved(client, self.model.list.team.clone()))
            }
            Command::Choices(kinds) => {
                let me = self.model.data.me().map(str::to_owned);
                self.spawn(requests::choices(client, kinds, me));
            }
            Command::Hint(purpose) => self.spawn(requests::hint(client, purpose)),
            Command::LoadOnCallData { window, tries } => self.spawn(requests::load_oncall_data(
                client,
                ids,
                self.model.list.team.clone(),
                window,
                tries,
            )),
            Command::SendAction(action) => self.spawn(requests::send_action(client, ids, action)),
            Command::EditNote { targets, about } => self.open_editor(targets, &about),
            Command::OpenBrowser(url) => self.spawn(editor::open_browser(url, client.clock().clone())),
            Command::Copy(text) => {
                let encoded = base64::engine::general_purpose::STANDARD.encode(text);
                self.show_failure(|this| this.terminal.copy(&encoded), "cannot copy");
            }
        }
    }

    /// Runs `work` in the background and sends the resulting message to the loop. Tasks do not pile up, because the
    /// model makes only a few requests at a time and each has a timeout.
    fn spawn(&mut self, work: impl Future<Output = Message> + Send + 'static) {
        while self.tasks.try_join_next().is_some() {}
        let sender = self.sender.clone();
        let requests = self.requests.clone();
        self.tasks.spawn(async move {
            // The semaphore is never closed.
            let _permit = requests.acquire().await;
            // A closed receiver means that the UI has exited.
            let _ = sender.send(work.await).await;
        });
    }

    fn show_message(&mut self, text: String, is_error: bool) {
        self.handle(Message::Notice { text, is_error });
    }

    fn show_failure(&mut self, work: impl FnOnce(&mut Self) -> io::Result<()>, what: &str) {
        if let Err(error) = work(self) {
            self.show_message(format!("{what}: {error}"), true);
        }
    }

    fn draw(&mut self) -> io::Result<()> {
        let (width, height) = self.terminal.size()?;
        if (width, height) != (self.model.width, self.model.height) {
            self.handle(Message::Resize(width, height));
        }
        let now = self.client.clock().now();
        self.handle(Message::Tick(now));
        let model = &self.model;
        self.terminal.draw(|frame| view::view(model, frame))
    }

    /// Hands the terminal over to the editor.
    fn open_editor(&mut self, targets: Vec<Target>, about: &str) {
        // Stop reading the keyboard, so that the UI does not steal key presses from the editor.
        self.keys = None;
        self.terminal.release();
        match editor::NoteEditor::open(targets, about) {
            Ok(editing) => self.editing = Some(editing),
            Err(reason) => {
                self.show_failure(Self::reclaim_terminal, "cannot draw");
                self.show_message(reason, true);
            }
        }
    }

    fn handle_editor_exit(&mut self, text: Result<Option<String>, String>) -> io::Result<()> {
        self.reclaim_terminal()?;
        if let Some(editing) = self.editing.take() {
            self.handle(Message::NoteWritten { targets: editing.targets.clone(), text });
        }
        Ok(())
    }

    /// Suspends the process until the shell resumes it, as Ctrl-Z normally does.
    fn suspend(&mut self) -> io::Result<()> {
        if self.keys.take().is_none() {
            return Ok(());
        }
        self.terminal.release();
        // Use SIGSTOP because it cannot be caught. Execution continues here once the process is resumed.
        let stopped = rustix::process::kill_current_process_group(rustix::process::Signal::STOP);
        self.reclaim_terminal()?;
        Ok(stopped?)
    }

    /// Takes the terminal back and rereads its size, which may have changed.
    fn reclaim_terminal(&mut self) -> io::Result<()> {
        self.keys = Some(EventStream::new());
        self.terminal.reclaim()?;
        (self.model.width, self.model.height) = self.terminal.size()?;
        Ok(())
    }
}

async fn next_terminal_event(keys: &mut Option<EventStream>) -> Option<io::Result<Event>> {
    match keys {
        Some(keys) => keys.next().await,
        None => std::future::pending().await,
    }
}

async fn wait_for_editor(editing: &mut Option<editor::NoteEditor>) -> Result<Option<String>, String> {
    match editing {
        Some(editing) => editing.wait().await,
        None => std::future::pending().await,
    }
}
