//! The law of next steps: after any sequence of ordinary events, an operator who does what the screen says is safe.
//!
//! docs/internals/testing.md states its rules, from N1 on.

mod claims;
mod events;
mod operator;
mod screen;

use std::collections::BTreeMap;
use std::rc::Rc;

use crate::actors::{self, Fleet, Hardware};
pub(super) use events::HOSTS;
use operator::OnCall;

/// Deploys a first commit to clusters with these hosts, causes a few events, and follows the steps.
pub(super) async fn story(fleet: Rc<Fleet>, hosts: &[&str]) {
    let scene = Rc::clone(&fleet.clusters[0].scene);
    scene.daemons.last_states.replace(Some(BTreeMap::new()));
    scene
        .world
        .spawn("replica", actors::replica(Rc::clone(&fleet), 0));
    for cluster in &fleet.clusters {
        for host in hosts {
            events::start_host(&cluster.scene, host, Hardware::Healthy);
        }
    }

    let mut on_call = OnCall::new(fleet);
    on_call.follow_to_the_end().await;
    for _ in 0..scene.world.between(1, 6) {
        Box::pin(on_call.cause_event()).await;
        on_call.settle().await;
    }
    on_call.follow_to_the_end().await;
}
