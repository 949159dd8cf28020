//! Warns about what still uses an object's old name after it is renamed.

use pd_base::kind::Kind;
use pd_domain::event::expression::Condition;
use pd_domain::event::rule::RuleScope;
use pd_domain::id::ServiceId;
use pd_domain::service::OWN_SERVICE;
use pd_domain::state::State;
use pd_domain::system::config_source::ConfigSource;

use super::Subject;

pub(super) fn warnings(state: &State, subject: &Subject, old: &str, new: &str) -> Vec<String> {
    let mut warnings = match *subject {
        Subject::Object(Kind::Service, Some(id)) => conditions(state, id.into(), "service", [old, new]),
        Subject::Integration(service, _) => conditions(state, service, "integration", [old, new]),
        _ => Vec::new(),
    };
    let source = subject.item().and_then(|item| state.config_sources.get(&item));
    if source == Some(&ConfigSource::File)
        && !matches!(subject, Subject::Rule(..) | Subject::Object(Kind::User, _))
    {
        warnings.push(format!(
            "rename it in its file as well, or the next `pd apply` can create `{old}` again beside it"
        ));
    }
    if matches!(subject, Subject::Object(Kind::Service, _)) && old == OWN_SERVICE {
        warnings.push(format!("the server reports its own problems to the service named `{OWN_SERVICE}`"));
    }
    warnings
}

/// Conditions compare names as text, so a rename can change which alerts they match.
fn conditions(state: &State, service: ServiceId, field: &str, names: [&str; 2]) -> Vec<String> {
    let warning = |what: &str, name: &str, condition: Option<&Condition>| {
        let source = condition?.source();
        let compares_other_name =
            source.contains(&format!("{field} ==")) && !names.iter().any(|name| source.contains(name));
        (source.contains(field) && !compares_other_name).then(|| {
            format!("the {what} `{name}` tests this name with `{source}`. Update it first, or alerts may stop paging")
        })
    };
    let own = state.rules.get(&RuleScope::Service(service)).into_iter().flat_map(|rules| rules.iter());
    let rules = state
        .global_rules()
        .iter()
        .chain(own)
        .filter_map(|rule| warning("rule", &rule.name, rule.condition.as_ref()));
    let windows = state.windows.values().filter(|window| state.window_covers(window, service));
    rules
        .chain(windows.filter_map(|window| {
            warning("maintenance window", &window.description, window.condition.as_ref())
        }))
        .collect()
}
