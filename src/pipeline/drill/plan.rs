//! Validates a requested drill: names, defaults and limits. Pure.

use std::time::Duration;

use pd_domain::user::channel::Channel;
use pd_wire::rest::drill::NewDrill;
use strum::{EnumDiscriminants, EnumString, IntoStaticStr, VariantArray};

use super::rules::SystemHealth;

/// Minimum duration of a drill.
pub const MIN: Duration = Duration::from_secs(1);
/// Maximum duration of a drill.
pub const MAX: Duration = Duration::from_secs(30 * 60);

/// Real alerts that reach the node cannot be acknowledged meanwhile.
const DATABASE_OUTAGE_MAX: Duration = Duration::from_secs(60);

/// Default delay of the store.
const LATENCY_DEFAULT: Duration = Duration::from_millis(500);
/// Maximum delay: with more, an append of the stages would take longer than its senders wait.
const LATENCY_MAX: Duration = Duration::from_secs(2);

/// Default error of the clock in milliseconds: more than the tolerance between clocks.
const SKEW_DEFAULT_MS: i64 = 20_000;
/// Maximum error of the clock in milliseconds.
const SKEW_MAX_MS: i64 = 60_000;

/// A failure with its extent; [`FaultKind`] has the kinds alone.
#[derive(Clone, PartialEq, Eq, Debug, EnumDiscriminants)]
#[strum_discriminants(
    name(FaultKind),
    derive(PartialOrd, Ord, EnumString, IntoStaticStr, VariantArray),
    strum(serialize_all = "kebab-case")
)]
pub enum InjectedFault {
    /// The datacenter whose store nodes are unreachable.
    Datacenter(String),
    /// How much longer appends and reads take.
    SlowStore(Duration),
    /// This process's stages stall.
    Node,
    /// The channel whose provider is down.
    Provider(Channel),
    /// Every event is stored twice.
    DuplicateInput,
    /// Milliseconds that this process's clock is ahead.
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

