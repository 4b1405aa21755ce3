//! What happens to a host while it deploys.

use treekeeper_testkit::proxy::Fate;
use treekeeper_testkit::random::Random;

/// The frames that an agent sends from the new version to its report; more come if it is disturbed.
const FRAMES: usize = 20;

/// One disturbance of a deploy.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Mishap {
    /// The agent is killed when it sends its k-th frame, which arrives or doesn't.
    KilledAtFrame(usize, Fate),
    /// The agent is killed at a random moment.
    Killed,
    /// The machine is restarted, and its run directory is there or not.
    Rebooted { is_kept: bool },
    /// The connection breaks at the k-th frame.
    Cut(usize, Fate),
    /// Its session ends.
    Expired,
    /// Its session ends while its command runs.
    ExpiredInCommand,
    /// No server can be reached for longer than the session lasts.
    Away,
    /// Nothing can be written to files.
    DiskFull,
    /// An agent with the same name is started on another machine.
    Twin,
    /// The hosts are paused at once.
    Paused,
    /// The version fails after another one was asked for.
    Overtaken,
    /// The command does this.
    Command(Habit),
}

/// What a command does besides deploying.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Habit {
    /// Nothing else.
    Good,
    /// It leaves a process running.
    Forks,
    Hangs,
    /// It hangs, and so does what it started, whoever asks them to end.
    IgnoresTerm,
    PrintsAGigabyte,
    EndsByASignal,
    Fails,
    /// It fails once there is a file `go`.
    FailsLater,
    /// It succeeds once there is a file `go`.
    SucceedsLater,
}

impl Habit {
    /// Returns its word in the script that deploys.
    pub fn word(self) -> &'static str {
        match self {
            Habit::Good => "good",
            Habit::Forks => "forks",
            Habit::Hangs => "hangs",
            Habit::IgnoresTerm => "ignores",
            Habit::PrintsAGigabyte => "prints",
            Habit::EndsByASignal => "signal",
            Habit::Fails => "fails",
            Habit::FailsLater => "waits",
            Habit::SucceedsLater => "holds",
        }
    }
}

impl Mishap {
    /// Returns the mishap of the n-th case: every kind comes in turn, and each meets every frame in time.
    pub fn of(number: usize, random: &mut Random) -> Mishap {
        let frame = random.below(FRAMES);
        let fates = [
            Fate::Before,
            Fate::After,
            Fate::BeforeReset,
            Fate::AfterReset,
            Fate::HalfFrame,
            Fate::HalfReply,
            Fate::Late,
        ];
        match number % 20 {
            0 => Mishap::KilledAtFrame(frame, Fate::Before),
            1 => Mishap::KilledAtFrame(frame, Fate::After),
            2 => Mishap::Killed,
            3 => Mishap::ExpiredInCommand,
            4 => Mishap::Rebooted { is_kept: true },
            5 => Mishap::Rebooted { is_kept: false },
            6 | 7 => Mishap::Cut(frame, random.pick(&fates)),
            8 => Mishap::Expired,
            9 => Mishap::Away,
            10 => Mishap::DiskFull,
            11 => Mishap::Twin,
            12 => Mishap::Paused,
            13 => Mishap::Overtaken,
            14 => Mishap::Command(Habit::Forks),
            15 => Mishap::Command(Habit::Hangs),
            16 => Mishap::Command(Habit::IgnoresTerm),
            17 => Mishap::Command(Habit::PrintsAGigabyte),
            18 => Mishap::Command(Habit::EndsByASignal),
            _ => Mishap::Command(Habit::Fails),
        }
    }

    /// Returns what the command does.
    pub fn habit(self) -> Habit {
        match self {
            Mishap::Command(habit) => habit,
            Mishap::Overtaken => Habit::FailsLater,
            Mishap::ExpiredInCommand => Habit::SucceedsLater,
            _ => Habit::Good,
        }
    }

    /// Returns whether the version has to fail on the host, and to stop all.
    pub fn stops(self) -> bool {
        let fails = [
            Habit::Hangs,
            Habit::IgnoresTerm,
            Habit::EndsByASignal,
            Habit::Fails,
        ];
        matches!(self, Mishap::Command(habit) if fails.contains(&habit))
    }

    /// Returns whether the version may fail on the host: a gigabyte may take longer than a command may.
    pub fn may_fail(self) -> bool {
        let prints = Mishap::Command(Habit::PrintsAGigabyte);
        self.stops() || self == Mishap::DiskFull || self == prints
    }

    /// Returns whether the version may be deployed more than once: the agent can't know that it was done.
    pub fn repeats(self) -> bool {
        matches!(
            self,
            Mishap::KilledAtFrame(..)
                | Mishap::Killed
                | Mishap::Rebooted { .. }
                | Mishap::DiskFull
                | Mishap::Paused
                | Mishap::Overtaken
        ) || self.may_fail()
    }

    /// Returns the words that count it.
    pub fn name(self) -> String {
        match self {
            Mishap::KilledAtFrame(..) => "agents killed at a frame".to_owned(),
            Mishap::Cut(..) => "connections cut at a frame".to_owned(),
            other => format!("{other:?}"),
        }
    }
}
