//! Starts the programs of `scripts/test-parts` on loopback.

use std::fs::{self, File};
use std::net::TcpStream;
use std::path::{Path, PathBuf};
use std::process::{Child, Command, Stdio};

use treekeeper_testkit::waiting::wait;

use crate::support::foreground::Foreground;
use crate::support::treekeeper::Treekeeper;

/// A running server, which is killed when it is dropped.
pub struct Part(Child);

impl Part {
    /// Starts a server and waits until it listens; its output goes to `log`.
    pub fn start(command: &mut Command, port: u16, log: &Path) -> Part {
        let output = File::create(log).expect("a log file");
        command
            .stdin(Stdio::null())
            .stderr(output.try_clone().expect("a second handle"))
            .stdout(output);
        let mut part = Part(command.spawn().expect("the server starts"));
        wait("the server to listen", || {
            let ended = part.0.try_wait().expect("a child");
            assert!(ended.is_none(), "{}", fs::read_to_string(log).unwrap_or_default());
            TcpStream::connect(("127.0.0.1", port)).is_ok()
        });
        part
    }

    /// Sends the server a signal, such as `-STOP`.
    pub fn signal(&self, name: &str) {
        let sent = treekeeper_testkit::runner::kill()
            .args([name, &self.0.id().to_string()])
            .status();
        assert!(sent.is_ok_and(|status| status.success()));
    }

    /// Ends the server with SIGTERM, and waits for that.
    pub fn terminate(mut self) {
        self.signal("-TERM");
        wait("the server to end", || {
            self.0.try_wait().expect("a child").is_some()
        });
    }
}

impl Drop for Part {
    fn drop(&mut self) {
        let _ = self.0.kill();
        let _ = self.0.wait();
    }
}

/// Returns the path of a program.
pub fn program(name: &str) -> PathBuf {
    let beside = || Path::new(env!("CARGO_TARGET_TMPDIR")).with_file_name("parts/bin");
    let named = std::env::var_os("TREEKEEPER_TEST_PARTS");
    named.map_or_else(beside, PathBuf::from).join(name)
}

/// Starts nginx as one process, with this content of its `http` block and otherwise its defaults.
pub fn nginx(directory: &Path, port: u16, http: &str) -> Part {
    let home = directory.display();
    let paths = ["client_body", "proxy", "fastcgi", "uwsgi", "scgi"]
        .map(|name| format!("{name}_temp_path {home}/{name};"));
    let file = directory.join("nginx.conf");
    // Only root's workers would take on `user`, and there are none; but its default names a group that Debian lacks.
    let text = format!(
        "user root root; daemon off; master_process off; pid {home}/nginx.pid; error_log stderr; events {{}}\n\
         http {{ access_log off; {}\n{http} }}",
        paths.concat()
    );
    fs::write(&file, text).expect("a configuration");
    let mut command = Command::new(program("nginx"));
    Part::start(
        command.args(["-e", "stderr", "-c"]).arg(file),
        port,
        &directory.join("nginx.log"),
    )
}

/// Starts a daemon that polls only if the arguments say so, and returns it with its address.
pub fn serve(treekeeper: &Treekeeper, arguments: &[&str]) -> (Foreground, String) {
    let poll: &[&str] = if arguments.contains(&"--poll") {
        &[]
    } else {
        &["--poll", "1h"]
    };
    let all = [&["serve", "--listen", "127.0.0.1:0"], poll, arguments].concat();
    let mut daemon = Foreground::start_with_messages(treekeeper, &all);
    let line = daemon.line_with("treekeeper serves http://");
    let address = line.split('/').nth(2).expect("an address").to_owned();
    (daemon, address)
}
