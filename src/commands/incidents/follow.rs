//! Follows changes on the server through its event stream, or by polling if the server has no stream.

mod poll;
mod seen;

use std::collections::VecDeque;
use std::time::Duration;

use pd_base::time::Timestamp;
use pd_client::stream::{Change, StreamFollower, StreamUpdate};
use pd_client::{Client, Error, Typed};
use pd_wire::rest::incident::Incident;
use pd_wire::rest::log_entry::LogEntry;

use self::poll::Poller;
pub(crate) use self::seen::SeenIds;
use crate::output::{Cell, TimeFormat, escape, span};
use crate::time_args;

/// Polling interval for a server without a stream.
pub(crate) const POLL_INTERVAL: Duration = Duration::from_secs(5);

#[derive(Clone, Debug, Default)]
pub(crate) struct UpdateFilter {
    pub(crate) incidents: bool,
    /// Whether to include timeline entries.
    pub(crate) entries: bool,
    /// If set, only updates for the incident with this ID are included.
    pub(crate) incident_id: Option<String>,
}

#[derive(Debug)]
pub(crate) enum Update {
    /// Marks the start of a full sync. It is followed by the current state of every open incident and then by
    /// [`Update::Synced`]. A full sync happens when following begins, and whenever missed changes cannot be
    /// replayed individually.
    Reset,
    /// Marks the end of a sync.
    Synced,
    /// An incident in its current state.
    Incident(Box<Typed<Incident>>),
    /// A timeline entry.
    Entry(Box<Typed<LogEntry>>),
    Connection(ConnectionChange),
}

#[derive(Debug)]
pub(crate) enum ConnectionChange {
    /// The server is unreachable.
    Offline {
        since: Timestamp,
        reason: String,
    },
    Online {
        since: Timestamp,
    },
    /// The server has no stream, so it is polled.
    Polling,
    /// The server cannot reach its database.
    DatabaseDown,
    DatabaseBack,
}

impl ConnectionChange {
    pub(crate) fn text(&self, now: Timestamp) -> String {
        match self {
            Self::Offline { since, reason } => {
                let since = time_args::local_time(*since, now);
                format!("offline since {since}: {}; retrying", escape(reason))
            }
            Self::Online { since } => format!("reconnected after {}", span(now.since(*since).as_secs())),
            Self::Polling => {
                let seconds = POLL_INTERVAL.as_secs();
                format!("this server has no event stream; polling every {seconds} seconds")
            }
            Self::DatabaseDown => {
                "the server cannot reach its database, but paging continues; see `pd status`".to_owned()
            }
            Self::DatabaseBack => "the database is back".to_owned(),
        }
    }
}

impl From<ConnectionChange> for Update {
    fn from(change: ConnectionChange) -> Self {
        Self::Connection(change)
    }
}

#[derive(Debug)]
enum Source {
    Stream(Box<StreamFollower>),
    Poll(Box<Poller>),
}

/// An ordered stream of updates from the server.
#[derive(Debug)]
pub(crate) struct Updates {
    client: Client,
    filter: UpdateFilter,
    source: Source,
    offline_since: Option<Timestamp>,
    /// Whether the server's latest status showed events in its outage buffer.
    is_buffering: bool,
    ready: VecDeque<Update>,
    /// When the client started following updates, according to the server's clock.
    started_at: Option<Timestamp>,
}

impl Updates {
    /// Creates the stream without sending a request.
    pub(crate) fn new(client: &Client, filter: UpdateFilter) -> Self {
        let source = Source::Stream(Box::new(StreamFollower::new(client.clone())));
        Self {
            client: client.clone(),
            filter,
            source,
            offline_since: None,
            is_buffering: false,
            ready: VecDeque::new(),
            started_at: None,
        }
    }

    /// Returns when the client started following updates, using the server's clock if possible.
    pub(crate) fn started_at(&self) -> Timestamp {
        self.started_at.unwrap_or_else(|| self.client.clock().now())
    }

    /// Waits for the next update. This method is cancel safe.
    pub(crate) async fn next(&mut self) -> Result<Update, Error> {
        loop {
            if let Some(update) = self.ready.pop_front() {
                return Ok(update);
            }
            let follow = match &mut self.source {
                Source::Stream(follow) => follow,
                Source::Poll(poll) => return poll.next(&self.client).await,
            };
            match follow.next().await {
                Ok(StreamUpdate::Event(event)) => self.handle_change(event.change),
                Ok(StreamUpdate::Disconnected { since, error }) => {
                    if self.offline_since.replace(since).is_none() {
                        return Ok(ConnectionChange::Offline { since, reason: error.to_string() }.into());
                    }
                }
                Err(Error::NotFound { .. }) if self.started_at.is_none() => {
                    self.started_at = Some(self.client.clock().now());
                    self.source = Source::Poll(Box::new(Poller::new(self.filter.clone())));
                    return Ok(ConnectionChange::Polling.into());
                }
                Err(error) => return Err(error),
            }
        }
    }

    fn handle_change(&mut self, change: Change) {
        let matches_filter =
            |id: &str| self.filter.incident_id.as_ref().is_none_or(|filter_id| id == filter_id);
        let update = match change {
            Change::Hello(hello) => {
                self.started_at = self.started_at.or_else(|| Timestamp::parse(&hello.at));
                self.ready
                    .extend(self.offline_since.take().map(|since| ConnectionChange::Online { since }.into()));
                (!hello.resumed).then_some(Update::Reset)
            }
            Change::Synced => Some(Update::Synced),
            Change::Incident(incident) => (self.filter.incidents && matches_filter(&incident.head.id))
                .then_some(Update::Incident(incident)),
            Change::LogEntry(entry) => {
                (self.filter.entries && matches_filter(&entry.incident.id)).then_some(Update::Entry(entry))
            }
            Change::Status(status) => {
                let is_buffering = status
                    .process
                    .buffer
                    .as_ref()
                    .is_some_and(|buffer| buffer.mode.is_cut_off() || buffer.events > 0);
                let change = if is_buffering {
                    ConnectionChange::DatabaseDown
                } else {
                    ConnectionChange::DatabaseBack
                };
                (std::mem::replace(&mut self.is_buffering, is_buffering) != is_buffering)
                    .then(|| change.into())
            }
            Change::IncidentGone(_)
            | Change::Oncalls(_)
            | Change::Services(_)
            | Change::Traffic(_)
            | Change::Other(_) => None,
        };
        self.ready.extend(update);
    }
}

/// Formats a time for a list: the local time of day on a terminal, and the exact timestamp otherwise.
pub(crate) fn time_cell(iso: &str, time_format: &TimeFormat) -> Cell {
    match Timestamp::parse(iso) {
        Some(at) if time_format.relative => Cell::new(time_args::local_time(at, time_format.now)),
        _ => Cell::new(time_format.show(iso)),
    }
}
