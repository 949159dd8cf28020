//! All output of the command line: data go to standard output, messages to standard error.
//!
//! On a terminal: relative times, fitted columns, a header, colour. Piped: tabs, no header, exact times, nothing cut.
//! Formats for programs are exact; on a terminal, and in tables, control characters are escaped.

mod columns;
mod csv;
pub mod escape;
mod jq;
mod list;
mod live;
mod pager;
mod progress;
mod sandbox;
mod table;
mod template;
mod time;

use std::io::{self, IsTerminal as _, Write as _};

use anstream::{AutoStream, ColorChoice};
use rustix::fs::{FileType, Mode, fchmod, fstat};
use serde::{Deserialize, Serialize};
use serde_json::Value;

pub use self::csv::spreadsheet_csv;
pub(super) use columns::Sort;
use escape::yaml;
pub use escape::{escape, escape_json, escape_lines};
pub(super) use jq::Filter;
pub use progress::Bar;
pub use sandbox::run_if_helper;
pub use table::{Cell, Column, Fit, Item, Tone, column, shrinking, wide, yielding};
pub(super) use template::Template;
pub(super) use time::{TimeFormat, span};

use pd_base::time::Timestamp;

use super::error::CliError;

#[derive(Clone, Copy, PartialEq, Eq, Debug, clap::ValueEnum)]
pub enum Format {
    /// A table or plain text.
    Table,
    /// A table with additional columns.
    Wide,
    /// JSON objects, as in the PagerDuty API.
    Json,
    /// JSON, one object per line.
    Jsonl,
    /// The same objects as YAML.
    Yaml,
    /// All columns, comma-separated.
    Csv,
    /// Type and ID: `incident/Q1A2B3C4D5E6F7`.
    Name,
}

#[derive(Clone, Copy, PartialEq, Eq, Debug, Default, clap::ValueEnum)]
pub enum ColorMode {
    /// Use color on a terminal, unless the environment disables it.
    #[default]
    Auto,
    /// Always use color, even in files and pipes.
    Always,
    /// Never use color.
    Never,
}

/// A transformation of the data, instead of a format.
#[derive(Clone, PartialEq, Eq, Debug, Serialize, Deserialize)]
pub(super) enum Transformation {
    Jq(Filter),
    Template(Template),
}

#[derive(Clone, PartialEq, Eq, Debug, Default)]
pub struct OutputOptions {
    pub(super) format: Option<Format>,
    pub(super) transformation: Option<Transformation>,
    /// Columns of lists, or fields of an object; the default ones if empty.
    pub(super) columns: Vec<String>,
    pub(super) sort: Option<Sort>,
    /// Columns of lists, and the text that they must contain.
    pub(super) filter: Vec<(String, String)>,
    /// Whether text that is longer than the terminal may go through a pager.
    pub(super) pager: bool,
    /// Whether prompts are allowed.
    pub(super) prompts: bool,
    /// Print ids only.
    pub(super) quiet: bool,
    /// Whether columns have a header, on a terminal and in CSV.
    pub(super) header: bool,
    /// Leave cells of CSV as they are, also those that start a formula.
    pub(super) csv_exact: bool,
    pub(super) color: ColorMode,
}

/// Standard output and standard error.
#[derive(Debug)]
pub struct Output {
    options: OutputOptions,
    data: AutoStream<io::Stdout>,
    messages: AutoStream<io::Stderr>,
    terminal: bool,
    /// Whether the header of live output was written.
    is_header_written: bool,
    /// Whether the next text may go through a pager.
    may_page: bool,
}

impl Output {
    pub fn new(wishes: OutputOptions) -> Self {
        let choice = match wishes.color {
            ColorMode::Auto => ColorChoice::Auto,
            ColorMode::Always => ColorChoice::Always,
            ColorMode::Never => ColorChoice::Never,
        };
        let terminal = io::stdout().is_terminal();
        Self {
            options: wishes,
            data: AutoStream::new(io::stdout(), choice),
            messages: AutoStream::new(io::stderr(), choice),
            terminal,
            is_header_written: false,
            may_page: false,
        }
    }

