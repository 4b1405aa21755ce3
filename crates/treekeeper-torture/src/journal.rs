//! The server's own transaction log, as ZooKeeper's `TxnLogToolkit` reads it: what was applied, by whom, in which order.
//!
//! It is a witness that neither treekeeper's client nor ours can mislead.

use std::path::PathBuf;
use std::process::{Command, Stdio};

use treekeeper_testkit::launcher::{class_path, java};

/// One applied transaction.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Entry {
    /// Its position in the total order.
    pub zxid: u64,
    /// The session that sent it.
    pub session: u64,
    /// What it did; empty if it failed.
    pub actions: Vec<Action>,
}

/// One operation of a transaction.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Action {
    /// A node was created.
    Create {
        path: String,
        data: Vec<u8>,
        ephemeral: bool,
    },
    /// A node was deleted.
    Delete { path: String },
    /// A node's data were replaced.
    Set { path: String, data: Vec<u8> },
    /// The session ended, and its ephemeral nodes with it.
    CloseSession,
}

/// Reads log files, oldest first.
pub fn read(logs: &[PathBuf]) -> Vec<Entry> {
    assert!(!logs.is_empty(), "the server has a transaction log");
    logs.iter().flat_map(|log| parse(&dump(log))).collect()
}

/// Each byte is a character of Latin 1. The toolkit treats data as UTF-8, so bytes from 128 on come out as
/// `?`, but none is lost: what tests write is ASCII, and of the log's own numbers only lengths matter.
fn dump(log: &PathBuf) -> Vec<u8> {
    let output = Command::new(java())
        .args([
            "-Dfile.encoding=ISO-8859-1",
            "-Dorg.slf4j.simpleLogger.defaultLogLevel=off",
        ])
        .args([
            "-cp",
            &class_path(),
            "org.apache.zookeeper.server.persistence.TxnLogToolkit",
            "--dump",
        ])
        .arg(log)
        .stdin(Stdio::null())
        .output()
        .expect("java can be started");
    assert!(
        output.status.success(),
        "TxnLogToolkit can't read the log: {}",
        String::from_utf8_lossy(&output.stderr)
    );
    output.stdout
}

/// Splits a dump into entries. Data may contain any byte, so only a line that begins like an entry starts
/// one.
fn parse(dump: &[u8]) -> Vec<Entry> {
    let mut begins: Vec<usize> = Vec::new();
    for (at, byte) in dump.iter().enumerate() {
        if *byte == b'\n' && is_entry(&dump[at + 1..]) {
            begins.push(at + 1);
        }
    }
    let ends = begins.iter().skip(1).copied().chain([end_of(dump)]);
    let entries = begins.iter().zip(ends);
    entries
        .map(|(begin, end)| entry(&dump[*begin..end - 1]))
        .collect()
}

/// Returns whether an entry begins here. Data may end with a line break and a digit, right before the next
/// entry.
fn is_entry(rest: &[u8]) -> bool {
    let head = &rest[..rest.len().min(60)];
    let line = head.split(|byte| *byte == b'\n').next().unwrap_or_default();
    line.first().is_some_and(u8::is_ascii_digit) && find(line, b" session 0x").is_some()
}

/// Where the last entry ends: the toolkit prints a final message.
fn end_of(dump: &[u8]) -> usize {
    let word = b"\nEOF reached after ";
    let last = dump.windows(word.len()).rposition(|window| window == word);
    last.expect("the dump is complete") + 1
}

fn entry(line: &[u8]) -> Entry {
    let rest = after(line, b" session 0x");
    let session = hexadecimal(rest);
    let rest = after(rest, b" zxid 0x");
    let zxid = hexadecimal(rest);
    let rest = after(rest, b" ");
    let (kind, body) = match find(rest, b" ") {
        Some(space) => (&rest[..space], &rest[space + 1..]),
        None => (rest, &rest[rest.len()..]),
    };
    let actions = match kind {
        b"multi" => multi(body),
        b"closeSession" => vec![Action::CloseSession],
        b"create" | b"create2" => vec![create(body)],
        b"setData" => {
            let end = rfind(body, b",").expect("a version is last");
            let (path, data) = split(&body[..end]);
            vec![Action::Set { path, data }]
        }
        b"delete" => vec![Action::Delete { path: unescape(body) }],
        b"createSession" | b"error" => Vec::new(),
        other => panic!("an entry of no known kind: {}", String::from_utf8_lossy(other)),
    };
    Entry {
        zxid,
        session,
        actions,
    }
}

