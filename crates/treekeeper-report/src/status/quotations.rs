//! The errors of other programs on a screen: each appears once, in about two lines that keep its cause.

use treekeeper_model::{Phrase, SpanKind, abridged};

/// The characters that fit in two lines of 80 columns, with a label and line breaks between words.
const LINE_PAIR: usize = 140;
/// The characters that an error keeps in any case, however long the rest of its row is.
const KEPT_MIN: usize = 90;
/// Records keep different parts of a long error, but all keep so many characters of its start.
const SAME_START: usize = 100;
/// A shorter error is too likely to occur in another one by chance.
const RECOGNIZED_MIN: usize = 12;

/// The errors that the rows of one screen have quoted so far.
#[derive(Default)]
pub struct Quotations {
    shown: Vec<String>,
}

impl Quotations {
    /// Returns the next row with its errors abridged, and without those that an earlier row has. Returns `None` if
    /// the row begins with such an error.
    pub fn condense(&mut self, row: &Phrase) -> Option<Phrase> {
        let mut kept = Phrase::default();
        for (text, kind) in row.pieces() {
            if *kind == SpanKind::Reason {
                kept = kept.words(&self.without_repeat(text));
                continue;
            }
            if *kind != SpanKind::Quotation || text.len() < RECOGNIZED_MIN {
                kept = kept.with(text, kind.clone());
                continue;
            }

            // A headline capitalizes its first word.
            let lower = text.to_ascii_lowercase();
            if !self.shown.iter().any(|shown| is_same_error(shown, &lower)) {
                self.shown.push(lower);
                let room = LINE_PAIR.saturating_sub(row.len() - text.len()).max(KEPT_MIN);
                kept = kept.with(&excerpt(text, room), SpanKind::Quotation);
            } else if kept.is_empty() {
                return None;
            } else {
                kept = kept.without_ending(&[':', ' ']);
            }
        }
        Some(kept)
    }

    /// Returns a person's reason without an error that was shown.
    fn without_repeat(&self, reason: &str) -> String {
        let lower = reason.to_ascii_lowercase();
        let place = |shown: &String| Some((lower.find(shown).filter(|start| *start > 0)?, shown.len()));
        match self.shown.iter().find_map(place) {
            Some((start, length)) => {
                reason[..start].trim_end_matches([':', ' ']).to_owned() + &reason[start + length..]
            }
            None => reason.to_owned(),
        }
    }
}

fn is_same_error(one: &str, other: &str) -> bool {
    let start = |error: &str| String::from_iter(error.chars().take(SAME_START));
    one.contains(&start(other)) || other.contains(&start(one))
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
