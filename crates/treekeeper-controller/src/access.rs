//! Access control for the daemon: tokens, their roles, and the single function that authorizes requests.
//!
//! Only the hash of a token is stored. The hash identifies the token, but does not reveal it.

pub mod claims;

use std::fmt;

use schemars::JsonSchema;
use serde::Serialize;
use sha2::{Digest, Sha256};
use treekeeper_model::{from_hex, hex};
use treekeeper_secrets::hmac;
use treekeeper_sync::action::Role;

/// The prefix of every token, so that people and secret scanners recognise it.
pub const PREFIX: &str = "tk_";
/// The header in which a daemon tells callers their role.
pub const ROLE_HEADER: &str = "treekeeper-role";

/// Begins the optional last field of a token's line.
const STAGES: &str = "stages=";

/// The longest name of a holder.
const NAME_BYTES_MAX: usize = 64;

/// The owner of a token, with their roles.
#[derive(Clone, Debug, PartialEq, Eq, Serialize)]
pub struct TokenHolder {
    pub name: String,
    /// The holder's highest role in any stage.
    pub role: Role,
    /// The holder's roles, each with the stages that it is limited to; empty if `role` applies everywhere.
    #[serde(skip_serializing_if = "Vec::is_empty")]
    pub limits: Vec<(Role, Vec<String>)>,
}

impl TokenHolder {
    /// Returns a holder with these roles, each limited to its stages if it names any; `None` without a role.
    pub fn new(name: String, mut limits: Vec<(Role, Vec<String>)>) -> Option<TokenHolder> {
        let role = limits.iter().map(|(role, _)| *role).max()?;
        if limits.contains(&(role, Vec::new())) {
            limits.clear();
        }
        Some(TokenHolder { name, role, limits })
    }

    /// Returns the holder with their role in a stage; `None` stands for a cluster without a stage.
    ///
    /// # Errors
    /// The holder has no role in that stage.
    pub fn within(&self, stage: Option<&str>) -> Result<TokenHolder, AccessDenial> {
        let applies = |stages: &[String]| stages.is_empty() || stages.iter().any(|it| Some(&it[..]) == stage);
        let roles = self
            .limits
            .iter()
            .filter(|(_, stages)| applies(stages))
            .map(|(role, _)| *role);
        match roles.max().or(self.limits.is_empty().then_some(self.role)) {
            Some(role) => Ok(TokenHolder {
                name: self.name.clone(),
                role,
                limits: Vec::new(),
            }),
            None => Err(AccessDenial::Stage {
                name: self.name.clone(),
                stages: self
                    .limits
                    .iter()
                    .flat_map(|(_, stages)| stages.clone())
                    .collect(),
            }),
        }
    }
}

/// Why a request is denied.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
pub enum AccessDenial {
    /// The caller is not authenticated.
    #[error("a token is required")]
    Unknown,
    /// The caller's role is insufficient.
    #[error("{name} has the role {}, but this action requires {}", has.into_str(), needs.into_str())]
    Role { name: String, has: Role, needs: Role },
    /// The caller has a role only in other stages.
    #[error("{name} has access only to these stages: {}", stages.join(", "))]
    Stage { name: String, stages: Vec<String> },
}

/// Checks that `holder` has the required role; `None` is a caller without a token.
///
/// Without a token file everybody may read, because the daemon is then reachable only from its own machine.
///
/// # Errors
/// The reason for the denial.
pub fn judge(holder: Option<&TokenHolder>, needs: Role, tokens: &Tokens) -> Result<(), AccessDenial> {
    match holder {
        Some(holder) if holder.role >= needs => Ok(()),
        Some(holder) => Err(AccessDenial::Role {
            name: holder.name.clone(),
            has: holder.role,
            needs,
        }),
        None if !tokens.are_required() && needs == Role::Viewer => Ok(()),
        None => Err(AccessDenial::Unknown),
    }
}

/// The SHA-256 of a token.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub struct TokenHash([u8; 32]);

impl TokenHash {
    /// Returns the hash of a token.
    pub fn of(token: &str) -> TokenHash {
        TokenHash(Sha256::digest(token.as_bytes()).into())
    }

    /// Returns the key that encrypts this token in login cookies.
    pub fn login_key(&self) -> [u8; 32] {
        hmac(&self.0, b"treekeeper login")
    }

    fn parse(text: &str) -> Option<TokenHash> {
        let hash = from_hex(text.as_bytes())?.try_into().ok()?;
        Some(TokenHash(hash))
    }

    /// Compares in constant time, so the timing does not reveal where two hashes differ.
    fn is(&self, other: &TokenHash) -> bool {
        let pairs = self.0.iter().zip(&other.0);
        pairs.fold(0, |differing, (one, two)| differing | (one ^ two)) == 0
    }
}

impl fmt::Debug for TokenHash {
    fn fmt(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
        formatter.write_str("TokenHash(..)")
    }
}

