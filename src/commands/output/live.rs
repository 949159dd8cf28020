//! Live output, which is either streamed one object at a time or redrawn in place.

use anstream::ColorChoice;
use pd_base::time::Timestamp;

use super::super::error::CliError;
use super::{Column, Format, Item, Output, Tone, csv, escape_json, id_of, table, yaml};

impl Output {
    /// Writes one object from a stream on its own line.
    ///
    /// # Errors
    /// Returns an error if writing fails, a column is unknown, or a filter or template fails.
    pub(crate) fn print_item<T>(
        &mut self,
        kind: &str,
        item: &impl Item<T>,
        columns: &[Column<T>],
        now: Timestamp,
    ) -> anyhow::Result<()> {
        if self.options.sort.is_some() {
            let hint = "remove --sort, or run without live updates";
            return Err(CliError::usage("live output cannot be sorted", hint).into());
        }
        let columns = &table::fill(columns, std::slice::from_ref(item));
        if self.filter_and_sort(1, columns, now)?.is_empty() {
            return Ok(());
        }
        let item = &serde_json::to_value(item)?;
        if self.options.quiet {
            return Ok(self.text(&id_of(item))?);
        }
        if let Some(transformation) = self.options.transformation.clone() {
            let text = self.transform(&transformation, item, now)?;
            return Ok(self.write_exact(&text)?);
        }
        let times = self.time_format(now);
        let text = match self.format() {
            Format::Name => format!("{kind}/{}", id_of(item)),
            Format::Json | Format::Jsonl => escape_json(&item.to_string()),
            Format::Yaml => format!("---\n{}", yaml(item)?),
            Format::Csv => {
                let header = self.options.header && !std::mem::replace(&mut self.is_header_written, true);
                let audience = self.csv_audience();
                let text =
                    csv::columns(&[0], &self.select_columns(columns, true)?, &times, header, audience)?;
                return Ok(self.write_exact(&text)?);
            }
            format @ (Format::Table | Format::Wide) => {
                let columns = self.select_columns(columns, format == Format::Wide)?;
                if self.terminal {
                    table::spaced(0, &columns, &times)
                } else {
                    table::tabbed(&[0], &columns, &times)
                }
            }
        };
        Ok(self.text(&text)?)
    }

    /// Whether the output is human-readable text on a terminal, and so can be redrawn.
    pub(crate) fn can_redraw(&self) -> bool {
        self.terminal && self.is_text()
    }

    /// Redraws a list in place, with a footer line below it. Rows that do not fit are replaced by a count.
    ///
    /// # Errors
    /// Returns an error if writing fails or a column is unknown.
    pub(crate) fn redraw<T>(
        &mut self,
        items: &[impl Item<T>],
        columns: &[Column<T>],
        footer: &str,
        now: Timestamp,
    ) -> anyhow::Result<()> {
        let columns = &table::fill(columns, items);
        let rows = self.filter_and_sort(items.len(), columns, now)?;
        let columns = self.select_columns(columns, self.format() == Format::Wide)?;
        let rows_max = super::terminal_size().1.saturating_sub(4).max(1);
        let shown = &rows[..rows.len().min(rows_max)];
        let table = table::fitted(shown, &columns, &self.time_format(now), self.options.header, None);
        let more = rows.len() - shown.len();
        let more = if more > 0 { format!("… and {more} more\n") } else { String::new() };
        let mut text = format!("{table}{more}{}", Tone::Faint.paint(footer));
        if self.data.current_choice() == ColorChoice::Never {
            text = anstream::adapter::strip_str(&text).to_string();
        }
        // To avoid flicker, draw over the old content and then clear what is left, instead of clearing first.
        let clear_screen = if std::mem::replace(&mut self.is_header_written, true) { "" } else { "\x1b[2J" };
        let lines = text.lines().map(|line| format!("{line}\x1b[K\r\n")).collect::<String>();
        self.raw(format!("\x1b[?2026h{clear_screen}\x1b[H{lines}\x1b[J\x1b[?2026l").as_bytes())?;
        Ok(())
    }
}
