//! Logins, which every replica with the same tokens accepts.
//!
//! A cookie holds the token and the end of the login, encrypted with a key that is derived from the token's hash. A
//! replica decrypts it with the hashes of its tokens file, and checks the token. So the file alone cannot forge a cookie,
//! and a cookie alone does not reveal the token.

use std::time::Duration;

use base64::Engine;
use base64::engine::general_purpose::URL_SAFE_NO_PAD;
use ring::aead::{Aad, CHACHA20_POLY1305, LessSafeKey, NONCE_LEN, Nonce, UnboundKey};
use ring::rand::{SystemRandom, generate};
use treekeeper_core::access::{TokenHash, Tokens};
use treekeeper_core::model::hex;

/// How long a login lasts.
pub(super) const SESSION_MAX: Duration = Duration::from_secs(12 * 60 * 60);

/// A login that has not expired.
#[derive(Debug, PartialEq, Eq)]
pub(super) struct Login {
    pub(super) token: TokenHash,
    /// Its end in seconds since 1970, a hyphen, and a random part.
    pub(super) id: String,
}

/// Returns the cookie of a new login; `now` is in seconds since 1970.
pub(super) fn seal(token: &str, now: i64) -> Option<String> {
    let nonce: [u8; NONCE_LEN] = generate(&SystemRandom::new()).ok()?.expose();
    let mut sealed = format!("{} {token}", now.saturating_add_unsigned(SESSION_MAX.as_secs())).into_bytes();
    let key = key(&TokenHash::of(token))?;
    key.seal_in_place_append_tag(Nonce::assume_unique_for_key(nonce), Aad::empty(), &mut sealed)
        .ok()?;
    Some(URL_SAFE_NO_PAD.encode([&nonce[..], &sealed].concat()))
}

/// Returns the login of a cookie, if it has one of the tokens and has not expired.
pub(super) fn open(cookie: &str, tokens: &Tokens, now: i64) -> Option<Login> {
    let bytes = URL_SAFE_NO_PAD.decode(cookie).ok()?;
    let (nonce, sealed) = bytes.split_first_chunk::<NONCE_LEN>()?;
    tokens.hashes().find_map(|hash| {
        let mut sealed = sealed.to_vec();
        let text = key(hash)?
            .open_in_place(Nonce::assume_unique_for_key(*nonce), Aad::empty(), &mut sealed)
            .ok()?;
        let (ends, token) = std::str::from_utf8(text).ok()?.split_once(' ')?;
        (TokenHash::of(token) == *hash && ends.parse::<i64>().ok()? > now).then(|| Login {
            token: *hash,
            id: format!("{ends}-{}", hex(nonce)),
        })
    })
}

fn key(hash: &TokenHash) -> Option<LessSafeKey> {
    Some(LessSafeKey::new(
        UnboundKey::new(&CHACHA20_POLY1305, &hash.login_key()).ok()?,
    ))
}

#[cfg(test)]
mod tests {
    use treekeeper_core::access::{Holder, NewToken, Role};

    use super::*;

    fn token(byte: u8) -> (String, Tokens) {
        let holder = Holder {
            name: "ada".to_owned(),
            role: Role::Admin,
        };
        let new = NewToken::new(&holder, [byte; 16]).unwrap();
        (new.token, Tokens::parse(&new.line).unwrap())
    }

    #[test]
    fn a_login_lasts_twelve_hours_wherever_its_token_is_known() {
        let ((token, tokens), (_, others)) = (token(1), token(2));
        let cookie = seal(&token, 0).unwrap();
        assert_eq!(
            open(&cookie, &tokens, 43_199).unwrap().token,
            TokenHash::of(&token)
        );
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
        let (nonce, mut sealed) = ([0; NONCE_LEN], b"99 tk_guessed".to_vec());
        let key = key(tokens.hashes().next().unwrap()).unwrap();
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
