//! Settings that control how an integration interprets its input. The email settings use PagerDuty's names.

use std::collections::BTreeMap;

use schemars::JsonSchema;
use serde::{Deserialize, Serialize};
use serde_json::Value;

use crate::fields::is_default;

/// An integration's settings. Each setting applies to only one type of integration.
#[derive(Clone, PartialEq, Eq, Debug, Default, Serialize, Deserialize, JsonSchema)]
#[serde(deny_unknown_fields)]
pub struct Settings {
    /// The address of an `email` integration. Must be unique, ignoring case.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub integration_email: Option<String>,
    /// Which emails open an incident. Default: `use_rules` if there are parsers, otherwise `on_new_email`.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub email_incident_creation: Option<Opening>,
    /// Whether an email must match any filter (`or-rules-email`) or every filter (`and-rules-email`). `all-email`
    /// disables filtering. Default: `or-rules-email`.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub email_filter_mode: Option<FilterMode>,
    /// The filters that an email must match. Other emails are discarded.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub email_filters: Option<Vec<Filter>>,
    /// The rules for parsing emails. The first matching parser is applied.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub email_parsers: Option<Vec<Parser>>,
    /// What to do with an email that no parser matches. Default: `open_new_incident`.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub email_parsing_fallback: Option<Fallback>,
    /// The types of automatic email to accept instead of ignoring them. A `pd` extension.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub email_accepts: Option<Vec<AutomaticMail>>,
    /// The templates with which a `webhook` integration maps a payload to an event.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub templates: Option<Templates>,
    /// Whether an `opsgenie` integration pages an alert's responders `instead` of its service, `also` pages them,
    /// or leaves them `ignored`. Default: `instead`.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub responders: Option<NamedResponders>,
    /// The alerts and heartbeats that an `opsgenie` integration's key can access: those of `all` Opsgenie
    /// integrations, those of its service's `team`, or only its `own`. Default: `all`.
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

/// An email filter. An email matches if it meets all of the filter's conditions.
#[derive(Clone, PartialEq, Eq, Debug, Serialize, Deserialize, JsonSchema)]
#[serde(deny_unknown_fields)]
pub struct Filter {
    /// Accepted for compatibility with PagerDuty clients, but not used.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub id: Option<Value>,
    /// Whether the subject must match `subject_regex`. `always` skips the check. Default: `match` if the regex is
    /// set.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub subject_mode: Option<MatchMode>,
    /// A regular expression for the subject.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub subject_regex: Option<String>,
    /// Whether the body must match `body_regex`. `always` skips the check. Default: `match` if the regex is set.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub body_mode: Option<MatchMode>,
    /// A regular expression for the body.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub body_regex: Option<String>,
    /// Whether the sender must match `from_email_regex`. `always` skips the check. Default: `match` if the regex is
    /// set.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub from_email_mode: Option<MatchMode>,
    /// A regular expression for the sender's address.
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

/// An email parser, which triggers or resolves an alert for the emails that it matches.
#[derive(Clone, PartialEq, Eq, Debug, Serialize, Deserialize, JsonSchema)]
#[serde(deny_unknown_fields)]
pub struct Parser {
    /// Accepted for compatibility with PagerDuty clients, but not used.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub id: Option<Value>,
    /// What a matching email does to its alert.
    pub action: ParserAction,
    /// The condition that an email must match.
    pub match_predicate: Predicate,
    /// The values to extract from the email. Exactly one must be named `incident_key`.
    #[serde(default)]
    pub value_extractors: Vec<Extractor>,
}

#[derive(Clone, Copy, PartialEq, Eq, Debug, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "snake_case")]
pub enum ParserAction {
    Trigger,
    Resolve,
}

/// A condition on an email.
#[derive(Clone, PartialEq, Eq, Debug, Serialize, Deserialize, JsonSchema)]
#[serde(deny_unknown_fields)]
pub struct Predicate {
    /// `contains`, `exactly` and `regex` compare `part` with `matcher`. `all`, `any` and `not` combine `children`.
    #[serde(rename = "type")]
    pub kind: PredicateKind,
    /// The text or regular expression to look for. Required for `contains`, `exactly` and `regex`.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub matcher: Option<String>,
    /// The part of the email to search. Required for `contains`, `exactly` and `regex`.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub part: Option<Part>,
    /// The conditions that `all`, `any` or `not` combines.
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

/// A value that a parser extracts from an email.
#[derive(Clone, PartialEq, Eq, Debug, Serialize, Deserialize, JsonSchema)]
#[serde(deny_unknown_fields)]
pub struct Extractor {
    /// Whether to extract the `entire` part, the match of a `regex`, or the text `between` two markers.
    #[serde(rename = "type")]
    pub kind: ExtractorKind,
    /// The part of the email to extract the value from.
    pub part: Part,
    /// The name of the extracted value. `incident_key` sets the dedup key, and any other name adds a custom
    /// detail.
    pub value_name: String,
    /// The regular expression for the `regex` type. Multiple capture groups are joined with hyphens.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub regex: Option<String>,
    /// The text that precedes the value, for the `between` type. Default: the start of the part.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub starts_after: Option<String>,
    /// The text that follows the value, for the `between` type. Default: the end of the part.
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
    /// The path of a list that contains one item per alert, such as `data.alerts`. In the other templates, `event`
    /// is the current item and `group` is the whole payload.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub each: Option<String>,
    /// A condition under which the alert is ignored. It is checked first.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub ignore_if: Option<String>,
    /// A condition under which the alert is resolved.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub resolve_if: Option<String>,
    /// A condition under which the alert is acknowledged. It is checked last.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub acknowledge_if: Option<String>,
    /// A template for the deduplication key.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub dedup_key: Option<String>,
    /// A template for the alert's title, such as `{{ event.job }} failed`.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub summary: Option<String>,
    /// A template for the affected host or system.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub source: Option<String>,
    /// A template for the severity.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub severity: Option<String>,
    /// A template for the event's `component` field.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub component: Option<String>,
    /// A template for the event's `group` field.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub group: Option<String>,
    /// A template for the event's `class` field.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub class: Option<String>,
    /// A template for the time at which the alert changed state, in ISO 8601 or Unix time. Used to ignore events
    /// that arrive out of order.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub changed_at: Option<String>,
    /// URL templates, keyed by link text.
    #[serde(default, skip_serializing_if = "is_default")]
    pub links: BTreeMap<String, String>,
}
