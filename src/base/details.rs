//! Renders an event's details as lines of text, so that emails, web pages and terminals all show the same thing.
//!
//! Monitoring tools send multiline strings (Alertmanager, Grafana), objects (Datadog, Zabbix) or lists of pairs
//! (Sentry). This module removes characters that could control a terminal or break a header. The caller must escape
//! HTML.

mod alert_group;
#[cfg(test)]
mod tests;

use std::iter;

use serde::Serialize;
use serde_json::Value;

use self::alert_group::{Alert, AlertGroup, link_name};

/// Maximum nesting depth. Deeper objects are shown as JSON.
const DEPTH_MAX: usize = 6;
/// Maximum length, in characters, of a list that is shown on one line.
const LIST_CHARS_MAX: usize = 100;
/// Maximum size of a partial word that truncation drops in order to cut between words. A longer word is cut in the
/// middle.
const WORD_BYTES_MAX: usize = 30;
const LINKS_MAX: usize = 20;

#[derive(Clone, PartialEq, Eq, Debug, Default)]
pub struct Details {
    /// The event's summary, on one line. It may differ from the summary of the alert's first event.
    pub summary: String,
    /// The rendered lines. A line may be empty, but never contains a line break.
    pub lines: Vec<String>,
    /// Number of lines removed by truncation.
    pub left_out: usize,
    /// A short description of each alert in the group. Empty if the event is not about an alert group.
    pub alerts: Vec<String>,
    /// Links in order of usefulness: runbooks first, then graphs. They also appear in `lines`.
    pub links: Vec<Link>,
    pub images: Vec<Link>,
    /// The name that the alert source reported for itself. May be empty.
    pub source: String,
    /// Number of trailing lines that hold the event's links. Truncation keeps them in preference to other lines.
    link_lines: usize,
}

/// The URL of a page or an image, with its name.
#[derive(Clone, PartialEq, Eq, Debug, Serialize)]
pub struct Link {
    pub text: String,
    /// An `http` or `https` URL.
    pub url: String,
}

impl Details {
    /// Renders the event's custom details (short ones first), followed by its links. The result is not truncated.
    pub fn from_event(event: &Value) -> Self {
        let details = &event["payload"]["custom_details"];
        let group = AlertGroup::from_details(details);
        let summary = text(&event["payload"]["summary"]).unwrap_or_default();
        let mut links = event_links(event, "links", "text", &["href"], "Link");
        links.sort_by_key(Link::rank);
        let alert = Alert::from_details(details, &summary, &links);
        let mut lines = match details {
            Value::Object(details) => {
                let is_in_alerts = |name: &str, value: &Value| {
                    group.as_ref().is_some_and(|group| group.covers(name, value))
                        || (alert.is_some() && Alert::covers(name, value))
                };
                fields(details.iter().filter(|(name, value)| !is_in_alerts(name, value)), 0)
            }
            Value::Null => Vec::new(),
            other => entry("", other, 0),
        };
        let images = event_links(event, "images", "alt", &["src", "href"], "Image");
        let source = text(&event["client"]);
        let source_url = text(&event["client_url"]);
        let mut footer: Vec<String> = links.iter().chain(&images).map(Link::line).collect();
        let source_link = source_url.map(|url| Link::new(source.clone(), "Sent by", url));
        match (&source_link, &source) {
            (Some(link), _) => footer.push(link.line()),
            (None, Some(source)) => footer.push(format!("Sent by: {source}")),
            (None, None) => {}
        }
        let alerts = group.as_ref().map(AlertGroup::texts).unwrap_or_default();
        if let Some(alert) = alert {
            lines.extend(alert.lines());
            links.extend_from_slice(alert.links());
        }
        if let Some(group) = group {
            lines.extend(group.lines());
            links.extend(group.links());
        }
        links.extend(details.as_object().into_iter().flatten().filter_map(|(name, value)| link(name, value)));
        links.sort_by_key(Link::rank);
        links.extend(source_link);
        if !lines.is_empty() && !footer.is_empty() {
            lines.push(String::new());
        }
        let link_lines = footer.len();
        lines.extend(footer);
        Self {
            summary,
            lines,
            left_out: 0,
            alerts,
            links: unique_web_links(links),
            images: unique_web_links(images),
            source: source.unwrap_or_default(),
            link_lines,
        }
    }

