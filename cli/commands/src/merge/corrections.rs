//! The file beside a plan that keeps people's corrections, so that git has all that makes the
//! table.
//!
//! The database decides: each run writes the corrections in force to the file. If the file differs
//! from what the last run on this database wrote, its new corrections are signed first. An entry
//! is new only if the database has never had it.

use super::decisions::{self, WrittenDecision};
use super::output::WrittenTable;
use super::past::{self, PastNames, PastPairs};
use crate::rule::{self, RecordedRule, WrittenRule};
use host::text_input;
use importer::ErasedScope;
use merging::aliases::{AliasKind, NamePair, NameRelation, names};
use merging::{
    KeptSubjects, KnownRows, MatchedRows, MergeTarget, PlanConsent, PlanFile, PublishedRows,
    replace_file, short_digest,
};
use serde::{Deserialize, Serialize};
use std::collections::{BTreeMap, BTreeSet};
use std::io;
use std::path::Path;
use terminal::console::warn;
use terminal::failure::CommandFailure;
use terminal::text::{counted, harmless};

const HEAD: &str = "\
# The corrections of a merge. Each run rewrites this file; keep it in git beside the plan.
# A run signs the entries that its database has never had. To end a correction, retract it with
# the command that made it, and merge again.

";

/// The contents of the file.
#[derive(Debug, Default, PartialEq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub(super) struct CorrectionFile {
    /// The number of cells that a review or a gold standard decides. The file does not hold these.
    #[serde(default, skip_serializing_if = "is_default")]
    judged_cells: u64,
    /// The rows that people have joined.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    same: Vec<SubjectPair>,
    /// The rows that people have told apart.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    different: Vec<SubjectPair>,
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    rule: Vec<WrittenRule>,
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    decision: Vec<WrittenDecision>,
    /// The entries that may be new decisions, or may be ones that must not return. No run signs
    /// them, and each keeps them.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    unsigned: Vec<WrittenDecision>,
    #[serde(default, skip_serializing_if = "is_default")]
    kept: KeptSubjects,
}

#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
struct SubjectPair {
    from: String,
    to: String,
}

/// The corrections of a file that the database lacks.
#[derive(Debug, Default)]
pub(super) struct NewCorrections {
    /// Whether there is a file, and it is not the one that the last run on this database wrote.
    pub(super) is_from_elsewhere: bool,
    prefix: String,
    same: Vec<NamePair>,
    different: Vec<NamePair>,
    rules: Vec<WrittenRule>,
    decisions: Vec<WrittenDecision>,
    /// The decisions that this run has set aside.
    pub(super) unsigned: Vec<WrittenDecision>,
}

/// The part of a database that a merge's corrections concern.
pub(super) struct CorrectionTarget<'a> {
    database: &'a MergeTarget<'a>,
    prefix: String,
    predicates: BTreeSet<String>,
    has_file: bool,
}

impl CorrectionFile {
    /// Reads the file of a plan, if there is one. It may name only subjects of that merge.
    pub(super) fn read(plan: &PlanFile) -> Result<Self, CommandFailure> {
        let path = plan.corrections();
        let name = path.display();
        let text = match text_input::read(&path) {
            Err(error) if error.kind() == io::ErrorKind::NotFound => return Ok(Self::default()),
            read => read.map_err(|it| CommandFailure::of(format!("cannot read {name}"), &it))?,
        };
        let mistake = |why: String| CommandFailure::Usage(format!("{name}: {why}"));
        // git may have changed the line ends, also those within a reason.
        let text = text.replace("\r\n", "\n");
        let file: Self = toml::from_str(&text).map_err(|it| mistake(it.to_string()))?;
        let prefix = &plan.plan.settings.prefix;
        let foreign = file.subjects().find(|it| !it.starts_with(prefix));
        match foreign.map(|it| harmless(&format!("{it} is not under the plan's prefix {prefix}"))) {
            Some(why) => Err(mistake(why)),
            None => Ok(file),
        }
    }

