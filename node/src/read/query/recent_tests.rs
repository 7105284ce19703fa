//! Compares reads of recent statements with reads of every claim, on generated histories.

use api::database::{
    AnswerDetail, ClaimFilter, ConflictFilter, Consistency, QueryPlan, ResolvedQuestion, ValidAt,
};
use api_types::answer::TableHead;
use ed25519_dalek::SigningKey;
use model::editions::EditionId;
use model::editions::{ClaimRole, ContentDigest, EDITION_META_KEY, EditionMark};
use model::lens::AuthorStanding;
use model::lens::{DECISION_META_KEY, LensVersion, Rule};
use model::record::Predicate;
use model::record::{
    Authors, Brief, ClaimMarks, Confidence, EditionDating, EditionLists, Import, KeptCells,
    KeyChange, KeyLink, Lifecycle, Meta, Object, OpaqueKind, PrunedCells, Retraction, SourceClass,
    SparedPeriods, StatementRole, Subject, TableEdition, Text, Validity, Vector, Weight,
};
use model::review::SAMPLE_META_KEY;
use model::timeline::PERIOD_META_KEY;
use model::{AgentId, Question, Stamp, Timestamp};
use model::{Assertion, RecordBody, RecordId, ValidTime, Vote, acceptance};
use proptest::prelude::*;
use proto::ScanRequest;
use resolve::curation::GlobalView;
use resolve::curation::editions::EditionLookup;
use resolve::fixture::{WALL_MS, agent, open};
use resolve::lens_context::ClaimContext;
use resolve::plan::{ANSWER_STATEMENTS, TABLE_STATEMENTS, recent_statements, request};
use resolve::question::LoadedQuestion;
use resolve::scan::ReadCaches;
use resolve::scan::sweep::ClaimSweep;
use resolve::scan::{SCAN_BYTES_MAX, ScannedQuestion, claims};
use serde_json::Value;
use std::collections::BTreeSet;
use std::sync::Arc;
use storage::store::StoreReader;
use storage::store::StoreWriter;
use storage::stored::StoredRecord;

/// The key 0 imports, the key 1 may join its identity, and the key 2 only asserts.
const CURATOR: u8 = 3;
const TABLE: &str = "prices";

/// One question in a store, to which each day adds records.
struct QuestionHistory {
    writer: StoreWriter,
    reader: StoreReader,
    standing: Arc<AuthorStanding>,
    caches: ReadCaches,
    dice: blake3::OutputReader,
    /// How many in 256 of the choices are unusual.
    oddness: u8,
    day: u64,
    is_linked: bool,
    /// The records that can be retracted, each with its signer and its subject.
    targets: Vec<(RecordId, u8, Option<Subject>)>,
    editions: Vec<EditionId>,
}

proptest! {
    #![proptest_config(ProptestConfig::with_cases(24))]

    #[test]
    fn recent_statements_give_the_answers_and_cells_that_all_claims_give(
        seed in any::<u64>(),
        oddness in 0_u8..40,
        days in 4_usize..48,
    ) {
        let mut history = QuestionHistory::new(seed, oddness);
        let times = Vec::from_iter((0..days).map(|_| history.add_day()));
        for as_of in times.into_iter().rev().step_by(3).take(6) {
            history.compare(as_of);
        }
    }
}

#[test]
fn a_longer_history_adds_no_claim_to_a_read() {
    let mut history = QuestionHistory::new(0, 0);
    for days in [20, 60] {
        for _ in 0..days {
            history.day += 1;
            history.import(0, true);
            history.assert(2);
            history.vote(1, 0);
        }
        let as_of = history.reader.last_stamp();
        for plan in plans_of_the_present() {
            let answer = history.read(&plan, as_of, recent_statements(&plan));
            assert_eq!(answer.claims.len(), 2 * 11, "{plan:?}");
        }
        assert_eq!(history.list(as_of, None).claims.len(), 2 * 3);
    }
}

