//! The metrics of several clusters and stages at one scrape.
//!
//! OpenMetrics allows each family only once, and a caller sees only some clusters. So each scrape gathers the samples
//! by the name of their family.

use std::collections::BTreeMap;
use std::fmt;

use prometheus_client::collector::Collector;
use prometheus_client::encoding::DescriptorEncoder;
use prometheus_client::metrics::MetricType;
use prometheus_client::metrics::gauge::ConstGauge;
use prometheus_client::registry::Metric;

/// The samples of a scrape, by the name of their family.
#[derive(Debug, Default)]
pub(crate) struct Samples(BTreeMap<&'static str, SampleFamily>);

/// Adds the samples of one cluster or stage, each with the label that names it.
pub(crate) struct Sampler<'a> {
    samples: &'a mut Samples,
    owner: Option<(&'static str, &'a str)>,
}

#[derive(Debug)]
struct SampleFamily {
    help: &'static str,
    kind: MetricType,
    members: Vec<(Labels, Box<dyn Metric>)>,
}

type Labels = Vec<(&'static str, String)>;

impl Samples {
    /// Returns a sampler that adds this label, if any, to its samples.
    pub fn of<'a>(&'a mut self, owner: Option<(&'static str, &'a str)>) -> Sampler<'a> {
        Sampler { samples: self, owner }
    }
}

impl Sampler<'_> {
    /// Adds a metric with these labels to a family.
    pub fn add(
        &mut self,
        name: &'static str,
        help: &'static str,
        labels: &[(&'static str, &str)],
        metric: impl Metric,
    ) {
        let family = self.samples.0.entry(name).or_insert(SampleFamily {
            help,
            kind: metric.metric_type(),
            members: Vec::new(),
        });
        let labels = self.owner.iter().chain(labels);
        let labels = labels.map(|&(key, value)| (key, value.to_owned())).collect();
        family.members.push((labels, Box::new(metric)));
    }

    /// Adds a gauge without labels of its own.
    pub fn gauge(&mut self, name: &'static str, help: &'static str, value: impl TryInto<i64>) {
        self.add(name, help, &[], gauge(value));
    }
}

impl Collector for Samples {
    fn encode(&self, mut encoder: DescriptorEncoder) -> fmt::Result {
        for (name, family) in &self.0 {
            let help = format!("{}.", family.help);
            let mut encoder = encoder.encode_descriptor(name, &help, None, family.kind)?;
            for (labels, metric) in &family.members {
                metric.encode(encoder.encode_family(labels)?)?;
            }
        }
        Ok(())
    }
}

/// Returns a gauge with this count or truth value.
pub(crate) fn gauge(value: impl TryInto<i64>) -> ConstGauge {
    ConstGauge::new(value.try_into().unwrap_or(i64::MAX))
}
