//! Chromium as a person uses it, by the WebDriver protocol: no more of it than these tests need.

use std::io::{BufRead, BufReader, Read, Write};
use std::net::TcpStream;
use std::process::{Child, Command, Stdio};
use std::time::Duration;

use serde_json::{Value, json};
use treekeeper_testkit::waiting;

/// The key under which an element has its id.
const ELEMENT: &str = "element-6066-11e4-a52e-4f735466cecf";
/// Finds the first such element.
const FIRST: &str = "return document.querySelector(arguments[0])";
/// How long the browser may take for anything.
const ANSWER_MAX: Duration = Duration::from_secs(120);

/// How often chromedriver is started until it has a port.
const STARTS_MAX: usize = 5;
/// How often a page is looked at: a browser that is asked all the time has none left for the page.
const LOOK: Duration = Duration::from_millis(200);

/// Waits for something on a page.
pub fn wait(what: &str, mut done: impl FnMut() -> bool) {
    waiting::wait(what, || {
        let is_done = done();
        if !is_done {
            std::thread::sleep(LOOK);
        }
        is_done
    });
}

/// How a browser is set up.
#[derive(Clone, Copy)]
pub struct Setup {
    /// In pixels.
    pub width: u32,
    pub is_dark: bool,
    pub has_scripts: bool,
}

impl Default for Setup {
    fn default() -> Setup {
        Setup {
            width: 1280,
            is_dark: false,
            has_scripts: true,
        }
    }
}

/// A running browser; it ends when it is dropped.
pub struct Browser {
    driver: Child,
    port: u16,
    session: String,
}

impl Browser {
    /// Starts a browser that knows nobody.
    pub fn start(setup: Setup) -> Browser {
        let (driver, port) = (0..STARTS_MAX)
            .find_map(|_| start_driver())
            .expect("chromedriver listens");
        let mut browser = Browser {
            driver,
            port,
            session: String::new(),
        };
        let scripts = if setup.has_scripts { 1 } else { 2 };
        let mut arguments = vec![
            "--headless=new".to_owned(),
            "--disable-gpu".to_owned(),
            "--disable-quic".to_owned(),
            "--disable-dev-shm-usage".to_owned(),
            "--disable-background-networking".to_owned(),
            "--disable-component-update".to_owned(),
            "--disable-sync".to_owned(),
            "--no-first-run".to_owned(),
            "--no-proxy-server".to_owned(),
            // Chromium looks up its vendor's services even with background networking disabled.
            "--host-resolver-rules=MAP * ~NOTFOUND, EXCLUDE 127.*, EXCLUDE localhost".to_owned(),
            format!("--window-size={},900", setup.width.max(500)),
        ];
        if is_root() {
            // Chromium doesn't start as root otherwise.
            arguments.push("--no-sandbox".to_owned());
        }
        let wanted = json!({ "capabilities": { "alwaysMatch": {
            "browserName": "chrome",
            "goog:loggingPrefs": { "browser": "ALL" },
            "goog:chromeOptions": {
                "args": arguments,
                "prefs": { "profile.managed_default_content_settings.javascript": scripts },
            },
        }}});
        let made = browser.send("POST", "/session", &wanted);
        browser.session = made["sessionId"].as_str().expect("a session").to_owned();
        let scheme = if setup.is_dark { "dark" } else { "light" };
        let media = json!({ "features": [{ "name": "prefers-color-scheme", "value": scheme }] });
        browser.control("Emulation.setEmulatedMedia", &media);
        let metrics = json!({ "width": setup.width, "height": 900, "deviceScaleFactor": 1, "mobile": false });
        browser.control("Emulation.setDeviceMetricsOverride", &metrics);
        browser
    }

    /// Does something by the browser's own protocol.
    pub fn control(&self, command: &str, parameters: &Value) -> Value {
        let body = json!({ "cmd": command, "params": parameters });
        self.post("/goog/cdp/execute", &body)
    }

    pub fn open(&self, address: &str) {
        self.post("/url", &json!({ "url": address }));
    }

    pub fn address(&self) -> String {
        self.text_of("/url")
    }

    /// Returns the page as it is now.
    pub fn source(&self) -> String {
        self.text_of("/source")
    }

    /// Returns what a person reads.
    pub fn text(&self) -> String {
        self.texts("body").concat()
    }

