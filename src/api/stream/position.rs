//! Stream event IDs. An ID is a position in the incidents journal, and means that everything up to that position
//! has been sent. All processes share the journal, so an ID is valid on any of them.

use std::fmt;
use std::str::FromStr;

/// A position in the incidents journal. After a backup is restored, slots are reused for different entries. The
/// position therefore includes the epoch, which is incremented on every restore.
#[derive(Clone, Copy, PartialEq, Eq, Debug, Default)]
pub(crate) struct Position {
    /// Number of restores.
    pub(crate) epoch: u32,
    /// The slot of the next entry.
    pub(crate) next_slot: u64,
}

impl fmt::Display for Position {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{}-{}", self.epoch, self.next_slot)
    }
}

impl FromStr for Position {
    type Err = ();

    fn from_str(text: &str) -> Result<Self, ()> {
        let (epoch, next) = text.split_once('-').ok_or(())?;
        if !text.bytes().all(|byte| byte.is_ascii_digit() || byte == b'-') {
            return Err(());
        }
        Ok(Self { epoch: epoch.parse().map_err(|_| ())?, next_slot: next.parse().map_err(|_| ())? })
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_well_formed_positions_round_trip() {
        for (text, expected) in [
            ("0-7", Some((0, 7))),
            ("2-18446744073709551615", Some((2, u64::MAX))),
            ("7", None),
            ("", None),
            ("-7", None),
            ("0-", None),
            ("0-7-1", None),
            ("+0-+7", None),
            ("0-18446744073709551616", None),
        ] {
            let parsed: Result<Position, ()> = text.parse();
            assert_eq!(parsed.ok().map(|position| (position.epoch, position.next_slot)), expected, "{text}");
            if let Ok(position) = parsed {
                assert_eq!(position.to_string(), text);
            }
        }
    }
}
