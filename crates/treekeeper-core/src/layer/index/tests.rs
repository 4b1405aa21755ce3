//! The law of excerpts: a commit that is read as a change to another one means what all its files mean.

use proptest::prelude::*;

use super::*;
use crate::layer::chunks::tests::{rules, shown, texts};
use crate::layer::evaluate;
use crate::model::{Layers, Overlay};

const NAMES: [&str; 5] = ["base/a.zk", "base/b.zk", "base/o.zkx", "prod/a.zk", "prod/o.zkx"];
const HEADS: [&str; 9] = [
    "/a",
    "/b",
    "/c : kind",
    "/d",
    "/e",
    "/a/p",
    "//b/p",
    "/a/p/q",
    "/ 'f g'",
];
const BODIES: [&str; 9] = [
    "",
    "  x = 1\n",
    "  x = 2\n# a comment\n",
    "  y -> /a\n  /p\n    z => /b x\n",
    "  /q\n    x = 3\n",
    "  x = '''\n/a\n'''\n",
    "  x = '''\n/a\n  y = 1\n/z\n'''\n",
    "  x = '''\n",
    "x = 1\n",
];

/// A valid commit.
struct Known {
    files: Vec<SourceFile>,
    index: Index,
    desired: DesiredTree,
}

impl Known {
    fn read(files: &[SourceFile], rules: &Rules) -> Option<Known> {
        let Evaluated { desired, steps } = evaluate(files.to_vec(), rules).ok()?;
        let indexed = files.iter().map(IndexedFile::of).collect::<Option<_>>()?;
        let (files, index) = (files.to_vec(), Index::new(indexed, steps));
        Some(Known {
            files,
            index,
            desired,
        })
    }

    /// Returns the commit of other files, and the text that was evaluated for it.
    fn revise(&self, files: &[SourceFile], rules: &Rules) -> Option<(Known, String)> {
        let place = |file: &SourceFile| self.files.iter().position(|old| old.name == file.name);
        let before: Vec<_> = files.iter().map(place).collect();
        let changed = files.iter().cloned().enumerate();
        let changed = changed.filter(|(_, file)| !self.files.contains(file));
        let revised = self.index.revise(&before, &changed.collect())?;
        let excerpt = |place: usize| revised.excerpt(place, files[place].clone());
        let excerpts: Vec<_> = revised.needed().into_iter().map(excerpt).collect::<Option<_>>()?;
        let text = excerpts
            .iter()
            .map(|file| String::from_utf8_lossy(&file.bytes))
            .collect();
        let part = evaluate(excerpts, rules).ok()?;
        let (index, desired) = revised.finish(self.desired.clone(), &part, rules)?;
        let files = files.to_vec();
        Some((
            Known {
                files,
                index,
                desired,
            },
            text,
        ))
    }

    fn meaning(&self) -> String {
        let DesiredTree { tree, roots, .. } = &self.desired;
        format!("{:?} {roots:?} {}", shown(tree), tree.len())
    }
}

/// Returns the files with these texts; one without text is absent.
fn files(texts: &[impl AsRef<str>]) -> Vec<SourceFile> {
    let all = NAMES.iter().zip(texts).map(|(name, text)| SourceFile {
        name: (*name).to_owned(),
        bytes: text.as_ref().into(),
    });
    all.filter(|file| !file.bytes.is_empty()).collect()
}

/// Returns commits: each replaces some thirds of files.
fn commits() -> impl Strategy<Value = Vec<Vec<(usize, usize, String)>>> {
    let node = (
        prop::sample::select(&HEADS[..]),
        prop::sample::select(&BODIES[..]),
    );
    let section = prop_oneof![
        12 => node.prop_map(|(head, body)| format!("{head}\n{body}")),
        4 => Just(String::new()),
        1 => Just(" /indented\n".to_owned()),
        1 => texts(),
    ];
    prop::collection::vec(
        prop::collection::vec((0..NAMES.len(), 0..3_usize, section), 1..3),
        1..60,
    )
}

proptest! {
    #![proptest_config(ProptestConfig { cases: 1_000, ..ProptestConfig::default() })]

    #[test]
    fn a_revised_commit_means_what_its_files_mean(
        commits in commits(),
        limited in prop::option::of(rules()),
        overlay in prop::sample::select(vec![Overlay::Merge, Overlay::Replace]),
    ) {
        let is_limited = limited.is_some();
        let rules = Rules { overlay, layers: Layers::of_path("base:prod"), ..limited.unwrap_or_default() };
        let mut valid: [[String; 3]; NAMES.len()] = Default::default();
        let mut known = Known::read(&[], &rules).unwrap();
        for edits in commits {
            let mut edited = valid.clone();
            for (file, third, text) in edits {
                edited[file][third] = text;
            }
            let files = files(&edited.each_ref().map(|thirds| thirds.concat()));
            let complete = Known::read(&files, &rules);
            let revised = known.revise(&files, &rules).map(|(revised, _)| revised);
            // Near a limit it may leave the decision to the complete files.
            if revised.is_some() || !is_limited {
                prop_assert_eq!(revised.as_ref().map(Known::meaning), complete.as_ref().map(Known::meaning));
            }
            if let Some(next) = revised.or(complete) {
                (known, valid) = (next, edited);
            }
        }
    }
}

#[test]
fn only_the_sections_of_changed_znodes_are_evaluated() {
    let rules = Rules::default();
    let with = |overlay| files(&["/a\n  x = 1\n/b\n  x = 2\n", "/c\n", overlay]);
    let known = Known::read(&with("/b\n  y = 1\n/c\n  y = 1\n"), &rules).unwrap();
    let (next, text) = known.revise(&with("/b\n  y = 2\n/c\n  y = 1\n"), &rules).unwrap();
    assert_eq!(text, "/b\n  x = 2\n/b\n  y = 2\n");
    assert_eq!(
        next.desired.tree.places_in(&known.desired.tree),
        [Some(0), None, Some(2)]
    );
}

#[test]
fn the_only_znode_of_a_file_changes_with_that_file_alone() {
    let rules = Rules::default();
    let known = Known::read(&files(&["/a\n  x = 1\n", "/b\n"]), &rules).unwrap();
    let (_, text) = known.revise(&files(&["/a\n  x = 2\n", "/b\n"]), &rules).unwrap();
    assert_eq!(text, "/a\n  x = 2\n");
}

#[test]
fn a_file_cannot_pass_its_limit_of_steps_one_commit_at_a_time() {
    let rules = Rules::default();
    let (mut known, mut text) = (Known::read(&[], &rules).unwrap(), String::new());
    let is_refused = (0..1_000).any(|number| {
        text += &format!("/n{number}\n  x = [0] * 9000\n");
        known
            .revise(&files(&[&text]), &rules)
            .map(|(next, _)| known = next)
            .is_none()
    });
    assert!(is_refused && known.desired.tree.len() > 1);
    assert!(Known::read(&known.files, &rules).is_some());
    // The last expression of a file may overdraw.
    text += "/last\n  x = [0] * 9000\n";
    assert!(Known::read(&files(&[text]), &rules).is_none());
}
