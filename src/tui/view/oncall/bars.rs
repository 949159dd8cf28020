//! The time range, axis and colors of the on-call chart.

use jiff::civil::Time;
use pd_base::time::Timestamp;
use ratatui::buffer::Buffer;
use ratatui::layout::Rect;
use ratatui::style::{Color, Modifier, Style};

use crate::gantt::{Chart, GAP, ICONS, LETTERS, instant};
use crate::model::Model;
use crate::model::oncall_data::TimeRange;
use crate::text::width;
use crate::theme::ThemeName;

/// Returns the visible time range. Unless the chart is scrolled, the range starts about a sixth of its length
/// before the current time.
pub(crate) fn view_window(model: &Model) -> TimeRange {
    let zoom = model.oncall_data.zoom;
    let shift = model.oncall_data.scroll - i64::try_from(zoom.length().as_secs() / 6).unwrap_or(0);
    let at = Timestamp::from_millis(model.now.as_millis().saturating_add(shift * 1000));
    // Start on an hour or day boundary in the user's time zone.
    let start = model.settings.zoned(at).map(|local| {
        if zoom.starts_at_midnight() {
            local.date().to_datetime(Time::midnight())
        } else {
            local.date().at(local.hour(), 0, 0, 0)
        }
    });
    let from = start.and_then(|local| instant(&model.settings.zone, local)).unwrap_or(at);
    TimeRange { from, until: from.plus(zoom.length()) }
}

pub(super) fn chart(model: &Model, columns: u16) -> Chart<'_> {
    let theme = &model.settings.theme;
    let signs = if model.settings.icons { &ICONS } else { &LETTERS };
    Chart {
        window: view_window(model),
        columns,
        glyphs: signs,
        nobody: theme.faint,
        gap: theme.bad.add_modifier(Modifier::REVERSED),
        user: Box::new(move |user| {
            let style = color_of(model, &user.id);
            if model.data.me() == Some(user.id.as_str()) {
                (signs.mine, style.add_modifier(Modifier::BOLD))
            } else {
                (signs.bar, style)
            }
        }),
        is_dense: false,
    }
}

/// Returns the user's color, which is the same everywhere. Two users may share a color.
fn color_of(model: &Model, id: &str) -> Style {
    const DARK: [Color; 4] = [Color::Cyan, Color::Green, Color::Yellow, Color::Magenta];
    const LIGHT: [Color; 4] = [Color::Blue, Color::Indexed(28), Color::Indexed(130), Color::Indexed(90)];
    const COLOR_BLIND: [Color; 4] =
        [Color::Indexed(75), Color::Indexed(208), Color::White, Color::Indexed(250)];
    let colors = match model.settings.theme.name {
        ThemeName::Default => DARK,
        ThemeName::Light => LIGHT,
        ThemeName::ColourBlind => COLOR_BLIND,
        ThemeName::Mono => return model.settings.theme.plain,
    };
    // Hash the ID, so that the color does not depend on which other users exist.
    let hash = id.bytes().fold(0usize, |hash, byte| hash.wrapping_mul(31).wrapping_add(usize::from(byte)));
    Style::new().fg(colors[hash % colors.len()])
}

/// Draws the hour or day labels and a marker for the current time.
pub(super) fn axis(model: &Model, chart: &Chart<'_>, buffer: &mut Buffer, area: Rect) {
    let theme = &model.settings.theme;
    let now = chart.column_of_now(model.now);
    let labels = chart.labels(&model.settings.zone, chart.glyphs.shift_start, now);
    for label in &labels {
        let style = if label.is_day { theme.title } else { theme.faint };
        buffer.set_stringn(area.x + label.columns.start, area.y, &label.text, label.columns.len(), style);
    }
    // Skip the marker if it would overwrite a label. The vertical line through the rows still marks the current
    // time.
    let is_covered =
        |now: &u16| labels.iter().any(|label| label.columns.start < *now && label.columns.contains(now));
    if let Some(column) = now.filter(|now| !is_covered(now)) {
        let mark = if model.settings.icons { "▼" } else { "v" };
        buffer.set_stringn(area.x + column, area.y, mark, 1, theme.key);
    }
}

/// Draws this row's part of the vertical line that marks the current time.
pub(super) fn mark_now(model: &Model, chart: &Chart<'_>, buffer: &mut Buffer, area: Rect) {
    let (Some(column), signs) = (chart.column_of_now(model.now), chart.glyphs) else { return };
    let x = area.x + column;
    // The second half of a wide character is an empty cell.
    let is_second_half =
        column > 0 && buffer.cell((x - 1, area.y)).is_some_and(|cell| width(cell.symbol()) > 1);
    if let Some(cell) = buffer.cell_mut((x, area.y)).filter(|_| !is_second_half) {
        // Do not overwrite names. The line is still visible in the rows above and below.
        let bars = [signs.bar, signs.mine, signs.overridden, signs.nobody, signs.shift_start, GAP, " "];
        if bars.contains(&cell.symbol()) {
            cell.set_symbol(signs.now);
            cell.set_style(model.settings.theme.key);
        }
    }
}

/// Formats a time as `Mon 5 Jan 08:00`, or as `08:00` if it is today.
pub(super) fn local_time(model: &Model, at: Timestamp) -> String {
    model.settings.clock(at, model.now)
}
