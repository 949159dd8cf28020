//! The XDG base directories.

use std::path::PathBuf;

/// The current user's base directories. Relative paths in the environment are ignored, as the XDG specification
/// requires.
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct BaseDirs {
    /// Configuration files: `$XDG_CONFIG_HOME/pd` or `~/.config/pd`.
    pub config: PathBuf,
    /// Data files: `$XDG_DATA_HOME/pd` or `~/.local/share/pd`.
    pub data: PathBuf,
    /// State that is not worth copying to another machine: `$XDG_STATE_HOME/pd` or `~/.local/state/pd`.
    pub state: PathBuf,
    /// Files that may be deleted at any time: `$XDG_CACHE_HOME/pd` or `~/.cache/pd`.
    pub cache: PathBuf,
}

impl BaseDirs {
    /// Reads the directories from the environment. Returns `None` if `HOME` is unset and any of the XDG variables
    /// is also unset.
    pub fn from_env(var: impl Fn(&str) -> Option<String>) -> Option<Self> {
        let absolute = |name| var(name).map(PathBuf::from).filter(|path| path.is_absolute());
        let home = absolute("HOME");
        let under = |name, rest: &str| {
            absolute(name).or_else(|| home.as_ref().map(|home| home.join(rest))).map(|base| base.join("pd"))
        };
        Some(Self {
            config: under("XDG_CONFIG_HOME", ".config")?,
            data: under("XDG_DATA_HOME", ".local/share")?,
            state: under("XDG_STATE_HOME", ".local/state")?,
            cache: under("XDG_CACHE_HOME", ".cache")?,
        })
    }
}

#[cfg(test)]
mod tests {
    #![allow(clippy::unwrap_used, reason = "tests")]
    use std::path::Path;

    use super::*;

    #[test]
    fn base_dirs_follow_xdg_variables() {
        let folders = |vars: &[(&str, &str)]| {
            BaseDirs::from_env(|name| {
                vars.iter().find(|(var, _)| *var == name).map(|(_, value)| (*value).to_owned())
            })
        };
        let home = folders(&[("HOME", "/home/ann")]).unwrap();
        assert_eq!(home.config, Path::new("/home/ann/.config/pd"));
        assert_eq!(home.data, Path::new("/home/ann/.local/share/pd"));
        assert_eq!(home.state, Path::new("/home/ann/.local/state/pd"));
        assert_eq!(home.cache, Path::new("/home/ann/.cache/pd"));
        let mixed =
            folders(&[("HOME", "/h"), ("XDG_DATA_HOME", "/srv"), ("XDG_STATE_HOME", "relative")]).unwrap();
        assert_eq!(
            (mixed.data, mixed.state),
            (PathBuf::from("/srv/pd"), PathBuf::from("/h/.local/state/pd"))
        );
        assert_eq!(folders(&[("XDG_DATA_HOME", "/srv")]), None);
    }
}
