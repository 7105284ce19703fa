//! A map of the records that a store must hold, and a check of every kind of read against it.

use super::records::{
    CLAIMS, RECORDS, SOURCE, VARIANTS, VOTES_END, agent, question, record, smaller, variant,
};
use super::world::{SET_KEY, START_MS};
use crate::log::{ArchiveKind, LogPosition};
use crate::reference::{RecordReference, ReferenceAnchor, ReferenceKind};
use crate::store::{AppendOutcome, HomeElement, IdLookup, MergeOutcome, PostingsEnd, StoreReader};
use crate::stored::StoredRecord;
use model::set::{SetLeaf, SetSum};
use model::sketch::{SetSketch, SketchItem};
use model::tree::TimeSpan;
use model::{Home, Question, QuestionSelector, RecordBody, RecordId, Stamp, StoreRole, canonical};
use std::collections::{BTreeMap, BTreeSet};
use std::ops::ControlFlow;

/// The expected contents of a store.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub(super) struct ExpectedStore {
    /// The stamp of each stored record, by record number.
    pub(super) kept: BTreeMap<usize, Stamp>,
    /// The stored [`variant`] of each record number, unless it is variant 0.
    pub(super) signed: BTreeMap<usize, usize>,
    /// The numbers of the erased records.
    pub(super) erased: BTreeSet<usize>,
    /// The stamp and variant of each hint, by record number.
    pub(super) hints: BTreeMap<usize, (Stamp, usize)>,
    /// The records that were dropped with their partition and not stored again.
    pub(super) gone: BTreeSet<usize>,
    /// The closed time. An append changes no signatures at or below it.
    pub(super) closed: Stamp,
}

impl ExpectedStore {
    /// Updates the model with the outcomes of an append.
    pub(super) fn note(&mut self, numbers: &[usize], answers: &[AppendOutcome]) {
        assert_eq!(numbers.len(), answers.len());
        for (n, answer) in numbers.iter().zip(answers) {
            match answer {
                AppendOutcome::Created { stamp } => {
                    assert_eq!(self.kept.insert(*n, *stamp), None, "created twice");
                    self.gone.remove(n);
                }
                AppendOutcome::Exists { stamp } => {
                    assert_eq!(self.kept.get(n), Some(stamp));
                    if *stamp > self.closed {
                        self.sign(*n, 0);
                    }
                }
                AppendOutcome::Erased => assert!(self.erased.contains(n)),
                AppendOutcome::TooLarge => panic!("{n} is too large"),
            }
        }
    }

    /// Updates the model with the outcomes of a merge. Each entry is a record number, variant,
    /// stamp and role.
    pub(super) fn note_merge(
        &mut self,
        entries: &[(usize, usize, Stamp, StoreRole)],
        answers: &[MergeOutcome],
    ) {
        assert_eq!(entries.len(), answers.len());
        let before = self.clone();
        for (entry, _) in entries
            .iter()
            .zip(answers)
            .filter(|(_, answer)| **answer != MergeOutcome::Ahead)
        {
            self.merge(*entry);
        }
        let mut named = BTreeSet::new();
        for ((n, _, stamp, role), answer) in entries.iter().zip(answers) {
            let (was, is) = match role {
                StoreRole::Owned => (before.kept.contains_key(n), self.kept.get(n).copied()),
                StoreRole::Hint => (
                    before.hints.contains_key(n),
                    self.hints.get(n).map(|(stamp, _)| *stamp),
                ),
            };
            match answer {
                MergeOutcome::Created { stamp } => {
                    assert!(named.insert((*n, *role)) && !was, "{n} was created twice");
                    assert_eq!(Some(*stamp), is);
                }
                MergeOutcome::Exists { stamp } => {
                    assert!(!named.insert((*n, *role)) || was, "{n} did not exist");
                    assert_eq!(Some(*stamp), is);
                }
                MergeOutcome::Erased => assert!(self.erased.contains(n)),
                MergeOutcome::Ahead => assert!(stamp.ms() > START_MS, "{n} is not ahead"),
                MergeOutcome::TooLarge => panic!("{n} is too large"),
            }
        }
    }

