//! Builds the ACL policy and the decrypters from `[acl]` and `[decrypt.NAME]` of the machine configuration.

use std::collections::BTreeMap;
use std::time::Duration;

use treekeeper_config::duration::duration;
use treekeeper_config::{AclKeys, Config, DecryptKeys, HardeningKeys, IdentityKey, PrincipalKey};
use treekeeper_engine::{Decrypter, Decrypters};
use treekeeper_model::acl::{Acl, Identity, READ};
use treekeeper_model::acl_rules::{ANYONE, AclPolicy, SELF};
use treekeeper_model::hardening::Hardening;
use treekeeper_model::protect::{GLOBS_MAX, Glob};
use treekeeper_model::{Problem, printable, quoted};
use treekeeper_session::NewAcl;
use treekeeper_sources::Destination;

/// How long a program may take for one file, unless its section says otherwise: enough for a round trip to a KMS.
const DECRYPT_TIMEOUT: Duration = Duration::from_secs(30);

/// Returns the policy for ACL rules. Principals that are stored in files or variables are read here.
///
/// # Errors
/// Fails if a glob or an identity is invalid, or a file cannot be read.
pub(crate) fn acl_policy(keys: &AclKeys, new_acl: &NewAcl) -> Result<AclPolicy, Problem> {
    let principal = |(name, key): (&String, &PrincipalKey)| {
        let place = format!("{} in [acl.principals]", printable(name));
        let wrong = |why: &str| Problem::configuration(format!("{place} is invalid: {why}"));
        if name == ANYONE || key.all().is_empty() {
            return Err(wrong(if name == ANYONE {
                "the name is reserved for a built-in principal"
            } else {
                "the list is empty"
            }));
        }
        let mut identities = Vec::new();
        for key in key.all() {
            match key {
                IdentityKey::Written(text) => identities.push(Identity::parse(text).map_err(wrong)?),
                IdentityKey::Stored(stored) => {
                    identities.extend(stored_identities(&stored.read(&place)?).map_err(|why| wrong(&why))?)
                }
            }
        }
        Ok((name.clone(), identities))
    };
    let principals = keys.principals.iter().map(principal).collect::<Result<_, _>>()?;
    Ok(AclPolicy {
        mode: keys.mode,
        scope: globs("scope in [acl]", &keys.scope)?,
        hardening: keys
            .hardening
            .as_ref()
            .map(|keys| hardening(keys, &principals))
            .transpose()?,
        principals,
        default: new_acl.fixed(),
    })
}

/// Parses one identity on each line; blank lines and comments are skipped.
fn stored_identities(text: &str) -> Result<Vec<Identity>, String> {
    let lines = (1..).zip(text.lines().map(str::trim));
    let lines: Vec<(usize, &str)> = lines
        .filter(|(_, line)| !line.is_empty() && !line.starts_with('#'))
        .collect();
    let parse = |(number, line): &(usize, &str)| {
        Identity::parse(line).map_err(|why| match lines.len() {
            1 => why.to_owned(),
            _ => format!("line {number}: {why}"),
        })
    };
    if lines.is_empty() {
        return Err("the file or variable contains no identity".to_owned());
    }
    lines.iter().map(parse).collect()
}

/// Resolves the names in `[acl.hardening]`.
fn hardening(
    keys: &HardeningKeys,
    principals: &BTreeMap<String, Vec<Identity>>,
) -> Result<Hardening, Problem> {
    let resolve = |key: &str, names: &[String]| {
        let wrong = |why: String| Problem::configuration(format!("{key} in [acl.hardening] {why}"));
        let mut identities = Vec::new();
        for name in names {
            match (principals.get(name), name.as_str()) {
                (Some(named), _) => identities.extend(named.iter().cloned()),
                (None, ANYONE) => identities.push(Identity::anyone()),
                // An undefined `self` stands for the session's identities, which are added after connecting.
                (None, SELF) if key == "syncers" => {}
                // The name is not shown, since it may contain the hash of a digest.
                (None, _) if name.contains(':') => {
                    return Err(wrong(
                        "lists an identity; define a principal for it in [acl.principals], and list the \
                         principal's name"
                            .to_owned(),
                    ));
                }
                (None, _) => {
                    return Err(wrong(format!(
                        "lists {}, which is not defined in [acl.principals]",
                        quoted(name)
                    )));
                }
            }
        }
        // This ACL only serves to test whether the identities include unauthenticated clients.
        let acl = Acl::of_grants(identities.iter().map(|it| (it.clone(), READ)));
        match key {
            "syncers" if names.is_empty() => Err(wrong("is empty".to_owned())),
            "syncers" | "agents" if acl.anonymous_permissions() != 0 => {
                Err(wrong("would grant access to every client".to_owned()))
            }
            _ => Ok(identities),
        }
    };
    Ok(Hardening {
        syncers: resolve("syncers", &keys.syncers)?,
        agents: resolve("agents", &keys.agents)?,
        readers: resolve("readers", &keys.readers)?,
        includes_session: keys.syncers.iter().any(|name| name == SELF) && !principals.contains_key(SELF),
    })
}

/// Returns the programs that decrypt files; none of them is run.
///
/// # Errors
/// Fails if a section has no program or no paths, or an invalid glob or timeout.
pub(crate) fn decrypters(config: &Config) -> Result<Decrypters, Problem> {
    let section = |(name, keys): (&String, &DecryptKeys)| {
        let section = format!("[decrypt.{}]", printable(name));
        if keys.run.is_empty() || keys.paths.is_empty() {
            return Err(Problem::configuration(format!(
                "{section} requires a program in `run` and a glob in `paths`"
            )));
        }
        let timeout = keys
            .timeout
            .as_ref()
            .map(|text| duration(&format!("timeout in {section}"), text));
        let decrypter = Decrypter {
            run: keys.run.clone(),
            timeout: timeout.unwrap_or(Ok(DECRYPT_TIMEOUT))?,
            environment: keys.environment.clone(),
            output_bytes_max: config.limits.data_bytes_max(),
            destination: Destination {
                paths: globs(&format!("paths in {section}"), &keys.paths)?,
                allows_world_readable: keys.allow_world_readable,
            },
        };
        Ok((name.clone(), decrypter))
    };
    config
        .decrypt
        .iter()
        .map(section)
        .collect::<Result<BTreeMap<_, _>, _>>()
        .map(Decrypters::new)
}

fn globs(key: &str, texts: &[String]) -> Result<Vec<Glob>, Problem> {
    if texts.len() > GLOBS_MAX {
        return Err(Problem::configuration(format!(
            "{key} has more than {GLOBS_MAX} globs"
        )));
    }
    let glob = |text: &String| {
        Glob::parse(text)
            .map_err(|error| Problem::configuration(format!("{} of {key}: {error}", quoted(text))))
    };
    texts.iter().map(glob).collect()
}
