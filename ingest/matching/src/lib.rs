//! Finds the rows, and the columns, that different sources have for one thing. No I/O.
//!
//! | module | job |
//! |---|---|
//! | `table`, `known` | take in cells, and aliases and refusals |
//! | `texts`, `names`, `numbers` | how alike two values are |
//! | `subjects` | whether a subject is a name, an id, or made of cells |
//! | `candidates` | the few rows that each row is compared with |
//! | `comparison` | a similarity for each column of two rows |
//! | `columns` | which columns hold the same, by the rows that surely match |
//! | `weights` | what each similarity weighs, learned without labels |
//! | `assignment` | the chance of each pair beside its rivals |
//! | `clusters`, `groups` | joins the pairs, without chaining different things |
//! | `reasons` | says why |
//! | `namesakes` | subjects under which sources describe different things |
//!
//! The same cells in the same order give the same result. `docs/aliases.md` has the method.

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

/// What is to be matched.
#[derive(Clone, Debug, Default)]
pub struct MatchTerms {
    /// The lowest score of a proposal.
    pub score_min: f64,
    /// Whether two rows of one source may be the same.
    pub within_sources: bool,
    /// Of subjects. Different ones are never joined, not by way of others either.
    pub rows: KnownNames,
    /// Likewise of columns. Cells must come under the roots of their columns.
    pub columns: KnownNames,
    /// Subjects that were one thing before. They are matched anew, but none keeps another out of
    /// their group by being unlike it.
    pub former_rows: JoinedNames,
}

/// Two names of one thing.
#[derive(Clone, Debug, PartialEq, serde::Serialize)]
pub struct ProposedAlias {
    /// The other name.
    pub from: String,
    /// The preferred name.
    pub to: String,
    /// From 0 to 1, in hundredths.
    pub score: f64,
    /// What speaks for it and against it, for people.
    pub reason: String,
}

/// A subject that seems to name different things in different sources.
#[derive(Clone, Debug, PartialEq, Eq, serde::Serialize)]
pub struct SuspectSubject {
    /// The subject.
    pub subject: String,
    /// What speaks for that, for people.
    pub reason: String,
}

/// What is found in a table.
#[derive(Debug)]
pub struct TableMatches {
    /// The likely aliases of subjects, the best first.
    pub rows: Vec<ProposedAlias>,
    /// Those of columns.
    pub columns: Vec<ProposedAlias>,
    /// In the order of their subjects.
    pub suspects: Vec<SuspectSubject>,
    /// How many subjects have several sources.
    pub shared_subjects: usize,
}

impl RowTable {
    /// Matches its columns and its rows. Cost: in proportion to the number of cells.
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

    /// Its columns, in groups that hold the same. For a table [`RowTable::with_columns_apart`].
    pub fn group_columns(self) -> Vec<Vec<SourceColumn>> {
        let terms = &MatchTerms::default();
        let comparer = RowComparer::new(self.finish());
        let pairs = candidates::find(&comparer, terms);
        let rivals = RivalPlaces::new(&comparer.table, &pairs, terms);
        columns::group(&comparer, rivals.sure_pairs(&pairs))
    }
}

/// A chance as it is shown, and compared with the lowest score.
fn hundredths(chance: f32) -> f64 {
    (f64::from(chance) * 100.0).round() / 100.0
}
