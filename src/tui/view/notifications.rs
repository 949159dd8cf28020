//! The notifications screen: messages sent to users and their outcomes, newest first.

use pd_base::text::count_of;
use ratatui::Frame;
use ratatui::style::Style;
use ratatui::text::Line;

use super::layout::Layout;
use super::rows::{self, Cells};
use crate::model::Model;
use crate::model::data::LogLine;
use crate::text::width as text_width;

#[derive(Clone, Copy, PartialEq, Eq, Debug)]
enum Outcome {
    Sent,
    Failed,
    Unknown,
    /// The notification was no longer needed.
    Cancelled,
    /// There was no one to notify.
    Nobody,
    /// A reminder to the user who acknowledged the incident.
    Reminded,
}

/// Whether a log entry records a notification or a failure to reach anyone.
pub(crate) fn is_notification_entry(line: &LogLine) -> bool {
    line.kind == "notify" || reached_nobody(line)
}

fn reached_nobody(line: &LogLine) -> bool {
    matches!(line.kind.as_str(), "exhaust_escalation_path" | "nobody_reached")
        // Older servers log "reached nobody" as a plain annotation, so match on the annotation's text.
        || line.kind == "annotate" && line.note.is_none() && line.summary.contains("reached nobody")
}

impl Outcome {
    fn of(line: &LogLine) -> Self {
        match line.notification.as_ref().map(|notification| notification.status.as_str()) {
            Some("success") => Self::Sent,
            Some("failed") => Self::Failed,
            Some("cancelled") => Self::Cancelled,
            Some(_) => Self::Unknown,
            None if reached_nobody(line) => Self::Nobody,
            None => Self::Reminded,
        }
    }

    /// Returns the outcome's symbol, label and style.
    fn display(self, model: &Model) -> (&'static str, &'static str, Style) {
        let theme = &model.settings.theme;
        let icons = model.settings.icons;
        let (icon, letter, word, style) = match self {
            Self::Sent => ("✓", "+", "sent", theme.good),
            Self::Failed => ("✗", "!", "FAILED", theme.bad),
            Self::Unknown => ("?", "?", "unknown", theme.bad),
            Self::Cancelled => ("–", "-", "stopped", theme.faint),
            Self::Nobody => ("✗", "!", "MISSED", theme.bad),
            Self::Reminded => ("↻", "r", "reminded", theme.plain),
        };
        (if icons { icon } else { letter }, word, style)
    }

    fn is_bad(self) -> bool {
        matches!(self, Self::Failed | Self::Unknown | Self::Nobody)
    }
}

/// Returns the entries that match the filter, newest first.
pub(crate) fn lines(model: &Model) -> Vec<&LogLine> {
    let filter = &model.notifications.filter;
    let matches_filter = |line: &&LogLine| {
        if !model.is_entry_in_scope(line) {
            return false;
        }
        filter.is_empty() || {
            let (_, word, _) = Outcome::of(line).display(model);
            let channel = line.notification.as_ref().map_or("", |notification| notification.kind.as_str());
            let text = format!(
                "{} {word} {channel} {} {}",
                recipient_name(line),
                incident_text(model, line),
                model.entry_text(line)
            );
            filter.matches_text(&text.to_lowercase())
        }
    };
    match &model.notifications.frozen {
        Some(frozen) => frozen.lines.iter().filter(matches_filter).collect(),
        None => model
            .data
            .log
            .iter()
            .rev()
            .filter(|line| is_notification_entry(line))
            .filter(matches_filter)
            .collect(),
    }
}

/// Returns the status text, which shows whether the screen is frozen and how many messages failed.
pub(super) fn status_text(model: &Model) -> Option<String> {
    let outcomes = || {
        model
            .data
            .log
            .iter()
            .filter(|line| is_notification_entry(line) && model.is_entry_in_scope(line))
            .map(Outcome::of)
    };
    let bad = outcomes().filter(|outcome| matches!(outcome, Outcome::Failed | Outcome::Unknown)).count();
    // A "nobody reached" entry summarizes a whole paging attempt, so it is counted separately from failed messages.
    let missed = outcomes().filter(|outcome| matches!(outcome, Outcome::Nobody)).count();
    let mut parts = Vec::new();
    if let Some(frozen) = &model.notifications.frozen {
        parts.push(format!("frozen: {} new", frozen.new));
    }
    if bad > 0 {
        parts.push(format!("{} failed or unconfirmed", count_of(bad, "message")));
    } else if missed > 0 {
        parts.push(count_of(missed, "missed page"));
    }
    (!parts.is_empty()).then(|| parts.join("  ·  "))
}

/// Returns the name of the notified user.
fn recipient_name(line: &LogLine) -> String {
    line.notification.as_ref().map(|notification| notification.user.name.clone()).unwrap_or_default()
}

/// Returns the entry's incident, as in `#12 disk full`.
fn incident_text(model: &Model, line: &LogLine) -> String {
    match line.number.and_then(|number| Some((number, model.data.incidents.get(&number)?))) {
        Some((_, incident)) => incident.headline(),
        None => match (line.number, line.incident.name.split_once("] ")) {
            (Some(number), Some((_, title))) => format!("#{number} {title}"),
            (Some(number), None) => format!("#{number}"),
            (None, _) => line.incident.name.clone(),
        },
    }
}

