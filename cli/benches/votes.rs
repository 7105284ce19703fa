//! Times a vote-aware query on a question with 100,000 votes and on one with none.
//!
//! See `cargo bench -p stemedb --bench votes -- --help`. Each query is timed both when simply
//! repeated and after one more vote.

#![allow(clippy::unwrap_used, reason = "a benchmark that cannot go on stops")]
#![allow(
    unreachable_pub,
    reason = "modules that several targets include are public in all of them"
)]

mod load;
#[path = "../tests/support/mod.rs"]
mod support;

use clap::Parser;
use load::claims::{self, LoadQuestion, SignedClaim};
use load::import;
use load::report::{BenchReport, FigureTarget, median};
use load::wire::{self, KeptConnection};
use load::{BenchForm, now};

/// Number of timed queries per question and scenario.
const ROUNDS: u64 = 50;
/// Target ratio of query latency with many votes to latency with few: one order of magnitude.
const LONGER_MAX: f64 = 10.0;

/// Compares query latency on a question with many votes and on one with none
#[derive(Debug, Parser)]
struct VotesArguments {
    /// Number of agents that vote
    #[arg(long, default_value_t = 100_000)]
    votes: u64,
    #[command(flatten)]
    form: BenchForm,
}

fn main() {
    let VotesArguments { votes, form } = VotesArguments::parse();
    let folder = tempfile::tempdir().unwrap();
    let node = load::start_node(&folder.path().join("data"), "fjall");
    let claims = claims::made(BLOCK..BLOCK + 2 * 8);
    import::send(&claims, &node.url);
    let [heavy, light] = [0, 8].map(|at| {
        (
            claims::made_question(BLOCK + at),
            claims.get(usize::try_from(at).unwrap()).unwrap(),
        )
    });
    import::send(&claims::votes(&heavy.0, heavy.1.id, 0..votes), &node.url);
    let mut report = BenchReport::default();
    report.note(format!(
        "one claim with {votes} votes, another with none; sequential vote_aware_consensus queries"
    ));
    let first = ask(&node.url, &heavy.0);
    report.add(
        "answers",
        "first query, which counts all votes",
        &[first],
        "ms",
    );
    let mut next = votes;
    let mut measure = |question: &LoadQuestion, claim: &SignedClaim, with_vote: bool| -> Vec<f64> {
        let one = |_| {
            if with_vote {
                next += 1;
                let vote = claims::votes(question, claim.id, next..next + 1);
                import::send(&vote, &node.url);
            }
            ask(&node.url, question)
        };
        (0..ROUNDS).map(one).collect()
    };
    for (name, with_vote) in [("repeated query", false), ("after one more vote", true)] {
        let [many, none] =
            [&heavy, &light].map(|(question, claim)| measure(question, claim, with_vote));
        report.add("answers", format!("{name}, many votes"), &many, "ms");
        report.add("answers", format!("{name}, few or no votes"), &none, "ms");
        let longer = median(&many) / median(&none);
        report.judge(
            "answers",
            format!("{name}, many / few votes"),
            &[longer],
            "times",
            FigureTarget::AtMost(LONGER_MAX),
        );
    }
    report.print(form.json);
}

/// Sequence number of the first generated claim outside a crowded block.
const BLOCK: u64 = 32;

/// Queries `question`, and returns the latency in milliseconds.
fn ask(url: &str, question: &LoadQuestion) -> f64 {
    let request = wire::get(url, &question.path("/v1/query?lens=vote_aware_consensus"));
    let mut connection = KeptConnection::to(url);
    let begun = now();
    assert_eq!(connection.ask(&request).0, 200);
    begun.elapsed().as_secs_f64() * 1e3
}
