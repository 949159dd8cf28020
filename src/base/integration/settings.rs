//! How an integration reads what it gets. Those for mail have PagerDuty's names.

use std::collections::BTreeMap;

use serde::{Deserialize, Serialize};
use serde_json::Value;

use crate::fields::is_default;

#[derive(Clone, PartialEq, Eq, Debug, Default, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct Settings {
    /// Unique, regardless of case.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub integration_email: Option<String>,
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub email_incident_creation: Option<Opening>,
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub email_filter_mode: Option<FilterMode>,
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub email_filters: Option<Vec<Filter>>,
    /// The first that matches decides.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub email_parsers: Option<Vec<Parser>>,
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub email_parsing_fallback: Option<Fallback>,
    /// An addition of `pd`.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub email_accepts: Option<Vec<AutomaticMail>>,
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub templates: Option<Templates>,
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub responders: Option<NamedResponders>,
}

impl Settings {
    /// Fills what is missing from `old`.
    #[must_use]
    pub fn or(self, old: Self) -> Self {
        Self {
            integration_email: self.integration_email.or(old.integration_email),
            email_incident_creation: self.email_incident_creation.or(old.email_incident_creation),
            email_filter_mode: self.email_filter_mode.or(old.email_filter_mode),
            email_filters: self.email_filters.or(old.email_filters),
            email_parsers: self.email_parsers.or(old.email_parsers),
            email_parsing_fallback: self.email_parsing_fallback.or(old.email_parsing_fallback),
            email_accepts: self.email_accepts.or(old.email_accepts),
            templates: self.templates.or(old.templates),
            responders: self.responders.or(old.responders),
        }
    }

    pub fn is_empty(&self) -> bool {
        is_default(self)
    }
}

/// What the responders count that an alert of Opsgenie's API names.
#[derive(Clone, Copy, PartialEq, Eq, Debug, Default, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub enum NamedResponders {
    /// They are paged instead of the integration's service.
    #[default]
    Instead,
    Also,
    Ignored,
}

/// Which mails open an incident.
#[derive(Clone, Copy, PartialEq, Eq, Debug, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub enum Opening {
    #[serde(alias = "")]
    OnNewEmail,
    OnNewEmailSubject,
    OnlyIfNoOpenIncidents,
    UseRules,
}

#[derive(Clone, Copy, PartialEq, Eq, Debug, Serialize, Deserialize)]
pub enum FilterMode {
    #[serde(rename = "all-email", alias = "")]
    Off,
    #[serde(rename = "or-rules-email")]
    Any,
    #[serde(rename = "and-rules-email")]
    All,
}

#[derive(Clone, PartialEq, Eq, Debug, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct Filter {
    /// PagerDuty's clients send one; it has no meaning.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub id: Option<Value>,
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub subject_mode: Option<MatchMode>,
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub subject_regex: Option<String>,
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub body_mode: Option<MatchMode>,
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub body_regex: Option<String>,
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub from_email_mode: Option<MatchMode>,
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub from_email_regex: Option<String>,
}

#[derive(Clone, Copy, PartialEq, Eq, Debug, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub enum MatchMode {
    Match,
    NoMatch,
    Always,
}

#[derive(Clone, PartialEq, Eq, Debug, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct Parser {
    /// PagerDuty's clients send one; it has no meaning.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub id: Option<Value>,
    pub action: ParserAction,
    pub match_predicate: Predicate,
    #[serde(default)]
    pub value_extractors: Vec<Extractor>,
}

#[derive(Clone, Copy, PartialEq, Eq, Debug, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub enum ParserAction {
    Trigger,
    Resolve,
}

#[derive(Clone, PartialEq, Eq, Debug, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct Predicate {
    #[serde(rename = "type")]
    pub kind: PredicateKind,
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub matcher: Option<String>,
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub part: Option<Part>,
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub children: Option<Vec<Predicate>>,
}

#[derive(Clone, Copy, PartialEq, Eq, Debug, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub enum PredicateKind {
    All,
    Any,
    Not,
    Contains,
    Exactly,
    Regex,
}

#[derive(Clone, Copy, PartialEq, Eq, Debug, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub enum Part {
    Subject,
    Body,
    #[serde(alias = "from_address", alias = "from")]
    FromAddresses,
}

#[derive(Clone, PartialEq, Eq, Debug, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct Extractor {
    #[serde(rename = "type")]
    pub kind: ExtractorKind,
    pub part: Part,
    /// `incident_key` is the dedup key; others become details.
    pub value_name: String,
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub regex: Option<String>,
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub starts_after: Option<String>,
    #[serde(default, alias = "ends_with", skip_serializing_if = "Option::is_none")]
    pub ends_before: Option<String>,
}

#[derive(Clone, Copy, PartialEq, Eq, Debug, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub enum ExtractorKind {
    Entire,
    Regex,
    Between,
}

/// For a mail that no parser matches.
#[derive(Clone, Copy, PartialEq, Eq, Debug, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub enum Fallback {
    #[serde(alias = "")]
    OpenNewIncident,
    Discard,
}

/// Mails that open nothing, unless an integration accepts them: some senders mark their alarms like these.
#[derive(Clone, Copy, PartialEq, Eq, Debug, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub enum AutomaticMail {
    AutomaticReplies,
    Bounces,
}

/// Where the fields of an event are in the body of a webhook, in the language of event rules.
#[derive(Clone, PartialEq, Eq, Debug, Default, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct Templates {
    /// The path of a list with an item for each alert, such as `data.alerts`.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub each: Option<String>,
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub ignore_if: Option<String>,
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub resolve_if: Option<String>,
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub acknowledge_if: Option<String>,
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub dedup_key: Option<String>,
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub summary: Option<String>,
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub source: Option<String>,
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub severity: Option<String>,
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub component: Option<String>,
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub group: Option<String>,
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub class: Option<String>,
    /// When the sender's state changed, by which late events are recognised.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub changed_at: Option<String>,
    /// URLs by their texts.
    #[serde(default, skip_serializing_if = "is_default")]
    pub links: BTreeMap<String, String>,
}
