//! The daemon's HTTP server: the dashboard, health checks, metrics, the API, and webhooks.
//!
//! The server uses only the supervisor's [`Handle`] and [`Reader`], and reports; it never accesses ZooKeeper or git. It
//! changes a cluster only by forwarding an authorized caller's action. A verified webhook only triggers a fetch, and
//! its payload chooses nothing else.

mod actions;
mod answer;
mod api;
mod assets;
mod browser;
mod connections;
mod events;
mod fleet;
mod form;
mod gate;
mod hook;
mod limits;
mod login;
mod metrics;
mod oidc;
mod openapi;
mod operations;
mod pages;
mod prefix;
mod routes;
mod sessions;
mod sign_on;
mod stage_metrics;
mod tls;

use std::net::SocketAddr;
use std::ops::Deref;
use std::sync::Arc;
use std::sync::atomic::AtomicBool;
use std::time::Duration;

use axum::{Extension, Router};
use gate::{Caller, Peer};
use hyper::body::Incoming;
use hyper::service::{Service, service_fn};
use hyper_util::rt::{TokioIo, TokioTimer};
use hyper_util::service::TowerToHyperService;
use limits::Limiter;
use metrics::ResponseCounters;
use pages::forms::submit::Submissions;
use prefix::Prefix;
use tokio::io::{AsyncRead, AsyncWrite};
use tokio::net::TcpListener;
use tokio::sync::{Semaphore, watch};
use tokio::task::JoinError;
use tokio_util::sync::CancellationToken;
use treekeeper_controller::access::Tokens;
use treekeeper_controller::signal::Receiver;
use treekeeper_report::hint::{Invocation, Scope};

use crate::supervisor::{Changes, Cluster, Disclosure, Fleet, Handle, Reader};

pub use hook::{Followed, HookRules, HookSecrets, Hooks};
pub use oidc::Oidc;
pub use operations::answers;
pub use tls::{Tls, TlsFault};

/// How long a client may take to send its request's head.
const HEAD_MAX: Duration = Duration::from_secs(5);
/// How long a client may leave a response unread.
const UNREAD_MAX: Duration = Duration::from_secs(10);
/// The largest head of a request: proxies with single sign-on add large cookies and tokens.
const HEAD_BYTES_MAX: usize = 32 * 1024;

/// The maximum number of reads per peer and second, and that of actions.
const REQUESTS_MAX: u32 = 64;
/// The same for the refreshes of open pages, each of which asks once a second at most.
const REFRESHES_MAX: u32 = 256;
/// The maximum number of invalid tokens per peer and minute.
const MISTAKES_MAX: u32 = 10;

/// The HTTP server's current settings.
#[derive(Clone)]
pub struct ServerConfig {
    /// The name of the cluster, or of the fleet.
    pub title: String,
    /// The accepted tokens and their holders.
    pub tokens: Tokens,
    /// The limit on what callers see.
    pub disclosure: Disclosure,
    /// Single sign-on, if it is configured.
    pub oidc: Option<Arc<Oidc>>,
    /// The host names that are accepted in addition to the listen address.
    pub hosts: Vec<String>,
    /// The path prefix behind a reverse proxy; empty for none.
    pub base_path: String,
    /// The configured public URL.
    pub url: Option<String>,
    /// The options with which the daemon was started.
    pub invocation: Invocation,
    /// Whether the metrics can be read without a token.
    pub has_open_metrics: bool,
    /// The certificate; without one, plain HTTP.
    pub tls: Option<Tls>,
    /// Why the last reload of the configuration has failed, and why that of the credentials has.
    pub reload_failures: [Option<String>; 2],
    pub fleet: Arc<Fleet>,
}

/// The state that all requests share.
pub struct Server {
    hooks: Hooks,
    address: SocketAddr,
    server_config: watch::Receiver<ServerConfig>,
    streams: Arc<Semaphore>,
    /// The counters of responses.
    answered: ResponseCounters,
    /// Separate limits, because the users behind a proxy share an address, and none may use up what a stop needs.
    reads: Limiter,
    refreshes: Limiter,
    actions: Limiter,
    mistakes: Limiter,
    submissions: Submissions,
}

/// The context of one request: the server, and the cluster that the request is about.
struct RequestContext {
    server: Arc<Server>,
    /// Anonymous until the gate has admitted the request.
    caller: Caller,
    /// Behind the gate, only the part that the caller may see.
    fleet: Arc<Fleet>,
    /// The chosen cluster, or the first one if `is_chosen` is false.
    cluster: Arc<Cluster>,
    handle: Handle,
    /// Whether the request names a cluster, or there is only one.
    is_chosen: bool,
    /// Whether the request names a cluster that does not exist.
    names_unknown_cluster: bool,
    /// The URL at which the caller reaches the daemon.
    url: String,
    prefix: Prefix,
    /// The path and the query of the request, without the prefixes.
    target: String,
    /// Whether the response has an answer that is older than the last news.
    is_outdated: AtomicBool,
}

/// The extractor that gives a handler the context of its request.
type Context = Extension<Arc<RequestContext>>;

impl Deref for RequestContext {
    type Target = Server;

    fn deref(&self) -> &Server {
        &self.server
    }
}

impl RequestContext {
    /// Returns the context of a caller, with the part of the fleet that the caller may see; `None` if that is empty.
    fn limited(&self, caller: Caller) -> Option<RequestContext> {
        let fleet = self.fleet.limited(|stage| caller.sees(stage))?;
        let chosen = fleet.clusters.iter().find(|it| it.name == self.cluster.name);
        let cluster = Arc::clone(chosen.unwrap_or(&fleet.clusters[0]));
        Some(RequestContext {
            server: Arc::clone(&self.server),
            caller,
            handle: cluster.handle.clone(),
            cluster,
            fleet,
            url: self.url.clone(),
            prefix: self.prefix.clone(),
            target: self.target.clone(),
            is_outdated: AtomicBool::new(false),
            ..*self
        })
    }

