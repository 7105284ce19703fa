//! The effect of an accepted record: whether it counts, which claims it replaces, or why it does
//! not.
//!
//! Finding the effect costs a read of the record's target, so it is reported only on request.

use super::App;
use super::rule_reach::{first_question_with, is_unclaimed, why_idle};
use crate::access::GuardedDatabase;
use crate::database::{IdentityPlan, JudgingRecord, ListedRule, RecordTrace, SubmitError};
use crate::problem::RequestFault;
use api_types::access::SubjectScope;
use api_types::answer::{ReplacedClaim, WriteEffect};
use model::acts::{ClaimEffect, OwnClaim, OwnClaims};
use model::canonical::{canonical_bytes, id_of};
use model::identities::KeyState;
use model::lens::{DECISION_META_KEY, ExclusionReason};
use model::record::{
    Embedding, KeyChange, KeyLink, Object, Predicate, PredicateDefinition, PredicateRule,
    Retraction, RuleTerms,
};
use model::{AgentId, Assertion, Envelope, Home, Question, RecordBody, RecordId, RecordKind, Vote};

/// The most claims that are listed as replaced.
const REPLACED_MAX: usize = 20;
/// Why a claim has no effect if its source has made a later one.
const OUTDATED: &str = "you have said something else since. State it again with the present time";

