//! A network link to ZooKeeper that a test can cut or freeze.

use std::sync::{Arc, Condvar, Mutex};

use treekeeper_testkit::proxy::relay::Relay;
use treekeeper_testkit::wire::Frame;

/// The state of a link.
#[derive(Clone, Copy, Default, PartialEq, Eq)]
pub enum LinkState {
    #[default]
    Open,
    /// Every connection is closed at once.
    Cut,
    /// Connections stay open, and carry nothing.
    Frozen,
}

/// A link to the servers of a connect string.
pub struct Link {
    relay: Relay,
    state: Arc<(Mutex<LinkState>, Condvar)>,
}

impl Link {
    pub fn to(connect: &str) -> Link {
        let state = Arc::<(Mutex<LinkState>, Condvar)>::default();
        let shared = Arc::clone(&state);
        let relay = Relay::start(connect, move |pair| {
            let state = Arc::clone(&shared);
            let pass = move |frame: Frame| {
                let is_frozen = |state: &mut LinkState| *state == LinkState::Frozen;
                drop(state.1.wait_while(state.0.lock().unwrap(), is_frozen));
                frame.bytes().to_vec()
            };
            if *shared.0.lock().unwrap() != LinkState::Cut {
                pair.carry(pass.clone(), pass);
            }
        });
        Link { relay, state }
    }

    /// Returns the connect string that leads through the link to the same chroot.
    pub fn connect(&self, connect: &str) -> String {
        self.relay.connect(connect)
    }

    pub fn set(&self, state: LinkState) {
        *self.state.0.lock().unwrap() = state;
        self.state.1.notify_all();
        if state == LinkState::Cut {
            self.relay.cut();
        }
    }
}
