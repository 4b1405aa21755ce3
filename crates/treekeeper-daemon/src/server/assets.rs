//! The dashboard's static assets. They are embedded in the binary and named by a hash of their content, so that
//! browsers can cache them.

use std::sync::LazyLock;

use axum::extract::Path;
use axum::http::{StatusCode, header};
use axum::response::{IntoResponse, Response};
use sha2::{Digest, Sha256};
use treekeeper_model::hex;

use super::answer;

/// Characters of the digest in a name.
const DIGITS: usize = 12;

/// A file that pages need.
pub(super) struct Asset {
    name: String,
    kind: &'static str,
    text: &'static str,
}

impl Asset {
    fn new(stem: &str, extension: &str, kind: &'static str, text: &'static str) -> Asset {
        let digest = hex(&Sha256::digest(text.as_bytes()));
        Asset {
            name: format!("{stem}-{}.{extension}", &digest[..DIGITS]),
            kind,
            text,
        }
    }

    /// Returns the asset's URL path.
    pub(super) fn address(&self) -> String {
        format!("/assets/{}", self.name)
    }
}

/// The style sheet.
pub(super) static STYLE: LazyLock<Asset> = LazyLock::new(|| {
    let text = include_str!("../../templates/style.css");
    Asset::new("style", "css", "text/css; charset=utf-8", text)
});

/// The script for ages, copied commands and the command of a form; pages also work without it.
pub(super) static PAGE_SCRIPT: LazyLock<Asset> = LazyLock::new(|| {
    let text = include_str!("../../templates/page.js");
    Asset::new("page", "js", "text/javascript; charset=utf-8", text)
});

/// The script that keeps a page current; pages also work without it.
pub(super) static LIVE_SCRIPT: LazyLock<Asset> = LazyLock::new(|| {
    let text = include_str!("../../templates/live.js");
    Asset::new("live", "js", "text/javascript; charset=utf-8", text)
});

/// The treekeeper icon.
pub(super) static ICON: LazyLock<Asset> = LazyLock::new(|| {
    let text = include_str!("../../templates/icon.svg");
    Asset::new("icon", "svg", "image/svg+xml", text)
});

/// Returns an asset by its name.
pub(super) async fn asset(Path(name): Path<String>) -> Response {
    let all = [&*STYLE, &*PAGE_SCRIPT, &*LIVE_SCRIPT, &*ICON];
    match all.into_iter().find(|asset| asset.name == name) {
        Some(asset) => {
            let kept = "public, max-age=31536000, immutable";
            let headers = [(header::CONTENT_TYPE, asset.kind), (header::CACHE_CONTROL, kept)];
            (headers, asset.text).into_response()
        }
        None => answer::refusal(StatusCode::NOT_FOUND, "not found", None),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn stylesheet_and_scripts_are_within_their_size_limits() {
        let bytes = |asset: &Asset| asset.text.len();
        assert!(bytes(&STYLE) <= 14 * 1024, "{}", bytes(&STYLE));
        for script in [&*PAGE_SCRIPT, &*LIVE_SCRIPT] {
            assert!(bytes(script) <= 8 * 1024, "{}", bytes(script));
        }
    }
}
