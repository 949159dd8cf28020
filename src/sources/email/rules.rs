//! Turns an email into an event, using PagerDuty's email filters, incident creation modes and parsers. Patterns are
//! matched without backtracking.

use pd_base::encoding::truncate_middle;
use pd_base::integration::settings::{
    self, AutomaticMail, ExtractorKind, Fallback, FilterMode, MatchMode, Opening, ParserAction, Part,
    PredicateKind, Settings,
};
use pd_domain::event::{EventAction, SUMMARY_CHARS_MAX, ellipsis};
use regex::{Regex, RegexBuilder, escape};
use serde_json::Map;

use super::parse::paragraphs;
use super::texts::Texts;
use super::{Author, Email, html};
use crate::NewEvent;

/// Maximum length of the email body that is stored in the event.
const BODY_CHARS_MAX: usize = 32_000;
/// Maximum number of patterns per integration.
const PATTERNS_MAX: usize = 200;
/// Maximum size of one compiled pattern.
const PATTERN_BYTES_MAX: usize = 1 << 20;
const NESTED_MAX: usize = 8;
const KEY_NAME: &str = "incident_key";

#[derive(Debug, Default)]
pub(crate) struct Rules {
    filter: Option<Test>,
    opening: Option<Opening>,
    parsers: Vec<Parser>,
    discards: bool,
    accepts: Vec<AutomaticMail>,
}

#[derive(Debug)]
enum Test {
    All(Vec<Test>),
    Any(Vec<Test>),
    None(Vec<Test>),
    Matches(Part, Regex),
}

#[derive(Debug)]
struct Parser {
    action: ParserAction,
    test: Test,
    values: Vec<(String, Part, Regex)>,
}

impl Rules {
    pub(crate) fn new(settings: &Settings) -> Result<Self, String> {
        if let Some(address) = settings
            .integration_email
            .as_ref()
            .filter(|email| email.trim().parse::<lettre::Address>().is_err())
        {
            return Err(format!(
                "integration_email: `{address}` is not a valid address: expected one such as db@pd.example.com"
            ));
        }
        let mut compiler = Compiler { patterns: 0 };
        let filters = compile_each("email_filters", settings.email_filters.as_deref(), |filter| {
            compiler.filter(filter)
        })?;
        let parsers = compile_each("email_parsers", settings.email_parsers.as_deref(), |parser| {
            compiler.parser(parser)
        })?;
        Ok(Self {
            // If filters or parsers are configured without a mode, assume that they should apply.
            filter: match settings.email_filter_mode {
                _ if filters.is_empty() => None,
                Some(FilterMode::Off) => None,
                Some(FilterMode::All) => Some(Test::All(filters)),
                Some(FilterMode::Any) | None => Some(Test::Any(filters)),
            },
            opening: settings.email_incident_creation.or((!parsers.is_empty()).then_some(Opening::UseRules)),
            parsers,
            discards: settings.email_parsing_fallback == Some(Fallback::Discard),
            accepts: settings.email_accepts.clone().unwrap_or_default(),
        })
    }

