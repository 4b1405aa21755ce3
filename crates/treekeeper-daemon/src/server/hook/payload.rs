//! Webhook payloads. Only the branch and the repository's addresses are read.

use serde::Deserialize;
use treekeeper_git::server_path;

/// The followed branch and repository, in the form that payloads are compared with.
#[derive(Clone, Debug, Default)]
pub struct Followed {
    /// The branch's name; `None` for the remote's HEAD.
    branch: Option<String>,
    /// The repository's path on its server; `None` for a local one.
    path: Option<String>,
    /// The branches that other clusters follow.
    others: Vec<Followed>,
}

/// Whether a push may have changed the followed branch.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum PushTarget {
    Followed,
    OtherBranch,
    OtherRepository,
}

impl Followed {
    /// Returns the followed branch of the repository at `path`.
    pub fn new(branch: Option<&str>, path: Option<String>) -> Followed {
        Followed {
            branch: branch.map(|name| branch_name(name).to_owned()),
            path,
            others: Vec::new(),
        }
    }

    /// Adds the branch of another cluster.
    pub fn and(mut self, other: Followed) -> Followed {
        self.others.push(other);
        self
    }

    /// Compares a payload with the followed branches. A payload that names neither branch nor repository counts as a
    /// match.
    pub(super) fn push_target(&self, body: &[u8]) -> PushTarget {
        // An unnecessary fetch costs little, but a missed push costs a whole poll interval.
        let Ok(push) = serde_json::from_slice::<Push>(body) else {
            return PushTarget::Followed;
        };
        let paths = push.paths();
        let branches = push.references();
        let is_at = |followed: &&Followed| paths.is_empty() || paths.iter().any(|path| followed.is_at(path));
        let followed: Vec<&Followed> = self.others.iter().chain([self]).filter(is_at).collect();
        if followed.is_empty() {
            return PushTarget::OtherRepository;
        }
        if branches.is_empty()
            || branches
                .iter()
                .any(|branch| followed.iter().any(|it| it.is_on(branch)))
        {
            PushTarget::Followed
        } else {
            PushTarget::OtherBranch
        }
    }

    /// Compares paths by suffix, because a forge may be below a directory of its server, such as Bitbucket's `/scm`.
    /// Host names are not compared, because one server can have several.
    fn is_at(&self, path: &str) -> bool {
        let Some(own) = &self.path else {
            return true;
        };
        let mut names = own.rsplit('/').zip(path.rsplit('/'));
        names.all(|(own, other)| own.eq_ignore_ascii_case(other))
    }

    fn is_on(&self, reference: &str) -> bool {
        let name = branch_name(reference);
        self.branch
            .as_ref()
            .map_or(!name.starts_with("refs/"), |own| name == own)
    }
}

/// Returns a branch's name without `refs/heads/`; tags and other refs keep their full names.
fn branch_name(reference: &str) -> &str {
    reference.strip_prefix("refs/heads/").unwrap_or(reference)
}

/// The parts of payloads that name a branch or a repository.
#[derive(Default, Deserialize)]
#[serde(default)]
struct Push {
    #[serde(rename = "ref")]
    reference: Option<String>,
    /// Sent by every forge.
    repository: Option<ForgeRepository>,
    /// GitLab's equivalent of `repository`.
    project: Option<ForgeRepository>,
    /// Sent by Bitbucket Cloud.
    push: Option<CloudPush>,
    /// Sent by Bitbucket Data Center.
    changes: Vec<ServerChange>,
}

#[derive(Default, Deserialize)]
#[serde(default)]
struct ForgeRepository {
    clone_url: Option<String>,
    ssh_url: Option<String>,
    git_http_url: Option<String>,
    git_ssh_url: Option<String>,
    links: Option<Links>,
    slug: Option<String>,
    project: Option<Project>,
}

#[derive(Default, Deserialize)]
#[serde(default)]
struct Links {
    html: Option<Link>,
}

#[derive(Deserialize)]
struct Link {
    href: String,
}

#[derive(Deserialize)]
struct Project {
    key: String,
}

#[derive(Deserialize)]
struct CloudPush {
    changes: Vec<CloudChange>,
}

#[derive(Deserialize)]
struct CloudChange {
    old: Option<CloudReference>,
    new: Option<CloudReference>,
}

#[derive(Deserialize)]
struct CloudReference {
    #[serde(rename = "type")]
    kind: String,
    name: String,
}

#[derive(Deserialize)]
struct ServerChange {
    #[serde(rename = "refId")]
    reference: String,
}

