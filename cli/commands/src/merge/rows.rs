//! Keeps the aliases of a merge in line with its rows.
//!
//! Matching ignores the aliases that earlier runs created. So a row that now describes something
//! else loses its alias, while a user's alias or refusal always holds.

use super::history::MergeHistory;
use super::plan::{MergePlan, short_digest};
use crate::acts::decide::no_curator;
use crate::alias::propose::{SCORE_DOUBTFUL, SCORE_SURE, warn_of_suspects};
use crate::alias::store::{AliasKind, AliasWriter, NamePair, NameRelation, known, must_fit};
use crate::alias::twins::{NameVerdicts, TwinSearch, names};
use matching::{JoinedNames, ProposedAlias};
use model::RecordId;
use serde::{Deserialize, Serialize};
use std::collections::{BTreeMap, BTreeSet};
use terminal::console::CommandConsole;
use terminal::failure::CommandFailure;

/// The result of matching rows across the files.
#[derive(Clone, Serialize, Deserialize)]
pub(super) struct MatchOutcome {
    /// A digest of the settings, aliases and refused aliases with which rows were matched. The
    /// result is valid only while they are unchanged.
    pub(super) basis: String,
    /// For each file, the number of its rows that an alias joins to another row.
    pub(super) joined: Vec<u64>,
    /// Number of rows that were joined by a shared key.
    pub(super) keyed: u64,
    pub(super) doubtful: u64,
}

/// Matches rows across the files and updates the aliases, unless the last result is still valid.
pub(super) fn join_rows(
    plan: &MergePlan,
    history: &mut MergeHistory<'_>,
    writer: &AliasWriter<'_>,
    console: &CommandConsole<'_>,
) -> Result<MatchOutcome, CommandFailure> {
    let settings = &plan.settings;
    let mut verdicts = NameVerdicts::read(writer.client)?;
    let last = history.last_match();
    if let Some(last) = last.filter(|it| it.basis == basis(plan, &verdicts)) {
        return Ok(last.clone());
    }
    let former_rows = names(&verdicts.aliases, AliasKind::Subject).collect();
    let own = Vec::from_iter(verdicts.aliases.extract_if(.., |it| history.has_made(it)));
    let search = TwinSearch {
        prefix: Some(&settings.prefix),
        score_min: settings.accept_above.min(SCORE_DOUBTFUL),
        within_sources: settings.within_sources,
        kind: AliasKind::Subject,
    };
    let mut terms = search.terms(&verdicts);
    terms.former_rows = former_rows;
    let matches = search.run_under(&terms, writer.client, console)?;
    warn_of_suspects(&matches.suspects);
    let (accepted, open): (Vec<_>, Vec<_>) = matches.rows.into_iter().partition(|it| {
        // Two rows with different values of the shared key are different things.
        let are_keyed = [&it.from, &it.to]
            .into_iter()
            .all(|it| own_file(plan, it).is_none());
        it.score >= settings.accept_above && !are_keyed
    });
    let wanted = aliases(plan, &accepted);
    let all = || verdicts.aliases.iter().map(|it| &it.pair).chain(&wanted);
    must_fit(all())?;
    let (kept, ended): (Vec<_>, Vec<_>) = own.iter().partition(|it| wanted.contains(&it.pair));
    let kept = BTreeSet::from_iter(kept.iter().map(|it| &it.pair));
    let new = Vec::from_iter(wanted.iter().filter(|it| !kept.contains(it)));
    history.note_aliases(&new)?;
    end_aliases(writer, &ended.iter().map(|it| it.id.as_str()).collect())?;
    writer.state(NameRelation::Same, &new)?;
    let by_people = names(&verdicts.aliases, AliasKind::Subject);
    let by_merge = wanted.iter().map(|it| [&*it.from, &*it.to]);
    let joined = BTreeSet::from_iter(by_people.chain(by_merge).flatten());
    let joined_in = |file| {
        joined
            .iter()
            .filter(|it| own_file(plan, it) == Some(file))
            .count() as u64
    };
    let outcome = MatchOutcome {
        basis: digest(plan, all().collect(), &verdicts),
        joined: (0..plan.files.len()).map(joined_in).collect(),
        keyed: matches.shared_subjects as u64,
        doubtful: open.iter().filter(|it| it.score < SCORE_SURE).count() as u64,
    };
    history.note_all_aliases(wanted);
    Ok(outcome)
}

/// Retracts aliases, and fails if that had no effect, since their rows would stay joined.
fn end_aliases(writer: &AliasWriter<'_>, ids: &BTreeSet<&str>) -> Result<(), CommandFailure> {
    if ids.is_empty() {
        return Ok(());
    }
    let targets = ids.iter().filter_map(|id| RecordId::from_hex(id));
    writer.retract(&Vec::from_iter(targets))?;
    let left = known(writer.client, NameRelation::Same)?;
    match left.iter().any(|it| ids.contains(it.id.as_str())) {
        true => Err(no_curator("no alias is retracted", &writer.key)),
        false => Ok(()),
    }
}

/// Builds aliases from each row of a group to the row from the earliest file. The same groups thus
/// give the same aliases, and merged rows keep their subjects.
fn aliases(plan: &MergePlan, accepted: &[ProposedAlias]) -> BTreeSet<NamePair> {
    let pairs = accepted.iter().map(|it| [&*it.from, &*it.to]);
    let joined = JoinedNames::from_iter(pairs.clone());
    let mut groups = BTreeMap::<_, BTreeSet<_>>::new();
    for subject in pairs.flatten() {
        let group = groups.entry(joined.root(subject)).or_default();
        group.insert((own_file(plan, subject), subject));
    }
    let mut aliases = BTreeSet::new();
    for group in groups.into_values() {
        let mut subjects = group.into_iter().map(|(_, subject)| subject.to_owned());
        let to = subjects.next().unwrap_or_default();
        let kind = AliasKind::Subject;
        aliases.extend(subjects.map(|from| NamePair {
            kind,
            from,
            to: to.clone(),
        }));
    }
    aliases
}

/// The index of the file that `subject` comes from. `None` for a subject built from a shared key.
fn own_file(plan: &MergePlan, subject: &str) -> Option<usize> {
    let mut prefixes = plan.files.iter().map(|it| it.mapping.subject.prefix());
    prefixes.position(|it| it != plan.settings.prefix && subject.starts_with(it))
}

fn basis(plan: &MergePlan, verdicts: &NameVerdicts) -> String {
    digest(
        plan,
        verdicts.aliases.iter().map(|it| &it.pair).collect(),
        verdicts,
    )
}

/// Hashes all inputs of row matching except the claims: the plan, the aliases and the refusals.
fn digest(plan: &MergePlan, aliases: BTreeSet<&NamePair>, verdicts: &NameVerdicts) -> String {
    let all = format!("{} {aliases:?} {:?}", plan.digest(), verdicts.refusals);
    short_digest(&blake3::hash(all.as_bytes())).to_string()
}
