//! Translates regular expressions into equivalent conditions. Only literals, alternatives, `.`, `.*` and anchors
//! are supported.

use crate::json::literal;

const ALTERNATIVES_MAX: usize = 30;

/// Builds a condition that searches for `regex` in the string that `subject` evaluates to.
pub(super) fn in_text(regex: &str, subject: &str) -> Option<String> {
    condition(regex, subject, |pattern| Some(pattern.to_owned()))
}

/// Builds a condition that searches for `regex` in the JSON of the object that `subject` evaluates to.
///
/// A condition can search only the object's Python-style string form, not the JSON itself, so the pattern is
/// converted to match that form. The Python form has sorted keys, uses single quotes, `True` and `None`, and does
/// not escape non-ASCII characters.
pub(super) fn in_json(regex: &str, subject: &str) -> Option<String> {
    let spaces = [r"\s*", r"\s+", r"\s?", r"\s", " ?", " *"];
    let regex =
        spaces.iter().fold(regex.to_owned(), |regex, space| regex.replace(&format!("\":{space}"), "\": "));
    condition(&regex, &format!("{subject}|string"), |pattern| {
        let word = pattern.trim_matches('*');
        let is_constant =
            ["true", "false", "null", "none"].iter().any(|constant| constant.contains(&word.to_lowercase()));
        let is_ambiguous = !word.is_ascii()
            || word.contains(['*', '\'', '\\', '{', '}'])
            || word.contains("\",")
            || (word.matches('"').count() % 2 == 1 && !word.contains("\":"));
        if !pattern.starts_with('*')
            || !pattern.ends_with('*')
            || is_ambiguous
            || (is_constant && !word.is_empty())
        {
            return None;
        }
        // The pattern covers only the start of a string value. Python chooses single or double quotes based on the
        // whole value, so match either kind of quote.
        let open = if word.ends_with('"') { "': '" } else { "': ?" };
        let notation = [
            ("\": \"", open),
            ("\": true", "': True"),
            ("\": false", "': False"),
            ("\": null", "': None"),
            ("\"", "'"),
        ];
        Some(
            notation
                .iter()
                .fold(pattern.to_owned(), |pattern, (json, replacement)| pattern.replace(json, replacement)),
        )
    })
}

fn condition(regex: &str, subject: &str, adapt: impl Fn(&str) -> Option<String>) -> Option<String> {
    let folded = regex.strip_prefix("(?i)");
    let subject = if folded.is_some() { format!("{subject}|lower") } else { subject.to_owned() };
    let mut rest = folded.unwrap_or(regex);
    let all = alternatives(&mut rest).filter(|_| rest.is_empty())?;
    let test = |anchored: &String| {
        let pattern = anchored.strip_prefix('^').map_or_else(|| format!("*{anchored}"), str::to_owned);
        let pattern = pattern.strip_suffix('$').map_or_else(|| format!("{pattern}*"), str::to_owned);
        let pattern = adapt(&pattern).filter(|pattern| !pattern.contains(['^', '$']))?;
        let pattern = if folded.is_some() { pattern.to_lowercase() } else { pattern };
        let word = pattern.trim_matches('*');
        // `in` is more readable, but fails on values that are not strings.
        let is_word = pattern.starts_with('*') && pattern.ends_with('*') && !word.contains(['*', '?']);
        Some(if is_word && subject.contains("|string") {
            format!("{} in {subject}", literal(word))
        } else {
            format!("{subject} is matching({})", literal(&pattern))
        })
    };
    Some(all.iter().map(test).collect::<Option<Vec<_>>>()?.join(" or "))
}

/// Expands a regex into glob patterns with `*`, `?` and anchors, stopping at the end of the expression or of the
/// current group.
fn alternatives(rest: &mut &str) -> Option<Vec<String>> {
    let mut done = Vec::new();
    let mut open = vec![String::new()];
    while let Some(next) = rest.chars().next().filter(|next| *next != ')') {
        *rest = &rest[next.len_utf8()..];
        let mut eat = |start: &str| rest.strip_prefix(start).map(|after| *rest = after).is_some();
        let endings = match next {
            '|' => {
                done.append(&mut open);
                open.push(String::new());
                continue;
            }
            '(' => {
                eat("?:");
                let group = alternatives(rest)?;
                *rest = rest.strip_prefix(')')?;
                group
            }
            '.' if eat("*") => vec!["*".to_owned()],
            '.' if eat("+") => vec!["?*".to_owned()],
            '.' => vec!["?".to_owned()],
            '\\' => {
                let escaped =
                    rest.chars().next().filter(|character| " \"'.-_/:=@,()[]|+".contains(*character))?;
                *rest = &rest[1..];
                vec![escaped.to_string()]
            }
            '*' | '+' | '?' | '[' | '{' => return None,
            plain => vec![plain.to_string()],
        };
        open = open.iter().flat_map(|start| endings.iter().map(move |end| format!("{start}{end}"))).collect();
        if done.len() + open.len() > ALTERNATIVES_MAX {
            return None;
        }
    }
    done.append(&mut open);
    Some(done)
}
