//! The rules of watches and promotion, case by case.

use std::sync::Arc;
use std::time::Duration;

use insta::assert_snapshot;
use jiff::Timestamp;
use jiff::civil::{Weekday, time};
use jiff::tz::{TimeZone, offset};
use treekeeper_model::cluster::{ClusterReading, ClusterState, LockStyle, Pin, StateNode};
use treekeeper_model::record::Record;
use treekeeper_model::{DataVersion, Observed, Revision};
use treekeeper_sync::gate::Recurrence;

use super::*;

const RULES: WatchRules = WatchRules {
    every: Duration::from_secs(10),
    period: Duration::from_secs(30),
    soak: Duration::from_secs(60),
    failures: 2,
    on_failure: OnFailure::Rollback,
    timeout: Some(Duration::from_secs(90_000)),
};

fn commit(digit: char) -> Revision {
    Revision::parse(&digit.to_string().repeat(40)).unwrap()
}

/// Seconds after a Monday's midnight in UTC.
fn at(seconds: i64) -> Timestamp {
    "2026-01-05T00:00:00Z".parse::<Timestamp>().unwrap() + jiff::SignedDuration::from_secs(seconds)
}

fn reading(digit: char, tree: char, is_pinned: bool) -> ClusterReading {
    let mut state = ClusterState::initial(LockStyle::default(), "ada", "");
    (state.commit, state.tree_sha256) = (Some(commit(digit)), Some(tree.to_string()));
    state.pinned = is_pinned.then(|| Pin {
        reason: None,
        commit: commit(digit),
        by: "ada".to_owned(),
        at: String::new(),
    });
    ClusterReading {
        state: Observed::Known(StateNode::Present(Box::new(state), DataVersion(0))),
        ..ClusterReading::never_synced()
    }
}

fn check(ledger: &mut Ledger, result: Result<(), &str>, seconds: impl IntoIterator<Item = i64>) {
    for second in seconds {
        ledger.note_hosts(&HostsState::Converged, &RULES);
        let since_last = ledger.last_check().map(|last| at(second).duration_since(last));
        let times = CheckTimes {
            now: at(second),
            took: Duration::ZERO,
            since_last: since_last.and_then(|it| it.try_into().ok()).unwrap_or_default(),
        };
        ledger.note_check(result, &HostsState::Converged, &RULES, times);
    }
}

/// Plays words: a commit is deployed, and then passes (`+`), fails (`!`), or is pinned by a rollback (`<`).
fn ledger(story: &str) -> Ledger {
    let mut ledger = Ledger::default();
    for word in story.split_whitespace() {
        let digit = word.chars().next().unwrap();
        ledger.follow(&reading(digit, digit, word.ends_with('<')), false, at(0));
        match &word[1..] {
            "+" => check(&mut ledger, Ok(()), (0..=60).step_by(10)),
            "!" => check(&mut ledger, Err("it is down"), [0, 10]),
            _ => {}
        }
    }
    ledger
}

/// Returns dev and prod with these stories, on a branch from 1 to `tip`.
fn fleet(tip: char, dev: &[&str], prod: &[&str]) -> Facts {
    let stage = |name: &str| Stage {
        name: name.to_owned(),
        timeout: Duration::from_secs(900),
        ..Stage::default()
    };
    let member = |stage: usize, (index, story): (usize, &&str)| Member {
        recurrences: Default::default(),
        has_section: true,
        stops: None,
        name: format!("{}-{}", ["dev", "prod"][stage], index + 1),
        stage: Some(stage),
        health: ClusterHealth {
            ledger: Arc::new(ledger(story)),
            ..ClusterHealth::default()
        },
        unavailable: None,
        audience: 0,
        verdict_seen_at: None,
        trees: Arc::new(
            ('1'..=tip)
                .map(|digit| (commit(digit), Some(digit.to_string())))
                .collect(),
        ),
    };
    let members = dev.iter().enumerate().map(|it| member(0, it));
    Facts {
        stages: [stage("dev"), stage("prod")].into(),
        members: members
            .chain(prod.iter().enumerate().map(|it| member(1, it)))
            .collect(),
        branch: Arc::new(Branch::new(('1'..=tip).rev().map(commit).collect())),
        divergences: Arc::default(),
    }
}