/// Returns the effect of `envelope`, which was accepted as `id`; `None` if it cannot be determined
/// now.
pub(crate) async fn effect(app: &App, id: RecordId, envelope: &Envelope) -> Option<WriteEffect> {
    let authors = envelope.body().authors().as_slice();
    let is_judgement = matches!(
        envelope.body(),
        RecordBody::Vote(_) | RecordBody::Retraction(_)
    );
    let barred = Box::pin(app.database().ok()?.why_barred(authors)).await;
    if is_judgement && let Some(why) = barred {
        return Some(WriteEffect::none(why));
    }
    if is_judgement && !app.database().ok()?.may_read(envelope.body()) {
        return None; // a hidden target would be reported as unknown
    }
    match envelope.body() {
        RecordBody::Assertion(claim) => {
            let question = Question {
                subject: claim.subject.clone(),
                predicate: claim.predicate.clone(),
            };
            let database = app.database().ok()?;
            let mut found = database.claim_effect(id, question).await.ok()?;
            if let Some(found) = &mut found {
                Box::pin(spare_decisions(database, authors, &mut found.replaced)).await;
            }
            let is_decision = claim.meta.get(DECISION_META_KEY).is_some();
            let mut effect = WriteEffect {
                by_curator: is_decision.then(|| is_curated(database, envelope.body())),
                ..of_claim(claim, found, barred)
            };
            if effect.counts {
                if effect.by_curator == Some(false) {
                    let advice = curator_advice(database, envelope.body())?;
                    effect.explanation += &format!(" It is no decision, because {advice}.");
                }
                let limit = Box::pin(database.limit_of(*authors.first()?)).await;
                if let Some(limit) = limit.filter(|it| it.lowers(claim.source_class)) {
                    effect.explanation += &format!(" {}", limit.explanation);
                }
            }
            Some(effect)
        }
        RecordBody::Vote(vote) => {
            let target = app
                .database()
                .ok()?
                .trace(vote.target, Some(vote.subject.clone()));
            let target = Box::pin(target).await;
            let mut voters = Vec::new();
            for voter in authors {
                voters.push(Box::pin(keys_of(app.database().ok()?, &[*voter])).await?);
            }
            of_vote(vote, &voters, target)
        }
        RecordBody::Retraction(retraction) => {
            let traced = app
                .database()
                .ok()?
                .trace(retraction.target, retraction.subject().cloned())
                .await;
            match traced {
                Err(error) => unknown_target(&error),
                Ok(traced) => {
                    let database = app.database().ok()?;
                    let own_keys = Box::pin(keys_of(database, authors)).await?;
                    let target = traced.record.envelope.body();
                    let RecordBody::Retraction(earlier) = target else {
                        return of_retraction(database, retraction, &traced, &own_keys);
                    };
                    let restored = database.trace(earlier.target, earlier.subject().cloned());
                    let restored = Box::pin(restored).await.ok();
                    let is_ours =
                        |it: &&JudgingRecord| it.record.envelope.body() == envelope.body();
                    if !traced
                        .retractions
                        .iter()
                        .filter(is_ours)
                        .any(|it| it.counts)
                        && let Some(restored) = &restored
                        && let Some(why) =
                            Box::pin(why_final(database, earlier, restored, &own_keys)).await
                    {
                        return Some(WriteEffect::none(why));
                    }
                    let effect = of_retraction(database, retraction, &traced, &own_keys)?;
                    let rest = restored.filter(|_| effect.counts);
                    Some(
                        rest.and_then(|it| still_retracted(&it, earlier))
                            .unwrap_or(effect),
                    )
                }
            }
        }
        RecordBody::Source(_) => Some(WriteEffect::of(true, "Claims can cite this source.")),
        RecordBody::Epoch(epoch) if epoch.succession.is_none() => {
            Some(WriteEffect::of(true, "Claims can belong to this epoch."))
        }
        RecordBody::Opaque(_)
            if envelope.body().kind_word() == Some(RecordKind::Edition.as_str()) =>
        {
            Some(WriteEffect::of(
                true,
                "The edition confirms your claims that it covers.",
            ))
        }
        // An embedding changes no answer.
        RecordBody::Opaque(_) if envelope.body().view::<Embedding>().is_some() => None,
        RecordBody::Opaque(_) if KeyLink::of(envelope.body()).is_some() => {
            of_link(app.database().ok()?, &KeyLink::of(envelope.body())?).await
        }
        RecordBody::Opaque(_) if envelope.body().is_of_an_import() => {
            Some(WriteEffect::of(true, "The record describes your import."))
        }
        RecordBody::Alias(_)
        | RecordBody::Epoch(_)
        | RecordBody::GoldStandard(_)
        | RecordBody::Outcome(_)
        | RecordBody::Opaque(_) => {
            if let Some(why) = barred {
                return Some(WriteEffect::none(why));
            }
            let database = app.database().ok()?;
            let mut effect = of_curated(database, envelope.body())?;
            if effect.counts
                && let Some(why) = why_outdated(database, envelope.body()).await
            {
                return Some(WriteEffect::none(why));
            }
            if effect.counts
                && let Some(note) = unclaimed(database, envelope.body()).await
            {
                effect.explanation += &format!(" But {note}. Check the spelling.");
            }
            let Some(rule) = PredicateRule::of(envelope.body()).filter(|_| effect.counts) else {
                return Some(effect);
            };
            let effect = WriteEffect::of(true, what_it_does(&rule));
            let all = database.rules(None).await.ok()?;
            let limited = among_rules(id, &rule, &all);
            // A clash with another rule on `together` matters even if this predicate has no claim.
            let may_clash = limited.is_some() && !rule.terms.together.is_empty();
            let effect = limited.unwrap_or(effect);
            if effect.counts
                && !may_clash
                && !rule.is_for_ties()
                && rule.terms != RuleTerms::default()
                && let Some(why) = why_idle(database, &rule, &all).await
            {
                return Some(WriteEffect::of(true, why));
            }
            Some(effect)
        }
    }
}

/// Removes the decisions that `signers` cannot end from the claims that their claim replaces.
async fn spare_decisions(
    database: GuardedDatabase<'_>,
    signers: &[AgentId],
    replaced: &mut OwnClaims,
) {
    let is_decision = |it: &OwnClaim| it.claim.meta.get(DECISION_META_KEY).is_some();
    if !replaced.listed.iter().any(is_decision) {
        return;
    }
    let own_keys = keys_of(database, signers).await.unwrap_or_default();
    let curators = database.curators();
    let stays = |it: &mut OwnClaim| {
        let record = it.claim.clone().into();
        is_decision(it) && (curators.why_out_of_office(signers, &own_keys, &record)).is_some()
    };
    replaced.count -= replaced.listed.extract_if(.., stays).count();
}

/// Explains that a newer definition of a predicate is in force, if `body` is an older one.
async fn why_outdated(database: GuardedDatabase<'_>, body: &RecordBody) -> Option<String> {
    let own = body.view::<PredicateDefinition>()?;
    let reach = database.curators().of(body.authors().as_slice()).next();
    let defined = database.predicates(reach).await.ok()?;
    let newer = defined.iter().find(|it| {
        it.definition.predicate == own.predicate && it.definition.timestamp > own.timestamp
    })?;
    Some(format!(
        "the newer definition {:.8} replaces it. Sign yours again with the present time",
        newer.id.to_string()
    ))
}

