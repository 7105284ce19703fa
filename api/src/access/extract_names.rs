//! Remembers the keys and the editions that the claims of an extract name.
//!
//! An access key with prefixes gets a record without a subject only if its own claims name that
//! record. No index answers this, so the claims are scanned once, however many records ask.

use crate::database::{ClaimFilter, Database, QueryPlan, QuestionSelection, ReadError, ValidAt};
use model::AgentId;
use model::editions::{EDITION_META_KEY, EditionId, EditionMark};
use model::lens::Rule;
use model::record::Assertion;
use std::collections::BTreeSet;
use std::num::NonZeroUsize;

/// Beyond this many names, the memory starts again with another scan.
const NAMES_MAX: usize = 100_000;
const QUESTIONS_A_PAGE: NonZeroUsize = NonZeroUsize::new(1_000).expect("it is not zero");

/// A key that signed a claim, or an edition that it belongs to.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(super) enum ClaimName {
    Key(AgentId),
    Edition(EditionId),
}

/// The names in the selected claims.
#[derive(Debug, Default)]
pub(super) struct ExtractNames {
    names: BTreeSet<ClaimName>,
    /// Whether `names` also covers the claims that [`Self::note`] was not given.
    is_complete: bool,
}

impl ExtractNames {
    /// Adds the names in a selected claim.
    pub(super) fn note(&mut self, claim: &Assertion) {
        self.add(names_in(claim));
    }

    /// Whether a claim of `selection` has the name `wanted`.
    pub(super) async fn has(
        &mut self,
        database: &dyn Database,
        selection: &QuestionSelection,
        wanted: ClaimName,
    ) -> Result<bool, ReadError> {
        if self.is_complete || self.names.contains(&wanted) {
            return Ok(self.names.contains(&wanted));
        }
        let mut plan = every_claim(selection, ClaimFilter::default());
        let (mut is_found, mut do_all_fit) = (false, true);
        loop {
            let page = database.query(plan.clone()).await?;
            for claim in page.answers.iter().flat_map(|answer| &answer.claims) {
                let signers = claim.signed_by.iter().copied().map(ClaimName::Key);
                do_all_fit &= self.add(names_in(&claim.assertion).chain(signers));
                is_found |= self.names.contains(&wanted);
            }
            plan.after = page.next;
            if plan.after.is_none() {
                self.is_complete = do_all_fit;
                return Ok(is_found);
            }
        }
    }

    /// Returns `false` if the earlier names had to make room.
    fn add(&mut self, names: impl IntoIterator<Item = ClaimName>) -> bool {
        let has_room = self.names.len() < NAMES_MAX;
        if !has_room {
            *self = Self::default();
        }
        self.names.extend(names);
        has_room
    }
}

/// A query for all claims that pass `filter`, whether they count or not.
pub(super) fn every_claim(selection: &QuestionSelection, filter: ClaimFilter) -> QueryPlan {
    QueryPlan {
        selection: selection.clone(),
        filter,
        valid_at: ValidAt::Any,
        reads_past: true,
        limit: QUESTIONS_A_PAGE,
        ..QueryPlan::every(Rule::None.into())
    }
}

/// The edition that signed a claim, if an import did.
pub(super) fn edition_of(claim: &Assertion) -> Option<EditionId> {
    Some(EditionMark::parse(claim.meta.get(EDITION_META_KEY)?)?.edition)
}

fn names_in(claim: &Assertion) -> impl Iterator<Item = ClaimName> {
    let keys = claim.authors.as_slice().iter().copied().map(ClaimName::Key);
    keys.chain(edition_of(claim).map(ClaimName::Edition))
}
