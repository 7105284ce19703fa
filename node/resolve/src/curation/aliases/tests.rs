//! Compares the aliases that a cache keeps up to date, and the cached answers that follow them,
//! with those computed from scratch.

use crate::answer_cache::joined::JoinedNames;
use crate::answer_cache::{self, AnswerCache, CacheableAnswer, QuestionSize};
use crate::curation::aliases::FollowedAliases;
use crate::curation::aliases::set::{AliasCache, AliasSet};
use crate::fixture::{WALL_MS, WrittenChange, agent, key, open, record};
use crate::plan::request;
use crate::scan::ReadCaches;
use api_types::access::SubjectScope;
use model::lens::{AuthorStanding, LensVersion};
use model::record::{
    Alias, Authors, Brief, Object, OpaqueKind as _, Predicate, PredicateAlias, Retraction, Subject,
    SubjectPair,
};
use model::{Question, Record, RecordBody, Stamp, StoreRole, SubjectPrefix, Timestamp, acceptance};
use plans::{AliasPlan, QueryPlan, ResolvedQuestion};
use proptest::collection::vec;
use proptest::prelude::*;
use std::sync::Arc;
use storage::store::{IncomingRecord, RecordSource, StoreReader, StoreWriter};

const NAMES: u64 = 4;
const SECONDS: u64 = 12;

/// A record to sign. Subjects and predicates are given by their numbers.
#[derive(Clone, Copy, Debug)]
enum DraftedRecord {
    Alias(u64, u64),
    PredicateAlias(u64, u64),
    /// Retracts an earlier record, counted from the newest.
    Retraction(usize),
    /// A subject, a predicate, and the subject that the value refers to, if any.
    Claim(u64, u64, Option<u64>),
}

#[derive(Clone, Copy, Debug)]
enum AliasEvent {
    /// A record arrives with the stamp of this second, perhaps not for the first time.
    Arrival(usize, u64),
    Erasure(usize),
    Term(u8, Option<Stamp>),
    PrefixTerm(u8, &'static str),
    Block(u8, u64),
    Admission(u8, bool),
}

struct AliasWorld {
    writer: StoreWriter,
    reader: StoreReader,
    standing: Arc<AuthorStanding>,
    records: Vec<Record>,
}

fn subject(number: u64) -> Subject {
    Subject::new(format!("a://{}/{number}", number / 3)).unwrap()
}

fn predicate(number: u64) -> Predicate {
    Predicate::new(format!("p{number}")).unwrap()
}

/// The stamp of a second within the last day.
fn at(second: u64) -> Stamp {
    Stamp::new(WALL_MS - 86_400_000 + second * 1_000, 0).unwrap()
}

impl AliasWorld {
    /// Opens an empty store, whose curators are the agents 0 and 1.
    fn new(drafts: &[(u8, DraftedRecord)]) -> Self {
        let (writer, reader) = open();
        let mut standing = AuthorStanding::default();
        standing.curators.extend([agent(0), agent(1)]);
        standing.admission.admitted.insert(agent(0));
        standing.lenses.version = LensVersion::V7;
        let mut world = Self {
            writer,
            reader,
            standing: Arc::new(standing),
            records: Vec::new(),
        };
        world.sign(0, DraftedRecord::Alias(0, 1));
        for (author, draft) in drafts {
            world.sign(*author, *draft);
        }
        world
    }

