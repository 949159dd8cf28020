//! Validates a requested drill, applies its defaults and enforces its limits. This module is pure.

use std::time::Duration;

use pd_base::text::duration_in_words;
use pd_domain::user::channel::Channel;
use pd_wire::rest::drill::NewDrill;
use strum::{EnumDiscriminants, EnumString, IntoStaticStr, VariantArray};

use super::rules::SystemHealth;

/// Minimum duration of a drill.
pub const MIN: Duration = Duration::from_secs(1);
/// Maximum duration of a drill.
pub const MAX: Duration = Duration::from_secs(30 * 60);

/// Maximum duration of a database drill. It is short because real alerts that reach the node cannot be acknowledged
/// during the drill.
const DATABASE_OUTAGE_MAX: Duration = Duration::from_secs(60);

/// Default latency added to store operations.
const LATENCY_DEFAULT: Duration = Duration::from_millis(500);
/// Maximum added latency. Any higher latency would make a stage's append take longer than its clients are willing
/// to wait.
const LATENCY_MAX: Duration = Duration::from_secs(2);

/// Default clock skew in milliseconds. It exceeds the skew that is tolerated between nodes.
const SKEW_DEFAULT_MS: i64 = 20_000;
/// Maximum clock skew in either direction.
const SKEW_MAX: Duration = Duration::from_secs(60);
/// Minimum added latency or clock skew.
const OFFSET_MIN: Duration = Duration::from_millis(1);

/// A failure to inject, with its parameters. [`FaultKind`] has the same variants without parameters.
#[derive(Clone, PartialEq, Eq, Debug, EnumDiscriminants)]
#[strum_discriminants(
    name(FaultKind),
    derive(PartialOrd, Ord, EnumString, IntoStaticStr, VariantArray),
    strum(serialize_all = "kebab-case")
)]
pub enum InjectedFault {
    /// The store nodes in this datacenter are unreachable.
    Datacenter(String),
    /// Appends and reads take this much longer.
    SlowStore(Duration),
    /// This process's stages stall.
    Node,
    /// This channel's provider is down.
    Provider(Channel),
    /// Every event is stored twice.
    DuplicateInput,
    /// This process's clock is ahead by this many milliseconds, or behind if the value is negative.
    Clock(i64),
    /// This process cannot reach the store at all.
    Database,
}

impl FaultKind {
    pub fn name(self) -> &'static str {
        self.into()
    }

    pub fn description(self) -> &'static str {
        match self {
            Self::Datacenter => "this node treats a datacenter's store nodes as unreachable",
            Self::SlowStore => "this node adds latency to every store read and write",
            Self::Node => "this node stops processing so that other nodes take over",
            Self::Provider => "this node treats a notification provider as down",
            Self::DuplicateInput => "every event that this node accepts is stored twice",
            Self::Clock => "this node's clock is skewed",
            Self::Database => "this node treats the database as down",
        }
    }
}

impl InjectedFault {
    pub fn kind(&self) -> FaultKind {
        self.into()
    }

    /// Describes the fault, including its parameters.
    pub fn description(&self) -> String {
        match self {
            Self::Datacenter(name) => format!("the store nodes in {name} are treated as unreachable"),
            Self::SlowStore(latency) => {
                format!("every store read and write takes {} ms longer", latency.as_millis())
            }
            Self::Provider(channel) => {
                format!("the {} provider is treated as down", channel.name())
            }
            Self::Clock(millis) => {
                let side = if *millis < 0 { "behind" } else { "ahead" };
                #[expect(clippy::cast_precision_loss, reason = "a minute at most")]
                let seconds = millis.unsigned_abs() as f64 / 1000.0;
                format!("the clock is {seconds} s {side}")
            }
            Self::Node | Self::DuplicateInput | Self::Database => self.kind().description().to_owned(),
        }
    }

    /// Returns the channel that canaries must try first in order to exercise a provider failure, if any.
    pub fn channel(&self) -> Option<Channel> {
        let Self::Provider(channel) = self else { return None };
        Some(*channel).filter(|channel| *channel != Channel::Console)
    }
}