    /// Applies the merge rule to one incoming record.
    fn merge(&mut self, (n, variant, stamp, role): (usize, usize, Stamp, StoreRole)) {
        if self.erased.contains(&n) {
            return;
        }
        match role {
            StoreRole::Owned => {
                let new = !self.kept.contains_key(&n);
                self.gone.remove(&n);
                let kept = self.kept.entry(n).or_insert(stamp);
                *kept = stamp.min(*kept);
                if new {
                    self.signed.insert(n, variant);
                }
                self.sign(n, variant);
            }
            StoreRole::Hint => {
                let kept = self.hints.entry(n).or_insert((stamp, variant));
                *kept = (stamp.min(kept.0), smaller(n, kept.1, variant));
            }
        }
    }

    /// Offers another variant of a stored record, and keeps the one with smaller signatures.
    fn sign(&mut self, n: usize, variant: usize) {
        let kept = smaller(n, self.variant_of(n), variant);
        self.signed.insert(n, kept);
        self.signed.retain(|_, variant| *variant != 0);
    }

    /// Which variant of a record is kept.
    pub(super) fn variant_of(&self, n: usize) -> usize {
        self.signed.get(&n).copied().unwrap_or(0)
    }

    /// Removes a dropped partition's records from the model.
    pub(super) fn drop_home(&mut self, home: Home) {
        let gone: Vec<usize> = self
            .kept
            .keys()
            .copied()
            .filter(|n| record(*n).home() == home)
            .collect();
        self.kept.retain(|n, _| !gone.contains(n));
        self.signed.retain(|n, _| !gone.contains(n));
        self.gone.extend(gone);
    }

    /// Marks record `n` as erased.
    pub(super) fn erase(&mut self, n: usize) {
        self.kept.remove(&n);
        self.signed.remove(&n);
        self.hints.remove(&n);
        self.gone.remove(&n);
        self.erased.insert(n);
    }

    /// Builds the model from a store, and asserts that it holds exactly the records in `range`.
    pub(super) fn of(range: std::ops::Range<usize>, reader: &StoreReader) -> Self {
        let expected = Self::found(reader);
        assert!(range.eq(expected.kept.keys().copied()));
        expected
    }

    /// Builds the model from a store's reads by id and its hints.
    pub(super) fn found(reader: &StoreReader) -> Self {
        let mut found = Self::default();
        for n in 0..RECORDS {
            match reader.get(&record(n).id()).unwrap() {
                IdLookup::Found(record) => {
                    found.kept.insert(n, record.stamp());
                    found.signed.insert(n, which(n, &record));
                }
                IdLookup::Erased(_) => drop(found.erased.insert(n)),
                IdLookup::Absent => {}
                IdLookup::Damaged(position) => panic!("{n} at {position} is damaged"),
            }
            if let Some(hint) = reader.hint(&record(n).id()).unwrap() {
                found.hints.insert(n, (hint.stamp(), which(n, &hint)));
            }
        }
        found.signed.retain(|_, variant| *variant != 0);
        found
    }

    /// Checks that all acknowledged records are present, erased ones are absent, and all read paths
    /// agree. Failed writes may have taken effect, so a stamp or the signatures may be smaller than
    /// expected.
    pub(super) fn check_at_least(&self, reader: &StoreReader) {
        let found = Self::found(reader);
        for (n, stamp) in &self.kept {
            let kept = found.kept.get(n).is_some_and(|kept| kept <= stamp);
            let is_there = kept
                && smaller(*n, found.variant_of(*n), self.variant_of(*n)) == found.variant_of(*n);
            assert!(
                is_there || found.erased.contains(n),
                "{n} was acknowledged and is lost"
            );
        }
        for (n, (stamp, variant)) in &self.hints {
            let kept = found.hints.get(n);
            let is_there = kept
                .is_some_and(|kept| kept.0 <= *stamp && smaller(*n, kept.1, *variant) == kept.1);
            assert!(
                is_there || found.erased.contains(n),
                "{n} was acknowledged as a hint and is lost"
            );
        }
        assert!(self.erased.is_subset(&found.erased), "an erasure was lost");
        let back: Vec<_> = self
            .gone
            .iter()
            .filter(|n| found.kept.contains_key(n))
            .collect();
        assert!(back.is_empty(), "{back:?} were dropped and are back");
        found.check(reader);
    }

