//! Sets properties of hosts manually, like `set` in zc.zkdeployment, the tool that treekeeper replaces.
//!
//! A host's znode belongs to its agent and to operators: it is written without the lock, conditionally on the data
//! version that was read.

use treekeeper_model::{Text, Value, ZnodePath, decode_verbatim, encode};
use treekeeper_sync::exchange::{TRIES_MAX, contended};
use treekeeper_zookeeper::{Error, ErrorCode, MultiError, MultiWrite};

use super::error::about;
use super::{Session, ZkError};

/// Changes properties of a host's znode, or of `/hosts` itself except for its version. Other properties
/// are kept, and the change is retried if another client writes between the read and the write.
///
/// # Errors
/// NoAuth, NoNode, a lost session.
pub async fn change_host_property(
    session: &Session,
    path: &ZnodePath,
    changes: &[(Text, Value)],
) -> Result<(), ZkError> {
    let text = path.as_str();
    for _ in 0..TRIES_MAX {
        let (data, stat) = session.read_data(text).await?;
        let mut properties = decode_verbatim(&data).into_properties();
        for (key, value) in changes {
            properties.set(key.clone(), value.clone());
        }
        let data = encode(&properties).map_err(|error| ZkError::Other {
            action: about("setting", text),
            reason: error.to_string(),
        })?;

        let mut writer = MultiWrite::new(&session.client);
        writer.set_data(text, Some(&data), stat.version);
        let deadline = std::time::Instant::now() + session.request_timeout;
        match session
            .once("writing", text, deadline, writer.send())
            .await
            .map_err(|_| ZkError::Ambiguous(about("writing", text)))?
        {
            Ok(_) => return Ok(()),
            // After a conflict or a lost reply, `judge` returns `Ok` and the loop reads again. Any other
            // refusal, or the end of the session, is an error.
            Err(error) => judge(session, text, error)?,
        }
    }

    Err(contended(session, "writing", text))
}

/// Returns Ok if reading again can help: after a conflict or a lost reply.
fn judge(session: &Session, path: &str, error: MultiError) -> Result<(), ZkError> {
    let error = Error::from(error);
    if matches!(
        error,
        Error::Server(ErrorCode::BadVersion | ErrorCode::NodeExists | ErrorCode::NoNode)
    ) {
        return Ok(());
    }
    if error.is_definite() {
        return Err(ZkError::of("writing", path, &error));
    }
    if session.client.has_ended() {
        return Err(ZkError::Ambiguous(about("writing", path)));
    }
    Ok(())
}
