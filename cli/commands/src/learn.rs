//! `stemedb learn`: asks a node to learn the reliability of sources, and prints the result.

use answers::decided::{agreement, correctness};
use api_types::admin::{LearningReport, LearningStatus, ReportedAuthor};
use api_types::request::LearningRequest;
use host::text_input::composed;
use serde_json::json;
use std::io;
use stemedb_client::NodeClient;
use terminal::console::{CommandConsole, TextTone};
use terminal::failure::CommandFailure;
use terminal::text::{counted, grouped, harmless, shell_word, short};

/// Number of most reliable sources shown when the table is shortened.
const FIRST_SHOWN: usize = 20;
/// Number of least reliable sources shown when the table is shortened.
const LAST_SHOWN: usize = 10;

/// Recommended minimum of gold standards when there are few sources. With fewer, the weights are
/// mostly chance.
const GOLD_ADVISED: u64 = 30;

/// Arguments of `learn`.
#[derive(Clone, Debug, clap::Args)]
pub struct LearnCommand {
    /// Learns only from and for subjects with this prefix
    #[arg(long)]
    pub prefix: Option<String>,
    /// Shows what would be learned, and stores nothing
    #[arg(long)]
    pub dry_run: bool,
    /// Recomputes the current result from the records of its time, and fails if it differs
    #[arg(long, conflicts_with = "dry_run")]
    pub check: bool,
}

impl LearnCommand {
    /// Requests a learning run through the admin listener, and waits for its report.
    ///
    /// # Errors
    ///
    /// [`CommandFailure`] if the node refuses or does not answer, or if a check finds a difference.
    pub fn run(
        &self,
        admin: &NodeClient,
        console: &mut CommandConsole<'_>,
    ) -> Result<(), CommandFailure> {
        let order = json!(LearningRequest {
            prefix: self.prefix.as_deref().map(composed),
            dry_run: self.dry_run,
            check: self.check,
        });
        let spinner = console.spinner("learning");
        let reply = admin.post_and_wait("/v1/admin/learn", order.to_string().as_bytes());
        spinner.finish_and_clear();
        let answer = reply?.taken()?;
        let report: LearningReport = serde_json::from_value(answer.clone())
            .map_err(|error| CommandFailure::of("the node's report cannot be read", &error))?;
        if console.is_json {
            console.json(&answer)?;
        } else {
            print(&report, console)?;
        }
        if report.status == LearningStatus::Differs {
            return Err(CommandFailure::Failed(
                "the learning run in force cannot be reproduced from the records of its time: \
                 some were erased or were only on a node that was down, the run comes from \
                 another cluster, or it is wrong; `stemedb learn` replaces it"
                    .to_owned(),
            ));
        }
        Ok(())
    }
}

fn print(report: &LearningReport, console: &mut CommandConsole<'_>) -> io::Result<()> {
    if report.status != LearningStatus::NothingToLearn {
        console.line(basis(report))?;
    }
    if !report.authors.is_empty() {
        let table = table(report, console);
        console.line(format_args!("\n{table}\n"))?;
    }
    let tone = match report.status {
        LearningStatus::Differs => TextTone::Bad,
        LearningStatus::Stored | LearningStatus::Verified => TextTone::Good,
        LearningStatus::WouldStore
        | LearningStatus::Unchanged
        | LearningStatus::NothingToLearn
        | LearningStatus::Unknown => TextTone::Strong,
    };
    let verdict = console.paint(tone, &verdict(report, console));
    console.line(verdict)?;
    if report.provisional {
        console.line(
            "This result is provisional: a node is down or behind, and may hold records that no \
             other node has.",
        )?;
    }
    if needs_gold(report) {
        console.line(format_args!(
            "\nAgreement cannot tell so few sources apart, so only gold standards weigh them.\n\
             Learning needs about {GOLD_ADVISED}, drawn at random, and has {}: `stemedb review` \
             draws them.\nOr name the best source with `stemedb predicate rule set`.",
            report.gold_questions
        ))?;
    }
    if !report.tolerances.is_empty() {
        console.line("\nSome numbers differ only a little. A curator can let them agree:")?;
    }
    for proposal in &report.tolerances {
        let predicate = shell_word(&harmless(&proposal.predicate));
        let tolerance = harmless(&proposal.tolerance);
        console.line(match predicate.trim_start_matches('\'').starts_with('-') {
            true => format!("  stemedb predicate set --tolerance {tolerance} -- {predicate}"),
            false => format!("  stemedb predicate set {predicate} --tolerance {tolerance}"),
        })?;
    }
    Ok(())
}

