//! Single sign-on against a provider that misbehaves on request; `slow/gitea.rs` has a real one.

use std::collections::BTreeMap;
use std::time::Duration;

use insta::assert_snapshot;
use serde_json::{Value, json};
use sha2::{Digest, Sha256};
use treekeeper_testkit::waiting::wait;

use super::provider::{Key, Provider, encoded};
use crate::support::fixture::{APP_FILES, Fixture, SECRET};
use crate::support::requests::{exchange, get, request};
use crate::support::treekeeper::Treekeeper;

const RULE: &str = "[[serve.oidc.rule]]\nclaims = { groups = 'ops' }\nrole = 'operator'\n";

fn section(treekeeper: &Treekeeper, issuer: &str, rules: &str) -> String {
    let secret = treekeeper.file("session", SECRET.repeat(2));
    format!(
        "[serve.oidc]\nissuer = '{issuer}'\nclient_id = 'tk'\nsession_secret = {{ file = {secret:?} }}\n{rules}"
    )
}

/// Returns the status and the first reason of the response to a bearer token.
fn verdict(address: &str, token: &str) -> String {
    let head = format!("GET /api/v1/status HTTP/1.1\r\nHost: localhost\r\nAuthorization: Bearer {token}");
    let (status, body) = request(address, &head, "");
    let body: Value = serde_json::from_str(&body).expect("JSON");
    format!(
        "{status} {}",
        body["reasons"][0]
            .as_str()
            .filter(|_| status != 200)
            .unwrap_or_default()
    )
}

