//! Measures how overloaded the process is, in order to decide which load to shed. Reads are rejected before events.
//! Commands, and the few reads that they need, are never rejected.

use std::time::Duration;

/// The event loop lag at which the process counts as busy. This much lag means that the CPUs cannot keep up.
const LAG_BUSY: Duration = Duration::from_millis(100);
/// The event loop lag at which the process counts as overloaded. This much lag is noticeable to users.
const LAG_OVERLOADED: Duration = Duration::from_millis(400);
/// The process counts as busy once the queue is this full.
const FILL_BUSY: f64 = 0.5;
/// The process counts as overloaded if it rejected an event within this time.
const RECENT_REJECTION_WINDOW: Duration = Duration::from_secs(2);

/// While the process is busy, the limit on concurrent reads is divided by this.
const READS_BUSY_DIVISOR: usize = 16;
/// The lowest limit on concurrent reads while the process is busy.
const READS_BUSY_MIN: usize = 8;
/// The limit on concurrent reads while overloaded. It is not zero, because users read an incident before they
/// acknowledge it.
const READS_OVERLOADED: usize = 4;

/// How overloaded the process is.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Debug, Default)]
pub enum Pressure {
    /// Everything is processed as it arrives.
    #[default]
    None,
    /// Deferrable work has to wait.
    Busy,
    /// Events are being rejected, or are about to be.
    Overloaded,
}

/// Measurements of the process's load.
#[derive(Clone, Copy, PartialEq, Debug, Default)]
pub struct LoadSignals {
    /// The fraction of the queue that is in use.
    pub fill: f64,
    /// Whether there is a standing queue of events waiting for the store.
    pub standing: bool,
    /// Whether the store is currently failing.
    pub failing: bool,
    /// How long ago an event was last rejected because of overload.
    pub rejected: Option<Duration>,
    /// The scheduling delay of the event loop.
    pub lag: Duration,
}

impl Pressure {
    pub fn from_signals(signals: &LoadSignals) -> Self {
        let rejected = signals.rejected.is_some_and(|ago| ago < RECENT_REJECTION_WINDOW);
        if rejected || signals.lag >= LAG_OVERLOADED || (signals.standing && signals.fill >= FILL_BUSY) {
            Self::Overloaded
        } else if signals.standing || signals.failing || signals.fill >= FILL_BUSY || signals.lag >= LAG_BUSY
        {
            Self::Busy
        } else {
            Self::None
        }
    }

    pub const fn name(self) -> &'static str {
        match self {
            Self::None => "none",
            Self::Busy => "busy",
            Self::Overloaded => "overloaded",
        }
    }
}

/// Returns the maximum number of concurrent reads, given the limit that applies without pressure.
pub fn reads_allowed(pressure: Pressure, max: usize) -> usize {
    match pressure {
        Pressure::None => max,
        Pressure::Busy => (max / READS_BUSY_DIVISOR).max(READS_BUSY_MIN).min(max),
        Pressure::Overloaded => READS_OVERLOADED.min(max),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn load_signals_determine_pressure() {
        let ms = Duration::from_millis;
        let none = LoadSignals::default();
        for (name, signals, expected) in [
            ("an idle process has no pressure", none, Pressure::None),
            (
                "queue fill and lag below their thresholds cause no pressure",
                LoadSignals { fill: 0.4, lag: ms(99), ..none },
                Pressure::None,
            ),
            ("a half-full queue counts as busy", LoadSignals { fill: 0.5, ..none }, Pressure::Busy),
            ("a standing queue counts as busy", LoadSignals { standing: true, ..none }, Pressure::Busy),
            (
                "a standing queue over half full counts as overloaded",
                LoadSignals { standing: true, fill: 0.6, ..none },
                Pressure::Overloaded,
            ),
            ("a failing store counts as busy", LoadSignals { failing: true, ..none }, Pressure::Busy),
            ("100 ms of event loop lag counts as busy", LoadSignals { lag: ms(100), ..none }, Pressure::Busy),
            (
                "400 ms of event loop lag counts as overloaded",
                LoadSignals { lag: ms(400), ..none },
                Pressure::Overloaded,
            ),
            (
                "a rejection less than 2 s ago counts as overloaded",
                LoadSignals { rejected: Some(ms(1999)), ..none },
                Pressure::Overloaded,
            ),
            (
                "a rejection 2 s ago causes no pressure",
                LoadSignals { rejected: Some(ms(2000)), ..none },
                Pressure::None,
            ),
        ] {
            assert_eq!(Pressure::from_signals(&signals), expected, "{name}");
        }
    }

    #[test]
    fn pressure_reduces_concurrent_reads_but_never_to_zero() {
        for (max, busy, overloaded) in [(1024, 64, 4), (64, 8, 4), (2, 2, 2)] {
            assert_eq!(reads_allowed(Pressure::None, max), max);
            assert_eq!(reads_allowed(Pressure::Busy, max), busy);
            assert_eq!(reads_allowed(Pressure::Overloaded, max), overloaded);
        }
    }
}