    /// Checks every read path against the model. Queries and counts are skipped while a partition
    /// is being dropped, since they may still include its records.
    pub(super) fn check(&self, reader: &StoreReader) {
        self.check_ids(reader);
        check_sets(reader, &self.elements(reader));
        self.check_hints(reader);
        self.check_export(reader);
        if reader.shared.sums().going().is_some() {
            return;
        }
        self.check_queries(reader);
        let counts = reader.counts();
        let kept = |range: std::ops::Range<usize>| self.kept.range(range).count() as u64;
        assert_eq!(counts.of(ArchiveKind::Assertion), kept(0..CLAIMS));
        assert_eq!(counts.of(ArchiveKind::Vote), kept(CLAIMS..VOTES_END));
        assert_eq!(
            counts.of(ArchiveKind::Alias),
            kept(VOTES_END..VOTES_END + 2)
        );
        assert_eq!(counts.records(), self.kept.len() as u64);
        assert_eq!(counts.erased, self.erased.len() as u64);
    }

    fn check_ids(&self, reader: &StoreReader) {
        for n in 0..RECORDS {
            let wanted = variant(n, self.variant_of(n));
            match reader.get(&wanted.id()).unwrap() {
                IdLookup::Found(found) => {
                    assert_eq!(self.kept.get(&n), Some(&found.stamp()), "{n}");
                    assert_eq!(&found.to_envelope().unwrap(), wanted.envelope());
                    assert_eq!(found.home(), wanted.home());
                }
                IdLookup::Erased(erasure) => {
                    assert!(self.erased.contains(&n), "{n}");
                    assert_eq!(erasure.id, wanted.id());
                }
                IdLookup::Absent => assert!(
                    !self.kept.contains_key(&n) && !self.erased.contains(&n),
                    "{n} was lost"
                ),
                IdLookup::Damaged(position) => panic!("{n} at {position} is damaged"),
            }
        }
    }

    /// The elements that the sets must have.
    pub(super) fn elements(&self, reader: &StoreReader) -> BTreeSet<(Home, HomeElement)> {
        let kept = self.kept.iter().map(|(n, stamp)| {
            let record = variant(*n, self.variant_of(*n));
            let digest = canonical::signatures_digest(record.envelope().signatures());
            (*n, *stamp, digest, false)
        });
        let erased = self
            .erased
            .iter()
            .map(|n| match reader.get(&record(*n).id()).unwrap() {
                IdLookup::Erased(erasure) => (*n, erasure.stamp, erasure.signatures, true),
                IdLookup::Found(_) | IdLookup::Absent | IdLookup::Damaged(_) => {
                    panic!("{n} is not erased")
                }
            });
        let elements = kept.chain(erased).map(|(n, stamp, digest, erased)| {
            let id = record(n).id();
            let home = record(n).home();
            (
                home,
                HomeElement {
                    id,
                    stamp,
                    leaf: SetLeaf::of(&id, stamp, &digest),
                    erased,
                },
            )
        });
        elements.collect()
    }

