//! Znodes of others, whatever they are called and hold: all of it is text, and all of it is seen.

use super::driver::{Browser, Setup, wait};
use super::site::Site;

#[test]
fn hostile_znode_names_and_values_are_rendered_as_visible_text() {
    let mut site = Site::new(&[]);
    let browser = Browser::start(Setup::default());
    site.log_in(&browser, "viewer");
    let markup = "<img src=x onerror='window.pwned=1'>";
    let long = "x".repeat(64 * 1024);
    let znodes: [(&str, Vec<u8>); 6] = [
        (markup, format!("{{\"a\":\"{markup}\"}}").into_bytes()),
        (
            "evil\u{202e}txt.exe",
            "{\"a\":\"b\u{202e}c\u{200b}d\"}".as_bytes().to_vec(),
        ),
        ("a & b \"c\" ?#%", b"{}".to_vec()),
        ("long", format!("{{\"a\":\"{long}\"}}").into_bytes()),
        ("bytes", b"\xff\x00\x1b[2J".to_vec()),
        ("javascript:alert(1)", b"javascript:alert(1)".to_vec()),
    ];
    for (name, data) in &znodes {
        site.session.create(&format!("/shop/{name}"), data);
    }
    browser.complaints();
    browser.open(&site.url("/tree?path=/shop"));
    let names = browser.text();
    assert!(
        names.contains(markup) && names.contains("evil\\u{202e}txt.exe"),
        "{names}"
    );
    let links = browser.run("return [...document.querySelectorAll('.children a')].map((it) => it.href)");
    let links = links.as_array().expect("a list");
    assert!(links.len() > znodes.len(), "{links:?}");
    for link in links {
        for tab in ["data", "files"] {
            let address = format!("{}&tab={tab}", link.as_str().expect("an address"));
            browser.open(&address);
            assert!(
                browser.has(".tabs a[aria-current]"),
                "{address}: {}",
                browser.text()
            );
            let source = browser.source();
            assert!(source.len() < 200_000, "{address}: {} bytes", source.len());
            assert!(!source.contains(['\u{202e}', '\u{200b}', '\u{1b}']), "{address}");
            assert!(browser.run("return window.pwned").is_null(), "{address}");
        }
    }
    // A repair deletes all of them: the plan of it has them, too.
    wait("the drift", || {
        browser.open(&site.url("/drift"));
        browser.text().contains("evil\\u{202e}txt.exe")
    });
    assert!(browser.run("return window.pwned").is_null());
    let complaints = browser.complaints();
    assert!(
        !complaints.iter().any(|it| it.contains("Content Security")),
        "{complaints:?}"
    );
}
