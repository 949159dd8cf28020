//! Reads people and rotas from CSV, xlsx and iCalendar files.
//!
//! Every part of a file is either used or reported. Anything ambiguous is added to [`Problems`], along with the
//! command-line option that would resolve the ambiguity.
//!
//! `delimited` and `workbook` turn a file into a `table` of text cells, in which `header` finds the columns. `people`
//! reads a row at a time. A rota takes several steps, which `layout` runs in this order:
//!
//! 1. `columns` decides what each column holds, from its header (`remarks`, `slot`) and its values.
//! 2. `cell` lists the possible readings of each cell, and `row_period` accepts a row if each cell has just one.
//! 3. `unused` checks the remaining columns and rows, so that none is silently ignored.
//! 4. `date_order`, `years` and `periods` infer each row's missing details from the other rows.
//! 5. `rota` collects the shifts, and `plausibility` checks them as a whole.

mod calendar;
mod cell;
mod columns;
mod date_order;
mod dates;
mod delimited;
mod directory;
mod header;
mod layout;
pub mod people;
pub mod people_merge;
mod periods;
mod phones;
mod plausibility;
mod problems;
mod remarks;
pub mod rota;
mod row_period;
mod slot;
mod table;
mod team_names;
#[cfg(test)]
mod tests;
mod times;
mod unused;
mod workbook;
mod years;

use unicode_normalization::UnicodeNormalization as _;

pub use dates::DateOrder;
pub use periods::{EndDate, RowLength};
pub use problems::Problems;
pub use times::{Hours, parse_time_of_day};

/// Maximum size of a file.
pub const FILE_BYTES_MAX: usize = 32 << 20;

/// How to find the table in a file.
#[derive(Clone, Debug, Default)]
pub struct TableOptions {
    /// The worksheet to read, if there are several candidates.
    pub sheet: Option<String>,
    /// Renames as `(from, to)` pairs, where `from` is a header, schedule name or team name in the file. If `to` is
    /// empty, the column, schedule or team is ignored.
    pub renames: Vec<(String, String)>,
}

impl TableOptions {
    fn renamed<'a>(&'a self, name: &'a str) -> &'a str {
        let rename = self.renames.iter().find(|(from, _)| fold(from) == fold(name));
        rename.map_or(name, |(_, to)| to.trim())
    }
}

/// Normalizes a name for comparison: lowercase and Unicode-normalized, with single spaces and plain apostrophes.
fn fold(name: &str) -> String {
    let name: String = if name.is_ascii() { name.to_owned() } else { name.nfkc().collect() };
    name.split_whitespace().collect::<Vec<_>>().join(" ").to_lowercase().replace('’', "'")
}