fn prod(facts: &mut Facts) -> &mut Stage {
    &mut Arc::make_mut(&mut facts.stages)[1]
}

fn aims(facts: &Facts, second: i64) -> String {
    let targets = (0..2).flat_map(|stage| facts.decide(stage, at(second)).targets);
    let line = |(name, target): (String, SyncTarget)| match target.wait {
        Some(wait) => format!("{name}: {:.1}, but {wait}", target.commit),
        None => format!("{name}: {:.1}", target.commit),
    };
    targets.map(line).collect::<Vec<_>>().join("; ")
}

fn grant(facts: &mut Facts, grant: Grant, digit: char) -> Result<(), CommitActionError> {
    let approval = facts.approval(1, grant, &commit(digit), "ada", at(0))?;
    let admitted = facts.members.iter_mut().filter(|member| member.stage == Some(1));
    admitted.for_each(|member| Arc::make_mut(&mut member.health.ledger).approve(approval.clone()));
    Ok(())
}

#[test]
fn a_stage_keeps_its_commit_until_it_passes_fails_or_times_out() {
    assert_eq!(aims(&fleet('3', &["1+ 2"], &["1+"]), 899), "");
    assert_eq!(aims(&fleet('3', &["1+ 2"], &["1+"]), 900), "dev-1: 3");
    assert_eq!(aims(&fleet('3', &["1+ 2+"], &["1+"]), 0), "dev-1: 3; prod-1: 2");
    let mut rolled_back = fleet('3', &["1+ 2! 1"], &["1+"]);
    assert_eq!(aims(&rolled_back, 0), "", "it may bring the failed change back");
    let comparisons = rolled_back.missing_comparisons(&rolled_back.members[0]);
    rolled_back.members[0].recurrences = Arc::new(comparisons.into_iter().map(|it| (it, None)).collect());
    assert_eq!(aims(&rolled_back, 0), "dev-1: 3");
    assert_eq!(aims(&fleet('3', &["1+ 2+", "1+"], &["1+"]), 0), "dev-2: 2");
    assert_eq!(
        fleet('3', &["1+ 2"], &["1+"]).decide(0, at(0)).expires_at,
        Some(at(900))
    );
}

#[test]
fn deployment_from_a_fast_clock_does_not_extend_the_timeout() {
    let mut facts = fleet('3', &["1+ 2"], &["1+"]);
    Arc::make_mut(&mut facts.members[0].health.ledger).verdicts[1].since = at(36_000);
    facts.members[0].verdict_seen_at = Some(at(0));
    assert_eq!(aims(&facts, 899), "");
    assert_eq!(aims(&facts, 900), "dev-1: 3");
}

#[test]
fn stage_that_has_admitted_a_newer_commit_does_not_wait_for_the_older_one_again() {
    let mut facts = fleet('4', &["1+ 2+", "1+"], &["1+"]);
    assert_eq!(facts.decide(0, at(0)).commit, Some(commit('2')));
    Arc::make_mut(&mut facts.members[0].health.ledger).admitted = vec![commit('2'), commit('3')];
    assert_eq!(facts.decide(0, at(0)).commit, Some(commit('4')));
}

#[test]
fn passed_commit_gets_no_warning_for_a_change_that_failed_elsewhere() {
    let mut facts = fleet('3', &["1+ 2! 1", "1+ 2+ 3+"], &["1+"]);
    let recurrence = Recurrence {
        is_whole: true,
        changes: vec!["the change".to_owned()],
    };
    let comparisons = facts.missing_comparisons(&facts.members[0]).into_iter();
    facts.members[0].recurrences = Arc::new(comparisons.map(|it| (it, Some(recurrence.clone()))).collect());

    assert!(facts.rejection(0, &commit('3')).is_some());
    assert_eq!(facts.rejection_warning(0, &commit('3')), None);
    assert!(facts.rejection_warning(0, &commit('2')).is_some());
}

