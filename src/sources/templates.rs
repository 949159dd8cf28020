//! Translates a webhook using the integration's own templates.

use std::sync::LazyLock;

use pd_base::integration::settings;
use pd_domain::event::EventAction;
use pd_domain::event::expression::{Condition, Fields, InvalidExpression, Template};
use pd_domain::event::source_order::SourceOrder;
use regex::Regex;
use serde_json::Value;

use super::generic::{finish, from_common_fields};
use super::json::{is_url, items};
use super::{NewEvent, Translation};
use crate::events_v2::lenient;

/// Maximum number of bytes that templates may read across all alerts in one request.
const READ_BYTES_MAX: usize = 16 << 20;
/// The number of bytes charged for evaluating an expression, on top of the data that the expression reads.
const EVALUATION_BYTES: usize = 100;

/// Matches `event` or `group`, followed by a path of field names.
static MENTION: LazyLock<Regex> =
    LazyLock::new(|| Regex::new(r"(?-u)\b(event|group)\b((?:\.[A-Za-z_]\w*)*)").expect("a valid pattern"));

/// The number of bytes that templates have read for the current request.
#[derive(Debug, Default)]
pub(super) struct Budget {
    read: usize,
}

type Setter = fn(&mut NewEvent, String);

#[derive(Debug)]
pub struct Templates {
    each: Option<String>,
    ignore_if: Option<Condition>,
    resolve_if: Option<Condition>,
    acknowledge_if: Option<Condition>,
    fields: Vec<(Template, Setter)>,
    links: Vec<(String, Template)>,
    /// The field paths that the expressions read from the whole payload (`group`) and from each alert (`event`). A
    /// path is listed once for each time it appears.
    group_paths: Vec<Vec<String>>,
    event_paths: Vec<Vec<String>>,
}

impl Templates {
    pub(super) fn new(config: &settings::Templates) -> Result<Self, String> {
        let valid = |name: &str, error: Option<&InvalidExpression>| {
            error.map_or(Ok(()), |error| Err(format!("templates.{name}: {error}")))
        };
        let condition = |name, source: &Option<String>| {
            let condition = source.as_deref().map(Condition::new);
            valid(name, condition.as_ref().and_then(Condition::error)).map(|()| condition)
        };
        let template = |name: &str, source: &str| {
            let template = Template::new(source);
            valid(name, template.error()).map(|()| template)
        };
        let fields: [(&str, &Option<String>, Setter); 8] = [
            ("dedup_key", &config.dedup_key, |event, text| event.key = text),
            ("summary", &config.summary, |event, text| event.summary = text),
            ("source", &config.source, |event, text| event.source = text),
            ("severity", &config.severity, |event, text| event.severity = lenient::severity(&text)),
            ("component", &config.component, |event, text| event.component = text),
            ("group", &config.group, |event, text| event.group = text),
            ("class", &config.class, |event, text| event.class = text),
            ("changed_at", &config.changed_at, |event, text| {
                event.event_options.order = lenient::time(&text).map(SourceOrder::Changed);
            }),
        ];
        let conditions = [&config.ignore_if, &config.resolve_if, &config.acknowledge_if];
        let sources = fields.iter().map(|(_, source, _)| *source).chain(conditions).flatten();
        let mentions: Vec<_> = sources
            .chain(config.links.values())
            .flat_map(|expression| MENTION.captures_iter(expression))
            .collect();
        let paths = |root: &str| {
            let matching = mentions.iter().filter(|mention| mention[1] == *root);
            matching.map(|mention| mention[2].split('.').skip(1).map(str::to_owned).collect()).collect()
        };
        let fields = fields.iter().filter_map(|(name, source, set)| {
            Some(template(name, source.as_ref()?).map(|compiled| (compiled, *set)))
        });
        let links =
            config.links.iter().map(|(text, url)| template("links", url).map(|url| (text.clone(), url)));
        Ok(Self {
            each: config.each.clone(),
            group_paths: paths("group"),
            event_paths: paths("event"),
            ignore_if: condition("ignore_if", &config.ignore_if)?,
            resolve_if: condition("resolve_if", &config.resolve_if)?,
            acknowledge_if: condition("acknowledge_if", &config.acknowledge_if)?,
            fields: fields.collect::<Result<_, _>>()?,
            links: links.collect::<Result<_, _>>()?,
        })
    }

