//! Explains the outcome of a lens in one sentence for people.
//!
//! Programs should read the code word beside the sentence. The sentence is part of an answer, which
//! never changes once it is stable, so rewording it needs a new lens version.

use super::claims::NumberedClaims;
use super::values;
use api_types::answer::{Decimal, TracedExclusion};
use model::RecordId;
use model::comparison::unit_key;
use model::learning::GoldRecord;
use model::lens::{
    ClaimValue, ConflictVerdict, DecidingReason, ExclusionReason, KnownRule, LensConflict,
    LensFeature, LensVersion, RankedClaim, Rule, RuleValue, WinnerSupport, WinningClaim, clamped,
};
use model::record::{ClaimMarks, Lifecycle, Object, Predicate, SourceClass};
use std::collections::BTreeMap;

/// The most characters of a value that a sentence quotes.
const QUOTED_CHARS_MAX: usize = 60;
/// The most units or values that a sentence lists.
const NAMED_MAX: usize = 5;

/// Explains why the winning claim won.
pub(super) fn decision(decision: Option<&WinningClaim>, claims: NumberedClaims<'_>) -> String {
    let Some(decision) = decision else {
        return "Nothing won, because there was no candidate.".into();
    };
    let ranked = [&decision.winner].into_iter().chain(&decision.beside);
    let ranked = ranked.chain(&decision.runners_up).map(|one| one.claim);
    why_it_won(decision, claims) + &synonyms(claims) + &unlike_units(ranked, claims)
}

/// An extra sentence if values agree only because a rule makes them synonyms; otherwise empty.
fn synonyms(claims: NumberedClaims<'_>) -> String {
    let rule = claims.support().and_then(|support| support.rule.as_ref());
    let rule = rule.filter(|rule| rule.joins_synonyms);
    rule.map_or_else(String::new, |rule| {
        let id = rule.known.id.to_string();
        format!(" Rule {id:.8} takes some values for synonyms.")
    })
}

/// Describes how a rule chose the winner, as in "5c1e0b7a takes the largest"; `None` if no rule
/// did.
fn rule_choice(decision: &WinningClaim, claims: NumberedClaims<'_>) -> Option<String> {
    let KnownRule { id, rule, .. } = &*claims.support()?.rule.as_ref()?.known;
    let choice = if decision.reason == DecidingReason::RuleFallback {
        format!("takes the {}", rule.terms.fallback?.as_str())
    } else if decision.reason == DecidingReason::SameSource {
        let names = Vec::from_iter(rule.predicates().map(Predicate::as_str));
        let (last, others) = names.split_last()?;
        let source = source_name(&decision.winner, claims);
        format!(
            "takes {} and {last} together from {source}",
            others.join(", ")
        )
    } else if decision.reason != DecidingReason::PreferredSource {
        return None;
    } else if rule.terms.is_strict {
        format!("prefers {}", source_name(&decision.winner, claims))
    } else {
        format!("prefers a source of {}", quoted(&decision.winner, claims))
    };
    Some(format!("{:.8} {choice}", id.to_string()))
}

/// Explains why the winner won, if a rule chose it. `sources` describes who states the winning
/// value.
fn ruled(decision: &WinningClaim, sources: &str, claims: NumberedClaims<'_>) -> Option<String> {
    let choice = rule_choice(decision, claims)?;
    let support = claims.support()?;
    let breaks_a_tie = decision.reason != DecidingReason::SameSource
        && !support.rule.as_ref()?.known.rule.terms.is_strict;
    let value = quoted(&decision.winner, claims);
    let evidence = match opponent(decision, claims) {
        Some(rival) if support.is_tie() => {
            let rival = quoted(rival, claims);
            format!("A tie: the sources of {value} and of {rival} are equally good")
        }
        Some(rival) if breaks_a_tie => {
            format!("{value} and {} weigh the same", quoted(rival, claims))
        }
        Some(_) | None => format!("{value} is stated by {sources}"),
    };
    Some(format!("{evidence}. Rule {choice}."))
}

