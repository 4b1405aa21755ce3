//! How values and their changes read.

use treekeeper_model::decode;
use treekeeper_secrets::{HashKey, SecretNames};

use super::*;

/// Returns the change from one znode's data to another, as plans sign its lines.
fn change(old: &str, new: &str) -> String {
    let key = HashKey::new([7; 16]);
    let view = PropertyView {
        is_drift: false,
        is_from_git: false,
        secrets: Secrets::Hashed(SecretNames::built_in(), &key),
        width: Some(60),
    };
    let found = crate::property_changes(old.as_bytes(), new.as_bytes());
    let mut out = String::new();
    for change in found.changes {
        let crate::PropertyChange::Change(key, old, new) = change else {
            unreachable!("both have the key");
        };
        for line in view.change(&key, &old, &new) {
            out.push_str(&match line {
                PropertyLine::Added(text) => format!("+ {text}\n"),
                PropertyLine::Removed(text) => format!("- {text}\n"),
                PropertyLine::Changed(text) => format!("~ {text}\n"),
                PropertyLine::OfText(Sign::Same, text) => format!("    {text}\n"),
                PropertyLine::OfText(Sign::Removed, text) => format!("  - {text}\n"),
                PropertyLine::OfText(Sign::Added, text) => format!("  + {text}\n"),
                PropertyLine::LeftOut(lines) => format!("  {lines} more\n"),
            });
        }
    }
    assert_eq!(decode(old.as_bytes()) == decode(new.as_bytes()), out.is_empty());
    out
}

fn numbered(line: impl Fn(usize) -> String) -> String {
    (0..400).map(line).collect()
}

