//! A link with a long round trip, and without a limit on its bandwidth.

use std::io::{self, Read, Write};
use std::net::{Shutdown, TcpListener, TcpStream};
use std::sync::mpsc;
use std::thread;
use std::time::{Duration, Instant};

/// Returns a connection string that reaches the same server and chroot with this round trip, until the process ends.
pub fn distant(connect: &str, round_trip: Duration) -> String {
    let (server, chroot) = connect.split_at(connect.find('/').unwrap_or(connect.len()));
    let server = server.to_owned();
    let listener = TcpListener::bind("127.0.0.1:0").expect("a free port");
    let address = listener.local_addr().expect("an address");
    thread::spawn(move || -> io::Result<()> {
        for client in listener.incoming().flatten() {
            let server = TcpStream::connect(&server)?;
            forward(client.try_clone()?, server.try_clone()?, round_trip / 2)?;
            forward(server, client, round_trip / 2)?;
        }
        Ok(())
    });
    format!("{address}{chroot}")
}

fn forward(mut from: TcpStream, mut to: TcpStream, delay: Duration) -> io::Result<()> {
    to.set_nodelay(true)?;
    let (sender, chunks) = mpsc::channel();
    thread::spawn(move || {
        let mut buffer = vec![0; 64 << 10];
        while let Ok(length @ 1..) = from.read(&mut buffer)
            && sender.send((Instant::now(), buffer[..length].to_vec())).is_ok()
        {}
    });
    thread::spawn(move || {
        for (read, chunk) in chunks {
            thread::sleep(delay.saturating_sub(read.elapsed()));
            to.write_all(&chunk)?;
        }
        to.shutdown(Shutdown::Both)
    });
    Ok(())
}