    fn check_queries(&self, reader: &StoreReader) {
        let claims: BTreeSet<usize> = self.kept.keys().copied().filter(|n| *n < CLAIMS).collect();
        let latest = self.kept.values().max().copied().unwrap_or_default();
        for as_of in [
            Stamp::MAX,
            latest,
            Stamp::from_bits(latest.to_bits() - u64::from(latest != Stamp::ZERO)),
        ] {
            let visible = |n: &usize| self.kept.get(n).is_some_and(|stamp| *stamp <= as_of);
            for q in 0..8 {
                let Question { subject, predicate } = question(q);
                let found = reader
                    .claims(&subject, &predicate, as_of, 99, u64::MAX)
                    .unwrap();
                assert!(found.damaged.is_empty());
                let found: BTreeSet<_> = found.records.iter().map(|record| record.id()).collect();
                let on_it = claims
                    .iter()
                    .filter(|n| visible(n) && question(**n) == question(q));
                assert_eq!(found, on_it.map(|n| record(*n).id()).collect());
            }
            for RecordReference { to, relation } in (0..RECORDS).flat_map(references) {
                let found = reader
                    .referring(to, relation, as_of, 99, u64::MAX)
                    .unwrap()
                    .records;
                let found: BTreeSet<RecordId> = found.iter().map(|record| record.id()).collect();
                let refer = (0..RECORDS).filter(|n| {
                    visible(n) && references(*n).contains(&RecordReference { to, relation })
                });
                assert_eq!(found, refer.clone().map(|n| record(n).id()).collect());
                let mut refer: Vec<_> = refer.map(|n| (self.kept[&n], record(n).id())).collect();
                refer.sort_unstable();
                check_ways_to(reader, RecordReference { to, relation }, as_of, &refer);
            }
        }
        let asked = |wanted: &dyn Fn(usize) -> bool| {
            let questions: BTreeSet<Question> = claims
                .iter()
                .filter(|n| wanted(**n))
                .map(|n| question(*n))
                .collect();
            Vec::from_iter(questions)
        };
        let size = question(0).predicate;
        let selections: Vec<(QuestionSelector, Vec<Question>)> = vec![
            (QuestionSelector::All, asked(&|_| true)),
            (
                QuestionSelector::Predicate(size.clone()),
                asked(&|n| question(n).predicate == size),
            ),
            (
                QuestionSelector::Prefix {
                    prefix: "b".into(),
                    predicate: Some(size.clone()),
                },
                asked(&|n| {
                    question(n).predicate == size && question(n).subject.as_str().starts_with('b')
                }),
            ),
            (
                QuestionSelector::Prefix {
                    prefix: "a".into(),
                    predicate: None,
                },
                asked(&|n| question(n).subject.as_str().starts_with('a')),
            ),
            (
                QuestionSelector::Subject {
                    subject: question(1).subject,
                    predicate: None,
                },
                asked(&|n| question(n).subject == question(1).subject),
            ),
            (
                QuestionSelector::Subject {
                    subject: question(1).subject,
                    predicate: Some(size),
                },
                asked(&|n| question(n) == question(1)),
            ),
            (
                QuestionSelector::Origin(agent(9).0),
                asked(&|n| n.is_multiple_of(5)),
            ),
            (QuestionSelector::Origin(agent(1).0), asked(&|n| n % 3 == 1)),
            (QuestionSelector::Origin(SOURCE.0), asked(&|n| n % 7 == 3)),
            (QuestionSelector::Origin(agent(7).0), Vec::new()),
        ];
        for (selector, wanted) in selections {
            assert_eq!(
                reader.questions(&selector, None, 99).unwrap(),
                wanted,
                "{selector:?}"
            );
            assert_eq!(
                paged(reader, &selector),
                wanted,
                "{selector:?}, page by page"
            );
        }
    }

