//! One anti-entropy session with one peer: from a single sum over all partitions down to the last
//! missing record.
//!
//! It sends no record that the peer is known to have. It ignores records stamped after its cutoff,
//! since they may still be in flight. It sends the same requests to the peer and to this node's own
//! store, and the peer keeps no state between them.
//!
//! Partitions at rest (not in transit) are compared as one set and repaired in both directions.
//! Partitions in [`SharedHomes::apart`] are compared one by one and repaired in one direction,
//! except that the tombstones of [`Home::GLOBAL`] go both ways. If few records seem to differ, a
//! [sketch](model::sketch) finds them; if many do, the [Merkle tree](model::tree) does. If a sketch
//! does not suffice, the session tries sketches of fewer partitions, and finally the tree of a
//! single partition.
//!
//! It makes one request at a time. The caller must provide each response, or [`Input::Failed`].
//!
//! Invariants: a session finishes exactly once. It reports a partition as in sync
//! ([`Output::InSync`]) only if the sums were equal at the cutoff, or if this node has stored every
//! record that only the peer had. Whatever the peer sends, the cost is at most one sketch per
//! partition and a bounded number of tree requests.

mod descent;
mod sketching;

use crate::anti_entropy::question::{SetAnswer, SetQuestion, WantedRecords};
use crate::anti_entropy::session::descent::{
    DescentStep, InvalidAnswer, MerkleDescent, OneSidedRecords,
};
use crate::anti_entropy::session::sketching::{SketchDecoding, SketchOutcome};
use crate::anti_entropy::shared::SharedHomes;
use crate::anti_entropy::{HomeDifference, MissingRecords};
use crate::frontier::EqualHome;
use crate::id::NodeId;
use model::set::SetSum;
use model::sketch::{SYMBOLS_KEPT, SetSketch, SketchKey, SketchSymbol};
use model::{Home, HomeRange, Stamp};
use std::collections::{BTreeMap, BTreeSet, VecDeque};

/// If one set has at least this many more elements than the other, the tree is searched first: if
/// many records are missing, most of them lie in one time span.
const MUCH: u64 = 256;
/// The number of parts into which a partition range is split if its sketch cannot be decoded.
const PARTS: usize = 16;
/// About how many differences one sketch should find.
const PART_DIFFERENCES: u64 = 400;
/// Maximum number of requests in one session; the next session does the rest. This also limits the
/// work that a lying peer can cause.
const QUESTIONS_MAX: u32 = 1_500;
/// How often one session compares the sums: the second time is to verify a repair.
const PASSES_MAX: u32 = 2;

/// Why an anti-entropy session compares this node's records with a peer's.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum SessionPurpose {
    /// Check whether both nodes have the same records, and transfer none. For a partition that is
    /// compared separately, the summary gives the difference in record counts.
    Compare,
    /// Make both sets equal. For partitions in [`SharedHomes::apart`], this node only fetches the
    /// records that it lacks; the peer does the same in its own sessions.
    Repair,
    /// Send the peer the records that it lacks in the partitions of [`SharedHomes::apart`], as a
    /// former owner does. This never puts this node in sync with the peer.
    HandOver,
}

/// The scope and the purpose of a session.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct SessionTerms {
    /// The partitions to compare.
    pub shared: SharedHomes,
    /// The cutoff: the last stamp that is compared. It lies slightly in the past, so that no write
    /// up to it is still in flight.
    pub cutoff: Stamp,
    /// The time up to which both nodes are known to have had the same records. The search for
    /// differences begins there.
    pub near: Stamp,
    /// Whether the session compares, repairs or hands over.
    pub purpose: SessionPurpose,
}

/// The set sums of a node's partitions at a cutoff.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct HomeRoots {
    /// The checksum of each partition's record set.
    pub sums: BTreeMap<Home, SetSum>,
    /// The node's closed time, read before it computed the sums.
    pub closed: Stamp,
    /// The stable time of each partition, if the node knows it.
    pub stable: BTreeMap<Home, Stamp>,
    /// For each partition that the peer holds in full, the time up to which a joining owner must
    /// have exactly the peer's records. Set only in a peer's roots.
    pub settled: BTreeMap<Home, Stamp>,
}

