//! Following links: reads the znodes that a link lookup needs until it has all of them.

use std::time::Duration;

use treekeeper_model::links::{KnownZnodes, LinkError};
use treekeeper_model::{Properties, ZnodePath, decode};
use treekeeper_secrets::without_hashes;

use super::{Exchange, ExchangeStep, Fault, Found, Read, ZkReply, ZkRequest};

/// The maximum number of znodes read by lookups that share their results.
const READS_MAX: usize = 1_000;

/// The znodes that earlier lookups have read, and their number.
#[derive(Default)]
pub struct LinkCache {
    known: KnownZnodes,
    reads: usize,
}

impl LinkCache {
    /// Notes a znode that was read already.
    pub fn learn(&mut self, path: ZnodePath, properties: Properties) {
        self.known.learn(path, Some(properties));
    }
}

/// An exchange that runs a link lookup and returns its result.
pub struct FollowLinks<F> {
    /// Called again with more known znodes until it needs no more.
    lookup: F,
    followed: LinkCache,
    needed: Option<ZnodePath>,
}

impl<T, F: FnMut(&KnownZnodes) -> Result<T, LinkError>> FollowLinks<F> {
    /// Returns an exchange that runs `lookup`.
    pub fn new(lookup: F) -> FollowLinks<F> {
        FollowLinks::after(LinkCache::default(), lookup)
    }

    /// Returns an exchange that reuses the znodes of earlier lookups and shares their read limit.
    pub fn after(followed: LinkCache, lookup: F) -> FollowLinks<F> {
        FollowLinks {
            lookup,
            followed,
            needed: None,
        }
    }

    /// Returns the znodes that were read so far.
    pub(crate) fn into_followed(self) -> LinkCache {
        self.followed
    }

    fn run_lookup(&mut self) -> ExchangeStep<Result<T, LinkError>> {
        loop {
            let path = match (self.lookup)(&self.followed.known) {
                Err(LinkError::Need(path)) => path,
                answer => return ExchangeStep::End(Ok(answer)),
            };
            if self.followed.reads == READS_MAX {
                return ExchangeStep::End(Err(Fault::TooManyLinks { limit: READS_MAX }));
            }
            self.followed.reads += 1;
            if ZnodePath::parse(path.as_str()).is_ok() {
                self.needed = Some(path.clone());
                return ExchangeStep::repeat(ZkRequest::Read(vec![Read::Data(path)]));
            }
            // A path that no server accepts does not exist.
            self.followed.known.learn(path, None);
        }
    }

    fn found(&mut self, found: Option<Found>) -> ExchangeStep<Result<T, LinkError>> {
        let Some(path) = self.needed.take() else {
            return self.run_lookup();
        };
        let properties = match found {
            Some(Found::Data(data, _)) => {
                let masked = without_hashes(&path, &data);
                Some(decode(masked.as_deref().unwrap_or(&data)).into_properties())
            }
            // Every server has a root, and so has every existing chroot.
            Some(Found::Absent) if path.is_root() => return ExchangeStep::End(Err(Fault::NoChroot)),
            Some(Found::Absent) => None,
            Some(Found::Refused(cause)) => {
                return ExchangeStep::End(Err(Fault::refused("reading", path.as_str(), cause)));
            }
            other => return ExchangeStep::End(Err(Fault::unexpected("reading", path.as_str(), &other))),
        };
        self.followed.known.learn(path, properties);
        self.run_lookup()
    }
}

impl<T, F: FnMut(&KnownZnodes) -> Result<T, LinkError>> Exchange for FollowLinks<F> {
    type Output = Result<T, LinkError>;

    fn next(&mut self, reply: ZkReply, _now: Duration) -> ExchangeStep<Self::Output> {
        match reply {
            ZkReply::Nothing => self.run_lookup(),
            ZkReply::Found(found) => self.found(found.into_iter().next()),
            ZkReply::Refused(_, cause) => self.found(Some(Found::Refused(cause))),
            reply => ExchangeStep::End(Err(Fault::unexpected("following", "links", &reply))),
        }
    }
}
