//! Parses the lines and components of an iCalendar file, tolerating the quirks of the programs that write them.
//!
//! Invalid lines and unneeded components are skipped, so that one malformed line does not fail the whole file.

/// The maximum number of lines kept per component. Even a very short line takes at least 48 bytes once parsed, so
/// this limit is needed to bound memory use.
pub(super) const LINES_MAX: usize = 20_000;

/// A content line of the form `NAME;PARAMETER=VALUE:VALUE`.
#[derive(Clone, Copy, Debug)]
pub(super) struct Property<'a> {
    /// The name as written, in any letter case.
    pub(super) name: &'a str,
    parameters: &'a str,
    /// The value as written, except that surrounding whitespace is trimmed.
    pub(super) value: &'a str,
}

impl<'a> Property<'a> {
    fn parse(line: &'a str) -> Option<Self> {
        let mut quoted = false;
        let mut bracketed = false;
        let mut name: Option<usize> = None;
        for (at, byte) in line.bytes().enumerate() {
            match byte {
                b';' if name.is_none() => name = Some(at),
                b'"' if name.is_some() => quoted = !quoted,
                // A zone name such as `(UTC+01:00) Berlin` contains a colon, but some programs do not quote it.
                b'(' if name.is_some() => bracketed = true,
                b')' => bracketed = false,
                b':' if !quoted && !bracketed => return Some(Self::split(line, name.unwrap_or(at), at)),
                _ => {}
            }
        }
        let colon = line.find(':')?;
        Some(Self::split(line, name.unwrap_or(colon).min(colon), colon))
    }

    /// Splits `line` at the end of the name and at the colon. Both indices must point to single-byte characters.
    fn split(line: &'a str, name_end: usize, colon: usize) -> Self {
        let parameters = line.get(name_end + 1..colon).unwrap_or_default();
        Self { name: line[..name_end].trim(), parameters, value: line[colon + 1..].trim() }
    }

    pub(super) fn is(&self, name: &str) -> bool {
        self.name.eq_ignore_ascii_case(name)
    }

    pub(super) fn with_value(self, value: &'a str) -> Self {
        Self { value, ..self }
    }

    /// The value of a parameter, without quotes.
    pub(super) fn parameter(&self, name: &str) -> Option<&'a str> {
        let mut quoted = false;
        let is_separator = |c: char| {
            quoted ^= c == '"';
            c == ';' && !quoted
        };
        let mut parameters =
            self.parameters.split(is_separator).filter_map(|parameter| parameter.split_once('='));
        parameters.find(|(key, _)| key.trim().eq_ignore_ascii_case(name)).map(|(_, value)| unquoted(value))
    }
}

/// Trims spaces and quotes.
pub(super) fn unquoted(text: &str) -> &str {
    text.trim().trim_matches('"').trim()
}

/// Everything between a `BEGIN` line and its `END` line, such as an event, a time zone or a task.
#[derive(Clone, Debug)]
pub(super) struct Component<'a> {
    /// The name as written, in any letter case.
    pub(super) name: &'a str,
    /// The calendar that contains this component. A file can have several.
    pub(super) calendar: CalendarInfo<'a>,
    /// The component's own properties, excluding those of nested components.
    pub(super) properties: Vec<Property<'a>>,
    /// Directly nested components. Deeper levels are dropped.
    pub(super) parts: Vec<Component<'a>>,
    /// Total number of lines, including those of nested components and those beyond [`LINES_MAX`].
    pub(super) lines: usize,
}

impl<'a> Component<'a> {
    fn new(name: &'a str, calendar: CalendarInfo<'a>) -> Self {
        Self { name, calendar, properties: Vec::new(), parts: Vec::new(), lines: 0 }
    }

    pub(super) fn is(&self, name: &str) -> bool {
        self.name.eq_ignore_ascii_case(name)
    }

