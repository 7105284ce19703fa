//! Compares cached answers with fresh ones after each record, for records of many kinds.

use crate::answer_cache::*;
use crate::curation::curated::CuratedOutcomes;
use crate::fixture::{key, *};
use crate::plan::request;
use crate::scan::vote_counts::VoteCounts;
use model::lens::{ExclusionReason, Lens, LensOutcome, RankedClaim, Rule};
use model::record::{Authors, Predicate, Source, Subject, Validity};
use model::{
    AgentId, Assertion, Question, Record, RecordBody, RecordId, Stamp, Timestamp, acceptance,
};
use proptest::prelude::*;
use storage::store::IdLookup;
use storage::stored::StoredRecord;

fn written() -> impl Strategy<Value = WrittenChange> {
    let author = 0_u8..3;
    let back = 0_usize..6;
    let claim = (
        author.clone(),
        0..SUBJECTS.len(),
        0_u8..3,
        any::<[bool; 3]>(),
    );
    prop_oneof![
        5 => claim.prop_map(|(author, subject, value, [rests, of_epoch, follows])| {
            WrittenChange::Claim { author, subject, value, rests, of_epoch, follows }
        }),
        1 => author.clone().prop_map(WrittenChange::Curator),
        2 => (author.clone(), back.clone())
            .prop_map(|(author, back)| WrittenChange::Vote { author, back }),
        2 => (author.clone(), back.clone())
            .prop_map(|(author, back)| WrittenChange::Retraction { author, back }),
        1 => back.prop_map(|back| WrittenChange::Erasure { back }),
        1 => Just(WrittenChange::Source),
        1 => author.clone().prop_map(|author| WrittenChange::Withdrawal { author }),
        1 => Just(WrittenChange::Epoch),
        1 => author.clone().prop_map(|author| WrittenChange::Successor { author }),
        1 => (author, 0_u8..3).prop_map(|(author, agent)| WrittenChange::Outcome { author, agent }),
    ]
}

fn plan(subject: &str, lens: Lens) -> QueryPlan {
    let subject = Subject::new(subject).unwrap();
    let predicate = Predicate::new("is").unwrap();
    QueryPlan::about(Question { subject, predicate }, lens)
}

/// Answers a plan, and also returns whether the answer came from the cache.
fn ask(
    (views, caches): (&AnswerCache, &ReadCaches),
    reader: &StoreReader,
    plan: &QueryPlan,
    standing: &Arc<AuthorStanding>,
) -> (Option<Arc<ResolvedQuestion>>, bool) {
    let key = key_of(plan);
    if let Some(kept) = views.get((&key, None), standing, reader.last_stamp()) {
        return (Some(kept), true);
    }
    let request = request(plan, (reader.last_stamp(), Stamp::MAX), None, 1);
    let answer = made(views, (&request, plan), reader, caches, standing);
    (answer, false)
}

fn made(
    views: &AnswerCache,
    (request, plan): (&ScanRequest, &QueryPlan),
    reader: &StoreReader,
    caches: &ReadCaches,
    standing: &Arc<AuthorStanding>,
) -> Option<Arc<ResolvedQuestion>> {
    let uncached = UncachedQuestion {
        key: key_of(plan),
        plan: plan.clone(),
        joined: None,
        now: reader.last_stamp(),
        standing: Arc::clone(standing),
    };
    let made = views.make(&uncached, request, reader, caches, QuestionSize::Any);
    match made.unwrap() {
        CacheableAnswer::Whole(answer) => Some(answer),
        CacheableAnswer::Abridged(_) | CacheableAnswer::Nothing => None,
        CacheableAnswer::TooLarge => panic!("any size was asked for"),
    }
}

/// Lists an answer's excluded claims, with the reasons.
fn excluded(answer: &ResolvedQuestion) -> Vec<(RecordId, ExclusionReason)> {
    let excluded = answer.resolution.excluded.iter();
    excluded
        .map(|excluded| (answer.claims[excluded.claim].id, excluded.reason))
        .collect()
}

