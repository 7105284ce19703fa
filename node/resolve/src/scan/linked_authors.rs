//! Attributes claims to the identities of their signers.
//!
//! A claim borrows its authors from its record. The identities that replace them must live as long,
//! so they are kept beside the records of the question.

use model::id::ArchivedAgentId;
use model::identities::Identities;
use model::lens::StoredClaim;
use std::collections::BTreeSet;
use std::sync::OnceLock;

/// The lists of identities that the claims of one question borrow. Lists are only added: a history
/// loads the same claims as of several times, when they may have had different authors.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct LinkedAuthors(OnceLock<Box<AuthorLists>>);

#[derive(Clone, Debug, PartialEq, Eq)]
struct AuthorLists {
    lists: BTreeSet<Vec<ArchivedAgentId>>,
    more: LinkedAuthors,
}

impl LinkedAuthors {
    /// Gives each of the `claims` that a linked key signed the identities of its signers.
    pub(crate) fn attribute<'c>(&'c self, claims: &mut [StoredClaim<'c>], identities: &Identities) {
        if identities.is_empty() {
            return;
        }
        let authors = Vec::from_iter(claims.iter().map(|it| identities.authors(it.signers())));
        let kept = self.keep(&authors.iter().flatten().cloned().collect());
        for (claim, authors) in claims.iter_mut().zip(authors) {
            if let Some(authors) = authors.and_then(|authors| kept.get(&authors)) {
                claim.attribute_to(authors);
            }
        }
    }

    /// Returns a kept set that has all the `needed` lists.
    fn keep(&self, needed: &BTreeSet<Vec<ArchivedAgentId>>) -> &BTreeSet<Vec<ArchivedAgentId>> {
        let mut place = self;
        loop {
            let kept = place.0.get_or_init(|| {
                Box::new(AuthorLists {
                    lists: needed.clone(),
                    more: Self::default(),
                })
            });
            if kept.lists.is_superset(needed) {
                return &kept.lists;
            }
            place = &kept.more;
        }
    }
}
