//! The effective properties of a field: its own attributes, then those of its type, then the defaults of the class and
//! of the schema's version. The rules are those of Solr's `FieldType.setArgs` and `SchemaField.calcProps`.

use std::collections::BTreeMap;
use std::sync::Arc;

use super::analyzer::Analyzer;
use super::form::{DocValues, Form, Postings};

/// The properties that determine a field's [`Form`].
pub(super) const FORM_PROPERTIES: [&str; 8] = [
    "indexed",
    "docValues",
    "multiValued",
    "omitTermFreqAndPositions",
    "omitPositions",
    "storeOffsetsWithPositions",
    "omitNorms",
    "termVectors",
];
/// The properties of a vector that Lucene also holds constant, although the segments do not show them.
pub(super) const VECTOR_PROPERTIES: [&str; 3] = ["vectorDimension", "similarityFunction", "vectorEncoding"];

/// A `field` or a `dynamicField`.
#[derive(Debug, PartialEq)]
pub(super) struct Field {
    /// The name, or the pattern.
    pub name: String,
    pub attributes: BTreeMap<String, String>,
    /// The attributes with a `${property}`, as they are written.
    pub variables: BTreeMap<String, String>,
    pub field_type: Arc<FieldType>,
}

/// A `fieldType`.
#[derive(Debug, Default, PartialEq)]
pub(super) struct FieldType {
    pub name: String,
    /// The class; that of a type of Solr is without its package.
    pub class: String,
    /// `None` for a class whose rules are unknown.
    pub family: Option<Family>,
    pub attributes: BTreeMap<String, String>,
    pub variables: BTreeMap<String, String>,
    pub analyzer: Analyzer,
    /// The digest of what the query analyzer does differently, if anything.
    pub asymmetry: Option<u64>,
    /// The digests of the other children, such as a similarity.
    pub plugins: Vec<u64>,
    /// The values of an enum, whose positions the index holds.
    pub enum_values: Option<Arc<[String]>>,
    /// The version of the schema.
    pub version: f32,
}

/// The classes that share their defaults and their structures in the index.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Family {
    String,
    Text,
    SortableText,
    NestPath,
    Bool,
    Enum,
    Trie,
    /// A number of this many bytes.
    Point(u8),
    LatLon,
    PrefixTree,
    /// A prefix tree that also keeps each shape.
    Geometry,
    Collation,
    Vector,
    Binary,
    /// The values are indexed in other fields, or not at all.
    Indirect,
}

impl Family {
    /// Returns the family of one of Solr's classes.
    pub fn of(class: &str) -> Option<Family> {
        Some(match class {
            "StrField" | "UUIDField" => Family::String,
            "TextField" | "PreAnalyzedField" => Family::Text,
            "SortableTextField" => Family::SortableText,
            "NestPathField" => Family::NestPath,
            "BoolField" => Family::Bool,
            "EnumFieldType" => Family::Enum,
            "TrieIntField" | "TrieLongField" | "TrieFloatField" | "TrieDoubleField" | "TrieDateField"
            | "EnumField" => Family::Trie,
            "IntPointField" | "FloatPointField" => Family::Point(4),
            "LongPointField" | "DoublePointField" | "DatePointField" => Family::Point(8),
            "LatLonPointSpatialField" => Family::LatLon,
            "SpatialRecursivePrefixTreeFieldType"
            | "SpatialTermQueryPrefixTreeFieldType"
            | "DateRangeField" => Family::PrefixTree,
            "CollationField" | "ICUCollationField" => Family::Collation,
            "RptWithGeometrySpatialField" => Family::Geometry,
            "DenseVectorField" | "ScalarQuantizedDenseVectorField" | "BinaryQuantizedDenseVectorField" => {
                Family::Vector
            }
            "BinaryField" => Family::Binary,
            "PointType"
            | "LatLonType"
            | "BBoxField"
            | "CurrencyField"
            | "SpatialPointVectorFieldType"
            | "CurrencyFieldType"
            | "RankField"
            | "RandomSortField"
            | "ExternalFileField" => Family::Indirect,
            _ => return None,
        })
    }

    /// Returns whether values are stored as they are, so that the classes of these families can read each other's.
    pub(crate) fn is_textual(self) -> bool {
        matches!(self, Family::String | Family::Text | Family::SortableText)
    }
}

impl Field {
    /// Returns the effective value of a property; it is empty if there is none.
    pub fn property(&self, name: &str) -> &str {
        self.stated(name).unwrap_or(match name {
            "similarityFunction" => "euclidean",
            "vectorEncoding" => "float32",
            "precisionStep" => "8",
            "positionIncrementGap" => "0",
            "maxCharsForDocValues" if self.field_type.family == Some(Family::NestPath) => "-1",
            "maxCharsForDocValues" => "1024",
            "geo" => "true",
            "termPositions" | "termOffsets" | "termPayloads" | "numeric" | "caseLevel" => "false",
            _ => "",
        })
    }

