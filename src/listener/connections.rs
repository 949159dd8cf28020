//! The connection table, which decides which connections are admitted, which are evicted to make room, and which
//! have timed out. It does no I/O, and takes the current time as an argument.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;
use std::time::Duration;

use tokio_util::sync::CancellationToken;

/// How long a connection may be idle between two requests.
const IDLE_MAX: Duration = Duration::from_secs(75);
/// Minimum idle time before a connection can be evicted. This gives a new connection time to send its first
/// request.
const EVICTION_AGE_MIN: Duration = Duration::from_millis(200);
/// How long a response may stall because the client is not reading it.
const SEND_TIMEOUT: Duration = Duration::from_secs(60);
/// How long an evicted connection with no running request is given to close.
const CLOSE_TIMEOUT: Duration = Duration::from_secs(1);
/// Maximum number of connections that may be closing gracefully at once. Each still holds a file descriptor, so
/// connections over this limit are closed immediately.
const CLOSING_MAX: usize = 32;
/// The fraction of connections that is reserved for local clients is `1 / LOCAL_SHARE`.
const LOCAL_SHARE: usize = 8;
/// Maximum number of connections that are reserved for local clients. A few are enough, because a CLI command needs
/// only one connection, and only briefly.
const LOCAL_MAX: usize = 16;

pub(crate) type Id = u64;

/// Signals a connection to close.
#[derive(Clone, Debug, Default)]
pub(crate) struct CloseSignal {
    /// Closes the connection after its running requests finish.
    pub(crate) graceful: CancellationToken,
    /// Closes the connection immediately.
    pub(crate) immediate: CancellationToken,
}

/// Whether a new connection is admitted.
#[derive(Debug)]
pub(crate) enum AdmissionResult {
    Admitted(Id, CloseSignal),
    /// The caller should try again after this delay.
    RetryAfter(Duration),
    /// All connections are busy.
    Full,
}

#[derive(Clone, Copy, PartialEq, Eq, Debug)]
enum Activity {
    /// Waiting for the first request, or receiving the headers of a later one.
    Receiving,
    /// All requests have completed.
    Idle,
    /// This many requests are running.
    Requests(usize),
}

#[derive(Debug)]
struct Connection {
    /// Whether the client is on this machine.
    local: bool,
    activity: Activity,
    since: Duration,
    /// Number of response chunks that the client has yet to receive.
    unsent_pieces: usize,
    /// When `unsent_pieces` last changed.
    last_progress_at: Duration,
    is_evicted: bool,
    close: CloseSignal,
}

impl Connection {
    /// Whether a request or a response is in progress.
    fn is_busy(&self) -> bool {
        self.unsent_pieces > 0 || matches!(self.activity, Activity::Requests(_))
    }
}

#[derive(Debug)]
pub(crate) struct ConnectionTable {
    capacity: usize,
    reserved_for_local: usize,
    /// How long a client may take to send a request.
    request_timeout: Duration,
    next: Id,
    open: BTreeMap<Id, Connection>,
    /// Admitted connections with no request, oldest first, as `[remote, local]`.
    idle: [BTreeSet<(Duration, Id)>; 2],
    /// Number of admitted connections, as `[remote, local]`.
    admitted: [usize; 2],
    /// Whether all connections are being closed.
    closing: bool,
}

impl ConnectionTable {
    pub(crate) fn new(capacity: usize, request_timeout: Duration) -> Self {
        Self {
            capacity,
            reserved_for_local: (capacity / LOCAL_SHARE).min(LOCAL_MAX),
            request_timeout,
            next: 0,
            open: BTreeMap::new(),
            idle: <[_; 2]>::default(),
            admitted: [0; 2],
            closing: false,
        }
    }