#[test]
fn bearer_token_is_fully_validated_and_its_user_is_audited() {
    let (key, job_key) = (Key::new("1"), Key::new("1"));
    let (provider, jobs) = (Provider::start(&key), Provider::start(&job_key));
    let of_jobs = format!(
        "[[serve.oidc.rule]]\nissuer = '{}'\naudience = 'ci'\nclaims = {{ id = '4' }}\nrole = 'viewer'\n",
        jobs.url
    );
    let fixture = Fixture::builder()
        .files(APP_FILES)
        .webhook(SECRET)
        .configuration_with(|treekeeper| section(treekeeper, &provider.url, &format!("{RULE}{of_jobs}")))
        .build();
    let (mut daemon, address) = fixture.serve(&[]);
    daemon.line_with("Synced to");
    assert_eq!(get(&address, "/api/v1/status").0, 401);
    let signed = |more: Value| key.sign(&provider.claims(&more));
    let valid = provider.claims(&json!({}));
    let cases = [
        ("valid", signed(json!({}))),
        ("expired", signed(json!({"exp": 1}))),
        ("no expiry", signed(json!({"exp": null}))),
        ("early", signed(json!({"nbf": 99_999_999_999_u64}))),
        ("other audience", signed(json!({"aud": "ci"}))),
        ("no audience", signed(json!({"aud": null}))),
        ("unknown issuer", signed(json!({"iss": "http://127.0.0.1:1"}))),
        ("other group", signed(json!({"groups": ["dev"]}))),
        ("key of the other issuer", job_key.sign(&valid)),
        ("no algorithm", key.sign_as("none", &valid)),
        ("MAC", key.sign_as("HS256", &valid)),
        (
            "job",
            job_key.sign(&jobs.claims(&json!({"aud": "ci", "id": "4"}))),
        ),
        (
            "job with a user's group",
            job_key.sign(&jobs.claims(&json!({"aud": "ci"}))),
        ),
    ];
    assert_snapshot!(cases.map(|(name, token)| format!("{name}: {}", verdict(&address, &token))).join("\n"), @"
    valid: 200 
    expired: 401 invalid token: the token has expired
    no expiry: 401 invalid token: the `exp` claim is missing
    early: 401 invalid token: the token is not valid yet
    other audience: 401 invalid token: the audience does not match
    no audience: 401 invalid token: the `aud` claim is missing
    unknown issuer: 401 invalid token: the issuer is not configured
    other group: 403 no rule in [serve.oidc] grants 7 a role
    key of the other issuer: 401 invalid token: the signature does not match
    no algorithm: 401 invalid token: the token is malformed or uses an unsupported algorithm
    MAC: 401 invalid token: the algorithm does not match the issuer's key
    job: 200 
    job with a user's group: 403 no rule in [serve.oidc] grants 7 a role
    ");

    fixture
        .treekeeper
        .file("token", signed(json!({"email": "ada@example.com"})));
    let server = format!("http://{address}");
    let run = |command| {
        fixture
            .treekeeper
            .run(&[command, "--server", &server, "--token-file", "token"])
    };
    run("stop").expect(0);
    assert!(
        run("resume")
            .expect(1)
            .stderr
            .contains("ada@example.com has the role operator")
    );
    assert!(fixture.treekeeper.stdout(&["audit"]).contains("ada@example.com"));
}

#[test]
fn authentication_survives_key_rotation_and_provider_outages() {
    let (old, new) = (Key::new("old"), Key::new("new"));
    let provider = Provider::start(&old);
    provider.state().is_down = true;
    let fixture = Fixture::builder()
        .files(APP_FILES)
        .webhook(SECRET)
        .configuration_with(|treekeeper| section(treekeeper, &provider.url, RULE))
        .build();
    let token = fixture
        .treekeeper
        .stdout(&["token", "new", "ada", "--role", "admin", "--json"]);
    let token: Value = serde_json::from_str(&token).expect("JSON");
    fixture
        .treekeeper
        .file("tokens", token["line"].as_str().expect("a line"));
    let (mut daemon, address) = fixture.serve(&["--tokens", "tokens"]);
    let status = |key: &Key| {
        std::thread::sleep(Duration::from_millis(50));
        verdict(&address, &key.sign(&provider.claims(&json!({}))))[..3].to_owned()
    };
    assert_eq!(status(&old), "503");
    assert_eq!(
        verdict(&address, token["token"].as_str().expect("a token")),
        "200 "
    );
    let (code, page) = get(&address, "/login/oidc");
    assert!(
        code == 503 && page.contains("provider is unavailable") && page.contains("name=\"token\""),
        "{page}"
    );

    provider.state().is_down = false;
    wait("the provider", || status(&old) == "200");
    provider.state().keys = vec![new.public()];
    wait("the new key", || status(&new) == "200");
    assert_eq!(status(&old), "401");
    let fetches = provider
        .state()
        .requests
        .iter()
        .filter(|(path, _)| path == "/keys")
        .count();
    assert!(fetches < 5, "unknown keys caused {fetches} fetches");

    provider.state().is_down = true;
    daemon.signal("-HUP");
    daemon.line_with("Reloaded the configuration");
    assert_eq!(status(&new), "200");
}

#[test]
fn sign_in_is_bound_to_the_browser_and_valid_on_every_replica() {
    let key = Key::new("1");
    let provider = Provider::start(&key);
    let fixture = Fixture::builder()
        .files(APP_FILES)
        .webhook(SECRET)
        .configuration_with(|treekeeper| section(treekeeper, &provider.url, RULE))
        .build();
    let ((_one, one), (_two, two)) = (fixture.serve(&[]), fixture.serve(&[]));
    let send = |address: &str, path: &str, cookie: &str| {
        exchange(
            address,
            &format!("GET {path} HTTP/1.1\r\nHost: localhost\r\nCookie: {cookie}"),
            "",
        )
    };
    let header = |response: &str, name: &str| {
        let value = response
            .lines()
            .find_map(|line| line.strip_prefix(name))
            .unwrap_or_else(|| panic!("{response}"));
        value.split(';').next().unwrap_or_default().to_owned()
    };
    let begun = send(&one, "/login/oidc?next=/hosts", "");
    let (location, pending) = (header(&begun, "location: "), header(&begun, "set-cookie: "));
    let fields = |text: &str| {
        form_urlencoded::parse(text.as_bytes())
            .into_owned()
            .collect::<BTreeMap<_, _>>()
    };
    let asked = fields(location.split_once('?').expect("a query").1);
    assert_eq!(asked["redirect_uri"], "http://localhost/login/callback");
    let callback = format!("/login/callback?code=c&state={}", asked["state"]);
    let finish = |nonce: &str, user: &str| {
        provider.state().id_token = key.sign(&provider.claims(&json!({"nonce": nonce, "groups": null})));
        provider.state().userinfo = json!({"sub": user, "groups": "ops"});
        send(&two, &callback, &pending)
    };
    assert!(send(&two, &callback, "").starts_with("HTTP/1.1 400"));
    assert!(send(&two, "/login/callback?code=c&state=other", &pending).starts_with("HTTP/1.1 400"));
    assert!(finish("other", "7").starts_with("HTTP/1.1 401"));
    assert!(finish(&asked["nonce"], "someone else").starts_with("HTTP/1.1 403"));
    let finished = finish(&asked["nonce"], "7");
    assert_eq!(header(&finished, "refresh: 0; url="), "/hosts");
    let redeemed = provider
        .state()
        .requests
        .iter()
        .find(|(path, _)| path == "/token")
        .cloned();
    let verifier = &fields(&redeemed.expect("a request").1)["code_verifier"];
    assert_eq!(encoded(Sha256::digest(verifier)), asked["code_challenge"]);

    let session = header(&finished, "set-cookie: ");
    let is_admitted = |cookie: &str| send(&one, "/api/v1/status", cookie).starts_with("HTTP/1.1 200");
    assert!(is_admitted(&session));
    assert!(!is_admitted(&pending.replace("pending-", "")));
    fixture.treekeeper.file("session", SECRET.repeat(3));
    wait("the new secret to end the sign-in", || {
        std::thread::sleep(Duration::from_millis(50));
        send(&one, "/api/v1/status", &session).starts_with("HTTP/1.1 401")
    });
}

#[test]
fn insecure_oidc_configuration_is_rejected() {
    let treekeeper = Treekeeper::new("127.0.0.1:1", "/nowhere");
    let refusal = |issuer: &str, rules: &str| {
        treekeeper.configure(&section(&treekeeper, issuer, rules));
        let said = treekeeper.run(&["serve", "--check"]).expect(1).stderr;
        said.lines()
            .find(|line| line.starts_with("error"))
            .unwrap_or_default()
            .to_owned()
    };
    let issuer = "https://login.example.com";
    let inline = refusal(issuer, &format!("client_secret = 'canary'\n{RULE}"));
    assert!(
        inline.contains("may be a secret") && !inline.contains("canary"),
        "{inline}"
    );
    treekeeper.configure(&section(&treekeeper, issuer, ""));
    treekeeper.run(&["config", "check"]).expect(1);
    assert_snapshot!(refusal("http://login.example.com", RULE), @"error[TK1110]: serve.oidc.issuer: the URL must use https");
    assert_snapshot!(refusal(issuer, ""), @"error[TK1110]: [serve.oidc] has no rule, so no user could sign in");
    assert_snapshot!(refusal(issuer, &RULE.replace("groups = 'ops'", "")), @"error[TK1110]: [[serve.oidc.rule]] number 1: the rule has no `claims`, so it would admit every account of the issuer");
    assert_snapshot!(refusal(issuer, &format!("{RULE}{RULE}issuer = 'https://token.actions.githubusercontent.com'")), @"error[TK1110]: [[serve.oidc.rule]] number 2: anyone can get a token from https://token.actions.githubusercontent.com, so `claims` must include repository_id");
}
