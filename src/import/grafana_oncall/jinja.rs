//! Translates common Grafana OnCall templates, which are Jinja with Python methods, into `pd` expressions. Returns
//! `None` for any template that might behave differently in `pd`.

use pd_domain::event::expression::CHARS_MAX;

use super::patterns;
use crate::json::literal;

/// The names of Python's dict methods. In Jinja, `payload.items` resolves to the method rather than to the `items`
/// key, and the same is true of the other names.
const METHODS: [&str; 7] = ["items", "keys", "values", "get", "pop", "copy", "update"];

/// Translates a template that evaluates to true or false. `root` is the `pd` name for the template's `payload`.
pub(super) fn condition(template: &str, root: &str) -> Option<String> {
    let mut parser = Parser::new(template, root)?;
    let expression = if parser.eat("{%") {
        parser.expect(&["if"])?;
        let test = parser.disjunction()?;
        parser.expect(&["%}"])?;
        parser.one_of(&["True", "true", "1"])?;
        if parser.expect(&["{%", "else", "%}"]).is_some() {
            parser.one_of(&["False", "false", "0"])?;
        }
        parser.expect(&["{%", "endif", "%}"]).map(|()| test)?
    } else {
        parser.expect(&["{{"])?;
        let start = parser.rest;
        let test = parser.disjunction().or_else(|| {
            parser.rest = start;
            Some(parser.value()?.map(|value| format!("{value}|string|trim|lower in ['1', 'true', 'ok']")))
        })?;
        parser.expect(&["}}"]).map(|()| test)?
    };
    parser.rest.trim().is_empty().then(|| expression.guarded(&[]))
}

/// Translates a grouping key template. If the original template would fail on a payload in Grafana OnCall, the
/// translated template uses the whole body as the key.
pub(super) fn key(template: &str, root: &str) -> Option<String> {
    let mut parser = Parser::new(template, root)?;
    let mut key = String::new();
    while let Some((text, rest)) = parser.rest.split_once("{{") {
        parser.rest = rest.strip_prefix('-').unwrap_or(rest);
        let Expression { text: value, preconditions: needs, .. } = parser.value()?;
        parser.expect(&["}}"])?;
        let fallback =
            if needs.is_empty() { String::new() } else { format!(" if {} else {root}", needs.join(" and ")) };
        key += &format!("{text}{{{{ {value}{fallback} }}}}");
    }
    key += parser.rest;
    Some(key).filter(|key| !key.contains("{%") && !key.contains("{#"))
}

/// A translated expression. In Grafana OnCall, accessing part of a missing field is an error, which makes the whole
/// template false.
#[derive(Default)]
struct Expression {
    text: String,
    /// Conditions that must hold for the expression to avoid a missing-field error.
    preconditions: Vec<String>,
    /// Whether a missing-field error can also occur partway through the expression. `text` evaluates to false on
    /// such an error. It must not be negated, because that would turn the error into true.
    may_fail: bool,
}

impl Expression {
    fn map(self, change: impl FnOnce(&str) -> String) -> Self {
        Self { text: change(&self.text), ..self }
    }

    fn requiring(mut self, test: &str) -> Self {
        self.preconditions.push(format!("{} is {test}", self.text));
        self
    }

    /// Returns the expression, guarded by each of its preconditions that is not in `known`.
    fn guarded(&self, known: &[String]) -> String {
        let needs = Vec::from_iter(
            self.preconditions.iter().filter(|need| !known.contains(need)).map(String::as_str),
        );
        if needs.is_empty() {
            self.text.clone()
        } else {
            format!("{} and ({})", needs.join(" and "), self.text)
        }
    }

    fn join(self, word: &str, next: &Self) -> Self {
        let may_fail = self.may_fail
            || next.may_fail
            || next.preconditions.iter().any(|need| !self.preconditions.contains(need));
        Self {
            text: format!("{} {word} {}", self.text, next.guarded(&self.preconditions)),
            preconditions: self.preconditions,
            may_fail,
        }
    }
}