/// Says that there is no claim to which a definition or a gold standard could apply.
async fn unclaimed(database: GuardedDatabase<'_>, body: &RecordBody) -> Option<String> {
    let predicate = if let RecordBody::GoldStandard(gold) = body {
        gold.predicate.clone()
    } else {
        body.view::<PredicateDefinition>()?.predicate
    };
    if is_unclaimed(database, &predicate).await {
        return Some(format!("no claim has the predicate {predicate} yet"));
    }
    let [Some(subject), _] = body.subjects() else {
        return None;
    };
    let mut plan = first_question_with(&predicate).unrelayed();
    plan.selection.subject = Some(subject.clone());
    let page = Box::pin(database.query(plan)).await.ok()?;
    (database.may_read(body) && page.answers.is_empty() && !page.may_be_incomplete)
        .then(|| "its question has no claim yet, and so no answer".to_owned())
}

/// Derives the effect of a key link from the state of its key. `None` for an undoing, whose effect
/// depends on the link that it cancels.
async fn of_link(database: GuardedDatabase<'_>, link: &KeyLink) -> Option<WriteEffect> {
    let page = database
        .identities(IdentityPlan::of_key(link.key))
        .await
        .ok()?;
    let identity = page.identities.first()?;
    let (_, state) = identity.keys.iter().find(|(key, _)| *key == link.key)?;
    let is_member = identity.id == link.identity;
    let explanation = match (link.change, state) {
        (KeyChange::Undo(_), _) => return None,
        (KeyChange::Join, _) if is_member => "The key belongs to the source.",
        (KeyChange::Retire, KeyState::Retired) => "The key is retired.",
        (KeyChange::Revoke, KeyState::Revoked) => "The key's later records do not count.",
        (KeyChange::Join, _) => {
            return Some(WriteEffect::none(
                "the key joins once it has signed this link, and so has a key of the source or a \
                 curator of all subjects",
            ));
        }
        (KeyChange::Retire | KeyChange::Revoke, _) => {
            return Some(WriteEffect::none(
                "only a key of the source or a curator of all subjects can end one of its keys, \
                 and the source must have another",
            ));
        }
    };
    Some(WriteEffect::of(true, explanation))
}

/// Returns the effect of a curator's rule if other rules override or limit it.
fn among_rules(id: RecordId, rule: &PredicateRule, all: &[ListedRule]) -> Option<WriteEffect> {
    let in_its_place = all.iter().find(|ListedRule { known, .. }| {
        (&known.rule.predicate, &known.rule.prefix) == (&rule.predicate, &rule.prefix)
    })?;
    let own = &in_its_place.known;
    if own.id != id {
        let why = format!(
            "the newer rule {:.8} replaces it. Sign yours again with the present time",
            own.id.to_string()
        );
        return Some(WriteEffect::none(why));
    }
    let others = || all.iter().map(|it| &it.known);
    if let Some(better) = others().find(|it| Some(it.id) == in_its_place.shadowed_by) {
        return Some(WriteEffect::none(format_args!(
            "wherever aliases are followed, the rule for {} applies in its place. Change that \
             rule instead",
            better.rule.predicate
        )));
    }
    let joins = |rule: &PredicateRule| !rule.terms.together.is_empty();
    let overlap = others()
        .filter(|it| joins(rule) && joins(&it.rule) && it.rule.predicate != rule.predicate)
        .filter(|it| it.covers(own.prefix()) || own.covers(it.prefix()))
        .find_map(|it| {
            let is_shared = |name: &&Predicate| it.rule.predicates().any(|it| it == *name);
            let (other, shared) = (&it.rule.predicate, rule.predicates().find(is_shared)?);
            Some(format!(
                "But the rule for {other} also takes {shared} together with other predicates, and \
                 {shared} can follow only one: name them all in one rule."
            ))
        });
    let narrower = || {
        let mut of_predicate = others().filter(|it| it.rule.predicate == rule.predicate);
        let prefix = of_predicate
            .find(|it| it.id != id && own.covers(it.prefix()))?
            .prefix();
        Some(format!(
            "Under {prefix}, a narrower rule applies in its place."
        ))
    };
    let limit = overlap.or_else(narrower)?;
    let explanation = format!("{} {limit}", what_it_does(rule));
    Some(WriteEffect::of(true, explanation))
}