    /// Warns of the corrections that `before` lacks. That file has come from elsewhere, where they
    /// may have been retracted.
    pub(super) fn warn_of_additions(&self, before: &Self, path: &Path) {
        fn added<Entry: PartialEq>(now: &[Entry], before: &[Entry]) -> usize {
            now.iter().filter(|it| !before.contains(it)).count()
        }
        let count = added(&self.same, &before.same)
            + added(&self.different, &before.different)
            + added(&self.rule, &before.rule)
            + added(&self.decision, &before.decision);
        if count > 0 {
            warn(&format!(
                "{} lacked {} of this database, and now has all: see its diff",
                path.display(),
                counted(count as u64, "correction")
            ));
        }
    }

    /// Writes the file unless it says the same as `before`, and returns its digest. The file gets
    /// the `unsigned` decisions, and those of `before`.
    pub(super) fn save(
        mut self,
        unsigned: Vec<WrittenDecision>,
        before: &Self,
        path: &Path,
    ) -> Result<String, CommandFailure> {
        self.unsigned.clone_from(&before.unsigned);
        let is_new = |it: &WrittenDecision| !before.unsigned.contains(it);
        self.unsigned.extend(unsigned.into_iter().filter(is_new));
        if self != *before {
            replace_file(path, format!("{HEAD}{}", self.text()?).as_bytes())?;
        }
        if !self.unsigned.is_empty() {
            warn(&format!(
                "{} has {} under [[unsigned]]: remove each entry, or make it a [[decision]] with \
                 another reason",
                path.display(),
                counted(self.unsigned.len() as u64, "decision")
            ));
        }
        if self.judged_cells < before.judged_cells {
            warn(&format!(
                "{} that reviews or gold standards decided when {} was written are not decided in \
                 this database: the file does not hold such judgements, but an export does",
                counted(before.judged_cells - self.judged_cells, "cell"),
                path.display()
            ));
        }
        self.digest()
    }

    fn subjects(&self) -> impl Iterator<Item = &String> {
        let pairs = self.same.iter().chain(&self.different);
        let kept = self.kept.subjects.iter().chain(&self.kept.ids);
        (pairs.flat_map(|it| [&it.from, &it.to]))
            .chain(kept.flat_map(<[_; 2]>::from))
            .chain(self.decision.iter().map(|it| &it.subject))
    }

    fn text(&self) -> Result<String, CommandFailure> {
        toml::to_string(self).map_err(|it| CommandFailure::of("cannot write corrections", &it))
    }

    fn digest(&self) -> Result<String, CommandFailure> {
        Ok(short_digest(&blake3::hash(self.text()?.as_bytes())).to_string())
    }
}

impl NewCorrections {
    pub(super) fn is_empty(&self) -> bool {
        self.same.len() + self.different.len() + self.rules.len() + self.decisions.len() == 0
    }

    /// Notes the rules that would also change answers outside the merge.
    pub(super) fn note_wider_rules(&self, consent: &mut PlanConsent) {
        for rule in &self.rules {
            if !(rule.prefix.as_ref()).is_some_and(|it| it.starts_with(&self.prefix)) {
                consent.note_step(format!("set the database's rule for {}", rule.place()));
            }
        }
    }
}

impl<'a> CorrectionTarget<'a> {
    pub(super) fn of(plan: &PlanFile, database: &'a MergeTarget<'a>) -> Self {
        Self {
            database,
            prefix: plan.plan.settings.prefix.clone(),
            has_file: plan.corrections().exists(),
            predicates: plan.predicates().cloned().collect(),
        }
    }

