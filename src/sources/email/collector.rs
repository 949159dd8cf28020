//! Buffers an incoming email, keeping only the start of each MIME part. As a result, a large attachment uses little
//! memory, does not crowd out the text after it, and does not cause the email to be rejected. Line endings (LF, CR
//! LF, CR CR LF or CR) are normalized to LF.

/// Maximum number of bytes kept per email.
const KEPT_BYTES_MAX: usize = 1 << 20;
/// Maximum number of bytes kept from a text part. For other parts, only the headers are needed.
const TEXT_BYTES_MAX: usize = 256 << 10;
const OTHER_BYTES_MAX: usize = 4 << 10;
/// Maximum number of MIME parts. Any further input is discarded, so this also limits the nesting depth.
const PARTS_MAX: usize = 200;

#[derive(Debug, Default)]
pub struct Collector {
    kept: Vec<u8>,
    /// Offsets in `kept` at which the current line and the current part start.
    line_start: usize,
    part_start: usize,
    is_binary: bool,
    parts: usize,
    /// Number of consecutive CRs that were just read. Each CR ends a line, unless the CRs are followed by an LF.
    pending_crs: usize,
}

impl Collector {
    pub fn push(&mut self, mut bytes: &[u8]) {
        while !bytes.is_empty() && self.parts <= PARTS_MAX {
            let end = memchr::memchr2(b'\r', b'\n', bytes);
            let text = &bytes[..end.unwrap_or(bytes.len())];
            if !text.is_empty() {
                // Collapse consecutive blank lines, which are equivalent to a single one.
                for _ in 0..std::mem::take(&mut self.pending_crs).min(2) {
                    self.end_line();
                }
                self.keep(text);
            }
            match end.map(|at| bytes[at]) {
                Some(b'\r') => self.pending_crs += 1,
                Some(_) => {
                    self.pending_crs = 0;
                    self.end_line();
                }
                None => {}
            }
            bytes = &bytes[end.map_or(bytes.len(), |at| at + 1)..];
        }
    }

    fn keep(&mut self, bytes: &[u8]) {
        let room = KEPT_BYTES_MAX.min(self.line_start + TEXT_BYTES_MAX).saturating_sub(self.kept.len());
        self.kept.extend_from_slice(&bytes[..bytes.len().min(room)]);
    }

    fn end_line(&mut self) {
        self.keep(b"\n");
        let line = &self.kept[self.line_start..];
        let has_prefix = |line: &[u8], start: &str| {
            line.get(..start.len()).is_some_and(|prefix| prefix.eq_ignore_ascii_case(start.as_bytes()))
        };
        // Mistaking a line for a MIME boundary is harmless: it only uses some extra space.
        if line.starts_with(b"--") {
            self.part_start = self.line_start;
            self.is_binary = false;
        } else if has_prefix(line, "content-type:") {
            let kind = line["content-type:".len()..].trim_ascii_start();
            self.parts += 1;
            self.is_binary = self.part_start > 0
                && !has_prefix(kind, "application/xhtml")
                && ["application/", "image/", "audio/", "video/"]
                    .iter()
                    .any(|prefix| has_prefix(kind, prefix));
        }
        if self.line_start - self.part_start > if self.is_binary { OTHER_BYTES_MAX } else { TEXT_BYTES_MAX } {
            self.kept.truncate(self.line_start);
        } else if let Some(last) = self.kept.last_mut() {
            // A truncated line must still end in a newline.
            *last = b'\n';
        }
        self.line_start = self.kept.len();
    }

    pub fn finish(self) -> Vec<u8> {
        self.kept
    }
}