impl Push {
    /// Returns full names such as `refs/heads/main`.
    fn references(&self) -> Vec<String> {
        let cloud = self.push.iter().flat_map(|push| &push.changes);
        let cloud = cloud.filter_map(|change| change.new.as_ref().or(change.old.as_ref()));
        let cloud = cloud.map(|reference| match reference.kind.as_str() {
            "branch" => format!("refs/heads/{}", reference.name),
            _ => format!("refs/tags/{}", reference.name),
        });
        let server = self.changes.iter().map(|change| change.reference.clone());
        self.reference
            .iter()
            .cloned()
            .chain(cloud)
            .chain(server)
            .collect()
    }

    /// Returns the paths of the repository on its server.
    fn paths(&self) -> Vec<String> {
        let hosted = self.repository.iter().chain(&self.project);
        hosted.flat_map(ForgeRepository::paths).collect()
    }
}

impl ForgeRepository {
    fn paths(&self) -> Vec<String> {
        let links = self.links.as_ref().and_then(|links| links.html.as_ref());
        let addresses = [
            &self.clone_url,
            &self.ssh_url,
            &self.git_http_url,
            &self.git_ssh_url,
        ];
        let addresses = addresses.into_iter().flatten();
        let addresses = addresses.chain(links.map(|link| &link.href));
        let mut paths: Vec<String> = addresses
            .filter_map(|address| server_path(address).map(str::to_owned))
            .collect();
        if let Some(project) = &self.project
            && let Some(slug) = &self.slug
        {
            paths.push(format!("{}/{slug}", project.key));
        }
        paths
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    /// The fields that we read of each forge's payload, all for a push to `main` of `acme/trees`.
    const PAYLOADS: [(&str, &str); 6] = [
        ("GitHub", include_str!("payloads/github.json")),
        ("GitLab", include_str!("payloads/gitlab.json")),
        ("Gitea", include_str!("payloads/gitea.json")),
        ("Forgejo", include_str!("payloads/forgejo.json")),
        ("Bitbucket Cloud", include_str!("payloads/bitbucket-cloud.json")),
        (
            "Bitbucket Data Center",
            include_str!("payloads/bitbucket-server.json"),
        ),
    ];

    fn push_target(branch: Option<&str>, address: &str, body: &str) -> PushTarget {
        let path = server_path(address).map(str::to_owned);
        Followed::new(branch, path).push_target(body.as_bytes())
    }

    #[test]
    fn branch_and_repository_are_parsed_from_each_forge_payload() {
        for (forge, body) in PAYLOADS {
            let judged = |branch, address| push_target(branch, address, body);
            for own in [
                "git@git.example.com:acme/trees.git",
                "https://git.example.com/acme/trees",
                "/srv/a-mirror-of-ours",
            ] {
                assert_eq!(judged(Some("main"), own), PushTarget::Followed, "{forge}");
                assert_eq!(judged(None, own), PushTarget::Followed, "{forge}");
                assert_eq!(judged(Some("next"), own), PushTarget::OtherBranch, "{forge}");
            }
            for other in [
                "git@git.example.com:acme/fruits.git",
                "https://git.example.com/others/trees",
            ] {
                assert_eq!(
                    judged(Some("main"), other),
                    PushTarget::OtherRepository,
                    "{forge}"
                );
            }
            let tag = body
                .replace("refs/heads/", "refs/tags/")
                .replace("\"branch\"", "\"tag\"");
            assert_eq!(
                push_target(None, "/srv/trees", &tag),
                PushTarget::OtherBranch,
                "{forge}"
            );
        }
    }

    #[test]
    fn repository_matches_when_the_forge_url_has_a_path_prefix() {
        let body = r#"{"repository": {"slug": "trees", "project": {"key": "ACME"}}}"#;
        let own = "https://git.example.com/scm/acme/trees.git";
        assert_eq!(push_target(None, own, body), PushTarget::Followed);
        let group = r#"{"project": {"git_ssh_url": "git@git.example.com:ops/acme/trees.git"}}"#;
        assert_eq!(
            push_target(None, "git@git.example.com:dev/acme/trees.git", group),
            PushTarget::OtherRepository
        );
    }

    #[test]
    fn unrecognized_payload_is_treated_as_a_push_to_the_followed_branch() {
        let deep = "[".repeat(100_000);
        let ping = r#"{"hook_id": 1}"#;
        for body in [
            "",
            "{}",
            "null",
            "payload=%7B%7D",
            "{\"ref\": 7}",
            "{\"changes\": {}}",
            ping,
            &deep,
        ] {
            assert_eq!(
                push_target(Some("main"), "git@git.example.com:acme/trees.git", body),
                PushTarget::Followed
            );
        }
    }
}
