//! Lists the routes on which team roles count.
//!
//! The middleware cannot know which teams a request affects. On these routes it therefore admits a caller who has the
//! required role in any team, and the domain checks the affected teams when it decides the command. A handler that
//! submits no command must call `RequestContext::authorize` itself.

use pd_domain::access::Access;
use pd_wire::endpoint::Route;

/// Where the caller needs the role that a route requires.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Debug)]
pub enum RoleScope {
    Account,
    /// In the affected teams.
    Team,
    /// In the account, and also in the affected teams.
    AccountAndTeam,
    /// In the account or in any team. These routes page someone, or revert the caller's own action.
    Anywhere,
}

impl RoleScope {
    pub fn of(route: &Route) -> Self {
        if !matches!(route.access, Access::Respond | Access::Configure) {
            return Self::Account;
        }
        let path = route.path.strip_prefix("/app").unwrap_or(route.path);
        let segments: Vec<&str> = path.split('/').skip(1).collect();
        match segments[..] {
            ["incidents"] if route.method == "POST" && path == route.path => Self::Anywhere,
            ["pages" | "page" | "start" | "undo"] | [.., "message_preview"] => Self::Anywhere,
            ["teams"] | [.., "change_tags" | "preview"] => Self::Account,
            ["event_rules"] | ["calendars", ..] | [.., "absences"] => Self::AccountAndTeam,
            // What leaves a team goes to the account.
            ["teams", _, "escalation_policies" | "schedules", _] if route.method == "DELETE" => {
                Self::AccountAndTeam
            }
            // The web app's forms.
            ["edit" | "delete" | "unmanage", _] | ["import", "rota"] => Self::Team,
            [collection, ..] if TEAM_COLLECTIONS.contains(&collection) => Self::Team,
            _ => Self::Account,
        }
    }

    /// Whether a team role can stand in for the account role.
    pub fn accepts_team_role(self) -> bool {
        matches!(self, Self::Team | Self::Anywhere)
    }
}

const TEAM_COLLECTIONS: [&str; 17] = [
    "configuration",
    "cover_requests",
    "escalation_policies",
    "event_orchestrations",
    "event_rules",
    "forwards",
    "handoffs",
    "heartbeats",
    "incidents",
    "maintenance_windows",
    "on_call",
    "schedules",
    "service_dependencies",
    "services",
    "shift_imports",
    "team_channels",
    "teams",
];