    /// Describes a likely mistake in settings that are valid.
    pub(crate) fn warning(&self) -> Option<&'static str> {
        if self.filter.as_ref().and_then(Test::fixed_result) == Some(false) {
            return Some(
                "the filters discard every email: check for a `no-match` pattern that is empty or has a stray `|`",
            );
        }
        if self.opening != Some(Opening::UseRules) {
            return (!self.parsers.is_empty())
                .then_some("the parsers are not used: set `email_incident_creation` to `use_rules`");
        }
        for parser in &self.parsers {
            if parser.action == ParserAction::Trigger {
                return None;
            }
            if parser.test.fixed_result() == Some(true) {
                return Some(
                    "a resolve parser matches every email, so none can open an incident: \
                     check for a `matcher` that is empty or has a stray `|`",
                );
            }
        }
        self.discards.then_some(
            "no email can open an incident: add a trigger parser, or set `email_parsing_fallback` to `open_new_incident`",
        )
    }

    pub(crate) fn translate(&self, email: &Email) -> Result<(NewEvent, bool), &'static str> {
        match email.author {
            Author::Bounce if !self.accepts.contains(&AutomaticMail::Bounces) => {
                return Err("bounces are ignored; see `email_accepts`");
            }
            Author::AutomaticReply if !self.accepts.contains(&AutomaticMail::AutomaticReplies) => {
                return Err("automatic replies are ignored; see `email_accepts`");
            }
            Author::Person | Author::Program | Author::AutomaticReply | Author::Bounce => {}
        }
        // Rules are written from what a mail client shows, and the plain text may be only a stub. An email that pages
        // as it was sent needs no further try, so its dedup key does not depend on the other versions.
        let certain = [Texts::as_sent, Texts::as_displayed]
            .into_iter()
            .find_map(|version| self.certain_event(email, &version(email)));
        let event = match certain {
            Some(event) => event,
            None => self.event_from(email, &Texts::all(email))?,
        };
        Ok((event, self.opening == Some(Opening::OnlyIfNoOpenIncidents)))
    }

    /// Returns `None` if `texts` give no event, or a resolve that another version of the email contradicts.
    fn certain_event(&self, email: &Email, texts: &Texts) -> Option<NewEvent> {
        let event = self.event_from(email, texts).ok()?;
        let is_contradicted =
            event.action == EventAction::Resolve && !self.parser_for(texts)?.test.holds(&Texts::all(email));
        (!is_contradicted).then_some(event)
    }

    fn parser_for(&self, texts: &Texts) -> Option<&Parser> {
        self.parsers.iter().find(|parser| parser.test.holds(texts))
    }

    fn apply_parser(
        &self,
        parser: &Parser,
        email: &Email,
        texts: &Texts,
        event: &mut NewEvent,
    ) -> Result<(), &'static str> {
        let (parser, texts) = match self.overriding_trigger(parser, email) {
            Some(trigger) => (trigger, &Texts::visible(email)),
            None => (parser, texts),
        };
        parser.apply(texts, event)?;
        if is_cut_off(&event.key, email) {
            parser.apply(&Texts::as_displayed(email), event)?;
        }
        Ok(())
    }

    /// Returns the trigger parser that the visible body matches, if `parser` resolves only because of hidden or
    /// attached text. A catch-all parser does not count, so that a forwarded recovery still resolves.
    fn overriding_trigger(&self, parser: &Parser, email: &Email) -> Option<&Parser> {
        let visible = Texts::visible(email);
        if parser.action == ParserAction::Trigger || parser.test.holds(&visible) {
            return None;
        }
        let other = self.parser_for(&visible)?;
        (other.action == ParserAction::Trigger && !other.test.holds(&Texts::without_body(email)))
            .then_some(other)
    }

    fn event_from(&self, email: &Email, texts: &Texts) -> Result<NewEvent, &'static str> {
        if self.filter.as_ref().is_some_and(|filter| !filter.holds(texts)) {
            return Err("the email does not match the filters");
        }
        let body = paragraphs(texts.of(Part::Body));
        let title =
            if email.subject.is_empty() { body.lines().next().unwrap_or_default() } else { &email.subject };
        let mut event = NewEvent {
            summary: ellipsis(title, SUMMARY_CHARS_MAX).to_string(),
            source: email.from.first().cloned().unwrap_or_default(),
            details: Map::from_iter([("body".to_owned(), truncate_middle(&body, BODY_CHARS_MAX).into())]),
            ..NewEvent::new("e-mail", EventAction::Trigger, String::new())
        };
        if !email.attachments.is_empty() {
            event.details.insert("attachments".to_owned(), email.attachments.clone().into());
        }
        match self.opening {
            None | Some(Opening::OnNewEmail | Opening::OnlyIfNoOpenIncidents) => {}
            Some(Opening::OnNewEmailSubject) => event.key.clone_from(&event.summary),
            Some(Opening::UseRules) => match self.parser_for(texts) {
                Some(parser) => self.apply_parser(parser, email, texts, &mut event)?,
                None if self.discards => return Err("no parser matches the email"),
                None => {}
            },
        }
        Ok(event)
    }
}

/// Whether a key from HTML that was sent as plain text ends inside a tag. Different problems could then share it.
fn is_cut_off(key: &str, email: &Email) -> bool {
    key.rfind('<') > key.rfind('>') && html::has_markup(&email.text)
}

impl Parser {
    fn apply(&self, texts: &Texts, event: &mut NewEvent) -> Result<(), &'static str> {
        for (name, part, pattern) in &self.values {
            let Some(found) = texts.of(*part).iter().find_map(|text| pattern.captures(text)) else {
                continue;
            };
            // Join multiple capture groups with hyphens, as PagerDuty does.
            let groups = found.iter().skip(usize::from(found.len() > 1)).flatten();
            let value = groups.map(|group| group.as_str().trim()).collect::<Vec<_>>().join("-");
            if name == KEY_NAME {
                event.key = value;
            } else {
                event.details.insert(name.clone(), truncate_middle(&value, SUMMARY_CHARS_MAX).into());
            }
        }
        match self.action {
            ParserAction::Resolve if event.key.is_empty() => {
                return Err("a resolve parser matched but found no incident key");
            }
            ParserAction::Resolve => event.action = EventAction::Resolve,
            ParserAction::Trigger => {}
        }
        Ok(())
    }
}

impl Test {
    fn holds(&self, texts: &Texts) -> bool {
        match self {
            Self::All(tests) => tests.iter().all(|test| test.holds(texts)),
            Self::Any(tests) => tests.iter().any(|test| test.holds(texts)),
            Self::None(tests) => !tests.iter().any(|test| test.holds(texts)),
            Self::Matches(part, pattern) => texts.of(*part).iter().any(|text| pattern.is_match(text)),
        }
    }

