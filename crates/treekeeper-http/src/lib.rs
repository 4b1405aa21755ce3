//! The client for outgoing HTTP, built on `reqwest`, with limits on time, size and redirects.
//!
//! Redirects are followed only within an origin, so that a request reaches no server but the configured one. Errors
//! name only the origin of an address, since paths and queries may hold secrets. This crate knows no service that it
//! calls.
//!
//! Start with [`Client`], which sends a [`Call`] to an [`Address`].

// Only the command line prints.
#![deny(clippy::print_stdout, clippy::print_stderr)]

mod address;
mod error;

use std::time::Duration;

use hyper::body::Bytes;
use hyper::header::{HeaderMap, LOCATION};
use hyper::{Method, Response};
use reqwest::{Certificate, NoProxy, Proxy, redirect};

pub use address::{Address, with_query};
pub use error::HttpError;
pub use reqwest::Identity;

/// The longest response that is read.
const REPLY_BYTES_MAX: usize = 64 * 1024 * 1024;
const REDIRECTS_MAX: usize = 5;

/// An outgoing HTTP request.
pub struct Call {
    pub method: Method,
    pub address: Address,
    /// `Host` and `Content-Length` are added.
    pub headers: HeaderMap,
    pub body: Bytes,
}

/// The certificate authorities that are trusted to sign server certificates.
#[derive(Clone, Debug)]
pub enum Authorities {
    /// The system's trust store.
    System,
    /// Certificates as PEM text.
    Pem(String),
}

/// Sends requests, each on a connection of its own.
#[derive(Clone)]
pub struct Client {
    authorities: Authorities,
    identity: Option<Identity>,
    /// How long a request may take, from the DNS lookup to the last byte of the response.
    deadline: Duration,
}

impl Client {
    /// Returns a client; the authorities are read for each request, so that a change takes effect immediately.
    pub fn new(authorities: Authorities, deadline: Duration) -> Client {
        Client {
            authorities,
            identity: None,
            deadline,
        }
    }

    /// Makes the client present a certificate to servers that ask for one.
    pub fn with_identity(self, identity: Option<Identity>) -> Client {
        Client { identity, ..self }
    }

    /// Sends a request and returns the response, regardless of its status.
    ///
    /// # Errors
    /// No connection, an untrusted certificate, or a response that is invalid, too long or late. The server may still
    /// have performed the request.
    pub async fn send(&self, call: Call) -> Result<Response<Bytes>, HttpError> {
        let origin = call.address.to_string();
        let sent = tokio::time::timeout(self.deadline, self.attempt(call));
        sent.await.unwrap_or(Err(HttpError::Late {
            origin,
            limit: self.deadline,
        }))
    }

    /// Sends a request, follows redirects within its origin, and reads a reply of limited size.
    async fn attempt(&self, call: Call) -> Result<Response<Bytes>, HttpError> {
        let client = self.client_for(&call.address)?;
        let mut url = call.address.0.clone();
        let proxy = proxy_for(&call.address).map(|(name, _)| format!(" ({name} is set)"));
        let failed = |error| {
            HttpError::of(
                format!("{}{}", call.address, proxy.as_deref().unwrap_or_default()),
                error,
            )
        };

        let mut redirects = 0..REDIRECTS_MAX;
        let mut reply = loop {
            let request = client
                .request(call.method.clone(), url.clone())
                .headers(call.headers.clone());
            let reply = request.body(call.body.clone()).send().await.map_err(failed)?;
            // 302 and 303 ask for a GET, such as of a login page, whose success would say nothing about a POST.
            let is_moved = matches!(
                (reply.status().as_u16(), &call.method),
                (301 | 307 | 308, _) | (302 | 303, &Method::GET)
            );
            let next = reply
                .headers()
                .get(LOCATION)
                .and_then(|next| url.join(next.to_str().ok()?).ok());
            if let Some(next) = next
                && is_moved
                && next.origin() == url.origin()
                && redirects.next().is_some()
            {
                url = next;
            } else {
                break reply;
            }
        };

        let mut body = Vec::new();
        while let Some(chunk) = reply.chunk().await.map_err(failed)? {
            if body.len() + chunk.len() > REPLY_BYTES_MAX {
                return Err(HttpError::TooLong(call.address.to_string()));
            }
            body.extend_from_slice(&chunk);
        }
        Ok(Response::from(reply).map(|_| body.into()))
    }

