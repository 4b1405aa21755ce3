//! Maps the claims of a verified OpenID Connect token to a role.

use std::collections::BTreeMap;

use serde_json::{Map, Value};
use treekeeper_model::printable;
use treekeeper_sync::action::Role;

/// The claims of a token.
pub type Claims = Map<String, Value>;

const GITHUB: &str = "https://token.actions.githubusercontent.com";
const GITLAB: &str = "https://gitlab.com";
/// Google's issuer, which its tokens name with or without the scheme.
const GOOGLE: &str = "https://accounts.google.com";
/// Issuers that serve every customer of a forge, where the caller chooses the audience and names can be registered
/// again. A rule must match one claim of each list.
const SHARED_ISSUERS: [(&str, [&[&str]; 2]); 2] = [
    (GITHUB, [&["repository_id"], &["ref", "environment"]]),
    (GITLAB, [&["project_id"], &["ref", "ref_path", "environment"]]),
];
/// The claims of a person who signs in at GitLab, besides those whose names are URLs.
const GITLAB_USER_CLAIMS: [&str; 9] = [
    "sub",
    "sub_legacy",
    "email",
    "email_verified",
    "name",
    "nickname",
    "preferred_username",
    "groups",
    "groups_direct",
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
    /// Whether `email` also matches if the token does not say whether it is verified.
    pub allows_unverified_email: bool,
}

impl Rule {
    /// Checks that the rule cannot admit everyone who has an account with the issuer.
    ///
    /// # Errors
    /// The claims that are missing; `is_for_jobs` says that nobody signs in with the rule.
    pub fn check(&self, is_for_jobs: bool) -> Result<(), String> {
        if self.claims.is_empty() {
            return Err("the rule has no `claims`, so it would admit every account of the issuer".to_owned());
        }

        let is_of_user = |(name, value): (&String, &String)| {
            let is_known = GITLAB_USER_CLAIMS.contains(&name.as_str()) || name.starts_with("https://");
            // The subject of a job is `project_path:...`.
            is_known && !(name == "sub" && value.contains(':'))
        };
        let is_for_users = self.issuer() == GITLAB && !is_for_jobs && self.claims.iter().all(is_of_user);
        if is_for_users {
            return Ok(());
        }

        match self.missing_for_jobs() {
            Some(names) => Err(format!(
                "anyone can get a token from {}, so `claims` must include {}",
                self.issuer(),
                names.join(" or ")
            )),
            None => Ok(()),
        }
    }

    fn issuer(&self) -> &str {
        self.issuer.trim_end_matches('/')
    }

    /// Returns the claims of which the rule needs one before it may admit the CI jobs of a shared issuer.
    fn missing_for_jobs(&self) -> Option<&'static [&'static str]> {
        let (_, required) = SHARED_ISSUERS.iter().find(|(url, _)| *url == self.issuer())?;
        let is_missing = |names: &&[&str]| !names.iter().any(|name| self.claims.contains_key(*name));
        required.iter().copied().find(is_missing)
    }

    fn matches(&self, claims: &Claims) -> bool {
        let has = |name: &str, wanted: &str| claim(claims, name).is_some_and(|value| contains(value, wanted));
        // A job's token has the groups of the user who started it, in anyone's project.
        let is_foreign_job = self.missing_for_jobs().is_some() && claims.contains_key("project_id");
        // GitLab gives branches and tags the same `ref`, and a tag can take the name of a protected branch.
        let means_branch = self.claims.contains_key("ref")
            && !self.claims.contains_key("ref_type")
            && !self.claims.contains_key("ref_path")
            && !self.claims["ref"].starts_with("refs/");
        let is_other_ref = means_branch && claims.contains_key("ref_type") && !has("ref_type", "branch");
        issuer_of(claims) == self.issuer
            && has("aud", &self.audience)
            && self.claims.iter().all(|(name, wanted)| has(name, wanted))
            && !(is_foreign_job || is_other_ref || self.lacks_verified_email(claims))
    }

    /// Entra ID sends no `email_verified`; its optional `xms_edov` says that the address's domain is verified.
    fn lacks_verified_email(&self, claims: &Claims) -> bool {
        let is_true = |name: &&str| claims.get(*name).is_some_and(|value| contains(value, "true"));
        self.claims.contains_key("email")
            && !self.allows_unverified_email
            && !["email_verified", "xms_edov"].iter().any(is_true)
    }
}

/// Returns the issuer of a token, as its discovery document spells it.
pub fn issuer_of(claims: &Claims) -> &str {
    let named = claims.get("iss").and_then(Value::as_str).unwrap_or_default();
    if spellings(GOOGLE).contains(&named) {
        GOOGLE
    } else {
        named
    }
}

/// Returns the values of `iss` that name an issuer.
pub fn spellings(issuer: &str) -> Vec<&str> {
    let bare = (issuer == GOOGLE).then_some("accounts.google.com");
    [issuer].into_iter().chain(bare).collect()
}

