//! One anti-entropy session with one peer: from a single sum over all homes down to the last
//! missing record.
//!
//! It sends no record that the peer is known to have. It ignores records stamped after its cutoff,
//! since they may still be in flight. It puts the same questions to the peer and to this node's own
//! store, and the peer keeps no state between them.
//!
//! Homes at rest are compared as one and repaired in both directions. Those in
//! [`SharedHomes::apart`] are compared one by one and repaired in one direction. If few records
//! seem to differ, a [sketch](model::sketch) finds them; if many do, the [Merkle tree](model::tree)
//! does. If a sketch does not suffice, the session tries sketches of fewer homes, and in the end
//! the tree of a single home.
//!
//! It makes one request at a time. The caller must provide each answer, or [`Input::Failed`].
//!
//! Invariants: it finishes exactly once; it reports a home as in sync ([`Output::InSync`]) only if
//! the sums were equal at the cutoff, or if this node has stored every record that only the peer
//! had; whatever a peer answers, the cost is at most a sketch per home and a bounded number of
//! questions about the peer's tree.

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
/// The number of parts that homes are split into if their sketch did not suffice.
const PARTS: usize = 16;
/// About how many differences one sketch should find.
const PART_DIFFERENCES: u64 = 400;
/// The most questions in one session; the next session does the rest. This also limits the work
/// that a lying peer can cause.
const QUESTIONS_MAX: u32 = 1_500;
/// How often one session compares the sums: the second time is to verify a repair.
const PASSES_MAX: u32 = 2;

/// The purpose of a session.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum SessionPurpose {
    /// Find out whether both nodes have the same records. None are sent. For a home that is
    /// compared by itself, the summary says how many more records one node has than the other.
    Compare,
    /// Make both sets the same. Of homes in [`SharedHomes::apart`], this node only fetches the
    /// records that it lacks; the peer does the same in its own sessions.
    Repair,
    /// Give the peer all records that this node has of homes in [`SharedHomes::apart`], as a former
    /// owner does with the owners. This never puts this node in sync with the peer.
    HandOver,
}

/// The scope and the purpose of a session.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct SessionTerms {
    /// The homes to compare.
    pub shared: SharedHomes,
    /// The cutoff: the last stamp that is compared. It lies slightly in the past, so that no write
    /// up to it is still in flight.
    pub cutoff: Stamp,
    /// Up to when both nodes are known to have had the same records. The search for differences
    /// begins there.
    pub near: Stamp,
    /// The purpose.
    pub purpose: SessionPurpose,
}

/// The sums of a node's homes at a cutoff.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct HomeRoots {
    /// The sum of each home.
    pub sums: BTreeMap<Home, SetSum>,
    /// The node's closed time before it summed its homes.
    pub closed: Stamp,
    /// The stable time of each home, if the node knows it.
    pub stable: BTreeMap<Home, Stamp>,
    /// Only from the peer, for homes that it holds in full: the time up to which a joining owner
    /// must have exactly the peer's records.
    pub settled: BTreeMap<Home, Stamp>,
}

/// A node's summary of all homes at rest together, at a cutoff.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct CombinedRoot {
    /// The sum of their sets.
    pub sum: SetSum,
    /// The node's closed time before it summed its homes.
    pub closed: Stamp,
    /// The earliest stable time among them, [`Home::GLOBAL`] aside. `None` if the node does not
    /// know the stable time of each.
    pub stable: Option<Stamp>,
    /// The stable time of [`Home::GLOBAL`].
    pub global_stable: Option<Stamp>,
}

impl HomeRoots {
    /// The summary of the homes in `rest`, taken together.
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

    /// For homes whose combined sum was equal: the sum of each home, and its stable time as the
    /// peer knows it.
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
    /// How many of these the receiver had before.
    pub needless: u64,
    /// The records that the receiver still lacks.
    pub left: BTreeMap<Home, MissingRecords>,
}

