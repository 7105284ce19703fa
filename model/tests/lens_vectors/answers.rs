//! Answers, as the vector file writes them.

use model::id::AgentId;
use model::lens::*;
use model::record::SourceClass;
use serde_json::{Value as Json, json};

/// A claim's appraisal as JSON.
pub(super) fn appraised(appraisal: &ClaimAppraisal) -> Json {
    json!({
        "tier": appraisal.tier.as_str(),
        "source_tier": appraisal.source_tier.map(SourceClass::as_str),
        "granted_tier": appraisal.granted_tier.map(SourceClass::as_str),
        "trust": appraisal.trust,
        "votes": { "weight": appraisal.votes.weight, "voters": appraisal.votes.voters },
    })
}

fn ranked(ranked: &RankedClaim, appraisals: &[ClaimAppraisal]) -> Json {
    let tier = appraisals[ranked.claim].tier.as_str();
    json!({ "claim": ranked.claim, "weight": ranked.weight, "effective_tier": tier })
}

fn decision(decision: &WinningClaim, appraisals: &[ClaimAppraisal]) -> Json {
    let ranked = |one| ranked(one, appraisals);
    json!({
        "winner": ranked(&decision.winner),
        "confidence": decision.confidence,
        "beside": decision.beside.iter().map(ranked).collect::<Vec<_>>(),
        "runners_up": decision.runners_up.iter().map(ranked).collect::<Vec<_>>(),
        "reason": decision.reason.as_str(),
    })
}

fn agents(agents: &[AgentId]) -> Vec<String> {
    agents.iter().map(AgentId::to_string).collect()
}

fn conflict(conflict: &LensConflict) -> Json {
    let position = |position: &HeldValue| {
        json!({
            "claims": position.claims,
            "authors": agents(&position.authors),
            "weight": position.weight,
            "share": position.share,
        })
    };
    let values: Vec<_> = conflict.values.iter().map(position).collect();
    json!({ "values": values, "score": conflict.score, "verdict": conflict.verdict.as_str() })
}

fn excluded(excluded: &ExcludedClaim) -> Json {
    let claim = excluded.claim;
    match excluded.reason {
        ExclusionReason::Retracted(by) => json!({ "claim": claim, "retracted_by": by.to_string() }),
        ExclusionReason::Quarantined(by) => {
            json!({ "claim": claim, "quarantined_by": by.to_string() })
        }
        ExclusionReason::SourceWithdrawn { source, by } => {
            json!({ "claim": claim, "source": source.to_string(), "withdrawn_by": by.to_string() })
        }
        ExclusionReason::Superseded(by) => {
            json!({ "claim": claim, "superseded_by": by.to_string() })
        }
        ExclusionReason::SupersededEpoch { epoch, by } => {
            json!({
                "claim": claim,
                "epoch": epoch.to_string(),
                "epoch_superseded_by": by.to_string(),
            })
        }
        ExclusionReason::Inactive(lifecycle) => {
            json!({ "claim": claim, "inactive": lifecycle.as_str() })
        }
        ExclusionReason::Blocked => json!({ "claim": claim, "blocked": true }),
        ExclusionReason::NotAdmitted => json!({ "claim": claim, "not_admitted": true }),
        ExclusionReason::Dropped => json!({ "claim": claim, "dropped": true }),
        ExclusionReason::Lapsed => json!({ "claim": claim, "lapsed": true }),
        ExclusionReason::NotCurator => json!({ "claim": claim, "not_curator": true }),
        ExclusionReason::NotValid => json!({ "claim": claim, "not_valid": true }),
        ExclusionReason::Outdated(by) => json!({ "claim": claim, "outdated_by": by.to_string() }),
        ExclusionReason::Repeated => json!({ "claim": claim, "repeated": true }),
    }
}

/// The whole answer.
pub(super) fn resolution(resolution: &Resolution) -> Json {
    let decision = |decided: &WinningClaim| decision(decided, &resolution.appraisals);
    let outcome = match &resolution.outcome {
        LensOutcome::All(claims) => json!(claims),
        LensOutcome::Decision(None) => Json::Null,
        LensOutcome::Decision(Some(decided)) => decision(decided),
        LensOutcome::Conflict(found) => conflict(found),
        LensOutcome::Layers(layers) => {
            let layer = |layer: &TierAnswer| {
                let decision = decision(&layer.decision);
                let conflict = conflict(&layer.conflict);
                json!({ "tier": layer.tier.as_str(), "decision": decision, "conflict": conflict })
            };
            let tiers: Vec<_> = layers.tiers.iter().map(layer).collect();
            json!({ "tiers": tiers, "cross_tier": conflict(&layers.cross_tier) })
        }
        LensOutcome::Constraints(rows) => {
            let row = |row: &RuleValue| {
                let claims: Vec<_> = row
                    .claims
                    .iter()
                    .map(|one| ranked(one, &resolution.appraisals))
                    .collect();
                json!({ "claims": claims, "authors": agents(&row.authors) })
            };
            rows.iter().map(row).collect()
        }
    };
    let mut answer = json!({
        "outcome": outcome,
        "excluded": resolution.excluded.iter().map(excluded).collect::<Vec<_>>(),
    });
    if resolution.tells_statements {
        answer["held"] = json!(resolution.held());
        answer["ordered"] = json!(resolution.is_ordered());
        if let LensOutcome::Conflict(found) = &resolution.outcome {
            let lists = found.statements.iter().map(|one| json!(one.list.claims));
            answer["statements"] = lists.collect();
        }
    }
    answer
}
