//! Decides which records belong to a filtered export.
//!
//! The filters select claims. Any other record is added if it can change an answer that rests on
//! them, whether or not its signer has the right to: the importing cluster decides that.

use super::part::ExportPart;
use api_types::json::parse_envelope;
use matching::JoinedNames;
use model::canonical::{canonical_bytes, id_of};
use model::editions::{EDITION_META_KEY, EditionId, EditionMark};
use model::record::{PredicateRule, SPARES_META_KEY, TableEdition};
use model::{RecordId, RecordKind};
use serde::Deserialize;
use serde_json::Value;
use std::collections::{BTreeMap, BTreeSet};
use terminal::failure::CommandFailure;

/// The records of a part. It holds the ids of the selected claims, and the undecided records that
/// are not claims.
pub(super) struct PartSelection<'a> {
    part: &'a ExportPart,
    /// The keys of the identity whose claims are selected; empty for all.
    agent_keys: Vec<String>,
    /// The groups of subjects that the aliases in force join.
    rows: JoinedNames,
    /// The representatives of the groups that have a subject under the prefix.
    rows_in_part: BTreeSet<String>,
    /// Records that may turn out to bear on the selected ones.
    undecided: Vec<ExportedRecord>,
    lines: BTreeSet<u64>,
    ids: BTreeSet<RecordId>,
    /// The records that selected ones cite, and that are not selected yet.
    cited: BTreeSet<String>,
    /// The values of the selected claims by subject and predicate, if the filters part questions.
    stated: BTreeMap<[String; 2], Vec<Value>>,
    /// The cells of rows in which a left-out claim may have replaced another, outside of an import.
    restated: BTreeSet<[String; 2]>,
    /// The authors of the left-out imported claims in each cell of a joined row.
    imported_by: BTreeMap<[String; 2], BTreeSet<String>>,
    /// Whether an edition has named the selected source for the claims that it keeps.
    has_confirming_edition: bool,
    /// The targets of all retractions, whether or not they count.
    retracted: BTreeSet<RecordId>,
    /// The editions that selected claims belong to, and that selected editions are or follow.
    editions: BTreeSet<EditionId>,
    authors: BTreeSet<String>,
    predicates: BTreeSet<String>,
    /// The subjects of the selected records.
    subjects: BTreeSet<String>,
    /// The representatives of the subjects that selected claims have as their value.
    referenced: BTreeSet<String>,
    /// The subjects outside the prefix that have selected records.
    joined: BTreeSet<String>,
}

/// The fields of a record that the selection looks at.
#[derive(Default, Deserialize)]
#[serde(default)]
struct ExportedRecord {
    #[serde(skip)]
    line: u64,
    #[serde(skip)]
    id: Option<RecordId>,
    kind: String,
    authors: Vec<String>,
    subject: Option<String>,
    predicate: Option<String>,
    object: Value,
    lifecycle: String,
    prefix: String,
    from: String,
    to: String,
    agent: String,
    together: Vec<String>,
    pairs: Vec<Vec<String>>,
    source_hash: Option<String>,
    parent_hash: Option<String>,
    epoch: Option<String>,
    parts: Vec<String>,
    target: Option<String>,
    supersedes: Vec<String>,
    meta: Value,
    import: Option<String>,
    sequence: u64,
    table: String,
    follows: Option<String>,
    prefixes: Vec<String>,
    identity: Option<String>,
    key: Option<String>,
}

impl ExportedRecord {
    fn question(&self) -> [String; 2] {
        [&self.subject, &self.predicate].map(|it| it.clone().unwrap_or_default())
    }

    /// Whether this claim may end a value. Such a claim cites no source.
    fn may_be_end(&self) -> bool {
        self.lifecycle == "deprecated" && self.meta.get(SPARES_META_KEY).is_some()
    }

    /// The edition that this record begins or completes.
    fn edition(&self) -> Option<EditionId> {
        let import = self.import.as_deref().and_then(RecordId::from_hex);
        Some(EditionId::of(import.or(self.id)?, self.sequence))
    }
}