/// Says what a rule does where it applies.
fn what_it_does(rule: &PredicateRule) -> String {
    let terms = &rule.terms;
    let choice = match (terms.sources.is_empty(), terms.is_strict) {
        (true, _) if terms.fallback.is_none() => None,
        _ if rule.is_for_ties() => Some("The rule breaks the ties that no other rule breaks."),
        (false, false) => Some(
            "The rule only breaks ties: a value with more evidence still wins. With `--strict`, \
             the first preferred source that has a value wins outright.",
        ),
        (true, false) => Some(
            "The rule only breaks ties: a value with more evidence still wins. With `--strict`, \
             the fallback overrides the evidence.",
        ),
        (false, true) => Some(
            "The first preferred source that has a value now wins outright, unless a curator \
             decides the question.",
        ),
        (true, true) => Some("The fallback now chooses among the values of the strongest tier."),
    };
    let synonyms = (!terms.synonyms.is_empty()).then_some("Its synonyms count as one value.");
    let together = (!terms.together.is_empty())
        .then_some("Its predicates take their values from the same source.");
    match Vec::from_iter([choice, synonyms, together].into_iter().flatten()).as_slice() {
        [] => "This rule cancels the previous rule.".to_owned(),
        sentences => sentences.join(" "),
    }
}

/// Whether one of a record's signers curates all the subjects that it names.
fn is_curated(database: GuardedDatabase<'_>, body: &RecordBody) -> bool {
    let curators = database.curators();
    let mut reaches = curators.of(body.authors().as_slice());
    reaches.any(|reach| reach.takes(body))
}

/// Whether a record is a predicate alias, or declares two predicates distinct.
fn is_predicate_alias(body: &RecordBody) -> bool {
    let kinds = [RecordKind::PredicateAlias, RecordKind::DistinctPredicates];
    (kinds.iter()).any(|kind| body.kind_word() == Some(kind.as_str()))
}

/// Lists the prefixes that the signers curate. `None` if one of them curates all subjects, or none
/// is a curator.
fn confined_to(database: GuardedDatabase<'_>, signers: &[AgentId]) -> Option<String> {
    let curators = database.curators();
    let reaches = Vec::from_iter(curators.of(signers));
    let reaches = reaches.iter().map(SubjectScope::prefixes);
    let prefixes = reaches.collect::<Option<Vec<_>>>()?.concat();
    let prefixes: Vec<_> = prefixes.iter().map(ToString::to_string).collect();
    (!prefixes.is_empty()).then(|| prefixes.join(", "))
}

/// Returns the effect of a record whose kind counts only if a curator signed it.
fn of_curated(database: GuardedDatabase<'_>, body: &RecordBody) -> Option<WriteEffect> {
    let signers = body.authors().as_slice();
    if is_predicate_alias(body) && confined_to(database, signers).is_some() {
        return Some(WriteEffect::none(
            "an alias of a predicate counts only if a curator of all subjects signs it. Sign \
             it with such a curator's key",
        ));
    }
    if PredicateRule::of(body).is_some_and(|rule| rule.prefix.is_none())
        && let Some(prefixes) = confined_to(database, signers)
    {
        return Some(WriteEffect::none(format_args!(
            "its signer curates only {prefixes}, so the rule needs a prefix (`--prefix`)"
        )));
    }
    if !is_curated(database, body) {
        return Some(WriteEffect::none(curator_advice(database, body)?));
    }
    let explanation = match confined_to(database, signers) {
        Some(prefixes) => format!("It counts under {prefixes}, as their curator signed it."),
        None => "It counts, as a curator signed it.".to_owned(),
    };
    Some(WriteEffect::of(true, explanation))
}

