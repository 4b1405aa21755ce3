//! Builds the Solr nodes and their credentials from `[solr]`.

use base64::Engine;
use base64::engine::general_purpose::STANDARD;
use hyper::header::HeaderValue;
use treekeeper_config::duration::duration;
use treekeeper_config::{self as config, Config, SolrKeys, UrlKey};
use treekeeper_engine::solr::{Solr, SolrLogin};
use treekeeper_http::{Address, Authorities, Identity};
use treekeeper_model::Problem;

/// Returns the configured Solr, with the secrets that it needs, which are read here.
///
/// # Errors
/// Fails if a key cannot be used.
pub(crate) fn of(config: &Config) -> Result<Option<Solr>, Problem> {
    let Some(keys) = &config.solr else {
        return Ok(None);
    };

    let texts = match &keys.url {
        Some(UrlKey::One(url)) => std::slice::from_ref(url),
        Some(UrlKey::Several(urls)) if !urls.is_empty() => urls,
        _ => {
            return Err(wrong(
                "set `url` to an address such as \"https://solr-1:8983/solr\"",
            ));
        }
    };
    let parsed = |text: &String| Address::parse(text).map_err(|why| wrong(&format!("url: {why}")));
    let urls: Vec<Address> = texts.iter().map(parsed).collect::<Result<_, _>>()?;

    if keys.credentials.is_some() && keys.token.is_some() {
        return Err(wrong("set either `credentials` or `token`, not both"));
    }
    if keys.certificate.is_some() != keys.key.is_some() {
        return Err(wrong("set both `certificate` and `key`, or neither"));
    }
    let has_secret = keys.credentials.is_some() || keys.token.is_some();
    let is_exposed = |url: &&Address| has_secret && !url.is_private() && !config.auth.allow_plaintext;
    if let Some(url) = urls.iter().find(is_exposed) {
        return Err(
            wrong(&format!("the credentials would be sent to {url} without TLS"))
                .with_hint("use https, or set allow_plaintext = true in [auth]"),
        );
    }

    let timeout = duration("solr.timeout", &keys.timeout)?;
    if keys.parallel == 0 || timeout.as_secs() == 0 {
        return Err(wrong(
            "`parallel` must be at least 1; `timeout` must be at least 1s",
        ));
    }

    // The health check gets Solr's login only if its URL is on one of Solr's servers.
    let health_url = config
        .health
        .as_ref()
        .and_then(|health| Address::parse(health.url.as_ref()?).ok());
    Ok(Some(Solr {
        health_url: health_url.filter(|health| urls.iter().any(|url| url.has_origin_of(health))),
        urls,
        login: login(keys).map_err(|problem| problem.message().to_owned()),
        parallel: keys.parallel,
        checks_handlers: keys.check_handlers,
        polled: Default::default(),
        late: Default::default(),
        timeout,
    }))
}

/// Reads the credentials, the client certificate and the authorities of `[solr]`.
fn login(keys: &SolrKeys) -> Result<SolrLogin, Problem> {
    let authorization = match (&keys.credentials, &keys.token) {
        (Some(place), _) => {
            let pair = place.read("credentials in [solr]")?;
            if pair.split_once(':').is_none_or(|(user, _)| user.is_empty()) || pair.contains('\n') {
                return Err(wrong(
                    "the secret for `credentials` is not of the form user:password",
                ));
            }
            Some(format!("Basic {}", STANDARD.encode(pair)))
        }
        (None, Some(place)) => Some(format!("Bearer {}", place.read_token("token in [solr]")?)),
        (None, None) => None,
    };

    let authorization = authorization.map(HeaderValue::try_from).transpose();
    let mut authorization =
        authorization.map_err(|_| wrong("the secret for `token` must be a single line of text"))?;
    if let Some(value) = &mut authorization {
        value.set_sensitive(true);
    }
    Ok(SolrLogin {
        authorization,
        identity: identity(keys)?,
        authorities: match &keys.ca {
            Some(file) => Authorities::Pem(config::read_text(file)?),
            None => Authorities::System,
        },
    })
}

fn identity(keys: &SolrKeys) -> Result<Option<Identity>, Problem> {
    let Some(certificate) = &keys.certificate else {
        return Ok(None);
    };
    let Some(key) = &keys.key else {
        return Ok(None);
    };

    let mut pem = config::read_text(certificate)?;
    if key != certificate {
        pem = format!("{pem}\n{}", config::read_text(key)?);
    }
    let identity = Identity::from_pem(pem.as_bytes());
    identity.map(Some).map_err(|_| {
        wrong("`certificate` and `key` must be PEM files with a certificate and an unencrypted key")
    })
}

fn wrong(why: &str) -> Problem {
    Problem::configuration(format!("[solr]: {why}"))
}
