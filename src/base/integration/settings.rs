//! Settings that control how an integration interprets its input. The email settings use PagerDuty's names.

use std::collections::BTreeMap;

use schemars::JsonSchema;
use serde::{Deserialize, Serialize};
use serde_json::Value;

use crate::fields::is_default;

#[derive(Clone, PartialEq, Eq, Debug, Default, Serialize, Deserialize, JsonSchema)]
#[serde(deny_unknown_fields)]
pub struct Settings {
    /// The integration's email address. Must be unique, ignoring case.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub integration_email: Option<String>,
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub email_incident_creation: Option<Opening>,
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub email_filter_mode: Option<FilterMode>,
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub email_filters: Option<Vec<Filter>>,
    /// The rules for parsing emails. The first matching parser is applied.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub email_parsers: Option<Vec<Parser>>,
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub email_parsing_fallback: Option<Fallback>,
    /// The types of automatic email to accept instead of ignoring them. A `pd` extension.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub email_accepts: Option<Vec<AutomaticMail>>,
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub templates: Option<Templates>,
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub responders: Option<NamedResponders>,
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub scope: Option<KeyScope>,
}

impl Settings {
    /// Fills in unset fields from `old`.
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
            scope: self.scope.or(old.scope),
        }
    }

    pub fn is_empty(&self) -> bool {
        is_default(self)
    }
}

/// How to handle the responders named in an alert sent through the Opsgenie API. `instead` (the default)
/// pages them instead of the integration's service, `also` pages both, and `ignored` pages only the service.
#[derive(Clone, Copy, PartialEq, Eq, Debug, Default, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "snake_case")]
pub enum NamedResponders {
    /// The responders are paged instead of the integration's service.
    #[default]
    Instead,
    Also,
    Ignored,
}

/// The alerts and heartbeats that the key of an Opsgenie integration can read and change: those of `all` Opsgenie
/// integrations (the default), those of its service's `team`, or only its `own`.
#[derive(Clone, Copy, PartialEq, Eq, Debug, Default, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "snake_case")]
pub enum KeyScope {
    #[default]
    All,
    Team,
    Own,
}

/// Determines which emails open an incident.
#[derive(Clone, Copy, PartialEq, Eq, Debug, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "snake_case")]
pub enum Opening {
    #[serde(alias = "")]
    OnNewEmail,
    OnNewEmailSubject,
    OnlyIfNoOpenIncidents,
    UseRules,
}

#[derive(Clone, Copy, PartialEq, Eq, Debug, Serialize, Deserialize, JsonSchema)]
pub enum FilterMode {
    #[serde(rename = "all-email", alias = "")]
    Off,
    #[serde(rename = "or-rules-email")]
    Any,
    #[serde(rename = "and-rules-email")]
    All,
}

#[derive(Clone, PartialEq, Eq, Debug, Serialize, Deserialize, JsonSchema)]
#[serde(deny_unknown_fields)]
pub struct Filter {
    /// Accepted for compatibility with PagerDuty clients, but not used.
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

#[derive(Clone, Copy, PartialEq, Eq, Debug, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "kebab-case")]
pub enum MatchMode {
    Match,
    NoMatch,
    Always,
}

#[derive(Clone, PartialEq, Eq, Debug, Serialize, Deserialize, JsonSchema)]
#[serde(deny_unknown_fields)]
pub struct Parser {
    /// Accepted for compatibility with PagerDuty clients, but not used.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub id: Option<Value>,
    pub action: ParserAction,
    pub match_predicate: Predicate,
    #[serde(default)]
    pub value_extractors: Vec<Extractor>,
}

#[derive(Clone, Copy, PartialEq, Eq, Debug, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "snake_case")]
pub enum ParserAction {
    Trigger,
    Resolve,
}

#[derive(Clone, PartialEq, Eq, Debug, Serialize, Deserialize, JsonSchema)]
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

#[derive(Clone, Copy, PartialEq, Eq, Debug, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "snake_case")]
pub enum PredicateKind {
    All,
    Any,
    Not,
    Contains,
    Exactly,
    Regex,
}

#[derive(Clone, Copy, PartialEq, Eq, Debug, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "snake_case")]
pub enum Part {
    Subject,
    Body,
    #[serde(alias = "from_address", alias = "from")]
    FromAddresses,
}

#[derive(Clone, PartialEq, Eq, Debug, Serialize, Deserialize, JsonSchema)]
#[serde(deny_unknown_fields)]
pub struct Extractor {
    #[serde(rename = "type")]
    pub kind: ExtractorKind,
    pub part: Part,
    /// The name of the extracted value. `incident_key` sets the dedup key, and any other name adds a custom
    /// detail.
    pub value_name: String,
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub regex: Option<String>,
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub starts_after: Option<String>,
    #[serde(default, alias = "ends_with", skip_serializing_if = "Option::is_none")]
    pub ends_before: Option<String>,
}

#[derive(Clone, Copy, PartialEq, Eq, Debug, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "snake_case")]
pub enum ExtractorKind {
    Entire,
    Regex,
    Between,
}

/// What to do with an email that no parser matches.
#[derive(Clone, Copy, PartialEq, Eq, Debug, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "snake_case")]
pub enum Fallback {
    #[serde(alias = "")]
    OpenNewIncident,
    Discard,
}

/// Types of automatic email that are ignored by default. An integration can accept them, because some alert
/// sources send emails that look like these.
#[derive(Clone, Copy, PartialEq, Eq, Debug, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "snake_case")]
pub enum AutomaticMail {
    AutomaticReplies,
    Bounces,
}

/// Templates that map a webhook payload to event fields, written in the same language as event rules.
#[derive(Clone, PartialEq, Eq, Debug, Default, Serialize, Deserialize, JsonSchema)]
#[serde(deny_unknown_fields)]
pub struct Templates {
    /// The path of a list that contains one item per alert, such as `data.alerts`.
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
    /// When the alert changed state at its source. Used to ignore events that arrive out of order.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub changed_at: Option<String>,
    /// URL templates, keyed by link text.
    #[serde(default, skip_serializing_if = "is_default")]
    pub links: BTreeMap<String, String>,
}