    fn reader(&self) -> Arc<Reader> {
        Arc::clone(&self.cluster.reader)
    }

    /// Returns the options with which a page's reader reaches its cluster from a terminal. Without tokens, a daemon is
    /// read-only and local.
    fn invocation(&self) -> Invocation {
        let server_config = self.server_config.borrow();
        let mut invocation = Invocation::default();
        if server_config.tokens.are_required() {
            invocation.add(Scope::Server, "--server", Some(&self.url));
        } else {
            invocation.clone_from(&server_config.invocation);
        }
        let is_named = self.is_chosen && !self.fleet.sources.is_empty();
        invocation.add(
            Scope::Cluster,
            "--cluster",
            is_named.then_some(&self.cluster.name),
        );
        invocation
    }

    /// Returns the changes of the chosen cluster, or else of the fleet's view.
    fn changes(&self) -> Receiver<Changes> {
        if self.is_chosen {
            self.handle.changes()
        } else {
            self.fleet.promoter.changes()
        }
    }

    /// Returns the chosen cluster, or else all of them.
    fn clusters(&self) -> &[Arc<Cluster>] {
        if self.is_chosen {
            std::slice::from_ref(&self.cluster)
        } else {
            &self.fleet.clusters
        }
    }
}

impl Server {
    /// Returns the server of a daemon at its address.
    pub fn new(hooks: Hooks, address: SocketAddr, server_config: watch::Receiver<ServerConfig>) -> Server {
        Server {
            hooks,
            address,
            server_config,
            streams: Arc::new(Semaphore::new(events::STREAMS_MAX)),
            answered: ResponseCounters::default(),
            reads: Limiter::new(REQUESTS_MAX, Duration::from_secs(1)),
            refreshes: Limiter::new(REFRESHES_MAX, Duration::from_secs(1)),
            actions: Limiter::new(REQUESTS_MAX, Duration::from_secs(1)),
            mistakes: Limiter::new(MISTAKES_MAX, Duration::from_secs(60)),
            submissions: Submissions::default(),
        }
    }

    fn disclosure(&self) -> Disclosure {
        self.server_config.borrow().disclosure
    }

    fn shows_only_status(&self) -> bool {
        self.disclosure() == Disclosure::StatusOnly
    }

    fn oidc(&self) -> Option<Arc<Oidc>> {
        self.server_config.borrow().oidc.clone()
    }
}

/// Serves until `cancel` is cancelled, and then closes all open connections.
pub(crate) async fn serve(listener: TcpListener, context: Server, cancel: &CancellationToken) {
    let context = Arc::new(context);
    let own = Arc::clone(&context);
    let cancel = cancel.clone();
    // Accept in a separate task: the caller's thread compares entire trees, which must not delay connections.
    let accepting = tokio::spawn(async move { accept(listener, &own, &cancel).await });
    if let Err(Ok(panic)) = accepting.await.map_err(JoinError::try_into_panic) {
        std::panic::resume_unwind(panic);
    }
}

/// Accepts connections until `cancel` is cancelled, and serves each in a task of its own.
async fn accept(listener: TcpListener, context: &Arc<Server>, cancel: &CancellationToken) {
    let routes = routes::routes(context);
    let connections = connections::Connections::default();
    loop {
        let accepted = tokio::select! {
            accepted = listener.accept() => accepted,
            () = cancel.cancelled() => return,
        };
        // Descriptors have run out, or the client has disconnected; the next accept may succeed.
        let Ok((stream, peer)) = accepted else {
            tokio::time::sleep(Duration::from_millis(50)).await;
            continue;
        };

        // Events are small writes that must be sent at once.
        let _ = stream.set_nodelay(true);
        let routes = routes.clone();
        let cancel = cancel.child_token();
        // At the connection limit, this closes the oldest connection of the client that has the most.
        let slot = connections.admit(peer.ip(), cancel.clone());
        let tls = context.server_config.borrow().tls.clone();
        tokio::spawn(async move {
            let serving = async {
                match tls {
                    None => handle_connection(stream, peer, routes).await,
                    Some(tls) => {
                        if let Some(stream) = tls.accept(stream).await {
                            handle_connection(stream, peer, routes).await;
                        }
                    }
                }
            };
            cancel.run_until_cancelled(serving).await;
            drop(slot);
        });
    }
}

/// Serves the requests of one connection, and ignores errors that the client causes.
async fn handle_connection<S>(stream: S, peer: SocketAddr, routes: Router)
where
    S: AsyncRead + AsyncWrite + Unpin + Send + 'static,
{
    let routes = TowerToHyperService::new(routes);
    let answers = service_fn(move |mut request: hyper::Request<Incoming>| {
        request.extensions_mut().insert(Peer(peer.ip()));
        routes.call(request)
    });
    let mut http = hyper::server::conn::http1::Builder::new();
    http.timer(TokioTimer::new())
        .header_read_timeout(HEAD_MAX)
        .max_buf_size(HEAD_BYTES_MAX);
    // Otherwise a client that sends requests and never reads could keep its connection open.
    let mut stream = tokio_io_timeout::TimeoutWriter::new(stream);
    stream.set_timeout(Some(UNREAD_MAX));
    let stream = TokioIo::new(Box::pin(stream));
    let _ = http.serve_connection(stream, answers).await;
}
