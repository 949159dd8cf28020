//! `pd subscribe` without an incident: standing subscriptions.

use http::Method;
use pd_base::kind::Kind;
use pd_client::{Client, Request};
use pd_wire::rest::envelope::One;
use pd_wire::rest::preferences::{Preferences, Subscription, Topic};
use pd_wire::rest::reference::Reference;
use serde_json::json;

use crate::dry_run::DryRun;
use crate::error::Exit;
use crate::lookup;
use crate::output::escape;
use crate::session::Session;

#[derive(Debug, clap::Args)]
pub(super) struct Standing {
    /// All incidents of this service
    #[arg(long, value_name = "SERVICE", conflicts_with_all = ["team", "all"])]
    service: Option<String>,
    /// All incidents of this team
    #[arg(long, value_name = "TEAM", conflicts_with = "all")]
    team: Option<String>,
    /// All incidents
    #[arg(long)]
    all: bool,
    /// The weekly report instead of status updates; it comes on Monday mornings
    #[arg(long)]
    report: bool,
    /// Show the standing subscriptions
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
            Some(name) => lookup::find(client, kind, name).await.map(|it| Some(it.into_inner().head)),
            None => Ok(None),
        };
        let to = if self.report { Topic::WeeklyReport } else { Topic::StatusUpdates };
        let wanted = Subscription {
            to,
            service: find(Kind::Service, &self.service).await?,
            team: find(Kind::Team, &self.team).await?,
        };
        // Without a service or team, all subscriptions to it end.
        let is_meant = |it: &Subscription| {
            it.to == to
                && ((remove && scope(&wanted).is_none())
                    || scope(it).map(|it| &it.id) == scope(&wanted).map(|it| &it.id))
        };
        for user in users {
            let (path, name) =
                (format!("/users/{user}/preferences"), lookup::find(client, Kind::User, user).await?);
            let mut preferences = client.one::<Preferences>(&Request::get(&path)).await?.into_inner();
            if !self.list {
                preferences.subscriptions.retain(|it| !is_meant(it));
                preferences.subscriptions.extend((!remove).then(|| wanted.clone()));
            }
            if !self.list && !dry.is_set() {
                preferences = client
                    .submit::<Preferences>(Method::PUT, &path, json!(One(preferences)))
                    .await?
                    .into_inner();
            }
            let all = preferences.subscriptions.iter().map(describe).collect::<Vec<_>>().join("; ");
            let verb = if dry.is_set() { "would get" } else { "gets" };
            let text = format!(
                "{} {verb} {}",
                name.display_name().unwrap_or_default(),
                if all.is_empty() { "nothing by subscription" } else { &all }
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
    let what = match subscription.to {
        Topic::StatusUpdates => "the status updates",
        Topic::WeeklyReport => "the weekly report",
    };
    format!("{what} of {}", scope(subscription).map_or("all services", Reference::name))
}
