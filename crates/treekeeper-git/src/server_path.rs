//! The path of a repository on its server, as forges name it.

use std::path::Path;

use percent_encoding::percent_decode_str;

use super::address::{ServerAddress, holds_more_than_a_path, is_name};

/// Returns the name under which a cluster records a repository: its host and path, or the canonical local path.
///
/// The name has no scheme, password or port. It has the ssh user only if the path may be in that user's home directory.
pub fn repository_name(address: &str) -> Option<String> {
    let Some(path) = server_path(address) else {
        return directory_name(address.trim_start_matches("file://"));
    };
    // Such a path may hold the rest of a password or a token.
    if holds_more_than_a_path(path) {
        return None;
    }

    let server = ServerAddress::split(address)?;
    let is_in_home = match server.scheme {
        None => !server.path.starts_with(['/', '~']) || server.path.starts_with("~/"),
        Some(scheme) => scheme.contains("ssh") && server.path.starts_with("~/"),
    };
    let user = server
        .user
        .filter(|user| is_in_home && *user != "git" && user.split('@').all(is_name));
    let user = user.map(|user| format!("{user}@")).unwrap_or_default();
    Some(format!("{user}{}/{path}", server.host()?))
}

/// Returns whether two results of [`repository_name`] name one repository.
pub(crate) fn is_same_repository(one: &str, other: &str) -> bool {
    match (OnServer::of(one), OnServer::of(other)) {
        (Some(one), Some(other)) => {
            // A forge's URL has any user or none, and only two users have two home directories.
            let is_same_home = one.user.is_none() || other.user.is_none() || one.user == other.user;
            let is_same_path = one.path == other.path || one.is_https_of(&other) || other.is_https_of(&one);
            one.host == other.host && is_same_home && is_same_path
        }
        _ => one == other,
    }
}

/// The parts of a repository's name, in lower case.
struct OnServer {
    user: Option<String>,
    host: String,
    path: Vec<String>,
}

impl OnServer {
    /// Splits a name; `None` for a directory.
    fn of(name: &str) -> Option<OnServer> {
        let name = percent_decode_str(name).decode_utf8_lossy().to_lowercase();
        let (server, path) = name.split_once('/').filter(|(server, _)| !server.is_empty())?;
        let (mut user, mut host) = server
            .rsplit_once('@')
            .map_or((None, server), |(user, host)| (Some(user), host));
        let mut path = Vec::from_iter(path.trim_start_matches("~/").trim_end_matches(".git").split('/'));

        // Azure DevOps has other hosts for ssh, and former ones that name the organization.
        if host == "dev.azure.com" || host == "ssh.dev.azure.com" || host.ends_with(".visualstudio.com") {
            if path[0] == "v3" && host.contains("ssh.") {
                path.remove(0);
            } else if let Some(organization) = host.strip_suffix(".visualstudio.com") {
                path.insert(0, organization);
            }
            path.retain(|name| !["_git", "defaultcollection"].contains(name));
            // A URL may leave out a project that has the name of its repository.
            if let [_, repository] = path[..] {
                path.push(repository);
            }
            (user, host) = (None, "dev.azure.com");
        }

        Some(OnServer {
            user: user.map(str::to_owned),
            host: host.to_owned(),
            path: path.into_iter().map(str::to_owned).collect(),
        })
    }

    /// Returns whether the path is another one with the prefix that Bitbucket Server or Gerrit adds for https.
    fn is_https_of(&self, ssh: &OnServer) -> bool {
        let prefix = self
            .path
            .strip_suffix(&ssh.path[..])
            .unwrap_or_default()
            .join("/");
        let is_bitbucket = prefix.rsplit('/').next() == Some("scm") && ssh.path.len() == 2;
        is_bitbucket || ["a", "r", "r/a", "gerrit", "gerrit/a"].contains(&&prefix[..])
    }
}

/// Returns the name of a local repository, which may be on a disk that is not mounted.
fn directory_name(path: &str) -> Option<String> {
    let directory = match Path::new(path).canonicalize() {
        Ok(directory) => directory,
        // A mistyped URL is a path too, and may hold a password.
        Err(_) if holds_more_than_a_path(path) => return None,
        Err(_) => std::path::absolute(path).ok()?,
    };
    let directory = directory.to_string_lossy();
    Some(directory.strip_suffix("/.git").unwrap_or(&directory).to_owned())
}

/// Returns whether an address is the directory of a clone with a work tree, whose HEAD is a checkout.
pub fn is_work_tree(address: &str) -> bool {
    server_path(address).is_none()
        && repository_name(address).is_some_and(|top| Path::new(&top).join(".git").exists())
}

/// Returns the path of a repository on its server, such as `owner/name`; `None` if the address names no server.
///
/// `address` is the URL of a git remote, or a repository address that a forge reports.
pub fn server_path(address: &str) -> Option<&str> {
    let path = ServerAddress::split(address)?.path.trim_matches('/');
    let path = path.strip_suffix(".git").unwrap_or(path);
    (!path.is_empty()).then_some(path)
}

