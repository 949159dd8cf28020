//! Patterns with `*` and `?`, matched in one pass over the text, without backtracking.

use std::collections::BTreeMap;

use super::CHARS_MAX;

/// Number of characters of a pattern that are matched at once.
pub(super) const CHARS_PER_WORD: usize = 64;

/// The class of all characters that the pattern does not contain: only `?` matches them.
const ANY: usize = 0;

/// Whether a pattern matches the whole text: `*` stands for any text, `?` for one character. `None`: the pattern is
/// longer than an expression may be, which is possible if it comes from an event.
///
/// Each bit stands for a beginning of the pattern that matches the text so far. So a character of the text costs one
/// step for each [`CHARS_PER_WORD`] characters of the pattern.
pub(super) fn matches(text: &str, pattern: &str) -> Option<bool> {
    if pattern.len() > 4 * CHARS_MAX || pattern.chars().count() > CHARS_MAX {
        return None;
    }
    let single: Vec<char> = pattern.chars().filter(|c| *c != '*').collect();
    let rows = single.len() / CHARS_PER_WORD + 1;
    let bit = |place: usize| (place / CHARS_PER_WORD, 1_u64 << (place % CHARS_PER_WORD));

    // Positions at which a `*` allows any text.
    let mut stays = vec![0_u64; rows];
    let mut place = 0;
    for c in pattern.chars() {
        if c == '*' {
            let (row, bit) = bit(place);
            stays[row] |= bit;
        } else {
            place += 1;
        }
    }
    // The positions that each class of characters leads to.
    let mut classes: BTreeMap<char, usize> = BTreeMap::new();
    for c in single.iter().filter(|c| **c != '?') {
        let next = classes.len() + 1;
        classes.entry(*c).or_insert(next);
    }
    let mut leads = vec![0_u64; (classes.len() + 1) * rows];
    let mut any = vec![0_u64; rows];
    for (place, c) in (1..).zip(&single) {
        let (row, bit) = bit(place);
        match classes.get(c) {
            Some(class) => leads[class * rows + row] |= bit,
            None => any[row] |= bit,
        }
    }
    for leads in leads.chunks_mut(rows) {
        leads.iter_mut().zip(&any).for_each(|(leads, any)| *leads |= any);
    }
    let mut ascii = [ANY; 128];
    for (c, class) in &classes {
        if let Some(known) = ascii.get_mut(*c as usize) {
            *known = *class;
        }
    }

    let mut now = vec![0_u64; rows];
    now[0] = 1;
    for c in text.chars() {
        let class = ascii.get(c as usize).copied().unwrap_or_else(|| classes.get(&c).copied().unwrap_or(ANY));
        let mut carried = 0;
        let mut alive = 0;
        for (row, bits) in now.iter_mut().enumerate() {
            let moved = ((*bits << 1) | carried) & leads[class * rows + row];
            carried = *bits >> (CHARS_PER_WORD - 1);
            *bits = moved | (*bits & stays[row]);
            alive |= *bits;
        }
        if alive == 0 {
            return Some(false);
        }
    }
    let (row, last) = bit(single.len());
    Some(now[row] & last != 0)
}

#[cfg(test)]
mod tests {
    use proptest::prelude::*;

    use super::*;

    #[test]
    fn patterns() {
        for (text, pattern, expected) in [
            ("db-1", "db-*", true),
            ("db-1", "db-?", true),
            ("db-10", "db-?", false),
            ("db-1", "db-1", true),
            ("db-1", "db", false),
            ("", "", true),
            ("a", "", false),
            ("", "*", true),
            ("", "?", false),
            ("abcabd", "*abd", true),
            ("abcabd", "a*c*d", true),
            ("abcabd", "a*x*d", false),
            ("Ä.example", "?.example", true),
            ("Ä.example", "Ä*e", true),
            ("a", "a**", true),
        ] {
            assert_eq!(matches(text, pattern), Some(expected), "{text} {pattern}");
        }
    }

    #[test]
    fn long_patterns_and_texts_cost_one_pass() {
        let text = "a".repeat(100_000);
        // With backtracking, this would be 100,000,000 steps.
        assert_eq!(matches(&text, &format!("*{}b", "a".repeat(CHARS_MAX - 2))), Some(false));
        assert_eq!(matches(&text, &format!("*{}", "a".repeat(CHARS_MAX - 1))), Some(true));
        assert_eq!(matches(&text, &text), None);
    }

    /// The definition itself: tries every way to match.
    fn matches_naive(text: &[char], pattern: &[char]) -> bool {
        match pattern.split_first() {
            None => text.is_empty(),
            Some(('*', rest)) => (0..=text.len()).any(|from| matches_naive(&text[from..], rest)),
            Some((c, rest)) => {
                text.first().is_some_and(|t| *c == '?' || t == c) && matches_naive(&text[1..], rest)
            }
        }
    }

    proptest! {
        #[test]
        fn the_same_as_trying_every_way(text in "[abé]{0,9}", pattern in "[abé*?]{0,7}", pad in 0_usize..130) {
            let (text, pattern) = ("a".repeat(pad) + &text, "a".repeat(pad) + &pattern);
            let chars = |text: &str| text.chars().skip(pad).collect::<Vec<_>>();
            prop_assert_eq!(matches(&text, &pattern), Some(matches_naive(&chars(&text), &chars(&pattern))));
        }
    }
}