/// An extra sentence if the numbers of these claims have different units; otherwise empty.
fn unlike_units(among: impl Iterator<Item = usize>, claims: NumberedClaims<'_>) -> String {
    if !claims.summary().is_some_and(|one| one.has_unlike_units) {
        return String::new();
    }
    let views = among.filter_map(|claim| Some(claims.get(claim)?.0));
    let numbers = views.filter(|view| matches!(view.assertion.object, Object::Number(_)));
    let units = numbers.map(|view| claims.unit(view).unwrap_or_default());
    let units: BTreeMap<_, _> = units.map(|unit| (unit_key(unit), unit)).collect();
    if units.len() < 2 {
        return String::new();
    }
    let named = units.values().take(NAMED_MAX).map(|unit| match *unit {
        "" => "no unit".to_owned(),
        unit => unit_text(unit, claims.version),
    });
    let more = (units.len() > NAMED_MAX).then(|| "…".to_owned());
    let named = named.chain(more).collect::<Vec<_>>().join(", ");
    // If there are just two units, they are not convertible. Among more units, some may be.
    match claims.version.has(LensFeature::EquivalentValues) && units.len() > 2 {
        true => format!(" Not all of these units are compared: {named}."),
        false => format!(" Numbers in different units are not compared: {named}."),
    }
}

fn why_it_won(decision: &WinningClaim, claims: NumberedClaims<'_>) -> String {
    if let Some(support) = claims.support().filter(|_| claims.rule == Rule::Evidence) {
        return opposed_list(decision, claims)
            .unwrap_or_else(|| evidence(decision, support, claims));
    }
    if let Some(tie) = tied_count(decision, claims) {
        return tie + &beside(decision, claims);
    }
    let winner = &decision.winner;
    let first = decision.runners_up.first();
    // If the first runner-up has the winner's weight, it may state the same value: compare with an
    // opposing claim instead.
    let is_level = |first: &&RankedClaim| first.weight == winner.weight;
    let second = match first.filter(is_level) {
        Some(_) => opponent(decision, claims).or(first),
        None => first,
    };
    let weight = |ranked: &RankedClaim| claims.weight(ranked).map_or(0.0, |weight| weight.0);
    let against = |what: &str, rival: Option<&RankedClaim>| match rival {
        Some(rival) => format!("{what} {} against {}", weight(winner), weight(rival)),
        None => format!("{what} {}", weight(winner)),
    };
    let why = match decision.reason {
        DecidingReason::OnlyCandidate if !decision.beside.is_empty() => {
            return format!(
                "{} and {} more stand side by side, and nothing contradicts them.",
                quoted(winner, claims),
                decision.beside.len()
            );
        }
        DecidingReason::OnlyCandidate => "it is the only candidate".into(),
        DecidingReason::Newest => match second.and_then(|second| claims.get(second.claim)) {
            Some((second, _)) => {
                let counted = clamped(second.assertion.timestamp, second.received_at);
                format!("it is newer than the next, which is of {}", date(counted))
            }
            None => "it is the newest".into(),
        },
        DecidingReason::HighestConfidence => against("its authors are surest: confidence", second),
        DecidingReason::HighestWeight => against("its confidence times trust is highest:", second),
        DecidingReason::MostAuthors => against(
            "most authors hold its value:",
            other_value(decision, claims),
        ),
        DecidingReason::MostSupport => against(
            "most authors and votes stand behind its value:",
            other_value(decision, claims),
        ),
        DecidingReason::HigherTier => match second {
            Some(second) if claims.support().is_some() => format!(
                "its tier, {}, outranks that of the best runner-up, {}",
                tier(winner, claims),
                tier(second, claims)
            ),
            // Answers under lens version 4, which have no support data, must stay byte-identical.
            Some(second) => {
                format!(
                    "it counts as {}, the best runner-up as {}",
                    tier(winner, claims),
                    tier(second, claims)
                )
            }
            None => format!("it counts as {}", tier(winner, claims)),
        },
        DecidingReason::HigherWeightInTier => against(
            &format!(
                "of all that count as {} it weighs most: confidence times trust",
                tier(winner, claims)
            ),
            second,
        ),
        DecidingReason::WeakAddition => "the values that were added have too little weight".into(),
        DecidingReason::Unanimous => "all candidates agree".into(),
        DecidingReason::MostEvidence => "its sources weigh most".into(),
        DecidingReason::WeightedMedian => "it is the weighted median".into(),
        DecidingReason::Decided => "a curator decided so".into(),
        DecidingReason::PreferredSource
        | DecidingReason::RuleFallback
        | DecidingReason::SameSource => "a rule says so".into(),
        DecidingReason::TieMoreAuthors => "all else is equal and more authors hold it".into(),
        DecidingReason::TieNewer => "all else is equal and it is newer".into(),
        DecidingReason::TieNoOutlier
        | DecidingReason::TieFirstSource
        | DecidingReason::TieFirstValue
        | DecidingReason::TieSmallerId => {
            let why = last_resort(decision, claims).unwrap_or_default();
            format!("all else is equal, its time too, and {why}")
        }
    };
    format!(
        "{} won because {why}.{}",
        quoted(winner, claims),
        beside(decision, claims)
    )
}

