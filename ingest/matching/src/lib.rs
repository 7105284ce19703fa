//! Finds the rows, and the columns, that describe the same thing in different sources. The code
//! calls matching rows twins, and letter trigrams triples. No I/O.
//!
//! | module | job |
//! |---|---|
//! | `table`, `known` | take in cells, and aliases and refusals |
//! | `words`, `names`, `numbers`, `days` | how alike two values are |
//! | `subjects`, `kinds`, `headers` | whether a subject is a name; the kind of a column |
//! | `candidates`, `triples`, `keys`, `source_pairs` | the rows that each row is compared with |
//! | `column_evidence`, `columns`, `differences`, `layout` | which columns are equivalent |
//! | `comparison` | a similarity for each column of two rows |
//! | `weights`, `copies`, `fit`, `scores` | what each similarity weighs, and how many rows match |
//! | `assignment` | the probability of each pair, given competing pairs |
//! | `objections`, `divisions` | which pairs stay doubtful, whatever the weights say |
//! | `clusters`, `groups` | joins the pairs, without chaining different things |
//! | `reasons` | explains each proposal |
//! | `namesakes` | subjects under which sources describe different things |
//!
//! Results are deterministic for a given order of cells. `docs/internals/matching.md` has the
//! method.

#![expect(
    clippy::indexing_slicing,
    reason = "rows and columns are places in one table"
)]
#![expect(
    clippy::cast_possible_truncation,
    reason = "similarities and chances need no precision"
)]

mod assignment;
mod candidates;
mod clusters;
mod column_evidence;
mod columns;
mod comparison;
mod copies;
mod days;
mod differences;
mod divisions;
mod fit;
mod groups;
mod headers;
mod keys;
mod kinds;
mod known;
mod layout;
mod names;
mod namesakes;
mod numbers;
mod objections;
mod parallel;
mod reasons;
mod scores;
mod signs;
mod source_pairs;
mod subjects;
mod table;
#[cfg(test)]
mod tests;
mod triples;
mod weights;
mod words;

pub use candidates::CandidateCache;
pub use columns::{JOINED_SCORE, SourceColumn};
pub use differences::ColumnDifference;
pub use known::{JoinedNames, KnownNames};
pub use table::{CELLS_MAX, RowTable, SUBJECTS_MAX, StatedCell, StatedValue};

use column_evidence::SampledColumns;
use columns::ColumnScores;
use comparison::RowComparer;
use scores::RowScores;
use source_pairs::{SourcePair, by_sources};

/// Minimum probability at which a pair of rows shows which columns are equivalent.
const TWIN_CHANCE_MIN: f32 = 0.8;

/// The options and prior knowledge for matching.
#[derive(Clone, Debug, Default)]
pub struct MatchTerms {
    /// The lowest match probability at which an alias is proposed.
    pub score_min: f64,
    /// Whether two rows of one source may be the same.
    pub within_sources: bool,
    /// Whether a source may have several rows for one row of another source, as orders have for a
    /// customer. Such pairs are listed as look-ups.
    pub looks_up: bool,
    /// The odds that a row has a match before it is compared, if they are known. Otherwise they
    /// follow from the estimated overlap of the sources. If they are given, the sources are taken
    /// for editions of one table, in which any column may have changed.
    pub prior_odds: Option<f32>,
    /// Whether two rows may be joined although they differ where nearly all other matches agree.
    pub excuses_differences: bool,
    /// Known aliases and rejections of subjects. Rejected pairs are never joined, even indirectly.
    pub rows: KnownNames,
    /// Known aliases and rejections of columns. Cells must be added under their column's `root`
    /// name.
    pub columns: KnownNames,
    /// Subjects that were joined before. They are matched again, but their dissimilarity to each
    /// other does not keep them out of a group.
    pub former_rows: JoinedNames,
}