struct Parser<'a> {
    rest: &'a str,
    root: &'a str,
}

impl<'a> Parser<'a> {
    fn new(template: &'a str, root: &'a str) -> Option<Self> {
        // The length limit also bounds the recursion depth.
        (template.len() <= CHARS_MAX).then_some(Self { rest: template.trim(), root })
    }

    /// Consumes `token` if it is next, and returns whether it did.
    fn eat(&mut self, token: &str) -> bool {
        let rest = self.rest.trim_start();
        // A dash next to a delimiter only trims whitespace.
        let rest = if token.ends_with('}') { rest.strip_prefix('-').unwrap_or(rest) } else { rest };
        let Some(after) = rest.strip_prefix(token) else { return false };
        if token.ends_with(is_identifier_char) && after.starts_with(is_identifier_char) {
            return false;
        }
        self.rest =
            if matches!(token, "{{" | "{%") { after.strip_prefix('-').unwrap_or(after) } else { after };
        true
    }

    /// Consumes all of `tokens` in sequence, or none of them.
    fn expect(&mut self, tokens: &[&str]) -> Option<()> {
        let start = self.rest;
        if tokens.iter().all(|token| self.eat(token)) {
            return Some(());
        }
        self.rest = start;
        None
    }

    fn one_of(&mut self, tokens: &[&'static str]) -> Option<&'static str> {
        tokens.iter().copied().find(|token| self.eat(token))
    }

    fn take_while(&mut self, predicate: fn(char) -> bool) -> Option<&'a str> {
        let rest = self.rest.trim_start();
        let (taken, rest) = rest.split_at(rest.find(|next| !predicate(next)).unwrap_or(rest.len()));
        (!taken.is_empty()).then(|| self.rest = rest).map(|()| taken)
    }

    /// Parses a quoted string without interpreting escapes.
    fn quoted(&mut self) -> Option<&'a str> {
        let quote = self.one_of(&["\"", "'"])?;
        let (text, rest) = self.rest.split_once(quote)?;
        self.rest = rest;
        Some(text)
    }

    fn disjunction(&mut self) -> Option<Expression> {
        let first = self.conjunction()?;
        if !self.eat("or") {
            return Some(first);
        }
        let next = self.disjunction()?;
        (!first.may_fail).then(|| first.join("or", &next))
    }

    fn conjunction(&mut self) -> Option<Expression> {
        let first = self.single()?;
        Some(if self.eat("and") { first.join("and", &self.conjunction()?) } else { first })
    }

    fn single(&mut self) -> Option<Expression> {
        if self.eat("not") {
            return Some(self.single().filter(|test| !test.may_fail)?.map(|test| format!("not ({test})")));
        }
        if self.eat("(") {
            let inner = self.disjunction()?;
            return self.expect(&[")"]).map(|()| inner.map(|inner| format!("({inner})")));
        }
        let left = self.value()?;
        self.comparison(left)
    }

