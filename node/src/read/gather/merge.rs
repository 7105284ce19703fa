//! Merges the scan results of several nodes, so that each record appears once.
//!
//! This module makes no RPCs. For each id it keeps the smaller stamp and the bytewise smaller list
//! of signatures, as every store does.

use ::cluster::NodeId;
use ::cluster::anti_entropy::SetElement;
use ::cluster::replication::read::all::repairs;
use model::lens::VotePoll;
use model::set::SetLeaf;
use model::{Home, Question, RecordId, Stamp};
use resolve::scan::linked_authors::LinkedAuthors;
use resolve::scan::{ScanResult, ScannedQuestion, ScannedRecord};
use std::collections::{BTreeMap, BTreeSet};
use storage::reference::ReferenceAnchor;
use storage::stored::StoredRecord;

/// One node's scan result.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) struct NodeAnswer {
    pub(crate) node: NodeId,
    pub(crate) scanned: ScanResult,
}

/// The merged scan results of several nodes.
#[derive(Debug, Default, PartialEq, Eq)]
pub(crate) struct UnitedAnswers {
    /// The questions in ascending order, up to the point that every node's scan reached.
    pub(crate) found: Vec<ScannedQuestion>,
    /// The last question that every node's scan covered. `None` if no more can follow.
    pub(crate) looked_to: Option<Question>,
    /// The records to send to each owner that lacks them, or has a different stamp or signatures.
    pub(crate) repairs: BTreeMap<NodeId, Vec<StoredRecord>>,
}

/// The records on one question, by the node that returned them.
#[derive(Debug, Default)]
struct UnitedQuestion {
    claims: BTreeMap<NodeId, Vec<ScannedRecord>>,
    damaged: BTreeMap<NodeId, String>,
    polls: BTreeMap<RecordId, VotePoll>,
    left_out: u64,
}

impl UnitedQuestion {
    /// Attaches the `loose` votes and retractions (returned without a question) that refer to this
    /// question's records, transitively.
    fn join(&mut self, loose: &BTreeMap<ReferenceAnchor, Vec<(NodeId, StoredRecord)>>) {
        let records = self.claims.values().flatten();
        let mut new: BTreeSet<_> = records.map(|held| held.record.id()).collect();
        let mut known = new.clone();
        while !new.is_empty() {
            let about = new.iter().filter_map(|id| loose.get(&id.into())).flatten();
            let about: Vec<_> = about.cloned().collect();
            new = about.iter().map(|(_, record)| record.id()).collect();
            new.retain(|id| known.insert(*id));
            for (node, record) in about {
                let held = ScannedRecord { record, hint: true };
                self.claims.entry(node).or_default().push(held);
            }
        }
    }
}

/// The time bounds of a read: its `as_of` and its stable time.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) struct AnswerReach {
    /// Records stamped after this time are excluded.
    pub(crate) as_of: Stamp,
    /// The lowest stable time of the owners; `None` if any of them does not know its own.
    pub(crate) stable_at: Option<Stamp>,
}

impl AnswerReach {
    /// Adjusts the stamp of a record held by a non-owner. Owners accept no new record at or below
    /// the stable time, so such a stamp moves just above it. Returns `None` if that is after
    /// `as_of`.
    fn loose(self, record: StoredRecord) -> Option<StoredRecord> {
        let Some(stable) = self.stable_at.filter(|stable| record.stamp() <= *stable) else {
            return Some(record);
        };
        let later = stable.next().filter(|later| *later <= self.as_of)?;
        Some(record.with_stamp(later))
    }
}

/// Merges the first `limit` questions of the nodes' scan results. `owners` returns the nodes that
/// should hold all claims of a partition, or `None` if only owners were asked, which disables read
/// repair.
pub(crate) fn unite(
    received: Vec<NodeAnswer>,
    limit: usize,
    reach: AnswerReach,
    owners: impl Fn(Home) -> Option<Vec<NodeId>>,
) -> UnitedAnswers {
    let looked_to = received
        .iter()
        .filter_map(|received| received.scanned.looked_to.clone())
        .min();
    let mut questions: BTreeMap<Question, UnitedQuestion> = BTreeMap::new();
    let mut loose: BTreeMap<ReferenceAnchor, Vec<(NodeId, StoredRecord)>> = BTreeMap::new();
    for NodeAnswer { node, scanned } in received {
        for record in scanned.loose {
            let targets = record.references();
            targets.iter().for_each(|target| {
                loose
                    .entry(target.to)
                    .or_default()
                    .push((node, record.clone()))
            });
        }
        for ScannedQuestion {
            question,
            claims,
            damaged,
            polls,
            left_out,
            ..
        } in scanned.found
        {
            if looked_to.as_ref().is_some_and(|end| question > *end) {
                continue; // not every node scanned this far
            }
            let gathered = questions.entry(question).or_default();
            // A node responds twice: for its hints, and for its own partitions.
            gathered.claims.entry(node).or_default().extend(claims);
            damaged.map(|position| gathered.damaged.insert(node, position));
            gathered.polls.extend(polls);
            gathered.left_out = gathered.left_out.max(left_out);
        }
    }
    let mut united = UnitedAnswers {
        looked_to,
        ..UnitedAnswers::default()
    };
    for (question, mut gathered) in questions {
        if united.found.len() == limit {
            united.looked_to = united.found.last().map(|found| found.question.clone());
            break;
        }
        gathered.join(&loose);
        let owners = owners(Home::of(&question.subject));
        // An owner does not lack the claims that it left out of its answer.
        if let Some(owners) = owners.as_ref().filter(|_| gathered.left_out == 0) {
            united.repair(&gathered.claims, owners);
        }
        let owners = owners.unwrap_or_else(|| gathered.claims.keys().copied().collect());
        united.add(question, gathered, reach, &owners);
    }
    united
}

