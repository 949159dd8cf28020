//! Templates and conditions of the configuration: Jinja, in which each value is made safe for the place where it stands.
//!
//! What users wrote can therefore end no JSON text and add no parameter, whether the template's author thought of that or
//! not. Values are inserted as they are only after the filter `safe`.

use std::collections::BTreeSet;
use std::fmt;
use std::io;
use std::sync::{Arc, LazyLock};

use minijinja::value::{Value, ValueKind};
use minijinja::{Environment, Error, ErrorKind, Expression, UndefinedBehavior};
use pd_base::details::one_line;
use pd_domain::event::ellipsis;

/// Maximum number of steps of a template or condition.
const FUEL: u64 = 200_000;
/// Maximum size of what a template gives.
const BYTES_MAX: usize = 256 * 1024;
/// The only template of an environment.
const NAME: &str = "template";
/// Functions of the language.
const FUNCTIONS: [&str; 3] = ["range", "dict", "namespace"];
/// What `markdown` escapes unless told otherwise.
const MARKDOWN_SPECIAL: &str = "\\`*_~|[]<>";

/// Where the values of a template stand.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub(crate) enum Escaping {
    /// Anywhere: nothing is escaped.
    Text,
    /// One line of text, such as a header.
    Line,
    /// Within a JSON document: texts between quotes, everything else without.
    Json,
    /// Within a URL or a form.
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

/// A valid template. It is compared and shown as its text.
#[derive(Clone)]
pub(crate) struct Template {
    source: Arc<str>,
    escaping: Escaping,
    environment: Arc<Environment<'static>>,
}

impl Template {
    /// `names` are those that it can use.
    pub(crate) fn new(source: &str, place: Escaping, names: &[&str]) -> Result<Self, String> {
        let mut environment = environment(place);
        environment.add_template_owned(NAME, source.to_owned()).map_err(|error| describe(&error))?;
        let template = Self { source: source.into(), escaping: place, environment: Arc::new(environment) };
        check_names(&template.used_names(), names)?;
        Ok(template)
    }

    /// Whether values come first, so that they decide how the text begins.
    pub(super) fn begins_with_value(&self) -> bool {
        self.source.starts_with("{{")
    }