/// A new token, to be shown once.
#[derive(Clone, PartialEq, Eq, Serialize, JsonSchema)]
pub struct NewToken {
    pub token: String,
    /// The token's line in the token file.
    pub line: String,
}

impl NewToken {
    /// Creates a token for `holder` from random bits.
    ///
    /// # Errors
    /// A name that is invalid in the token file.
    pub fn new(holder: &TokenHolder, random: [u8; 16]) -> Result<NewToken, TokenFileError> {
        check_name(&holder.name)?;
        let token = format!("{PREFIX}{}", hex(&random));
        let hash = hex(&TokenHash::of(&token).0);
        let stages = holder
            .limits
            .first()
            .map(|(_, stages)| format!(" {STAGES}{}", stages.join(",")));
        let line = format!(
            "{} {} {hash}{}",
            holder.name,
            holder.role.into_str(),
            stages.unwrap_or_default()
        );
        entry(&line).map_err(|_| TokenFileError::Stages)?;
        Ok(NewToken { line, token })
    }
}

/// Why a line of the token file is invalid. The message never includes text that may be a token.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
pub enum TokenFileError {
    #[error("expected `name role sha256`")]
    Fields,
    #[error("a name must consist of at most {NAME_BYTES_MAX} letters, digits, `.`, `_`, `-` and `@`")]
    Name,
    #[error("expected stage names separated by commas, as in `stages=dev,test`")]
    Stages,
    #[error("the role must be viewer, operator or admin")]
    Role,
    #[error("the third field is not a hexadecimal SHA-256 hash")]
    Hash,
    #[error("expected the SHA-256 hash of a token, found the token itself")]
    Token,
    #[error("this token is already listed on an earlier line")]
    Twice,
}

/// The tokens that are known.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Tokens {
    known: Vec<(TokenHash, TokenHolder)>,
    /// Whether a file is configured, even an empty one.
    are_required: bool,
}

impl Tokens {
    /// Parses lines of `name role sha256`, skipping empty lines and lines that begin with `#`.
    ///
    /// # Errors
    /// The first line that can't be used, counted from 1, and why.
    pub fn parse(text: &str) -> Result<Tokens, (usize, TokenFileError)> {
        let mut tokens = Tokens {
            known: Vec::new(),
            are_required: true,
        };
        for (number, line) in text.lines().enumerate() {
            let line = line.trim();
            if line.is_empty() || line.starts_with('#') {
                continue;
            }
            let (hash, holder) = entry(line).map_err(|fault| (number + 1, fault))?;
            if tokens.holder(&hash).is_some() {
                return Err((number + 1, TokenFileError::Twice));
            }
            tokens.known.push((hash, holder));
        }
        Ok(tokens)
    }

    /// Returns the same tokens for a daemon that admits nobody without a sign-in.
    pub fn required(self) -> Tokens {
        Tokens {
            are_required: true,
            ..self
        }
    }

    /// Returns whether there are no tokens.
    pub fn is_empty(&self) -> bool {
        self.known.is_empty()
    }

    /// Returns whether a token is required: a file without any tokens admits nobody.
    pub fn are_required(&self) -> bool {
        self.are_required
    }

    /// Returns the holder of the token with this hash.
    pub fn holder(&self, hash: &TokenHash) -> Option<&TokenHolder> {
        // Compare all hashes, so that the timing does not reveal which one matched.
        let found = self.known.iter().filter(|(known, _)| known.is(hash));
        found.fold(None, |_, (_, holder)| Some(holder))
    }

    /// Returns the hashes of all tokens.
    pub fn hashes(&self) -> impl Iterator<Item = &TokenHash> {
        self.known.iter().map(|(hash, _)| hash)
    }
}

/// Parses one line of the token file: `NAME ROLE HASH`, optionally followed by `stages=A,B`.
fn entry(line: &str) -> Result<(TokenHash, TokenHolder), TokenFileError> {
    let fields: Vec<&str> = line.split_whitespace().collect();
    let (name, role, hash, stages) = match fields[..] {
        [name, role, hash] => (name, role, hash, Vec::new()),
        [name, role, hash, stages] if stages.starts_with(STAGES) => (
            name,
            role,
            hash,
            stages[STAGES.len()..].split(',').map(str::to_owned).collect(),
        ),
        _ => return Err(TokenFileError::Fields),
    };

    if !stages.iter().all(|stage| is_fleet_name(stage)) {
        return Err(TokenFileError::Stages);
    }
    check_name(name)?;
    let role = Role::named(role);
    let holder = role
        .and_then(|role| TokenHolder::new(name.to_owned(), vec![(role, stages)]))
        .ok_or(TokenFileError::Role)?;

    match TokenHash::parse(hash) {
        Some(hash) => Ok((hash, holder)),
        // The line has the token itself instead of its hash.
        None if hash.starts_with(PREFIX) => Err(TokenFileError::Token),
        None => Err(TokenFileError::Hash),
    }
}