impl UnitedAnswers {
    /// Keeps the first `limit` questions and, if any were dropped, records where the result now
    /// ends.
    pub(crate) fn cut(&mut self, limit: u32) {
        if self.found.len() > limit as usize {
            self.found.truncate(limit as usize);
            self.looked_to = self.found.last().map(|last| last.question.clone());
        }
    }

    fn add(
        &mut self,
        question: Question,
        gathered: UnitedQuestion,
        reach: AnswerReach,
        owners: &[NodeId],
    ) {
        let UnitedQuestion {
            claims,
            damaged,
            polls,
            left_out,
        } = gathered;
        // One owner without damage makes up for the damaged ones.
        let is_whole = owners
            .iter()
            .any(|owner| claims.contains_key(owner) && !damaged.contains_key(owner));
        let damaged = damaged.into_values().next().filter(|_| !is_whole);
        let mut best: BTreeMap<RecordId, StoredRecord> = BTreeMap::new();
        for (node, ScannedRecord { record, hint }) in claims
            .into_iter()
            .flat_map(|(node, held)| held.into_iter().map(move |held| (node, held)))
        {
            let is_owners = !hint && owners.contains(&node);
            let Some(record) = (if is_owners {
                Some(record)
            } else {
                reach.loose(record)
            }) else {
                continue;
            };
            let record = match best.remove(&record.id()) {
                Some(other) => better(other, record),
                None => record,
            };
            best.insert(record.id(), record);
        }
        let claims = best
            .into_values()
            .map(|record| ScannedRecord {
                record,
                hint: false,
            })
            .collect();
        self.found.push(ScannedQuestion {
            companions: Vec::new(),
            linked_authors: LinkedAuthors::default(),
            question,
            claims,
            damaged,
            polls,
            left_out,
        });
    }

    fn repair(&mut self, claims: &BTreeMap<NodeId, Vec<ScannedRecord>>, owners: &[NodeId]) {
        let element = |held: &ScannedRecord| element(&held.record);
        let owned = |held: &&ScannedRecord| !held.hint;
        let mut held: BTreeMap<NodeId, BTreeSet<SetElement>> = claims
            .iter()
            .map(|(node, claims)| (*node, claims.iter().filter(owned).map(element).collect()))
            .collect();
        // A non-owner's hint can be the source of a repair, but its holder needs no repair.
        for (node, claims) in claims.iter().filter(|(node, _)| !owners.contains(node)) {
            held.entry(*node)
                .or_default()
                .extend(claims.iter().map(element));
        }
        for repair in repairs(owners, &held) {
            let of_holder = claims.get(&repair.from).into_iter().flatten();
            let form = of_holder
                .map(|held| &held.record)
                .find(|record| element_is(record, repair.id, repair.leaf));
            self.repairs
                .entry(repair.to)
                .or_default()
                .extend(form.cloned());
        }
    }
}

/// Merges two copies of a record, keeping the smaller stamp and the smaller signatures.
fn better(one: StoredRecord, other: StoredRecord) -> StoredRecord {
    let stamp = one.stamp().min(other.stamp());
    let smaller = if other.signatures() < one.signatures() {
        other
    } else {
        one
    };
    smaller.with_stamp(stamp)
}

fn element(record: &StoredRecord) -> SetElement {
    SetElement {
        stamp: record.stamp(),
        id: record.id(),
        leaf: leaf(record),
    }
}

fn element_is(record: &StoredRecord, id: RecordId, leaf_wanted: SetLeaf) -> bool {
    record.id() == id && leaf(record) == leaf_wanted
}

fn leaf(record: &StoredRecord) -> SetLeaf {
    let stamp: Stamp = record.stamp();
    SetLeaf::of(&record.id(), stamp, &record.signatures_digest())
}

