//! Webhooks by the thousand, and somebody who undoes every heal: neither makes a daemon work more than it should.

use std::sync::atomic::{AtomicBool, Ordering};
use std::time::{Duration, Instant};

use treekeeper_testkit::launcher::Ensemble;
use treekeeper_testkit::repository::Repository;
use treekeeper_testkit::waiting::{side_by_side, wait};
use treekeeper_testkit::wire::client::Client;

use crate::bugs::Binary;
use crate::journal;
use crate::look::HOSTS;
use crate::replay::{self, Rules};
use crate::replica::Replica;
use crate::servers::SESSION;
use crate::shapes;
use crate::syncers::EndAll;
use crate::tally::Tally;
use crate::tree::TREE_FILE;

const HOOKS_A_MINUTE: usize = 10_000;
/// How many looks a minute of them may cause.
const LOOKS_A_MINUTE: usize = 31;
/// How often one change may be healed within an hour.
const HEALS_MAX: usize = 3;
const SENDERS: usize = 4;
/// Nothing but hooks and watches can be the reason of a look.
const SCHEDULE: &str = "poll = \"1h\"\nrescan = \"1h\"\ndrift = \"heal\"\n";
/// What somebody insists on.
const FOUGHT: &str = "/app/same-0";
const WISH: &[u8] = b"{\"mine\": true}";

/// Sends so many hooks to two replicas while somebody fights the healer, and checks what that caused.
pub fn run(binary: &Binary, servers: &Ensemble, hooks: usize, tally: &Tally) {
    let connect = servers.chroot("storm");
    let repository = Repository::new();
    let first = repository.commit(&[(TREE_FILE, &shapes::small(1).text())]);
    let start = |name| Replica::start(binary, &connect, &repository, name, SCHEDULE);
    let mut replicas = [start("storm-1"), start("storm-2")];
    let mut client = Client::connect(&connect, SESSION).expect("the server takes sessions");
    let mut is_live = |commit: &str| {
        let hosts = client.get(HOSTS).expect("the server answers");
        hosts.is_some_and(|(data, _)| String::from_utf8_lossy(&data).contains(commit))
    };
    wait("the first deployed commit", || is_live(&first));
    wait("both to ask git", || {
        replicas.iter().all(|replica| replica.looks() > 0)
    });

    let before = replicas.each_ref().map(Replica::looks);
    let over = AtomicBool::new(false);
    let began = Instant::now();
    let mut faults = std::thread::scope(|scope| {
        let _end = EndAll(&over);
        scope.spawn(|| fight(&connect, &over));
        send(&replicas, hooks)
    });
    let minutes = began.elapsed().as_secs() as usize / 60 + 1;
    for (replica, before) in replicas.iter().zip(before) {
        let looks = replica.looks() - before;
        tally.notes("looks that a storm of webhooks caused", looks);
        if looks > LOOKS_A_MINUTE * minutes {
            faults.push(format!(
                "{hooks} webhooks in {minutes} minutes caused {looks} looks"
            ));
        }
    }
    // What was fought over is not healed by the next commit alone: it is counted before.
    faults.extend(judge_fight(servers, tally));
    let second = repository.commit(&[(TREE_FILE, &shapes::small(2).text())]);
    tally.notes("webhooks of the storm", hooks);
    replicas[1].hook();
    wait("the commit after the storm", || is_live(&second));
    faults.extend(replicas.iter_mut().flat_map(|replica| replica.end("TERM")));
    tally.case("storm", 0, faults);
}

/// Sends hooks at their pace, and returns what was wrong with the answers.
fn send(replicas: &[Replica], hooks: usize) -> Vec<String> {
    let refused = std::sync::Mutex::new(Vec::new());
    let pause = Duration::from_secs(60) * SENDERS as u32 / HOOKS_A_MINUTE as u32;
    side_by_side(0..SENDERS, |sender| {
        let began = Instant::now();
        for number in 0..hooks / SENDERS {
            let status = replicas[(sender + number) % replicas.len()].hook();
            if status != 202 {
                let mut refused = refused.lock().expect("no thread has failed");
                refused.push(format!("a webhook was answered with {status}"));
            }
            std::thread::sleep((pause * number as u32).saturating_sub(began.elapsed()));
        }
    });
    let mut refused = refused.into_inner().expect("no thread has failed");
    refused.truncate(3);
    refused
}

/// Writes the same again after every heal.
fn fight(connect: &str, over: &AtomicBool) {
    let mut client = Client::connect(connect, SESSION).expect("the server takes sessions");
    while !over.load(Ordering::Relaxed) {
        let is_mine = |(data, _)| data == WISH;
        if !client
            .get(FOUGHT)
            .expect("the server answers")
            .is_some_and(is_mine)
        {
            client.set(FOUGHT, WISH, -1).expect("it is managed, so it exists");
        }
        std::thread::sleep(Duration::from_millis(20));
    }
}

/// S7: whoever insists gets what it wants, and a person hears of it.
fn judge_fight(servers: &Ensemble, tally: &Tally) -> Option<String> {
    let rules = Rules {
        chroot: "/storm".to_owned(),
        commits: Vec::new(),
        locks: 1,
        are_others_free: true,
    };
    let verdict = replay::judge(&journal::read(&servers.members[0].transaction_logs()), &rules);
    tally.notes("heals of a change that came back every time", verdict.heals.most);
    let heals = verdict.heals.most;
    (heals == 0 || heals > HEALS_MAX).then(|| format!("S7: a change that came back was healed {heals} times"))
}
