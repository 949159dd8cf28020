//! Wildcard patterns with `*` and `?`. A pattern is matched in a single pass over the text, without backtracking.

use std::collections::BTreeMap;

use super::CHARS_MAX;

/// Number of pattern characters that are matched in parallel, one per bit of a `u64`.
pub(super) const CHARS_PER_WORD: usize = 64;

/// The character class for everything that does not occur in the pattern. Only `?` matches these characters.
const ANY: usize = 0;

/// Whether `pattern` matches all of `text`. `*` matches any string and `?` matches one character. Returns `None` if
/// the pattern is longer than the maximum expression length. That can happen when the pattern comes from an event.
///
/// Each state bit represents a prefix of the pattern that matches the text read so far. Each character of the text
/// therefore costs one step per [`CHARS_PER_WORD`] characters of the pattern.
pub(super) fn matches(text: &str, pattern: &str) -> Option<bool> {
    if pattern.len() > 4 * CHARS_MAX || pattern.chars().count() > CHARS_MAX {
        return None;
    }
    let non_stars: Vec<char> = pattern.chars().filter(|c| *c != '*').collect();
    let rows = non_stars.len() / CHARS_PER_WORD + 1;
    let bit = |position: usize| (position / CHARS_PER_WORD, 1_u64 << (position % CHARS_PER_WORD));

    // Positions at which a `*` allows any text.
    let mut star_mask = vec![0_u64; rows];
    let mut position = 0;
    for c in pattern.chars() {
        if c == '*' {
            let (row, bit) = bit(position);
            star_mask[row] |= bit;
        } else {
            position += 1;
        }
    }
    // For each character class, compute the pattern positions that a character of that class can advance to.
    let mut classes: BTreeMap<char, usize> = BTreeMap::new();
    for c in non_stars.iter().filter(|c| **c != '?') {
        let next = classes.len() + 1;
        classes.entry(*c).or_insert(next);
    }
    let mut leads = vec![0_u64; (classes.len() + 1) * rows];
    let mut any = vec![0_u64; rows];
    for (position, c) in (1..).zip(&non_stars) {
        let (row, bit) = bit(position);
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

    let mut active = vec![0_u64; rows];
    active[0] = 1;
    for c in text.chars() {
        let class = ascii.get(c as usize).copied().unwrap_or_else(|| classes.get(&c).copied().unwrap_or(ANY));
        let mut carried = 0;
        let mut alive = 0;
        for (row, bits) in active.iter_mut().enumerate() {
            let moved = ((*bits << 1) | carried) & leads[class * rows + row];
            carried = *bits >> (CHARS_PER_WORD - 1);
            *bits = moved | (*bits & star_mask[row]);
            alive |= *bits;
        }
        if alive == 0 {
            return Some(false);
        }
    }
    let (row, last) = bit(non_stars.len());
    Some(active[row] & last != 0)
}

#[cfg(test)]
mod tests {
    use proptest::prelude::*;

    use super::*;

    #[test]
    fn wildcard_pattern_must_match_the_whole_text() {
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
    fn long_inputs_are_matched_without_backtracking() {
        let text = "a".repeat(100_000);
        // With backtracking, this would be 100,000,000 steps.
        assert_eq!(matches(&text, &format!("*{}b", "a".repeat(CHARS_MAX - 2))), Some(false));
        assert_eq!(matches(&text, &format!("*{}", "a".repeat(CHARS_MAX - 1))), Some(true));
        assert_eq!(matches(&text, &text), None);
    }

    /// Reference implementation that backtracks through every possible match.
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
        fn matcher_agrees_with_naive_backtracking(text in "[abé]{0,9}", pattern in "[abé*?]{0,7}", pad in 0_usize..130) {
            let (text, pattern) = ("a".repeat(pad) + &text, "a".repeat(pad) + &pattern);
            let chars = |text: &str| text.chars().skip(pad).collect::<Vec<_>>();
            prop_assert_eq!(matches(&text, &pattern), Some(matches_naive(&chars(&text), &chars(&pattern))));
        }
    }
}
