//! Renders alert groups from Alertmanager and Grafana.
//!
//! The PagerDuty integrations of these tools send a group in the fields `firing` and `resolved`. Each field is
//! either a list or text, and holds the labels, annotations and links of each alert. Anything that all alerts have
//! in common is shown once. In contrast, the tools' webhooks produce one event per alert, with the fields `labels`
//! and `annotations`.

use serde_json::{Value, json};

use super::{LIST_CHARS_MAX, Link, block, is_web, label, one_line};

/// The annotations that contain prose and are shown without their name. They are ordered by typical length,
/// shortest first.
const SENTENCES: [&str; 5] = ["summary", "title", "message", "description", "info"];
/// The fields that hold URLs when alerts are sent as a list, each with its link label.
const URLS: [(&str, &str); 5] = [
    ("generatorURL", "Source"),
    ("dashboardURL", "Dashboard"),
    ("panelURL", "Panel"),
    ("silenceURL", "Silence"),
    ("imageURL", "Image"),
];

pub(super) struct AlertGroup {
    /// The alerts, with firing ones before resolved ones.
    alerts: Vec<Alert>,
    /// The labels, annotations and links that all alerts share. Empty if there is only one alert.
    common: Alert,
}

#[derive(Clone, Default)]
pub(super) struct Alert {
    is_resolved: bool,
    labels: Vec<(String, String)>,
    annotations: Vec<(String, String)>,
    links: Vec<Link>,
    /// Lines that were not recognized.
    others: Vec<String>,
}

impl AlertGroup {
    /// Parses custom details. Returns `None` if they do not describe a group in a known format.
    pub(super) fn from_details(details: &Value) -> Option<Self> {
        let firing = parse(&details["firing"])?;
        let resolved = parse(&details["resolved"])?;
        let resolved = resolved.into_iter().map(|alert| Alert { is_resolved: true, ..alert });
        let mut alerts: Vec<Alert> = firing.into_iter().chain(resolved).collect();
        if alerts.is_empty() {
            return None;
        }
        for alert in &mut alerts {
            alert.tidy();
        }
        let common = Alert {
            labels: take_common(&mut alerts, |alert| &mut alert.labels),
            annotations: take_common(&mut alerts, |alert| &mut alert.annotations),
            links: take_common(&mut alerts, |alert| &mut alert.links),
            ..Alert::default()
        };
        Some(Self { alerts, common })
    }

    /// Whether the group's lines already show this field of the custom details.
    pub(super) fn covers(&self, name: &str, value: &Value) -> bool {
        let count = |resolved| self.alerts.iter().filter(|alert| alert.is_resolved == resolved).count();
        let equals = |count: usize| value.to_string().trim_matches('"') == count.to_string();
        match name {
            "firing" | "resolved" => true,
            "num_firing" => equals(count(false)),
            "num_resolved" => equals(count(true)),
            _ => false,
        }
    }

    pub(super) fn lines(&self) -> Vec<String> {
        let mut lines = self.common.sentences();
        let (resolved, firing): (Vec<_>, Vec<_>) = self.alerts.iter().partition(|alert| alert.is_resolved);
        for (alerts, state) in [(firing, "firing"), (resolved, "resolved")] {
            match alerts.as_slice() {
                [] => {}
                [one] if self.alerts.len() == 1 => lines.extend(one.lines()),
                [_] => lines.push(format!("1 alert {state}:")),
                all => lines.push(format!("{} alerts {state}:", all.len())),
            }
            if self.alerts.len() > 1 {
                lines.extend(alerts.into_iter().flat_map(Alert::item));
            }
        }
        let common = Alert { annotations: self.common.named().cloned().collect(), ..self.common.clone() };
        let mut common_lines = common.lines();
        if let Some(labels) = common_lines.first_mut().filter(|_| !common.labels.is_empty()) {
            labels.insert_str(0, "All: ");
        }
        lines.extend(common_lines);
        lines
    }

    /// Returns a short description of each firing alert. If all alerts share a description, it comes first.
    pub(super) fn texts(&self) -> Vec<String> {
        let common = self.common.sentences().into_iter().next();
        let firing = self.alerts.iter().filter(|alert| !alert.is_resolved);
        let own = firing.map(|alert| {
            let labels = alert.labels.iter().map(|(_, value)| value.as_str()).collect::<Vec<_>>().join(" ");
            alert.sentences().into_iter().next().unwrap_or(labels)
        });
        common.into_iter().chain(own).filter(|text| !text.is_empty()).collect()
    }

    pub(super) fn links(&self) -> impl Iterator<Item = Link> {
        self.common.links.iter().chain(self.alerts.iter().flat_map(|alert| &alert.links)).cloned()
    }
}

