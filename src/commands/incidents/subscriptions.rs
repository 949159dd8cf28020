//! `pd subscribe` without an incident: manages ongoing subscriptions to services, teams and reports.

use pd_base::kind::Kind;
use pd_client::Client;
use pd_wire::endpoints;
use pd_wire::rest::envelope::One;
use pd_wire::rest::preferences::{Subscription, Topic};
use pd_wire::rest::reference::Reference;

use crate::dry_run::DryRun;
use crate::error::Exit;
use crate::lookup;
use crate::output::escape;
use crate::session::Session;

// clap uses this type's name as an argument group ID. `update::Subscribe` refers to that ID in a string literal, so
// renaming the type would break it.
#[derive(Debug, clap::Args)]
pub(super) struct Standing {
    /// Subscribe to all of this service's incidents
    #[arg(long, value_name = "SERVICE", conflicts_with_all = ["team", "all"])]
    service: Option<String>,
    /// Subscribe to all of this team's incidents
    #[arg(long, value_name = "TEAM", conflicts_with = "all")]
    team: Option<String>,
    /// Subscribe to all incidents
    #[arg(long)]
    all: bool,
    /// Subscribe to the weekly report (sent on Monday mornings) instead of status updates
    #[arg(long)]
    report: bool,
    /// List service, team and report subscriptions
    #[arg(long, conflicts_with_all = ["service", "team", "all", "report", "remove"])]
    list: bool,
}

impl Standing {
    pub(super) async fn run(
        self,
        session: &mut Session,
        client: &Client,
        users: &[String],
        remove: bool,
        dry: DryRun,
    ) -> anyhow::Result<Exit> {
        let find = async |kind, name: &Option<String>| match name {
            Some(name) => lookup::find(client, kind, name).await.map(|object| Some(object.into_inner().head)),
            None => Ok(None),
        };
        let topic = if self.report { Topic::WeeklyReport } else { Topic::StatusUpdates };
        let requested = Subscription {
            to: topic,
            service: find(Kind::Service, &self.service).await?,
            team: find(Kind::Team, &self.team).await?,
        };
        // When unsubscribing without a service or team, match every subscription to the topic.
        let is_match = |subscription: &Subscription| {
            subscription.to == topic
                && ((remove && scope(&requested).is_none())
                    || scope(subscription).map(|reference| &reference.id)
                        == scope(&requested).map(|reference| &reference.id))
        };
        for user in users {
            let name = lookup::find(client, Kind::User, user).await?;
            let mut preferences = client.one(&endpoints::GET_PREFERENCES.call_at(user)).await?.into_inner();
            let is_same = self.list || preferences.subscriptions.iter().any(is_match) != remove;
            if !self.list {
                preferences.subscriptions.retain(|subscription| !is_match(subscription));
                if !remove {
                    preferences.subscriptions.push(requested.clone());
                }
                let call = endpoints::SET_PREFERENCES.send_to(user, One(preferences.clone()));
                if dry.check(client, &call).await?.is_none() {
                    preferences = client.submit(call).await?.into_inner();
                }
            }
            let all = preferences.subscriptions.iter().map(describe).collect::<Vec<_>>().join("; ");
            let verb = if dry.is_set() && !is_same { "would be subscribed to" } else { "is subscribed to" };
            let unchanged = if is_same && !self.list { " (nothing changed)" } else { "" };
            let text = format!(
                "{} {verb} {}{unchanged}",
                name.display_name().unwrap_or_default(),
                if all.is_empty() { "nothing" } else { &all }
            );
            session.out.object("preferences", &preferences, |_| escape(&text), session.now())?;
        }
        Ok(Exit::Ok)
    }
}

fn scope(subscription: &Subscription) -> Option<&Reference> {
    subscription.service.as_ref().or(subscription.team.as_ref())
}

fn describe(subscription: &Subscription) -> String {
    let topic = match subscription.to {
        Topic::StatusUpdates => "status updates",
        Topic::WeeklyReport => "the weekly report",
    };
    format!("{topic} for {}", scope(subscription).map_or("all services", Reference::name))
}