    /// Admits a connection, evicting the longest-idle one if necessary.
    pub(crate) fn admit(&mut self, local: bool, now: Duration) -> AdmissionResult {
        let oldest =
            |sets: &[BTreeSet<(Duration, Id)>]| sets.iter().filter_map(|idle| idle.first()).min().copied();
        let is_remote_full = !local && self.admitted[0] >= self.capacity - self.reserved_for_local;
        if is_remote_full || self.admitted[0] + self.admitted[1] >= self.capacity {
            let Some((since, victim)) = oldest(if is_remote_full { &self.idle[..1] } else { &self.idle })
            else {
                return AdmissionResult::Full;
            };
            if now < since + EVICTION_AGE_MIN {
                return AdmissionResult::RetryAfter(since + EVICTION_AGE_MIN - now);
            }
            self.evict(victim, now);
        }
        let id = self.next;
        let close = CloseSignal::default();
        self.next += 1;
        self.admitted[usize::from(local)] += 1;
        self.idle[usize::from(local)].insert((now, id));
        let connection = Connection {
            local,
            activity: Activity::Receiving,
            since: now,
            unsent_pieces: 0,
            last_progress_at: now,
            is_evicted: false,
            close: close.clone(),
        };
        self.open.insert(id, connection);
        AdmissionResult::Admitted(id, close)
    }

    /// Records that a request's headers have started to arrive.
    pub(crate) fn on_request_data(&mut self, id: Id, now: Duration) {
        if self.open.get(&id).is_some_and(|conn| conn.activity == Activity::Idle) {
            self.change(id, now, |conn| conn.activity = Activity::Receiving);
        }
    }

    /// Records that a request's headers are complete and its handler is starting.
    pub(crate) fn on_request_start(&mut self, id: Id, now: Duration) {
        let is_full = self.len() >= self.capacity;
        if let Some(connection) = self.open.get_mut(&id).filter(|conn| conn.is_evicted && !self.closing) {
            // The connection was evicted while its request was arriving. If there is still no room, close the
            // connection.
            if is_full {
                return connection.close.immediate.cancel();
            }
            connection.is_evicted = false;
            self.admitted[usize::from(connection.local)] += 1;
        }
        self.change(id, now, |conn| {
            conn.activity = match conn.activity {
                Activity::Requests(requests) => Activity::Requests(requests + 1),
                Activity::Receiving | Activity::Idle => Activity::Requests(1),
            }
        });
    }

    /// Records that a request has completed or was aborted.
    pub(crate) fn on_request_end(&mut self, id: Id, now: Duration) {
        self.change(id, now, |conn| {
            conn.activity = match conn.activity {
                Activity::Requests(requests @ 2..) => Activity::Requests(requests - 1),
                Activity::Requests(_) | Activity::Receiving | Activity::Idle => Activity::Idle,
            }
        });
    }

    /// Records that a response chunk is waiting for the client, or that the client has received it.
    pub(crate) fn set_backpressure(&mut self, id: Id, is_blocked: bool, now: Duration) {
        self.change(id, now, |conn| {
            conn.unsent_pieces =
                if is_blocked { conn.unsent_pieces + 1 } else { conn.unsent_pieces.saturating_sub(1) };
            conn.last_progress_at = now;
        });
    }

    /// Removes a connection that has closed.
    pub(crate) fn remove(&mut self, id: Id) {
        self.release(id);
        self.open.remove(&id);
    }

    /// Closes connections that have timed out.
    pub(crate) fn close_expired(&mut self, now: Duration) {
        let mut expired = Vec::new();
        for (&id, connection) in &self.open {
            if connection.unsent_pieces > 0 && now.saturating_sub(connection.last_progress_at) > SEND_TIMEOUT
            {
                connection.close.immediate.cancel();
            }
            if connection.is_busy() {
                continue;
            }
            let elapsed = now.saturating_sub(connection.since);
            if connection.is_evicted {
                if elapsed > CLOSE_TIMEOUT {
                    connection.close.immediate.cancel();
                }
                continue;
            }
            let timeout =
                if connection.activity == Activity::Receiving { self.request_timeout } else { IDLE_MAX };
            if elapsed > timeout {
                expired.push(id);
            }
        }
        for id in expired {
            self.evict(id, now);
        }
    }

