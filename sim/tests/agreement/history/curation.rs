//! Draws the records with which curators shape many answers at once.

use super::claims::{PREDICATES, WORDS};
use super::script::{AGENTS, CURATOR, IMPORTER, SUBJECTS, StepWriter, authors};
use model::editions::ContentDigest;
use model::learning::{LearningMethod, ObservedQuestion, ReliabilityLearner, VoiceTestimony};
use model::lens::{Cardinality, ClaimValue, LensVersion, PredicatePolicy};
use model::record::{
    Brief, DistinctNames, Epoch, EpochSuccession, GoldStandard, KeyChange, KeyLink, LearnedPart,
    LearnedRun, MergeAliases, MergeRun, MergeStart, OpaqueKind as _, Outcome, Predicate,
    PredicateAlias, PredicateDefinition, PredicateRule, RetractionScope, RuleFallback, RuleTerms,
    Subject, SubjectPair, Supersession,
};
use model::{Alias, RecordId, RecordKind, Stamp};
use sim::client::SigningAuthor;

const LEARNED_QUESTIONS: u64 = 30;
const LEARNER_BYTES_MAX: usize = 1 << 20;

impl StepWriter<'_> {
    fn two_subjects(&mut self) -> [Subject; 2] {
        let first = self.chance.below(SUBJECTS);
        let second = (first + 1 + self.chance.below(SUBJECTS - 1)) % SUBJECTS;
        [first, second].map(|it| self.subject(it))
    }

    fn any_predicate(&mut self) -> Predicate {
        Predicate::new(self.one_of(&PREDICATES)).unwrap()
    }

    pub(super) fn alias(&mut self) {
        let by = self.signer(CURATOR);
        let [from, to] = self.two_subjects();
        let alias = Alias {
            authors: authors(&by),
            timestamp: self.tick(),
            pair: SubjectPair::new(from, to).unwrap(),
        };
        self.store(&by, alias);
    }

    pub(super) fn predicate_alias(&mut self) {
        let by = SigningAuthor::steward();
        let alias = PredicateAlias {
            authors: authors(&by),
            timestamp: self.tick(),
            from: Predicate::new("cost").unwrap(),
            to: Predicate::new("price").unwrap(),
        };
        self.store(&by, alias.into_opaque());
    }

    pub(super) fn distinct_subjects(&mut self) {
        let by = self.signer(CURATOR);
        let names = self.two_subjects();
        let distinct = self.distinct(&by, names);
        self.store(&by, distinct.into_opaque());
    }

    pub(super) fn distinct_predicates(&mut self) {
        let by = SigningAuthor::steward();
        let names = ["name", "price"].map(|it| Predicate::new(it).unwrap());
        let distinct = self.distinct(&by, names);
        self.store(&by, distinct.into_opaque());
    }

    fn distinct<Name>(&mut self, by: &SigningAuthor, [from, to]: [Name; 2]) -> DistinctNames<Name> {
        DistinctNames {
            authors: authors(by),
            timestamp: self.tick(),
            from,
            to,
        }
    }

    /// Stores an epoch with a claim, and another that supersedes it.
    pub(super) fn epochs(&mut self) {
        let by = self.signer(CURATOR);
        let mut succession = None;
        for _ in 0..2 {
            let epoch = Epoch {
                authors: authors(&by),
                timestamp: self.tick(),
                name: Brief::new("a revision").unwrap(),
                succession,
            };
            let id = self.store(&by, epoch);
            self.claim_in(id);
            succession = EpochSuccession::new(vec![id], Supersession::Replaces).ok();
        }
    }

    pub(super) fn gold_standard(&mut self) {
        let by = self.signer(CURATOR);
        let claim = self.earlier_claim();
        let claim = claim.body().assertion().unwrap();
        let gold = GoldStandard {
            authors: authors(&by),
            timestamp: self.tick(),
            subject: claim.subject.clone(),
            predicate: claim.predicate.clone(),
            object: self.value(claim.predicate.as_str()),
        };
        self.store(&by, gold);
    }

    pub(super) fn outcome(&mut self) {
        let by = self.signer(CURATOR);
        let claim = self.earlier_claim();
        let gold = self.earlier_of(RecordKind::GoldStandard);
        let outcome = Outcome {
            authors: authors(&by),
            timestamp: self.tick(),
            agent: self.signer_of(&claim).agent(),
            correct: self.one_in(2),
            claim: claim.id(),
            gold: gold.map_or(RecordId([7; 32]), |it| it.id()),
        };
        self.store(&by, outcome);
    }

    pub(super) fn definition(&mut self) {
        let by = self.signer(CURATOR);
        let definition = PredicateDefinition {
            authors: authors(&by),
            timestamp: self.tick(),
            predicate: self.any_predicate(),
            cardinality: Cardinality::Many,
            description: Brief::new("").unwrap(),
            object_type: None,
            unit: Brief::new("").unwrap(),
            policy: PredicatePolicy::default(),
        };
        self.store(&by, definition.into_opaque());
    }

    pub(super) fn rule(&mut self) {
        let by = self.signer(CURATOR);
        let preferred = self.one_of(&[1, IMPORTER]);
        let predicate = self.any_predicate();
        let other = Some(self.any_predicate()).filter(|it| *it != predicate && self.one_in(2));
        let rule = PredicateRule {
            authors: authors(&by),
            timestamp: self.tick(),
            predicate,
            prefix: Subject::new(self.team.prefix()).ok(),
            terms: RuleTerms {
                sources: vec![self.signer(preferred).agent()],
                fallback: Some(self.one_of(&RuleFallback::ALL)),
                is_strict: !self.one_in(3),
                synonyms: Vec::new(),
                together: Vec::from_iter(other),
            },
        };
        self.store(&by, rule.into_opaque());
    }

    /// Stores a model in which one agent is often wrong.
    pub(super) fn learned_part(&mut self) {
        let method = LearningMethod::under(LensVersion::NEWEST);
        let mut learner = ReliabilityLearner::new(method, LEARNER_BYTES_MAX);
        let erring = self.chance.below(AGENTS);
        let testimonies =
            Vec::from_iter(
                (0..=IMPORTER)
                    .zip(0..)
                    .map(|(place, voice)| VoiceTestimony {
                        voice,
                        author: self.signer(place).agent(),
                        value: usize::from(place == erring),
                        confidence: 800_000,
                        trust: 500_000,
                    }),
            );
        for number in 0..LEARNED_QUESTIONS {
            learner.add(&ObservedQuestion {
                subject: self.subject(number).as_str(),
                predicate: "name",
                many: false,
                values: WORDS[..2].iter().map(|it| ClaimValue::Text(it)).collect(),
                testimonies: testimonies.clone(),
                gold: vec![0],
                is_correction: false,
            });
        }
        let by = self.signer(CURATOR);
        let part = LearnedPart {
            authors: authors(&by),
            data: learner.finish().model.encode(),
        };
        self.store(&by, part.into_opaque());
    }

    pub(super) fn learned_run(&mut self) {
        let Some(part) = self.earlier_of(RecordKind::LearnedPart) else {
            self.learned_part();
            return self.learned_run();
        };
        let by = self.signer(CURATOR);
        let timestamp = self.tick();
        let run = LearnedRun {
            authors: authors(&by),
            timestamp,
            method: Brief::new(LearningMethod::under(LensVersion::NEWEST).as_str()).unwrap(),
            as_of: Stamp::end_of_ms(timestamp.ms()),
            prefix: Some(self.folder()),
            memory_bytes_max: LEARNER_BYTES_MAX as u64,
            sampled_one_in: 1,
            questions: LEARNED_QUESTIONS,
            claims: LEARNED_QUESTIONS * (AGENTS + 1),
            gold_questions: LEARNED_QUESTIONS,
            parts: vec![part.id()],
        };
        self.store(&by, run.into_opaque());
    }

    /// Joins an agent's key to another identity, and sometimes ends its use.
    pub(super) fn key_link(&mut self) {
        let key = self.signer(1);
        let place = self.one_of(&[0, IMPORTER]);
        let identity = self.signer(place);
        let mut changes = vec![(&key, KeyChange::Join), (&identity, KeyChange::Join)];
        let end = self.one_of(&[None, None, Some(KeyChange::Retire), Some(KeyChange::Revoke)]);
        changes.extend(end.map(|it| (&identity, it)));
        for (by, change) in changes {
            let link = KeyLink {
                authors: authors(by),
                timestamp: self.tick(),
                identity: identity.agent(),
                key: key.agent(),
                change,
            };
            self.store(by, link.into_opaque());
        }
    }

    /// The prefix of the team's merge. It has no separator, so it must not reach the neighbour.
    fn merge_prefix(&self) -> Subject {
        Subject::new(self.team.prefix()).unwrap()
    }

    pub(super) fn merge_start(&mut self) {
        let by = self.signer(CURATOR);
        let start = MergeStart {
            authors: authors(&by),
            timestamp: self.tick(),
            prefix: self.merge_prefix(),
        };
        self.store(&by, start.into_opaque());
    }

    pub(super) fn end_merge(&mut self) {
        if let Some(start) = self.earlier_of(RecordKind::MergeStart) {
            self.retract(&self.signer(CURATOR), start.id(), RetractionScope::Global);
        }
    }

    pub(super) fn merge_aliases(&mut self) {
        let Some(alias) = self.earlier_of(RecordKind::Alias) else {
            self.alias();
            return self.merge_aliases();
        };
        let by = self.signer(CURATOR);
        let aliases = MergeAliases {
            authors: authors(&by),
            timestamp: self.tick(),
            prefix: self.merge_prefix(),
            aliases: [alias.id()].into(),
        };
        self.store(&by, aliases.into_opaque());
    }

    pub(super) fn merge_run(&mut self) {
        let by = self.signer(CURATOR);
        let timestamp = self.tick();
        let run = MergeRun {
            authors: authors(&by),
            timestamp,
            prefix: self.merge_prefix(),
            editions: ContentDigest([0; 16]),
            fingerprint: None,
            claim_time: timestamp,
            basis: ContentDigest([0; 16]),
            joined: vec![1],
            keyed: 1,
            doubtful: 1,
            pairs: vec![self.two_subjects()],
            columns: vec![self.any_predicate()],
        };
        self.store(&by, run.into_opaque());
    }
}
