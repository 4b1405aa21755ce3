//! The files whose bytes Solr would not decode as their author means them.

use encoding_rs::{Encoding, UTF_8, UTF_16BE, UTF_16LE};

use super::fault_at_line;
use crate::overlay::JSON_FILES;
use crate::schema::analyzer::component_name;
use crate::schema::finding::{Effect, SchemaChange};
use crate::xml::Element;

const BYTE_ORDER_MARK: &str = "\u{feff}";
/// The length of the start of a file in which its XML declaration is looked for.
const DECLARATION_BYTES_MAX: usize = 512;

/// The way in which Lucene reads a word list. All of them require UTF-8.
#[derive(Clone, Copy)]
pub(super) enum Reader {
    /// Skips a byte order mark.
    Lines,
    Snowball,
    Synonyms,
    JapaneseDictionary,
}

/// The result of comparing the bytes of an XML file with its declaration.
pub(super) enum Decoding {
    Exact,
    /// Java may know the encoding, or replaces bytes only in comments.
    Unknown,
    Faulty(SchemaChange),
}

/// Returns the attributes of an analyzer's component that name word lists, each with its reader.
pub(super) fn word_lists(component: &Element) -> Vec<(&str, Reader)> {
    // A plugin can read its files in any way.
    if component.attribute("class") == Some(component.class()) {
        return Vec::new();
    }
    let name = component_name(component);
    let format = component.attribute("format").unwrap_or_default();

    let mut lists = Vec::new();
    for (attribute, files) in &component.attributes {
        let reader = match attribute.as_str() {
            _ if component.variables.contains_key(attribute) => continue,
            "words" if format.eq_ignore_ascii_case("snowball") => Reader::Snowball,
            "words" | "protected" | "articles" | "tags" | "types" | "mapping" => Reader::Lines,
            "synonyms" => Reader::Synonyms,
            // Other dictionaries, such as Hunspell's, have their own encoding.
            "dictionary" if name == "stemmeroverride" || name.ends_with("compoundword") => Reader::Lines,
            "userDictionary" if component.attribute("userDictionaryEncoding").is_some() => continue,
            "userDictionary" if name == "japanese" => Reader::JapaneseDictionary,
            "userDictionary" => Reader::Lines,
            _ => continue,
        };
        lists.push((files.as_str(), reader));
    }
    lists
}

/// Returns the fault of a word list.
pub(super) fn of_word_list(file: &str, data: &[u8], reader: Reader) -> Option<SchemaChange> {
    let text = match str::from_utf8(data) {
        Ok(text) => text,
        Err(error) => return Some(not_utf8(file, &data[..error.valid_up_to()])),
    };

    // The mark becomes a part of the first line, which is then no comment either.
    let line = text.strip_prefix(BYTE_ORDER_MARK)?.split(['\r', '\n']).next()?;
    let is_rule = line.contains(',') || line.contains("=>") || line.starts_with("s(");
    let effect = match reader {
        Reader::Snowball if line.starts_with(|first: char| first != '|' && !first.is_whitespace()) => {
            Effect::MisreadsFile
        }
        Reader::Synonyms if is_rule => Effect::MisreadsFile,
        Reader::JapaneseDictionary => Effect::FailsToLoad,
        Reader::Lines | Reader::Snowball | Reader::Synonyms => return None,
    };
    let cause = "saved with a byte order mark, which changes its first line; save it as UTF-8 without one";
    Some(SchemaChange::new(effect, file, cause))
}

/// Returns the fault of a JSON file that Solr reads at each load.
pub(super) fn of_json(file: &str, data: &[u8]) -> Option<SchemaChange> {
    let cause = "saved with a byte order mark; save it as UTF-8 without one";
    let is_managed =
        file == "_rest_managed.json" || (file.starts_with("_schema_analysis_") && file.ends_with(".json"));
    let has_mark = Encoding::for_bom(data).is_some();
    (has_mark && (is_managed || JSON_FILES.contains(&file)))
        .then(|| SchemaChange::new(Effect::FailsToLoad, file, cause))
}

/// Compares the bytes of an XML file with its declaration, as Java's parser does.
pub(super) fn of_xml(file: &str, data: &[u8]) -> Decoding {
    let found = match data {
        [0xff, 0xfe, 0, 0, ..] | [0, 0, ..] | [b'<', 0, 0, 0, ..] => return Decoding::Unknown,
        [0xff, 0xfe, ..] | [b'<', 0, ..] => UTF_16LE,
        [0xfe, 0xff, ..] | [0, b'<', ..] => UTF_16BE,
        _ => UTF_8,
    };
    let (start, _) = found.decode_with_bom_removal(&data[..data.len().min(DECLARATION_BYTES_MAX)]);
    let label = declared_label(&start).unwrap_or(found.name());
    let disagreement = |effect| {
        let cause =
            format!("declared as {label}, but saved in another encoding; save it as UTF-8, and declare that");
        Decoding::Faulty(SchemaChange::new(effect, file, cause))
    };

    let upper = label.to_ascii_uppercase();
    let declared = match upper.as_str() {
        // The label leaves the order of the bytes open.
        "UTF-16" | "ISO-10646-UCS-2" if found != UTF_8 => return Decoding::Exact,
        "UTF-32" => return disagreement(Effect::FailsToLoad),
        _ => match Encoding::for_label_no_replacement(label.as_bytes()) {
            Some(declared) => declared,
            None => return Decoding::Unknown,
        },
    };
    if [found, declared]
        .iter()
        .any(|it| [UTF_16LE, UTF_16BE].contains(it))
    {
        if found != declared {
            return disagreement(Effect::FailsToLoad);
        }
        return Decoding::Exact;
    }

    // The parser itself decodes UTF-8 and ASCII, and strictly. Java's other decoders replace invalid bytes.
    let body = data.strip_prefix(BYTE_ORDER_MARK.as_bytes()).unwrap_or(data);
    let utf8 = str::from_utf8(body);
    match (upper.as_str(), utf8) {
        _ if body.is_ascii() => Decoding::Exact,
        ("UTF-8", Ok(_)) => Decoding::Exact,
        ("UTF-8", Err(error)) => Decoding::Faulty(not_utf8(file, &body[..error.valid_up_to()])),
        ("ASCII" | "US-ASCII", _) => disagreement(Effect::FailsToLoad),
        (_, Ok(text)) if declared.is_single_byte() && !uncommented(text).all(str::is_ascii) => {
            disagreement(Effect::MisreadsFile)
        }
        _ => match declared.decode_without_bom_handling(body) {
            (_, false) => Decoding::Exact,
            (text, true) if uncommented(&text).any(|part| part.contains('\u{fffd}')) => {
                disagreement(Effect::MisreadsFile)
            }
            (_, true) => Decoding::Unknown,
        },
    }
}

/// Returns the fault of a file that is UTF-8 only in its `valid` start.
fn not_utf8(file: &str, valid: &[u8]) -> SchemaChange {
    let line = valid.split(|byte| *byte == b'\n').count();
    fault_at_line(file, "not valid UTF-8", line)
}

fn declared_label(text: &str) -> Option<&str> {
    let (declaration, _) = text.strip_prefix("<?xml")?.split_once("?>")?;
    let (_, rest) = declaration.split_once("encoding")?;
    rest.split(['"', '\'']).nth(1)
}

/// Returns the parts of an XML text that are outside its comments.
fn uncommented(text: &str) -> impl Iterator<Item = &str> {
    text.split("-->")
        .map(|part| part.split_once("<!--").map_or(part, |(before, _)| before))
}
