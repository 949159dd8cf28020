//! Keeps the start of each part of a mail while it arrives, so that a large attachment costs no memory, and neither hides
//! the text after it nor gets the mail refused. Its lines end in LF, whether they came with LF, CR LF, CR CR LF or CR.

/// Maximum size of what is kept of a mail.
const KEPT_BYTES_MAX: usize = 1 << 20;
/// Of a part that is text; of another, only the head is needed.
const TEXT_BYTES_MAX: usize = 256 << 10;
const OTHER_BYTES_MAX: usize = 4 << 10;
/// Nothing is kept after so many parts, which also limits how deep they are nested.
const PARTS_MAX: usize = 200;

#[derive(Debug, Default)]
pub struct Collector {
    kept: Vec<u8>,
    /// Where the present line and the present part begin in `kept`.
    line_start: usize,
    part_start: usize,
    is_binary: bool,
    parts: usize,
    /// The CRs that came last. They end lines themselves, unless LF follows.
    pending_crs: usize,
}

impl Collector {
    pub fn push(&mut self, mut bytes: &[u8]) {
        while !bytes.is_empty() && self.parts <= PARTS_MAX {
            let end = memchr::memchr2(b'\r', b'\n', bytes);
            let text = &bytes[..end.unwrap_or(bytes.len())];
            if !text.is_empty() {
                // One empty line means as much as many.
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
        let after = |line: &[u8], start: &str| {
            line.get(..start.len()).is_some_and(|it| it.eq_ignore_ascii_case(start.as_bytes()))
        };
        // A line that only looks like a boundary costs some room, and nothing else.
        if line.starts_with(b"--") {
            (self.part_start, self.is_binary) = (self.line_start, false);
        } else if after(line, "content-type:") {
            let kind = line["content-type:".len()..].trim_ascii_start();
            self.parts += 1;
            self.is_binary = self.part_start > 0
                && ["application/", "image/", "audio/", "video/"].iter().any(|it| after(kind, it));
        }
        if self.line_start - self.part_start > if self.is_binary { OTHER_BYTES_MAX } else { TEXT_BYTES_MAX } {
            self.kept.truncate(self.line_start);
        } else if let Some(last) = self.kept.last_mut() {
            // A line that was cut must still end.
            *last = b'\n';
        }
        self.line_start = self.kept.len();
    }

    pub fn finish(self) -> Vec<u8> {
        self.kept
    }
}