    pub(super) fn all(&self, name: &'static str) -> impl Iterator<Item = &Property<'a>> {
        self.properties.iter().filter(move |property| property.is(name))
    }

    /// Returns the first property with this name that has a non-empty value.
    pub(super) fn property(&self, name: &'static str) -> Option<&Property<'a>> {
        self.all(name).find(|property| !property.value.is_empty())
    }

    /// Returns the value of [`Self::property`], or an empty string if there is none.
    pub(super) fn value(&self, name: &'static str) -> &'a str {
        self.property(name).map_or("", |property| property.value)
    }
}

/// Calendar-level properties, which apply to every component in the calendar.
#[derive(Clone, Copy, Debug, Default)]
pub(super) struct CalendarInfo<'a> {
    /// The calendar's position in the file, starting at 1. It is 0 for components that precede the first calendar.
    pub(super) number: usize,
    /// The `METHOD` property, which says what to do with the events if the calendar is a scheduling message.
    pub(super) method: &'a str,
    /// The default zone for times that do not specify one.
    pub(super) zone: &'a str,
    /// The `X-WR-CALNAME` property.
    pub(super) name: &'a str,
    /// The `PRODID` property.
    pub(super) product: &'a str,
}

/// Iterates over the components of all calendars in a text.
#[derive(Debug)]
pub(super) struct Components<'a> {
    lines: std::str::Lines<'a>,
    calendar: CalendarInfo<'a>,
    open: Option<Component<'a>>,
    /// Nesting depth inside `open`.
    depth: usize,
    /// Whether the text ends before the last calendar is closed.
    pub(super) truncated: bool,
}

impl<'a> Components<'a> {
    /// Creates an iterator over `text`, which must already be [`unfolded`].
    pub(super) fn new(text: &'a str) -> Self {
        Self {
            lines: text.lines(),
            calendar: CalendarInfo::default(),
            open: None,
            depth: 0,
            truncated: false,
        }
    }

    /// Opens a component. If that implicitly closes the previous component, returns the previous component.
    fn begin(&mut self, name: &'a str) -> Option<Component<'a>> {
        if name.eq_ignore_ascii_case("VCALENDAR") {
            self.calendar = CalendarInfo { number: self.calendar.number + 1, ..CalendarInfo::default() };
            self.depth = 0;
            self.truncated = true;
            return self.open.take();
        }
        match &mut self.open {
            // Nest only if the names differ. An event inside an event means that the first one's `END` line is
            // missing.
            Some(open) if !open.is(name) => {
                self.depth += 1;
                if self.depth == 1 && open.lines <= LINES_MAX {
                    open.parts.push(Component::new(name, self.calendar));
                }
                None
            }
            _ => {
                self.depth = 0;
                self.open.replace(Component::new(name, self.calendar))
            }
        }
    }

    fn end(&mut self, name: &'a str) -> Option<Component<'a>> {
        let calendar = name.eq_ignore_ascii_case("VCALENDAR");
        self.truncated &= !calendar;
        if self.depth > 0 && !calendar && !self.open.as_ref().is_some_and(|open| open.is(name)) {
            self.depth -= 1;
            return None;
        }
        self.depth = 0;
        self.open.take()
    }

    fn property(&mut self, property: Property<'a>) {
        match (&mut self.open, self.depth) {
            (Some(open), _) if open.lines > LINES_MAX => {}
            (Some(open), 0) => open.properties.push(property),
            (Some(open), 1) => {
                open.parts.last_mut().into_iter().for_each(|part| part.properties.push(property))
            }
            (Some(_), _) => {}
            (None, _) if property.is("METHOD") => self.calendar.method = property.value,
            (None, _) if property.is("X-WR-TIMEZONE") => self.calendar.zone = property.value,
            (None, _) if property.is("X-WR-CALNAME") => self.calendar.name = property.value,
            (None, _) if property.is("PRODID") => self.calendar.product = property.value,
            (None, _) => {}
        }
    }
}

impl<'a> Iterator for Components<'a> {
    type Item = Component<'a>;

    fn next(&mut self) -> Option<Component<'a>> {
        while let Some(line) = self.lines.next() {
            let Some(property) = Property::parse(line) else { continue };
            if let Some(open) = &mut self.open {
                open.lines += 1;
            }
            let ended = if property.is("BEGIN") {
                self.begin(property.value)
            } else if property.is("END") {
                self.end(property.value)
            } else {
                self.property(property);
                None
            };
            if ended.is_some() {
                return ended;
            }
        }
        self.open.take()
    }
}

/// Unfolds `text` so that each property is on one line. Accepts any line ending, as well as indented text.
pub(super) fn unfolded(text: &str) -> String {
    let mut out = String::with_capacity(text.len());
    // Offset in `out` at which the last line starts.
    let mut last_line_start = 0;
    let mut indented = false;
    for line in text.trim_start_matches('\u{feff}').split(['\r', '\n']).filter(|line| !line.trim().is_empty())
    {
        let rest = line.strip_prefix([' ', '\t']);
        if let Some(rest) = rest.filter(|_| !indented && !out.is_empty()) {
            // A `BEGIN` line is never folded, so leading whitespace after one means that the text is indented.
            indented =
                out[last_line_start..].get(..6).is_some_and(|head| head.eq_ignore_ascii_case("BEGIN:"));
            if !indented {
                out.push_str(rest);
                continue;
            }
        }
        if !out.is_empty() {
            out.push('\n');
        }
        last_line_start = out.len();
        out.push_str(line.trim_start());
    }
    out
}

#[cfg(test)]
mod tests {
    #![allow(clippy::unwrap_used, reason = "a test may fail")]

