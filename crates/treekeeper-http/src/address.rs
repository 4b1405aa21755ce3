//! The URLs of outgoing requests.

use std::fmt;
use std::net::IpAddr;

use percent_encoding::{AsciiSet, NON_ALPHANUMERIC, utf8_percent_encode};
use reqwest::Url;

/// The characters that are escaped in a query; slashes stay, so that znode paths remain readable.
const ESCAPED: &AsciiSet = &NON_ALPHANUMERIC
    .remove(b'/')
    .remove(b'-')
    .remove(b'.')
    .remove(b'_');

/// An http or https address. It is shown as its origin: the path may be a secret, as Slack's are.
#[derive(Clone, PartialEq, Eq)]
pub struct Address(pub(super) Url);

impl Address {
    /// Parses an address, or returns why it is invalid; the reason doesn't quote the text.
    ///
    /// # Errors
    /// Other schemes, a user or password, no host, a fragment.
    pub fn parse(text: &str) -> Result<Address, &'static str> {
        // The parser of URLs would take `https:///a` and `https:a` for the host `a`.
        let has_host = text
            .split_once("://")
            .is_some_and(|(_, rest)| !rest.starts_with('/'));
        let is_plain =
            |url: &Url| has_host && matches!(url.scheme(), "http" | "https") && url.fragment().is_none();
        let url = Url::parse(text).ok().filter(is_plain);
        let url = url.ok_or("expected an address such as https://HOST/PATH")?;
        if !url.username().is_empty() || url.password().is_some() {
            return Err("an address must not contain a user name or password");
        }
        Ok(Address(url))
    }

    /// Returns the address of `path`, which begins with a slash and may have a query, below this one.
    pub fn below(&self, path: &str) -> Address {
        let (path, query) = path
            .split_once('?')
            .map_or((path, None), |(path, query)| (path, Some(query)));
        let mut url = self.0.clone();
        url.set_path(&format!("{}{path}", self.0.path().trim_end_matches('/')));
        url.set_query(query);
        Address(url)
    }

    /// Returns whether both addresses have the same scheme, host and port.
    pub fn has_origin_of(&self, other: &Address) -> bool {
        self.0.origin() == other.0.origin()
    }

    /// Returns whether requests to this address are safe from eavesdropping.
    pub fn is_private(&self) -> bool {
        self.is_encrypted() || self.is_loopback()
    }

    pub(super) fn is_encrypted(&self) -> bool {
        self.0.scheme() == "https"
    }

    pub(super) fn is_loopback(&self) -> bool {
        let host = self.0.host_str().unwrap_or_default().trim_matches(['[', ']']);
        host == "localhost" || host.parse::<IpAddr>().is_ok_and(|address| address.is_loopback())
    }
}

impl fmt::Display for Address {
    fn fmt(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
        formatter.write_str(&self.0.origin().ascii_serialization())
    }
}

impl fmt::Debug for Address {
    fn fmt(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
        fmt::Display::fmt(self, formatter)
    }
}

/// Returns a path with these parameters; empty ones are left out.
pub fn with_query(path: &str, parameters: &[(&str, &str)]) -> String {
    let mut address = path.to_owned();
    let given = parameters.iter().filter(|(_, value)| !value.is_empty());
    for (place, (name, value)) in given.enumerate() {
        address.push(if place == 0 { '?' } else { '&' });
        address.push_str(&format!("{name}={}", utf8_percent_encode(value, ESCAPED)));
    }
    address
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn an_address_is_shown_without_its_path() {
        let shown = |text: &str| Address::parse(text).map(|address| address.to_string());
        assert_eq!(
            shown("https://hooks.example.com/canary?x=canary").as_deref(),
            Ok("https://hooks.example.com")
        );
        assert_eq!(shown("http://[::1]:8080").as_deref(), Ok("http://[::1]:8080"));
        for wrong in [
            "",
            "/canary",
            "hooks.example.com",
            "ftp://canary/",
            "https://canary@host/",
            "https://host/#canary",
            "https:///canary",
        ] {
            assert!(!shown(wrong).unwrap_err().contains("canary"), "{wrong}");
        }
    }

    #[test]
    fn only_https_and_loopback_addresses_are_private() {
        let private = |text: &str| Address::parse(text).unwrap().is_private();
        assert!(private("https://example.com") && private("http://127.0.0.1:1/") && private("http://[::1]"));
        assert!(!private("http://example.com") && !private("http://10.0.0.1"));
    }
}
