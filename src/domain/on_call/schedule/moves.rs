//! Computes which shifts change hands between two versions of a schedule.

use pd_base::time::Timestamp;

use super::{Shift, join_by_user};
use crate::id::UserId;
use crate::span::Span;

/// A period in which the on-call user differs between two versions of a schedule.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub struct Move {
    pub span: Span,
    pub from: Option<UserId>,
    pub to: Option<UserId>,
}

/// Returns the spans in which `before` and `after` differ. Adjacent spans with the same users are merged.
pub fn moves(before: &[Shift], after: &[Shift], range: Span) -> Vec<Move> {
    let before = join_by_user(before);
    let after = join_by_user(after);
    let mut edges: Vec<Timestamp> = vec![range.start, range.end];
    for (span, _) in before.iter().chain(&after) {
        edges.extend([span.start, span.end]);
    }
    edges.sort_unstable();
    edges.dedup();
    let mut moves: Vec<Move> = Vec::new();
    let mut old = before.iter().peekable();
    let mut new = after.iter().peekable();
    for pair in edges.windows(2) {
        let span = Span { start: pair[0], end: pair[1] };
        let from = user_at(&mut old, span.start);
        let to = user_at(&mut new, span.start);
        if from == to {
            continue;
        }
        match moves
            .last_mut()
            .filter(|last| last.span.end == span.start && (last.from, last.to) == (from, to))
        {
            Some(last) => last.span.end = span.end,
            None => moves.push(Move { span, from, to }),
        }
    }
    moves
}

/// Advances `shifts` and returns the user on call at `now`. `now` must not decrease between calls.
fn user_at<'a>(
    shifts: &mut std::iter::Peekable<impl Iterator<Item = &'a (Span, UserId)>>,
    now: Timestamp,
) -> Option<UserId> {
    while shifts.peek().is_some_and(|(span, _)| span.end <= now) {
        shifts.next();
    }
    shifts.peek().filter(|(span, _)| span.contains(now)).map(|(_, user)| *user)
}

#[cfg(test)]
mod tests {
    #![allow(clippy::unwrap_used, reason = "a test may fail")]

    use super::*;
    use crate::id::LayerId;
    use crate::on_call::schedule::{OnCall, OnCallSource};

    /// Parses shifts such as `a0-5 b5-9`, where each item is a user, a start time and an end time.
    fn shifts(text: &str) -> Vec<Shift> {
        let shift = |part: &str| {
            let (user, times) = part.split_at(1);
            let (start, end) = times.split_once('-').unwrap();
            let at = |text: &str| Timestamp::from_millis(text.parse().unwrap());
            let user = format!("PUSER0{}", user.to_uppercase()).parse::<UserId>().unwrap();
            let by = OnCallSource::Layer("PLAYER1".parse::<LayerId>().unwrap());
            let on_call = OnCall { user, by, instead_of: None, although_absent: false };
            Shift { span: Span { start: at(start), end: at(end) }, on_call }
        };
        text.split_whitespace().map(shift).collect()
    }

    #[test]
    fn moves_returns_exactly_the_changed_spans() {
        let check = |before: &str, after: &str, expected: &str| {
            let range = Span { start: Timestamp::EPOCH, end: Timestamp::from_millis(9) };
            let name =
                |user: Option<UserId>| user.map_or("-".to_owned(), |id| id.to_string()[6..].to_lowercase());
            let found = moves(&shifts(before), &shifts(after), range);
            let describe = |change: &Move| {
                let start = change.span.start.as_millis();
                let end = change.span.end.as_millis();
                format!("{start}-{end} {}>{}", name(change.from), name(change.to))
            };
            let found: Vec<_> = found.iter().map(describe).collect();
            assert_eq!(found.join(", "), expected, "{before} | {after}");
        };
        check("a0-9", "a0-9", "");
        check("a0-9", "b0-9", "0-9 a>b");
        check("a0-5 b5-9", "a0-3 b3-9", "3-5 a>b");
        check("a0-5 b5-9", "b0-5 a5-9", "0-5 a>b, 5-9 b>a");
        check("a0-9", "a0-3", "3-9 a>-");
        check("", "a2-4", "2-4 ->a");
        check("a0-4 a4-9", "b0-2 b2-9", "0-9 a>b");
        check("a0-3 b3-6 a6-9", "a0-9", "3-6 b>a");
    }
}
