//! Answers to messages: what users can choose, and how they write it.

use std::time::Duration;

use super::id::IncidentNumber;

/// What somebody who got a message chose to do.
#[derive(Clone, PartialEq, Eq, Debug)]
pub enum Choice {
    Acknowledge,
    Resolve,
    /// Page the next level.
    Escalate,
    Snooze(Duration),
    Note(String),
    /// Help with the incident, as somebody asked for. From a user who was paged: acknowledge it.
    Join,
    /// Not to help. From a user who was paged: page the next level.
    Decline,
    /// Whether it was worth the page.
    Rate(bool),
}

/// The first format in which timelines say how a user answered.
pub const ANSWERS_FORMAT: u16 = 4;

/// For a snooze without a duration.
pub const SNOOZE_DEFAULT: Duration = Duration::from_secs(3600);

impl Choice {
    /// The digits that text messages and calls offer are PagerDuty's.
    pub fn of_digit(digit: &str) -> Option<Self> {
        Some(match digit.trim() {
            "4" => Self::Acknowledge,
            "6" => Self::Resolve,
            "8" => Self::Escalate,
            _ => return None,
        })
    }

    /// Reads what somebody wrote, such as `4`, `ack`, `resolve #12`, `snooze 2h` or `note on my way`; with the incidents
    /// that it names. `None`: it says something else, perhaps besides.
    pub fn parse(text: &str) -> Option<(Self, Vec<IncidentNumber>)> {
        let text = text.trim();
        let (first, rest) = text.split_once(char::is_whitespace).unwrap_or((text, ""));
        if let Some(number) = incident_number(first).filter(|_| first.starts_with('#')) {
            // `#12 ack`
            let (choice, mut incidents) = Self::parse(rest)?;
            incidents.push(number);
            return Some((choice, incidents));
        }
        let word = first.trim_end_matches(['.', ',', '!', ':', ';']).to_lowercase();
        let mut words: Vec<&str> =
            rest.split([' ', ',', '\n', '\t']).filter(|word| !word.is_empty()).collect();
        let choice = match word.as_str() {
            "ack" | "acknowledge" | "acknowledged" | "ok" | "okay" | "mine" | "👍" => Self::Acknowledge,
            "resolve" | "resolved" | "done" | "fixed" => Self::Resolve,
            "escalate" | "next" => Self::Escalate,
            "yes" | "join" | "coming" => Self::Join,
            "no" | "decline" => Self::Decline,
            "snooze" => Self::Snooze(take_duration(&mut words)?),
            "note" => {
                let note = rest.trim();
                return (!note.is_empty()).then(|| (Self::Note(note.to_owned()), Vec::new()));
            }
            digit => Self::of_digit(digit)?,
        };
        // Other words mean something else: `ok I will look, but resolve #3 first`.
        let words = words.into_iter().filter(|word| !FILLERS.contains(&word.to_lowercase().as_str()));
        let incidents = words.map(incident_number).collect::<Option<Vec<_>>>()?;
        Some((choice, incidents))
    }
}

/// Words that change nothing: `ack all`, `resolve incidents 3 and 4`.
const FILLERS: [&str; 7] = ["all", "and", "for", "incident", "incidents", "it", "please"];

fn incident_number(text: &str) -> Option<IncidentNumber> {
    let digits = text.strip_prefix('#').unwrap_or(text).trim_end_matches(['.', ',', '!', ':']);
    digits.parse().ok().filter(|number| *number > 0).map(IncidentNumber::new)
}

/// Takes the duration out of the words of a snooze: `30m`, `2 hours`, or minutes without a unit. `None`: it is invalid.
fn take_duration(words: &mut Vec<&str>) -> Option<Duration> {
    let is_number = |word: &&str| word.starts_with(|c: char| c.is_ascii_digit());
    let Some(at) = words.iter().position(is_number) else { return Some(SNOOZE_DEFAULT) };
    let word = words.remove(at);
    let (count, unit) = word.split_at(word.find(|c: char| !c.is_ascii_digit()).unwrap_or(word.len()));
    let seconds = match (unit, words.get(at).and_then(|next| seconds_of(next))) {
        ("", Some(seconds)) => {
            words.remove(at);
            seconds
        }
        ("", None) => 60,
        (unit, _) => seconds_of(unit)?,
    };
    count.parse::<u64>().ok()?.checked_mul(seconds).map(Duration::from_secs)
}

fn seconds_of(unit: &str) -> Option<u64> {
    Some(match unit.to_lowercase().trim_end_matches(['.', ',', '!']) {
        "m" | "min" | "mins" | "minute" | "minutes" => 60,
        "h" | "hour" | "hours" => 3600,
        "d" | "day" | "days" => 86_400,
        _ => return None,
    })
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn people_answer_in_many_ways() {
        let minutes = |minutes: u64| Choice::Snooze(Duration::from_secs(60 * minutes));
        for (text, expected) in [
            ("4", Some((Choice::Acknowledge, vec![]))),
            (" Ack ", Some((Choice::Acknowledge, vec![]))),
            ("OK!", Some((Choice::Acknowledge, vec![]))),
            ("ack 7, 8", Some((Choice::Acknowledge, vec![7, 8]))),
            ("4 #12", Some((Choice::Acknowledge, vec![12]))),
            ("#12 resolve", Some((Choice::Resolve, vec![12]))),
            ("6", Some((Choice::Resolve, vec![]))),
            ("ack all", Some((Choice::Acknowledge, vec![]))),
            ("Resolve incidents 3 and 4.", Some((Choice::Resolve, vec![3, 4]))),
            ("yes", Some((Choice::Join, vec![]))),
            ("No", Some((Choice::Decline, vec![]))),
            ("snooze", Some((minutes(60), vec![]))),
            ("Snooze 30m #7", Some((minutes(30), vec![7]))),
            ("snooze 2 hours", Some((minutes(120), vec![]))),
            ("snooze for 90 minutes, please", Some((minutes(90), vec![]))),
            ("snooze 45", Some((minutes(45), vec![]))),
            ("snooze 5 times", None),
            ("snooze 5x", None),
            ("snooze 99999999999999999999d", None),
            ("note on my way", Some((Choice::Note("on my way".to_owned()), vec![]))),
            ("note", None),
            ("5", None),
            ("ack it please", Some((Choice::Acknowledge, vec![]))),
            ("ok I will look, but resolve #3 first", None),
            ("help", None),
            ("I am out of office", None),
            ("", None),
        ] {
            let expected = expected.map(|(choice, incidents): (_, Vec<u64>)| {
                (choice, incidents.into_iter().map(IncidentNumber::new).collect())
            });
            assert_eq!(Choice::parse(text), expected, "{text}");
        }
    }
}
