//! The dashboard's pages and forms, used over HTTP with a token.

use treekeeper_testkit::waiting::wait;

use super::requests::{exchange, request};

/// A user of one daemon's dashboard.
pub struct User {
    pub address: String,
    pub token: String,
}

impl User {
    /// Returns a page or a response of the API, once the daemon can answer.
    pub fn page(&self, path: &str) -> String {
        let mut response = (0, String::new());
        wait(path, || {
            response = request(&self.address, &self.head(&format!("GET {path}")), "");
            !matches!(response.0, 429 | 503)
        });
        response.1
    }

    /// Returns a response of the API.
    pub fn json(&self, path: &str) -> serde_json::Value {
        serde_json::from_str(&self.page(path)).unwrap()
    }

    /// Submits the form of an action with its boxes ticked, and returns the whole response. The `typed` fields
    /// replace the form's.
    pub fn post(&self, page: &str, typed: &str) -> String {
        let form = page.split_once("<section class=\"order").expect(page).1;
        let mut body = format!("{typed}&reason=test");
        for input in form.split("<input ").skip(1) {
            let input = input.split('>').next().unwrap();
            let value = between(input, "value=\"", "\"");
            let value: String = value.bytes().map(|byte| format!("%{byte:02x}")).collect();
            body += &format!("&{}={value}", between(input, "name=\"", "\""));
        }
        let action = between(form, "<form method=\"post\" action=\"", "\"");
        exchange(&self.address, &self.head(&format!("POST {action}")), &body)
    }

    /// Returns the outcome that an accepted submission leads to, once the action has ended.
    pub fn outcome(&self, response: &str) -> String {
        let address = between(response, "location: ", "\r");
        let mut outcome = String::new();
        wait("the outcome", || {
            outcome = between(&self.page(&address), "<section class=\"answer", "</section>");
            !outcome.contains(">running<")
        });
        outcome
    }

    /// Returns the head of a request with this method and path, and the user's token.
    pub fn head(&self, line: &str) -> String {
        format!(
            "{line} HTTP/1.1\r\nHost: localhost\r\nAuthorization: Bearer {}",
            self.token
        )
    }
}

/// Returns the text between the first `start` and the next `end`.
pub fn between(text: &str, start: &str, end: &str) -> String {
    let rest = text.split_once(start).expect(text).1;
    let found = rest.split(end).next().unwrap();
    found
        .replace("&#34;", "\"")
        .replace("&#38;", "&")
        .replace("&#39;", "'")
}