    /// Returns the texts of all such elements.
    pub fn texts(&self, selector: &str) -> Vec<String> {
        let script = "return [...document.querySelectorAll(arguments[0])].map((it) => it.innerText.trim())";
        let texts = self.ask(script, selector);
        let texts = texts.as_array().into_iter().flatten();
        texts
            .filter_map(|text| text.as_str().map(str::to_owned))
            .collect()
    }

    /// Returns whether there is such an element.
    pub fn has(&self, selector: &str) -> bool {
        !self.texts(selector).is_empty()
    }

    /// Returns what a script says of a page; nothing while the page is being replaced.
    fn ask(&self, script: &str, argument: &str) -> Value {
        let path = format!("/session/{}/execute/sync", self.session);
        let body = json!({ "script": script, "args": [argument] });
        self.try_send("POST", &path, &body).unwrap_or_default()
    }

    /// Clicks the first element.
    pub fn click(&self, selector: &str) {
        self.click_on(selector, FIRST);
    }

    /// Clicks the first link or button with this text.
    pub fn press(&self, text: &str) {
        let script = "const all = [...document.querySelectorAll('a, button, summary')]; \
                      return all.find((it) => it.innerText.trim() === arguments[0])";
        self.click_on(text, script);
    }

    /// Clicks the first element, and runs `meanwhile` while the mouse button is down.
    pub fn click_during(&self, selector: &str, meanwhile: impl FnOnce()) {
        let path = format!("/session/{}/actions", self.session);
        let mouse =
            |actions: Value| json!({ "actions": [{ "type": "pointer", "id": "mouse", "actions": actions }] });
        let script =
            "const found = document.querySelector(arguments[0]); found.scrollIntoView(); return found";
        wait(selector, || {
            let point =
                json!({ "type": "pointerMove", "origin": self.ask(script, selector), "x": 0, "y": 0 });
            let press = json!({ "type": "pointerDown", "button": 0 });
            self.try_send("POST", &path, &mouse(json!([point, press])))
                .is_ok()
        });

        meanwhile();
        self.post("/actions", &mouse(json!([{ "type": "pointerUp", "button": 0 }])));
    }

    /// Clicks what a script finds, once it does.
    fn click_on(&self, what: &str, script: &str) {
        wait(what, || {
            let found = self.ask(script, what);
            let Some(element) = found[ELEMENT].as_str() else {
                return false;
            };
            let path = format!("/session/{}/element/{element}/click", self.session);
            // It may have been replaced by news in between.
            self.try_send("POST", &path, &json!({})).is_ok()
        });
    }

    /// Types into the first element.
    pub fn fill(&self, selector: &str, text: &str) {
        let found = self.ask(FIRST, selector);
        let element = found[ELEMENT].as_str();
        let element = element.unwrap_or_else(|| panic!("no {selector}: {}", self.text()));
        self.post(&format!("/element/{element}/value"), &json!({ "text": text }));
    }

    /// Presses keys wherever the focus is.
    pub fn keys(&self, keys: &[char]) {
        let press = |key: &char| {
            [
                json!({ "type": "keyDown", "value": key.to_string() }),
                json!({ "type": "keyUp", "value": key.to_string() }),
            ]
        };
        let actions: Vec<Value> = keys.iter().flat_map(press).collect();
        let body = json!({ "actions": [{ "type": "key", "id": "keyboard", "actions": actions }] });
        self.post("/actions", &body);
    }

    /// Runs a script that returns something, maybe later.
    pub fn run(&self, script: &str) -> Value {
        self.post("/execute/sync", &json!({ "script": script, "args": [] }))
    }

    /// Opens another tab and turns to it.
    pub fn new_tab(&self) {
        let made = self.post("/window/new", &json!({ "type": "tab" }));
        self.turn_to(made["handle"].as_str().expect("a tab"));
    }

    /// Opens another window, which stays visible unlike a tab, turns to it, and returns its name.
    pub fn new_window(&self) -> String {
        let made = self.post("/window/new", &json!({ "type": "window" }));
        let name = made["handle"].as_str().expect("a window");
        self.turn_to(name);
        name.to_owned()
    }

    pub fn tabs(&self) -> Vec<String> {
        let tabs = self.get("/window/handles");
        let tabs = tabs.as_array().expect("a list");
        tabs.iter()
            .map(|tab| tab.as_str().expect("a name").to_owned())
            .collect()
    }

