//! A small HTTP client: one request on one connection, with a limit on everything.
//!
//! Floor 3. It follows no redirect: what a request holds is for the server that was configured, and for no other. Errors
//! name the origin of an address only, since paths and queries may hold secrets.

mod address;
mod error;
mod tls;

use std::time::Duration;

use http_body_util::{BodyExt, Full, LengthLimitError, Limited};
use hyper::body::Bytes;
use hyper::client::conn::http1;
use hyper::header::{CONNECTION, HOST, HeaderMap, HeaderValue, USER_AGENT};
use hyper::{Method, Request, Response};
use hyper_util::rt::TokioIo;
use tokio::io::{AsyncRead, AsyncWrite};
use tokio::net::TcpStream;
use tokio::task::JoinSet;

pub use address::{Address, with_query};
pub use error::HttpError;
pub use tls::Authorities;

/// The longest answer that is read.
const REPLY_BYTES_MAX: usize = 64 * 1024 * 1024;

/// What is sent, and to whom.
pub struct Call {
    pub method: Method,
    pub address: Address,
    /// `Host` and `Content-Length` are added.
    pub headers: HeaderMap,
    pub body: Bytes,
}

/// Sends requests, each on a connection of its own.
#[derive(Clone)]
pub struct Client {
    authorities: Authorities,
    /// How long a request may take, from its name's look-up to the last byte of the answer.
    deadline: Duration,
}

impl Client {
    /// Returns a client; the authorities are read when the first https server is called.
    pub fn new(authorities: Authorities, deadline: Duration) -> Client {
        Client {
            authorities,
            deadline,
        }
    }

    /// Sends a request and returns the answer, whatever its status is.
    ///
    /// # Errors
    /// No connection, a certificate that is not trusted, an answer that is none, too long or late. The server may have
    /// performed the request all the same.
    pub async fn send(&self, call: Call) -> Result<Response<Bytes>, HttpError> {
        let origin = call.address.to_string();
        let sent = tokio::time::timeout(self.deadline, self.attempt(call));
        sent.await.unwrap_or(Err(HttpError::Late {
            origin,
            limit: self.deadline,
        }))
    }

    async fn attempt(&self, call: Call) -> Result<Response<Bytes>, HttpError> {
        let address = &call.address;
        let connected = TcpStream::connect((address.host(), address.port())).await;
        let stream = connected.map_err(|source| HttpError::Connect {
            origin: address.to_string(),
            source,
        })?;
        match address.is_encrypted() {
            true => exchange(self.authorities.encrypt(address, stream).await?, call).await,
            false => exchange(stream, call).await,
        }
    }
}

async fn exchange<S>(stream: S, call: Call) -> Result<Response<Bytes>, HttpError>
where
    S: AsyncRead + AsyncWrite + Unpin + Send + 'static,
{
    let origin = call.address.to_string();
    let broken = |source| HttpError::Broken {
        origin: origin.clone(),
        source,
    };
    let (mut sender, connection) = http1::handshake(TokioIo::new(stream)).await.map_err(broken)?;
    // It ends with this function, however that ends.
    let mut driving = JoinSet::new();
    driving.spawn(connection);
    let reply = sender.send_request(request(call)).await.map_err(broken)?;
    let (head, body) = reply.into_parts();
    let body = Limited::new(body, REPLY_BYTES_MAX).collect().await;
    let body = body.map_err(|error| match error.downcast::<hyper::Error>() {
        Ok(source) => broken(*source),
        Err(error) => {
            debug_assert!(error.is::<LengthLimitError>());
            HttpError::TooLong(origin.clone())
        }
    })?;
    Ok(Response::from_parts(head, body.to_bytes()))
}

fn request(call: Call) -> Request<Full<Bytes>> {
    let mut request = Request::new(Full::new(call.body));
    *request.method_mut() = call.method;
    *request.uri_mut() = call.address.target();
    let headers = request.headers_mut();
    *headers = call.headers;
    headers.insert(HOST, call.address.authority());
    headers.insert(CONNECTION, HeaderValue::from_static("close"));
    // GitHub answers nobody without one.
    headers.insert(USER_AGENT, HeaderValue::from_static("treekeeper"));
    request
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
    async fn an_answer_is_returned_whatever_its_status_is() {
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
    async fn errors_name_the_origin_alone() {
        let (address, _answering) = server("HTTP/1.1 200 OK\r\nContent-Length: 9\r\n\r\ncut");
        let said = get(&address, PATIENT).await.unwrap_err();
        assert!(said.ends_with("broke off"), "{said}");
        // Connections to it wait for somebody who takes them.
        let silent = TcpListener::bind("127.0.0.1:0").unwrap();
        let address = format!("http://{}/canary", silent.local_addr().unwrap());
        let late = get(&address, Duration::ZERO).await.unwrap_err();
        assert!(late.ends_with("did not answer within 0 s"), "{late}");
        let refused = get("http://127.0.0.1:1/canary", PATIENT).await.unwrap_err();
        assert_eq!(refused, "cannot connect to http://127.0.0.1:1");
        assert!(![said, late].concat().contains("canary"));
    }
}
