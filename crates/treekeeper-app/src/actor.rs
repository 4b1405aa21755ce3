//! Determines the actor: the name under which this process appears in the lock, the history and stops.

/// The variable that names the actor in CI, where every job runs as the same user. Examples: `deploy-4711`, `jim@ci`.
const VARIABLE: &str = "TREEKEEPER_ACTOR";
/// The size limit of `/etc/passwd`. A machine with more users has a directory service.
const USERS_BYTES_MAX: u64 = 1 << 20;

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
pub fn machine() -> String {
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
        let users = "/etc/passwd";
        let is_small = std::fs::metadata(users).is_ok_and(|found| found.len() <= USERS_BYTES_MAX);
        let users = if is_small {
            std::fs::read_to_string(users).ok()
        } else {
            None
        };
        users
            .and_then(|users| name_in(&users, id))
            .unwrap_or_else(|| format!("uid-{id}"))
    })
}

/// Looks up a user id in a text in the format of `/etc/passwd`.
fn name_in(users: &str, id: u32) -> Option<String> {
    let id = id.to_string();
    users.lines().find_map(|line| {
        let mut fields = line.split(':');
        let name = fields.next()?;
        (fields.nth(1)? == id).then(|| name.to_owned())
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
    fn user_name_is_looked_up_in_passwd_by_uid() {
        let users = "root:x:0:0:root:/root:/bin/sh\nada:x:1000:1000::/srv/ada:\nbad\n";
        assert_eq!(name_in(users, 1000).as_deref(), Some("ada"));
        assert_eq!(name_in(users, 0).as_deref(), Some("root"));
        assert_eq!(name_in(users, 7), None);
        assert_eq!(plain("a b\u{1b}[0m\"", "x"), "ab0m");
    }
}
