//! Details of an incident: its summary, alerts, recent changes, earlier occurrences and timeline.

use pd_base::text::count_of;
use ratatui::Frame;
use ratatui::layout::Rect;
use ratatui::style::Style;
use ratatui::text::{Line, Span};

use super::cells::{excerpt, indented, key_hint, link, put, rule};
use super::{summary, timeline};
use crate::keys::Action;
use crate::model::detail::{Alert, Loaded};
use crate::model::summary::{AlertGroup, Summary};
use crate::model::{Detail, Incident, Model};
use crate::text::{age, paragraphs};

/// Maximum number of alerts or alert groups listed while the details are folded.
const FOLDED_ALERTS_MAX: usize = 5;
/// Maximum number of lines shown for an incident's only alert while the details are folded. The alert's links are
/// shown first.
const FOLDED_LINES_MAX: usize = 6;

pub(crate) fn lines(model: &Model, width: u16) -> Vec<Line<'static>> {
    let (Some(incident), Some(detail)) = (model.current(), &model.detail) else { return Vec::new() };
    let columns = usize::from(width);
    let mut sections =
        vec![(alerts_title(model, incident, detail), alerts(model, incident, detail, columns))];
    if let Some(summary) = &detail.summary {
        sections.push(("recent changes".to_owned(), changes(model, summary, columns)));
        sections.push(("earlier occurrences".to_owned(), earlier(model, summary, detail, columns)));
    }
    sections.push(("timeline".to_owned(), timeline::lines(model, width)));

    let mut lines = summary::lines(model, incident, detail, columns);
    for (title, body) in sections.into_iter().filter(|(_, body)| !body.is_empty()) {
        lines.push(rule(&model.settings, &title, true, columns));
        lines.extend(body);
    }
    lines
}

fn alerts_title(model: &Model, incident: &Incident, detail: &Detail) -> String {
    let hint =
        key_hint(&model.settings, Action::Unfold, if detail.is_unfolded { "to fold" } else { "to unfold" });
    format!("{} ({hint})", count_of(alert_count(incident), "alert"))
}

fn alert_count(incident: &Incident) -> usize {
    usize::try_from(incident.alerts).unwrap_or(usize::MAX)
}

fn alerts(model: &Model, incident: &Incident, detail: &Detail, width: usize) -> Vec<Line<'static>> {
    let theme = &model.settings.theme;
    let groups = detail.summary.as_ref().map_or(&[][..], |summary| &summary.alert_groups);
    if !detail.is_unfolded && incident.alerts > 1 && !groups.is_empty() {
        let shown = &groups[..groups.len().min(FOLDED_ALERTS_MAX)];
        let mut lines: Vec<_> = shown.iter().flat_map(|similar| group(model, similar, width)).collect();
        let hidden = alert_count(incident).saturating_sub(shown.iter().map(|similar| similar.count).sum());
        if shown.len() < groups.len() {
            lines.push(remark(&format!("and {}", count_of(hidden, "more alert")), theme.faint));
        }
        return lines;
    }
    let alerts = match &detail.alerts {
        Loaded::Loading if model.is_stale() => return vec![remark("unavailable offline", theme.faint)],
        Loaded::Loading => return vec![remark("...", theme.faint)],
        Loaded::Failed(reason) => return vec![remark(&format!("cannot load alerts: {reason}"), theme.bad)],
        Loaded::Ready(alerts) => alerts,
    };
    let shown = if detail.is_unfolded { alerts.len() } else { alerts.len().min(FOLDED_ALERTS_MAX) };
    let mut lines = Vec::new();
    for alert in &alerts[..shown] {
        lines.extend(headline(model, alert, width));
        if detail.is_unfolded {
            lines.extend(fields(model, alert, width));
        } else if alerts.len() == 1 {
            let mut fields = fields(model, alert, width);
            lines.extend(fields.by_ref().take(FOLDED_LINES_MAX));
            if fields.next().is_some() {
                lines.push(remark("  …", theme.faint));
            }
        }
    }
    let hidden = alert_count(incident).saturating_sub(shown);
    if hidden > 0 && shown > 0 {
        let command = format!(": run `pd show {} --all`", incident.number);
        let advice = if detail.is_unfolded { command.as_str() } else { "" };
        lines.push(remark(&format!("and {}{advice}", count_of(hidden, "more alert")), theme.faint));
    }
    lines
}

fn remark(text: &str, style: Style) -> Line<'static> {
    Line::from(Span::styled(format!(" {text}"), style))
}

