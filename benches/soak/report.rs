//! The daily samples, and the bounds on their growth from the middle third of the run to the last.

use std::fmt::{self, Display};
use std::ops::Range;
use std::time::Duration;

use pd_kit::bench::median;

use crate::calendar::{self, Calendar, Restart};
use crate::store::DiskUse;

// Something that grows steadily from nothing has a ratio of 1.5 or more.
const MEMORY_RATIO_MAX: f64 = 1.1;
const DISK_RATIO_MAX: f64 = 1.1;
/// Higher than the others, because times vary more than sizes.
const STARTUP_RATIO_MAX: f64 = 1.25;

pub(crate) const HEADER: &str =
    "day  events  incidents  messages  memory MiB  disk MiB  archive MiB  startup ms";

/// The state at the end of a day. The counts are totals since the first day.
pub(crate) struct Sample {
    pub(crate) day: u32,
    pub(crate) events: u64,
    pub(crate) incidents: usize,
    pub(crate) messages: usize,
    /// Anonymous resident memory, in bytes.
    pub(crate) memory: u64,
    pub(crate) disk: DiskUse,
    pub(crate) startup: Option<Duration>,
    pub(crate) restart: Option<Restart>,
}

pub(crate) struct Check {
    pub(crate) what: String,
    pub(crate) value: f64,
    pub(crate) bound: f64,
}

impl Check {
    pub(crate) fn has_passed(&self) -> bool {
        self.value <= self.bound
    }
}

pub(crate) fn growth_checks(calendar: Calendar, samples: &[Sample]) -> Vec<Check> {
    let compare = |what: &str, bound: f64, summarize: &dyn Fn(&[Sample]) -> f64| {
        let of_days = |days: Range<u32>| summarize(&samples[days.start as usize..days.end as usize]);
        let middle = of_days(calendar.middle_third());
        let last = of_days(calendar.last_third());
        Check { what: format!("{what}: {middle:.2}, then {last:.2}"), value: last / middle, bound }
    };
    vec![
        compare("peak memory, MiB", MEMORY_RATIO_MAX, &|third| {
            let one_process = third.iter().filter(|sample| calendar.uninterrupted().contains(&sample.day));
            mebibytes(one_process.map(|sample| sample.memory).max().unwrap())
        }),
        compare("mean disk use without the archive, MiB", DISK_RATIO_MAX, &|third| {
            mebibytes(third.iter().map(|sample| sample.disk.working).sum()) / third.len() as f64
        }),
        compare("the same with logs and free pages, MiB", DISK_RATIO_MAX, &|third| {
            let sizes = third.iter().map(|sample| sample.disk.working + sample.disk.overhead);
            mebibytes(sizes.sum()) / third.len() as f64
        }),
        compare("median startup time, ms", STARTUP_RATIO_MAX, &|third| {
            1e3 * median(third.iter().filter_map(|sample| sample.startup).collect()).as_secs_f64()
        }),
    ]
}

impl Display for Sample {
    fn fmt(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
        let Self { day, events, incidents, messages, .. } = self;
        let memory = mebibytes(self.memory);
        let working = mebibytes(self.disk.working);
        let archive = mebibytes(self.disk.archive);
        let startup = self.startup.map(|startup| startup.as_millis().to_string()).unwrap_or_default();
        write!(formatter, "{:>3}  {events:>6}  {incidents:>9}  {messages:>8}  ", day + 1)?;
        write!(formatter, "{memory:>10.1}  {working:>8.2}  {archive:>11.2}  {startup:>10}")?;
        write!(formatter, "  {:?}", calendar::change(*day))?;
        if calendar::has_storm(*day) {
            write!(formatter, ", storm")?;
        }
        if !calendar::outage(*day).is_empty() {
            write!(formatter, ", outage of {:?}", calendar::outage(*day))?;
        }
        if let Some(restart) = self.restart {
            write!(formatter, ", {restart:?} restart")?;
        }
        Ok(())
    }
}

impl Display for Check {
    fn fmt(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
        let verdict = if self.has_passed() { "" } else { "  FAILED" };
        let value = (self.value * 1000.0).round() / 1000.0;
        write!(formatter, "{:<60} {value:>6} (at most {}){verdict}", self.what, self.bound)
    }
}

fn mebibytes(bytes: u64) -> f64 {
    bytes as f64 / f64::from(1 << 20)
}
