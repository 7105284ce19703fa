//! Answers as a table, for spreadsheets and notebooks: a row a claim.
//!
//! Columns may be added at the end.

use super::decided::{AnswerCertainty, ClaimPlace, DecidedReply};
use super::row_writer::{RowCell, RowWriter};
use super::shape::{
    AnswerMeta, AnswerReply, ClaimReply, ConflictReply, ObjectReply, OutcomeReply, QueryReply,
    SourceReply,
};
use super::show::tier_place;
use crate::console::tell;
use crate::text::counted;
use model::Timestamp;
use std::collections::BTreeMap;
use std::io;

/// What became of a claim by a lens.
#[derive(Clone, Copy, Default)]
struct ClaimStanding<'a> {
    word: &'a str,
    /// That of its value among all.
    share: Option<f64>,
    why: &'a str,
    stance: &'a str,
    /// The value that it is a variant of, or its own.
    counts_as: Option<&'a ObjectReply>,
    conflict_kind: Option<&'a str>,
    /// That of the whole answer.
    certainty: Option<&'a AnswerCertainty>,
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
        missing(&page.meta).for_each(tell);
        Ok(())
    }

    fn answer(&mut self, answer: &AnswerReply) -> io::Result<()> {
        let as_is = |word| ClaimStanding {
            word,
            ..ClaimStanding::default()
        };
        match &answer.outcome {
            OutcomeReply::Decision(decided) => self.decided(answer, decided)?,
            OutcomeReply::Candidates { candidates } => {
                self.claims(answer, candidates, as_is("candidate"))?;
            }
            OutcomeReply::Conflict { conflict, .. } => self.conflict(answer, conflict)?,
            OutcomeReply::Constraints { constraints } => {
                for constraint in constraints {
                    self.claims(answer, &constraint.claims, as_is("constraint"))?;
                }
            }
            OutcomeReply::Layers {
                winner,
                tiers,
                cross_tier,
            } => {
                for tier in tiers {
                    let won = ClaimStanding {
                        why: &tier.explanation,
                        stance: tier_place(&tier.winner, winner.as_deref(), cross_tier).stance(),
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

    fn decided(&mut self, answer: &AnswerReply, decided: &DecidedReply) -> io::Result<()> {
        for (claim, place) in decided.placed() {
            let (word, why) = match place {
                ClaimPlace::Winner => ("winner", decided.explanation.as_str()),
                ClaimPlace::Beside => ("beside", ""),
                ClaimPlace::Supporting | ClaimPlace::Opposing => ("runner_up", ""),
            };
            let (value, share) = decided.value_of(claim);
            let standing = ClaimStanding {
                word,
                share,
                why,
                stance: place.stance(),
                counts_as: Some(value),
                conflict_kind: decided.conflict_kind.as_deref(),
                certainty: Some(&decided.certainty),
            };
            self.claims(answer, std::slice::from_ref(claim), standing)?;
        }
        Ok(())
    }

    fn conflict(&mut self, answer: &AnswerReply, conflict: &ConflictReply) -> io::Result<()> {
        for position in &conflict.values {
            let standing = ClaimStanding {
                word: "claimed",
                share: position.share,
                counts_as: Some(&position.object),
                conflict_kind: conflict.kind.as_deref(),
                ..ClaimStanding::default()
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
            let (kind, value, number) = typed(&claim.object);
            let certainty = standing.certainty;
            let confidence_kind = certainty.and_then(|sure| sure.confidence_kind.as_deref());
            let tie = confidence_kind
                .and(certainty)
                .map(|sure| sure.tie.to_string());
            let ruling = certainty.and_then(|sure| sure.decision.as_ref());
            let spread = certainty.and_then(|sure| sure.spread.as_ref());
            let record = claim.reliability.as_ref();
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
                value,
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
                text(standing.stance),
                standing
                    .counts_as
                    .map_or_else(|| text(""), |of| typed(of).1),
                text(standing.conflict_kind.unwrap_or_default()),
                RowCell::Number(certainty.and_then(|sure| sure.confidence)),
                text(confidence_kind.unwrap_or_default()),
                RowCell::Text(tie.unwrap_or_default()),
                text(
                    ruling
                        .and_then(|ruling| ruling.reason.as_deref())
                        .unwrap_or_default(),
                ),
                RowCell::Number(spread.and_then(|spread| spread.lower_quartile.as_f64())),
                RowCell::Number(spread.and_then(|spread| spread.upper_quartile.as_f64())),
                RowCell::Number(record.map(|record| record.right.into())),
                RowCell::Number(record.map(|record| record.of.into())),
            ])?;
        }
        Ok(())
    }
}

/// The type of a value, its cell, and its number if it is one.
fn typed(object: &ObjectReply) -> (&'static str, RowCell, Option<f64>) {
    match object {
        ObjectReply::Text(text) => ("Text", RowCell::Text(text.clone()), None),
        ObjectReply::Number(number) => (
            "Number",
            RowCell::Numeral(number.to_string()),
            number.as_f64(),
        ),
        ObjectReply::Boolean(boolean) => ("Boolean", RowCell::Text(boolean.to_string()), None),
        ObjectReply::Reference(subject) => ("Reference", RowCell::Text(subject.clone()), None),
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
    let warning = |count: usize, what: &str| {
        (count > 0).then(|| format!("{} {what}: see --json", counted(count as u64, "question")))
    };
    let damaged = warning(meta.damaged.len(), "left out for damaged claims");
    let abridged = warning(meta.abridged.len(), "answered from the newest claims");
    let more = meta.more_claims.iter().map(|more| more.text());
    let lost = meta
        .may_be_incomplete
        .then(|| super::show::INCOMPLETE.to_owned());
    [lost, old, damaged, abridged]
        .into_iter()
        .flatten()
        .chain(more)
}
