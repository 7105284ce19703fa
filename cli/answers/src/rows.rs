//! Exports answers for spreadsheets and notebooks, with one row per claim.
//!
//! Columns may be added at the end.

use super::decided::{ClaimPlace, placed, value_of};
use super::labels::{ClaimPeriod, shown_authors, unit};
use super::tables::{more_claims, tier_place};
use api_types::answer::{
    Answer, Claim, ClaimObject, Conflict, Decided, Decimal, Meta, NamedSource, QueryAnswer,
};
use model::Timestamp;
use std::collections::BTreeMap;
use std::io;
use std::sync::Arc;
use terminal::console::tell;
use terminal::row_writer::{ColumnType, RowCell, RowColumn, RowWriter};
use terminal::text::counted;

/// The column names, and whether each column is numeric.
const COLUMNS: [(&str, bool); 32] = [
    ("subject", false),
    ("predicate", false),
    ("value", false),
    ("type", false),
    ("standing", false),
    ("share", true),
    ("weight", true),
    ("confidence", true),
    ("tier", false),
    ("who", false),
    ("authors", false),
    ("date", false),
    ("claim", false),
    ("why", false),
    ("number", true),
    ("source", false),
    ("source_url", false),
    ("stance", false),
    ("counts_as", false),
    ("conflict_kind", false),
    ("answer_confidence", true),
    ("confidence_kind", false),
    ("tie", false),
    ("decision", false),
    ("lower_quartile", true),
    ("upper_quartile", true),
    ("author_right", true),
    ("author_of", true),
    ("unit", false),
    ("period", false),
    ("stated_subject", false),
    ("stated_predicate", false),
];

/// The names and types of the columns in an export with one row per claim.
pub(crate) fn columns() -> Vec<RowColumn> {
    let column = |(name, is_number)| match is_number {
        true => RowColumn::new(name, ColumnType::Number),
        false => RowColumn::new(name, ColumnType::Label),
    };
    COLUMNS.map(column).into()
}

/// A claim's outcome under a lens.
#[derive(Clone, Copy, Default)]
struct ClaimStanding<'a> {
    word: &'a str,
    /// The share of all support that the claim's value has.
    share: Option<Decimal>,
    why: &'a str,
    stance: &'a str,
    /// The value that the claim is grouped under, which may be another spelling of its own.
    counts_as: Option<&'a ClaimObject>,
    conflict_kind: Option<&'a str>,
    /// The whole answer, if its lens picks a winner.
    decided: Option<&'a Decided>,
}

/// Writes pages of answers, with one row per claim.
pub(crate) struct ClaimRows<'a> {
    out: RowWriter<'a>,
    names: BTreeMap<String, String>,
    /// The sources of the current page, by id.
    sources: BTreeMap<String, Arc<NamedSource>>,
    agents: BTreeMap<String, String>,
}

impl<'a> ClaimRows<'a> {
    /// Creates a writer to `out`. `names` maps agent ids to their local names.
    pub(crate) fn new(out: RowWriter<'a>, names: BTreeMap<String, String>) -> Self {
        Self {
            out,
            names,
            sources: BTreeMap::new(),
            agents: BTreeMap::new(),
        }
    }

    /// Completes the export after its last row has been written.
    pub(crate) fn finish(self) -> io::Result<()> {
        self.out.finish()
    }

    /// Writes a page, and warns on standard error about anything missing from it.
    pub(crate) fn write(&mut self, page: &QueryAnswer) -> io::Result<()> {
        self.sources.clone_from(&page.meta.sources);
        self.agents.clone_from(&page.meta.agents);
        for answer in &page.result.answers {
            self.answer(answer)?;
        }
        missing(&page.meta).for_each(tell);
        Ok(())
    }

    fn answer(&mut self, answer: &Answer) -> io::Result<()> {
        let as_is = |word| ClaimStanding {
            word,
            ..ClaimStanding::default()
        };
        match answer {
            Answer::Decision(decided) => self.decided(answer, decided)?,
            Answer::Candidates(all) => {
                self.claims(answer, &all.candidates, as_is("candidate"))?;
            }
            Answer::Conflict(contested) => self.conflict(answer, &contested.conflict)?,
            Answer::Constraints(ruled) => {
                for constraint in &ruled.constraints {
                    self.claims(answer, &constraint.claims, as_is("constraint"))?;
                }
            }
            Answer::Layers(layered) => {
                for tier in &layered.tiers {
                    let won = ClaimStanding {
                        why: &tier.explanation,
                        stance: tier_place(&tier.winner, layered).stance(),
                        ..as_is("tier_winner")
                    };
                    for claim in tier.held() {
                        let standing = if claim.id == tier.winner.id {
                            won
                        } else {
                            as_is("beside")
                        };
                        self.claims(answer, std::slice::from_ref(claim), standing)?;
                    }
                }
            }
        }
        for excluded in answer.excluded() {
            let standing = ClaimStanding {
                why: &excluded.explanation,
                ..as_is("excluded")
            };
            self.claims(answer, std::slice::from_ref(&excluded.claim), standing)?;
        }
        Ok(())
    }