#[test]
fn of_a_silent_sensor_only_the_last_readings_and_the_unexpired_ones_are_read() {
    let mut history = QuestionHistory::new(0, 0);
    for day in 0..300 {
        let mut claim = history.claim(2, time(day), Vec::new());
        claim.validity = match day {
            0 => Validity::default(),
            1 => period(1, 2 * WALL_MS.cast_signed()),
            _ => period(day.cast_signed(), 1),
        };
        history.write_claim(claim, 2);
    }
    let plan = plan(ValidAt::AsOf);
    let as_of = history.reader.last_stamp();
    let found = history.read(&plan, as_of, ANSWER_STATEMENTS);
    assert_eq!(found.claims.len(), 11 + 2);
    let answer = history.answer(&plan, as_of, &found).unwrap();
    assert_eq!(answer["winner"]["id"], history.targets[1].0.to_string());
    assert_eq!(
        history.list_at(ValidAt::AsOf, as_of, None).claims.len(),
        3 + 2
    );
}

#[test]
fn a_vote_on_an_unread_claim_ends_a_cached_answer_and_the_earlier_vote() {
    let mut history = QuestionHistory::new(0, 0);
    for day in 1..30 {
        history.day = day;
        history.assert(2);
    }
    history.vote(1, 0);
    let (reader, watch) = history.reader.watched();
    history.reader = reader;
    let plan = QueryPlan::about(question(), Rule::VoteAwareConsensus.into());
    let voted = |history: &QuestionHistory| {
        let found = history.read(&plan, history.reader.last_stamp(), ANSWER_STATEMENTS);
        Vec::from_iter(found.polls.into_keys())
    };
    assert_eq!(voted(&history), [history.targets[28].0]);
    assert!(watch.is_current());
    history.day += 1;
    history.vote(1, 28);
    assert!(!watch.is_current());
    assert_eq!(voted(&history), [history.targets[0].0]);
}

#[test]
fn an_undated_claim_gives_way_to_a_period_of_another_author_under_the_agent_filter_too() {
    let mut history = QuestionHistory::new(0, 0);
    let mut dated = history.claim(1, time(5), Vec::new());
    dated.validity = period(1, 3);
    history.write(dated.into());
    let mut plan = plan_for(2);
    plan.valid_at = ValidAt::Moment(ValidTime::from_ms(2).unwrap());
    for day in 10..30 {
        let mut undated = history.claim(2, time(day), Vec::new());
        undated.meta.set_marks(ClaimMarks {
            role: None,
            spares: Some(SparedPeriods::Past),
        });
        history.write(undated.into());
        let as_of = history.reader.last_stamp();
        let found = history.read(&plan, as_of, ANSWER_STATEMENTS);
        let answer = history.answer(&plan, as_of, &found).unwrap();
        assert_eq!(answer["winner"], Value::Null, "day {day}");
    }
}

#[test]
fn the_comparison_of_an_import_reads_only_recent_statements() {
    let mut history = QuestionHistory::new(0, 0);
    for day in 1..30 {
        history.day = day;
        history.import(0, day < 25);
    }
    let found = history.list(
        history.reader.last_stamp(),
        Some(TableHead::name_hash(TABLE).into()),
    );
    assert_eq!(found.claims.len(), 3);
}

#[test]
fn reads_as_of_one_earlier_time_share_the_editions_of_that_time() {
    let mut history = QuestionHistory::new(0, 0);
    let times = [1, 2, 3].map(|day| {
        history.day = day;
        history.import(0, true);
        history.reader.last_stamp()
    });
    let editions = [0, 0, 1, 2, 0].map(|at| {
        let view = GlobalView {
            reader: &history.reader,
            caches: &history.caches,
            standing: &history.standing,
            as_of: times[at],
        };
        EditionLookup::default().of(view, agent(0)).unwrap()
    });
    assert!(Arc::ptr_eq(&editions[0], &editions[1]));
    let counts = editions.map(|it| it.lineage.editions().count());
    assert_eq!(counts, [1, 1, 2, 3, 1]);
}

#[test]
fn expired_readings_are_listed_within_bounds_but_all_under_lens_version_6() {
    for (version, readings_a_day, listed) in [
        (LensVersion::V7, 1, 10),
        (LensVersion::V7, 300, 200),
        (LensVersion::V6, 1, 300),
    ] {
        let mut history = QuestionHistory::new(0, 0);
        Arc::make_mut(&mut history.standing).lenses.version = version;
        for reading in 0..300 {
            let mut claim = history.claim(2, time(reading / readings_a_day), Vec::new());
            claim.validity = period(reading.cast_signed() + 1, 1);
            history.write(claim.into());
        }
        let plan = plan(ValidAt::AsOf);
        let as_of = history.reader.last_stamp();
        let found = history.read(&plan, as_of, ANSWER_STATEMENTS);
        let answer = history.answer(&plan, as_of, &found).unwrap();
        assert_eq!(answer["excluded"].as_array().unwrap().len(), listed);
        assert_eq!(answer["more_excluded"] == true, listed < 300);
    }
}