    pub fn turn_to(&self, tab: &str) {
        self.post("/window", &json!({ "handle": tab }));
    }

    /// Returns what the browser complained of since it was asked last.
    pub fn complaints(&self) -> Vec<String> {
        let entries = self.post("/se/log", &json!({ "type": "browser" }));
        let entries = entries.as_array().expect("a list");
        entries.iter().map(|entry| entry["message"].to_string()).collect()
    }

    fn text_of(&self, what: &str) -> String {
        self.get(what).as_str().expect("a text").to_owned()
    }

    fn get(&self, what: &str) -> Value {
        self.send("GET", &format!("/session/{}{what}", self.session), &Value::Null)
    }

    fn post(&self, what: &str, body: &Value) -> Value {
        self.send("POST", &format!("/session/{}{what}", self.session), body)
    }

    fn send(&self, method: &str, path: &str, body: &Value) -> Value {
        self.try_send(method, path, body)
            .unwrap_or_else(|error| panic!("{method} {path}: {error}"))
    }

    fn try_send(&self, method: &str, path: &str, body: &Value) -> Result<Value, Value> {
        let mut stream = TcpStream::connect(("127.0.0.1", self.port)).expect("chromedriver listens");
        stream.set_read_timeout(Some(ANSWER_MAX)).expect("a time");
        let body = if body.is_null() {
            String::new()
        } else {
            body.to_string()
        };
        let length = body.len();
        let head = format!(
            "{method} {path} HTTP/1.1\r\nHost: 127.0.0.1:{}\r\nContent-Length: {length}\r\nConnection: close\r\n\r\n",
            self.port
        );
        stream
            .write_all((head + &body).as_bytes())
            .expect("chromedriver reads");
        let mut answer = BufReader::new(stream);
        let (mut head, mut line) = (String::new(), String::new());
        while line != "\r\n" {
            line.clear();
            answer.read_line(&mut line).expect("an answer in time");
            head += &line.to_lowercase();
        }
        // The connection may stay open.
        let length = head
            .split("content-length:")
            .nth(1)
            .and_then(|rest| rest.lines().next());
        let length: u64 = length
            .and_then(|length| length.trim().parse().ok())
            .expect("a length");
        let mut body = String::new();
        answer
            .take(length)
            .read_to_string(&mut body)
            .expect("a body in time");
        let mut answer: Value = serde_json::from_str(&body).expect("JSON");
        let value = answer["value"].take();
        if head.starts_with("http/1.1 200") {
            Ok(value)
        } else {
            Err(value)
        }
    }
}

/// Starts chromedriver on a free port; `None` if somebody else took that in between.
fn start_driver() -> Option<(Child, u16)> {
    let mut driver = Command::new("chromedriver")
        .args(["--port=0"])
        .stdout(Stdio::piped())
        .stderr(Stdio::null())
        .spawn()
        .expect("chromedriver is installed: see scripts/test-needs");
    let mut lines = BufReader::new(driver.stdout.take().expect("the output size is a pipe")).lines();
    let port = lines.find_map(|line| {
        let line = line.expect("it prints text");
        let (_, port) = line.split_once("started successfully on port ")?;
        port.trim_end_matches('.').parse().ok()
    });
    let Some(port) = port else {
        driver.wait().expect("it has ended");
        return None;
    };
    // Whoever prints to a closed pipe ends.
    std::thread::spawn(move || lines.for_each(drop));
    Some((driver, port))
}

/// Returns whether this process runs as root.
fn is_root() -> bool {
    let id = Command::new("id").arg("-u").output().expect("id is there");
    id.stdout == b"0\n"
}

impl Drop for Browser {
    fn drop(&mut self) {
        if std::thread::panicking() {
            let script = json!({ "script": "return document.body.innerText", "args": [] });
            let page = self.try_send(
                "POST",
                &format!("/session/{}/execute/sync", self.session),
                &script,
            );
            eprintln!("the page: {page:?}");
        }
        if !self.session.is_empty() {
            let _ = self.try_send("DELETE", &format!("/session/{}", self.session), &Value::Null);
        }
        let _ = self.driver.kill();
        let _ = self.driver.wait();
    }
}
