//! What several benchmarks need: load, figures of the real server, and states for the rules alone.

pub mod load;
pub mod rules;
pub mod server;

/// The middle one of some rates or times; of two in the middle, the larger.
pub fn median<T: PartialOrd>(mut values: Vec<T>) -> T {
    values.sort_by(|one, other| one.partial_cmp(other).expect("a measurement is a number"));
    values.swap_remove(values.len() / 2)
}