fn key_of(plan: &QueryPlan) -> String {
    crate::answer_cache::key(plan).unwrap()
}

proptest! {
    #![proptest_config(ProptestConfig { cases: 32, ..ProptestConfig::default() })]

    #[test]
    fn a_cached_answer_equals_a_fresh_one(all in proptest::collection::vec(written(), 1..40)) {
        let (mut appender, reader) = open();
        let views = AnswerCache::default();
        let mut claims = Vec::new();
        let mut ids = Vec::new();
        // Cache vote counts and outcomes from the first record on.
        let caches = ReadCaches {
            polls: VoteCounts::with(1),
            outcomes: CuratedOutcomes::with(1),
            ..ReadCaches::default()
        };
        let with_curator = |number| {
            Arc::new(AuthorStanding {
                curators: [agent(number)].into(),
                ..AuthorStanding::default()
            })
        };
        let mut standing = with_curator(2);
        for (number, written) in all.into_iter().enumerate() {
            if let WrittenChange::Curator(number) = written {
                standing = with_curator(number);
            }
            if let WrittenChange::Erasure { back } = written {
                let Some(id) = ids.iter().rev().nth(back) else { continue };
                appender.erase(*id, agent(0), Timestamp::from_ms(1).unwrap()).unwrap();
            }
            let record = record(written, number, &claims);
            if let Some(subject) = subject_of(written, &claims) {
                claims.extend(record.iter().map(|record| (record.id(), subject)));
            }
            ids.extend(record.iter().map(Record::id));
            appender.append(record.into_iter().collect(), WALL_MS + number as u64).unwrap();
            for id in &ids {
                let remembered = caches.global.record(&reader, *id).unwrap();
                let is_global = |it: &StoredRecord| it.home() == model::Home::GLOBAL;
let stored = match reader.get(id).unwrap() {
IdLookup::Found(record) => Some(record).filter(is_global),
IdLookup::Absent | IdLookup::Erased(_) | IdLookup::Damaged(_) => None,
};
prop_assert_eq!(remembered, stored);
            }
            for (subject, lens) in SUBJECTS
                .into_iter()
                .flat_map(|subject| Lens::all().map(move |lens| (subject, lens)))
            {
                let plan = plan(subject, lens);
                let (answer, _) = ask((&views, &caches), &reader, &plan, &standing);
                let (anew, was_kept) = ask(
                    (&AnswerCache::default(), &ReadCaches::default()),
                    &reader,
                    &plan,
                    &standing,
                );
                prop_assert!(!was_kept);
                prop_assert_eq!(answer, anew, "{:?} of {} after {:?}", lens, subject, written);
            }
        }
    }
}

/// Summarises an answer's candidates and weights. Excluded claims are ignored, since a large
/// question omits the older ones.
fn counting(answer: &ResolvedQuestion) -> String {
    let id = |claim: usize| answer.claims[claim].id;
    let ranked = |claims: &[RankedClaim]| -> Vec<_> {
        claims
            .iter()
            .map(|ranked| (id(ranked.claim), ranked.weight))
            .collect()
    };
    match &answer.resolution.outcome {
        LensOutcome::All(all) => format!(
            "{:?}",
            all.iter().map(|claim| id(*claim)).collect::<Vec<_>>()
        ),
        LensOutcome::Decision(decision) => {
            let decision = decision.as_ref().map(|decision| {
                let beside = ranked(&decision.beside);
                let others = ranked(&decision.runners_up);
                (
                    id(decision.winner.claim),
                    decision.confidence,
                    beside,
                    others,
                )
            });
            format!("{decision:?}")
        }
        LensOutcome::Conflict(conflict) => {
            let values = conflict
                .values
                .iter()
                .map(|value| (value.weight, value.authors.clone()));
            format!("{:?} {:?}", conflict.score, values.collect::<Vec<_>>())
        }
        LensOutcome::Layers(layers) => format!("{:?}", layers.cross_tier.score),
        LensOutcome::Constraints(rows) => {
            format!(
                "{:?}",
                rows.iter()
                    .map(|row| ranked(&row.claims))
                    .collect::<Vec<_>>()
            )
        }
    }
}

