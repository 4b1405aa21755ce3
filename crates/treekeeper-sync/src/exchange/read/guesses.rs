//! The proof that guessed children are exactly the children of a znode.
//!
//! A znode's Stat has its number of children and the transaction that last changed its list of children
//! (pzxid). If that many guessed names exist and each was created no later than that transaction, each
//! already existed at that moment: a node that was deleted and recreated has a newer czxid. So they were all
//! of the children, as a listing at that moment would have shown. ZooKeeper guarantees that a session never
//! sees an older state than it has seen, whichever server answers.

/// The guesses made, each about all children of one znode.
#[derive(Debug, Default)]
pub(in crate::exchange) struct Guesses(Vec<Guess>);

#[derive(Debug)]
struct Guess {
    /// Children without an answer.
    left: usize,
    /// The transaction that last changed the list of children, from the parent's Stat.
    pzxid: i64,
    is_wrong: bool,
}

/// The state of a guess after an answer.
#[derive(Debug, PartialEq, Eq)]
pub(in crate::exchange) enum GuessState {
    /// Some children have not answered, or the guess was right.
    Fine,
    /// All have answered, and the znode's children must be listed.
    Wrong,
}

impl Guesses {
    /// Adds a guess of `children` children for a parent with this pzxid; returns its index.
    pub(in crate::exchange) fn add(&mut self, children: usize, pzxid: i64) -> usize {
        debug_assert!(children > 0, "a guess names a node");
        self.0.push(Guess {
            left: children,
            pzxid,
            is_wrong: false,
        });
        self.0.len() - 1
    }

    /// Takes the answer for one child: its czxid, if it exists.
    pub(in crate::exchange) fn answer(&mut self, guess: usize, czxid: Option<i64>) -> GuessState {
        let guess = &mut self.0[guess];
        debug_assert!(guess.left > 0, "each child answers once");
        guess.left -= 1;
        guess.is_wrong |= czxid.is_none_or(|czxid| czxid > guess.pzxid);
        if guess.left == 0 && guess.is_wrong {
            GuessState::Wrong
        } else {
            GuessState::Fine
        }
    }

    /// Returns whether every child of every guess has answered.
    pub(in crate::exchange) fn are_decided(&self) -> bool {
        self.0.iter().all(|guess| guess.left == 0)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    /// Returns the verdict after the last answer for the children of a parent with pzxid 7.
    fn verdict(children: &[Option<i64>]) -> GuessState {
        let mut guesses = Guesses::default();
        let guess = guesses.add(children.len(), 7);
        let answers = children.iter().map(|czxid| guesses.answer(guess, *czxid));
        let mut verdicts: Vec<_> = answers.collect();
        let last = verdicts.pop().unwrap();
        assert!(verdicts.iter().all(|verdict| *verdict == GuessState::Fine));
        assert!(guesses.are_decided());
        last
    }

    #[test]
    fn guess_is_confirmed_when_all_children_predate_the_parent_read() {
        assert_eq!(verdict(&[Some(7), Some(3), Some(-1)]), GuessState::Fine);
    }

    #[test]
    fn guess_is_refuted_by_a_missing_or_newer_child() {
        for wrong in [None, Some(8)] {
            assert_eq!(verdict(&[wrong]), GuessState::Wrong);
            assert_eq!(verdict(&[wrong, Some(3)]), GuessState::Wrong);
            assert_eq!(verdict(&[Some(3), wrong]), GuessState::Wrong);
        }
    }
}
