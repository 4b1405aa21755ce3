//! Maps the claims of a verified OpenID Connect token to a role.

use std::collections::BTreeMap;

use serde_json::{Map, Value};

use super::Role;
use crate::model::printable;

/// The claims of a token.
pub type Claims = Map<String, Value>;

/// Issuers that serve every customer of a forge, where the caller chooses the audience and names can be registered
/// again. A rule must match one claim of each list.
const SHARED_ISSUERS: [(&str, [&[&str]; 2]); 2] = [
    (
        "https://token.actions.githubusercontent.com",
        [&["repository_id"], &["ref", "environment"]],
    ),
    ("https://gitlab.com", [&["project_id"], &["ref", "environment"]]),
];
const NAME_CHARACTERS_MAX: usize = 128;

/// Grants a role to the tokens of one issuer that have all of these claims.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Rule {
    pub issuer: String,
    pub audience: String,
    /// A list claim matches if it contains the value. A name with dots also matches nested objects.
    pub claims: BTreeMap<String, String>,
    pub role: Role,
    /// The stages that the role is limited to; empty for all clusters.
    pub stages: Vec<String>,
}

impl Rule {
    /// Checks that the rule cannot admit everyone who has an account with the issuer.
    ///
    /// # Errors
    /// The claims that are missing; `is_for_jobs` says that the issuer's tokens are those of CI jobs.
    pub fn check(&self, is_for_jobs: bool) -> Result<(), String> {
        if self.claims.is_empty() {
            return Err("it has no `claims`, so it would admit every account of the issuer".to_owned());
        }
        let issuer = self.issuer.trim_end_matches('/');
        // People can sign in at GitLab too, but GitHub's issuer knows only jobs.
        let is_shared =
            |(shared, _): &&(&str, _)| *shared == issuer && (is_for_jobs || issuer.contains("github"));
        let mut required = SHARED_ISSUERS
            .iter()
            .filter(is_shared)
            .flat_map(|(_, required)| required);
        match required.find(|names| !names.iter().any(|name| self.claims.contains_key(*name))) {
            Some(names) => Err(format!(
                "anyone can get a token from {issuer}, so `claims` must include {}",
                names.join(" or ")
            )),
            None => Ok(()),
        }
    }

    fn matches(&self, claims: &Claims) -> bool {
        let has = |name: &str, wanted: &str| claim(claims, name).is_some_and(|value| contains(value, wanted));
        has("iss", &self.issuer)
            && has("aud", &self.audience)
            && self.claims.iter().all(|(name, wanted)| has(name, wanted))
    }
}

/// Returns the roles that the rules grant, each with its stages.
pub fn roles(rules: &[Rule], claims: &Claims) -> Vec<(Role, Vec<String>)> {
    let matching = rules.iter().filter(|rule| rule.matches(claims));
    matching.map(|rule| (rule.role, rule.stages.clone())).collect()
}

/// Returns the name for the audit log; safe to print.
pub fn name(claims: &Claims, configured: Option<&str>) -> String {
    let mut names = configured
        .into_iter()
        .chain(["email", "preferred_username", "sub"]);
    let name = names.find_map(|name| claim(claims, name)?.as_str().filter(|text| !text.is_empty()));
    let name: String = name
        .unwrap_or("unknown")
        .chars()
        .take(NAME_CHARACTERS_MAX)
        .collect();
    printable(&name).into_owned()
}

fn claim<'a>(claims: &'a Claims, name: &str) -> Option<&'a Value> {
    // Many providers let users enter any address.
    if name == "email"
        && claims
            .get("email_verified")
            .is_some_and(|verified| !contains(verified, "true"))
    {
        return None;
    }
    claims.get(name).or_else(|| {
        let (first, rest) = name.split_once('.')?;
        rest.split('.')
            .try_fold(claims.get(first)?, |value, name| value.get(name))
    })
}

fn contains(value: &Value, wanted: &str) -> bool {
    match value {
        Value::String(text) => text == wanted,
        Value::Array(items) => items.iter().any(|item| contains(item, wanted)),
        Value::Number(number) => wanted.parse().ok().as_ref() == Some(number),
        Value::Bool(is_set) => wanted.parse() == Ok(*is_set),
        Value::Null | Value::Object(_) => false,
    }
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::*;

    fn rule(issuer: &str, claims: &[(&str, &str)], role: Role) -> Rule {
        Rule {
            issuer: issuer.to_owned(),
            audience: "tk".to_owned(),
            claims: claims
                .iter()
                .map(|(name, value)| ((*name).to_owned(), (*value).to_owned()))
                .collect(),
            role,
            stages: Vec::new(),
        }
    }

    #[test]
    fn the_highest_role_of_the_rules_that_match_entirely_is_granted() {
        let rules = [
            rule("i", &[("groups", "ops")], Role::Operator),
            rule("i", &[("realm.roles", "root"), ("level", "7")], Role::Admin),
            rule("i", &[("email", "ada@example.com")], Role::Viewer),
        ];
        let granted = |more: Value| {
            let mut claims = json!({"iss": "i", "aud": ["other", "tk"]})
                .as_object()
                .unwrap()
                .clone();
            claims.extend(more.as_object().unwrap().clone());
            roles(&rules, &claims).into_iter().map(|(role, _)| role).max()
        };
        assert_eq!(granted(json!({"groups": "ops"})), Some(Role::Operator));
        assert_eq!(
            granted(json!({"groups": ["ops"], "realm": {"roles": ["root"]}, "level": 7})),
            Some(Role::Admin)
        );
        assert_eq!(granted(json!({"email": "ada@example.com"})), Some(Role::Viewer));
        for refused in [
            json!({"groups": ["ops-2", "Ops"]}),
            json!({"realm": {"roles": ["root"]}}),
            json!({"groups": "ops", "iss": "j"}),
            json!({"groups": "ops", "aud": "other"}),
            json!({"email": "ada@example.com", "email_verified": false}),
        ] {
            assert_eq!(granted(refused.clone()), None, "{refused}");
        }
    }

    #[test]
    fn a_rule_for_a_shared_issuer_must_name_the_repository_by_its_id() {
        let check = |claims| rule(SHARED_ISSUERS[0].0, claims, Role::Viewer).check(false);
        assert!(
            check(&[("sub", "repo:a/b:ref:refs/heads/main")])
                .unwrap_err()
                .ends_with("repository_id")
        );
        assert!(
            check(&[("repository_id", "1")])
                .unwrap_err()
                .ends_with("ref or environment")
        );
        assert_eq!(check(&[("repository_id", "1"), ("environment", "prod")]), Ok(()));
        assert!(rule("i", &[], Role::Viewer).check(false).is_err());
    }
}
