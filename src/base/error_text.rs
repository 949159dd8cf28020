//! Shortens error messages that quote user input, and hides any passwords in them.

use std::ops::Range;

const WORD_CHARS_MAX: usize = 200;
const CHARS_MAX: usize = 1_000;
/// Maximum number of bytes of a connection string to scan in each direction.
const VALUE_BYTES_MAX: usize = 4_096;
const QUOTES: [char; 3] = ['\'', '"', '`'];
/// Words that commonly precede an email address and could be mistaken for a user name. In `mailto:ann@example.org`,
/// `ann` is not a password.
const ADDRESS_PREFIXES: [&str; 8] = ["mailto", "email", "sip", "xmpp", "user", "to", "from", "assignee"];

/// Shortens each long word, and then the text as a whole. Only the middle is removed, because an error message
/// usually ends with the suggested fix.
pub fn excerpt(text: &str) -> String {
    let words: Vec<_> = text.split(' ').map(|word| shorten(word, WORD_CHARS_MAX)).collect();
    shorten(&words.join(" "), CHARS_MAX)
}

fn shorten(text: &str, chars_max: usize) -> String {
    let length = text.chars().count();
    if length <= chars_max {
        return text.to_owned();
    }
    let kept = chars_max / 2 - 1;
    text.chars().take(kept).chain(['…']).chain(text.chars().skip(length - kept)).collect()
}

/// Replaces passwords in URLs and connection strings with `***`. The input need not be valid: a password may
/// contain spaces if the value is quoted, and a URL may lack its scheme.
pub fn hide_passwords(text: &str) -> String {
    let mut output = String::with_capacity(text.len());
    for line in text.split_inclusive('\n') {
        let mut copied = 0;
        for (index, _) in line.match_indices([':', '=']) {
            if let Some(password) = (index >= copied).then(|| password_after(line, index)).flatten() {
                output.push_str(&line[copied..password.start]);
                output.push_str("***");
                copied = password.end;
            }
        }
        output.push_str(&line[copied..]);
    }
    output
}

/// Like [`hide_passwords`], but for a single value such as a URL. In a single value, a space can be part of the
/// password.
pub fn hide_passwords_in_value(value: &str) -> String {
    let output = hide_passwords(&format!("`{}`", hide_misplaced_password(value)));
    let output = output.strip_prefix('`').unwrap_or(&output);
    output.strip_suffix('`').unwrap_or(output).to_owned()
}

/// Hides a misplaced password in a URL that has no `@`. In such a URL, anything after a colon other than a port is
/// probably a password, as in `smtp://host:25:user:secret`.
fn hide_misplaced_password(url: &str) -> String {
    let Some((scheme, rest)) = url.split_once("://").filter(|_| !url.contains('@')) else {
        return url.to_owned();
    };
    let (authority, path) = rest.split_at(rest.find(['/', '?']).unwrap_or(rest.len()));
    let hosts = authority.split(',').map(|host| {
        let after_ipv6 = host.rfind(']').unwrap_or(0);
        match host[after_ipv6..].find(':').map(|colon| host.split_at(after_ipv6 + colon + 1)) {
            Some((name, port)) if port.len() > "65535".len() && !host.contains("::") => format!("{name}***"),
            _ => host.to_owned(),
        }
    });
    format!("{scheme}://{}{path}", hosts.collect::<Vec<_>>().join(","))
}

/// Returns the range of the password that follows the colon or equals sign at `index`, if there is one.
fn password_after(line: &str, index: usize) -> Option<Range<usize>> {
    // Limit the work done on a long line.
    let before = &line[line.ceil_char_boundary(index.saturating_sub(VALUE_BYTES_MAX))..index];
    let after = &line[index + 1..line.floor_char_boundary(index + VALUE_BYTES_MAX)];
    let found = if line[index..].starts_with(':') {
        in_userinfo(before, after)
    } else {
        in_parameter(before, after)
    }?;
    Some(index + 1 + found.start..index + 1 + found.end)
}

/// If `before` ends inside a quoted value, returns the rest of that value up to its closing quote.
fn quoted_rest<'t>(before: &str, after: &'t str) -> Option<&'t str> {
    let opens = |(index, _): &(usize, &str)| {
        !before[..*index].ends_with(char::is_alphanumeric)
            && before[*index + 1..].starts_with(|c: char| !c.is_whitespace())
    };
    let (_, quote) = before.rmatch_indices(QUOTES).next().filter(opens)?;
    // A quote that is followed by more characters is part of the password, not the closing quote.
    let closes = |(index, _): &(usize, &str)| {
        let mut rest = after[*index + 1..].trim_start_matches([':', ';', ',', '.', ')']).chars();
        rest.next().is_none_or(char::is_whitespace)
    };
    after.match_indices(quote).find(closes).map(|(index, _)| &after[..index])
}

