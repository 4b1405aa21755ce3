//! The settings of single sign-on.

use treekeeper_config::{OidcKeys, OidcRuleKeys};
use treekeeper_controller::access::claims::Rule;
use treekeeper_controller::access::is_fleet_name;
use treekeeper_http::Address;
use treekeeper_model::{Problem, printable};

const SESSION_SECRET_BYTES_MIN: usize = 32;

/// `[serve.oidc]`, checked and with its secrets.
#[derive(Clone, PartialEq, Eq)]
pub struct OidcSettings {
    pub issuer: String,
    pub client_id: String,
    pub client_secret: Option<String>,
    pub session_secret: String,
    pub redirect_url: Option<String>,
    pub scopes: Vec<String>,
    pub name_claim: Option<String>,
    pub rules: Vec<Rule>,
}

impl OidcSettings {
    /// Checks the keys and reads their secrets.
    ///
    /// # Errors
    /// Fails on a missing key, an issuer without TLS, a weak secret, or a rule that would admit outsiders.
    pub(crate) fn read(keys: &OidcKeys) -> Result<OidcSettings, Problem> {
        let incomplete =
            || Problem::configuration("[serve.oidc] requires issuer, client_id and session_secret");
        let issuer = keys.issuer.as_ref().ok_or_else(incomplete)?;
        let client_id = keys.client_id.as_ref().ok_or_else(incomplete)?;
        let session_secret = keys.session_secret.as_ref().ok_or_else(incomplete)?;

        check_url(issuer).map_err(|why| Problem::configuration(format!("serve.oidc.issuer: {why}")))?;
        if let Some(url) = &keys.redirect_url {
            if !url.ends_with("/login/callback") {
                return Err(Problem::configuration(
                    "serve.oidc.redirect_url must end with /login/callback",
                ));
            }
            check_url(url)
                .map_err(|why| Problem::configuration(format!("serve.oidc.redirect_url: {why}")))?;
        }

        let session_secret = session_secret.read("serve.oidc.session_secret")?;
        if session_secret.len() < SESSION_SECRET_BYTES_MIN {
            let message =
                format!("serve.oidc.session_secret must be at least {SESSION_SECRET_BYTES_MIN} bytes long");
            return Err(
                Problem::configuration(message).with_hint("generate a secret with `openssl rand -hex 32`")
            );
        }

        if keys.rule.is_empty() {
            return Err(
                Problem::configuration("[serve.oidc] has no rule, so no user could sign in").with_hint(
                    "add [[serve.oidc.rule]] with claims = { groups = \"ops\" } and role = \"viewer\"",
                ),
            );
        }

        let rule = |(rule, number): (&OidcRuleKeys, usize)| {
            let checked = Rule {
                issuer: rule.issuer.as_ref().unwrap_or(issuer).clone(),
                audience: rule.audience.as_ref().unwrap_or(client_id).clone(),
                claims: rule
                    .claims
                    .iter()
                    .map(|(name, value)| (name.clone(), value.text()))
                    .collect(),
                allows_unverified_email: rule.allow_unverified_email,
                role: rule.role,
                stages: rule.stages.clone().unwrap_or_default(),
            };
            if rule
                .stages
                .as_ref()
                .is_some_and(|all| all.is_empty() || !all.iter().all(|name| is_fleet_name(name)))
            {
                let message = format!("[[serve.oidc.rule]] number {number}: `stages` must list stage names");
                return Err(Problem::configuration(message));
            }
            // A rule must not admit every account of its issuer. One with its own issuer or audience is
            // checked as a rule for the tokens of CI jobs, since nobody signs in with it.
            let fault = check_url(&checked.issuer)
                .and_then(|()| checked.check(rule.issuer.is_some() || checked.audience != *client_id));
            fault.map(|()| checked).map_err(|why| {
                Problem::configuration(format!(
                    "[[serve.oidc.rule]] number {number}: {}",
                    printable(&why)
                ))
            })
        };

        let client_secret = keys
            .client_secret
            .as_ref()
            .map(|place| place.read("serve.oidc.client_secret"));
        Ok(OidcSettings {
            issuer: issuer.clone(),
            client_id: client_id.clone(),
            client_secret: client_secret.transpose()?,
            session_secret,
            redirect_url: keys.redirect_url.clone(),
            scopes: keys.scopes.clone(),
            name_claim: keys.name_claim.clone(),
            rules: keys.rule.iter().zip(1..).map(rule).collect::<Result<_, _>>()?,
        })
    }
}

fn check_url(url: &str) -> Result<(), String> {
    if Address::parse(url)?.is_private() {
        return Ok(());
    }
    Err("the URL must use https".to_owned())
}
