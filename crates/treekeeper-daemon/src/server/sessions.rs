//! Logins, which every replica with the same tokens or session secret accepts.
//!
//! A cookie holds the token and the end of the login, encrypted with a key that is derived from the token's hash. A
//! replica decrypts it with the hashes of its tokens file, and checks the token. So the file alone cannot forge a cookie,
//! and a cookie alone does not reveal the token.

use std::time::Duration;

use base64::Engine;
use base64::engine::general_purpose::URL_SAFE_NO_PAD;
use ring::aead::{Aad, CHACHA20_POLY1305, LessSafeKey, NONCE_LEN, Nonce, UnboundKey};
use ring::rand::{SystemRandom, generate};
use treekeeper_controller::access::{TokenHash, TokenHolder, Tokens};
use treekeeper_model::hex;

use super::oidc::Oidc;

/// How long a login lasts.
pub(super) const SESSION_MAX: Duration = Duration::from_secs(12 * 60 * 60);

/// The purpose of the key for sign-ins with OpenID Connect.
const SIGNED_ON: &str = "session";

/// A login that has not expired.
#[derive(Debug, PartialEq, Eq)]
pub(super) struct Login {
    pub(super) holder: TokenHolder,
    /// The expiry in seconds since 1970, a hyphen, and a random part.
    pub(super) id: String,
}

/// Returns the cookie of a new login with a token; `now` is in seconds since 1970.
pub(super) fn seal(token: &str, now: i64) -> Option<String> {
    encrypt(&TokenHash::of(token).login_key(), token, now, SESSION_MAX)
}

/// Returns the login of a cookie, if it has one of the tokens and has not expired.
pub(super) fn open(cookie: &str, tokens: &Tokens, now: i64) -> Option<Login> {
    tokens.hashes().find_map(|hash| {
        let (token, id) = decrypt(&hash.login_key(), cookie, now)?;
        if TokenHash::of(&token) != *hash {
            return None;
        }
        let holder = tokens.holder(hash)?.clone();
        Some(Login { holder, id })
    })
}

/// Returns the cookie of a new login with OpenID Connect, which holds only the name and the roles.
pub(super) fn seal_holder(holder: &TokenHolder, oidc: &Oidc, now: i64) -> Option<String> {
    let text = serde_json::to_string(&(&holder.name, holder.role, &holder.limits)).ok()?;
    encrypt(&oidc.key(SIGNED_ON), &text, now, SESSION_MAX)
}

/// Returns the login of a cookie from [`seal_holder`], if it has not expired.
pub(super) fn open_holder(cookie: &str, oidc: &Oidc, now: i64) -> Option<Login> {
    let (text, id) = decrypt(&oidc.key(SIGNED_ON), cookie, now)?;
    let (name, role, limits) = serde_json::from_str(&text).ok()?;
    Some(Login {
        holder: TokenHolder { name, role, limits },
        id,
    })
}

/// Encrypts a text into a cookie value that expires after `lifetime`.
pub(super) fn encrypt(secret: &[u8; 32], text: &str, now: i64, lifetime: Duration) -> Option<String> {
    let nonce: [u8; NONCE_LEN] = generate(&SystemRandom::new()).ok()?.expose();
    let mut sealed = format!("{} {text}", now.saturating_add_unsigned(lifetime.as_secs())).into_bytes();
    key(secret)?
        .seal_in_place_append_tag(Nonce::assume_unique_for_key(nonce), Aad::empty(), &mut sealed)
        .ok()?;
    Some(URL_SAFE_NO_PAD.encode([&nonce[..], &sealed].concat()))
}

/// Returns the text and the id of a value from [`encrypt`], if it has not expired.
pub(super) fn decrypt(secret: &[u8; 32], cookie: &str, now: i64) -> Option<(String, String)> {
    let mut bytes = URL_SAFE_NO_PAD.decode(cookie).ok()?;
    let (nonce, sealed) = bytes.split_first_chunk_mut::<NONCE_LEN>()?;
    let text = key(secret)?
        .open_in_place(Nonce::assume_unique_for_key(*nonce), Aad::empty(), sealed)
        .ok()?;
    let (ends, text) = std::str::from_utf8(text).ok()?.split_once(' ')?;
    (ends.parse::<i64>().ok()? > now).then(|| (text.to_owned(), format!("{ends}-{}", hex(nonce))))
}

fn key(secret: &[u8; 32]) -> Option<LessSafeKey> {
    Some(LessSafeKey::new(
        UnboundKey::new(&CHACHA20_POLY1305, secret).ok()?,
    ))
}

#[cfg(test)]
mod tests {
    use treekeeper_controller::access::NewToken;
    use treekeeper_sync::action::Role;

    use super::*;

    fn token(byte: u8) -> (String, Tokens) {
        let holder = TokenHolder {
            name: "ada".to_owned(),
            role: Role::Admin,
            limits: Vec::new(),
        };
        let new = NewToken::new(&holder, [byte; 16]).unwrap();
        (new.token, Tokens::parse(&new.line).unwrap())
    }

    #[test]
    fn login_lasts_twelve_hours_on_replicas_with_the_same_token() {
        let ((token, tokens), (_, others)) = (token(1), token(2));
        let cookie = seal(&token, 0).unwrap();
        assert_eq!(open(&cookie, &tokens, 43_199).unwrap().holder.name, "ada");
        assert_eq!(
            (open(&cookie, &tokens, 43_200), open(&cookie, &others, 0)),
            (None, None)
        );
        assert_ne!(
            open(&seal(&token, 0).unwrap(), &tokens, 0),
            open(&cookie, &tokens, 0)
        );
    }

    #[test]
    fn the_tokens_file_is_not_enough_to_forge_a_login() {
        let (_, tokens) = token(1);
        let nonce = [0; NONCE_LEN];
        let mut sealed = b"99 tk_guessed".to_vec();
        let key = key(&tokens.hashes().next().unwrap().login_key()).unwrap();
        key.seal_in_place_append_tag(Nonce::assume_unique_for_key(nonce), Aad::empty(), &mut sealed)
            .unwrap();
        assert_eq!(
            open(
                &URL_SAFE_NO_PAD.encode([&nonce[..], &sealed].concat()),
                &tokens,
                0
            ),
            None
        );
    }
}
