//! Builds the recipients of notifications from `[[notify]]` and `[commit_status]`.

use std::collections::BTreeSet;

use base64::Engine;
use base64::engine::general_purpose::STANDARD;
use strum::VariantArray;
use treekeeper_config::{CommitStatusKeys, ForgeKey, NotifyKeys, SecretPlace};
use treekeeper_http::Address;
use treekeeper_model::Problem;
use treekeeper_report::notification::{Event, Sink, Subscription};

use crate::repository::Repository;

/// The shortest secret that signs requests: a shorter one can be guessed.
const SECRET_BYTES_MIN: usize = 16;
/// The longest name of a recipient: it is a label of a metric.
const NAME_BYTES_MAX: usize = 40;
/// The name of the forge among the recipients.
const FORGE: &str = "commit-status";

/// A recipient of notifications.
#[derive(Clone)]
pub struct Recipient {
    /// The recipient's name and the events that it subscribes to.
    pub sink: Sink,
    pub channel: Channel,
}

/// The channel that delivers notifications to a recipient. Its contents must never be printed.
#[derive(Clone)]
pub enum Channel {
    /// A program and its arguments.
    Command(Vec<String>),
    /// Signed HTTP requests.
    Post { address: Address, key: Vec<u8> },
    /// A Slack webhook. The address is the secret.
    Slack(Address),
    /// Commit statuses on a forge.
    Forge(Forge),
}

impl Channel {
    /// Returns the channel's secret: an address, or a key or token.
    pub fn secret(&self) -> (Option<Address>, Vec<u8>) {
        match self {
            Channel::Command(_) => (None, Vec::new()),
            Channel::Post { key, .. } => (None, key.clone()),
            Channel::Slack(address) => (Some(address.clone()), Vec::new()),
            Channel::Forge(forge) => (None, forge.token.clone().into()),
        }
    }
}

/// A forge, and the repository there.
#[derive(Clone)]
pub struct Forge {
    pub kind: ForgeKey,
    /// The address of the forge's API.
    pub address: Address,
    pub token: String,
    /// Such as `owner/name`.
    pub repository: String,
    /// The target URL of a commit status.
    pub link: Option<String>,
    /// The same repository, as git reaches it.
    pub git: Box<Repository>,
}

/// Returns all recipients, with their secrets, which are read here.
pub(crate) fn recipients(
    notify: &[NotifyKeys],
    commit_status: &CommitStatusKeys,
    repository: &Repository,
) -> Result<Vec<Recipient>, Problem> {
    let mut recipients = Vec::new();
    for keys in notify {
        let channel = channel(keys)?;
        let name = name(keys, &channel, recipients.len())?;
        let is_taken = |other: &Recipient| other.sink.name == name;
        // `FORGE` is the reserved name of the recipient that `[commit_status]` adds below.
        if recipients.iter().any(is_taken) || name == FORGE {
            return Err(wrong(&format!("has the duplicate or reserved name {name:?}")));
        }

        let events: BTreeSet<Event> = match &keys.events {
            Some(events) => events.iter().copied().collect(),
            None => Event::VARIANTS.iter().copied().collect(),
        };
        let interest = match channel {
            Channel::Slack(_) => Subscription::Chat(events),
            _ => Subscription::Events(events),
        };
        recipients.push(Recipient {
            sink: Sink { name, interest },
            channel,
        });
    }

    if let Some(kind) = commit_status.forge {
        recipients.push(Recipient {
            sink: Sink {
                name: FORGE.to_owned(),
                interest: Subscription::Commits(commit_status.success),
            },
            channel: Channel::Forge(forge(kind, commit_status, repository)?),
        });
    }
    Ok(recipients)
}

fn wrong(why: &str) -> Problem {
    Problem::configuration(format!("[[notify]] {why}"))
}