/// Returns whether a text can name a stage or a cluster: it appears in URLs, labels and file names.
pub fn is_fleet_name(name: &str) -> bool {
    let is_plain = |byte: u8| byte.is_ascii_alphanumeric() || b"_-".contains(&byte);
    name.starts_with(|first: char| first.is_ascii_alphanumeric())
        && name.len() <= NAME_BYTES_MAX
        && name.bytes().all(is_plain)
}

/// Checks a name: it is shown wherever its holder does something, and must not look like a token.
fn check_name(name: &str) -> Result<(), TokenFileError> {
    let is_plain = |byte: u8| byte.is_ascii_alphanumeric() || b"._-@".contains(&byte);
    let is_name = !name.is_empty() && name.len() <= NAME_BYTES_MAX && name.bytes().all(is_plain);
    match is_name {
        true if name.starts_with(PREFIX) => Err(TokenFileError::Token),
        true => Ok(()),
        false => Err(TokenFileError::Name),
    }
}

#[cfg(test)]
mod tests {
    use strum::VariantArray;

    use super::*;

    fn holder(name: &str, role: Role) -> TokenHolder {
        let name = name.to_owned();
        let limits = Vec::new();
        TokenHolder { name, role, limits }
    }

    fn made(name: &str, role: Role, random: u8) -> NewToken {
        NewToken::new(&holder(name, role), [random; 16]).unwrap()
    }

    #[test]
    fn higher_role_includes_the_permissions_of_lower_roles() {
        let tokens = Tokens::parse(&made("ada", Role::Admin, 7).line).unwrap();
        for &needs in Role::VARIANTS {
            for &has in Role::VARIANTS {
                assert_eq!(
                    judge(Some(&holder("x", has)), needs, &tokens).is_ok(),
                    has >= needs
                );
            }
            assert_eq!(judge(None, needs, &tokens), Err(AccessDenial::Unknown));
        }
        let denied = judge(Some(&holder("ada", Role::Viewer)), Role::Operator, &tokens).unwrap_err();
        insta::assert_snapshot!(denied, @"ada has the role viewer, but this action requires operator");
    }

    #[test]
    fn access_is_read_only_when_no_tokens_are_configured() {
        for &needs in Role::VARIANTS {
            let allowed = judge(None, needs, &Tokens::default()).is_ok();
            assert_eq!(allowed, needs == Role::Viewer, "{needs:?}");
        }
    }

    #[test]
    fn token_resolves_to_its_holder_in_the_token_file() {
        let ada = made("ada", Role::Admin, 7);
        let ben = made("ben@ci", Role::Viewer, 8);
        insta::assert_snapshot!(ada.token, @"tk_07070707070707070707070707070707");
        let tokens = Tokens::parse(&format!("# people\n\n  {}\n{}\r\n", ada.line, ben.line)).unwrap();
        let known = |token: &str| tokens.holder(&TokenHash::of(token)).cloned();
        assert_eq!(known(&ada.token), Some(holder("ada", Role::Admin)));
        assert_eq!(known(&ben.token), Some(holder("ben@ci", Role::Viewer)));
        for unknown in ["", "tk_", "ada", &ada.token[1..], &ada.token.to_uppercase()] {
            assert_eq!(known(unknown), None, "{unknown}");
        }
        assert!(!format!("{tokens:?}").contains("07"));
    }

    #[test]
    fn token_file_errors_report_the_line_without_leaking_the_token() {
        let NewToken { token, line } = made("ada", Role::Admin, 7);
        let wrong = |text: &str| {
            let (number, fault) = Tokens::parse(text).unwrap_err();
            assert!(!fault.to_string().contains("0707"), "{fault}");
            format!("{number}: {fault}")
        };
        let long = "x".repeat(65);
        let found = [
            "ada admin".to_owned(),
            format!("{line} more"),
            format!("ada root {token}"),
            format!("\nada admin {token}"),
            format!("{token} admin ada"),
            format!("{line}\n{line}"),
            format!("\u{1b}[0m{line}"),
            format!("{long} admin {token}"),
        ]
        .map(|text| wrong(&text));
        insta::assert_snapshot!(found.join("\n"), @"
        1: expected `name role sha256`
        1: expected `name role sha256`
        1: the role must be viewer, operator or admin
        2: expected the SHA-256 hash of a token, found the token itself
        1: expected the SHA-256 hash of a token, found the token itself
        2: this token is already listed on an earlier line
        1: a name must consist of at most 64 letters, digits, `.`, `_`, `-` and `@`
        1: a name must consist of at most 64 letters, digits, `.`, `_`, `-` and `@`
        ");
        let wrong = NewToken::new(&holder("a b", Role::Viewer), [0; 16]);
        assert_eq!(wrong.err(), Some(TokenFileError::Name));
    }
}