    /// Parses an event body. Returns empty details if the body is not JSON.
    pub fn from_body(body: &str) -> Self {
        serde_json::from_str(body).map(|event| Self::from_event(&event)).unwrap_or_default()
    }

    /// Truncates the lines to at most `bytes_max` bytes, including line breaks. The trailing links are kept if they
    /// take up at most half of `bytes_max`. A line that is cut short ends in `…`.
    #[must_use]
    pub fn truncated(mut self, bytes_max: usize) -> Self {
        let size = |lines: &[String]| lines.iter().map(|line| line.len() + 1).sum::<usize>();
        if size(&self.lines) <= bytes_max {
            return self;
        }
        let mut links = self.lines.split_off(self.lines.len().saturating_sub(self.link_lines));
        if size(&links) > bytes_max / 2 {
            self.lines.append(&mut links);
        }
        let mut remaining = bytes_max - size(&links);
        let mut kept = 0;
        for line in &self.lines {
            if line.len() >= remaining {
                break;
            }
            remaining -= line.len() + 1;
            kept += 1;
        }
        if let Some(line) = self.lines.get(kept) {
            // Keep the start of the first line that does not fit, unless too little of it would remain to be
            // useful.
            let cut = cut_point(line, remaining.saturating_sub("…\n".len()));
            self.left_out += self.lines.len() - kept;
            if cut >= LIST_CHARS_MAX {
                self.left_out -= 1;
                let line = &mut self.lines[kept];
                line.truncate(cut);
                line.push('…');
                kept += 1;
            }
        }
        self.lines.truncate(kept);
        self.link_lines = links.len();
        self.lines.append(&mut links);
        self
    }

    /// Removes the trailing links that already appear in `earlier`, a previous event in the same message.
    pub fn drop_links_shown_in(&mut self, earlier: &Self) {
        let links = self.lines.split_off(self.lines.len().saturating_sub(self.link_lines));
        let others = self.lines.len();
        self.lines.extend(links.into_iter().filter(|link| !earlier.lines.contains(link)));
        self.link_lines = self.lines.len() - others;
    }

    /// Returns the summary, or an empty string if it only repeats `title`.
    pub fn heading(&self, title: &str) -> &str {
        if self.summary == one_line(title) { "" } else { &self.summary }
    }

    /// Whether there is nothing besides the summary.
    pub fn is_empty(&self) -> bool {
        self.lines.is_empty() && self.left_out == 0
    }
}

impl Link {
    fn new(name: Option<String>, fallback: &str, url: String) -> Self {
        let text = name.filter(|name| *name != url).unwrap_or_else(|| fallback.to_owned());
        Self { text: link_name(&text, &url).to_owned(), url }
    }

    fn line(&self) -> String {
        format!("{}: {}", self.text, self.url)
    }

    /// Sort key for links: runbooks first, then graphs of the problem, then other links, and silence links last.
    fn rank(&self) -> u8 {
        let name = self.text.to_lowercase();
        let mentions = |words: &[&str]| words.iter().any(|word| name.contains(word));
        match () {
            () if mentions(&["runbook", "playbook"]) => 0,
            () if mentions(&["dashboard", "panel", "graph", "source"]) => 1,
            () if mentions(&["silence"]) => 3,
            () => 2,
        }
    }
}

/// Keeps only web links, without duplicates, up to `LINKS_MAX`.
fn unique_web_links(links: Vec<Link>) -> Vec<Link> {
    let mut kept: Vec<Link> = Vec::new();
    for link in links {
        if kept.len() < LINKS_MAX && is_web(&link.url) && kept.iter().all(|known| known.url != link.url) {
            kept.push(link);
        }
    }
    kept
}

/// Converts a field to a link if its value is a URL.
fn link(name: &str, value: &Value) -> Option<Link> {
    let url = text(value).filter(|url| is_web(url) && !url.contains(' '))?;
    Some(Link { text: label(name), url })
}

/// Turns a field name into a link label by removing its suffix: `runbook_url` becomes `Runbook`.
fn label(name: &str) -> String {
    let name = one_line(name).replace(['_', '-'], " ");
    let short = [" url", " link", "URL"].iter().find_map(|end| name.strip_suffix(end)).unwrap_or(&name);
    match short.trim().to_lowercase().as_str() {
        "" | "url" | "link" => "Link".to_owned(),
        short => capitalized(short),
    }
}