fn in_userinfo(before: &str, after: &str) -> Option<Range<usize>> {
    let word = before.rsplit(|c: char| c.is_whitespace() || QUOTES.contains(&c)).next()?;
    let (has_scheme, user) = word.split_once("//").map_or((false, word), |(_, user)| (true, user));
    if after.starts_with("//")
        || user.contains(['/', ':'])
        || (!has_scheme && (user.is_empty() || after.starts_with(' ')))
    {
        return None;
    }
    let first_word = after.split(char::is_whitespace).next()?;
    let is_port = after.starts_with(|c: char| c.is_ascii_digit())
        && after.trim_start_matches(|c: char| c.is_ascii_digit()).starts_with(['/', ':', ';', ',']);
    // People paste passwords without escaping `@` and `/`, so the host starts after the last `@`.
    let end = match quoted_rest(before, after) {
        Some(value) => value.rfind('@')?,
        None if has_scheme && !is_port && !first_word.contains('@') => after.find('@')?,
        None => first_word.rfind('@')?,
    };
    let host = after[end..].split(|c: char| c.is_whitespace() || QUOTES.contains(&c)).next()?;
    let is_address = !has_scheme
        && ADDRESS_PREFIXES.contains(&user.to_lowercase().as_str())
        && !host.trim_end_matches(':').contains(['/', ':']);
    (end > 0 && !is_address).then_some(0..end)
}

fn in_parameter(before: &str, after: &str) -> Option<Range<usize>> {
    let name = before.trim_end().rsplit(|c: char| !c.is_ascii_alphabetic()).next()?.to_ascii_lowercase();
    // Match loosely, because the error is often about a misspelled parameter name.
    if !name.starts_with("pas") && !["password", "pwd", "pw"].iter().any(|known| name.ends_with(known)) {
        return None;
    }
    let start = after.len() - after.trim_start().len();
    let value = &after[start..];
    let length = if let Some(quote) = value.chars().next().filter(|first| QUOTES.contains(first)) {
        let is_closing = |(index, _): &(usize, &str)| *index > 0 && !value[..*index].ends_with('\\');
        value.match_indices(quote).find(is_closing).map_or(value.trim_end().len(), |(index, _)| index + 1)
    } else if let Some(rest) = quoted_rest(before, value) {
        // The password extends to the next parameter.
        let is_next = |(index, _): &(usize, &str)| {
            rest[*index + 1..].split(' ').next().is_some_and(|word| word.contains('='))
        };
        rest.match_indices(' ').find(is_next).map_or(rest.len(), |(index, _)| index)
    } else {
        value.split(char::is_whitespace).next()?.trim_end_matches(|c| QUOTES.contains(&c) || c == ':').len()
    };
    (length > 0).then_some(start..start + length)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn excerpt_keeps_field_name_and_suggested_fix() {
        for value in ["é".repeat(100_000), "a ".repeat(100_000)] {
            let shown = excerpt(&format!("urgency: `{value}` is not one of high, low"));
            assert!(shown.chars().count() <= CHARS_MAX);
            assert!(
                shown.starts_with("urgency: `") && shown.ends_with("` is not one of high, low"),
                "{shown}"
            );
        }
        assert_eq!(excerpt("short  text\nstays"), "short  text\nstays");
    }

    #[test]
    fn passwords_are_hidden() {
        for (text, expected) in [
            ("bad 'postgres://pd:secret@db/pd' here", "bad 'postgres://pd:***@db/pd' here"),
            ("postgres://pd:se@cr/et@db1,db2/pd", "postgres://pd:***@db1,db2/pd"),
            ("\"postgres://db/pd?password=se&cret\"", "\"postgres://db/pd?password=***\""),
            ("host=db PASSWORD=secret user=pd", "host=db PASSWORD=*** user=pd"),
            ("bad 'smtp://pd:my se'cret@mail:25': no", "bad 'smtp://pd:***@mail:25': no"),
            ("`postgres://pd:a@b c@db` is bad; ask a@b", "`postgres://pd:***@db` is bad; ask a@b"),
            ("cannot use smtp://pd:my secret@mail", "cannot use smtp://pd:***@mail"),
            ("redis://:secret@cache", "redis://:***@cache"),
            ("'pd:secret@db/pd'", "'pd:***@db/pd'"),
            ("\"user:my secret@mail.example.org:587\"", "\"user:***@mail.example.org:587\""),
            ("'host=db password = my secret user=pd'", "'host=db password = *** user=pd'"),
            ("host=db password='my secret' user=pd", "host=db password=*** user=pd"),
            ("`mailto:ann@example.org`", "`mailto:ann@example.org`"),
            ("to: ann@example.org", "to: ann@example.org"),
            ("http://db:8080/x failed; ask ann@example.org", "http://db:8080/x failed; ask ann@example.org"),
            ("postgres://pd@db:5432/pd", "postgres://pd@db:5432/pd"),
            ("https://example.com/a:b@c", "https://example.com/a:b@c"),
        ] {
            assert_eq!(hide_passwords(text), expected);
        }
        for (value, expected) in [
            ("postgres://pd:secret10.0.0.1:5432/pd", "postgres://pd:***/pd"),
            ("smtp://mail:25:me:secret", "smtp://mail:***"),
            ("smtp://mail:25?user=me&pass=secret", "smtp://mail:25?user=me&pass=***"),
            ("postgres://pd@db/pd?pasword=my secret", "postgres://pd@db/pd?pasword=***"),
            ("postgres://db1:5432,[::1]:x/pd", "postgres://db1:5432,[::1]:x/pd"),
        ] {
            assert_eq!(hide_passwords_in_value(value), expected);
        }
    }
}
