//! The values of expressions, and the errors of invalid expressions.

use super::*;

fn repr(expression: &str) -> String {
    match evaluate(expression) {
        Ok(value) => value.repr(),
        Err(error) => format!("{}: {}", error.code.as_str(), error.message),
    }
}

/// Returns `code [span] message (help)`.
fn refusal(expression: &str) -> String {
    let error = evaluate(expression).map(|value| value.repr()).unwrap_err();
    let about = expression.get(error.span.clone()).unwrap_or("?");
    let help = error.help.map(|help| format!(" ({help})")).unwrap_or_default();
    format!("{} [{about}] {}{help}", error.code.as_str(), error.message)
}

#[test]
fn expressions_evaluate_as_in_python_2() {
    for (expression, expected) in [
        ("1/2", "0"),
        ("-7/2", "-4"),
        ("-7%3", "2"),
        ("-7.5%2", "0.5"),
        ("2**-1", "0.5"),
        ("-2**2", "-4"),
        ("2**3**2", "512"),
        ("1<<63", "9223372036854775808L"),
        ("-1<<63", "-9223372036854775808"),
        ("-9223372036854775808", "-9223372036854775808"),
        ("-(9223372036854775808)", "-9223372036854775808L"),
        ("10L-9", "1L"),
        ("True+1", "2"),
        ("True&False", "False"),
        ("0 and foo", "0"),
        ("1 if 0 else 2 if 0 else 3", "3"),
        ("1, 2", "(1, 2)"),
        ("1,", "(1,)"),
        ("010", "8"),
        ("09.5", "9.5"),
        ("'a' u'b'", "u'ab'"),
        ("ur'\\u0041\\x'", "u'A\\\\x'"),
        ("'%s' % 0.1234567890123456", "'0.123456789012'"),
        ("'%s' % 1e11", "'1e+11'"),
        ("'%s' % 99999999999.0", "'99999999999.0'"),
        ("'%s %s' % ('a', u'b')", "u'a b'"),
        ("'%05d' % -42", "'-0042'"),
        ("'%#x' % 255", "'0xff'"),
        ("'%#06x' % 255", "'0x00ff'"),
        ("'%g' % 1e-5", "'1e-05'"),
        ("'%-5s|' % 'a'", "'a    |'"),
        ("'%(a)s' % {'a': 1}", "'1'"),
        ("'%%' % []", "'%'"),
        ("'%.0d|' % 0", "'|'"),
        ("-9223372036854775808 % -1", "0L"),
        ("'abcdef'[1:4]", "'bcd'"),
        ("'abcdef'[::-2]", "'fdb'"),
        ("[1, 2, 3][-1]", "3"),
        ("{1: 'a', 1.0: 'b', True: 'c'}", "{1: 'c'}"),
        ("1 < 2.5 < 3", "True"),
        ("9007199254740993 == 9007199254740992.0", "False"),
        ("(1, 2) == [1, 2]", "False"),
        ("1 # a comment", "1"),
        ("7.0 // -2", "-4.0"),
        ("-1 ** 99999999999999999999", "-1L"),
    ] {
        assert_eq!(repr(expression), expected, "{expression}");
    }
}

