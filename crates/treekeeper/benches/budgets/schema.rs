//! The growth of the comparison of two Solr schemas, from their bytes to the findings.

use treekeeper_model::{SecretPaths, ZnodePath};
use treekeeper_solr::{FileSet, SchemaCheck};

use crate::Options;
use crate::measure::{Budget, Report, Samples, timed};

const FIELDS: usize = 5_000;
const FEWER_FIELDS: usize = FIELDS / 4;

/// Measures a change of the class of every tenth field, in a schema and in one of four times its size.
pub fn measure(options: &Options, report: &mut Report) {
    let turn = |_| (compare(FIELDS), compare(FEWER_FIELDS));
    let (large, small): (Vec<f64>, Vec<f64>) = (0..options.often().runs).map(turn).unzip();
    let [large, small] = [large, small].map(Samples::new);
    report.add(
        &format!("compare schemas of {FIELDS} fields"),
        large.ms(),
        format!("{FEWER_FIELDS} fields: {}", small.ms()),
        large.median() / small.median(),
        Budget::AtMost(5.0),
    );
}

/// Returns the seconds that one comparison takes.
fn compare(fields: usize) -> f64 {
    let [before, after] = ["Int", "Long"].map(|number| configset(number, fields));
    let path = ZnodePath::fixed("/configs/shop");
    let (seconds, findings) =
        timed(|| SchemaCheck::new(&path, &before, &after, &SecretPaths::default()).findings(None));
    assert_eq!(findings[0].fields.len(), fields / 10);
    seconds
}

fn configset(number: &str, fields: usize) -> FileSet {
    let mut schema = format!(
        "<schema version='1.7'><fieldType name='number' class='solr.{number}PointField'/>\
         <fieldType name='text' class='solr.TextField'><analyzer><tokenizer name='standard'/></analyzer></fieldType>"
    );
    for field in 0..fields {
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
