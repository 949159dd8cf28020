//! Limits the nesting of JSON: what is deeper is kept as text, so that every program can read the rest.

/// Maximum nesting of lists and objects. Programs that read JSON give up at about 128, and answers of the API have the
/// event within theirs.
pub(super) const NESTED_MAX: usize = 50;

/// What a text starts with that was a list or an object.
const NOTE: &str = "(too deeply nested, stored as text) ";

/// Whether valid JSON is nested deeper than [`NESTED_MAX`].
pub(super) fn is_deep(json: &str) -> bool {
    // Hardly any event has so many brackets, and counting them is many times faster than following them.
    let may_be = memchr::memchr2_iter(b'[', b'{', json.as_bytes()).nth(NESTED_MAX).is_some();
    let mut depths = DepthTracker::default();
    may_be && json.bytes().any(|byte| depths.after(byte) > NESTED_MAX)
}

/// Turns what is nested deeper than `nested_max` lists and objects in valid JSON into text; `None` if nothing is.
pub(super) fn flatten(json: &str, nested_max: usize) -> Option<String> {
    let (mut depths, mut depth) = (DepthTracker::default(), 0);
    let (mut written, mut from, mut deep) = (String::new(), 0, 0);
    for (at, byte) in json.bytes().enumerate() {
        let before = std::mem::replace(&mut depth, depths.after(byte));
        if before == nested_max && depth > nested_max {
            deep = at;
        } else if before > nested_max && depth == nested_max {
            written.push_str(&json[from..deep]);
            written.push_str(&serde_json::Value::from(format!("{NOTE}{}", &json[deep..=at])).to_string());
            from = at + 1;
        }
    }
    if from == 0 {
        return None;
    }
    written.push_str(&json[from..]);
    Some(written)
}

/// Follows the depth of nesting through JSON, byte by byte.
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
    fn what_is_too_deep_is_text() {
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
