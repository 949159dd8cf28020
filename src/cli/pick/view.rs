//! Draws the prompt for incidents: the question, rows and keys.

use ratatui::buffer::Buffer;
use ratatui::layout::Rect;
use ratatui::style::{Color, Modifier, Style};

use super::model::{Model, Row};

/// Maximum number of rows; prompt and keys take two more lines.
const ROWS_MAX: u16 = 10;

/// Height of the prompt on a terminal with this many lines.
pub(super) fn height(model: &Model, terminal: u16) -> u16 {
    let rows = u16::try_from(model.picker.choices.len()).unwrap_or(ROWS_MAX).clamp(1, ROWS_MAX);
    (rows + 2).min(terminal.max(3))
}

/// Returns the column of the cursor.
pub(super) fn draw(model: &Model, area: Rect, buffer: &mut Buffer) -> u16 {
    let width = usize::from(area.width);
    let asked = format!("{} ", model.title);
    let bold = Style::new().add_modifier(Modifier::BOLD);
    let (after, _) = buffer.set_stringn(area.x, area.y, &asked, width, bold);
    let room = usize::from(area.right().saturating_sub(after));
    let input = &model.picker.input;
    buffer.set_stringn(after, area.y, input.value(), room, Style::new());

    let lines = area.height.saturating_sub(2);
    let rows = model.picker.choices.iter().map(|(_, row)| row);
    let number = rows.clone().map(|row| row.number).max().unwrap_or(0).to_string().len();
    let service = rows.map(|row| row.service.chars().count()).max().unwrap_or(0).min(16);
    for ((here, place, (_, it)), y) in model.picker.visible(usize::from(lines)).zip(area.y + 1..) {
        let marked = model.marked.as_ref().map(|marked| marked.contains(&place));
        let text = line(it, here, marked, (number, service));
        let style = if here { Style::new().add_modifier(Modifier::REVERSED) } else { Style::new() };
        buffer.set_stringn(area.x, y, &text, width, style);
        if !here && let Some(color) = color(&it.status) {
            let start = 2 + if marked.is_some() { 4 } else { 0 } + number + 3;
            let start = area.x.saturating_add(u16::try_from(start).unwrap_or(u16::MAX)).min(area.right());
            let end = start.saturating_add(u16::try_from(it.status.len()).unwrap_or(0)).min(area.right());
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

fn line(it: &Row, here: bool, marked: Option<bool>, (number, service): (usize, usize)) -> String {
    let cursor = if here { "> " } else { "  " };
    let mark = match marked {
        Some(true) => "[x] ",
        Some(false) => "[ ] ",
        None => "",
    };
    let number_ = format!("#{}", it.number);
    let name: String = it.service.chars().take(service).collect();
    let number = number + 1;
    format!("{cursor}{mark}{number_:<number$}  {:<12}  {name:<service$}  {}", it.status, it.title)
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
    fn several_have_marks() {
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
    fn one_has_none_and_what_is_typed_is_shown() {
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
    fn no_size_is_too_small() {
        let (model, _) = after_keys(true, "");
        for (width, height) in [(0, 3), (1, 1), (5, 2), (20, 3), (300, 40)] {
            assert_eq!(drawn(&model, width, height).len(), usize::from(height));
        }
        assert_eq!(height(&model, 24), 5);
        assert_eq!(height(&model, 4), 4);
    }
}
