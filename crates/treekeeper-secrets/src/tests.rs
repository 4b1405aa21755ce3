//! Examples for the matcher: values that are masked, and values that must stay readable.

use super::*;

#[test]
#[expect(clippy::too_many_lines, reason = "a table of cases")]
fn secret_names_are_detected_regardless_of_case_and_separators() {
    for name in [
        "password",
        "DB_PASSWORD",
        "dbPassword",
        "pass-word",
        "aws_Secret_id",
        "tokens",
        "api_key",
        "apiKey",
        "api-key",
        "API.KEY",
        "APIKey",
        "APIkey",
        "myapikey",
        "access_key",
        "secretAccessKey",
        "AWS_ACCESS_KEY_ID",
        "passphrase",
        "encryption_key",
        "encryptionKeys",
        "signing-key",
        "userPwd ->",
        "pwd",
        "db_pass",
        "DB_PASS1",
        "smtpPass",
        "jwt",
        "client.key",
        "tls.key",
        "ssh_host.rsa_key",
        "private key",
        "requirepass",
        "credentials",
        "ldap_bindpw",
        "olcRootPW",
        "jwtKey",
        "JWT_KEYS",
        "Proxy-Authorization",
        "bearer",
        "mfa_seed",
        "wallet.seed",
        "passkey",
        "webhook-key",
        "secret_path_token",
        "tokenId",
        "minio_tokens",
        "password_hash",
        "basic_auth",
        "httpAuth",
        "recovery_codes",
        "snmp.community",
        "erlang_cookie",
        "stored_key",
        "AIRFLOW__CORE__FERNET_KEY",
        "nifi.sensitive.props.key",
        "DB_PASSWORT",
        "Kennwort",
        "mot_de_passe",
    ] {
        assert!(looks_secret(name, SecretNames::built_in()), "{name}");
    }
    for name in [
        "user",
        "key",
        "",
        "keyboard",
        "monkey",
        "public_key",
        "primaryKey",
        "partition.key",
        "bypass",
        "pass_through",
        "passenger",
        "compass",
        "path",
        "author",
        "host",
        "cached",
        "sec",
        "tok",
        // How many, how long, or where.
        "max_output_tokens",
        "maxTokens",
        "num_passwords",
        "tokens_per_minute",
        "password_min_length",
        "secretTimeoutSeconds",
        "access_token_expires_in",
        "tokenttl",
        "api_key_file",
        "client.secret.path",
        "SSH_KEY_DIR",
        // Longer words.
        "tokenizer",
        "tokenization_rules",
        "secretariat",
        "secretion",
        "passwordless",
        "random_seed",
        "authorization_mode",
        "community",
        "cookie_name",
        "oauth",
        "auth",
        "status_code",
        "broken",
        "props.key",
    ] {
        assert!(!looks_secret(name, SecretNames::built_in()), "{name}");
    }
    let extra = SecretNames::with(&["größe", "house_number"]);
    for name in ["the Größe", "houseNumber", "HOUSE-NUMBER-2"] {
        assert!(looks_secret(name, &extra), "{name}");
    }
    assert!(!looks_secret("anything", &SecretNames::with(&["", "_"])));
}

#[test]
fn all_znodes_below_a_secret_path_are_secret() {
    let secret =
        |path: &str| is_secret_place(&ZnodePath::parse(path).unwrap(), &SecretNames::with(&["vault"]));
    for path in [
        "/a/password",
        "/a/apiKey",
        "/secrets/db/main",
        "/a/db-passwords/x",
        "/a/vault/b/c",
        "/a/api-keys/x",
    ] {
        assert!(secret(path), "{path}");
    }
    for path in [
        "/a/b",
        "/token-service/port",
        "/password-policy/length",
        "/max-tokens/x",
        "/",
    ] {
        assert!(!secret(path), "{path}");
    }
}

/// Returns the text with `[..]` in place of each secret.
fn masked(text: &str) -> String {
    without_secrets(text, SecretNames::built_in(), |_| "[..]".to_owned()).into_owned()
}

