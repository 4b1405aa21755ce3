//! The only source of randomness in a run: everything that a seed decides is drawn here, in one order.
//!
//! It is not the test kit's `Random`, which uses SplitMix64: simulator seeds are recorded in tests and in the
//! notes of what was found, so their numbers must stay those of ChaCha8.

use rand_chacha::ChaCha8Rng;
use rand_core::{Rng, SeedableRng};

/// Draws numbers from a seed.
#[derive(Debug)]
pub struct Random {
    source: ChaCha8Rng,
    text_bytes: usize,
    are_servers_restored: bool,
    are_daemons_there: bool,
}

impl Random {
    /// Returns the source of `seed`.
    pub fn new(seed: u64) -> Random {
        Random {
            source: ChaCha8Rng::seed_from_u64(seed),
            // Not drawn, so that the other seeds keep their draws.
            text_bytes: if seed % 8 == 3 { 700 } else { 0 },
            are_servers_restored: seed % 4 == 2,
            are_daemons_there: matches!(seed % 8, 1 | 6),
        }
    }

    /// Returns a second source of the same seed, for the clocks of machines: recorded seeds keep their other draws.
    pub fn for_clocks(&self) -> Random {
        let mut source = ChaCha8Rng::from_seed(self.source.get_seed());
        source.set_stream(1);
        Random { source, ..*self }
    }

    /// Returns how many bytes a long text has in this run; most runs have no long texts.
    ///
    /// Long texts make plans several times larger than a transaction may be.
    pub fn text_bytes(&self) -> usize {
        self.text_bytes
    }

    /// Returns whether servers are restored from backups in this run.
    pub fn are_servers_restored(&self) -> bool {
        self.are_servers_restored
    }

    /// Returns whether daemons follow the branch in this run.
    pub fn are_daemons_there(&self) -> bool {
        self.are_daemons_there
    }

    /// Returns a number below `bound`, which is at least 1.
    pub fn below(&mut self, bound: u64) -> u64 {
        // The bias is below one in a billion for the small bounds of a simulation.
        self.source.next_u64() % bound.max(1)
    }

    /// Returns a number from `low` to `high`, both included.
    pub fn between(&mut self, low: u64, high: u64) -> u64 {
        low + self.below(high.saturating_sub(low) + 1)
    }

    /// Returns true `chance` times in a thousand.
    pub fn per_mille(&mut self, chance: u64) -> bool {
        self.below(1_000) < chance
    }

    /// Returns one of `items`, which must not be empty.
    pub fn pick<'a, T>(&mut self, items: &'a [T]) -> &'a T {
        &items[self.below(items.len() as u64) as usize]
    }

    /// Returns `digits` lower-case hexadecimal digits.
    pub fn hexadecimal(&mut self, digits: usize) -> String {
        let mut text = String::new();
        while text.len() < digits {
            text.push_str(&format!("{:016x}", self.source.next_u64()));
        }
        text.truncate(digits);
        text
    }
}
