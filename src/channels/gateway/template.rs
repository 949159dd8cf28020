//! Jinja templates and conditions in the configuration. Every value is escaped for the context in which it is
//! inserted.
//!
//! User-written text therefore cannot break out of a JSON string or inject a URL parameter, even in a carelessly
//! written template. Only the `safe` filter inserts a value unescaped.

use std::collections::BTreeSet;
use std::fmt;
use std::io;
use std::sync::{Arc, LazyLock};

use minijinja::value::{Value, ValueKind};
use minijinja::{Environment, Error, ErrorKind, Expression, UndefinedBehavior};
use pd_base::details::one_line;
use pd_domain::event::ellipsis;

/// Maximum number of evaluation steps for a template or condition. Processing 64 bytes also counts as a step.
const FUEL: u64 = 200_000;
/// Maximum size of a template's output.
const BYTES_MAX: usize = 256 * 1024;
/// The name of the single template in each environment.
const NAME: &str = "template";
/// The built-in functions that templates may call.
const FUNCTIONS: [&str; 3] = ["range", "dict", "namespace"];
/// The characters that the `markdown` filter escapes by default.
const MARKDOWN_SPECIAL: &str = "\\`*_~|[]<>";

/// The context that a template's values are escaped for.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub(crate) enum Escaping {
    /// Plain text, in which nothing is escaped.
    Text,
    /// One line of text, such as a header.
    Line,
    /// A JSON document. Strings are escaped for use between quotes, and other values are written as JSON.
    Json,
    /// A URL or a form body.
    Url,
    Xml,
}

impl Escaping {
    fn escape(self, value: &Value) -> Result<String, Error> {
        let text = match value.kind() {
            ValueKind::Undefined | ValueKind::None => return Ok(String::new()),
            ValueKind::Seq | ValueKind::Map | ValueKind::Iterable => json(value)?,
            _ => value.to_string(),
        };
        Ok(match self {
            Self::Json if value.as_str().is_some() => {
                let quoted = json(value)?;
                quoted[1..quoted.len() - 1].to_owned()
            }
            Self::Text | Self::Json => text,
            Self::Line => one_line(&text),
            Self::Url => url_encode(&text),
            Self::Xml => xml_escape(&text),
        })
    }
}

/// A validated template. Equality and debug output use its source text.
#[derive(Clone)]
pub(crate) struct Template {
    source: Arc<str>,
    escaping: Escaping,
    environment: Arc<Environment<'static>>,
}

impl Template {
    /// Compiles a template. `names` are the variables that it may use.
    pub(crate) fn new(source: &str, escaping: Escaping, names: &[&str]) -> Result<Self, String> {
        let mut environment = environment(escaping);
        environment.add_template_owned(NAME, source.to_owned()).map_err(|error| describe(&error))?;
        let template = Self { source: source.into(), escaping, environment: Arc::new(environment) };
        check_names(&template.used_names(), names)?;
        Ok(template)
    }

    /// Whether the template starts with an expression rather than literal text.
    pub(super) fn begins_with_value(&self) -> bool {
        self.source.starts_with("{{")
    }

    /// Returns the variables that the template uses, such as `to` and `secrets.token`.
    pub(super) fn used_names(&self) -> BTreeSet<String> {
        let template = self.environment.get_template(NAME);
        template.map(|template| template.undeclared_variables(true).into_iter().collect()).unwrap_or_default()
    }

    pub(crate) fn render(&self, fields: &Value) -> Result<String, String> {
        let template = self.environment.get_template(NAME).map_err(|error| describe(&error))?;
        let mut out = Bounded(Vec::new());
        template.render_captured_to(fields.clone(), &mut out).map_err(|error| describe(&error))?;
        Ok(String::from_utf8_lossy(&out.0).into_owned())
    }
}

impl PartialEq for Template {
    fn eq(&self, other: &Self) -> bool {
        (&self.source, self.escaping) == (&other.source, other.escaping)
    }
}

impl fmt::Debug for Template {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        self.source.fmt(f)
    }
}

/// A validated condition. Equality and debug output use its source text.
#[derive(Clone)]
pub(super) struct Condition {
    source: Arc<str>,
    compiled: Arc<Expression<'static, 'static>>,
}

impl Condition {
    /// Compiles a condition. `names` are the variables that it may use.
    pub(super) fn new(source: &str, names: &[&str]) -> Result<Self, String> {
        static ENVIRONMENT: LazyLock<Environment<'static>> = LazyLock::new(|| environment(Escaping::Text));
        let compiled = ENVIRONMENT.compile_expression_owned(source.to_owned());
        let compiled = compiled.map_err(|error| describe(&error))?;
        check_names(&compiled.undeclared_variables(true).into_iter().collect(), names)?;
        Ok(Self { source: source.into(), compiled: Arc::new(compiled) })
    }

    /// Evaluates the condition. Returns false if it cannot be evaluated, for example because a response has an
    /// unexpected shape.
    pub(super) fn holds(&self, fields: &Value) -> bool {
        self.compiled.eval(fields.clone()).is_ok_and(|value| value.is_true())
    }
}

