//! The principals of `[acl]`, for callers that need no sync policy.

use std::collections::BTreeMap;

use treekeeper_model::Problem;
use treekeeper_model::acl::Identity;
use treekeeper_model::hardening::Hardening;
use treekeeper_session::NewAcl;

use super::Settings;
use crate::deploy::access;

/// The identities of each principal.
pub type Principals = BTreeMap<String, Vec<Identity>>;

impl Settings {
    /// Returns the identities of `[acl.principals]`; `None` if one cannot be read.
    pub fn principals(&self) -> Option<Principals> {
        Some(
            access::acl_policy(&self.config.acl, &NewAcl::Inherit)
                .ok()?
                .principals,
        )
    }

    /// Returns `[acl.hardening]` with its principals read, if it is configured.
    ///
    /// # Errors
    /// A principal that cannot be used.
    pub fn hardening(&self) -> Result<Option<Hardening>, Problem> {
        if self.config.acl.hardening.is_none() {
            return Ok(None);
        }
        Ok(access::acl_policy(&self.config.acl, &NewAcl::Inherit)?.hardening)
    }
}
