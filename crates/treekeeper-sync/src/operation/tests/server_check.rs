//! The server-side dry run: its transactions, and the meaning of its answers.

use treekeeper_model::Observed;
use treekeeper_model::cluster::StateNode;

use super::*;

fn check_on_server(mut world: World, edit: impl FnOnce(&mut SyncOptions, &mut Context)) -> String {
    let (mut options, mut context) = (options(), context());
    options.mode = Mode::Plan;
    edit(&mut options, &mut context);
    let mut operation = Stepper::new(Operation::sync(options, context).with_server_check(), None);
    let mut answer = Answer::Done;
    let mut asked = Vec::new();
    let receipt = loop {
        let request = operation.next(answer, Timestamp::UNIX_EPOCH);
        asked.push(name(&request));
        if let Request::Done(receipt) = request {
            break receipt;
        }
        answer = match world.answers.front() {
            Some((scripted, _)) if *scripted == name(&request) => world.answers.pop_front().unwrap().1,
            _ => world.answer(request),
        };
    };
    let sent = world
        .commitments
        .first()
        .map(|sent| transactions(sent))
        .unwrap_or_default();
    let mut reported = format!("{}\n{}\n{sent}", asked.join(" "), end(&receipt));
    match receipt.preview.server_check {
        Some(CheckOutcome {
            refusal: Some(refusal),
            ..
        }) => reported.push_str(&format!(
            "{}\nhint: {}\n{}",
            refusal.message(),
            sentence(&refusal.remedy(), Command::Sync),
            refusal.cause.code()
        )),
        Some(found) => reported.push_str(&format!(
            "{} transactions, {} operations, {} not asked",
            found.transactions, found.operations, found.unasked
        )),
        None => reported.push_str("nobody asked"),
    }
    words(&reported)
}

fn three_kinds() -> World {
    World {
        files: vec![("a.zk", "/a\n  v = 2\n  /new\n    /below\n")],
        live: live(&[
            ("/a", "{\"v\":1}"),
            ("/a/old", ""),
            ("/a/old/below", ""),
            ("/a/z", ""),
        ]),
        ..World::new()
    }
}

/// Limits under which each change is a batch of its own.
fn tiny(_: &mut SyncOptions, context: &mut Context) {
    context.batch_limits.transaction_operations_max = 6;
    context.batch_limits.batch_bytes_max = 1;
}

fn rejected(transaction: usize, operation: usize, cause: OpFault) -> (&'static str, Answer) {
    let verdict = ServerCheckAnswer::Rejected {
        transaction,
        operation: Some(operation),
        cause,
    };
    ("check", Answer::ServerChecked(verdict))
}

