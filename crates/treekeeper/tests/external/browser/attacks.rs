//! What others try by way of somebody's browser, each refused.

use std::fmt::Write as _;

use insta::assert_snapshot;

use super::driver::{Browser, Setup, wait};
use super::site::{PAGES, Site, cookie_of};

/// Returns the status of an answer, and where it leads.
fn outcome(answer: &str) -> String {
    let status = answer.split(' ').nth(1).unwrap_or("none");
    let location = answer.lines().find_map(|line| line.strip_prefix("location: "));
    match location {
        // An order that was taken has an id.
        Some(location) if location.contains("order=") => format!("{status}, leads to /?order=ID"),
        Some(location) => format!("{status}, leads to {location}"),
        None => status.to_owned(),
    }
}

#[test]
fn forged_browser_requests_are_rejected() {
    let mut site = Site::new(&[]);
    let token = site.token("ada", "admin");
    let same = format!("Origin: http://{}\r\n", site.address);
    let form = format!("token={token}");
    let session = cookie_of(&site.exchange("POST /login", &same, &form));
    let cookie = format!("Cookie: {session}\r\n");
    let with = |more: &str| format!("{cookie}{more}");
    let stop = "reason=attack";
    let evil = "Origin: https://evil.example\r\n";
    let attempts = [
        ("a form of another site", "POST /orders/stop", with(evil), stop),
        (
            "a form of another port",
            "POST /orders/stop",
            with("Origin: http://127.0.0.1:1\r\n"),
            stop,
        ),
        (
            "a form of nobody",
            "POST /orders/stop",
            with("Origin: null\r\n"),
            stop,
        ),
        ("a form without an origin", "POST /orders/stop", with(""), stop),
        (
            "a fetch of a sister site",
            "POST /orders/stop",
            with("Sec-Fetch-Site: same-site\r\n"),
            stop,
        ),
        (
            "an order to the API by a cookie",
            "POST /api/v1/stop",
            with(evil),
            "{}",
        ),
        (
            "an order by a link",
            "GET /orders/stop?reason=attack",
            with(""),
            "",
        ),
        (
            "a login from elsewhere",
            "POST /login",
            evil.to_owned(),
            &form[..],
        ),
        ("a logout from elsewhere", "POST /logout", with(evil), ""),
        (
            "a name that leads here",
            "GET /",
            with("Host: evil.example\r\n"),
            "",
        ),
        (
            "a name that begins like ours",
            "GET /",
            with("Host: localhost.evil.example\r\n"),
            "",
        ),
        ("a path upwards", "GET /assets/../../../etc/passwd", with(""), ""),
        (
            "an escaped path upwards",
            "GET /assets/%2e%2e%2f%2e%2e%2fetc%2fpasswd",
            with(""),
            "",
        ),
        (
            "a login that leads away",
            "POST /login?next=https://evil.example",
            same.clone(),
            &form[..],
        ),
        ("two slashes", "GET //evil.example/", with(""), ""),
        ("a page for nobody", "GET /hosts", String::new(), ""),
        (
            "a header in a value",
            "POST /orders/rollback",
            with(&same),
            "target=x%0d%0aSet-Cookie:a=b&reason=a",
        ),
    ];
    let mut table = String::new();
    for (name, line, headers, body) in attempts {
        let answer = site.exchange(line, &headers, body);
        assert!(
            !answer.contains("root:") && !answer.contains("a=b\r\n"),
            "{name}: {answer}"
        );
        writeln!(table, "{name}: {}", outcome(&answer)).expect("a String takes it");
    }
    assert_snapshot!(table, @"
    a form of another site: 403
    a form of another port: 403
    a form of nobody: 403
    a form without an origin: 403
    a fetch of a sister site: 403
    an order to the API by a cookie: 403
    an order by a link: 200
    a login from elsewhere: 403
    a logout from elsewhere: 403
    a name that leads here: 421
    a name that begins like ours: 421
    a path upwards: 404
    an escaped path upwards: 404
    a login that leads away: 303, leads to /
    two slashes: 404
    a page for nobody: 303, leads to /login?next=/hosts
    a header in a value: 409
    ");
    assert!(
        !site.session.text("/hosts").contains("null"),
        "somebody stopped the cluster"
    );

    // An id that somebody else has chosen is never used.
    let fixed = format!("{same}Cookie: __Host-treekeeper=chosen\r\n");
    assert_ne!(
        cookie_of(&site.exchange("POST /login", &fixed, &form)),
        "__Host-treekeeper=chosen"
    );
    for page in PAGES {
        let answer = site.exchange(&format!("GET {page}"), &cookie, "");
        let head = answer.split("\r\n\r\n").next().unwrap_or_default();
        for header in [
            "cache-control: no-store",
            "x-content-type-options: nosniff",
            "referrer-policy: no-referrer",
            "frame-ancestors 'none'",
        ] {
            assert!(head.contains(header), "{page}: {head}");
        }
    }
}

/// Markup in what is asked, and in what is kept and shown to the next one.
#[test]
fn user_input_is_escaped_on_every_page() {
    let mut site = Site::new(&[]);
    let browser = Browser::start(Setup::default());
    site.log_in(&browser, "admin");
    let script = "%22%3E%3Cscript%3Ewindow.pwned=1%3C/script%3E%3Cimg%20src=x%20onerror=window.pwned=1%3E";
    browser.complaints();
    for page in [
        format!("/tree?path=/{script}"),
        format!("/tree?text={script}"),
        format!("/tree?path=/shop&tab={script}"),
        format!("/activity?kind={script}"),
        format!("/hosts?state={script}"),
        format!("/plan?root={script}"),
        format!("/orders/rollback?target={script}"),
        format!("/orders/heal?path={script}"),
        format!("/?order={script}"),
        format!("/{script}"),
    ] {
        browser.open(&site.url(&page));
        assert!(browser.run("return window.pwned").is_null(), "{page}");
        assert_eq!(
            browser.texts("main script, main img"),
            [] as [String; 0],
            "{page}"
        );
    }
    browser.open(&site.url("/orders/stop"));
    browser.fill("#reason", "<img src=x onerror=window.pwned=1>");
    browser.press("Stop the cluster");
    wait("the reason", || browser.text().contains("<img src=x onerror"));
    assert!(browser.run("return window.pwned").is_null());
    let complaints = browser.complaints();
    assert!(
        !complaints.iter().any(|it| it.contains("Content Security")),
        "{complaints:?}"
    );
}
