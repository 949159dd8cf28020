//! Checks whether others can read the data directory, the key file, or stores outside of the directory. A warning names
//! the command that fixes it; the server runs all the same.

use std::fs;
use std::os::unix::fs::PermissionsExt as _;
use std::path::{Path, PathBuf};

use pd_base::config::{StoreUrl, Stores};
use pd_base::encoding::shell_quote;

#[derive(Debug)]
pub(crate) struct PrivateFiles {
    dir: PathBuf,
    /// Store files outside of the data directory.
    external_stores: Vec<PathBuf>,
}

impl PrivateFiles {
    pub(crate) fn of(folder: &Path, stores: &Stores) -> Self {
        // A copied command must work in any directory.
        let folder = std::path::absolute(folder).unwrap_or_else(|_| folder.to_owned());
        let mut elsewhere: Vec<PathBuf> = Vec::new();
        for (_, url) in stores.all() {
            let StoreUrl::Sqlite(path) = url else { continue };
            let path = folder.join(path);
            if !path.starts_with(&folder) && !elsewhere.contains(&path) {
                elsewhere.push(path);
            }
        }
        Self { dir: folder, external_stores: elsewhere }
    }

    /// A warning for each path that others can read at present.
    pub(crate) fn warnings(&self) -> Vec<String> {
        let mut said = Vec::new();
        if is_accessible(&self.dir) {
            said.push(warning("the data directory", &self.dir, "700", ""));
        }
        let key = self.dir.join("key");
        if is_accessible(&key) {
            said.push(warning("the key file", &key, "600", ""));
        }
        // In a directory that nobody else may enter, a file's own mode does not matter.
        let open = |path: &&PathBuf| is_accessible(path) && path.parent().is_some_and(is_accessible);
        // Files that SQLite keeps beside it have the same name with a suffix.
        said.extend(
            self.external_stores.iter().filter(open).map(|path| warning("the store", path, "600", "*")),
        );
        said
    }
}

/// Whether anybody but its owner has any access; `false` if that cannot be checked.
fn is_accessible(path: &Path) -> bool {
    fs::metadata(path).is_ok_and(|found| found.permissions().mode() & 0o077 != 0)
}

fn warning(what: &str, path: &Path, mode: &str, rest: &str) -> String {
    let path = path.display().to_string();
    format!("{what} {path} is readable by other users: run chmod {mode} {}{rest}", shell_quote(&path))
}

#[cfg(test)]
#[expect(clippy::unwrap_used, reason = "a test")]
mod tests {
    use super::*;

    fn chmod(path: &Path, mode: u32) {
        fs::set_permissions(path, fs::Permissions::from_mode(mode)).unwrap();
    }

    #[test]
    fn what_others_can_read_is_named_with_the_cure() {
        let parent = tempfile::tempdir().unwrap();
        let (data, other) = (parent.path().join("it's"), parent.path().join("db"));
        for folder in [&data, &other] {
            fs::create_dir(folder).unwrap();
            chmod(folder, 0o700);
        }
        let (key, store) = (data.join("key"), other.join("a.db"));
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
        let (shown, store) = (data.display(), store.display());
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