/// A node's combined summary, at a cutoff, of the shared partitions that are not in transit.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct CombinedRoot {
    /// One checksum over the record sets of all these partitions.
    pub sum: SetSum,
    /// The node's closed time, read before it computed the sums.
    pub closed: Stamp,
    /// The earliest stable time of the partitions other than [`Home::GLOBAL`]. `None` if any of
    /// these times is unknown.
    pub stable: Option<Stamp>,
    /// The stable time of [`Home::GLOBAL`].
    pub global_stable: Option<Stamp>,
}

impl HomeRoots {
    /// Combines the partitions in `rest` into one summary.
    pub fn whole(&self, rest: &BTreeSet<Home>) -> CombinedRoot {
        let sum = rest
            .iter()
            .filter_map(|home| self.sums.get(home))
            .fold(SetSum::ZERO, |all, sum| all.plus(*sum));
        let others = rest.iter().filter(|home| **home != Home::GLOBAL);
        let stable = others
            .map(|home| self.stable.get(home).copied())
            .min()
            .flatten();
        CombinedRoot {
            sum,
            closed: self.closed,
            stable,
            global_stable: self.stable.get(&Home::GLOBAL).copied(),
        }
    }

    /// Returns each partition's sum, with its stable time as the peer knows it. Call this when the
    /// combined sums of `rest` were equal.
    pub fn same(&self, rest: &BTreeSet<Home>, theirs: &CombinedRoot) -> BTreeMap<Home, EqualHome> {
        let stable = |home| {
            if home == Home::GLOBAL {
                theirs.global_stable
            } else {
                theirs.stable
            }
        };
        let same = |home: &Home| {
            Some((
                *home,
                EqualHome {
                    sum: *self.sums.get(home)?,
                    stable: stable(*home),
                },
            ))
        };
        rest.iter().filter_map(same).collect()
    }
}

/// The result of a transfer of records in one direction.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct TransferResult {
    /// How many records the receiver has synced to disk.
    pub synced: u64,
    /// Number of synced records that the receiver already had.
    pub needless: u64,
    /// The records that the receiver still lacks.
    pub left: BTreeMap<Home, MissingRecords>,
}

/// An event for the session state machine.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Input {
    /// The roots of this node's partitions at the cutoff.
    OwnRoots(HomeRoots),
    /// The peer's combined root, and its roots of the separately compared partitions. Partitions
    /// that it cannot sum now are left out.
    PeerRoots(CombinedRoot, HomeRoots),
    /// The local store's response to `Output::AskBoth`.
    Own(SetAnswer),
    /// The peer's response to `Output::AskBoth`.
    Peer(SetAnswer),
    /// The sketch of this node's partitions; `None` if it is not available.
    OwnSketch(Option<SetSketch>),
    /// The next symbols of the peer's sketch; empty if that is not available.
    PeerSymbols(Vec<SketchSymbol>),
    /// A fetch is over: the records were stored here, or will not come.
    Fetched(TransferResult),
    /// The peer has stored the records sent to it, or has not accepted them.
    Given(TransferResult),
    /// The peer is unreachable, refused, or sent an invalid response; or something failed on this
    /// node.
    Failed,
}

/// An action that the caller performs for a session. Every request covers only records up to the
/// cutoff.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Output {
    /// Compute the set sums of these partitions on this node.
    ReadRoots(BTreeSet<Home>),
    /// Send the peer this combined root. Ask for the peer's own, and for its roots of the
    /// separately compared partitions.
    AskRoots(CombinedRoot),
    /// Send this request to the local store and to the peer.
    AskBoth(SetQuestion),
    /// Compute this node's sketch of a range of partitions.
    ReadSketch(HomeRange),
    /// Ask the peer for symbols of its sketch: the first one's position, and how many.
    AskSymbols(HomeRange, usize, usize),
    /// Fetch these records from the peer and merge them into the store.
    Fetch(Vec<WantedRecords>),
    /// Send these records to the peer, which stores them.
    Give(Vec<WantedRecords>),
    /// The sums of these partitions were equal on both nodes.
    Same {
        /// The sum and the stable time of each partition.
        homes: BTreeMap<Home, EqualHome>,
        /// The time that both nodes had closed before they computed the sums.
        closed: Stamp,
    },
    /// This node is in sync with the peer in these partitions: it has all records that the peer
    /// has.
    InSync(BTreeSet<Home>),
    /// The session is over; no output follows.
    Finished(SessionSummary),
}