impl<'a> PartSelection<'a> {
    /// Starts a selection. `aliases` are the pairs of subjects that the aliases in force join.
    pub(super) fn new(
        part: &'a ExportPart,
        aliases: Vec<[&str; 2]>,
        agent_keys: Vec<String>,
    ) -> Self {
        let rows = JoinedNames::from_iter(aliases.iter().copied());
        let prefix = part.prefix.as_deref().unwrap_or_default();
        let aliased = aliases.iter().flatten();
        let in_part = aliased.filter(|name| name.starts_with(prefix));
        Self {
            part,
            agent_keys,
            rows_in_part: in_part.map(|name| rows.root(name).to_owned()).collect(),
            rows,
            undecided: Vec::new(),
            lines: BTreeSet::new(),
            ids: BTreeSet::new(),
            cited: BTreeSet::new(),
            stated: BTreeMap::new(),
            restated: BTreeSet::new(),
            imported_by: BTreeMap::new(),
            has_confirming_edition: false,
            retracted: BTreeSet::new(),
            editions: BTreeSet::new(),
            authors: BTreeSet::new(),
            predicates: BTreeSet::new(),
            subjects: BTreeSet::new(),
            referenced: BTreeSet::new(),
            joined: BTreeSet::new(),
        }
    }

    /// Takes the record in line `line` of the whole export.
    pub(super) fn take(&mut self, line: u64, envelope: &[u8]) -> Result<(), CommandFailure> {
        const UNREADABLE: &str = "the node sent a record that cannot be read";
        let record = serde_json::from_slice::<ExportedRecord>(envelope);
        let mut record = record.map_err(|error| CommandFailure::of(UNREADABLE, &error))?;
        if record.kind == RecordKind::Retraction.as_str() {
            (self.retracted).extend(record.target.as_deref().and_then(RecordId::from_hex));
        }
        self.has_confirming_edition |= record.kind == RecordKind::TableEdition.as_str()
            && record.source_hash.is_some()
            && record.source_hash == self.part.source;
        let is_selected = self.passes_filters(&record);
        let is_elsewhere = record.subject.iter().any(|it| !self.covers(it));
        let is_claim = record.kind == RecordKind::Assertion.as_str();
        let is_by_source = is_claim && self.part.source.is_some();
        let is_left_out = is_claim && !is_selected && !(is_by_source && record.may_be_end());
        if is_elsewhere || is_left_out {
            let is_by_hand = is_by_source && record.meta.get(EDITION_META_KEY).is_none();
            let cell = self.cell_of_row(&record.question());
            if is_by_hand || record.parent_hash.is_some() {
                self.restated.insert(cell);
            } else if is_by_source && self.rows_in_part.contains(&cell[0]) {
                (self.imported_by.entry(cell).or_default()).extend(record.authors);
            }
            return Ok(());
        }
        let parsed = parse_envelope(envelope, None);
        let parsed = parsed.map_err(|error| CommandFailure::of(UNREADABLE, &error))?;
        record.id = Some(id_of(&canonical_bytes(parsed.body())));
        record.line = line;
        if is_selected && (is_by_source || is_claim && self.part.agent.is_some()) {
            let values = self.stated.entry(record.question()).or_default();
            values.push(record.object.clone());
        }
        if is_selected {
            self.select(record);
        } else {
            self.undecided.push(record);
        }
        Ok(())
    }

    /// Adds the records that bear on the selected ones, then those that bear on these, and so on.
    pub(super) fn add_context(&mut self) {
        loop {
            let before = self.lines.len();
            for record in std::mem::take(&mut self.undecided) {
                if self.bears_on_selected(&record) {
                    self.select(record);
                } else {
                    self.undecided.push(record);
                }
            }
            if self.lines.len() == before {
                return;
            }
        }
    }

