//! Asks the user to clarify a time that has two likely interpretations. Prompts appear only on a terminal, never in
//! scripts.

use pd_base::time::Timestamp;

use super::WallClock;
use crate::error::CliError;
use crate::output::escape;
use crate::session::Session;

/// Parses a time range. If the end is before the start, offers to swap them.
pub(crate) fn parse_range(
    session: &mut Session,
    clock: &WallClock,
    input: &str,
) -> anyhow::Result<(Timestamp, Timestamp)> {
    let parsed = clock.parse_days(input);
    if parsed.is_err()
        && session.out.can_prompt()
        && let Some((start, end)) = clock.parser().reversed_range(input)
    {
        let reversed = clock.formatter().format_range(start, end, clock.now);
        if session
            .out
            .confirm(&format!("`{}` ends before it starts. Did you mean {reversed}?", escape(input)))?
        {
            return Ok((start, end));
        }
    }
    parsed
}

/// The time zone in which a command's times are interpreted, together with the alternative zone that the user might
/// have meant. The alternative is either the user's local zone or the schedule's zone.
pub(crate) struct ZoneChoice {
    pub(crate) clock: WallClock,
    other: WallClock,
    /// Whether the zone was set explicitly with `--zone`.
    is_explicit: bool,
}

impl ZoneChoice {
    /// Creates the choice for a command whose times default to the schedule's time zone.
    pub(crate) fn for_schedule(named: Option<&str>, schedule: &str, now: Timestamp) -> anyhow::Result<Self> {
        let clock = WallClock::new(named, Some(schedule), now)?;
        let local = WallClock { zone: super::local_zone(), now };
        let other = if clock.zone == local.zone { WallClock::new(None, Some(schedule), now)? } else { local };
        Ok(Self::new(clock, other, named.is_some()))
    }

    pub(crate) fn new(clock: WallClock, other: WallClock, is_explicit: bool) -> Self {
        Self { clock, other, is_explicit }
    }

    /// Runs `parse`. If the local and schedule time zones give different results, asks the user which to use and
    /// remembers the choice.
    pub(crate) fn parse<const N: usize>(
        &mut self,
        session: &mut Session,
        parse: impl Fn(&WallClock) -> anyhow::Result<[Timestamp; N]>,
    ) -> anyhow::Result<[Timestamp; N]> {
        let times = parse(&self.clock)?;
        if self.is_explicit || !session.out.can_prompt() || !session.out.is_text() {
            return Ok(times);
        }
        let Some(other_times) = parse(&self.other).ok().filter(|other_times| *other_times != times) else {
            return Ok(times);
        };
        session.out.note("Your time zone differs from the schedule's. Which do you mean?");
        session.out.note(&format!("  1) {}", in_both(&self.clock, &self.other, &times)));
        session.out.note(&format!("  2) {}", in_both(&self.other, &self.clock, &other_times)));
        match session.out.prompt("Enter 1 or 2:")?.as_str() {
            "1" => Ok(times),
            "2" => {
                std::mem::swap(&mut self.clock, &mut self.other);
                Ok(other_times)
            }
            _ => {
                let hint = "enter 1 or 2, or name the time zone with --zone";
                Err(CliError::usage("no time zone was chosen; no changes were made", hint).into())
            }
        }
    }

    /// Like [`WallClock::format_span`], but appends the times in the other zone if they differ.
    pub(crate) fn format_span(&self, start: Timestamp, end: Timestamp) -> String {
        self.clock.format_span(start, end) + &conversion(&self.clock, &self.other, &[start, end])
    }

    /// Like [`Self::format_span`], but for a single time.
    pub(crate) fn format(&self, at: Timestamp) -> String {
        self.clock.format(at) + &conversion(&self.clock, &self.other, &[at])
    }
}

fn in_both(clock: &WallClock, other: &WallClock, times: &[Timestamp]) -> String {
    in_zone(clock, times) + &conversion(clock, other, times)
}

/// Returns a suffix such as ` (Tue 5 Jan 01:00 America/Los_Angeles)`, or an empty string if both zones have the
/// same offset.
fn conversion(clock: &WallClock, other: &WallClock, times: &[Timestamp]) -> String {
    if times.iter().all(|at| clock.formatter().offset(*at) == other.formatter().offset(*at)) {
        return String::new();
    }
    format!(" ({})", in_zone(other, times))
}

fn in_zone(clock: &WallClock, times: &[Timestamp]) -> String {
    let zone = clock.formatter();
    let mut shown = Vec::from_iter(times.iter().map(|at| zone.format_short(*at)));
    shown.dedup();
    format!("{} {}", shown.join(" to "), zone.label(clock.now))
}