    fn comparison(&mut self, mut left: Expression) -> Option<Expression> {
        if self.eat("is") {
            let not = if self.eat("not") { "not " } else { "" };
            let test = self.one_of(&["defined", "undefined", "none", "string", "number"])?;
            return Some(left.map(|value| format!("{value} is {not}{test}")));
        }
        if self.eat(".") {
            let end = self.one_of(&["startswith", "endswith"])?;
            let test = if end == "startswith" { "startingwith" } else { "endingwith" };
            let text = self.argument(Self::text)?;
            return Some(left.requiring("string").map(|value| format!("{value} is {test}({text})")));
        }
        if self.eat("|") {
            let is_json = self.expect(&["json_dumps", "|"]).is_some();
            let start =
                if self.one_of(&["regex_search", "regex_match"])? == "regex_match" { "^" } else { "" };
            let regex = self.argument(Self::quoted)?.replace(r"\\", r"\");
            let (flag, regex) =
                regex.strip_prefix("(?i)").map_or(("", regex.as_str()), |regex| ("(?i)", regex));
            let regex = format!("{flag}{start}({regex})").replace("^(^", "^(");
            let search = if is_json { patterns::in_json } else { patterns::in_text };
            let test = search(&regex, &left.text)?;
            return Some(left.map(|_| format!("({test})")));
        }
        let operator = match self.expect(&["not", "in"]) {
            Some(()) => "not in",
            None => self.one_of(&["==", "!=", "<=", ">=", "<", ">", "in"])?,
        };
        let right = self.value()?;
        if operator.starts_with(['<', '>']) {
            right.text.parse::<f64>().ok()?;
            left = left.requiring("number");
        }
        left.preconditions.extend(right.preconditions);
        Some(left.map(|left| format!("{left} {operator} {}", right.text)))
    }

    fn argument<T>(&mut self, parse: impl FnOnce(&mut Self) -> Option<T>) -> Option<T> {
        self.expect(&["("])?;
        parse(self).filter(|_| self.eat(")"))
    }

    fn text(&mut self) -> Option<String> {
        self.quoted().filter(|text| !text.contains('\\')).map(literal)
    }

    fn constant(&mut self) -> Option<String> {
        if let Some(word) = self.one_of(&["True", "true", "False", "false", "None", "none", "{}"]) {
            return Some(word.to_lowercase());
        }
        if !self.eat("[") {
            let number = self.take_while(|next| next.is_ascii_digit() || next == '.');
            return number.map(str::to_owned).or_else(|| self.text());
        }
        let mut items = Vec::new();
        while !self.eat("]") {
            items.push(self.constant()?);
            self.eat(",");
        }
        Some(format!("[{}]", items.join(", ")))
    }

    /// Parses a constant, or a payload path with its filters.
    fn value(&mut self) -> Option<Expression> {
        if !self.eat("payload") {
            return Some(Expression { text: self.constant()?, ..Expression::default() });
        }
        let mut value = self.path()?;
        loop {
            let methods = [("lower", "lower"), ("upper", "upper"), ("strip", "trim")];
            let method = methods.iter().find(|(method, _)| self.expect(&[".", method, "(", ")"]).is_some());
            let filters = ["lower", "upper", "trim", "string"];
            let filter = if let Some((_, filter)) = method {
                value = value.requiring("string");
                (*filter).to_owned()
            } else if let Some(filter) = filters.iter().find(|filter| self.expect(&["|", filter]).is_some()) {
                (*filter).to_owned()
            } else if self.expect(&["|", "default"]).is_some() {
                format!("default({})", self.argument(Self::constant)?)
            } else {
                return Some(value);
            };
            value.text += &format!("|{filter}");
        }
    }

    fn path(&mut self) -> Option<Expression> {
        let mut path = Expression { text: self.root.to_owned(), ..Expression::default() };
        let mut is_defined = true;
        loop {
            let start = self.rest;
            let mut default = None;
            let part = if self.expect(&[".", "get", "("]).is_some() {
                let name = self.text()?;
                default = Some(if self.eat(",") { self.constant()? } else { "none".to_owned() });
                self.expect(&[")"]).map(|()| format!("[{name}]"))?
            } else if self.eat("[") {
                let index = self.constant()?;
                self.expect(&["]"]).map(|()| format!("[{index}]"))?
            } else if let Some(name) = self.eat(".").then(|| self.take_while(is_identifier_char)).flatten()
                && !self.eat("(")
            {
                (!METHODS.contains(&name)).then(|| format!(".{name}"))?
            } else {
                self.rest = start;
                return Some(path);
            };
            if !is_defined {
                path = path.requiring("defined");
            }
            path.text += &part;
            is_defined = default.as_deref() == Some("{}") && self.rest.starts_with(['.', '[']);
            if let Some(default) = default.filter(|_| !is_defined) {
                return Some(path.map(|path| format!("{path}|default({default})")));
            }
        }
    }
}

fn is_identifier_char(next: char) -> bool {
    next.is_ascii_alphanumeric() || next == '_'
}
