//! `stemedb review`: a curator judges randomly sampled questions, and may accept the rules that the
//! node proposes.

mod judgement;
mod pairs;
mod prompt;
mod table;
mod typed;

use api_types::answer::{Receipt, ReviewAnswer, ReviewProposal, ReviewResult};
use api_types::json::parse_body;
use host::text_input::composed;
use judgement::{ReviewJudge, question_text};
use model::RecordKind;
use pairs::PairReview;
use prompt::{ReviewInput, ReviewPrompt};
use serde_json::{Value, json};
use signing::options::{SigningOptions, post_for_effect};
use signing::{refused, signed_line};
use std::collections::BTreeSet;
use std::path::{Path, PathBuf};
use stemedb_client::NodeClient;
use stemedb_client::typed::understood;
use terminal::console::{CommandConsole, TextTone, tell, warn};
use terminal::failure::CommandFailure;
use terminal::text::{counted, grouped, harmless, shell_word};

/// Default number of questions that `--out` writes.
const TABLE_QUESTIONS: u16 = 40;
/// Number of review questions to fetch per request, plus one for each that the reviewer has
/// skipped. `QUESTIONS_MAX` is the node's limit per request.
const SPARE_QUESTIONS: usize = 10;
const QUESTIONS_MAX: u16 = 1_000;

/// Arguments of `review`.
#[derive(Clone, Debug, clap::Args)]
pub struct ReviewCommand {
    /// Only subjects with this prefix; proposed rules then apply only there
    #[arg(long)]
    pub prefix: Option<String>,
    /// Only these predicates, comma-separated
    #[arg(long, value_name = "PREDICATES")]
    pub columns: Option<String>,
    /// Stops after this many questions [default: when more would hardly help; 40 with --out]
    #[arg(long, value_parser = clap::value_parser!(u16).range(..=i64::from(QUESTIONS_MAX)))]
    pub count: Option<u16>,
    /// Writes the questions to a CSV file, to be filled in under `choice` or `value`
    #[arg(long, value_name = "FILE", conflicts_with_all = ["filled", "accept"])]
    pub out: Option<PathBuf>,
    /// Signs the judgements in a filled-in table from --out, without asking questions
    #[arg(long = "in", value_name = "TABLE", conflicts_with = "count")]
    pub filled: Option<PathBuf>,
    /// Signs the proposed rules and tolerances without asking
    #[arg(long)]
    pub accept: bool,
    /// Draws the same questions as an earlier review with this seed [default: the current time]
    #[arg(long)]
    pub seed: Option<u64>,
    /// Asks instead whether doubtful pairs of subjects are the same thing
    #[arg(long, conflicts_with_all = ["columns", "out", "filled", "accept", "seed"])]
    pub pairs: bool,
    /// With --pairs: also asks about pairs within one source
    #[arg(long, requires = "pairs")]
    pub within_sources: bool,
    /// A curator's key.
    #[command(flatten)]
    pub signing: SigningOptions,
}

/// The state of a running review.
struct ReviewSession<'a> {
    command: &'a ReviewCommand,
    client: &'a NodeClient,
    keys: &'a Path,
    seed: u64,
}

impl ReviewCommand {
    /// Collects judgements interactively or through a table, then prints the accuracy estimate and
    /// the proposed rules.
    ///
    /// # Errors
    ///
    /// [`CommandFailure`] if the key is not a curator's, a table cannot be read, or the node
    /// refuses or does not respond.
    pub fn run(
        &self,
        client: &NodeClient,
        keys: &Path,
        console: &mut CommandConsole<'_>,
    ) -> Result<(), CommandFailure> {
        if self.pairs {
            let command = self;
            return PairReview {
                command,
                client,
                keys,
            }
            .run(console);
        }
        let session = ReviewSession {
            command: self,
            client,
            keys,
            seed: self.seed.unwrap_or(console.now.ms()),
        };
        if let Some(path) = &self.out {
            return session.write_table(path, console);
        }
        let mut prompt = ReviewPrompt::of_process();
        match &self.filled {
            Some(path) => session.sign_table(path)?,
            None if console.is_json => {}
            None => session.ask(&mut prompt, console)?,
        }
        session.conclude(&mut prompt, console)
    }

