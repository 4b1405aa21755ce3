//! The headers of a browser's request: the target host, the origin, and cookies.

use std::net::SocketAddr;

use axum::http::header::{COOKIE, HOST, ORIGIN};
use axum::http::{HeaderMap, HeaderName, Uri};
use sha2::{Digest, Sha256};
use treekeeper_model::hex;

/// The prefix of login cookie names. A browser accepts a `__Host-` cookie only from this exact host, and only over TLS
/// or from localhost.
const COOKIE_NAME: &str = "__Host-treekeeper";
const PENDING_NAME: &str = "__Host-pending-treekeeper";
/// The maximum number of cookies that are tried.
const COOKIES_MAX: usize = 32;

const SEC_FETCH_SITE: HeaderName = HeaderName::from_static("sec-fetch-site");

/// Returns the host that a request is addressed to; `None` if it names none, or several.
pub(super) fn host<'a>(uri: &'a Uri, headers: &'a HeaderMap) -> Option<&'a str> {
    match uri.authority() {
        Some(authority) => Some(authority.as_str()),
        None => single(headers, &HOST),
    }
}

/// Returns whether a host is this server: a loopback name, the address that it listens at, or one of `names`.
///
/// This prevents DNS rebinding, in which another site points its own name at this address.
/// A name that begins with `*.` stands for exactly one more label, as in a Kubernetes Ingress or a certificate.
pub(super) fn is_ours(host: &str, address: SocketAddr, names: &[String]) -> bool {
    let is_port = |text: &str| text.parse::<u16>().is_ok();
    let name = match host.rsplit_once(':') {
        Some((name, port)) if is_port(port) => name,
        _ => host,
    };
    let is_named = |known: &str| known.eq_ignore_ascii_case(name) || known.eq_ignore_ascii_case(host);
    ["localhost", "127.0.0.1", "[::1]"].into_iter().any(is_named)
        || host == address.to_string()
        || names.iter().any(|known| is_named(known))
        || names
            .iter()
            .any(|known| matches_wildcard(known, name) || matches_wildcard(known, host))
}

fn matches_wildcard(pattern: &str, name: &str) -> bool {
    let Some(domain) = pattern.strip_prefix("*.") else {
        return false;
    };
    let Some((label, rest)) = name.split_once('.') else {
        return false;
    };

    // The host also goes into redirect URLs, so the label must not contain their delimiters.
    let is_plain = |byte: u8| byte.is_ascii_alphanumeric() || byte == b'-';
    !label.is_empty() && label.bytes().all(is_plain) && rest.eq_ignore_ascii_case(domain)
}

/// Returns whether a request comes from one of our own pages; `host` is the host that it is addressed to.
pub(super) fn is_from_here(headers: &HeaderMap, host: &str) -> bool {
    if headers.contains_key(SEC_FETCH_SITE) {
        return single(headers, &SEC_FETCH_SITE) == Some("same-origin");
    }
    let origin = single(headers, &ORIGIN).unwrap_or_default();
    let origin = ["https://", "http://"]
        .iter()
        .find_map(|scheme| origin.strip_prefix(scheme));
    origin.is_some_and(|origin| origin.eq_ignore_ascii_case(host))
}

/// Returns the values of the login cookies, that of `site` first. Browsers also send those of other daemons on the same
/// host.
pub(super) fn sessions<'a>(headers: &'a HeaderMap, site: &str) -> impl Iterator<Item = &'a str> + use<'a> {
    let own = ending(site);
    let mut found = Vec::from_iter(cookies(headers, COOKIE_NAME));
    found.sort_by_key(|(ending, _)| *ending != own);
    found.into_iter().map(|(_, value)| value)
}

/// Returns the values of the cookies of sign-ins that wait for their provider.
pub(super) fn pending(headers: &HeaderMap) -> impl Iterator<Item = &str> {
    cookies(headers, PENDING_NAME).map(|(_, value)| value)
}

/// Returns the header that sets the cookie of a pending sign-in, which the provider's redirect must bring back. Its
/// name has one of 16 endings, so that tabs rarely share it and abandoned sign-ins cannot pile up.
pub(super) fn pending_cookie(state: &str, value: &str, seconds: u64) -> String {
    format!("{PENDING_NAME}-{state:.1}={value}; Path=/; Max-Age={seconds}; Secure; HttpOnly; SameSite=Lax")
}

/// Returns the rest of the name, and the value, of each cookie with this prefix.
fn cookies<'a>(headers: &'a HeaderMap, prefix: &'static str) -> impl Iterator<Item = (&'a str, &'a str)> {
    let lines = headers.get_all(COOKIE).iter();
    let pairs = lines.flat_map(|line| line.as_bytes().split(|byte| *byte == b';'));
    let ours = pairs.filter_map(move |pair| {
        std::str::from_utf8(pair)
            .ok()?
            .trim()
            .strip_prefix(prefix)?
            .split_once('=')
    });
    ours.take(COOKIES_MAX)
}

