//! Tables with aligned columns.

use std::io::Write;

use tabwriter::TabWriter;
use treekeeper_model::printable;

/// Returns a line for each row, with two spaces between the columns; safe to print.
pub(crate) fn table<Cell: AsRef<str>, const COLUMNS: usize>(
    rows: impl IntoIterator<Item = [Cell; COLUMNS]>,
) -> String {
    let mut writer = TabWriter::new(Vec::new()).minwidth(0);
    for row in rows {
        let cells = row.each_ref().map(|cell| printable(cell.as_ref()));
        // Writing to memory cannot fail.
        let _ = writeln!(writer, "{}", cells.join("\t"));
    }
    let aligned = writer.into_inner().unwrap_or_default();
    let lines = String::from_utf8_lossy(&aligned);
    lines
        .lines()
        .map(|line| format!("{}\n", line.trim_end()))
        .collect()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn wide_characters_align_and_cells_stay_in_their_columns() {
        let text = table([["東京", "a", ""], ["x\ty", "", "z"], ["b", "c\nd", "e"]]);
        assert_eq!(text, "東京  a\nx\\ty        z\nb     c\\nd  e\n");
    }
}