#[test]
fn secrets_are_detected_by_their_format() {
    for (text, shown) in [
        ("postgres://app:x@db:5432/a", "postgres://[..]@db:5432/a"),
        (
            "https://token@git.example.com/a.git",
            "https://[..]@git.example.com/a.git",
        ),
        ("amqp://a:x/y#z@h1,amqp://b:y@h2", "amqp://[..]@h1,amqp://[..]@h2"),
        (
            "mongodb://a:x@h1:1,h2:2/db?w=1",
            "mongodb://[..]@h1:1,h2:2/db?w=1",
        ),
        ("redis://:x@h:6379", "redis://[..]@h:6379"),
        ("root:x@tcp(db:3306)/app", "[..]@tcp(db:3306)/app"),
        (
            "jdbc:oracle:thin:scott/tiger@//db:1521/x",
            "jdbc:oracle:thin:[..]@//db:1521/x",
        ),
        ("see http://a:b@c and d", "see http://[..]@c and d"),
        (
            "-----BEGIN RSA PRIVATE KEY-----\nx\ny\n-----END RSA PRIVATE KEY-----\nz",
            "-----BEGIN RSA PRIVATE KEY-----[..]-----END RSA PRIVATE KEY-----\nz",
        ),
        (
            "-----BEGIN OPENSSH PRIVATE KEY-----\nx",
            "-----BEGIN OPENSSH PRIVATE KEY-----[..]",
        ),
        ("use AKIAIOSFODNN7EXAMPLE now", "use [..] now"),
        ("ghp_0123456789abcdefghijABCDEFGHIJ012345", "[..]"),
        (
            "https://hooks.slack.com/workflows/T0/A0/0123/abcd",
            "https://[..]",
        ),
        ("https://hooks.slack.com/triggers/T0/0123/abcdef", "https://[..]"),
        ("xwfp-0123-4567-abcdef glcbt-0123456789abcdef", "[..] [..]"),
        ("ATBB0123456789abcdefghijABCDEFGHIJ ATBB", "[..] ATBB"),
        ("ATCTT0123456789abcdefghijABCDEFGHIJ", "[..]"),
        ("eyJhbGciOiJIUzI1NiJ9.eyJzdWIiOiIxIn0.abc_def", "[..]"),
        ("x $2b$12$abcdefghijklmnopqrstuv0123456789/. y", "x [..] y"),
        ("sends Bearer abc123def456", "sends Bearer [..]"),
        (
            "PuTTY-User-Key-File-3: ssh-ed25519\nPrivate-Lines: 1\nx",
            "PuTTY-User-Key-File-[..]",
        ),
        (
            "salt=a,stored_key=x,server_key=y,iterations=4096",
            "salt=a,stored_key=[..],server_key=[..],iterations=4096",
        ),
        (
            r#"{"auths": {"registry.example.com": {"auth": "eDp5"}}}"#,
            r#"{"auths": [..]}"#,
        ),
    ] {
        assert_eq!(masked(text), shown);
    }
    for text in [
        "git@example.com:ops/trees.git",
        "ssh://git@example.com/a.git",
        "mailto:ops@example.com",
        "ops@example.com",
        "registry:5000/app@sha256:0123",
        "nginx:1.27@sha256:0123",
        "http://h:8080/a@2x.png",
        "http://h/@ada",
        "a @ b",
        "basic authentication",
        "skeleton",
        "db1.example.com:5432",
        "sk-short",
        "eyJust",
        "12:30 = late",
        "0123456789abcdef0123456789abcdef01234567",
    ] {
        assert_eq!(masked(text), text);
    }
}