#[derive(Clone, PartialEq, Eq, Debug)]
pub struct Plan {
    pub fault: InjectedFault,
    pub duration: Duration,
}

impl Plan {
    /// Validates a request and fills in defaults. The error names the invalid field and the expected values.
    pub fn from_request(request: &NewDrill, health: &SystemHealth) -> Result<Self, String> {
        let kind: FaultKind = request.kind.parse().map_err(|_| {
            let names: Vec<_> = FaultKind::VARIANTS.iter().map(|kind| kind.name()).collect();
            format!("kind: unknown drill `{}`; expected one of {}", request.kind, names.join(", "))
        })?;
        let duration = Duration::from_secs(request.seconds);
        let max = if kind == FaultKind::Database { DATABASE_OUTAGE_MAX } else { MAX };
        check_range("seconds", duration, MIN, max)?;
        check_option(request.datacenter.is_none() || kind == FaultKind::Datacenter, "datacenter", kind)?;
        check_option(request.channel.is_none() || kind == FaultKind::Provider, "channel", kind)?;
        check_option(
            request.by_ms.is_none() || matches!(kind, FaultKind::SlowStore | FaultKind::Clock),
            "by_ms",
            kind,
        )?;
        let fault = match kind {
            FaultKind::Datacenter => {
                InjectedFault::Datacenter(datacenter(request.datacenter.as_deref(), health)?)
            }
            FaultKind::SlowStore => {
                let latency = request
                    .by_ms
                    .map_or(Ok(LATENCY_DEFAULT), |ms| u64::try_from(ms).map(Duration::from_millis))
                    .map_err(|_| "by_ms cannot be negative for the slow-store drill")?;
                check_range("by_ms", latency, OFFSET_MIN, LATENCY_MAX)?;
                InjectedFault::SlowStore(latency)
            }
            FaultKind::Node => InjectedFault::Node,
            FaultKind::Database => InjectedFault::Database,
            FaultKind::Provider => InjectedFault::Provider(channel(request.channel.as_deref(), health)?),
            FaultKind::DuplicateInput => InjectedFault::DuplicateInput,
            FaultKind::Clock => {
                let skew_ms = request.by_ms.unwrap_or(SKEW_DEFAULT_MS);
                check_range("by_ms", Duration::from_millis(skew_ms.unsigned_abs()), OFFSET_MIN, SKEW_MAX)?;
                InjectedFault::Clock(skew_ms)
            }
        };
        Ok(Self { fault, duration })
    }

    /// Returns the interval between canaries. The interval is chosen to give 60 canaries in total, and then clamped
    /// to between one and five seconds.
    pub(crate) fn canary_interval(&self) -> Duration {
        (self.duration / 60).clamp(Duration::from_secs(1), Duration::from_secs(5))
    }
}

fn check_range(field: &str, value: Duration, min: Duration, max: Duration) -> Result<(), String> {
    if (min..=max).contains(&value) {
        return Ok(());
    }
    let [value, min, max] = [value, min, max].map(duration_in_words);
    Err(format!("{field} must be between {min} and {max} (got {value})"))
}

fn check_option(applies: bool, option: &str, kind: FaultKind) -> Result<(), String> {
    if applies { Ok(()) } else { Err(format!("{option}: does not apply to the {} drill", kind.name())) }
}

fn datacenter(requested: Option<&str>, health: &SystemHealth) -> Result<String, String> {
    if health.datacenters.is_empty() {
        return Err("datacenter: the store is not a cluster, or its nodes are unknown".to_owned());
    }
    let names = health.datacenters.keys().cloned().collect::<Vec<_>>().join(", ");
    let name = requested.map(str::to_owned).or_else(|| health.preferred.clone());
    let name = name.ok_or_else(|| format!("datacenter: choose one of {names}"))?;
    if health.datacenters.contains_key(&name) {
        Ok(name)
    } else {
        Err(format!("datacenter: the store has no datacenter `{name}`; expected one of {names}"))
    }
}

