//! The connection table: which connections are admitted, which are evicted for others, and which have timed out. Pure:
//! `now` is an argument.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;
use std::time::Duration;

use tokio_util::sync::CancellationToken;

/// How long a connection may be idle between two requests.
const IDLE_MAX: Duration = Duration::from_secs(75);
/// No connection is evicted earlier: its first request may still be arriving.
const EVICTION_AGE_MIN: Duration = Duration::from_millis(200);
/// How long a response may wait for a client that does not receive it.
const SEND_TIMEOUT: Duration = Duration::from_secs(60);
/// How long an evicted connection may take to end when no request is running on it.
const CLOSE_TIMEOUT: Duration = Duration::from_secs(1);
/// If more than this are closing, others are closed at once: each still holds a file descriptor.
const CLOSING_MAX: usize = 32;
/// One in so many connections is reserved for clients on this machine,
const LOCAL_SHARE: usize = 8;
/// but never more than this: a command needs one, for a moment.
const LOCAL_MAX: usize = 16;

pub(crate) type Id = u64;

/// Closes a connection.
#[derive(Clone, Debug, Default)]
pub(crate) struct CloseSignal {
    /// After its running requests.
    pub(crate) graceful: CancellationToken,
    /// At once.
    pub(crate) immediate: CancellationToken,
}

/// Whether a new connection is admitted.
#[derive(Debug)]
pub(crate) enum AdmissionResult {
    Admitted(Id, CloseSignal),
    /// It may try again after this time.
    RetryAfter(Duration),
    /// All connections are busy.
    Full,
}

#[derive(Clone, Copy, PartialEq, Eq, Debug)]
enum Activity {
    /// Before the first request, or while the head of the next one arrives.
    Receiving,
    /// All requests are answered.
    Idle,
    /// So many requests are running.
    Requests(usize),
}

#[derive(Debug)]
struct Connection {
    /// Whether it comes from this machine.
    local: bool,
    activity: Activity,
    since: Duration,
    /// Pieces of responses that the client has yet to receive, and when that number changed last.
    unsent_pieces: usize,
    last_progress_at: Duration,
    /// Whether it was evicted.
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
    /// Admitted connections without a request, the oldest first: remote ones, then local ones.
    idle: [BTreeSet<(Duration, Id)>; 2],
    /// Number of admitted connections: remote ones, then local ones.
    admitted: [usize; 2],
    /// Whether all connections are being closed.
    closing: bool,
}

impl ConnectionTable {
    pub(crate) fn new(most: usize, patience: Duration) -> Self {
        Self {
            capacity: most,
            reserved_for_local: (most / LOCAL_SHARE).min(LOCAL_MAX),
            request_timeout: patience,
            next: 0,
            open: BTreeMap::new(),
            idle: <[_; 2]>::default(),
            admitted: [0; 2],
            closing: false,
        }
    }

