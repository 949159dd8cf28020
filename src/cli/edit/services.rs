//! The options of `set` for services, heartbeats, maintenance windows, webhook subscriptions and forwards.

use std::path::PathBuf;
use std::time::Duration;

use pd_base::kind::Kind;
use pd_client::Client;
use pd_wire::configuration::{self as file, Grouping};
use pd_wire::rest::forward::ForwardSettings;
use pd_wire::webhook::WebhookInFile;

use super::{Fields, name, names, set, set_duration, set_text};
use crate::input::file_or_stdin;
use crate::session::Session;
use crate::time_args::{ZoneArgs, length};

#[derive(Debug, clap::Args)]
pub(crate) struct Service {
    /// Description
    #[arg(long, value_name = "TEXT")]
    description: Option<String>,
    /// Escalation policy
    #[arg(long, value_name = "POLICY")]
    policy: Option<String>,
    /// Urgency of its incidents: high, low, or severity (from the event)
    #[arg(long, value_parser = ["high", "low", "severity"])]
    urgency: Option<String>,
    /// Group alerts with equal fields, such as source,class; `time` groups all, `none` no longer
    #[arg(long, value_name = "FIELDS", value_delimiter = ',')]
    group_by: Vec<String>,
    /// Group for this long; 0s: by time until the incident is resolved, by fields for a day
    #[arg(long, value_name = "DURATION", value_parser = length)]
    group_within: Option<Duration>,
    /// Page again if nothing happens for this long after an acknowledgement; 0s: never
    #[arg(long, value_name = "DURATION", value_parser = length)]
    unack_after: Option<Duration>,
    /// Resolve incidents that stay open for this long; 0s: never
    #[arg(long, value_name = "DURATION", value_parser = length)]
    resolve_after: Option<Duration>,
}

impl Fields for Service {
    type Object = file::Service;
    const EXAMPLES: &'static str = "  $ pd service set shop --urgency severity --policy ops\n  $ pd service set shop --group-by class --group-within 10m";

    async fn change(self, service: &mut file::Service, _: &Session, client: &Client) -> anyhow::Result<()> {
        set_text(&mut service.description, self.description);
        set(&mut service.escalation_policy, name(client, Kind::Policy, self.policy).await?);
        set_duration(&mut service.acknowledgement_timeout, self.unack_after);
        set_duration(&mut service.auto_resolve_timeout, self.resolve_after);
        if let Some(urgency) = self.urgency {
            service.urgency = Some(if urgency == "severity" { "severity_based".to_owned() } else { urgency });
            (service.during_support_hours, service.outside_support_hours) = (None, None);
            (service.urgency_at_start, service.urgency_at_end) = (None, None);
        }
        let is = |word: &str| matches!(self.group_by.as_slice(), [only] if only.eq_ignore_ascii_case(word));
        if is("none") {
            service.grouping = None;
        } else if !self.group_by.is_empty() {
            let within = service.grouping.take().and_then(|old| old.within);
            service.grouping =
                Some(Grouping { fields: (!is("time")).then(|| self.group_by.clone()), any: false, within });
        }
        match (&mut service.grouping, self.group_within) {
            (Some(grouping), within) => set_duration(&mut grouping.within, within),
            (None, Some(_)) => {
                anyhow::bail!(crate::error::CliError::usage("this service groups nothing", "add --group-by"))
            }
            (None, None) => {}
        }
        Ok(())
    }
}

#[derive(Debug, clap::Args)]
pub(crate) struct Heartbeat {
    /// Expected time between two pings
    #[arg(long, value_name = "DURATION", value_parser = length, conflicts_with_all = ["cron", "zone"])]
    period: Option<Duration>,
    /// When pings are expected, instead of a period
    #[arg(long, value_name = "EXPRESSION")]
    cron: Option<String>,
    /// Time zone of that expression
    #[arg(long, value_name = "ZONE")]
    zone: Option<String>,
    /// How late a ping may be
    #[arg(long, value_name = "DURATION", value_parser = length)]
    grace: Option<Duration>,
    /// How long a run may take; 0s: any time
    #[arg(long, value_name = "DURATION", value_parser = length)]
    max_runtime: Option<Duration>,
    /// Whether missing pings page nobody for now
    #[arg(long, value_name = "yes|no", value_parser = clap::builder::BoolishValueParser::new(), hide_possible_values = true)]
    paused: Option<bool>,
}

impl Fields for Heartbeat {
    type Object = file::Heartbeat;
    const EXAMPLES: &'static str =
        "  $ pd heartbeat set backup --period 12h --grace 1h\n  $ pd heartbeat set backup --paused yes";

