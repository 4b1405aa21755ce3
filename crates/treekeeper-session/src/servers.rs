//! The connection string: servers and chroot.

use std::net::{IpAddr, Ipv6Addr};

use treekeeper_model::{ZnodePath, quoted};

use super::ZkError;

/// The port of a server that names none.
const PORT: u16 = 2181;

/// Splits a connection string into servers (each with a port) and the chroot, which is empty or starts with
/// `/`.
///
/// # Errors
/// An invalid connection string; the message explains how to correct it.
pub fn split(connect: &str) -> Result<(Vec<String>, String), ZkError> {
    let wrong = |why: String| {
        ZkError::Configuration(if connect.contains('@') {
            // The string most likely holds a password, which may contain any character.
            "the connection string must not contain @: credentials belong in [auth]".to_owned()
        } else {
            format!("the connection string {} {why}", quoted(connect))
        })
    };
    if let Some((scheme, _)) = connect.split_once("://") {
        return Err(wrong(format!(
            "begins with {}: remove that prefix",
            quoted(scheme)
        )));
    }

    let (servers, chroot) = connect.split_at(connect.find('/').unwrap_or(connect.len()));
    let chroot = chroot.trim_end_matches('/');
    if chroot.contains(',') {
        return Err(wrong(
            "has servers after a chroot: write the chroot once, at the end, as in zk1,zk2/chroot".to_owned(),
        ));
    }
    if !chroot.is_empty() && ZnodePath::parse(chroot).is_err() {
        return Err(wrong(format!(
            "contains the invalid chroot {}: expected a znode path",
            quoted(chroot)
        )));
    }

    let servers = servers
        .split(',')
        .map(str::trim)
        .filter(|server| !server.is_empty());
    let servers: Result<Vec<String>, String> = servers.map(with_port).collect();
    match servers.map_err(wrong)? {
        servers if servers.is_empty() => Err(ZkError::Configuration(format!(
            "no server in the connection string {}",
            quoted(connect)
        ))),
        servers => Ok((servers, chroot.to_owned())),
    }
}

/// Returns the server as `HOST:PORT`; an IPv6 address is in brackets.
fn with_port(server: &str) -> Result<String, String> {
    if let Some(odd) = server
        .chars()
        .find(|it| it.is_whitespace() || ";|\\\"'@".contains(*it))
    {
        return Err(format!(
            "contains the invalid character {}: separate servers with commas",
            quoted(&odd.to_string())
        ));
    }

    let is_bare = |text: &str| text.parse::<Ipv6Addr>().is_ok();
    if is_bare(server) || server.rsplit_once(':').is_some_and(|(host, _)| is_bare(host)) {
        return Err(format!(
            "contains the invalid address {}: write an IPv6 address in brackets, as in [::1]:{PORT}",
            quoted(server)
        ));
    }

    // The colons within the brackets of an IPv6 address do not begin a port.
    let after_host = server.rfind(']').unwrap_or(0);
    let Some(colon) = server[after_host..].find(':') else {
        return Ok(format!("{server}:{PORT}"));
    };
    let (host, port) = server.split_at(after_host + colon);
    let is_port = port[1..].parse::<u16>().is_ok_and(|port| port > 0);
    let is_number = port.len() > 1 && port[1..].bytes().all(|byte| byte.is_ascii_digit());
    match is_port && !host.is_empty() {
        true => Ok(server.to_owned()),
        false if is_number && !host.is_empty() => Err(format!(
            "contains the invalid address {}: the port must be a number from 1 to 65535",
            quoted(server)
        )),
        false => Err(format!(
            "contains the invalid address {}: expected HOST:PORT",
            quoted(server)
        )),
    }
}

/// Refuses to send credentials in the clear to another machine.
pub(super) fn refuse_plaintext(servers: &[String]) -> Result<(), ZkError> {
    let is_local = |server: &String| {
        let host = server.rsplit_once(':').map_or(server.as_str(), |(host, _)| host);
        let host = host.trim_start_matches('[').trim_end_matches(']');
        host == "localhost" || host.parse::<IpAddr>().is_ok_and(|address| address.is_loopback())
    };
    match servers.iter().find(|server| !is_local(server)) {
        None => Ok(()),
        Some(server) => Err(ZkError::Configuration(format!(
            "credentials would be sent to {server} unencrypted: use TLS, or set \
             `allow_plaintext = true` in [auth]"
        ))),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn connection_strings_split_into_servers_and_chroot() {
        let parts = |text| {
            split(text)
                .map(|(servers, chroot)| format!("{} {chroot}", servers.join(" ")))
                .unwrap()
        };
        assert_eq!(parts("a:1,b/x/y/"), "a:1 b:2181 /x/y");
        assert_eq!(parts("127.0.0.1:2181"), "127.0.0.1:2181 ");
        assert_eq!(parts("[::1]:2181/"), "[::1]:2181 ");
        assert_eq!(parts("[::1], zk.example.com"), "[::1]:2181 zk.example.com:2181 ");
    }

    #[test]
    fn invalid_connection_strings_are_rejected() {
        let wrong = [
            "/x",
            "a//x",
            "a/x,b/x",
            "a:99999",
            "a:0",
            "a:",
            ":2181",
            "a:b",
            "::1",
            "::1:2181",
            "zk://a",
            "a:1;b:1",
            "a b",
            "a:1:2",
            "me:hunter2@a:1",
            "zk://me:hunter2@a/x",
            "me:hunt/er2@a",
        ];
        let refusals =
            wrong.map(|text| split(text).map_or_else(|error| error.to_string(), |_| "nothing".to_owned()));
        insta::assert_snapshot!(refusals.join("\n"), @r#"
        no server in the connection string "/x"
        the connection string "a//x" contains the invalid chroot "//x": expected a znode path
        the connection string "a/x,b/x" has servers after a chroot: write the chroot once, at the end, as in zk1,zk2/chroot
        the connection string "a:99999" contains the invalid address "a:99999": the port must be a number from 1 to 65535
        the connection string "a:0" contains the invalid address "a:0": the port must be a number from 1 to 65535
        the connection string "a:" contains the invalid address "a:": expected HOST:PORT
        the connection string ":2181" contains the invalid address ":2181": expected HOST:PORT
        the connection string "a:b" contains the invalid address "a:b": expected HOST:PORT
        the connection string "::1" contains the invalid address "::1": write an IPv6 address in brackets, as in [::1]:2181
        the connection string "::1:2181" contains the invalid address "::1:2181": write an IPv6 address in brackets, as in [::1]:2181
        the connection string "zk://a" begins with "zk": remove that prefix
        the connection string "a:1;b:1" contains the invalid character ";": separate servers with commas
        the connection string "a b" contains the invalid character " ": separate servers with commas
        the connection string "a:1:2" contains the invalid address "a:1:2": expected HOST:PORT
        the connection string must not contain @: credentials belong in [auth]
        the connection string must not contain @: credentials belong in [auth]
        the connection string must not contain @: credentials belong in [auth]
        "#);
    }

    #[test]
    fn plaintext_credentials_are_allowed_only_for_loopback_servers() {
        let servers = |list: &[&str]| list.iter().map(|server| (*server).to_owned()).collect::<Vec<_>>();
        assert!(refuse_plaintext(&servers(&["127.0.0.1:1", "[::1]:2", "localhost:3"])).is_ok());
        assert!(refuse_plaintext(&servers(&["127.0.0.1:1", "zk.example.com:2181"])).is_err());
    }
}
