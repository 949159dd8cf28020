//! `snooze`.

use std::time::Duration;

use pd_api::Error;
use pd_base::time::Timestamp;
use pd_base::time::parse::{TimeParser, length};
use pd_channels::chat::Text;
use pd_domain::id::IncidentNumber;
use pd_wire::endpoints;
use pd_wire::rest::incident::BulkSnooze;
use pd_wire::rest::reference::ReferenceInput;

use super::respond::{OPEN, confirm};
use super::selection::{ALL, YES, check_not_text, select};
use super::{Command, FOR, ME, MESSAGE, SERVICE, TEAM, UNTIL, URGENCY, ZONE, given_zone};
use crate::arguments::{Arguments, Word, join};
use crate::caller::{Caller, invalid_time};
use crate::names::incident_number;

pub(crate) const DEFAULT: End = End::After(Duration::from_hours(1));
const LONGEST: Duration = Duration::from_hours(7 * 24);
/// A trailing number up to this could be meant as minutes.
const PLAUSIBLE_MINUTES_MAX: u64 = 120;

pub(super) const COMMAND: Command = Command {
    names: &["snooze"],
    summary: "Acknowledge incidents, and page again later",
    examples: &["12 2h", "12 --until monday 9:00", "--all --service shop --for 30m -y"],
    flags: &[FOR, UNTIL, ZONE, MESSAGE, ME, ALL, SERVICE, TEAM, URGENCY, YES],
    route: || endpoints::SNOOZE_INCIDENTS.route,
    run: |caller, arguments| Box::pin(run(caller, arguments)),
};

#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub(crate) enum End {
    After(Duration),
    At(Timestamp),
}

async fn run(caller: &Caller<'_>, arguments: Arguments<'_>) -> Result<Text, Error> {
    let zone = given_zone(caller, &arguments)?.unwrap_or_else(|| caller.zone());
    let parser = TimeParser::new(zone, caller.now);
    let mut ends = Vec::new();
    if let Some(typed) = arguments.one(FOR)? {
        ends.push(End::After(length(&typed).map_err(Error::invalid)?));
    }
    if let Some(typed) = arguments.one(UNTIL)? {
        ends.push(End::At(parser.start(&typed).map_err(invalid_time)?));
    }
    let (words, trailing) = split_end(&parser, &arguments.words);
    ends.extend(trailing);
    let end = match ends[..] {
        [] => {
            check_not_minutes(caller, words)?;
            DEFAULT
        }
        [end] => end,
        _ => {
            return Err(Error::invalid(
                "the end is given twice; use only one of a duration, `--for` and `--until`",
            ));
        }
    };
    let numbers = select(caller, words, &arguments, &OPEN, false).await?;
    apply(caller, &numbers, end, arguments.one(MESSAGE)?).await
}

pub(crate) async fn apply(
    caller: &Caller<'_>,
    numbers: &[IncidentNumber],
    end: End,
    note: Option<String>,
) -> Result<Text, Error> {
    let (duration, until) = match end {
        End::After(duration) => (duration, None),
        End::At(until) => (until.since(caller.now), Some(until.to_iso())),
    };
    if duration.is_zero() || duration > LONGEST {
        return Err(Error::invalid("a snooze must end in the future, and within 7 days"));
    }
    let before = caller.state();
    let incidents = numbers.iter().map(|number| ReferenceInput::incident(number.to_string())).collect();
    let snooze = BulkSnooze { duration: duration.as_secs(), until, incidents, if_open: true };
    caller.call(endpoints::SNOOZE_INCIDENTS.send(snooze).ignore_response()).await?;
    Ok(confirm(caller, &before, numbers, note).await)
}

/// Splits the words into incidents and the duration or time that follows them. A duration may also come first.
fn split_end<'w, 'a>(parser: &TimeParser, words: &'w [Word<'a>]) -> (&'w [Word<'a>], Option<End>) {
    let is_number = |word: &Word<'_>| word.value.chars().all(|letter| "#0123456789,-".contains(letter));
    let parse = |words: &[Word<'_>]| {
        if words.iter().all(is_number) {
            return None;
        }
        let text = join(words);
        let text = text.strip_prefix("for ").or(text.strip_prefix("until ")).unwrap_or(&text);
        length(text).ok().map(End::After).or_else(|| parser.start(text).ok().map(End::At))
    };
    // The first word is an incident unless nothing else fits: `12 9:00` is not the twelfth of the month.
    for start in (1..words.len()).chain([0]) {
        let is_start_of_time = start == 1 && !is_number(&words[0]) && parse(words).is_some();
        if let Some(end) = parse(&words[start..]).filter(|_| !is_start_of_time) {
            return (&words[..start], Some(end));
        }
    }
    match words.split_first() {
        Some((first, rest))
            if !is_number(first)
                && let Ok(duration) = length(first.value) =>
        {
            (rest, Some(End::After(duration)))
        }
        _ => (words, None),
    }
}

/// `snooze 12 30` would silence incident 30, although minutes are more likely meant.
fn check_not_minutes(caller: &Caller<'_>, words: &[Word<'_>]) -> Result<(), Error> {
    let Some((last, earlier)) = words.split_last() else { return Ok(()) };
    let could_be_minutes = !last.value.starts_with('#')
        && incident_number(last.value).is_some_and(|number| number.get() <= PLAUSIBLE_MINUTES_MAX);
    if could_be_minutes && !earlier.is_empty() {
        return Err(Error::invalid(format!(
            "`{0}` is ambiguous; write `{0}m` for minutes, or `#{0}` for the incident",
            last.value
        )));
    }
    check_not_text(caller, last.value)
}

#[cfg(test)]
#[expect(clippy::unwrap_used, reason = "a test")]
mod tests {
    use pd_base::zone::Zone;

    use super::*;

    #[test]
    fn duration_or_time_is_told_apart_from_incidents() {
        let now = Timestamp::parse("2027-01-04T10:00:00Z").unwrap();
        let parser = TimeParser::new(Zone::utc(), now);
        let after = |minutes| Some(End::After(Duration::from_mins(minutes)));
        let morning = Some(End::At(Timestamp::parse("2027-01-05T09:00:00Z").unwrap()));
        for (line, incidents, end) in [
            ("", "", None),
            ("12 13", "12 13", None),
            ("12 13 2h", "12 13", after(120)),
            ("12 for 30m", "12", after(30)),
            ("2h 12", "12", after(120)),
            ("2h", "", after(120)),
            ("12 9:00", "12", morning),
            ("12 until tomorrow 9:00", "12", morning),
            ("tomorrow 9:00", "", morning),
            ("disk-db-1 2h", "disk-db-1", after(120)),
            ("12 2hh", "12 2hh", None),
        ] {
            let arguments = Arguments::parse(line, &[]).unwrap();
            let (words, found) = split_end(&parser, &arguments.words);
            assert_eq!((&*join(words), found), (incidents, end), "{line}");
        }
    }
}