/// Returns a fleet after a force push, whose mirror lacks the removed commits.
fn rewritten_elsewhere(branch: &str, dev: &str, prod: &[&str]) -> Facts {
    let mut facts = fleet('5', &[dev], prod);
    facts.branch = Arc::new(Branch::new(branch.chars().map(commit).collect()));
    facts
}

/// Returns a fleet after a force push. The ancestors of a removed commit are the commits with lower digits.
fn rewritten(branch: &str, dev: &str, prod: &[&str]) -> Facts {
    let mut facts = rewritten_elsewhere(branch, dev, prod);
    for place in 0..facts.members.len() {
        for (removed, tip) in facts.missing_divergences(&facts.members[place]) {
            let newer = branch.chars().map(commit).filter(|it| *it > removed).collect();
            facts.note_divergence(removed, Divergence { tip, newer });
        }
    }
    facts
}

#[test]
fn force_push_reverts_a_stage_only_if_the_branch_was_rewound() {
    let aims = |branch, dev, prod| aims(&rewritten(branch, dev, prod), 0);
    assert_eq!(aims("421", "1+ 2+ 3+", &["1+ 3+"]), "dev-1: 4");
    assert_eq!(aims("421", "1+ 2+ 3+ 4+", &["1+ 3+"]), "prod-1: 4");
    assert_eq!(aims("5421", "1+ 2+ 3+ 4+ 5", &["1+ 3+"]), "prod-1: 4");
    assert_eq!(aims("21", "1+ 2+ 3+ 2", &["1+ 3+"]), "prod-1: 2");
    // The removed commit was promoted past dev.
    assert_eq!(aims("421", "1+ 2+", &["1+ 3+"]), "dev-1: 4");
    // One cluster of the stage never had the removed commit.
    assert_eq!(aims("421", "1+ 2+ 3+", &["1+ 2+ 3+", "1+ 2+"]), "dev-1: 4");
}

#[test]
fn ancestor_of_a_removed_commit_does_not_count_whenever_it_passed() {
    let mut facts = rewritten("421", "1+ 2+", &["1+ 3+"]);
    Arc::make_mut(&mut facts.members[0].health.ledger).verdicts[1].since = at(36_000);
    assert_eq!(aims(&facts, 0), "dev-1: 4");

    // An incomplete sync of the removed commit counts like its deployment.
    let mut facts = rewritten("421", "1+ 2+", &["1+", "1+"]);
    facts.members[1].health.applying = Some(commit('3'));
    assert_eq!(aims(&facts, 0), "dev-1: 4; prod-1: 3");
}

#[test]
fn only_the_tip_counts_if_the_mirror_lacks_the_removed_commit() {
    let aims = |dev| aims(&rewritten_elsewhere("5421", dev, &["1+ 3+"]), 0);
    assert_eq!(aims("1+ 2+ 3+ 4+ 5"), "");
    assert_eq!(aims("1+ 2+ 3+ 4+ 5+"), "prod-1: 5");
}

#[test]
fn force_push_cancels_the_grants_of_the_removed_commits_ancestors() {
    for kind in [Grant::Approve, Grant::Promote] {
        let mut before = fleet('3', &["1+ 2+"], &["1+"]);
        prod(&mut before).needs_approval = true;
        let approval = before.approval(1, kind, &commit('2'), "ada", at(36_000)).unwrap();

        let mut facts = rewritten("421", "1+ 2+ 3+ 4+", &["1+ 2+ 3+"]);
        prod(&mut facts).needs_approval = true;
        Arc::make_mut(&mut facts.members[1].health.ledger).approve(approval);
        assert_eq!(aims(&facts, 9), "prod-1: 4, but stage prod requires an approval");
        assert_eq!(
            grant(&mut facts, kind, '2').unwrap_err().to_string(),
            "the commit may be older than the deployed commit 333333333333, which a force push has removed"
        );
    }
}

