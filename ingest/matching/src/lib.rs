//! Finds the rows, and the columns, that describe the same thing in different sources. The code
//! calls matching rows twins, and letter trigrams triples. No I/O.
//!
//! | module | job |
//! |---|---|
//! | `table`, `known` | take in cells, and aliases and refusals |
//! | `texts`, `names`, `numbers` | how alike two values are |
//! | `subjects` | whether a subject is a name, an id, or made of cells |
//! | `candidates` | the few rows that each row is compared with |
//! | `comparison` | a similarity for each column of two rows |
//! | `columns` | which columns are equivalent, judged by the rows that surely match |
//! | `weights` | what each similarity weighs, learned without labels |
//! | `assignment` | the probability of each pair, given competing pairs |
//! | `clusters`, `groups` | joins the pairs, without chaining different things |
//! | `reasons` | explains each proposal |
//! | `namesakes` | subjects under which sources describe different things |
//!
//! Results are deterministic for a given order of cells. `docs/aliases.md` has the method.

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
mod columns;
mod comparison;
mod groups;
mod known;
mod names;
mod namesakes;
mod numbers;
mod reasons;
mod subjects;
mod table;
#[cfg(test)]
mod tests;
mod texts;
mod weights;

pub use columns::{JOINED_SCORE, SourceColumn};
pub use known::{JoinedNames, KnownNames};
pub use table::{RowTable, StatedCell, StatedValue};

use assignment::RivalPlaces;
use comparison::RowComparer;
use weights::FeatureWeights;

/// The options and prior knowledge for matching.
#[derive(Clone, Debug, Default)]
pub struct MatchTerms {
    /// The lowest match probability at which an alias is proposed.
    pub score_min: f64,
    /// Whether two rows of one source may be the same.
    pub within_sources: bool,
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
    /// The proposed aliases between columns that seem to mean the same thing.
    pub columns: Vec<ProposedAlias>,
    /// Subjects that seem to name different things in different sources, sorted by subject.
    pub suspects: Vec<SuspectSubject>,
    /// How many subjects have several sources.
    pub shared_subjects: usize,
}

impl RowTable {
    /// Matches the table's columns and rows. The cost is linear in the number of cells.
    pub fn find_matches(self, terms: &MatchTerms) -> TableMatches {
        let mut comparer = RowComparer::new(self.finish());
        let pairs = candidates::find(&comparer, terms);
        let rivals = RivalPlaces::new(&comparer.table, &pairs, terms);
        let columns = columns::align(&comparer, rivals.sure_pairs(&pairs), terms);
        comparer.join_columns(&columns.same_as);

        let similarities = Vec::from_iter(pairs.iter().map(|pair| comparer.compare(pair.rows)));
        let weights = FeatureWeights::learn(&comparer.rarities, &similarities, &rivals);
        let scored = rivals.scored(&pairs, &weights.chances(&similarities, &rivals));
        drop(similarities);
        TableMatches {
            rows: clusters::join(&comparer, &weights, scored, terms),
            columns: columns.proposals,
            suspects: namesakes::find(&comparer),
            shared_subjects: comparer.table.rows_of_several_sources().count(),
        }
    }

    /// Groups equivalent columns. The table must come from [`RowTable::with_columns_apart`].
    pub fn group_columns(self) -> Vec<Vec<SourceColumn>> {
        let terms = &MatchTerms::default();
        let comparer = RowComparer::new(self.finish());
        let pairs = candidates::find(&comparer, terms);
        let rivals = RivalPlaces::new(&comparer.table, &pairs, terms);
        columns::group(&comparer, rivals.sure_pairs(&pairs))
    }
}

/// Rounds a probability to two decimals, for display and for comparison with `score_min`.
fn hundredths(chance: f32) -> f64 {
    (f64::from(chance) * 100.0).round() / 100.0
}
