//! A server that receives notifications and statuses, and answers as servers do: well, badly, late or never.

use std::io::{BufRead, BufReader, Read, Write};
use std::net::{TcpListener, TcpStream};
use std::sync::{Arc, Mutex};
use std::time::Duration;

use serde_json::{Value, json};
use treekeeper_testkit::waiting::wait;

use crate::support::fixture::Fixture;

/// What the server does with a request.
#[derive(Clone, Copy)]
pub enum Reply {
    Status(u16),
    /// A status with its headers, and a body.
    Full(&'static str, &'static str),
    /// Too much was asked: the next request may come after a second.
    Busy,
    /// The answer comes after a second.
    Late,
    /// The connection is closed in place of an answer.
    Lost,
    /// The connection stays open, and nothing comes.
    Never,
}

/// A request.
#[derive(Clone, Debug)]
pub struct Received {
    /// Such as `POST /path HTTP/1.1`.
    pub line: String,
    headers: Vec<String>,
    pub text: String,
}

impl Received {
    /// Returns a header; its name is in lower case.
    pub fn header(&self, name: &str) -> &str {
        let value = |line: &String| line.split_once(": ").is_some_and(|(found, _)| found == name);
        let line = self.headers.iter().find(|line| value(line));
        line.and_then(|line| line.split_once(": "))
            .map_or("", |(_, value)| value)
    }

    pub fn json(&self) -> Value {
        serde_json::from_str(&self.text).expect("the body is JSON")
    }
}

/// A running server.
pub struct Receiver {
    /// Such as `http://127.0.0.1:4711`.
    pub url: String,
    received: Arc<Mutex<Vec<Received>>>,
}

impl Receiver {
    /// Starts a server that answers with these, and with the last of them from then on.
    pub fn start(replies: &[Reply]) -> Receiver {
        let listener = TcpListener::bind("127.0.0.1:0").expect("a free port");
        let url = format!("http://{}", listener.local_addr().expect("an address"));
        let received = Arc::new(Mutex::new(Vec::new()));
        let (replies, shared) = (replies.to_vec(), Arc::clone(&received));
        std::thread::spawn(move || {
            for (number, stream) in listener.incoming().flatten().enumerate() {
                let reply = *replies.get(number).or(replies.last()).expect("a reply");
                let shared = Arc::clone(&shared);
                std::thread::spawn(move || answer(stream, reply, &shared));
            }
        });
        Receiver { url, received }
    }

    /// Returns everything that was received.
    pub fn received(&self) -> Vec<Received> {
        self.received.lock().expect("nobody panics").clone()
    }

    /// Waits for a request that `is_wanted`, and returns the first one.
    pub fn wait_until(&self, what: &str, is_wanted: impl Fn(&Received) -> bool) -> Received {
        wait(what, || self.received().iter().any(&is_wanted));
        self.received()
            .into_iter()
            .find(is_wanted)
            .expect("it has arrived")
    }

    /// Waits until this many requests were received, and returns them. Use it to count the attempts at one message:
    /// the number of different messages depends on how long a sync takes.
    pub fn wait_for(&self, count: usize) -> Vec<Received> {
        wait("requests", || self.received().len() >= count);
        self.received()
    }
}

/// Waits until the daemon has recorded the answer to every message that it has queued.
pub fn wait_for_empty_outbox(fixture: &Fixture) {
    wait("an empty outbox", || {
        fixture.session().json("/treekeeper/outbox")["messages"] == json!([])
    });
}

fn answer(stream: TcpStream, reply: Reply, received: &Mutex<Vec<Received>>) {
    let mut reader = BufReader::new(&stream);
    let mut lines = Vec::new();
    loop {
        let mut line = String::new();
        if reader.read_line(&mut line).is_err() || line.trim().is_empty() {
            break;
        }
        lines.push(line.trim().to_owned());
    }
    let length = lines
        .iter()
        .find_map(|line| line.strip_prefix("content-length: ")?.parse().ok());
    let mut body = vec![0; length.unwrap_or(0)];
    reader.read_exact(&mut body).expect("the entire body");
    received.lock().expect("nobody panics").push(Received {
        line: lines.remove(0),
        headers: lines,
        text: String::from_utf8(body).expect("UTF-8"),
    });
    let mut stream = &stream;
    let mut text = "";
    let head = match reply {
        Reply::Full(head, body) => {
            text = body;
            head.to_owned()
        }
        Reply::Status(status) => format!("{status} x"),
        Reply::Busy => "429 x\r\nRetry-After: 1".to_owned(),
        Reply::Late => {
            std::thread::sleep(Duration::from_secs(1));
            "200 OK".to_owned()
        }
        Reply::Lost => return,
        Reply::Never => {
            // Until the client gives up.
            let _ = stream.read(&mut [0]);
            return;
        }
    };
    // Nobody may be there to read it.
    let _ = stream
        .write_all(format!("HTTP/1.1 {head}\r\nContent-Length: {}\r\n\r\n{text}", text.len()).as_bytes());
}
