//! Every frame of a sync meets every fault, alone and in pairs.

use std::collections::BTreeMap;
use std::sync::atomic::{AtomicU64, Ordering};
use std::sync::{Arc, Mutex};
use std::time::Duration;

use treekeeper_testkit::proxy::{Counted, Fate, Hook, Proxy, Script};
use treekeeper_testkit::random::Random;
use treekeeper_testkit::repository::Repository;
use treekeeper_testkit::waiting::side_by_side;
use treekeeper_testkit::wire::client::{Client, Kind};

use crate::bugs::Binary;
use crate::look::{self, Look, Meanings, Version};
use crate::prepared::Prepared;
use crate::program::{Ended, Process, Program};
use crate::servers::{self, SESSION};
use crate::shapes::{self, Shape};
use crate::tally::{Summary, Tally};
use crate::tree::TREE_FILE;

/// Sessions short enough to wait for, and a client that gives up soon.
const IMPATIENT: &str = "session_timeout = \"2s\"\nrequest_timeout = \"4s\"\nconnect_timeout = \"4s\"\n";
/// Longer than such a session lives.
const STALL: Duration = Duration::from_millis(3_000);
/// A sync without faults waits up to this many seconds for the lock of a killed one.
const CLEAN: [&str; 3] = ["sync", "--lock-wait", "60"];
/// Each case leaves a chroot, and the heap of a server holds about 7,000 of the largest.
const CASES_A_SERVER: usize = 1_000;

/// One case: a shape and the faults that its sync meets; the client dies at the last of them, or survives.
#[derive(Clone, Debug)]
struct Case {
    shape: usize,
    faults: BTreeMap<usize, Fate>,
    dies: bool,
    /// What the numbers of the faults count.
    counted: Counted,
}

/// The size of a run.
#[derive(Clone, Debug)]
pub struct Amount {
    /// All shapes, frames and faults; otherwise every frame of one transaction with three faults, and a
    /// sample of the others.
    pub is_whole: bool,
    /// How many of the other cases a sample takes.
    pub sample: usize,
    pub pairs: usize,
    pub seed: u64,
    /// How many cases run at once.
    pub threads: usize,
    /// Runs this case alone, such as `batched/12:Late,15:After/dies`.
    pub only: Option<String>,
}

/// The faults that a frame can meet.
const FAULTS: [Fate; 8] = [
    Fate::Before,
    Fate::BeforeReset,
    Fate::After,
    Fate::AfterReset,
    Fate::HalfFrame,
    Fate::HalfReply,
    Fate::Stall,
    Fate::Late,
];

/// The faults that make a difference when the client is dead by the time the frame passes.
const DEAD_FAULTS: [Fate; 6] = [
    Fate::Before,
    Fate::BeforeReset,
    Fate::After,
    Fate::AfterReset,
    Fate::HalfFrame,
    Fate::Late,
];

/// Runs single faults, or pairs if any are requested.
pub fn run(binary: &Binary, amount: &Amount) -> Summary {
    let mut servers = servers::one();
    let mut bench = Bench::new(binary, servers.addresses());
    let cases = match &amount.only {
        Some(name) => vec![bench.parse(name)],
        None if amount.pairs > 0 => bench.pairs(amount),
        None if amount.is_whole => bench.singles(),
        None => bench.sample(amount),
    };
    let tally = Tally::new(if amount.pairs > 0 { "pairs" } else { "faults" });
    for (number, cases) in cases.chunks(CASES_A_SERVER).enumerate() {
        if number > 0 {
            servers = servers::one();
            bench.address = servers.addresses();
        }
        let queue = Mutex::new(cases.iter());
        side_by_side(0..amount.threads, |_| {
            let mut worker = Worker::default();
            loop {
                let next = queue.lock().expect("no thread has failed").next();
                let Some(case) = next else { return };
                bench.play(&mut worker, case, &tally);
            }
        });
    }
    tally.summary(["cases", "faults"])
}

/// The server and the shapes.
struct Bench {
    binary: Binary,
    address: String,
    prepared: Vec<Prepared>,
    chroots: AtomicU64,
}

/// The state of one thread: a treekeeper for each shape.
#[derive(Default)]
struct Worker {
    programs: BTreeMap<usize, Program>,
}

impl Bench {
    fn new(binary: &Binary, address: String) -> Bench {
        let mut bench = Bench {
            binary: binary.clone(),
            address,
            prepared: Vec::new(),
            chroots: AtomicU64::new(0),
        };
        let prepared: Vec<Prepared> = shapes::all()
            .into_iter()
            .map(|shape| bench.prepare(shape))
            .collect();
        bench.prepared = prepared;
        bench
    }

    fn chroot(&self) -> String {
        let path = format!("/c{}", self.chroots.fetch_add(1, Ordering::Relaxed));
        let mut client = Client::connect(&self.address, SESSION).expect("the server takes sessions");
        client
            .create(&path, b"", Kind::Persistent)
            .expect("a chroot can be made");
        let _ = client.close();
        format!("{}{path}", self.address)
    }

