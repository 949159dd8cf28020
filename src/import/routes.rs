//! Translates a source's routes into services and event rules.
//!
//! When in doubt, the translation prefers paging to silencing an alert. Suppression, delays and auto-close are
//! imported only if every step that could run before them was fully understood.

use pd_base::kind::Kind;
use pd_domain::event::expression::Condition;
use pd_wire::configuration::{Rule, Service};

use crate::builder::Builder;
use crate::json::literal;

pub(crate) const RULES_MAX: usize = 200;
pub(crate) const UNCERTAIN_SUPPRESSION: &str = "suppression, delays and auto-close that follow a skipped rule or step (pd pages \
    immediately for these alerts)";

/// A route in the source system. `to` is the destination service, or `None` if the route pages nobody. The service
/// has not been named yet.
pub(crate) struct Route {
    pub(crate) name: String,
    /// The translated condition, or a description of the feature that `pd` conditions cannot express.
    pub(crate) condition: Result<String, &'static str>,
    pub(crate) to: Option<Service>,
}

/// Whether the source's preprocessing was fully translated. Preprocessing is whatever handles an alert before a
/// rule does: templates, filters and earlier rules.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub(crate) enum Preprocessing {
    Understood,
    /// Some preprocessing was skipped, so in `pd` the rule may be applied to alerts that never reached it in the
    /// source.
    Incomplete,
}

impl Builder {
    /// Adds a service with its routes, and returns its index. The first matching route wins.
    pub(crate) fn service(
        &mut self,
        mut preprocessing: Preprocessing,
        name: &str,
        default: Option<Service>,
        routes: Vec<Route>,
    ) -> usize {
        let name = self.unique_name(Kind::Service, name);
        for route in routes {
            let title = format!("{name} / {}", route.name);
            let when =
                route.condition.map(|condition| format!("service == {} and ({condition})", literal(&name)));
            let when = match when.and_then(|when| self.checked_global(when)) {
                Ok(when) => when,
                Err(why) => {
                    let then = "their alerts take the next route, or page an admin";
                    self.skip(&title, &format!("routes with {why} ({then})"));
                    preprocessing = Preprocessing::Incomplete;
                    continue;
                }
            };
            let route = match self.without_unsafe_suppression(preprocessing, &title, route.to) {
                None if preprocessing == Preprocessing::Incomplete => continue,
                None => None,
                Some(to) => {
                    let name = self.unique_name(Kind::Service, &title);
                    self.file.services.get_or_insert_default().push(Service { name: name.clone(), ..to });
                    Some(name)
                }
            };
            let rule = Rule {
                name: self.unique_name(Kind::EventRule, &title),
                when: Some(when),
                stop: true,
                suppress: route.is_none(),
                route,
                ..Rule::default()
            };
            self.file.event_rules.get_or_insert_default().push(rule);
        }
        let default = self.without_unsafe_suppression(preprocessing, &name, default);
        let event_rules = (default.is_none() && preprocessing == Preprocessing::Understood)
            .then(|| vec![Rule { name: "pages nobody".to_owned(), suppress: true, ..Rule::default() }]);
        let service = Service { name, event_rules, ..default.unwrap_or_else(|| self.fallback_service()) };
        let services = self.file.services.get_or_insert_default();
        services.push(service);
        services.len() - 1
    }

    /// Returns the condition if it is valid and there is room for another global rule.
    pub(crate) fn checked_global(&self, when: String) -> Result<String, &'static str> {
        if self.file.event_rules.as_ref().is_some_and(|all| all.len() >= RULES_MAX) {
            return Err("no room left under the global event rule limit");
        }
        checked(when)
    }

    /// Returns a route's service, without any suppression that would be unsafe to import. If the preprocessing is
    /// incomplete, the service's delay and auto-close are removed and reported as skipped. A route that pages
    /// nobody is also reported in that case.
    fn without_unsafe_suppression(
        &mut self,
        preprocessing: Preprocessing,
        title: &str,
        to: Option<Service>,
    ) -> Option<Service> {
        if preprocessing == Preprocessing::Understood {
            return to;
        }
        if to.as_ref().is_none_or(|to| to.auto_pause.is_some() || to.auto_resolve_timeout.is_some()) {
            self.skip(title, UNCERTAIN_SUPPRESSION);
        }
        to.map(|to| Service { auto_pause: None, auto_resolve_timeout: None, ..to })
    }

    pub(crate) fn service_at(&mut self, index: usize) -> &mut Service {
        &mut self.file.services.get_or_insert_default()[index]
    }

    /// Returns the name of the service at `index`, and the names of the services that it routes alerts to.
    pub(crate) fn with_routed(&mut self, index: usize) -> Vec<String> {
        let name = self.service_at(index).name.clone();
        let start = format!("service == {} and", literal(&name));
        let rules = self.file.event_rules.iter().flatten();
        let rules = rules.filter(|rule| rule.when.as_ref().is_some_and(|when| when.starts_with(&start)));
        rules.filter_map(|rule| rule.route.clone()).chain([name]).collect()
    }
}

/// Returns the condition if it is valid for a rule.
pub(crate) fn checked(when: String) -> Result<String, &'static str> {
    if Condition::new(&when).error().is_some() { Err("conditions that are too long") } else { Ok(when) }
}
