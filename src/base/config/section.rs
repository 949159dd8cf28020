//! Reads a TOML file key by key, and collects all errors, including unknown keys.

use std::cell::RefCell;
use std::ops::{Range, RangeInclusive};

use toml::de::{DeTable, DeValue};

use super::problem::{Error, Problem};
use super::suggest::nearest;

/// Maximum number of characters of an invalid value to quote in an error.
const SHOWN_CHARS_MAX: usize = 200;

#[derive(Debug)]
pub struct Reader<'a> {
    file: &'a str,
    text: &'a str,
    problems: RefCell<Vec<Problem>>,
}

/// A table in the file. [`Section::finish`] reports any keys that were not read.
#[derive(Debug)]
pub struct Section<'r, 'a> {
    reader: &'r Reader<'a>,
    /// The table's name as written between the brackets. Empty for the top level.
    path: String,
    table: Option<&'r DeTable<'a>>,
    read_keys: Vec<&'static str>,
}

impl<'a> Reader<'a> {
    /// Creates a reader for `text`. `file` is the file name to show in error messages.
    pub fn new(file: &'a str, text: &'a str) -> Self {
        Self { file, text, problems: RefCell::default() }
    }

    /// Reads the whole file with `read`.
    ///
    /// # Errors
    /// Returns all errors found in the file, in order of position.
    pub fn read<T>(self, read: impl FnOnce(&mut Section<'_, 'a>) -> T) -> Result<T, Error> {
        let table = match DeTable::parse(self.text) {
            Ok(table) => table,
            Err(error) => {
                let message = error.message().lines().collect::<Vec<_>>().join(", ");
                self.report(error.span().unwrap_or(0..0), message, super::find_hidden_space(self.text));
                return Err(Error::Invalid(self.problems.into_inner()));
            }
        };
        let mut top = Section {
            reader: &self,
            path: String::new(),
            table: Some(table.get_ref()),
            read_keys: Vec::new(),
        };
        let value = read(&mut top);
        top.finish();
        let mut problems = self.problems.into_inner();
        problems.sort_by_key(|problem| (problem.line, problem.column));
        if problems.is_empty() { Ok(value) } else { Err(Error::Invalid(problems)) }
    }

    fn report(&self, span: Range<usize>, message: String, hint: Option<String>) {
        let problem = Problem::at(self.file, self.text, span, message, hint);
        self.problems.borrow_mut().push(problem);
    }
}

impl<'r, 'a> Section<'r, 'a> {
    /// Parses the string value of `key`. An error from `parse` should describe what would be valid.
    pub fn text<T>(&mut self, key: &'static str, parse: impl FnOnce(&str) -> Result<T, String>) -> Option<T> {
        let (span, value) = self.take(key)?;
        self.parse_value(key, span, value, parse)
    }

    /// Parses a list of strings. A single string is treated as a list of one.
    pub fn texts<T>(
        &mut self,
        key: &'static str,
        parse: impl Fn(&str) -> Result<T, String>,
    ) -> Option<Vec<T>> {
        let (span, value) = self.take(key)?;
        let Some(items) = value.as_array() else {
            return self.parse_value(key, span, value, parse).map(|one| vec![one]);
        };
        items.iter().map(|item| self.parse_value(key, item.span(), item.get_ref(), &parse)).collect()
    }

    pub fn integer(&mut self, key: &'static str, range: RangeInclusive<u64>) -> Option<u64> {
        let (span, value) = self.take(key)?;
        let number = value
            .as_integer()
            .and_then(|digits| u64::from_str_radix(&digits.as_str().replace('_', ""), digits.radix()).ok());
        match number.filter(|number| range.contains(number)) {
            Some(number) => Some(number),
            None => {
                let message = format!("invalid value for `{key}`: {}", describe(value));
                let hint = format!("expected a whole number from {} to {}", range.start(), range.end());
                self.reader.report(span, message, Some(hint));
                None
            }
        }
    }

    pub fn boolean(&mut self, key: &'static str) -> Option<bool> {
        let (span, value) = self.take(key)?;
        let flag = value.as_bool();
        if flag.is_none() {
            let hint = "expected true or false, without quotes".to_owned();
            self.reader.report(span, format!("invalid value for `{key}`: {}", describe(value)), Some(hint));
        }
        flag
    }

    /// Marks `key` as known without reading it, because another reader of the same file handles it.
    pub fn ignore(&mut self, key: &'static str) {
        self.read_keys.push(key);
    }

    /// Returns the table `key`, or an empty section if it is absent.
    pub fn section(&mut self, key: &'static str) -> Section<'r, 'a> {
        let path = self.join(key);
        let table = self.take(key).and_then(|(span, value)| {
            let table = value.as_table();
            if table.is_none() {
                let hint = format!("expected a table: put [{path}] on its own line, followed by its keys");
                self.reader.report(
                    span,
                    format!("invalid value for `{key}`: {}", describe(value)),
                    Some(hint),
                );
            }
            table
        });
        Section { reader: self.reader, path, table, read_keys: Vec::new() }
    }