/// `PATH,DATA,[ACL],EPHEMERAL,CVERSION`.
fn create(body: &[u8]) -> Action {
    let acl = rfind(body, b",[").expect("an ACL comes after the data");
    let (path, data) = split(&body[..acl]);
    let ephemeral = find(&body[acl..], b"],true,").is_some();
    Action::Create {
        path,
        data,
        ephemeral,
    }
}

/// Splits `PATH,DATA`. Both may hold commas: an object begins at its brace, all other data of tests hold none.
fn split(body: &[u8]) -> (String, Vec<u8>) {
    let comma = find(body, b",{")
        .or_else(|| rfind(body, b","))
        .expect("data come after the path");
    (text(&body[..comma]), body[comma + 1..].to_vec())
}

/// A multi's parts are records in the log's own format: `KIND:RECORD;KIND:RECORD`.
fn multi(mut body: &[u8]) -> Vec<Action> {
    let mut actions = Vec::new();
    while !body.is_empty() {
        let colon = find(body, b":").expect("a kind comes before its record");
        let kind = body[..colon].to_vec();
        let mut record = Record(&body[colon + 1..]);
        match kind.as_slice() {
            b"create" | b"create2" => {
                let path = record.text();
                let data = match backup_bytes(&path) {
                    Some(length) => record.take(4 + length)[4..].to_vec(),
                    None => record.data(),
                };
                for _ in 0..record.int() {
                    record.int();
                    record.bytes();
                    record.bytes();
                }
                let ephemeral = record.take(1) == [1];
                record.skip_version();
                actions.push(Action::Create {
                    path,
                    data,
                    ephemeral,
                });
            }
            b"delete" => actions.push(Action::Delete { path: record.text() }),
            b"setData" => {
                let (path, data) = (record.text(), record.data());
                record.skip_version();
                actions.push(Action::Set { path, data });
            }
            b"check" => {
                record.text();
                record.skip_version();
            }
            // A failed transaction consists of errors only.
            b"error" => return Vec::new(),
            other => panic!("a part of no known kind: {}", String::from_utf8_lossy(other)),
        }
        body = record.0.strip_prefix(b";").unwrap_or(record.0);
    }
    actions
}

/// Returns the length of a backup's part, which is in its name: `NUMBER-PART-BYTES`. The record's may be garbled.
fn backup_bytes(path: &str) -> Option<usize> {
    let (_, name) = path.split_once("/treekeeper/backups/")?;
    name.split('-').nth(2)?.parse().ok()
}

/// The rest of a record of the log.
struct Record<'a>(&'a [u8]);

impl<'a> Record<'a> {
    fn take(&mut self, count: usize) -> &'a [u8] {
        let has = self.0.len() >= count;
        assert!(has, "a record ends too soon: {count} bytes of {:?}", text(self.0));
        let (taken, rest) = self.0.split_at(count);
        self.0 = rest;
        taken
    }

    fn int(&mut self) -> i32 {
        self.take(4).try_into().map_or(0, i32::from_be_bytes)
    }

    /// Skips the number that ends a record; for a last one that ends in a newline, the toolkit prints at most
    /// three bytes.
    fn skip_version(&mut self) {
        self.take(self.0.len().min(4));
    }

    fn bytes(&mut self) -> &'a [u8] {
        let length = self.int();
        self.take(usize::try_from(length).unwrap_or(0))
    }

    fn text(&mut self) -> String {
        text(self.bytes())
    }

    /// Reads data whose length may be garbled: an object ends at its brace, other data of tests are short or
    /// empty.
    fn data(&mut self) -> Vec<u8> {
        let length = usize::try_from(self.int()).unwrap_or(0);
        let length = match self.0.first() {
            Some(b'{') => object(self.0),
            _ if length > self.0.len() => 0,
            _ => length,
        };
        self.take(length).to_vec()
    }
}

/// Returns the length of the JSON object at the start of the bytes.
fn object(bytes: &[u8]) -> usize {
    let (mut depth, mut quoted, mut escaped) = (0, false, false);
    for (at, byte) in bytes.iter().enumerate() {
        match byte {
            _ if escaped => escaped = false,
            b'\\' if quoted => escaped = true,
            b'"' => quoted = !quoted,
            b'{' if !quoted => depth += 1,
            b'}' if !quoted => depth -= 1,
            _ => {}
        }
        if depth == 0 {
            return at + 1;
        }
    }
    bytes.len()
}

fn text(bytes: &[u8]) -> String {
    String::from_utf8_lossy(bytes).into_owned()
}