/// Says that a record needs a curator's signature, and how to get it.
fn curator_advice(database: GuardedDatabase<'_>, body: &RecordBody) -> Option<String> {
    let signers = body.authors().as_slice();
    let signer = signers.first()?;
    if let Some(prefixes) = confined_to(database, signers) {
        // A new appointment replaces the curator's prefixes.
        return Some(format!(
            "its signer curates only {prefixes}. Sign it with another curator's key, or have an \
             operator run `stemedb agent curator add {signer}` with a `--prefix` for each old and \
             new prefix"
        ));
    }
    let prefixes = database.writes().prefixes().unwrap_or_default().iter();
    let prefixes = prefixes.filter(|_| !is_predicate_alias(body));
    let flags = Vec::from_iter(prefixes.map(|one| format!(" --prefix {one}"))).concat();
    Some(format!(
        "its signer is not a curator. Sign it with a curator's key, or have an operator run \
         `stemedb agent curator add {signer}{flags}`"
    ))
}

/// The `signers` and all other keys of their identities.
async fn keys_of(database: GuardedDatabase<'_>, signers: &[AgentId]) -> Option<Vec<AgentId>> {
    let mut keys = signers.to_vec();
    for signer in signers {
        keys.extend(database.linked_keys(*signer).await.ok()?);
    }
    Some(keys)
}

/// The effect of taking the retraction `undone` back, if another one keeps its target retracted.
fn still_retracted(target: &RecordTrace, undone: &Retraction) -> Option<WriteEffect> {
    let in_force = target.retractions.iter().filter(|judged| judged.counts);
    let other = in_force
        .map(|judged| judged.record.envelope.body())
        .find(|body| !matches!(body, RecordBody::Retraction(it) if **it == *undone))?;
    let explanation = format!(
        "It takes that retraction back, but the record stays retracted by {}. To restore the \
         record, retract that too.",
        id_of(&canonical_bytes(other))
    );
    Some(WriteEffect::of(true, explanation))
}

/// Explains why the holder of `own_keys` has failed to take back the retraction `earlier` of a
/// `target`, if even a curator would fail.
async fn why_final(
    database: GuardedDatabase<'_>,
    earlier: &Retraction,
    target: &RecordTrace,
    own_keys: &[AgentId],
) -> Option<String> {
    let retracted = &target.record.envelope;
    if let RecordBody::Retraction(first) = retracted.body() {
        let is_earlier =
            |body: &RecordBody| matches!(body, RecordBody::Retraction(it) if **it == *earlier);
        let mut in_force = target.retractions.iter().filter(|it| it.counts);
        if !in_force.any(|it| is_earlier(it.record.envelope.body())) {
            return Some("its target has no effect, so there is nothing to take back".to_owned());
        }
        return Some(format!(
            "its target restored the record {}, and cannot be retracted. Retract that record again",
            first.target
        ));
    }
    let keys = keys_of(database, earlier.authors.as_slice()).await?;
    let is_among = |others: &[AgentId]| others.iter().any(|it| keys.contains(it));
    (is_among(retracted.body().authors().as_slice()) && !is_among(own_keys)).then(|| {
        "a source has retracted its own record, and only that source can take this back. Sign \
         with its key (`--key`)"
            .to_owned()
    })
}

