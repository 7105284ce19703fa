//! Stops a key from using a curator's signature to act outside the key's prefixes.
//!
//! A record without a subject takes effect wherever its signer is a curator. So a key may send one
//! only if it may write on all those subjects, or if the record would have the same effect without
//! curator rights.

use super::guard::GuardedDatabase;
use crate::database::{
    DefinedPredicate, GoldPage, IdentityPlan, ListedRule, ReadError, RecordError, RulePlan,
    SubmitError,
};
use crate::problem::RequestFault;
use api_types::access::SubjectScope;
use api_types::admin::{LearningMode, LearningOrder};
use api_types::answer::AgentLimit;
use model::identities::KeyState;
use model::lens::{AuthorStanding, ExclusionReason};
use model::record::{Import, Subject};
use model::{AgentId, Envelope, Question, RecordBody, RecordId, Stamp};
use std::sync::Arc;

const WIDER_CURATOR: &str = "the record's signer is a curator of subjects on which the key may not \
    write, and the record would count there too: send it with a wider key, or have an operator \
    confine the curator with `stemedb agent curator add AGENT --prefix PREFIX`";
const WIDER_TABLE: &str = "the record would change an imported table with subjects on which the \
    key may not write: send it with a wider key";

/// The subjects that each curator may curate.
#[derive(Debug)]
pub(crate) struct CuratorReaches(pub(super) Arc<AuthorStanding>);

impl CuratorReaches {
    /// Returns the scope of each curator in office among `agents`.
    pub(crate) fn of(&self, agents: &[AgentId]) -> impl Iterator<Item = SubjectScope> {
        self.when(agents, Stamp::MAX)
    }

    /// Whether one of `agents` was a curator and has retired, and none is in office.
    fn have_retired(&self, agents: &[AgentId]) -> bool {
        self.when(agents, Stamp::ZERO).next().is_some() && self.of(agents).next().is_none()
    }

    /// Explains why `signers` cannot take back a `record` that a curator of their own identity has
    /// signed, such as a decision. `own_keys` are all keys of that identity.
    pub(crate) fn why_out_of_office(
        &self,
        signers: &[AgentId],
        own_keys: &[AgentId],
        record: &RecordBody,
    ) -> Option<&'static str> {
        if self.have_retired_from(signers, record) {
            return Some("you have retired as a curator, so a curator in office must do this");
        }
        let ever_curated = |keys| self.when(keys, Stamp::ZERO).any(|it| it.takes(record));
        (ever_curated(own_keys) && !ever_curated(signers)).then_some(
            "your signing key is linked to a curator's, but is no curator itself. Sign with a \
             curator's key (`--key`)",
        )
    }

    /// Whether one of `agents` has retired from the subjects of `record`, and none is in office
    /// there. Such an agent may still curate other subjects.
    fn have_retired_from(&self, agents: &[AgentId], record: &RecordBody) -> bool {
        let curated_at = |time| self.when(agents, time).any(|reach| reach.takes(record));
        self.have_retired(agents)
            || (record.subjects() != [None, None]
                && curated_at(Stamp::ZERO)
                && !curated_at(Stamp::MAX))
    }

    /// Returns the scope of each of the `signers` in which a record that was accepted at
    /// `received_at` counts as a curator's.
    pub(super) fn when(
        &self,
        signers: &[AgentId],
        received_at: Stamp,
    ) -> impl Iterator<Item = SubjectScope> {
        signers.iter().filter_map(move |agent| {
            if self.0.curators.term_end(agent) >= Some(received_at) {
                return Some(SubjectScope::Every);
            }
            let terms = self.0.prefix_curators.get(agent)?.iter();
            let terms = terms.filter(|(_, end)| **end >= received_at);
            Some(SubjectScope::of(terms.map(|(prefix, _)| prefix))).filter(|it| !it.is_empty())
        })
    }
}

