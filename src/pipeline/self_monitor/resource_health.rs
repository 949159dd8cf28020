//! Checks disk space, certificates and backups for problems that will cause downtime or data loss unless an
//! operator acts.

use std::collections::VecDeque;
use std::path::PathBuf;
use std::time::Duration;

use pd_base::time::Timestamp;
use pd_domain::event::Severity;
use pd_domain::span::Span;

const HOUR: Duration = Duration::from_secs(60 * 60);
const DAY: Duration = Duration::from_secs(24 * 60 * 60);

/// A disk is reported when less than this much space is left for events. On a small disk, the threshold is a
/// quarter of the usable space.
const DISK_MARGIN_BYTES: u64 = 1 << 30;
/// A disk is also reported if it is filling steadily and would be full within this time.
const DISK_NOTICE: Duration = DAY;
/// Interval between samples of free space. The trend is computed over two intervals.
const DISK_STEP: Duration = Duration::from_secs(30 * 60);
/// A certificate is reported this long before it expires. For a short-lived certificate, the threshold is a quarter
/// of its lifetime.
const CERTIFICATE_NOTICE: Duration = Duration::from_secs(14 * 24 * 60 * 60);
/// A backup counts as overdue if it has not succeeded this long after it became due.
const BACKUP_LATE_AFTER: Duration = Duration::from_secs(2 * 60 * 60);

#[derive(Clone, PartialEq, Eq, Debug, Default)]
pub struct ResourceHealth {
    /// The fullest disk that holds a store, or `None` on a cluster.
    pub disk: Option<Disk>,
    pub certificates: Vec<Certificate>,
    /// The status of scheduled backups, or `None` if no backups are scheduled.
    pub backups: Option<Backups>,
    /// Lower bound on the clock's offset from another machine's, or `None` if it has not been measured.
    pub clock_error: Option<Duration>,
    pub damaged_buffer: Option<DamagedBuffer>,
}

/// An outage buffer that could not be read at startup.
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct DamagedBuffer {
    pub path: PathBuf,
    pub set_aside_at: Timestamp,
}

/// Disk space, in bytes.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub struct Disk {
    pub free: u64,
    pub total: u64,
    /// Events are rejected when free space falls below this.
    pub reserve: u64,
    pub lost_per_hour: u64,
}

#[derive(Clone, PartialEq, Eq, Debug)]
pub struct Certificate {
    /// The path of the certificate's file, or its hostname if the server obtains the certificate automatically.
    pub name: String,
    /// The validity period, or `None` if no certificate has been obtained yet.
    pub validity: Option<Span>,
    /// Why the last attempt to obtain the certificate failed.
    pub failure: Option<String>,
}

#[derive(Clone, PartialEq, Eq, Debug, Default)]
pub struct Backups {
    /// Time of the latest successful backup.
    pub latest_at: Option<Timestamp>,
    /// When this process first attempted the backup that is currently due.
    pub tried_since: Option<Timestamp>,
    /// Free space in the backup directory, in bytes.
    pub disk_free: Option<u64>,
    pub failure: Option<String>,
}

/// Whether an incident on the `pd` service should be opened, left as it is, or resolved.
#[derive(Clone, PartialEq, Eq, Debug)]
pub enum Condition {
    Good,
    /// Not a problem, but so close to the threshold that an open incident is not resolved yet.
    Marginal,
    Problem(Severity, String),
}

