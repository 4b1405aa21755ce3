//! Texts that mention a word such as "token" but hold no secret, and the secrets that resemble them.

use std::io::{Cursor, Write};

use zip::CompressionMethod;

use proptest::prelude::*;

use super::*;

fn masked(text: &str) -> String {
    without_secrets(text, SecretNames::built_in(), |_| "[..]".to_owned()).into_owned()
}

#[test]
fn frequency_and_ratio_settings_are_not_secrets() {
    for name in [
        "minTokenFrequency",
        "secret_threshold",
        "token.refresh.rate",
        "TOKEN_RENEWAL_RATIO",
        "token-renew-percent",
        "tokenOverlapPercentage",
    ] {
        assert!(!looks_secret(name, SecretNames::built_in()), "{name}");
    }
    for name in ["frequency_token", "rate_api_key", "password_corporate"] {
        assert!(looks_secret(name, SecretNames::built_in()), "{name}");
    }
    assert_eq!(
        masked(r#"<float name="rareTokenFrequency">.2</float><str name="password">x</str>"#),
        r#"<float name="rareTokenFrequency">.2</float><str name="password">[..]</str>"#
    );
}

#[test]
fn placeholder_in_prose_is_not_masked_as_an_xml_element() {
    for text in [
        "# Each line is <phrase>,<token 1> ... <token n>,<tag>\nred shoe,red shoe,noun\n",
        "<a><!-- Write <password hash> here. --></a>",
        "usage: revoke <token id>",
    ] {
        assert_eq!(masked(text), text);
    }
    assert_eq!(
        masked("# <token 1>\npassword=x\n"),
        "# <token 1>\npassword=[..]\n"
    );
}

#[test]
fn an_element_that_resembles_a_placeholder_is_still_masked() {
    for (text, shown) in [
        ("<token 1> x </token>", "<token 1>[..]</token>"),
        ("<password>\n  x", "<password>[..]"),
        ("<password >\n  x", "<password >[..]"),
        ("<password plain>x", "<password plain>[..]"),
        ("<password for=\"db\">\n  x", "<password for=\"db\">[..]"),
    ] {
        assert_eq!(masked(text), shown);
    }
}

fn has(path: &str, data: &str) -> bool {
    has_secrets(
        &ZnodePath::root().join(&path[1..]),
        data.as_bytes(),
        SecretNames::built_in(),
    )
}

/// Returns whether a setting is a secret as a znode, as a property, and in each format of file.
fn verdicts(name: &str, value: &str) -> [bool; 7] {
    [
        has(&format!("/config/app/{name}"), value),
        has("/app", &serde_json::json!({name: value}).to_string()),
        has("/app/a.properties", &format!("a=1\n{name}={value}\nb=2\n")),
        has("/app/a.yaml", &format!("a:\n  {name}: \"{value}\"\nb: 2\n")),
        has("/app/a.xml", &format!("<a><{name}>{value}</{name}></a>")),
        has(
            "/app/a.xml",
            &format!("<a><str name=\"{name}\">{value}</str></a>"),
        ),
        has("/app/a.sh", &format!("run --{name} '{value}'\n")),
    ]
}

#[test]
fn secret_detection_considers_both_name_and_value() {
    for (name, harmless, secret) in [
        ("cors.allow-credentials", "true", "hunter2"),
        ("show_named_collections_secrets", "1", "4711"),
        ("server.ssl.key-store-type", "PKCS12", "hunter2"),
        (
            "server.ssl.key-store",
            "classpath:tls/app.p12",
            "MIIKbQIBAzCCCiYGCSqGSIb3",
        ),
        ("server.ssl.key-alias", "tomcat", "xQ7pL2vB9sT4"),
        ("token-header", "X-Auth-Token", "XkQpZrTvBnMw"),
        (
            "token-uri",
            "https://login.example.com/oauth2/v1/token",
            "https://a:b@example.com/token",
        ),
        (
            "token-url",
            "https://example.com/0a1b2c3d-0000-4000-8000-00000000abcd/token",
            "https://example.com/T0A1b2C3d4E5f6G7h8I9",
        ),
        ("password_encryption", "scram-sha-256", "hunter2"),
        ("basic.auth.user.info", "${LOGIN}", "svc:hunter2"),
        ("key_hex", "", "00112233445566778899aabbccddeeff"),
        ("token-endpoint", "/oauth/token", "hunter2"),
        ("token.validity-for-remember-me", "2592000", "hunter2"),
        ("token.refresh", "5m", "hunter2"),
        ("db.password", "${DB_PASSWORD}", "${DB_PASSWORD:hunter2}"),
        ("db.password", "${DB_PASSWORD:}", "123456"),
        ("db.password", "{{ db_password }}", "sunshine"),
        ("db.password", "/run/secrets/db", "my.key"),
        ("db.password", "", "1"),
        (
            "db.url",
            "postgres://app:${DB_PASSWORD}@db/shop",
            "postgres://app:x@db/shop",
        ),
    ] {
        assert_eq!(verdicts(name, harmless), [false; 7], "{name}={harmless}");
        assert_eq!(verdicts(name, secret), [true; 7], "{name}={secret}");
    }
}

#[test]
fn ordinary_settings_under_a_secret_name_are_not_secrets() {
    assert!(!has("/config/app/credentials/type", "PEM") && has("/config/app/credentials/main", "sunshine"));
    let block = "token:\n  header: Authorization # as usual\n  timeout: 30\n  password: # none yet\n  \
                 log: false\n\
                 port: 1\n";
    assert!(!has("/app/token-service.yaml", block));
    assert!(has(
        "/app/token-service.yaml",
        &block.replace("log: false", "value: x")
    ));
    assert!(!has(
        "/a",
        "x {\"token\": {\"enabled\": true, \"type\": \"jwt\"}}"
    ));
    assert!(has("/a", "x {\"token\": {\"enabled\": true, \"main\": \"jwt\"}}"));
}

#[test]
fn key_is_secret_only_in_a_credential_context() {
    assert!(has("/config/app/api/key", "x") && has("/a", "api:\n  url: b\n  key: x\n"));
    assert!(!has("/config/app/cache/key", "x") && !has("/a", "api:\n  cache:\n    key: x\n"));
    assert!(has("/a", "PlainLoginModule required user_admin=\"x\";") && !has("/a", "user_admin=\"x\""));
    let pem = |label| format!("-----BEGIN {label}-----\neA==\n-----END {label}-----\n");
    assert!(has("/jwt/value", &pem("PRIVATE KEY")) && !has("/jwt/value", &pem("PUBLIC KEY")));
    assert!(has("/a", &(pem("CERTIFICATE") + &pem("EC PRIVATE KEY"))));
}

#[test]
fn words_in_dictionary_files_are_not_treated_as_secret_keys() {
    let words = "password => passcode, pin\nsecret service\ntoken\tticket\ntoken:noun\nsecret=2.0\n";
    for path in [
        "/configs/shop/lang/extra.txt",
        "/search/index_synonyms.txt",
        "/a/en.dic",
    ] {
        assert!(!has(path, words), "{path}");
        assert!(has(path, &format!("{words}password=hunter2\n")), "{path}");
    }
    assert!(has("/app/redis.conf", words) && has("/configs/shop/passwords.txt", "sunshine\n"));
    let schema = r#"<field name="token" type="string"/><field name="color" default="red"/>"#;
    assert_eq!(masked(schema), schema);
    for name in ["auto_kenya", "sec_retry", "httpWDelay"] {
        assert!(!looks_secret(name, SecretNames::built_in()), "{name}");
    }
}

#[test]
fn masking_stops_at_the_end_of_the_value() {
    let rest = "\nteapot,tea pot\ncolor=\"red\"\n";
    for (text, shown) in [
        ("password=\"x y", "password=\"[..]"),
        ("password='''x", "password='[..]"),
        ("tokens = [\n  x,\n  y", "tokens = [..]"),
        ("<password>x", "<password>[..]"),
        ("<entry key='password'>x", "<entry key='password'>[..]"),
        (
            "-----BEGIN PRIVATE KEY-----\nx\ny=",
            "-----BEGIN PRIVATE KEY-----[..]",
        ),
        (
            "PuTTY-User-Key-File-3: a\nPrivate-Lines: 1\nx",
            "PuTTY-User-Key-File-[..]",
        ),
        ("# <word>,<token>,<tag>", "# <word>,<token>,<tag>"),
        (
            "<!-- a <token> b --><token>x</token>",
            "<!-- a <token> b --><token>[..]</token>",
        ),
    ] {
        assert_eq!(masked(&format!("{text}{rest}")), format!("{shown}{rest}"));
    }
    let placeholders = "<token 1> ".repeat(100);
    assert_eq!(masked(&placeholders), placeholders);
}

#[test]
fn names_listed_in_not_secret_are_exempt() {
    let names = SecretNames {
        not_secret: vec!["page_token".to_owned(), "tokens".to_owned()],
        ..SecretNames::default()
    };
    let has = |path: &'static str, data: &str| has_secrets(&ZnodePath::fixed(path), data.as_bytes(), &names);
    assert!(!has("/a/pageToken", "x") && !has("/a", "api.page-token=x") && !has("/a/tokens/b", "x"));
    assert!(!has("/a/page/token", "x") && !has("/a", r#"{"PAGE_TOKEN":"x"}"#));
    assert!(has("/a/homepage_token", "x") && has("/a", "auth_tokens=x") && has("/a/tokens/password", "x"));
}

proptest! {
    #![proptest_config(ProptestConfig::with_cases(2_000))]

    #[test]
    fn secret_ranges_are_valid_slices_of_arbitrary_text(
        text in r#"(password|token|name|value|key|<|</|>|/>|:|=|\$\{|[\[\]{}()'"\\#,@é -]|://|\n|\n  |'{3}|-----BEGIN |a){0,30}"#
    ) {
        let list = ZnodePath::fixed("/synonyms.txt");
        for names in [SecretNames::built_in(), SecretNames::built_in().at(&list)] {
            let found = secrets_in(&text, names).into_iter().chain(secret_in_broken_line(&text, names));
            for range in found {
                prop_assert!(text.get(range.clone()).is_some(), "{range:?}");
            }
        }
    }
}

#[test]
fn a_reference_to_a_secret_is_not_a_secret() {
    for text in [
        "user=app\npassword=${DB_PASSWORD}\n",
        "db:\n  password: \"${db.password}\"\n",
        "<str name=\"password\">${solr.password}</str>",
        "<password>${PW}</password>",
        "{\"password\": \"${PW}\"}",
    ] {
        assert!(!has("/app/config", text), "{text}");
        assert!(has("/app/config", &text.replace('}', ":hunter2}")), "{text}");
    }
    assert!(!has("/app/db.password", "${DB_PASSWORD}"));
    assert!(has("/app/db.password", "${A}hunter2"));
    assert!(has("/app/config", "password=${A}\ntoken=hunter2"));
}

#[test]
fn a_credential_is_masked_under_an_ordinary_name() {
    let texts = [
        "auth: hunter",
        "redis.auth=s3cr3t",
        r#"{"auth": "dXNlcjpwYXNz", "port": 1}"#,
        "acl=digest:super:hunter2",
        "-Dzookeeper.DigestAuthenticationProvider.superDigest=super:D/InIHSb7yEEbrWz8b9l71RjZJU=",
        "<identity>clickhouse:hunter2</identity>",
        "[users]\nadmin = hunter2, admin\n[roles]\nadmin = *",
        "qq-lbs-key: TV3BZ-4ILWD-AMT4P-HXGCM-7TKMF-WQFHR # maps",
    ];
    insta::assert_snapshot!(texts.map(masked).join("\n"), @r#"
    auth: [..]
    redis.auth=[..]
    {"auth": "[..]", "port": 1}
    acl=digest:[..]
    -Dzookeeper.DigestAuthenticationProvider.superDigest=[..]
    <identity>[..]</identity>
    [users]
    admin = [..]
    [roles]
    admin = *
    qq-lbs-key: [..] # maps
    "#);
    assert!(has("/config/app/redis.auth", "s3cr3t") && has("/app", r#"{"auth":"ada:s3cr3t"}"#));
}

#[test]
fn auth_mechanisms_and_identifiers_are_not_masked() {
    for text in [
        "auth: kerberos",
        "mail.smtp.auth=true",
        "server.ssl.client-auth=need",
        "auth:\n  type: basic\n  realm: shop",
        "auth: auth-service",
        "services.auth=localhost:8080",
        "auth=${AUTH}",
        "login: /users/sign_in",
        "digest: sha256:4f53cda18c2baa0c0354bb5f9a3ecbe5ed12ab4d8e11ba873c2f11161202b945",
        "routing-key: orders.created.v1",
        "cache.key=user_profile_2024",
        "public-key: MIIBIjANBgkqhkiG9w0BAQEFAAOCAQ8AMIIBCgKCAQEA",
    ] {
        assert_eq!(masked(text), text);
    }
}

#[test]
fn setting_under_a_secret_prefix_is_exempt_only_with_a_typical_value() {
    for (name, value) in [
        ("credential.jdbc.driver", "org.h2.Driver"),
        ("credential.date.pattern", "yyyy-MM-dd"),
        ("credential.job.locktimeout", "60000"),
        ("credential-events.topic", "STATUS_CHANGED"),
        ("credential.callbackurl", "${shop.base}/v1/notify"),
    ] {
        let is_secret = |name: &str, value: &str| {
            has_secrets(
                &ZnodePath::root().join(name),
                value.as_bytes(),
                SecretNames::built_in(),
            )
        };
        assert!(!is_secret(name, value), "{name}");
        assert!(
            is_secret(name, "Zq7wLp2x") && is_secret(name, "swordfish") && is_secret("db.password", value),
            "{name}"
        );
    }
}

#[test]
fn only_strong_secret_patterns_match_in_binary_data() {
    let noise: Vec<u8> = (0..=255).collect();
    let is_secret = |name, parts: &[&[u8]]| {
        has_secrets(
            &ZnodePath::root().join(name),
            &parts.concat(),
            SecretNames::built_in(),
        )
    };
    assert!(!is_secret("model.bin", &[&noise, b"\npw=Zq7w\n", &noise]));
    assert!(is_secret(
        "model.bin",
        &[&noise, b"https://ada:Zq7w@example.com/", &noise]
    ));
    assert!(is_secret("a.pem.gz", &[&noise]) && is_secret("a.zip", &[b"PK\x03\x04a.jks", &noise]));
    assert!(is_secret("a.jks", &[&noise]) && is_secret("a.bin", &[b"\xfe\xed\xfe\xed", &noise]));
    assert!(is_secret("a", &[b"# gr\xf6\xdfe\npw=Zq7w\n"]));
    let wide: Vec<u8> = "\u{feff}# настройки\npw=Zq7w\n"
        .encode_utf16()
        .flat_map(u16::to_le_bytes)
        .collect();
    assert!(is_secret("a", &[&wide]));
}

fn gzip(data: &[u8]) -> Vec<u8> {
    let mut writer = flate2::write::GzEncoder::new(Vec::new(), flate2::Compression::best());
    writer.write_all(data).expect("memory can be written");
    writer.finish().expect("memory can be written")
}

fn zip(method: CompressionMethod, members: &[(&str, &[u8])]) -> Vec<u8> {
    let mut writer = zip::ZipWriter::new(Cursor::new(Vec::new()));
    for (name, data) in members {
        let options = zip::write::SimpleFileOptions::default().compression_method(method);
        writer.start_file(*name, options).expect("memory can be written");
        writer.write_all(data).expect("memory can be written");
    }
    writer.finish().expect("memory can be written").into_inner()
}

fn tar(name: &str, data: &[u8]) -> Vec<u8> {
    let mut header = tar::Header::new_gnu();
    header.set_size(data.len() as u64);
    let mut writer = tar::Builder::new(Vec::new());
    writer
        .append_data(&mut header, name, data)
        .expect("memory can be written");
    writer.into_inner().expect("memory can be written")
}

#[test]
fn damaged_nested_and_huge_archives_are_unsearchable() {
    let text = b"password, passphrase\n";
    for archive in [
        gzip(text),
        zip(CompressionMethod::Deflated, &[("a", text)]),
        tar("a", text),
    ] {
        assert!(!super::is_unsearchable(&archive));
        assert!(super::is_unsearchable(&archive[..(archive.len() - 10).min(520)]));
    }
    let huge = gzip(&[0; 1 << 20]).repeat(33);
    let appended = zip(CompressionMethod::Deflated, &[("a", text)]).repeat(2);
    for archive in [b"BZh9".to_vec(), gzip(&gzip(text)), huge, appended] {
        assert!(super::is_unsearchable(&archive));
    }
}

#[test]
fn archived_text_is_scanned_like_a_plain_file() {
    let binary = b"\x01\x02\xdc\xdc\0".repeat(200);

    for (name, text, expected) in [
        ("a.xml", "<str name=\"password\">Zq81-xk29Lm</str>", true),
        ("a.properties", "api_key=Zq81-xk29Lm", true),
        ("a.yaml", "client_secret: Zq81-xk29Lm", true),
        ("a.json", "{\"token\": \"Zq81-xk29Lm\"}", true),
        ("a.xml", "<str name=\"password\">${PASSWORD}</str>", false),
        ("synonyms.txt", "secret => hidden", false),
        ("users", "ada:shop:a2688e031edb4be6a3797f3882655c05", true),
        ("a.yaml", "checksum: md5:a2688e031edb4be6a3797f3882655c05", false),
        (
            "pom.xml",
            "<connection>scm:git:git@example.com:a/b.git</connection>",
            false,
        ),
    ] {
        let text = text.as_bytes();
        for (file, data) in [
            (name, text.to_vec()),
            ("b.tar", [tar("b.bin", &binary), tar(name, text)].concat()),
            (
                "run.jar",
                [
                    b"#!/bin/sh\n".to_vec(),
                    zip(CompressionMethod::Deflated, &[(name, text)]),
                ]
                .concat(),
            ),
            (
                "long.tar",
                [
                    tar("b.bin", &binary),
                    tar(&format!("{}{name}", "long/".repeat(40)), text),
                ]
                .concat(),
            ),
            (&format!("{name}.gz"), gzip(text)),
            (&format!("{name}.gz"), [gzip(b"first\n"), gzip(text)].concat()),
            ("b.tgz", gzip(&[tar("b.bin", &binary), tar(name, text)].concat())),
            (
                "deflated.zip",
                zip(CompressionMethod::Deflated, &[("b.bin", &binary), (name, text)]),
            ),
            (
                "stored.zip",
                zip(CompressionMethod::Stored, &[(name, text), ("b.bin", &binary)]),
            ),
        ] {
            let path = ZnodePath::fixed("/app").join(file);
            assert_eq!(
                has_secrets(&path, &data, SecretNames::built_in()),
                expected,
                "{name} in {file}"
            );
        }
    }
}