/// The result of comparing records with one peer in an anti-entropy session.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct SessionSummary {
    /// The node whose records were compared with this node's.
    pub peer: NodeId,
    /// The stamp up to which records were compared.
    pub cutoff: Stamp,
    /// Whether the session ran to the end. If not, `homes` still has the partitions that it
    /// finished.
    pub complete: bool,
    /// Whether the peer sent a response that no correct node would send.
    pub is_contradicted: bool,
    /// The remaining difference in each fully compared partition. It is the default value if no
    /// record is missing.
    pub homes: BTreeMap<Home, HomeDifference>,
}

impl SessionSummary {
    /// The summary of a session that achieved nothing, or has yet to begin.
    pub fn of_none(peer: NodeId, cutoff: Stamp) -> Self {
        Self {
            peer,
            cutoff,
            complete: false,
            is_contradicted: false,
            homes: BTreeMap::new(),
        }
    }
}

/// The state machine of one anti-entropy session.
#[derive(Clone, Debug)]
pub struct SyncSession {
    /// The key of all sketches.
    key: SketchKey,
    terms: SessionTerms,
    summary: SessionSummary,
    own: HomeRoots,
    stage: SessionStage,
    /// Differing ranges that are yet to be examined.
    due: VecDeque<DifferingRange>,
    /// The range that is being examined.
    part: DifferingRange,
    /// The transfers in progress.
    moving: OpenTransfers,
    pass: u32,
    questions: u32,
    has_found: bool,
    has_moved: bool,
}

/// A range of partitions in which the two nodes differ.
#[derive(Clone, Copy, Debug)]
struct DifferingRange {
    range: HomeRange,
    method: SearchMethod,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum SearchMethod {
    /// Few records differ, about this many: use a sketch.
    Sketch(u64),
    /// Search the Merkle tree, because one node has this many more records and they may all lie in
    /// one time span.
    Tree(u64),
    /// Search the whole Merkle tree for differences, as a last resort.
    WholeTree,
}

#[derive(Clone, Debug)]
enum SessionStage {
    Roots,
    Descent(Box<MerkleDescent>, Option<SetAnswer>, Option<SetAnswer>),
    Sketch(Option<Box<SketchDecoding>>),
    /// Records are being transferred; the given action follows.
    Moving(NextAction),
    Done,
}

#[derive(Clone, Debug)]
enum NextAction {
    Descent(Box<MerkleDescent>),
    Part,
}

/// The transfers in progress, by direction.
#[derive(Clone, Copy, Debug, Default)]
struct OpenTransfers {
    fetching: bool,
    giving: bool,
}

impl SyncSession {
    /// Starts a session with `peer`. Sketches are computed with `key`.
    pub fn start(key: SketchKey, terms: SessionTerms, peer: NodeId, out: &mut Vec<Output>) -> Self {
        out.push(Output::ReadRoots(terms.shared.all()));
        Self {
            key,
            summary: SessionSummary::of_none(peer, terms.cutoff),
            terms,
            own: HomeRoots::default(),
            stage: SessionStage::Roots,
            due: VecDeque::new(),
            part: DifferingRange {
                range: HomeRange::ALL,
                method: SearchMethod::WholeTree,
            },
            moving: OpenTransfers::default(),
            pass: 1,
            questions: 0,
            has_found: false,
            has_moved: false,
        }
    }

    /// Handles one event and appends the resulting actions to `out`.
    pub fn handle(&mut self, input: Input, out: &mut Vec<Output>) {
        if matches!(self.stage, SessionStage::Done) {
            return;
        }
        if input == Input::Failed {
            return self.finish(false, out);
        }
        let before = out.len();
        if self.take(input, out).is_err() {
            self.summary.is_contradicted = true;
            return self.finish(false, out);
        }
        let asks = out.len() > before
            && matches!(
                out.last(),
                Some(Output::AskBoth(_) | Output::AskSymbols(..))
            );
        self.questions += u32::from(asks);
        if asks && self.questions > QUESTIONS_MAX {
            out.pop();
            self.summary.is_contradicted = !self.has_moved;
            self.finish(false, out);
        }
    }