/// Returns whether a provider accepts a scope; Google and Entra ID fail the sign-in for `groups`.
pub fn accepts_scope(issuer: &str, scope: &str) -> bool {
    scope != "groups" || !(issuer == GOOGLE || issuer.starts_with("https://login.microsoftonline."))
}

/// Returns the likely reason why no rule matches a token, if it is not a different value.
pub fn why_no_role(rules: &[Rule], claims: &Claims) -> Option<&'static str> {
    let mut rules = rules.iter().filter(|rule| rule.issuer == issuer_of(claims));
    let has_pointer = claim(claims, "_claim_names.groups").is_some() || claims.contains_key("hasgroups");
    if has_pointer && rules.clone().any(|rule| rule.claims.contains_key("groups")) {
        return Some(
            "the provider omitted the groups because there are too many; match an app role in `roles` \
             instead",
        );
    }
    let is_theirs = |rule: &Rule| {
        let both = rule.claims.get("email").zip(claims.get("email"));
        both.is_some_and(|(wanted, value)| contains(value, wanted))
    };
    rules
        .any(|rule| is_theirs(rule) && rule.lacks_verified_email(claims))
        .then_some("the provider does not report the email address as verified")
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
            allows_unverified_email: false,
        }
    }

    #[test]
    fn highest_role_among_fully_matching_rules_is_granted() {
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
        for proof in ["email_verified", "xms_edov"] {
            assert_eq!(
                granted(json!({"email": "ada@example.com", proof: true})),
                Some(Role::Viewer)
            );
        }
        for refused in [
            json!({"groups": ["ops-2", "Ops"]}),
            json!({"email": "ada@example.com"}),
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

    fn token(issuer: &str, more: Value) -> Claims {
        let mut claims = more.as_object().unwrap().clone();
        claims.extend([("iss".to_owned(), json!(issuer)), ("aud".to_owned(), json!("tk"))]);
        claims
    }

    #[test]
    fn gitlab_ref_rule_matches_only_branches_by_default() {
        let admits = |claims: &[(&str, &str)], kind: &str| {
            let job = json!({"project_id": "7", "ref": "main", "ref_type": kind});
            rule(
                GITLAB,
                &[&[("project_id", "7"), ("ref", "main")], claims].concat(),
                Role::Admin,
            )
            .matches(&token(GITLAB, job))
        };
        assert!(admits(&[], "branch") && !admits(&[], "tag"));
        assert!(admits(&[("ref_type", "tag")], "tag"));
    }

    #[test]
    fn gitlab_user_rule_accepts_users_and_rejects_ci_jobs() {
        let check = |claims| rule(GITLAB, claims, Role::Admin).check(false);
        for of_jobs in [
            &[("project_path", "a/b")],
            &[("ref", "main")],
            &[("sub", "project_path:a/b")],
            &[("user_login", "ada")],
        ] {
            assert!(check(of_jobs).unwrap_err().ends_with("project_id"), "{of_jobs:?}");
        }
        assert_eq!(
            check(&[("project_id", "7"), ("ref_path", "refs/heads/main")]),
            Ok(())
        );
        assert_eq!(check(&[("groups_direct", "ops")]), Ok(()));
        let of_users = rule(GITLAB, &[("groups_direct", "ops")], Role::Admin);
        assert!(of_users.matches(&token(GITLAB, json!({"groups_direct": ["ops"]}))));
        assert!(!of_users.matches(&token(
            GITLAB,
            json!({"groups_direct": ["ops"], "project_id": "666"})
        )));
    }

    #[test]
    fn google_issuer_accepts_both_spellings_and_omits_the_groups_scope() {
        let rule = rule(GOOGLE, &[("hd", "example.com")], Role::Viewer);
        let admits = |issuer| rule.matches(&token(issuer, json!({"hd": "example.com"})));
        assert!(admits(GOOGLE) && admits("accounts.google.com") && !admits("http://accounts.google.com"));
        assert!(
            !accepts_scope(GOOGLE, "groups")
                && accepts_scope(GOOGLE, "email")
                && accepts_scope(GITLAB, "groups")
        );
    }

    #[test]
    fn denial_explains_missing_groups_and_unverified_email() {
        let mut rules = [
            rule("i", &[("groups", "ops")], Role::Admin),
            rule("i", &[("email", "a@b")], Role::Viewer),
        ];
        let why = |more| why_no_role(&rules, &token("i", more)).unwrap_or_default();
        assert!(why(json!({"_claim_names": {"groups": "src1"}})).contains("too many"));
        assert!(why(json!({"email": "a@b"})).contains("verified"));
        assert_eq!(why(json!({"email": "c@b"})), "");
        rules[1].allows_unverified_email = true;
        assert!(rules[1].matches(&token("i", json!({"email": "a@b"}))));
        assert!(!rules[1].matches(&token("i", json!({"email": "a@b", "email_verified": false}))));
    }
}
