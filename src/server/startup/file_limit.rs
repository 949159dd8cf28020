//! Raises the limit of open files, and reserves some for stores and pages.

use pd_base::platform;

use crate::config::DEFAULT_CONNECTIONS;

/// Reserved for everything but clients' connections: 50 for the stores, up to 300 for messages that are being sent, the
/// nodes of a cluster, and 64 for connections that are being refused or closed.
const RESERVED_FILES: u64 = 512;
/// With a low limit, half of the files are reserved, or this many if that is more.
const RESERVED_FILES_MIN: u64 = 160;
/// Minimum number of connections, however low the limit is.
const CONNECTIONS_MIN: u64 = 16;

/// With the default setting, it is a warning only if fewer connections than this fit.
const WARNING_THRESHOLD: u64 = 4096;

/// Raises the limit of open files as far as possible; returns how many connections fit.
pub(crate) fn connections_max(configured: u64) -> u64 {
    let files = platform::raise_open_file_limit();
    let fit = connections(configured, files);
    if let Some(files) = files.filter(|_| fit < configured) {
        let message = format!(
            "limiting connections to {fit} instead of {configured}: the open file limit is {files}, and some are \
             reserved for storage and paging; raise the limit (`ulimit -Hn`, or LimitNOFILE= in the systemd \
             unit), or set [limits] connections = {fit}"
        );
        let expected = configured == DEFAULT_CONNECTIONS && fit >= WARNING_THRESHOLD;
        if expected { tracing::debug!("{message}") } else { tracing::warn!("{message}") }
    }
    fit
}

/// As many connections as are configured, if that leaves enough files for the rest.
fn connections(configured: u64, files: Option<u64>) -> u64 {
    let left = |files: u64| files.saturating_sub(RESERVED_FILES.min(RESERVED_FILES_MIN.max(files / 2)));
    configured.min(files.map_or(u64::MAX, left).max(CONNECTIONS_MIN))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn files_are_left_for_stores_and_pages() {
        for (configured, files, expected) in [
            (20_000, None, 20_000),
            (20_000, Some(1 << 20), 20_000),
            (20_000, Some(20_000), 19_488),
            (50, Some(1024), 50),
            (1024, Some(1024), 512),
            (5_000, Some(200), 40),
            (20_000, Some(100), 16),
            (1, Some(0), 1),
        ] {
            assert_eq!(connections(configured, files), expected, "{configured} of {files:?}");
        }
    }
}
