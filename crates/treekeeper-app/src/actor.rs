//! Determines the actor: the name under which this process appears in the lock, the history and stops.

use treekeeper_process::system::Accounts;

/// The variable that names the actor in CI, where every job runs as the same user. Examples: `deploy-4711`, `jim@ci`.
const VARIABLE: &str = "TREEKEEPER_ACTOR";

/// Returns the actor, such as `jim@web-1`.
pub fn actor() -> String {
    let named = std::env::var(VARIABLE).ok();
    let machine = machine();
    match named.map(|name| plain(&name, "")).filter(|name| !name.is_empty()) {
        Some(name) if name.contains('@') => name,
        Some(name) => format!("{name}@{machine}"),
        None => format!("{}@{machine}", plain(&user(), "unknown")),
    }
}

/// Returns the name of this machine.
pub(crate) fn machine() -> String {
    plain(&rustix::system::uname().nodename().to_string_lossy(), "localhost")
}

/// Returns the user's name: services and containers often have no variable for it.
fn user() -> String {
    // Operators share the packages' account through sudo, which says who they are.
    let variables: &[&str] = match std::env::var("USER").as_deref() {
        Ok("treekeeper") => &["SUDO_USER", "USER"],
        _ => &["USER", "LOGNAME"],
    };
    let named = variables.iter().find_map(|name| std::env::var(name).ok());
    named.filter(|name| !name.is_empty()).unwrap_or_else(|| {
        let id = rustix::process::getuid().as_raw();
        Accounts::users().name(id).unwrap_or_else(|| format!("uid-{id}"))
    })
}

/// Reduces a name to the characters that are safe wherever it is shown.
fn plain(text: &str, fallback: &str) -> String {
    let kept: String = text
        .trim()
        .chars()
        .filter(|character| character.is_ascii_alphanumeric() || "._-@".contains(*character))
        .take(64)
        .collect();
    if kept.is_empty() {
        fallback.to_owned()
    } else {
        kept
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn name_keeps_only_safe_characters() {
        assert_eq!(plain("a b\u{1b}[0m\"", "x"), "ab0m");
    }
}
