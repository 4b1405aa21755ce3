//! Requests as a client writes them.

use crate::jute::Writer;
use crate::message::{Acl, Connect, Create, CreateMode, Reads, Request, Watches, Write};
use crate::{Header, Operation, Wants};

/// A multi or a multi-read that is written one operation at a time, from borrowed paths and data.
#[derive(Debug)]
pub struct MultiFrame<'a> {
    bytes: Vec<u8>,
    chroot: &'a str,
    operations: usize,
}

impl<'a> MultiFrame<'a> {
    /// Begins a request of [`Operation::Multi`] or [`Operation::MultiRead`]; `chroot` is put before every path.
    pub fn new(operation: Operation, chroot: &'a str) -> MultiFrame<'a> {
        let mut bytes = Vec::new();
        begin(&mut bytes, 0, operation.code());
        MultiFrame {
            bytes,
            chroot,
            operations: 0,
        }
    }

    /// Adds a create of a persistent or an ephemeral znode.
    pub fn create(&mut self, path: &str, data: Option<&[u8]>, acls: &[Acl], mode: CreateMode) {
        let mut writer = self.add(Operation::Create, path);
        write_nullable(&mut writer, data);
        write_create_options(&mut writer, acls, mode);
    }

    /// Adds a write of data; the version -1 matches any.
    pub fn set_data(&mut self, path: &str, data: Option<&[u8]>, version: i32) {
        let mut writer = self.add(Operation::SetData, path);
        write_nullable(&mut writer, data);
        writer.int(version);
    }

    /// Adds a delete.
    pub fn delete(&mut self, path: &str, version: i32) {
        self.add(Operation::Delete, path).int(version);
    }

    /// Adds a check of a data version.
    pub fn check(&mut self, path: &str, version: i32) {
        self.add(Operation::Check, path).int(version);
    }

    /// Adds a read of data and stat.
    pub fn get_data(&mut self, path: &str) {
        self.add(Operation::GetData, path).bool(false);
    }

    /// Adds a read of the names of children.
    pub fn get_children(&mut self, path: &str) {
        self.add(Operation::GetChildren, path).bool(false);
    }

    /// Returns the frame, whose xid is 0, and the number of its operations.
    pub fn finish(mut self) -> (Vec<u8>, usize) {
        let mut writer = Writer::continued(&mut self.bytes);
        write_multi_header(&mut writer, None);
        writer.finish();
        (self.bytes, self.operations)
    }

    fn add(&mut self, operation: Operation, path: &str) -> Writer<'_> {
        self.operations += 1;
        let mut writer = Writer::continued(&mut self.bytes);
        write_multi_header(&mut writer, Some(operation));
        writer.path(self.chroot, path);
        writer
    }
}

/// Writes the first frame of a client.
pub fn encode_connect(out: &mut Vec<u8>, connect: &Connect, wants: Wants) {
    let mut writer = Writer::frame(out);
    writer.int(0);
    writer.long(connect.last_zxid_seen);
    writer.int(connect.timeout);
    writer.long(connect.session.0);
    writer.bytes(&connect.password);
    if wants == Wants::ReadOnlyByte {
        writer.bool(connect.read_only);
    }
    writer.finish();
}

/// Writes a request.
pub fn encode_request(out: &mut Vec<u8>, xid: i32, request: &Request) {
    let code = match request {
        Request::Unknown(code) => *code,
        known => Operation::of(known).map_or(0, Operation::code),
    };
    let mut writer = begin(out, xid, code);
    write_body(&mut writer, request);
    writer.finish();
}

/// Writes one step of a SASL login.
pub fn encode_sasl(out: &mut Vec<u8>, xid: i32, token: &[u8]) {
    let mut writer = begin(out, xid, Operation::Sasl.code());
    writer.bytes(token);
    writer.finish();
}

/// Replaces the header of a request that this module wrote at the start of `frame`.
pub fn set_header(frame: &mut [u8], header: Header) {
    frame[4..8].copy_from_slice(&header.xid.to_be_bytes());
    frame[8..12].copy_from_slice(&header.code.to_be_bytes());
}

fn begin(out: &mut Vec<u8>, xid: i32, code: i32) -> Writer<'_> {
    let mut writer = Writer::frame(out);
    writer.int(xid);
    writer.int(code);
    writer
}

