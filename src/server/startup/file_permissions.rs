//! Checks whether other OS users can read the data directory, the key file, or any store outside the data
//! directory. Each warning includes the command that fixes the problem. These warnings never stop the server from
//! running.

use std::fs;
use std::os::unix::fs::PermissionsExt as _;
use std::path::{Path, PathBuf};

use pd_base::config::{StoreUrl, Stores};
use pd_base::encoding::shell_quote;

#[derive(Debug)]
pub(crate) struct PrivateFiles {
    dir: PathBuf,
    /// Store files outside the data directory.
    external_stores: Vec<PathBuf>,
}

impl PrivateFiles {
    pub(crate) fn of(dir: &Path, stores: &Stores) -> Self {
        // Use an absolute path, so that the suggested command works from any directory.
        let dir = std::path::absolute(dir).unwrap_or_else(|_| dir.to_owned());
        let mut external_stores: Vec<PathBuf> = Vec::new();
        for (_, url) in stores.all() {
            let StoreUrl::Sqlite(path) = url else { continue };
            let path = dir.join(path);
            if !path.starts_with(&dir) && !external_stores.contains(&path) {
                external_stores.push(path);
            }
        }
        Self { dir, external_stores }
    }

    /// Returns a warning for each path that other users can currently read.
    pub(crate) fn warnings(&self) -> Vec<String> {
        let mut warnings = Vec::new();
        if is_accessible(&self.dir) {
            warnings.push(warning("the data directory", &self.dir, "700", ""));
        }
        let key = self.dir.join("key");
        if is_accessible(&key) {
            warnings.push(warning("the key file", &key, "600", ""));
        }
        // A file's mode does not matter if other users cannot enter its directory.
        let is_exposed = |path: &&PathBuf| is_accessible(path) && path.parent().is_some_and(is_accessible);
        // The `*` also matches SQLite's auxiliary files, which have the same name plus a suffix.
        warnings.extend(
            self.external_stores.iter().filter(is_exposed).map(|path| warning("the store", path, "600", "*")),
        );
        warnings
    }
}

/// Whether anyone but the owner has any access to `path`. Returns `false` if that cannot be determined.
fn is_accessible(path: &Path) -> bool {
    fs::metadata(path).is_ok_and(|metadata| metadata.permissions().mode() & 0o077 != 0)
}

fn warning(what: &str, path: &Path, mode: &str, suffix: &str) -> String {
    let path = path.display().to_string();
    format!("{what} {path} is readable by other users: run chmod {mode} {}{suffix}", shell_quote(&path))
}

#[cfg(test)]
#[expect(clippy::unwrap_used, reason = "a test")]
mod tests {
    use super::*;

    fn chmod(path: &Path, mode: u32) {
        fs::set_permissions(path, fs::Permissions::from_mode(mode)).unwrap();
    }

    #[test]
    fn warning_suggests_chmod_for_paths_readable_by_other_users() {
        let parent = tempfile::tempdir().unwrap();
        let data = parent.path().join("it's");
        let other = parent.path().join("db");
        for dir in [&data, &other] {
            fs::create_dir(dir).unwrap();
            chmod(dir, 0o700);
        }
        let key = data.join("key");
        let store = other.join("a.db");
        for file in [&key, &store, &data.join("pd.db")] {
            fs::write(file, "").unwrap();
            chmod(file, 0o600);
        }
        let url = StoreUrl::Sqlite(store.clone());
        let private = PrivateFiles::of(&data, &Stores::from_default(url));
        assert_eq!(private.warnings(), Vec::<String>::new());

        chmod(&store, 0o644);
        assert_eq!(private.warnings(), Vec::<String>::new(), "nobody else gets to it");
        chmod(&other, 0o755);
        chmod(&data, 0o750);
        chmod(&key, 0o604);
        let shown = data.display();
        let store = store.display();
        let quoted = format!("'{}'", shown.to_string().replace('\'', r"'\''"));
        assert_eq!(
            private.warnings(),
            [
                format!("the data directory {shown} is readable by other users: run chmod 700 {quoted}"),
                format!(
                    "the key file {shown}/key is readable by other users: run chmod 600 {}/key'",
                    quoted.trim_end_matches('\'')
                ),
                format!("the store {store} is readable by other users: run chmod 600 {store}*"),
            ]
        );
    }
}
