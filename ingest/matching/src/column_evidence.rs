//! Measures how alike the values of two columns are in rows that match.

use crate::comparison::{RowComparer, RunningSum};
use crate::kinds::ColumnKind;
use crate::layout::ColumnPair;
use crate::table::TableCell;
use crate::words::hash;
use std::collections::{BTreeMap, BTreeSet};

/// Maximum pairs of rows of two sources that are sampled.
const SAMPLE_ROWS: usize = 500;
/// Approximate limit on the pairs of values that are compared.
const SAMPLE_VALUES: usize = 300_000;
/// Minimum mean similarity at which two columns count as having nearly the same values.
const ALIKE_VALUES: f32 = 0.6;
/// Log-odds difference between unrelated and equal column names. It falls as more values are
/// compared, by `NAME_SHARE_LOST` at most.
const NAME_SLOPE: f32 = 10.0;
const NAME_SHARE_LOST: f32 = 0.6;
/// Log-odds difference between values that agree only by chance and equal values.
const VALUES_SLOPE: f32 = 12.0;
/// The level of agreement, from chance (0) to equal (1), that is no evidence either way.
const VALUES_NEUTRAL: f32 = 0.25;
/// Two columns' agreement is scaled by the gap between chance agreement and 1. This constant widens
/// the gap, so that a small one (as with years) does not inflate the score.
const ROOM_MIN: f32 = 0.15;
/// Number of compared values at which their evidence gets half its full weight.
const HALF_TRUSTED_VALUES: usize = 3;
/// Minimum values compared before two columns, even of the same name, can count as unrelated. Their
/// similarity must also be below chance plus `UNRELATED_LEAD`.
const UNRELATED_COUNT_MIN: usize = 8;
const UNRELATED_LEAD: f32 = 0.05;

/// How alike the values of two columns are.
#[derive(Clone, Copy, Default)]
pub(crate) struct ColumnEvidence {
    in_twins: RunningSum,
    /// Similarity of the numbers in matching rows, without unit conversion.
    as_written: RunningSum,
    /// How much unit conversion raises the similarity of two columns, summed over the compared
    /// values.
    conversion_gain: f32,
    /// Baseline similarity in unrelated rows. Two yes/no columns, for example, often agree by
    /// chance.
    by_chance: RunningSum,
}

/// The evidence on all pairs of columns, from a sample of rows that match or seem to.
pub(crate) struct SampledColumns {
    pub(crate) evidence: BTreeMap<ColumnPair, ColumnEvidence>,
    /// The pairs of sources whose sampled rows cannot be mere namesakes: they agree in two columns,
    /// or they are half of all rows of a source.
    confirmed_sources: BTreeSet<[u32; 2]>,
}

impl SampledColumns {
    /// Compares the values of `twins`. A row with several sources counts as a match with itself.
    pub(crate) fn of(comparer: &RowComparer, twins: &[[u32; 2]]) -> Self {
        let table = &comparer.table;
        let shared = table.rows_of_several_sources().map(|row| [row; 2]);
        let mut samples = BTreeMap::<_, Vec<_>>::new();
        for mut rows in twins.iter().copied().chain(shared) {
            rows.sort_by_key(|row| table.source_of(*row));
            let sources = rows.map(|row| &table.rows[row as usize].sources);
            samples.entry(sources).or_default().push(rows);
        }
        let sizes = table.source_sizes();
        let values_max = SAMPLE_VALUES / samples.len().max(1);
        let mut this = Self {
            evidence: BTreeMap::new(),
            confirmed_sources: BTreeSet::new(),
        };
        for (sources, mut sample) in samples {
            let mut sources = sources.map(|it| it.first());
            sources.sort_unstable();
            let is_half = |side: usize| {
                let rows = BTreeSet::from_iter(sample.iter().map(|it| it[side]));
                2 * rows.len()
                    >= sizes[sources[0] as usize].min(sizes[sources[1] as usize]) as usize
            };
            if is_half(0) && is_half(1) {
                this.confirmed_sources.insert(sources);
            }
            sample.sort_by_cached_key(|rows| hash(*rows));
            sample.truncate(SAMPLE_ROWS);
            this.add_sample(comparer, &sample, values_max);
        }
        let mut agreeing = BTreeMap::<_, [BTreeSet<_>; 2]>::new();
        for (pair, _) in this.evidence.iter().filter(|(_, it)| it.agree()) {
            let mut sides = pair.0;
            sides.sort_by_key(|[_, source]| *source);
            let columns = agreeing.entry(pair.sources()).or_default();
            for (columns, [column, _]) in columns.iter_mut().zip(sides) {
                columns.insert(column);
            }
        }
        agreeing.retain(|_, sides| sides.iter().all(|columns| columns.len() > 1));
        this.confirmed_sources.extend(agreeing.into_keys());
        this
    }

    /// Takes the sampled rows for matches, so that any two columns with enough values can differ.
    pub(crate) fn confirm(&mut self) {
        let enough = self.evidence.iter();
        let enough = enough.filter(|(_, it)| it.in_twins.count >= UNRELATED_COUNT_MIN);
        (self.confirmed_sources).extend(enough.map(|(pair, _)| pair.sources()));
    }

    /// Whether the sample can show that two columns differ.
    pub(crate) fn can_refute(&self, pair: ColumnPair) -> bool {
        self.confirmed_sources.contains(&pair.sources())
    }