    /// The given `--prefix` and `--columns` flags, quoted for use in a suggested command.
    fn part_flags(&self) -> String {
        let flags = [("prefix", &self.prefix), ("columns", &self.columns)];
        let typed = |(flag, value): (&str, &Option<String>)| {
            Some(format!(
                " --{flag} {}",
                shell_word(&harmless(value.as_ref()?))
            ))
        };
        flags.into_iter().filter_map(typed).collect()
    }
}

impl ReviewSession<'_> {
    fn ask(
        &self,
        prompt: &mut ReviewPrompt,
        console: &mut CommandConsole<'_>,
    ) -> Result<(), CommandFailure> {
        let count = self.command.count.map(usize::from);
        let mut judge = self.judge();
        let mut skipped = BTreeSet::new();
        let mut was_enough = None;
        let mut again = None;
        while count.is_none_or(|count| judge.judged() < count) {
            let wanted = (skipped.len() + SPARE_QUESTIONS).min(QUESTIONS_MAX.into());
            let state: ReviewAnswer = understood(self.state(wanted, false)?)?;
            let ReviewResult {
                questions,
                advice,
                explanation,
                ..
            } = state.result;
            // If there were already enough judgements at the start, the user wants more, so
            // continue.
            let is_enough = &*advice == "enough";
            if is_enough && count.is_none() && !*was_enough.get_or_insert(is_enough) {
                break;
            }
            was_enough = Some(is_enough);
            let mut open = questions
                .into_iter()
                .filter(|it| !skipped.contains(&question_text(it)));
            let Some(question) = again.take().or_else(|| open.next()) else {
                break;
            };
            console.line(console.paint(TextTone::Dim, &harmless(&explanation)))?;
            match prompt.ask(judge.judged() + 1, &question, console)? {
                ReviewInput::Judged(values) => judge.sign(question, values)?,
                ReviewInput::Skip => drop(skipped.insert(question_text(&question))),
                ReviewInput::Undo => again = judge.undo()?,
                ReviewInput::Quit => break,
            }
        }
        Ok(())
    }

    fn write_table(
        &self,
        path: &Path,
        console: &mut CommandConsole<'_>,
    ) -> Result<(), CommandFailure> {
        let count = self.command.count.unwrap_or(TABLE_QUESTIONS);
        let ReviewAnswer { result, .. } = understood(self.state(count.into(), false)?)?;
        let name = path.display();
        table::write(path, &result.questions).map_err(|error| {
            CommandFailure::of(format_args!("{name} cannot be written"), &error)
        })?;
        let (written, left_out) = (result.questions.len() as u64, result.questions_left_out);
        if console.is_json {
            return Ok(
                console.json(&json!({"questions": written, "questions_left_out": left_out}))?
            );
        }
        if left_out > 0 {
            warn(&format!(
                "{} sampled but skipped as impossible to judge",
                counted(left_out, "more question")
            ));
        }
        Ok(console.line(format_args!(
            "{name} has {}. In each row, put the number of the true option under `choice`, or \
             type the true value under `value`.\nThen run `stemedb review{} --in {name}`.",
            counted(written, "question"),
            self.command.part_flags()
        ))?)
    }

    fn sign_table(&self, path: &Path) -> Result<(), CommandFailure> {
        let filled = table::read(path)?;
        let mut judge = self.judge();
        let rows = filled.rows.len();
        for table::FilledRow { question, values } in filled.rows {
            if !judge.stands(&question, &values)? {
                judge.sign(question, values)?;
            }
        }
        tell(format_args!(
            "{} signed, {} known before, and {} left empty.",
            counted(judge.judged() as u64, "judgement"),
            grouped((rows - judge.judged()) as u64),
            counted(filled.empty_rows, "row")
        ));
        Ok(())
    }

    /// Prints the accuracy estimate and the proposals, and signs the proposals if the user accepts
    /// them.
    fn conclude(
        &self,
        prompt: &mut ReviewPrompt,
        console: &mut CommandConsole<'_>,
    ) -> Result<(), CommandFailure> {
        let listed = self.command.count.filter(|_| console.is_json);
        let mut answer = self.state(listed.map_or(0, usize::from), true)?;
        let ReviewAnswer { result, meta } = understood(answer.clone())?;
        for gap in &meta.gaps {
            warn(&format!("{}: {}", gap.explanation, grouped(gap.count)));
        }
        for name in &meta.absent {
            warn(&format!("no subject has a value for {}", harmless(name)));
        }
        if !console.is_json {
            summarise(&result, console)?;
        }
        let proposals = &result.proposals;
        let is_accepted = !proposals.is_empty()
            && (self.command.accept || !console.is_json && prompt.accepts(console)?);
        if is_accepted {
            proposals.iter().try_for_each(|it| self.accept(it))?;
        }
        if console.is_json {
            if let Some(fields) = answer.as_object_mut() {
                fields.insert("accepted".to_owned(), is_accepted.into());
            }
            return Ok(console.json(&answer)?);
        }
        match is_accepted {
            true => console.line(
                "Signed. `stemedb predicate rule list` has the rules, and another review measures \
                 the new answers.",
            )?,
            false if proposals.is_empty() => {}
            false => console.line(format_args!(
                "Not signed: `stemedb review{} --count 0 --accept` signs the proposals.",
                self.command.part_flags()
            ))?,
        }
        Ok(())
    }

    fn accept(&self, proposal: &ReviewProposal) -> Result<(), CommandFailure> {
        let signing = &self.command.signing;
        let (key, time) = signing.key_and_time(self.keys, judgement::now())?;
        let mut record = proposal.record.clone();
        record.insert("authors".to_owned(), json!([key.agent_id().to_string()]));
        record.insert("timestamp".to_owned(), time.ms().into());
        let body = parse_body(json!(record).to_string().as_bytes()).map_err(|why| refused(&why))?;
        // The user has not seen the raw record, so sign only these two kinds.
        let kind = [RecordKind::PredicateRule, RecordKind::Predicate]
            .into_iter()
            .find(|kind| body.kind_word() == Some(kind.as_str()))
            .ok_or_else(|| {
                CommandFailure::Failed("the node proposes an unknown kind of record".into())
            })?;
        let (_, line) = signed_line(body, &key).map_err(|why| refused(&why))?;
        let receipt: Receipt = understood(post_for_effect(self.client, kind, &line, false)?)?;
        match receipt.effect.filter(|effect| !effect.counts) {
            Some(effect) => Err(CommandFailure::Refused(harmless(&format!(
                "the proposal for {}: {}",
                proposal.predicate, effect.explanation
            )))),
            None => Ok(()),
        }
    }

    fn judge(&self) -> ReviewJudge<'_> {
        ReviewJudge::new(self.client, &self.command.signing, self.keys)
    }

    fn state(&self, questions: usize, proposes: bool) -> Result<Value, CommandFailure> {
        let mut terms = vec![
            ("questions", questions.to_string()),
            ("seed", self.seed.to_string()),
            ("proposals", proposes.to_string()),
        ];
        terms.extend(
            self.command
                .prefix
                .as_deref()
                .map(|it| ("prefix", composed(it))),
        );
        terms.extend(
            self.command
                .columns
                .as_deref()
                .map(|it| ("columns", composed(it))),
        );
        Ok(self.client.get_in_turn("/v1/review", &terms)?.taken()?)
    }
}

