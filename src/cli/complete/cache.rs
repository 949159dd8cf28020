//! Caches the names that the server returns, so that completion still works when the server does not respond. Each
//! context has one small file for each kind of name.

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

/// Maximum age of cached names. Older names are ignored.
const AGE_MAX: Duration = Duration::from_secs(24 * 3600);
/// Maximum number of bytes read from a cache file. `pd` never writes a larger file.
const SIZE_MAX: u64 = 128 << 10;

#[derive(Debug, Serialize, Deserialize)]
struct CachedNames {
    /// When the names were fetched, in ISO 8601 format.
    at: String,
    /// The server's URLs. They are checked on load, because another contexts file may use the same context name for
    /// a different server.
    urls: Vec<String>,
    names: Vec<Name>,
}

/// Writes the names to the cache. Errors are ignored, because the cache is optional.
pub(super) fn store(session: &Session, kind: NameKind, names: &[Name]) {
    // Context names come from a local file, so they need no cache.
    if kind == NameKind::Context {
        return;
    }
    let Some((path, urls)) = cache_file(session, kind) else { return };
    let cached = CachedNames { at: session.now().to_iso(), urls, names: names.to_vec() };
    let write = || -> std::io::Result<()> {
        let folder = path.parent().unwrap_or(&path);
        fs::DirBuilder::new().recursive(true).mode(0o700).create(folder)?;
        let temp_path = path.with_extension(format!("{}.new", std::process::id()));
        let mut file =
            fs::OpenOptions::new().write(true).create(true).truncate(true).mode(0o600).open(&temp_path)?;
        file.write_all(&serde_json::to_vec(&cached)?)?;
        fs::rename(&temp_path, &path)
    };
    let _ = write();
}

/// Returns the cached names, or an empty list if they are missing or stale.
pub(super) fn load(session: &Session, kind: NameKind) -> Vec<Name> {
    let read = || -> Option<Vec<Name>> {
        let (path, urls) = cache_file(session, kind)?;
        let mut text = Vec::new();
        fs::File::open(path).ok()?.take(SIZE_MAX).read_to_end(&mut text).ok()?;
        let cached: CachedNames = serde_json::from_slice(&text).ok()?;
        let age = session.now().since(Timestamp::parse(&cached.at)?);
        (age <= AGE_MAX && cached.urls == urls).then_some(cached.names)
    };
    read().unwrap_or_default()
}

/// Returns the path of the cache file and the server's URLs. Returns `None` if no context is in use, because the
/// cache is keyed by context.
fn cache_file(session: &Session, kind: NameKind) -> Option<(PathBuf, Vec<String>)> {
    let (requested, urls) = session.explicit_target().ok()?;
    if !urls.is_empty() {
        return None;
    }
    let contexts = Contexts::load(&session.contexts_file().ok()?).ok()?;
    let context = contexts.get(requested.as_deref().or(contexts.current())?).ok()?;
    // Context names can be edited by hand, so guard against path traversal.
    let plain = |c: char| c.is_ascii_alphanumeric() || matches!(c, '-' | '_' | '.');
    if context.name.starts_with('.') || !context.name.chars().all(plain) {
        return None;
    }
    let folder = session.directories().ok()?.cache.join("names").join(&context.name);
    let urls = context.urls.iter().map(ToString::to_string).collect();
    Some((folder.join(format!("{}.json", kind.name())), urls))
}