fn channel(requested: Option<&str>, health: &SystemHealth) -> Result<Channel, String> {
    let known: Vec<Channel> = Channel::all_with_provider().collect();
    let Some(requested) = requested else {
        let first = known.into_iter().find(|channel| health.channels.contains(channel));
        return first.ok_or_else(|| "channel: this node has no notification providers".to_owned());
    };
    let found = known.iter().find(|channel| channel.name() == requested).ok_or_else(|| {
        let names: Vec<_> = known.iter().map(|channel| channel.name()).collect();
        format!("channel: expected one of {}, not `{requested}`", names.join(", "))
    })?;
    if health.channels.contains(found) {
        Ok(*found)
    } else {
        Err(format!("channel: this node has no {requested} provider"))
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn sample_health() -> SystemHealth {
        SystemHealth {
            datacenters: [("dc1".to_owned(), Some(0)), ("dc2".to_owned(), Some(0))].into(),
            preferred: Some("dc2".to_owned()),
            channels: [Channel::Webhook, Channel::Console].into(),
            ..SystemHealth::default()
        }
    }

    #[test]
    fn omitted_options_get_defaults() {
        let check = |kind: &str, expected: &InjectedFault| {
            let request = NewDrill { kind: kind.to_owned(), seconds: 60, ..NewDrill::default() };
            assert_eq!(
                Plan::from_request(&request, &sample_health()).map(|plan| plan.fault).as_ref(),
                Ok(expected)
            );
        };
        check("datacenter", &InjectedFault::Datacenter("dc2".to_owned()));
        check("slow-store", &InjectedFault::SlowStore(Duration::from_millis(500)));
        check("node", &InjectedFault::Node);
        check("provider", &InjectedFault::Provider(Channel::Webhook));
        check("duplicate-input", &InjectedFault::DuplicateInput);
        check("clock", &InjectedFault::Clock(20_000));
    }

    #[test]
    fn error_for_invalid_request_includes_valid_values() {
        let check = |change: fn(&mut NewDrill), expected: &str| {
            let mut request = NewDrill { kind: "clock".to_owned(), seconds: 60, ..NewDrill::default() };
            change(&mut request);
            let result = Plan::from_request(&request, &sample_health()).map(|plan| plan.fault);
            assert!(
                result.as_ref().is_err_and(|message| message.contains(expected)),
                "{result:?}: {expected}"
            );
        };
        check(|request| request.kind = "fire".to_owned(), "expected one of datacenter, slow-store");
        check(|request| request.seconds = 0, "between 1 second and 30 minutes");
        check(|request| request.seconds = 1801, "between 1 second and 30 minutes");
        check(|request| request.by_ms = Some(0), "between 1 millisecond and 1 minute");
        check(|request| request.by_ms = Some(-60_001), "between 1 millisecond and 1 minute");
        check(|request| request.datacenter = Some("dc1".to_owned()), "does not apply to the clock drill");
        check(|request| request.channel = Some("email".to_owned()), "does not apply to the clock drill");
        check(
            |request| (request.kind, request.by_ms) = ("slow-store".to_owned(), Some(-5)),
            "cannot be negative",
        );
        check(
            |request| (request.kind, request.by_ms) = ("slow-store".to_owned(), Some(2001)),
            "between 1 millisecond and 2 seconds",
        );
        check(
            |request| (request.kind, request.channel) = ("provider".to_owned(), Some("email".to_owned())),
            "has no email provider",
        );
        check(
            |request| (request.kind, request.datacenter) = ("datacenter".to_owned(), Some("dc9".to_owned())),
            "expected one of dc1, dc2",
        );
        check(
            |request| (request.kind, request.by_ms) = ("node".to_owned(), Some(1)),
            "by_ms: does not apply",
        );
    }

    #[test]
    fn canary_interval_scales_with_duration_within_bounds() {
        for (duration_secs, interval_ms) in [(5, 1000), (60, 1000), (300, 5000), (1800, 5000), (120, 2000)] {
            let plan = Plan { fault: InjectedFault::Node, duration: Duration::from_secs(duration_secs) };
            assert_eq!(plan.canary_interval().as_millis(), interval_ms, "{duration_secs}");
        }
    }
}
