//! Writes lists in every output format.

use pd_base::time::Timestamp;
use pd_client::Typed;
use serde_json::Value;

use super::table::{self, FilledColumn, fill};
use super::{Column, Format, Item, Output, columns, csv, escape_json, id_of, pretty, yaml};
use crate::error::CliError;

impl Output {
    /// Validates the requested column names up front, before the command does any work.
    ///
    /// # Errors
    /// Returns an error if a column name is unknown.
    pub(crate) fn check_columns<T>(&self, columns: &[Column<T>]) -> Result<(), CliError> {
        let columns = fill(columns, &[] as &[Typed<T>]);
        columns::check(&columns, &self.options.columns, self.options.sort.as_ref(), &self.options.filter)
    }

    /// Writes a list of objects of one kind.
    ///
    /// # Errors
    /// Returns an error if writing fails, a column is unknown, or a filter or template fails.
    pub fn list<T>(
        &mut self,
        kind: &str,
        items: &[impl Item<T>],
        columns: &[Column<T>],
        now: Timestamp,
    ) -> anyhow::Result<()> {
        self.write_list(
            kind,
            items.len(),
            &|row| serde_json::to_value(&items[row]),
            &fill(columns, items),
            now,
        )
    }

    fn write_list(
        &mut self,
        kind: &str,
        count: usize,
        json_of_row: &dyn Fn(usize) -> serde_json::Result<Value>,
        columns: &[FilledColumn<'_>],
        now: Timestamp,
    ) -> anyhow::Result<()> {
        let rows = self.filter_and_sort(count, columns, now)?;
        let array = || rows.iter().map(|&row| json_of_row(row)).collect::<Result<Value, _>>();
        let lines = |line: &dyn Fn(&Value) -> String| {
            let lines = rows.iter().map(|&row| json_of_row(row).map(|json| line(&json)));
            lines.collect::<Result<Vec<_>, _>>().map(|lines| lines.join("\n"))
        };
        if let Some(transformation) = &self.options.transformation {
            let text = self.transform(transformation, &array()?, now)?;
            return Ok(self.write_exact(&text)?);
        }
        let times = self.time_format(now);
        let text = match self.format() {
            _ if self.options.quiet => lines(&id_of)?,
            Format::Name => lines(&|json| format!("{kind}/{}", id_of(json)))?,
            Format::Json => pretty(&array()?),
            Format::Jsonl => lines(&|json| escape_json(&json.to_string()))?,
            Format::Yaml => yaml(&array()?)?,
            Format::Csv => {
                let columns = self.select_columns(columns, true)?;
                let text = csv::columns(&rows, &columns, &times, self.options.header, self.csv_audience())?;
                return Ok(self.write_exact(&text)?);
            }
            format @ (Format::Table | Format::Wide) => {
                let columns = self.select_columns(columns, format == Format::Wide)?;
                if self.terminal {
                    table::fitted(&rows, &columns, &times, self.options.header, None)
                } else {
                    table::tabbed(&rows, &columns, &times)
                }
            }
        };
        Ok(self.text(&text)?)
    }

    /// Applies `--filter` and `--sort` to `count` rows, and returns the indexes of the remaining rows in order.
    pub(super) fn filter_and_sort(
        &self,
        count: usize,
        columns: &[FilledColumn<'_>],
        now: Timestamp,
    ) -> Result<Vec<usize>, CliError> {
        let rows = columns::filtered((0..count).collect(), columns, &self.options.filter, now)?;
        match &self.options.sort {
            Some(sort) => columns::sorted(rows, columns, sort, now),
            None => Ok(rows),
        }
    }

    /// Returns the columns that the user selected, or the default columns.
    pub(super) fn select_columns<'c, 'a>(
        &self,
        columns: &'c [FilledColumn<'a>],
        wide: bool,
    ) -> Result<Vec<&'c FilledColumn<'a>>, CliError> {
        if self.options.columns.is_empty() {
            return Ok(columns.iter().filter(|column| wide || !column.wide).collect());
        }
        columns::choose(columns, &self.options.columns)
    }
}
