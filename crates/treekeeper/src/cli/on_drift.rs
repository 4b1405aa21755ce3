//! `--on-drift`, which every command that plans a commit takes.

use clap::{Args, ValueEnum};
use treekeeper_core::model::OnDrift;

/// What to do with drift.
#[derive(Clone, Copy, Debug, Args)]
pub struct OnDriftArgs {
    /// What a sync does with drift [default: `on_drift` in the configuration]
    #[arg(long, value_name = "MODE")]
    on_drift: Option<Mode>,
}

#[derive(Clone, Copy, Debug, ValueEnum)]
enum Mode {
    /// Make the whole tree match the commit, after backing the drift up
    Overwrite,
    /// Write only the znodes that the commit changed
    Keep,
    /// Exit with 3 instead of overwriting any drift
    Refuse,
}

impl OnDriftArgs {
    /// Returns the mode, if one was given.
    pub fn asked(self) -> Option<OnDrift> {
        self.on_drift.map(|mode| match mode {
            Mode::Overwrite => OnDrift::Overwrite,
            Mode::Keep => OnDrift::Keep,
            Mode::Refuse => OnDrift::Refuse,
        })
    }
}
