//! A mutex that ignores poisoning. A panic stops only the task that caused it, not every task that needs the lock.

use std::sync::{MutexGuard, PoisonError};

/// A mutex without poisoning. Use it only for values that a panic cannot leave in an inconsistent state.
#[derive(Debug, Default)]
pub struct Mutex<T>(std::sync::Mutex<T>);

impl<T> Mutex<T> {
    pub const fn new(value: T) -> Self {
        Self(std::sync::Mutex::new(value))
    }

    pub fn lock(&self) -> MutexGuard<'_, T> {
        self.0.lock().unwrap_or_else(PoisonError::into_inner)
    }
}
