//! A model of treekeeper's lock, fencing and commit protocol, explored completely by stateright.
//!
//! It models what docs/internals/protocol.md says and `treekeeper-sync/operation` does, and shares no code
//! with it, so that a bug of the code is not a bug of the model. `tests/slow/protocol.rs` runs it;
//! each part says what it leaves out.

mod action;
mod bystander;
mod canonical;
mod commitment;
mod configurations;
mod options;
mod others;
mod properties;
mod run;
mod server;
mod syncer;
mod world;

use std::sync::Arc;

use stateright::{Model, Property};

pub use action::Action;
pub use bystander::{BystanderAction, Legacy, Reader, Walk};
pub use commitment::Reading;
pub use configurations::{gate, long, with_flaws};
pub use options::{Flaw, Options, RunOptions};
pub use properties::{FENCE, ONCE, READER, REPORT, STOP, TRUTH};
pub use run::{History, Phase, Report, Run, Source, Step};
pub use server::{
    Candidate, ClusterVersion, Commit, DataVersion, HostsOp, Landed, Locker, Multi, NODES_MAX, RUNS_MAX,
    Refused, Server, StateNode, Versioned,
};
pub use world::{FIRST, Verdict, World};

/// A model that stateright can explore.
#[derive(Clone, Debug)]
pub struct Protocol(Arc<Options>);

impl Protocol {
    /// Returns the model of these options.
    pub fn new(options: Options) -> Protocol {
        Protocol(Arc::new(options))
    }
}

impl Model for Protocol {
    type State = World;
    type Action = Action;

    fn init_states(&self) -> Vec<World> {
        vec![World::new(self.0.clone())]
    }

    fn actions(&self, world: &World, actions: &mut Vec<Action>) {
        actions.extend(world.actions());
    }

    fn next_state(&self, world: &World, action: Action) -> Option<World> {
        let mut next = world.clone();
        next.happen(action);
        next.renumber();
        Some(next)
    }

    fn properties(&self) -> Vec<Property<Protocol>> {
        properties::properties(&self.0)
    }
}