fn needs_gold(report: &LearningReport) -> bool {
    2 * report.questions_among_few > report.questions && report.gold_questions < GOLD_ADVISED
}

/// Describes the input of a learning run: the numbers of claims, sources and questions.
fn basis(report: &LearningReport) -> String {
    let mut text = format!(
        "Compared {} of {} on {}",
        counted(report.claims, "claim"),
        counted(report.authors_total, "source"),
        counted(report.questions, "question"),
    );
    if let Some(prefix) = &report.prefix {
        text += &format!(" under {}", harmless(prefix));
    }
    if report.gold_questions > 0 {
        text += &format!(", {} with a gold standard", grouped(report.gold_questions));
    }
    if report.sampled_one_in > 1 {
        let one_in = grouped(report.sampled_one_in);
        text += &format!(" (sampled one question in {one_in} to fit learn.memory_bytes_max)");
    }
    text + "."
}

fn table(report: &LearningReport, console: &CommandConsole<'_>) -> String {
    let has_before = report.run_before.is_some() && report.status != LearningStatus::Verified;
    let columns = if has_before { 4 } else { 3 };
    let header = ["Source", "Record", "Weight", "Before"];
    let mut table = console.table(header.get(..columns).unwrap_or_default());
    let hidden = FIRST_SHOWN..report.authors.len().saturating_sub(LAST_SHOWN);
    for (place, author) in report.authors.iter().enumerate() {
        if !hidden.contains(&place) {
            table.add_row(row(author).into_iter().take(columns));
        } else if place == hidden.start {
            let more = grouped(hidden.len() as u64);
            table.add_row([format!("({more} more with --json)")]);
        }
    }
    table.trim_fmt()
}

fn row(author: &ReportedAuthor) -> [String; 4] {
    let name = author.name.as_deref().filter(|name| !name.is_empty());
    // Anyone can choose any name, so the name never stands without the key.
    let key = short(&author.agent_id);
    let agreement = agreement(author.right, author.of);
    let before = author.weight_before;
    [
        match name {
            Some(name) => format!("{} ({key})", harmless(name)),
            None => key,
        },
        match author.checked {
            Some(checked) => format!("{}; {agreement}", correctness(checked)),
            None => agreement,
        },
        format!("{:.2}", author.weight),
        before.map_or_else(|| "new".to_owned(), |before| format!("{before:.2}")),
    ]
}

/// Describes the outcome of a learning run in one sentence.
fn verdict(report: &LearningReport, console: &CommandConsole<'_>) -> String {
    let run = console.id(report.run.as_deref().unwrap_or_default());
    let changed = |verb: &str| match report.answers_changed {
        Some(count) => format!(": {} {verb}", counted(count, "answer")),
        None => String::new(),
    };
    match report.status {
        LearningStatus::Stored => format!("Run {run} is in force{}.", changed("changed")),
        LearningStatus::WouldStore => format!("Nothing is stored{}.", changed("would change")),
        LearningStatus::Unchanged => format!("Nothing has changed: run {run} stays in force."),
        LearningStatus::NothingToLearn => {
            let prefix = report.prefix.as_deref().map(harmless);
            let under = prefix.map_or_else(String::new, |prefix| format!(" under {prefix}"));
            format!("There is nothing to learn: no question{under} has claims to compare.")
        }
        LearningStatus::Verified => {
            format!("Run {run} follows from the records as of {}.", report.as_of)
        }
        LearningStatus::Differs => format!("Run {run} differs from the recomputed result."),
        LearningStatus::Unknown => "The outcome is unknown to this release: see --json.".to_owned(),
    }
}