    /// Finds the corrections of `file` that the database has never had, and adds their pairs and
    /// the kept subjects to `known`.
    ///
    /// It finds none if the file is the one that the last run wrote, whose digest is
    /// `last_basis`: what the database lacks has then been retracted or erased. `--allow-erased`
    /// brings the erased ones back.
    pub(super) fn new_in(
        &self,
        file: &CorrectionFile,
        last_basis: Option<&str>,
        known: &mut KnownRows,
    ) -> Result<NewCorrections, CommandFailure> {
        known.kept = file.kept.clone();
        let is_own_file = last_basis == Some(&file.digest()?);
        if is_own_file && !self.allows_erased() {
            return Ok(NewCorrections::default());
        }
        let lacking = |pairs: &[SubjectPair], in_force: &BTreeSet<NamePair>| {
            let pairs = pairs
                .iter()
                .cloned()
                .map(|SubjectPair { from, to }| NamePair {
                    kind: AliasKind::Subject,
                    from,
                    to,
                });
            let mut seen = in_force.clone();
            let is_new = |it: &NamePair| !seen.contains(&it.reversed()) && seen.insert(it.clone());
            Vec::from_iter(pairs.filter(is_new))
        };
        let client = self.database.writer.client;
        let mut rules = file.rule.clone();
        if !rules.is_empty() {
            let in_force = rule::written_rules(client, self.database.keys)?;
            rules.retain(|it| !in_force.contains(it));
        }
        let mut decisions = file.decision.clone();
        if !decisions.is_empty() {
            let in_force = decisions::under(client, &self.prefix)?.written;
            decisions.retain(|it| !in_force.contains(it));
        }
        let mut new = NewCorrections {
            is_from_elsewhere: self.has_file && !is_own_file,
            prefix: self.prefix.clone(),
            same: lacking(&file.same, &known.joined),
            different: lacking(&file.different, &known.refused),
            rules,
            decisions,
            unsigned: Vec::new(),
        };
        if !self.allows_erased() {
            self.pass_over_erased(&mut new)?;
        }
        self.pass_over_ended(&mut new)?;
        known.joined.extend(new.same.iter().cloned());
        known.refused.extend(new.different.iter().cloned());
        Ok(new)
    }

    /// Whether `file` is the one that the last run wrote, and still has just the pairs of rows that
    /// people have joined or told apart.
    pub(super) fn has_same_pairs(
        &self,
        file: &CorrectionFile,
        last_basis: Option<&str>,
        known: &KnownRows,
    ) -> Result<bool, CommandFailure> {
        Ok(last_basis == Some(&file.digest()?)
            && self.written_pairs(&known.joined) == file.same
            && self.written_pairs(&known.refused) == file.different)
    }

    /// The decided values, by subject and predicate.
    pub(super) fn decided_values(
        &self,
        new: &NewCorrections,
    ) -> Result<BTreeMap<String, BTreeMap<String, String>>, CommandFailure> {
        let mut decided = BTreeMap::<_, BTreeMap<_, _>>::new();
        let in_force = decisions::under(self.database.writer.client, &self.prefix)?.written;
        let all = in_force.iter().chain(&new.decisions);
        for decision in all {
            let cell = decision
                .sole_undated_value()
                .map(|it| (decision.predicate.clone(), it));
            decided
                .entry(decision.subject.clone())
                .or_default()
                .extend(cell);
        }
        Ok(decided)
    }

