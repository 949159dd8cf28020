//! List filters, which take one of the forms `text`, `!text`, `-f fuzzy` and `-l key=value`.

use std::cell::RefCell;

use memchr::memmem::Finder;
use nucleo_matcher::pattern::{CaseMatching, Normalization, Pattern};
use nucleo_matcher::{Config, Matcher, Utf32Str};

use super::incident::{Incident, Label};
use super::picker::INPUT_MAX;
use super::read::Reference;
use crate::text::{clean, variants};

/// A parsed filter and its source text.
#[derive(Clone, Debug, Default)]
pub struct Filter {
    text: String,
    kind: Kind,
}

#[derive(Clone, Debug, Default)]
enum Kind {
    #[default]
    All,
    Text(Vec<Alternative>),
    Not(Vec<Alternative>),
    Fuzzy(Pattern),
    Labels(Vec<(Label, String)>),
    /// Matches only the service with this ID.
    Service(String),
}

/// A sequence of substrings that must appear in order, optionally anchored at the start or the end.
#[derive(Clone, Debug)]
struct Alternative {
    /// One finder per substring. The finders are built once and reused, because every keystroke triggers a search
    /// of all incidents.
    parts: Vec<Finder<'static>>,
    from_start: bool,
    to_end: bool,
}

impl PartialEq for Filter {
    fn eq(&self, other: &Self) -> bool {
        self.text == other.text
    }
}

impl Filter {
    /// Parses a filter.
    ///
    /// # Errors
    /// Returns an error message if `text` is not a valid filter.
    pub fn parse(text: &str) -> Result<Self, String> {
        let text: String = clean(text).trim().chars().take(INPUT_MAX).collect();
        let kind = if text.is_empty() {
            Kind::All
        } else if let Some(rest) = text.strip_prefix("-l") {
            labels(rest)?
        } else if let Some(rest) = text.strip_prefix("-f") {
            match rest.trim() {
                "" => Kind::All,
                rest => Kind::Fuzzy(Pattern::parse(rest, CaseMatching::Ignore, Normalization::Smart)),
            }
        } else if let Some(rest) = text.strip_prefix('!') {
            if rest.trim().is_empty() { Kind::All } else { Kind::Not(alternatives(rest)) }
        } else {
            Kind::Text(alternatives(&text))
        };
        Ok(Self { text, kind })
    }

    /// Returns a filter that matches exactly this service. Unlike a name filter, it does not match other services
    /// whose names contain this service's name.
    pub(crate) fn for_service(service: &Reference) -> Self {
        Self { text: format!("-l service={}", service.name), kind: Kind::Service(service.id.clone()) }
    }

    /// The text as it was typed.
    pub fn text(&self) -> &str {
        &self.text
    }

    /// Whether the filter is empty and so matches everything.
    pub fn is_empty(&self) -> bool {
        matches!(self.kind, Kind::All)
    }

    /// Whether the filter matches `incident`.
    pub fn matches(&self, incident: &Incident) -> bool {
        match &self.kind {
            Kind::Labels(labels) => labels.iter().all(|(label, value)| incident.matches_label(*label, value)),
            Kind::Service(id) => incident.service.id == *id,
            Kind::Text(any) => any.iter().any(|alternative| alternative.matches_incident(incident)),
            Kind::Not(any) => !any.iter().any(|alternative| alternative.matches_incident(incident)),
            Kind::All | Kind::Fuzzy(_) => self.matches_text(&incident.search_text),
        }
    }

    /// Whether the filter matches the given lowercase text. A label filter matches if the text contains each of its
    /// values.
    pub(crate) fn matches_text(&self, haystack: &str) -> bool {
        match &self.kind {
            Kind::All | Kind::Service(_) => true,
            Kind::Text(any) => any.iter().any(|alternative| alternative.matches(haystack)),
            Kind::Not(any) => !any.iter().any(|alternative| alternative.matches(haystack)),
            Kind::Fuzzy(pattern) => fuzzy(pattern, haystack).is_some(),
            Kind::Labels(labels) => labels.iter().all(|(_, value)| haystack.contains(value)),
        }
    }
}

/// Returns the fuzzy match score, or `None` if there is no match.
pub(crate) fn fuzzy(pattern: &Pattern, haystack: &str) -> Option<u32> {
    thread_local! {
        // Reuse the matcher, because its scratch memory is about 100 KiB.
        static MATCHER: RefCell<(Matcher, Vec<char>)> =
            RefCell::new((Matcher::new(Config::DEFAULT), Vec::new()));
    }
    MATCHER.with_borrow_mut(|(matcher, chars)| pattern.score(Utf32Str::new(haystack, chars), matcher))
}

/// Parses a pattern such as `a|b`, `a.*b`, `^a` or `b$`.
fn alternatives(text: &str) -> Vec<Alternative> {
    let alternative = |text: &str| {
        let (text, from_start) = text.strip_prefix('^').map_or((text, false), |rest| (rest, true));
        let (text, to_end) = text.strip_suffix('$').map_or((text, false), |rest| (rest, true));
        let parts = text.split(".*").map(|part| Finder::new(part).into_owned()).collect();
        Alternative { parts, from_start, to_end }
    };
    text.to_lowercase().trim().split('|').filter(|pattern| !pattern.is_empty()).map(alternative).collect()
}

impl Alternative {
    /// Whether the pattern matches `incident`. The patterns `p1` to `p5` match the priority rather than the text,
    /// so that `/P1` does not find the host `app1`.
    fn matches_incident(&self, incident: &Incident) -> bool {
        if let [part] = self.parts.as_slice()
            && let [b'p', digit @ b'1'..=b'5'] = part.needle()
        {
            return incident.priority_level == Some(digit - b'0');
        }
        self.matches(&incident.search_text)
    }

    fn matches(&self, haystack: &str) -> bool {
        let mut rest = haystack.as_bytes();
        for (n, finder) in self.parts.iter().enumerate() {
            let part = finder.needle();
            let last = n + 1 == self.parts.len();
            let at = match (n == 0 && self.from_start, last && self.to_end) {
                (true, true) if self.parts.len() == 1 => (rest == part).then_some(0),
                (true, _) => rest.starts_with(part).then_some(0),
                (_, true) => rest.ends_with(part).then(|| rest.len() - part.len()),
                _ => finder.find(rest),
            };
            let Some(at) = at else { return false };
            rest = &rest[at + part.len()..];
        }
        true
    }
}

fn labels(text: &str) -> Result<Kind, String> {
    let mut found = Vec::new();
    for pair in text.split(',').map(str::trim).filter(|pair| !pair.is_empty()) {
        let Some((label, value)) = pair.split_once('=') else {
            return Err(format!("-l expects key=value; keys: {}", variants::<Label>()));
        };
        let label = label.trim();
        let label = label
            .parse::<Label>()
            .map_err(|_| format!("unknown key `{label}`; expected {}", variants::<Label>()))?;
        found.push((label, value.trim().to_lowercase()));
    }
    Ok(if found.is_empty() { Kind::All } else { Kind::Labels(found) })
}
