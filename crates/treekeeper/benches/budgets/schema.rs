//! The comparison of two Solr schemas with 5,000 fields, from their bytes to the findings.

use treekeeper_model::{SecretPaths, ZnodePath};
use treekeeper_sync::solr::{FileSet, SchemaCheck};

use crate::Options;
use crate::measure::{Budget, Report, Samples, timed};

const FIELDS: usize = 5_000;
const SECONDS_MAX: f64 = 0.05;

/// Measures a change of the class of every tenth field.
pub fn measure(options: &Options, report: &mut Report) {
    let [before, after] = ["Int", "Long"].map(configset);
    let compare = || {
        SchemaCheck::new(
            &ZnodePath::fixed("/configs/shop"),
            &before,
            &after,
            &SecretPaths::default(),
        )
        .findings(None)
    };
    assert_eq!(compare()[0].fields.len(), FIELDS / 10);
    let ours = Samples::new((0..options.runs).map(|_| timed(compare).0).collect());
    report.add(
        "compare schemas of 5,000 fields",
        ours.ms(),
        "50 ms".to_owned(),
        ours.median() / SECONDS_MAX,
        Budget::AtMost(1.0),
    );
}

fn configset(number: &str) -> FileSet {
    let mut schema = format!(
        "<schema version='1.7'><fieldType name='number' class='solr.{number}PointField'/>\
         <fieldType name='text' class='solr.TextField'><analyzer><tokenizer name='standard'/></analyzer></fieldType>"
    );
    for field in 0..FIELDS {
        let kind = if field % 10 == 0 { "number" } else { "text" };
        schema += &format!("<field name='field_{field}' type='{kind}' indexed='true' stored='true'/>\n");
    }
    let files = [
        ("schema.xml", schema + "</schema>"),
        ("solrconfig.xml", "<config/>".to_owned()),
    ];
    FileSet(
        files
            .map(|(name, text)| (name.to_owned(), text.into_bytes().into()))
            .into(),
    )
}
