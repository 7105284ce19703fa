//! Answers as a table, for spreadsheets and notebooks: a row a claim.
//!
//! Texts are as they were signed. Columns may be added at the end.

use super::row_writer::{RowCell, RowWriter};
use super::shape::{
    AnswerMeta, AnswerReply, ClaimReply, ConflictReply, ObjectReply, OutcomeReply, QueryReply,
    SourceReply,
};
use model::Timestamp;
use std::collections::BTreeMap;
use std::io::{self, Write};

/// What became of a claim by a lens.
#[derive(Clone, Copy, Debug)]
struct ClaimStanding<'a> {
    word: &'a str,
    /// That of its value among all.
    share: Option<f64>,
    why: &'a str,
}

/// Writes the claims of some pages.
pub(super) struct ClaimRows<'a> {
    out: RowWriter<'a>,
    names: BTreeMap<String, String>,
    /// Those of the page that is written.
    sources: BTreeMap<String, SourceReply>,
    agents: BTreeMap<String, String>,
}

impl<'a> ClaimRows<'a> {
    /// Rows for `out`; `names` says what agents are called here.
    pub(super) fn new(out: RowWriter<'a>, names: BTreeMap<String, String>) -> Self {
        Self {
            out,
            names,
            sources: BTreeMap::new(),
            agents: BTreeMap::new(),
        }
    }

    /// Ends the output.
    pub(super) fn finish(self) -> io::Result<()> {
        self.out.finish()
    }

    /// Writes a page, and tells on the standard error what is missing there.
    pub(super) fn write(&mut self, page: &QueryReply) -> io::Result<()> {
        self.sources.clone_from(&page.meta.sources);
        self.agents.clone_from(&page.meta.agents);
        for answer in &page.result.answers {
            self.answer(answer)?;
        }
        for warning in missing(&page.meta) {
            writeln!(io::stderr(), "{warning}").ok(); // the rows are right all the same
        }
        Ok(())
    }

    fn answer(&mut self, answer: &AnswerReply) -> io::Result<()> {
        let as_is = |word| ClaimStanding {
            word,
            share: None,
            why: "",
        };
        match &answer.outcome {
            OutcomeReply::Decision {
                winner,
                beside,
                explanation,
                runners_up,
            } => {
                let won = ClaimStanding {
                    why: explanation,
                    ..as_is("winner")
                };
                self.claims(answer, winner.as_slice(), won)?;
                self.claims(answer, beside, as_is("beside"))?;
                self.claims(answer, runners_up, as_is("runner_up"))?;
            }
            OutcomeReply::Candidates { candidates } => {
                self.claims(answer, candidates, as_is("candidate"))?;
            }
            OutcomeReply::Conflict { conflict } => self.conflict(answer, conflict)?,
            OutcomeReply::Constraints { constraints } => {
                for constraint in constraints {
                    self.claims(answer, &constraint.claims, as_is("constraint"))?;
                }
            }
            OutcomeReply::Layers { tiers, .. } => {
                for tier in tiers {
                    let won = ClaimStanding {
                        why: &tier.explanation,
                        ..as_is("tier_winner")
                    };
                    self.claims(answer, std::slice::from_ref(&tier.winner), won)?;
                    self.claims(answer, &tier.beside, as_is("beside"))?;
                }
            }
        }
        for excluded in &answer.excluded {
            let standing = ClaimStanding {
                why: &excluded.explanation,
                ..as_is("excluded")
            };
            self.claims(answer, std::slice::from_ref(&excluded.claim), standing)?;
        }
        Ok(())
    }

    fn conflict(&mut self, answer: &AnswerReply, conflict: &ConflictReply) -> io::Result<()> {
        for position in &conflict.values {
            let standing = ClaimStanding {
                word: "claimed",
                share: position.share,
                why: "",
            };
            self.claims(answer, &position.claims, standing)?;
        }
        Ok(())
    }

    fn claims(
        &mut self,
        answer: &AnswerReply,
        claims: &[ClaimReply],
        standing: ClaimStanding<'_>,
    ) -> io::Result<()> {
        for claim in claims {
            let (kind, value, number) = match &claim.object {
                ObjectReply::Text(text) => ("Text", text.clone(), None),
                ObjectReply::Number(number) => ("Number", number.to_string(), number.as_f64()),
                ObjectReply::Boolean(boolean) => ("Boolean", boolean.to_string(), None),
                ObjectReply::Reference(subject) => ("Reference", subject.clone(), None),
            };
            let names = claim.authors.iter();
            let own_name = |agent| self.agents.get(agent).unwrap_or(agent);
            let names: Vec<_> = names
                .map(|agent| self.names.get(agent).unwrap_or_else(|| own_name(agent)))
                .map(String::as_str)
                .collect();
            let date = Timestamp::from_ms(claim.timestamp).and_then(moment);
            let text = |text: &str| RowCell::Text(text.to_owned());
            let source = claim.source_hash.as_ref();
            let title = source.and_then(|id| self.sources.get(id));
            self.out.write([
                text(&answer.subject),
                text(&answer.predicate),
                RowCell::Text(value),
                text(kind),
                text(standing.word),
                RowCell::Number(standing.share),
                RowCell::Number(claim.weight),
                RowCell::Number(Some(claim.confidence)),
                text(&claim.effective_tier),
                RowCell::Text(names.join(", ")),
                RowCell::Text(claim.authors.join(" ")),
                RowCell::Text(date.unwrap_or_default()),
                text(&claim.id),
                text(standing.why),
                RowCell::Number(number),
                text(title.map_or("", |source| &source.title)),
                text(title.map_or("", |source| &source.url)),
            ])?;
        }
        Ok(())
    }
}

/// In RFC 3339.
fn moment(time: Timestamp) -> Option<String> {
    let moment = jiff::Timestamp::from_millisecond(i64::try_from(time.ms()).ok()?);
    moment.ok().map(|moment| moment.to_string())
}

/// What the rows of a page do not show.
fn missing(meta: &AnswerMeta) -> impl Iterator<Item = String> {
    let old = (meta.freshness_ms.is_none()).then(|| "the rows may be old".to_owned());
    let warning = |count: usize, what: &str| (count > 0).then(|| format!("{count} {what}"));
    let damaged = "questions are left out, since claims on them are damaged: see --json";
    let abridged = "questions are answered from their newest claims: see --json";
    let damaged = warning(meta.damaged.len(), damaged);
    let abridged = warning(meta.abridged.len(), abridged);
    let more = meta.more_claims.iter().map(|more| more.text());
    [old, damaged, abridged].into_iter().flatten().chain(more)
}
