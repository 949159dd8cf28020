//! Finds the references that block an object's deletion. This is needed when the server reports only that the
//! object is in use.

use pd_base::kind::Kind;
use pd_client::Client;
use pd_client::names::shorten;
use pd_wire::endpoints;
use pd_wire::rest::escalation_policy::{EscalationPolicy, EscalationRule};
use pd_wire::rest::reference::AnyObject;

use super::error::CliError;
use super::output::escape;

const LISTED_MAX: usize = 10;

/// A kind of object that can refer to other objects.
#[derive(Clone, Copy, Debug)]
pub(super) enum UsedBy {
    Policies,
    Services,
}

impl UsedBy {
    /// Finds the objects of this kind that refer to `id`. Returns `None` if they cannot be listed.
    async fn usages(self, client: &Client, id: &str) -> Option<Vec<Usage>> {
        Some(match self {
            Self::Policies => {
                let policies = client.all(&endpoints::LIST_POLICIES.call()).await.ok()?;
                policies.iter().flat_map(|policy| levels_with_target(policy, id)).collect()
            }
            Self::Services => {
                let services = client.all(&endpoints::LIST_SERVICES.call()).await.ok()?;
                let using = services.iter().filter(|service| service.escalation_policy.id == id);
                using.map(|service| usage(Kind::Service, &service.name)).collect()
            }
        })
    }

    /// Returns a hint on how to remove the reference.
    fn hint(self) -> &'static str {
        match self {
            Self::Policies => "remove it from the escalation policy first",
            Self::Services => "switch the service to another escalation policy first",
        }
    }
}

#[derive(Clone, PartialEq, Eq, Debug)]
struct Usage {
    name: String,
    /// Where the reference is, such as "escalation policy `shop`, level 2".
    description: String,
}

/// Builds an error that lists the references to an object. Returns `None` if none were found, or if the server's
/// message already names all of them.
pub(super) async fn in_use_error(
    client: &Client,
    kind: Kind,
    used_by: Option<UsedBy>,
    object: &AnyObject,
    server_message: &str,
) -> Option<CliError> {
    let used_by = used_by?;
    let usages = used_by.usages(client, &object.head.id).await?;
    if usages.iter().all(|usage| server_message.contains(&usage.name)) {
        return None;
    }
    Some(describe_usages(kind, object.display_name().unwrap_or_default(), &usages, used_by.hint()))
}

/// Returns the levels of `policy` that target `id`.
fn levels_with_target(policy: &EscalationPolicy, id: &str) -> Vec<Usage> {
    let has_target = |rule: &EscalationRule| rule.targets.iter().any(|target| target.id == id);
    let levels = policy.escalation_rules.iter().enumerate().filter(|(_, rule)| has_target(rule));
    let level_usage = |(n, _)| {
        let usage = usage(Kind::Policy, &policy.name);
        Usage { description: format!("{}, level {}", usage.description, n + 1), ..usage }
    };
    levels.map(level_usage).collect()
}

fn usage(kind: Kind, name: &str) -> Usage {
    Usage { name: name.to_owned(), description: format!("{} `{}`", kind.names().label, escape(name)) }
}

fn describe_usages(kind: Kind, name: &str, usages: &[Usage], hint: &str) -> CliError {
    let name = escape(name);
    let users = match usages {
        [one] => format!(" {}", one.description),
        _ => {
            let all = usages.iter().map(|usage| usage.description.clone());
            shorten(all, LISTED_MAX, "more").iter().map(|line| format!("\n  {line}")).collect()
        }
    };
    CliError::rejected(format!("{} `{name}` is used by{users}", kind.names().label), hint)
}

#[cfg(test)]
mod tests {
    #![allow(clippy::unwrap_used, reason = "tests")]
    use pd_wire::tolerant;
    use serde_json::json;

    use super::*;

    #[test]
    fn in_use_error_lists_policy_levels_up_to_a_limit() {
        let policy = json!({"id": "P1", "name": "shop", "escalation_rules": [
            {"targets": [{"id": "PU"}, {"id": "PS"}]}, {"targets": [{"id": "PU"}]}, {"targets": [{"id": "PS"}]},
        ]});
        let levels = levels_with_target(&tolerant::read(&policy).unwrap(), "PS");
        let descriptions: Vec<_> = levels.iter().map(|level| level.description.as_str()).collect();
        assert_eq!(descriptions, ["escalation policy `shop`, level 1", "escalation policy `shop`, level 3"]);
        assert_eq!(
            describe_usages(Kind::Schedule, "primary", &levels[1..], UsedBy::Policies.hint()).full_text(),
            "schedule `primary` is used by escalation policy `shop`, level 3: remove it from the \
             escalation policy first"
        );
        let many: Vec<_> = (0..12).map(|n| usage(Kind::Service, &n.to_string())).collect();
        let many = describe_usages(Kind::Policy, "primary", &many, "").full_text();
        assert!(many.contains("\n  service `9`\n  and 2 more"), "{many}");
    }
}
