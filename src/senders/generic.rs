//! Any other webhook: its fields are found by templates, or else by their usual names.

use pd_base::integration::settings;
use pd_domain::event::{EventAction, SUMMARY_CHARS_MAX, ellipsis};
use pd_domain::expression::{Condition, Fields, InvalidExpression, Template};
use pd_pipeline::door::lenient::{self, UsualFields};
use serde_json::{Map, Value};

use super::event::left_out;
use super::json::{is_url, items, text};
use super::{NewEvent, Translation};

const CLIENT: &str = "a webhook";
/// Maximum number of items of a list that become alerts.
const ITEMS_MAX: usize = 1_000;

pub(super) fn translate(body: &Value) -> Translation {
    each(items(body), |item| Some(guess(item)))
}

fn each(all: &[Value], event: impl FnMut(&Value) -> Option<NewEvent>) -> Translation {
    let (taken, rest) = all.split_at(all.len().min(ITEMS_MAX));
    let rest = (!rest.is_empty()).then(|| left_out(CLIENT, false, "too many alerts", rest.len() as u64));
    Translation::of(taken.iter().filter_map(event).chain(rest))
}

pub(super) fn guess(item: &Value) -> NewEvent {
    with_key(usual(item))
}

fn usual(item: &Value) -> NewEvent {
    let fields = UsualFields::of(item);
    let action = lenient::action(&text(fields.action)).unwrap_or(EventAction::Trigger);
    NewEvent {
        summary: ellipsis(text(fields.summary).lines().next().unwrap_or_default(), SUMMARY_CHARS_MAX)
            .to_string(),
        source: text(fields.source),
        severity: lenient::severity(&text(fields.severity)),
        details: item
            .as_object()
            .cloned()
            .unwrap_or_else(|| Map::from_iter([("value".to_owned(), item.clone())])),
        ..NewEvent::new(CLIENT, action, text(fields.dedup_key))
    }
}

/// Without a key, what says the same about the same source is one alert.
fn with_key(mut event: NewEvent) -> NewEvent {
    if event.key.is_empty() && (!event.summary.is_empty() || event.action != EventAction::Trigger) {
        event.key = format!("{}/{}", event.source, event.summary);
    }
    event
}

type Setter = fn(&mut NewEvent, String);

#[derive(Debug)]
pub(super) struct Templates {
    each: Option<String>,
    ignore_if: Option<Condition>,
    resolve_if: Option<Condition>,
    acknowledge_if: Option<Condition>,
    fields: Vec<(Template, Setter)>,
    links: Vec<(String, Template)>,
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
        let fields: [(&str, &Option<String>, Setter); 7] = [
            ("dedup_key", &given.dedup_key, |event, text| event.key = text),
            ("summary", &given.summary, |event, text| event.summary = text),
            ("source", &given.source, |event, text| event.source = text),
            ("severity", &given.severity, |event, text| event.severity = lenient::severity(&text)),
            ("component", &given.component, |event, text| event.component = text),
            ("group", &given.group, |event, text| event.group = text),
            ("class", &given.class, |event, text| event.class = text),
        ];
        let fields = fields
            .iter()
            .filter_map(|(name, source, set)| Some(template(name, source.as_ref()?).map(|it| (it, *set))));
        let links =
            given.links.iter().map(|(text, url)| template("links", url).map(|url| (text.clone(), url)));
        Ok(Self {
            each: given.each.clone(),
            ignore_if: condition("ignore_if", &given.ignore_if)?,
            resolve_if: condition("resolve_if", &given.resolve_if)?,
            acknowledge_if: condition("acknowledge_if", &given.acknowledge_if)?,
            fields: fields.collect::<Result<_, _>>()?,
            links: links.collect::<Result<_, _>>()?,
        })
    }

    pub(super) fn translate(&self, body: &Value) -> Translation {
        let list =
            self.each.as_ref().and_then(|path| path.split('.').try_fold(body, |it, name| it.get(name)));
        let whole = Fields::of_webhook(body);
        each(items(list.unwrap_or(body)), |item| self.event(item, &whole.with_event(item)))
    }

    /// What cannot be evaluated is skipped and named in the details, so in doubt it triggers.
    fn event(&self, item: &Value, fields: &Fields) -> Option<NewEvent> {
        let (mut event, mut errors) = (usual(item), Vec::new());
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
        Some(with_key(event))
    }
}
