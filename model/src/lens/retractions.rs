//! Decides which retractions are in force, for claims and for all other records.
//!
//! A retraction counts if an author of its target or a curator signed it, unless it is undone by a
//! retraction of its own. Such an undoing is final: to retract it has no effect.

use super::{AuthorStanding, ClaimRetraction};
use crate::id::AgentId;
use crate::time::Stamp;

/// Who may retract one record, and who may take such a retraction back.
#[derive(Debug)]
pub struct RetractionRule<'a, Author> {
    /// The operators' rulings on the record's subjects, with the identities of keys.
    pub standing: &'a AuthorStanding,
    /// The authors of the record.
    pub authors: &'a [Author],
    /// Whether the record is a curator's work, such as a decision or an alias. It then outlasts the
    /// curator's term: what she signs after retiring has no effect on it.
    pub is_curation: bool,
}

impl<Author> RetractionRule<'_, Author>
where
    for<'a> AgentId: From<&'a Author>,
{
    /// Whether a retraction of the record is in force, given the retractions of that retraction.
    pub fn is_in_force<'r>(
        &self,
        retraction: &ClaimRetraction,
        undoings: impl IntoIterator<Item = &'r ClaimRetraction>,
    ) -> bool {
        self.entitles::<AgentId>(&retraction.signers, retraction.received_at)
            && !(undoings.into_iter()).any(|undoing| self.undoes(undoing, &retraction.signers))
    }

    /// Whether `signers` may overrule the record by one that was accepted at `received_at`.
    pub(super) fn entitles<Signer>(&self, signers: &[Signer], received_at: Stamp) -> bool
    where
        for<'s> AgentId: From<&'s Signer>,
    {
        let standing = self.standing;
        standing.may_judge::<Signer, Author>(signers, received_at, self.authors)
            && !(self.is_curation && standing.has_left::<Signer>(signers, received_at))
    }

    /// Whether `undoing` takes back a retraction of the record that `retractors` signed.
    ///
    /// If an author signed the retraction, only its signers may, because only authors can say that
    /// they stand by their record. Otherwise it is a curator's work: curators may undo it, and so
    /// may its signers until they retire.
    pub fn undoes(&self, undoing: &ClaimRetraction, retractors: &[AgentId]) -> bool {
        let standing = self.standing;
        let (signers, received_at) = (undoing.signers.as_slice(), undoing.received_at);
        let has_left = || standing.has_left::<AgentId>(signers, received_at);
        if self.is_curation && has_left() {
            return false;
        }
        if (standing.identities).share::<AgentId, Author>(retractors, self.authors) {
            return (standing.identities).share::<AgentId, AgentId>(signers, retractors);
        }
        let is_own = signers.iter().any(|signer| retractors.contains(signer));
        standing.has_curator::<AgentId>(signers, received_at) || (is_own && !has_left())
    }
}
