//! `--template`: renders a Jinja template with the output of `-o json` as its context.

use std::io;

use minijinja::value::{Serde, ValueKind};
use minijinja::{Environment, Error, ErrorKind, UndefinedBehavior, Value, context};
use pd_base::time::Timestamp;
use serde::{Deserialize, Serialize};

use super::escape::{escape_json, escape_lines};
use super::sandbox::with_deep_stack;
use super::time::TimeFormat;

/// Maximum number of evaluation steps for a template.
const FUEL: u64 = 20_000_000;
/// Maximum output size in bytes.
const OUTPUT_MAX: usize = 64 << 20;

#[derive(Clone, Copy, PartialEq, Eq, Debug, Serialize, Deserialize)]
pub(super) struct Audience {
    /// Whether the output goes to a terminal, in which case control characters are escaped. Otherwise, text is
    /// written exactly.
    pub(super) terminal: bool,
    pub(super) color: bool,
}

/// A template whose syntax has been validated.
#[derive(Clone, PartialEq, Eq, Debug, Serialize, Deserialize)]
pub(crate) struct Template(String);

impl Template {
    /// Parses a template.
    ///
    /// # Errors
    /// Returns a description of the error and its line number if the template is invalid.
    pub(crate) fn parse(text: &str) -> Result<Self, String> {
        let parse = || {
            environment(Timestamp::EPOCH, COLOR_TERMINAL)
                .template_from_str(text)
                .err()
                .map(|error| describe_error(&error))
        };
        let error = with_deep_stack(parse).map_err(|error| error.to_string())?;
        error.map_or_else(|| Ok(Self(text.to_owned())), Err)
    }

    /// Renders the template with `input`. An object's fields are available by name, and a list is available as
    /// `items`.
    ///
    /// # Errors
    /// Returns an error if the template fails, exceeds the step limit or produces too much output.
    pub(super) fn render(
        &self,
        input: &serde_json::Value,
        now: Timestamp,
        audience: Audience,
    ) -> Result<String, String> {
        let environment = environment(now, audience);
        let template = environment.template_from_str(&self.0).map_err(|error| describe_error(&error))?;
        let variables = match input {
            serde_json::Value::Object(_) => Value::from(Serde(input)),
            list => context! { items => Value::from(Serde(list)) },
        };
        let mut out = Bounded(Vec::new());
        template.render_captured_to(variables, &mut out).map_err(|error| describe_error(&error))?;
        Ok(String::from_utf8_lossy(&out.0).into_owned())
    }
}

/// A buffer that fails writes once the output would exceed [`OUTPUT_MAX`].
struct Bounded(Vec<u8>);

impl io::Write for Bounded {
    fn write(&mut self, bytes: &[u8]) -> io::Result<usize> {
        if self.0.len() + bytes.len() > OUTPUT_MAX {
            return Err(io::Error::other(format!("output exceeds {} MiB", OUTPUT_MAX >> 20)));
        }
        self.0.extend_from_slice(bytes);
        Ok(bytes.len())
    }

    fn flush(&mut self) -> io::Result<()> {
        Ok(())
    }
}

const COLOR_TERMINAL: Audience = Audience { terminal: true, color: true };

fn environment<'s>(now: Timestamp, audience: Audience) -> Environment<'s> {
    let mut environment = Environment::new();
    environment.set_fuel(Some(FUEL));
    environment.set_undefined_behavior(UndefinedBehavior::Chainable);
    // Escape all untrusted text. Only output from the `color` filter is exempt.
    environment.set_formatter(move |out, _, value| {
        let text = match value.kind() {
            ValueKind::Undefined | ValueKind::None => return Ok(()),
            ValueKind::String if value.is_safe() => value.to_string(),
            _ => audience.escape(value.to_string()),
        };
        out.write_str(&text).map_err(Error::from)
    });
    environment.add_filter("timeago", move |text: Value| {
        TimeFormat { now, relative: true, local: true }.show(text.as_str().unwrap_or_default())
    });
    environment.add_filter("timefmt", timefmt);
    environment.add_filter("color", move |value: Value, styles: String| color(&value, &styles, audience));
    environment.add_filter("truncate", truncate);
    environment.add_filter("json", |value: Value| {
        serde_json::to_string(&value)
            .map(|json| escape_json(&json))
            .map_err(|error| invalid(error.to_string()))
    });
    environment
}

impl Audience {
    fn escape(self, text: String) -> String {
        if self.terminal { escape_lines(&text) } else { text }
    }
}

fn invalid(message: impl Into<String>) -> Error {
    Error::new(ErrorKind::InvalidOperation, message.into())
}

/// Formats a time in UTC using a pattern such as `%Y-%m-%d %H:%M`.
fn timefmt(text: Value, pattern: String) -> Result<String, Error> {
    let text = text.as_str().unwrap_or_default();
    if text.is_empty() {
        return Ok(String::new());
    }
    let at = Timestamp::parse(text).ok_or_else(|| invalid(format!("invalid timestamp `{text}`")))?;
    let at = jiff::Timestamp::from_millisecond(at.as_millis()).map_err(|error| invalid(error.to_string()))?;
    jiff::fmt::strtime::format(&pattern, &at.to_zoned_datetime(jiff::tz::TimeZone::UTC))
        .map_err(|error| invalid(error.to_string()))
}

