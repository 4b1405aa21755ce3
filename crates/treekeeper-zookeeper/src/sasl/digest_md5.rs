//! DIGEST-MD5 (RFC 2831) without a security layer.

use md5::{Digest, Md5};

use super::{Login, Mechanism, SaslError, SaslStep};

/// The service and the host name that every ZooKeeper server uses for this mechanism.
const URI: &str = "zookeeper/zk-sasl-md5";

/// A user and a password.
#[derive(Clone)]
pub struct DigestMd5 {
    pub user: String,
    pub password: String,
}

struct DigestLogin {
    credentials: DigestMd5,
    client_nonce: String,
    step: LoginStep,
}

enum LoginStep {
    Begin,
    Challenge,
    /// The server must prove with this digest that it knows the password too.
    Proof(String),
}

impl Mechanism for DigestMd5 {
    fn begin(&self, _host: &str) -> Box<dyn Login> {
        Box::new(DigestLogin {
            credentials: self.clone(),
            client_nonce: uuid::Uuid::new_v4().simple().to_string(),
            step: LoginStep::Begin,
        })
    }
}

impl Login for DigestLogin {
    /// Advances the login: requests a challenge, answers it, and then verifies the server's proof.
    fn step(&mut self, challenge: &[u8]) -> Result<SaslStep, SaslError> {
        let directives = directives(&String::from_utf8_lossy(challenge));
        let find = |name: &str| {
            let found = directives.iter().find(|(key, _)| key.eq_ignore_ascii_case(name));
            found.map(|(_, value)| value.as_str())
        };
        let failed = |why: &str| SaslError::Failed(why.to_owned());

        match &self.step {
            LoginStep::Begin => {
                self.step = LoginStep::Challenge;
                Ok(SaslStep::Respond(Vec::new()))
            }
            LoginStep::Challenge => {
                let nonce = find("nonce").ok_or_else(|| failed("the server does not offer DIGEST-MD5"))?;
                // `qop` lists the offered qualities of protection; `auth` means neither signing nor
                // encryption.
                if !find("qop")
                    .unwrap_or("auth")
                    .split(',')
                    .any(|qop| qop.trim() == "auth")
                {
                    return Err(failed("the server requires a security layer"));
                }
                Ok(SaslStep::Respond(
                    self.respond(find("realm").unwrap_or_default(), nonce),
                ))
            }
            LoginStep::Proof(expected) if find("rspauth") == Some(expected) => Ok(SaslStep::Done),
            LoginStep::Proof(_) => Err(failed("the server did not prove that it has the password")),
        }
    }
}

impl DigestLogin {
    fn respond(&mut self, realm: &str, nonce: &str) -> Vec<u8> {
        let DigestMd5 { user, password } = &self.credentials;
        let client_nonce = &self.client_nonce;
        let secret = Md5::digest([user, realm, password].map(hashed_form).join(&b':'));
        let session_key = Md5::new_with_prefix(secret).chain_update(format!(":{nonce}:{client_nonce}"));
        let session_key = session_key.finalize();
        let digest = |method: &str| {
            let request = Md5::digest(format!("{method}:{URI}"));
            let all = format!("{session_key:x}:{nonce}:00000001:{client_nonce}:auth:{request:x}");
            format!("{:x}", Md5::digest(all))
        };

        let [user, realm, nonce] =
            [user, realm, nonce].map(|text| text.replace('\\', "\\\\").replace('"', "\\\""));
        let response = format!(
            "charset=utf-8,username=\"{user}\",realm=\"{realm}\",nonce=\"{nonce}\",nc=00000001,\
             cnonce=\"{client_nonce}\",digest-uri=\"{URI}\",response={},qop=auth",
            digest("AUTHENTICATE")
        );
        self.step = LoginStep::Proof(digest(""));
        response.into_bytes()
    }
}

/// Returns text in Latin-1 if it can be, and otherwise in UTF-8 (section 2.1.2.1).
fn hashed_form(text: &str) -> Vec<u8> {
    let latin: Result<Vec<u8>, _> = text.chars().map(u8::try_from).collect();
    latin.unwrap_or_else(|_| text.as_bytes().to_vec())
}

/// Splits `name=value,name="quoted, value"` into names and values.
fn directives(challenge: &str) -> Vec<(String, String)> {
    let mut parts = vec![String::new()];
    let mut is_quoted = false;
    let mut is_escaped = false;
    for character in challenge.chars() {
        let was_escaped = std::mem::take(&mut is_escaped);
        match character {
            '\\' if is_quoted && !was_escaped => is_escaped = true,
            '"' if !was_escaped => is_quoted = !is_quoted,
            ',' if !is_quoted => parts.push(String::new()),
            _ => {
                if let Some(part) = parts.last_mut() {
                    part.push(character);
                }
            }
        }
    }
    let pairs = parts.iter().filter_map(|part| part.split_once('='));
    pairs
        .map(|(name, value)| (name.trim().to_owned(), value.trim().to_owned()))
        .collect()
}

#[cfg(test)]
mod tests {
    use super::*;

    /// Returns a login that has answered a challenge, and its response. The digests below were computed with
    /// Python's hashlib from the formulas of the RFC.
    fn challenged(password: &str) -> (DigestLogin, String) {
        let mut login = DigestLogin {
            credentials: DigestMd5 {
                user: "ops".to_owned(),
                password: password.to_owned(),
            },
            client_nonce: "ours".to_owned(),
            step: LoginStep::Begin,
        };
        assert_eq!(login.step(b""), Ok(SaslStep::Respond(Vec::new())));
        let challenge = br#"realm="zk-sasl-md5",nonce="a,b=",charset=utf-8,algorithm=md5-sess"#;
        let Ok(SaslStep::Respond(response)) = login.step(challenge) else {
            panic!("a challenge has a response");
        };
        (login, String::from_utf8(response).unwrap())
    }

    #[test]
    fn client_and_server_authenticate_each_other() {
        let (mut login, response) = challenged("gr\u{fc}n");
        assert!(
            response.contains("nonce=\"a,b=\",")
                && response.contains("response=42902393c36cc322880d58353c93a695,"),
            "{response}"
        );
        assert!(login.step(b"rspauth=00000000000000000000000000000000").is_err());
        assert!(login.step(b"").is_err());
        assert_eq!(
            login.step(b"rspauth=58c31b58dc8a40752ef03a68fc200177"),
            Ok(SaslStep::Done)
        );
    }
}