/// Returns the reason for the outcome, or an empty string if there is nothing to add.
fn reason_text(line: &LogLine) -> String {
    let detail = || line.notification.as_ref().and_then(|notification| notification.detail.clone());
    match Outcome::of(line) {
        Outcome::Sent => String::new(),
        Outcome::Failed => detail().unwrap_or_else(|| "no reason given".to_owned()),
        Outcome::Unknown => {
            let suffix = detail().map(|detail| format!(": {detail}")).unwrap_or_default();
            format!("delivery unconfirmed{suffix}")
        }
        Outcome::Cancelled => detail().unwrap_or_else(|| line.text()),
        Outcome::Nobody | Outcome::Reminded => line.text(),
    }
}

/// Returns the name of the delivery channel.
fn channel_name(line: &LogLine) -> &str {
    line.notification.as_ref().map_or("", |notification| match notification.kind.as_str() {
        "push_notification" => "push",
        // A canceled message has no channel.
        "auto" => "",
        kind => kind,
    })
}

/// Number of entries measured to determine the column widths.
const MEASURED_ROWS: usize = 200;

/// Column widths. A column with a width of 0 is omitted.
struct Columns {
    time: usize,
    outcome: usize,
    recipient: usize,
    channel: usize,
    incident: usize,
    reason: usize,
}

impl Columns {
    fn of(model: &Model, lines: &[&LogLine], width: usize) -> Self {
        let (outcome, recipient, channel, incident) = match width {
            0..58 => (1, 9, 0, 0),
            // On small screens, the reason is more important than the incident title.
            58..100 => (10, 12, 7, 0),
            _ => return Self::wide(model, lines, width),
        };
        let time = 8;
        Self {
            time,
            outcome,
            recipient,
            channel,
            incident,
            reason: Cells::rest(width, &[time, outcome, recipient, channel, incident]),
        }
    }

    /// Sizes each column to its content. The incident and reason columns share the remaining width, and the
    /// incident column gets whatever the reason column does not need.
    fn wide(model: &Model, lines: &[&LogLine], width: usize) -> Self {
        let longest = |text: &dyn Fn(&LogLine) -> String, heading: &str, max_width: usize| {
            let widths = lines.iter().take(MEASURED_ROWS).map(|line| text_width(&text(line)));
            widths.max().unwrap_or(0).max(heading.len()).min(max_width)
        };
        let time = 8;
        let outcome = 10;
        let recipient = longest(&recipient_name, "WHO", 20);
        let channel = longest(&|line: &LogLine| channel_name(line).to_owned(), "VIA", 17);
        let rest = Cells::rest(width, &[time, outcome, recipient, channel]).saturating_sub(1);
        let reason = longest(&reason_text, "WHY", rest);
        let longest_incident = longest(&|line: &LogLine| incident_text(model, line), "INCIDENT", rest);
        let incident = longest_incident.min(rest.saturating_sub(reason).max(rest / 2));
        Self { time, outcome, recipient, channel, incident, reason: rest - incident }
    }
}

pub(super) fn draw(model: &Model, frame: &mut Frame<'_>, layout: &Layout) {
    let lines = lines(model);
    let columns = Columns::of(model, &lines, rows::width(layout));
    let title = model.settings.theme.title;
    let mut heading = Cells::default();
    heading.left("WHEN", columns.time, title);
    heading.left("OUTCOME", columns.outcome, title);
    heading.left("WHO", columns.recipient, title);
    heading.left("VIA", columns.channel, title);
    heading.left("INCIDENT", columns.incident, title);
    heading.left(if columns.incident > 0 { "WHY" } else { "INCIDENT OR REASON" }, columns.reason, title);
    rows::headings(frame, layout, &heading.line());
    let empty = "no notifications since the TUI started: see incident timelines for earlier ones";
    rows::draw(model, frame, layout, lines.len(), empty, |buffer, area, index| {
        let Some(line) = lines.get(index) else { return };
        buffer.set_line(area.x, area.y, &cells(model, line, &columns), area.width);
    });
}

fn cells(model: &Model, line: &LogLine, columns: &Columns) -> Line<'static> {
    let theme = &model.settings.theme;
    let outcome = Outcome::of(line);
    let (symbol, word, style) = outcome.display(model);
    let body = match outcome {
        Outcome::Cancelled => theme.faint,
        bad if bad.is_bad() => theme.bad,
        _ => theme.plain,
    };
    let mut cells = Cells::default();
    cells.left(&model.settings.seconds(line.at), columns.time, theme.faint);
    let outcome_text = if columns.outcome == 1 { symbol.to_owned() } else { format!("{symbol} {word}") };
    cells.left(&outcome_text, columns.outcome, style);
    cells.left(&recipient_name(line), columns.recipient, body);
    cells.left(channel_name(line), columns.channel, theme.faint);
    if columns.incident > 0 {
        cells.left(&incident_text(model, line), columns.incident, theme.plain);
        cells.left(&reason_text(line), columns.reason, body);
    } else {
        // The incident and the reason share one column. After the incident number, show the reason for a bad
        // outcome, and the title otherwise.
        let number = line.number.map(|number| format!("#{number} ")).unwrap_or_default();
        let text = if outcome.is_bad() {
            format!("{number}{}", reason_text(line))
        } else {
            incident_text(model, line)
        };
        cells.left(&text, columns.reason, body);
    }
    cells.line()
}
