//! Path prefixes: a reverse proxy's, such as `/treekeeper`, and a cluster's.
//!
//! Routes are unaware of the prefixes. This middleware strips them from each request, and prepends them to each
//! redirect. Templates prepend them to their links, with `frame.link`.

use std::sync::Arc;
use std::sync::atomic::AtomicBool;

use axum::extract::{Request, State};
use axum::http::{HeaderValue, header};
use axum::middleware::Next;
use axum::response::Response;
use treekeeper_app::settings::serve::base_path;
use treekeeper_controller::access::is_fleet_name;

use super::gate::Caller;
use super::{RequestContext, Server};

/// The beginnings of the paths that are the same for all clusters.
const SHARED: [&str; 4] = ["/login", "/logout", "/fleet", "/clusters/"];

/// The prefixes of a request; each is empty, or a path without a trailing slash.
#[derive(Clone, Debug, Default)]
pub(super) struct Prefix {
    /// The base path of the dashboard.
    pub(super) base: String,
    /// The path below which the pages of the chosen cluster were requested.
    pub(super) cluster: String,
}

impl Prefix {
    /// Returns the address at which a browser reaches a route. An address that is no absolute path stays as it is.
    pub(super) fn link(&self, address: &str) -> String {
        if !address.starts_with('/') {
            return address.to_owned();
        }
        let is_shared = SHARED.iter().any(|start| address.starts_with(start));
        let cluster = if is_shared { "" } else { &self.cluster };
        format!("{}{cluster}{address}", self.base)
    }
}

/// Handles a request below the configured base path, or else the proxy's, for the cluster that the request names.
pub(super) async fn below(State(server): State<Arc<Server>>, mut request: Request, next: Next) -> Response {
    let mut prefix = server.server_config.borrow().base_path.clone();
    if prefix.is_empty() {
        let named = request.headers().get("x-forwarded-prefix");
        prefix = named
            .and_then(|named| base_path(named.to_str().ok()?))
            .unwrap_or_default();
    } else {
        // The proxy may not have stripped the prefix.
        replace_start(&mut request, &prefix, "");
    }
    let context = Arc::new(choose(server, &mut request, prefix));
    request.extensions_mut().insert(Arc::clone(&context));

    let mut response = next.run(request).await;
    if let Some(location) = response.headers_mut().get_mut(header::LOCATION)
        && let Ok(address) = location.to_str()
        && let Ok(moved) = HeaderValue::from_str(&context.prefix.link(address))
    {
        *location = moved;
    }
    response
}

/// Takes `/clusters/NAME` out of a request's path. The gate refuses an unknown name, so that only a caller who may
/// see every cluster learns which names exist.
fn choose(server: Arc<Server>, request: &mut Request, base: String) -> RequestContext {
    let fleet = Arc::clone(&server.server_config.borrow().fleet);
    let path = request.uri().path().to_owned();
    let api = if path.starts_with("/api/v1/") {
        "/api/v1"
    } else {
        ""
    };
    let name = path[api.len()..]
        .strip_prefix("/clusters/")
        .and_then(|rest| rest.split('/').next())
        .filter(|name| is_fleet_name(name));
    let named = fleet
        .clusters
        .iter()
        .find(|cluster| Some(&cluster.name[..]) == name);

    let mut pages = String::new();
    if let Some(name) = name {
        let own = format!("/clusters/{name}");
        replace_start(request, &format!("{api}{own}"), api);
        pages = if api.is_empty() { own } else { String::new() };
    }
    // If the request names no cluster, the first one stands in; `is_chosen` tells whether it was meant.
    let cluster = Arc::clone(named.unwrap_or(&fleet.clusters[0]));

    // Without a configured URL, use the one by which the client has reached the server.
    let url = {
        let server_config = server.server_config.borrow();
        let headers = request.headers();
        let is_secure =
            server_config.tls.is_some() || headers.get("x-forwarded-proto").is_some_and(|it| it == "https");
        let host = super::browser::host(request.uri(), headers).unwrap_or_default();
        let seen = || format!("{}://{host}{base}", if is_secure { "https" } else { "http" });
        server_config.url.clone().unwrap_or_else(seen)
    };

    let is_chosen = named.is_some() || fleet.clusters.len() == 1;
    let names_unknown_cluster = name.is_some() && named.is_none();
    RequestContext {
        server,
        caller: Caller::default(),
        handle: cluster.handle.clone(),
        cluster,
        fleet,
        is_chosen,
        names_unknown_cluster,
        url,
        prefix: Prefix { base, cluster: pages },
        target: request
            .uri()
            .path_and_query()
            .map(ToString::to_string)
            .unwrap_or_default(),
        is_outdated: AtomicBool::new(false),
    }
}

fn replace_start(request: &mut Request, old: &str, new: &str) {
    if let Some(rest) = request
        .uri()
        .path_and_query()
        .and_then(|target| target.as_str().strip_prefix(old))
        && (rest.is_empty() || rest.starts_with(['/', '?']))
        && let Ok(target) = format!("{new}/{}", rest.trim_start_matches('/')).parse()
    {
        *request.uri_mut() = target;
    }
}

#[cfg(test)]
mod tests {
    use std::fs;

    use super::*;

    #[test]
    fn shared_routes_get_no_cluster_and_other_sites_no_prefix() {
        let prefix = Prefix {
            base: "/zk".to_owned(),
            cluster: "/clusters/a".to_owned(),
        };
        assert_eq!(prefix.link("/plan"), "/zk/clusters/a/plan");
        assert_eq!(prefix.link("/clusters/b/"), "/zk/clusters/b/");
        assert_eq!(prefix.link("https://example.com/"), "https://example.com/");
    }

    #[test]
    fn every_address_in_a_template_gets_the_prefix() {
        // `page` is a commit's page on the git host.
        let allowed = ["{{ frame.link(", "{{ page }}\"", "#"];
        for file in fs::read_dir(concat!(env!("CARGO_MANIFEST_DIR"), "/templates")).unwrap() {
            let text = fs::read_to_string(file.unwrap().path()).unwrap();
            for attribute in [" href=\"", " src=\"", " action=\""] {
                for rest in text.split(attribute).skip(1) {
                    assert!(allowed.iter().any(|start| rest.starts_with(start)), "{rest:.80}");
                }
            }
        }
    }
}