impl GuardedDatabase<'_> {
    /// Returns each curator with the subjects that it may curate.
    pub(crate) fn curators(self) -> CuratorReaches {
        CuratorReaches(self.database.standing())
    }

    /// Returns why records that these agents sign together now would not count, or `None` if they
    /// would.
    pub(crate) async fn why_barred(self, agents: &[AgentId]) -> Option<String> {
        for agent in agents {
            let linked = self.database.identities(IdentityPlan::of_key(*agent)).await;
            let mut keys = (linked.iter().flat_map(|it| &it.identities)).flat_map(|it| &it.keys);
            if keys.any(|it| *it == (*agent, KeyState::Revoked)) {
                return Some(format!(
                    "the signing key is revoked. Sign with another key of the source, which \
                     `stemedb identity whois {agent}` shows"
                ));
            }
        }
        let standing = self.database.standing();
        agents.iter().find_map(|agent| {
            let bar = standing.admission.bar::<AgentId>(&[*agent], Stamp::MAX)?;
            Some(match bar == ExclusionReason::Blocked {
                true => format!(
                    "an operator has blocked this source, and can lift the block with `stemedb \
                     agent unblock {agent}`"
                ),
                false => format!(
                    "only admitted sources count. An operator can admit this one with `stemedb \
                     agent add {agent}`"
                ),
            })
        })
    }

    /// Returns the limit on the claims that `key` signs now; `None` if there is none, or if it
    /// cannot be read.
    pub(crate) async fn limit_of(self, key: AgentId) -> Option<AgentLimit> {
        if let Some(why) = self.why_barred(&[key]).await {
            return Some(AgentLimit {
                tier: None,
                explanation: format!("Its claims have no effect: {why}."),
            });
        }
        let standing = self.database.standing();
        if standing.tiers_open && standing.tiers.is_empty() {
            return None;
        }
        let linked = self.database.identities(IdentityPlan::of_key(key)).await;
        let identity = linked.ok()?.identities.first().map_or(key, |it| it.id);
        // An identity's grant covers all its keys, but a key cannot shed a limit of its own.
        let own = standing.tiers.get(&key).map(|tier| (*tier, key));
        let shared = standing.granted(&identity).map(|tier| (tier, identity));
        let (tier, limited) = own.max(shared)?;
        let tier = tier.as_str();
        Some(AgentLimit {
            tier: Some(tier.to_owned()),
            explanation: format!(
                "The source's claims count only as {tier}, until an operator grants a stronger \
                 tier with `stemedb agent tier set {limited} TIER`."
            ),
        })
    }

    /// The subjects that the key may write on.
    pub(crate) fn writes(&self) -> &SubjectScope {
        let grant = self.access.grant();
        grant.map_or(&SubjectScope::Every, |grant| &grant.write)
    }

    /// Calls [`crate::database::DatabaseReads::predicates`] for the first of these scopes that the
    /// key may read: `asked`, its write scope, its read scope.
    pub(crate) async fn predicates(
        self,
        asked: Option<SubjectScope>,
    ) -> Result<Vec<DefinedPredicate>, RequestFault> {
        let reads = self.reads()?;
        let mut scopes = asked.iter().chain([self.writes()]);
        let on = scopes.find(|scope| !scope.is_empty() && reads.includes(scope));
        let on = on.unwrap_or(reads).clone();
        Ok(self.database.predicates(on).await?)
    }

    /// Calls [`crate::database::DatabaseReads::rules`] for the subjects that the key may read.
    pub(crate) async fn rules(
        self,
        question: Option<Question>,
    ) -> Result<Vec<ListedRule>, RequestFault> {
        let within = self.reads()?.clone();
        if question.iter().any(|it| !within.contains(&it.subject)) {
            return Ok(Vec::new());
        }
        Ok(self.database.rules(RulePlan { question, within }).await?)
    }

    /// Calls [`crate::database::DatabaseReads::gold_standards`] with the key's rights. With a
    /// `judge`, keeps only gold standards whose signer curates all the judge's subjects, because
    /// the judge's outcomes count on all of them.
    pub(crate) async fn gold_standards(
        self,
        (after, limit): (Stamp, usize),
        judge: Option<AgentId>,
    ) -> Result<GoldPage, RequestFault> {
        let scope = self.reads()?;
        let mut page = self.database.gold_standards(after, limit).await?;
        let curators = self.curators();
        let judged = judge.and_then(|judge| curators.of(&[judge]).next());
        page.gold_standards.retain(|gold| {
            let body = gold.envelope.body();
            let mut reaches = curators.when(body.authors().as_slice(), gold.received_at);
            scope.lists(body)
                && (judged.as_ref()).is_none_or(|all| reaches.any(|reach| reach.includes(all)))
        });
        Ok(page)
    }

    /// Restricts a learning run to the key's prefixes, if the key has any.
    pub(crate) fn confine(self, order: LearningOrder) -> Result<LearningOrder, RequestFault> {
        let Some(grant) = self.access.grant() else {
            return Ok(order);
        };
        let scope = match order.mode {
            LearningMode::Store if !grant.write.is_empty() => &grant.write,
            LearningMode::Store | LearningMode::DryRun | LearningMode::Check => &grant.read,
        };
        if scope.is_empty() || *scope == SubjectScope::Every {
            return Ok(order);
        }
        let own = order.prefix.filter(|prefix| scope.contains(prefix));
        // Add a slash, because a run covers every subject that begins with its prefix:
        // `hr://team-a` would cover `hr://team-ab`.
        let below = own.and_then(|own| match own.as_str().ends_with('/') {
            true => Some(own),
            false => Subject::new(format!("{own}/")).ok(),
        });
        let why =
            "a key with prefixes can learn for only one of them at a time: name it with `--prefix`";
        Ok(LearningOrder {
            prefix: Some(below.ok_or_else(|| RequestFault::Forbidden(why.to_owned()))?),
            mode: order.mode,
        })
    }

    /// Refuses the records of a batch that would take effect outside the key's write scope.
    /// Existing refusals are kept.
    pub(super) async fn refuse_overreach(
        self,
        batch: &[Envelope],
        refusals: &mut [Option<SubmitError>],
    ) {
        let writes = self.writes();
        let mut curators = None;
        for (envelope, refusal) in batch.iter().zip(refusals) {
            let body = envelope.body();
            if refusal.is_some() || writes.lists(body) {
                continue;
            }
            let curators = curators.get_or_insert_with(|| self.curators());
            *refusal = match Box::pin(self.overreach(body, curators)).await {
                Ok(why) => why.map(|why| SubmitError::Forbidden(why.to_owned())),
                Err(_) => Some(SubmitError::Overloaded),
            };
        }
    }

    /// Explains how a record without a subject would take effect outside the key's write scope, if
    /// it would.
    async fn overreach(
        self,
        body: &RecordBody,
        curators: &CuratorReaches,
    ) -> Result<Option<&'static str>, ReadError> {
        let signers = body.authors().as_slice();
        let is_within = curators.of(signers).all(|it| self.writes().includes(&it));
        if !is_within {
            match self.stays_within(body).await {
                Ok(true) => {}
                Ok(false) | Err(RecordError::NotFound | RecordError::Erased) => {
                    return Ok(Some(WIDER_CURATOR));
                }
                Err(RecordError::Read(error)) => return Err(error),
            }
        }
        let touches_others = self.touches_other_tables(body).await?;
        Ok(touches_others.then_some(WIDER_TABLE))
    }

    /// Whether a record without a subject affects only its signers' own records, or records about
    /// the key's subjects. The result reveals nothing about a record that the key may not read.
    async fn stays_within(self, body: &RecordBody) -> Result<bool, RecordError> {
        let signers = body.authors().as_slice();
        let is_own = |other: &RecordBody| {
            let authors = other.authors().as_slice();
            authors.iter().any(|author| signers.contains(author))
        };
        match body {
            RecordBody::Source(_) => Ok(true),
            RecordBody::Opaque(_) if body.view::<Import>().is_some() => Ok(true),
            RecordBody::Epoch(epoch) => {
                for earlier in epoch.succession.iter().flat_map(|one| one.epochs()) {
                    let earlier = self.body_of(*earlier).await?;
                    if !matches!(earlier, RecordBody::Epoch(_)) || !is_own(&earlier) {
                        return Ok(false);
                    }
                }
                Ok(true)
            }
            RecordBody::Retraction(retraction) => {
                let mut target = self.body_of(retraction.target).await?;
                if let RecordBody::Retraction(undone) = &target
                    && undone.subject().is_none()
                    && is_own(&target)
                {
                    let first = undone.target;
                    target = self.body_of(first).await?;
                }
                let is_personal =
                    matches!(target, RecordBody::Source(_)) || target.view::<Import>().is_some();
                let is_curated =
                    matches!(target, RecordBody::GoldStandard(_) | RecordBody::Alias(_));
                let is_within = self.writes().lists(&target) && self.may_read(&target);
                Ok((is_personal && is_own(&target)) || (is_curated && is_within))
            }
            RecordBody::Assertion(_)
            | RecordBody::Vote(_)
            | RecordBody::Alias(_)
            | RecordBody::GoldStandard(_)
            | RecordBody::Outcome(_)
            | RecordBody::Opaque(_) => Ok(false),
        }
    }

    async fn body_of(self, id: RecordId) -> Result<RecordBody, RecordError> {
        let stored = self.database.record(id, None).await?;
        Ok(stored.envelope.into_parts().0)
    }
}
