//! Converts the state to and from snapshot records. Indexes are not stored, and are rebuilt on restore.

use std::sync::Arc;

use pd_base::time::Timestamp;
use serde::{Deserialize, Serialize};

use super::queue::{ContactQueueId, Hour, Rank, insert, set_hour, start_window};
use super::state::{Counts, Notification, Page, SentNotification, State};
use crate::id::{PageSourceId, RecipientId};
use crate::incident::PageId;
use crate::notification::id::NotificationId;
use crate::notify::legacy::QueueRules;

/// One element of the state. Variant and field names are persisted, so their meaning must never change.
#[derive(Clone, PartialEq, Debug, Serialize, Deserialize)]
pub enum Record {
    /// The enabled storage format. Omitted while the installation is still in the first format.
    Format(u16),
    /// Values that are global to the stage.
    Totals {
        /// Number of restores from a backup.
        epoch: u32,
        counts: Counts,
    },
    Page(PageId, Arc<Page>),
    /// A notification. It must come after its page.
    Message(NotificationId, Arc<Notification>),
    /// The end of a queue's bundling window. This record is only used before format 4, where all ranks share one
    /// window.
    Window(ContactQueueId, Timestamp),
    /// The end of a queue's bundling window for one rank.
    RankWindow(ContactQueueId, Rank, Timestamp),
    /// A contact method's hourly message count.
    Hour(ContactQueueId, Hour),
    /// When a source last paged a recipient.
    Paged(PageSourceId, RecipientId, Timestamp),
    /// The sequence number of the latest message note.
    MessageNotes(u64),
    /// A recently sent notification. Since format 8.
    Sent(SentNotification),
    /// A recently finished page that reached its user. Since format 8.
    Reached(PageId),
}

/// Returns the state as records, in the order that [`restore`] requires.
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
    let sent = state.recently_sent.iter().cloned().map(Record::Sent);
    let reached = state.recently_reached.iter().copied().map(Record::Reached);
    waiting.chain(windows).chain(hours).chain(paged).chain(notes).chain(sent).chain(reached)
}

/// Returns the state without its pages and notifications. Only the data that affects later messages remains, such
/// as bundling windows and hourly counts.
pub(crate) fn without_pages(state: &State) -> State {
    restore(records(state).filter(|record| {
        !matches!(record, Record::Page(..) | Record::Message(..) | Record::Sent(_) | Record::Reached(_))
    }))
}

/// Rebuilds a state from its records.
pub fn restore(records: impl IntoIterator<Item = Record>) -> State {
    let mut state = State::default();
    for record in records {
        match record {
            Record::Format(format) => state.format = format,
            Record::Totals { epoch, counts } => (state.epoch, state.counts) = (epoch, counts),
            Record::Page(id, page) => super::transfer::insert_page(&mut state, id, page),
            Record::Message(id, message) => insert(&mut state, id, Arc::unwrap_or_clone(message)),
            Record::Window(queue, end) => {
                start_window(&mut state, queue, Rank::Urgent, end);
                start_window(&mut state, queue, Rank::Ordinary, end);
            }
            Record::RankWindow(queue, rank, end) => start_window(&mut state, queue, rank, end),
            Record::MessageNotes(notes) => state.message_notes = notes,
            Record::Sent(sent) => state.recently_sent.push_back(sent),
            Record::Reached(page) => state.recently_reached.push_back(page),
            Record::Hour(queue, hour) => set_hour(&mut state, queue, hour),
            Record::Paged(source, to, at) => {
                state.last_paged.insert((source, to), at);
                state.last_paged_order.insert((at, source, to));
            }
        }
    }
    state
}