    /// Returns the effective value of a boolean property.
    pub fn is(&self, name: &str) -> bool {
        use Family::{
            Binary, Collation, Geometry, Indirect, NestPath, PrefixTree, SortableText, Text, Vector,
        };

        if let Some(value) = self.stated(name) {
            return value.eq_ignore_ascii_case("true");
        }
        let version = self.field_type.version;
        match (name, self.field_type.family) {
            ("stored", Some(NestPath)) => false,
            ("indexed" | "stored", _) => true,
            ("multiValued", _) => version < 1.1,
            ("useDocValuesAsStored", _) => version >= 1.6,
            ("uninvertible", _) => version < 1.7,
            ("docValues", Some(SortableText | NestPath)) => true,
            ("docValues", Some(Text | PrefixTree | Geometry | Vector | Binary | Indirect)) => false,
            ("docValues", _) => version >= 1.7,
            ("omitNorms" | "omitTermFreqAndPositions", Some(PrefixTree | Geometry | NestPath)) => true,
            ("omitNorms" | "omitTermFreqAndPositions", Some(Text | SortableText))
            | ("omitNorms", Some(Collation)) => false,
            ("omitNorms", _) => version > 1.4,
            ("omitTermFreqAndPositions", _) => version > 1.1,
            _ => false,
        }
    }

    /// Returns whether the field's values reach the index at all.
    pub fn is_written(&self) -> bool {
        self.is("indexed") || self.is("stored") || self.is("docValues") || self.form().is_err()
    }

    /// Returns whether Solr refuses documents without this field.
    pub(crate) fn is_required(&self) -> bool {
        self.is("required") && self.stated("default").is_none()
    }

    /// Returns whether a search can return the field's values.
    pub(crate) fn is_retrievable(&self) -> bool {
        self.is("stored") || (self.is("docValues") && self.is("useDocValuesAsStored"))
    }

    /// Returns the attributes that decide the form, and whose values a node can override with a property.
    pub(crate) fn assumed(&self) -> impl Iterator<Item = &str> {
        let inherited = self
            .field_type
            .variables
            .keys()
            .filter(|name| !self.attributes.contains_key(*name));
        self.variables
            .keys()
            .chain(inherited)
            .map(String::as_str)
            .filter(|name| decides_form(name))
    }

    /// Returns `Int`, `Long`, `Float`, `Double` or `Date` for a Trie or Point class.
    pub fn number(&self) -> Option<&str> {
        self.field_type.family?;
        let class = self.field_type.class.strip_suffix("Field")?;
        class.strip_prefix("Trie").or(class.strip_suffix("Point"))
    }

    /// Returns whether Solr can sort and facet on this field.
    pub(crate) fn can_sort(&self) -> bool {
        self.is("docValues") || (self.is("indexed") && self.is("uninvertible"))
    }

    /// Returns the field's form in the index, or why it is unknown.
    pub fn form(&self) -> Result<Form, &'static str> {
        // The form is the set of structures that Lucene keeps for the field. It is unknown if a
        // `${property}`, which has no default, is in a deciding attribute or in the schema's version
        // (NaN).

        let mut attributes = self.attributes.iter().chain(&self.field_type.attributes);
        if self.field_type.version.is_nan()
            || attributes.any(|(name, value)| value.contains("${") && decides_form(name))
        {
            return Err("depends on a ${property}");
        }
        let Some(family) = self.field_type.family else {
            return Err(if self.field_type.class.is_empty() {
                "has an undefined type"
            } else {
                "has a custom or unknown class"
            });
        };

        let form = Form {
            doc_values: self.doc_values(family),
            ..Form::default()
        };
        if !self.is("indexed") {
            return Ok(form);
        }
        // A family groups the classes with the same structures. Point and LatLon fields are indexed as
        // points, and the families of the last arm as terms.
        Ok(match family {
            Family::Vector | Family::Binary | Family::Indirect => form,
            Family::Point(point_bytes) => Form {
                point_dimensions: 1,
                point_bytes,
                ..form
            },
            Family::LatLon => Form {
                point_dimensions: 2,
                point_bytes: 4,
                ..form
            },
            _ => Form {
                postings: self.postings(),
                has_norms: !self.is("omitNorms"),
                has_term_vectors: self.is("termVectors")
                    && !matches!(family, Family::Trie | Family::PrefixTree | Family::Geometry),
                ..form
            },
        })
    }

    /// Returns the attributes of the field and its type, apart from their names.
    pub(crate) fn stated_attributes(&self) -> BTreeMap<&String, &String> {
        let all = self.field_type.attributes.iter().chain(&self.attributes);
        all.filter(|(name, _)| !matches!(name.as_str(), "name" | "type" | "class"))
            .collect()
    }

    fn stated(&self, name: &str) -> Option<&str> {
        self.attributes
            .get(name)
            .or_else(|| self.field_type.attributes.get(name))
            .map(String::as_str)
    }

    fn postings(&self) -> Postings {
        if self.is("omitTermFreqAndPositions") {
            Postings::Documents
        } else if self.is("omitPositions") {
            Postings::Frequencies
        } else if self.is("storeOffsetsWithPositions") {
            Postings::Offsets
        } else {
            Postings::Positions
        }
    }

    fn doc_values(&self, family: Family) -> DocValues {
        if family == Family::Geometry && self.is("indexed") {
            return DocValues::Binary;
        }
        if !self.is("docValues") {
            return DocValues::None;
        }
        match (family, self.is("multiValued")) {
            (Family::Indirect, _) => DocValues::None,
            (Family::Binary, _) => DocValues::Binary,
            (Family::LatLon, _) | (Family::Point(_) | Family::Enum, true) => DocValues::SortedNumeric,
            (Family::Point(_) | Family::Enum | Family::Trie, false) => DocValues::Numeric,
            (_, true) => DocValues::SortedSet,
            (_, false) => DocValues::Sorted,
        }
    }
}

fn decides_form(attribute: &str) -> bool {
    FORM_PROPERTIES.contains(&attribute)
        || VECTOR_PROPERTIES.contains(&attribute)
        || matches!(
            attribute,
            "type" | "class" | "version" | "enumName" | "enumsConfig"
        )
}
