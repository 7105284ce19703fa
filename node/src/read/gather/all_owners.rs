//! Reads from every owner and from all hints (`consistency=all`), and sends owners the records that
//! they lack.

use crate::read::gather::ClaimGatherer;
use crate::read::gather::ask::{AskError, ScanAnswer};
use crate::read::gather::merge::UnitedAnswers;
use crate::read::gather::owners::{ATTEMPTS_MAX, GatheredAnswers, input_of};
use ::cluster::placement::homes;
use ::cluster::replication::read::Input;
use ::cluster::replication::read::all::{self, ReadAll};
use ::cluster::{Millis, NodeId, TableEpoch};
use api::database::ReadError;
use futures_util::StreamExt;
use futures_util::stream::FuturesUnordered;
use model::{Home, QuestionSelector};
use node_transport::rpc::CallError;
use proto::ScanRequest;
use std::collections::BTreeMap;
use std::sync::Arc;
use storage::stored::StoredRecord;

/// Reads from every owner and every node that may hold a hint, and repairs their differences.
pub(super) async fn from_all(
    gatherer: &Arc<ClaimGatherer>,
    home: Option<Home>,
    request: ScanRequest,
) -> Result<GatheredAnswers, ReadError> {
    let request = match home {
        Some(home) => ScanRequest {
            homes: [home].into_iter().collect(),
            ..request
        },
        None => request,
    };
    // Two kinds of scan must be repeated after a repair. In a scan by origin, a node that lacks an
    // agent's claim omits the whole question, with other agents' claims on it. A node that lacks a
    // retraction omits the records that undo it.
    let is_by_origin = matches!(
        request.selector,
        proto::ScanSelector::Indexed(QuestionSelector::Origin(_))
    );
    let is_retraction = |record: &StoredRecord| record.retraction().is_some();
    let mut is_first = true;
    for _ in 0..ATTEMPTS_MAX {
        let table = gatherer
            .node
            .table()
            .ok_or_else(|| gatherer.node.no_cluster())?;
        let answers = match ask_all(gatherer, &request).await? {
            Ok(answers) => answers,
            Err(epoch) => {
                gatherer.node.refetch(epoch, None).await;
                continue;
            }
        };
        // If the table changed, it is unclear which responses came from owners.
        if gatherer.node.epoch() != table.epoch() {
            continue;
        }
        let readers = |home| table.readers(home).count();
        let copies = home.map_or_else(|| homes().map(readers).min().unwrap_or(0), readers);
        let copies = u16::try_from(copies).unwrap_or(u16::MAX);
        let gathered = ClaimGatherer::gathered(answers, &request, copies, Some(&table));
        let unmended = repair(gatherer, &gathered.united, table.epoch()).await;
        let mut repaired = gathered.united.repairs.values().flatten();
        let is_partial = repaired.any(|record| is_by_origin || is_retraction(record));
        if std::mem::take(&mut is_first) && is_partial {
            if unmended.is_empty() {
                continue;
            }
            return Err(ReadError::Unavailable {
                who: unmended.join(", "),
                retry_after_s: 1,
            });
        }
        // Every node that may hold a record was asked just now.
        return Ok(GatheredAnswers {
            freshness_ms: Some(0),
            ..gathered
        });
    }
    Err(ReadError::Overloaded)
}

/// Scans every node, hints first: a hint that was delivered before that scan is at its owners by
/// the time they are scanned. The inner error is a newer placement epoch, under which to retry.
pub(super) async fn ask_all(
    gatherer: &Arc<ClaimGatherer>,
    request: &ScanRequest,
) -> Result<Result<Vec<(NodeId, ScanAnswer)>, ::cluster::TableEpoch>, ReadError> {
    let reply_by = gatherer.node.now() + Millis::from(gatherer.node.settings.read_deadline);
    let mut answers = Vec::new();
    for hints in [true, false] {
        #[cfg(feature = "planted")]
        if hints && planted::is(planted::PlantedBug::HintsLeftOutOfAll) {
            continue;
        }
        match ask_members(
            gatherer,
            &ScanRequest {
                hints,
                ..request.clone()
            },
            reply_by,
        )
        .await?
        {
            Ok(received) => answers.extend(received),
            Err(epoch) => return Ok(Err(epoch)),
        }
    }
    Ok(Ok(answers))
}

pub(super) async fn ask_members(
    gatherer: &Arc<ClaimGatherer>,
    request: &ScanRequest,
    reply_by: Millis,
) -> Result<Result<Vec<(NodeId, ScanAnswer)>, ::cluster::TableEpoch>, ReadError> {
    let mut out = Vec::new();
    let mut calls = FuturesUnordered::new();
    let mut answers = Vec::new();
    let now = gatherer.node.now();
    let mut refused = BTreeMap::new();
    let mut machine = ReadAll::start(&gatherer.node.member_ids(), reply_by - now, now, &mut out);
    loop {
        for output in out.drain(..) {
            match output {
                all::Output::Ask(node) => {
                    let this = Arc::clone(gatherer);
                    let request = request.clone();
                    calls.push(async move { (node, this.scan_at(node, request).await) });
                }
                all::Output::Refetch(epoch) => return Ok(Err(epoch)),
                all::Output::Reply(Ok(())) => return Ok(Ok(answers)),
                all::Output::Reply(Err(silent)) => {
                    let name = |node: &NodeId| match refused.get(node) {
                        Some(why) => format!("node {node} ({why})"),
                        None => format!("node {node}"),
                    };
                    let names: Vec<_> = silent.iter().map(name).collect();
                    return Err(ReadError::Unavailable {
                        who: names.join(", "),
                        retry_after_s: 1,
                    });
                }
            }
        }
        let input = tokio::select! {
            biased;
            Some((node, answer)) = calls.next() => match answer {
                Ok(answer) => {
                    answers.push((node, answer));
                    Input::Answered(node)
                }
                Err(error) => {
                    let input = input_of(node, &error);
                    match error {
                        AskError::Call(CallError::Refused(why)) => {
                            drop(refused.insert(node, why));
                        }
                        AskError::Own(why) => drop(refused.insert(node, why.to_string())),
                        AskError::Call(_) => {}
                    }
                    input
                }
            },
            () = gatherer.node.sleep_until(machine.wake_at()) => Input::Tick,
        };
        machine.handle(input, gatherer.node.now(), &mut out);
    }
}

/// Read repair: sends each owner under `epoch` the records that it lacks. Returns the owners that
/// did not accept them all, which are left to anti-entropy.
pub(super) async fn repair(
    gatherer: &ClaimGatherer,
    united: &UnitedAnswers,
    epoch: TableEpoch,
) -> Vec<String> {
    let repair = |(node, records): (&NodeId, &Vec<StoredRecord>)| {
        let node = *node;
        let records = records.clone();
        async move {
            (
                node,
                gatherer.replica.hand_over(node, epoch, &records).await,
            )
        }
    };
    let mut calls: FuturesUnordered<_> = united.repairs.iter().map(repair).collect();
    let mut unmended = Vec::new();
    while let Some((node, taken)) = calls.next().await {
        unmended.extend((!taken).then(|| format!("node {node}")));
    }
    unmended
}