/// Says what told claims apart that were level in everything, if they were.
fn last_resort(decision: &WinningClaim, claims: NumberedClaims<'_>) -> Option<String> {
    let applied = claims.support().and_then(|it| it.rule.as_ref());
    let rule = applied.map_or_else(
        || "the rule for ties".to_owned(),
        |it| format!("rule {:.8}", it.known.id.to_string()),
    );
    decision.reason.is_last_resort().then(|| {
        if decision.reason == DecidingReason::TieNoOutlier {
            format!("{rule} passes over outliers")
        } else if decision.reason == DecidingReason::TieFirstSource {
            format!("{rule} lists its source first")
        } else if decision.reason == DecidingReason::TieFirstValue {
            "it sorts first".to_owned()
        } else {
            "its id is the smaller".to_owned()
        }
    })
}

/// Explains a tie under a lens that counts authors; always `None` under lens version 4.
fn tied_count(decision: &WinningClaim, claims: NumberedClaims<'_>) -> Option<String> {
    let counts = matches!(claims.rule, Rule::Consensus | Rule::VoteAwareConsensus);
    claims.support().filter(|_| counts)?;
    let tiebreaks = [
        (DecidingReason::TieNewer, "it is newer"),
        (DecidingReason::TieMoreAuthors, "more authors hold it"),
    ];
    let plain = tiebreaks.iter().find(|(it, _)| *it == decision.reason);
    let why = last_resort(decision, claims).or(plain.map(|(_, why)| (*why).to_owned()))?;
    let value = quoted(&decision.winner, claims);
    let rival = quoted(opponent(decision, claims)?, claims);
    let support = claims.weight(&decision.winner)?.0;
    Some(format!(
        "A tie: {value} and {rival} have the same support, {support} each. {value} is first only \
         as {why}."
    ))
}

fn beside(decision: &WinningClaim, claims: NumberedClaims<'_>) -> String {
    match decision.beside.len() {
        0 => String::new(),
        // Answers under lens version 4, which have no support data, must stay byte-identical.
        1 if claims.support().is_some() || claims.version.has(LensFeature::Lists) => {
            " 1 more stands beside it.".into()
        }
        count => format!(" {count} more stand beside it."),
    }
}

/// Explains why an opposed, ordered list won under `evidence`. The rival list may have the same
/// values in another order, so comparing single values would explain nothing.
fn opposed_list(decision: &WinningClaim, claims: NumberedClaims<'_>) -> Option<String> {
    let list = &decision.list;
    if !claims.version.has(LensFeature::Lists) || !list.is_ordered {
        return None;
    }
    let reasons = [
        (
            DecidingReason::MostEvidence,
            "The",
            "its sources weigh most",
        ),
        (
            DecidingReason::HigherTier,
            "The",
            "what opposes it is of a weaker tier",
        ),
        (
            DecidingReason::TieNewer,
            "A tie: the",
            "it is newer than what opposes it",
        ),
    ];
    let by_rule = rule_choice(decision, claims).map(|choice| ("The", format!("rule {choice}")));
    let by_rule = by_rule.or(last_resort(decision, claims).map(|why| ("A tie: the", why)));
    let plain = reasons.iter().find(|(it, ..)| *it == decision.reason);
    let (start, why) = by_rule.or(plain.map(|(_, start, why)| (*start, (*why).to_owned())))?;
    let values = list
        .claims
        .iter()
        .take(NAMED_MAX)
        .map(|claim| quoted_claim(*claim, claims));
    let more = (list.claims.len() > NAMED_MAX).then(|| "…".to_owned());
    let values = values.chain(more).collect::<Vec<_>>().join(", ");
    Some(format!("{start} list [{values}] holds because {why}."))
}