    fn check_hints(&self, reader: &StoreReader) {
        assert_eq!(reader.counts().hints, self.hints.len() as u64);
        let mut wanted: Vec<_> = self
            .hints
            .iter()
            .map(|(n, (stamp, v))| (*n, *stamp, variant(*n, *v)))
            .collect();
        wanted.sort_by_key(|(_, _, record)| (record.home(), record.id()));
        for limit in [2, 99] {
            let mut found = Vec::new();
            let mut next = None;
            loop {
                let page = reader.hints(next, limit).unwrap();
                assert!(page.damaged.is_empty() && page.hints.len() <= limit);
                found.extend(page.hints);
                next = page.next;
                if next.is_none() {
                    break;
                }
            }
            assert_eq!(found.len(), wanted.len());
            let first: BTreeSet<_> = found.iter().map(|hint| hint.home).take(1).collect();
            for but in [BTreeSet::new(), first] {
                let mut places = Vec::new();
                let mut more = true;
                while more {
                    let page = reader
                        .hint_places(places.last().copied(), limit, &but)
                        .unwrap();
                    places.extend(page.0);
                    more = page.1;
                }
                let wanted = found.iter().filter(|hint| !but.contains(&hint.home));
                assert_eq!(
                    places,
                    wanted
                        .map(|hint| (hint.home, hint.record.id()))
                        .collect::<Vec<_>>()
                );
            }
            let mut by_home = BTreeMap::<Home, u64>::new();
            found
                .iter()
                .for_each(|hint| *by_home.entry(hint.home).or_default() += 1);
            assert_eq!(reader.hints_by_home(), by_home);
            for (hint, (n, stamp, record)) in found.iter().zip(&wanted) {
                assert_eq!(
                    (hint.home, hint.record.stamp()),
                    (record.home(), *stamp),
                    "{n}"
                );
                assert_eq!(
                    &hint.record.to_envelope().unwrap(),
                    record.envelope(),
                    "{n}"
                );
                assert_eq!(
                    reader.hint(&record.id()).unwrap().as_ref(),
                    Some(&hint.record)
                );
            }
        }
    }

    fn check_export(&self, reader: &StoreReader) {
        let mut exported = BTreeMap::new();
        let summary = reader.export(LogPosition::START, &mut |record| {
            assert_eq!(
                exported.insert(record.id(), record.stamp()),
                None,
                "exported twice"
            );
            ControlFlow::Continue(())
        });
        assert_eq!(summary.unwrap().records, self.kept.len() as u64);
        let kept = self.kept.iter().map(|(n, stamp)| (record(*n).id(), *stamp));
        assert_eq!(exported, kept.collect());
    }
}

/// Checks the other reference lookups against `refer`, the expected records sorted by stamp.
fn check_ways_to(
    reader: &StoreReader,
    RecordReference { to, relation }: RecordReference,
    as_of: Stamp,
    refer: &[(Stamp, RecordId)],
) {
    let mut visited = BTreeSet::new();
    let mut visit = |record: StoredRecord| visited.extend([(record.stamp(), record.id())]);
    reader
        .visit_referring(to, relation, LogPosition::START, as_of, &mut visit)
        .unwrap();
    assert_eq!(visited, refer.iter().copied().collect());
    assert!(refer.is_empty() || reader.may_be_referred_to(to, relation, []).unwrap());
    let some = |end, limit| -> Vec<_> {
        let found = reader
            .some_referring(to, relation, end, as_of, limit)
            .unwrap()
            .records;
        found
            .iter()
            .map(|record| (record.stamp(), record.id()))
            .collect()
    };
    for limit in 1..3 {
        let newest: Vec<_> = refer.iter().rev().take(limit).copied().collect();
        assert_eq!(some(PostingsEnd::Newest, limit), newest);
        let mut paged: Vec<(Stamp, RecordId)> = Vec::new();
        loop {
            let after = paged.last().map_or(Stamp::ZERO, |(stamp, _)| *stamp);
            let page = some(PostingsEnd::OldestAfter(after), limit);
            assert_eq!(page.len(), limit.min(refer.len() - paged.len()));
            paged.extend(&page);
            if page.is_empty() {
                break;
            }
        }
        assert_eq!(paged, refer);
    }
}

