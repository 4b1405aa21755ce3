//! The URL of the repository: the allowed transports, and the parts that may be shown.
//!
//! The user information of an https URL never reaches an argument list or a message; it is passed in the
//! environment.

use std::fmt;
use std::path::Path;

use percent_encoding::percent_decode_str;

use super::address::{ServerAddress, holds_more_than_a_path, is_name};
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

        let Some(address) = ServerAddress::split(text) else {
            return match text.split_once("://") {
                None => local(text, refuse),
                Some((_, path)) if path.starts_with('/') => local(path, refuse),
                Some(_) => Err(refuse(
                    "file:// requires an absolute path, as in file:///srv/trees.git",
                )),
            };
        };
        let url = match address.scheme.map(str::to_ascii_lowercase).as_deref() {
            None | Some("ssh" | "git+ssh" | "ssh+git") => ssh(&address),
            Some("https") => https(&address),
            Some(scheme @ ("http" | "git")) => {
                return Err(refuse(&format!(
                    "{scheme}:// is not allowed, because anyone on the network could change the tree"
                )));
            }
            Some(_) => Err("unsupported scheme"),
        };
        url.map_err(refuse)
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

/// Checks the parts that all transports have; `malformed` is the reason if the host or the path is invalid.
fn check_server(address: &ServerAddress<'_>, malformed: &'static str) -> Result<(), &'static str> {
    if address.scheme.is_some() && address.path.is_empty() {
        return Err("the URL has no path");
    }
    // The URL is printed, so its path must not contain the rest of a password, a query or a fragment.
    if holds_more_than_a_path(address.path) {
        return Err(NOT_IN_A_PATH);
    }
    if address.host().is_none() || address.path.is_empty() {
        return Err(malformed);
    }
    Ok(())
}

/// Checks an `ssh://` URL or `[USER@]HOST:PATH`.
fn ssh(address: &ServerAddress<'_>) -> Result<GitUrl, &'static str> {
    let ServerAddress {
        scheme,
        user,
        host_and_port,
        path,
    } = *address;
    if scheme.is_none() && SCHEMES.contains(&host_and_port.to_ascii_lowercase().as_str()) {
        return Err("the scheme is not followed by ://");
    }
    // In `user:password@host`, the split at the first colon leaves the `@` in the path.
    if user.is_some_and(|user| user.contains(':')) || (scheme.is_none() && path.contains('@')) {
        return Err("an ssh URL cannot contain a password");
    }
    let (start, separator, malformed) = match scheme {
        Some(_) => ("ssh://", '/', "expected ssh://[USER@]HOST[:PORT]/PATH"),
        None => ("", ':', "expected [USER@]HOST:PATH"),
    };
    check_server(address, malformed)?;
    // The user may be an email address. ssh would take a path that starts with a hyphen for an option.
    let mut names = user.into_iter().flat_map(|user| user.splitn(2, '@'));
    if !names.clone().all(is_name) || path.starts_with('-') {
        return Err(malformed);
    }
    if names.any(looks_like_token) {
        return Err("the user name appears to be a token, which ssh would expose to other local users");
    }

    let user = user.map(|user| format!("{user}@")).unwrap_or_default();
    let argument = format!("{start}{user}{host_and_port}{separator}{path}");
    Ok(GitUrl {
        transport: Transport::Ssh,
        shown: escape(&argument),
        argument,
        userinfo: None,
    })
}

/// Checks an `https://` URL, and keeps its credentials out of git's argument.
fn https(address: &ServerAddress<'_>) -> Result<GitUrl, &'static str> {
    const MALFORMED: &str = "expected https://HOST[:PORT]/PATH";

    let ServerAddress {
        user: userinfo,
        host_and_port: host,
        path,
        ..
    } = *address;
    check_server(address, MALFORMED)?;
    if [userinfo.unwrap_or_default(), path]
        .iter()
        .any(|it| it.contains(char::is_whitespace))
    {
        return Err(MALFORMED);
    }

    let userinfo = match userinfo.map(percent_decoded) {
        Some(Some(userinfo)) if !userinfo.chars().any(char::is_control) => Some(userinfo),
        Some(_) => return Err("the user name or password has invalid percent-encoding"),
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

fn looks_like_token(user: &str) -> bool {
    user.len() > USER_BYTES_MAX || TOKENS.iter().any(|start| user.starts_with(start))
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
            ("ada@example.com@host:trees", "ada@example.com@host:trees"),
            ("git@bitbucket.org:zc/cluster", "git@bitbucket.org:zc/cluster"),
            ("git.01:trees.git", "git.01:trees.git"),
            ("ssh://git@10.1:22/trees.git", "ssh://git@10.1:22/trees.git"),
            ("https://[::1]/trees.git", "https://[::1]/trees.git"),
            ("https://host/-/trees.git", "https://host/-/trees.git"),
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
