//! Checks the conditions of event rules and maintenance windows.

use pd_domain::event::expression::Condition;
use pd_wire::configuration::Configuration;

use crate::output::escape;
use crate::session::Session;

/// Warns if the condition probably contains a typo. `owner` names the rule or window that has the condition, such
/// as `the rule backups`.
pub(crate) fn warn(session: &mut Session, owner: &str, source: Option<&str>) {
    if let Some(warning) = compile(source).and_then(|condition| condition.warning()) {
        session.out.warn(&escape(&format!("check the condition of {owner}: {warning}")));
    }
}

/// Like [`warn`], but also warns about a rule that silences every alert. `silences` says whether the rule is in effect
/// and drops or suppresses what it matches.
pub(crate) fn warn_about_rule(session: &mut Session, name: &str, source: Option<&str>, silences: bool) {
    let owner = format!("the rule {name}");
    if silences && compile(source).is_none() {
        session
            .out
            .warn(&escape(&format!("{owner} has no condition, so it silences every alert that reaches it")));
    }
    warn(session, &owner, source);
}

/// Calls [`warn_about_rule`] for the rules in configuration files.
pub(crate) fn warn_about_files(session: &mut Session, configuration: &Configuration) {
    let service_rules = configuration.services.iter().flatten().flat_map(|service| &service.event_rules);
    for rule in configuration.event_rules.iter().chain(service_rules).flatten() {
        let silences = (rule.drop || rule.suppress) && !rule.disabled && !rule.shadow;
        warn_about_rule(session, &rule.name, rule.when.as_deref(), silences);
    }
}

fn compile(source: Option<&str>) -> Option<Condition> {
    source.filter(|source| !source.trim().is_empty()).map(Condition::new)
}
