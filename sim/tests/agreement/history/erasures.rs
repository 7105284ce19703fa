//! Draws erasures, and keeps track of what nodes refuse after them.

use super::script::{IMPORTER, Order, SUBJECTS, StepWriter, TeamPast};
use model::editions::EditionMark;
use model::erasure::NotedValue;
use model::record::Object;
use model::{Assertion, Record, RecordBody, RecordId, RecordKind};
use serde_json::json;
use std::collections::BTreeSet;

const ERASE_MANY: &str = "/v1/admin/erase/subject";

/// What a team has erased so far.
#[derive(Debug, Default)]
pub(super) struct ErasedPast {
    /// The erased records, and the notes that keep an erased value from being imported again.
    ids: BTreeSet<RecordId>,
    /// The numbers of the erased subjects, which nodes refuse from then on.
    pub(super) subjects: BTreeSet<u64>,
}

impl ErasedPast {
    pub(super) fn refuses(&self, record: &Record) -> bool {
        let mut ids = note_of(record).into_iter().chain([record.id()]);
        ids.any(|it| self.ids.contains(&it))
    }
}

impl TeamPast {
    /// The secrets that no stored claim has any more.
    pub(super) fn erased_secrets(&self) -> impl Iterator<Item = &str> {
        let secrets = self.table.secrets.iter().map(String::as_str);
        secrets.filter(|secret| !self.records.iter().any(|it| states(it, secret)))
    }
}

impl StepWriter<'_> {
    pub(super) fn erase_record(&mut self) {
        if let Some(record) = self.earlier(|_| true) {
            self.erase(&record);
        }
    }

    pub(super) fn erase_secret(&mut self) {
        let secret = self.past.table.secrets.last().cloned().unwrap_or_default();
        let Some(record) = self.earlier(|it| states(it, &secret)) else {
            return;
        };
        self.erase(&record);
        let mut again = record.body().assertion().unwrap().clone();
        again.timestamp = self.tick();
        let again = self.signer(IMPORTER).sign(again.into());
        self.orders.push(Order::Repeat(Box::new(again)));
    }

    /// Erases the subject of a row, which the request names in `field`.
    pub(super) fn erase_row(&mut self, field: &str) {
        let row = self.chance.below(SUBJECTS);
        let subject = self.subject(row);
        let number = self.subject_number(row);
        self.past.erased.subjects.insert(number);
        let is_on_it = |it: &Record| it.body().subjects().contains(&Some(&subject));
        self.past.records.retain(|it| !is_on_it(it));
        let body = json!({field: subject.as_str()});
        self.orders.push(Order::Erase(ERASE_MANY, body));
    }

    /// Erases the latest import that stands.
    pub(super) fn erase_import(&mut self) {
        let latest = self.past.table.latest();
        let Some(import) = latest.filter(|it| !self.past.erased.ids.contains(&it.id)) else {
            return;
        };
        let is_of_it = |it: &&Record| mark_of(it).is_some_and(|it| it.edition == import.edition());
        let claims = BTreeSet::from_iter(self.past.records.iter().filter(is_of_it).map(Record::id));
        let stays = |it: &Record| !claims.contains(&target_of(it).unwrap_or(it.id()));
        self.past.records.retain(stays);
        let body = json!({"import": import.id.to_string()});
        self.orders.push(Order::Erase(ERASE_MANY, body));
        self.revives_nothing = true;
    }

    /// Erases a record by its id. The copies that other imports have made of a claim go with it.
    fn erase(&mut self, record: &Record) {
        let claim = record.body().assertion();
        let is_cited = claim.is_some_and(|it| it.source_hash.is_some());
        let note = note_of(record).filter(|_| is_cited || mark_of(record).is_some());
        let is_copy =
            |it: &Record| mark_of(it).and(mark_of(record)).is_some() && note_of(it) == note;
        (self.past.records).retain(|it| it.id() != record.id() && !is_copy(it));
        self.past
            .erased
            .ids
            .extend(note.into_iter().chain([record.id()]));
        let body = json!({"id": record.id().to_string()});
        self.orders.push(Order::Erase("/v1/admin/erase", body));
        let history = [RecordKind::Import, RecordKind::TableEdition].map(RecordKind::as_str);
        let is_history = record
            .body()
            .kind_word()
            .is_some_and(|it| history.contains(&it));
        self.revives_nothing = is_history || claim.is_some();
    }
}

fn states(record: &Record, secret: &str) -> bool {
    let has = |it: &Assertion| matches!(&it.object, Object::Text(text) if text.as_str() == secret);
    record.body().assertion().is_some_and(has)
}

fn mark_of(record: &Record) -> Option<EditionMark> {
    EditionMark::of_claim(record.body().assertion()?)
}

fn note_of(record: &Record) -> Option<RecordId> {
    let claim = record.body().assertion()?;
    Some(NotedValue::of(claim).note(claim.authors.as_slice()[0]))
}

/// The record that a vote or a retraction is about.
fn target_of(record: &Record) -> Option<RecordId> {
    if let RecordBody::Vote(vote) = record.body() {
        return Some(vote.target);
    }
    let RecordBody::Retraction(retraction) = record.body() else {
        return None;
    };
    Some(retraction.target)
}
