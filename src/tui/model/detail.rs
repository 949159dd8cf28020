//! The timeline cache and the state of the incident detail view.

use std::collections::{BTreeMap, VecDeque};

use pd_base::details::Details;
use pd_base::text::count_of;
use pd_base::time::Timestamp;
use pd_wire::rest::alert::{self as wire, AlertBody, AlertStatus};
use serde_json::json;

use super::data::LogLine;
use super::incident::Revision;
use super::read::time;
use super::summary::Summary;
use crate::text::clean;

/// Maximum number of cached timelines. The oldest are evicted first.
const TIMELINES_MAX: usize = 64;
/// Maximum number of lines in a timeline. The oldest are dropped first.
pub(crate) const TIMELINE_LINES_MAX: usize = 500;

/// The loading state of data requested from the server.
#[derive(Clone, PartialEq, Eq, Debug, Default)]
pub enum Loaded<T> {
    #[default]
    Loading,
    Ready(T),
    Failed(String),
}

/// Cached timelines by incident number. Each timeline has its oldest line first.
#[derive(Clone, Debug, Default)]
pub struct Timelines {
    cache: BTreeMap<u64, Loaded<Vec<LogLine>>>,
    /// Incident numbers in the order in which their timelines were requested.
    order: VecDeque<u64>,
    /// The incident whose timeline is being loaded. Only one is loaded at a time.
    pub loading: Option<u64>,
    /// Lines that the stream delivered while a timeline was loading. They are kept because the response may predate
    /// them.
    received_while_loading: VecDeque<LogLine>,
    /// Number of lines that the pane is scrolled up from the end.
    pub scrolled: usize,
}

impl Timelines {
    pub fn get(&self, number: u64) -> Option<&Loaded<Vec<LogLine>>> {
        self.cache.get(&number)
    }

    /// Stores the result of a timeline request, then applies the lines that arrived while it was in flight.
    pub fn finish_loading(&mut self, number: u64, result: Result<Vec<LogLine>, String>) {
        self.loading = None;
        self.put(number, result.map_or_else(Loaded::Failed, Loaded::Ready));
        for line in std::mem::take(&mut self.received_while_loading) {
            self.add(&line);
        }
    }

    pub fn put(&mut self, number: u64, timeline: Loaded<Vec<LogLine>>) {
        if self.cache.insert(number, timeline).is_none() {
            self.order.push_back(number);
            if self.order.len() > TIMELINES_MAX
                && let Some(oldest) = self.order.pop_front()
            {
                self.cache.remove(&oldest);
            }
        }
    }

    /// Drops all loaded timelines, because they may be out of date.
    pub fn clear(&mut self) {
        self.cache.retain(|_, timeline| matches!(timeline, Loaded::Loading));
        self.order.retain(|number| self.cache.contains_key(number));
    }

    /// Drops a timeline that failed to load, so that it is requested again.
    pub fn retry(&mut self, number: u64) {
        if matches!(self.cache.get(&number), Some(Loaded::Failed(_))) {
            self.cache.remove(&number);
            self.order.retain(|cached| *cached != number);
        }
    }

    /// Drops a loaded timeline, so that it is requested again.
    pub(crate) fn reload(&mut self, number: u64) {
        if self.loading != Some(number) {
            self.cache.remove(&number);
            self.order.retain(|cached| *cached != number);
        }
    }

    /// Adds a line, or replaces an older version of it.
    pub fn add(&mut self, line: &LogLine) {
        if self.loading.is_some() && self.loading == line.number {
            self.received_while_loading.push_back(line.clone());
            if self.received_while_loading.len() > TIMELINE_LINES_MAX {
                self.received_while_loading.pop_front();
            }
        }
        let Some(Loaded::Ready(lines)) = line.number.and_then(|number| self.cache.get_mut(&number)) else {
            return;
        };
        match lines.iter().rposition(|existing| existing.id == line.id) {
            Some(index) => lines[index] = line.clone(),
            None => {
                let index = lines.partition_point(|existing| existing.at <= line.at);
                lines.insert(index, line.clone());
                if lines.len() > TIMELINE_LINES_MAX {
                    lines.remove(0);
                }
            }
        }
    }
}

/// The parts of an alert that are shown.
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct Alert {
    pub summary: String,
    pub key: String,
    pub severity: String,
    pub open: bool,
    pub events: u64,
    pub created_at: Option<Timestamp>,
    pub last_event_at: Option<Timestamp>,
    pub source: String,
    /// The event's links and details, formatted as lines.
    pub details: Vec<String>,
}

/// Maximum number of bytes of an event's details to show. Some events are half a megabyte in size.
const DETAILS_BYTES_MAX: usize = 100_000;

/// Formats an event's links and details with the same layout as in emails and on web pages.
fn event_details(body: &AlertBody) -> Vec<String> {
    let contexts_of_kind =
        |kind: &str| body.contexts.iter().filter(|context| context.kind == kind).collect::<Vec<_>>();
    let source = &body.cef_details;
    let event = json!({
        "client": source.client, "client_url": source.client_url, "links": contexts_of_kind("link"), "images": contexts_of_kind("image"),
        "payload": {"custom_details": body.details},
    });
    let details = Details::from_event(&event).truncated(DETAILS_BYTES_MAX);
    let left_out =
        (details.left_out > 0).then(|| format!("… {} more: `pd show`", count_of(details.left_out, "line")));
    details.lines.iter().map(|line| clean(line)).chain(left_out).collect()
}

impl Alert {
    pub fn read(alert: &wire::Alert) -> Self {
        Self {
            summary: clean(alert.head.name()),
            key: clean(&alert.alert_key),
            severity: clean(alert.severity.as_str()),
            open: alert.status != AlertStatus::Resolved,
            events: alert.events,
            created_at: Timestamp::parse(&alert.created_at),
            last_event_at: time(alert.last_event_at.as_deref()),
            source: clean(alert.body.cef_details.source_origin.as_deref().unwrap_or_default()),
            details: event_details(&alert.body),
        }
    }
}

/// The state of the incident detail view.
#[derive(Clone, Debug)]
pub struct Detail {
    pub number: u64,
    pub offset: usize,
    /// Whether the view is scrolled to the end, in which case it follows new lines.
    pub at_end: bool,
    pub alerts: Loaded<Vec<Alert>>,
    /// The summary, or `None` while it is loading or if the server does not support summaries.
    pub summary: Option<Summary>,
    /// Whether every alert and the full text of long fields are shown.
    pub is_unfolded: bool,
    /// When the alerts and the summary were last requested, and the incident's revision at that time.
    pub requested: Option<(Timestamp, Revision)>,
    /// Number of requests for the alerts or the summary that are still in flight.
    pub pending_requests: u8,
}

impl Detail {
    pub fn new(number: u64) -> Self {
        Self {
            number,
            offset: 0,
            at_end: false,
            alerts: Loaded::Loading,
            summary: None,
            is_unfolded: false,
            requested: None,
            pending_requests: 0,
        }
    }
}
