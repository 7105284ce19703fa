//! Draws claims, and the records that judge one claim. Few subjects, predicates and values are
//! used, so that most records meet.

use super::script::{AGENTS, CURATOR, StepWriter, WAIT, authors};
use model::editions::EditionMark;
use model::lens::DECISION_META_KEY;
use model::record::{
    Brief, ClaimMarks, Confidence, Content, Embedding, FiniteNumber, Lifecycle, Meta, ModelName,
    Object, OpaqueKind as _, Retraction, RetractionScope, Source, SourceClass, SparedPeriods,
    Subject, Text, Validity, Vector, Weight,
};
use model::{Assertion, Record, RecordId, RecordKind, Vote};
use sim::client::SigningAuthor;

/// The predicates of all claims. `cost` may become an alias of `price`.
pub(crate) const PREDICATES: [&str; 4] = ["name", "price", "cost", "forbidden"];
/// The values of all texts. No search takes one for a form or a misspelling of another.
pub(crate) const WORDS: [&str; 3] = ["Zanzibar", "Kribi", "Helsinki"];
/// More statements than a query reads of one agent.
const SERIES_CLAIMS: usize = 14;

impl StepWriter<'_> {
    pub(super) fn value(&mut self, predicate: &str) -> Object {
        let choice = self.chance.index(WORDS.len());
        value_at(predicate, choice)
    }

    /// An unsigned claim with a random value, and nothing optional.
    pub(super) fn claim(
        &mut self,
        by: &SigningAuthor,
        subject: &Subject,
        predicate: &str,
    ) -> Assertion {
        let plain = by.assertion(subject.as_str(), predicate, "-", self.tick().ms());
        Assertion {
            object: self.value(predicate),
            ..plain.unwrap()
        }
    }

    fn any_claim(&mut self, by: &SigningAuthor) -> Assertion {
        let subject = self.any_subject();
        let predicate = self.one_of(&PREDICATES);
        self.claim(by, &subject, predicate)
    }

    /// Picks an earlier claim, and makes one if there is none.
    pub(super) fn earlier_claim(&mut self) -> Record {
        self.earlier_of(RecordKind::Assertion).unwrap_or_else(|| {
            self.dispute();
            self.earlier_claim()
        })
    }

    /// A new claim on the question of an earlier one.
    fn claim_beside(&mut self, by: &SigningAuthor, earlier: &Record) -> Assertion {
        let earlier = earlier.body().assertion().unwrap();
        self.claim(by, &earlier.subject, earlier.predicate.as_str())
    }

    /// Stores a claim that supersedes another, and claims with the other optional fields.
    pub(super) fn varied_claims(&mut self) {
        let parent = self.earlier_claim();
        let by = self.signer_of(&parent);
        let mut claim = self.claim_beside(&by, &parent);
        claim.parent_hash = Some(parent.id());
        self.store(&by, claim);
        for lifecycle in [Lifecycle::Proposed, Lifecycle::Deprecated] {
            let by = self.any_agent();
            let mut claim = self.any_claim(&by);
            claim.lifecycle = lifecycle;
            claim.source_hash = self.earlier_of(RecordKind::Source).map(|it| it.id());
            claim.source_class = self.one_of(SourceClass::ALL.as_ref());
            self.store(&by, claim);
        }
        self.end_of_a_value();
    }

    /// Ends the value of an earlier claim, as the act `end` does.
    fn end_of_a_value(&mut self) {
        // An imported value may be a secret, which no other claim must have.
        let is_loose = |it: &Record| {
            let claim = it.body().assertion();
            claim.is_some_and(|it| EditionMark::of_claim(it).is_none())
        };
        let earlier = self.earlier(is_loose).unwrap();
        let by = self.signer_of(&earlier);
        let mut end = self.claim_beside(&by, &earlier);
        end.object = earlier.body().assertion().unwrap().object.clone();
        end.lifecycle = Lifecycle::Deprecated;
        end.validity = Validity::new(Some(end.timestamp.into()), None).unwrap();
        let marks = ClaimMarks {
            role: None,
            spares: Some(SparedPeriods::Past),
        };
        end.meta.set_marks(marks);
        self.store(&by, end);
    }

    /// Stores a claim in an epoch.
    pub(super) fn claim_in(&mut self, epoch: RecordId) {
        let by = self.any_agent();
        let mut claim = self.any_claim(&by);
        claim.epoch = Some(epoch);
        self.store(&by, claim);
    }

    /// The first agent wins by its tier, until its weaker source arrives.
    pub(super) fn dispute(&mut self) {
        let [first, second] = [self.signer(0), self.signer(1)];
        let source = self.source(&first);
        let mut strong = self.any_claim(&first);
        let mut weak = self.claim(&second, &strong.subject, strong.predicate.as_str());
        let choice = self.chance.index(WORDS.len());
        strong.object = value_at(strong.predicate.as_str(), choice);
        weak.object = value_at(strong.predicate.as_str(), choice + 1);
        strong.source_class = SourceClass::Regulatory;
        strong.source_hash = Some(source.id());
        self.past.awaited.push(source);
        self.store(&first, strong);
        self.store(&second, weak);
    }

    pub(super) fn prohibition(&mut self) {
        let by = self.signer(AGENTS - 1);
        let subject = self.any_subject();
        let mut claim = self.claim(&by, &subject, "forbidden");
        claim.source_class = SourceClass::Regulatory;
        claim.confidence = Confidence::new(1.0).unwrap();
        self.store(&by, claim);
    }

    pub(super) fn source(&mut self, by: &SigningAuthor) -> Record {
        let source = Source {
            authors: authors(by),
            timestamp: self.tick(),
            title: Brief::new("Forum").unwrap(),
            url: Brief::new("").unwrap(),
            content: Content::new("").unwrap(),
            source_class: SourceClass::Anecdotal,
        };
        by.sign(source.into())
    }

    pub(super) fn long_series(&mut self) {
        let by = self.any_agent();
        let first = self.any_claim(&by);
        let mut ids = Vec::new();
        for _ in 0..SERIES_CLAIMS {
            let claim = self.claim(&by, &first.subject, first.predicate.as_str());
            ids.push(self.store(&by, claim));
        }
        let retracted = self.one_of(&[1, 4, SERIES_CLAIMS - 2]);
        for id in ids.into_iter().rev().take(retracted) {
            self.retract(&by, id, RetractionScope::Subject(first.subject.clone()));
        }
    }

    pub(super) fn ending_value(&mut self) {
        let end_ms = self.now_ms + 1_000 * (WAIT.as_secs() - 2);
        self.past.period_ends_ms.push(end_ms);
        let end = i64::try_from(end_ms).ok();
        let by = self.any_agent();
        let first = self.any_claim(&by);
        for (choice, [from, to]) in [[None, end], [end, None]].into_iter().enumerate() {
            let mut claim = self.claim(&by, &first.subject, first.predicate.as_str());
            claim.object = value_at(first.predicate.as_str(), choice);
            claim.validity = Validity::from_signed(from, to).unwrap();
            self.store(&by, claim);
        }
    }

    pub(super) fn decision(&mut self) {
        let curator = self.signer(CURATOR);
        let earlier = self.earlier_claim();
        let mut claim = self.claim_beside(&curator, &earlier);
        let mark = (DECISION_META_KEY.to_owned(), "checked".to_owned());
        claim.meta = Meta::new(vec![mark]).unwrap();
        self.store(&curator, claim);
    }

    pub(super) fn votes(&mut self) {
        for voter in 0..AGENTS {
            let claim = self.earlier_claim();
            let by = self.signer(voter);
            let vote = Vote {
                authors: authors(&by),
                timestamp: self.tick(),
                subject: subject_of(&claim),
                target: claim.id(),
                weight: Weight::new(self.one_of(&[1.0, -1.0])).unwrap(),
            };
            self.store(&by, vote);
        }
    }

    pub(super) fn embedding(&mut self) {
        let claim = self.earlier_claim();
        let by = self.any_agent();
        let embedding = Embedding {
            authors: authors(&by),
            timestamp: self.tick(),
            subject: subject_of(&claim),
            target: claim.id(),
            model: ModelName::new("m").unwrap(),
            vector: Vector::new(&[1.0, 0.5]).unwrap(),
        };
        self.store(&by, embedding.into_opaque());
    }

    /// Claims are retracted by their author, by the curator, and by anybody.
    pub(super) fn retractions(&mut self) {
        for other in [None, Some(self.signer(CURATOR)), Some(self.any_agent())] {
            let claim = self.earlier_claim();
            let by = other.unwrap_or_else(|| self.signer_of(&claim));
            self.retract(&by, claim.id(), Some(subject_of(&claim)).into());
        }
    }

    pub(super) fn quarantine(&mut self) {
        let claim = self.earlier_claim();
        let scope = RetractionScope::Quarantine(subject_of(&claim));
        self.retract(&self.signer(CURATOR), claim.id(), scope);
    }

    pub(super) fn withdrawal(&mut self) {
        let is_no_claim = |it: &Record| it.body().assertion().is_none();
        if let Some(record) = self.earlier(is_no_claim) {
            let [subject, _] = record.body().subjects();
            let subject = subject.filter(|_| record.home() != model::Home::GLOBAL);
            let by = self.signer_of(&record);
            self.retract(&by, record.id(), subject.cloned().into());
        }
    }

    pub(super) fn retract(&mut self, by: &SigningAuthor, target: RecordId, scope: RetractionScope) {
        let retraction = Retraction {
            authors: authors(by),
            timestamp: self.tick(),
            target,
            scope,
            reason: Brief::new("a mistake").unwrap(),
        };
        self.store(by, retraction);
    }
}

fn value_at(predicate: &str, choice: usize) -> Object {
    let choice = choice % WORDS.len();
    match predicate {
        "price" | "cost" => {
            Object::Number(FiniteNumber::new([110.0, 350.0, 720.0][choice]).unwrap())
        }
        _ => Object::Text(Text::new(WORDS[choice]).unwrap()),
    }
}

fn subject_of(claim: &Record) -> Subject {
    claim.body().assertion().unwrap().subject.clone()
}