/// Explains why a value won under the lens `evidence`.
fn evidence(
    decision: &WinningClaim,
    support: &WinnerSupport,
    claims: NumberedClaims<'_>,
) -> String {
    let winner = &decision.winner;
    let value = quoted(winner, claims);
    let stating = support.rows.first().map_or(0, |row| row.voices);
    let named = source(winner, support, claims);
    let sources = match (stating, support.voices) {
        (1, 1) => format!("the only source, {named}"),
        (1, all) => format!("1 of {all} sources, {named}"),
        (2, 2) => format!("both sources, among them {named}"),
        (some, all) if some == all => format!("all {all} sources, among them {named}"),
        (some, all) => format!("{some} of {all} sources, among them {named}"),
    };
    if let Some(ruled) = ruled(decision, &sources, claims) {
        return ruled + &beside(decision, claims);
    }
    let rival = opponent(decision, claims);
    let sentence = match (values::decision(claims), support.spread, rival) {
        (Some(decided), ..) if decided.sources_changed => format!(
            "The sources have changed since a curator decided on {value}: {}",
            decided.reason
        ),
        (Some(decided), ..) => format!("A curator decided on {value}: {}", decided.reason),
        (None, Some(spread), _) => format!(
            "{value} is the weighted median; half of the weight lies from {} to {}",
            spread.lower_quartile, spread.upper_quartile
        ),
        (None, None, Some(rival)) if support.is_tie() => {
            let why = last_resort(decision, claims).unwrap_or_else(|| "it is newer".to_owned());
            let rival = quoted(rival, claims);
            let tied = match further_tied(support, claims.version) {
                0 => format!("A tie: {value} and {rival}"),
                more => format!(
                    "A tie of {} values: {value}, {rival} and {more} more",
                    more + 2
                ),
            };
            format!("{tied} weigh the same. {value} is first only as {why}")
        }
        (None, None, Some(rival)) if decision.reason == DecidingReason::HigherTier => format!(
            "{value} is stated by {sources}. Its tier, {}, outranks that of {}, {}",
            tier(winner, claims),
            quoted(rival, claims),
            tier(rival, claims)
        ),
        (None, None, Some(rival)) if decision.reason == DecidingReason::WeakAddition => format!(
            "{value} is stated by {sources}. To be added, {} needs their tier and more than a \
             third of their weight",
            quoted(rival, claims)
        ),
        // The sources that lack the first item do not oppose it.
        (None, None, None) if stating < support.voices && has_additions(decision, claims) => {
            return format!(
                "{value} and {} more form a list from {} sources, and no source opposes it.",
                decision.beside.len(),
                support.voices
            );
        }
        (None, None, _) => match outweighed(support, claims) {
            Some(outweighed) => format!("{value} is stated by {sources}. {outweighed}"),
            None => format!("{value} is stated by {sources}"),
        },
    };
    let end = if sentence.ends_with(['.', '!', '?']) {
        ""
    } else {
        "."
    };
    [sentence.as_str(), end, beside(decision, claims).as_str()].concat()
}

/// Whether an added item holds beside the winner.
fn has_additions(decision: &WinningClaim, claims: NumberedClaims<'_>) -> bool {
    let mut items = decision.beside.iter().filter_map(|it| claims.get(it.claim));
    items.any(|(view, _)| ClaimMarks::of(view.assertion.meta.pairs()).is_addition())
}

