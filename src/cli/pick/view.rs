//! Draws the incident picker: the prompt, the rows and the key hints.

use ratatui::buffer::Buffer;
use ratatui::layout::Rect;
use ratatui::style::{Color, Modifier, Style};

use super::model::{Model, Row};

/// Maximum number of incident rows to show. The prompt and the key hints take two more lines.
const ROWS_MAX: u16 = 10;

/// Returns the picker's height on a terminal with the given number of lines.
pub(super) fn height(model: &Model, terminal: u16) -> u16 {
    let rows = u16::try_from(model.picker.choices.len()).unwrap_or(ROWS_MAX).clamp(1, ROWS_MAX);
    (rows + 2).min(terminal.max(3))
}

/// Draws the picker into `buffer`, and returns the cursor's column.
pub(super) fn draw(model: &Model, area: Rect, buffer: &mut Buffer) -> u16 {
    let width = usize::from(area.width);
    let prompt = format!("{} ", model.title);
    let bold = Style::new().add_modifier(Modifier::BOLD);
    let (after, _) = buffer.set_stringn(area.x, area.y, &prompt, width, bold);
    let room = usize::from(area.right().saturating_sub(after));
    let input = &model.picker.input;
    buffer.set_stringn(after, area.y, input.value(), room, Style::new());

    let lines = area.height.saturating_sub(2);
    let rows = model.picker.choices.iter().map(|(_, row)| row);
    let number = rows.clone().map(|row| row.number).max().unwrap_or(0).to_string().len();
    let service = rows.map(|row| row.service.chars().count()).max().unwrap_or(0).min(16);
    for ((is_current, index, (_, row)), y) in model.picker.visible(usize::from(lines)).zip(area.y + 1..) {
        let marked = model.marked.as_ref().map(|marked| marked.contains(&index));
        let text = line(row, is_current, marked, (number, service));
        let style = if is_current { Style::new().add_modifier(Modifier::REVERSED) } else { Style::new() };
        buffer.set_stringn(area.x, y, &text, width, style);
        if !is_current && let Some(color) = color(&row.status) {
            let start = 2 + if marked.is_some() { 4 } else { 0 } + number + 3;
            let start = area.x.saturating_add(u16::try_from(start).unwrap_or(u16::MAX)).min(area.right());
            let end = start.saturating_add(u16::try_from(row.status.len()).unwrap_or(0)).min(area.right());
            buffer.set_style(Rect::new(start, y, end - start, 1), Style::new().fg(color));
        }
    }
    if model.picker.shown.is_empty() && lines > 0 {
        buffer.set_stringn(area.x, area.y + 1, "  no matches", width, Style::new());
    }
    if area.height > 1 {
        let faint = Style::new().add_modifier(Modifier::DIM);
        buffer.set_stringn(area.x, area.bottom() - 1, keys(model), width, faint);
    }
    let cursor = after.saturating_add(u16::try_from(input.visual_cursor()).unwrap_or(u16::MAX));
    cursor.min(area.right().saturating_sub(1))
}

fn line(row: &Row, is_current: bool, marked: Option<bool>, (number, service): (usize, usize)) -> String {
    let cursor = if is_current { "> " } else { "  " };
    let mark = match marked {
        Some(true) => "[x] ",
        Some(false) => "[ ] ",
        None => "",
    };
    let number_ = format!("#{}", row.number);
    let name: String = row.service.chars().take(service).collect();
    let number = number + 1;
    format!("{cursor}{mark}{number_:<number$}  {:<12}  {name:<service$}  {}", row.status, row.title)
}

fn color(status: &str) -> Option<Color> {
    match status {
        "triggered" => Some(Color::Red),
        "acknowledged" => Some(Color::Yellow),
        "resolved" => Some(Color::Green),
        _ => None,
    }
}

fn keys(model: &Model) -> String {
    let count = format!("{} of {}", model.picker.shown.len(), model.picker.choices.len());
    if let Some(marked) = &model.marked {
        let marked = match marked.len() {
            0 => String::new(),
            marked => format!(", {marked} marked"),
        };
        format!("{count}{marked} · Enter selects, Space marks, Ctrl-A all, Esc cancels; type to search")
    } else {
        format!("{count} · Enter selects, Esc cancels; type to search")
    }
}

#[cfg(test)]
mod tests {
    use pd_tui::testing::row;

    use super::super::model::tests::after_keys;
    use super::*;

    fn drawn(model: &Model, width: u16, height: u16) -> Vec<String> {
        let area = Rect::new(0, 0, width, height);
        let mut buffer = Buffer::empty(area);
        draw(model, area, &mut buffer);
        (0..height).map(|y| row(&buffer, y)).collect()
    }

    #[test]
    fn multi_select_picker_has_checkboxes() {
        assert_eq!(
            drawn(&after_keys(true, "<tab>").0, 70, 5),
            [
                "ack which?",
                "  [x] #14  triggered     database  disk full on db-1",
                "> [ ] #13  acknowledged  checkout  31 % of payments are declined",
                "  [ ] #12  triggered     search    index is behind",
                "3 of 3, 1 marked · Enter selects, Space marks, Ctrl-A all, Esc cancels",
            ]
        );
    }

    #[test]
    fn single_select_picker_displays_search_text_and_no_checkboxes() {
        assert_eq!(
            drawn(&after_keys(false, "pay").0, 60, 5),
            [
                "ack which? pay",
                "> #13  acknowledged  checkout  31 % of payments are declined",
                "",
                "",
                "1 of 3 · Enter selects, Esc cancels; type to search",
            ]
        );
        assert_eq!(drawn(&after_keys(false, "pay!").0, 60, 3)[1], "  no matches");
    }

    #[test]
    fn picker_renders_at_any_terminal_size() {
        let (model, _) = after_keys(true, "");
        for (width, height) in [(0, 3), (1, 1), (5, 2), (20, 3), (300, 40)] {
            assert_eq!(drawn(&model, width, height).len(), usize::from(height));
        }
        assert_eq!(height(&model, 24), 5);
        assert_eq!(height(&model, 4), 4);
    }
}
