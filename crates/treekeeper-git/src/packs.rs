//! Limits the size of a mirror: small packs are combined when there are many, and unreferenced objects are removed once
//! the packs have grown to a multiple of their earlier size.
//!
//! The commits that clusters run are kept, even if the remote's history was rewritten and no branch has them any more:
//! they determine which znodes are protected and which have drifted.

use std::fs;
use std::time::Instant;

use treekeeper_model::Revision;

use super::error::GitError;
use super::mirror::{Mirror, local};
use super::place::MirrorLocation;
use super::process::Input;

/// With more packs than this, small ones are combined; every fetch of new objects adds one.
const PACKS_MAX: usize = 50;
/// How many times larger than after the last complete repack the packs may get.
const GROWTH_MAX: u64 = 2;
/// How many commits are kept for clusters that may run them.
const NEEDED_MAX: usize = 20;
/// The prefix of the refs that keep those commits.
const NEEDED_REFS: &str = "refs/treekeeper/";

impl Mirror {
    /// Keeps the mirror small, under its exclusive lock. Failure is harmless.
    pub(super) fn repack(&self, deadline: Instant) {
        // A repack would copy borrowed commits, which a later sync could mistake for pushed ones.
        if !self.options.borrowed_objects.is_empty() {
            return;
        }

        let (count, bytes) = self.place.packs();
        let before = self.place.packed_bytes().unwrap_or_else(|| {
            self.place.note_packed_bytes(bytes);
            bytes
        });
        if bytes
            > before
                .saturating_mul(GROWTH_MAX)
                .max(self.options.repack_from_bytes)
        {
            // Recorded even if the repack fails, so that not every fetch repeats it.
            self.place.note_packed_bytes(bytes);
            if self.hold_needed().is_ok() {
                self.repack_by(&["-a", "-d"], deadline);
                self.place.note_packed_bytes(self.place.packs().1);
            }
        } else if count > PACKS_MAX {
            self.repack_by(&["--geometric=2", "-d"], deadline);
        }
    }

    fn repack_by(&self, how: &[&str], deadline: Instant) {
        let arguments = ["repack", "--quiet"].into_iter().chain(how.iter().copied());
        let mut invocation = local(Some(self.place.mirror()), arguments, Input::Empty);
        invocation.deadline = Some(deadline);
        let _ = self.runner.run(invocation, &mut |_| {});
    }

    /// Makes refs for the commits that clusters may run, and removes those of others.
    fn hold_needed(&self) -> Result<(), GitError> {
        let needed = self.place.needed();
        let names: Vec<&str> = needed.iter().map(Revision::as_str).collect();
        let held = self.git(["for-each-ref", "--format=%(refname)", NEEDED_REFS], Input::Empty)?;
        let mut input: String = String::from_utf8_lossy(&held)
            .lines()
            .filter(|name| !names.contains(&name.trim_start_matches(NEEDED_REFS)))
            .map(|name| format!("delete {name}\n"))
            .collect();
        for commit in self.commits(&names)?.into_iter().flatten() {
            input += &format!("update {NEEDED_REFS}{commit} {commit}\n");
        }
        self.git(["update-ref", "--stdin"], Input::Bytes(input.into_bytes()))
            .map(drop)
    }
}

impl MirrorLocation {
    /// Remembers commits that clusters run or will run. Failure costs at most a commit of a rewritten history.
    pub(super) fn note_needed(&self, commits: &[&Revision]) {
        let known = self.needed();
        if commits.iter().all(|commit| known.contains(commit)) {
            return;
        }
        let older = known.iter().filter(|known| !commits.contains(known));
        let all = commits.iter().copied().chain(older).take(NEEDED_MAX);
        let text: String = all.map(|commit| format!("{commit}\n")).collect();
        self.note("needed", &text);
    }

    fn needed(&self) -> Vec<Revision> {
        let text = fs::read_to_string(self.beside("needed")).unwrap_or_default();
        text.lines()
            .filter_map(Revision::parse)
            .take(NEEDED_MAX)
            .collect()
    }

    /// Returns how many packs the mirror has, and how many bytes they have together.
    fn packs(&self) -> (usize, u64) {
        let entries = fs::read_dir(self.mirror().join("objects/pack"));
        entries
            .into_iter()
            .flatten()
            .flatten()
            .filter(|entry| entry.path().extension().is_some_and(|end| end == "pack"))
            .filter_map(|entry| entry.metadata().ok())
            .fold((0, 0), |(count, bytes), pack| (count + 1, bytes + pack.len()))
    }

    /// Returns the size of the packs after the last complete repack, or else at the first check.
    fn packed_bytes(&self) -> Option<u64> {
        let text = fs::read_to_string(self.mirror().join("treekeeper-packed")).ok()?;
        text.trim().parse().ok()
    }

    fn note_packed_bytes(&self, bytes: u64) {
        let _ = fs::write(self.mirror().join("treekeeper-packed"), format!("{bytes}\n"));
    }
}