#[test]
fn approval_from_a_fast_clock_keeps_no_turn_for_a_cluster_that_lacks_it() {
    let mut facts = fleet('2', &["1+ 2+"], &["1+", "1+"]);
    prod(&mut facts).needs_approval = true;
    prod(&mut facts).max_parallel = Some(1);
    let approval = facts.approval(1, Grant::Approve, &commit('2'), "ada", at(36_000));
    Arc::make_mut(&mut facts.members[2].health.ledger).approve(approval.unwrap());
    assert!(aims(&facts, 0).ends_with("prod-2: 2"));
    assert!(aims(&facts, 36_001).ends_with("other clusters are ahead in the queue"));
}

#[test]
fn unreachable_cluster_does_not_count_as_passed() {
    let mut facts = fleet('2', &["1+ 2+", "1+ 2+"], &["1+"]);
    facts.members[1].unavailable = Some(Unavailable::Unreachable("down".to_owned()));
    assert_eq!(aims(&facts, 0), "");
}

#[test]
fn failed_or_rolled_back_commit_is_not_promoted_further() {
    assert_eq!(aims(&fleet('2', &["1+ 2+ 1<"], &["1+"]), 0), "");
    assert_eq!(aims(&fleet('3', &["1+ 2+ 3+ 1<"], &["1+"]), 0), "");
    assert_eq!(aims(&fleet('2', &["1+ 2! 1", "1+"], &["1+"]), 0), "");
    assert_eq!(aims(&fleet('3', &["1+ 2+ 1< 3+"], &["1+"]), 0), "prod-1: 3");
    // Nor does prod try an older commit instead of the one that failed in it.
    assert_eq!(aims(&fleet('3', &["1+ 2+ 3+"], &["1+ 3! 1", "1+"]), 0), "");
}

#[test]
fn a_verdict_names_the_target_of_the_last_rollback() {
    let ledger = ledger("1+ 2+ 3! 2 1<");
    assert_snapshot!(ledger.latest().unwrap().sentence(), @"333333333333 failed and was rolled back to 111111111111: it is down");
}

#[test]
fn approval_admits_only_a_newer_commit_that_passed_the_previous_stage() {
    let mut facts = fleet('5', &["1+ 2+ 3+ 4+ 5"], &["1+ 2+"]);
    assert_eq!(
        grant(&mut facts, Grant::Approve, '3'),
        Err(CommitActionError::NotRequired)
    );
    prod(&mut facts).needs_approval = true;
    assert_eq!(aims(&facts, 0), "prod-1: 4, but stage prod requires an approval");
    assert_snapshot!(grant(&mut facts, Grant::Approve, '5').unwrap_err(), @"the commit has not passed stage dev");
    assert_eq!(
        grant(&mut facts, Grant::Approve, '2'),
        Err(CommitActionError::NotNewer)
    );
    assert_eq!(
        grant(&mut facts, Grant::Approve, '1'),
        Err(CommitActionError::NotNewer)
    );
    grant(&mut facts, Grant::Approve, '3').unwrap();
    assert_eq!(aims(&facts, 0), "prod-1: 3");
}

#[test]
fn approval_stored_in_another_cluster_is_ignored() {
    let mut facts = fleet('2', &["1+ 2+"], &["1+", "1+"]);
    prod(&mut facts).needs_approval = true;
    let approval = facts
        .approval(1, Grant::Approve, &commit('2'), "ada", at(0))
        .unwrap();
    for member in &mut facts.members[..2] {
        Arc::make_mut(&mut member.health.ledger).approve(approval.clone());
    }
    assert_eq!(
        aims(&facts, 0),
        "prod-1: 2; prod-2: 2, but stage prod requires an approval"
    );
}

#[test]
fn manual_promotion_skips_gates_until_the_commit_fails() {
    let mut facts = fleet('3', &["1+ 3! 1"], &["1+ 2"]);
    prod(&mut facts).needs_approval = true;
    prod(&mut facts).calendar.freezes = vec![Freeze {
        from: at(0),
        until: at(9_000),
        reason: None,
    }];
    grant(&mut facts, Grant::Promote, '3').unwrap();
    assert_eq!(aims(&facts, 0), "prod-1: 3");
    let own = Arc::make_mut(&mut facts.members[1].health.ledger);
    own.follow(&reading('3', '3', false), false, at(0));
    check(own, Err("it is down"), [0, 10]);
    own.follow(&reading('1', '1', false), false, at(0));
    assert_eq!(aims(&facts, 0), "");
    grant(&mut facts, Grant::Promote, '3').unwrap();
    assert_eq!(aims(&facts, 0), "prod-1: 3");
}

