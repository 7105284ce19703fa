//! Helpers for the scenarios in which a firewall blocks either gossip or calls: a claim is written
//! at one node, and read at the node behind the firewall.

use crate::client::{HttpAnswer, HttpRequest, NoAnswer, SigningAuthor};
use crate::run::{RunFailure, SimRun};
use crate::world::EPOCH_MS;
use api_types::json::envelope_json;
use std::time::Duration;

/// How often a claim is written and read.
const EVERY: Duration = Duration::from_millis(100);

/// For `time`, writes claims at the other nodes, and reads each from `behind` as soon as it is
/// acknowledged. The node has to return the claim, or to refuse. An answer without the claim is the
/// silent error that this check is for.
pub(super) fn nothing_is_missed(
    run: &mut SimRun,
    behind: usize,
    time: Duration,
    name: &'static str,
) -> Result<(), RunFailure> {
    let until = run.cluster.elapsed() + time;
    let author = SigningAuthor::numbered(77);
    let others: Vec<_> = run
        .staying()
        .into_iter()
        .filter(|node| *node != behind)
        .collect();
    for (number, writer) in (0_u64..).zip(others.iter().cycle()) {
        if run.cluster.elapsed() >= until {
            break;
        }
        let subject = format!("sim://firewall/{number}");
        let value = format!("value-{number}");
        let claim = author.claim(&subject, "says", &value, EPOCH_MS + number);
        let taken = run.ask(
            *writer,
            HttpRequest::post("/v1/assert", envelope_json(claim.envelope())),
        )?;
        if taken.is_ok_and(|answer| answer.status == 201) {
            let found = run.ask(
                behind,
                HttpRequest::get(format!("/v1/query?subject={subject}")),
            )?;
            is_known_or_refused(&found, &value).map_err(|detail| RunFailure::Violated {
                invariant: name,
                detail,
            })?;
        }
        run.pass(EVERY)?;
    }
    Ok(())
}

fn is_known_or_refused(found: &Result<HttpAnswer, NoAnswer>, value: &str) -> Result<(), String> {
    match found {
        Ok(answer) if answer.status == 200 && !answer.text().contains(value) => Err(format!(
            "an acknowledged claim is missing from a successful answer: {}",
            answer.text()
        )),
        Ok(_) | Err(NoAnswer) => Ok(()),
    }
}
