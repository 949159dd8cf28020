//! The command line.

use crate::calendar::DAYS_MIN;
use crate::store::StoreKind;

pub(crate) const USAGE: &str =
    "options: [--store sqlite|postgres|cassandra] [--days N] [--seed N] [--program PATH] [--config FILE]";

pub(crate) struct Options {
    pub(crate) store: StoreKind,
    pub(crate) days: u32,
    pub(crate) seed: u64,
    /// The server's binary, if it is not the one that Cargo built.
    pub(crate) program: Option<String>,
    /// Sections to add to the server's configuration.
    pub(crate) config: String,
}

impl Options {
    pub(crate) fn parse(arguments: impl Iterator<Item = String>) -> Result<Self, String> {
        let mut options =
            Self { store: StoreKind::Sqlite, days: 30, seed: 1, program: None, config: String::new() };
        // Cargo passes `--bench` to every benchmark.
        let mut arguments = arguments.filter(|argument| argument != "--bench");
        while let Some(name) = arguments.next() {
            let value = arguments.next().ok_or_else(|| format!("{name} needs a value"))?;
            let invalid = |error: &dyn std::error::Error| format!("{name} {value}: {error}");
            match name.as_str() {
                "--store" => options.store = value.parse().map_err(|error| invalid(&error))?,
                "--days" => options.days = value.parse().map_err(|error| invalid(&error))?,
                "--seed" => options.seed = value.parse().map_err(|error| invalid(&error))?,
                "--config" => {
                    options.config = std::fs::read_to_string(&value).map_err(|error| invalid(&error))?
                }
                "--program" => {
                    // The server runs in another directory, so the path must be absolute.
                    let path = std::fs::canonicalize(&value).map_err(|error| invalid(&error))?;
                    options.program = Some(path.display().to_string());
                }
                _ => return Err(format!("unknown option {name}")),
            }
        }
        if options.days < DAYS_MIN {
            return Err(format!("--days must be at least {DAYS_MIN}"));
        }
        Ok(options)
    }
}
