//! A session and memkeeper's database, joined by a connection that moves one frame at a time and can be cut at any.

use std::collections::VecDeque;
use std::net::Ipv4Addr;
use std::time::Duration;

use memkeeper::database::{
    Connect, Connected, ConnectionId, Database, DatabaseOptions, Request, Response, SessionId,
};
use memkeeper::wire::{self, Frame, client};
use treekeeper_zookeeper::Options;
use treekeeper_zookeeper::session::Session;

/// Nothing in these tests depends on time.
pub const NOW: Duration = Duration::ZERO;

pub struct World {
    pub session: Session<usize>,
    pub database: Database,
    /// Every request that reached the database.
    pub requests: Vec<Request>,
    /// How many frames were moved, in both directions.
    pub frames: usize,
    /// The numbers of the frames that are lost with their connection.
    cuts: Vec<usize>,
    editor: ConnectionId,
    connection: Option<ConnectionId>,
    to_server: Vec<u8>,
    to_client: VecDeque<Vec<u8>>,
}

impl World {
    pub fn new(options: &Options, cuts: Vec<usize>) -> World {
        let mut database = Database::new(DatabaseOptions::default());
        let connect = Connect {
            last_zxid_seen: 0,
            timeout: 60_000,
            session: SessionId::NONE,
            password: Vec::new(),
            read_only: false,
        };
        let Connected::Open { connection, .. } = database.connect(&connect, Ipv4Addr::LOCALHOST.into(), 0)
        else {
            panic!("a new session is always granted");
        };
        World {
            session: Session::new(options),
            database,
            requests: Vec::new(),
            frames: 0,
            cuts,
            editor: connection,
            connection: None,
            to_server: Vec::new(),
            to_client: VecDeque::new(),
        }
    }

    /// Runs a request of another client.
    pub fn edit(&mut self, request: Request) -> Option<Response> {
        let reply = self.database.call(self.editor, request, 0);
        self.queue_events();
        reply.result.ok()
    }

    /// Connects, or moves one frame to the server; returns whether there was anything to do.
    pub fn move_request(&mut self) -> bool {
        let Some(connection) = self.connection else {
            self.connect();
            return true;
        };
        self.to_server.extend(self.session.take_outgoing());
        let Ok(Frame::Whole { message, used }) = wire::next_frame(&self.to_server, wire::FRAME_BYTES_MAX)
        else {
            return false;
        };
        let (header, body) = wire::decode_header(message).unwrap();
        let request = wire::decode_request(header.code, body).unwrap();
        self.to_server.drain(..used);
        if self.passes() {
            self.requests.push(request.clone());
            let reply = self.database.call(connection, request, 0);
            self.queue_events();
            let mut frame = Vec::new();
            wire::encode_reply(&mut frame, header, &reply);
            self.to_client.push_back(frame);
        }
        true
    }

    /// Moves one frame to the client, in two parts; returns whether there was one.
    pub fn move_reply(&mut self) -> bool {
        let Some(frame) = self.to_client.pop_front() else {
            return false;
        };
        assert_eq!(self.session.receive(&frame[..self.frames % frame.len()], NOW), 0);
        if self.passes() {
            assert_eq!(self.session.receive(&frame, NOW), frame.len());
            assert!(
                self.session.has_connection(),
                "the session has refused a good frame"
            );
        }
        true
    }

    pub fn stop_cutting(&mut self) {
        self.cuts.clear();
    }

    fn connect(&mut self) {
        let (connect, _) = wire::decode_connect(&self.session.handshake()[4..]).unwrap();
        if !self.passes() {
            return;
        }
        let connected = self.database.connect(&connect, Ipv4Addr::LOCALHOST.into(), 0);
        let Connected::Open {
            connection,
            session,
            password,
            timeout,
        } = connected
        else {
            panic!("the session was not resumed: {connected:?}");
        };
        self.connection = Some(connection);
        if self.passes() {
            self.session.greeted(
                &client::Greeting {
                    session,
                    password,
                    timeout,
                },
                false,
                NOW,
            );
        }
    }

    /// Counts a frame, and cuts the connection if that is its fate.
    fn passes(&mut self) -> bool {
        self.frames += 1;
        if !self.cuts.contains(&self.frames) {
            return true;
        }
        if let Some(connection) = self.connection.take() {
            self.database.disconnect(connection);
        }
        self.to_server.clear();
        self.to_client.clear();
        self.session.disconnected();
        false
    }

    fn queue_events(&mut self) {
        for event in self.database.take_notifications() {
            if Some(event.connection) == self.connection {
                let mut frame = Vec::new();
                wire::encode_event(&mut frame, event.kind, &event.path);
                self.to_client.push_back(frame);
            }
        }
    }
}
