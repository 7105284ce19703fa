//! Reads the alias refusals in force (a curator's statements that two names are distinct) from this
//! node's copy of the global partition.
//!
//! No answer depends on refusals, so they are read only for listing, and are not cached.

use crate::curation::curated::{curation_withdrawals, said_by, whole};
use model::lens::AuthorStanding;
use model::record::{DistinctPredicates, DistinctSubjects, OpaqueKind as _};
use model::{AgentId, Stamp};
use plans::{AliasPlan, AliasedNames, CountingAlias, ReadError};
use storage::reference::{ReferenceAnchor, ReferenceKind};
use storage::store::StoreReader;
use storage::stored::StoredRecord;

/// The index list of the records that keep subjects apart.
pub const DISTINCT_SUBJECTS: ReferenceAnchor =
    ReferenceAnchor::list(DistinctSubjects::LIST.unwrap());
const DISTINCT_PREDICATES: ReferenceAnchor =
    ReferenceAnchor::list(DistinctPredicates::LIST.unwrap());

/// Returns one page of refused aliases, in id order. Reads every refusal that a curator signed.
pub fn refused_aliases(
    reader: &StoreReader,
    standing: &AuthorStanding,
    plan: &AliasPlan,
) -> Result<Vec<CountingAlias>, ReadError> {
    let mut said = Vec::new();
    for list in [DISTINCT_SUBJECTS, DISTINCT_PREDICATES] {
        let records = whole(said_by(
            (reader, standing),
            (list, ReferenceKind::Opaque),
            standing.all_curators(),
            (Stamp::ZERO, Stamp::MAX),
            usize::MAX,
        ))?;
        said.extend(records.into_iter().filter(|it| Some(it.id()) > plan.after));
    }
    said.sort_by_key(StoredRecord::id);
    let mut page = Vec::new();
    for record in said {
        if page.len() == plan.limit {
            break;
        }
        let Some(names) = names_of(&record).filter(|names| plan.shows(names)) else {
            continue;
        };
        let standing = match &names {
            AliasedNames::Subjects(from, to) => standing.on(&[from.as_str(), to.as_str()]),
            AliasedNames::Predicates(..) => standing.on(&[]),
        };
        let (id, authors) = (record.id(), record.agents());
        if standing.has_curator::<AgentId>(&authors, record.stamp())
            && whole(curation_withdrawals(
                reader,
                (id, &authors),
                &standing,
                Stamp::MAX,
            ))?
            .is_empty()
        {
            page.push(CountingAlias { id, names });
        }
    }
    Ok(page)
}

fn names_of(record: &StoredRecord) -> Option<AliasedNames> {
    let subjects = record.view::<DistinctSubjects>();
    (subjects.map(|it| AliasedNames::Subjects(it.from, it.to))).or_else(|| {
        let predicates = record.view::<DistinctPredicates>()?;
        Some(AliasedNames::Predicates(predicates.from, predicates.to))
    })
}