/// The references under which record `n` should be indexed, including the per-signer copies.
fn references(n: usize) -> Vec<RecordReference> {
    let record = record(n);
    let mut all = references_of(n);
    if record.home() == Home::GLOBAL {
        let authors = record.body().authors().as_slice();
        let per_signer = |RecordReference { to, relation }: &RecordReference| {
            let to = *to;
            let relation = *relation;
            authors
                .iter()
                .map(move |author| RecordReference {
                    to: to.by_agent(author),
                    relation,
                })
                .collect::<Vec<_>>()
        };
        all.extend(all.iter().flat_map(per_signer).collect::<Vec<_>>());
    }
    all
}

/// The references of record `n`, derived from its decoded body.
fn references_of(n: usize) -> Vec<RecordReference> {
    let to = |to: ReferenceAnchor, relation| RecordReference { to, relation };
    match record(n).body() {
        RecordBody::Vote(vote) => vec![to((&vote.target).into(), ReferenceKind::Vote)],
        RecordBody::Alias(alias) => [alias.pair.from(), alias.pair.to()]
            .map(|subject| to(ReferenceAnchor::subject(subject), ReferenceKind::Alias))
            .into(),
        RecordBody::Retraction(retraction) => {
            vec![to((&retraction.target).into(), ReferenceKind::Retraction)]
        }
        RecordBody::Epoch(epoch) => {
            let epochs = epoch
                .succession
                .iter()
                .flat_map(|succession| succession.epochs());
            epochs
                .map(|epoch| to(epoch.into(), ReferenceKind::Supersedes))
                .collect()
        }
        RecordBody::GoldStandard(gold) => {
            let question = ReferenceAnchor::question(&gold.subject, &gold.predicate);
            vec![
                to(question, ReferenceKind::GoldStandard),
                to(ReferenceAnchor::GOLD_STANDARDS, ReferenceKind::GoldStandard),
            ]
        }
        RecordBody::Outcome(outcome) => vec![to((&outcome.agent).into(), ReferenceKind::Outcome)],
        RecordBody::Source(source) => {
            let title = ReferenceAnchor::title(source.title.as_str());
            [title, ReferenceAnchor::TITLED_SOURCES]
                .map(|anchor| to(anchor, ReferenceKind::Title))
                .into()
        }
        RecordBody::Assertion(_) | RecordBody::Opaque(_) => Vec::new(),
    }
}

/// The number of the variant of record `n` that `found` matches.
fn which(n: usize, found: &StoredRecord) -> usize {
    let envelope = found.to_envelope().unwrap();
    (0..VARIANTS)
        .find(|v| variant(n, *v).envelope() == &envelope)
        .unwrap()
}

/// Checks every partition's set: its elements, page by page, and its sums at several cutoffs.
pub(super) fn check_sets(reader: &StoreReader, wanted: &BTreeSet<(Home, HomeElement)>) {
    let mut homes = BTreeMap::new();
    let stamps: BTreeSet<Stamp> = wanted.iter().map(|(_, element)| element.stamp).collect();
    let second = |stamp: Stamp| Stamp::end_of_ms(stamp.ms() / 1_000 * 1_000 + 999);
    let some = [
        stamps.first(),
        stamps.iter().nth(stamps.len() / 2),
        stamps.last(),
    ]
    .into_iter()
    .flatten();
    let cutoffs: BTreeSet<Stamp> = some
        .flat_map(|stamp| [*stamp, second(*stamp)])
        .chain([Stamp::MAX])
        .collect();
    for home in (0..Home::COUNT).map(|number| Home::from_number(number).unwrap()) {
        let mut there: Vec<HomeElement> = wanted
            .iter()
            .filter(|(at, _)| *at == home)
            .map(|(_, element)| *element)
            .collect();
        there.sort_by_key(|element| (element.stamp, element.id));
        for limit in [2, 99] {
            assert_eq!(
                all_elements(reader, home, Stamp::MAX, limit),
                there,
                "partition {home}"
            );
        }
        for cutoff in &cutoffs {
            let below: Vec<HomeElement> = there
                .iter()
                .filter(|element| element.stamp <= *cutoff)
                .copied()
                .collect();
            assert_eq!(
                all_elements(reader, home, *cutoff, 3),
                below,
                "partition {home} at {cutoff}"
            );
            let mut sum = SetSum::ZERO;
            below
                .iter()
                .for_each(|element| sum.add(&SET_KEY, element.leaf));
            assert_eq!(
                reader.root(home, *cutoff).unwrap(),
                sum,
                "partition {home} at {cutoff}"
            );
            if *cutoff == Stamp::MAX && !there.is_empty() {
                homes.insert(home, sum);
            }
        }
    }
    check_trees(reader, wanted, &cutoffs);
    let going = reader.going();
    homes.retain(|home, _| !going.contains(home));
    assert_eq!(
        reader
            .homes()
            .unwrap()
            .into_iter()
            .collect::<BTreeMap<_, _>>(),
        homes
    );
}

