//! Translates event orchestration conditions from PagerDuty's PCL into event rule conditions.
//!
//! `and`, `or`, `not` and parentheses have the same precedence in both languages, so only comparisons are
//! rewritten.

use super::Condition;

/// The fields that have the same name in both languages.
const FIELDS: [&str; 7] = ["summary", "source", "severity", "component", "group", "class", "custom_details"];
const UNKNOWN_FIELD: &str =
    "an event field other than summary, source, severity, component, group, class and custom_details";
const UNPARSABLE: &str = "a condition that cannot be parsed";

/// Translates the PCL expressions into one condition that is true if any of them is true. If there are no
/// expressions, the condition is always true.
///
/// # Errors
/// Returns a description of the unsupported construct if an expression cannot be translated.
pub fn any_of<'a>(expressions: impl Iterator<Item = &'a str>) -> Result<String, &'static str> {
    let parts: Vec<_> = expressions.map(translate).collect::<Result<_, _>>()?;
    let condition = if parts.is_empty() { "true".to_owned() } else { parts.join(" or ") };
    // Each part must be valid on its own. Otherwise `(a` and `b)` would combine into an unintended condition.
    if parts.iter().chain([&condition]).any(|text| Condition::new(text).error().is_some()) {
        return Err("a condition that is too long or cannot be parsed");
    }
    Ok(condition)
}

/// Quotes `text` as a string literal for use in a condition.
pub fn literal(text: &str) -> String {
    serde_json::Value::from(text).to_string()
}

fn translate(expression: &str) -> Result<String, &'static str> {
    let mut rest = Rest(expression);
    let mut parts = Vec::new();
    while !rest.0.trim().is_empty() {
        parts.push(match ["(", ")", "and", "or", "not"].into_iter().find(|word| rest.take(word)) {
            Some(word) => word.to_owned(),
            None => format!("({})", comparison(&mut rest)?),
        });
    }
    Ok(parts.join(" "))
}

/// Translates one comparison. In PCL, comparing a missing value or a value of the wrong type yields false, so the
/// translated condition must also evaluate to false, without an error, in those cases.
fn comparison(rest: &mut Rest<'_>) -> Result<String, &'static str> {
    let path = path(rest)?;
    if rest.take("exists") {
        return Ok(format!("{path} is defined"));
    }
    if rest.take("matches") {
        return matches(rest, &path);
    }
    let operator =
        ["==", ">=", "<=", ">", "<"].into_iter().find(|candidate| rest.take(candidate)).ok_or(UNPARSABLE)?;
    match rest.quoted() {
        Some(text) if operator == "==" => Ok(format!("{path} == {}", literal(&text))),
        Some(_) => Err(UNPARSABLE),
        None => {
            let number = rest.take_while(|c| c.is_ascii_digit() || "-.".contains(c));
            number.parse::<f64>().map_err(|_| UNPARSABLE)?;
            Ok(format!("{path} is number and {path} {operator} {number}"))
        }
    }
}

fn matches(rest: &mut Rest<'_>, path: &str) -> Result<String, &'static str> {
    let is_part = rest.take("part");
    let is_regex = rest.take("regex");
    let is_exact = rest.take("exactly");
    let operand = rest.quoted().ok_or(UNPARSABLE)?;
    let (value, operand) = if is_exact {
        (format!("{path}|string"), operand)
    } else {
        (format!("{path}|string|lower"), operand.to_lowercase())
    };
    let texts = if is_regex { words_of_regex(&operand)? } else { vec![operand.as_str()] };
    // Our `string` filter differs from PCL: it converts a missing value to an empty string, and it formats lists
    // and objects differently. Reject the comparisons whose result could depend on those differences.
    if texts.iter().any(|text| text.is_empty() || text.contains('"')) {
        return Err("a comparison with an empty string or with JSON");
    }
    let test = |text: &str| {
        if is_part || is_regex {
            format!("{} in {value}", literal(text))
        } else {
            format!("{value} == {}", literal(text))
        }
    };
    let tests = texts.into_iter().map(test).collect::<Vec<_>>().join(" or ");
    Ok(if path.contains('[') { format!("{path} is not none and ({tests})") } else { tests })
}

/// Splits a regex such as `disk|.*memory.*` into words. A string matches the regex if it contains any of the words.
fn words_of_regex(regex: &str) -> Result<Vec<&str>, &'static str> {
    let words = regex.split('|').map(|word| word.trim_start_matches(".*").trim_end_matches(".*"));
    let plain = |word: &&str| !word.contains(|c| r"\.+*?()[]{}^$".contains(c));
    words.map(|word| Some(word).filter(plain).ok_or("a regular expression other than `word|word`")).collect()
}

fn path(rest: &mut Rest<'_>) -> Result<String, &'static str> {
    let is_name = |c: char| c.is_ascii_alphanumeric() || c == '_';
    if !rest.take("event") || !rest.take(".") {
        return Err("a condition on time, event count, a variable or the raw event");
    }
    let field = rest.take_while(is_name);
    let mut path = (*FIELDS.iter().find(|known| **known == field).ok_or(UNKNOWN_FIELD)?).to_owned();
    loop {
        if rest.take(".") {
            path += &format!("[{}]", literal(rest.take_while(is_name)));
        } else if rest.take("[") {
            let key = rest.quoted().map_or_else(|| rest.take_while(is_name).to_owned(), |key| literal(&key));
            path += &format!("[{key}]");
            rest.take("]").then_some(()).ok_or(UNPARSABLE)?;
        } else {
            return Ok(path);
        }
    }
}

/// The input that has not been parsed yet.
struct Rest<'a>(&'a str);

impl<'a> Rest<'a> {
    /// Consumes `token` if it is next in the input. A word token only matches a whole word.
    fn take(&mut self, token: &str) -> bool {
        let is_letter = |c: char| c.is_alphanumeric() || c == '_';
        let after = self.0.trim_start().strip_prefix(token);
        let after = after.filter(|after| !(token.ends_with(is_letter) && after.starts_with(is_letter)));
        self.0 = after.unwrap_or(self.0);
        after.is_some()
    }

    fn take_while(&mut self, predicate: impl Fn(char) -> bool) -> &'a str {
        let text = self.0.trim_start();
        let taken;
        (taken, self.0) = text.split_at(text.find(|c| !predicate(c)).unwrap_or(text.len()));
        taken
    }

    /// Consumes a single-quoted string if one is next in the input.
    fn quoted(&mut self) -> Option<String> {
        let mut chars = self.0.trim_start().strip_prefix('\'')?.chars();
        let mut text = String::new();
        loop {
            match chars.next()? {
                '\'' => break,
                '\\' if chars.as_str().starts_with(['\'', '\\']) => text.extend(chars.next()),
                c => text.push(c),
            }
        }
        self.0 = chars.as_str();
        Some(text)
    }
}
