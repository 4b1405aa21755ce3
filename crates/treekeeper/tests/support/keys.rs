//! Makes the key material of secured servers: a CA, a server key store, a JAAS file.
//!
//! Everything is in a temporary directory and lasts for one test.

use std::fs;
use std::path::{Path, PathBuf};
use std::process::Command;
use std::time::Duration;

use tempfile::TempDir;
use treekeeper_testkit::launcher::{ZooKeeper, program};
use treekeeper_zookeeper::{Client, Options, Tls};

use super::other_client::wait;

/// How long the first handshake of a server may take.
const HANDSHAKE_TIME_MAX: Duration = Duration::from_secs(60);

const STORE_PASSWORD: &str = "treekeeper-test";

/// A CA with one server certificate for `localhost` and one client certificate.
pub struct Keys {
    directory: TempDir,
}

impl Keys {
    /// Generates everything with `openssl`.
    pub fn make() -> Keys {
        Keys::make_for("DNS:localhost,IP:127.0.0.1")
    }

    /// Generates everything; the certificates are for these names, in openssl's syntax, or have only a CN.
    pub fn make_for(names: &str) -> Keys {
        let directory = tempfile::Builder::new()
            .prefix("treekeeper-keys-")
            .tempdir()
            .expect("a temporary directory");
        let keys = Keys { directory };
        keys.openssl(&[
            "req",
            "-x509",
            "-newkey",
            "rsa:2048",
            "-nodes",
            "-days",
            "2",
            "-subj",
            "/CN=treekeeper test CA",
            "-addext",
            "basicConstraints=critical,CA:TRUE",
            "-keyout",
            "ca.key",
            "-out",
            "ca.pem",
        ]);
        keys.make_certificate("server", "localhost", names);
        keys.make_certificate("client", "localhost", names);
        keys
    }

    /// Returns the CA's certificate as a PEM file, which a client must trust.
    pub fn ca_file(&self) -> PathBuf {
        self.path().join("ca.pem")
    }

    /// Returns the client's certificate and key as PEM files, for servers that ask for one.
    pub fn client_files(&self) -> (PathBuf, PathBuf) {
        (self.path().join("client.pem"), self.path().join("client.key"))
    }

    /// Issues a certificate with the subject `CN=NAME`, and returns its section `[auth.tls]`, whose files are `FILE.*`.
    pub fn issue(&self, file: &str, name: &str) -> String {
        self.make_certificate(file, name, "DNS:localhost,IP:127.0.0.1");
        let [ca, certificate, key] = ["ca.pem".to_owned(), format!("{file}.pem"), format!("{file}.key")]
            .map(|it| self.path().join(it));
        format!("[auth.tls]\nca = {ca:?}\ncertificate = {certificate:?}\nkey = {key:?}\n")
    }

    fn path(&self) -> &Path {
        self.directory.path()
    }

    /// Makes `NAME.key`, `NAME.pem` and the key store `NAME.p12`.
    fn make_certificate(&self, name: &str, subject: &str, names: &str) {
        let request = format!("{name}.csr");
        let (key, certificate, store) = (
            format!("{name}.key"),
            format!("{name}.pem"),
            format!("{name}.p12"),
        );
        fs::write(
            self.path().join("extensions"),
            match names {
                "" => "subjectKeyIdentifier=hash\n".to_owned(),
                names => format!("subjectAltName={names}\n"),
            },
        )
        .expect("the temporary directory can be written to");
        self.openssl(&[
            "req",
            "-newkey",
            "rsa:2048",
            "-nodes",
            "-subj",
            &format!("/CN={subject}"),
            "-keyout",
            &key,
            "-out",
            &request,
        ]);
        self.openssl(&[
            "x509",
            "-req",
            "-in",
            &request,
            "-CA",
            "ca.pem",
            "-CAkey",
            "ca.key",
            "-CAcreateserial",
            "-days",
            "2",
            "-extfile",
            "extensions",
            "-out",
            &certificate,
        ]);
        self.openssl(&[
            "pkcs12",
            "-export",
            "-in",
            &certificate,
            "-inkey",
            &key,
            "-certfile",
            "ca.pem",
            "-name",
            name,
            "-out",
            &store,
            "-passout",
            &format!("pass:{STORE_PASSWORD}"),
        ]);
    }

