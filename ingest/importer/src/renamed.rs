//! Reports claims that are stored under the former names of an RDF file's predicates.

use common::progress::ProgressSink;
use common::text::harmless;
use intake::RenamedPredicate;
use stemedb_client::NodeClient;

/// Maximum former names looked up per file.
const LOOKUPS_MAX: usize = 1000;

/// Proposes an `alias add` command for each former predicate name that is in use.
pub(super) fn tell_of_former_names(
    client: &NodeClient,
    renamed: &[RenamedPredicate],
    progress: &dyn ProgressSink,
) {
    let in_use = renamed.iter().take(LOOKUPS_MAX);
    let mut in_use = in_use
        .filter(|name| is_in_use(client, &name.former))
        .peekable();
    if in_use.peek().is_some() {
        progress.note(
            "earlier imports named these predicates after a file's prefixes. If they meant the \
             same IRIs, a curator can join the names:",
        );
    }
    for RenamedPredicate { former, current } in in_use {
        let [former, current] = [former, current].map(|name| harmless(name).replace('\'', r"'\''"));
        progress.note(&format!(
            "  stemedb alias add --predicate '{former}' '{current}'"
        ));
    }
}

/// Whether a predicate has claims. Assumes that it does if the query fails.
fn is_in_use(client: &NodeClient, predicate: &str) -> bool {
    let parameters = [
        ("predicate", predicate.to_owned()),
        ("limit", "1".to_owned()),
    ];
    let answer = client
        .get_in_turn("/v1/query", &parameters)
        .and_then(|reply| reply.taken());
    let answers = answer
        .as_ref()
        .ok()
        .and_then(|answer| answer.pointer("/result/answers")?.as_array());
    answers.is_none_or(|answers| !answers.is_empty())
}
