//! The installation's lifecycle: first start, intakes, restores and clock corrections.

pub(crate) mod bootstrap;
pub(crate) mod clock;
pub(crate) mod lifecycle;