    use super::*;

    #[test]
    fn property_syntax_variants_are_parsed() {
        for (line, name, zone, value) in [
            ("DTSTART:20270706", "DTSTART", None, "20270706"),
            (
                "dtstart;tzid=Europe/Berlin: 20270706T080000 ",
                "dtstart",
                Some("Europe/Berlin"),
                "20270706T080000",
            ),
            (r#"DTSTART;VALUE=DATE-TIME;TZID="a;b:c":1"#, "DTSTART", Some("a;b:c"), "1"),
            ("DTSTART;TZID=(UTC+01:00) Berlin, Bern:1", "DTSTART", Some("(UTC+01:00) Berlin, Bern"), "1"),
            (r#"X;CN="half:1"#, "X", None, "1"),
            ("URL:https://example.org/a;b", "URL", None, "https://example.org/a;b"),
        ] {
            let property = Property::parse(line).unwrap();
            assert_eq!((property.name, property.parameter("TZID"), property.value), (name, zone, value));
        }
        assert!(Property::parse("and bring a towel").is_none());
    }

    #[test]
    fn lines_are_unfolded_regardless_of_line_ending() {
        let lines = ["BEGIN:VEVENT", "SUMMARY:a lo", " ng", "\t name", "END:VEVENT"];
        for end in ["\r\n", "\n", "\r", "\r\r\n", "\n\n"] {
            let text = format!("\u{feff}{}{end}", lines.join(end));
            assert_eq!(unfolded(&text), "BEGIN:VEVENT\nSUMMARY:a long name\nEND:VEVENT", "{end:?}");
        }
        assert_eq!(unfolded("BEGIN:VEVENT\n  UID:1\n  BEGIN:VALARM\n"), "BEGIN:VEVENT\nUID:1\nBEGIN:VALARM");
    }

    #[test]
    fn components_with_missing_end_lines_are_parsed() {
        let describe = |text: &str| {
            let mut all = Components::new(text);
            let found = all.by_ref().map(|component| {
                let names = |all: &[Property<'_>]| {
                    all.iter().map(|property| property.name).collect::<Vec<_>>().join(",")
                };
                let parts: Vec<_> = component.parts.iter().map(|part| names(&part.properties)).collect();
                format!(
                    "{} {} {}({})",
                    component.calendar.number,
                    component.name,
                    names(&component.properties),
                    parts.join(" ")
                )
            });
            (found.collect::<Vec<_>>(), all.truncated)
        };
        let text = "BEGIN:VCALENDAR\nA:\nBEGIN:VEVENT\nB:\nBEGIN:VALARM\nC:\nBEGIN:X\nD:\nEND:X\nEND:VALARM\nE:\nEND:VEVENT\n\
                    END:VCALENDAR\nBEGIN:VCALENDAR\nBEGIN:VEVENT\nF:\nEND:VEVENT\nEND:VCALENDAR";
        assert_eq!(describe(text), (vec!["1 VEVENT B,E(C)".to_owned(), "2 VEVENT F()".to_owned()], false));
        let text = "BEGIN:VCALENDAR\nBEGIN:VEVENT\nB:\nBEGIN:VALARM\nC:\nEND:VEVENT\nBEGIN:VEVENT\nD:\nBEGIN:VEVENT\nE:";
        let all = ["1 VEVENT B(C)", "1 VEVENT D()", "1 VEVENT E()"].map(str::to_owned);
        assert_eq!(describe(text), (all.to_vec(), true));
    }
}