/// What has happened to a session.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Input {
    /// The roots of this node's homes at the cutoff.
    OwnRoots(HomeRoots),
    /// The peer's summary of the homes at rest, and its roots of the others. Homes that it cannot
    /// sum now are left out.
    PeerRoots(CombinedRoot, HomeRoots),
    /// This node's answer to a question put to both.
    Own(SetAnswer),
    /// The peer's answer to that question.
    Peer(SetAnswer),
    /// The sketch of this node's homes; `None` if it is not available.
    OwnSketch(Option<SetSketch>),
    /// The next symbols of the peer's sketch; empty if that is not available.
    PeerSymbols(Vec<SketchSymbol>),
    /// A fetch is over: the records were stored here, or will not come.
    Fetched(TransferResult),
    /// The peer has stored the records sent to it, or has not accepted them.
    Given(TransferResult),
    /// The peer is unreachable, refused, or sent an invalid answer; or something failed on this
    /// node.
    Failed,
}

/// What a session asks the outside world to do. Every request concerns only records up to the
/// cutoff.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Output {
    /// Sum this node's homes.
    ReadRoots(BTreeSet<Home>),
    /// Send the peer this summary of the homes at rest. Ask for the peer's own, and for its roots
    /// of the other homes.
    AskRoots(CombinedRoot),
    /// Put this question to this node's own store and to the peer.
    AskBoth(SetQuestion),
    /// Compute the sketch of a range of this node's homes.
    ReadSketch(HomeRange),
    /// Ask the peer for symbols of its sketch: the first one's position, and how many.
    AskSymbols(HomeRange, usize, usize),
    /// Fetch these records from the peer and merge them into the store.
    Fetch(Vec<WantedRecords>),
    /// Send these records to the peer, which stores them.
    Give(Vec<WantedRecords>),
    /// The sums of these homes were equal.
    Same {
        /// The sum and the stable time of each home.
        homes: BTreeMap<Home, EqualHome>,
        /// The time that both nodes had closed before they summed their homes.
        closed: Stamp,
    },
    /// This node is in sync with the peer in these homes: it has all records that the peer has.
    InSync(BTreeSet<Home>),
    /// The session is over; no output follows.
    Finished(SessionSummary),
}

/// The result of a session.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct SessionSummary {
    /// The peer.
    pub peer: NodeId,
    /// The cutoff of the comparison.
    pub cutoff: Stamp,
    /// Whether the session ran to the end. If not, `homes` still has the homes that it finished.
    pub complete: bool,
    /// Whether the peer sent an answer that no honest node sends.
    pub is_contradicted: bool,
    /// The homes that were compared to the end. A home without missing records has the default
    /// value.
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

/// The state machine of one session. See the module.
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

/// A range of homes that differ.
#[derive(Clone, Copy, Debug)]
struct DifferingRange {
    range: HomeRange,
    method: SearchMethod,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum SearchMethod {
    /// Few records differ, about this many: use a sketch.
    Sketch(u64),
    /// One node has this many more elements, which may lie in one time span: search the tree.
    Tree(u64),
    /// Search the whole tree, since nothing else is left to try.
    WholeTree,
}

#[derive(Clone, Debug)]
enum SessionStage {
    Roots,
    Descent(Box<MerkleDescent>, Option<SetAnswer>, Option<SetAnswer>),
    Sketch(Option<Box<SketchDecoding>>),
    /// Records are being transferred. The action comes next.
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

    /// Takes one step.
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
                    self.finish(false, out); // its index is being rebuilt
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
            // A home that one of the nodes cannot sum now is not compared.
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
            // Homes that still differ after a repair are left to the next session.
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

    /// Reports those of `homes` as in sync in which this node lacks no record of the peer, even if
    /// it has more records than the peer.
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

    /// Continues a descent once both nodes have answered.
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

    /// Takes the next step of a descent.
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

    /// Splits the current range, since its sketch did not suffice. Sketches of its parts may.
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
            (SessionPurpose::Repair, Some(_)) => (false, true),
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

/// The least that two nodes lack of a home in which they differ, by its sums at a cutoff.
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
