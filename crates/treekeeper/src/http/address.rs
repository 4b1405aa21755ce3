//! Where a request goes.

use std::fmt;
use std::net::IpAddr;

use hyper::Uri;
use hyper::header::HeaderValue;

/// An http or https address. It is shown as its origin: the path may be a secret, as Slack's are.
#[derive(Clone, PartialEq, Eq)]
pub struct Address {
    is_encrypted: bool,
    /// Without the brackets of IPv6.
    host: String,
    port: Option<u16>,
    /// Path and query; it begins with a slash.
    target: String,
}

impl Address {
    /// Parses an address, or returns why it is none; the reason doesn't quote it.
    ///
    /// # Errors
    /// Other schemes, a user or password, no host, a fragment.
    pub fn parse(text: &str) -> Result<Address, &'static str> {
        const EXPECTED: &str = "an address such as https://HOST/PATH is expected";
        let uri: Uri = text.parse().map_err(|_| EXPECTED)?;
        let (Some(scheme), Some(authority)) = (uri.scheme_str(), uri.authority()) else {
            return Err(EXPECTED);
        };
        if authority.as_str().contains('@') {
            return Err("an address has no user and no password");
        }
        let host = authority.host().trim_matches(['[', ']']);
        let is_encrypted = match scheme {
            "https" => true,
            "http" => false,
            _ => return Err(EXPECTED),
        };
        if host.is_empty() || text.contains('#') {
            return Err(EXPECTED);
        }
        Ok(Address {
            is_encrypted,
            host: host.to_owned(),
            port: authority.port_u16(),
            target: uri
                .path_and_query()
                .map_or("/".to_owned(), |target| target.as_str().to_owned()),
        })
    }

    /// Returns the address of `path`, which begins with a slash, below this one.
    pub fn below(&self, path: &str) -> Address {
        let base = self.target.split('?').next().unwrap_or_default();
        Address {
            target: format!("{}{path}", base.trim_end_matches('/')),
            ..self.clone()
        }
    }

    /// Returns whether nobody on the way can read what is sent there.
    pub fn is_private(&self) -> bool {
        let is_loopback = |address: IpAddr| address.is_loopback();
        self.is_encrypted || self.host == "localhost" || self.host.parse().is_ok_and(is_loopback)
    }

    pub(super) fn is_encrypted(&self) -> bool {
        self.is_encrypted
    }

    /// Returns the name or address of the server.
    pub fn host(&self) -> &str {
        &self.host
    }

    /// Returns the port.
    pub fn port(&self) -> u16 {
        self.port.unwrap_or(if self.is_encrypted { 443 } else { 80 })
    }

    pub(super) fn target(&self) -> Uri {
        // It was a part of an address, or was made of percent-encoded text.
        self.target.parse().unwrap_or_default()
    }

    pub(super) fn authority(&self) -> HeaderValue {
        HeaderValue::from_str(&self.host_and_port()).unwrap_or_else(|_| HeaderValue::from_static(""))
    }

    fn host_and_port(&self) -> String {
        let host = match self.host.contains(':') {
            true => format!("[{}]", self.host),
            false => self.host.clone(),
        };
        self.port.map_or(host.clone(), |port| format!("{host}:{port}"))
    }
}

impl fmt::Display for Address {
    fn fmt(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
        let scheme = if self.is_encrypted { "https" } else { "http" };
        write!(formatter, "{scheme}://{}", self.host_and_port())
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
        address.push_str(name);
        address.push('=');
        for byte in value.bytes() {
            match byte {
                b'a'..=b'z' | b'A'..=b'Z' | b'0'..=b'9' | b'/' | b'-' | b'.' | b'_' => {
                    address.push(byte.into())
                }
                _ => address.push_str(&format!("%{byte:02X}")),
            }
        }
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
    fn what_everybody_can_read_is_known() {
        let private = |text: &str| Address::parse(text).unwrap().is_private();
        assert!(private("https://example.com") && private("http://127.0.0.1:1/") && private("http://[::1]"));
        assert!(!private("http://example.com") && !private("http://10.0.0.1"));
    }
}