proptest! {
    #![proptest_config(ProptestConfig { cases: 128, ..ProptestConfig::default() })]

    #[test]
    fn a_large_question_gets_the_same_answer_as_from_all_its_claims(
        all in proptest::collection::vec(written(), 1..40),
    ) {
        let (mut appender, reader) = open();
        let mut claims = Vec::new();
        let mut standing = AuthorStanding::default();
        for (number, written) in all.into_iter().enumerate() {
            if let WrittenChange::Curator(number) = written {
                standing.curators = [agent(number)].into();
            }
            let record = record(written, number, &claims);
            if let Some(subject) = subject_of(written, &claims) {
                claims.extend(record.iter().map(|record| (record.id(), subject)));
            }
            appender.append(record.into_iter().collect(), WALL_MS + number as u64).unwrap();
        }
        let standing = Arc::new(standing);
        let last_words = ReadCaches { whole_claims_max: 1, ..ReadCaches::default() };
        // Skip the vote-aware lens, which would miss the votes on claims that are not read.
        let lenses = || Lens::all().filter(|lens| lens.rule != Rule::VoteAwareConsensus);
        for (subject, lens) in SUBJECTS
            .into_iter()
            .flat_map(|subject| lenses().map(move |lens| (subject, lens)))
        {
            let plan = plan(subject, lens);
            let ask = |caches| ask((&AnswerCache::default(), caches), &reader, &plan, &standing).0;
            let [whole, last] = [&ReadCaches::default(), &last_words].map(ask);
            let [whole, last] = [whole, last].map(|answer| answer.map(|answer| counting(&answer)));
            prop_assert_eq!(last, whole, "{:?} of {}", lens, subject);
        }
        // With an agent filter, scanning only that agent's claims must give the same answer.
        for (number, lens) in (0..3).flat_map(|number| lenses().map(move |lens| (number, lens))) {
            let mut plan = plan(SUBJECTS[0], lens);
            plan.filter.agent = Some(agent(number));
            let made = |of: Option<AgentId>| {
                let request = ScanRequest {
                    agent: of,
                    ..request(&plan, (reader.last_stamp(), Stamp::MAX), None, 1)
                };
                made(
                    &AnswerCache::default(),
                    (&request, &plan),
                    &reader, &ReadCaches::default(),
                    &standing,
                )
            };
            let [whole, own] = [None, plan.filter.agent].map(made);
            let [whole, own] = [whole, own]
                .map(|answer| answer.map(|answer| (counting(&answer), excluded(&answer))));
            prop_assert_eq!(own, whole, "{:?} of agent {}", lens, number);
        }
    }
}

/// Sets the validity of a claim. Returns other records unchanged.
fn dated(record: Record, written: WrittenChange, validity: Validity) -> Record {
    let (RecordBody::Assertion(claim), WrittenChange::Claim { author, .. }) =
        (record.body(), written)
    else {
        return record;
    };
    let claim = Assertion {
        validity,
        ..Assertion::clone(claim)
    };
    acceptance::sign(claim.into(), &[key(author)]).unwrap()
}

/// Summarises the first subject's answer on each day, according to its timeline.
fn periods(reader: &StoreReader, caches: &ReadCaches, lens: Lens) -> Vec<(i64, String)> {
    let plan = QueryPlan {
        valid_at: ValidAt::Each,
        ..plan(SUBJECTS[0], lens)
    };
    let question = Question {
        subject: plan.selection.subject.clone().unwrap(),
        predicate: plan.selection.predicate.clone().unwrap(),
    };
    let now = reader.last_stamp();
    let request = request(&plan, (now, now), None, 1);
    let standing = Arc::<AuthorStanding>::default();
    let sweep = ClaimSweep {
        reader,
        caches,
        request: &request,
        standing: &standing,
    };
    let found = claims(sweep, &question, SCAN_BYTES_MAX).unwrap();
    assert_eq!(found.left_out, 0);
    let mut context = ClaimContext::new(reader, caches, standing, now);
    let Some(loaded) = LoadedQuestion::load(&plan, plan.terms(now), &found, &mut context).unwrap()
    else {
        return Vec::new();
    };
    let timeline = loaded.timeline();
    let periods = Vec::from_iter(timeline.periods().filter(|it| !it.claims.is_empty()));
    let on_day = |day: i64| {
        let moment = model::ValidTime::from_ms(day * DAY_MS)?;
        let period = periods.iter().rfind(|it| it.validity.contains(moment))?;
        Some((
            day,
            counting(&loaded.answer_in(&timeline, period, &context)),
        ))
    };
    (0..6).filter_map(on_day).collect()
}