impl QuestionHistory {
    fn new(seed: u64, oddness: u8) -> Self {
        let (writer, reader) = open();
        let mut standing = AuthorStanding {
            curators: [agent(CURATOR)].into(),
            ..AuthorStanding::default()
        };
        standing.lenses.version = LensVersion::V7;
        let mut caches = ReadCaches::default();
        caches.spare_claims = usize::from(oddness % 3);
        Self {
            writer,
            reader,
            standing: Arc::new(standing),
            caches,
            dice: (blake3::Hasher::new().update(&seed.to_le_bytes())).finalize_xof(),
            oddness,
            day: 0,
            is_linked: false,
            targets: Vec::new(),
            editions: Vec::new(),
        }
    }

    fn compare(&mut self, as_of: Stamp) {
        let moment = ValidTime::from_ms(self.below(8).into()).unwrap();
        let by_agent = plan_for(self.below(3));
        let [whole, recent] = [0, ANSWER_STATEMENTS]
            .map(|depth| self.answer(&by_agent, as_of, &self.read(&by_agent, as_of, depth)));
        assert_eq!(recent.map(outcome), whole.map(outcome));
        let by_votes = QueryPlan::about(question(), Rule::VoteAwareConsensus.into());
        let plain = [ValidAt::AsOf, ValidAt::Any, ValidAt::Moment(moment)].map(plan);
        for plan in plain.into_iter().chain([by_votes]) {
            let [whole, listing, least] = [0, ANSWER_STATEMENTS, 2]
                .map(|depth| self.answer(&plan, as_of, &self.read(&plan, as_of, depth)));
            assert_eq!(listing, whole);
            assert_eq!(least.map(outcome), whole.map(outcome));
        }
        let plan = plan(ValidAt::Each);
        let whole = self.read(&plan, as_of, 0);
        let periods = |found| {
            self.with(&plan, as_of, found, |loaded, context| {
                let timeline = loaded.timeline();
                let answer = |period| printed(&loaded.answer_in(&timeline, &period, context));
                Vec::from_iter(timeline.periods().map(answer))
            })
        };
        let listed = self.list(as_of, None);
        assert_eq!(periods(&listed), periods(&whole));
        // An import adopts only the loose claims that its comparison reads.
        let records = whole.all_records().filter(|it| {
            it.agents()
                .iter()
                .any(|key| [agent(0), agent(1)].contains(key))
        });
        if (records.filter_map(StoredRecord::assertion))
            .all(|it| EditionMark::of(&it.body).is_some())
        {
            let listed = self.list(as_of, Some(TableHead::name_hash(TABLE).into()));
            assert_eq!(self.cells(as_of, &listed), self.cells(as_of, &whole));
        }
    }

    /// Describes the source's cells for its next edition. Replaced claims are not counted.
    fn cells(&self, as_of: Stamp, found: &ScannedQuestion) -> String {
        let described = self.with(&plan(ValidAt::Each), as_of, found, |loaded, context| {
            let table = TableHead::name_hash(TABLE).into();
            let mut cells = loaded
                .table_cells(table, |it| it == agent(0), context)
                .unwrap();
            cells.retain(|(_, it)| it.statement.cell.period.is_empty());
            for (_, cell) in &mut cells {
                cell.statement.claims = cell.statement.claims.min(1);
            }
            Vec::from_iter(cells.iter().map(|it| format!("{it:?}"))).concat()
        });
        described.unwrap_or_default()
    }

    /// Reads the question as a query does; with no `statements`, all of its claims.
    fn read(&self, plan: &QueryPlan, as_of: Stamp, statements: u32) -> ScannedQuestion {
        let request = ScanRequest {
            recent_statements: statements,
            abridge: statements > 0,
            agent: plan.filter.agent.filter(|_| statements > 0),
            ..request(plan, (as_of, as_of), None, 1)
        };
        let sweep = ClaimSweep {
            reader: &self.reader,
            caches: &self.caches,
            request: &request,
            standing: &self.standing,
        };
        claims(sweep, &question(), SCAN_BYTES_MAX).unwrap()
    }

