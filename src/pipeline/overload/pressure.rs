//! How overloaded the process is, and what it therefore rejects first: reads before events, and never commands or the
//! few reads that they need.

use std::time::Duration;

/// A loop that is scheduled this late shares the processors with too much work.
const LAG_BUSY: Duration = Duration::from_millis(100);
/// Users notice a delay like this.
const LAG_OVERLOADED: Duration = Duration::from_millis(400);
/// How full the queue is while the process counts as busy.
const FILL_BUSY: f64 = 0.5;
/// An event that was rejected within this time is a sign of overload.
const RECENT_REJECTION_WINDOW: Duration = Duration::from_secs(2);

/// While busy, this fraction of the reads is processed at a time…
const READS_BUSY_DIVISOR: usize = 16;
/// …but at least this many.
const READS_BUSY_MIN: usize = 8;
/// The same while overloaded: users read an incident before they acknowledge it.
const READS_OVERLOADED: usize = 4;

/// How overloaded the process is.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Debug, Default)]
pub enum Pressure {
    /// Everything is processed as it arrives.
    #[default]
    None,
    /// What can wait has to.
    Busy,
    /// Events are being refused, or nearly.
    Overloaded,
}

/// Measurements of the process's load.
#[derive(Clone, Copy, PartialEq, Debug, Default)]
pub struct LoadSignals {
    /// How full the queue is; 1: full.
    pub fill: f64,
    /// Whether events queue for the store.
    pub standing: bool,
    /// Whether the store fails at present.
    pub failing: bool,
    /// How long ago an event was last rejected because of overload.
    pub rejected: Option<Duration>,
    /// How late a loop was scheduled.
    pub lag: Duration,
}

impl Pressure {
    pub fn from_signals(signs: &LoadSignals) -> Self {
        let rejected = signs.rejected.is_some_and(|ago| ago < RECENT_REJECTION_WINDOW);
        if rejected || signs.lag >= LAG_OVERLOADED || (signs.standing && signs.fill >= FILL_BUSY) {
            Self::Overloaded
        } else if signs.standing || signs.failing || signs.fill >= FILL_BUSY || signs.lag >= LAG_BUSY {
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

/// Maximum number of reads that are processed at a time; `most` is that without pressure.
pub fn reads_allowed(pressure: Pressure, most: usize) -> usize {
    match pressure {
        Pressure::None => most,
        Pressure::Busy => (most / READS_BUSY_DIVISOR).max(READS_BUSY_MIN).min(most),
        Pressure::Overloaded => READS_OVERLOADED.min(most),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn what_presses() {
        let ms = Duration::from_millis;
        let none = LoadSignals::default();
        for (name, signs, expected) in [
            ("nothing", none, Pressure::None),
            ("a little waits", LoadSignals { fill: 0.4, lag: ms(99), ..none }, Pressure::None),
            ("half of the room", LoadSignals { fill: 0.5, ..none }, Pressure::Busy),
            ("a line", LoadSignals { standing: true, ..none }, Pressure::Busy),
            ("a long line", LoadSignals { standing: true, fill: 0.6, ..none }, Pressure::Overloaded),
            ("a failing store", LoadSignals { failing: true, ..none }, Pressure::Busy),
            ("late", LoadSignals { lag: ms(100), ..none }, Pressure::Busy),
            ("too late", LoadSignals { lag: ms(400), ..none }, Pressure::Overloaded),
            ("refused just now", LoadSignals { rejected: Some(ms(1999)), ..none }, Pressure::Overloaded),
            ("refused a while ago", LoadSignals { rejected: Some(ms(2000)), ..none }, Pressure::None),
        ] {
            assert_eq!(Pressure::from_signals(&signs), expected, "{name}");
        }
    }

    #[test]
    fn reads_make_room_first_and_some_are_always_left() {
        for (most, busy, overloaded) in [(1024, 64, 4), (64, 8, 4), (2, 2, 2)] {
            assert_eq!(reads_allowed(Pressure::None, most), most);
            assert_eq!(reads_allowed(Pressure::Busy, most), busy);
            assert_eq!(reads_allowed(Pressure::Overloaded, most), overloaded);
        }
    }
}