/// Writes the fields of a request that follow its header.
fn write_body(writer: &mut Writer<'_>, request: &Request) {
    match request {
        Request::Ping | Request::WhoAmI | Request::CloseSession | Request::Unknown(_) => {}
        Request::Create(create) => write_create(writer, create),
        Request::Delete(delete) => write_numbered(writer, &delete.path, delete.version),
        Request::SetData(set) => write_write(writer, &Write::SetData(set.clone())),
        Request::Check(check) => write_numbered(writer, &check.path, check.version),
        Request::Exists { path, watch }
        | Request::GetData { path, watch }
        | Request::GetChildren { path, watch }
        | Request::GetChildren2 { path, watch } => {
            writer.text(path);
            writer.bool(*watch);
        }
        Request::GetAcl { path }
        | Request::GetAllChildrenNumber { path }
        | Request::Sync { path }
        | Request::GetEphemerals { prefix: path } => writer.text(path),
        Request::SetAcl { path, acls, version } => {
            writer.text(path);
            writer.acls(acls);
            writer.int(*version);
        }
        Request::Multi(writes) => {
            for write in writes {
                write_multi_header(writer, Some(Operation::of_write(write)));
                write_write(writer, write);
            }
            // A header without an operation ends the list.
            write_multi_header(writer, None);
        }
        Request::MultiRead(reads) => write_multi_read(writer, reads),
        Request::AddWatch { path, mode } => write_numbered(writer, path, *mode as i32),
        Request::RemoveWatches { path, kind } | Request::CheckWatches { path, kind } => {
            write_numbered(writer, path, *kind as i32);
        }
        Request::Auth { scheme, credential } => {
            // This is the packet's type field, which servers ignore.
            writer.int(0);
            writer.text(scheme);
            writer.bytes(credential);
        }
        Request::SetWatches {
            relative_zxid,
            watches,
        } => {
            writer.long(*relative_zxid);
            write_watches(writer, watches, Operation::of(request));
        }
        // This request changes nothing: its three server lists are null, and -1 matches any configuration
        // version.
        Request::Reconfig => {
            for _ in ["joining", "leaving", "members"] {
                writer.null();
            }
            writer.long(-1);
        }
    }
}

fn write_watches(writer: &mut Writer<'_>, watches: &Watches, operation: Option<Operation>) {
    for paths in [&watches.data, &watches.exist, &watches.child] {
        writer.texts(paths);
    }
    if operation == Some(Operation::SetWatches2) {
        writer.texts(&watches.persistent);
        writer.texts(&watches.persistent_recursive);
    }
}

/// Several requests are a path and a number.
fn write_numbered(writer: &mut Writer<'_>, path: &str, number: i32) {
    writer.text(path);
    writer.int(number);
}

fn write_write(writer: &mut Writer<'_>, write: &Write) {
    match write {
        Write::Create(create) => write_create(writer, create),
        Write::Delete(delete) => write_numbered(writer, &delete.path, delete.version),
        Write::SetData(set) => {
            writer.text(&set.path);
            writer.data(&set.data);
            writer.int(set.version);
        }
        Write::Check(check) => write_numbered(writer, &check.path, check.version),
    }
}

fn write_create(writer: &mut Writer<'_>, create: &Create) {
    writer.text(&create.path);
    writer.data(&create.data);
    write_create_options(writer, &create.acls, create.mode);
}

fn write_nullable(writer: &mut Writer<'_>, data: Option<&[u8]>) {
    match data {
        Some(data) => writer.bytes(data),
        None => writer.null(),
    }
}

fn write_create_options(writer: &mut Writer<'_>, acls: &[Acl], mode: CreateMode) {
    writer.acls(acls);
    let (flags, ttl) = match mode {
        CreateMode::Persistent => (0, None),
        CreateMode::Ephemeral => (1, None),
        CreateMode::PersistentSequential | CreateMode::SequentialContainer => (2, None),
        CreateMode::EphemeralSequential => (3, None),
        CreateMode::Container => (4, None),
        CreateMode::PersistentTtl(ttl) => (5, Some(ttl)),
        CreateMode::PersistentSequentialTtl(ttl) => (6, Some(ttl)),
        CreateMode::Refused(_) => (-1, None),
    };
    writer.int(flags);
    if let Some(ttl) = ttl {
        writer.long(ttl);
    }
}

fn write_multi_read(writer: &mut Writer<'_>, reads: &[Reads]) {
    for read in reads {
        write_multi_header(writer, Some(Operation::of_read(read)));
        match read {
            Reads::Data(path) | Reads::Children(path) => {
                writer.text(path);
                writer.bool(false);
            }
            Reads::Misplaced => write_numbered(writer, "/", -1),
        }
    }
    write_multi_header(writer, None);
}

/// Writes the header of one operation of a multi; `None` is the end.
fn write_multi_header(writer: &mut Writer<'_>, operation: Option<Operation>) {
    writer.int(operation.map_or(-1, Operation::code));
    writer.bool(operation.is_none());
    writer.int(-1);
}