    /// The ids of the records that selected ones cite, and that the whole export lacks.
    pub(super) fn missing(&self) -> impl Iterator<Item = &String> {
        self.cited.iter().filter(|id| !self.has_id(id))
    }

    /// The questions on which a left-out claim may have replaced a selected one.
    pub(super) fn restated(&self) -> impl Iterator<Item = &[String; 2]> {
        self.stated.keys().filter(|question| {
            let cell = self.cell_of_row(question);
            let mut importers = self.imported_by.get(&cell).into_iter().flatten();
            self.restated.contains(&cell) || importers.any(|it| self.has_author(it))
        })
    }

    /// Whether a selected claim is on `question`.
    pub(super) fn states(&self, question: &[String; 2]) -> bool {
        self.stated.contains_key(question)
    }

    /// Whether claims that cite another source record may count as those of the selected one.
    pub(super) fn may_lack_confirmed(&self) -> bool {
        self.has_confirming_edition
    }

    /// A question with the representative of its subject's row.
    fn cell_of_row(&self, [subject, predicate]: &[String; 2]) -> [String; 2] {
        [self.rows.root(subject).to_owned(), predicate.clone()]
    }

    pub(super) fn has_record(&self, id: &RecordId) -> bool {
        self.ids.contains(id)
    }

    /// Whether any retraction names the record `id`.
    pub(super) fn may_be_retracted(&self, id: &RecordId) -> bool {
        self.retracted.contains(id)
    }

    pub(super) fn has_edition(&self, id: EditionId) -> bool {
        self.editions.contains(&id)
    }

    pub(super) fn has_line(&self, line: u64) -> bool {
        self.lines.contains(&line)
    }

    pub(super) fn has_author(&self, agent: &str) -> bool {
        self.authors.contains(agent)
    }

    /// The number of subjects outside the prefix that have selected records.
    pub(super) fn joined_subjects(&self) -> u64 {
        self.joined.len() as u64
    }

    fn select(&mut self, record: ExportedRecord) {
        self.lines.insert(record.line);
        self.ids.extend(record.id);
        if record.kind == RecordKind::TableEdition.as_str() {
            self.editions.extend(record.edition());
        }
        let mark = record.meta.get(EDITION_META_KEY).and_then(Value::as_str);
        self.editions
            .extend(mark.and_then(EditionMark::parse).map(|it| it.edition));
        self.editions
            .extend(record.follows.as_deref().and_then(EditionId::parse));
        let cited = record.source_hash.into_iter().chain(record.epoch);
        self.cited
            .extend(cited.chain(record.parts).chain(record.import));
        self.authors.extend(record.authors);
        (self.authors).extend(record.identity.into_iter().chain(record.key));
        self.predicates.extend(record.predicate);
        let outside = record.subject.clone().filter(|it| !self.has_prefix(it));
        self.joined.extend(outside);
        self.subjects.extend(record.subject);
        if record
            .object
            .get("type")
            .is_some_and(|it| it == "Reference")
        {
            let name = record.object.get("value").and_then(Value::as_str);
            let row = name.map(|name| self.rows.root(name).to_owned());
            self.referenced.extend(row);
        }
        if record.kind == RecordKind::Alias.as_str() {
            self.subjects.extend([record.from, record.to]);
        } else if record.kind == RecordKind::PredicateAlias.as_str() {
            self.predicates.extend([record.from, record.to]);
        }
    }

    fn passes_filters(&self, record: &ExportedRecord) -> bool {
        let is =
            |wanted: &Option<String>, found: &Option<String>| wanted.is_none() || wanted == found;
        let part = self.part;
        record.subject.is_some()
            && is(&part.predicate, &record.predicate)
            && is(&part.source, &record.source_hash)
            && (part.agent.is_none()
                || self.agent_keys.iter().any(|it| record.authors.contains(it)))
    }