    async fn change(self, heartbeat: &mut file::Heartbeat, _: &Session, _: &Client) -> anyhow::Result<()> {
        if self.period.is_some() {
            (heartbeat.cron, heartbeat.time_zone) = (None, None);
        } else if self.cron.is_some() {
            (heartbeat.cron, heartbeat.period) = (self.cron, None);
        }
        set_duration(&mut heartbeat.period, self.period);
        set_text(&mut heartbeat.time_zone, self.zone);
        set(&mut heartbeat.grace, self.grace.map(|time| Some(pd_import::layers::length(time.as_secs()))));
        set_duration(&mut heartbeat.max_runtime, self.max_runtime);
        set(&mut heartbeat.paused, self.paused.map(Some));
        Ok(())
    }
}

#[derive(Debug, clap::Args)]
pub(crate) struct Window {
    /// All its services, with commas
    #[arg(long, value_name = "SERVICE", value_delimiter = ',')]
    service: Vec<String>,
    /// Start of a single window
    #[arg(long, value_name = "TIME")]
    from: Option<String>,
    /// Its end: a time, or how long from now
    #[arg(long, value_name = "TIME")]
    until: Option<String>,
    #[command(flatten)]
    zone: ZoneArgs,
}

impl Fields for Window {
    type Object = file::Window;
    const EXAMPLES: &'static str = "  $ pd maintenance set 'disk swap' --until 2h";

    async fn change(
        self,
        window: &mut file::Window,
        session: &Session,
        client: &Client,
    ) -> anyhow::Result<()> {
        let clock = self.zone.clock(session.now())?;
        set(&mut window.services, names(client, Kind::Service, &self.service).await?);
        set_text(
            &mut window.start,
            self.from.map(|typed| clock.parse_start(&typed)).transpose()?.map(|at| at.to_iso()),
        );
        let start = window
            .start
            .as_deref()
            .and_then(pd_base::time::Timestamp::parse)
            .unwrap_or_default()
            .max(session.now());
        set_text(
            &mut window.end,
            self.until.map(|typed| clock.parse_end(&typed, start)).transpose()?.map(|at| at.to_iso()),
        );
        Ok(())
    }
}

#[derive(Debug, clap::Args)]
pub(crate) struct Webhook {
    /// URL that gets the events
    #[arg(long, value_name = "URL")]
    address: Option<String>,
    /// All events that it gets, with commas
    #[arg(long, value_name = "EVENTS", value_delimiter = ',')]
    event: Vec<String>,
    /// Only incidents of this service
    #[arg(long, value_name = "SERVICE", conflicts_with = "team")]
    service: Option<String>,
    /// Only incidents of this team
    #[arg(long, value_name = "TEAM")]
    team: Option<String>,
}

impl Fields for Webhook {
    type Object = WebhookInFile;
    const EXAMPLES: &'static str = "  $ pd webhook set tickets --event triggered,resolved --service shop";

    async fn change(self, webhook: &mut WebhookInFile, _: &Session, client: &Client) -> anyhow::Result<()> {
        set(&mut webhook.url, self.address);
        let event = |name: &String| {
            if name.contains('.') && name.starts_with("incident") {
                name.clone()
            } else {
                format!("incident.{name}")
            }
        };
        set(
            &mut webhook.events,
            (!self.event.is_empty()).then(|| Some(self.event.iter().map(event).collect())),
        );
        if self.service.is_some() || self.team.is_some() {
            (webhook.service, webhook.team) = (
                name(client, Kind::Service, self.service).await?,
                name(client, Kind::Team, self.team).await?,
            );
        }
        Ok(())
    }
}

#[derive(Debug, clap::Args)]
pub(crate) struct Forward {
    /// URL of the receiver; a new one needs the key again
    #[arg(long, value_name = "URL")]
    address: Option<String>,
    /// File with its key; `-` reads standard input
    #[arg(long, value_name = "FILE")]
    key_file: Option<PathBuf>,
}

impl Fields for Forward {
    type Object = ForwardSettings;
    const EXAMPLES: &'static str = "  $ pd forward set shop-pagerduty --key-file new-key.txt";

    async fn change(self, forward: &mut ForwardSettings, _: &Session, _: &Client) -> anyhow::Result<()> {
        set_text(&mut forward.url, self.address);
        set_text(&mut forward.key, self.key_file.as_deref().map(file_or_stdin).transpose()?);
        Ok(())
    }
}
