//! A webhook whose fields are found by the templates of its integration.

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

/// What the templates may read for all alerts of one request.
const READ_BYTES_MAX: usize = 16 << 20;
/// What evaluating an expression is counted as, besides what it reads.
const EVALUATION_BYTES: usize = 100;

/// `event` or `group`, and the names of fields that follow it.
static MENTION: LazyLock<Regex> =
    LazyLock::new(|| Regex::new(r"(?-u)\b(event|group)\b((?:\.[A-Za-z_]\w*)*)").expect("a valid pattern"));

/// The bytes that templates have read for a request.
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
    /// What the expressions read of the body and of each alert, once for each mention.
    group_paths: Vec<Vec<String>>,
    event_paths: Vec<Vec<String>>,
}

impl Templates {
    pub(super) fn new(given: &settings::Templates) -> Result<Self, String> {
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
            ("dedup_key", &given.dedup_key, |event, text| event.key = text),
            ("summary", &given.summary, |event, text| event.summary = text),
            ("source", &given.source, |event, text| event.source = text),
            ("severity", &given.severity, |event, text| event.severity = lenient::severity(&text)),
            ("component", &given.component, |event, text| event.component = text),
            ("group", &given.group, |event, text| event.group = text),
            ("class", &given.class, |event, text| event.class = text),
            ("changed_at", &given.changed_at, |event, text| {
                event.event_options.order = lenient::time(&text).map(SourceOrder::Changed);
            }),
        ];
        let conditions = [&given.ignore_if, &given.resolve_if, &given.acknowledge_if];
        let sources = fields.iter().map(|(_, source, _)| *source).chain(conditions).flatten();
        let mentions: Vec<_> =
            sources.chain(given.links.values()).flat_map(|it| MENTION.captures_iter(it)).collect();
        let paths = |root: &str| {
            let of_root = mentions.iter().filter(|it| it[1] == *root);
            of_root.map(|it| it[2].split('.').skip(1).map(str::to_owned).collect()).collect()
        };
        let fields = fields
            .iter()
            .filter_map(|(name, source, set)| Some(template(name, source.as_ref()?).map(|it| (it, *set))));
        let links =
            given.links.iter().map(|(text, url)| template("links", url).map(|url| (text.clone(), url)));
        Ok(Self {
            each: given.each.clone(),
            group_paths: paths("group"),
            event_paths: paths("event"),
            ignore_if: condition("ignore_if", &given.ignore_if)?,
            resolve_if: condition("resolve_if", &given.resolve_if)?,
            acknowledge_if: condition("acknowledge_if", &given.acknowledge_if)?,
            fields: fields.collect::<Result<_, _>>()?,
            links: links.collect::<Result<_, _>>()?,
        })
    }

    /// Where the alerts are in the body.
    pub(super) fn path(&self) -> Vec<&str> {
        self.each.iter().flat_map(|path| path.split('.')).collect()
    }

    /// Nothing is known of the alerts beyond the budget, so they count as triggers that are left out.
    pub(super) fn translate(&self, body: &Value, budget: &mut Budget) -> Translation {
        let all = items(self.path().into_iter().try_fold(body, |it, name| it.get(name)).unwrap_or(body));
        let (whole, group_bytes) = (Fields::of_webhook(body), bytes_at(body, &self.group_paths));
        let mut translation = Translation::default();
        for item in all {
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
        if all.is_empty() { translation.or_ignored() } else { translation }
    }

    /// What cannot be evaluated is skipped and named in the details, so in doubt it triggers.
    fn event(&self, item: &Value, fields: &Fields) -> Option<NewEvent> {
        let (mut event, mut errors) = (from_common_fields(item), Vec::new());
        let mut holds = |it: &Option<Condition>| {
            it.as_ref().is_some_and(|it| it.holds(fields).map_err(|error| errors.push(error)) == Ok(true))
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
        let mut render = |it: &Template| {
            let text = it.render(fields).map_err(|error| errors.push(error)).ok()?;
            // That is how `null` is rendered.
            Some(text.trim().to_owned()).filter(|it| !it.is_empty() && !it.eq_ignore_ascii_case("none"))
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
        // Its key is not made of its summary.
        event.event_options.updates_title = !event.key.is_empty();
        Some(finish(event))
    }
}

/// About the length as JSON of what is at these paths.
fn bytes_at(value: &Value, paths: &[Vec<String>]) -> usize {
    // Lists have no fields by name, so what follows one is read from all of it.
    let at =
        |path: &Vec<String>| path.iter().fold(value, |it, name| if it.is_object() { &it[name] } else { it });
    paths.iter().map(|path| EVALUATION_BYTES + bytes(at(path))).sum()
}

fn bytes(value: &Value) -> usize {
    match value {
        Value::String(text) => text.len() + 2,
        Value::Array(items) => items.iter().map(|it| bytes(it) + 1).sum(),
        Value::Object(fields) => fields.iter().map(|(name, it)| name.len() + bytes(it) + 4).sum(),
        Value::Null | Value::Bool(_) | Value::Number(_) => 8,
    }
}
