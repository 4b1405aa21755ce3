//! The URL of the repository: the allowed transports, and the parts that may be shown.
//!
//! The user information of an https URL never reaches an argument list or a message; it is passed in the
//! environment.

use std::fmt;
use std::path::Path;

use percent_encoding::percent_decode_str;

use super::error::GitError;
use super::mask::{SCHEMES, refused};
use super::text::escape;

/// The list of allowed forms, which every refusal includes.
const ALLOWED: &str = "use ssh://HOST/PATH, USER@HOST:PATH, https://HOST/PATH or a local path";
/// Why a path with one of these characters is refused: the text before an `@` may be a password with a slash in it, and
/// a query may hold a token. The whole path is an argument of git, which every user can read.
const NOT_IN_A_PATH: &str = "the path contains @, ? or #, which could hide a password or a token (write %40, \
                             %3F or %23 in a path, and %2F for a slash in a password)";
/// The longest name of a user on common systems; tokens are longer.
const USER_BYTES_MAX: usize = 32;
/// The prefixes of the well-known forges' tokens.
const TOKENS: &[&str] = &[
    "ghp_",
    "gho_",
    "ghu_",
    "ghs_",
    "ghr_",
    "github_pat_",
    "glpat-",
    "gldt-",
    "ATBB",
];

/// How git reaches the repository.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Transport {
    Ssh,
    Https,
    Local,
}

/// The checked URL of a repository; its Display and Debug show no password.
#[derive(Clone, PartialEq, Eq)]
pub struct GitUrl {
    transport: Transport,
    /// Passed to git, without the user information of https.
    argument: String,
    /// For display.
    shown: String,
    /// `user:password` of an https URL, percent-decoded.
    pub(super) userinfo: Option<String>,
}

impl GitUrl {
    /// Parses a URL, or returns why it is refused.
    ///
    /// `git+ssh://`, as zc.zkdeployment spells it, means `ssh://`. A relative path is resolved against
    /// the working directory now, so that git can't mistake it for the name of a configured remote.
    pub fn parse(text: &str) -> Result<GitUrl, GitError> {
        let refuse = |reason: &str| GitError::UrlRefused {
            url: refused(text),
            reason: format!("{reason}; {ALLOWED}"),
        };
        if text.is_empty() {
            return Err(refuse("the URL is empty"));
        }
        if text.starts_with('-') {
            return Err(refuse("the URL starts with a hyphen"));
        }
        if text.chars().any(char::is_control) {
            return Err(refuse("the URL contains control characters"));
        }
        if is_remote_helper(text) {
            return Err(refuse(
                "remote helpers (NAME::ADDRESS) are not allowed, because they can run any program",
            ));
        }

        match text.split_once("://") {
            Some((scheme, rest)) => with_scheme(&scheme.to_ascii_lowercase(), rest, refuse),
            None => match text.split_once(':') {
                Some((authority, path)) if !authority.contains('/') => scp_style(authority, path, refuse),
                _ => local(text, refuse),
            },
        }
    }

    /// Returns the URL for git's arguments, without a password.
    pub(crate) fn argument(&self) -> &str {
        &self.argument
    }

    /// Returns the transport.
    pub(crate) fn transport(&self) -> Transport {
        self.transport
    }
}

impl fmt::Display for GitUrl {
    fn fmt(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
        formatter.write_str(&self.shown)
    }
}

impl fmt::Debug for GitUrl {
    fn fmt(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(formatter, "GitUrl({:?})", self.shown)
    }
}

/// Returns percent-encoded text decoded; `None` if that is not UTF-8, or a percent sign begins no byte.
fn percent_decoded(text: &str) -> Option<String> {
    let decoded = percent_decode_str(text).decode_utf8().ok()?;
    (decoded.len() + 2 * text.matches('%').count() == text.len()).then(|| decoded.into_owned())
}

/// Returns whether git would take `text` for `HELPER::ADDRESS`.
fn is_remote_helper(text: &str) -> bool {
    let name = text.find("::").map_or("", |at| &text[..at]);
    !name.is_empty()
        && name
            .bytes()
            .all(|byte| byte.is_ascii_alphanumeric() || b"+-._".contains(&byte))
}

fn with_scheme(scheme: &str, rest: &str, refuse: impl Fn(&str) -> GitError) -> Result<GitUrl, GitError> {
    match scheme {
        "ssh" | "git+ssh" | "ssh+git" => ssh(rest, refuse),
        "https" => https(rest, refuse),
        "file" if rest.starts_with('/') => local(rest, refuse),
        "file" => Err(refuse(
            "file:// requires an absolute path, as in file:///srv/trees.git",
        )),
        "http" | "git" => Err(refuse(&format!(
            "{scheme}:// is not allowed, because anyone on the network could change the tree"
        ))),
        _ => Err(refuse("unsupported scheme")),
    }
}