    fn sign(&mut self, author: u8, draft: DraftedRecord) {
        let authors = Authors::new(vec![agent(author)]).unwrap();
        let timestamp = Timestamp::from_ms(self.records.len() as u64).unwrap();
        let body: RecordBody = match draft {
            DraftedRecord::Alias(from, to) => {
                let pair = SubjectPair::new(subject(from), subject(to)).unwrap();
                RecordBody::from(Alias {
                    authors,
                    timestamp,
                    pair,
                })
            }
            DraftedRecord::PredicateAlias(from, to) => {
                let [from, to] = [from, to].map(predicate);
                let alias = PredicateAlias {
                    authors,
                    timestamp,
                    from,
                    to,
                };
                RecordBody::Opaque(Box::new(alias.into_opaque()))
            }
            DraftedRecord::Retraction(back) => {
                let target = self.records.iter().rev().cycle().nth(back).unwrap();
                let subject = target.body().assertion().map(|it| it.subject.clone());
                RecordBody::from(Retraction {
                    authors,
                    timestamp,
                    target: target.id(),
                    scope: subject.into(),
                    reason: Brief::new("").unwrap(),
                })
            }
            DraftedRecord::Claim(about, attribute, referent) => {
                let written = WrittenChange::Claim {
                    author,
                    subject: 0,
                    value: author % 2,
                    rests: false,
                    of_epoch: false,
                    follows: false,
                };
                let plain = record(written, self.records.len(), &[]).unwrap();
                let mut claim = plain.body().assertion().unwrap().clone();
                (claim.subject, claim.predicate) = (subject(about), predicate(attribute));
                if let Some(referent) = referent {
                    claim.object = Object::Reference(subject(referent));
                }
                claim.into()
            }
        };
        self.records
            .push(acceptance::sign(body, &[key(author)]).unwrap());
    }

    fn write(&mut self, author: u8, draft: DraftedRecord, second: u64) {
        self.sign(author, draft);
        self.apply(AliasEvent::Arrival(self.records.len() - 1, second));
    }

    fn apply(&mut self, event: AliasEvent) {
        let record = |number: usize| self.records[number % self.records.len()].clone();
        let standing = Arc::make_mut(&mut self.standing);
        match event {
            AliasEvent::Arrival(number, second) => {
                let incoming = IncomingRecord {
                    record: record(number),
                    archive: None,
                    stamp: at(second),
                    role: StoreRole::Owned,
                    // From this source a record can also get a later stamp.
                    source: RecordSource::Followed { until: Stamp::MAX },
                };
                self.writer.merge(vec![incoming], WALL_MS).unwrap();
            }
            AliasEvent::Erasure(number) => {
                let time = Timestamp::from_ms(1).unwrap();
                // The record may not have arrived yet.
                self.writer.erase(record(number).id(), agent(0), time).ok();
            }
            AliasEvent::Term(who, end) => standing.curators.set_term(agent(who), end),
            AliasEvent::PrefixTerm(who, prefix) => {
                let terms = [(SubjectPrefix::parse(prefix).unwrap(), Stamp::MAX)];
                standing.prefix_curators.insert(agent(who), terms.into());
            }
            AliasEvent::Block(who, second) => {
                standing.admission.blocked.insert(agent(who), at(second));
            }
            AliasEvent::Admission(who, is_closed) => {
                standing.admission.admitted.insert(agent(who));
                standing.admission.is_closed = is_closed;
            }
        }
    }

    fn aliases(&self, cache: &AliasCache, as_of: Stamp) -> Arc<AliasSet> {
        (cache.get(&self.reader, Arc::clone(&self.standing), as_of)).unwrap()
    }

