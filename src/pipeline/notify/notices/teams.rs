//! The notice about a change that a non-member made to a team's paging.

use pd_base::encoding::shell_quote;
use pd_base::kind::Kind;
use pd_base::text::{count_of, some_of};
use pd_domain::id::{MaintenanceWindowId, TeamId};
use pd_domain::notification::notice::OutsideChange;
use pd_domain::query::ownership::Teams;
use pd_domain::service::Service;
use pd_domain::span::Span;
use pd_domain::system::audit::{AuditAction, Change, Field};
use pd_domain::user::User;
use pd_domain::user::team::Team;

use super::Writer;
use crate::notify::transport::NoticeText;

const NAMES_MAX: usize = 5;

impl Writer<'_> {
    pub(super) fn team_affected(&self, outside: OutsideChange) -> NoticeText {
        let team = self.name::<Team>(outside.team);
        let change = self.state.audit.get(outside.record);
        let what =
            change.map_or("someone changed its configuration".to_owned(), |change| self.summarize(change));
        let mut lines = change.map(|change| self.change_details(change)).unwrap_or_default();
        if let Some(other) = change.and_then(|change| self.protecting_team(change, outside.team)) {
            lines.push(format!(
                "This affects who may change the schedules, policies and channels that you share with {}.",
                self.name::<Team>(other)
            ));
        }
        if outside.more > 0 {
            lines.push(format!("They also made {}.", count_of(outside.more, "other change")));
        }
        if !self.state.teams.contains_key(&outside.team) {
            return NoticeText { headline: format!("Your team was deleted: {what}"), lines, url: None };
        }
        lines.push("They were not a member of the team, and the change can affect who is paged.".to_owned());
        lines.push(format!("For details, run: pd audit --team {}", shell_quote(&team)));
        let url = Some(self.context.links.url(&format!("/app/teams/{}", outside.team)));
        NoticeText { headline: format!("Team {team}: {what}"), lines, url }
    }

    /// Returns the other team whose protection the change is about, if there is one.
    fn protecting_team(&self, change: &Change, own: TeamId) -> Option<TeamId> {
        let id = change.object?;
        let has_field = |name| change.fields.iter().any(|field| &*field.name == name);
        let teams = if has_field("default_role") {
            Teams::from([id.into()])
        } else if change.is_about(Kind::Policy) {
            self.state.protected(self.state.policy_teams(id.into()))
        } else if has_field("policies") {
            self.state.protected(Teams::from([id.into()]))
        } else {
            Teams::new()
        };
        teams.first().copied().filter(|_| !teams.contains(&own))
    }

    fn summarize(&self, change: &Change) -> String {
        // Name the token's owner, because a request can claim to act for someone else.
        let token = change.actor.token.and_then(|id| self.state.tokens.get(&id));
        let who = match (token.map_or(change.actor.user, |token| token.user), token) {
            (Some(user), _) => self.name::<User>(user).to_string(),
            (None, Some(token)) => format!("the API token {}", token.label),
            (None, None) => "an API client".to_owned(),
        };
        if change.is_about(Kind::EventRule) {
            return match change.object {
                Some(_) => format!("{who} changed the event rules of {}", change.name),
                None => format!("{who} changed the global event rules"),
            };
        }
        let verb = match change.action {
            AuditAction::Create => "created",
            AuditAction::Update => "changed",
            AuditAction::Delete => "deleted",
        };
        format!("{who} {verb} {} {}", change.kind.replace('_', " "), change.name).trim_end().to_owned()
    }

    fn change_details(&self, change: &Change) -> Vec<String> {
        let window = change.object.and_then(|id| self.state.windows.get(&MaintenanceWindowId::from(id)));
        if let Some(window) = window {
            if window.is_past(self.now) {
                return vec!["The window has ended.".to_owned()];
            }
            let services = some_of(window.services.iter().map(|id| self.name::<Service>(*id)), NAMES_MAX);
            let services = if services.is_empty() { "the team's services" } else { &services };
            let which = if window.condition.is_some() { "Matching" } else { "New" };
            let span = self.span(Span { start: window.start, end: window.end });
            return vec![format!("{which} incidents on {services} page no one {span}."), self.zone_line()];
        }
        if change.action != AuditAction::Update || change.is_about(Kind::EventRule) {
            return Vec::new();
        }
        let fields = change.fields.iter().map(describe_field);
        vec![format!("Changed: {}.", some_of(fields, NAMES_MAX))]
    }
}

/// Names a changed field. A flag also gets its new value, or enabling a service would read like disabling it.
fn describe_field(field: &Field) -> String {
    let name = field.name.replace('_', " ");
    match (field.before.as_deref(), field.after.as_deref()) {
        (_, Some("true")) => format!("{name} (now true)"),
        (Some("true"), _) => format!("{name} (now false)"),
        _ => name,
    }
}
