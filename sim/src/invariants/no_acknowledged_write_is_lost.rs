//! No acknowledged record is lost.
//!
//! Every record for which a client got 200 or 201 is at the end on the disk of a node that stays,
//! at least as a hint. `GET /v1/records/{id}` returns it byte for byte as a client sent it. Every
//! node that has the record is asked for it. A node that lacks a record has to get it from another
//! node, and is asked for one in [`ONE_IN`] of them.
//!
//! A record that was not acknowledged may exist or not. If a body was signed twice, either envelope
//! is accepted here: the owners decide which one stays.
//!
//! The recovery point objective is zero records, since a write is acknowledged only after
//! `fdatasync`.

use super::{Invariant, InvariantVerdict, UnreadableLog};
use crate::client::{HttpAnswer, HttpRequest, NoAnswer};
use crate::history::WrittenRecord;
use crate::run::{RunFailure, SimRun};
use api_types::json::envelope_json;
use model::RecordId;
use std::collections::{BTreeMap, BTreeSet};
use storage::store::IdLookup;

/// How many records are requested at once.
const QUESTIONS_AT_ONCE: usize = 256;
/// Sampling rate of the final read check. Through each node's API, it reads every record on that
/// node's disk, plus one in this many of the other records.
const ONE_IN: usize = 4;
/// Maximum lost records listed in a failure message.
const NAMED_MAX: usize = 3;

/// Checks that every acknowledged record is still on a disk, and readable through the API.
#[derive(Debug, Default)]
pub struct NoAcknowledgedWriteIsLost;

impl Invariant for NoAcknowledgedWriteIsLost {
    fn name(&self) -> &'static str {
        "no_acknowledged_write_is_lost"
    }

    fn check(&mut self, run: &mut SimRun) -> Result<InvariantVerdict, RunFailure> {
        let writes = run.cluster.history().acknowledged(0);
        let sent = sent(&run.cluster.history().snapshot());
        let holders = match holders(run, &writes) {
            Ok(holders) => holders,
            Err(unreadable) => return Ok(Err(unreadable.to_string())),
        };
        let mut lost = BTreeMap::new();
        for (number, (write, RecordHolders { nodes, found })) in
            writes.iter().zip(&holders).enumerate()
        {
            if nodes.is_empty() {
                lost.insert(
                    number,
                    format!("on the disks {} is {}", write.record.id(), found.join(", ")),
                );
            }
        }
        for node in run.staying() {
            let is_asked = |(number, holders): &(usize, &RecordHolders)| {
                holders.nodes.contains(&node) || (number + node) % ONE_IN == 0
            };
            let asked: Vec<_> = holders
                .iter()
                .enumerate()
                .filter(is_asked)
                .map(|(number, _)| number)
                .collect();
            for some in asked.chunks(QUESTIONS_AT_ONCE) {
                let some: Vec<_> = some
                    .iter()
                    .filter_map(|number| Some((*number, writes.get(*number)?)))
                    .collect();
                let ask = |(_, write): &(usize, &WrittenRecord)| {
                    (
                        node,
                        HttpRequest::get(format!("/v1/records/{}", write.record.id())),
                    )
                };
                let answers = run.ask_all(some.iter().map(ask).collect())?;
                for ((number, write), answer) in some.into_iter().zip(answers) {
                    if let Err(found) = returns(write, &sent, answer) {
                        lost.insert(
                            number,
                            format!("node {node} was asked for {}: {found}", write.record.id()),
                        );
                    }
                }
            }
        }
        run.figures.lost += u64::try_from(lost.len()).unwrap_or(u64::MAX);
        let named: Vec<_> = lost.values().take(NAMED_MAX).map(String::as_str).collect();
        Ok(if lost.is_empty() {
            Ok(())
        } else {
            Err(format!(
                "{} of {} acknowledged records are lost: {}",
                lost.len(),
                writes.len(),
                named.join("; ")
            ))
        })
    }
}

/// The envelopes that clients sent, as JSON, by the ids of their records.
fn sent(writes: &[WrittenRecord]) -> BTreeMap<RecordId, BTreeSet<Vec<u8>>> {
    let mut sent = BTreeMap::<_, BTreeSet<_>>::new();
    for write in writes {
        sent.entry(write.record.id())
            .or_default()
            .insert(envelope_json(write.record.envelope()));
    }
    sent
}

/// Checks that the answer is the record that was written. The error says what it is instead.
fn returns(
    write: &WrittenRecord,
    sent: &BTreeMap<RecordId, BTreeSet<Vec<u8>>>,
    answer: Result<HttpAnswer, NoAnswer>,
) -> Result<(), String> {
    let answer = answer.map_err(|lost| lost.to_string())?;
    match answer.status {
        200 if sent
            .get(&write.record.id())
            .is_some_and(|sent| sent.contains(&answer.body)) =>
        {
            Ok(())
        }
        200 => Err(format!("another record: {}", answer.text())),
        status => Err(format!(
            "{status} {}",
            answer.json().get("code").unwrap_or_default()
        )),
    }
}

/// The nodes that have a record on their disks.
struct RecordHolders {
    /// The indices of the simulated nodes that have the record.
    nodes: BTreeSet<usize>,
    /// The state of the record on each disk, for error messages.
    found: Vec<&'static str>,
}

/// For each written record, the remaining nodes that have it on disk.
fn holders(run: &SimRun, writes: &[WrittenRecord]) -> Result<Vec<RecordHolders>, UnreadableLog> {
    let disks = run
        .staying()
        .into_iter()
        .map(|node| Ok((node, run.cluster.on_disk(node)?)));
    let disks = disks.collect::<Result<Vec<_>, _>>()?;
    let of = |write: &WrittenRecord| {
        let mut holders = RecordHolders {
            nodes: BTreeSet::new(),
            found: Vec::new(),
        };
        for (node, disk) in &disks {
            holders.found.push(match disk.get(&write.record.id())? {
                IdLookup::Found(_) => {
                    holders.nodes.insert(*node);
                    "found"
                }
                IdLookup::Absent if disk.hint(&write.record.id())? => {
                    holders.nodes.insert(*node);
                    "kept as a hint"
                }
                IdLookup::Absent => "absent",
                IdLookup::Damaged(_) => "damaged",
                IdLookup::Erased(_) => "erased",
            });
        }
        Ok(holders)
    };
    writes.iter().map(of).collect()
}
