//! The structures that Lucene keeps for a field. It refuses a document whose field has other ones than the index.

/// The form of a field in the index.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) struct Form {
    pub postings: Postings,
    pub has_norms: bool,
    pub has_term_vectors: bool,
    pub doc_values: DocValues,
    pub point_dimensions: u8,
    /// The bytes of each dimension of a point.
    pub point_bytes: u8,
}

/// Lucene's index options; each includes the ones before.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, PartialOrd, Ord, strum::Display)]
#[strum(serialize_all = "lowercase")]
pub(crate) enum Postings {
    #[default]
    None,
    Documents,
    Frequencies,
    Positions,
    Offsets,
}

/// The type of a field's docValues.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, PartialOrd, Ord, strum::Display)]
#[strum(serialize_all = "kebab-case")]
pub(crate) enum DocValues {
    #[default]
    None,
    Numeric,
    Binary,
    Sorted,
    SortedNumeric,
    SortedSet,
}

impl Form {
    /// Parses the flags of a segment's field, such as `IDsrt-OF----` or `-Dnum-------:1:1:4`.
    pub(crate) fn of_flags(flags: &str) -> Option<Form> {
        // The letters are, by position: `I` (indexed), four for the docValues type, `V` (term vectors), `O`
        // (no norms), `F` (no frequencies or positions), `P` (no positions) and `H` (offsets).
        let mut parts = flags.split(':');
        let letters = parts.next()?;
        let doc_values = match letters.get(1..5)? {
            "----" => DocValues::None,
            "Dnum" => DocValues::Numeric,
            "Dbin" => DocValues::Binary,
            "Dsrt" => DocValues::Sorted,
            "Dsrn" => DocValues::SortedNumeric,
            "Dsrs" => DocValues::SortedSet,
            _ => return None,
        };

        let postings = match (letters.get(..1)?, letters.get(7..10)?) {
            ("-", _) => Postings::None,
            ("I", "F--") => Postings::Documents,
            ("I", "-P-") => Postings::Frequencies,
            ("I", "---") => Postings::Positions,
            ("I", "--H") => Postings::Offsets,
            _ => return None,
        };

        Some(Form {
            postings,
            doc_values,
            has_norms: postings != Postings::None && !letters.contains('O'),
            has_term_vectors: letters.contains('V'),
            // The numbers are a point's dimensions, its indexed dimensions, and the bytes per dimension.
            point_dimensions: parts.next().unwrap_or("0").parse().ok()?,
            point_bytes: parts.nth(1).unwrap_or("0").parse().ok()?,
        })
    }

    /// Describes how `new` differs, such as `docValues none -> sorted`.
    pub fn difference(self, new: Form) -> String {
        let pairs = self.properties().into_iter().zip(new.properties());
        let changed = pairs
            .filter(|(old, new)| old != new)
            .map(|((name, old), (_, new))| format!("{name} {old} -> {new}"));
        changed.collect::<Vec<_>>().join(", ")
    }

    /// Returns the name and the value of each structure.
    pub fn properties(self) -> [(&'static str, String); 5] {
        let points = match (self.point_dimensions, self.point_bytes) {
            (0, _) => "none".to_owned(),
            (1, bytes) => format!("{bytes} bytes"),
            (dimensions, bytes) => format!("{dimensions} x {bytes} bytes"),
        };
        [
            ("index options", self.postings.to_string()),
            ("points", points),
            ("docValues", self.doc_values.to_string()),
            ("norms", self.has_norms.to_string()),
            ("termVectors", self.has_term_vectors.to_string()),
        ]
    }
}
