//! Parses a node's `/metrics`: as much of the text format as the doctor needs.

/// The metric series scraped from one node.
#[derive(Clone, Debug, Default)]
pub(super) struct ScrapedMetrics {
    series: Vec<MetricSeries>,
    /// True if the node required an access key, so that only its readiness is known.
    pub(super) needs_key: bool,
}

/// One time series from a node's `/metrics`, with its value.
#[derive(Clone, Debug)]
struct MetricSeries {
    name: String,
    labels: String,
    value: f64,
}

impl ScrapedMetrics {
    /// Reads the text format of Prometheus, version 0.0.4, without timestamps. Lines that hold no
    /// series are skipped.
    pub(super) fn parse(text: &str) -> Self {
        let series = |line: &str| {
            let (series, value) = line.rsplit_once(' ').filter(|_| !line.starts_with('#'))?;
            let (name, labels) = series.split_once('{').unwrap_or((series, ""));
            let labels = labels.trim_end_matches('}').to_owned();
            Some(MetricSeries {
                name: name.to_owned(),
                labels,
                value: value.parse().ok()?,
            })
        };
        Self {
            series: text.lines().filter_map(series).collect(),
            needs_key: false,
        }
    }

    /// Builds metrics that hold only the readiness, which a node reports without an access key.
    pub(super) fn without_key(is_ready: bool) -> Self {
        Self {
            needs_key: true,
            ..Self::parse(&format!("stemedb_ready {}", u8::from(is_ready)))
        }
    }

    /// The labels and values of all series of a metric.
    pub(super) fn all<'a>(&'a self, name: &'a str) -> impl Iterator<Item = (&'a str, f64)> {
        self.series
            .iter()
            .filter(move |series| series.name == name)
            .map(|series| (series.labels.as_str(), series.value))
    }

    /// The greatest value of a metric; `None` if it has no series.
    pub(super) fn greatest(&self, name: &str) -> Option<f64> {
        self.all(name).map(|(_, value)| value).reduce(f64::max)
    }

    /// Estimates the quantile `share` of an unlabelled histogram, as the upper bound of its bucket.
    /// `None` with fewer than `least` observations.
    pub(super) fn quantile(&self, name: &str, share: f64, least: f64) -> Option<f64> {
        let count = self
            .greatest(&format!("{name}_count"))
            .filter(|count| *count >= least)?;
        let buckets = format!("{name}_bucket");
        let bound = |labels: &str| {
            labels
                .strip_prefix("le=\"")?
                .strip_suffix('"')?
                .parse::<f64>()
                .ok()
        };
        let within = self
            .all(&buckets)
            .filter(|(_, below)| *below >= count * share);
        within
            .filter_map(|(labels, _)| bound(labels))
            .reduce(f64::min)
    }
}

#[test]
fn series_labels_and_quantiles_are_read() {
    let text = "# TYPE a gauge\na 3\nb{peer=\"x\"} 0.5\nb{peer=\"y\"} 2\nno \
                number\nh_bucket{le=\"0.01\"} 90\nh_bucket{le=\"0.1\"} 99\nh_bucket{le=\"+Inf\"} \
                100\nh_sum 1\nh_count 100\n";
    let scrape = ScrapedMetrics::parse(text);
    assert_eq!(
        (
            scrape.greatest("a"),
            scrape.greatest("b"),
            scrape.greatest("c")
        ),
        (Some(3.0), Some(2.0), None)
    );
    assert_eq!(
        scrape
            .all("b")
            .map(|(labels, _)| labels)
            .collect::<Vec<_>>(),
        ["peer=\"x\"", "peer=\"y\""]
    );
    assert_eq!(
        (
            scrape.quantile("h", 0.5, 1.0),
            scrape.quantile("h", 0.99, 1.0)
        ),
        (Some(0.01), Some(0.1))
    );
    assert_eq!(
        (
            scrape.quantile("h", 1.0, 1.0),
            scrape.quantile("h", 0.5, 101.0)
        ),
        (Some(f64::INFINITY), None)
    );
}
