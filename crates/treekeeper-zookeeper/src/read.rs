//! Single reads that are sent at once, so that a caller can pipeline many without a task for each.

use treekeeper_wire::message::{Acl, Request, Response, Stat};

use crate::client::{Client, unexpected};
use crate::error::Error;
use crate::session::{Answer, Call};

/// The kind of a read.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Reading {
    Stat,
    Acl,
    Data,
    Children,
}

/// The result of a read.
#[derive(Debug, PartialEq, Eq)]
pub enum Read {
    Stat(Stat),
    Acl(Vec<Acl>, Stat),
    /// `None` is null.
    Data(Option<Vec<u8>>, Stat),
    Children(Vec<String>),
}

impl Client {
    /// Sends a read now; the future only waits for the reply. An absent znode is an error.
    pub fn read(&self, reading: Reading, path: &str) -> impl Future<Output = Result<Read, Error>> + use<> {
        let path = self.on_server(path);
        let watch = false;
        let reply = self.call(Call::new(&match reading {
            Reading::Stat => Request::Exists { path, watch },
            Reading::Acl => Request::GetAcl { path },
            Reading::Data => Request::GetData { path, watch },
            Reading::Children => Request::GetChildren { path, watch },
        }));
        async move {
            Ok(match reply.await? {
                Answer::Single(Response::Stat(stat)) => Read::Stat(stat),
                Answer::Single(Response::Acl(acls, stat)) => Read::Acl(acls, stat),
                Answer::Single(Response::Data(data, stat)) => {
                    Read::Data((!data.is_null()).then(|| data.to_vec()), stat)
                }
                Answer::Single(Response::Children(names)) => Read::Children(names),
                _ => unexpected(),
            })
        }
    }
}
