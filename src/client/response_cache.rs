//! The responses that an import has got so far, in a private file, so that an interrupted one goes on where it was.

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

/// Older responses are not used: the account has changed too much since.
const AGE_MAX: Duration = Duration::from_secs(6 * 60 * 60);

/// The file's first line is `began`; each other has a request and its response, as JSON.
#[derive(Debug)]
pub struct SavedResponses {
    /// When the first attempt began. Requests contain times, so all attempts count from it.
    pub began: Timestamp,
    /// Number of responses from earlier attempts.
    pub found: usize,
    path: PathBuf,
    file: File,
    earlier: Mutex<BTreeMap<String, String>>,
}

impl SavedResponses {
    /// # Errors
    /// The folder cannot be written.
    pub fn open(folder: &Path, source: &Target, now: Timestamp) -> io::Result<Self> {
        private_file::create_dir(folder)?;
        let account =
            format!("{} {}", source.display_urls(), source.token.as_ref().map_or("", Secret::reveal));
        let path = folder.join(data_encoding::HEXLOWER.encode(&Sha256::digest(account)[..12]));
        let mut file = OpenOptions::new().append(true).create(true).mode(0o600).open(&path)?;
        let bytes = fs::read(&path)?;
        let mut lines = bytes.split(|byte| *byte == b'\n');
        let began = lines
            .next()
            .and_then(|line| Timestamp::parse(&String::from_utf8_lossy(line)))
            .filter(|at| now.since(*at) < AGE_MAX);
        // A line that was cut off is asked for again.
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
        // What is not saved is asked for again, so a full disk need not end the import.
        let _ = (&self.file).write_all(
            format!("\n{}", serde_json::json!([key(request), String::from_utf8_lossy(body)])).as_bytes(),
        );
    }

    /// # Errors
    /// The file stays, with contact data in it.
    pub fn remove(&self) -> io::Result<()> {
        fs::remove_file(&self.path)
    }
}

/// Names an answer in the file, so the spelling never changes.
fn key(request: &Request) -> String {
    let pair = |(name, value): &(String, String)| format!("({}, {})", quoted(name), quoted(value));
    format!("{} [{}]", request.path, request.query.iter().map(pair).collect::<Vec<_>>().join(", "))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn keys_of_answers_never_change() {
        let mut request = Request::get("/users");
        assert_eq!(key(&request), "/users []");
        request.query = vec![("include[]".into(), "teams".into()), ("offset".into(), "100".into())];
        assert_eq!(key(&request), r#"/users [("include[]", "teams"), ("offset", "100")]"#);
    }
}
