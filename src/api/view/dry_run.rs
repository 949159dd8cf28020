//! Summarizes what a dry run decided.

use pd_domain::fact::Fact;
use pd_domain::id::UserId;
use pd_domain::state::State;
use pd_wire::rest::dry_run::DryRunOutcome;
use pd_wire::rest::status_update::Recipients;

use super::{View, team_impact};

impl View<'_> {
    /// The view must show the state after `facts`.
    pub(crate) fn dry_run_outcome(&self, before: &State, facts: &[Fact]) -> DryRunOutcome {
        let mut paged = Recipients::default();
        for fact in facts {
            match fact {
                Fact::UserPaged(page) if page.purpose.asks() => {
                    paged.merge(
                        self.paged_recipients([UserId::from(page.recipient.object_id())], page.urgency),
                    );
                }
                // No page is planned for a user without contact methods, or for a new subscriber.
                Fact::IncidentAssigned { number, users, .. }
                | Fact::LevelEntered { number, users, .. }
                | Fact::RespondersRequested { number, users, .. }
                | Fact::SubscribersChanged { number, added: users, .. } => {
                    let Some(incident) = self.state.incidents.get(number) else { continue };
                    let needed = self.paged_recipients(users.iter().copied(), incident.urgency);
                    paged.merge(Recipients {
                        unreachable_users: needed.unreachable_users,
                        ..Recipients::default()
                    });
                }
                _ => {}
            }
        }
        // Every command stores its result, even if it changes nothing else.
        let unchanged = facts.iter().all(|fact| matches!(fact, Fact::CommandJudged { .. }));
        let team_impact = team_impact::describe(before, self.state, self.now);
        DryRunOutcome { unchanged, paged, errors: Vec::new(), team_impact }
    }
}