    /// Reads the question as a table does, or as the comparison for an edition of `table` does.
    fn list(&self, as_of: Stamp, table: Option<[u8; 32]>) -> ScannedQuestion {
        self.list_at(ValidAt::Each, as_of, table)
    }

    fn list_at(&self, valid_at: ValidAt, as_of: Stamp, table: Option<[u8; 32]>) -> ScannedQuestion {
        let mut plan = plan(valid_at);
        plan.selection.predicate = None;
        let request = ScanRequest {
            recent_statements: TABLE_STATEMENTS,
            ..request(&plan, (as_of, as_of), None, 1)
        };
        let standing = (self.caches.identities).standing(&self.reader, &self.standing, as_of);
        let standing = standing.unwrap();
        let sweep = ClaimSweep {
            reader: &self.reader,
            caches: &self.caches,
            request: &request,
            standing: &standing,
        };
        let authors = [0, 1, CURATOR].map(agent);
        let mut terms = sweep.terms(999, 9);
        terms.authors = table.map(|_| authors.as_slice());
        let listed = sweep.list(terms, &|_| true).unwrap().unwrap().questions;
        let mut check = sweep.recent_check().for_edition_of(table);
        let mut read =
            (self.reader).read_listed(listed, terms, |it, recent| check.completes(it, recent));
        let preloaded = read.next().unwrap_or((question(), None));
        sweep.complete(preloaded, true, SCAN_BYTES_MAX).unwrap()
    }

    fn answer(&self, plan: &QueryPlan, as_of: Stamp, found: &ScannedQuestion) -> Option<Value> {
        self.with(plan, as_of, found, |it, context| {
            printed(&it.answer(context))
        })
    }

    fn with<Read>(
        &self,
        plan: &QueryPlan,
        as_of: Stamp,
        found: &ScannedQuestion,
        read: impl FnOnce(&LoadedQuestion<'_>, &mut ClaimContext<'_>) -> Read,
    ) -> Option<Read> {
        let standing = Arc::clone(&self.standing);
        let mut context = ClaimContext::new(&self.reader, &self.caches, standing, as_of);
        let loaded = LoadedQuestion::load(plan, plan.terms(as_of), found, &mut context).unwrap()?;
        Some(read(&loaded, &mut context))
    }

    fn add_day(&mut self) -> Stamp {
        self.day += 1;
        let source = if self.is_linked { self.below(2) } else { 0 };
        let is_changed = self.below(4) > 0;
        self.import(source, is_changed);
        let other = self.mostly(2, &[0, 1, CURATOR]);
        self.assert(other);
        let voter = self.below(CURATOR + 1);
        let back = self.mostly(0, &[1, 3, 12, 45, 60]);
        self.vote(voter, back);
        while self.is_odd() || self.is_odd() {
            self.retract();
        }
        if self.is_odd() && !std::mem::replace(&mut self.is_linked, true) {
            self.write_opaque(KeyLink {
                authors: authors(&[0, 1]),
                timestamp: time(self.day),
                identity: agent(0),
                key: agent(1),
                change: KeyChange::Join,
            });
        }
        self.reader.last_stamp()
    }