    /// The names that it uses, such as `to` and `secrets.token`.
    pub(super) fn used_names(&self) -> BTreeSet<String> {
        let template = self.environment.get_template(NAME);
        template.map(|it| it.undeclared_variables(true).into_iter().collect()).unwrap_or_default()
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

/// A valid condition. It is compared and shown as its text.
#[derive(Clone)]
pub(super) struct Condition {
    source: Arc<str>,
    compiled: Arc<Expression<'static, 'static>>,
}

impl Condition {
    /// `names` are those that it can use.
    pub(super) fn new(source: &str, names: &[&str]) -> Result<Self, String> {
        static ENVIRONMENT: LazyLock<Environment<'static>> = LazyLock::new(|| environment(Escaping::Text));
        let compiled = ENVIRONMENT.compile_expression_owned(source.to_owned());
        let compiled = compiled.map_err(|error| describe(&error))?;
        check_names(&compiled.undeclared_variables(true).into_iter().collect(), names)?;
        Ok(Self { source: source.into(), compiled: Arc::new(compiled) })
    }

    /// Whether it holds. It does not if it cannot be evaluated, such as for an answer of another form.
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

fn environment(place: Escaping) -> Environment<'static> {
    let mut environment = Environment::new();
    // Errors must not quote values.
    environment.set_debug(false);
    environment.set_fuel(Some(FUEL));
    environment.set_undefined_behavior(UndefinedBehavior::Chainable);
    environment.set_formatter(move |out, _, value| {
        let text = if value.is_safe() { value.to_string() } else { place.escape(value)? };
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

/// Everything but letters, digits and `-._~` is encoded, also what has a meaning in URLs.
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
            // XML has no way to write these.
            c if c.is_control() && !matches!(c, '\t' | '\n' | '\r') => {}
            '\u{fffe}' | '\u{ffff}' => escaped.push(char::REPLACEMENT_CHARACTER),
            c => escaped.push(c),
        }
    }
    escaped
}

/// Escapes the `special` characters by a backslash, except in links, and mentions nobody.
fn markdown(text: &str, special: &str) -> String {
    let mut escaped = String::with_capacity(text.len());
    let text: String = text.split_inclusive('\n').map(without_titled_links).collect();
    for word in text.split_inclusive(char::is_whitespace) {
        let is_url = word.starts_with("https://") || word.starts_with("http://");
        if is_url && !word.contains(['[', ']', '<', '>', '`', '|', '*', '\\']) {
            escaped.push_str(word);
            continue;
        }
        let mut before = ' ';
        for c in word.chars() {
            if special.contains(c) {
                escaped.push('\\');
            }
            escaped.push(c);
            // Invisible: it keeps `@all` and `[text](link)` from being more than text.
            if c == '@' && !before.is_alphanumeric() || c == ']' {
                escaped.push('\u{200b}');
            }
            before = c;
        }
    }
    escaped
}

/// No backslash keeps Rocket.Chat and Mattermost from reading `<url|text>` as a link, so its `<` is replaced.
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

    fn render(source: &str, place: Escaping) -> String {
        Template::new(source, place, &["x", "n", "list", "none", "md"]).unwrap().render(&fields()).unwrap()
    }

    #[test]
    fn values_are_made_safe_where_they_stand() {
        for (place, expected) in [
            (Escaping::Text, "a \"b\"\r\n<&c>=ü/?#"),
            (Escaping::Line, "a \"b\"  <&c>=ü/?#"),
            (Escaping::Json, "a \\\"b\\\"\\r\\n<&c>=ü/?#"),
            (Escaping::Url, "a%20%22b%22%0D%0A%3C%26c%3E%3D%C3%BC%2F%3F%23"),
            (Escaping::Xml, "a &quot;b&quot;\r\n&lt;&amp;c&gt;=ü/?#"),
        ] {
            assert_eq!(render("{{ x }}", place), expected, "{place:?}");
            assert_eq!(render("{{ x | safe }}", place), "a \"b\"\r\n<&c>=ü/?#", "{place:?}");
        }
        assert_eq!(render("{{ n }}{{ none }}{{ x.missing.deeper }}", Escaping::Url), "7");
    }

    #[test]
    fn xml_has_no_forbidden_characters() {
        assert_eq!(xml_escape("a\u{ffff}b\u{fffe}c\u{0}\u{10000}"), "a\u{fffd}b\u{fffd}c\u{10000}");
    }

    #[test]
    fn filters_work_in_each_place() {
        for (source, place, expected) in [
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
            assert_eq!(render(source, place), expected, "{source}");
        }
    }

    #[test]
    fn mistakes_are_found_at_once() {
        for (source, expected) in [
            ("{{ titel }}", "unknown variable `titel`: use one of x, n"),
            ("a\n{{ x | upcase }}", "filter upcase is unknown"),
            ("{{ x", "unexpected end of input"),
            ("{{ debug() }}", "unknown variable `debug`"),
        ] {
            let error = Template::new(source, Escaping::Text, &["x", "n"]);
            let error = error.and_then(|it| it.render(&fields()).map(|_| ())).unwrap_err();
            assert!(error.starts_with(expected), "{source}: {error}");
        }
        assert!(Condition::new("x ==", &["x"]).is_err());
        assert!(Condition::new("y == 1", &["x"]).is_err());
    }

    #[test]
    fn a_template_ends() {
        let endless = "{% for a in range(9999) %}{% for b in range(9999) %}{{ b }}{% endfor %}{% endfor %}";
        assert!(Template::new(endless, Escaping::Text, &[]).unwrap().render(&fields()).is_err());
    }

    #[test]
    fn conditions_hold_or_do_not() {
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
