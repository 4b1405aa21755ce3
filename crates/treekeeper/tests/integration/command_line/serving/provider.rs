//! An OpenID Connect provider that signs whatever a test asks for.

use std::io::{BufRead, BufReader, Read, Write};
use std::net::{TcpListener, TcpStream};
use std::sync::{Arc, Mutex, MutexGuard};

use base64::Engine;
use base64::engine::general_purpose::URL_SAFE_NO_PAD;
use ring::rand::SystemRandom;
use ring::signature::{ECDSA_P256_SHA256_FIXED_SIGNING, EcdsaKeyPair, KeyPair};
use serde_json::{Value, json};

pub struct Provider {
    pub url: String,
    state: Arc<Mutex<State>>,
}

#[derive(Default)]
pub struct State {
    pub keys: Vec<Value>,
    pub id_token: String,
    pub userinfo: Value,
    pub is_down: bool,
    /// The path and the body of each request.
    pub requests: Vec<(String, String)>,
}

pub struct Key(&'static str, EcdsaKeyPair);

impl Provider {
    pub fn start(key: &Key) -> Provider {
        let listener = TcpListener::bind("127.0.0.1:0").expect("a free port");
        let url = format!("http://{}", listener.local_addr().expect("an address"));
        let provider = Provider {
            url: url.clone(),
            state: Arc::default(),
        };
        provider.state().keys = vec![json!({"kty": "unknown"}), key.public()];
        let state = Arc::clone(&provider.state);
        std::thread::spawn(move || {
            listener
                .incoming()
                .flatten()
                .for_each(|stream| answer(&stream, &url, &state))
        });
        provider
    }

    pub fn state(&self) -> MutexGuard<'_, State> {
        self.state.lock().expect("nobody panics")
    }

    /// Returns valid claims, changed by `more`; null removes one.
    pub fn claims(&self, more: &Value) -> Value {
        let ends = jiff::Timestamp::now().as_second() + 3_600;
        let mut claims = json!({"iss": self.url, "aud": "tk", "exp": ends, "sub": "7", "groups": ["ops"]});
        let all = claims.as_object_mut().expect("an object");
        all.extend(more.as_object().expect("an object").clone());
        all.retain(|_, value| !value.is_null());
        claims
    }
}

impl Key {
    pub fn new(id: &'static str) -> Key {
        let (algorithm, random) = (&ECDSA_P256_SHA256_FIXED_SIGNING, SystemRandom::new());
        let document = EcdsaKeyPair::generate_pkcs8(algorithm, &random).expect("a key");
        Key(
            id,
            EcdsaKeyPair::from_pkcs8(algorithm, document.as_ref(), &random).expect("a key"),
        )
    }

    pub fn public(&self) -> Value {
        let (x, y) = self.1.public_key().as_ref()[1..].split_at(32);
        json!({"kty": "EC", "crv": "P-256", "kid": self.0, "x": encoded(x), "y": encoded(y)})
    }

    pub fn sign(&self, claims: &Value) -> String {
        self.sign_as("ES256", claims)
    }

    /// Signs with this key, whatever algorithm the header names.
    pub fn sign_as(&self, algorithm: &str, claims: &Value) -> String {
        let header = json!({"alg": algorithm, "kid": self.0});
        let message = format!("{}.{}", encoded(header.to_string()), encoded(claims.to_string()));
        let signature = self
            .1
            .sign(&SystemRandom::new(), message.as_bytes())
            .expect("a signature");
        format!("{message}.{}", encoded(signature))
    }
}

pub fn encoded(bytes: impl AsRef<[u8]>) -> String {
    URL_SAFE_NO_PAD.encode(bytes)
}

fn answer(mut stream: &TcpStream, url: &str, state: &Mutex<State>) {
    let mut reader = BufReader::new(stream);
    let head: Vec<String> = reader
        .by_ref()
        .lines()
        .map_while(Result::ok)
        .take_while(|line| !line.is_empty())
        .collect();
    let length = head
        .iter()
        .find_map(|line| line.strip_prefix("content-length: ")?.parse().ok());
    let mut body = String::new();
    let _ = reader.take(length.unwrap_or(0)).read_to_string(&mut body);
    let path = head
        .first()
        .and_then(|line| line.split(' ').nth(1))
        .unwrap_or_default();
    let mut state = state.lock().expect("nobody panics");
    state.requests.push((path.to_owned(), body));
    let reply = match path {
        _ if state.is_down => return,
        "/keys" => json!({"keys": state.keys}),
        "/token" => json!({"id_token": state.id_token, "access_token": "opaque"}),
        "/user" => state.userinfo.clone(),
        _ => json!({
            "issuer": url, "jwks_uri": format!("{url}/keys"), "authorization_endpoint": format!("{url}/authorize"),
            "token_endpoint": format!("{url}/token"), "userinfo_endpoint": format!("{url}/user"),
        }),
    }
    .to_string();
    let _ = write!(
        stream,
        "HTTP/1.1 200 OK\r\nContent-Length: {}\r\n\r\n{reply}",
        reply.len()
    );
}
