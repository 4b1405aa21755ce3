//! ZooKeeper's four-letter words: commands that report a server's state without a session.
//!
//! They are optional: most servers allow only some of them, and nothing depends on them. Every request has a
//! deadline and a size limit, and a server that does not answer is not an error.

use std::time::Duration;

use futures_util::future::join_all;
use tokio::io::{AsyncReadExt, AsyncWriteExt};
use tokio::net::TcpStream;
use treekeeper_model::printable;

use super::options::SessionOptions;
use super::servers::split;

/// The response of a server without a quorum to every word.
pub(super) const NOT_SERVING: &str = "is not currently serving requests";

/// How long a server may take to answer.
const ANSWER_MAX: Duration = Duration::from_secs(1);
/// How much of an answer is read, in bytes: a server with ten thousand connections sends more, which is not
/// needed.
const ANSWER_BYTES_MAX: u64 = 2 << 20;

/// Sends a word to one server; `None` if it does not answer in time, closes the connection, or does not allow the word.
pub(super) async fn send_word(server: &str, word: &str) -> Option<String> {
    tokio::time::timeout(ANSWER_MAX, conversation(server, word))
        .await
        .ok()?
        .ok()
        .filter(|answer| {
            !answer.is_empty() && !answer.contains("is not executed because it is not in the whitelist")
        })
}

/// Returns whether the address accepts connections.
pub(super) async fn listens(server: &str) -> bool {
    let connected = tokio::time::timeout(ANSWER_MAX, TcpStream::connect(server)).await;
    connected.is_ok_and(|connected| connected.is_ok())
}

/// Returns whether a server accepts connections but never responds; a server that refuses the word reports that, or
/// closes the connection.
pub(super) async fn hangs(server: &str) -> bool {
    tokio::time::timeout(ANSWER_MAX, conversation(server, "srvr"))
        .await
        .is_err()
}

async fn conversation(server: &str, word: &str) -> std::io::Result<String> {
    let mut stream = TcpStream::connect(server).await?;
    stream.write_all(word.as_bytes()).await?;
    let mut answer = Vec::new();
    stream.take(ANSWER_BYTES_MAX).read_to_end(&mut answer).await?;
    Ok(String::from_utf8_lossy(&answer).into_owned())
}

/// Returns the client addresses of these sessions, as far as servers report them; safe to print, in the order
/// of `sessions`.
///
/// Over TLS no server is asked.
pub async fn addresses(options: &SessionOptions, sessions: &[i64]) -> Vec<Option<String>> {
    let nobody = vec![None; sessions.len()];
    let Ok((servers, _)) = split(&options.connect) else {
        return nobody;
    };
    if options.tls.is_some() || sessions.is_empty() {
        return nobody;
    }
    let answers = join_all(servers.iter().map(|server| send_word(server, "cons"))).await;
    let lines: Vec<&str> = answers
        .iter()
        .flatten()
        .flat_map(|answer| answer.lines())
        .collect();
    sessions.iter().map(|session| address(&lines, *session)).collect()
}

/// Returns the address in the line of this session, such as ` /192.0.2.7:40312[1](queued=0,...,sid=0x1,...)`.
fn address(lines: &[&str], session: i64) -> Option<String> {
    // ClickHouse Keeper pads the id with zeros, and has neither the slash nor the number in brackets.
    let ids = [format!("sid=0x{session:x}"), format!("sid=0x{session:016x}")];
    let is_of_session = |line: &str| {
        line.split([',', '(', ')'])
            .any(|word| ids.iter().any(|id| id == word))
    };
    let line = lines.iter().find(|line| is_of_session(line))?;
    let head = line.split('(').next()?;
    let address = head
        .strip_suffix(']')
        .and_then(|head| head.rsplit_once('['))
        .map_or(head, |(address, _)| address);
    let address = address.trim().trim_start_matches('/');
    Some(printable(address).into_owned())
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn session_address_is_parsed_from_cons_output() {
        let lines = [
            " /127.0.0.1:1[0](queued=0,recved=1,sent=0)",
            " /192.0.2.7:40312[1](queued=0,recved=9,sent=9,sid=0x1000000abcd0001,lop=PING,est=1,to=20000)",
            " /[2001:db8:0:0:0:0:0:7]:40313[1](queued=0,recved=9,sent=9,sid=0x2,lop=PING)",
        ];
        assert_eq!(
            address(&lines, 0x0100_0000_abcd_0001).as_deref(),
            Some("192.0.2.7:40312")
        );
        assert_eq!(
            address(&lines, 2).as_deref(),
            Some("[2001:db8:0:0:0:0:0:7]:40313")
        );
        assert_eq!(address(&lines, 0x1000), None, "a part of an id is another one");
    }

    #[test]
    fn session_address_is_parsed_from_clickhouse_keeper_cons_output() {
        assert_eq!(
            address(&[" [::1]:40312(recved=9,sid=0x000000000000002a,lop=Get)"], 42).as_deref(),
            Some("[::1]:40312")
        );
    }
}