/// Checks the data that anti-entropy reads: span sums at every depth, sketches, and lookups of
/// sketch items.
fn check_trees(
    reader: &StoreReader,
    wanted: &BTreeSet<(Home, HomeElement)>,
    cutoffs: &BTreeSet<Stamp>,
) {
    let homes: BTreeSet<Home> = wanted
        .iter()
        .map(|(home, _)| *home)
        .chain([Home::GLOBAL])
        .collect();
    let key = reader.sketch_key();
    let latest = wanted
        .iter()
        .map(|(_, element)| element.stamp)
        .max()
        .unwrap_or_default();
    let spans: Vec<TimeSpan> = (0..=TimeSpan::DEPTH_MAX)
        .rev()
        .map(|depth| TimeSpan::of(latest, depth))
        .collect();
    let summed = |(home, element): &(Home, HomeElement)| {
        let mut sum = SetSum::ZERO;
        sum.add(&SET_KEY, element.leaf);
        (
            element.stamp,
            sum,
            SketchItem::of(&key, *home, element.stamp, element.leaf),
        )
    };
    let elements: Vec<(Stamp, SetSum, SketchItem)> = wanted.iter().map(summed).collect();
    for cutoff in cutoffs {
        let below = || elements.iter().filter(|(stamp, ..)| stamp <= cutoff);
        for (span, found) in spans
            .iter()
            .zip(reader.children(&homes, &spans, *cutoff).unwrap())
        {
            let mut children = [SetSum::ZERO; TimeSpan::CHILDREN];
            for (child, sum) in
                below().filter_map(|(stamp, sum, _)| Some((span.child_of(*stamp)?, sum)))
            {
                children[child] = children[child].plus(*sum);
            }
            assert_eq!(found, children, "{span:?} at {cutoff}");
        }
        if let Some(found) = reader.sketch(&homes, *cutoff).unwrap() {
            let mut sketch = SetSketch::new();
            below().for_each(|(_, _, item)| sketch.add(&key, *item));
            assert!(found == sketch, "the sketch at {cutoff}");
        }
    }
    let found = reader
        .find(
            &elements
                .iter()
                .map(|(_, _, item)| *item)
                .collect::<Vec<_>>(),
        )
        .unwrap();
    assert!(
        found
            .into_iter()
            .eq(wanted.iter().map(|(_, element)| Some(*element)))
    );
}

/// Reads all elements of a partition in pages of `limit`.
pub(super) fn all_elements(
    reader: &StoreReader,
    home: Home,
    until: Stamp,
    limit: usize,
) -> Vec<HomeElement> {
    let mut all: Vec<HomeElement> = Vec::new();
    loop {
        let after = all.last().map(|element| (element.stamp, element.id));
        let page = reader.elements(home, after, until, limit).unwrap();
        let is_last = page.len() < limit;
        all.extend(page);
        if is_last {
            return all;
        }
    }
}

/// Lists all matching questions with a page size of one.
fn paged(reader: &StoreReader, selector: &QuestionSelector) -> Vec<Question> {
    let mut all: Vec<Question> = Vec::new();
    while let [question] = reader
        .questions(selector, all.last(), 1)
        .unwrap()
        .as_slice()
    {
        all.push(question.clone());
    }
    all
}
