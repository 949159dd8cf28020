//! Translates conditions of event orchestrations, which are in PagerDuty's language PCL, to those of event rules.
//!
//! `and`, `or`, `not` and brackets bind alike in both languages, so only the comparisons are rewritten.

use super::Condition;

/// Have the same names here.
const FIELDS: [&str; 7] = ["summary", "source", "severity", "component", "group", "class", "custom_details"];
const UNKNOWN_FIELD: &str =
    "an event field other than summary, source, severity, component, group, class and custom_details";
const UNPARSABLE: &str = "a condition that cannot be parsed";

/// A condition that holds if one of these does, or always if there are none.
///
/// # Errors
/// What conditions here cannot express.
pub fn any_of<'a>(expressions: impl Iterator<Item = &'a str>) -> Result<String, &'static str> {
    let parts: Vec<_> = expressions.map(translate).collect::<Result<_, _>>()?;
    let condition = if parts.is_empty() { "true".to_owned() } else { parts.join(" or ") };
    // Each part must be valid alone, or `(a` and `b)` would combine into a condition that nobody wrote.
    if parts.iter().chain([&condition]).any(|text| Condition::new(text).error().is_some()) {
        return Err("a condition that is too long or cannot be parsed");
    }
    Ok(condition)
}

/// A string literal in a condition.
pub fn literal(text: &str) -> String {
    serde_json::Value::from(text).to_string()
}

fn translate(expression: &str) -> Result<String, &'static str> {
    let (mut rest, mut parts) = (Rest(expression), Vec::new());
    while !rest.0.trim().is_empty() {
        parts.push(match ["(", ")", "and", "or", "not"].into_iter().find(|word| rest.take(word)) {
            Some(word) => word.to_owned(),
            None => format!("({})", comparison(&mut rest)?),
        });
    }
    Ok(parts.join(" "))
}

/// There a comparison with a missing value, or one of the wrong type, is false. Here it must not fail or hold.
fn comparison(rest: &mut Rest<'_>) -> Result<String, &'static str> {
    let path = path(rest)?;
    if rest.take("exists") {
        return Ok(format!("{path} is defined"));
    }
    if rest.take("matches") {
        return matches(rest, &path);
    }
    let sign = ["==", ">=", "<=", ">", "<"].into_iter().find(|sign| rest.take(sign)).ok_or(UNPARSABLE)?;
    match rest.quoted() {
        Some(text) if sign == "==" => Ok(format!("{path} == {}", literal(&text))),
        Some(_) => Err(UNPARSABLE),
        None => {
            let number = rest.take_while(|c| c.is_ascii_digit() || "-.".contains(c));
            number.parse::<f64>().map_err(|_| UNPARSABLE)?;
            Ok(format!("{path} is number and {path} {sign} {number}"))
        }
    }
}

fn matches(rest: &mut Rest<'_>, path: &str) -> Result<String, &'static str> {
    let (is_part, is_regex, is_exact) = (rest.take("part"), rest.take("regex"), rest.take("exactly"));
    let operand = rest.quoted().ok_or(UNPARSABLE)?;
    let (value, operand) = match is_exact {
        true => (format!("{path}|string"), operand),
        false => (format!("{path}|string|lower"), operand.to_lowercase()),
    };
    let texts = if is_regex { words_of_regex(&operand)? } else { vec![operand.as_str()] };
    // A missing value is an empty text here, and a list or an object is spelt in another way.
    if texts.iter().any(|text| text.is_empty() || text.contains('"')) {
        return Err("a comparison with an empty string or with JSON");
    }
    let test = |text: &str| match is_part || is_regex {
        true => format!("{} in {value}", literal(text)),
        false => format!("{value} == {}", literal(text)),
    };
    let tests = texts.into_iter().map(test).collect::<Vec<_>>().join(" or ");
    Ok(if path.contains('[') { format!("{path} is not none and ({tests})") } else { tests })
}

/// The words of `disk|.*memory.*`, of which a text must contain one.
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
    let mut path = (*FIELDS.iter().find(|it| **it == field).ok_or(UNKNOWN_FIELD)?).to_owned();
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

/// What is not read yet.
struct Rest<'a>(&'a str);

impl<'a> Rest<'a> {
    /// Takes a sign, or a whole word, if it comes next.
    fn take(&mut self, token: &str) -> bool {
        let is_letter = |c: char| c.is_alphanumeric() || c == '_';
        let after = self.0.trim_start().strip_prefix(token);
        let after = after.filter(|after| !(token.ends_with(is_letter) && after.starts_with(is_letter)));
        self.0 = after.unwrap_or(self.0);
        after.is_some()
    }

    fn take_while(&mut self, fits: impl Fn(char) -> bool) -> &'a str {
        let text = self.0.trim_start();
        let taken;
        (taken, self.0) = text.split_at(text.find(|c| !fits(c)).unwrap_or(text.len()));
        taken
    }

    /// Takes a text in single quotes, if one comes next.
    fn quoted(&mut self) -> Option<String> {
        let (mut chars, mut text) = (self.0.trim_start().strip_prefix('\'')?.chars(), String::new());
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