    fn take(&mut self, input: Input, out: &mut Vec<Output>) -> Result<(), InvalidAnswer> {
        match (input, &mut self.stage) {
            (Input::OwnRoots(own), SessionStage::Roots) => {
                let is_whole = self
                    .terms
                    .shared
                    .rest
                    .iter()
                    .all(|home| own.sums.contains_key(home));
                if !is_whole {
                    self.finish(false, out); // the local index is being rebuilt
                    return Ok(());
                }
                out.push(Output::AskRoots(own.whole(&self.terms.shared.rest)));
                self.own = own;
            }
            (Input::PeerRoots(whole, apart), SessionStage::Roots) => {
                self.compare_roots(&whole, &apart, out)
            }
            (Input::Own(answer), SessionStage::Descent(_, own, _)) => {
                *own = Some(answer);
                self.descend(out)?;
            }
            (Input::Peer(answer), SessionStage::Descent(_, _, peer)) => {
                *peer = Some(answer);
                self.descend(out)?;
            }
            (Input::OwnSketch(own), SessionStage::Sketch(sketching)) => {
                let SearchMethod::Sketch(expected) = self.part.method else {
                    return Err(InvalidAnswer);
                };
                let Some(own) = own else {
                    self.go_down(SearchMethod::WholeTree, out);
                    return Ok(());
                };
                let began = SketchDecoding::new(self.key, own, expected);
                out.push(began.ask(self.part.range));
                *sketching = Some(Box::new(began));
            }
            (Input::PeerSymbols(symbols), SessionStage::Sketch(sketching)) => {
                let sketching = sketching.as_mut().ok_or(InvalidAnswer)?;
                match sketching.take(&symbols)? {
                    SketchOutcome::Open => out.push(sketching.ask(self.part.range)),
                    SketchOutcome::Found(found) => self.send(found, NextAction::Part, out),
                    SketchOutcome::TooMuch => {
                        #[cfg(feature = "planted")]
                        planted::reached(planted::Decision::SketchExceeded);
                        self.divide(out);
                    }
                    SketchOutcome::Unavailable => self.go_down(SearchMethod::WholeTree, out),
                }
            }
            (Input::Fetched(moved), SessionStage::Moving(_)) if self.moving.fetching => {
                self.moving.fetching = false;
                self.note(moved, |difference| &mut difference.missing_here);
                self.go_on(out);
            }
            (Input::Given(moved), SessionStage::Moving(_)) if self.moving.giving => {
                self.moving.giving = false;
                self.note(moved, |difference| &mut difference.missing_there);
                self.go_on(out);
            }
            _ => return Err(InvalidAnswer),
        }
        Ok(())
    }

    fn compare_roots(&mut self, theirs: &CombinedRoot, apart: &HomeRoots, out: &mut Vec<Output>) {
        let shared = &self.terms.shared;
        let mine = self.own.whole(&shared.rest);
        let closed = mine.closed.min(theirs.closed);
        let mut same = BTreeMap::new();
        let mut differing = Vec::new();
        if !shared.rest.is_empty() {
            if mine.sum == theirs.sum {
                same.extend(self.own.same(&shared.rest, theirs));
            } else {
                let more = mine.sum.count.abs_diff(theirs.sum.count);
                let method = if more >= MUCH {
                    SearchMethod::Tree(more)
                } else {
                    SearchMethod::Sketch(more)
                };
                differing.push(DifferingRange {
                    range: HomeRange::ALL,
                    method,
                });
            }
        }
        for home in &shared.apart {
            // Skip a partition that one of the nodes cannot sum now.
            let (Some(sum), Some(their)) = (self.own.sums.get(home), apart.sums.get(home)) else {
                continue;
            };
            if sum == their {
                same.insert(
                    *home,
                    EqualHome {
                        sum: *sum,
                        stable: apart.stable.get(home).copied(),
                    },
                );
            } else {
                if self.terms.purpose == SessionPurpose::Compare {
                    self.summary
                        .homes
                        .insert(*home, at_least(*sum, *their, self.terms.cutoff));
                }
                differing.push(DifferingRange {
                    range: HomeRange::only(*home),
                    method: SearchMethod::WholeTree,
                });
            }
        }
        if !same.is_empty() {
            let homes: BTreeSet<_> = same.keys().copied().collect();
            self.summary
                .homes
                .extend(homes.iter().map(|home| (*home, HomeDifference::default())));
            out.push(Output::Same {
                homes: same,
                closed,
            });
            out.push(Output::InSync(homes));
        }
        if differing.is_empty() || self.terms.purpose == SessionPurpose::Compare {
            return self.finish(true, out);
        }
        if self.pass == PASSES_MAX {
            // Partitions that still differ after a repair are left to the next session.
            let left = differing
                .iter()
                .flat_map(|part| self.terms.shared.within(part.range))
                .collect();
            self.meet(left, out);
            return self.finish(true, out);
        }
        self.due = differing.into();
        self.next_part(out);
    }

