//! Seeded random numbers, so that a run can be reproduced from its seed.

/// A SplitMix64 generator.
pub struct Rng(u64);

impl Rng {
    pub fn new(seed: u64) -> Self {
        Self(seed)
    }

    pub fn number(&mut self) -> u64 {
        self.0 = self.0.wrapping_add(0x9e37_79b9_7f4a_7c15);
        let mut mixed = self.0;
        mixed = (mixed ^ (mixed >> 30)).wrapping_mul(0xbf58_476d_1ce4_e5b9);
        mixed = (mixed ^ (mixed >> 27)).wrapping_mul(0x94d0_49bb_1331_11eb);
        mixed ^ (mixed >> 31)
    }

    /// Returns a number below `bound`, which must not be 0.
    pub fn below(&mut self, bound: u64) -> u64 {
        self.number() % bound
    }

    pub fn coin(&mut self) -> bool {
        self.number() & 1 == 1
    }
}

/// Returns the seed for this run from `PD_TEST_SEED`, which is set in `.cargo/config.toml`. The seed is printed so
/// that failures can be reproduced.
pub fn seed(test: &str) -> u64 {
    let seed =
        std::env::var("PD_TEST_SEED").map_or(1, |seed| seed.parse().expect("PD_TEST_SEED is a number"));
    #[expect(clippy::print_stderr, reason = "shown when the test fails")]
    {
        eprintln!("{test}: PD_TEST_SEED={seed}");
    }
    seed
}
