//! The parts of a git remote's address.

use std::net::IpAddr;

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
        let (host, port) = match self.host_and_port.rsplit_once(':') {
            Some((host, port)) if !port.ends_with(']') => (host, Some(port)),
            _ => (self.host_and_port, None),
        };
        // A URL parser would refuse ssh aliases such as `git.01`.
        let literal = host.strip_prefix('[').and_then(|rest| rest.strip_suffix(']'));
        let is_host = literal.map_or(is_name(host), |address| address.parse::<IpAddr>().is_ok());
        let is_port = port.is_none_or(|port| port.parse::<u16>().is_ok() && !port.starts_with('+'));
        (is_host && is_port).then(|| host.to_lowercase())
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