    /// Examines the next differing range. After the last one, it compares the sums again if
    /// something was repaired.
    fn next_part(&mut self, out: &mut Vec<Output>) {
        if let Some(part) = self.due.pop_front() {
            self.part = part;
            for home in self.terms.shared.within(part.range) {
                self.summary.homes.entry(home).or_default();
            }
            match part.method {
                SearchMethod::Sketch(_) => {
                    self.stage = SessionStage::Sketch(None);
                    out.push(Output::ReadSketch(part.range));
                }
                SearchMethod::Tree(_) | SearchMethod::WholeTree => self.go_down(part.method, out),
            }
        } else if self.has_moved && self.terms.purpose == SessionPurpose::Repair {
            self.pass += 1;
            self.stage = SessionStage::Roots;
            out.push(Output::ReadRoots(self.terms.shared.all()));
        } else {
            self.meet(self.summary.homes.keys().copied().collect(), out);
            // If only the sums differ, records were added or removed meanwhile, or the peer lies.
            self.finish(self.has_found, out);
        }
    }

    /// Reports each of `homes` as in sync if this node has all of the peer's records in it, even if
    /// the peer lacks some.
    fn meet(&mut self, homes: BTreeSet<Home>, out: &mut Vec<Output>) {
        let is_in_sync = |home: &Home| {
            self.summary
                .homes
                .get(home)
                .is_some_and(|difference| difference.missing_here.count() == 0)
        };
        let in_sync: BTreeSet<_> = homes.into_iter().filter(is_in_sync).collect();
        if !in_sync.is_empty() && self.terms.purpose == SessionPurpose::Repair {
            out.push(Output::InSync(in_sync));
        }
    }

    fn go_down(&mut self, method: SearchMethod, out: &mut Vec<Output>) {
        self.part.method = method;
        let is_thorough = method == SearchMethod::WholeTree;
        self.look(
            MerkleDescent::new(self.part.range, is_thorough, self.terms.near),
            out,
        );
    }

    /// Continues the Merkle tree comparison once both nodes have responded.
    fn descend(&mut self, out: &mut Vec<Output>) -> Result<(), InvalidAnswer> {
        if !matches!(self.stage, SessionStage::Descent(_, Some(_), Some(_))) {
            return Ok(());
        }
        if let SessionStage::Descent(mut descent, Some(own), Some(peer)) =
            std::mem::replace(&mut self.stage, SessionStage::Done)
        {
            descent.take(own, peer)?;
            self.look(*descent, out);
        }
        Ok(())
    }

    /// Takes the next step in the top-down comparison of the two nodes' Merkle trees.
    fn look(&mut self, mut descent: MerkleDescent, out: &mut Vec<Output>) {
        match descent.next() {
            DescentStep::Ask(question) => {
                out.push(Output::AskBoth(question));
                self.stage = SessionStage::Descent(Box::new(descent), None, None);
            }
            DescentStep::Pause => {
                let found = std::mem::take(&mut descent.found);
                self.send(found, NextAction::Descent(Box::new(descent)), out);
            }
            DescentStep::Done => self.send(descent.found, NextAction::Part, out),
            DescentStep::Scattered => {
                let SearchMethod::Tree(more) = self.part.method else {
                    return self.send(descent.found, NextAction::Part, out);
                };
                let in_pieces =
                    WantedRecords::total(descent.found.mine.iter().chain(&descent.found.theirs));
                let left = more.saturating_sub(in_pieces);
                let parts = left.div_ceil(PART_DIFFERENCES).max(1);
                self.line_up(usize::try_from(parts).unwrap_or(usize::MAX), left / parts);
                self.send(descent.found, NextAction::Part, out);
            }
        }
    }