impl ResourceHealth {
    /// Returns the condition of each resource, along with the name used for it in dedup keys.
    pub fn conditions(&self, node: &str, now: Timestamp) -> [(&'static str, Condition); 4] {
        let certificates = self.certificates.iter().filter_map(|certificate| certificate.problem(now));
        let certificate =
            certificates.min().map_or(Condition::Good, |(severity, text)| Condition::Problem(severity, text));
        [
            ("disk", self.disk.map_or(Condition::Good, |disk| disk.condition(node))),
            ("certificate", certificate),
            ("backup", self.backups.as_ref().map_or(Condition::Good, |backups| backups.condition(node, now))),
            (
                "buffer",
                self.damaged_buffer.as_ref().map_or(Condition::Good, |buffer| buffer.condition(node, now)),
            ),
        ]
    }
}

impl DamagedBuffer {
    fn condition(&self, node: &str, now: Timestamp) -> Condition {
        // The report expires, because the container image has no shell with which to remove the file.
        if now.since(self.set_aside_at) >= DAY {
            return Condition::Good;
        }
        let summary = format!(
            "the outage buffer on {node} was damaged, so events may be lost: check your alert sources, then remove {}",
            self.path.display()
        );
        Condition::Problem(Severity::Critical, summary)
    }
}

impl Disk {
    fn condition(self, node: &str) -> Condition {
        let free = self.free >> 20;
        let reserve = self.reserve >> 20;
        let summary = |when: &str| {
            format!("disk on {node} {when}: {free} MiB free; events are rejected below {reserve} MiB")
        };
        let Some(left) = self.free.checked_sub(self.reserve) else {
            return Condition::Problem(Severity::Critical, summary("is full"));
        };
        let margin = DISK_MARGIN_BYTES.min(self.total.saturating_sub(self.reserve) / 4);
        let hours_left = left.checked_div(self.lost_per_hour).unwrap_or(u64::MAX);
        let notice_hours = DISK_NOTICE.as_secs() / HOUR.as_secs();
        let when = match hours_left {
            hours if hours < notice_hours => format!("will be full within {} h", hours + 1),
            _ if left < margin => "is nearly full".to_owned(),
            hours if hours < 2 * notice_hours || left < margin + margin / 4 => return Condition::Marginal,
            _ => return Condition::Good,
        };
        Condition::Problem(Severity::Warning, summary(&when))
    }
}

impl Certificate {
    fn problem(&self, now: Timestamp) -> Option<(Severity, String)> {
        let name = &self.name;
        let failure = self.failure.as_ref().map(|reason| format!(": {reason}"));
        let Some(Span { start, end }) = self.validity else {
            return failure
                .map(|reason| (Severity::Critical, format!("no TLS certificate for {name}{reason}")));
        };
        let left = end.since(now);
        let notice = CERTIFICATE_NOTICE.min(end.since(start) / 4);
        let (severity, what) = match left {
            _ if now < start => (Severity::Critical, format!("is not valid before {}", start.to_iso())),
            Duration::ZERO => (Severity::Critical, format!("expired at {}", end.to_iso())),
            left if left < notice / 7 => (Severity::Critical, format!("expires at {}", end.to_iso())),
            left if left < notice => (Severity::Warning, format!("expires at {}", end.to_iso())),
            _ => return None,
        };
        Some((severity, format!("TLS certificate {name} {what}{}", failure.unwrap_or_default())))
    }
}

impl Backups {
    fn condition(&self, node: &str, now: Timestamp) -> Condition {
        let what = match (&self.failure, self.tried_since) {
            (Some(reason), _) => format!("failed: {reason}"),
            (None, Some(since)) if now.since(since) >= BACKUP_LATE_AFTER => {
                format!("is overdue: it has been running since {}", since.to_iso())
            }
            (None, Some(_)) => return Condition::Marginal,
            (None, None) => return Condition::Good,
        };
        Condition::Problem(Severity::Warning, format!("backup on {node} {what}"))
    }
}

/// Estimates the sustained rate at which a disk is filling.
#[derive(Debug, Default)]
pub struct DiskTrend {
    /// Pairs of monotonic time and free bytes, one `DISK_STEP` apart.
    samples: VecDeque<(Duration, u64)>,
}

impl DiskTrend {
    /// Records a sample and returns the bytes lost per hour.
    ///
    /// Uses the smaller of the losses in the last two intervals, so that writing one large file does not count as a
    /// trend. Returns 0 if the space has since been freed.
    pub fn lost_per_hour(&mut self, now: Duration, free: u64) -> u64 {
        if self.samples.back().is_none_or(|(at, _)| now.saturating_sub(*at) >= DISK_STEP) {
            self.samples.push_back((now, free));
        }
        if self.samples.len() > 3 {
            self.samples.pop_front();
        }
        let [(_, first), (_, second), (_, third)] = *self.samples.make_contiguous() else { return 0 };
        let lost = first.saturating_sub(second).min(second.saturating_sub(third.max(free)));
        lost * (HOUR.as_secs() / DISK_STEP.as_secs())
    }
}

/// Returns a lower bound on the local clock's error, based on one HTTP request. `sent_at` and `received_at` are
/// local times, and `server_date` is the response's `Date` header.
pub fn clock_error(sent_at: Timestamp, received_at: Timestamp, server_date: Timestamp) -> Duration {
    // The `Date` header has one-second resolution, and servers refresh it only once a second.
    server_date.since(received_at).max(sent_at.since(server_date.plus(Duration::from_secs(2))))
}

#[cfg(test)]
mod tests {
    use super::*;