    /// Returns the path to the list of alerts in the payload.
    pub(super) fn path(&self) -> Vec<&str> {
        self.each.iter().flat_map(|path| path.split('.')).collect()
    }

    /// Translates each alert in the payload. Once the budget is exhausted, the remaining alerts are not evaluated.
    /// Their action is therefore unknown, and they are counted as omitted triggers.
    pub(super) fn translate(&self, body: &Value, budget: &mut Budget) -> Translation {
        let alerts =
            items(self.path().into_iter().try_fold(body, |value, name| value.get(name)).unwrap_or(body));
        let whole = Fields::of_webhook(body);
        let group_bytes = bytes_at(body, &self.group_paths);
        let mut translation = Translation::default();
        for item in alerts {
            if budget.read > READ_BYTES_MAX {
                translation.omitted.count_triggers(1, None);
                continue;
            }
            budget.read += group_bytes + bytes_at(item, &self.event_paths);
            match self.event(item, &whole.with_event(item)) {
                Some(event) => translation.push(event),
                None => translation.ignore(&finish(from_common_fields(item)).summary, "`ignore_if` matched"),
            }
        }
        if alerts.is_empty() { translation.or_ignored() } else { translation }
    }

    /// Builds the event for one alert, or returns `None` if the alert is ignored. If an expression fails, it is
    /// skipped and its error is reported in the details. A broken condition therefore cannot suppress an alert.
    fn event(&self, item: &Value, fields: &Fields) -> Option<NewEvent> {
        let mut event = from_common_fields(item);
        let mut errors = Vec::new();
        let mut holds = |condition: &Option<Condition>| {
            condition.as_ref().is_some_and(|expression| {
                expression.holds(fields).map_err(|error| errors.push(error)) == Ok(true)
            })
        };
        if holds(&self.ignore_if) {
            return None;
        }
        if holds(&self.resolve_if) {
            event.action = EventAction::Resolve;
        } else if holds(&self.acknowledge_if) {
            event.action = EventAction::Acknowledge;
        } else if self.resolve_if.is_some() {
            event.action = EventAction::Trigger;
        }
        let mut render = |field_template: &Template| {
            let text = field_template.render(fields).map_err(|error| errors.push(error)).ok()?;
            // Templates render `null` as `none`, so treat that text as a missing value.
            Some(text.trim().to_owned())
                .filter(|rendered| !rendered.is_empty() && !rendered.eq_ignore_ascii_case("none"))
        };
        for (template, set) in &self.fields {
            if let Some(text) = render(template) {
                set(&mut event, text);
            }
        }
        let links = self.links.iter().filter_map(|(text, url)| Some((text.clone(), render(url)?)));
        event.links = links.filter(|(_, url)| is_url(url)).collect();
        if !errors.is_empty() {
            event.details.insert("template_errors".to_owned(), errors.into());
        }
        // The title can be updated only if the key is not derived from the summary.
        event.event_options.updates_title = !event.key.is_empty();
        Some(finish(event))
    }
}

/// Estimates the JSON size of the values at these paths.
fn bytes_at(value: &Value, paths: &[Vec<String>]) -> usize {
    // Arrays have no named fields, so a path that continues past an array is charged for the whole array.
    let at = |path: &Vec<String>| {
        path.iter().fold(value, |node, name| if node.is_object() { &node[name] } else { node })
    };
    paths.iter().map(|path| EVALUATION_BYTES + bytes(at(path))).sum()
}

fn bytes(value: &Value) -> usize {
    match value {
        Value::String(text) => text.len() + 2,
        Value::Array(items) => items.iter().map(|item| bytes(item) + 1).sum(),
        Value::Object(fields) => fields.iter().map(|(name, field)| name.len() + bytes(field) + 4).sum(),
        Value::Null | Value::Bool(_) | Value::Number(_) => 8,
    }
}