    fn add_sample(&mut self, comparer: &RowComparer, sample: &[[u32; 2]], mut values_max: usize) {
        let rows = &comparer.table.rows;
        for (place, &[row, twin]) in sample.iter().enumerate() {
            let mut others = sample[place..].iter().chain(&sample[..place]);
            let stranger = others.find(|[own, other]| *other != twin && *own != row);
            let stranger = stranger.map(|[_, other]| &rows[*other as usize]);
            for one in &rows[row as usize].cells {
                let is_comparable = |it: &&TableCell| {
                    it.period == one.period
                        && (one.source < it.source || row != twin && one.source != it.source)
                };
                for other in rows[twin as usize].cells.iter().filter(is_comparable) {
                    let evidence = self.evidence.entry(ColumnPair::of([one, other]));
                    let unrelated = stranger.and_then(|it| it.cell(other.place()));
                    evidence.or_default().add(comparer, [one, other], unrelated);
                    values_max = values_max.saturating_sub(1);
                }
            }
            if values_max == 0 {
                break;
            }
        }
    }
}

impl ColumnEvidence {
    /// Adds the cells of two matching rows. `unrelated` is the second column's cell in another row.
    fn add(
        &mut self,
        comparer: &RowComparer,
        cells: [&TableCell; 2],
        unrelated: Option<&TableCell>,
    ) {
        let similarity = |cells| comparer.similarity(cells, ColumnKind::Name);
        let of_twins = similarity(cells);
        self.in_twins.add(of_twins);
        if let Some(written) = comparer.written_similarity(cells) {
            self.as_written.add(written);
            self.conversion_gain += of_twins - written;
        }
        (self.by_chance).extend(unrelated.map(|it| similarity([cells[0], it])));
    }

    /// Adds the evidence on the same columns from two other sources.
    pub(crate) fn absorb(&mut self, other: &Self) {
        self.in_twins.absorb(&other.in_twins);
        self.as_written.absorb(&other.as_written);
        self.by_chance.absorb(&other.by_chance);
        self.conversion_gain += other.conversion_gain;
    }

    /// The log-odds that the columns hold the same attribute.
    pub(crate) fn log_odds(&self, name_similarity: f32) -> f32 {
        let count = self.in_twins.count;
        let trust = count as f32 / (count + HALF_TRUSTED_VALUES) as f32;
        let [in_twins, by_chance] = self.means();
        // Values that are similar in all rows are no evidence for or against a match.
        let values = in_twins - by_chance - VALUES_NEUTRAL * (1.0 - by_chance);
        let values = values * (1.0 + ROOM_MIN) / (1.0 - by_chance + ROOM_MIN);
        NAME_SLOPE * (1.0 - trust * NAME_SHARE_LOST) * (name_similarity - 0.5)
            + VALUES_SLOPE * trust * values
    }

    /// How closely the values agree, from 0 to 1, if they plainly do; else 0.
    pub(crate) fn agreement(&self) -> f32 {
        let [in_twins, by_chance] = self.means();
        let is_plain =
            in_twins - by_chance >= VALUES_NEUTRAL && self.in_twins.count >= UNRELATED_COUNT_MIN;
        f32::from(is_plain) * in_twins.midpoint(self.in_twins.equal_share())
    }

    /// Whether values are equal in matching rows much more often than in others. A few such rows
    /// suffice.
    pub(crate) fn has_equal_values(&self) -> bool {
        let lead = self.in_twins.equal_share() - self.by_chance.equal_share();
        self.in_twins.equal >= HALF_TRUSTED_VALUES && lead >= ALIKE_VALUES
    }

    /// Whether most values are equal in matching rows; `None` if there are no such rows.
    pub(crate) fn are_mostly_equal(&self) -> Option<bool> {
        (self.in_twins.count > 0).then(|| self.in_twins.equal_share() >= ALIKE_VALUES)
    }

    /// How alike the numbers are without unit conversion; `None` unless they agree that way. Zeros
    /// agree at any scale, so conversion must also not improve the match.
    pub(crate) fn written_likeness(&self) -> Option<f32> {
        let likeness = self.as_written.mean();
        likeness.filter(|it| *it >= ALIKE_VALUES && self.conversion_gain <= 0.0)
    }

    pub(crate) fn has_unrelated_values(&self) -> bool {
        let [in_twins, by_chance] = self.means();
        self.in_twins.count >= UNRELATED_COUNT_MIN
            && self.in_twins.equal == 0
            && in_twins < ALIKE_VALUES.min(by_chance + UNRELATED_LEAD)
    }

    pub(crate) fn reason(&self) -> String {
        match self.in_twins.count {
            0 => "no values to compare".to_owned(),
            count => {
                let percent = 100.0 * self.means()[0];
                format!("values of the same rows are {percent:.0} % alike ({count} compared)")
            }
        }
    }

    /// Whether the values are much more alike in matching rows than in others.
    fn agree(&self) -> bool {
        let [in_twins, by_chance] = self.means();
        self.in_twins.count >= HALF_TRUSTED_VALUES && in_twins - by_chance >= ALIKE_VALUES
    }

    fn means(&self) -> [f32; 2] {
        [self.in_twins, self.by_chance].map(|it| it.mean().unwrap_or_default())
    }
}
