//! Finds the end of an email's header section. Some devices fold headers incorrectly, end the section with a line
//! of spaces, or do not end it at all.

use mail_parser::HeaderName;

/// Returns the email with a well-formed header section, and the length of that section including the blank line.
/// Returns `None` if the email has no headers.
pub(super) fn repaired(raw: &[u8]) -> Option<(Vec<u8>, usize)> {
    let mut lines = raw.split_inclusive(|byte| *byte == b'\n');
    let before_empty: Vec<_> = lines.by_ref().take_while(|line| *line != b"\n").collect();
    let has_body = lines.any(|line| !is_blank(line));
    // Find the last well-known header, but only if the email has a body. In an email without a body, a later line
    // such as `Date:` is just as likely to be text as a header.
    let last_known = before_empty.iter().rposition(|line| is_known_field(line)).filter(|_| has_body);
    let mut head = Vec::new();
    let mut used = 0;
    for (at, line) in before_empty.iter().enumerate() {
        let is_inside = at > 0 && last_known.is_some_and(|last| at < last);
        if is_blank(line) {
            if !is_inside && !before_empty.get(at + 1).is_some_and(|next| is_indented(next)) {
                break;
            }
        } else if field_name(line).is_some() || is_indented(line) {
            head.extend([line.trim_ascii_end(), b"\n"].concat());
        } else if is_inside {
            head.extend([b" ", line.trim_ascii_end(), b"\n"].concat());
        } else {
            break;
        }
        used += line.len();
    }
    if !head.split(|byte| *byte == b'\n').any(is_known_field) {
        return None;
    }
    let body = &raw[used..];
    head.push(b'\n');
    let head_bytes = head.len();
    head.extend(body.strip_prefix(b"\n").unwrap_or(body));
    Some((head, head_bytes))
}

fn is_blank(line: &[u8]) -> bool {
    line.trim_ascii().is_empty()
}

fn is_indented(line: &[u8]) -> bool {
    matches!(line, [b' ' | b'\t', ..])
}

fn field_name(line: &[u8]) -> Option<&str> {
    let name = line[..memchr::memchr(b':', line)?].trim_ascii_end();
    str::from_utf8(name).ok().filter(|_| !name.is_empty() && name.iter().all(u8::is_ascii_graphic))
}

fn is_known_field(line: &[u8]) -> bool {
    field_name(line).and_then(HeaderName::parse).is_some_and(|name| !matches!(name, HeaderName::Other(_)))
}