/// Derives the effect of a retraction from its target's trace. `None` if the owner that was asked
/// does not have the retraction yet.
fn of_retraction(
    database: GuardedDatabase<'_>,
    retraction: &Retraction,
    traced: &RecordTrace,
    own_keys: &[AgentId],
) -> Option<WriteEffect> {
    let target = traced.record.envelope.body();
    let signers = retraction.authors.as_slice();
    if KeyLink::of(target).is_some() {
        let why = "a key link is not retracted: cancel it with `stemedb identity unlink`";
        return Some(WriteEffect::none(why));
    }
    if matches!(target, RecordBody::Epoch(_)) {
        return Some(WriteEffect::none(
            "an epoch is not retracted: its claims still count, and the epochs that it supersedes \
             stay superseded. Supersede it, or state their claims again in another epoch",
        ));
    }
    let is_ours =
        |body: &RecordBody| matches!(body, RecordBody::Retraction(it) if **it == *retraction);
    let (ours, others): (Vec<_>, Vec<_>) =
        (traced.retractions.iter()).partition(|judged| is_ours(judged.record.envelope.body()));
    let is_by_author = (target.authors().as_slice().iter()).any(|one| own_keys.contains(one));
    if let Some(ours) = ours.iter().find(|judged| judged.counts) {
        let was_retracted = others.iter().any(|other| {
            let is_final = matches!(
                other.record.envelope.body(),
                RecordBody::Retraction(it) if !it.is_quarantine()
            );
            is_final && other.counts && other.record.received_at < ours.record.received_at
        });
        let explanation = if was_retracted {
            "The target record was already retracted."
        } else if retraction.is_quarantine() && !is_by_author {
            "The claim is quarantined until a curator releases it."
        } else {
            "It retracts its target."
        };
        return Some(WriteEffect::of(true, explanation));
    }
    let [subject, _] = target.subjects();
    let subject = subject.filter(|_| target.home() != Home::GLOBAL);
    if retraction.subject() != subject {
        return Some(WriteEffect::none(match subject {
            Some(subject) => format!("its subject differs from its target's, which is {subject}"),
            None => "its subject differs from its target's, which has none".to_owned(),
        }));
    }
    let is_own_claim = is_by_author
        && (target.assertion()).is_some_and(|claim| claim.meta.get(DECISION_META_KEY).is_none());
    let curators = database.curators();
    let own_keys = if is_by_author { own_keys } else { signers };
    if !is_own_claim && let Some(why) = curators.why_out_of_office(signers, own_keys, target) {
        return Some(WriteEffect::none(why));
    }
    let is_entitled = is_by_author || curators.of(signers).any(|it| it.takes(target));
    if is_entitled && target.assertion().is_some() {
        return (!ours.is_empty())
            .then(|| WriteEffect::none("this retraction was itself retracted. Sign a new one"));
    }
    let is_divisible = target.subjects() == [None, None] && !is_predicate_alias(target);
    Some(
        match confined_to(database, signers).filter(|_| is_divisible) {
            Some(prefixes) => {
                WriteEffect::of(true, format!("It retracts its target under {prefixes}."))
            }
            None if is_by_author => WriteEffect::none("the target record still counts"),
            None => WriteEffect::none(format_args!(
                "only a curator can retract another source's record, but {}",
                curator_advice(database, &retraction.clone().into())?
            )),
        },
    )
}

#[expect(
    clippy::wildcard_enum_match_arm,
    reason = "whatever else went wrong says nothing of the target"
)]
fn unknown_target(fault: &RequestFault) -> Option<WriteEffect> {
    match fault {
        RequestFault::NotFound(_) => Some(WriteEffect::none(
            "the target record is not known; this record counts if the target arrives later",
        )),
        RequestFault::Submit(SubmitError::Erased) => {
            Some(WriteEffect::none("the target record was erased"))
        }
        _ => None,
    }
}

/// The effect of a vote. `voters` has all keys of each voter's identity.
fn of_vote(
    vote: &Vote,
    voters: &[Vec<AgentId>],
    target: Result<RecordTrace, RequestFault>,
) -> Option<WriteEffect> {
    let (target, exclusion) = match target {
        Err(error) => return unknown_target(&error),
        Ok(traced) => (traced.record.envelope, traced.exclusion),
    };
    let authors = target.body().authors().as_slice();
    let is_author = |keys: &Vec<AgentId>| keys.iter().any(|key| authors.contains(key));
    let Some(claim) = target.body().assertion() else {
        return Some(WriteEffect::none("the vote's target is not a claim"));
    };
    Some(if claim.subject != vote.subject {
        WriteEffect::none(format_args!(
            "the vote's subject differs from the claim's, which is {}",
            claim.subject
        ))
    } else if voters.iter().all(is_author) {
        WriteEffect::none(
            "a source cannot vote on its own claim. State the claim again with another \
             confidence, or retract it",
        )
    } else if exclusion.is_some_and(ExclusionReason::is_withdrawal) {
        WriteEffect::none(format_args!(
            "the claim is retracted, or does not count for another reason, which `stemedb show \
             trace {}` names",
            vote.target
        ))
    } else {
        WriteEffect::of(
            true,
            "It counts under lenses that use votes; only your newest vote on a question counts.",
        )
    })
}

