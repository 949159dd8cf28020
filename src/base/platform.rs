//! Everything that differs between Linux and macOS. Other modules use only APIs that both provide.
//!
//! Prefer `if IS_MACOS` to `#[cfg]`, so that both branches are compiled on either system.

#[cfg(not(unix))]
compile_error!(
    "pd runs on Linux and macOS. On Windows, use WSL: https://learn.microsoft.com/windows/wsl/install"
);

use std::io;
use std::process::Command;

use rustix::process::{Resource, Rlimit, getrlimit, setrlimit};

const IS_MACOS: bool = cfg!(target_os = "macos");

/// A hint on how to make this machine trust a certificate. The macOS verifier ignores `SSL_CERT_FILE`.
pub const TRUST_CERTIFICATE_HINT: &str = if IS_MACOS {
    "add it to the keychain with `security add-trusted-cert`"
} else {
    "set SSL_CERT_FILE on this machine to a file that contains it"
};

/// Returns the command that opens URLs: `$BROWSER` if it is set, or else the desktop's default. Returns `None` if
/// there is neither.
pub fn browser_command() -> Option<String> {
    let variable = |name| std::env::var(name).ok().filter(|value| !value.trim().is_empty());
    if let Some(browser) = variable("BROWSER") {
        return Some(browser);
    }
    if IS_MACOS {
        // Over SSH, `open` would show the page on the remote machine's screen.
        return variable("SSH_CONNECTION").is_none().then(|| "open".to_owned());
    }
    let has_desktop = variable("DISPLAY").is_some() || variable("WAYLAND_DISPLAY").is_some();
    has_desktop.then(|| "xdg-open".to_owned())
}

/// Runs `systemctl` and returns whether it succeeded. Always `false` without systemd.
pub fn systemctl(arguments: &[&str]) -> bool {
    Command::new("systemctl").args(arguments).output().is_ok_and(|output| output.status.success())
}

/// Raises the open file limit as far as possible and returns it. `None` means unlimited.
pub fn raise_open_file_limit() -> Option<u64> {
    let Rlimit { current, maximum } = getrlimit(Resource::Nofile);
    let highest = maximum.into_iter().chain(kernel_open_file_limit()).min();
    match setrlimit(Resource::Nofile, Rlimit { current: highest, maximum }) {
        Ok(()) => highest,
        Err(error) => {
            tracing::debug!(%error, "cannot raise the open file limit");
            current
        }
    }
}

/// Returns the kernel's open file limit on macOS, or `None` on other systems. macOS reports an unlimited hard
/// limit, but enforces `kern.maxfilesperproc`.
fn kernel_open_file_limit() -> Option<u64> {
    /// From `<sys/syslimits.h>`.
    const OPEN_MAX: u64 = 10_240;
    if !IS_MACOS {
        return None;
    }
    let limit = stdout_of("/usr/sbin/sysctl", &["-n", "kern.maxfilesperproc"]);
    Some(limit.trim().parse().unwrap_or(OPEN_MAX))
}

/// Switches the calling thread to a user and that user's groups. Requires root.
#[cfg(target_os = "linux")]
pub fn set_thread_user(uid: u32, gid: u32) -> io::Result<()> {
    use rustix::process::{Gid, Uid};

    // Run `id` to list the groups, because only the system's own lookup finds all supplementary groups, such as
    // `ssl-cert`.
    let listed = stdout_of("id", &["-G", &uid.to_string()]);
    let groups: Vec<Gid> =
        listed.split_whitespace().filter_map(|id| id.parse().ok().map(Gid::from_raw)).collect();
    rustix::thread::set_thread_groups(&groups)?;
    rustix::thread::set_thread_gid(Gid::from_raw(gid))?;
    Ok(rustix::thread::set_thread_uid(Uid::from_raw(uid))?)
}

/// Always fails, because this platform has no safe API for per-thread credentials. Silently continuing as root
/// would hide permission errors.
#[cfg(not(target_os = "linux"))]
pub fn set_thread_user(uid: u32, _gid: u32) -> io::Result<()> {
    let message =
        format!("switching users is only supported on Linux; run this command with `sudo -u '#{uid}'`");
    Err(io::Error::new(io::ErrorKind::Unsupported, message))
}

/// Runs a command and returns its standard output, or an empty string if it cannot be started.
fn stdout_of(program: &str, arguments: &[&str]) -> String {
    let stdout = Command::new(program).args(arguments).output().map(|output| output.stdout);
    String::from_utf8_lossy(&stdout.unwrap_or_default()).into_owned()
}