fn validity() -> impl Strategy<Value = Validity> {
    let bound = || proptest::option::of((1_i64..5).prop_map(|day| day * DAY_MS));
    (bound(), bound()).prop_map(|(from, to)| {
        let [from, to] = [from, to].map(|ms| ms.and_then(model::ValidTime::from_ms));
        Validity::new(from, to).unwrap_or_default()
    })
}

proptest! {
    #![proptest_config(ProptestConfig::with_cases(128))]

    #[test]
    fn a_large_question_has_the_same_periods_as_from_all_its_claims(
        all in proptest::collection::vec((written(), validity()), 1..60),
    ) {
        let (mut appender, reader) = open();
        let mut claims = Vec::new();
        for (number, (written, validity)) in all.into_iter().enumerate() {
            let record = record(written, number, &claims).map(|it| dated(it, written, validity));
            if let Some(subject) = subject_of(written, &claims) {
                claims.extend(record.iter().map(|record| (record.id(), subject)));
            }
            appender.append(record.into_iter().collect(), WALL_MS + number as u64).unwrap();
        }
        let last_words = ReadCaches { whole_claims_max: 1, ..ReadCaches::default() };
        for rule in [Rule::Authority, Rule::Recency, Rule::Consensus, Rule::Skeptic] {
            let whole = periods(&reader, &ReadCaches::default(), rule.into());
            prop_assert_eq!(periods(&reader, &last_words, rule.into()), whole, "{:?}", rule);
        }
    }
}

#[test]
fn only_a_record_that_can_change_an_answer_evicts_it() {
    let (mut appender, reader) = open();
    let views = AnswerCache::default();
    let standing = Arc::<AuthorStanding>::default();
    let plan = plan(SUBJECTS[0], Rule::Authority.into());
    let mut number = 0;
    let mut write = |written, claims: &[(RecordId, usize)]| {
        number += 1;
        let record = record(written, number, claims).unwrap();
        let id = record.id();
        appender.append(vec![record], WALL_MS).unwrap();
        id
    };
    let claim = |subject, rests| WrittenChange::Claim {
        author: 0,
        subject,
        value: 0,
        rests,
        of_epoch: false,
        follows: false,
    };
    let mine = (write(claim(0, true), &[]), 0);
    let other = (write(claim(1, false), &[]), 1);
    let is_kept = || ask((&views, &ReadCaches::default()), &reader, &plan, &standing).1;
    assert!(!is_kept() && is_kept());
    for (written, claims, concerns) in [
        (claim(1, true), vec![], false),
        (
            WrittenChange::Retraction { author: 0, back: 0 },
            vec![other],
            false,
        ),
        (WrittenChange::Epoch, vec![], false),
        (
            WrittenChange::Vote { author: 1, back: 0 },
            vec![other],
            false,
        ),
        (WrittenChange::Source, vec![], true),
        (WrittenChange::Withdrawal { author: 1 }, vec![], false),
        (
            WrittenChange::Outcome {
                author: 1,
                agent: 0,
            },
            vec![],
            false,
        ),
        (WrittenChange::Withdrawal { author: 0 }, vec![], true),
        (
            WrittenChange::Retraction { author: 1, back: 0 },
            vec![mine],
            false, // an unauthorised agent cannot retract
        ),
        (
            WrittenChange::Retraction { author: 0, back: 0 },
            vec![mine],
            true,
        ),
        (claim(0, false), vec![], true),
    ] {
        write(written, &claims);
        assert_eq!(is_kept(), !concerns, "{written:?}");
        assert!(is_kept(), "{written:?}");
    }
}