    /// Splits the current range because its sketch could not be decoded. Smaller ranges have fewer
    /// differences.
    fn divide(&mut self, out: &mut Vec<Output>) {
        if self.terms.shared.within(self.part.range).len() < 2 {
            return self.go_down(SearchMethod::WholeTree, out);
        }
        self.line_up(PARTS, SYMBOLS_KEPT as u64 / (2 * PARTS as u64));
        self.next_part(out);
    }

    /// Queues the current range in `parts` parts, each with a sketch for about `expected`
    /// differences.
    fn line_up(&mut self, parts: usize, expected: u64) {
        let ranges = self.terms.shared.split(self.part.range, parts);
        let part = |range| DifferingRange {
            range,
            method: SearchMethod::Sketch(expected),
        };
        ranges
            .into_iter()
            .rev()
            .for_each(|range| self.due.push_front(part(range)));
    }

    /// Starts to transfer the records that were found, in the directions that the session's purpose
    /// allows.
    fn send(&mut self, found: OneSidedRecords, next: NextAction, out: &mut Vec<Output>) {
        let apart = self.terms.shared.apart_in(self.part.range);
        let (gives, fetches) = match (self.terms.purpose, apart) {
            (SessionPurpose::Repair, None) => (true, true),
            // No owner asks a mere copy of the global partition for the notes that it has taken.
            (SessionPurpose::Repair, Some(home)) => (home == Home::GLOBAL, true),
            (SessionPurpose::HandOver, _) => (true, false),
            (SessionPurpose::Compare, _) => (false, false),
        };
        self.has_found |= !found.is_empty();
        let OneSidedRecords { mine, theirs } = found;
        if let Some(home) = apart {
            let difference = self.summary.homes.entry(home).or_default();
            difference.missing_there.add_others(
                if gives {
                    0
                } else {
                    WantedRecords::total(&mine)
                },
                self.terms.cutoff,
            );
            difference.missing_here.add_others(
                if fetches {
                    0
                } else {
                    WantedRecords::total(&theirs)
                },
                self.terms.cutoff,
            );
        }
        self.moving = OpenTransfers {
            giving: gives && !mine.is_empty(),
            fetching: fetches && !theirs.is_empty(),
        };
        self.has_moved |= self.moving.giving || self.moving.fetching;
        out.extend(self.moving.giving.then_some(Output::Give(mine)));
        out.extend(self.moving.fetching.then_some(Output::Fetch(theirs)));
        self.stage = SessionStage::Moving(next);
        self.go_on(out);
    }

    /// Continues once no transfer is in progress.
    fn go_on(&mut self, out: &mut Vec<Output>) {
        if self.moving.fetching || self.moving.giving {
            return;
        }
        if let SessionStage::Moving(NextAction::Descent(descent)) =
            std::mem::replace(&mut self.stage, SessionStage::Done)
        {
            self.look(*descent, out);
        } else {
            self.next_part(out);
        }
    }

    fn note(
        &mut self,
        moved: TransferResult,
        of: impl Fn(&mut HomeDifference) -> &mut MissingRecords,
    ) {
        for (home, left) in moved.left {
            of(self.summary.homes.entry(home).or_default()).join(left);
        }
    }

    fn finish(&mut self, complete: bool, out: &mut Vec<Output>) {
        self.stage = SessionStage::Done;
        let mut homes = std::mem::take(&mut self.summary.homes);
        if !complete {
            let unfinished = self.terms.shared.within(self.part.range);
            homes.retain(|home, _| !unfinished.contains(home));
        }
        out.push(Output::Finished(SessionSummary {
            complete,
            homes,
            ..self.summary.clone()
        }));
    }
}

/// Derives a lower bound on the records that each node lacks from the differing sums of a
/// partition.
fn at_least(own: SetSum, peer: SetSum, cutoff: Stamp) -> HomeDifference {
    let here = peer.count.saturating_sub(own.count);
    let there = own.count.saturating_sub(peer.count);
    // Equal counts with different sums: each node lacks at least one record.
    let both = u64::from(own.count == peer.count);
    let mut difference = HomeDifference::default();
    difference.missing_here.add_others(here.max(both), cutoff);
    difference.missing_there.add_others(there.max(both), cutoff);
    difference
}
