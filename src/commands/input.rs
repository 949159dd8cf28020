//! Reads input of commands: files, and the output of other programs.

use std::io::{ErrorKind, Read as _};
use std::path::Path;

use anyhow::Context as _;
use pd_base::encoding::{self, HeadAndTail, truncate_middle};

use super::session::read_stdin;

/// Bytes that are kept of the beginning, and of the end, of a program's output.
const BYTES_KEPT: usize = 128 << 10;
/// Maximum length of an output in an event, in characters: the event then fits its size limit in any encoding.
const OUTPUT_CHARS_MAX: usize = 100_000;

/// Reads a file that the user names, or standard input for `-`.
pub fn file_or_stdin(path: &Path) -> anyhow::Result<String> {
    if path.as_os_str() == "-" {
        return read_stdin();
    }
    encoding::read_file(path).with_context(|| format!("cannot read {}", path.display()))
}

/// Reads standard input as a program's output: in any encoding, without terminal colours, and shortened in the middle
/// if it is long. A read error ends the text early instead of failing: an alarm depends on it.
pub(super) fn read_program_output() -> String {
    let (mut ends, mut buffer) = (HeadAndTail::new(BYTES_KEPT), vec![0; 64 << 10]);
    let mut input = std::io::stdin().lock();
    loop {
        match input.read(&mut buffer) {
            Ok(0) => break,
            Ok(count) => ends.push(&buffer[..count]),
            Err(error) if error.kind() == ErrorKind::Interrupted => {}
            Err(_) => break,
        }
    }
    clean_output(&ends.into_bytes())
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
    fn what_a_command_printed_is_readable() {
        assert_eq!(clean_output(b"\x1b[1;31mERROR\x1b[0m disk full\n"), "ERROR disk full\n");
        assert_eq!(
            clean_output(b"Datentr\xe4ger voll: Kein Speicherplatz verf\xfcgbar"),
            "Datenträger voll: Kein Speicherplatz verfügbar"
        );
        let long = clean_output("界".repeat(300_000).as_bytes());
        assert!(long.len() < 400_000 && long.ends_with('界'));
    }
}