/// Returns `text` with its first letter in uppercase.
pub fn capitalized(text: &str) -> String {
    let mut chars = text.chars();
    chars.next().into_iter().flat_map(char::to_uppercase).chain(chars).collect()
}

/// Returns a JSON string as a single line, or `None` if the value is empty or not a string.
fn text(value: &Value) -> Option<String> {
    value.as_str().map(one_line).filter(|text| !text.is_empty())
}

/// Extracts an event's links or images from the array `list`. Each item's URL is the first of the fields in `urls`
/// that is set.
fn event_links(event: &Value, list: &str, name: &str, urls: &[&str], fallback: &str) -> Vec<Link> {
    let items = event[list].as_array().into_iter().flatten();
    let to_link = |item: &Value| {
        Some(Link::new(text(&item[name]), fallback, urls.iter().find_map(|url| text(&item[*url]))?))
    };
    items.filter_map(to_link).collect()
}

/// Returns the index at which to truncate `text` so that at most `bytes_max` bytes remain. The cut falls between
/// words, unless that would drop a long word, and is never inside a URL.
pub fn cut_point(text: &str, bytes_max: usize) -> usize {
    if text.len() <= bytes_max {
        return text.len();
    }
    let end = text.floor_char_boundary(bytes_max);
    if text[end..].starts_with(char::is_whitespace) {
        return text[..end].trim_end().len();
    }
    let begin = text[..end].char_indices().rfind(|(_, c)| c.is_whitespace());
    let begin = begin.map_or(0, |(at, c)| at + c.len_utf8());
    let word = text[begin..].split(char::is_whitespace).next().unwrap_or_default();
    let is_dropped = word.contains("://") || (begin > 0 && end - begin <= WORD_BYTES_MAX);
    if is_dropped { text[..begin].trim_end().len() } else { end }
}

#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub enum Part<'a> {
    Text(&'a str),
    /// An `http` or `https` URL.
    Link(&'a str),
}

/// Splits a line into text and links.
pub fn parts(line: &str) -> Vec<Part<'_>> {
    let mut finder = linkify::LinkFinder::new();
    finder.kinds(&[linkify::LinkKind::Url]);
    let part = |span: linkify::Span<'_>| {
        let text = &line[span.start()..span.end()];
        if span.kind().is_some() && is_web(text) { Part::Link(text) } else { Part::Text(text) }
    };
    finder.spans(line).map(part).collect()
}

fn is_web(url: &str) -> bool {
    let has_scheme =
        |scheme: &str| url.get(..scheme.len()).is_some_and(|prefix| prefix.eq_ignore_ascii_case(scheme));
    has_scheme("https://") || has_scheme("http://")
}

/// Whether a character is invisible, such as a control character or one that changes the text direction.
pub fn is_hidden(c: char) -> bool {
    c.is_control()
        || matches!(c, '\u{200e}' | '\u{200f}' | '\u{2028}'..='\u{202e}' | '\u{2066}'..='\u{2069}' | '\u{feff}')
}

/// Renders the fields of an object. Fields that fit on one line come first; otherwise the order is preserved.
fn fields<'a>(object: impl IntoIterator<Item = (&'a String, &'a Value)>, depth: usize) -> Vec<String> {
    let all = object.into_iter().map(|(name, value)| entry(&one_line(name), value, depth));
    let (short, long): (Vec<_>, Vec<_>) = all.partition(|lines| lines.len() <= 1);
    short.into_iter().chain(long).flatten().collect()
}

