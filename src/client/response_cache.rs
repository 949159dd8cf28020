//! Caches an import's API responses in a private file, so that an interrupted import can resume where it stopped.

use std::collections::BTreeMap;
use std::fs::{self, File, OpenOptions};
use std::io::{self, Write as _};
use std::os::unix::fs::OpenOptionsExt as _;
use std::path::{Path, PathBuf};
use std::time::Duration;

use pd_base::encoding::quoted;
use pd_base::mutex::Mutex;
use pd_base::time::Timestamp;
use sha2::{Digest as _, Sha256};

use super::{Request, Secret, Target, private_file};

/// Maximum age of the cache. An older cache is discarded, because the account may have changed too much.
const AGE_MAX: Duration = Duration::from_secs(6 * 60 * 60);

/// The response cache. The first line of the cache file holds the `began` timestamp. Each later line holds a
/// request and its response as JSON.
#[derive(Debug)]
pub struct SavedResponses {
    /// When the first attempt at the import began. Every attempt derives the timestamps in its requests from this
    /// time, so that the requests match the cached ones.
    pub began: Timestamp,
    /// Number of responses saved by earlier attempts.
    pub found: usize,
    path: PathBuf,
    file: File,
    earlier: Mutex<BTreeMap<String, String>>,
}

impl SavedResponses {
    /// Opens the cache for the `source` account in `dir`, creating it if necessary.
    ///
    /// # Errors
    /// Returns an error if the directory is not writable.
    pub fn open(dir: &Path, source: &Target, now: Timestamp) -> io::Result<Self> {
        private_file::create_dir(dir)?;
        let account =
            format!("{} {}", source.display_urls(), source.token.as_ref().map_or("", Secret::reveal));
        let path = dir.join(data_encoding::HEXLOWER.encode(&Sha256::digest(account)[..12]));
        let mut file = OpenOptions::new().append(true).create(true).mode(0o600).open(&path)?;
        let bytes = fs::read(&path)?;
        let mut lines = bytes.split(|byte| *byte == b'\n');
        let began = lines
            .next()
            .and_then(|line| Timestamp::parse(&String::from_utf8_lossy(line)))
            .filter(|at| now.since(*at) < AGE_MAX);
        // A truncated line is ignored, so its request is sent again.
        let earlier: BTreeMap<_, _> = lines
            .filter(|_| began.is_some())
            .filter_map(|line| serde_json::from_slice::<(String, String)>(line).ok())
            .collect();
        if began.is_none() {
            file.set_len(0)?;
            file.write_all(now.to_iso().as_bytes())?;
        }
        Ok(Self {
            began: began.unwrap_or(now.whole_second()),
            found: earlier.len(),
            path,
            file,
            earlier: Mutex::new(earlier),
        })
    }

    pub(super) fn take(&self, request: &Request) -> Option<Vec<u8>> {
        self.earlier.lock().remove(&key(request)).map(String::into_bytes)
    }

    pub(super) fn add(&self, request: &Request, body: &[u8]) {
        // Ignore write errors, so that a full disk does not abort the import. An unsaved response is simply
        // requested again if the import is resumed.
        let _ = (&self.file).write_all(
            format!("\n{}", serde_json::json!([key(request), String::from_utf8_lossy(body)])).as_bytes(),
        );
    }

    /// Deletes the cache file.
    ///
    /// # Errors
    /// Returns an error if the file cannot be deleted. This matters because the file contains contact details.
    pub fn remove(&self) -> io::Result<()> {
        fs::remove_file(&self.path)
    }
}

/// Returns the cache key for a request. Keys are stored in the file, so their format must never change.
fn key(request: &Request) -> String {
    let pair = |(name, value): &(String, String)| format!("({}, {})", quoted(name), quoted(value));
    format!("{} [{}]", request.path, request.query.iter().map(pair).collect::<Vec<_>>().join(", "))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn cache_key_format_is_stable() {
        let mut request = Request::get("/users");
        assert_eq!(key(&request), "/users []");
        request.query = vec![("include[]".into(), "teams".into()), ("offset".into(), "100".into())];
        assert_eq!(key(&request), r#"/users [("include[]", "teams"), ("offset", "100")]"#);
    }
}
