//! A property's value, as JSON in ZooKeeper can hold it.
//!
//! Python's values (long, tuple, byte string) exist in `expression` only and become these when a file
//! is read.

use crate::Text;

/// A property's value.
///
/// Equality is semantic: 1 and 1.0 differ, all NaNs are equal, and the order of an object's keys does not matter.
#[derive(Clone, Debug)]
pub enum Value {
    /// JSON null, Python's None.
    Null,
    /// JSON true or false.
    Bool(bool),
    Int(i64),
    /// An integer outside of 64 bits: canonical decimal digits with an optional `-`. In a verbatim value, also
    /// any other number that would be written differently.
    BigInt(Box<str>),
    /// A floating-point number; infinities and NaN come from other writers only.
    Float(f64),
    String(Text),
    /// A byte string: only ever the value of a property named `string_value` that came from a file or from raw
    /// node data; it makes a lone `string_value` storable.
    Bytes(Box<[u8]>),
    /// JSON array.
    Array(Vec<Value>),
    /// JSON object: keys are unique and sorted by code points, except in a verbatim value.
    Object(Vec<(Text, Value)>),
}

impl Value {
    /// Returns the text of a string or a byte string, if it is valid UTF-8.
    pub fn as_text(&self) -> Option<&str> {
        match self {
            Value::String(text) => text.as_str(),
            Value::Bytes(bytes) => std::str::from_utf8(bytes).ok(),
            _ => None,
        }
    }
}

impl PartialEq for Value {
    fn eq(&self, other: &Value) -> bool {
        match (self, other) {
            (Value::Null, Value::Null) => true,
            (Value::Bool(left), Value::Bool(right)) => left == right,
            (Value::Int(left), Value::Int(right)) => left == right,
            (Value::BigInt(left), Value::BigInt(right)) => left == right,
            (Value::Float(left), Value::Float(right)) => {
                left.to_bits() == right.to_bits() || (left.is_nan() && right.is_nan())
            }
            (Value::String(left), Value::String(right)) => left == right,
            (Value::Bytes(left), Value::Bytes(right)) => left == right,
            (Value::Array(left), Value::Array(right)) => left == right,
            (Value::Object(left), Value::Object(right)) => left == right,
            _ => false,
        }
    }
}

impl Eq for Value {}
