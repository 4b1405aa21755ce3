//! Reads the credentials and TLS files that `[auth]` names.

use std::fs::File;
use std::io::Read;

use base64::prelude::{BASE64_STANDARD, Engine};
use treekeeper_config::file_error::FileError;
use treekeeper_config::{self as config, AuthKeys, KerberosKeys, TlsKeys};
use treekeeper_model::code::Code;
use treekeeper_model::{Problem, printable};
use treekeeper_session::{Credentials, Kerberos, TlsFiles};

/// The first byte of every keytab.
const KEYTAB_MAGIC: u8 = 5;

/// Reads the credentials.
pub(crate) fn credentials(keys: &AuthKeys) -> Result<Option<Credentials>, Problem> {
    if let Some(kerberos_keys) = &keys.kerberos {
        if keys.digest.is_some() || keys.sasl.is_some() {
            return Err(Problem::configuration(
                "[auth.kerberos] cannot be combined with digest or sasl in [auth]",
            ));
        }
        return Ok(Some(Credentials::Kerberos(kerberos(kerberos_keys)?)));
    }
    Ok(match (&keys.digest, &keys.sasl) {
        (Some(_), Some(_)) => {
            return Err(Problem::configuration(
                "[auth] sets both digest and sasl: use only one",
            ));
        }
        (Some(place), None) => Some(Credentials::Digest(pair(
            "digest",
            &place.read("digest in [auth]")?,
        )?)),
        (None, Some(place)) => {
            let pair = pair("sasl", &place.read("sasl in [auth]")?)?;
            let (user, password) = pair.split_once(':').unwrap_or((&pair, ""));
            Some(Credentials::Sasl(user.to_owned(), password.to_owned()))
        }
        (None, None) => None,
    })
}

/// Builds the Kerberos settings from `[auth.kerberos]`, and checks the keytab.
fn kerberos(keys: &KerberosKeys) -> Result<Kerberos, Problem> {
    if keys.service.is_some() && keys.server_principal.is_some() {
        return Err(Problem::configuration(
            "[auth.kerberos] sets both service and server_principal: use only one",
        ));
    }

    // The library reports every problem with this file as a missing ticket cache.
    if let Some(file) = &keys.keytab {
        let mut magic = [0];
        File::open(file)
            .and_then(|mut opened| opened.read(&mut magic))
            .map_err(|error| Problem::from(FileError::reading(file, error)).with_code(Code::CONFIGURATION))?;
        if magic != [KEYTAB_MAGIC] {
            let file = file.to_string_lossy();
            return Err(Problem::configuration(format!(
                "{} is not a keytab",
                printable(&file)
            )));
        }
    }

    Ok(Kerberos {
        principal: keys.principal.clone(),
        keytab: keys.keytab.clone(),
        service: keys.service.as_deref().unwrap_or("zookeeper").to_owned(),
        server_principal: keys.server_principal.clone(),
    })
}

/// Reads the PEM files of TLS.
pub(crate) fn tls_files(keys: &TlsKeys) -> Result<TlsFiles, Problem> {
    let identity = match (&keys.certificate, &keys.key) {
        (Some(certificate), Some(key)) => Some((config::read_text(certificate)?, config::read_text(key)?)),
        (None, None) => None,
        _ => {
            return Err(Problem::configuration(
                "[auth.tls] requires both certificate and key, or neither",
            ));
        }
    };
    let authorities = match &keys.ca {
        Some(file) => config::read_text(file)?,
        None => system_authorities()?,
    };
    Ok(TlsFiles {
        authorities,
        identity,
        paths: [keys.ca.clone(), keys.certificate.clone(), keys.key.clone()],
    })
}

/// Returns the certificates of the authorities that the system trusts.
fn system_authorities() -> Result<String, Problem> {
    let lacking = || {
        Problem::configuration("[auth.tls] has no `ca`, and the system has no certificate authorities")
            .with_hint(
                "set the CA that signed the servers' certificates: ca = \
                 \"/etc/ssl/zookeeper-ca.pem\"",
            )
    };
    let certificates = rustls_native_certs::load_native_certs().certs;
    if certificates.is_empty() {
        return Err(lacking());
    }
    let encoded = certificates
        .iter()
        .map(|certificate| BASE64_STANDARD.encode(certificate));
    Ok(encoded
        .map(|text| format!("-----BEGIN CERTIFICATE-----\n{text}\n-----END CERTIFICATE-----\n"))
        .collect())
}

/// Checks that a secret is `user:password`.
fn pair(key: &str, text: &str) -> Result<String, Problem> {
    match text.split_once(':') {
        Some((user, _)) if !user.is_empty() => Ok(text.to_owned()),
        _ => Err(Problem::configuration(format!(
            "the secret for {key} in [auth] is not of the form user:password"
        ))),
    }
}
