//! Following links: reads the znodes that a link lookup needs until it has all of them.

use treekeeper_model::links::{KnownZnodes, LinkError};
use treekeeper_model::{ZnodePath, decode};
use treekeeper_secrets::without_hashes;

use super::transport::read_one;
use super::{Fault, Found, Read, Transport};

/// The maximum number of znodes read by lookups that share their results.
const READS_MAX: usize = 1_000;

/// The znodes that earlier lookups have read, and their number.
#[derive(Default)]
pub(super) struct LinkCache {
    pub known: KnownZnodes,
    reads: usize,
}

/// Runs a lookup of links, which is called again with more known znodes until it needs no more.
///
/// # Errors
/// NoAuth on a znode on the way, a lost session, the request deadline; the inner result is that of `lookup`.
pub async fn read_links<T: Transport, R>(
    session: &T,
    mut lookup: impl FnMut(&KnownZnodes) -> Result<R, LinkError>,
) -> Result<Result<R, LinkError>, T::Error> {
    let mut cache = LinkCache::default();
    loop {
        let path = match lookup(&cache.known) {
            Err(LinkError::Need(path)) => path,
            answer => return Ok(answer),
        };
        if let Some(fault) = cache.read(session, path).await? {
            return Err(session.error_of(fault));
        }
    }
}

impl LinkCache {
    /// Reads a znode that a lookup needs, and returns the fault that ends this lookup, if any.
    pub async fn read<T: Transport>(
        &mut self,
        session: &T,
        path: ZnodePath,
    ) -> Result<Option<Fault>, T::Error> {
        if self.reads == READS_MAX {
            let reason = format!("exceeded the limit of {READS_MAX} reads");
            return Ok(Some(Fault::other("following links", reason)));
        }
        self.reads += 1;

        // A path that no server accepts does not exist.
        if ZnodePath::parse(path.as_str()).is_err() {
            self.known.learn(path, None);
            return Ok(None);
        }

        let properties = match read_one(session, Read::Data(path.clone())).await? {
            Found::Data(data, _) => {
                let masked = without_hashes(&path, &data);
                Some(decode(masked.as_deref().unwrap_or(&data)).into_properties())
            }
            // Every server has a root, and so has every existing chroot.
            Found::Absent if path.is_root() => return Ok(Some(Fault::NoChroot)),
            Found::Absent | Found::Children(_) => None,
            Found::Refused(cause) => return Ok(Some(Fault::refused("reading", path.as_str(), cause))),
        };
        self.known.learn(path, properties);
        Ok(None)
    }
}