/// Opens a store with `count` claims on the first subject.
fn with_claims(count: usize) -> StoreReader {
    let (mut appender, reader) = open();
    let claim = WrittenChange::Claim {
        author: 0,
        subject: 0,
        value: 0,
        rests: false,
        of_epoch: false,
        follows: false,
    };
    let claims = (1..)
        .take(count)
        .flat_map(|number| record(claim, number, &[]));
    appender.append(claims.collect(), WALL_MS).unwrap();
    reader
}

fn make_small(views: &AnswerCache, reader: &StoreReader, key: &str) -> CacheableAnswer {
    let plan = plan(SUBJECTS[0], Rule::Authority.into());
    let now = reader.last_stamp();
    let request = request(&plan, (now, Stamp::MAX), None, 1);
    let caches = &ReadCaches::default();
    let uncached = UncachedQuestion {
        key: key.to_owned(),
        plan,
        joined: None,
        now,
        standing: Arc::default(),
    };
    (views.make(&uncached, &request, reader, caches, QuestionSize::Small)).unwrap()
}

#[test]
fn a_question_with_many_claims_is_not_read_among_small_ones() {
    let made = |claims| make_small(&AnswerCache::default(), &with_claims(claims), "");
    assert!(matches!(made(20), CacheableAnswer::Whole(answer) if answer.claims.len() == 20));
    assert!(matches!(made(200), CacheableAnswer::TooLarge));
}

#[test]
fn the_cache_holds_fewer_answers_the_larger_they_are() {
    let [short, long, too_long] = [1, 8, 40].map(|claims| {
        let reader = with_claims(claims);
        let views = AnswerCache::new(256 << 10);
        for number in 0..100 {
            make_small(&views, &reader, &number.to_string());
        }
        let kept = views.lock();
        assert!(kept.views.has_room(0));
        kept.views.len()
    });
    assert!(short > 2 * long && long > 0, "{short} and {long}");
    assert_eq!(too_long, 0);
}

#[test]
fn a_pass_over_other_questions_spares_the_cache_and_a_repeated_question_gets_in() {
    let reader = with_claims(1);
    let views = AnswerCache::default();
    let is_kept = |key: &str| {
        views
            .get((key, None), &Arc::default(), reader.last_stamp())
            .is_some()
    };
    let name = |number: usize| format!("{number:08}");
    make_small(&views, &reader, &name(0));
    let bytes_max = views.lock().views.size_max();
    let size = bytes_max / views.lock().last_bytes;
    for number in 0..2 * size {
        make_small(&views, &reader, &name(number));
    }
    assert_eq!(views.lock().views.len(), size);
    let spared = (0..size).filter(|number| is_kept(&name(*number)));
    assert!((size * 9 / 10..size).contains(&spared.count()));
    for _ in 0..100 {
        make_small(&views, &reader, "repeated");
    }
    assert!(is_kept("repeated"));
}

#[test]
fn a_remembered_lookup_ends_when_the_global_partition_changes_and_is_still_watched() {
    let (mut appender, reader) = open();
    let memo = ReadCaches::default().global;
    let is_repeated = |reader: &StoreReader| memo.is_title_repeated(reader, "a study").unwrap();
    let mut publish = |author: u8| {
        let authors = Authors::new(vec![agent(author)]).unwrap();
        let source = Source {
            authors,
            ..source()
        };
        let signed = acceptance::sign(source.into(), &[key(author)]).unwrap();
        appender.append(vec![signed], WALL_MS).unwrap();
    };
    publish(0);
    assert!(!is_repeated(&reader));
    let (watched, watch) = reader.watched();
    assert!(!is_repeated(&watched) && watch.is_current());
    publish(1);
    assert!(is_repeated(&reader) && !watch.is_current());
}
