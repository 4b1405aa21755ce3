//! The table of limits in the reference has the numbers of the code.
//!
//! Each row names its constant, or its field with a default, in a comment: `<!-- CRATE/FILE NAME [/ DIVISOR] -->`.

use crate::scan::{read, report, root};

#[test]
fn table_of_limits_matches_the_code() {
    let page = read(&root().join("docs/reference/limits.md"));
    let table = page.lines().skip_while(|line| !line.starts_with("| ---")).skip(1);
    let rows: Vec<&str> = table.take_while(|line| line.starts_with('|')).collect();
    assert!(rows.len() > 50, "the table was not found");

    let wrong = rows.into_iter().filter(|row| is_true(row) != Some(true));
    report(&Vec::from_iter(
        wrong.map(|row| format!("differs from the code: {row}")),
    ));
}

#[test]
fn wrong_limit_is_detected() {
    let row = |amount| format!("| a | b | {amount} <!-- config/clusters.rs CLUSTERS_MAX / 2 --> | |");
    assert_eq!(is_true(&row("250")), Some(true));
    assert_eq!(is_true(&row("250 KiB")), Some(false));
    assert_eq!(is_true("| a | b | 250 | |"), None);
}

/// Returns whether a row has the number of its source; `None` if either cannot be found.
fn is_true(row: &str) -> Option<bool> {
    let (shown, source) = row.split('|').nth(3)?.split_once("<!--")?;
    let source = source.split_once("-->")?.0;
    let (source, divisor) = source.split_once(" / ").unwrap_or((source, "1"));
    let (file, name) = source.trim().split_once(' ')?;
    let (krate, file) = file.split_once('/')?;
    let code = read(&root().join(format!("crates/treekeeper-{krate}/src/{file}")));
    Some(amount(shown)? * number(divisor)? == evaluated(definition(&code, name)?)?)
}

/// Returns the expression of a constant, or of a field's default.
fn definition<'a>(code: &'a str, name: &str) -> Option<&'a str> {
    if let Some((_, rest)) = code.split_once(&format!("const {name}:")) {
        return Some(rest.split_once('=')?.1.split_once(';')?.0);
    }
    let (before, _) = code.split_once(&format!("pub {name}:"))?;
    Some(before.rsplit_once("#[default(")?.1.split_once(")]")?.0)
}

/// Returns the value of a number, a product or a shift.
fn evaluated(expression: &str) -> Option<u64> {
    let (product, shift) = expression.split_once("<<").unwrap_or((expression, "0"));
    Some(product.split('*').map(number).product::<Option<u64>>()? << number(shift)?)
}

/// Returns the value of a number with its unit.
fn amount(text: &str) -> Option<u64> {
    let (digits, unit) = text.trim().split_once(' ').unwrap_or((text, ""));
    let shift = match unit {
        "KiB" => 10,
        "MiB" => 20,
        "GiB" => 30,
        _ => 0,
    };
    Some(number(digits)? << shift)
}

fn number(text: &str) -> Option<u64> {
    text.trim().replace([',', '_'], "").parse().ok()
}
