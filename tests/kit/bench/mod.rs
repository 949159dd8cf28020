//! Shared code for benchmarks: a load generator, helpers that measure the real server, and states for benchmarking
//! the rules in isolation.

pub mod load;
pub mod rules;
pub mod server;

/// Returns the median. For an even number of values, this is the larger of the two middle ones.
pub fn median<T: PartialOrd>(mut values: Vec<T>) -> T {
    values.sort_by(|one, other| one.partial_cmp(other).expect("a measurement is a number"));
    values.swap_remove(values.len() / 2)
}
