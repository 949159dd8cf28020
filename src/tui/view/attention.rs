//! The announcement lines above the list: a database outage, a responder request, a handoff or a cover request.

use pd_base::text::count_of;
use ratatui::Frame;
use ratatui::layout::Rect;
use ratatui::text::{Line, Span};

use super::cells::{key_hint, put};
use crate::keys::Action;
use crate::model::Model;
use crate::text::{clean, cut, width};

const OUTAGE_LABEL: &str = "OUTAGE";

pub(super) struct Announcement {
    label: &'static str,
    text: String,
    /// The key hints. Unlike `text`, they are never truncated.
    keys: String,
}

pub(super) fn lines(model: &Model) -> Vec<Announcement> {
    let mut lines = Vec::from_iter(outage(model));
    if model.shows_list() {
        lines.extend([responder_request(model), handoff(model), cover_request(model)].into_iter().flatten());
    }
    lines
}

/// Returns the outage banner, which appears on every screen.
fn outage(model: &Model) -> Option<Announcement> {
    let process = &model.data.status.as_ref()?.process;
    let banner = process.buffer.as_ref()?.banner(&process.node)?;
    Some(Announcement { label: OUTAGE_LABEL, text: clean(&banner), keys: String::new() })
}

fn responder_request(model: &Model) -> Option<Announcement> {
    // Prefer the incident under the cursor if it has a request, because the join and decline keys act on that
    // incident.
    let current = model.current().filter(|incident| model.data.requests.contains(&incident.number));
    let incident = current.or(model.data.first_request())?;
    let request = incident.responder(model.data.me())?;
    let message = if request.message.is_empty() { &incident.title } else { &request.message };
    Some(Announcement {
        label: "request",
        text: format!("{} needs you on #{}: {message}", request.requester, incident.number),
        keys: reply_keys(model),
    })
}

/// Returns the key hints for replying to a responder request: `J join, D decline`.
pub(super) fn reply_keys(model: &Model) -> String {
    let join = key_hint(&model.settings, Action::Join, "join");
    format!("{join}, {}", key_hint(&model.settings, Action::Decline, "decline"))
}

/// Announces a handoff until the user has opened the "me" screen, where the handoff is shown in full.
fn handoff(model: &Model) -> Option<Announcement> {
    let overview = model.overview.get().filter(|_| model.overview.has_unseen_handoff())?;
    let mut parts = Vec::new();
    if !overview.handed_over.is_empty() {
        parts.push(count_of(overview.handed_over.len(), "incident"));
    }
    if let Some(note) = overview.handoff_notes().next() {
        parts.push(format!("note from {}: {}", note.author, clean(&note.text)));
    }
    let keys = key_hint(&model.settings, Action::Me, "to read");
    (!parts.is_empty()).then(|| Announcement { label: "handoff", text: parts.join("; "), keys })
}

fn cover_request(model: &Model) -> Option<Announcement> {
    let mut requests = model.overview.get()?.cover_requests.iter();
    let request = requests.find(|request| Some(request.user.id.as_str()) != model.data.me())?;
    Some(Announcement {
        label: "cover",
        text: format!("{}, {}", request.reference().name, model.settings.period(request.period, model.now)),
        keys: key_hint(&model.settings, Action::AcceptCover, "to accept"),
    })
}

pub(super) fn draw(model: &Model, frame: &mut Frame<'_>, area: Rect) {
    let theme = &model.settings.theme;
    for (row, announcement) in (0..area.height).zip(lines(model)) {
        let label = format!(" {:<7}  ", announcement.label);
        let keys =
            if announcement.keys.is_empty() { String::new() } else { format!(" ({})", announcement.keys) };
        let text =
            cut(&announcement.text, usize::from(area.width).saturating_sub(width(&label) + width(&keys)));
        let label_style = if announcement.label == OUTAGE_LABEL { theme.bad } else { theme.key };
        let spans = vec![Span::styled(label, label_style), Span::raw(text), Span::styled(keys, theme.key)];
        put(frame.buffer_mut(), area, row, &Line::from(spans));
    }
}