impl PartialEq for Condition {
    fn eq(&self, other: &Self) -> bool {
        self.source == other.source
    }
}

impl fmt::Debug for Condition {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        self.source.fmt(f)
    }
}

fn check_names(used: &BTreeSet<String>, known: &[&str]) -> Result<(), String> {
    let first = |name: &String| name.split('.').next().unwrap_or_default().to_owned();
    let unknown = used
        .iter()
        .map(first)
        .find(|name| !known.contains(&name.as_str()) && !FUNCTIONS.contains(&name.as_str()));
    match unknown {
        Some(name) => Err(format!("unknown variable `{name}`: use one of {}", known.join(", "))),
        None => Ok(()),
    }
}

fn environment(escaping: Escaping) -> Environment<'static> {
    let mut environment = Environment::new();
    // Debug mode would include variable values in error messages.
    environment.set_debug(false);
    environment.set_fuel(Some(FUEL));
    environment.set_undefined_behavior(UndefinedBehavior::Chainable);
    environment.set_formatter(move |out, _, value| {
        let text = if value.is_safe() { value.to_string() } else { escaping.escape(value)? };
        out.write_str(&text).map_err(Error::from)
    });
    environment.add_filter("json", |value: Value| json(&value).map(Value::from_safe_string));
    let url = |value: Value| Value::from_safe_string(url_encode(&value.to_string()));
    environment.add_filter("url", url);
    environment.add_filter("form", url);
    environment.add_filter("xml", |value: Value| Value::from_safe_string(xml_escape(&value.to_string())));
    environment.add_filter("markdown", |value: Value, special: Option<String>| {
        markdown(&value.to_string(), special.as_deref().unwrap_or(MARKDOWN_SPECIAL))
    });
    environment
        .add_filter("truncate", |value: Value, chars: usize| ellipsis(&value.to_string(), chars).to_string());
    environment
}

fn describe(error: &Error) -> String {
    let reason = error.detail().map_or_else(|| error.kind().to_string(), str::to_owned);
    match error.line() {
        Some(line) if line > 1 => format!("{reason} (line {line} of the template)"),
        _ => reason,
    }
}

fn json(value: &Value) -> Result<String, Error> {
    serde_json::to_string(value).map_err(|error| Error::new(ErrorKind::BadSerialization, error.to_string()))
}

/// Percent-encodes everything except letters, digits and `-._~`, including characters that are reserved in URLs.
pub(super) fn url_encode(text: &str) -> String {
    let mut encoded = String::with_capacity(text.len());
    for byte in text.bytes() {
        match byte {
            b'A'..=b'Z' | b'a'..=b'z' | b'0'..=b'9' | b'-' | b'.' | b'_' | b'~' => {
                encoded.push(char::from(byte))
            }
            _ => encoded.push_str(&format!("%{byte:02X}")),
        }
    }
    encoded
}

fn xml_escape(text: &str) -> String {
    let mut escaped = String::with_capacity(text.len());
    for c in text.chars() {
        match c {
            '&' => escaped.push_str("&amp;"),
            '<' => escaped.push_str("&lt;"),
            '>' => escaped.push_str("&gt;"),
            '"' => escaped.push_str("&quot;"),
            '\'' => escaped.push_str("&#39;"),
            // XML cannot represent these characters.
            c if c.is_control() && !matches!(c, '\t' | '\n' | '\r') => {}
            '\u{fffe}' | '\u{ffff}' => escaped.push(char::REPLACEMENT_CHARACTER),
            c => escaped.push(c),
        }
    }
    escaped
}

/// Escapes the `special` characters with a backslash, except in URLs, and neutralizes mentions.
fn markdown(text: &str, special: &str) -> String {
    let mut escaped = String::with_capacity(text.len());
    let text: String = text.split_inclusive('\n').map(without_titled_links).collect();
    for word in text.split_inclusive(char::is_whitespace) {
        let is_url = word.starts_with("https://") || word.starts_with("http://");
        if is_url && !word.contains(['[', ']', '<', '>', '`', '|', '*', '\\']) {
            escaped.push_str(word);
            continue;
        }
        let mut previous = ' ';
        for c in word.chars() {
            if special.contains(c) {
                escaped.push('\\');
            }
            escaped.push(c);
            // A zero-width space prevents `@all` and `[text](link)` from being interpreted.
            if c == '@' && !previous.is_alphanumeric() || c == ']' {
                escaped.push('\u{200b}');
            }
            previous = c;
        }
    }
    escaped
}

/// Replaces the `<` in `<url|text>`, because Rocket.Chat and Mattermost render this syntax as a link even if it is
/// escaped with a backslash.
fn without_titled_links(line: &str) -> String {
    let bar = line.rfind('>').and_then(|end| line[..end].rfind('|'));
    let (links, rest) = line.split_at(bar.unwrap_or(0));
    links.replace('<', "‹") + rest
}

struct Bounded(Vec<u8>);