#[test]
fn manual_sync_is_subject_to_the_promotion_gates() {
    let facts = fleet('4', &["1+ 2+ 3+ 4"], &["1+"]);
    let asked = |digit: Option<char>| {
        let target = facts
            .sync_target(&facts.members[1], digit.map(commit).as_ref(), at(0))
            .unwrap();
        format!(
            "{:.1} {}",
            target.commit,
            target.wait.map(|wait| wait.to_string()).unwrap_or_default()
        )
    };
    assert_eq!([None, Some('1'), Some('3')].map(asked), ["3 ", "1 ", "3 "]);
    assert_eq!(asked(Some('4')), "4 the commit has not passed stage dev");
    assert_eq!(
        asked(Some('2')),
        "2 stage prod targets another commit, 333333333333"
    );
    assert_eq!(asked(Some('9')), "9 the commit is not on the branch");
}

#[test]
fn max_parallel_counts_busy_clusters_and_skips_unreachable_clusters() {
    let mut facts = fleet('2', &["1+ 2+"], &["1+", "1+", "1+ 2", "1+ 2+"]);
    prod(&mut facts).max_parallel = Some(2);
    assert!(
        aims(&facts, 0).starts_with("prod-1: 2; prod-2: 2, but the stage limits parallel deployments to 2")
    );
    facts.members[1].unavailable = Some(Unavailable::Unreachable("down".to_owned()));
    assert!(aims(&facts, 0).ends_with("; prod-2: 2"));
}

#[test]
fn cluster_approved_first_still_waits_for_its_turn() {
    let mut facts = fleet('2', &["1+ 2+"], &["1+", "1+"]);
    (prod(&mut facts).needs_approval, prod(&mut facts).max_parallel) = (true, Some(1));
    let unapproved = facts.members[1].clone();
    grant(&mut facts, Grant::Approve, '2').unwrap();
    facts.members[1] = unapproved;
    assert!(aims(&facts, 1).ends_with("other clusters are ahead in the queue"));
    assert!(aims(&facts, 15).ends_with("prod-2: 2"));
}

#[test]
fn windows_use_their_time_zone_and_are_postponed_by_freezes() {
    let zone = TimeZone::fixed(offset(1));
    let window = |days: &[Weekday], from, to| Window {
        days: days.to_vec(),
        from: time(from, 0, 0, 0),
        to: time(to, 0, 0, 0),
        zone: zone.clone(),
    };
    let opens = |calendar: &Calendar, hour: i64| {
        calendar
            .opens_at(at(hour * 3_600))
            .duration_since(at(0))
            .as_hours()
    };
    let mut calendar = Calendar {
        windows: vec![window(&[Weekday::Monday], 9, 16)],
        freezes: Vec::new(),
    };
    assert_eq!([0, 8, 14, 15].map(|hour| opens(&calendar, hour)), [8, 8, 14, 176]);
    calendar.freezes.push(Freeze {
        from: at(0),
        until: at(86_400),
        reason: None,
    });
    assert_eq!(opens(&calendar, 0), 176);
    let night = Calendar {
        windows: vec![window(&[Weekday::Sunday], 22, 4)],
        freezes: Vec::new(),
    };
    assert_eq!([2, 3].map(|hour| opens(&night, hour)), [2, 165]);

    let mut facts = fleet('2', &["1+ 2+"], &["1+"]);
    prod(&mut facts).calendar = night;
    assert_eq!(
        aims(&facts, 10_800),
        "prod-1: 2, but the next deployment window opens at 2026-01-11T21:00:00Z"
    );
    assert_eq!(facts.decide(1, at(10_800)).expires_at, Some(at(165 * 3_600)));
}

