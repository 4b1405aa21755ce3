//! Readers that read a cluster repeatedly, as careful hosts do: what they see is complete, or they see that
//! it isn't yet.

use std::sync::atomic::{AtomicBool, Ordering};
use std::time::Duration;

use treekeeper_testkit::wire::client::Client;

use crate::look::{self, Look};
use crate::servers::SESSION;
use crate::subject::{Shared, known};
use crate::tally::Tally;

/// The pause between two reads.
const PAUSE: Duration = Duration::from_millis(30);
/// Reads per server before moving to the next one.
const LOOKS_A_SERVER: usize = 20;

/// The records grow to thousands of znodes, and a read that includes them rarely ends before the next sync.
const RECORDS: [&str; 3] = ["/treekeeper/audit", "/treekeeper/backups", "/treekeeper/history"];

/// Reads until `over`, on one server after another; each fault counts as a violation of its own case.
pub fn watch(connects: &[String], meanings: &Shared, over: &AtomicBool, tally: &Tally) {
    let mut client: Option<Client> = None;
    let (mut turn, mut looks) = (0, 0);
    while !over.load(Ordering::Relaxed) {
        std::thread::sleep(PAUSE);
        let Some(open) = &mut client else {
            client = Client::connect(&connects[turn % connects.len()], SESSION).ok();
            turn += 1;
            continue;
        };
        let Ok(look) = Look::take_without(open, &RECORDS) else {
            client = None;
            continue;
        };
        // A commit is known before it is synced, but maybe not before this read: look it up now.
        let faults = look::judge(&look, &known(meanings));
        tally.note("looks of readers");
        for fault in faults {
            tally.violation(&format!("a reader saw: {fault}"));
        }
        // The next reads are on another server, which may lag.
        looks += 1;
        if looks % LOOKS_A_SERVER == 0 {
            client = None;
        }
    }
}