    /// The data's format, by default a table. Filters and templates work on JSON.
    pub fn format(&self) -> Format {
        let usual = if self.options.transformation.is_some() { Format::Json } else { Format::Table };
        self.options.format.filter(|_| self.options.transformation.is_none()).unwrap_or(usual)
    }

    /// For a command whose output is meant for a spreadsheet.
    pub(super) fn default_to_csv(&mut self) {
        self.options.format.get_or_insert(Format::Csv);
    }

    /// Whether output is text for people, not a format for programs.
    pub fn is_text(&self) -> bool {
        !self.options.quiet && matches!(self.format(), Format::Table | Format::Wide)
    }

    /// Whether output has complete objects, for programs.
    pub(super) fn has_whole_objects(&self) -> bool {
        let whole = matches!(self.format(), Format::Json | Format::Jsonl | Format::Yaml);
        !self.options.quiet && (whole || self.options.transformation.is_some())
    }

    /// Whether a list is shown as a table, and not passed to `--jq` or a template.
    pub(super) fn is_table(&self) -> bool {
        self.is_text() && self.options.transformation.is_none()
    }

    /// Whether output is sentences for people: text, without columns of the user's choice.
    pub(super) fn is_prose(&self) -> bool {
        self.is_text() && self.options.columns.is_empty()
    }

    pub(super) fn sorts_or_filters(&self) -> bool {
        self.options.sort.is_some() || !self.options.filter.is_empty()
    }

    /// Whether output is the API's data, unchanged and in the API's order.
    pub(super) fn is_unchanged(&self) -> bool {
        self.options.transformation.is_none() && self.options.columns.is_empty() && !self.sorts_or_filters()
    }

    /// The next text may be long: on a terminal it goes through the user's pager if it does not fit.
    pub fn allow_pager(&mut self) {
        self.may_page = true;
    }

    pub fn is_quiet(&self) -> bool {
        self.options.quiet
    }

    pub(super) fn time_format(&self, now: Timestamp) -> TimeFormat {
        TimeFormat { now, relative: self.terminal && self.is_text(), local: self.is_text() }
    }

    pub fn has_color(&self) -> bool {
        self.messages.current_choice() != ColorChoice::Never
    }

    /// Characters per line of the terminal.
    pub(super) fn width(&self) -> usize {
        terminal_size().0
    }

    /// Writes lines of text, which may have colour; control characters must be escaped already.
    ///
    /// # Errors
    /// The stream fails.
    pub fn text(&mut self, text: &str) -> io::Result<()> {
        if text.is_empty() {
            return self.data.flush();
        }
        let text = text.trim_end_matches('\n');
        if std::mem::take(&mut self.may_page) && self.paged(text)? {
            return Ok(());
        }
        writeln!(self.data, "{text}")?;
        self.data.flush()
    }

    /// Shows `text` in a pager if it does not fit; returns whether it did.
    fn paged(&mut self, text: &str) -> io::Result<bool> {
        let (_, height) = terminal_size();
        if !self.terminal || !self.options.pager || !self.is_text() || text.lines().count() < height {
            return Ok(false);
        }
        let Some(line) = pager::command_line(|name| std::env::var(name).ok()) else { return Ok(false) };
        let plain = self.data.current_choice() == ColorChoice::Never;
        let text = if plain { anstream::adapter::strip_str(text).to_string() } else { text.to_owned() };
        pager::show(&line, &format!("{text}\n"))
    }

    /// Writes output for programs: exact, unless it goes to a terminal.
    ///
    /// # Errors
    /// The stream fails.
    fn write_exact(&mut self, text: &str) -> io::Result<()> {
        if self.terminal { self.text(text) } else { self.raw(text.as_bytes()) }
    }