    /// Deploys what a shape begins with, and counts the frames of its sync.
    fn prepare(&self, shape: Shape) -> Prepared {
        let repository = Repository::new();
        let connect = self.chroot();
        // A case begins from a correct deploy, whatever the bug.
        let honest = Binary::new(&self.binary.path);
        let program = Program::new(&honest, &repository.path(), "", shape.limits, "");
        let mut client = Client::connect(&connect, SESSION).expect("the server takes sessions");
        let mut meanings = Meanings::default();
        let old = shape.old.as_ref().map(|tree| {
            let commit = repository.commit(&[(TREE_FILE, &tree.text())]);
            expect_success(&program.run(&connect, &CLEAN));
            meanings.commits.insert(commit.clone(), tree.clone());
            commit
        });
        let look = Look::take(&mut client).expect("a running server answers");
        let mut template: Vec<(String, Vec<u8>)> = vec![("/foreign".to_owned(), b"mine".to_vec())];
        template.push(("/foreign/node".to_owned(), b"\xff\x00".to_vec()));
        template.extend(
            look.nodes
                .iter()
                .map(|(path, (data, _))| (path.clone(), data.clone())),
        );
        if let Some(commit) = &old {
            let host = format!("{{\"version\": \"{commit}\"}}");
            template.push(("/hosts/web-1".to_owned(), host.into_bytes()));
            template.push(("/ZktoolsLocks".to_owned(), b"zktools ZLock dir".to_vec()));
            template.push((look::LOCK.to_owned(), b"lock".to_vec()));
        }
        template.sort();
        template.dedup_by(|one, other| one.0 == other.0);
        let new = match shape.name {
            "no-op" => old.clone().expect("something is deployed"),
            _ => repository.commit(&[(TREE_FILE, &shape.new.text())]),
        };
        meanings.commits.insert(new.clone(), shape.after.clone());
        let mut prepared = Prepared {
            shape,
            repository,
            old,
            new,
            template,
            meanings,
            frames: 0,
            writes: 0,
        };
        prepared.frames = self.count(&prepared, Counted::Frames);
        prepared.writes = self.count(&prepared, Counted::Writes);
        prepared
    }

    fn count(&self, prepared: &Prepared, counted: Counted) -> usize {
        let connect = self.chroot();
        let _others = prepared.restore(&connect);
        let program = Program::new(
            &Binary::new(&self.binary.path),
            &prepared.repository.path(),
            "",
            prepared.shape.limits,
            "",
        );
        let proxy = Proxy::start_with(&connect, script(counted, BTreeMap::new(), None));
        expect_success(&program.run(&proxy.connect(&connect), &CLEAN[..1]));
        proxy.counted()
    }

    /// Every frame and every fault, with the client surviving and dying.
    fn singles(&self) -> Vec<Case> {
        let shapes = 0..self.prepared.len();
        shapes
            .flat_map(|shape| self.singles_of(shape, &FAULTS, &DEAD_FAULTS))
            .collect()
    }

    fn singles_of(&self, shape: usize, alive: &[Fate], dead: &[Fate]) -> Vec<Case> {
        let case = |frame: usize, fate: Fate, dies: bool| Case {
            shape,
            faults: BTreeMap::from([(frame, fate)]),
            dies,
            counted: Counted::Frames,
        };
        let of = |frame: usize| {
            let survivors = alive.iter().map(move |fate| case(frame, *fate, false));
            survivors.chain(dead.iter().map(move |fate| case(frame, *fate, true)))
        };
        (0..self.prepared[shape].frames).flat_map(of).collect()
    }

    /// Every frame of one transaction with three faults, a death after each write, and a sample of everything else.
    fn sample(&self, amount: &Amount) -> Vec<Case> {
        let mut random = Random::stream(amount.seed, 0);
        let mut others = self.singles();
        random.shuffle(&mut others);
        others.truncate(amount.sample);
        let mut cases = self.singles_of(1, &[Fate::Before, Fate::After], &[Fate::After]);
        // Most frames are reads, so the sample alone may never fall between two batches.
        for (shape, prepared) in self.prepared.iter().enumerate() {
            cases.extend((0..prepared.writes).map(|write| Case {
                shape,
                faults: BTreeMap::from([(write, Fate::After)]),
                dies: true,
                counted: Counted::Writes,
            }));
        }
        cases.extend(others);
        cases
    }

    /// Random pairs of faults; the client dies at the second of every other pair.
    fn pairs(&self, amount: &Amount) -> Vec<Case> {
        let pair = |number: usize| {
            let mut random = Random::stream(amount.seed, number as u64);
            let shape = random.below(self.prepared.len());
            let dies = random.below(2) == 1;
            let first = random.below(self.prepared[shape].frames);
            // After a fault, more frames follow: those of the new connection.
            let second = first + 1 + random.below(self.prepared[shape].frames + 6 - first);
            let last = if dies { &DEAD_FAULTS[..] } else { &FAULTS[..] };
            let faults = BTreeMap::from([(first, random.pick(&FAULTS)), (second, random.pick(last))]);
            Case {
                shape,
                faults,
                dies,
                counted: Counted::Frames,
            }
        };
        (0..amount.pairs).map(pair).collect()
    }

