//! The rule by which a merge's ties go to the first file of its plan.

use super::MergeTarget;
use crate::plan::file::PlanFile;
use api_types::answer::{Receipt, RuleList};
use common::failure::CommandFailure;
use model::record::{OpaqueKind as _, PredicateRule, RuleTerms, Subject};
use model::{AgentId, RecordBody, RecordKind, Timestamp};
use signing::identities::identity_of;
use signing::key_folder::KeyFolder;
use signing::options::post_for_effect;
use signing::{refused, signed_line, sole_author};
use stemedb_client::typed::understood;

/// Signs the rule that lists the plan's sources in their order, unless it is in force.
pub(super) fn sign(
    plan: &PlanFile,
    prefix: &Subject,
    target: &MergeTarget<'_>,
) -> Result<(), CommandFailure> {
    let writer = &target.writer;
    let sources = sources(plan, target)?;
    let wanted = [("predicate", PredicateRule::ANY_PREDICATE.to_owned())];
    let RuleList { rules } = writer.client.get("/v1/rules", &wanted)?.parsed()?;
    let in_force = (rules.iter()).find(|it| it.prefix.as_deref() == Some(prefix.as_str()));
    let ids = Vec::from_iter(sources.iter().map(ToString::to_string));
    if in_force.is_some_and(|it| it.sources == ids) {
        return Ok(());
    }
    // The newer rule counts, and this machine's clock may be behind.
    let after = in_force.and_then(|it| Timestamp::from_ms(it.timestamp + 1));
    let rule = PredicateRule {
        authors: sole_author(writer.key.agent_id()).map_err(|why| refused(&why))?,
        timestamp: after.map_or(writer.time, |it| it.max(writer.time)),
        predicate: PredicateRule::any_predicate(),
        prefix: Some(prefix.clone()),
        terms: RuleTerms {
            sources,
            ..RuleTerms::default()
        },
    };
    let body = RecordBody::from(rule.into_opaque());
    let (id, line) = signed_line(body, &writer.key).map_err(|why| refused(&why))?;
    let receipt = post_for_effect(writer.client, RecordKind::PredicateRule, &line, false)?;
    if let Some(effect) = understood::<Receipt>(receipt)?
        .effect
        .filter(|it| !it.counts)
    {
        // It would take effect if the signer later became a curator.
        writer.retract_because(&[id], "the rule has no effect")?;
        target.progress.warn(&format!(
            "ties do not follow the order of the files. {}",
            effect.explanation
        ));
    }
    Ok(())
}

/// The identities of the plan's sources, as many as a rule can name.
fn sources(plan: &PlanFile, target: &MergeTarget<'_>) -> Result<Vec<AgentId>, CommandFailure> {
    let mut folder = KeyFolder::new(target.keys, true);
    let mut sources = Vec::new();
    for file in &plan.plan.files {
        if let Some(key) = folder.existing(file.source())? {
            let identity = identity_of(target.writer.client, key.agent_id())?;
            sources.extend((!sources.contains(&identity)).then_some(identity));
        }
    }
    if sources.len() > RuleTerms::SOURCES_MAX {
        sources.truncate(RuleTerms::SOURCES_MAX);
        target.progress.warn(&format!(
            "ties follow the order of the first {} files only",
            sources.len()
        ));
    }
    Ok(sources)
}
