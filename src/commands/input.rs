//! Reads command input from files and from the output of other programs.

use std::io::{ErrorKind, Read as _};
use std::path::Path;

use anyhow::Context as _;
use pd_base::encoding::{self, HeadAndTail, truncate_middle};

use super::session::read_stdin;

/// Number of bytes kept from each end of a program's output.
const BYTES_KEPT: usize = 128 << 10;
/// Maximum number of characters of output to put in an event. This keeps the event within its size limit in any
/// encoding.
const OUTPUT_CHARS_MAX: usize = 100_000;

/// Reads the given file, or standard input if the path is `-`.
pub fn file_or_stdin(path: &Path) -> anyhow::Result<String> {
    if path.as_os_str() == "-" {
        return read_stdin();
    }
    encoding::read_file(path).with_context(|| format!("cannot read {}", path.display()))
}

/// Reads a program's output from standard input. The text is decoded from any encoding, stripped of terminal
/// colors, and truncated in the middle if it is too long.
///
/// After a read error, this returns the text read so far instead of failing, because the alert must still be sent.
pub(super) fn read_program_output() -> String {
    let mut output = HeadAndTail::new(BYTES_KEPT);
    let mut buffer = vec![0; 64 << 10];
    let mut input = std::io::stdin().lock();
    loop {
        match input.read(&mut buffer) {
            Ok(0) => break,
            Ok(count) => output.push(&buffer[..count]),
            Err(error) if error.kind() == ErrorKind::Interrupted => {}
            Err(_) => break,
        }
    }
    clean_output(&output.into_bytes())
}

fn clean_output(bytes: &[u8]) -> String {
    let text = encoding::decode(bytes, None).text;
    let text = anstream::adapter::strip_str(&text).to_string();
    truncate_middle(&text, OUTPUT_CHARS_MAX).into_owned()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn program_output_is_decoded_stripped_and_truncated() {
        assert_eq!(clean_output(b"\x1b[1;31mERROR\x1b[0m disk full\n"), "ERROR disk full\n");
        assert_eq!(
            clean_output(b"Datentr\xe4ger voll: Kein Speicherplatz verf\xfcgbar"),
            "Datenträger voll: Kein Speicherplatz verfügbar"
        );
        let long = clean_output("界".repeat(300_000).as_bytes());
        assert!(long.len() < 400_000 && long.ends_with('界'));
    }
}
