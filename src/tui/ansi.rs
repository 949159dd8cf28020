//! Renders buffer rows as text with ANSI color codes, for output that is not full-screen.

use anstyle::{AnsiColor, Effects, Style};
use ratatui::buffer::{Buffer, Cell, CellWidth as _};
use ratatui::style::{Color, Modifier};

/// Renders row `y` without trailing spaces.
pub fn row(buffer: &Buffer, y: u16) -> String {
    let mut text = String::new();
    let mut style = Style::new();
    for cell in cells(buffer, y) {
        let next = style_of(cell);
        if next != style {
            text += &format!("{style:#}{next}");
            style = next;
        }
        text += cell.symbol();
    }
    text += &format!("{style:#}");
    text.trim_end().to_owned()
}

/// Returns the cells of a row, skipping those covered by a preceding wide character.
pub fn cells(buffer: &Buffer, y: u16) -> impl Iterator<Item = &Cell> {
    let mut next_free_column = 0;
    let columns = buffer.area.left()..buffer.area.right();
    columns
        .map(move |x| (x, &buffer[(x, y)]))
        .filter(move |(x, cell)| {
            let is_free = *x >= next_free_column;
            if is_free {
                next_free_column = x + cell.cell_width();
            }
            is_free
        })
        .map(|(_, cell)| cell)
}

fn style_of(cell: &Cell) -> Style {
    let color = match cell.fg {
        Color::Red => Some(AnsiColor::Red),
        Color::Green => Some(AnsiColor::Green),
        Color::Yellow => Some(AnsiColor::Yellow),
        Color::Blue => Some(AnsiColor::Blue),
        Color::Magenta => Some(AnsiColor::Magenta),
        Color::Cyan => Some(AnsiColor::Cyan),
        _ => None,
    };
    let effects = [
        (Modifier::BOLD, Effects::BOLD),
        (Modifier::DIM, Effects::DIMMED),
        (Modifier::REVERSED, Effects::INVERT),
    ];
    let effects = effects.into_iter().filter(|(modifier, _)| cell.modifier.contains(*modifier));
    let effects = effects.fold(Effects::new(), |all, (_, effect)| all | effect);
    Style::new().fg_color(color.map(Into::into)).effects(effects)
}
