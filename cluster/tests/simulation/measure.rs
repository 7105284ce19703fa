//! The measurements by which a simulated run is judged.

/// One machine's declaration that another is down.
#[derive(Clone, Copy, Debug)]
pub(crate) struct DownVerdict {
    /// The time of the verdict, in microseconds since the start.
    pub(crate) at: u64,
    /// The machine that gives the verdict.
    pub(crate) by: usize,
    /// The machine that is declared down.
    pub(crate) about: usize,
    /// Whether that machine was running at that moment.
    pub(crate) running: bool,
}

/// The counters and verdicts of a run.
#[derive(Debug, Default)]
pub(crate) struct GossipMeasures {
    /// How long machines ran, summed, in microseconds.
    pub(crate) machine_us: u64,
    /// Packets sent.
    pub(crate) packets: u64,
    /// Bytes sent, including seals.
    pub(crate) bytes: u64,
    /// Number of times that a machine moved to a new generation, as after being declared down.
    pub(crate) renewals: u64,
    /// All verdicts since they were last taken.
    pub(crate) verdicts: Vec<DownVerdict>,
}

impl GossipMeasures {
    pub(crate) fn verdict(&mut self, at: u64, by: usize, about: usize, running: bool) {
        self.verdicts.push(DownVerdict {
            at,
            by,
            about,
            running,
        });
    }

    /// The hours that machines ran, summed.
    pub(crate) fn node_hours(&self) -> f64 {
        self.machine_us as f64 / 3.6e9
    }
}

/// Returns the quantile `per_mille / 1000` of `values`, sorting them in place.
pub(crate) fn percentile(values: &mut [u64], per_mille: usize) -> u64 {
    values.sort_unstable();
    let rank = (values.len() * per_mille).div_ceil(1000).max(1);
    values[rank - 1]
}