impl Alert {
    /// Parses custom details that describe a single alert, omitting anything already in the event's summary or
    /// links. Returns `None` if the details have a different format.
    pub(super) fn from_details(details: &Value, summary: &str, links: &[Link]) -> Option<Self> {
        let annotations = &details["annotations"];
        let is_alert =
            annotations.is_object() || (annotations.is_null() && details["labels"]["alertname"].is_string());
        let mut alert = Self::from_json(&json!({"labels": details["labels"], "annotations": annotations}))
            .filter(|_| is_alert)?;
        alert.annotations.retain(|(_, text)| one_line(text) != summary);
        alert.links.retain(|link| links.iter().all(|known| known.url != link.url));
        // Grafana puts its query results in `values`.
        let values = wrapped(&pairs(&details["values"])).join(", ");
        alert.annotations.push(("values".to_owned(), values));
        alert.tidy();
        Some(alert)
    }

    /// Whether a single alert's lines already show this field of the custom details.
    pub(super) fn covers(name: &str, value: &Value) -> bool {
        matches!(name, "labels" | "annotations" | "values") && value.is_object()
    }

    pub(super) fn links(&self) -> &[Link] {
        &self.links
    }

    fn tidy(&mut self) {
        self.labels.retain(|(name, _)| !is_internal(name));
        self.annotations.retain(|(name, _)| !is_internal(name));
        self.links.sort_by_key(Link::rank);
    }

    fn from_json(alert: &Value) -> Option<Self> {
        alert["labels"].as_object()?;
        let mut parsed = Self { labels: pairs(&alert["labels"]), ..Self::default() };
        for (name, value) in pairs(&alert["annotations"]) {
            parsed.annotate(name, value);
        }
        for (field, name) in URLS {
            parsed.link(name, alert[field].as_str().unwrap_or_default());
        }
        // Go's zero time means that the field is not set.
        if let Some(since) = alert["startsAt"].as_str().filter(|at| !at.starts_with("0001")) {
            parsed.annotate("since".to_owned(), since.to_owned());
        }
        Some(parsed)
    }

    fn annotate(&mut self, name: String, value: String) {
        if is_web(value.trim()) && !value.trim().contains(char::is_whitespace) {
            self.link(&label(&name), &value);
        } else {
            self.annotations.push((name, value));
        }
    }

    fn link(&mut self, name: &str, url: &str) {
        let url = one_line(url);
        let text = link_name(name, &url).to_owned();
        if !url.is_empty() {
            self.links.push(Link { text, url });
        }
    }

    /// Renders the annotations that hold prose, without duplicates.
    fn sentences(&self) -> Vec<String> {
        let mut texts: Vec<&str> = Vec::new();
        for name in SENTENCES {
            for (_, text) in self.annotations.iter().filter(|(key, _)| key == name) {
                if !texts.contains(&text.trim()) {
                    texts.push(text.trim());
                }
            }
        }
        texts.into_iter().flat_map(|text| block(text, 0)).collect()
    }

    /// Returns the annotations that are shown with their name.
    fn named(&self) -> impl Iterator<Item = &(String, String)> {
        self.annotations.iter().filter(|(name, _)| !SENTENCES.contains(&name.as_str()))
    }

    pub(super) fn lines(&self) -> Vec<String> {
        let mut lines = self.sentences();
        lines.extend(wrapped(&self.labels));
        for (name, text) in self.named() {
            match block(text, 1).as_slice() {
                [] => {}
                [line] => lines.push(format!("{}: {}", one_line(name), line.trim_start())),
                several => {
                    lines.push(format!("{}:", one_line(name)));
                    lines.extend_from_slice(several);
                }
            }
        }
        lines.extend(self.links.iter().map(Link::line));
        lines.extend(self.others.iter().flat_map(|line| block(line, 0)));
        lines
    }

    /// Renders the alert as a list item.
    fn item(&self) -> Vec<String> {
        let mut lines = self.lines();
        if lines.is_empty() {
            lines.push("same as the other alerts".to_owned());
        }
        let indented = |(n, line): (usize, String)| match n {
            0 => format!("- {line}"),
            _ if line.is_empty() => line,
            _ => format!("  {line}"),
        };
        lines.into_iter().enumerate().map(indented).collect()
    }
}

fn pairs(object: &Value) -> Vec<(String, String)> {
    let text = |value: &Value| value.as_str().map_or_else(|| value.to_string(), str::to_owned);
    object.as_object().into_iter().flatten().map(|(name, value)| (name.clone(), text(value))).collect()
}

/// Returns the label for a link. Prometheus's "Source" link opens a graph, so it is labeled "Graph".
pub(super) fn link_name<'a>(name: &'a str, url: &str) -> &'a str {
    if name == "Source" && url.contains("/graph?") { "Graph" } else { name }
}

