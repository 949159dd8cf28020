//! Code shared by `pd import people` and `pd import rota`: reading the file, reporting its errors, and asking for
//! confirmation.

use std::io::Read as _;
use std::path::PathBuf;

use pd_commands::error::CliError;
use pd_commands::output::escape;
use pd_commands::session::Session;
use pd_import::spreadsheet::{FILE_BYTES_MAX, Problems, TableOptions};

#[derive(Debug, clap::Args)]
pub(super) struct Source {
    /// File to import, or `-` for standard input
    #[arg(value_name = "FILE")]
    file: PathBuf,
    /// Worksheet to read, if the workbook has several
    #[arg(long, value_name = "NAME")]
    sheet: Option<String>,
    /// Read a column under another name, or ignore it if NAME is empty (repeatable)
    #[arg(long, value_name = "HEADER=NAME", value_parser = parse_rename)]
    column: Vec<(String, String)>,
}

impl Source {
    /// Reads the file, stopping one byte past the size limit. This is enough to detect an oversized file without
    /// reading all of it.
    pub(super) fn bytes(&self) -> anyhow::Result<Vec<u8>> {
        let mut bytes = Vec::new();
        let limit = FILE_BYTES_MAX as u64 + 1;
        let read = if self.file.as_os_str() == "-" {
            std::io::stdin().lock().take(limit).read_to_end(&mut bytes)
        } else {
            std::fs::File::open(&self.file).and_then(|file| file.take(limit).read_to_end(&mut bytes))
        };
        read.map_err(|error| {
            CliError::usage(
                format!("cannot read {}: {error}", self.file.display()),
                "check the path and file permissions",
            )
        })?;
        Ok(bytes)
    }

    pub(super) fn table_options(&self) -> TableOptions {
        TableOptions { sheet: self.sheet.clone(), renames: self.column.clone() }
    }

    pub(super) fn rejection(&self, problems: &Problems) -> CliError {
        let lines: Vec<String> = problems.lines().iter().map(|line| escape(line)).collect();
        CliError::failed(format!(
            "nothing was imported from {}:\n  {}",
            self.file.display(),
            lines.join("\n  ")
        ))
    }
}

fn parse_rename(text: &str) -> Result<(String, String), &'static str> {
    let (header, name) = text.split_once('=').ok_or("expected HEADER=NAME, such as Wer=name")?;
    Ok((header.to_owned(), name.to_owned()))
}

pub(super) fn print_notes(session: &mut Session, notes: &[String]) {
    for note in notes {
        session.out.note(&format!("note: {}", escape(note)));
    }
}

/// Asks for confirmation on a terminal. Without a terminal, the import proceeds.
pub(super) fn confirm(session: &mut Session) -> anyhow::Result<()> {
    if session.out.confirm("Import?")? {
        Ok(())
    } else {
        Err(CliError::failed("canceled; no changes were made").into())
    }
}
