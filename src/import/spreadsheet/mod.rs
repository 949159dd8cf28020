//! Reads people and rotas from CSV, xlsx and iCalendar files.
//!
//! `delimited` and `workbook` turn a file into a `table` of text cells, in which `header` finds the columns. `people`
//! and `rota` interpret the rows. Anything that could be read in two ways is reported in [`Problems`], never guessed.

mod calendar;
mod dates;
mod delimited;
mod directory;
mod header;
mod layout;
pub mod people;
mod periods;
mod problems;
pub mod rota;
mod table;
#[cfg(test)]
mod tests;
mod workbook;

use unicode_normalization::UnicodeNormalization as _;

pub use dates::{DateOrder, parse_time_of_day};
pub use periods::RowLength;
pub use problems::Problems;

/// Maximum size of a file.
pub const FILE_BYTES_MAX: usize = 32 << 20;

/// How to find the table in a file.
#[derive(Clone, Debug, Default)]
pub struct TableOptions {
    /// The worksheet to read, if several could be meant.
    pub sheet: Option<String>,
    /// Headers or schedule names in the file, and what to read them as. An empty name ignores them.
    pub renames: Vec<(String, String)>,
}

impl TableOptions {
    fn renamed<'a>(&'a self, name: &'a str) -> &'a str {
        let rename = self.renames.iter().find(|(from, _)| fold(from) == fold(name));
        rename.map_or(name, |(_, to)| to.trim())
    }
}

/// The form in which names are compared: lowercase and normalized, with single spaces and plain apostrophes.
fn fold(name: &str) -> String {
    let name: String = if name.is_ascii() { name.to_owned() } else { name.nfkc().collect() };
    name.split_whitespace().collect::<Vec<_>>().join(" ").to_lowercase().replace('’', "'")
}