/// Whether a label or annotation is internal to Grafana, such as `__alert_rule_uid__`.
fn is_internal(name: &str) -> bool {
    name.starts_with("__") && name.ends_with("__")
}

/// Formats labels as `name=value`, wrapped to a readable line length.
fn wrapped(labels: &[(String, String)]) -> Vec<String> {
    let mut lines: Vec<String> = Vec::new();
    for (name, value) in labels {
        let label = format!("{}={}", one_line(name), one_line(value));
        match lines.last_mut() {
            Some(line) if line.chars().count() + label.chars().count() + 2 <= LIST_CHARS_MAX => {
                *line += &format!(", {label}");
            }
            _ => lines.push(label),
        }
    }
    lines
}

/// Removes the items that all alerts share, and returns them. Does nothing if there are fewer than two alerts.
fn take_common<T: Clone + PartialEq>(
    alerts: &mut [Alert],
    part: impl Fn(&mut Alert) -> &mut Vec<T>,
) -> Vec<T> {
    let Some((first, others @ [_, ..])) = alerts.split_first_mut() else { return Vec::new() };
    let mut common = part(first).clone();
    for other in others {
        let other_items = part(other);
        common.retain(|item| other_items.contains(item));
    }
    for alert in alerts {
        part(alert).retain(|item| !common.contains(item));
    }
    common
}

/// Parses the alerts in the `firing` or `resolved` field. Returns `None` if the format is not recognized.
fn parse(value: &Value) -> Option<Vec<Alert>> {
    match value {
        Value::Null => Some(Vec::new()),
        Value::Array(alerts) => alerts.iter().map(Alert::from_json).collect(),
        Value::String(text) if text.trim().is_empty() => Some(Vec::new()),
        // Tools that support only string values send the list as a JSON string.
        Value::String(text) if text.trim_start().starts_with('[') => {
            serde_json::from_str(text).ok().and_then(|list: Value| parse(&list))
        }
        Value::String(text) => parse_text(text),
        _ => None,
    }
}

/// The section of an alert's text that the parser is in.
#[derive(Clone, Copy, PartialEq, Eq)]
enum Section {
    Labels,
    Annotations,
    /// After the first link.
    Links,
}

fn parse_text(text: &str) -> Option<Vec<Alert>> {
    const HEADING: &str = "Labels:";
    let mut alerts = Vec::<Alert>::new();
    let mut section = Section::Links;
    let mut value = None;
    let mut lines = text.lines().map(str::trim_end).peekable();
    while let Some(line) = lines.next() {
        // Grafana writes the value of the query above the labels.
        if let Some(rest) = line.strip_prefix("Value:").filter(|_| lines.peek() == Some(&HEADING)) {
            value = Some(rest.trim()).filter(|trimmed| !trimmed.is_empty() && *trimmed != "[no value]");
            continue;
        }
        if line == HEADING {
            let value = value.take().map(|result| ("value".to_owned(), result.to_owned()));
            alerts.push(Alert { annotations: value.into_iter().collect(), ..Alert::default() });
            section = Section::Labels;
            continue;
        }
        let Some(alert) = alerts.last_mut() else { if line.is_empty() { continue } else { return None } };
        if line == "Annotations:" && section == Section::Labels {
            section = Section::Annotations;
            continue;
        }
        let link = line.split_once(':').filter(|(name, url)| {
            let is_known = matches!(*name, "Source" | "Silence" | "Dashboard" | "Panel");
            is_known && (url.trim().is_empty() || is_web(url.trim()))
        });
        if let Some((name, url)) = link {
            section = Section::Links;
            alert.link(name, url);
            continue;
        }
        let pairs = match section {
            Section::Labels => &mut alert.labels,
            Section::Annotations => &mut alert.annotations,
            Section::Links => {
                alert.others.extend(Some(line.to_owned()).filter(|line| !line.is_empty()));
                continue;
            }
        };
        let pair = line.strip_prefix(" - ").and_then(|pair| {
            pair.split_once(" = ").or_else(|| pair.strip_suffix(" =").map(|name| (name, "")))
        });
        match (pair, pairs.last_mut()) {
            (Some((name, value)), _) => pairs.push((name.to_owned(), value.to_owned())),
            // This line continues a multiline value.
            (None, Some((_, value))) => {
                value.push('\n');
                value.push_str(line);
            }
            (None, None) => alert.others.extend(Some(line.to_owned()).filter(|line| !line.is_empty())),
        }
    }
    for alert in &mut alerts {
        for (name, value) in std::mem::take(&mut alert.annotations) {
            alert.annotate(name, value);
        }
    }
    Some(alerts)
}