#[cfg(test)]
mod tests {
    use crate::read::gather::merge::*;
    use model::record::{Predicate, Subject};
    use proptest::prelude::*;
    use resolve::fixture::{WrittenChange, record};
    use storage::log;

    const OWNERS: [NodeId; 2] = [NodeId(1), NodeId(2)];
    /// A stand-in that keeps hints for the owners.
    const OTHER: NodeId = NodeId(3);
    const REACH: AnswerReach = AnswerReach {
        as_of: Stamp::MAX,
        stable_at: None,
    };

    /// Generates a claim, a vote or a retraction.
    fn written() -> impl Strategy<Value = WrittenChange> {
        let author = 0..4_u8;
        let back = 0..4_usize;
        let claim = |(author, value)| WrittenChange::Claim {
            author,
            subject: 0,
            value,
            rests: false,
            of_epoch: false,
            follows: false,
        };
        prop_oneof![
            2 => (author.clone(), 0..4_u8).prop_map(claim),
            1 => (author.clone(), back.clone())
                .prop_map(|(author, back)| WrittenChange::Vote { author, back }),
            1 => (author, back)
                .prop_map(|(author, back)| WrittenChange::Retraction { author, back }),
        ]
    }

    /// Builds the stored form of a generated write. `claims` lists the earlier records that it may
    /// target.
    fn stored(
        number: usize,
        written: WrittenChange,
        claims: &mut Vec<(RecordId, usize)>,
    ) -> Option<StoredRecord> {
        let record = record(written, number, claims)?;
        if record.body().vote().is_none() {
            claims.push((record.id(), 0)); // retractions are retracted, too
        }
        let (kind, archive) = storage::stored::encode(record.envelope()).unwrap();
        let home = Home::of(&question().subject);
        let stamp = Stamp::new(1_000 + number as u64, 0).unwrap();
        let frame = log::RecordFrame {
            home,
            stamp,
            kind,
            id: record.id(),
            archive: &archive,
        };
        StoredRecord::new(&frame, stamp)
    }

    fn question() -> Question {
        Question {
            subject: Subject::new("a://one").unwrap(),
            predicate: Predicate::new("is").unwrap(),
        }
    }

    fn received(node: NodeId, records: Vec<StoredRecord>) -> NodeAnswer {
        let hint = node == OTHER;
        // A node that holds a vote as a hint does not know its question.
        let (claims, loose) = records
            .into_iter()
            .partition(|record| !hint || record.assertion().is_some());
        let claims = Vec::into_iter(claims)
            .map(|record| ScannedRecord { record, hint })
            .collect();
        let found = vec![ScannedQuestion {
            question: question(),
            claims,
            damaged: None,
            polls: BTreeMap::new(),
            left_out: 0,
            companions: Vec::new(),
            linked_authors: LinkedAuthors::default(),
        }];
        NodeAnswer {
            node,
            scanned: ScanResult {
                found,
                loose,
                ..ScanResult::default()
            },
        }
    }

    proptest! {
        /// A lens sees only the merged records, so its answer is also independent of how they are
        /// spread over replicas and hints.
        #[test]
        fn a_merge_is_the_same_however_records_are_split_over_replicas(
            written in prop::collection::vec((written(), 1..8_u8, any::<bool>()), 1..20),
        ) {
            let mut claims = Vec::new();
            let dealt = (0..).zip(&written).filter_map(|(number, (written, holders, is_late))| {
                Some((stored(number, *written, &mut claims)?, (*holders, *is_late)))
            });
            let dealt: Vec<_> = dealt.collect();
            let all: Vec<_> = dealt.iter().map(|(record, _)| record.clone()).collect();
            let held = |place: usize| {
                let of = dealt.iter().filter(|(_, (holders, _))| holders >> place & 1 == 1);
                let form = |(record, (holders, is_late)): &(StoredRecord, (u8, bool))| {
                    // The first holder has the original stamp; the others may have a later one.
                    let is_first = holders.trailing_zeros() as usize == place;
                    let later = Stamp::new(5_000, 0).unwrap();
                    record.clone().with_stamp(if *is_late && !is_first {
                        later
                    } else {
                        record.stamp()
                    })
                };
                of.map(form).collect::<Vec<_>>()
            };
            let nodes = OWNERS.into_iter().chain([OTHER]).enumerate();
            let mut parts: Vec<_> = nodes
                .map(|(place, node)| received(node, held(place)))
                .collect();
            let whole = unite(vec![received(OWNERS[0], all.clone())], 1, REACH, |_| {
                Some(OWNERS.to_vec())
            })
            .found;
            prop_assert_eq!(whole[0].claims.len(), all.len());
            let owners = |_| Some(OWNERS.to_vec());
            prop_assert_eq!(&unite(parts.clone(), 1, REACH, owners).found, &whole);
            parts.reverse();
            prop_assert_eq!(&unite(parts, 1, REACH, owners).found, &whole);
        }
    }
}
