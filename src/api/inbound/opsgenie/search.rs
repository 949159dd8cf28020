//! Parses the `query` parameter of the alert list into search terms, all of which must match.

use std::sync::LazyLock;

use regex::Regex;

static TERM: LazyLock<Regex> = LazyLock::new(|| {
    Regex::new(r#"(?:([A-Za-z.]+)\s*[:=]\s*)?(?:"([^"]*)"|(\S+))"#).expect("a valid pattern")
});
const TERMS_MAX: usize = 20;

/// A search term. Text is lowercased, except for aliases.
#[derive(PartialEq, Eq, Debug)]
pub(super) enum Term {
    Open(bool),
    Acknowledged(bool),
    Priority(String),
    Alias(String),
    Tag(String),
    Text(String),
}

/// Parses a query, and fails on unsupported syntax. Ignoring that syntax could make a script close more alerts than
/// it intended.
pub(super) fn parse(query: &str) -> Result<Vec<Term>, String> {
    let mut terms = Vec::new();
    for found in TERM.captures_iter(query) {
        let part = |n| found.get(n).map(|capture| capture.as_str());
        let name = part(1).unwrap_or_default().to_lowercase();
        let word = part(3).unwrap_or_default();
        let value = part(2).unwrap_or(word);
        let lower = value.to_lowercase();
        let is_operator =
            matches!(&*word.to_lowercase(), "or" | "not") || word.contains(['(', ')', '<', '>', '!', '*']);
        let term = match (name.as_str(), lower.as_str()) {
            _ if is_operator || terms.len() == TERMS_MAX => None,
            ("", "and") => continue,
            ("status", "open" | "closed") => Some(Term::Open(lower == "open")),
            ("acknowledged", "true" | "false") => Some(Term::Acknowledged(lower == "true")),
            ("priority", _) => Some(Term::Priority(lower)),
            ("alias", _) => Some(Term::Alias(value.to_owned())),
            ("tag" | "tags", _) => Some(Term::Tag(lower)),
            ("" | "message", _) => Some(Term::Text(lower)),
            _ => None,
        };
        let supported = "status, acknowledged, priority, alias, tag, message or free text, joined by AND";
        terms.push(
            term.ok_or_else(|| format!("`{}` is not supported in a query: use {supported}", &found[0]))?,
        );
    }
    Ok(terms)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_supported_query_syntax_is_accepted() {
        let expected = vec![
            Term::Open(true),
            Term::Tag("a or b".into()),
            Term::Alias("X:1".into()),
            Term::Text("disk".into()),
        ];
        assert_eq!(parse(r#"status: Open AND tag="a OR b" alias:X:1 Disk"#), Ok(expected));
        for query in [
            "a OR b",
            "NOT tag:x",
            "createdAt > 5",
            "teams: ops",
            "status: gone",
            "tag:(a)",
            "status != open",
        ] {
            assert!(parse(query).is_err(), "{query}");
        }
    }

    proptest::proptest! {
        #[test]
        fn fuzz_query_never_exceeds_term_limit(query in r#"(status|tag|AND|[:=" ]|\PC){0,60}"#) {
            assert!(parse(&query).unwrap_or_default().len() <= TERMS_MAX);
        }
    }
}
