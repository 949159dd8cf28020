//! Limits JSON nesting depth. Deeper values are stored as strings, so that any JSON parser can read the rest.

/// Maximum nesting depth of arrays and objects. JSON parsers typically give up at about 128 levels, and API
/// responses wrap the event in further levels.
pub(super) const NESTED_MAX: usize = 50;

/// The prefix of a string that replaces an array or object.
const NOTE: &str = "(too deeply nested, stored as text) ";

/// Whether valid JSON is nested deeper than [`NESTED_MAX`].
pub(super) fn is_deep(json: &str) -> bool {
    // Few events have this many brackets, and counting them is much faster than tracking the depth.
    let may_be_deep = memchr::memchr2_iter(b'[', b'{', json.as_bytes()).nth(NESTED_MAX).is_some();
    let mut depths = DepthTracker::default();
    may_be_deep && json.bytes().any(|byte| depths.after(byte) > NESTED_MAX)
}

/// Replaces arrays and objects that are nested deeper than `nested_max` with strings. `json` must be valid. Returns
/// `None` if nothing is that deep.
pub(super) fn flatten(json: &str, nested_max: usize) -> Option<String> {
    let mut depths = DepthTracker::default();
    let mut depth = 0;
    let mut output = String::new();
    let mut from = 0;
    let mut deep_start = 0;
    for (at, byte) in json.bytes().enumerate() {
        let before = std::mem::replace(&mut depth, depths.after(byte));
        if before == nested_max && depth > nested_max {
            deep_start = at;
        } else if before > nested_max && depth == nested_max {
            output.push_str(&json[from..deep_start]);
            output
                .push_str(&serde_json::Value::from(format!("{NOTE}{}", &json[deep_start..=at])).to_string());
            from = at + 1;
        }
    }
    if from == 0 {
        return None;
    }
    output.push_str(&json[from..]);
    Some(output)
}

/// Tracks the nesting depth of JSON, byte by byte.
#[derive(Default)]
struct DepthTracker {
    depth: usize,
    in_string: bool,
    escaped: bool,
}

impl DepthTracker {
    fn after(&mut self, byte: u8) -> usize {
        let escaped = std::mem::take(&mut self.escaped);
        match byte {
            _ if escaped => {}
            b'\\' => self.escaped = self.in_string,
            b'"' => self.in_string = !self.in_string,
            b'[' | b'{' if !self.in_string => self.depth += 1,
            b']' | b'}' if !self.in_string => self.depth = self.depth.saturating_sub(1),
            _ => {}
        }
        self.depth
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn deeply_nested_values_become_strings() {
        for (json, expected) in [
            (r#"{"a":[1,2],"b":"[{"}"#, None),
            (
                r#"{"a":[1,{"b":"\"]"},[]],"c":[{}]}"#,
                Some(
                    r#"{"a":[1,"(too deeply nested, stored as text) {\"b\":\"\\\"]\"}","(too deeply nested, stored as text) []"],"c":["(too deeply nested, stored as text) {}"]}"#,
                ),
            ),
        ] {
            assert_eq!(flatten(json, 2).as_deref(), expected);
        }
        for (depth, deep) in [(NESTED_MAX, false), (NESTED_MAX + 1, true), (200_000, true)] {
            let json = "[".repeat(depth) + &"]".repeat(depth);
            assert_eq!(is_deep(&json), deep, "{depth}");
            assert_eq!(flatten(&json, NESTED_MAX).map(|json| is_deep(&json)), deep.then_some(false));
        }
    }
}
