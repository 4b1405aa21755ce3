//! The law of webhooks, which needs the crate `treekeeper` itself.

use treekeeper_daemon::server::{Followed, HookSecrets, Hooks};

const SECRET: &str = "correct horse battery staple";

/// A request as lines of headers, an empty line and a body: without the secret it is refused, whatever it says, and with
/// it never.
pub fn hook(bytes: &[u8]) {
    let end = bytes.windows(2).position(|pair| pair == b"\n\n");
    let (head, body) = match end {
        Some(end) => (&bytes[..end], &bytes[end + 2..]),
        None => (&b""[..], bytes),
    };
    let headers = head.split(|byte| *byte == b'\n').filter_map(|line| {
        let colon = line.iter().position(|byte| *byte == b':')?;
        Some((&line[..colon], line[colon + 1..].trim_ascii()))
    });
    let secrets = HookSecrets::new([SECRET.to_owned()]);
    let hooks = Hooks::new(
        secrets,
        Followed::new(Some("main"), Some("/team/tree".to_owned())),
    );
    let knows = bytes.windows(SECRET.len()).any(|part| part == SECRET.as_bytes());
    assert!(knows || hooks.verdict(headers.clone(), body) == "refused");
    let token = (&b"x-gitlab-token"[..], SECRET.as_bytes());
    let verdict = hooks.verdict(std::iter::once(token).chain(headers), body);
    assert_ne!(verdict, "refused");
}