    /// The pairs of subjects that lie under the merge's prefix.
    fn written_pairs<'p>(&self, pairs: impl IntoIterator<Item = &'p NamePair>) -> Vec<SubjectPair> {
        let pairs = names(pairs, AliasKind::Subject);
        let pairs = pairs.filter(|pair| pair.iter().all(|it| it.starts_with(&self.prefix)));
        let written = |[from, to]: [&str; 2]| SubjectPair {
            from: from.to_owned(),
            to: to.to_owned(),
        };
        pairs.map(written).collect()
    }

    fn allows_erased(&self) -> bool {
        self.database.allow_erased == Some(ErasedScope::All)
    }

    /// Drops the entries that name an erased subject, also if no file has its row any more.
    fn pass_over_erased(&self, new: &mut NewCorrections) -> Result<(), CommandFailure> {
        let pairs = new.same.iter().chain(&new.different);
        let subjects = (pairs.flat_map(|it| [&it.from, &it.to]))
            .chain(new.decisions.iter().map(|it| &it.subject))
            .chain(new.rules.iter().flat_map(|it| &it.prefix));
        let erased = past::erased_subjects(&self.database.writer, subjects)?;
        let stays = |it: &NamePair| !erased.contains(&it.from) && !erased.contains(&it.to);
        new.same.retain(stays);
        new.different.retain(stays);
        new.decisions.retain(|it| !erased.contains(&it.subject));
        (new.rules).retain(|it| !it.prefix.iter().any(|it| erased.contains(it)));
        for subject in &erased {
            let subject = harmless(subject);
            warn(&format!(
                "passed over the corrections of {subject}: an operator has erased it"
            ));
        }
        Ok(())
    }

    /// Drops the pairs that an operator has erased, except those that `aliases` join again.
    fn pass_over_erased_pairs(
        &self,
        new: &mut NewCorrections,
        aliases: &PastPairs,
    ) -> Result<(), CommandFailure> {
        let writer = &self.database.writer;
        let erased = writer.erased(NameRelation::Same, &new.same)?;
        pass_over(&mut new.same, "alias add", |it| {
            (erased.contains(it) && !aliases.has(it))
                .then(|| format!("the alias of {} and {}", it.from, it.to))
        });
        let erased = writer.erased(NameRelation::Distinct, &new.different)?;
        pass_over(&mut new.different, "alias refuse", |it| {
            (erased.contains(it)).then(|| format!("the refusal of {} and {}", it.from, it.to))
        });
        Ok(())
    }

    /// Drops the entries that are in the database's history. They were retracted or replaced, and
    /// signing them again would undo that.
    fn pass_over_ended(&self, new: &mut NewCorrections) -> Result<(), CommandFailure> {
        let client = self.database.writer.client;
        let mut aliases = match new.same.is_empty() && new.decisions.is_empty() {
            true => PastPairs::default(),
            false => PastPairs::aliases(client, &self.prefix)?,
        };
        if !self.allows_erased() {
            self.pass_over_erased_pairs(new, &aliases)?;
        }
        if !new.decisions.is_empty() {
            self.pass_over_past_decisions(new, &aliases)?;
        }
        if new.same.iter().any(|it| aliases.has(it)) {
            aliases.forget_matches(client)?;
            pass_over(&mut new.same, "alias add", |it| {
                aliases
                    .has(it)
                    .then(|| format!("the alias of {} and {}", it.from, it.to))
            });
        }
        if !new.different.is_empty() {
            let had = PastPairs::refusals(client)?;
            pass_over(&mut new.different, "alias refuse", |it| {
                had.has(it)
                    .then(|| format!("the refusal of {} and {}", it.from, it.to))
            });
        }
        if !new.rules.is_empty() {
            let had = past::records::<RecordedRule>(client, &[("kind", "predicate_rule")])?;
            let mut had = Vec::from_iter(had.into_iter().map(|it| WrittenRule::from(it.record)));
            had.retain(|old| new.rules.iter().any(|it| it.predicate == old.predicate));
            let named = rule::with_source_names(had.clone(), client, self.database.keys)?;
            pass_over(&mut new.rules, "predicate rule set", |it| {
                let is_ended = had.contains(it) || named.contains(it);
                is_ended.then(|| format!("the rule for {}", it.place()))
            });
        }
        Ok(())
    }

    /// Drops the decisions that have ended, and sets those aside of which that is not certain.
    fn pass_over_past_decisions(
        &self,
        new: &mut NewCorrections,
        aliases: &PastPairs,
    ) -> Result<(), CommandFailure> {
        let writer = &self.database.writer;
        let mut names = PastNames {
            subjects: aliases,
            predicates: PastPairs::default(),
        };
        let had = decisions::PastDecisions::under(writer.client, &self.prefix)?;
        pass_over(&mut new.decisions, "decide", |it| {
            had.has(it, &names)
                .then(|| format!("the decision on {} {}", it.subject, it.predicate))
        });
        names.predicates = PastPairs::predicate_aliases(writer.client)?;
        for decision in std::mem::take(&mut new.decisions) {
            let why = if had.has(&decision, &names) {
                "this database has had it under an alias of its predicate"
            } else if !self.allows_erased() && decision.may_be_erased(&names, writer)? {
                "an operator has erased one with its value and reason"
            } else {
                new.decisions.push(decision);
                continue;
            };
            warn(&harmless(&format!(
                "passed over the decision on {} {} in the corrections: {why}",
                decision.subject, decision.predicate
            )));
            new.unsigned.push(decision);
        }
        Ok(())
    }

    /// Signs the new corrections, except those of erased subjects. Returns their number.
    pub(super) fn apply(
        &self,
        mut new: NewCorrections,
        published: &PublishedRows,
    ) -> Result<u64, CommandFailure> {
        let writer = &self.database.writer;
        let mut count = 0;
        for (relation, pairs) in [
            (NameRelation::Same, &new.same),
            (NameRelation::Distinct, &new.different),
        ] {
            let pairs = pairs.iter().filter(|it| !names_erased(it, published));
            count += writer.state(relation, &Vec::from_iter(pairs))?.len();
        }
        count += rule::sign_written(new.rules, writer, self.database.keys, self.allows_erased())?;
        new.decisions.retain(|it| !published.is_erased(&it.subject));
        for decision in &new.decisions {
            decision.sign(writer)?;
        }
        Ok((count + new.decisions.len()) as u64)
    }

    /// The corrections that count for the merged table.
    pub(super) fn in_force(
        &self,
        known: &KnownRows,
        matched: &MatchedRows,
        published: &PublishedRows,
        table: &WrittenTable,
    ) -> Result<CorrectionFile, CommandFailure> {
        let client = self.database.writer.client;
        let is_inside = |subject: &str| subject.starts_with(&self.prefix);
        let written = |pairs: &BTreeSet<NamePair>| {
            self.written_pairs(pairs.iter().filter(|it| !names_erased(it, published)))
        };
        let mut rule = rule::written_rules(client, self.database.keys)?;
        rule.retain(|rule| {
            let overlaps = |it: &String| is_inside(it) || self.prefix.starts_with(it);
            self.predicates.contains(&rule.predicate) && rule.prefix.as_ref().is_none_or(overlaps)
        });
        let decided = match table.has_decisions {
            true => decisions::under(client, &self.prefix)?,
            false => decisions::DecidedCells::default(),
        };
        let mut kept = matched.kept.clone();
        (kept.ids).retain(|first, id| !published.is_erased(first) && !published.is_erased(id));
        Ok(CorrectionFile {
            judged_cells: decided.others,
            same: written(&known.joined),
            different: written(&known.refused),
            rule,
            decision: decided.written,
            unsigned: Vec::new(),
            kept,
        })
    }
}

/// Drops each entry that `ended` describes, and names the `command` that would make it count.
fn pass_over<Entry>(
    entries: &mut Vec<Entry>,
    command: &str,
    ended: impl Fn(&Entry) -> Option<String>,
) {
    entries.retain(|entry| {
        let Some(what) = ended(entry) else {
            return true;
        };
        warn(&format!(
            "passed over {} in the corrections: this database has had it, and it is not in force; \
             to make it count, repeat it with `stemedb {command}`, and merge again",
            harmless(&what)
        ));
        false
    });
}

fn names_erased(pair: &NamePair, published: &PublishedRows) -> bool {
    published.is_erased(&pair.from) || published.is_erased(&pair.to)
}

fn is_default<Value: Default + PartialEq>(value: &Value) -> bool {
    *value == Value::default()
}