    fn import(&mut self, key: u8, is_changed: bool) {
        let table = Brief::new(self.mostly(TABLE, &["other"])).unwrap();
        let import = self.write_opaque(Import {
            authors: authors(&[key]),
            timestamp: time(self.day),
            sequence: self.day,
            name: table.clone(),
            file: table.clone(),
            input: None,
        });
        self.targets.push((import, key, None));
        let mark = EditionMark {
            edition: EditionId::of(import, self.day),
            role: self.mostly(ClaimRole::Replaces, &[ClaimRole::Adds, ClaimRole::Extends]),
        };
        let date = self.date();
        let dating = [EditionDating::Undated, EditionDating::PerClaim];
        let dating = self.mostly(EditionDating::Dated(date), &dating);
        let name = self.mostly("", &["", "", "", "first"]);
        let mut dates = Vec::from_iter(is_changed.then_some(date));
        if self.is_odd() {
            dates.push(dating.date().unwrap_or(time(self.day / 2)));
        }
        for date in &dates {
            let meta = vec![
                (EDITION_META_KEY, mark.to_string()),
                (PERIOD_META_KEY, name.into()),
            ];
            let mut claim = self.claim(key, *date, meta);
            if !name.is_empty() {
                claim.validity = period(1, 3);
            }
            self.write_claim(claim, key);
        }
        if self.is_odd() {
            return; // the import stays unfinished
        }
        let Question { subject, predicate } = question();
        let cell = model::record::ClaimCell {
            subject: subject.as_str(),
            predicate: predicate.as_str(),
            period: name,
        };
        let cell = cell.key();
        let [kept, lacking, ended] = [(); 3]
            .map(|()| BTreeSet::from_iter((dates.is_empty() && self.is_odd()).then_some(cell)));
        let back = self.mostly(0, &[1, 5, 99]);
        let edition = TableEdition {
            authors: authors(&[key]),
            timestamp: time(self.day),
            import,
            sequence: self.day,
            table,
            follows: self.editions.iter().nth_back(back).copied(),
            prefixes: BTreeSet::new(),
            dating,
            source_hash: None,
            adopts_until: self.mostly(None, &[Some(date)]),
            keeping: self.mostly(KeptCells::Scope, &[KeptCells::Listed]),
            pruning: self.mostly(
                PrunedCells::Listed,
                &[PrunedCells::Scope, PrunedCells::Prefixes],
            ),
            contents: ContentDigest([0; 16]),
            signed: dates.len() as u64,
            earliest: dates.into_iter().min(),
            part: 1,
            parts: 1,
            lists: EditionLists {
                predicates: [predicate].into(),
                periods: [name.to_owned()].into(),
                kept,
                lacking,
                replaced: None,
                ended,
            },
        };
        self.editions.push(edition.id());
        self.write_opaque(edition);
    }

    fn assert(&mut self, key: u8) {
        let marks = usize::from(if key == CURATOR { self.below(3) } else { 0 });
        let marks = [DECISION_META_KEY, SAMPLE_META_KEY].into_iter().take(marks);
        let date = self.date();
        let mut claim = self.claim(key, date, marks.map(|it| (it, "1".into())).collect());
        claim.authors = authors(&[key, self.mostly(key, &[0, 1, 2])]);
        claim.parent_hash = self.target().filter(|_| self.is_odd()).map(|it| it.0);
        let roles = [StatementRole::Addition(0), StatementRole::Whole(self.day)];
        claim.meta.set_marks(ClaimMarks {
            role: self.mostly(None, &roles.map(Some)),
            spares: self.mostly(None, &SparedPeriods::ALL.map(Some)),
        });
        // In some histories most of these claims are readings that expire.
        if self.oddness % 4 == 1 && !self.is_odd() {
            claim.validity = period(i64::from(self.below(6)) + 1, 2);
        }
        self.write_claim(claim, key);
    }

    /// Votes on the record that is `back` places before the latest target, which may be no claim.
    fn vote(&mut self, key: u8, back: usize) {
        let Some(&(target, ..)) = self.targets.iter().nth_back(back) else {
            return;
        };
        let vote = Vote {
            authors: authors(&[key, self.mostly(key, &[0, 1, 2])]),
            timestamp: self.date(),
            subject: question().subject,
            target,
            weight: Weight::new(1.0).unwrap(),
        };
        self.write(RecordBody::Vote(Box::new(vote)));
    }

    /// Retracts a claim or a retraction, or undoes an import.
    fn retract(&mut self) {
        let Some((target, signer, subject)) = self.target() else {
            return;
        };
        let key = if self.below(3) == 0 { CURATOR } else { signer };
        let retraction = Retraction {
            authors: authors(&[key]),
            timestamp: time(self.day),
            target,
            scope: subject.clone().into(),
            reason: Brief::new("").unwrap(),
        };
        let id = self.write(retraction.into());
        self.targets.push((id, key, subject));
    }

    fn claim(&mut self, key: u8, timestamp: Timestamp, meta: Vec<(&str, String)>) -> Assertion {
        let Question { subject, predicate } = question();
        let meta = meta.into_iter().map(|(key, text)| (key.to_owned(), text));
        Assertion {
            authors: authors(&[key]),
            timestamp,
            subject,
            predicate,
            object: Object::Text(Text::new(self.below(4).to_string()).unwrap()),
            confidence: Confidence::new(0.5).unwrap(),
            source_class: SourceClass::Expert,
            lifecycle: self.mostly(Lifecycle::Approved, &[Lifecycle::Deprecated]),
            source_hash: None,
            parent_hash: None,
            epoch: None,
            visual_hash: None,
            vector: Vector::default(),
            validity: self.mostly(Validity::default(), &[period(1, 3), period(3, 3)]),
            meta: Meta::new(meta.collect()).unwrap_or_default(),
        }
    }

