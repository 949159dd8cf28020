//! A progress bar that is shown only on a terminal.

use std::sync::mpsc::{RecvTimeoutError, channel};
use std::time::Duration;

use indicatif::{ProgressBar, ProgressStyle};

const BAR_TEMPLATE: &str = "{msg} [{wide_bar}] {human_pos}/{human_len} {eta}";

/// Polling interval for work that does not report its progress.
const POLL_INTERVAL: Duration = Duration::from_millis(100);

/// A progress bar. It draws nothing if there is no terminal.
#[derive(Debug)]
pub struct Bar(ProgressBar);

impl Bar {
    /// Creates a bar that is drawn on standard error, provided that `enabled` is set and standard error is a
    /// terminal.
    pub(super) fn new(enabled: bool) -> Self {
        let bar = if enabled { ProgressBar::new(0) } else { ProgressBar::hidden() };
        let style =
            ProgressStyle::with_template(BAR_TEMPLATE).unwrap_or_else(|_| ProgressStyle::default_bar());
        Self(bar.with_style(style.progress_chars("=> ")))
    }

    pub fn show(&self, label: &'static str, done: u64, total: u64) {
        if self.0.message() != label {
            self.0.set_message(label);
            self.0.reset_eta();
        }
        self.0.set_length(total);
        self.0.set_position(done);
    }
}

impl Bar {
    /// Runs `work`, updating the bar by polling `progress`. Use this for work that does not report its own
    /// progress.
    pub fn poll<T>(
        &self,
        label: &'static str,
        progress: impl Fn() -> (u64, u64) + Send,
        work: impl FnOnce() -> T,
    ) -> T {
        std::thread::scope(|scope| {
            let (done_tx, done_rx) = channel::<()>();
            scope.spawn(move || {
                while done_rx.recv_timeout(POLL_INTERVAL) == Err(RecvTimeoutError::Timeout) {
                    let (done, total) = progress();
                    self.show(label, done.min(total), total);
                }
            });
            let result = work();
            drop(done_tx);
            result
        })
    }
}

impl Drop for Bar {
    fn drop(&mut self) {
        self.0.finish_and_clear();
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn progress_update_sets_bar_position_length_and_message() {
        assert!(ProgressStyle::with_template(BAR_TEMPLATE).is_ok());
        let bar = Bar::new(false);
        bar.show("copying", 3, 10);
        assert_eq!((bar.0.position(), bar.0.length(), bar.0.message().as_str()), (3, Some(10), "copying"));
    }

    #[test]
    fn progress_bar_is_updated_while_task_is_running() {
        let bar = Bar::new(false);
        let result = bar.poll(
            "copying",
            || (7, 5),
            || {
                for _ in (0..1_000).take_while(|_| bar.0.position() == 0) {
                    std::thread::sleep(POLL_INTERVAL);
                }
                42
            },
        );
        assert_eq!((result, bar.0.position(), bar.0.length()), (42, 5, Some(5)));
    }
}
