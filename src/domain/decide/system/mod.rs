//! The installation's own lifecycle: first start, intakes, restores and clock corrections.

pub(crate) mod bootstrap;
pub(crate) mod clock;
pub(crate) mod lifecycle;
