//! Reads and sets ACLs on a session.

use memkeeper::database::Request;
use treekeeper_model::ZnodePath;
use treekeeper_plan::acls::{FoundAcl, SetAcl};
use treekeeper_sync::exchange::ZkReply;

use crate::process::{Answer, Session, SessionError};
use crate::translate::{entries, found_acl, op_fault};

impl Session {
    pub(super) async fn read_acls(&self, paths: &[ZnodePath]) -> Result<Vec<FoundAcl>, SessionError> {
        let mut found = Vec::new();
        for path in paths.iter().map(ToString::to_string) {
            found.push(found_acl(
                self.repeat("reading an ACL", Request::GetAcl { path }, None)
                    .await?,
            ));
        }
        Ok(found)
    }

    pub(super) async fn set_acls(&self, calls: &[SetAcl]) -> Vec<ZkReply> {
        let mut replies = Vec::new();
        for call in calls {
            let request = Request::SetAcl {
                path: call.path.to_string(),
                acls: entries(&call.acl),
                version: call.version,
            };
            replies.push(
                match self.ask_once("setting an ACL", request, self.deadline()).await {
                    Ok(Answer::Certain(Ok(_))) => ZkReply::Done,
                    Ok(Answer::Certain(Err(code))) => ZkReply::Refused(None, op_fault(code)),
                    Ok(Answer::Lost(why)) => ZkReply::Lost(why),
                    Err(error) => ZkReply::Lost(error.to_string()),
                },
            );
        }
        replies
    }
}