fn summarise(
    result: &ReviewResult,
    console: &mut CommandConsole<'_>,
) -> Result<(), CommandFailure> {
    console.line(console.paint(TextTone::Strong, &harmless(&result.explanation)))?;
    let estimate = &result.estimate;
    let mut table = console.table(&["Answers", "Open", "Judged", "Right"]);
    for (name, it) in [
        ("contested", &estimate.contested),
        ("others", &estimate.uncontested),
    ] {
        let counts = [it.open, it.judged, it.right].map(grouped);
        table.add_row([name.to_owned()].into_iter().chain(counts));
    }
    console.line(table.trim_fmt())?;
    if estimate.decided_left_out > 0 {
        let left_out = counted(estimate.decided_left_out, "judgement");
        warn(&format!(
            "{left_out} not read: the estimate uses the newest, and a sample of the gold standards"
        ));
    }
    if estimate.lapsed_judgements > 0 {
        console.line(format_args!(
            "{} lapsed, because the sources have changed since.",
            counted(estimate.lapsed_judgements, "judgement")
        ))?;
    }
    if result.proposals.is_empty() {
        return Ok(());
    }
    let mut table = console.table(&["Predicate", "Proposal"]);
    for it in &result.proposals {
        table.add_row([harmless(&it.predicate), harmless(&it.explanation)]);
    }
    Ok(console.line(format_args!("\n{}", table.trim_fmt()))?)
}
