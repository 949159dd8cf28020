//! Caches the server's names for when it does not answer: a small file for each context and kind.

use std::fs;
use std::io::{Read as _, Write as _};
use std::os::unix::fs::{DirBuilderExt as _, OpenOptionsExt as _};
use std::path::PathBuf;
use std::time::Duration;

use pd_base::time::Timestamp;
use pd_client::contexts::Contexts;
use pd_commands::session::Session;
use serde::{Deserialize, Serialize};

use super::names::{Name, NameKind};

/// Older names are out of date.
const AGE_MAX: Duration = Duration::from_secs(24 * 3600);
/// Larger files were not written by `pd`.
const SIZE_MAX: u64 = 128 << 10;

#[derive(Debug, Serialize, Deserialize)]
struct CachedNames {
    /// ISO 8601.
    at: String,
    /// URLs of the server: another contexts file may use the same name for another server.
    urls: Vec<String>,
    names: Vec<Name>,
}

/// Ignores errors: the cache is optional.
pub(super) fn store(session: &Session, kind: NameKind, names: &[Name]) {
    // Contexts are read from a file anyway.
    if kind == NameKind::Context {
        return;
    }
    let Some((path, urls)) = cache_file(session, kind) else { return };
    let kept = CachedNames { at: session.now().to_iso(), urls, names: names.to_vec() };
    let write = || -> std::io::Result<()> {
        let folder = path.parent().unwrap_or(&path);
        fs::DirBuilder::new().recursive(true).mode(0o700).create(folder)?;
        let new = path.with_extension(format!("{}.new", std::process::id()));
        let mut file =
            fs::OpenOptions::new().write(true).create(true).truncate(true).mode(0o600).open(&new)?;
        file.write_all(&serde_json::to_vec(&kept)?)?;
        fs::rename(&new, &path)
    };
    let _ = write();
}

/// The cached names, unless they are too old.
pub(super) fn load(session: &Session, kind: NameKind) -> Vec<Name> {
    let read = || -> Option<Vec<Name>> {
        let (path, urls) = cache_file(session, kind)?;
        let mut text = Vec::new();
        fs::File::open(path).ok()?.take(SIZE_MAX).read_to_end(&mut text).ok()?;
        let kept: CachedNames = serde_json::from_slice(&text).ok()?;
        let age = session.now().since(Timestamp::parse(&kept.at)?);
        (age <= AGE_MAX && kept.urls == urls).then_some(kept.names)
    };
    read().unwrap_or_default()
}

/// The cache file and the server's URLs. `None` without a context: then it is unknown whose names these are.
fn cache_file(session: &Session, kind: NameKind) -> Option<(PathBuf, Vec<String>)> {
    let (asked, urls) = session.explicit_target().ok()?;
    if !urls.is_empty() {
        return None;
    }
    let contexts = Contexts::load(&session.contexts_file().ok()?).ok()?;
    let context = contexts.get(asked.as_deref().or(contexts.current())?).ok()?;
    // A context's name may be written by hand, and must not lead out of the directory.
    let plain = |c: char| c.is_ascii_alphanumeric() || matches!(c, '-' | '_' | '.');
    if context.name.starts_with('.') || !context.name.chars().all(plain) {
        return None;
    }
    let folder = session.directories().ok()?.cache.join("names").join(&context.name);
    let urls = context.urls.iter().map(ToString::to_string).collect();
    Some((folder.join(format!("{}.json", kind.name())), urls))
}
