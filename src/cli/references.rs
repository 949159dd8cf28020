//! Names what still uses an object that cannot be deleted, where the server only says that something does.

use pd_base::kind::Kind;
use pd_client::names::{display_name, shorten};
use pd_client::{Client, Request, pages};
use serde_json::Value;

use super::error::CliError;
use super::output::escape;
use crate::incidents::view::{items, text};

const LISTED_MAX: usize = 10;

/// The objects that may use those of another kind.
#[derive(Clone, Copy, Debug)]
pub(super) struct UsedBy {
    kind: Kind,
    /// How such an object uses the one with this id.
    usages: fn(&Value, &str) -> Vec<Usage>,
    /// What to do first.
    hint: &'static str,
}

pub(super) const BY_POLICIES: UsedBy = UsedBy {
    kind: Kind::Policy,
    usages: levels_with_target,
    hint: "take it out of the escalation policy first",
};

pub(super) const BY_SERVICES: UsedBy = UsedBy {
    kind: Kind::Service,
    usages: |service, id| {
        let uses = text(&service["escalation_policy"]["id"]) == id;
        uses.then(|| usage(Kind::Service, service)).into_iter().collect()
    },
    hint: "give the service another escalation policy first",
};

#[derive(Clone, PartialEq, Eq, Debug)]
struct Usage {
    name: String,
    /// Such as "the escalation policy `shop`, level 2".
    description: String,
}

/// An error that names what uses `it`. `None`: nothing was found, or `said`, the server's text, names all of it.
pub(super) async fn in_use_error(
    client: &Client,
    kind: Kind,
    by: &UsedBy,
    it: &Value,
    said: &str,
) -> Option<CliError> {
    let plural = by.kind.names().plural;
    let users = pages::all(client, &Request::get(format!("/{plural}")), plural).await.ok()?;
    let usages: Vec<Usage> = users.iter().flat_map(|user| (by.usages)(user, text(&it["id"]))).collect();
    if usages.iter().all(|usage| said.contains(&usage.name)) {
        return None;
    }
    Some(describe_usages(kind, it, &usages, by.hint))
}

/// The levels of a policy that have the target `id`.
fn levels_with_target(policy: &Value, id: &str) -> Vec<Usage> {
    let pages = |rule: &Value| items(&rule["targets"]).any(|target| text(&target["id"]) == id);
    let levels = items(&policy["escalation_rules"]).enumerate().filter(|(_, rule)| pages(rule));
    let at = |(n, _)| {
        let usage = usage(Kind::Policy, policy);
        Usage { description: format!("{}, level {}", usage.description, n + 1), ..usage }
    };
    levels.map(at).collect()
}

fn usage(kind: Kind, it: &Value) -> Usage {
    let name = display_name(it).unwrap_or_default().to_owned();
    Usage { description: format!("the {} `{}`", kind.names().label, escape(&name)), name }
}

fn describe_usages(kind: Kind, it: &Value, usages: &[Usage], hint: &str) -> CliError {
    let name = escape(display_name(it).unwrap_or_default());
    let users = match usages {
        [one] => format!(" {}", one.description),
        _ => {
            let all = usages.iter().map(|usage| usage.description.clone());
            shorten(all, LISTED_MAX, "more").iter().map(|line| format!("\n  {line}")).collect()
        }
    };
    CliError::refused(format!("the {} `{name}` is used by{users}", kind.names().label), hint)
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::*;

    #[test]
    fn each_level_is_told_and_a_long_list_is_cut() {
        let policy = json!({"id": "P1", "name": "shop", "escalation_rules": [
            {"targets": [{"id": "PU"}, {"id": "PS"}]}, {"targets": [{"id": "PU"}]}, {"targets": [{"id": "PS"}]},
        ]});
        let levels = levels_with_target(&policy, "PS");
        let said: Vec<_> = levels.iter().map(|it| it.description.as_str()).collect();
        assert_eq!(said, ["the escalation policy `shop`, level 1", "the escalation policy `shop`, level 3"]);
        let thing = json!({"id": "PS", "name": "primary"});
        assert_eq!(
            describe_usages(Kind::Schedule, &thing, &levels[1..], BY_POLICIES.hint).full_text(),
            "the schedule `primary` is used by the escalation policy `shop`, level 3: take it out of the escalation \
             policy first"
        );
        let many: Vec<_> = (0..12).map(|n| usage(Kind::Service, &json!({"name": n.to_string()}))).collect();
        let many = describe_usages(Kind::Policy, &thing, &many, "").full_text();
        assert!(many.contains("\n  the service `9`\n  and 2 more"), "{many}");
    }
}