/// Parses the part of a URL after `ssh://`.
fn ssh(rest: &str, refuse: impl Fn(&str) -> GitError) -> Result<GitUrl, GitError> {
    let (authority, path) = rest
        .split_once('/')
        .ok_or_else(|| refuse("the URL has no path"))?;
    let (user, host) = split_user(authority);
    if user.is_some_and(|user| user.contains(':')) {
        return Err(refuse("an ssh URL cannot contain a password"));
    }
    // The URL is printed, so its path must not contain the rest of a password, a query or a fragment.
    if holds_more_than_a_path(path) {
        return Err(refuse(NOT_IN_A_PATH));
    }
    if !user.is_none_or(is_name) || !is_host_and_port(host) || path.is_empty() || path.starts_with('-') {
        return Err(refuse("expected ssh://[USER@]HOST[:PORT]/PATH"));
    }
    if user.is_some_and(looks_like_token) {
        return Err(refuse(
            "the user name appears to be a token, which ssh would expose to other local users",
        ));
    }

    let argument = format!("ssh://{rest}");
    Ok(GitUrl {
        transport: Transport::Ssh,
        shown: escape(&argument),
        argument,
        userinfo: None,
    })
}

/// Parses `[USER@]HOST:PATH`, which git treats as an ssh URL.
fn scp_style(authority: &str, path: &str, refuse: impl Fn(&str) -> GitError) -> Result<GitUrl, GitError> {
    let (user, host) = split_user(authority);
    if SCHEMES.contains(&host.to_ascii_lowercase().as_str()) {
        return Err(refuse("the scheme is not followed by ://"));
    }
    // In `user:password@host`, the split at the first colon leaves the `@` in the path.
    if path.contains('@') {
        return Err(refuse("an ssh URL cannot contain a password"));
    }
    if holds_more_than_a_path(path) {
        return Err(refuse(NOT_IN_A_PATH));
    }
    if !user.is_none_or(is_name) || !is_name(host) || path.is_empty() || path.starts_with('-') {
        return Err(refuse("expected [USER@]HOST:PATH"));
    }
    if user.is_some_and(looks_like_token) {
        return Err(refuse(
            "the user name appears to be a token, which ssh would expose to other local users",
        ));
    }

    let argument = format!("{authority}:{path}");
    Ok(GitUrl {
        transport: Transport::Ssh,
        shown: escape(&argument),
        argument,
        userinfo: None,
    })
}

/// Parses the part of a URL after `https://`, and keeps its credentials out of git's argument.
fn https(rest: &str, refuse: impl Fn(&str) -> GitError) -> Result<GitUrl, GitError> {
    let (authority, path) = rest
        .split_once('/')
        .ok_or_else(|| refuse("the URL has no path"))?;
    let (userinfo, host) = split_user(authority);
    if holds_more_than_a_path(path) {
        return Err(refuse(NOT_IN_A_PATH));
    }
    if !is_host_and_port(host) || path.is_empty() || rest.chars().any(char::is_whitespace) {
        return Err(refuse("expected https://HOST[:PORT]/PATH"));
    }

    let userinfo = match userinfo.map(percent_decoded) {
        Some(Some(userinfo)) if !userinfo.chars().any(char::is_control) => Some(userinfo),
        Some(_) => return Err(refuse("the user name or password has invalid percent-encoding")),
        None => None,
    };
    // A token needs no password; asked for one, git would show the token to the program that it asks.
    let userinfo = userinfo.map(|user| {
        if looks_like_token(&user) && !user.contains(':') {
            user + ":"
        } else {
            user
        }
    });

    let argument = format!("https://{host}/{path}");
    let shown = match userinfo {
        Some(_) => format!("https://***@{host}/{}", escape(path)),
        None => escape(&argument),
    };
    Ok(GitUrl {
        transport: Transport::Https,
        argument,
        shown,
        userinfo,
    })
}

fn local(path: &str, refuse: impl Fn(&str) -> GitError) -> Result<GitUrl, GitError> {
    let absolute = std::path::absolute(Path::new(path)).ok();
    let argument = absolute.as_deref().and_then(Path::to_str).map(str::to_owned);
    let argument = argument.ok_or_else(|| refuse("the working directory cannot be determined"))?;
    // `https//me:secret@host` is a path as well, but hardly meant as one.
    let is_path = !holds_more_than_a_path(path) || Path::new(&argument).exists();
    Ok(GitUrl {
        transport: Transport::Local,
        shown: if is_path { escape(&argument) } else { refused(path) },
        argument,
        userinfo: None,
    })
}

/// Returns whether a path may contain the rest of a password, a query or a fragment.
pub(super) fn holds_more_than_a_path(path: &str) -> bool {
    path.contains(['@', '?', '#'])
}

