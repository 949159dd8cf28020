//! Makes services and event rules of a source's routes. It makes no silence that it is not sure of: suppression, delays and
//! automatic closing are carried over only where all that could come before them was understood.

use pd_base::kind::Kind;
use pd_domain::event::expression::Condition;
use pd_wire::configuration::{Rule, Service};

use crate::builder::Builder;
use crate::json::literal;

pub(crate) const RULES_MAX: usize = 200;
pub(crate) const UNCERTAIN_SUPPRESSION: &str = "suppression, delays and auto-close that follow a skipped rule or step (pd pages \
    immediately for these alerts)";

/// A route of the source. Its service has no name yet; `None`: it pages nobody.
pub(crate) struct Route {
    pub(crate) name: String,
    /// The error is what conditions here cannot express.
    pub(crate) condition: Result<String, &'static str>,
    pub(crate) to: Option<Service>,
}

/// What the source does to an alert before a rule sees it: templates, filters, earlier rules.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub(crate) enum Preprocessing {
    Understood,
    /// Some of it is left out, so the rule may get alerts here that it never got there.
    Incomplete,
}

impl Builder {
    /// Adds a service with its routes, of which the first that fits wins. Returns its index.
    pub(crate) fn service(
        &mut self,
        mut before: Preprocessing,
        name: &str,
        default: Option<Service>,
        routes: Vec<Route>,
    ) -> usize {
        let name = self.unique_name(Kind::Service, name);
        for route in routes {
            let title = format!("{name} / {}", route.name);
            let when = route.condition.map(|it| format!("service == {} and ({it})", literal(&name)));
            let when = match when.and_then(|when| self.checked_global(when)) {
                Ok(when) => when,
                Err(why) => {
                    let then = "their alerts take the next route, or page an admin";
                    self.skip(&title, &format!("routes with {why} ({then})"));
                    before = Preprocessing::Incomplete;
                    continue;
                }
            };
            let route = match self.without_unsafe_suppression(before, &title, route.to) {
                None if before == Preprocessing::Incomplete => continue,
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
        let default = self.without_unsafe_suppression(before, &name, default);
        let event_rules = (default.is_none() && before == Preprocessing::Understood)
            .then(|| vec![Rule { name: "pages nobody".to_owned(), suppress: true, ..Rule::default() }]);
        let service = Service { name, event_rules, ..default.unwrap_or_else(|| self.fallback_service()) };
        let services = self.file.services.get_or_insert_default();
        services.push(service);
        services.len() - 1
    }

    /// The condition, if another global rule can have it.
    pub(crate) fn checked_global(&self, when: String) -> Result<String, &'static str> {
        if self.file.event_rules.as_ref().is_some_and(|all| all.len() >= RULES_MAX) {
            return Err("no room left under the global event rule limit");
        }
        checked(when)
    }

    /// Takes delays and automatic closing from where a route leads, unless it is sure. Lists these, and a route to nobody.
    fn without_unsafe_suppression(
        &mut self,
        before: Preprocessing,
        title: &str,
        to: Option<Service>,
    ) -> Option<Service> {
        if before == Preprocessing::Understood {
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

    /// The service, and those to which its routes lead.
    pub(crate) fn with_routed(&mut self, index: usize) -> Vec<String> {
        let name = self.service_at(index).name.clone();
        let start = format!("service == {} and", literal(&name));
        let rules = self.file.event_rules.iter().flatten();
        let rules = rules.filter(|rule| rule.when.as_ref().is_some_and(|when| when.starts_with(&start)));
        rules.filter_map(|rule| rule.route.clone()).chain([name]).collect()
    }
}

/// The condition, if a rule can have it.
pub(crate) fn checked(when: String) -> Result<String, &'static str> {
    if Condition::new(&when).error().is_some() { Err("conditions that are too long") } else { Ok(when) }
}