    /// Evicts the connection that has been idle for longest, to free a file descriptor.
    pub(crate) fn evict_idle(&mut self, now: Duration) {
        if let Some(&(_, id)) = self.idle.iter().filter_map(BTreeSet::first).min() {
            self.evict(id, now);
        }
    }

    /// Closes all connections once their running requests finish.
    pub(crate) fn close_all(&mut self, now: Duration) {
        self.closing = true;
        for id in self.open.keys().copied().collect::<Vec<_>>() {
            self.evict(id, now);
        }
    }

    /// Whether so many connections are still closing that accepting new ones should pause.
    pub(crate) fn is_crowded(&self) -> bool {
        self.open.len() - self.len() > CLOSING_MAX
    }

    /// Closes all connections immediately.
    pub(crate) fn abort_all(&self) {
        for connection in self.open.values() {
            connection.close.immediate.cancel();
        }
    }

    /// Number of admitted connections.
    pub(crate) fn len(&self) -> usize {
        self.admitted[0] + self.admitted[1]
    }

    /// Evicts a connection by signaling it to close. It stays in the table until it has closed.
    fn evict(&mut self, id: Id, now: Duration) {
        self.release(id);
        let closing_count = self.open.len() - self.len();
        let Some(connection) = self.open.get_mut(&id) else { return };
        connection.close.graceful.cancel();
        if !connection.is_busy() {
            connection.since = now;
            if closing_count > CLOSING_MAX {
                connection.close.immediate.cancel();
            }
        }
    }

    fn release(&mut self, id: Id) {
        let Some(connection) = self.open.get_mut(&id).filter(|conn| !conn.is_evicted) else { return };
        connection.is_evicted = true;
        let side = usize::from(connection.local);
        self.admitted[side] -= 1;
        self.idle[side].remove(&(connection.since, id));
    }

    fn change(&mut self, id: Id, now: Duration, change: impl FnOnce(&mut Connection)) {
        let Some(connection) = self.open.get_mut(&id) else { return };
        let idle = &mut self.idle[usize::from(connection.local)];
        if !connection.is_busy() {
            idle.remove(&(connection.since, id));
        }
        change(connection);
        connection.since = now;
        if !connection.is_evicted && !connection.is_busy() {
            idle.insert((now, id));
        }
    }
}

pub(crate) type SharedTable = Arc<std::sync::Mutex<ConnectionTable>>;

#[cfg(test)]
mod tests {
    #![allow(clippy::unwrap_used, reason = "tests")]
    use super::*;

    const REQUEST_TIMEOUT: Duration = Duration::from_secs(20);

    fn at(seconds: u64) -> Duration {
        Duration::from_secs(seconds)
    }

    fn try_admit(table: &mut ConnectionTable, local: bool, now: Duration) -> Option<(Id, CloseSignal)> {
        match table.admit(local, now) {
            AdmissionResult::Admitted(id, close) => Some((id, close)),
            AdmissionResult::RetryAfter(_) | AdmissionResult::Full => None,
        }
    }

    fn full(capacity: usize) -> (ConnectionTable, Vec<(Id, CloseSignal)>) {
        let mut table = ConnectionTable::new(capacity, REQUEST_TIMEOUT);
        let admitted = (0..capacity).map(|n| try_admit(&mut table, true, at(n as u64)).unwrap()).collect();
        (table, admitted)
    }

    fn evicted(admitted: &[(Id, CloseSignal)]) -> Vec<usize> {
        (0..admitted.len()).filter(|&n| admitted[n].1.graceful.is_cancelled()).collect()
    }