impl io::Write for Bounded {
    fn write(&mut self, bytes: &[u8]) -> io::Result<usize> {
        if self.0.len() + bytes.len() > BYTES_MAX {
            return Err(io::Error::other(format!("the output exceeds {} KiB", BYTES_MAX / 1024)));
        }
        self.0.extend_from_slice(bytes);
        Ok(bytes.len())
    }

    fn flush(&mut self) -> io::Result<()> {
        Ok(())
    }
}

#[cfg(test)]
mod tests {
    #![expect(clippy::unwrap_used, reason = "a test")]

    use minijinja::value::Serde;
    use serde_json::json;

    use super::*;

    fn fields() -> Value {
        Value::from(Serde(&json!({
            "x": "a \"b\"\r\n<&c>=ü/?#", "n": 7, "list": ["é", 1], "none": null, "md": "*a* @all [b](http://c) http://d/e_f_"
        })))
    }

    fn render(source: &str, escaping: Escaping) -> String {
        Template::new(source, escaping, &["x", "n", "list", "none", "md"]).unwrap().render(&fields()).unwrap()
    }

    #[test]
    fn values_are_escaped_for_their_context() {
        for (escaping, expected) in [
            (Escaping::Text, "a \"b\"\r\n<&c>=ü/?#"),
            (Escaping::Line, "a \"b\"  <&c>=ü/?#"),
            (Escaping::Json, "a \\\"b\\\"\\r\\n<&c>=ü/?#"),
            (Escaping::Url, "a%20%22b%22%0D%0A%3C%26c%3E%3D%C3%BC%2F%3F%23"),
            (Escaping::Xml, "a &quot;b&quot;\r\n&lt;&amp;c&gt;=ü/?#"),
        ] {
            assert_eq!(render("{{ x }}", escaping), expected, "{escaping:?}");
            assert_eq!(render("{{ x | safe }}", escaping), "a \"b\"\r\n<&c>=ü/?#", "{escaping:?}");
        }
        assert_eq!(render("{{ n }}{{ none }}{{ x.missing.deeper }}", Escaping::Url), "7");
    }

    #[test]
    fn xml_escape_removes_forbidden_characters() {
        assert_eq!(xml_escape("a\u{ffff}b\u{fffe}c\u{0}\u{10000}"), "a\u{fffd}b\u{fffd}c\u{10000}");
    }

    #[test]
    fn filter_output_is_not_escaped_twice() {
        for (source, escaping, expected) in [
            ("{{ x | json }}", Escaping::Json, r#""a \"b\"\r\n<&c>=ü/?#""#),
            ("{{ list }} {{ list | json }}", Escaping::Json, r#"["é",1] ["é",1]"#),
            ("{{ x | truncate(3) | url }}", Escaping::Json, "a%20%E2%80%A6"),
            ("{{ '&' | xml }}", Escaping::Text, "&amp;"),
            (
                "{{ '<http://a|b> <c>\\n1 < 2 | 3' | markdown('*') }}",
                Escaping::Text,
                "‹http://a|b> <c>\n1 < 2 | 3",
            ),
            ("{% for it in list %}{{ it }};{% endfor %}", Escaping::Url, "%C3%A9;1;"),
            (
                "{{ md | markdown }}",
                Escaping::Text,
                "\\*a\\* @\u{200b}all \\[b\\]\u{200b}(http://c) http://d/e_f_",
            ),
            (
                "{{ md | markdown('*') }}",
                Escaping::Text,
                "\\*a\\* @\u{200b}all [b]\u{200b}(http://c) http://d/e_f_",
            ),
        ] {
            assert_eq!(render(source, escaping), expected, "{source}");
        }
    }

    #[test]
    fn invalid_templates_and_conditions_are_rejected() {
        for (source, expected) in [
            ("{{ titel }}", "unknown variable `titel`: use one of x, n"),
            ("a\n{{ x | upcase }}", "filter upcase is unknown"),
            ("{{ x", "unexpected end of input"),
            ("{{ debug() }}", "unknown variable `debug`"),
        ] {
            let error = Template::new(source, Escaping::Text, &["x", "n"]);
            let error = error.and_then(|template| template.render(&fields()).map(|_| ())).unwrap_err();
            assert!(error.starts_with(expected), "{source}: {error}");
        }
        assert!(Condition::new("x ==", &["x"]).is_err());
        assert!(Condition::new("y == 1", &["x"]).is_err());
    }

    #[test]
    fn runaway_template_is_aborted() {
        let endless = "{% for a in range(9999) %}{% for b in range(9999) %}{{ b }}{% endfor %}{% endfor %}";
        assert!(Template::new(endless, Escaping::Text, &[]).unwrap().render(&fields()).is_err());
    }

    #[test]
    fn condition_evaluates_to_false_on_error() {
        for (source, expected) in [
            ("n == 7 and 'b' in x", true),
            ("list[1] == 1", true),
            ("none.no[3].such == 'x'", false),
            ("n in ['7']", false),
            ("x + 1 > 2", false),
        ] {
            let condition = Condition::new(source, &["x", "n", "list", "none"]).unwrap();
            assert_eq!(condition.holds(&fields()), expected, "{source}");
        }
    }
}
