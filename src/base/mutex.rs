//! A mutex that ignores poisoning: a panic ends the task that caused it, and not all others that need the lock.

use std::sync::{MutexGuard, PoisonError};

/// For values that no panic leaves half changed.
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
