//! Finds the end of an email after `DATA`, and undoes SMTP's dot-stuffing.
//!
//! Only CR LF dot CR LF ends an email. A dot between other line endings is rejected. Other servers may treat that
//! sequence as the end of the email, so it could be used to smuggle a second email inside the first. Bare line
//! endings are accepted elsewhere, because many devices send them.

#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub(super) enum Position {
    /// At the start of a line. In this and the next two variants, the `bool` is whether CR LF preceded the line.
    Start(bool),
    Dot(bool),
    DotCr(bool),
    Text,
    Cr,
    End,
    Smuggled,
}

impl Position {
    pub(super) fn is_last(self) -> bool {
        matches!(self, Self::End | Self::Smuggled)
    }

    /// Passes the email's content to `keep`, and returns how many of `bytes` were consumed.
    pub(super) fn advance(&mut self, bytes: &[u8], mut keep: impl FnMut(&[u8])) -> usize {
        let mut used = 0;
        while let Some(byte) = bytes.get(used).filter(|_| !self.is_last()) {
            let rest = &bytes[used..];
            let (next, length, kept): (_, _, &[u8]) = match (*self, byte) {
                (Self::Start(is_clean), b'.') => (Self::Dot(is_clean), 1, b""),
                (Self::Dot(is_clean), b'\r') => (Self::DotCr(is_clean), 1, b""),
                (Self::DotCr(true), b'\n') => (Self::End, 1, b""),
                (Self::Dot(_), b'\n') | (Self::DotCr(_), _) => (Self::Smuggled, 1, b""),
                (Self::Dot(false), _) => (Self::Text, 0, b"."),
                (Self::Cr, b'\n') => (Self::Start(true), 1, b"\n"),
                (Self::Cr, _) => (Self::Start(false), 0, b""),
                _ => match memchr::memchr2(b'\r', b'\n', rest) {
                    Some(at) => {
                        (if rest[at] == b'\r' { Self::Cr } else { Self::Start(false) }, at + 1, &rest[..=at])
                    }
                    None => (Self::Text, rest.len(), rest),
                },
            };
            keep(kept);
            *self = next;
            used += length;
        }
        used
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn read(text: &str, chunk_size: usize) -> (Position, String, usize) {
        let mut at = Position::Start(true);
        let mut kept = Vec::new();
        let used = text
            .as_bytes()
            .chunks(chunk_size)
            .map(|chunk| at.advance(chunk, |bytes| kept.extend_from_slice(bytes)))
            .sum();
        (at, String::from_utf8_lossy(&kept).into_owned(), used)
    }

    #[test]
    fn only_crlf_dot_crlf_ends_an_email() {
        assert_eq!(read("a\n.b\r\n..\r\n.\r\nQUIT", 100), (Position::End, "a\n.b\r\n.\r\n".to_owned(), 13));
        for end in ["\n.\n", "\r.\r", "\n.\r\n", "\r\n.\n", "\r.\r\n", "\r\n.\r"] {
            assert_eq!(read(&format!("a{end}MAIL FROM:<>\r\n.\r\n"), 100).0, Position::Smuggled, "{end:?}");
        }
    }

    proptest::proptest! {
        #[test]
        fn fuzz_end_of_data_is_detected_regardless_of_chunk_size(text in "(\r\n|[\r\n.a]){0,30}", piece in 1usize..9) {
            let whole = read(&text, 100);
            assert_eq!(read(&text, piece), whole);
            let end = format!("\r\n{text}").find("\r\n.\r\n").map(|at| at + 3);
            if whole.0 != Position::Smuggled {
                assert_eq!((whole.0 == Position::End).then_some(whole.2), end);
            }
        }
    }
}
