//! "Did you mean" suggestions, based on edit distance.

// Optimal string alignment counts a swap of adjacent characters as one edit.
use strsim::osa_distance as distance;

/// Returns the name that is closest to `typed`, ignoring case, or `None` if none is close enough.
pub fn nearest<'n>(typed: &str, names: impl IntoIterator<Item = &'n str>) -> Option<&'n str> {
    let typed = typed.to_lowercase();
    let limit = (typed.chars().count() / 3).max(1);
    names
        .into_iter()
        .map(|name| (distance(&typed, &name.to_lowercase()), name))
        .filter(|(edits, _)| *edits <= limit)
        .min_by_key(|(edits, _)| *edits)
        .map(|(_, name)| name)
}

#[cfg(test)]
mod tests {
    use super::{distance, nearest};

    #[test]
    fn edit_distance_counts_a_transposition_as_one_edit() {
        for (a, b, expected) in [
            ("", "", 0),
            ("listen", "listen", 0),
            ("lisen", "listen", 1),
            ("lsiten", "listen", 1),
            ("a", "xyz", 3),
        ] {
            assert_eq!(distance(a, b), expected, "{a} {b}");
            assert_eq!(distance(b, a), expected, "{b} {a}");
        }
    }

    #[test]
    fn suggests_only_close_matches() {
        let names = ["listen", "public_url", "tls"];
        assert_eq!(nearest("lisen", names), Some("listen"));
        assert_eq!(nearest("public-url", names), Some("public_url"));
        assert_eq!(nearest("TLS", names), Some("tls"));
        assert_eq!(nearest("apj", ["API"]), Some("API"));
        assert_eq!(nearest("colour", names), None);
    }
}
