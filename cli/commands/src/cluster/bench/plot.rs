//! Plots latency by percentile as an SVG, with one line for each kind of request.

use super::report::RateReport;
use hdrhistogram::Histogram;
use plotters::prelude::*;
use std::error::Error;
use std::path::Path;
use terminal::failure::CommandFailure;

/// Width and height of the latency plot in pixels.
const SIZE: (u32, u32) = (880, 520);
/// The right end of the latency plot's x axis: the slowest request in 100,000, or the 99.999th
/// percentile.
const ONE_OF_MAX: f64 = 100_000.0;
/// Number of points on each curve of the latency plot.
const POINTS: u32 = 200;
/// Colours of the latency plot's curves, one per kind of request. They repeat if there are more
/// kinds.
const COLORS: [RGBColor; 6] = [
    RGBColor(20, 90, 180),
    RGBColor(200, 90, 40),
    RGBColor(60, 140, 70),
    RGBColor(140, 70, 160),
    RGBColor(120, 120, 120),
    RGBColor(190, 150, 20),
];

/// Draws the latencies of a run to a file.
///
/// # Errors
///
/// [`CommandFailure::Failed`] if the file cannot be written.
pub(crate) fn draw(run: &RateReport, path: &Path) -> Result<(), CommandFailure> {
    drawn(run, path)
        .map_err(|error| CommandFailure::Failed(format!("cannot draw {}: {error}", path.display())))
}

fn drawn(run: &RateReport, path: &Path) -> Result<(), Box<dyn Error>> {
    let root = SVGBackend::new(path, SIZE).into_drawing_area();
    root.fill(&WHITE)?;
    let lines: Vec<_> = run
        .requests
        .iter()
        .map(|requests| (&requests.kind, points(&requests.latency_us)))
        .collect();
    let all = || {
        lines
            .iter()
            .flat_map(|(_, points)| points)
            .map(|(_, ms)| *ms)
    };
    let least = all().fold(f64::INFINITY, f64::min).min(1.0);
    let most = all().fold(1.0, f64::max);
    let mut chart = ChartBuilder::on(&root)
        .caption(
            format!("Latency at {} requests a second", run.rate),
            ("sans-serif", 20),
        )
        .margin(24)
        .x_label_area_size(44)
        .y_label_area_size(70)
        .build_cartesian_2d(
            (1.0..ONE_OF_MAX).log_scale(),
            (least..most * 1.2).log_scale(),
        )?;
    chart
        .configure_mesh()
        .x_label_formatter(&|one_of| percentile(*one_of))
        .y_label_formatter(&|ms| format!("{ms}"))
        .x_desc("percentile")
        .y_desc("ms since the request's scheduled start")
        .draw()?;
    for ((kind, points), color) in lines.into_iter().zip(COLORS.iter().cycle()) {
        let drawn = chart
            .draw_series(LineSeries::new(points, color.stroke_width(2)))?
            .label(kind);
        drawn.legend(|(x, y)| PathElement::new([(x, y), (x + 24, y)], color.stroke_width(2)));
    }
    let corner = SeriesLabelPosition::UpperLeft;
    chart
        .configure_series_labels()
        .position(corner)
        .background_style(WHITE)
        .border_style(BLACK)
        .draw()?;
    Ok(root.present()?)
}

/// Returns the points `(n, latency in ms)` for the slowest request in `n`. `n` grows on a log
/// scale, and never exceeds the number of requests.
#[expect(
    clippy::cast_precision_loss,
    reason = "requests and microseconds are far below 2^53"
)]
fn points(latency_us: &Histogram<u64>) -> Vec<(f64, f64)> {
    let one_of = (0..=POINTS).map(|point| ONE_OF_MAX.powf(f64::from(point) / f64::from(POINTS)));
    let known = one_of.take_while(|one_of| *one_of <= latency_us.len() as f64);
    known
        .map(|one_of| {
            (
                one_of,
                latency_us.value_at_quantile(1.0 - 1.0 / one_of).max(1) as f64 / 1e3,
            )
        })
        .collect()
}

/// Formats "the slowest in `one_of`" as a percentile: 100 becomes "99 %".
fn percentile(one_of: f64) -> String {
    format!("{} %", (1e6 * (100.0 - 100.0 / one_of)).round() / 1e6)
}