    #[test]
    fn oldest_idle_connection_is_evicted_at_capacity() {
        let (mut table, admitted) = full(4);
        // The first connection is busy, and the second was busy until a moment ago.
        table.on_request_start(admitted[0].0, at(5));
        table.on_request_start(admitted[1].0, at(5));
        table.on_request_end(admitted[1].0, at(6));
        let next = try_admit(&mut table, true, at(7)).unwrap();
        assert_eq!(evicted(&admitted), [2]);
        table.on_request_start(next.0, at(7));
        for _ in 0..2 {
            let (id, _) = try_admit(&mut table, true, at(8)).unwrap();
            table.on_request_start(id, at(8));
        }
        assert_eq!(evicted(&admitted), [1, 2, 3]);
        assert_eq!(table.len(), 4);
        assert!(
            matches!(table.admit(true, at(9)), AdmissionResult::Full),
            "a new connection should be rejected when all connections are busy"
        );
        table.remove(next.0);
        assert!(try_admit(&mut table, true, at(9)).is_some());
    }

    #[test]
    fn remote_client_cannot_use_slots_reserved_for_local_clients() {
        let mut table = ConnectionTable::new(16, REQUEST_TIMEOUT);
        let mut remote_count = 0;
        while let Some((id, _)) = try_admit(&mut table, false, at(0)) {
            table.on_request_start(id, at(0));
            remote_count += 1;
        }
        assert_eq!(remote_count, 14);
        let local =
            [try_admit(&mut table, true, at(1)).unwrap(), try_admit(&mut table, true, at(1)).unwrap()];
        assert!(
            try_admit(&mut table, false, at(2)).is_none(),
            "a remote client should not evict an idle local connection"
        );
        assert_eq!(evicted(&local), [0; 0]);
        assert!(try_admit(&mut table, true, at(3)).is_some());
        assert_eq!(evicted(&local), [0]);
    }

    #[test]
    fn new_connection_gets_grace_period_before_eviction() {
        let (mut table, admitted) = full(1);
        let soon = Duration::from_millis(50);
        assert!(
            matches!(table.admit(true, soon), AdmissionResult::RetryAfter(delay) if delay == EVICTION_AGE_MIN - soon)
        );
        table.on_request_data(admitted[0].0, soon);
        assert!(try_admit(&mut table, true, EVICTION_AGE_MIN).is_some());
        // The evicted connection's request arrives too late.
        table.on_request_start(admitted[0].0, EVICTION_AGE_MIN);
        assert!(admitted[0].1.immediate.is_cancelled());
    }

    #[test]
    fn timeout_depends_on_connection_activity() {
        let (mut table, admitted) = full(5);
        let id = |n: usize| admitted[n].0;
        // Connection 0 never sends anything, and connection 1 is idle between requests. Connection 2 starts sending
        // headers but never finishes. Connection 3 has a long-running request, and connection 4 does not read its
        // response.
        for n in 1..5 {
            table.on_request_start(id(n), at(10));
        }
        table.on_request_end(id(1), at(10));
        table.on_request_end(id(2), at(10));
        table.on_request_data(id(2), at(12));
        table.on_request_data(id(2), at(30));
        table.set_backpressure(id(4), true, at(10));
        table.close_expired(at(20));
        assert_eq!(evicted(&admitted), [0; 0]);
        table.close_expired(at(21));
        assert_eq!(evicted(&admitted), [0]);
        table.close_expired(at(33));
        assert_eq!(evicted(&admitted), [0, 2]);
        assert!(
            admitted[0].1.immediate.is_cancelled(),
            "a connection that ignores a graceful close should be closed forcibly"
        );
        table.close_expired(at(86));
        assert_eq!(evicted(&admitted), [0, 1, 2]);
        assert!(admitted[4].1.immediate.is_cancelled() && !admitted[3].1.immediate.is_cancelled());
    }

    #[test]
    fn closing_all_connections_lets_running_requests_finish() {
        let (mut table, admitted) = full(2);
        table.on_request_start(admitted[0].0, at(2));
        table.close_all(at(3));
        assert_eq!((evicted(&admitted), table.len()), (vec![0, 1], 0));
        table.close_expired(at(50));
        assert!(!admitted[0].1.immediate.is_cancelled());
        table.on_request_end(admitted[0].0, at(51));
        table.close_expired(at(53));
        assert!(admitted[0].1.immediate.is_cancelled());
        table.remove(admitted[0].0);
        assert!(try_admit(&mut table, true, at(54)).is_some());
    }
}
