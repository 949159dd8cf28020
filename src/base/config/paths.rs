//! The XDG base directories.

use std::path::PathBuf;

/// The current user's base directories. Relative paths in the environment are ignored, as the XDG rules require.
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct BaseDirs {
    /// Configuration: `$XDG_CONFIG_HOME` or `~/.config`, then `pd`.
    pub config: PathBuf,
    /// Data: `$XDG_DATA_HOME` or `~/.local/share`, then `pd`.
    pub data: PathBuf,
    /// State that is not worth copying to another machine: `$XDG_STATE_HOME` or `~/.local/state`, then `pd`.
    pub state: PathBuf,
    /// What may be deleted at any time: `$XDG_CACHE_HOME` or `~/.cache`, then `pd`.
    pub cache: PathBuf,
}

impl BaseDirs {
    /// `None` without `HOME`, unless all the XDG variables are set.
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
    fn follow_the_environment() {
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
