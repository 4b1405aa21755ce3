//! Counts deploys, and serves the agent's Prometheus metrics. Labels are bounded: never a version or a message.

use std::convert::Infallible;
use std::future::ready;
use std::sync::Arc;
use std::sync::atomic::AtomicU64;
use std::time::Duration;

use hyper::body::Incoming;
use hyper::header::{CONTENT_TYPE, HeaderValue};
use hyper::service::service_fn;
use hyper::{Request, Response, StatusCode};
use hyper_util::rt::TokioIo;
use prometheus_client::encoding::EncodeLabelSet;
use prometheus_client::encoding::text::encode;
use prometheus_client::metrics::counter::Counter;
use prometheus_client::metrics::family::Family;
use prometheus_client::metrics::gauge::Gauge;
use prometheus_client::registry::Registry;
use tokio::net::{TcpListener, TcpStream};

const OPEN_METRICS: HeaderValue =
    HeaderValue::from_static("application/openmetrics-text; version=1.0.0; charset=utf-8");
/// How long one client may take: clients are served one after the other.
const TURN_MAX: Duration = Duration::from_secs(5);

/// The agent's metrics; clones share them.
#[derive(Clone)]
pub(crate) struct Metrics {
    registry: Arc<Registry>,
    deploys: Family<Outcome, Counter>,
    deploying: Gauge,
    seconds: Gauge<f64, AtomicU64>,
}

/// The label for a deploy's outcome.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash, EncodeLabelSet)]
pub(crate) struct Outcome {
    /// `done` or `error`.
    pub outcome: &'static str,
}

impl Metrics {
    /// Returns metrics of an agent that has deployed nothing yet.
    pub fn new() -> Metrics {
        let mut registry = Registry::with_prefix("treekeeper_agent");
        let deploys = Family::<Outcome, Counter>::default();
        for outcome in ["done", "error"] {
            deploys.get_or_create(&Outcome { outcome }).inc_by(0);
        }
        let deploying = Gauge::default();
        let seconds = Gauge::default();
        registry.register("deploys", "Deploys by outcome", Family::clone(&deploys));
        registry.register(
            "deploying",
            "Whether a deploy is running",
            Gauge::clone(&deploying),
        );
        let took = "Duration of the last deploy, including retries";
        registry.register("last_deploy_seconds", took, Gauge::clone(&seconds));
        Metrics {
            registry: Arc::new(registry),
            deploys,
            deploying,
            seconds,
        }
    }

    /// Records the start of a deploy.
    pub fn begin(&self) {
        self.deploying.set(1);
    }

    /// Records that no deploy is running.
    pub fn rest(&self) {
        self.deploying.set(0);
    }

    /// Records the outcome and duration of a deploy.
    pub fn end(&self, outcome: &'static str, seconds: f64) {
        self.rest();
        self.seconds.set(seconds);
        self.deploys.get_or_create(&Outcome { outcome }).inc();
    }

    /// Serves `/metrics`; never returns.
    pub async fn serve(self, listener: TcpListener) {
        loop {
            match listener.accept().await {
                Ok((stream, _)) => drop(tokio::time::timeout(TURN_MAX, self.answer(stream)).await),
                // Out of descriptors, or a client that has gone.
                Err(_) => tokio::time::sleep(Duration::from_millis(50)).await,
            }
        }
    }

    async fn answer(&self, stream: TcpStream) {
        let answer =
            |request: Request<Incoming>| ready(Ok::<_, Infallible>(self.response(request.uri().path())));
        let mut http = hyper::server::conn::http1::Builder::new();
        // Close the connection after one request, because the next client waits for it.
        let http = http.keep_alive(false);
        let _ = http
            .serve_connection(TokioIo::new(stream), service_fn(answer))
            .await;
    }

    fn response(&self, path: &str) -> Response<String> {
        let mut text = String::new();
        let is_found = path == "/metrics" && encode(&mut text, &self.registry).is_ok();
        let mut response = Response::new(text);
        if is_found {
            drop(response.headers_mut().insert(CONTENT_TYPE, OPEN_METRICS))
        } else {
            *response.status_mut() = StatusCode::NOT_FOUND
        }
        response
    }
}
