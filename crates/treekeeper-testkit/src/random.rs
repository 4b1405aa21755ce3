//! Random numbers from a seed: the same on every machine and in every version.
//!
//! SplitMix64 and nothing else; no clock and no entropy. What a seed means must never change: failures are
//! reported by their seeds.

/// A stream of numbers.
#[derive(Clone, Debug)]
pub struct Random(u64);

impl Random {
    /// Returns the stream of a seed.
    pub fn new(seed: u64) -> Random {
        Random(seed)
    }

    /// Returns one of many streams of a seed, for threads or rounds that share it.
    pub fn stream(seed: u64, stream: u64) -> Random {
        let mut random = Random(seed ^ stream.wrapping_mul(0xd6e8_feb8_6659_fd93));
        random.next();
        random
    }

    /// Returns any number.
    #[allow(
        clippy::should_implement_trait,
        reason = "a stream has no end: it is no iterator"
    )]
    pub fn next(&mut self) -> u64 {
        self.0 = self.0.wrapping_add(0x9e37_79b9_7f4a_7c15);
        let mut mixed = self.0;
        mixed = (mixed ^ (mixed >> 30)).wrapping_mul(0xbf58_476d_1ce4_e5b9);
        mixed = (mixed ^ (mixed >> 27)).wrapping_mul(0x94d0_49bb_1331_11eb);
        mixed ^ (mixed >> 31)
    }

    /// Returns a number below `end`, which is not 0.
    pub fn below(&mut self, end: usize) -> usize {
        usize::try_from(self.next() % end as u64).expect("below a usize")
    }

    /// Returns true in `percent` of all cases.
    pub fn happens(&mut self, percent: usize) -> bool {
        self.below(100) < percent
    }

    /// Returns one of the items, which must not be empty.
    pub fn pick<T: Clone>(&mut self, items: &[T]) -> T {
        items[self.below(items.len())].clone()
    }

    /// Returns fewer than `less_than` items made by `make`.
    pub fn list<T>(&mut self, less_than: usize, mut make: impl FnMut(&mut Random) -> T) -> Vec<T> {
        let count = self.below(less_than);
        (0..count).map(|_| make(self)).collect()
    }

    /// Shuffles in place.
    pub fn shuffle<T>(&mut self, items: &mut [T]) {
        for at in (1..items.len()).rev() {
            items.swap(at, self.below(at + 1));
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn first_three(mut random: Random) -> [u64; 3] {
        [random.next(), random.next(), random.next()]
    }

    /// Other implementations of SplitMix64 are tested with the numbers of 1234567.
    #[test]
    fn seed_produces_the_reference_splitmix64_sequence() {
        let known = [
            6_457_827_717_110_365_317,
            3_203_168_211_198_807_973,
            9_817_491_932_198_370_423,
        ];
        assert_eq!(first_three(Random::new(1_234_567)), known);
        // Stream 0 begins after the first number of the seed.
        assert_eq!(first_three(Random::stream(1_234_567, 0))[..2], known[1..]);
    }

    #[test]
    fn streams_are_reproducible_and_differ_by_seed_and_index() {
        let one = first_three(Random::stream(7, 1));
        assert_eq!(one, first_three(Random::stream(7, 1)));
        assert_ne!(one, first_three(Random::stream(7, 2)));
        assert_ne!(one, first_three(Random::stream(8, 1)));
    }
}
