//! An in-memory set that responds to a session's requests like a node, and a session between two
//! such sets.
//!
//! Records have no bodies here: a set element stands for each.

use cluster::NodeId;
use cluster::anti_entropy::MissingRecords;
use cluster::anti_entropy::SharedHomes;
use cluster::anti_entropy::question::{SetAnswer, SetQuestion, WantedRecords};
use cluster::anti_entropy::session::{
    HomeRoots, Input, Output, SessionPurpose, SessionSummary, SessionTerms, SyncSession,
    TransferResult,
};
use model::set::{SetKey, SetLeaf, SetSum};
use model::sketch::{SYMBOLS_KEPT, SetSketch, SketchItem, SketchKey};
use model::tree::{SpanDigest, TimeSpan};
use model::{Home, RecordId, Stamp};
use std::collections::{BTreeMap, BTreeSet};

/// The key of all set hashes in these tests.
pub(crate) const KEY: SetKey = SetKey::new([7; 32]);

/// A node's version of a record: its stamp, and a number for its signatures. A merge keeps the
/// smaller of each.
pub(crate) type HeldForm = (Stamp, u8);

/// The records of one node.
#[derive(Clone, Debug)]
pub(crate) struct HeldRecords {
    forms: BTreeMap<(Home, RecordId), HeldForm>,
    elements: BTreeMap<(Home, Stamp, RecordId), SetLeaf>,
    sums: BTreeMap<Home, SetSum>,
    sketches: BTreeMap<Home, SetSketch>,
    /// Whether the node's sketches are available.
    pub(crate) has_sketches: bool,
}

impl Default for HeldRecords {
    fn default() -> Self {
        let (forms, elements, sums, sketches) = Default::default();
        Self {
            forms,
            elements,
            sums,
            sketches,
            has_sketches: true,
        }
    }
}

impl HeldRecords {
    /// Merges a record into the set. Returns whether the set changed.
    pub(crate) fn merge(&mut self, home: Home, id: RecordId, form: HeldForm) -> bool {
        let held = self.forms.get(&(home, id)).copied();
        let merged = held.map_or(form, |held| (held.0.min(form.0), held.1.min(form.1)));
        if held == Some(merged) {
            return false;
        }
        if let Some(held) = held {
            self.change(home, id, held, false);
        }
        self.change(home, id, merged, true);
        self.forms.insert((home, id), merged);
        true
    }

    /// Forgets a record.
    pub(crate) fn lose(&mut self, home: Home, id: RecordId) {
        if let Some(form) = self.forms.remove(&(home, id)) {
            self.change(home, id, form, false);
        }
    }

    fn change(&mut self, home: Home, id: RecordId, (stamp, signatures): HeldForm, comes: bool) {
        let leaf = SetLeaf::of(&id, stamp, &[signatures; 32]);
        let item = SketchItem::of(&sketch_key(), home, stamp, leaf);
        let sum = self.sums.entry(home).or_default();
        let sketch = self.sketches.entry(home).or_default();
        if comes {
            self.elements.insert((home, stamp, id), leaf);
            sum.add(&KEY, leaf);
            sketch.add(&sketch_key(), item);
        } else {
            self.elements.remove(&(home, stamp, id));
            sum.remove(&KEY, leaf);
            sketch.remove(&sketch_key(), item);
        }
    }

    /// Number of records in the set.
    pub(crate) fn len(&self) -> usize {
        self.forms.len()
    }

    /// All records stamped at or before `cutoff`.
    pub(crate) fn until(&self, cutoff: Stamp) -> BTreeMap<(Home, RecordId), HeldForm> {
        self.forms
            .iter()
            .filter(|(_, form)| form.0 <= cutoff)
            .map(|(id, form)| (*id, *form))
            .collect()
    }

    fn within(
        &self,
        home: Home,
        from: Stamp,
        to: Stamp,
    ) -> impl Iterator<Item = (Stamp, RecordId, SetLeaf)> {
        let range = (home, from, RecordId([0; 32]))..=(home, to, RecordId([255; 32]));
        let found = if from <= to {
            Some(self.elements.range(range))
        } else {
            None
        };
        found
            .into_iter()
            .flatten()
            .map(|((_, stamp, id), leaf)| (*stamp, *id, *leaf))
    }

    fn above(&self, home: Home, cutoff: Stamp) -> impl Iterator<Item = (Stamp, RecordId, SetLeaf)> {
        cutoff
            .next()
            .into_iter()
            .flat_map(move |first| self.within(home, first, Stamp::MAX))
    }