/// Returns the header that sets a login cookie; 0 seconds deletes it. Browsers store cookies by host name alone, so
/// `site` distinguishes daemons.
pub(super) fn cookie(site: &str, session: &str, seconds: u64) -> String {
    let ending = ending(site);
    format!("{COOKIE_NAME}{ending}={session}; Path=/; Max-Age={seconds}; Secure; HttpOnly; SameSite=Strict")
}

/// Returns the end of the name of a site's login cookie.
fn ending(site: &str) -> String {
    format!("-{}", hex(&Sha256::digest(site)[..4]))
}

/// Returns the value of a header as text, if the header occurs exactly once.
fn single<'a>(headers: &'a HeaderMap, name: &HeaderName) -> Option<&'a str> {
    let mut values = headers.get_all(name).iter();
    match (values.next(), values.next()) {
        (Some(value), None) => value.to_str().ok(),
        _ => None,
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn headers(lines: &[(&'static str, &str)]) -> HeaderMap {
        let mut headers = HeaderMap::new();
        for (name, value) in lines {
            headers.append(*name, value.parse().unwrap());
        }
        headers
    }

    #[test]
    fn own_login_comes_before_that_of_another_daemon() {
        let pair = |site, session| cookie(site, session, 1).split(';').next().unwrap().to_owned();
        let line = format!("{}; {}", pair("other", "ada"), pair("own", "dan"));
        let headers = headers(&[("cookie", &line)]);
        assert_eq!(Vec::from_iter(sessions(&headers, "own")), ["dan", "ada"]);
    }

    #[test]
    fn host_wildcard_matches_exactly_one_label() {
        let address: SocketAddr = "127.0.0.1:7070".parse().unwrap();
        let names = ["*.example.com".to_owned(), "*.example.org:8443".to_owned()];
        for host in ["tk.example.com", "TK-1.Example.com:443", "tk.example.org:8443"] {
            assert!(is_ours(host, address, &names), "{host}");
        }
        for host in [
            "example.com",
            ".example.com",
            "a.b.example.com",
            "tk.example.com.example.net",
            "tk.other-example.com",
            "other/.example.com",
            "tk.example.org",
        ] {
            assert!(!is_ours(host, address, &names), "{host}");
        }
    }

    #[test]
    fn only_local_and_configured_host_names_are_accepted() {
        let address: SocketAddr = "10.0.0.7:7070".parse().unwrap();
        let names = ["tk.example.com".to_owned(), "other.example.com:8443".to_owned()];
        for host in [
            "localhost",
            "LOCALHOST:7070",
            "127.0.0.1:1",
            "[::1]",
            "[::1]:80",
            "10.0.0.7:7070",
            "tk.example.com",
            "TK.example.com:443",
            "other.example.com:8443",
        ] {
            assert!(is_ours(host, address, &names), "{host}");
        }
        for host in [
            "",
            "evil.example.com",
            "localhost.example.com:7070",
            "10.0.0.7:7071",
            "::1",
            "[::2]",
            "other.example.com",
            "tk.example.com.",
            "tk.example.com:x",
        ] {
            assert!(!is_ours(host, address, &names), "{host}");
        }
    }

    #[test]
    fn request_must_name_exactly_one_host() {
        let uri = |text: &str| text.parse::<Uri>().unwrap();
        let one = headers(&[("host", "a")]);
        assert_eq!(host(&uri("/x"), &one), Some("a"));
        assert_eq!(host(&uri("http://b/x"), &one), Some("b"));
        assert_eq!(host(&uri("/x"), &headers(&[("host", "a"), ("host", "b")])), None);
        assert_eq!(host(&uri("/x"), &headers(&[])), None);
    }

    #[test]
    fn cross_origin_requests_are_detected() {
        let is_ours = |lines: &[(&'static str, &str)]| is_from_here(&headers(lines), "tk.example.com");
        assert!(is_ours(&[("sec-fetch-site", "same-origin")]));
        assert!(is_ours(&[("origin", "https://tk.example.com")]));
        for others in [
            &[][..],
            &[("origin", "null")],
            &[("origin", "https://tk.example.com.evil.example")],
            &[("origin", "tk.example.com")],
            &[
                ("sec-fetch-site", "same-site"),
                ("origin", "https://tk.example.com"),
            ],
            &[
                ("sec-fetch-site", "same-origin"),
                ("sec-fetch-site", "cross-site"),
            ],
        ] {
            assert!(!is_ours(others), "{others:?}");
        }
    }

    #[test]
    fn session_cookie_is_found_among_other_cookies() {
        let found = |line: &str| {
            sessions(&headers(&[("cookie", line)]), "site")
                .next()
                .map(str::to_owned)
        };
        assert_eq!(found("a=b; __Host-treekeeper=x=y; c"), Some("x=y".to_owned()));
        assert_eq!(found("treekeeper=x; a__Host-treekeeper=y"), None);
        let set = cookie("site", "x", 60);
        assert_eq!(found(set.split(';').next().unwrap()), Some("x".to_owned()));
    }
}