    fn write_claim(&mut self, claim: Assertion, key: u8) {
        let id = self.write(claim.into());
        self.targets.push((id, key, Some(question().subject)));
    }

    fn write_opaque(&mut self, body: impl OpaqueKind) -> RecordId {
        self.write(RecordBody::Opaque(Box::new(body.into_opaque())))
    }

    fn write(&mut self, body: RecordBody) -> RecordId {
        let keys = (0..=CURATOR).map(|it| SigningKey::from_bytes(&[it + 1; 32]));
        let signers = body.authors().as_slice();
        let signs = |it: &SigningKey| signers.contains(&AgentId(it.verifying_key().to_bytes()));
        let keys = Vec::from_iter(keys.filter(signs));
        let record = acceptance::sign(body, &keys).unwrap();
        let id = record.id();
        self.writer
            .append(vec![record], WALL_MS + self.day)
            .unwrap();
        id
    }

    fn target(&mut self) -> Option<(RecordId, u8, Option<Subject>)> {
        let back = usize::from(self.below(7));
        self.targets.iter().nth_back(back).cloned()
    }

    /// Mostly today; otherwise the past, or a time after all stamps.
    fn date(&mut self) -> Timestamp {
        let day = self.day;
        time(self.mostly(day, &[0, day / 2, day / 3, day - 1, day + 3, 2 * WALL_MS]))
    }

    fn mostly<Choice: Copy>(&mut self, usual: Choice, others: &[Choice]) -> Choice {
        match self.is_odd() {
            true => others[usize::from(self.below(u8::MAX)) % others.len()],
            false => usual,
        }
    }

    fn is_odd(&mut self) -> bool {
        self.below(u8::MAX) < self.oddness
    }

    fn below(&mut self, limit: u8) -> u8 {
        let mut byte = [0];
        self.dice.fill(&mut byte);
        byte[0] % limit
    }
}

fn question() -> Question {
    Question {
        subject: Subject::new("a://one").unwrap(),
        predicate: Predicate::new("is").unwrap(),
    }
}

fn plan(valid_at: ValidAt) -> QueryPlan {
    QueryPlan {
        valid_at,
        ..QueryPlan::about(question(), Rule::Evidence.into())
    }
}

fn plan_for(key: u8) -> QueryPlan {
    let mut plan = plan(ValidAt::AsOf);
    plan.filter.agent = Some(agent(key));
    plan
}

/// A plain query, and queries with each option that needs no replaced claim.
fn plans_of_the_present() -> [QueryPlan; 7] {
    let plain = || plan(ValidAt::AsOf);
    let mut conflicts = plain();
    conflicts.selection.conflicts = Some(ConflictFilter {
        verdict: None,
        kind: None,
        or_dated: false,
        open: None,
    });
    let filter = ClaimFilter {
        lifecycle: Some(Lifecycle::Approved),
        ..ClaimFilter::default()
    };
    [
        plain(),
        plan(ValidAt::Each),
        conflicts,
        plan_for(2),
        QueryPlan { filter, ..plain() },
        QueryPlan {
            reads_votes: true,
            ..plain()
        },
        QueryPlan {
            consistency: Consistency::All,
            ..plain()
        },
    ]
}

fn printed(answer: &ResolvedQuestion) -> Value {
    serde_json::from_str(api::answer_text(answer, AnswerDetail::Full).get()).unwrap()
}

fn outcome(mut answer: Value) -> Value {
    let fields = answer.as_object_mut().unwrap();
    fields.retain(|name, _| !name.ends_with("excluded"));
    answer
}

fn authors(keys: &[u8]) -> Authors {
    let sorted = BTreeSet::from_iter(keys.iter().copied().map(agent));
    Authors::new(Vec::from_iter(sorted)).unwrap()
}

fn time(day: u64) -> Timestamp {
    Timestamp::from_ms(day + 1).unwrap()
}

fn period(from_ms: i64, length_ms: i64) -> Validity {
    let [from, to] = [from_ms, from_ms + length_ms].map(ValidTime::from_ms);
    Validity::new(from, to).unwrap()
}