#[test]
fn server_check_sends_the_real_transaction_without_taking_the_lock() {
    insta::assert_snapshot!(check_on_server(three_kinds(), |_, _| {}), @r#"
    read fetch relate files read observe files check read done
    planned
    transaction 0
      set /hosts {"version":"NEW"} @3
      set /treekeeper/state Clean 0/0 at NEW from none to none, outcomes ["5555"] @5
      create /a/new {}
      create /a/new/below {}
      set /a {"v":2} @7
      delete /a/z @7
      delete /a/old/below @7
      delete /a/old @7
      create /treekeeper/history/0000000005 sync of NEW from OLD: 2 created, 1 changed, 3 deleted
    1 transactions, 9 operations, 0 not asked
    "#);
}

#[test]
fn server_check_tests_independent_batches_and_checks_acls_for_the_rest() {
    insta::assert_snapshot!(check_on_server(three_kinds(), tiny), @r#"
    read fetch relate files read observe files check access read done
    planned
    transaction 0
      set /hosts {"version":false} @3
      set /treekeeper/state Applying 0/6 at OLD from "OLD" to NEW, outcomes [] @5
      create /treekeeper/history/0000000005 sync of NEW from OLD: 2 created, 1 changed, 3 deleted
    transaction 1
      create /a/new {}
    transaction 2
      set /a {"v":2} @7
    transaction 3
      delete /a/z @7
    transaction 4
      delete /a/old/below @7
    5 transactions, 7 operations, 2 not asked
    "#);
}

#[test]
fn server_check_of_a_first_sync_assumes_the_state_znodes_exist() {
    let world = World {
        readings: VecDeque::from([ClusterReading {
            hosts_node: None,
            hosts: Vec::new(),
            state: Observed::Known(StateNode::Absent),
            history: None,
            denied: Vec::new(),
            is_state_gone: false,
            ..ClusterReading::never_synced()
        }]),
        ..World::new()
    };
    insta::assert_snapshot!(check_on_server(world, |_, _| {}), @r#"
    read fetch files read observe check read done
    planned
    transaction 0
      set /hosts {"version":"NEW"} @0
      set /treekeeper/state Clean 0/0 at NEW from none to none, outcomes ["5555"] @0
      set /treekeeper/roots {"roots":["a"],"orphans":[]} @0
      set /a {"v":2} @7
      create /treekeeper/history/0000000001 sync of NEW from initial: 0 created, 1 changed, 0 deleted
    1 transactions, 5 operations, 0 not asked
    "#);
}

#[test]
fn server_check_reports_the_rejected_operation_and_its_path() {
    let reported = |cause: OpFault| {
        let mut world = three_kinds().answers([rejected(0, 5, cause)]);
        world.denied = vec![Denial::of(Right::DeleteIn, &ZnodePath::parse("/a").unwrap())];
        let reported = check_on_server(world, |_, _| {});
        let (_, end) = reported.split_once("the server").unwrap();
        format!("the server{end}")
    };
    insta::assert_snapshot!(reported(OpFault::NotEmpty), @"
    the server would refuse the plan: deleting /a/z: the znode has children
    hint: the znode was modified after the tree was read; run the same command again
    not-empty
    ");
    insta::assert_snapshot!(reported(OpFault::NoAuth), @"
    the server would refuse the plan: ZooKeeper denies deleting in /a
    hint: grant the permission to treekeeper's identity, or configure an authorized identity in [auth]
    no-auth
    ");
    insta::assert_snapshot!(reported(OpFault::Quota), @"
    the server would refuse the plan: deleting /a/z: a quota would be exceeded
    hint: raise the quota: `zkCli.sh listquota PATH` shows it, and `zkCli.sh setquota` sets it
    quota
    ");
    insta::assert_snapshot!(reported(OpFault::InvalidAcl), @"
    the server would refuse the plan: deleting /a/z: the ACL is invalid
    hint: check `acl` in [auth] and [acl.principals]: the server does not recognize one of the schemes or ids
    invalid-acl
    ");
    insta::assert_snapshot!(reported(OpFault::Other("it has a headache".to_owned())), @"
    the server would refuse the plan: deleting /a/z: it has a headache
    hint: `treekeeper doctor` checks the server
    other
    ");
    let unprepared = ServerCheckAnswer::Unprepared(path("/treekeeper"), OpFault::NoAuth);
    let world = three_kinds().answers([("check", Answer::ServerChecked(unprepared))]);
    let reported = check_on_server(world, |_, _| {});
    insta::assert_snapshot!(reported.split_once("the server").unwrap().1, @"
     would refuse the plan: creating /treekeeper: permission denied by the ACL
    hint: grant the permission to treekeeper's identity, or configure an authorized identity in [auth]
    no-auth
    ");
}

#[test]
fn empty_plan_skips_the_server_check() {
    let world = World {
        readings: VecDeque::from([cluster(&format!("{{\"version\":\"{NEW}\"}}"), {
            let mut state = clean();
            state.commit = Some(revision(NEW));
            state
        })]),
        live: live(&[("/a", "{\"v\":2}")]),
        ..World::new()
    };
    insta::assert_snapshot!(check_on_server(world, |_, _| {}), @"
    read fetch files read observe done
    planned
    0 transactions, 0 operations, 0 not asked
    ");
}
