//! Times, how they are printed, and the table of budgets.
//!
//! Measures nothing by itself and knows nothing of ZooKeeper.

use std::fmt;
use std::time::Instant;

/// Several measurements, sorted.
#[derive(Clone, Debug)]
pub struct Samples(Vec<f64>);

impl Samples {
    /// Returns samples of any unit; `values` must not be empty.
    pub fn new(mut values: Vec<f64>) -> Samples {
        assert!(!values.is_empty(), "something was measured");
        values.sort_by(f64::total_cmp);
        Samples(values)
    }

    /// Returns the median.
    pub fn median(&self) -> f64 {
        self.0[self.0.len() / 2]
    }

    /// Returns the value that this share of the samples, from 0 to 1, doesn't exceed.
    pub fn quantile(&self, share: f64) -> f64 {
        let last = self.0.len() - 1;
        self.0[((share * self.0.len() as f64).ceil() as usize).clamp(1, last + 1) - 1]
    }

    /// Returns `12.3 (11.0-14.2)`: the median, the minimum and the maximum.
    pub fn text(&self, scale: f64, digits: usize) -> String {
        let [median, min, max] =
            [self.median(), self.0[0], self.0[self.0.len() - 1]].map(|value| value * scale);
        format!("{median:.digits$} ({min:.digits$}-{max:.digits$})")
    }

    /// Returns the samples, in seconds, as milliseconds.
    pub fn ms(&self) -> String {
        format!("{} ms", self.text(1e3, usize::from(self.median() < 0.02)))
    }
}

/// Returns how many seconds `work` took, and what it returned.
pub fn timed<T>(work: impl FnOnce() -> T) -> (f64, T) {
    let begin = Instant::now();
    let result = work();
    (begin.elapsed().as_secs_f64(), result)
}

/// The bound of a result. Lower is always better.
#[derive(Clone, Copy, Debug)]
pub enum Budget {
    AtMost(f64),
    /// For comparison only.
    None,
}

impl Budget {
    /// Returns the bound of the ratio of times for a work that must be this many times as fast as its baseline.
    pub fn times_as_fast(factor: f64) -> Budget {
        Budget::AtMost(1.0 / factor)
    }

    /// Returns whether a result is within the bound.
    pub fn is_met(self, value: f64) -> bool {
        match self {
            Budget::AtMost(bound) => value <= bound,
            Budget::None => true,
        }
    }
}

impl fmt::Display for Budget {
    fn fmt(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Budget::AtMost(bound) => write!(formatter, "<= {}", (bound * 1e3).round() / 1e3),
            Budget::None => formatter.write_str("-"),
        }
    }
}

/// A line of the table.
struct Row {
    work: String,
    ours: String,
    baseline: String,
    ratio: f64,
    budget: Budget,
}

/// All measurements.
#[derive(Default)]
pub struct Report(Vec<Row>);

impl Report {
    /// Adds a line whose `ratio` is checked against the budget.
    pub fn add(&mut self, work: &str, ours: String, baseline: String, ratio: f64, budget: Budget) {
        let row = Row {
            work: work.to_owned(),
            ours,
            baseline,
            ratio,
            budget,
        };
        // The table comes at the end, minutes later.
        eprintln!("{row}");
        self.0.push(row);
    }

    /// Returns all lines as JSON; `about` describes the run.
    pub fn json(&self, about: serde_json::Value) -> serde_json::Value {
        let row = |row: &Row| {
            let (kind, bound) = match row.budget {
                Budget::AtMost(bound) => (Some("at most"), Some(bound)),
                Budget::None => (None, None),
            };
            serde_json::json!({
                "work": row.work,
                "ours": row.ours,
                "baseline": row.baseline,
                "ratio": (!row.ratio.is_nan()).then_some(row.ratio),
                "budget": kind,
                "bound": bound,
                "passed": kind.map(|_| row.budget.is_met(row.ratio)),
            })
        };
        let rows: Vec<_> = self.0.iter().map(row).collect();
        serde_json::json!({ "about": about, "rows": rows })
    }

    /// Returns how many budgets were missed.
    pub fn missed(&self) -> usize {
        self.0.iter().filter(|row| !row.budget.is_met(row.ratio)).count()
    }
}

impl fmt::Display for Report {
    fn fmt(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
        writeln!(formatter, "| work | ours | baseline | ratio | budget | |")?;
        writeln!(formatter, "| --- | --- | --- | --- | --- | --- |")?;
        self.0.iter().try_for_each(|row| writeln!(formatter, "{row}"))
    }
}

impl fmt::Display for Row {
    fn fmt(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
        let Row {
            work,
            ours,
            baseline,
            ratio,
            budget,
        } = self;
        let verdict = match budget {
            Budget::None => "",
            budget if budget.is_met(*ratio) => "pass",
            _ => "**FAIL**",
        };
        let ratio = if ratio.is_nan() {
            "-".to_owned()
        } else {
            format!("{ratio:.2}")
        };
        write!(
            formatter,
            "| {work} | {ours} | {baseline} | {ratio} | {budget} | {verdict} |"
        )
    }
}
