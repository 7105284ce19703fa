//! Lets a client check, before signing, that drafts match its request.
//!
//! It cannot tell whether the node left something out, whether two names are aliases or two keys
//! are linked, which of the agent's claims on the question had to be retracted, in which unit a
//! bare number is decided or added, or whether adopted values hold.

use super::records::StatementTerms;
use super::{Act, ActDraft, ActKind, ActPeriod, NamedPeriod};
use crate::acceptance::accept;
use crate::comparison::UNIT_META_KEY;
use crate::lens::{ORDER_META_KEY, POSITION_META_KEY, TIMESTAMP_LEAD_MS_MAX};
use crate::record::ClaimMarks;
use crate::{AgentId, Assertion, InputRefusal, RefusalCode, Timestamp};
use std::collections::BTreeSet;

/// The aliases and keys used by the earlier claims that a draft refers to, as reported by the node.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct OtherNames {
    /// Aliases of the subject.
    pub subjects: BTreeSet<String>,
    /// Aliases of the predicate.
    pub predicates: BTreeSet<String>,
    /// Other keys of the agent's identity.
    pub keys: BTreeSet<AgentId>,
}

impl Act {
    /// The names in the earlier claims of a draft that differ from those of the act.
    pub fn other_names(&self, draft: &ActDraft) -> OtherNames {
        let mut names = OtherNames::default();
        for claim in earlier_claims(draft) {
            let authors = claim.authors.as_slice().iter();
            names.keys.extend(authors.filter(|key| **key != self.agent));
            if claim.subject != self.subject {
                names.subjects.insert(claim.subject.to_string());
            }
            if self
                .predicate
                .as_ref()
                .is_some_and(|asked| *asked != claim.predicate)
            {
                names.predicates.insert(claim.predicate.to_string());
            }
        }
        names
    }

    /// Checks the records of a draft against the act. The rest of the draft plays no part.
    ///
    /// # Errors
    ///
    /// An [`InputRefusal`] that names the part which differs from the act. The caller must then
    /// sign nothing.
    pub fn verify(&self, draft: &ActDraft, aliases: &OtherNames) -> Result<(), InputRefusal> {
        let names = self.other_names(draft);
        ensure(
            names.keys.is_subset(&aliases.keys),
            "authors",
            "only the agent's own claims",
        )?;
        let are_reported =
            names.subjects == aliases.subjects && names.predicates == aliases.predicates;
        let is_of_question = (names.subjects.is_empty() && names.predicates.is_empty())
            || (self.follows_aliases && are_reported);
        ensure(
            is_of_question,
            "subject",
            "only claims on the requested subject and predicate",
        )?;
        draft.follows.clone().map(accept).transpose()?;
        for original in &draft.originals {
            accept(original.clone())?;
        }
        for drafted in &draft.retractions {
            let may_retract = match self.kind == ActKind::End {
                true => !drafted.target.lifecycle.is_active(),
                false => self.period.reach().covers(drafted.target.validity),
            };
            let is_asked = !matches!(self.kind, ActKind::Say | ActKind::Add)
                && may_retract
                && *drafted == self.retraction(drafted.target.clone())?;
            ensure(
                is_asked,
                "retractions",
                "only the requested retractions, within the requested period",
            )?;
        }
        if self.kind == ActKind::End {
            let expected = "only the requested ends of the agent's claims";
            return ensure(self.are_ends(draft)?, "claims", expected);
        }
        let may_adopt = self.adopts && draft.follows.is_none();
        ensure(
            may_adopt || draft.adopted.is_empty(),
            "adopted",
            "only the requested values, with none adopted from other claims",
        )?;
        self.after_adopting(&draft.adopted).verify_claims(draft)
    }

    fn verify_claims(&self, draft: &ActDraft) -> Result<(), InputRefusal> {
        let count = if self.kind.states() && !draft.is_cut {
            self.values.len()
        } else {
            0
        };
        let has_each_once = draft
            .claims
            .is_sorted_by(|one, next| one.value < next.value)
            && (self.kind == ActKind::Add || draft.claims.len() == count);
        ensure(
            has_each_once,
            "claims",
            "one claim for each requested value",
        )?;
        let Some(first) = draft.claims.first().map(|it| &it.claim) else {
            return Ok(());
        };
        let follows = followed(draft);
        let joined = follows.filter(|_| self.kind == ActKind::Add);
        let drafted = ClaimMarks::of(first.meta.pairs());
        let marks = ClaimMarks {
            role: drafted.role.map(|_| self.role()),
            spares: drafted.spares.filter(|_| self.period == ActPeriod::Unnamed),
        };
        let of_list = joined
            .filter(|_| !marks.is_addition())
            .map(|last| last.timestamp);
        ensure(
            self.is_timely(first, of_list),
            "timestamp",
            "the requested timestamp, that of the list being extended, or a time shortly after now",
        )?;
        let period = NamedPeriod::of(first);
        let is_in_period = match &self.period {
            ActPeriod::Unnamed => period == joined.map(NamedPeriod::of).unwrap_or_default(),
            ActPeriod::Exact(asked) => period == *asked,
            ActPeriod::Named { name, .. } => {
                period.name.as_ref() == Some(name) && self.period.reach().covers(period.validity)
            }
        };
        ensure(is_in_period, "period", "the requested period")?;
        let position = joined.and_then(|_| first.meta.get(POSITION_META_KEY)?.parse().ok());
        let mut offset = 0;
        for drafted in &draft.claims {
            let terms = StatementTerms {
                timestamp: first.timestamp,
                period: &period,
                first_position: position.unwrap_or(0),
                follows,
                is_set: !draft.adopted.is_empty() && first.meta.get(ORDER_META_KEY).is_some(),
                marks,
                shared_unit: drafted.claim.meta.get(UNIT_META_KEY),
            };
            let asked = self
                .values
                .get(drafted.value)
                .map(|it| self.claim(it, offset, &terms));
            let is_asked = asked.transpose()?.as_ref() == Some(&drafted.claim);
            ensure(is_asked, "claims", "only the requested claims")?;
            offset += u64::from(!(drafted.is_repeated && marks.is_addition()));
        }
        Ok(())
    }

    /// Whether a drafted claim has the act's timestamp, that of its list, or one shortly after now.
    pub(super) fn is_timely(&self, claim: &Assertion, of_list: Option<Timestamp>) -> bool {
        match self.timestamp.or(of_list) {
            Some(timestamp) => claim.timestamp == timestamp,
            None => (self.now.ms()..=self.now.ms() + TIMESTAMP_LEAD_MS_MAX)
                .contains(&claim.timestamp.ms()),
        }
    }
}

fn followed(draft: &ActDraft) -> Option<&Assertion> {
    draft.follows.as_ref()?.body().assertion()
}

fn earlier_claims(draft: &ActDraft) -> impl Iterator<Item = &Assertion> {
    draft
        .retractions
        .iter()
        .map(|it| &it.target)
        .chain(followed(draft))
        .chain(
            draft
                .originals
                .iter()
                .filter_map(|it| it.body().assertion()),
        )
}

fn ensure(holds: bool, field: &'static str, expected: &'static str) -> Result<(), InputRefusal> {
    holds
        .then_some(())
        .ok_or_else(|| InputRefusal::new(RefusalCode::UnknownValue, field, expected))
}