    /// The sums of these partitions up to `cutoff`.
    pub(crate) fn roots(&self, homes: &BTreeSet<Home>, cutoff: Stamp) -> HomeRoots {
        let sum = |home: &Home| {
            let mut sum = self.sums.get(home).copied().unwrap_or_default();
            self.above(*home, cutoff)
                .for_each(|(_, _, leaf)| sum.remove(&KEY, leaf));
            (*home, sum)
        };
        HomeRoots {
            sums: homes.iter().map(sum).collect(),
            ..HomeRoots::default()
        }
    }

    /// Responds to a request about the shared partitions.
    pub(crate) fn answer(
        &self,
        shared: &SharedHomes,
        cutoff: Stamp,
        question: &SetQuestion,
    ) -> SetAnswer {
        match question {
            SetQuestion::Children(range, spans) => {
                let homes = shared.within(*range);
                SetAnswer::Children(
                    spans
                        .iter()
                        .map(|span| self.children(&homes, *span, cutoff))
                        .collect(),
                )
            }
            SetQuestion::Items(range, spans) => {
                let homes = shared.within(*range);
                let items = |span: &TimeSpan| {
                    let of = |home: &Home| {
                        let home = *home;
                        let found = self.within(home, span.first(), span.last().min(cutoff));
                        found
                            .map(move |(stamp, _, leaf)| {
                                SketchItem::of(&sketch_key(), home, stamp, leaf)
                            })
                            .collect::<Vec<_>>()
                    };
                    let mut items: Vec<_> = homes.iter().flat_map(of).collect();
                    items.sort_unstable();
                    items
                };
                SetAnswer::Items(spans.iter().map(items).collect())
            }
        }
    }

    fn children(
        &self,
        homes: &BTreeSet<Home>,
        span: TimeSpan,
        cutoff: Stamp,
    ) -> [SpanDigest; TimeSpan::CHILDREN] {
        let mut sums = [SetSum::ZERO; TimeSpan::CHILDREN];
        for home in homes {
            for (stamp, _, leaf) in self.within(*home, span.first(), span.last().min(cutoff)) {
                if let Some(sum) = span.child_of(stamp).and_then(|child| sums.get_mut(child)) {
                    sum.add(&KEY, leaf);
                }
            }
        }
        let mut digests = [SpanDigest::NOTHING; TimeSpan::CHILDREN];
        for ((child, sum), digest) in span.children().zip(sums).zip(&mut digests) {
            *digest = child.digest(&KEY, sum);
        }
        digests
    }

    /// The sketch of these partitions up to `cutoff`; `None` if sketches are unavailable.
    pub(crate) fn sketch(&self, homes: &BTreeSet<Home>, cutoff: Stamp) -> Option<SetSketch> {
        let mut all = SetSketch::new();
        for home in homes {
            self.sketches
                .get(home)
                .into_iter()
                .for_each(|sketch| all += sketch);
            let above = self
                .above(*home, cutoff)
                .map(|(stamp, _, leaf)| SketchItem::of(&sketch_key(), *home, stamp, leaf));
            above.for_each(|item| all.remove(&sketch_key(), item));
        }
        self.has_sketches.then_some(all)
    }

    /// Returns the wanted records that this set has.
    pub(crate) fn select(
        &self,
        shared: &SharedHomes,
        cutoff: Stamp,
        wants: &[WantedRecords],
    ) -> Vec<(Home, RecordId, HeldForm)> {
        let form =
            |home: Home, id: RecordId| self.forms.get(&(home, id)).map(|form| (home, id, *form));
        let one = |want: &WantedRecords| match want {
            WantedRecords::One(item) => {
                let home = item.home();
                let ms = item.ms();
                let found = self.within(
                    home,
                    Stamp::new(ms, 0).unwrap_or_default(),
                    Stamp::end_of_ms(ms),
                );
                let is_it = |(stamp, _, leaf): &(Stamp, RecordId, SetLeaf)| {
                    SketchItem::of(&sketch_key(), home, *stamp, *leaf) == *item
                };
                found
                    .filter(is_it)
                    .filter_map(|(_, id, _)| form(home, id))
                    .collect::<Vec<_>>()
            }
            WantedRecords::All(range, span, _) => {
                let in_home = |home: Home| {
                    let found = self.within(home, span.first(), span.last().min(cutoff));
                    found
                        .filter_map(move |(_, id, _)| form(home, id))
                        .collect::<Vec<_>>()
                };
                shared
                    .within(*range)
                    .into_iter()
                    .flat_map(in_home)
                    .collect()
            }
        };
        wants.iter().flat_map(one).collect()
    }
}

/// The key of all sketches here.
pub(crate) fn sketch_key() -> SketchKey {
    SketchKey::of(&KEY, 1)
}

