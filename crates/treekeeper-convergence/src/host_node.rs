//! A host's znode, as its agent maintains it: ephemeral, created with complete data, and never taken from another
//! session.

use treekeeper_model::cluster::{CarriedVersion, HostsNode, STATE_PATH, StateReading};
use treekeeper_model::{DataVersion, Properties, ZnodePath, Zxid, decode};
use treekeeper_sync::exchange::{
    Client, Fault, Found, Kind, Mode, TRIES_MAX, ZkReply, ZkRequest, contended, hosts_node, refusal,
};
use treekeeper_sync::operation::OpFault;

/// The result of claiming a host's node.
#[derive(Debug)]
pub(crate) enum Claim {
    /// This session owns the znode.
    Ours,
    /// This session owns the znode, and has replaced a persistent znode with these properties.
    Replaced(Properties),
    /// Another live session owns the znode.
    Taken,
}

/// Claims a host's znode for this session and sets its data; unchanged data are not written.
pub(crate) async fn claim_host<C: Client>(
    client: &C,
    path: &ZnodePath,
    data: &[u8],
) -> Result<Claim, C::Error> {
    let text = path.as_str();
    for _ in 0..TRIES_MAX {
        let Some(old) = client.get(text).await? else {
            if client
                .create(text, data, Kind::Open(Mode::Ephemeral))
                .await?
                .is_some()
            {
                return Ok(Claim::Ours);
            }
            continue;
        };
        let at = old.stat.data_version();
        // A persistent znode, such as one that an operator created, is replaced by our ephemeral one.
        if old.stat.ephemeral_owner == 0 {
            let request = ZkRequest::Replace(path.clone(), data.to_vec(), at);
            // Not repeated: another agent of this name may have created the node again, at the same data version.
            match client.ask_once(&request).await? {
                ZkReply::Done => return Ok(Claim::Replaced(decode(&old.data).into_properties())),
                ZkReply::Lost(_) | ZkReply::Refused(_, OpFault::BadVersion | OpFault::NoNode) => {}
                reply => return Err(refusal(client, &request, reply)),
            }
        } else if old.stat.ephemeral_owner != client.id() {
            return Ok(Claim::Taken);
        } else if *old.data == *data || client.set(text, data, at).await?.is_some() {
            return Ok(Claim::Ours);
        }
    }
    Err(contended(client, "creating", text))
}

/// Returns whether this session owns an ephemeral znode.
pub(crate) async fn owns<C: Client>(client: &C, path: &str) -> Result<bool, C::Error> {
    match client.stat(path).await {
        Err(error) if C::is_denied(&error) => Ok(false),
        stat => Ok(stat?.is_some_and(|stat| stat.ephemeral_owner == client.id())),
    }
}

/// Returns whether the hosts' node has not been written since it had this data version.
pub async fn is_asked_for<C: Client>(
    client: &C,
    hosts: &ZnodePath,
    at: DataVersion,
) -> Result<bool, C::Error> {
    let stat = client.stat(hosts.as_str()).await?;
    Ok(stat.is_some_and(|stat| stat.data_version() == at))
}

/// Reads the hosts' node, and watches it from that moment on.
pub async fn watch_hosts<C: Client>(
    client: &C,
    path: &ZnodePath,
) -> Result<(Option<HostsNode>, C::Watch), C::Error> {
    match client.watch(path.as_str()).await? {
        (Found::Data(data, stat), watch) => Ok((Some(hosts_node(&data, &stat)), watch)),
        (Found::Refused(cause), _) => Err(client.error_of(Fault::refused("reading", path.as_str(), cause))),
        (_, watch) => Ok((None, watch)),
    }
}

/// Reads which writes of the hosts' node have chosen no version; `None` also if the state is unreadable.
pub async fn read_carried<C: Client>(client: &C) -> Result<Option<CarriedVersion>, C::Error> {
    let Some(node) = client.get_permitted(STATE_PATH).await? else {
        return Ok(None);
    };
    let reading = StateReading::new(&node.data, node.stat.data_version(), Zxid(node.stat.czxid));
    Ok(reading.state().and_then(|state| state.carried))
}