/// Applies a color, or a combination of styles such as `red+bold`, to text.
fn color(value: &Value, styles: &str, audience: Audience) -> Result<Value, Error> {
    let mut style = anstyle::Style::new();
    for word in styles.split('+') {
        let named = |color: anstyle::AnsiColor| style.fg_color(Some(color.into()));
        style = match word {
            "black" => named(anstyle::AnsiColor::Black),
            "red" => named(anstyle::AnsiColor::Red),
            "green" => named(anstyle::AnsiColor::Green),
            "yellow" => named(anstyle::AnsiColor::Yellow),
            "blue" => named(anstyle::AnsiColor::Blue),
            "magenta" => named(anstyle::AnsiColor::Magenta),
            "cyan" => named(anstyle::AnsiColor::Cyan),
            "white" => named(anstyle::AnsiColor::White),
            "bold" => style.bold(),
            "dim" => style.dimmed(),
            "underline" => style.underline(),
            other => {
                let known = "black, red, green, yellow, blue, magenta, cyan, white, bold, dim, underline";
                return Err(invalid(format!("unknown color `{other}`; expected one of {known}")));
            }
        };
    }
    let text = if value.is_none() || value.is_undefined() { String::new() } else { value.to_string() };
    let text = if value.is_safe() { text } else { audience.escape(text) };
    let style = if audience.color { style } else { anstyle::Style::new() };
    Ok(Value::from_safe_string(format!("{style}{text}{style:#}")))
}

/// Truncates text to at most `length` characters, ending it with `…` if anything was removed.
fn truncate(value: Value, length: usize) -> String {
    let text = if value.is_none() || value.is_undefined() { String::new() } else { value.to_string() };
    pd_base::text::truncate(&text, length, "…").into_owned()
}

fn describe_error(error: &Error) -> String {
    let message = match error.kind() {
        ErrorKind::OutOfFuel => "the template exceeded the evaluation step limit".to_owned(),
        _ => match (error.detail(), std::error::Error::source(error)) {
            (_, Some(source)) => source.to_string(),
            (Some(detail), None) => detail.to_owned(),
            (None, None) => error.kind().to_string(),
        },
    };
    match error.line() {
        Some(line) => format!("line {line}: {message}"),
        None => message,
    }
}

#[cfg(test)]
mod tests {
    #![allow(clippy::unwrap_used, reason = "tests")]
    use serde_json::json;

    use super::*;

    fn render(template: &str, input: &serde_json::Value) -> Result<String, String> {
        let now = Timestamp::parse("2026-01-05T08:00:00Z").unwrap();
        Template::parse(template)?.render(input, now, COLOR_TERMINAL)
    }

    #[test]
    fn renders_fields_and_filters() {
        let one = json!({"title": "disk\u{1b}[31m", "at": "2026-01-05T07:00:00Z", "none": null, "n": 3,
            "service": {"summary": "db"}});
        for (template, expected) in [
            ("{{ title }} on {{ service.summary }}", "disk\\x1b[31m on db"),
            ("{{ at | timeago }}, {{ at | timefmt('%d.%m. %H:%M') }}", "60m ago, 05.01. 07:00"),
            ("{{ title | color('red+bold') }}", "\u{1b}[1m\u{1b}[31mdisk\\x1b[31m\u{1b}[0m"),
            ("{{ title | truncate(3) }}", "di…"),
            ("[{{ none }}{{ missing.deeper }}]", "[]"),
            ("{{ service | json }}", "{\"summary\":\"db\"}"),
            ("{% if n > 2 %}many{% endif %}", "many"),
        ] {
            assert_eq!(render(template, &one).unwrap(), expected, "{template}");
        }
        let program = Audience { terminal: false, color: false };
        let rendered =
            |template: &str| Template(template.to_owned()).render(&one, Timestamp::EPOCH, program).unwrap();
        assert_eq!(rendered("{{ title }} {{ title | color('red') }}"), "disk\u{1b}[31m disk\u{1b}[31m");
        let list = json!([{"n": 1}, {"n": 2}]);
        assert_eq!(render("{% for it in items %}{{ it.n }}\n{% endfor %}", &list).unwrap(), "1\n2\n");
    }

    #[test]
    fn json_filter_emits_valid_json_on_terminal_and_in_pipe() {
        let input = json!({"x": "a\u{202e}b\u{9b}\u{7f}\u{1b}\n\"می\u{200c}خواهم"});
        for audience in [COLOR_TERMINAL, Audience { terminal: false, color: false }] {
            let template = Template::parse("{{ x | json }}").unwrap();
            let text = template.render(&input, Timestamp::EPOCH, audience).unwrap();
            assert_eq!(serde_json::from_str::<serde_json::Value>(&text).unwrap(), input["x"], "{text}");
        }
    }

    #[test]
    fn template_error_includes_line_number() {
        for (template, expected) in [
            ("{{ a", "line 1: unexpected end of input, expected end of variable block"),
            ("\n{{ a | nope }}", "line 2: filter nope is unknown"),
            ("{{ 'x' | color('pink') }}", "line 1: unknown color `pink`"),
            ("{{ 'x' | timefmt('%Y') }}", "line 1: invalid timestamp `x`"),
        ] {
            let error = render(template, &json!({})).unwrap_err();
            assert!(error.starts_with(expected), "{template}: {error}");
        }
    }

    #[test]
    fn runaway_template_hits_step_limit() {
        let endless = "{% for a in range(9999) %}{% for b in range(9999) %}{{ b }}{% endfor %}{% endfor %}";
        assert!(render(endless, &json!({})).unwrap_err().contains("evaluation step limit"));
    }
}
