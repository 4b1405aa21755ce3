//! The path of a repository on its server, as forges name it.

/// Returns the path of a repository on its server, such as `owner/name`; `None` if the address names no server.
///
/// `address` is the URL of a git remote, or a repository address that a forge reports.
pub fn server_path(address: &str) -> Option<&str> {
    let path = match address.split_once("://") {
        Some(("file", _)) => return None,
        Some((_, rest)) => rest.split_once('/')?.1,
        None => match address.split_once(':')? {
            (authority, _) if authority.contains('/') => return None,
            (_, path) => path,
        },
    };
    let path = path.trim_matches('/');
    let path = path.strip_suffix(".git").unwrap_or(path);
    (!path.is_empty()).then_some(path)
}

/// Returns the forge's page of a commit, assuming that the host of an SSH remote also serves HTTPS.
pub fn commit_page(address: &str, commit: &str) -> Option<String> {
    let path = server_path(address)?.split(['?', '#']).next()?;
    let (scheme, rest) = address.split_once("://").unwrap_or(("ssh", address));
    let authority = rest.split('/').next()?.rsplit('@').next()?;
    let (scheme, host) = match scheme {
        "http" | "https" => (scheme, authority),
        _ => ("https", authority.split(':').next()?),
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