    /// The full description.
    pub fn description(&self) -> String {
        match self {
            Self::Datacenter(name) => format!("the store nodes in {name} are treated as unreachable"),
            Self::SlowStore(by) => {
                format!("every store read and write takes {} ms longer", by.as_millis())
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

    /// The channel that canaries use first, if they are to show its failure.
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
    /// Validates a request, and fills in defaults. The error names the field and what is expected.
    pub fn from_request(asked: &NewDrill, facts: &SystemHealth) -> Result<Self, String> {
        let kind: FaultKind = asked.kind.parse().map_err(|_| {
            let names: Vec<_> = FaultKind::VARIANTS.iter().map(|kind| kind.name()).collect();
            format!("kind: unknown drill `{}`; expected one of {}", asked.kind, names.join(", "))
        })?;
        let lasts = Duration::from_secs(asked.seconds);
        if lasts < MIN || lasts > MAX {
            let (min, max) = (MIN.as_secs(), MAX.as_secs());
            return Err(format!("seconds: expected {min} to {max}, not {}", asked.seconds));
        }
        check_option(asked.datacenter.is_none() || kind == FaultKind::Datacenter, "datacenter", kind)?;
        check_option(asked.channel.is_none() || kind == FaultKind::Provider, "channel", kind)?;
        check_option(
            asked.by_ms.is_none() || matches!(kind, FaultKind::SlowStore | FaultKind::Clock),
            "by_ms",
            kind,
        )?;
        let effect = match kind {
            FaultKind::Datacenter => {
                InjectedFault::Datacenter(datacenter(asked.datacenter.as_deref(), facts)?)
            }
            FaultKind::SlowStore => {
                let by = asked
                    .by_ms
                    .map_or(Ok(LATENCY_DEFAULT), |ms| u64::try_from(ms).map(Duration::from_millis));
                let by = by.ok().filter(|by| !by.is_zero() && *by <= LATENCY_MAX);
                let max = LATENCY_MAX.as_millis();
                InjectedFault::SlowStore(by.ok_or_else(|| format!("by_ms: expected 1 to {max}"))?)
            }
            FaultKind::Node => InjectedFault::Node,
            FaultKind::Database if lasts > DATABASE_OUTAGE_MAX => {
                let max = DATABASE_OUTAGE_MAX.as_secs();
                return Err(format!(
                    "seconds: expected at most {max} for the database drill, not {}",
                    asked.seconds
                ));
            }
            FaultKind::Database => InjectedFault::Database,
            FaultKind::Provider => InjectedFault::Provider(channel(asked.channel.as_deref(), facts)?),
            FaultKind::DuplicateInput => InjectedFault::DuplicateInput,
            FaultKind::Clock => {
                let by = asked.by_ms.unwrap_or(SKEW_DEFAULT_MS);
                if by == 0 || by.abs() > SKEW_MAX_MS {
                    return Err(format!("by_ms: expected -{SKEW_MAX_MS} to {SKEW_MAX_MS}, excluding 0"));
                }
                InjectedFault::Clock(by)
            }
        };
        Ok(Self { fault: effect, duration: lasts })
    }

    /// The pause between two canaries: sixty in all, but at most one per second, and at least one in five seconds.
    pub(crate) fn canary_interval(&self) -> Duration {
        (self.duration / 60).clamp(Duration::from_secs(1), Duration::from_secs(5))
    }
}

fn check_option(fits: bool, option: &str, kind: FaultKind) -> Result<(), String> {
    if fits { Ok(()) } else { Err(format!("{option}: does not apply to the {} drill", kind.name())) }
}

fn datacenter(asked: Option<&str>, facts: &SystemHealth) -> Result<String, String> {
    if facts.datacenters.is_empty() {
        return Err("datacenter: the store is not a cluster, or its nodes are unknown".to_owned());
    }
    let names = facts.datacenters.keys().cloned().collect::<Vec<_>>().join(", ");
    let name = asked.map(str::to_owned).or_else(|| facts.preferred.clone());
    let name = name.ok_or_else(|| format!("datacenter: choose one of {names}"))?;
    if facts.datacenters.contains_key(&name) {
        Ok(name)
    } else {
        Err(format!("datacenter: the store has no datacenter `{name}`; expected one of {names}"))
    }
}

fn channel(asked: Option<&str>, facts: &SystemHealth) -> Result<Channel, String> {
    let known: Vec<Channel> = Channel::all_with_provider().collect();
    let Some(asked) = asked else {
        let first = known.into_iter().find(|channel| facts.channels.contains(channel));
        return first.ok_or_else(|| "channel: this node has no notification providers".to_owned());
    };
    let found = known.iter().find(|channel| channel.name() == asked).ok_or_else(|| {
        let names: Vec<_> = known.iter().map(|channel| channel.name()).collect();
        format!("channel: expected one of {}, not `{asked}`", names.join(", "))
    })?;
    if facts.channels.contains(found) {
        Ok(*found)
    } else {
        Err(format!("channel: this node has no {asked} provider"))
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
    fn what_is_left_open_is_filled_in() {
        let check = |kind: &str, expected: &InjectedFault| {
            let asked = NewDrill { kind: kind.to_owned(), seconds: 60, ..NewDrill::default() };
            assert_eq!(
                Plan::from_request(&asked, &sample_health()).map(|plan| plan.fault).as_ref(),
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
    fn what_makes_no_sense_is_refused_with_what_would() {
        let check = |change: fn(&mut NewDrill), expected: &str| {
            let mut asked = NewDrill { kind: "clock".to_owned(), seconds: 60, ..NewDrill::default() };
            change(&mut asked);
            let result = Plan::from_request(&asked, &sample_health()).map(|plan| plan.fault);
            assert!(result.as_ref().is_err_and(|said| said.contains(expected)), "{result:?}: {expected}");
        };
        check(|asked| asked.kind = "fire".to_owned(), "expected one of datacenter, slow-store");
        check(|asked| asked.seconds = 0, "expected 1 to 1800");
        check(|asked| asked.seconds = 1801, "expected 1 to 1800");
        check(|asked| asked.by_ms = Some(0), "excluding 0");
        check(|asked| asked.by_ms = Some(-60_001), "-60000 to 60000");
        check(|asked| asked.datacenter = Some("dc1".to_owned()), "does not apply to the clock drill");
        check(|asked| asked.channel = Some("email".to_owned()), "does not apply to the clock drill");
        check(|asked| (asked.kind, asked.by_ms) = ("slow-store".to_owned(), Some(-5)), "expected 1 to 2000");
        check(
            |asked| (asked.kind, asked.by_ms) = ("slow-store".to_owned(), Some(2001)),
            "expected 1 to 2000",
        );
        check(
            |asked| (asked.kind, asked.channel) = ("provider".to_owned(), Some("email".to_owned())),
            "has no email provider",
        );
        check(
            |asked| (asked.kind, asked.datacenter) = ("datacenter".to_owned(), Some("dc9".to_owned())),
            "expected one of dc1, dc2",
        );
        check(|asked| (asked.kind, asked.by_ms) = ("node".to_owned(), Some(1)), "by_ms: does not apply");
    }

    #[test]
    fn canaries_are_neither_a_load_nor_too_few() {
        for (lasts, every) in [(5, 1000), (60, 1000), (300, 5000), (1800, 5000), (120, 2000)] {
            let plan = Plan { fault: InjectedFault::Node, duration: Duration::from_secs(lasts) };
            assert_eq!(plan.canary_interval().as_millis(), every, "{lasts}");
        }
    }
}
