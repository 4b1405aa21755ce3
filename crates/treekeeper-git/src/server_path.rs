//! The path of a repository on its server, as forges name it.

use std::path::Path;

use super::address::{ServerAddress, holds_more_than_a_path};

/// Returns the name under which a cluster records a repository: its host and path, or the canonical local path.
///
/// The name has no scheme, credentials or port, so the ssh and https URLs of one repository have the same.
pub fn repository_name(address: &str) -> Option<String> {
    let Some(path) = server_path(address) else {
        return directory_name(address.trim_start_matches("file://"));
    };
    // Such a path may hold the rest of a password or a token.
    if holds_more_than_a_path(path) {
        return None;
    }

    Some(format!("{}/{path}", ServerAddress::split(address)?.host()?))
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
}