    fn openssl(&self, arguments: &[&str]) {
        let output = Command::new(program("openssl", "openssl"))
            .args(arguments)
            .current_dir(self.path())
            .output()
            .expect("openssl can be started");
        assert!(
            output.status.success(),
            "openssl {} failed: {}",
            arguments.join(" "),
            String::from_utf8_lossy(&output.stderr)
        );
    }
}

/// Whether a TLS server asks its clients for a certificate.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum ClientCertificate {
    /// Any client may connect.
    NotAsked,
    /// Only a client with a certificate of the same CA may connect.
    Required,
}

/// Starts a server that has a TLS port besides its plain one; `secure_address` returns it.
pub fn start_with_tls(keys: &Keys, client: ClientCertificate) -> ZooKeeper {
    let store = keys.path().join("server.p12");
    let authority = keys.ca_file();
    let authentication = match client {
        ClientCertificate::NotAsked => "none",
        ClientCertificate::Required => "need",
    };
    let lines = [
        "secureClientPort={secure_port}".to_owned(),
        "secureClientPortAddress=127.0.0.1".to_owned(),
        "serverCnxnFactory=org.apache.zookeeper.server.NettyServerCnxnFactory".to_owned(),
        format!("ssl.keyStore.location={}", store.display()),
        format!("ssl.keyStore.password={STORE_PASSWORD}"),
        "ssl.keyStore.type=PKCS12".to_owned(),
        format!("ssl.trustStore.location={}", authority.display()),
        "ssl.trustStore.type=PEM".to_owned(),
        format!("ssl.clientAuth={authentication}"),
    ];
    let zookeeper = ZooKeeper::start_with(&lines, &[]);
    // The first handshake makes the server load what it needs, which can take longer than a test's timeout.
    let _ = wait(Client::connect(with_tls(
        &zookeeper,
        keys,
        ClientCertificate::Required,
    )));
    zookeeper
}

/// Returns the options of a session over TLS, with or without the client's certificate.
pub fn with_tls(zookeeper: &ZooKeeper, keys: &Keys, client: ClientCertificate) -> Options {
    let read = |file: PathBuf| fs::read_to_string(file).expect("the temporary directory can be read");
    let (certificate, key) = keys.client_files();
    let (certificate, key) = (read(certificate), read(key));
    let identity = matches!(client, ClientCertificate::Required).then_some((&*certificate, &*key));
    Options {
        tls: Some(Tls::new(&read(keys.ca_file()), identity).expect("openssl makes good keys")),
        connect_timeout: HANDSHAKE_TIME_MAX,
        ..Options::new(&zookeeper.secure_address())
    }
}

/// Starts a server that knows one user of SASL DIGEST-MD5.
///
/// The returned directory holds the JAAS file and must live as long as the server.
pub fn start_with_sasl(user: &str, password: &str) -> (ZooKeeper, TempDir) {
    start_with_sasl_and(user, password, &[])
}

/// Starts the same server with more JVM properties.
pub fn start_with_sasl_and(user: &str, password: &str, more: &[&str]) -> (ZooKeeper, TempDir) {
    let directory = tempfile::Builder::new()
        .prefix("treekeeper-jaas-")
        .tempdir()
        .expect("a temporary directory");
    let file = directory.path().join("jaas.conf");
    let text = format!(
        "Server {{\n  org.apache.zookeeper.server.auth.DigestLoginModule required\n  user_{user}=\"{password}\";\n}};\n"
    );
    fs::write(&file, text).expect("the temporary directory can be written to");
    let lines = ["authProvider.1=org.apache.zookeeper.server.auth.SASLAuthenticationProvider".to_owned()];
    let mut properties = vec![format!("-Djava.security.auth.login.config={}", file.display())];
    // 3.9.6 is in FIPS mode by default, in which it offers no DIGEST-MD5.
    properties.push("-Dzookeeper.fips-mode=false".to_owned());
    properties.extend(more.iter().map(|property| (*property).to_owned()));
    (ZooKeeper::start_with(&lines, &properties), directory)
}