/// Explains why the winner won although an opposing value has at least as many voices.
fn outweighed(support: &WinnerSupport, claims: NumberedClaims<'_>) -> Option<String> {
    let winning = support.rows.first()?;
    let rival = (support.rows.iter()).find(|row| !row.stands && row.voices >= winning.voices)?;
    let value = quoted_claim(rival.claim, claims);
    let (own, other) = (winning.weight?.weight, rival.weight.map(|of| of.weight));
    Some(match other {
        None => format!("It outweighs {value}, whose sources are of a weaker tier"),
        Some(other) if other < own => format!(
            "It outweighs {value}: confidence times reliability {} against {}",
            Decimal::of_millionths(own).0,
            Decimal::of_millionths(other).0
        ),
        Some(_) => format!("It outweighs {value} by what was learned of their sources' mistakes"),
    })
}

/// Counts the opposing values that tie with the winner, apart from the first.
fn further_tied(support: &WinnerSupport, version: LensVersion) -> usize {
    if version.has(LensFeature::ExactExplanations) {
        return support.tied.saturating_sub(1);
    }
    let best = support.rows.first().and_then(|row| row.weight);
    let opposing = support.rows.iter().filter(|row| !row.stands);
    let level = opposing.take_while(|row| row.weight == best);
    level.count().saturating_sub(1)
}

/// Names the winner's source, or else its first author.
fn source_name(winner: &RankedClaim, claims: NumberedClaims<'_>) -> String {
    let author = || {
        let first = claims
            .get(winner.claim)?
            .0
            .assertion
            .authors
            .as_slice()
            .first()?;
        Some(format!("agent {:.8}", first.to_string()))
    };
    (claims.winning_source.map(shortened).or_else(author)).unwrap_or_default()
}

/// Names the winner's source or author, with its track record if one was learned.
fn source(winner: &RankedClaim, support: &WinnerSupport, claims: NumberedClaims<'_>) -> String {
    let name = source_name(winner, claims);
    let record = support.records.get(winner.claim).copied().flatten();
    let Some(record) = record.filter(|record| record.of > 0) else {
        return name;
    };
    let (agrees, of) = (record.agrees, record.of);
    match record.checked {
        _ if !claims.version.has(LensFeature::ExactExplanations) => {
            format!("{name}, which was right in {agrees} of {of}")
        }
        Some(GoldRecord { right, of }) => {
            format!("{name}, which was right in {right} of {of} checked answers")
        }
        None => format!("{name}, which agrees with {agrees} of {of} answers"),
    }
}

/// The first runner-up that opposes the winner; under lens version 4, simply the first runner-up.
fn opponent<'d>(decision: &'d WinningClaim, claims: NumberedClaims<'_>) -> Option<&'d RankedClaim> {
    let opposes = |other: &&RankedClaim| {
        (claims.support()).is_none_or(|support| !values::stands(support, other.claim))
    };
    decision.runners_up.iter().find(opposes)
}

/// The best runner-up whose value differs from the winner's.
fn other_value<'d>(
    decision: &'d WinningClaim,
    claims: NumberedClaims<'_>,
) -> Option<&'d RankedClaim> {
    if claims.support().is_some() {
        return opponent(decision, claims);
    }
    let value = |ranked: &RankedClaim| {
        claims
            .get(ranked.claim)
            .map(|(view, _)| ClaimValue::from(&view.assertion.object))
    };
    decision
        .runners_up
        .iter()
        .find(|other| value(other) != value(&decision.winner))
}

/// Names a claim's effective tier, and its declared tier if that differs.
fn tier(ranked: &RankedClaim, claims: NumberedClaims<'_>) -> String {
    let Some((view, appraisal)) = claims.get(ranked.claim) else {
        return "unknown".into();
    };
    let claimed = view.assertion.source_class;
    let counts = appraisal.tier;
    if claimed == counts {
        counts.as_str().into()
    } else {
        format!("{} (it claims to be {})", counts.as_str(), claimed.as_str())
    }
}

/// Explains how many authors state a constraint, and its strongest tier.
pub(super) fn constraint(constraint: &RuleValue, tier: SourceClass) -> String {
    let authors = match constraint.authors.len() {
        1 => "1 author states it".to_owned(),
        several => format!("{several} authors state it"),
    };
    format!(
        "{authors}; the strongest claim counts as {}.",
        tier.as_str()
    )
}