    /// Builds a client with the proxy and the TLS settings that `address` needs.
    fn client_for(&self, address: &Address) -> Result<reqwest::Client, HttpError> {
        // An error means that a provider is already installed.
        let _ = rustls::crypto::ring::default_provider().install_default();
        let mut builder = reqwest::Client::builder()
            // GitHub rejects requests without a user agent.
            .user_agent("treekeeper")
            .redirect(redirect::Policy::none())
            // The timeout is divided among the addresses of a name, so that an unresponsive address leaves time for the
            // next.
            .connect_timeout(self.deadline / 3)
            // A server may close the connection after a redirect without saying so.
            .pool_max_idle_per_host(0)
            .no_proxy();

        let mut needs_tls = address.is_encrypted();
        if let Some((name, url)) = proxy_for(address) {
            let wrong = |_| {
                HttpError::Setup(format!(
                    "the environment variable {name} is not a valid proxy address"
                ))
            };
            let exceptions =
                variable(&["no_proxy", "NO_PROXY"]).and_then(|(_, list)| NoProxy::from_string(&list));
            builder = builder.proxy(Proxy::all(&url).map_err(wrong)?.no_proxy(exceptions));
            needs_tls |= url.starts_with("https:");
        }

        // Plain HTTP loads no certificate authorities, so it works on a machine that has none.
        builder = match &self.authorities {
            _ if !needs_tls => builder.tls_certs_only([]),
            Authorities::System => builder,
            Authorities::Pem(text) => match Certificate::from_pem_bundle(text.as_bytes()) {
                Ok(all) if !all.is_empty() => builder.tls_certs_only(all),
                _ => {
                    return Err(HttpError::Setup("the CA file contains no certificate".to_owned()));
                }
            },
        };
        if let Some(identity) = &self.identity {
            builder = builder.identity(identity.clone());
        }

        let lacking = |_| {
            let why = "no usable certificate authorities were found; install ca-certificates";
            HttpError::Setup(match self.identity {
                Some(_) => format!("the client certificate does not match its key, or {why}"),
                None => why.to_owned(),
            })
        };
        builder.build().map_err(lacking)
    }
}

/// Returns the variable that names the proxy for an address, and its value, as curl chooses it. Plain HTTP to this
/// machine uses no proxy, because it may carry secrets.
fn proxy_for(address: &Address) -> Option<(&'static str, String)> {
    let is_off = variable(&["no_proxy", "NO_PROXY"]).is_some_and(|(_, list)| list.trim() == "*");
    match (address.is_encrypted(), address.is_loopback()) {
        _ if is_off => None,
        (true, _) => variable(&["https_proxy", "HTTPS_PROXY", "all_proxy", "ALL_PROXY"]),
        (false, true) => None,
        (false, false) => variable(&["http_proxy", "all_proxy", "ALL_PROXY"]),
    }
}

/// Returns the first of these environment variables that has a value.
fn variable(names: &[&'static str]) -> Option<(&'static str, String)> {
    let value =
        |name: &&'static str| Some((*name, std::env::var(name).ok().filter(|value| !value.is_empty())?));
    names.iter().find_map(value)
}

#[cfg(test)]
mod tests {
    use std::io::{Read, Write};
    use std::net::TcpListener;
    use std::thread;

    use super::*;

    /// Answers one request with `reply`, and returns the request's head.
    fn server(reply: &'static str) -> (String, thread::JoinHandle<String>) {
        let listener = TcpListener::bind("127.0.0.1:0").unwrap();
        let address = format!("http://{}/base/", listener.local_addr().unwrap());
        let answering = thread::spawn(move || {
            let (mut stream, _) = listener.accept().unwrap();
            let mut head = Vec::new();
            while !head.ends_with(b"\r\n\r\n") {
                let mut byte = [0];
                stream.read_exact(&mut byte).unwrap();
                head.push(byte[0]);
            }
            stream.write_all(reply.as_bytes()).unwrap();
            String::from_utf8(head).unwrap()
        });
        (address, answering)
    }

    async fn get(address: &str, deadline: Duration) -> Result<(u16, String), String> {
        let client = Client::new(Authorities::System, deadline);
        let call = Call {
            method: Method::GET,
            address: Address::parse(address).unwrap().below("/a?secret=canary"),
            headers: HeaderMap::new(),
            body: Bytes::new(),
        };
        let reply = client.send(call).await.map_err(|error| error.to_string())?;
        let body = String::from_utf8(reply.body().to_vec()).unwrap();
        Ok((reply.status().as_u16(), body))
    }

    const PATIENT: Duration = Duration::from_secs(60);

    #[tokio::test]
    async fn response_is_returned_without_following_redirects() {
        let (address, answering) =
            server("HTTP/1.1 302 Found\r\nLocation: http://127.0.0.1:1/\r\nContent-Length: 2\r\n\r\nno");
        assert_eq!(get(&address, PATIENT).await, Ok((302, "no".to_owned())));
        let head = answering.join().unwrap();
        assert!(
            head.starts_with("GET /base/a?secret=canary HTTP/1.1\r\n"),
            "{head}"
        );
        assert!(
            head.contains("host: 127.0.0.1:") && head.contains("user-agent: treekeeper\r\n"),
            "{head}"
        );
    }

    #[tokio::test]
    async fn errors_show_only_the_origin_of_the_url() {
        let (address, _answering) = server("HTTP/1.1 200 OK\r\nContent-Length: 9\r\n\r\ncut");
        let said = get(&address, PATIENT).await.unwrap_err();
        assert!(said.contains("closed the connection"), "{said}");
        // Connections to it wait for somebody who takes them.
        let silent = TcpListener::bind("127.0.0.1:0").unwrap();
        let address = format!("http://{}/canary", silent.local_addr().unwrap());
        let late = get(&address, Duration::ZERO).await.unwrap_err();
        assert!(late.ends_with("did not respond within 0 s"), "{late}");
        let refused = get("http://127.0.0.1:1/canary", PATIENT).await.unwrap_err();
        assert!(
            refused.starts_with("cannot connect to http://127.0.0.1:1: Connection refused"),
            "{refused}"
        );
        assert!(![said, late].concat().contains("canary"));
    }
}
