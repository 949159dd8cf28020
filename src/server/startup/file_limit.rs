//! Raises the open file limit, and reserves file descriptors for the stores and for paging.

use pd_base::platform;

use crate::config::DEFAULT_CONNECTIONS;

/// File descriptors reserved for everything other than client connections: 50 for the stores, up to 300 for
/// in-flight messages, some for cluster nodes, and 64 for connections that are being rejected or closed.
const RESERVED_FILES: u64 = 512;
/// Minimum number of reserved file descriptors. If the open file limit is low, the reserve shrinks to half of that
/// limit, but never below this number.
const RESERVED_FILES_MIN: u64 = 160;
/// Minimum number of connections to allow, however low the open file limit is.
const CONNECTIONS_MIN: u64 = 16;

/// If the connection limit is left at its default, a warning is logged only when the open file limit allows fewer
/// than this many connections.
const WARNING_THRESHOLD: u64 = 4096;

/// Raises the open file limit as far as possible, and returns the number of connections to allow.
pub(crate) fn connections_max(configured: u64) -> u64 {
    let files = platform::raise_open_file_limit();
    let allowed = connections(configured, files);
    if let Some(files) = files.filter(|_| allowed < configured) {
        let message = format!(
            "limiting connections to {allowed} instead of {configured}: the open file limit is {files}, and some are \
             reserved for storage and paging; raise the limit (`ulimit -Hn`, or LimitNOFILE= in the systemd \
             unit), or set [limits] connections = {allowed}"
        );
        let is_expected = configured == DEFAULT_CONNECTIONS && allowed >= WARNING_THRESHOLD;
        if is_expected { tracing::debug!("{message}") } else { tracing::warn!("{message}") }
    }
    allowed
}

/// Returns the configured number of connections, reduced if necessary to leave enough file descriptors for
/// everything else.
fn connections(configured: u64, files: Option<u64>) -> u64 {
    let available = |files: u64| files.saturating_sub(RESERVED_FILES.min(RESERVED_FILES_MIN.max(files / 2)));
    configured.min(files.map_or(u64::MAX, available).max(CONNECTIONS_MIN))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn connection_limit_is_lowered_to_keep_file_descriptors_in_reserve() {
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