fn name(keys: &NotifyKeys, channel: &Channel, number: usize) -> Result<String, Problem> {
    let kind = match channel {
        Channel::Command(_) => "command",
        Channel::Post { .. } => "url",
        Channel::Slack(_) => "slack",
        Channel::Forge(_) => FORGE,
    };
    let name = match &keys.name {
        Some(name) => name.clone(),
        None => format!("{kind}-{}", number + 1),
    };
    let is_plain = |byte: u8| byte.is_ascii_alphanumeric() || b"-_.".contains(&byte);
    if !name.is_empty() && name.len() <= NAME_BYTES_MAX && name.bytes().all(is_plain) {
        Ok(name)
    } else {
        Err(wrong(
            "requires a name of 1 to 40 letters, digits, dots, dashes and underscores",
        ))
    }
}

fn channel(keys: &NotifyKeys) -> Result<Channel, Problem> {
    match (keys.command.as_slice(), &keys.url, &keys.slack) {
        ([_, ..], None, None) => Ok(Channel::Command(keys.command.clone())),
        ([], Some(url), None) => Ok(Channel::Post {
            address: address("url in [[notify]]", url)?,
            key: signing_key(keys.secret.as_ref())?,
        }),
        ([], None, Some(place)) => {
            let what = "slack in [[notify]]";
            let address = address(what, &place.read(what)?)?;
            private(what, &address)?;
            Ok(Channel::Slack(address))
        }
        _ => Err(wrong("requires exactly one of command, url or slack")),
    }
}

fn address(what: &str, text: &str) -> Result<Address, Problem> {
    Address::parse(text).map_err(|why| Problem::configuration(format!("{what} is invalid: {why}")))
}

/// Refuses an address to which a secret would be sent in the clear.
fn private(what: &str, address: &Address) -> Result<(), Problem> {
    if address.is_private() {
        Ok(())
    } else {
        Err(Problem::configuration(format!(
            "{what}: a secret would be sent to {address} unencrypted; use https"
        )))
    }
}

/// Reads the key that requests are signed with: text, or base64 after `whsec_`.
fn signing_key(place: Option<&SecretPlace>) -> Result<Vec<u8>, Problem> {
    let Some(place) = place else {
        return Err(
            wrong("requires a secret to sign the requests to its url").with_hint(
                "generate a secret with `echo whsec_$(openssl rand -base64 32)`, and set secret = { file = \
                 \"/etc/treekeeper/notify\" }",
            ),
        );
    };
    let text = place.read("secret in [[notify]]")?;
    let key = match text.strip_prefix("whsec_") {
        Some(encoded) => STANDARD
            .decode(encoded)
            .map_err(|_| wrong("has a secret with invalid base64 after the whsec_ prefix"))?,
        None => text.into_bytes(),
    };
    if key.len() >= SECRET_BYTES_MIN {
        Ok(key)
    } else {
        Err(wrong(&format!(
            "has a secret of {} bytes, but at least {SECRET_BYTES_MIN} are required",
            key.len()
        )))
    }
}

/// Builds the forge that receives commit statuses from `[commit_status]`, and reads its token.
fn forge(kind: ForgeKey, keys: &CommitStatusKeys, repository: &Repository) -> Result<Forge, Problem> {
    let wrong = |why: &str| Problem::configuration(format!("[commit_status] {why}"));
    let preset = match kind {
        ForgeKey::GitHub => Some("https://api.github.com"),
        ForgeKey::GitLab => Some("https://gitlab.com"),
        ForgeKey::Bitbucket => Some("https://api.bitbucket.org"),
        ForgeKey::Gitea | ForgeKey::Forgejo => None,
    };
    let url = keys.url.as_deref().or(preset);
    let url = url.ok_or_else(|| wrong("requires the url of the forge"))?;
    let address = address("url in [commit_status]", url)?;
    // Refuse an address to which the token would be sent in the clear.
    private("url in [commit_status]", &address)?;

    let token = keys.token.as_ref().ok_or_else(|| {
        wrong("requires a token").with_hint("set `token = { file = \"/etc/treekeeper/forge-token\" }`")
    })?;
    let path = keys.repository.clone().or_else(|| repository.server_path());
    let path = path.ok_or_else(|| {
        wrong(
            "requires a repository such as owner/name, because the repository cannot be derived from git.url",
        )
    })?;
    // The path becomes part of the API's URLs.
    let is_plain = |byte: u8| byte.is_ascii_alphanumeric() || b"-_.~/".contains(&byte);
    if !path.contains('/') || !path.bytes().all(is_plain) || path.split('/').any(|name| name == "..") {
        return Err(wrong("has an invalid repository: expected owner/name"));
    }

    let token = token.read_token("token in [commit_status]")?;
    if token.is_empty() || !token.bytes().all(|byte| byte.is_ascii_graphic()) {
        return Err(wrong("has a token that is empty or contains whitespace"));
    }

    Ok(Forge {
        kind,
        address,
        token,
        repository: path,
        link: keys.link.clone(),
        git: Box::new(repository.clone()),
    })
}