#[test]
fn nested_objects_are_compared_key_by_key() {
    let keys =
        numbered(|it| format!("\"k{it}\":{{\"host\":\"h{it}\",\"password\":\"x{it}\",\"l\":[{it},1]}},"));
    let old = format!("{{\"cfg\":{{{keys}\"z\":1}}}}");
    let new = old
        .replace("\"h12\"", "\"h12b\"")
        .replace("\"x7\"", "\"y7\"")
        .replace("[9,1]", "[9,2]");
    let new = new.replace("\"z\":1", "\"a.b\":{\"c\":1},\"api_key\":1");
    insta::assert_snapshot!(change(&old, &new), @"
    + cfg['a.b'] = {'c': 1}
    + cfg.api_key = •••
    ~ cfg.k12.host = 'h12' -> 'h12b'
    ~ cfg.k7.password = ••• (changed, 459b1f3f -> 9293442d)
    ~ cfg.k9.l = [9, 1] -> [9, 2]
    - cfg.z = 1
    ");
    // The same as a text inside of a property, and as raw data.
    let quoted = |json: &str| format!("{{\"cfg\":{}}}", serde_json::to_string(json).unwrap());
    insta::assert_snapshot!(change(&quoted(&old), &quoted(&new)), @"
    + cfg.cfg['a.b'] = {'c': 1}
    + cfg.cfg.api_key = •••
    ~ cfg.cfg.k12.host = 'h12' -> 'h12b'
    ~ cfg.cfg.k7.password = ••• (changed, 459b1f3f -> 9293442d)
    ~ cfg.cfg.k9.l = [9, 1] -> [9, 2]
    - cfg.cfg.z = 1
    ");
    let list = format!("[{}0]", numbered(|it| format!("\"item {it}\",")));
    insta::assert_snapshot!(change(&list, &list.replace("\"item 70\",", "")), @"- string_value[70] = u'item 70'");
}

#[test]
fn value_is_masked_when_an_adjacent_name_marks_it_as_secret() {
    let long = numbered(|it| format!("\"item {it}\","));
    let data = |token: &str, port: &str| {
        format!(
            "{{\"env\":[{{\"name\":\"API_TOKEN\",\"value\":\"{token}\"}},{{\"name\":\"PORT\",\"value\":\"{port}\"}}],\
             \"run\":[{long}\"--password\",\"{token}\"],\"z\":1}}"
        )
    };
    insta::assert_snapshot!(change(&data("canary", "1"), &data("other canary", "2")), @"
    ~ env = …KEN', 'value': •••88cdc2dd}, {'name': 'PORT', 'value': '1'}] -> …KEN', 'value': •••a1cf8a38}, {'name': 'PORT', 'value': '2'}]
    ~ run[401] = ••• (changed, 88cdc2dd -> a1cf8a38)
    ");
    // One znode's properties are as one object.
    let shown = |from: &str, to: &str| {
        let found = crate::property_changes(from.as_bytes(), to.as_bytes());
        Secrets::Masked(SecretNames::built_in())
            .among(&[&found.naming])
            .mask(&Text::from("value"), &Value::String(Text::from("x")))
    };
    assert!(shown(
        r#"{"name":"DB_PASS","value":"x"}"#,
        r#"{"name":"DB_PASS","value":"y"}"#
    ));
    assert!(shown(
        r#"{"name":"DB_PASS","value":"x"}"#,
        r#"{"name":"a","value":"y"}"#
    ));
    assert!(!shown(
        r#"{"name":"a","value":"x"}"#,
        r#"{"name":"a","value":"y"}"#
    ));
}

#[test]
fn texts_are_compared_line_by_line() {
    let xml = format!(
        "<a>\n{}</a>",
        numbered(|it| format!("  <host>h{it}</host><password>x{it}</password>\n"))
    );
    insta::assert_snapshot!(change(&xml, &xml.replace("h120<", "h120b<").replace("x300<", "y<")), @"
    ~ text: 2 of 402 lines changed
        119    <host>h117</host><password>•••781e0aa4</password>
        120    <host>h118</host><password>•••ad0780a9</password>
        121    <host>h119</host><password>•••a9f3e549</password>
      - 122    <host>h120</host><password>•••8ab6afb9</password>
      + 122    <host>h120b</host><password>•••8ab6afb9</password>
        123    <host>h121</host><password>•••a4fe56e2</password>
        124    <host>h122</host><password>•••269b9459</password>
        125    <host>h123</host><password>•••026fcc70</password>
        ...
        299    <host>h297</host><password>•••1cd7155d</password>
        300    <host>h298</host><password>•••e353dc0b</password>
        301    <host>h299</host><password>•••8bcecb47</password>
      - 302    <host>h300</host><password>•••76d3c82c</password>
      + 302    <host>h300</host><password>•••c4c22e9b</password>
        303    <host>h301</host><password>•••9f35be54</password>
        304    <host>h302</host><password>•••cbaf301c</password>
        305    <host>h303</host><password>•••bf06b2ec</password>
    ");
    let yaml = numbered(|it| format!("- name: n{it}\n"));
    insta::assert_snapshot!(change(&yaml, &yaml.replace("- name: n7\n", "")), @"
    ~ text: 1 line removed
         5  - name: n4
         6  - name: n5
         7  - name: n6
      -  8  - name: n7
         8  - name: n8
         9  - name: n9
        10  - name: n10
    ");
    let long = numbered(|it| format!("<host>h{it}</host>"));
    insta::assert_snapshot!(change(&long, &long.replace("h120<", "h120b<")), @"
    ~ text: 1 line changed
      - 1  …st><host>h119</host><host>h120</host><host>h121</host><host>…
      + 1  …t><host>h119</host><host>h120b</host><host>h121</host><host>…
    ");
    let lines = |end: &str| numbered(|it| format!("{it}{end}\n"));
    assert!(change(&lines("a"), &lines("b")).ends_with("  742 more\n"));
}

#[test]
fn binary_values_are_shown_as_size_and_hash() {
    let view = PropertyView {
        is_drift: false,
        is_from_git: false,
        secrets: Secrets::Masked(SecretNames::built_in()),
        width: Some(60),
    };
    let bytes = |bytes: &[u8]| Value::Bytes(bytes.into());
    let lines = view.change(&Text::from("string_value"), &bytes(b"\xff\x00"), &bytes(b"\xff"));
    insta::assert_debug_snapshot!(lines, @r#"
    [
        Changed(
            "string_value = 2 bytes (sha256 ea5dbf95…) -> 1 byte (sha256 a8100ae6…)",
        ),
    ]
    "#);
    let full = PropertyView {
        is_drift: false,
        is_from_git: false,
        width: None,
        ..view
    };
    assert_eq!(full.property(&Text::from("x"), &bytes(b"\xff")), "x = '\\xff'");
}

/// Returns the change of a property `x` from one JSON value to another.
fn of_property(old: &str, new: &str) -> String {
    change(&format!("{{\"x\":{old}}}"), &format!("{{\"x\":{new}}}"))
}

fn quoted(text: &str) -> String {
    serde_json::to_string(text).unwrap()
}

#[test]
fn list_diff_prints_one_line_per_changed_item() {
    let list = |places: &[usize]| {
        let item = |it: &usize| format!("{{\"name\":\"svc{it}\",\"port\":80{it:02},\"token\":\"t{it}\"}}");
        format!("[{}]", places.iter().map(item).collect::<Vec<_>>().join(","))
    };
    let all: Vec<usize> = (0..40).collect();
    let mut other = all.clone();
    other.remove(5);
    other.push(77);
    let moved = other.remove(20);
    other.insert(2, moved);
    let new = list(&other).replace("8030", "9030");
    insta::assert_snapshot!(of_property(&list(&all), &new), @"
    - x[5] = {'name': 'svc5', 'port': 8005, 'token': •••}
    ~ x[21] moved to [2] = {'name': 'svc21', 'port': 8021, 'token': •••}
    ~ x[29].port = 8030 -> 9030
    + x[39] = {'name': 'svc77', 'port': 8077, 'token': •••}
    ");
    insta::assert_snapshot!(of_property("[1,2,3]", "[1,\"2\",3]"), @"~ x = [1, 2, 3] -> [1, '2', 3]");
    // What is removed doesn't hide what is added.
    let old: Vec<usize> = (0..70).collect();
    let new: Vec<usize> = (100..190).collect();
    let shown = of_property(&format!("{old:?}"), &format!("{new:?}"));
    let count = |sign| shown.lines().filter(|line| line.starts_with(sign)).count();
    assert_eq!(
        (count('-'), count('+'), shown.lines().last()),
        (30, 30, Some("  100 more"))
    );
}

#[test]
fn whitespace_and_line_ending_changes_are_summarized() {
    let text = numbered(|it| format!("- name: n{it}\n  port: {it}\n"));
    let indented = text.replace("  port", "\tport").replace("n399\n", "n399 \n");
    insta::assert_snapshot!(change(&text, &indented), @r"
    ~ text: only whitespace differs in 401 lines
      - 2    port: 0
      + 2  \tport: 0
      - 4    port: 1
      + 4  \tport: 1
      - 6    port: 2
      + 6  \tport: 2
    ");
    insta::assert_snapshot!(change(&text.replace('\n', "\r\n"), &text), @"~ text: only line endings differ: CRLF -> LF");
    insta::assert_snapshot!(change(&text, &text.replacen('\n', "\r\n", 3)), @"~ text: only line endings differ: LF -> CRLF in 3 of 800 lines");
    insta::assert_snapshot!(change(&text, text.trim_end()), @"~ text: only the final newline was removed");
    // The one change of meaning isn't lost among the others.
    let edited = indented.replace(": 300\n", ": 301\n").replace('\n', "\r\n");
    insta::assert_snapshot!(change(&text, &edited), @r"
    ~ text: 1 of 800 lines changed; whitespace differs in 400 other lines; line endings differ: LF -> CRLF
        599  - name: n299
        600  \tport: 299
        601  - name: n300
      - 602    port: 300
      + 602  \tport: 301
        603  - name: n301
        604  \tport: 301
        605  - name: n302
    ");
    let other = numbered(|it| format!("other {it}\n"));
    let shown = change(&text, &other);
    assert!(
        shown.contains("\n  -  29  ") && shown.contains("\n  +  29  "),
        "{shown}"
    );
}

#[test]
fn invisible_characters_are_escaped_when_they_are_the_only_difference() {
    let text = numbered(|it| format!("key{it}: v \n"));
    let new = text
        .replace("key7: v ", "key7: v")
        .replace("key90: v ", "key90: w ")
        .replace("key200:", "new\nkey200:\u{a0}");
    insta::assert_snapshot!(change(&text, &new), @r"
    ~ text: 3 lines removed, 4 added
          5  key4: v
          6  key5: v
          7  key6: v
      -   8  key7: v\x20
      +   8  key7: v
          9  key8: v
         10  key9: v
         11  key10: v
        ...
         88  key87: v
         89  key88: v
         90  key89: v
      -  91  key90: v
      +  91  key90: w
         92  key91: v
         93  key92: v
         94  key93: v
        ...
        198  key197: v
        199  key198: v
        200  key199: v
      - 201  key200: v
      + 201  new
      + 202  key200:\xa0 v
        203  key201: v
        204  key202: v
        205  key203: v
    ");
    insta::assert_snapshot!(change(&text, &format!("\u{feff}{text}")), @r"
    ~ text: 1 of 400 lines changed
      - 1  key0: v
      + 1  \ufeffkey0: v
        2  key1: v
        3  key2: v
        4  key3: v
    ");
    insta::assert_snapshot!(of_property("\"caf\u{e9}\"", "\"cafe\u{301}\""), @r"~ x = 'café' -> 'cafe\u0301'");
}

#[test]
fn long_texts_are_truncated_around_the_difference() {
    let text = |middle: &str| {
        quoted(&format!(
            "{}{middle}{}",
            "\u{df}".repeat(150),
            "\u{20ac}".repeat(150)
        ))
    };
    insta::assert_snapshot!(of_property(&text("a"), &text("b")), @"~ x = …ßßßßßßßßßßßßßßßßßßßßßßßßßßßßßa€€€€€€€€€€€€€€€€€€€€€€€€€€€€€€… -> …ßßßßßßßßßßßßßßßßßßßßßßßßßßßßßb€€€€€€€€€€€€€€€€€€€€€€€€€€€€€€…");
    // One hidden character, or a quote, doesn't change how the others are written.
    insta::assert_snapshot!(of_property(&text(""), &text("\u{200b}")), @r"~ x = …ßßßßßßßßßßßßßßßßßßßßßßßßßßßßßß€€€€€€€€€€€€€€€€€€€€€€€€€€€€€€… -> …ßßßßßßßßßßßßßßßßßßßßßßßßßßß\u200b€€€€€€€€€€€€€€€€€€€€€€€€€€€…");
    insta::assert_snapshot!(of_property(&text(""), &text("'")), @"~ x = …ßßßßßßßßßßßßßßßßßßßßßßßßßßßßßß€€€€€€€€€€€€€€€€€€€€€€€€€€€€€€… -> …ßßßßßßßßßßßßßßßßßßßßßßßßßßßßß'€€€€€€€€€€€€€€€€€€€€€€€€€€€€€€…");
    insta::assert_snapshot!(of_property(&quoted(&"-".repeat(80)), &quoted(&"-".repeat(81))), @"~ x = …-----------------------------------------------------------' -> …-----------------------------------------------------------' (1 character longer)");
}

#[test]
fn embedded_json_strings_are_compared_structurally() {
    let json = format!("{{\"hosts\": [{}0], \"z\": 1}}", numbered(|it| format!("{it}, ")));
    let compact = json.replace(' ', "");
    let reordered = format!("{{\"z\":1,{}}}", &compact[1..compact.len() - 7]);
    insta::assert_snapshot!(of_property(&quoted(&json), &quoted(&compact)), @"~ x: only the whitespace in its JSON differs");
    insta::assert_snapshot!(of_property(&quoted(&json), &quoted(&reordered)), @"~ x: the order of the keys differs");
    insta::assert_snapshot!(of_property(&quoted(&json), &json.replace(" 70,", "")), @"
    ~ x: JSON text -> object
    - x.hosts[70] = 70
    ");
    insta::assert_snapshot!(of_property("\"{\\\"a\\\":1}\"", "{\"a\":1}"), @r#"~ x = '{"a":1}' -> {'a': 1}"#);
    // A comma that no JSON may have.
    let lines = json.replace(", ", ",\n");
    insta::assert_snapshot!(of_property(&quoted(&lines), &quoted(&lines.replace("1}", "1,}"))), @r#"
    ~ x: 1 of 402 lines changed
        399  398,
        400  399,
        401  0],
      - 402  "z": 1}
      + 402  "z": 1,}
    "#);
    insta::assert_snapshot!(of_property(&quoted("{\"a\":1, \"b\":2}"), &quoted("{\"b\":2, \"a\":1}")), @"~ x: the order of the keys differs");
}

#[test]
fn secrets_are_masked_in_every_kind_of_diff() {
    let line = |it: usize, secret: &str| format!("host: h{it} # postgres://u:{secret}@db{it}/x\n");
    let text = |secret: &str, blank: &str| numbered(|it| format!("{blank}{}", line(it, secret)));
    let (old, new) = (text("hunter2", ""), text("hunter3", ""));
    let list = |text: &str| serde_json::to_string(&text.lines().collect::<Vec<_>>()).unwrap();
    let changes = [
        change(&old, &new),
        change(&old, &text("hunter2", "  ")),
        change(&old, &text("hunter3", "  ").replace('\n', "\r\n")),
        change(&old.replace('\n', " "), &new.replace('\n', " ")),
        of_property(&list(&old), &list(&new)),
        of_property(&list(&old), &list(&old[line(0, "hunter2").len()..])),
        of_property(&quoted(&list(&old)), &list(&new)),
        of_property(&quoted(&list(&old)), &quoted(&old)),
    ];
    for shown in changes {
        assert!(shown.contains("~ ") || shown.contains("- "), "{shown}");
        assert!(!shown.contains("hunter"), "{shown}");
    }
    let view = PropertyView {
        is_drift: false,
        is_from_git: false,
        secrets: Secrets::Masked(SecretNames::built_in()),
        width: Some(60),
    };
    let value = |text: &str| Value::String(Text::from(text));
    let lines = view.change(&Text::from("x"), &value(&old), &value(&new.replace('\n', "\r\n")));
    let words = "x: a secret in the text changed; line endings differ: LF -> CRLF";
    assert_eq!(lines, [PropertyLine::Changed(words.to_owned())]);
}

#[test]
fn snapshot_hash_is_not_diffed_as_text() {
    insta::assert_snapshot!(change(&format!("{MASK}0123456789abcdef"), "a\nb\n"), @"
    ~ text: changed; the snapshot has only a hash of the old text
      + 1  a
      + 2  b
    ");
}