#[test]
fn time_without_health_checks_does_not_count_toward_the_soak() {
    let mut ledger = ledger("1");
    check(&mut ledger, Ok(()), [0, 10, 9_000]);
    assert_eq!(
        ledger.verdicts[0].sentence(),
        "111111111111 is healthy, with 40s remaining"
    );
    check(&mut ledger, Err("it is down"), [9_010]);
    check(&mut ledger, Ok(()), [9_020, 9_030, 9_040, 9_050]);
    assert_eq!(ledger.verdicts[0].state, VerdictState::Watching);
    check(&mut ledger, Ok(()), [9_060]);
    assert_eq!(ledger.verdicts[0].state, VerdictState::Passed);
}

#[test]
fn commit_without_changes_needs_only_the_remaining_soak() {
    let after = |story: &str, checked: &[i64], has_changed_acls| {
        let mut ledger = ledger(story);
        check(&mut ledger, Ok(()), checked.to_vec());
        ledger.follow(&reading('2', '1', false), has_changed_acls, at(20));
        ledger.note_hosts(&HostsState::Converged, &RULES);
        ledger.verdicts[1].sentence()
    };
    assert_eq!(after("1+", &[], false), "222222222222 has passed");
    assert_eq!(
        after("1", &[0, 10, 20], false),
        "222222222222 is healthy, with 40s remaining"
    );
    assert_eq!(after("1!", &[], false), "222222222222 has not been checked yet");
    assert_eq!(after("1+", &[], true), "222222222222 has not been checked yet");
}

#[test]
fn rollback_targets_the_last_passed_commit_and_is_never_rolled_back() {
    let failed = ledger("1+ 2+ 3 4!");
    assert_eq!(failed.last_good(), Some(&commit('2')));
    assert_eq!(
        failed.due(&HostsState::Converged, &RULES, at(20)),
        WatchStep::Response(0)
    );
    for (story, due) in [
        ("1+ 2+ 3 4! 2", WatchStep::CheckIn(Duration::ZERO)),
        ("1+ 3 4! 3!", WatchStep::Nothing),
    ] {
        assert_eq!(ledger(story).due(&HostsState::Converged, &RULES, at(20)), due);
    }
    let mut adopted = Ledger::first(&reading('1', '1', false));
    ['1', '2']
        .into_iter()
        .for_each(|digit| adopted.follow(&reading(digit, digit, false), false, at(0)));
    assert_eq!(adopted.last_good(), Some(&commit('1')));
}

#[test]
fn rollback_to_a_commit_without_a_verdict_rejects_only_the_undone_commits() {
    let after = |story: &str, target: char, undone: Option<&str>| {
        let mut ledger = ledger(story);
        if let Some(undone) = undone {
            ledger.start_rollback(&commit(target), &undone.chars().map(commit).collect());
        }
        ledger.follow(&reading(target, target, true), false, at(0));
        assert_eq!(ledger.rollback, None);
        let word = |it: &Verdict| format!("{:.1} {:?}", it.commit, it.state);
        Vec::from_iter(ledger.verdicts.iter().map(word)).join(", ")
    };
    assert_snapshot!(after("1+ 3+ 5+", '2', Some("345")), @"1 Passed, 2 Watching, 3 RolledBack, 5 RolledBack");
    assert_snapshot!(after("1+ 3+ 1<", '2', Some("")), @"1 Passed, 3 RolledBack, 2 Watching");
    assert_snapshot!(after("1+ 3+", '2', None), @"2 Watching, 1 RolledBack, 3 RolledBack");
}

#[test]
fn full_ledger_keeps_the_last_passed_commit() {
    let mut ledger = ledger("1+");
    for number in 0..300 {
        let mut next = reading('2', '2', false);
        if let Observed::Known(StateNode::Present(state, _)) = &mut next.state {
            state.commit = Revision::parse(&format!("{number:040x}"));
        }
        ledger.follow(&next, false, at(0));
    }
    assert_eq!(
        (ledger.verdicts.len(), ledger.last_good()),
        (100, Some(&commit('1')))
    );
    assert_eq!(
        serde_json::from_slice::<Ledger>(&ledger.to_bytes()).unwrap(),
        ledger
    );
}

mod failing_closed;
mod incidents;