#[cfg(test)]
mod tests {
    use treekeeper_config::Config;
    use treekeeper_git::{GitOptions, ReadLimits};

    use super::*;

    /// Returns the names of all recipients, or the error; `FILE` is a file with this secret.
    fn names(text: &str, secret: &str) -> String {
        let directory = tempfile::tempdir().unwrap();
        let file = directory.path().join("secret");
        std::fs::write(&file, secret).unwrap();
        let text = text.replace("FILE", &format!("{{ file = {:?} }}", file.display().to_string()));
        let config: Config = toml::from_str(&text).unwrap();
        let git = GitOptions::new("git@git.example.com:acme/trees.git", "mirror").unwrap();
        let repository = Repository::new(git, ReadLimits::default());
        match recipients(&config.notify, &config.commit_status, &repository) {
            Ok(found) => found
                .iter()
                .map(|one| one.sink.name.clone())
                .collect::<Vec<_>>()
                .join(" "),
            Err(problem) => problem.to_string(),
        }
    }

    #[test]
    fn unnamed_recipients_get_default_names() {
        let text = "
            [[notify]]
            command = ['page', 'ops']
            events = ['stopped', 'host-failed']
            [[notify]]
            url = 'http://10.0.0.1/x'
            secret = FILE
            [[notify]]
            name = 'team'
            slack = FILE
            [commit_status]
            forge = 'gitlab'
            token = FILE";
        let names = names(text, "https://hooks.example.com/canary");
        assert_eq!(names, "command-1 url-2 team commit-status");
    }

    #[test]
    fn invalid_recipients_are_rejected_without_showing_secrets() {
        let refused = |text: &str, secret: &str| {
            let said = names(text, secret);
            assert!(!said.contains("canary"), "{said}");
            said
        };
        let post = "[[notify]]\nurl = 'https://a/canary'\n";
        insta::assert_snapshot!(refused("[[notify]]\nname = 'a'", ""), @"[[notify]] requires exactly one of command, url or slack");
        insta::assert_snapshot!(refused(post, ""), @"[[notify]] requires a secret to sign the requests to its url");
        insta::assert_snapshot!(refused(&format!("{post}secret = FILE"), "canary"), @"[[notify]] has a secret of 6 bytes, but at least 16 are required");
        insta::assert_snapshot!(refused("[[notify]]\nslack = FILE", "canary"), @"slack in [[notify]] is invalid: expected an address such as https://HOST/PATH");
        insta::assert_snapshot!(refused("[[notify]]\nslack = FILE", "http://a/canary"), @"slack in [[notify]]: a secret would be sent to http://a unencrypted; use https");
        insta::assert_snapshot!(refused("[commit_status]\nforge = 'gitea'\ntoken = FILE", "canary"), @"[commit_status] requires the url of the forge");
        insta::assert_snapshot!(refused("[commit_status]\nforge = 'github'", ""), @"[commit_status] requires a token");
        insta::assert_snapshot!(refused("[commit_status]\nforge = 'github'\nrepository = '../x'\ntoken = FILE", "canary"), @"[commit_status] has an invalid repository: expected owner/name");
    }
}
