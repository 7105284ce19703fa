//! Skips the claims that have expired. A sensor that fell silent has no statement in force that
//! would replace its earlier readings, but none of them can count either.

use super::{RecentCheck, stored};
use crate::curation::GlobalView;
use crate::curation::decisions::depends_on_sources;
use crate::scan::length;
use model::{AgentId, Question, ValidTime};
use proto::ValidMoments;
use std::collections::BTreeSet;
use storage::store::{PostedRecords, ReadError};
use storage::stored::StoredRecord;

impl RecentCheck<'_> {
    /// Settles those of the `unsettled` identities that have an expired claim among the recent
    /// `claims`, by adding all their unexpired ones.
    pub(super) fn add_unexpired(
        &mut self,
        question: &Question,
        unsettled: &mut BTreeSet<AgentId>,
        claims: &mut PostedRecords,
        limits: (usize, u64),
    ) -> Result<(), ReadError> {
        let ValidMoments::Between(moment, _) = self.valid else {
            return Ok(());
        };
        let identities = &self.ruled.identities;
        let known = BTreeSet::from_iter(claims.records.iter().map(StoredRecord::id));
        let mut bytes: u64 = claims.records.iter().map(length).sum();
        'sources: for source in &self.expired_authors(&claims.records, moment) & unsettled {
            if !self.has_never_imported(source) {
                continue;
            }
            for key in identities.keys(source) {
                let found =
                    (self.reader).unexpired_claims(question, &key, moment, self.as_of, limits)?;
                let Some(mut found) = found else {
                    continue 'sources;
                };
                found.records.retain(|it| !known.contains(&it.id()));
                if found.records.iter().any(|it| self.concerns_others(it)) {
                    continue 'sources;
                }
                bytes += found.records.iter().map(length).sum::<u64>();
                claims.records.extend(found.records);
                claims.damaged.extend(found.damaged);
                match limits {
                    (max, _) if claims.records.len() > max => return Err(ReadError::TooMany(max)),
                    (_, max) if bytes > max => return Err(ReadError::TooLarge(max)),
                    _ => {}
                }
            }
            unsettled.remove(&source);
        }
        Ok(())
    }

    /// The identities that signed one of the `claims` which has expired by `moment`.
    fn expired_authors(&self, claims: &[StoredRecord], moment: ValidTime) -> BTreeSet<AgentId> {
        let claims = claims.iter().filter_map(stored);
        let expired = claims.filter(|it| it.validity.to().is_some_and(|end| end <= moment));
        let keys = expired.flat_map(|it| it.authors).map(AgentId::from);
        keys.map(|key| self.ruled.identities.identity(key))
            .collect()
    }

    /// Whether a claim can change what must be read of other authors.
    fn concerns_others(&self, claim: &StoredRecord) -> bool {
        claim.agents().len() > 1 || depends_on_sources(claim, &self.in_force.standing)
    }

    fn has_never_imported(&mut self, source: AgentId) -> bool {
        let view = GlobalView {
            reader: self.reader,
            caches: self.caches,
            standing: &self.in_force.standing,
            as_of: self.as_of,
        };
        let editions = self.editions.of(view, source);
        editions.is_ok_and(|it| it.confirming.is_empty() && it.lineage.has_no_editions())
    }
}