    fn bears_on_selected(&self, record: &ExportedRecord) -> bool {
        let Some(kind) = RecordKind::from_word(&record.kind) else {
            return false;
        };
        let pair = [record.from.as_str(), record.to.as_str()];
        let is_pair_in_part = || {
            pair.iter().all(|it| self.covers(it))
                && pair.iter().any(|it| self.subjects.contains(*it))
        };
        let mut predicates = record.predicate.iter().chain(&record.together);
        let has_predicate = predicates.any(|it| self.predicates.contains(it));
        let mut judged = record.target.iter().chain(&record.supersedes);
        let is_named = || {
            record
                .edition()
                .is_some_and(|it| self.editions.contains(&it))
        };
        let is_of_selected_source = || record.authors.iter().any(|it| self.has_author(it));
        match kind {
            RecordKind::Assertion => {
                let mut stated = self.stated.get(&record.question()).into_iter().flatten();
                stated.any(|value| *value == record.object)
            }
            RecordKind::GoldStandard => false,
            RecordKind::Vote | RecordKind::Retraction | RecordKind::Embedding => {
                judged.any(|id| self.has_id(id) || self.cited.contains(id))
            }
            RecordKind::Source | RecordKind::Epoch | RecordKind::LearnedPart => {
                let is_cited = |id: RecordId| self.cited.contains(&id.to_string());
                let is_needed = |id: &String| self.has_id(id) || self.cited.contains(id);
                record.id.is_some_and(is_cited) || judged.any(is_needed)
            }
            // Two values agree if they refer to the same row.
            RecordKind::Alias => {
                let row = self.rows.root(&record.from);
                is_pair_in_part() || (self.rows.joins(pair) && self.referenced.contains(row))
            }
            RecordKind::DistinctSubjects => is_pair_in_part(),
            RecordKind::PredicateAlias | RecordKind::DistinctPredicates => {
                pair.iter().any(|it| self.predicates.contains(*it))
            }
            RecordKind::Predicate => has_predicate,
            RecordKind::PredicateRule => {
                let is_for_ties = record.predicate.as_deref() == Some(PredicateRule::ANY_PREDICATE);
                (has_predicate || is_for_ties) && self.meets(&record.prefix)
            }
            RecordKind::Edition => is_of_selected_source() && self.meets(&record.prefix),
            RecordKind::Import => is_named(),
            RecordKind::TableEdition => {
                let mut prefixes = record.prefixes.iter();
                let is_met = record.prefixes.is_empty() || prefixes.any(|it| self.meets(it));
                // The stand-in for an erased edition has a node's key.
                let is_stand_in = TableEdition::is_stand_in_table(&record.table);
                is_named() || ((is_of_selected_source() || is_stand_in) && is_met)
            }
            // The claims of such an import are undone by retractions of their own.
            RecordKind::ImportedRecords => false,
            RecordKind::KeyLink => {
                (record.identity.iter().chain(&record.key)).any(|key| self.has_author(key))
            }
            RecordKind::Outcome => self.has_author(&record.agent),
            RecordKind::MergeRun => {
                self.meets(&record.prefix)
                    && record.pairs.iter().flatten().all(|it| self.covers(it))
            }
            RecordKind::LearnedRun | RecordKind::MergeStart | RecordKind::MergeAliases => {
                self.meets(&record.prefix)
            }
        }
    }

    fn has_id(&self, id: &str) -> bool {
        RecordId::from_hex(id).is_some_and(|id| self.ids.contains(&id))
    }

    fn has_prefix(&self, subject: &str) -> bool {
        subject.starts_with(self.part.prefix.as_deref().unwrap_or_default())
    }

    /// Whether a subject is under the prefix, or in the same row as one that is.
    fn covers(&self, subject: &str) -> bool {
        self.has_prefix(subject) || self.rows_in_part.contains(self.rows.root(subject))
    }

    /// Whether a selected subject begins with `prefix`.
    fn meets(&self, prefix: &str) -> bool {
        let mut from_prefix = self.subjects.range(prefix.to_owned()..);
        from_prefix.next().is_some_and(|it| it.starts_with(prefix))
    }
}