    /// Returns the test's result if it is evidently the same for every email.
    fn fixed_result(&self) -> Option<bool> {
        let any_is = |tests: &[Self], result: bool| {
            let results: Vec<_> = tests.iter().map(Self::fixed_result).collect();
            let is_found = results.contains(&Some(result));
            (is_found || !results.contains(&None)).then_some(is_found)
        };
        match self {
            Self::All(tests) => any_is(tests, false).map(|has_failure| !has_failure),
            Self::Any(tests) => any_is(tests, true),
            Self::None(tests) => any_is(tests, true).map(|has_match| !has_match),
            Self::Matches(_, pattern) => {
                let printable: String = (' '..='~').collect();
                (pattern.is_match("") && pattern.is_match(&printable)).then_some(true)
            }
        }
    }
}

/// Compiles each item of a list, prefixing an error with the item's path.
fn compile_each<I, T>(
    name: &str,
    list: Option<&[I]>,
    mut compile: impl FnMut(&I) -> Result<T, String>,
) -> Result<Vec<T>, String> {
    let items = list.into_iter().flatten().enumerate();
    items.map(|(n, item)| compile(item).map_err(|error| format!("{name}[{n}]: {error}"))).collect()
}

struct Compiler {
    patterns: usize,
}

impl Compiler {
    fn pattern(&mut self, source: &str) -> Result<Regex, String> {
        self.patterns += 1;
        if self.patterns > PATTERNS_MAX {
            return Err(format!(
                "an integration can have at most {PATTERNS_MAX} conditions and values: remove some"
            ));
        }
        let build =
            |pattern: &str| RegexBuilder::new(pattern).multi_line(true).size_limit(PATTERN_BYTES_MAX).build();
        // A pattern that was copied from an email may have the invisible characters that its text no longer has.
        build(&super::parse::as_seen(source)).or_else(|_| build(source)).map_err(|error| {
            let error = error.to_string();
            let reason = error.lines().last().unwrap_or_default().trim_start_matches("error: ");
            format!("`{source}` is not a valid regular expression: {reason}")
        })
    }

    fn filter(&mut self, filter: &settings::Filter) -> Result<Test, String> {
        let mut tests = Vec::new();
        for (part, mode, source) in [
            (Part::Subject, filter.subject_mode, &filter.subject_regex),
            (Part::Body, filter.body_mode, &filter.body_regex),
            (Part::FromAddresses, filter.from_email_mode, &filter.from_email_regex),
        ] {
            if mode == Some(MatchMode::Always) || (mode.is_none() && source.is_none()) {
                continue;
            }
            let source = source.as_ref().ok_or("the `match` and `no-match` modes require a regex")?;
            let test = Test::Matches(part, self.pattern(source)?);
            tests.push(if mode == Some(MatchMode::NoMatch) { Test::None(vec![test]) } else { test });
        }
        Ok(Test::All(tests))
    }

    fn parser(&mut self, parser: &settings::Parser) -> Result<Parser, String> {
        if parser.value_extractors.iter().filter(|extractor| extractor.value_name == KEY_NAME).count() != 1 {
            return Err(format!(
                "exactly one entry in `value_extractors` must have the `value_name` {KEY_NAME}"
            ));
        }
        let values = compile_each("value_extractors", Some(&parser.value_extractors), |extractor| {
            let mark = |text: &Option<String>, otherwise: &str| {
                text.as_deref().filter(|marker| !marker.is_empty()).map_or(otherwise.to_owned(), escape)
            };
            let source = match extractor.kind {
                ExtractorKind::Entire => "(?s).*".to_owned(),
                ExtractorKind::Regex => extractor.regex.clone().ok_or("`regex` is missing")?,
                ExtractorKind::Between => {
                    let start = mark(&extractor.starts_after, r"\A");
                    let end = mark(&extractor.ends_before, r"\z");
                    // The body is trimmed, so its last line has no line break.
                    let end = if end == "\n" { "$" } else { &end };
                    format!("(?s){start}(.*?){end}")
                }
            };
            Ok((extractor.value_name.clone(), extractor.part, self.pattern(&source)?))
        })?;
        Ok(Parser { action: parser.action, test: self.predicate(&parser.match_predicate, 1)?, values })
    }

    fn predicate(&mut self, predicate: &settings::Predicate, depth: usize) -> Result<Test, String> {
        if depth > NESTED_MAX {
            return Err(format!("conditions can be nested at most {NESTED_MAX} levels deep"));
        }
        let children = compile_each("children", predicate.children.as_deref(), |child| {
            self.predicate(child, depth + 1)
        })?;
        let matcher = predicate.matcher.as_deref().ok_or("`matcher` is missing");
        let source = match predicate.kind {
            PredicateKind::All => return Ok(Test::All(children)),
            PredicateKind::Any => return Ok(Test::Any(children)),
            PredicateKind::Not => return Ok(Test::None(children)),
            PredicateKind::Contains => escape(matcher?),
            PredicateKind::Exactly => format!(r"\A{}\z", escape(matcher?)),
            PredicateKind::Regex => matcher?.to_owned(),
        };
        Ok(Test::Matches(
            predicate.part.ok_or("`part` is missing: use subject, body or from_addresses")?,
            self.pattern(&source)?,
        ))
    }
}