    const MIB: u64 = 1 << 20;

    fn day(number: u32) -> Timestamp {
        Timestamp::EPOCH.plus(DAY * number)
    }

    fn describe(condition: &Condition) -> String {
        match condition {
            Condition::Problem(severity, summary) => format!("{severity:?} {summary}"),
            other => format!("{other:?}"),
        }
    }

    #[test]
    fn low_disk_is_reported_before_events_are_rejected() {
        for (total, free, lost_per_hour, expected) in [
            (400, 400, 0, "Good"),
            (400, 295, 0, "Marginal"),
            (400, 280, 0, "Warning disk on a is nearly full: 280 MiB"),
            (400, 70, 0, "Critical disk on a is full: 70 MiB"),
            (250_000, 5_000, 0, "Good"),
            (250_000, 1_200, 0, "Warning disk on a is nearly full"),
            (250_000, 20_256, 2_000, "Warning disk on a will be full within 11 h"),
            (250_000, 20_256, 500, "Marginal"),
            (250_000, 20_256, 100, "Good"),
        ] {
            let disk = Disk {
                free: free * MIB,
                total: total * MIB,
                reserve: 256 * MIB,
                lost_per_hour: lost_per_hour * MIB,
            };
            let found = describe(&disk.condition("a"));
            assert!(found.starts_with(expected), "{disk:?}: {found}");
        }
    }

    #[test]
    fn only_sustained_loss_of_free_space_counts_as_trend() {
        for (free, expected) in [
            ([900, 800, 700, 600], 200),
            ([900, 900, 900, 100], 0),
            ([900, 100, 100, 90], 0),
            ([900, 800, 700, 950], 0),
        ] {
            let mut trend = DiskTrend::default();
            let found: Vec<_> =
                (0..).zip(free).map(|(step, free)| trend.lost_per_hour(DISK_STEP * step, free)).collect();
            assert_eq!((found[0], found[1], found[3]), (0, 0, expected), "{free:?}");
        }
    }

    #[test]
    fn certificate_expiry_warning_scales_with_lifetime() {
        for (lifetime, today, expected) in [
            (90, 76, None),
            (90, 78, Some(Severity::Warning)),
            (90, 90, Some(Severity::Critical)),
            (90, 99, Some(Severity::Critical)),
            (90, 0, Some(Severity::Critical)),
            (6, 5, None),
            (6, 6, Some(Severity::Warning)),
        ] {
            let validity = Some(Span { start: day(1), end: day(1 + lifetime) });
            let certificate = Certificate { name: "a.pem".to_owned(), validity, failure: None };
            assert_eq!(
                certificate.problem(day(today)).map(|(severity, _)| severity),
                expected,
                "{lifetime} {today}"
            );
        }
        let missing = |failure: Option<&str>| Certificate {
            name: "a".to_owned(),
            validity: None,
            failure: failure.map(str::to_owned),
        };
        assert_eq!(missing(None).problem(day(0)), None);
        assert_eq!(
            missing(Some("refused")).problem(day(0)).map(|(_, text)| text).as_deref(),
            Some("no TLS certificate for a: refused")
        );
    }

    #[test]
    fn hung_backup_is_reported_as_overdue() {
        let running = Backups { tried_since: Some(day(1)), ..Backups::default() };
        assert_eq!(running.condition("a", day(1).plus(HOUR)), Condition::Marginal);
        assert!(
            describe(&running.condition("a", day(1).plus(2 * HOUR)))
                .starts_with("Warning backup on a is overdue")
        );
    }

    #[test]
    fn slow_response_is_not_counted_as_clock_error() {
        let at = |seconds: i64| Timestamp::from_millis(seconds * 1000);
        for (sent_at, received_at, server_date, expected) in
            [(100, 109, 105, 0), (100, 100, 98, 0), (100, 101, 161, 60), (100, 101, 38, 60)]
        {
            assert_eq!(
                clock_error(at(sent_at), at(received_at), at(server_date)).as_secs(),
                expected,
                "{server_date}"
            );
        }
    }
}