    fn csv_audience(&self) -> csv::Audience {
        match (self.terminal, self.options.csv_exact) {
            (true, _) => csv::Audience::Terminal,
            (false, false) => csv::Audience::Spreadsheet,
            (false, true) => csv::Audience::Program,
        }
    }

    /// Writes others' text: exact, unless it goes to a terminal.
    pub(super) fn write_untrusted(&mut self, bytes: &[u8]) -> io::Result<()> {
        let shown = || escape::escape_lines(&String::from_utf8_lossy(bytes).replace("\r\n", "\n"));
        if self.terminal { self.text(&shown()) } else { self.raw(bytes) }
    }

    /// Writes bytes as they are.
    ///
    /// # Errors
    /// The stream fails.
    pub fn raw(&mut self, bytes: &[u8]) -> io::Result<()> {
        // Bypasses the stream that strips colour: a page or a script is not text for a terminal.
        let mut stdout = io::stdout().lock();
        stdout.write_all(bytes)?;
        stdout.flush()
    }

    /// The output has keys: if it goes to a file, only the file's owner may read it.
    pub fn restrict_file(&self) {
        let out = io::stdout();
        let is_file = fstat(&out).is_ok_and(|found| FileType::from_raw_mode(found.st_mode).is_file());
        if is_file {
            // Another user's file cannot be changed, and keeps its mode.
            let _ = fchmod(&out, Mode::RUSR | Mode::WUSR);
        }
    }

    /// Applies a filter or template to the data.
    fn transform(&self, shape: &Transformation, value: &Value, now: Timestamp) -> anyhow::Result<String> {
        let option = match shape {
            Transformation::Jq(_) => "--jq",
            Transformation::Template(_) => "--template",
        };
        let color = self.data.current_choice() != ColorChoice::Never;
        let reader = template::Audience { terminal: self.terminal, color };
        sandbox::transform(shape, value, reader, now).map_err(|why| {
            let hint = "use `-o json` to see the input, or `pd help formatting` for examples";
            CliError::usage(format!("{option}: {}", escape(&why)), hint).into()
        })
    }

    /// Writes one object: in a format for programs, or as the text of `describe`.
    ///
    /// # Errors
    /// As [`Output::list`].
    pub fn object(
        &mut self,
        kind: &str,
        object: &(impl Serialize + ?Sized),
        describe: impl FnOnce(&TimeFormat) -> String,
        now: Timestamp,
    ) -> anyhow::Result<()> {
        self.write_object(kind, &serde_json::to_value(object)?, Box::new(describe), now)
    }

    fn write_object(
        &mut self,
        kind: &str,
        object: &Value,
        describe: Box<dyn FnOnce(&TimeFormat) -> String + '_>,
        now: Timestamp,
    ) -> anyhow::Result<()> {
        if let Some(shape) = &self.options.transformation {
            let text = self.transform(shape, object, now)?;
            return Ok(self.write_exact(&text)?);
        }
        let id = id_of(object);
        if self.options.quiet {
            return Ok(self.text(&id)?);
        }
        let text = match self.format() {
            Format::Name => format!("{kind}/{id}"),
            Format::Json => pretty(object),
            Format::Jsonl => escape_json(&object.to_string()),
            Format::Yaml => yaml(object)?,
            format if !self.options.columns.is_empty() => {
                let fields = columns::fields(object, &self.options.columns)?;
                if format == Format::Csv {
                    let reader = self.csv_audience();
                    let text = csv::fields_of(&self.options.columns, &fields, self.options.header, reader)?;
                    return Ok(self.write_exact(&text)?);
                } else {
                    fields.iter().map(|field| escape(field)).collect::<Vec<_>>().join("\t")
                }
            }
            Format::Csv => {
                let text = csv::object(object, self.options.header, self.csv_audience())?;
                return Ok(self.write_exact(&text)?);
            }
            Format::Table | Format::Wide => describe(&self.time_format(now)),
        };
        Ok(self.text(&text)?)
    }