    /// Answers a question on the first predicate, and also returns whether the answer was cached.
    fn answer(
        &self,
        (answers, caches): &(AnswerCache, ReadCaches),
        about: u64,
        within: &SubjectScope,
    ) -> (Option<Arc<ResolvedQuestion>>, bool) {
        let question = Question {
            subject: subject(about),
            predicate: predicate(0),
        };
        let plan = QueryPlan::by_default(question, None);
        let aliases = FollowedAliases {
            set: self.aliases(&caches.aliases, Stamp::MAX),
            ..FollowedAliases::none(within)
        };
        let joined = JoinedNames::of(&plan.selection, aliases).unwrap();
        let mut key = answer_cache::key(&plan).unwrap();
        joined.extend_key(&mut key);
        let now = at(SECONDS);
        if let Some(cached) = answers.get((&key, Some(&joined)), &self.standing, now) {
            return (Some(cached), true);
        }
        let request = request(&plan, (now, Stamp::MAX), None, 1);
        let uncached = answer_cache::UncachedQuestion {
            key,
            plan,
            joined: Some(joined),
            now,
            standing: Arc::clone(&self.standing),
        };
        let made = answers.make(&uncached, &request, &self.reader, caches, QuestionSize::Any);
        let CacheableAnswer::Whole(answer) = made.unwrap() else {
            return (None, false);
        };
        (Some(answer), false)
    }
}

/// Renders all that readers can learn from a set.
fn described(set: &AliasSet) -> String {
    let listed = set.page(&AliasPlan {
        after: None,
        limit: usize::MAX,
        within: SubjectScope::Every,
        are_refused: false,
        subject: None,
    });
    let mut text = format!("{listed:?} {} {:?}", set.digest, set.predicates);
    for name in (0..NAMES).map(subject) {
        let reached = set.subjects.after(None).map(|it| it.reach.covers(&name));
        let rows = set.subjects.rows(&name, &|_| true, &|_| true);
        text += &format!("\n{:?} {rows:?}", Vec::from_iter(reached));
    }
    text
}

fn curation() -> impl Strategy<Value = DraftedRecord> {
    let pair = || (0..NAMES, 1..NAMES).prop_map(|(from, step)| (from, (from + step) % NAMES));
    prop_oneof![
        3 => pair().prop_map(|(from, to)| DraftedRecord::Alias(from, to)),
        2 => pair().prop_map(|(from, to)| DraftedRecord::PredicateAlias(from, to)),
        4 => (0_usize..2).prop_map(DraftedRecord::Retraction),
    ]
}

fn claim() -> impl Strategy<Value = DraftedRecord> {
    (0..NAMES, 0_u64..2, proptest::option::of(0..NAMES))
        .prop_map(|(about, attribute, referent)| DraftedRecord::Claim(about, attribute, referent))
}

fn time() -> impl Strategy<Value = Stamp> {
    prop_oneof![Just(Stamp::MAX), (0..SECONDS).prop_map(at)]
}

fn event() -> impl Strategy<Value = AliasEvent> {
    let prefix = proptest::sample::select(vec!["a://", "a://0/"]);
    prop_oneof![
        24 => (0_usize..99, 0..SECONDS).prop_map(|(it, second)| AliasEvent::Arrival(it, second)),
        2 => (0_usize..99).prop_map(AliasEvent::Erasure),
        3 => (0_u8..4, proptest::option::of(time()))
            .prop_map(|(who, end)| AliasEvent::Term(who, end)),
        1 => (0_u8..4, prefix).prop_map(|(who, prefix)| AliasEvent::PrefixTerm(who, prefix)),
        1 => (0_u8..4, 0..SECONDS).prop_map(|(who, second)| AliasEvent::Block(who, second)),
        1 => (0_u8..4, any::<bool>()).prop_map(|(who, is)| AliasEvent::Admission(who, is)),
    ]
}

proptest! {
    #![proptest_config(ProptestConfig::with_cases(128))]

    #[test]
    fn updated_aliases_equal_those_read_from_scratch(
        drafts in vec((0_u8..3, curation()), 1..10),
        events in vec((event(), vec(time(), 0..3)), 1..50),
    ) {
        let mut world = AliasWorld::new(&drafts);
        let cache = AliasCache::default();
        for (event, times) in events {
            world.apply(event);
            for as_of in times {
                let updated = world.aliases(&cache, as_of);
                let fresh = world.aliases(&AliasCache::default(), as_of);
                prop_assert_eq!(described(&updated), described(&fresh), "after {:?}", event);
                prop_assert!((fresh.changed_at..=as_of).contains(&updated.changed_at));
            }
        }
    }

    #[test]
    fn a_cached_joined_answer_equals_a_fresh_one(
        drafts in vec((0_u8..3, prop_oneof![curation(), claim()]), 8..20),
        events in vec(event(), 1..40),
    ) {
        let mut world = AliasWorld::new(&drafts);
        let caches = Default::default();
        let part = SubjectScope::of([&SubjectPrefix::parse("a://0/").unwrap()]);
        for event in events {
            world.apply(event);
            for within in [&SubjectScope::Every, &part] {
                let (answer, _) = world.answer(&caches, 0, within);
                let (fresh, _) = world.answer(&Default::default(), 0, within);
                prop_assert_eq!(answer, fresh, "after {:?}", event);
            }
        }
    }
}

#[test]
fn only_a_record_that_can_change_a_joined_answer_evicts_it() {
    let mut world = AliasWorld::new(&[]);
    let caches = Default::default();
    for (draft, claims, evicts) in [
        (DraftedRecord::Claim(0, 0, None), 1, true),
        (DraftedRecord::Claim(1, 0, None), 1, false),
        (DraftedRecord::Alias(0, 1), 2, true),
        (DraftedRecord::Alias(2, 3), 2, false),
        (DraftedRecord::Claim(1, 1, None), 2, false),
        (DraftedRecord::PredicateAlias(1, 0), 3, true),
        (DraftedRecord::Retraction(0), 2, true),
        (DraftedRecord::Claim(1, 0, Some(4)), 3, true),
        (DraftedRecord::Alias(4, 5), 3, true),
    ] {
        world.write(0, draft, 1);
        let (answer, was_cached) = world.answer(&caches, 0, &SubjectScope::Every);
        assert_eq!(answer.unwrap().claims.len(), claims, "{draft:?}");
        assert_eq!(was_cached, !evicts, "{draft:?}");
        assert!(
            world.answer(&caches, 0, &SubjectScope::Every).1,
            "{draft:?}"
        );
    }
}

#[test]
fn an_update_reads_only_what_it_changes() {
    let mut world = AliasWorld::new(&[]);
    let cache = AliasCache::default();
    // Returns the number of aliases, and a measure of the lookups that finding them took.
    let read = |world: &AliasWorld, as_of| {
        let (reader, watch) = world.reader.watched();
        let set = cache.get(&reader, Arc::clone(&world.standing), as_of);
        (set.unwrap().len(), watch.memory_bytes())
    };
    // These are more batches than the store remembers singly.
    for number in 1..=1_100 {
        world.write(0, DraftedRecord::Alias(number, number + 2_000), number);
        if number == 1 {
            world.aliases(&cache, Stamp::MAX);
        }
    }
    let (count, whole) = read(&world, Stamp::MAX);
    assert_eq!(count, 1_100);
    let check = |world: &AliasWorld, as_of, expected| {
        let (count, lookups) = read(world, as_of);
        assert_eq!(count, expected);
        assert!(lookups * 50 < whole, "{lookups} of {whole} for {count}");
    };
    world.write(0, DraftedRecord::Alias(0, 1), 500);
    check(&world, Stamp::MAX, 1_101);
    world.write(0, DraftedRecord::Retraction(300), 1_200);
    check(&world, Stamp::MAX, 1_100);
    world.write(0, DraftedRecord::Retraction(0), 1_201);
    check(&world, Stamp::MAX, 1_101);
    world.apply(AliasEvent::Erasure(700));
    check(&world, Stamp::MAX, 1_100);
    let present = world.aliases(&cache, Stamp::MAX);
    check(&world, at(1_095), 1_095);
    for (second, count) in (1..8).zip(1..) {
        check(&world, at(second), count);
    }
    for ruling in [
        AliasEvent::Admission(2, true),
        AliasEvent::Block(2, 0),
        AliasEvent::Term(3, Some(Stamp::MAX)),
    ] {
        world.apply(ruling);
        let cached = cache.cached(&world.reader, &world.standing, Stamp::MAX);
        assert!(Arc::ptr_eq(&cached.unwrap(), &present), "{ruling:?}");
    }
}