/// Renders a name and its value, or only the value if `name` is empty. An empty value produces no lines.
fn entry(name: &str, value: &Value, depth: usize) -> Vec<String> {
    let indent = "  ".repeat(depth);
    let label = if name.is_empty() { String::new() } else { format!("{name}: ") };
    let child_depth = if name.is_empty() { depth } else { depth + 1 };
    let lines = match value {
        _ if is_empty(value) => return Vec::new(),
        Value::String(text) => block(text, child_depth),
        Value::Array(items) => match short_list(items) {
            Some(list) => vec![list],
            None => items.iter().flat_map(|item| list_item(item, child_depth)).collect(),
        },
        Value::Object(_) if depth >= DEPTH_MAX => vec![one_line(&value.to_string())],
        Value::Object(object) => fields(object, child_depth),
        other => vec![other.to_string()],
    };
    match (&lines[..], value) {
        ([], _) => Vec::new(),
        // A scalar goes on the same line as its name. An object starts on a new line, because each of its fields is
        // named.
        ([line], Value::String(_) | Value::Number(_) | Value::Bool(_)) => {
            vec![format!("{indent}{label}{}", line.trim_start())]
        }
        ([line], Value::Array(items)) if short_list(items).is_some() => {
            vec![format!("{indent}{label}{line}")]
        }
        ([line], Value::Object(_)) if depth >= DEPTH_MAX => vec![format!("{indent}{label}{line}")],
        _ if name.is_empty() => lines,
        _ => iter::once(format!("{indent}{name}:")).chain(lines).collect(),
    }
}

fn is_empty(value: &Value) -> bool {
    match value {
        Value::Null => true,
        Value::String(text) => text.trim().is_empty(),
        Value::Array(items) => items.iter().all(is_empty),
        Value::Object(object) => object.values().all(is_empty),
        Value::Bool(_) | Value::Number(_) => false,
    }
}

/// Renders a list item. A pair is shown as a name and its value, and anything else is prefixed with a dash.
fn list_item(item: &Value, depth: usize) -> Vec<String> {
    if let Some((name, value)) = pair(item) {
        return entry(&name, value, depth);
    }
    let mut lines = entry("", item, depth + 1);
    if let Some(first) = lines.first_mut() {
        first.replace_range(2 * depth..2 * depth + 2, "- ");
    }
    lines
}

/// Recognizes a name-value pair such as `["os", "Linux"]` or `{"key": "os", "value": "Linux"}`.
fn pair(item: &Value) -> Option<(String, &Value)> {
    let (name, value) = match item {
        Value::Array(pair) => match pair.as_slice() {
            [name, value] => (name, value),
            _ => return None,
        },
        Value::Object(pair) if pair.len() == 2 => {
            let name = ["name", "key", "title", "label", "tag"].iter().find_map(|name| pair.get(*name))?;
            (name, pair.get("value")?)
        }
        _ => return None,
    };
    Some((name.as_str().map(one_line).filter(|name| !name.is_empty())?, value))
}

/// Joins the items into one line, if they are all single-line scalars and the result is short enough.
fn short_list(items: &[Value]) -> Option<String> {
    let word = |item: &Value| match item {
        Value::String(text) if !text.contains(['\n', '\r']) => Some(one_line(text)),
        Value::Number(_) | Value::Bool(_) => Some(item.to_string()),
        _ => None,
    };
    let words: Option<Vec<_>> = items.iter().filter(|item| !is_empty(item)).map(word).collect();
    let list = words?.join(", ");
    (list.chars().count() <= LIST_CHARS_MAX).then_some(list)
}

/// Splits text into indented lines. Leading and trailing blank lines are removed, and consecutive blank lines are
/// collapsed into one.
fn block(text: &str, depth: usize) -> Vec<String> {
    let text = text.replace("\r\n", "\n").replace(['\r', '\u{85}', '\u{2028}', '\u{2029}'], "\n");
    let indent = "  ".repeat(depth);
    let mut lines: Vec<String> = Vec::new();
    for line in text.trim_matches('\n').split('\n') {
        let line: String = line.replace('\t', "  ").chars().filter(|c| !is_hidden(*c)).collect();
        let line = line.trim_end();
        if !line.is_empty() {
            lines.push(format!("{indent}{line}"));
        } else if lines.last().is_some_and(|last| !last.is_empty()) {
            lines.push(String::new());
        }
    }
    if lines.last().is_some_and(String::is_empty) {
        lines.pop();
    }
    lines
}

/// Returns `text` as a single line, without invisible characters.
pub fn one_line(text: &str) -> String {
    let spaced = text.chars().map(|c| if c.is_whitespace() { ' ' } else { c });
    spaced.filter(|c| !is_hidden(*c)).collect::<String>().trim().to_owned()
}
