//! Checks, through the public read API only, that every acknowledged claim is still stored.
//!
//! Each claim is fetched by its id, and the id is recomputed from the response.

use super::history::AcknowledgedClaim;
use host::stop::StopRequest;
use model::{RecordId, canonical};
use serde_json::Value;
use std::collections::BTreeSet;
use std::time::Duration;
use stemedb_client::NodeClient;
use terminal::failure::CommandFailure;

/// Number of rounds of asking every node for a claim before it counts as unanswered.
const ROUNDS_MAX: u32 = 5;
/// Pause before asking all nodes again when claims could not be read back.
const REST: Duration = Duration::from_millis(300);

/// Maximum number of pages read when counting claims.
const PAGES_MAX: usize = 1_000;

/// The result of reading back the acknowledged claims.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct CheckedClaims {
    /// Number of claims that were read back intact.
    pub found: usize,
    /// Claims that a node reports as missing, or returns with different content.
    pub lost: Vec<RecordId>,
    /// Claims that could not be checked, because no node responded.
    pub unanswered: Vec<RecordId>,
}

/// The result of asking one node for a claim.
enum ClaimAnswer {
    Found,
    Lost,
    None,
}

/// Reads every claim back, rotating among `clients`, and reports the number done to `shown`. After
/// a stop request, the remaining claims count as unanswered.
pub fn read_back(
    acknowledged: &[AcknowledgedClaim],
    clients: &[NodeClient],
    stop: &StopRequest,
    mut shown: impl FnMut(usize),
) -> CheckedClaims {
    let mut checked = CheckedClaims::default();
    for (number, claim) in acknowledged.iter().enumerate() {
        match ask_around(claim, clients, number, stop) {
            ClaimAnswer::Found => checked.found += 1,
            ClaimAnswer::Lost => checked.lost.push(claim.id),
            ClaimAnswer::None => checked.unanswered.push(claim.id),
        }
        shown(number + 1);
    }
    checked
}

/// Returns the highest number of distinct claims under `prefix` that any node shows. Retries for a
/// few rounds while that is below `wanted`.
pub(super) fn most_shown(
    clients: &[NodeClient],
    prefix: &str,
    wanted: usize,
    stop: &StopRequest,
) -> usize {
    let mut most = 0;
    for round in 0..ROUNDS_MAX {
        if most >= wanted || stop.is_asked() || (round > 0 && !stop.wait(REST)) {
            break;
        }
        for client in clients {
            if most < wanted {
                most = most.max(count(client, prefix).unwrap_or(0));
            }
        }
    }
    most
}

/// Counts the distinct claims that one node shows on subjects that begin with `prefix`.
fn count(client: &NodeClient, prefix: &str) -> Result<usize, CommandFailure> {
    let mut ids = BTreeSet::new();
    let mut cursor = None;
    for _ in 0..PAGES_MAX {
        let mut parameters = vec![
            ("prefix", prefix.to_owned()),
            ("lens", "none".to_owned()),
            ("limit", "1000".to_owned()),
        ];
        parameters.extend(cursor.map(|cursor| ("cursor", cursor)));
        let page = client.get("/v1/query", &parameters)?.taken()?;
        ids.extend(claims_of(&page));
        cursor = page
            .pointer("/meta/cursor")
            .and_then(Value::as_str)
            .map(str::to_owned);
        if cursor.is_none() {
            break;
        }
    }
    Ok(ids.len())
}

/// The ids of all claims in one page of a query response, including claims that do not count
/// towards the answer.
fn claims_of(page: &Value) -> BTreeSet<String> {
    let list = |value: &Value, name: &str| {
        value
            .get(name)
            .and_then(Value::as_array)
            .cloned()
            .unwrap_or_default()
    };
    let answers = page
        .get("result")
        .map(|result| list(result, "answers"))
        .unwrap_or_default();
    let claims = answers.iter().flat_map(|answer| {
        let excluded = list(answer, "excluded")
            .into_iter()
            .filter_map(|excluded| excluded.get("claim").cloned());
        list(answer, "candidates").into_iter().chain(excluded)
    });
    claims
        .filter_map(|claim| claim.get("id")?.as_str().map(str::to_owned))
        .collect()
}

/// Asks the nodes for a claim in turn until one responds. `number` selects the first node.
fn ask_around(
    claim: &AcknowledgedClaim,
    clients: &[NodeClient],
    number: usize,
    stop: &StopRequest,
) -> ClaimAnswer {
    for round in 0..ROUNDS_MAX {
        if stop.is_asked() || (round > 0 && !stop.wait(REST)) {
            break;
        }
        for turn in 0..clients.len() {
            let client = clients.get((number + turn) % clients.len());
            match client.map_or(ClaimAnswer::None, |client| ask(client, claim)) {
                ClaimAnswer::None => {}
                answer @ (ClaimAnswer::Found | ClaimAnswer::Lost) => return answer,
            }
        }
    }
    ClaimAnswer::None
}

fn ask(client: &NodeClient, claim: &AcknowledgedClaim) -> ClaimAnswer {
    let parameters = [("subject", claim.subject.clone())];
    match client.get(&format!("/v1/records/{}", claim.id), &parameters) {
        Ok(reply) if reply.status == 200 => {
            let read = api_types::json::parse_envelope(&reply.body, None);
            let id =
                read.map(|envelope| canonical::id_of(&canonical::canonical_bytes(envelope.body())));
            if id == Ok(claim.id) {
                ClaimAnswer::Found
            } else {
                ClaimAnswer::Lost
            }
        }
        Ok(reply) if reply.status == 404 => ClaimAnswer::Lost,
        Ok(_) | Err(_) => ClaimAnswer::None,
    }
}
