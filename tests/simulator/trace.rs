//! Records every step of a run in order, as text for debugging failures and as a hash for comparing two runs.

use std::collections::hash_map::DefaultHasher;
use std::fmt::Write as _;
use std::hash::{Hash, Hasher as _};
use std::sync::{Mutex, PoisonError};

use pd_base::clock::SharedClock;

/// Maximum number of lines of text. Later steps are only hashed.
const LINES_MAX: usize = 20_000;

pub(super) struct Trace {
    clock: SharedClock,
    inner: Mutex<Inner>,
}

struct Inner {
    hasher: DefaultHasher,
    steps: u64,
    /// The text of each step, or `None` if only the hash is needed.
    text: Option<Vec<String>>,
}

impl Trace {
    pub(super) fn new(clock: SharedClock, with_text: bool) -> Self {
        let text = with_text.then(Vec::new);
        Self { clock, inner: Mutex::new(Inner { hasher: DefaultHasher::new(), steps: 0, text }) }
    }

    /// Records one step. The description is built only when text is enabled, so the hash covers `key` instead.
    pub(super) fn log(&self, actor: &str, key: impl Hash, describe: impl FnOnce() -> String) {
        let at = u64::try_from(self.clock.monotonic().as_millis()).unwrap_or(u64::MAX);
        let mut inner = self.inner.lock().unwrap_or_else(PoisonError::into_inner);
        inner.steps += 1;
        (at, actor, key).hash(&mut inner.hasher);
        if let Some(text) = &mut inner.text
            && text.len() < LINES_MAX
        {
            text.push(format!("{:>4}.{:03} {actor:<10} {}", at / 1000, at % 1000, describe()));
        }
    }

    /// Returns a hash of all steps, which is the same for identical runs.
    pub(super) fn hash(&self) -> u64 {
        self.inner.lock().unwrap_or_else(PoisonError::into_inner).hasher.finish()
    }

    pub(super) fn steps(&self) -> u64 {
        self.inner.lock().unwrap_or_else(PoisonError::into_inner).steps
    }

    pub(super) fn text(&self) -> String {
        let inner = self.inner.lock().unwrap_or_else(PoisonError::into_inner);
        inner.text.iter().flatten().fold(String::new(), |mut all, line| {
            let _ = writeln!(all, "{line}");
            all
        })
    }
}