    /// A progress bar for slow work.
    pub fn progress(&self) -> Bar {
        Bar::new(self.is_text())
    }

    /// Whether there is a terminal for prompts.
    pub fn can_prompt(&self) -> bool {
        self.options.prompts && io::stdin().is_terminal() && io::stderr().is_terminal()
    }

    /// Asks a question that is answered with yes or no. Without a terminal the answer is yes.
    ///
    /// # Errors
    /// Standard input fails, or prompts are disabled.
    pub fn confirm(&mut self, question: &str) -> anyhow::Result<bool> {
        if !io::stdin().is_terminal() || !io::stderr().is_terminal() {
            return Ok(true);
        }
        if !self.options.prompts {
            let message = format!("prompts are disabled: {question}");
            return Err(CliError::usage(message, "add --yes, or remove --no-input").into());
        }
        let _ = write!(self.messages, "{question} [y/N] ");
        let _ = self.messages.flush();
        let mut answer = String::new();
        io::stdin().read_line(&mut answer)?;
        Ok(matches!(answer.trim().to_lowercase().as_str(), "y" | "yes"))
    }

    /// Asks for a line of text. Without a terminal it is empty.
    ///
    /// # Errors
    /// Standard input fails.
    pub(super) fn prompt(&mut self, question: &str) -> io::Result<String> {
        let mut answer = String::new();
        if io::stdin().is_terminal() && io::stderr().is_terminal() {
            let _ = write!(self.messages, "{question} ");
            let _ = self.messages.flush();
            io::stdin().read_line(&mut answer)?;
        }
        Ok(answer.trim().to_owned())
    }

    /// Prints a message.
    pub fn note(&mut self, text: &str) {
        // A closed standard error is no reason to fail.
        let _ = writeln!(self.messages, "{text}");
    }

    /// Prints a warning.
    pub fn warn(&mut self, text: &str) {
        let style = anstyle::Style::new().bold().fg_color(Some(anstyle::AnsiColor::Yellow.into()));
        let _ = writeln!(self.messages, "{style}warning:{style:#} {text}");
    }

    /// Prints an error, and perhaps how to solve it.
    pub fn error(&mut self, code: &str, exit: u8, message: &str, hint: Option<&str>) {
        if matches!(self.options.format, Some(Format::Json | Format::Jsonl)) {
            let mut error = serde_json::json!({"code": code, "exit": exit, "message": message});
            if let Some(hint) = hint {
                error["hint"] = hint.into();
            }
            let _ = writeln!(
                self.messages,
                "{}",
                escape_json(&serde_json::json!({ "error": error }).to_string())
            );
            return;
        }
        let bold = anstyle::Style::new().bold();
        let red = bold.fg_color(Some(anstyle::AnsiColor::Red.into()));
        for line in message.lines() {
            // An indented line continues the one before.
            let _ = match line.strip_prefix(' ') {
                Some(_) => writeln!(self.messages, "{}", escape(line)),
                None => writeln!(self.messages, "{red}error:{red:#} {}", escape(line)),
            };
        }
        if let Some(hint) = hint {
            let _ = writeln!(self.messages, "{bold}hint:{bold:#} {hint}");
        }
    }
}

/// The id that `-q` and `-o name` print, of an object of any kind.
fn id_of(object: &Value) -> String {
    escape(object["id"].as_str().unwrap_or_default())
}

/// Indented JSON.
pub fn pretty(value: &Value) -> String {
    escape_json(&format!("{value:#}"))
}

/// Columns and lines of the terminal; 80 and 24 if they are unknown.
fn terminal_size() -> (usize, usize) {
    // Some terminals report a size of zero.
    let size = crossterm::terminal::size().ok().filter(|(columns, lines)| *columns > 0 && *lines > 0);
    size.map_or((80, 24), |(columns, lines)| (columns.into(), lines.into()))
}