/// Explains how contested a question is.
pub(super) fn conflict(conflict: &LensConflict, claims: NumberedClaims<'_>) -> String {
    let rows = conflict.values.iter();
    let firsts = rows.filter_map(|row| row.claims.first().copied());
    verdict(conflict, claims.version) + &unlike_units(firsts, claims)
}

fn verdict(conflict: &LensConflict, version: LensVersion) -> String {
    let values = conflict.values.len();
    let score = conflict.score.map_or_else(
        || "unknown".into(),
        |score| Decimal::of_millionths(score).0.to_string(),
    );
    let has_order = conflict.statements.iter().any(|one| one.list.is_ordered);
    let (count, rivals) = match version.has(LensFeature::Lists) && has_order {
        true => (conflict.statements.len(), "lists"),
        false => (values, "values"),
    };
    match conflict.verdict {
        ConflictVerdict::Silent => "No author states a value.".into(),
        ConflictVerdict::Unanimous if values > 1 => {
            format!("Everybody states the same {values} values.")
        }
        ConflictVerdict::Unanimous => "Everybody holds one value.".into(),
        ConflictVerdict::Agreed if conflict.score == Some(0) => {
            format!("{values} values, and those that carry weight do not contradict each other.")
        }
        ConflictVerdict::Agreed => {
            format!("{count} {rivals}, but one clearly prevails (conflict {score}).")
        }
        ConflictVerdict::Contested => {
            format!("{count} {rivals} and none clearly prevails (conflict {score}).")
        }
    }
}

/// Why a claim was excluded: the reason code, its explanation, and the records that caused it.
pub(super) struct ExclusionExcuse {
    pub(super) reason: &'static str,
    pub(super) explanation: String,
    pub(super) retracted_by: Option<RecordId>,
    pub(super) superseded_by: Option<RecordId>,
    pub(super) outdated_by: Option<RecordId>,
}

/// Explains why a traced claim does not count.
pub(crate) fn traced_exclusion(reason: ExclusionReason) -> TracedExclusion {
    let excuse = exclusion(reason, &BTreeMap::new());
    TracedExclusion {
        reason: excuse.reason.into(),
        explanation: excuse.explanation,
        retracted_by: excuse.retracted_by.map(|id| id.to_string()),
    }
}

/// Explains why a claim was excluded. `said` maps the ids of retractions to their reasons.
pub(super) fn exclusion(
    exclusion: ExclusionReason,
    said: &BTreeMap<RecordId, String>,
) -> ExclusionExcuse {
    let ended = |sentence: String, by: &RecordId| match said.get(by) {
        Some(why) => format!("{sentence}: {why}"),
        None => format!("{sentence}."),
    };
    let excuse = |reason, explanation| ExclusionExcuse {
        reason,
        explanation,
        retracted_by: None,
        superseded_by: None,
        outdated_by: None,
    };
    match exclusion {
        ExclusionReason::Retracted(by) => ExclusionExcuse {
            retracted_by: Some(by),
            ..excuse(
                "retracted",
                ended(format!("The retraction {by} takes it back"), &by),
            )
        },
        ExclusionReason::Quarantined(by) => ExclusionExcuse {
            retracted_by: Some(by),
            ..excuse(
                "quarantined",
                ended("A curator has set it aside to look at it".to_owned(), &by),
            )
        },
        ExclusionReason::SourceWithdrawn { source, by } => {
            let explanation =
                format!("The source that it rests on, {source}, was withdrawn by {by}.");
            ExclusionExcuse {
                retracted_by: Some(by),
                ..excuse("source_withdrawn", explanation)
            }
        }
        ExclusionReason::Superseded(by) => ExclusionExcuse {
            superseded_by: Some(by),
            ..excuse(
                "superseded",
                format!("A newer claim, {by}, takes its place."),
            )
        },
        ExclusionReason::SupersededEpoch { epoch, by } => {
            let explanation =
                format!("The epoch that it belongs to, {epoch}, was superseded by {by}.");
            ExclusionExcuse {
                superseded_by: Some(by),
                ..excuse("superseded_epoch", explanation)
            }
        }
        ExclusionReason::Dropped => excuse(
            "dropped",
            "A later edition of its source's table no longer has it, or the claim that replaced it \
             is erased."
                .into(),
        ),
        ExclusionReason::Lapsed => excuse(
            "lapsed",
            "It was judged in a review, and the sources have changed since.".into(),
        ),
        ExclusionReason::NotCurator => excuse(
            "not_curator",
            "It is a decision, and its author was no curator, or that work was withdrawn.".into(),
        ),
        ExclusionReason::Inactive(lifecycle) => {
            let state = match lifecycle {
                Lifecycle::Deprecated => "no longer to be used",
                Lifecycle::Rejected => "found wanting",
                Lifecycle::Proposed | Lifecycle::UnderReview | Lifecycle::Approved => "not active",
            };
            excuse(
                "inactive",
                format!("It is {}: {state}.", lifecycle.as_str()),
            )
        }
        ExclusionReason::Blocked => excuse(
            "blocked",
            "It came after an operator blocked its author, or after its key was revoked.".into(),
        ),
        ExclusionReason::NotAdmitted => excuse(
            "not_admitted",
            "Only the claims of admitted agents count, and its author is none.".into(),
        ),
        ExclusionReason::NotValid => excuse(
            "not_valid",
            "It does not hold at the moment asked for.".into(),
        ),
        ExclusionReason::Repeated => excuse(
            "repeated",
            "It adds an item that its author already states.".into(),
        ),
        ExclusionReason::Outdated(by) => ExclusionExcuse {
            outdated_by: Some(by),
            ..excuse(
                "outdated",
                format!("Its authors have said something else since: {by}."),
            )
        },
    }
}

