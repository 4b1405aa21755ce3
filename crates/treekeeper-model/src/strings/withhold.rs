//! The removal of everything that can quote the data of znodes, for a reader who may not see that data.
//!
//! A conflict quotes it, and so can the output of any program that has read it: a health check, a command, Solr or an
//! agent's check. A field's type therefore decides: any text is withheld, unless its field is marked `#[public]`.

use std::collections::BTreeMap;
use std::sync::Arc;

use jiff::Timestamp;
pub use treekeeper_derive::Withhold;

use crate::{Phrase, SpanKind};

/// The text in place of a cause.
pub const WITHHELD: &str = "the cause is shown only with a token";

/// A value that can lose everything that may quote the data of znodes.
pub trait Withhold: Sized {
    /// Removes or replaces all of that.
    fn withhold(&mut self);

    /// Does the same for each item of a list.
    fn withhold_all(items: &mut Vec<Self>) {
        items.iter_mut().for_each(Self::withhold);
    }

    /// Returns the value without all of that.
    #[must_use]
    fn withheld(mut self) -> Self {
        self.withhold();
        self
    }
}

impl Withhold for String {
    fn withhold(&mut self) {
        WITHHELD.clone_into(self);
    }

    fn withhold_all(lines: &mut Vec<String>) {
        lines.clear();
    }
}

impl Withhold for Phrase {
    fn withhold(&mut self) {
        *self = self.replacing(|_, span| (*span == SpanKind::Quotation).then(|| Phrase::quotation(WITHHELD)));
    }
}

/// Declares the types that cannot hold a text.
macro_rules! public_types {
    ($($name:ty),*) => {
        $(impl crate::Withhold for $name {
            fn withhold(&mut self) {}
        })*
    };
}
pub(crate) use public_types;

public_types!(bool, i32, i64, u32, u64, usize, Timestamp);

impl<T: Withhold> Withhold for Option<T> {
    fn withhold(&mut self) {
        self.iter_mut().for_each(T::withhold);
    }
}

impl<T: Withhold> Withhold for Vec<T> {
    fn withhold(&mut self) {
        T::withhold_all(self);
    }
}

impl<K, V> Withhold for BTreeMap<K, V> {
    fn withhold(&mut self) {
        self.clear();
    }
}

impl<T: Withhold> Withhold for Box<T> {
    fn withhold(&mut self) {
        T::withhold(self);
    }
}

impl<T: Withhold + Clone> Withhold for Arc<T> {
    fn withhold(&mut self) {
        Arc::make_mut(self).withhold();
    }
}

impl<A: Withhold, B: Withhold> Withhold for (A, B) {
    fn withhold(&mut self) {
        self.0.withhold();
        self.1.withhold();
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::phrase;

    #[derive(Debug, Withhold)]
    enum Step {
        #[public]
        Named(#[expect(dead_code, reason = "only printed")] String),
        Failed {
            #[public]
            #[expect(dead_code, reason = "only printed")]
            name: String,
            count: u32,
            output: Option<String>,
            lines: Vec<String>,
        },
    }

    #[test]
    fn only_marked_texts_stay() {
        let failed = Step::Failed {
            name: "reload".into(),
            count: 2,
            output: Some("data".into()),
            lines: vec!["data".into()],
        };
        let steps = vec![Step::Named("check".into()), failed].withheld();
        insta::assert_snapshot!(format!("{steps:?}"), @r#"[Named("check"), Failed { name: "reload", count: 2, output: Some("the cause is shown only with a token"), lines: [] }]"#);

        let sentence = phrase!("it failed: {}", Phrase::quotation("data")).withheld();
        assert_eq!(sentence, "it failed: the cause is shown only with a token");
    }
}