fn looks_like_token(user: &str) -> bool {
    user.len() > USER_BYTES_MAX || TOKENS.iter().any(|start| user.starts_with(start))
}

/// Splits `[user@]host` at the last `@`.
fn split_user(authority: &str) -> (Option<&str>, &str) {
    match authority.rsplit_once('@') {
        Some((user, host)) => (Some(user), host),
        None => (None, authority),
    }
}

/// Returns whether `text` is a valid user or host: one that git and ssh never take for an option.
fn is_name(text: &str) -> bool {
    !text.is_empty()
        && !text.starts_with('-')
        && text
            .chars()
            .all(|character| character.is_alphanumeric() || "._~+-".contains(character))
}

fn is_host_and_port(text: &str) -> bool {
    let (host, port) = match text.strip_prefix('[').and_then(|rest| rest.split_once(']')) {
        Some((address, port)) => {
            let is_address = address.chars().all(|c| c.is_ascii_hexdigit() || ".:".contains(c));
            return !address.is_empty() && is_address && (port.is_empty() || is_port(port.strip_prefix(':')));
        }
        None => text
            .split_once(':')
            .map_or((text, None), |(host, port)| (host, Some(port))),
    };
    is_name(host) && (port.is_none() || is_port(port))
}

fn is_port(port: Option<&str>) -> bool {
    port.is_some_and(|port| port.parse::<u16>().is_ok() && !port.starts_with('+'))
}

#[cfg(test)]
mod tests {
    use super::*;

    fn argument(text: &str) -> String {
        GitUrl::parse(text).map_or_else(|error| error.to_string(), |url| url.argument)
    }

    #[test]
    fn allowed_urls_are_normalized_for_git() {
        for (text, expected) in [
            (
                "git+ssh://git.example.com/repos/main",
                "ssh://git.example.com/repos/main",
            ),
            (
                "ssh://git@host:2222/~me/trees.git",
                "ssh://git@host:2222/~me/trees.git",
            ),
            ("ssh://[::1]:22/trees.git", "ssh://[::1]:22/trees.git"),
            ("git@bitbucket.org:zc/cluster", "git@bitbucket.org:zc/cluster"),
            ("HTTPS://host/trees.git", "https://host/trees.git"),
            (
                "https://me:s%40crit@host:8443/trees.git",
                "https://host:8443/trees.git",
            ),
            ("/srv/trees.git", "/srv/trees.git"),
            ("/srv/a:b.git", "/srv/a:b.git"),
            ("file:///srv/trees.git", "/srv/trees.git"),
        ] {
            assert_eq!(argument(text), expected);
        }
        assert!(argument("trees/a.git").starts_with('/'));
    }

    #[test]
    fn unsupported_transports_and_option_like_urls_are_rejected() {
        for text in [
            "",
            "-",
            "--upload-pack=touch x",
            "git://host/x",
            "http://host/x",
            "ftp://host/x",
            "ext::sh -c touch% x",
            "fd::17/x",
            "ext::ssh://host/x",
            "https:/host/x",
            "https://host/x?token=1",
            "ssh://-oProxyCommand=x/y",
            "ssh://me@-oProxyCommand=x/y",
            "ssh://host/-x/y",
            "ssh://host:22x/y",
            "ssh://host:+22/y",
            "ssh://me:secret@host/y",
            "ssh://host",
            "me@-oProxyCommand=x:y",
            "host:-y",
            "host:",
            "https://host",
            "https:///x",
            "https://ho st/x",
            "https://a%0ab@host/x",
            "file://host/x",
            "a\nb",
        ] {
            let message = argument(text);
            assert!(message.starts_with("refused the git URL"), "{text}: {message}");
            assert!(message.contains("use ssh://"), "{text}: {message}");
            assert!(!message.contains("secret"), "{message}");
        }
    }

    #[test]
    fn url_password_is_masked_and_sent_as_a_header() {
        let url = GitUrl::parse("https://me:s%40crit@host/trees.git").unwrap();
        assert_eq!(url.to_string(), "https://***@host/trees.git");
        assert_eq!(format!("{url:?}"), "GitUrl(\"https://***@host/trees.git\")");
        // `printf 'me:s@crit' | base64`
        let header = "Authorization: Basic bWU6c0Bjcml0".to_owned();
        assert_eq!(
            url.settings(false),
            [("http.https://host/trees.git.extraHeader".to_owned(), header)]
        );
        let url = GitUrl::parse("https://token@host/trees.git").unwrap();
        assert_eq!(url.to_string(), "https://***@host/trees.git");
        let name = ("credential.https://host.username".to_owned(), "token".to_owned());
        assert_eq!(url.settings(false), [name]);
    }

