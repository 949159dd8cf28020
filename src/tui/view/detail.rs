//! Details of an incident: its fields, alerts and timeline.

use ratatui::Frame;
use ratatui::layout::Rect;
use ratatui::text::{Line, Span};

use super::cells::{indented, link, put, rule, status, status_style, urgency};
use super::timeline;
use crate::model::Model;
use crate::model::detail::{Alert, Loaded};
use crate::text::{age, count, paragraphs, wrap};

pub(crate) fn lines(model: &Model, width: u16) -> Vec<Line<'static>> {
    let width = usize::from(width);
    let Some(incident) = model.current() else { return Vec::new() };
    let theme = &model.settings.theme;
    let mut lines = Vec::new();
    for (n, text) in wrap(&incident.headline(), width.saturating_sub(8)).into_iter().enumerate() {
        let before = if n == 0 {
            vec![
                Span::raw(" "),
                status(&model.settings, incident.status),
                Span::raw(" "),
                urgency(&model.settings, incident.high),
                Span::raw(" "),
            ]
        } else {
            vec![Span::raw("       ")]
        };
        let title = Span::styled(text, theme.title);
        lines.push(Line::from(before.into_iter().chain([title]).collect::<Vec<_>>()));
    }
    lines.push(Line::default());
    for (name, value) in incident.fields(&model.settings, model.now) {
        let style = match name {
            "status" => status_style(theme, incident.status),
            "urgency" if incident.high => theme.high,
            "urgency" => theme.low,
            _ => theme.plain,
        };
        let texts = wrap(&value, width.saturating_sub(17));
        lines.extend(indented(format!(" {name:<14} "), theme.faint, texts, style));
    }
    lines.push(Line::default());
    lines.extend(alerts(model, width));
    lines.push(Line::default());
    lines.push(rule(&model.settings, "timeline", true, width));
    lines.extend(timeline::lines(model, u16::try_from(width).unwrap_or(u16::MAX)));
    lines
}

fn alerts(model: &Model, width: usize) -> Vec<Line<'static>> {
    let theme = &model.settings.theme;
    let said = |text: String, style| vec![Line::from(Span::styled(format!(" {text}"), style))];
    let (title, body) = match model.detail.as_ref().map(|detail| &detail.alerts) {
        None | Some(Loaded::Loading) => ("alerts".to_owned(), said("...".to_owned(), theme.faint)),
        Some(Loaded::Failed(reason)) => {
            ("alerts".to_owned(), said(format!("cannot show them: {reason}"), theme.bad))
        }
        Some(Loaded::Ready(all)) => {
            (count(all.len(), "alert"), all.iter().flat_map(|it| alert(model, it, width)).collect())
        }
    };
    [rule(&model.settings, &title, true, width)].into_iter().chain(body).collect()
}

fn alert(model: &Model, alert: &Alert, width: usize) -> Vec<Line<'static>> {
    let theme = &model.settings.theme;
    let state = if alert.open { "open" } else { "over" };
    let style = if alert.open { theme.plain } else { theme.faint };
    let mut text = format!("{} {state}: {}", alert.severity, alert.summary);
    if alert.events > 1 {
        let last = alert.last_event_at.map(|at| format!(", last {} ago", age(model.now, at)));
        text += &format!(" ({} events{})", alert.events, last.unwrap_or_default());
    }
    let mut lines: Vec<_> = wrap(&text, width.saturating_sub(2))
        .into_iter()
        .map(|text| Line::from(Span::styled(format!(" {text}"), style)))
        .collect();
    let own = [("source", &alert.source), ("key", &alert.key)].into_iter();
    let own = own.filter(|(_, value)| !value.is_empty()).map(|(name, value)| format!("{name}: {value}"));
    for text in own.chain(alert.details.iter().cloned()) {
        for text in paragraphs(&text, width.saturating_sub(4)) {
            lines.push(Line::from(Span::styled(format!("   {text}"), theme.faint)));
        }
    }
    lines
}

pub(super) fn draw(model: &Model, frame: &mut Frame<'_>, area: Rect) {
    let offset = model.detail.as_ref().map_or(0, |detail| detail.offset);
    let lines = lines(model, area.width);
    for (row, line) in lines.iter().skip(offset).take(usize::from(area.height)).enumerate() {
        let row = u16::try_from(row).unwrap_or(u16::MAX);
        put(frame.buffer_mut(), area, row, line);
        // The URL of the incident's page, unless it is wrapped.
        if let (true, Some(last)) = (model.settings.links, line.spans.last())
            && model.current().is_some_and(|incident| incident.html_url == last.content)
        {
            let width = u16::try_from(last.width()).unwrap_or(u16::MAX);
            let before = u16::try_from(line.width()).unwrap_or(u16::MAX).saturating_sub(width);
            let words = Rect { x: area.x + before, y: area.y + row, width, height: 1 };
            link(frame.buffer_mut(), words.intersection(area), &last.content);
        }
    }
}