/// The outcome of a session, and the records that it transferred.
#[derive(Debug)]
pub(crate) struct SessionResult {
    /// The summary from the session's final output.
    pub(crate) summary: SessionSummary,
    /// The partitions reported as in sync.
    pub(crate) in_sync: BTreeSet<Home>,
    /// The partitions reported as equal.
    pub(crate) same: BTreeSet<Home>,
    /// Number of records fetched from the peer.
    pub(crate) fetched: u64,
    /// Number of records sent to the peer.
    pub(crate) given: u64,
    /// Number of transferred records that the receiver already had.
    pub(crate) needless: u64,
}

/// Session terms that repair all partitions, none of them in transit.
pub(crate) fn repair(cutoff: Stamp) -> SessionTerms {
    let homes = cluster::placement::homes();
    let shared = SharedHomes {
        rest: homes.collect(),
        apart: BTreeSet::new(),
    };
    SessionTerms {
        shared,
        cutoff,
        near: cutoff,
        purpose: SessionPurpose::Repair,
    }
}

/// Runs a session of `me` with `peer` to its end. Records for which `lost` holds do not arrive.
/// `on_exchange` is called with each request to the peer and its response.
pub(crate) fn run(
    me: &mut HeldRecords,
    peer: &mut HeldRecords,
    terms: &SessionTerms,
    lost: impl Fn(&RecordId) -> bool,
    on_exchange: &mut dyn FnMut(&Output, &Input),
) -> SessionResult {
    let shared = terms.shared.clone();
    let cutoff = terms.cutoff;
    let mut out = Vec::new();
    let mut session = SyncSession::start(sketch_key(), terms.clone(), NodeId(9), &mut out);
    let mut at = 0;
    let mut steps = 0;
    let mut in_sync = BTreeSet::new();
    let mut same = BTreeSet::new();
    let mut fetched = 0;
    let mut given = 0;
    let mut needless = 0;
    let mut move_over =
        |from: &HeldRecords, to: &mut HeldRecords, wants: &[WantedRecords], moved: &mut u64| {
            let mut came = TransferResult::default();
            for (home, id, form) in from.select(&shared, cutoff, wants) {
                if lost(&id) {
                    came.left
                        .entry(home)
                        .or_insert_with(MissingRecords::default)
                        .add(id, form.0);
                    continue;
                }
                came.synced += 1;
                *moved += 1;
                if !to.merge(home, id, form) {
                    came.needless += 1;
                    needless += 1;
                }
            }
            came
        };
    loop {
        let output = out
            .get(at)
            .cloned()
            .expect("it asks for something, or is finished");
        at += 1;
        steps += 1;
        assert!(steps < 1_000_000, "it comes to an end");
        let input = match &output {
            Output::ReadRoots(homes) => Input::OwnRoots(me.roots(homes, cutoff)),
            Output::AskRoots(_) => {
                let whole = peer
                    .roots(&terms.shared.rest, cutoff)
                    .whole(&terms.shared.rest);
                let input = Input::PeerRoots(whole, peer.roots(&terms.shared.apart, cutoff));
                on_exchange(&output, &input);
                input
            }
            Output::AskBoth(question) => {
                session.handle(
                    Input::Own(me.answer(&terms.shared, cutoff, question)),
                    &mut out,
                );
                let input = Input::Peer(peer.answer(&terms.shared, cutoff, question));
                on_exchange(&output, &input);
                input
            }
            Output::ReadSketch(range) => {
                Input::OwnSketch(me.sketch(&terms.shared.within(*range), cutoff))
            }
            Output::AskSymbols(range, from, count) => {
                let sketch = peer.sketch(&terms.shared.within(*range), cutoff);
                let range = *from..(*from + *count).min(SYMBOLS_KEPT);
                let symbols =
                    sketch.and_then(|sketch| sketch.symbols().get(range).map(<[_]>::to_vec));
                let input = Input::PeerSymbols(symbols.unwrap_or_default());
                on_exchange(&output, &input);
                input
            }
            Output::Fetch(wants) => {
                let input = Input::Fetched(move_over(peer, me, wants, &mut fetched));
                on_exchange(&output, &input);
                input
            }
            Output::Give(wants) => {
                let input = Input::Given(move_over(me, peer, wants, &mut given));
                on_exchange(&output, &input);
                input
            }
            Output::Same { homes, .. } => {
                same.extend(homes.keys().copied());
                continue;
            }
            Output::InSync(homes) => {
                in_sync.extend(homes.iter().copied());
                continue;
            }
            Output::Finished(summary) => {
                assert_eq!(at, out.len(), "it was the last output");
                return SessionResult {
                    summary: summary.clone(),
                    in_sync,
                    same,
                    fetched,
                    given,
                    needless,
                };
            }
        };
        session.handle(input, &mut out);
    }
}
