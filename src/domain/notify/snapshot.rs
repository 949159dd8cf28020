//! Converts the state to the records of a snapshot, and back. Indexes are not stored but rebuilt.

use std::sync::Arc;

use pd_base::time::Timestamp;
use serde::{Deserialize, Serialize};

use super::queue::{ContactQueueId, Hour, Rank, insert, set_hour, start_window};
use super::state::{Counts, Notification, Page, State};
use crate::id::{PageSourceId, RecipientId};
use crate::incident::PageId;
use crate::notification::id::NotificationId;
use crate::notify::legacy::QueueRules;

/// A part of the state. The meaning of a name never changes.
#[derive(Clone, PartialEq, Debug, Serialize, Deserialize)]
pub enum Record {
    /// The format that the installation has switched to; absent for the first.
    Format(u16),
    /// Values that exist once.
    Totals {
        /// Number of restores from a backup.
        epoch: u32,
        counts: Counts,
    },
    Page(PageId, Arc<Page>),
    /// Comes after its page.
    Message(NotificationId, Arc<Notification>),
    /// A queue in a bundling window that holds back all ranks, and its end. Before format 4.
    Window(ContactQueueId, Timestamp),
    /// A queue in a bundling window that holds back this rank, and its end.
    RankWindow(ContactQueueId, Rank, Timestamp),
    /// The messages to a contact method within an hour.
    Hour(ContactQueueId, Hour),
    /// When a recipient was last paged for a source.
    Paged(PageSourceId, RecipientId, Timestamp),
    /// The number of the latest note about a message.
    MessageNotes(u64),
}

/// The state as records, in the order that [`restore`] needs.
pub fn records(state: &State) -> impl Iterator<Item = Record> {
    let totals = Record::Totals { epoch: state.epoch, counts: state.counts };
    let pages = state.pages.iter().map(|(id, page)| Record::Page(*id, Arc::clone(page)));
    let messages = state.notifications.iter().map(|(id, message)| Record::Message(*id, Arc::clone(message)));
    let ranked = QueueRules::of(state).has_ranks;
    let windows = state.bundle_windows.iter().filter_map(move |(end, queue, rank)| match rank {
        _ if ranked => Some(Record::RankWindow(*queue, *rank, *end)),
        // Both ranks have the same window.
        Rank::Urgent => None,
        Rank::Ordinary => Some(Record::Window(*queue, *end)),
    });
    let hour =
        move |(_, id): &(_, ContactQueueId)| Some(Record::Hour(*id, state.queues.get(id)?.hour.clone()?));
    let hours = state.hours.iter().filter_map(hour);
    let paged = state.last_paged.iter().map(|((source, to), at)| Record::Paged(*source, *to, *at));
    let format = Some(state.format).filter(|format| *format > 0).map(Record::Format);
    let waiting = format.into_iter().chain(std::iter::once(totals)).chain(pages).chain(messages);
    let notes = Some(state.message_notes).filter(|notes| *notes > 0).map(Record::MessageNotes);
    waiting.chain(windows).chain(hours).chain(paged).chain(notes)
}

/// What earlier messages mean for the next ones: the state without pages and notifications.
pub(crate) fn without_pages(state: &State) -> State {
    restore(records(state).filter(|record| !matches!(record, Record::Page(..) | Record::Message(..))))
}

/// Rebuilds a state from its records.
pub fn restore(records: impl IntoIterator<Item = Record>) -> State {
    let mut state = State::default();
    for record in records {
        match record {
            Record::Format(format) => state.format = format,
            Record::Totals { epoch, counts } => (state.epoch, state.counts) = (epoch, counts),
            Record::Page(id, page) => {
                state.by_incident.insert((page.number, id));
                state.awaited_reports.extend(page.awaiting.iter().map(|it| (it.until, id)));
                state.page_checks.extend(page.check_at.map(|at| (at, id)));
                state.pages.insert(id, page);
            }
            Record::Message(id, message) => insert(&mut state, id, Arc::unwrap_or_clone(message)),
            Record::Window(queue, end) => {
                start_window(&mut state, queue, Rank::Urgent, end);
                start_window(&mut state, queue, Rank::Ordinary, end);
            }
            Record::RankWindow(queue, rank, end) => start_window(&mut state, queue, rank, end),
            Record::MessageNotes(notes) => state.message_notes = notes,
            Record::Hour(queue, hour) => set_hour(&mut state, queue, hour),
            Record::Paged(source, to, at) => {
                state.last_paged.insert((source, to), at);
                state.last_paged_order.insert((at, source, to));
            }
        }
    }
    state
}
