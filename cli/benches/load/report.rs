//! Prints figures as a table for people, or as one JSON object for programs.

use serde::Serialize;
use std::fmt;

/// A bound that a measured figure should satisfy.
#[derive(Debug, Clone, Copy, PartialEq, Serialize)]
#[serde(rename_all = "snake_case")]
pub enum FigureTarget {
    /// An inclusive lower bound.
    AtLeast(f64),
    /// An inclusive upper bound.
    AtMost(f64),
}

impl FigureTarget {
    fn met(self, value: f64) -> bool {
        match self {
            Self::AtLeast(limit) => value >= limit,
            Self::AtMost(limit) => value <= limit,
        }
    }
}

impl fmt::Display for FigureTarget {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let (sign, limit) = match self {
            Self::AtLeast(limit) => (">=", limit),
            Self::AtMost(limit) => ("<=", limit),
        };
        write!(f, "{sign} {}", (limit * 100.0).round() / 100.0)
    }
}

/// One measured figure: its median, minimum and maximum over all rounds.
#[derive(Debug, Clone, PartialEq, Serialize)]
pub struct BenchFigure {
    section: &'static str,
    name: String,
    median: f64,
    least: f64,
    most: f64,
    rounds: usize,
    unit: &'static str,
    target: Option<FigureTarget>,
    met: Option<bool>,
}

/// All figures of a run, in the order in which they were measured.
#[derive(Debug, Clone, PartialEq, Default, Serialize)]
pub struct BenchReport {
    notes: Vec<String>,
    figures: Vec<BenchFigure>,
}

impl BenchReport {
    /// Adds a note on the conditions of the measurement.
    pub fn note(&mut self, note: impl Into<String>) {
        self.notes.push(note.into());
    }

    /// Adds a figure measured once or in several rounds.
    pub fn add(
        &mut self,
        section: &'static str,
        name: impl Into<String>,
        rounds: &[f64],
        unit: &'static str,
    ) {
        self.push(section, name.into(), rounds, unit, None);
    }

    /// Adds a figure whose median is checked against `target`.
    pub fn judge(
        &mut self,
        section: &'static str,
        name: impl Into<String>,
        rounds: &[f64],
        unit: &'static str,
        target: FigureTarget,
    ) {
        self.push(section, name.into(), rounds, unit, Some(target));
    }

    fn push(
        &mut self,
        section: &'static str,
        name: String,
        rounds: &[f64],
        unit: &'static str,
        target: Option<FigureTarget>,
    ) {
        let median = median(rounds);
        self.figures.push(BenchFigure {
            section,
            name,
            median,
            least: rounds.iter().copied().fold(f64::INFINITY, f64::min),
            most: rounds.iter().copied().fold(f64::NEG_INFINITY, f64::max),
            rounds: rounds.len(),
            unit,
            target,
            met: target.map(|target| target.met(median)),
        });
    }

    /// Prints the report as JSON or as tables.
    #[expect(clippy::print_stdout, reason = "a benchmark reports to a person")]
    pub fn print(&self, json: bool) {
        if json {
            println!("{}", serde_json::to_string_pretty(self).unwrap());
        } else {
            println!("{self}");
        }
    }
}

/// Returns the median: the lower middle value for an even count, and NaN for no values.
pub fn median(values: &[f64]) -> f64 {
    let mut sorted = values.to_vec();
    sorted.sort_by(f64::total_cmp);
    sorted
        .get(sorted.len().saturating_sub(1) / 2)
        .copied()
        .unwrap_or(f64::NAN)
}

impl fmt::Display for BenchReport {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        self.notes
            .iter()
            .try_for_each(|note| writeln!(f, "{note}"))?;
        let mut section = "";
        for figure in &self.figures {
            if figure.section != section {
                section = figure.section;
                writeln!(f, "\n{section}")?;
            }
            write!(
                f,
                "  {:<58} {:>12} {:<12}",
                figure.name,
                RoundedNumber(figure.median),
                figure.unit
            )?;
            if figure.rounds > 1 {
                write!(
                    f,
                    " ({} to {})",
                    RoundedNumber(figure.least),
                    RoundedNumber(figure.most)
                )?;
            }
            if let (Some(target), Some(met)) = (figure.target, figure.met) {
                write!(f, "  {target}: {}", if met { "met" } else { "MISSED" })?;
            }
            writeln!(f)?;
        }
        Ok(())
    }
}

/// Displays a number with about three significant digits.
struct RoundedNumber(f64);

impl fmt::Display for RoundedNumber {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let text = match self.0.abs() {
            size if size >= 100.0 => format!("{:.0}", self.0),
            size if size >= 10.0 => format!("{:.1}", self.0),
            _ => format!("{:.2}", self.0),
        };
        f.pad(&text)
    }
}