/// Reads `'/path` as the toolkit writes it, with `%2C` for a comma.
fn unescape(body: &[u8]) -> String {
    let body = body.strip_prefix(b"'").unwrap_or(body);
    let pairs = [("%2C", ","), ("%7D", "}"), ("%00", "\0"), ("%25", "%")];
    pairs
        .iter()
        .fold(text(body), |text, (escaped, plain)| text.replace(escaped, plain))
}

fn hexadecimal(bytes: &[u8]) -> u64 {
    let digits = bytes.iter().take_while(|byte| byte.is_ascii_hexdigit());
    digits.fold(0, |number, digit| {
        let digit = char::from(*digit).to_digit(16).unwrap_or(0);
        number << 4 | u64::from(digit)
    })
}

fn find(bytes: &[u8], needle: &[u8]) -> Option<usize> {
    bytes.windows(needle.len()).position(|window| window == needle)
}

fn rfind(bytes: &[u8], needle: &[u8]) -> Option<usize> {
    bytes.windows(needle.len()).rposition(|window| window == needle)
}

fn after<'a>(bytes: &'a [u8], needle: &[u8]) -> &'a [u8] {
    let at = find(bytes, needle).unwrap_or_else(|| panic!("no entry: {}", String::from_utf8_lossy(bytes)));
    &bytes[at + needle.len()..]
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn backup_chunk_length_is_taken_from_its_znode_name() {
        let (path, data) = ("/treekeeper/backups/1-0-130", [b'x'; 130]);
        let record = [b"create:\0\0\0\x1b", path.as_bytes(), b"\0\0\0?", &data, &[0; 9]].concat();
        let create = Action::Create {
            path: path.to_owned(),
            data: data.to_vec(),
            ephemeral: false,
        };
        assert_eq!(multi(&record), [create]);
    }

    #[test]
    fn transaction_log_dump_is_parsed_without_losing_bytes() {
        let mut dump = b"ZooKeeper Transactional Log File with dbid 0 txnlog format version 2\n".to_vec();
        dump.extend(b"1/2/26, 10:00:00 PM UTC session 0xa cxid 0x0 zxid 0x1 createSession 10000\n");
        dump.extend(b"1/2/26, 10:00:00 PM UTC session 0xa cxid 0x1 zxid 0x2 create2 ");
        dump.extend(b"/l/,hosts/c,{\"a\":1,\"b\":2},[31,s{'world,'anyone}\n],true,1\n");
        dump.extend(b"1/2/26, 10:00:00 PM UTC session 0xa cxid 0x2 zxid 0x3 multi setData:");
        // Ten bytes of data: the length byte is a newline.
        dump.extend(b"\0\0\0\x02/h\0\0\0\x0a1/2/26, 10\0\0\0\x0a;delete:\0\0\0\x03/;x");
        // A length that the toolkit has garbled, and a version that looks like the end of a line followed by
        // a digit.
        dump.extend(b";setData:\0\0\0\x02/j\0\0\x01?{\"a\":\"}\"}\0\0\n2\n");
        dump.extend(
            b"1/2/26, 10:00:00 PM UTC session 0xb cxid 0x2 zxid 0x4 multi delete:\0\0\0\x02/x;error:????\n",
        );
        dump.extend(b"1/2/26, 10:00:00 PM UTC session 0xb cxid 0x2 zxid 0x5 delete '/l/%2Chosts/c\n");
        dump.extend(b"EOF reached after 5 txns.\n");
        let reported: Vec<String> = parse(&dump)
            .iter()
            .map(|entry| format!("{:x} {:x} {:?}", entry.session, entry.zxid, entry.actions))
            .collect();
        let create = Action::Create {
            path: "/l/,hosts/c".to_owned(),
            data: b"{\"a\":1,\"b\":2}".to_vec(),
            ephemeral: true,
        };
        let set = Action::Set {
            path: "/h".to_owned(),
            data: b"1/2/26, 10".to_vec(),
        };
        let gone = Action::Delete {
            path: "/;x".to_owned(),
        };
        let spoiled = Action::Set {
            path: "/j".to_owned(),
            data: b"{\"a\":\"}\"}".to_vec(),
        };
        let last = Action::Delete {
            path: "/l/,hosts/c".to_owned(),
        };
        let expected = [
            "a 1 []".to_owned(),
            format!("a 2 {:?}", [create]),
            format!("a 3 {:?}", [set, gone, spoiled]),
            "b 4 []".to_owned(),
            format!("b 5 {:?}", [last]),
        ];
        assert_eq!(reported, expected);
    }
}