/// A proposal that two names refer to the same thing.
#[derive(Clone, Debug, PartialEq, serde::Serialize)]
pub struct ProposedAlias {
    /// The name that would become an alias.
    pub from: String,
    /// The preferred one of the two names, to which the alias would point.
    pub to: String,
    /// The match probability, from 0 to 1, rounded to two decimals.
    pub score: f64,
    /// A human-readable summary of the evidence for and against the match.
    pub reason: String,
}

/// A subject that seems to name different things in different sources.
#[derive(Clone, Debug, PartialEq, Eq, serde::Serialize)]
pub struct SuspectSubject {
    /// The subject that the sources seem to use for different things.
    pub subject: String,
    /// A human-readable summary of how the sources differ.
    pub reason: String,
}

/// The result of matching a table's rows and columns.
#[derive(Debug)]
pub struct TableMatches {
    /// The likely aliases of subjects, the best first.
    pub rows: Vec<ProposedAlias>,
    /// The likely look-ups, the best first. `to` is one of several rows that refer to `from`.
    pub look_ups: Vec<ProposedAlias>,
    /// The proposed aliases between columns that seem to mean the same thing.
    pub columns: Vec<ProposedAlias>,
    /// The columns that turned out to be keys that sources share, sorted.
    pub keys: Vec<String>,
    /// Subjects that seem to name different things in different sources, sorted by subject.
    pub suspects: Vec<SuspectSubject>,
}

impl RowTable {
    /// Matches the table's columns and rows. The cost is linear in the number of cells.
    pub fn find_matches(self, terms: &MatchTerms, cache: &mut CandidateCache) -> TableMatches {
        let comparer = &RowComparer::new(self.finish());
        let table = &comparer.table;
        let candidates = by_sources(comparer, cache.find(comparer, terms.within_sources), terms);
        let subject = |row: u32| table.rows[row as usize].subject.as_str();
        let mut twins = likely_pairs(&candidates);
        twins.retain(|rows| !terms.rows.same.joins(rows.map(subject)));
        twins.extend(table.joined_rows(&terms.rows.same));
        let (columns, layout) =
            ColumnScores::of(comparer, SampledColumns::of(comparer, &twins)).align(terms);
        let scores = &RowScores::of(comparer, layout, &candidates, terms);
        TableMatches {
            rows: clusters::join(scores, terms),
            look_ups: clusters::look_up(scores, terms),
            columns,
            keys: scores.shared_keys(),
            suspects: namesakes::find(scores),
        }
    }

    /// Groups equivalent columns: first by the rows that seem to match, and again by those that do
    /// match. The table must come from [`RowTable::with_columns_apart`].
    pub fn group_columns(self, cache: &mut CandidateCache) -> Vec<Vec<SourceColumn>> {
        let terms = &MatchTerms {
            looks_up: true,
            ..MatchTerms::default()
        };
        let comparer = &RowComparer::new(self.finish());
        let candidates = by_sources(comparer, cache.find(comparer, false), terms);
        let likely = SampledColumns::of(comparer, &likely_pairs(&candidates));
        let first = ColumnScores::of(comparer, likely);
        let scores = RowScores::of(comparer, first.layout(&first.groups()), &candidates, terms);
        let twins = scores.pairs().filter(|it| it.chance >= TWIN_CHANCE_MIN);
        let mut twins = Vec::from_iter(twins.map(|it| it.rows));
        let mut matched = SampledColumns::of(comparer, &twins);
        matched.confirm();
        twins.extend(comparer.table.rows_of_several_sources().map(|row| [row; 2]));
        ColumnScores::of(comparer, matched).source_columns(&scores, &twins)
    }
}

fn likely_pairs(candidates: &[SourcePair]) -> Vec<[u32; 2]> {
    candidates
        .iter()
        .flat_map(|it| &it.likely)
        .copied()
        .collect()
}

/// Rounds a probability to two decimals, for display and for comparison with `score_min`.
fn hundredths(chance: f32) -> f64 {
    (f64::from(chance) * 100.0).round() / 100.0
}