/// Returns the forge's page of a commit, assuming that the host of an SSH remote also serves HTTPS.
pub fn commit_page(address: &str, commit: &str) -> Option<String> {
    let path = server_path(address)?.split(['?', '#']).next()?;
    let server = ServerAddress::split(address)?;
    let (scheme, host) = match server.scheme {
        Some(scheme @ ("http" | "https")) => (scheme, server.host_and_port.to_owned()),
        _ => ("https", server.host()?),
    };
    let commits = if host == "bitbucket.org" {
        "commits"
    } else {
        "commit"
    };
    Some(format!("{scheme}://{host}/{path}/{commits}/{commit}"))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn commit_page_url_omits_credentials() {
        let page = |address| commit_page(address, "c0ffee");
        let expected = Some("https://git.example.com/acme/trees/commit/c0ffee".to_owned());
        assert_eq!(
            page("https://ada:secret@git.example.com/acme/trees.git"),
            expected
        );
        assert_eq!(page("https://git.example.com/acme/trees?token=secret"), expected);
        assert_eq!(page("git@git.example.com:acme/trees.git"), expected);
        assert_eq!(page("ssh://git@git.example.com:2222/acme/trees"), expected);
        assert_eq!(page("/srv/trees.git"), None);
    }

    #[test]
    fn repository_name_has_only_the_host_and_the_path() {
        for address in [
            "https://Git.Example.com/acme/trees.git",
            "https://ada:s%40cret@git.example.com:8443/acme/trees/",
            "git+ssh://git@git.example.com:2222/acme/trees.git/",
            "git@git.example.com:acme/trees.git",
            "git.example.com:/acme/trees",
        ] {
            let name = repository_name(address);
            assert_eq!(name.as_deref(), Some("git.example.com/acme/trees"), "{address}");
        }
        for address in ["ssh://[::1]/trees", "https://[::1]:8443/trees"] {
            assert_eq!(repository_name(address).as_deref(), Some("[::1]/trees"));
        }
        for leaky in [
            "https://host/x?token=secret",
            "https://ci:se/cret@host/x",
            "ci:secret@host:x",
        ] {
            assert_eq!(repository_name(leaky), None, "{leaky}");
        }
    }

    #[test]
    fn all_url_forms_yield_the_same_server_path() {
        for address in [
            "https://git.example.com/acme/trees.git",
            "https://***@git.example.com:8443/acme/trees",
            "ssh://git@git.example.com:2222/acme/trees.git/",
            "git@git.example.com:acme/trees.git",
            "git@git.example.com:/acme/trees",
        ] {
            assert_eq!(server_path(address), Some("acme/trees"), "{address}");
        }
        for local in [
            "/srv/trees.git",
            "/srv/a:b.git",
            "file:///srv/trees.git",
            "",
            "https://host/",
        ] {
            assert_eq!(server_path(local), None, "{local}");
        }
    }

    #[test]
    fn urls_of_one_repository_match_on_each_forge() {
        const SAME: &str = "
            https://git.example.com/Ops/Trees.git  git@git.example.com:ops/trees.git
            https://git.example.com/ops/trees  gitea@git.example.com:ops/trees
            https://git.example.com/scm/ops/trees.git  ssh://git@git.example.com:7999/ops/trees.git
            https://git.example.com/bitbucket/scm/OPS/trees  ssh://git@git.example.com:7999/ops/trees.git
            https://git.example.com/a/ops/trees  ssh://ada@git.example.com:29418/ops/trees
            https://git.example.com/r/a/trees  ssh://ada@example.com@git.example.com:29418/trees
            https://acme@dev.azure.com/acme/My%20Ops/_git/trees  git@ssh.dev.azure.com:v3/acme/My%20Ops/trees
            https://dev.azure.com/acme/_git/trees  git@ssh.dev.azure.com:v3/acme/trees/trees
            https://acme.visualstudio.com/ops/_git/trees  acme@vs-ssh.visualstudio.com:v3/acme/ops/trees
            ada@host:trees.git  ssh://ada@host/~/trees.git
            ada@host:/srv/trees.git  bob@host:/srv/trees.git
            ada@host:~ci/trees.git  bob@host:~ci/trees.git";
        const OTHER: &str = "
            ada@host:trees.git  bob@host:trees.git
            ssh://ada@host/~/trees.git  ssh://bob@host/~/trees.git
            ssh://host/~ada/trees.git  ssh://host/~bob/trees.git
            https://git.example.com/scm/~ada/trees.git  ssh://git@git.example.com/ops/trees.git
            https://git.example.com/ada/ops/trees  git@git.example.com:ops/trees
            https://git.example.com/ops/trees  https://other.example.com/ops/trees
            https://dev.azure.com/acme/ops/_git/trees  git@ssh.dev.azure.com:v3/fork/ops/trees
            /srv/Trees.git  /srv/trees.git";

        for (table, is_same) in [(SAME, true), (OTHER, false)] {
            for row in table.trim().lines() {
                let names = Vec::from_iter(row.split_whitespace().map(|url| repository_name(url).unwrap()));
                assert_eq!(is_same_repository(&names[0], &names[1]), is_same, "{row}");
                assert_eq!(is_same_repository(&names[1], &names[0]), is_same, "{row}");
            }
        }
    }
}
