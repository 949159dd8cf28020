//! Reports the server's status to systemd and shares sockets with it. Without systemd, everything here is a no-op.

pub(crate) mod sockets;
pub(crate) mod watchdog;

pub(crate) use sd_notify::NotifyState;

pub(crate) fn notify(state: NotifyState<'_>) {
    if let Err(error) = sd_notify::notify(&[state]) {
        tracing::warn!(%error, "cannot notify systemd");
    }
}
