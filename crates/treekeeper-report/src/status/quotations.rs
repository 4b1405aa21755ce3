//! The errors of other programs on a screen, each in about two lines that keep its cause.

use treekeeper_model::{Phrase, SpanKind, abridged};

/// The characters that fit in two lines of 80 columns, with a label and line breaks between words.
const LINE_PAIR: usize = 140;

/// The characters that an error keeps in any case, however long the rest of its row is.
const KEPT_MIN: usize = 90;

/// Returns a row with its errors abridged.
pub fn condensed(row: &Phrase) -> Phrase {
    row.replacing(|text, kind| {
        let room = LINE_PAIR.saturating_sub(row.len() - text.len()).max(KEPT_MIN);
        (*kind == SpanKind::Quotation).then(|| Phrase::quotation(&excerpt(text, room)))
    })
}

/// Returns an error in about `room` characters.
fn excerpt(error: &str, room: usize) -> String {
    if error.chars().count() <= room {
        return error.to_owned();
    }
    let head_max = room / 3;

    // A list of valid choices can be far longer than the error that it ends.
    if let Some((message, choices)) = error.rsplit_once(": [")
        && choices.len() > room
        && choices.split(", ").all(|choice| !choice.contains(' '))
    {
        return abridged(message, room, 0).trim_end().to_owned();
    }

    // A Java exception ends in its root cause.
    match error.rsplit_once("Caused by: ") {
        Some((chain, cause)) if chain.len() > head_max => {
            let head = abridged(chain, head_max, 0);
            let head = head.trim_end().trim_end_matches(" ...");
            format!("{head} ... {}", excerpt(cause, room - head_max))
        }
        _ => abridged(error, head_max, room - head_max),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn excerpt_keeps_the_cause() {
        let names = "apostrophe, arabicNormalization, arabicStem, asciiFolding, ".repeat(20);
        insta::assert_snapshot!(excerpt(&format!(
            "Solr refused to reload shop: A SPI class of type org.apache.lucene.analysis.TokenFilterFactory \
             with name 'nosuch' does not exist. You need to add the corresponding JAR file. The current \
             classpath supports the following names: [{names}]"
        ), 130), @"Solr refused to reload shop: A SPI class of type org.apache.lucene.analysis.TokenFilterFactory with name 'nosuch' does not exist. ...");

        insta::assert_snapshot!(excerpt(
            "reload.sh exited with 70: Poco::Exception. Code: 1000, e.code() = 0, Exception: Failed to preprocess \
             config '/etc/clickhouse-server/config.xml': SAXParseException: Tag mismatch, line 3 column 2",
            130
        ), @"reload.sh exited with 70: Poco::Exception. ... '/etc/clickhouse-server/config.xml': SAXParseException: Tag mismatch, line 3 column 2");

        let chain = "Plugin init failure for [schema.xml] fieldType: ".repeat(5);
        insta::assert_snapshot!(excerpt(&format!(
            "the health check exited with 1 ({chain}Error loading class 'solr.Nothing')"
        ), 130), @"the health check exited with 1 (Plugin ... Plugin init failure for [schema.xml] fieldType: Error loading class 'solr.Nothing')");
        insta::assert_snapshot!(excerpt(&format!(
            "reload.sh exited with 1: The reload has failed. See {chain}Caused by: No space left on device"
        ), 130), @"reload.sh exited with 1: The reload has ... No space left on device");
    }
}