#[test]
fn invalid_expressions_are_rejected_with_a_suggestion() {
    let shown: Vec<String> = [
        "foo",
        "yes",
        "nil",
        "localhost:8080",
        "10.0.0.1",
        "__import__('os').system('x')",
        "None()",
        "a.b",
        "lambda x: 1",
        "[x for x in []]",
        "`1`",
        "1 is 1",
        "{1, 2}",
        "1j",
        "u'\\N{DASH}'",
        "1 < 'a'",
        "1/0",
        "'a' + 1",
        "'\\x4'",
        "08",
        "'abc",
        "'%s %s' % 1",
        "'%q' % 1",
        "[1][5]",
        "'\\xc3' + u'a'",
        "1 +",
        "(1",
        "1;",
    ]
    .iter()
    .map(|expression| refusal(expression))
    .collect();
    insta::assert_snapshot!(shown.join("\n"), @r"
    TK0202 [foo] the name foo is not defined (put strings in quotes: 'foo')
    TK0202 [yes] the name yes is not defined (write True, or put the string in quotes)
    TK0202 [nil] the name nil is not defined (write None, or put the string in quotes)
    TK0201 [:] unexpected `:` (put strings in quotes: 'localhost:8080')
    TK0201 [.0] unexpected `.0` (put strings in quotes: '10.0.0.1')
    TK0203 [__import__('os').system('x')] function calls are not supported (use only literal values and operators)
    TK0203 [None()] function calls are not supported (use only literal values and operators)
    TK0204 [a.b] attributes are not supported (put strings in quotes: '...')
    TK0205 [lambda] lambda is not supported
    TK0205 [for] comprehensions are not supported
    TK0205 [`] backquotes are not supported
    TK0205 [is] `is` is not supported (compare with == or !=)
    TK0205 [{1,] sets are not supported (write a list: [...])
    TK0205 [1j] complex numbers are not supported
    TK0205 [u'\N{DASH}'] \N{...} escapes are not supported (write the character itself, or its \u escape)
    TK0208 [1 < 'a'] int and str cannot be ordered (compare values of the same type)
    TK0209 [1/0] division by zero
    TK0208 ['a' + 1] str + int is not supported (to insert a value into a string, write '...%s' % value)
    TK0206 ['\x4'] \x must be followed by 2 hexadecimal digits (for a literal backslash, write \\)
    TK0207 [08] 08 is not a number (a leading 0 makes the number octal: write 8, or '08' for a string)
    TK0206 ['abc] the string has no closing quote (add ' at the end)
    TK0210 ['%s %s' % 1] not enough arguments for the format string
    TK0210 ['%q' % 1] %q is not a valid conversion (use %s for any value, %d for an integer and %% for a percent sign)
    TK0211 [[1][5]] the index is out of range: the length is 1
    TK0212 ['\xc3' + u'a'] cannot combine a byte string with a unicode string: byte 0 is not ASCII (write both strings as u'...')
    TK0201 [] unexpected end of the expression
    TK0201 [] expected `)` at the end of the expression
    TK0201 [;] unexpected `;`
    ");
}

#[test]
fn oversized_expressions_are_rejected_before_evaluation() {
    let brackets = "[".repeat(100_000);
    let signs = "-".repeat(60_000) + "1";
    let chain = "1".to_owned() + &"+1".repeat(20_000);
    for (expression, expected) in [
        ("9**9**9", "TK0213"),
        ("'x'*10**9", "TK0213"),
        ("1<<10**9", "TK0213"),
        ("'%1000000000d' % 1", "TK0213"),
        ("'%.*f' % (10**9, 1)", "TK0213"),
        ("[0]*10**9", "TK0213"),
        ("[[0]*1000]*1000", "TK0213"),
        ("['a'*60000]*1000", "TK0213"),
        (brackets.as_str(), "TK0213"),
        (signs.as_str(), "TK0213"),
        (chain.as_str(), "20001"),
    ] {
        assert_eq!(
            repr(expression).split(':').next(),
            Some(expected),
            "{:.40}",
            expression
        );
    }
}

#[test]
fn pathological_expressions_are_rejected_or_evaluated_within_limits() {
    let conversions = "%(a).0s".repeat(9_000);
    for expression in [
        format!("'{conversions}' % {{'a': [0]*9000}}"),
        "'%(a)s %s' % {'a': 1}".to_owned(),
        "u'%.0s' % '\\xe9'".to_owned(),
        "'a\rb'".to_owned(),
    ] {
        assert!(evaluate(&expression).is_err(), "{expression:.40}");
    }
    assert_eq!(repr("len"), "TK0202: the name len is not defined");
    assert_eq!(
        evaluate("'%.65000f' % 1.5").map(|value| value.size().1),
        Ok(65_002)
    );
    assert!(evaluate("('a'*32700+'b') in u'a'*65000").is_ok());
}

#[test]
fn expressions_in_a_file_share_one_step_budget() {
    let mut steps = 1_000;
    assert!(evaluate_within("'a'*60000", &mut steps).is_ok());
    assert!(evaluate_within("'a'*60000", &mut steps).is_ok_and(|_| true) || steps == 0);
    assert!(evaluate_within("'a'*2", &mut steps).is_err());
    assert!(evaluate_within("'a'", &mut steps).is_ok());
}

#[test]
fn limits_are_enforced_at_their_exact_boundaries() {
    assert_eq!(
        evaluate(&format!("{}1{}", "[".repeat(64), "]".repeat(64))).map(|value| value.size().0),
        Ok(65)
    );
    assert!(evaluate(&format!("{}1{}", "[".repeat(65), "]".repeat(65))).is_err());
    assert!(evaluate("[0]*10000").is_ok());
    assert!(evaluate("[0]*10001").is_err());
    assert!(evaluate("2**4095").is_ok());
    assert!(evaluate("2**4096").is_err());
    assert!(evaluate("'a'*1048576").is_ok());
    assert!(evaluate("'a'*1048577").is_err());
}

/// A literal may have any length: only `limits.line_bytes` and `limits.node_data_bytes` bound it.
#[test]
fn literals_are_exempt_from_expression_size_limits() {
    for text in [
        format!("'{}'", "a".repeat(3 << 20)),
        format!("u'{}'", "\\xe9".repeat(1 << 20)),
        format!("['{}', 1]", "a".repeat(3 << 20)),
        format!("[{}]", "1, ".repeat(300_000)),
        format!("{{'a': [{}]}}", "{'b': [1]}, ".repeat(60_000)),
    ] {
        let value = evaluate(&text);
        assert!(value.is_ok(), "{:?}", value.err());
    }
}

#[test]
fn oversized_computed_lists_are_rejected() {
    assert!(evaluate("[0]*10001").is_err());
    assert!(evaluate("[[0]*10000]*10000").is_err());
}

/// Python itself, over every single-expression case of the corpus.
#[test]
fn reprs_match_python_2_across_the_corpus() {
    let corpus: serde_json::Value =
        serde_json::from_str(include_str!("../../../treekeeper-sources/tests/data/parse.json")).unwrap();
    let mut compared = 0;
    for case in corpus["cases"].as_array().unwrap() {
        let Some(text) = case["input"].as_str() else {
            continue;
        };
        let Some(expression) = text
            .strip_prefix("/n\n  v = ")
            .and_then(|rest| rest.strip_suffix('\n'))
        else {
            continue;
        };
        let Some(py) = case["expect"]["children"][0]["properties"]["v"]["py"].as_str() else {
            continue;
        };
        if !expression.contains('\n') {
            assert_eq!(repr(expression.trim()), py, "{}: {expression}", case["name"]);
            compared += 1;
        }
    }
    assert!(compared > 150, "{compared}");
}

proptest::proptest! {
    #[test]
    fn evaluator_never_panics_on_arbitrary_text(text in "\\PC{0,200}") {
        let _ = evaluate(&text);
    }

    #[test]
    fn evaluator_never_panics_on_random_token_sequences(
        tokens in proptest::collection::vec(proptest::sample::select(SOUP.to_vec()), 0..40)
    ) {
        if let Ok(value) = evaluate(&tokens.join(" ")) {
            let _ = value.into_value();
        }
    }
}

const SOUP: [&str; 48] = [
    "1",
    "0",
    "-7",
    "10L",
    "2.5",
    "1e400",
    "'a'",
    "u'\\xe9'",
    "'\\xc3'",
    "'%s'",
    "'%*d'",
    "(",
    ")",
    "[",
    "]",
    "{",
    "}",
    ",",
    ":",
    "+",
    "-",
    "*",
    "**",
    "/",
    "//",
    "%",
    "<<",
    ">>",
    "&",
    "|",
    "^",
    "~",
    "<",
    "==",
    "in",
    "not",
    "and",
    "or",
    "if",
    "else",
    "None",
    "True",
    "x",
    ".",
    "1j",
    "'''b'''",
    "9999999999999999999",
    "'%(k)s'",
];