/// The effect of a claim, in words. `barred` says why its signers' records do not count now.
fn of_claim(claim: &Assertion, effect: Option<ClaimEffect>, barred: Option<String>) -> WriteEffect {
    let Some(effect) = effect else {
        return WriteEffect::none(OUTDATED);
    };
    let value = printed(&claim.object);
    let when = match claim.validity.is_bounded() {
        true => " in that period",
        false => "",
    };
    let replaced = effect.replaced.listed.iter().take(REPLACED_MAX);
    let replaces = Vec::from_iter(replaced.map(|it| ReplacedClaim {
        id: it.id.to_string(),
        value: printed(&it.claim.object),
        timestamp: it.claim.timestamp.ms(),
    }));
    let explanation = match (effect.exclusion, replaces.as_slice()) {
        (Some(ExclusionReason::Inactive(_)), _) => {
            format!("{value} no longer holds, according to your claim.")
        }
        (Some(reason), _) => {
            return WriteEffect::none(barred.as_deref().unwrap_or(why_excluded(reason)));
        }
        (None, []) if effect.is_beside_others => {
            format!("You say {value} alongside the other values of your list.")
        }
        (None, []) => format!("You say {value}."),
        (None, [one]) if one.value == value => {
            format!("You said {value} before; this claim counts now.")
        }
        (None, [one]) => format!("You say {value}; it replaces your {}{when}.", one.value),
        (None, _) => format!(
            "You say {value}; it replaces {} of your claims{when}.",
            effect.replaced.count
        ),
    };
    let overwrites_periods = effect.exclusion.is_none()
        && !claim.validity.is_bounded()
        && claim.parent_hash.is_none()
        && effect
            .replaced
            .listed
            .iter()
            .any(|it| it.claim.validity.is_bounded());
    let is_decision = |claim: &Assertion| claim.meta.get(DECISION_META_KEY).is_some();
    let mut replaced = effect.replaced.listed.iter();
    let hint = if !is_decision(claim) && replaced.any(|it| is_decision(&it.claim)) {
        " This ends your decision, so other sources can outweigh you. To keep the decision, \
         retract this claim by its id (`stemedb retract ID`)."
    } else if overwrites_periods {
        " This claim has no dates, so it replaces your dated claims in their periods too. To keep \
         them, retract it by its id (`stemedb retract ID`) and state it again with a start \
         (`--valid-from today`)."
    } else {
        ""
    };
    WriteEffect {
        replaces,
        ..WriteEffect::of(true, explanation + hint)
    }
}

fn why_excluded(reason: ExclusionReason) -> &'static str {
    match reason {
        ExclusionReason::Retracted(_) => "it was retracted. State it again with the present time",
        ExclusionReason::Quarantined(_) => "the claim is quarantined until a curator releases it",
        ExclusionReason::SourceWithdrawn { .. } => {
            "the source that the claim cites was withdrawn. State it again without that source"
        }
        ExclusionReason::Superseded(_) => "another claim supersedes it",
        ExclusionReason::SupersededEpoch { .. } => {
            "the claim's epoch was superseded. State it again in the newer epoch"
        }
        ExclusionReason::Dropped => "a later edition of your table does not have the claim",
        ExclusionReason::Lapsed => "the sources have changed since the question was drawn",
        ExclusionReason::NotCurator => {
            "it is a decision, and you are not a curator. Sign it with a curator's key"
        }
        ExclusionReason::Inactive(_) => "the claim is deprecated or rejected",
        ExclusionReason::Blocked => {
            "your signing key is revoked or was blocked. `stemedb identity whois` shows the \
             source's other keys"
        }
        ExclusionReason::NotAdmitted => "no operator has admitted this source",
        ExclusionReason::NotValid => "the claim does not hold now; query it with `valid_at`",
        ExclusionReason::Repeated => "your list already has that item",
        ExclusionReason::Outdated(_) => OUTDATED,
    }
}

/// Formats a value with its type, so that the text "1" and the number 1 look different.
fn printed(object: &Object) -> String {
    match object {
        Object::Text(text) => format!(
            "“{}” (text)",
            text.as_str().chars().take(60).collect::<String>()
        ),
        Object::Number(number) => format!("{} (number)", number.get()),
        Object::Boolean(boolean) => format!("{boolean} (boolean)"),
        Object::Reference(subject) => format!("→ {subject} (reference)"),
    }
}
