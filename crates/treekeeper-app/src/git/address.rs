//! The parts of a git remote's address.

use reqwest::Url;

/// An address that names a server, as it is spelled: git gets the original text, which a URL parser would normalize.
pub(super) struct ServerAddress<'a> {
    /// `None` for `[USER@]HOST:PATH`, which git treats as ssh.
    pub scheme: Option<&'a str>,
    /// The user, with any password.
    pub user: Option<&'a str>,
    pub host_and_port: &'a str,
    pub path: &'a str,
}

impl ServerAddress<'_> {
    /// Splits an address; `None` for a local path.
    pub fn split(address: &str) -> Option<ServerAddress<'_>> {
        let (scheme, (authority, path)) = match address.split_once("://") {
            Some((scheme, _)) if scheme.eq_ignore_ascii_case("file") => return None,
            Some((scheme, rest)) => (Some(scheme), rest.split_once('/').unwrap_or((rest, ""))),
            None => (
                None,
                address
                    .split_once(':')
                    .filter(|(before, _)| !before.contains('/'))?,
            ),
        };
        let (user, host_and_port) = match authority.rsplit_once('@') {
            Some((user, host)) => (Some(user), host),
            None => (None, authority),
        };
        Some(ServerAddress {
            scheme,
            user,
            host_and_port,
            path,
        })
    }

    /// Returns the host in lower case, if the host and the port are valid.
    pub fn host(&self) -> Option<String> {
        let url = Url::parse(&format!("https://{}", self.host_and_port)).ok()?;
        let is_plain = self
            .host_and_port
            .split(':')
            .all(|part| is_name(part) || part.is_empty());
        let is_ipv6 = self.host_and_port.starts_with('[') && url.as_str().ends_with('/') && url.path() == "/";
        url.host_str().filter(|_| is_plain || is_ipv6).map(str::to_owned)
    }
}

/// Returns whether `text` is a valid user or host: one that git and ssh never take for an option.
pub(super) fn is_name(text: &str) -> bool {
    !text.is_empty()
        && !text.starts_with('-')
        && text
            .chars()
            .all(|character| character.is_alphanumeric() || "._~+-".contains(character))
}

/// Returns whether a path may contain the rest of a password, a query or a fragment.
pub(super) fn holds_more_than_a_path(path: &str) -> bool {
    path.contains(['@', '?', '#'])
}
