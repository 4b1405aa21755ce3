//! Tests of a plan's losses, and of their checks by the delete budget and at the first sync of a tree.

use super::*;

/// Returns the nodes of a tree: a root without data and `count` children of it.
fn root_with(root: &str, count: usize) -> Vec<(String, String)> {
    let child = |number| (format!("{root}/n{number:03}"), String::new());
    std::iter::once((root.to_owned(), String::new()))
        .chain((0..count).map(child))
        .collect()
}

fn borrowed(nodes: &[(String, String)]) -> Vec<(&str, &str)> {
    nodes
        .iter()
        .map(|(path, data)| (path.as_str(), data.as_str()))
        .collect()
}

/// Returns the plan that leaves the first `kept` of `count` children of each root.
fn trimmed(roots: &[(&str, usize, usize)]) -> Plan {
    let trees = |kept: fn(&(&str, usize, usize)) -> usize| -> Vec<(String, String)> {
        roots
            .iter()
            .flat_map(|root| root_with(root.0, kept(root)))
            .collect()
    };
    let (wanted, found) = (trees(|root| root.1), trees(|root| root.2));
    diff(
        &desired(&borrowed(&wanted), &[]),
        &live(&borrowed(&found)),
        &DiffOptions::default(),
    )
}

fn numbered(count: usize) -> String {
    let properties: Vec<String> = (0..count).map(|number| format!("\"p{number:03}\":1")).collect();
    format!("{{{}}}", properties.join(","))
}

fn refusal(plan: &Plan, granted: Option<usize>) -> String {
    let over = plan.over_budget(&DeleteBudget::default(), granted);
    let text = |over: &OverBudget| {
        let lines = [vec![over.to_string()], over.details()].concat();
        format!("{} (--allow-delete {})", lines.join("\n  "), over.allowance)
    };
    over.iter().map(text).collect::<Vec<_>>().join("\n")
}

#[test]
fn delete_percentage_limit_applies_per_top_level_znode() {
    // 20 of 21, and 30 of 101: few, or a small part.
    assert_eq!(refusal(&trimmed(&[("/a", 0, 20), ("/b", 70, 100)]), None), "");
    // A large tree beside it does not make 21 of 41 few.
    insta::assert_snapshot!(refusal(&trimmed(&[("/a", 19, 40), ("/b", 900, 900)]), None), @"the plan deletes 52% of /a (21 of 41 znodes); the limit is 30% (--allow-delete 21)");
    // Only a total loss is 100%.
    insta::assert_snapshot!(refusal(&trimmed(&[("/a", 5, 1500)]), None), @"the plan deletes 99% of /a (1495 of 1501 znodes); the limit is 30% (--allow-delete 1495)");
}

#[test]
fn delete_count_limit_applies_to_the_whole_plan() {
    let plan = trimmed(&[("/a", 950, 1_000), ("/b", 949, 1_000)]);
    insta::assert_snapshot!(refusal(&plan, Some(100)), @"
    the plan deletes 101 znodes; the limit is 100
      /b: 51 of 1001 znodes (6%)
      /a: 50 of 1001 znodes (5%) (--allow-delete 101)
    ");
    assert_eq!(refusal(&plan, Some(101)), "");
}

#[test]
fn removed_properties_count_toward_the_delete_limits() {
    let nodes = |counts: [usize; 2]| {
        let [top, below] = counts.map(numbered);
        [("/a".to_owned(), top), ("/a/b".to_owned(), below)]
    };
    let planned = |wanted, found| {
        let (wanted, found) = (nodes(wanted), nodes(found));
        let wanted = desired(&borrowed(&wanted), &[]);
        diff(&wanted, &live(&borrowed(&found)), &DiffOptions::default())
    };
    assert_eq!(refusal(&planned([0, 0], [10, 10]), None), "");
    assert_eq!(refusal(&planned([55, 15], [60, 40]), None), "");
    insta::assert_snapshot!(refusal(&planned([50, 10], [60, 30]), None), @"the plan removes 34% of the properties in /a (30 of 90); the limit is 30% (--allow-delete 30)");
    assert_eq!(refusal(&planned([50, 10], [60, 30]), Some(30)), "");
}

#[test]
fn takeover_losses_are_listed_only_for_never_synced_roots() {
    let wanted = [("/a", r#"{"x":1}"#), ("/b", ""), ("/c", "")];
    let found = [
        ("/a", r#"{"owner":"ops","x":2}"#),
        ("/a/queue", ""),
        ("/a/queue/1", ""),
        ("/b", ""),
        ("/b/old", ""),
        ("/c", "raw"),
    ];
    let plan = diff(&desired(&wanted, &[]), &live(&found), &DiffOptions::default());
    let text = |known: &[&str]| {
        TakeoverLosses::of(&plan, &known.iter().copied().collect())
            .map(|found| [vec![found.to_string()], found.details()].concat().join("\n  "))
    };
    insta::assert_snapshot!(text(&["b"]).unwrap(), @"
    /a and 1 more were never synced by treekeeper and contain 2 znodes and 2 properties that are not in git
      owner of /a
      string_value of /c
      /a/queue
      /a/queue/1
    ");
    insta::assert_snapshot!(text(&["a", "c"]).unwrap(), @"
    /b was never synced by treekeeper and contains 1 znode that is not in git
      /b/old
    ");
    assert_eq!(text(&["a", "b", "c"]), None);
}

#[test]
fn long_takeover_loss_list_is_truncated_with_a_count() {
    let plan = trimmed(&[("/a", 0, 50)]);
    let found = TakeoverLosses::of(&plan, &Default::default()).unwrap();
    let details = found.details();
    assert_eq!((details.len(), details[20].as_str()), (21, "and 30 more"));
    assert_eq!(found.allowance(), 50);
}

#[test]
fn znode_deletes_add_up_across_roots_but_property_removals_do_not() {
    let excessive = |lost| {
        let over = OverBudget {
            lost,
            planned: 150,
            budget: DeleteBudget::default(),
            roots: vec![
                ("a".into(), 80, 1000),
                ("b".into(), 40, 1000),
                ("c".into(), 30, 40),
            ],
            allowance: 150,
            unused_allowances: Vec::new(),
        };
        Vec::from_iter(over.excessive_roots().iter().map(ToString::to_string))
    };
    assert_eq!(excessive(LossKind::Znodes), ["/a", "/c"]);
    assert_eq!(excessive(LossKind::Properties), ["/c"]);
}