    /// Returns the subtables of the table `key`, sorted by name. The user chooses their names.
    pub fn named(&mut self, key: &'static str) -> Vec<(String, Section<'r, 'a>)> {
        let outer = self.section(key);
        let mut found = Vec::new();
        for (name, value) in outer.table.into_iter().flatten() {
            let path = outer.join(name.get_ref());
            let table = value.get_ref().as_table();
            if table.is_none() {
                let message =
                    format!("invalid value for `{}`: {}", name.get_ref(), describe(value.get_ref()));
                self.reader.report(value.span(), message, Some(format!("expected a table: [{path}]")));
            }
            let section = Section { reader: self.reader, path, table, read_keys: Vec::new() };
            found.push((name.get_ref().to_string(), section));
        }
        found
    }

    /// Parses the string values in the table `key`, and returns them sorted by name. The user chooses the names.
    /// `parse` receives each name and its value.
    pub fn entries<T>(
        &mut self,
        key: &'static str,
        parse: impl Fn(&str, &str) -> Result<T, String>,
    ) -> Vec<(String, T)> {
        let table = self.section(key);
        let entry =
            |(name, value): (&toml::Spanned<std::borrow::Cow<'a, str>>, &toml::Spanned<DeValue<'a>>)| {
                let name: &str = name.get_ref();
                let parsed = table.parse_value(name, value.span(), value.get_ref(), |text| parse(name, text));
                Some((name.to_owned(), parsed?))
            };
        table.table.into_iter().flatten().filter_map(entry).collect()
    }

    pub fn is_present(&self) -> bool {
        self.table.is_some()
    }

    /// Whether this table contains `key`, regardless of whether its value is valid.
    pub fn has(&self, key: &str) -> bool {
        self.table.is_some_and(|table| table.contains_key(key))
    }

    /// Whether the value of `key` is a boolean. Use this for keys that accept either a boolean or a string.
    pub fn has_boolean(&self, key: &str) -> bool {
        self.table.and_then(|table| table.get(key)).is_some_and(|value| value.get_ref().as_bool().is_some())
    }

    /// Reports that `key` is missing, or conflicts with other keys.
    pub fn report_key(&self, key: &str, message: impl Into<String>, hint: impl Into<String>) {
        let span = self.table.and_then(|table| table.get_key_value(key)).map(|(key, _)| key.span());
        let span = span.or_else(|| self.first_span()).unwrap_or(0..0);
        self.reader.report(span, message.into(), Some(hint.into()));
    }

    /// Reports an error if only one of the two keys is set.
    pub fn require_both(&self, one: &str, other: &str) {
        if self.has(one) != self.has(other) {
            let present = if self.has(one) { one } else { other };
            let message = format!("`{one}` and `{other}` must be set together");
            self.report_key(present, message, "set both or neither");
        }
    }

    /// Reports unknown keys.
    pub fn finish(&self) {
        for key in self.table.into_iter().flat_map(|table| table.keys()) {
            let name: &str = key.get_ref();
            if self.read_keys.contains(&name) {
                continue;
            }
            let place = if self.path.is_empty() { String::new() } else { format!(" in [{}]", self.path) };
            let hint = match nearest(name, self.read_keys.iter().copied()) {
                Some(suggestion) => format!("did you mean `{suggestion}`?"),
                None => format!("known keys: {}", self.read_keys.join(", ")),
            };
            self.reader.report(key.span(), format!("unknown key `{name}`{place}"), Some(hint));
        }
    }

    fn take(&mut self, key: &'static str) -> Option<(Range<usize>, &'r DeValue<'a>)> {
        self.read_keys.push(key);
        self.table?.get(key).map(|value| (value.span(), value.get_ref()))
    }

    fn parse_value<T>(
        &self,
        key: &str,
        span: Range<usize>,
        value: &DeValue<'_>,
        parse: impl FnOnce(&str) -> Result<T, String>,
    ) -> Option<T> {
        let parsed = match value.as_str() {
            Some(text) => parse(text),
            None => Err("expected a quoted string".to_owned()),
        };
        parsed
            .map_err(|hint| {
                self.reader.report(
                    span,
                    format!("invalid value for `{key}`: {}", describe(value)),
                    Some(hint),
                )
            })
            .ok()
    }

    fn join(&self, key: &str) -> String {
        if self.path.is_empty() { key.to_owned() } else { format!("{}.{key}", self.path) }
    }

    fn first_span(&self) -> Option<Range<usize>> {
        self.table?.keys().map(toml::Spanned::span).min_by_key(|span| span.start)
    }
}

fn describe(value: &DeValue<'_>) -> String {
    match value {
        DeValue::String(text) => {
            let text = crate::error_text::hide_passwords_in_value(text);
            let beginning: String = text.chars().take(SHOWN_CHARS_MAX).collect();
            format!("{beginning:?}{}", if beginning.len() < text.len() { "…" } else { "" })
        }
        DeValue::Integer(number) => number.as_str().to_owned(),
        DeValue::Float(number) => number.as_str().to_owned(),
        DeValue::Boolean(flag) => flag.to_string(),
        DeValue::Datetime(at) => at.to_string(),
        DeValue::Array(_) => "a list".to_owned(),
        DeValue::Table(_) => "a table".to_owned(),
    }
}