    /// URLs with a secret, of every kind that people write or mistype: `CANARY` is the secret.
    const LEAKY: &[&str] = &[
        // Right.
        "https://ci:CANARY@host/x.git",
        "https://CANARY@host/x.git",
        "https://CANARY:@host/x.git",
        "https://:CANARY@host/x.git",
        "https://CANARY:x-oauth-basic@host/x.git",
        "https://ci:CANARY@host:8443/x.git",
        "https://ci:CANARY@[::1]:8443/x.git",
        "HTTPS://ci:CANARY@host/x.git",
        "https://ci:CAN%41RY%2F@host/x.git",
        "https://ci:CANARY:CANARY@host/x.git",
        "https://ci:p@CANARY@host/x.git",
        "https://ci:CANARY@@host/x.git",
        "https://ci:CANARY?@host/x.git",
        "https://ci:CANARY#@host/x.git",
        "https://ghp_CANARY@host/x.git",
        // A slash, a space or a percent sign that is not encoded.
        "https://ci:gl/CANARY@host/x.git",
        "https://ci:CANARY/gl@host/x.git",
        "https://ci:12/CANARY@host/x.git",
        "https://ci/CANARY@host/x.git",
        "https://CANARY/ci@host/x.git",
        "https://ci:gl CANARY@host/x.git",
        "https://ci:CANARY gl@host/x.git",
        "https://ci:CANARY%@host/x.git",
        "https://ci:gl'CANARY@host/x.git",
        "https://ci:gl\"CANARY@host/x.git",
        "https://ci:gl?CANARY/1@host/x.git",
        "https://ci:gl#CANARY/1@host/x.git",
        "https://ci:gl\nCANARY@host/x.git",
        "https://ci:gl\u{202e}CANARY/@host/x.git",
        // Queries and fragments.
        "https://host/x.git?private_token=CANARY",
        "https://host/x.git?token=a@CANARY",
        "https://host/x.git#CANARY",
        "https://ci:CANARY@host/x.git?token=CANARY",
        "https://host?token=CANARY",
        "ssh://git@host/x.git?token=CANARY",
        "git@host:x.git?token=CANARY",
        "git@host:x.git#CANARY",
        // Other transports.
        "http://ci:CANARY@host/x.git",
        "git://ci:CANARY@host/x.git",
        "ftp://ci:CANARY@host/x.git",
        "svn+https://ci:CANARY@host/x.git",
        "file://ci:CANARY@host/x.git",
        "ext::https://ci:CANARY@host/x.git",
        "https::https://ci:CANARY@host/x.git",
        "ssh://ci:CANARY@host/x.git",
        "ssh://ci:gl/CANARY@host/x.git",
        "ssh://ci:22/CANARY@host/x.git",
        "ssh://ci:CANARY@host:22/x.git",
        "git+ssh://ci:CANARY@host/x.git",
        "ssh://github_pat_CANARY@host/x.git",
        "ci:CANARY@host:x.git",
        "ci:CANARY@host/x.git",
        "ci:CANARY/gl@host:x.git",
        "glpat-CANARY@host:x.git",
        // Mistyped.
        "https:/ci:CANARY@host/x.git",
        "https:ci:CANARY@host/x.git",
        "https//ci:CANARY@host/x.git",
        "https:///ci:CANARY@host/x.git",
        "https:\\\\ci:CANARY@host\\x.git",
        "htps://ci:CANARY@host/x.git",
        "ci:CANARY://host/x.git",
        "://ci:CANARY@host/x.git",
        "//ci:CANARY@host/x.git",
        "/ci:CANARY@host/x.git",
        "CANARY@host/x.git",
        "./ci:CANARY@host/x.git",
        " https://ci:CANARY@host/x.git",
        "'https://ci:CANARY@host/x.git'",
        "url=https://ci:CANARY@host/x.git",
        "-https://ci:CANARY@host/x.git",
        "https://ci:CANARY",
        "https://ci:CANARY/x.git",
        "https://ci:CANARY@",
        "https://ci:CANARY@/x.git",
        "https://ci:CANARY@host",
        "https://ci:CANARY@host:port/x.git",
        "https://ci:CANARY@-host/x.git",
    ];

    #[test]
    fn secrets_are_hidden_in_every_url_form() {
        for text in LEAKY {
            let seen = match GitUrl::parse(text) {
                // What is no URL is a path, and one that doesn't exist reaches no git.
                Ok(url) if url.transport == Transport::Local => format!("{url} {url:?}"),
                Ok(url) => format!("{url} {url:?} {}", url.argument()),
                Err(error) => format!("{error} {error:?}"),
            };
            assert!(!seen.to_ascii_uppercase().contains("CANARY"), "{text}: {seen}");
        }
    }
}