    fn name(&self, case: &Case) -> String {
        let faults: Vec<String> = case
            .faults
            .iter()
            .map(|(at, mode)| format!("{at}:{mode:?}"))
            .collect();
        let ending = if case.dies { "dies" } else { "survives" };
        let unit = if case.counted == Counted::Writes {
            "write-"
        } else {
            ""
        };
        format!(
            "{}/{unit}{}/{ending}",
            self.prepared[case.shape].shape.name,
            faults.join(",")
        )
    }

    fn parse(&self, name: &str) -> Case {
        let parts: Vec<&str> = name.split('/').collect();
        let [shape, faults, ending] = parts[..] else {
            panic!("a case is SHAPE/[write-]FRAME:MODE[,FRAME:MODE]/survives|dies");
        };
        let by_name = |shape: &str| self.prepared.iter().position(|known| known.shape.name == shape);
        let fault = |text: &str| {
            let (at, mode) = text.split_once(':').expect("FRAME:MODE");
            let known = FAULTS.iter().find(|known| format!("{known:?}") == mode);
            (
                at.parse().expect("a number"),
                *known.expect("a mode that there is"),
            )
        };
        Case {
            shape: by_name(shape).expect("a shape that there is"),
            counted: if faults.starts_with("write-") {
                Counted::Writes
            } else {
                Counted::Frames
            },
            faults: faults
                .trim_start_matches("write-")
                .split(',')
                .map(fault)
                .collect(),
            dies: ending == "dies",
        }
    }

    fn play(&self, worker: &mut Worker, case: &Case, tally: &Tally) {
        let prepared = &self.prepared[case.shape];
        let connect = self.chroot();
        let others = prepared.restore(&connect);
        let program = worker.programs.entry(case.shape).or_insert_with(|| {
            let repository = prepared.repository.path();
            Program::new(&self.binary, &repository, "", prepared.shape.limits, IMPATIENT)
        });
        let mut client = Client::connect(&connect, SESSION).expect("the server takes sessions");
        let before = Look::take(&mut client).expect("a running server answers");

        let (ended, faults) = faulted(program, &connect, case);
        let mut violations = ended.faults.clone();
        let look = Look::take(&mut client).expect("a running server answers");
        violations.extend(look::judge(&look, &prepared.meanings));
        if ended.code.is_some() {
            violations.extend(look::judge_report(
                &ended,
                &look,
                &before.version(),
                &prepared.new,
            ));
            if ended.code == Some(6) {
                violations.push("I12: it was refused the lock, which only itself could hold".to_owned());
            }
        }
        tally.note(&format!("left {}", left(&look, prepared)));
        tally.note(&match ended.code {
            Some(code) => format!("ended with exit code {code}"),
            None => "killed".to_owned(),
        });

        let ended = program.run(&connect, &CLEAN);
        let whole = Look::take(&mut client).expect("a running server answers");
        violations.extend(look::judge_clean(
            &ended,
            &whole,
            &prepared.new,
            &prepared.meanings,
        ));
        violations.extend(prepared.judge_once(&whole));
        let ended = program.run(&connect, &CLEAN);
        let idle = Look::take(&mut client).expect("a running server answers");
        violations.extend(look::judge_idle(&ended, &whole, &idle));
        violations.extend(look::judge_bystanders(&before, &idle, &prepared.bystanders()));
        tally.case(&self.name(case), faults, violations);
        let _ = client.close();
        drop(others);
    }
}

/// Runs a sync through a proxy that breaks it as the case says.
fn faulted(program: &Program, connect: &str, case: &Case) -> (Ended, usize) {
    let process: Arc<Mutex<Option<Process>>> = Arc::default();
    let last = case.faults.len();
    let hook: Option<Hook> = case.dies.then(|| {
        let process = process.clone();
        let met = AtomicU64::new(0);
        Box::new(move || {
            if met.fetch_add(1, Ordering::Relaxed) + 1 < last as u64 {
                return;
            }
            // The lock is held until the process is known, so it is always there.
            let process = process.lock().expect("no thread has failed");
            if let Some(process) = &*process {
                process.kill();
            }
        }) as Hook
    });
    let script = script(case.counted, case.faults.clone(), hook);
    let mut known = process.lock().expect("no thread has failed");
    let proxy = Proxy::start_with(connect, script);
    let running = program.start(&proxy.connect(connect), &["sync"]);
    *known = Some(running.process().clone());
    drop(known);
    let ended = running.finish();
    (ended, proxy.faults())
}

/// Returns a script that counts every frame of a client but pings.
fn script(counted: Counted, fates: BTreeMap<usize, Fate>, hook: Option<Hook>) -> Script {
    Script {
        counted,
        fates,
        stall: STALL,
        hook,
    }
}

/// Returns what a fault left behind, in a word or two.
fn left(look: &Look, prepared: &Prepared) -> &'static str {
    match look.version() {
        Version::Marker => "a marker",
        Version::Is(commit) if commit == prepared.new => "the new tree",
        _ => "the old tree",
    }
}

fn expect_success(ended: &Ended) {
    assert_eq!(ended.code, Some(0), "a sync without faults fails: {}", ended.text);
}