#[test]
fn values_of_secret_keys_are_masked_in_text() {
    for (text, shown) in [
        // Properties, environments and INI.
        ("a=1\npassword=x y\nb=2", "a=1\npassword=[..]\nb=2"),
        (
            "[db]\n  api.key : x\n  host = y",
            "[db]\n  api.key : [..]\n  host = y",
        ),
        ("export DB_PASS='x y'\nA=1", "export DB_PASS='[..]'\nA=1"),
        ("token=a\\\n  b\nc=d", "token=[..]\nc=d"),
        (
            "port 1\nrequirepass x\nsave 2",
            "port 1\nrequirepass [..]\nsave 2",
        ),
        // Connection strings, queries and command lines.
        ("Server=h;Password=x y;Port=1", "Server=h;Password=[..];Port=1"),
        ("Password=x;Server=h", "Password=[..];Server=h"),
        ("host=h password=x port=1", "host=h password=[..] port=1"),
        ("host=h password='x y' port=1", "host=h password='[..]' port=1"),
        (
            "http://h/?a=1&access_token=x&b=2",
            "http://h/?a=1&access_token=[..]&b=2",
        ),
        ("run --user a --password x -v", "run --user a --password [..] -v"),
        (
            "run --api-key=x -Dssl.pwd=y z",
            "run --api-key=[..] -Dssl.pwd=[..] z",
        ),
        // JSON, whole, broken and inside of itself.
        (
            r#"{"a": 1, "apiKey": "x\"y", "b": 2}"#,
            r#"{"a": 1, "apiKey": "[..]", "b": 2}"#,
        ),
        (
            r#"{"secrets": {"a": "}", "b": [1]}, "c": 2}"#,
            r#"{"secrets": [..], "c": 2}"#,
        ),
        (r#"{"pin_token":1234,"c":2}"#, r#"{"pin_token":[..],"c":2}"#),
        (r#"{"password": "x"#, r#"{"password": "[..]"#),
        (
            r#"{"conf": "{\"password\":\"x\\\"y\",\"a\":1}"}"#,
            r#"{"conf": "{\"password\":\"[..]\",\"a\":1}"}"#,
        ),
        (
            r#"{"name": "DB_PASSWORD", "value": "x"}, {"name": "A", "value": "y"}"#,
            r#"{"name": "DB_PASSWORD", "value": "[..]"}, {"name": "A", "value": "y"}"#,
        ),
        (
            r#"[{"value": "y", "name": "A"}, {"value": "x", "name": "DB_PASSWORD"}]"#,
            r#"[{"value": "y", "name": "A"}, {"value": "[..]", "name": "DB_PASSWORD"}]"#,
        ),
        ("{'password': u'x', 'a': 1}", "{'password': u'[..]', 'a': 1}"),
        // YAML.
        (
            "db:\n  password: x: y # z\n  host: h",
            "db:\n  password: [..]\n  host: h",
        ),
        (
            "key:\n  tls.key: |\n    x\n\n    y\n  b: 1",
            "key:\n  tls.key: [..]\n  b: 1",
        ),
        ("tokens:\n- x\n- y\na: 1", "tokens:[..]\na: 1"),
        (
            "- name: API_KEY\n  value: x\n- name: A\n  value: y",
            "- name: API_KEY\n  value: [..]\n- name: A\n  value: y",
        ),
        ("a: {password: x, b: y}", "a: {password: [..], b: y}"),
        ("private key: x", "private key: [..]"),
        // XML.
        (
            "<a><password>x</password><b>y</b></a>",
            "<a><password>[..]</password><b>y</b></a>",
        ),
        (
            r#"<db user="a" password="x" b="y"/>"#,
            r#"<db user="a" password="[..]" b="y"/>"#,
        ),
        (
            r#"<property name="db.password" value="x"/><property name="a" value="y"/>"#,
            r#"<property name="db.password" value="[..]"/><property name="a" value="y"/>"#,
        ),
        (
            "<name>s3.secret.key</name>\n<value>x</value>\n<name>a</name><value>y</value>",
            "<name>s3.secret.key</name>\n<value>[..]</value>\n<name>a</name><value>y</value>",
        ),
        (
            r#"<entry key="password">x</entry><entry key="a">y</entry>"#,
            r#"<entry key="password">[..]</entry><entry key="a">y</entry>"#,
        ),
    ] {
        assert_eq!(masked(text), shown);
    }
    for text in [
        "a: 1\nb = 2",
        "{\"key\": \"a\", \"value\": \"b\"}",
        "<a b=\"c\">d</a>",
        "a - b -- c",
        "==",
        ":",
        "<",
        ">",
        "'=",
        "x <- y",
    ] {
        assert_eq!(masked(text), text);
    }
}

#[test]
fn masking_terminates_with_bounded_output_on_pathological_input() {
    for chunk in [
        "password",
        "password=",
        "password: ",
        "a:b@",
        "\"",
        "{",
        "<a>",
        "<token",
        "-",
        "://a:b",
        "\\\"token\\\":",
        "é=",
        "token=\n",
        "name=password ",
        "Bearer ",
        "(",
        "('token',",
        "password 'x ",
        "login a password ",
        "-p ",
        "-ua:b ",
        "-ua://",
        "--token\n- ",
        "-.",
        "[secrets]\n",
        "kind: Secret\n",
        "kind: Secret\n---\ndata: ",
        "?sig=",
        "identified by ",
        "token=[\n",
        "token=${",
        "<token>",
        "-----BEGIN A-----",
        "token:\n  ",
    ] {
        let text = chunk.repeat(200_000 / chunk.len());
        assert!(masked(&text).len() <= 2 * text.len());
    }
}

#[test]
fn secrets_after_directives_and_command_options_are_masked() {
    for (text, shown) in [
        // Directives, also when they are all there is.
        ("masterauth x", "masterauth [..]"),
        ("requirepass \"x y\"", "requirepass \"[..]\""),
        (
            "FROM a\nENV DB_PASS x y\nRUN b",
            "FROM a\nENV DB_PASS [..]\nRUN b",
        ),
        ("setenv API_KEY x", "setenv API_KEY [..]"),
        (
            "  proxy_set_header Authorization x;",
            "  proxy_set_header Authorization [..]",
        ),
        (
            "machine h login me password x\nmachine i login me password y",
            "machine h login me password [..]\nmachine i login me password [..]",
        ),
        // SQL.
        (
            "CREATE USER a IDENTIFIED BY 'x y'; SELECT 'b'",
            "CREATE USER a IDENTIFIED BY '[..]'; SELECT 'b'",
        ),
        (
            "alter role a with password 'x' login",
            "alter role a with password '[..]' login",
        ),
        // Calls and indexes.
        (
            "putenv(\"API_TOKEN\", \"x\");",
            "putenv(\"API_TOKEN\", \"[..]\");",
        ),
        (
            "$settings[\"db\"][\"passwd\"] = \"x\";",
            "$settings[\"db\"][\"passwd\"] = \"[..]\";",
        ),
        (
            "builder.withPassword('x').build()",
            "builder.withPassword('[..]').build()",
        ),
        // Command lines.
        ("mysqldump -u a -px b", "mysqldump -u a -p[..] b"),
        ("sshpass -p 'x y' ssh -p 22 h", "sshpass -p '[..]' ssh -p 22 h"),
        (
            "curl -sS --user me:x http://h",
            "curl -sS --user me:[..] http://h",
        ),
        ("curl -ume:x http://h", "curl -ume:[..] http://h"),
        ("redis-cli -h h -a x ping", "redis-cli -h h -a [..] ping"),
        ("run --token 'x y' -v", "run --token '[..]' -v"),
        (
            "[\"run\", \"--token\", \"x\", \"-v\"]",
            "[\"run\", \"--token\", \"[..]\", \"-v\"]",
        ),
        ("args:\n- --token\n- x\n- -v", "args:\n- --token\n- [..]\n- -v"),
        (
            "curl -H 'Authorization: Basic x' h",
            "curl -H 'Authorization: [..]' h",
        ),
        // Signed URLs.
        ("https://h/c?sv=1&sig=x%2B&se=2", "https://h/c?sv=1&sig=[..]&se=2"),
        (
            "https://h/c?X-Amz-Signature=x",
            "https://h/c?X-Amz-Signature=[..]",
        ),
    ] {
        assert_eq!(masked(text), shown);
    }
    for text in [
        "docker run -u 1000:1000 -p 80:80 a",
        "mkdir -p a",
        "mysql -u a -h b",
        "run --token-file /a --max-tokens 5",
        "getenv(\"API_TOKEN\")",
        "signal=1&design=2",
        "the password must be long",
        "run --url http://h:1 --until 12:30",
    ] {
        assert_eq!(masked(text), text);
    }
}

#[test]
fn all_values_in_a_secret_section_are_masked() {
    for (text, shown) in [
        (
            "a = 1\n[db.credentials]\nmain = \"x\"\n[web]\nport = 1",
            "a = 1\n[db.credentials]\nmain = \"[..]\"\n[web]\nport = 1",
        ),
        (
            "kind: Secret\ndata:\n  a: eA==\n  b: eQ==\ntype: Opaque",
            "kind: Secret\ndata:[..]\ntype: Opaque",
        ),
        (
            "data:\n  a: b\nkind: ConfigMap\n---\nstringData:\n  a: x\nkind: Secret",
            "data:\n  a: b\nkind: ConfigMap\n---\nstringData:[..]\nkind: Secret",
        ),
        (
            "{\"data\": {\"a\": \"x\"}, \"kind\": \"Secret\", \"type\": \"Opaque\"}",
            "{\"data\": [..], \"kind\": \"Secret\", \"type\": \"Opaque\"}",
        ),
    ] {
        assert_eq!(masked(text), shown);
    }
}

#[test]
fn secret_key_is_detected_before_any_number_of_backslashes() {
    for count in [1, 199, 200, 1_000] {
        let text = format!("\"password{}\": hunter2", "\\".repeat(count));
        assert!(!masked(&text).contains("hunter2"), "{count}");
    }
}

#[test]
fn secrets_in_xml_markup_are_masked() {
    let elements = [
        "<password>@</password>",
        "<param-name>password</param-name><param-value>@</param-value>",
        "<env-entry-name>db/password</env-entry-name><env-entry-value>@</env-entry-value>",
        "<arr name=\"passwords\"><str>a</str><str>@</str></arr>",
        "<property><value>@</value><name>db.password</name></property>",
        "<str name=\"httpBasicAuthPassword\">@</str>",
        "<name>db.password</name><value>@</value>",
        "<name><![CDATA[db.password]]></name><value>@</value>",
        "<name><!-- required -->db.password</name><value>@</value>",
        "<name>db.password</name><!-- <value>Zq7w</value> --><value>@</value>",
        "<name>db.password</name><!-- id: 7 --><value>@</value>",
        "<property name=\"password\"><!-- rotated --><value>@</value></property>",
    ];
    let values = [
        "<![CDATA[Zq7wLp2x]]>",
        "\r\n  <![CDATA[Zq7w</password></str><Lp2x&]]>\r\n",
        "<!-- rotated -->Zq7wLp2x",
        "<!-- Zq7wLp2x -->${db.password}",
        "${db.password}<!-- was: Zq7wLp2x -->",
        "Zq7w<!-- a > b -->Lp2x",
        "<!-- rotated -->\n<![CDATA[Zq7w]]><![CDATA[Lp2x]]>",
    ];
    for element in elements {
        for value in values {
            let text = format!("<a>{}<host>db-1</host></a>", element.replace('@', value));
            let masked = SecretNames::default().mask(&text);
            assert!(
                !masked.contains("Zq7w") && !masked.contains("Lp2x") && masked.contains("db-1"),
                "{masked}"
            );
        }
    }

    let reference = "<str name=\"password\"><!-- set at startup --><![CDATA[${db.password}]]></str>";
    assert_eq!(SecretNames::default().mask(reference), reference);
}

#[test]
fn secrets_in_entity_escaped_markup_are_masked() {
    for embedded in [
        "&lt;password&gt;@&lt;/password&gt;",
        "&lt;db user=&quot;ä&quot; password=&quot;@&quot;/&gt;",
        "{&quot;password&quot;: &quot;@&quot;}",
        "&lt;str name=&quot;password&quot;>@&lt;/str>",
    ] {
        let text = format!("<a>{}</a>\n<host>db-1</host>", embedded.replace('@', "Zq7wLp2x"));
        let masked = SecretNames::default().mask(&text);
        assert!(!masked.contains("Zq7w") && masked.contains("db-1"), "{masked}");
    }
}

#[test]
fn secret_in_a_reason_is_masked_although_its_name_is_cut() {
    let text = format!("{} password={}", "x".repeat(2_000), "Zq8".repeat(100));
    assert!(!super::masked_reason(&text).contains("Zq8"));
}