    /// Admits a connection, if necessary in place of the one that has been idle for longest.
    pub(crate) fn admit(&mut self, local: bool, now: Duration) -> AdmissionResult {
        let oldest =
            |of: &[BTreeSet<(Duration, Id)>]| of.iter().filter_map(|idle| idle.first()).min().copied();
        let crowded = !local && self.admitted[0] >= self.capacity - self.reserved_for_local;
        if crowded || self.admitted[0] + self.admitted[1] >= self.capacity {
            let Some((since, gives_way)) = oldest(if crowded { &self.idle[..1] } else { &self.idle }) else {
                return AdmissionResult::Full;
            };
            if now < since + EVICTION_AGE_MIN {
                return AdmissionResult::RetryAfter(since + EVICTION_AGE_MIN - now);
            }
            self.evict(gives_way, now);
        }
        let (id, end) = (self.next, CloseSignal::default());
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
            close: end.clone(),
        };
        self.open.insert(id, connection);
        AdmissionResult::Admitted(id, end)
    }

    /// The head of a request begins to arrive.
    pub(crate) fn on_request_data(&mut self, id: Id, now: Duration) {
        if self.open.get(&id).is_some_and(|it| it.activity == Activity::Idle) {
            self.change(id, now, |it| it.activity = Activity::Receiving);
        }
    }

    /// A request is complete enough to be handled.
    pub(crate) fn on_request_start(&mut self, id: Id, now: Duration) {
        let is_full = self.len() >= self.capacity;
        if let Some(connection) = self.open.get_mut(&id).filter(|it| it.is_evicted && !self.closing) {
            // Its request was arriving when it was evicted. If there is no room now, it is refused as a new one would
            // be.
            if is_full {
                return connection.close.immediate.cancel();
            }
            connection.is_evicted = false;
            self.admitted[usize::from(connection.local)] += 1;
        }
        self.change(id, now, |it| {
            it.activity = match it.activity {
                Activity::Requests(requests) => Activity::Requests(requests + 1),
                Activity::Receiving | Activity::Idle => Activity::Requests(1),
            }
        });
    }

    /// A request is answered, or aborted.
    pub(crate) fn on_request_end(&mut self, id: Id, now: Duration) {
        self.change(id, now, |it| {
            it.activity = match it.activity {
                Activity::Requests(requests @ 2..) => Activity::Requests(requests - 1),
                Activity::Requests(_) | Activity::Receiving | Activity::Idle => Activity::Idle,
            }
        });
    }

    /// A piece of a response waits for the client, or was received.
    pub(crate) fn set_backpressure(&mut self, id: Id, waits: bool, now: Duration) {
        self.change(id, now, |it| {
            it.unsent_pieces = if waits { it.unsent_pieces + 1 } else { it.unsent_pieces.saturating_sub(1) };
            it.last_progress_at = now;
        });
    }

    /// The connection is closed.
    pub(crate) fn remove(&mut self, id: Id) {
        self.release(id);
        self.open.remove(&id);
    }

    /// Closes connections that have timed out.
    pub(crate) fn close_expired(&mut self, now: Duration) {
        let mut over = Vec::new();
        for (&id, connection) in &self.open {
            if connection.unsent_pieces > 0 && now.saturating_sub(connection.last_progress_at) > SEND_TIMEOUT
            {
                connection.close.immediate.cancel();
            }
            if connection.is_busy() {
                continue;
            }
            let for_so_long = now.saturating_sub(connection.since);
            if connection.is_evicted {
                if for_so_long > CLOSE_TIMEOUT {
                    connection.close.immediate.cancel();
                }
                continue;
            }
            let most =
                if connection.activity == Activity::Receiving { self.request_timeout } else { IDLE_MAX };
            if for_so_long > most {
                over.push(id);
            }
        }
        for id in over {
            self.evict(id, now);
        }
    }

    /// Evicts the connection that has been idle for longest, to free a file descriptor.
    pub(crate) fn evict_idle(&mut self, now: Duration) {
        if let Some(&(_, id)) = self.idle.iter().filter_map(BTreeSet::first).min() {
            self.evict(id, now);
        }
    }

    /// Closes all connections after their running requests.
    pub(crate) fn close_all(&mut self, now: Duration) {
        self.closing = true;
        for id in self.open.keys().copied().collect::<Vec<_>>() {
            self.evict(id, now);
        }
    }

    /// Whether so many are closing that no other should be accepted for the moment.
    pub(crate) fn is_crowded(&self) -> bool {
        self.open.len() - self.len() > CLOSING_MAX
    }

    /// Closes all connections at once.
    pub(crate) fn abort_all(&self) {
        for connection in self.open.values() {
            connection.close.immediate.cancel();
        }
    }

    /// Number of admitted connections.
    pub(crate) fn len(&self) -> usize {
        self.admitted[0] + self.admitted[1]
    }

    /// Evicts a connection, which then ends by itself, soon.
    fn evict(&mut self, id: Id, now: Duration) {
        self.release(id);
        let leaving = self.open.len() - self.len();
        let Some(connection) = self.open.get_mut(&id) else { return };
        connection.close.graceful.cancel();
        if !connection.is_busy() {
            connection.since = now;
            if leaving > CLOSING_MAX {
                connection.close.immediate.cancel();
            }
        }
    }

    fn release(&mut self, id: Id) {
        let Some(connection) = self.open.get_mut(&id).filter(|it| !it.is_evicted) else { return };
        connection.is_evicted = true;
        let side = usize::from(connection.local);
        self.admitted[side] -= 1;
        self.idle[side].remove(&(connection.since, id));
    }

    fn change(&mut self, id: Id, now: Duration, change: impl FnOnce(&mut Connection)) {
        let Some(connection) = self.open.get_mut(&id) else { return };
        let idle = &mut self.idle[usize::from(connection.local)];
        idle.remove(&(connection.since, id));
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
            AdmissionResult::Admitted(id, end) => Some((id, end)),
            AdmissionResult::RetryAfter(_) | AdmissionResult::Full => None,
        }
    }

    fn full(most: usize) -> (ConnectionTable, Vec<(Id, CloseSignal)>) {
        let mut table = ConnectionTable::new(most, REQUEST_TIMEOUT);
        let entered = (0..most).map(|n| try_admit(&mut table, true, at(n as u64)).unwrap()).collect();
        (table, entered)
    }

    fn evicted(entered: &[(Id, CloseSignal)]) -> Vec<usize> {
        (0..entered.len()).filter(|&n| entered[n].1.graceful.is_cancelled()).collect()
    }

    #[test]
    fn the_oldest_idle_connection_gives_way() {
        let (mut table, entered) = full(4);
        // The first is busy, and the second was so until a moment ago.
        table.on_request_start(entered[0].0, at(5));
        table.on_request_start(entered[1].0, at(5));
        table.on_request_end(entered[1].0, at(6));
        let next = try_admit(&mut table, true, at(7)).unwrap();
        assert_eq!(evicted(&entered), [2]);
        table.on_request_start(next.0, at(7));
        for _ in 0..2 {
            let (id, _) = try_admit(&mut table, true, at(8)).unwrap();
            table.on_request_start(id, at(8));
        }
        assert_eq!(evicted(&entered), [1, 2, 3]);
        assert_eq!(table.len(), 4);
        assert!(matches!(table.admit(true, at(9)), AdmissionResult::Full), "everybody is busy");
        table.remove(next.0);
        assert!(try_admit(&mut table, true, at(9)).is_some());
    }

    #[test]
    fn a_crowd_leaves_places_for_this_machine() {
        let mut table = ConnectionTable::new(16, REQUEST_TIMEOUT);
        let mut crowd = 0;
        while let Some((id, _)) = try_admit(&mut table, false, at(0)) {
            table.on_request_start(id, at(0));
            crowd += 1;
        }
        assert_eq!(crowd, 14);
        let own = [try_admit(&mut table, true, at(1)).unwrap(), try_admit(&mut table, true, at(1)).unwrap()];
        assert!(try_admit(&mut table, false, at(2)).is_none(), "nor does it take one that is idle");
        assert_eq!(evicted(&own), [0; 0]);
        assert!(try_admit(&mut table, true, at(3)).is_some());
        assert_eq!(evicted(&own), [0]);
    }

    #[test]
    fn who_has_just_come_has_time_to_ask() {
        let (mut table, entered) = full(1);
        let soon = Duration::from_millis(50);
        assert!(
            matches!(table.admit(true, soon), AdmissionResult::RetryAfter(rest) if rest == EVICTION_AGE_MIN - soon)
        );
        table.on_request_data(entered[0].0, soon);
        assert!(try_admit(&mut table, true, EVICTION_AGE_MIN).is_some());
        // Its request comes too late.
        table.on_request_start(entered[0].0, EVICTION_AGE_MIN);
        assert!(entered[0].1.immediate.is_cancelled());
    }

    #[test]
    fn everything_has_its_time() {
        let (mut table, entered) = full(5);
        let id = |n: usize| entered[n].0;
        // 0 never sends anything; 1 is idle between two requests; 2 begins a head and does not end it; 3 works for
        // long; 4 does not receive its response.
        for n in 1..5 {
            table.on_request_start(id(n), at(10));
        }
        table.on_request_end(id(1), at(10));
        table.on_request_end(id(2), at(10));
        table.on_request_data(id(2), at(12));
        table.on_request_data(id(2), at(30));
        table.set_backpressure(id(4), true, at(10));
        table.close_expired(at(20));
        assert_eq!(evicted(&entered), [0; 0]);
        table.close_expired(at(21));
        assert_eq!(evicted(&entered), [0]);
        table.close_expired(at(33));
        assert_eq!(evicted(&entered), [0, 2]);
        assert!(entered[0].1.immediate.is_cancelled(), "it did not go when it was asked to");
        table.close_expired(at(86));
        assert_eq!(evicted(&entered), [0, 1, 2]);
        assert!(entered[4].1.immediate.is_cancelled() && !entered[3].1.immediate.is_cancelled());
    }

    #[test]
    fn whoever_is_asked_to_end_may_answer_first() {
        let (mut table, entered) = full(2);
        table.on_request_start(entered[0].0, at(2));
        table.close_all(at(3));
        assert_eq!((evicted(&entered), table.len()), (vec![0, 1], 0));
        table.close_expired(at(50));
        assert!(!entered[0].1.immediate.is_cancelled());
        table.on_request_end(entered[0].0, at(51));
        table.close_expired(at(53));
        assert!(entered[0].1.immediate.is_cancelled());
        table.remove(entered[0].0);
        assert!(try_admit(&mut table, true, at(54)).is_some());
    }
}