/// The value of a claim, short enough for a sentence.
fn quoted(ranked: &RankedClaim, claims: NumberedClaims<'_>) -> String {
    quoted_claim(ranked.claim, claims)
}

fn quoted_claim(claim: usize, claims: NumberedClaims<'_>) -> String {
    let view = claims.get(claim).map(|(view, _)| view);
    let text = match view.map(|view| &view.assertion.object) {
        Some(Object::Text(text)) => text.as_str(),
        Some(Object::Reference(subject)) => subject.as_str(),
        Some(Object::Number(number)) => {
            return match view.and_then(|view| claims.unit(view)) {
                Some(unit) => format!("{} {}", number.get(), unit_text(unit, claims.version)),
                None => number.get().to_string(),
            };
        }
        Some(Object::Boolean(boolean)) => return boolean.to_string(),
        None => return "It".into(),
    };
    ["“", shortened(text).as_str(), "”"].concat()
}

/// Formats a unit, which is untrusted text. From lens version 6 on it is quoted unless it is a
/// symbol, so that it cannot pass for part of the sentence.
fn unit_text(unit: &str, version: LensVersion) -> String {
    let is_of_a_symbol = |letter: char| letter.is_alphanumeric() || "%‰°/^$€£¥".contains(letter);
    match !version.has(LensFeature::ExactExplanations) || unit.chars().all(is_of_a_symbol) {
        true => shortened(unit),
        false => format!("“{}”", shortened(unit).replace(['“', '”'], "'")),
    }
}

fn shortened(text: &str) -> String {
    match text.char_indices().nth(QUOTED_CHARS_MAX) {
        Some((end, _)) => [text.get(..end).unwrap_or_default(), "…"].concat(),
        None => text.to_owned(),
    }
}

/// Formats a time as RFC 3339, or as milliseconds if it is outside the calendar's range.
fn date(timestamp: model::Timestamp) -> String {
    let time = i64::try_from(timestamp.ms())
        .ok()
        .and_then(|ms| jiff::Timestamp::from_millisecond(ms).ok());
    time.map_or_else(|| format!("{} ms", timestamp.ms()), |time| time.to_string())
}

#[test]
fn a_unit_cannot_pass_for_a_part_of_the_sentence() {
    assert_eq!(unit_text("mg/dL", LensVersion::V6), "mg/dL");
    assert_eq!(unit_text("kg”; decided", LensVersion::V6), "“kg'; decided”");
    assert_eq!(unit_text("sq mi", LensVersion::V5), "sq mi");
}
