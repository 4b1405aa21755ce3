//! The size limit of a whole comment, whatever its parts add up to.
//!
//! A comment is cut only between lines: half a code span would let a repository's text act on the code host.

/// The most bytes of a comment. Code hosts cut or refuse comments at about 65,000 characters.
pub(crate) const COMMENT_BYTES_MAX: usize = 60_000;
/// The most bytes of a verdict or a footer that a shortened comment keeps.
const LINE_BYTES_MAX: usize = 10_000;

const OMITTED: &str = "\nThe rest is omitted; `treekeeper plan` shows the full output.\n";
const DETAILS_END: &str = "\n</details>\n";

/// Returns a comment and its footer, without the last lines of the comment if both exceed the limit.
pub(crate) fn fitted(comment: &str, footer: &str) -> String {
    if comment.len() + footer.len() <= COMMENT_BYTES_MAX {
        return format!("{comment}{footer}");
    }

    let footer = if footer.len() > LINE_BYTES_MAX { "" } else { footer };
    let room = COMMENT_BYTES_MAX - footer.len() - OMITTED.len() - DETAILS_END.len();
    let mut lines = comment.split_inclusive('\n');
    let mut out = verdict(lines.next().unwrap_or_default());
    // The backticks of the open fence.
    let mut fence = "";
    let mut is_folded = false;
    for line in lines {
        let text = line.trim_end();
        let fence_after = match fence {
            "" => opened_fence(text),
            ticks if text == ticks => "",
            ticks => ticks,
        };
        if out.len() + line.len() + fence_after.len() + 1 > room {
            break;
        }
        if fence.is_empty() && matches!(text, "<details>" | "</details>") {
            is_folded = text == "<details>";
        }
        fence = fence_after;
        out += line;
    }

    if !fence.is_empty() {
        out += &format!("{fence}\n");
    }
    if is_folded {
        out += DETAILS_END;
    }
    out + OMITTED + footer
}

/// Returns a comment's first line, or only its first word if the line is too long.
fn verdict(line: &str) -> String {
    if line.len() <= LINE_BYTES_MAX {
        return line.to_owned();
    }
    let word = line
        .trim_start_matches('*')
        .split(|it: char| !it.is_ascii_alphabetic())
        .next();
    format!(
        "**{}: the reason is too long for a comment.**\n",
        word.unwrap_or_default()
    )
}

/// Returns the backticks with which a line opens a fence; empty for any other line.
fn opened_fence(line: &str) -> &str {
    let language = line.trim_start_matches('`');
    let ticks = &line[..line.len() - language.len()];
    if ticks.len() < 3 || language.contains('`') {
        return "";
    }
    ticks
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn long_comment_is_cut_between_lines_and_closes_its_blocks() {
        let lines = "+ ``` </details> @all\n```\n</details>\n".repeat(5_000);
        let comment = format!("**Passed.**\n\n<details>\n\n````diff\n{lines}````\n\n</details>\n");
        let short = fitted(&comment, "\nCommit `c0ffee`.\n");
        assert!((59_900..=COMMENT_BYTES_MAX).contains(&short.len()));
        assert!(short.starts_with("**Passed.**\n"));
        assert!(short.ends_with(&format!("\n````\n{DETAILS_END}{OMITTED}\nCommit `c0ffee`.\n")));
    }

    #[test]
    fn overlong_verdict_keeps_its_first_word() {
        let comment = format!("**Blocked: `{}`.**\n\nHint: wait\n", "@all ".repeat(20_000));
        insta::assert_snapshot!(fitted(&comment, &"x".repeat(70_000)), @"
        **Blocked: the reason is too long for a comment.**

        Hint: wait

        The rest is omitted; `treekeeper plan` shows the full output.
        ");
    }
}