    fn decided(&mut self, answer: &Answer, decided: &Decided) -> io::Result<()> {
        for (claim, place) in placed(decided) {
            let (word, why) = match place {
                ClaimPlace::Winner => ("winner", decided.explanation.as_str()),
                ClaimPlace::Beside => ("beside", ""),
                ClaimPlace::Supporting | ClaimPlace::Opposing => ("runner_up", ""),
            };
            let (value, share) = value_of(decided, claim);
            let standing = ClaimStanding {
                word,
                share,
                why,
                stance: place.stance(),
                counts_as: Some(value),
                conflict_kind: decided.support.conflict_kind.as_deref(),
                decided: Some(decided),
            };
            self.claims(answer, std::slice::from_ref(claim), standing)?;
        }
        Ok(())
    }

    fn conflict(&mut self, answer: &Answer, conflict: &Conflict) -> io::Result<()> {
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
        answer: &Answer,
        claims: &[Claim],
        standing: ClaimStanding<'_>,
    ) -> io::Result<()> {
        let (subject, predicate) = answer.question();
        let support = standing.decided.map(|decided| &decided.support);
        let confidence_kind = support.and_then(|support| support.confidence_kind.as_deref());
        let tie = support.and_then(|support| support.tie);
        let decision = support.and_then(|support| support.decision.as_ref());
        let spread = support.and_then(|support| support.spread.as_ref());
        let decimal = |number: Option<Decimal>| RowCell::Number(number.map(Decimal::get));
        for claim in claims {
            let (kind, value) = typed(&claim.object);
            let record = claim.reliability.as_ref();
            let names = shown_authors(claim, &self.names).iter();
            let own_name = |agent| self.agents.get(agent).unwrap_or(agent);
            let names: Vec<_> = names
                .map(|agent| self.names.get(agent).unwrap_or_else(|| own_name(agent)))
                .map(String::as_str)
                .collect();
            let date = Timestamp::from_ms(claim.timestamp).and_then(moment);
            let text = |text: &str| RowCell::Text(text.to_owned());
            let source = claim.source_hash.as_ref();
            let title = source.and_then(|id| self.sources.get(id));
            self.out.write(vec![
                text(subject),
                text(predicate),
                value,
                text(kind),
                text(standing.word),
                decimal(standing.share),
                decimal(claim.weight),
                decimal(Some(claim.confidence)),
                text(&claim.effective_tier),
                RowCell::Text(names.join(", ")),
                RowCell::Text(claim.authors.join(" ")),
                RowCell::Text(date.unwrap_or_default()),
                text(&claim.id),
                text(standing.why),
                RowCell::Number(claim.object.number()),
                text(title.map_or("", |source| &source.title)),
                text(title.map_or("", |source| &source.url)),
                text(standing.stance),
                standing
                    .counts_as
                    .map_or_else(|| text(""), |of| typed(of).1),
                text(standing.conflict_kind.unwrap_or_default()),
                decimal(standing.decided.and_then(|decided| decided.confidence)),
                text(confidence_kind.unwrap_or_default()),
                RowCell::Text(tie.map_or_else(String::new, |tie| tie.to_string())),
                text(decision.map_or("", |decision| &decision.reason)),
                decimal(spread.map(|spread| spread.lower_quartile)),
                decimal(spread.map(|spread| spread.upper_quartile)),
                RowCell::Number(record.map(|record| record.right.into())),
                RowCell::Number(record.map(|record| record.of.into())),
                text(unit(claim)),
                RowCell::Text(ClaimPeriod::of(claim).name),
                text(claim.stated_subject.as_deref().unwrap_or(subject)),
                text(claim.stated_predicate.as_deref().unwrap_or(predicate)),
            ])?;
        }
        Ok(())
    }
}

/// The type of a value, and its cell.
pub(crate) fn typed(object: &ClaimObject) -> (&'static str, RowCell) {
    let kind = match object {
        ClaimObject::Number(number) => return ("Number", RowCell::Numeral(number.to_string())),
        ClaimObject::Text(_) => "Text",
        ClaimObject::Boolean(_) => "Boolean",
        ClaimObject::Reference(_) => "Reference",
        ClaimObject::Unknown { .. } => "",
    };
    (kind, RowCell::Text(object.to_string()))
}

/// Formats a time in RFC 3339.
fn moment(time: Timestamp) -> Option<String> {
    let moment = jiff::Timestamp::from_millisecond(i64::try_from(time.ms()).ok()?);
    moment.ok().map(|moment| moment.to_string())
}

/// Returns warnings about data that a page's rows lack.
fn missing(meta: &Meta) -> impl Iterator<Item = String> {
    let warning = |count: usize, what: &str| {
        (count > 0).then(|| format!("{} {what}: see --json", counted(count as u64, "question")))
    };
    let damaged = warning(meta.damaged.len(), "left out because of damaged claims");
    let abridged = warning(meta.abridged.len(), "answered from the newest claims");
    let more = meta.more_claims.iter().map(more_claims);
    let lost = meta
        .may_be_incomplete
        .then(|| terminal::connection::INCOMPLETE.to_owned());
    [lost, damaged, abridged].into_iter().flatten().chain(more)
}
