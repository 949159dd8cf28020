//! The event loop: waits for keys, the server and the clock, and executes the model's commands. Nothing else waits.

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

/// Messages from the server that may be queued; then the server has to wait.
const QUEUED_MESSAGES_MAX: usize = 1024;
/// Messages that are processed before a frame is drawn.
const BATCH_MAX: usize = 512;
/// Maximum of concurrent requests.
const CONCURRENT_REQUESTS_MAX: usize = 4;
/// Minimum time between frames for changes from the server; the effect of a key is drawn at once.
const FRAME_INTERVAL: Duration = Duration::from_millis(40);
/// Interval at which the time on the screen is updated.
const TICK: Duration = Duration::from_secs(1);
/// How long a request is retried while the server is unreachable; the queue of actions tries for longer.
const RETRY_TIMEOUT: Duration = Duration::from_secs(2);

/// Why the terminal UI ended.
#[derive(Clone, PartialEq, Eq, Debug)]
pub enum ExitReason {
    Quit,
    /// The user switches to this context.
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
/// [`Error::Terminal`].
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
    let patience = Timeouts { attempt: Duration::from_secs(10), total: RETRY_TIMEOUT };
    let looped = EventLoop {
        client: client.with_timeouts(patience),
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
    looped.run().await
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
    /// `None` while another program has the terminal.
    keys: Option<EventStream>,
    editing: Option<editor::NoteEditor>,
    exit_reason: Option<ExitReason>,
    /// Limits concurrent requests.
    requests: Arc<Semaphore>,
}

/// The signals that end, stop and continue the process.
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

/// What ended a wait.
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
        let (mut dirty, mut drawn_at) = (true, None::<Duration>);
        loop {
            let now = clock.monotonic();
            let due = drawn_at.map_or(now, |at| at + FRAME_INTERVAL);
            if dirty && now >= due && self.keys.is_some() {
                self.draw()?;
                (dirty, drawn_at) = (false, Some(now));
            }
            let wait = if dirty { due.saturating_sub(now) } else { TICK };
            let woken = tokio::select! {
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
            match woken {
                LoopEvent::Draw => continue,
                LoopEvent::Tick => tick_at = clock.monotonic() + TICK,
                LoopEvent::Server(None) | LoopEvent::Terminate | LoopEvent::Key(None) => {
                    self.exit_reason = Some(ExitReason::Signal)
                }
                LoopEvent::Server(Some(message)) => self.handle_all(message),
                LoopEvent::Key(Some(event)) => {
                    // The effect of a key is drawn at once.
                    drawn_at = None;
                    self.handle_terminal_event(event?);
                }
                LoopEvent::EditorClosed(text) => self.handle_editor_exit(text)?,
                LoopEvent::Stop => self.suspend()?,
                LoopEvent::Continue if self.keys.is_some() => {
                    // Whoever stopped the process, the shell has used the terminal since.
                    self.terminal.release();
                    self.terminal.reclaim()?;
                }
                LoopEvent::Continue => {}
            }
            dirty = true;
            if let Some(ended) = self.exit_reason.take() {
                return Ok(ended);
            }
        }
    }

    /// Processes a message, and those queued behind it.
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
        let (client, ids) = (self.client.clone(), self.ids.clone());
        match command {
            Command::Quit => self.exit_reason = Some(ExitReason::Quit),
            Command::SwitchContext(name) => self.exit_reason = Some(ExitReason::SwitchContext(name)),
            Command::Suspend => {
                if let Err(error) = self.suspend() {
                    self.show_message(format!("cannot suspend: {error}"), true);
                }
            }
            Command::Redraw => self.show_failure(|it| it.terminal.invalidate(), "cannot redraw"),
            Command::Reconnect => self.reconnect.notify_one(),
            Command::Timeline { number, id } => self.spawn(requests::timeline(client, number, id)),
            Command::Alerts { number, id } => self.spawn(requests::alerts(client, number, id)),
            Command::Summary { number, id } => self.spawn(requests::summary(client, number, id)),
            Command::Postmortem { number, id } => {
                // The draft names its time zone, so UTC is a safe choice where the local one has no name.
                let zone = self.model.settings.zone.iana_name().unwrap_or("UTC").to_owned();
                self.spawn(requests::postmortem(client, number, id, zone));
            }
            Command::SavePostmortem { number, markdown } => {
                let message = editor::save_postmortem(Path::new("."), number, &markdown);
                self.handle(message);
            }
            Command::Overview => self.spawn(requests::overview(client)),
            Command::RecentlyResolved => self.spawn(requests::recently_resolved(client)),
            Command::Choices(kinds) => {
                let me = self.model.data.me().map(str::to_owned);
                self.spawn(requests::choices(client, kinds, me));
            }
            Command::Hint(purpose) => self.spawn(requests::hint(client, purpose)),
            Command::LoadOnCallData { window, tries } => {
                self.spawn(requests::load_oncall_data(client, ids, window, tries))
            }
            Command::SendAction(act) => self.spawn(requests::send_action(client, ids, act)),
            Command::EditNote { targets, about } => self.open_editor(targets, &about),
            Command::OpenBrowser(url) => self.spawn(editor::open_browser(url, client.clock().clone())),
            Command::Copy(text) => {
                let encoded = base64::engine::general_purpose::STANDARD.encode(text);
                self.show_failure(|it| it.terminal.copy(&encoded), "cannot copy");
            }
        }
    }

    /// Runs work in the background and passes its message on. The model requests only a few things at a time, and each
    /// has a timeout.
    fn spawn(&mut self, work: impl Future<Output = Message> + Send + 'static) {
        while self.tasks.try_join_next().is_some() {}
        let (sender, requests) = (self.sender.clone(), self.requests.clone());
        self.tasks.spawn(async move {
            // The semaphore is never closed.
            let _permit = requests.acquire().await;
            // A closed receiver means that the UI has ended.
            let _ = sender.send(work.await).await;
        });
    }

    fn show_message(&mut self, text: String, bad: bool) {
        self.handle(Message::Notice { text, is_error: bad });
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

    /// Gives the terminal to the editor.
    fn open_editor(&mut self, targets: Vec<Target>, about: &str) {
        // Reading keys would steal them from the editor.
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

    /// Stops the process, as the shell expects of Ctrl-Z, until the shell continues it.
    fn suspend(&mut self) -> io::Result<()> {
        if self.keys.take().is_none() {
            return Ok(());
        }
        self.terminal.release();
        // With the signal that cannot be caught; the process continues here.
        let stopped = rustix::process::kill_current_process_group(rustix::process::Signal::STOP);
        self.reclaim_terminal()?;
        Ok(stopped?)
    }

    /// Takes the terminal back; its size may have changed.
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