/// Formats an alert group, as in `40 open  critical: disk full (web-1, web-2 and 38 more)`.
fn group(model: &Model, group: &AlertGroup, width: usize) -> Vec<Line<'static>> {
    let theme = &model.settings.theme;
    let state = match group.open_count {
        0 => format!("{} resolved", group.count),
        open if open == group.count => format!("{open} open"),
        open => format!("{open} of {} open", group.count),
    };
    let text = format!("{}: {} ({})", group.severity, group.summary, group.sources);
    labeled(model, &state, &text, if group.open_count > 0 { theme.plain } else { theme.faint }, width, 2)
}

fn headline(model: &Model, alert: &Alert, width: usize) -> Vec<Line<'static>> {
    let theme = &model.settings.theme;
    let mut text = format!("{}: {}", alert.severity, alert.summary);
    if alert.events > 1 {
        let last = alert.last_event_at.map(|at| format!(", last {} ago", age(model.now, at)));
        text += &format!(" ({} events{})", alert.events, last.unwrap_or_default());
    }
    let (state, style) = if alert.open { ("open", theme.plain) } else { ("resolved", theme.faint) };
    labeled(model, state, &text, style, width, usize::MAX)
}

fn fields<'a>(
    model: &Model,
    alert: &'a Alert,
    width: usize,
) -> impl Iterator<Item = Line<'static>> + use<'a> {
    let faint = model.settings.theme.faint;
    let own = [("source", &alert.source), ("key", &alert.key)].into_iter();
    let own = own.filter(|(_, value)| !value.is_empty()).map(|(name, value)| format!("{name}: {value}"));
    let texts = own
        .chain(alert.details.iter().cloned())
        .flat_map(move |text| paragraphs(&text, width.saturating_sub(4)));
    texts.map(move |text| Line::from(Span::styled(format!("   {text}"), faint)))
}

fn changes(model: &Model, summary: &Summary, width: usize) -> Vec<Line<'static>> {
    let mut lines = Vec::new();
    for change in &summary.changes {
        let url = change.url.as_ref().map(|url| format!(" {url}")).unwrap_or_default();
        let time = model.settings.clock(change.at, model.now);
        lines.extend(labeled(
            model,
            &time,
            &format!("{}{url}", change.summary),
            model.settings.theme.plain,
            width,
            3,
        ));
    }
    lines
}

fn earlier(model: &Model, summary: &Summary, detail: &Detail, width: usize) -> Vec<Line<'static>> {
    let (shown, lines_max) = if detail.is_unfolded { (usize::MAX, usize::MAX) } else { (2, 3) };
    let mut lines = Vec::new();
    for earlier in summary.earlier.iter().take(shown) {
        let label = format!("#{} {}", earlier.number, model.settings.clock(earlier.at, model.now));
        // The outcome may already quote the note.
        let note = earlier.note.as_ref().filter(|note| !earlier.outcome.contains(note.as_str()));
        let text = format!("{}{}", earlier.outcome, note.map(|note| format!(": {note}")).unwrap_or_default());
        lines.extend(labeled(model, &label, &text, model.settings.theme.plain, width, lines_max));
    }
    lines
}

fn labeled(
    model: &Model,
    label: &str,
    text: &str,
    style: Style,
    width: usize,
    lines_max: usize,
) -> Vec<Line<'static>> {
    let label = format!(" {label:<7}  ");
    let texts = excerpt(text, width.saturating_sub(label.len() + 1), lines_max);
    indented(label, model.settings.theme.faint, texts, style)
}

pub(super) fn draw(model: &Model, frame: &mut Frame<'_>, area: Rect) {
    let lines = lines(model, area.width);
    let offset = model.detail.as_ref().map_or(0, |detail| detail.offset);
    for (row, line) in (0..area.height).zip(lines.iter().skip(offset)) {
        put(frame.buffer_mut(), area, row, line);
        // Only a complete URL becomes a link, not a fragment of a wrapped one.
        if let Some(last) = line.spans.last().filter(|_| model.settings.links)
            && model.current().is_some_and(|incident| is_own_url(incident, &last.content))
        {
            let width = u16::try_from(last.width()).unwrap_or(u16::MAX);
            let before = u16::try_from(line.width()).unwrap_or(u16::MAX).saturating_sub(width);
            let link_area = Rect { x: area.x + before, y: area.y + row, width, height: 1 };
            link(frame.buffer_mut(), link_area.intersection(area), &last.content);
        }
    }
}

fn is_own_url(incident: &Incident, text: &str) -> bool {
    let bridge = incident.bridge.as_ref().and_then(|bridge| bridge.conference_url.as_deref());
    incident.html_url == text || bridge == Some(text)
}
