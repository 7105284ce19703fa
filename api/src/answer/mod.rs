//! Turns a lens's resolution into the answer to a query. Its `result` is a function of the page's
//! answers alone; nothing of this node enters it.

mod claims;
mod constraints;
mod disputes;
mod explain;
mod held;
mod past;
mod printed;
mod values;

pub(crate) use disputes::*;
pub use disputes::{ranking_weight, severity, shown_conflict};
pub(crate) use explain::traced_exclusion;
pub(crate) use held::*;
pub(crate) use past::*;
pub(crate) use printed::{PrintedAnswer, into_pieces};

use crate::database::{self, AnswerDetail, AnswerPage, ClaimWindow, QueryPlan, ResolvedQuestion};
use crate::query::{QueryCursor, QueryDigest};
use api_types::answer::{
    Abridged, Answer, Candidates, Contested, Decided, Decimal, Excluded, Layered, Meta, MoreClaims,
    QueryAnswer, QueryResult, Ruled, Unanswered,
};
use claims::NumberedClaims;
pub(crate) use constraints::render as render_constraints;
use model::Question;
use model::lens::{Lens, LensConflict, LensFeature, LensOutcome, TierAnswer, WinningClaim};
use serde_json::value::{RawValue, to_raw_value};
use std::collections::BTreeMap;
use std::sync::Arc;

/// The maximum number of claims for which an answer shows complete lists by default.
const LISTED_MAX: usize = 100_000;
/// The default list length in an answer with more than `LISTED_MAX` claims. `meta.more_claims` says
/// where to continue.
const SHOWN_OF_LARGE: usize = 1_000;

/// Renders a page. A claim index that is out of range is skipped rather than failing the answer. An
/// answer larger than `bytes_max` has its lists shortened.
pub(crate) fn render(
    plan: &QueryPlan,
    digest: impl FnOnce() -> QueryDigest,
    page: AnswerPage,
    bytes_max: usize,
) -> QueryAnswer<PrintedAnswer> {
    let cursor = page.next.clone().map(|after| {
        QueryCursor {
            as_of: page.as_of,
            after,
            rest: page.next_period,
        }
        .print(&digest())
    });
    let relayed = page.relayed.iter().map(|relayed| Arc::clone(&relayed.text));
    let mut more_claims = Vec::new();
    let printed = page.answers.iter().map(|answer| {
        let (text, window) = fitted(answer, plan, bytes_max);
        more_claims.extend(more(answer, window));
        text
    });
    let answers = relayed.chain(printed).collect();
    QueryAnswer {
        result: QueryResult { answers },
        meta: Meta {
            cursor,
            more_claims,
            ..meta(lens_of(plan, &page), page)
        },
    }
}

/// The lens to report for a page: the requested one, else that of its only answer, else the
/// default.
pub(crate) fn lens_of(plan: &QueryPlan, page: &AnswerPage) -> Lens {
    let own = || match (page.answers.as_slice(), &page.relayed) {
        ([alone], _) => Some(alone.resolution.lens),
        (_, relayed) => named_in(relayed.as_ref()?.text.get()),
    };
    plan.lens.or_else(own).unwrap_or(page.lenses.default_lens)
}

/// Extracts the lens from a serialised answer. A text search is safe: only the subject and
/// predicate precede the lens, and their quotation marks are escaped.
fn named_in(answer: &str) -> Option<Lens> {
    let (head, _) = answer.split_once(",\"winner\":")?;
    let (_, word) = head.split_once(",\"lens\":\"")?;
    Lens::from_word(word.strip_suffix('"')?)
}

/// Serialises an answer, shortening its lists to fit `bytes_max`, but not below one claim each.
/// Returns the JSON and the window used.
fn fitted(
    question: &ResolvedQuestion,
    plan: &QueryPlan,
    bytes_max: usize,
) -> (Arc<RawValue>, ClaimWindow) {
    let detail = plan.detail;
    let mut window = shown_window(question, plan.claims);
    let mut text = match plan.claims {
        ClaimWindow::ALL => answer_text(question, detail),
        // A partial answer is requested only once, so it is not cached.
        _ => print(&answer(question, detail, window)),
    };
    while text.get().len() > bytes_max && window.max > 1 {
        let left = question.claims.len().saturating_sub(window.from);
        let parts = text.get().len().div_ceil(bytes_max);
        window.max = (window.max.min(left) / parts).max(1);
        text = print(&answer(question, detail, window));
    }
    (text, window)
}

/// Returns an answer as JSON for clients. The JSON is cached after the first call.
pub fn answer_text(question: &ResolvedQuestion, detail: AnswerDetail) -> Arc<RawValue> {
    let window = shown_window(question, ClaimWindow::ALL);
    let printed = question.printed.with(detail);
    printed.get_or_make(|| print(&answer(question, detail, window)))
}

/// Returns the window to show: `asked`, unless that is all of a very large answer.
fn shown_window(question: &ResolvedQuestion, asked: ClaimWindow) -> ClaimWindow {
    if asked == ClaimWindow::ALL && question.claims.len() > LISTED_MAX {
        ClaimWindow {
            from: 0,
            max: SHOWN_OF_LARGE,
        }
    } else {
        asked
    }
}

/// Serialises an answer with its lists restricted to `window`.
pub(crate) fn print_part(question: &ResolvedQuestion, window: ClaimWindow) -> PrintedAnswer {
    print(&answer(question, AnswerDetail::Full, window))
}

/// Serialises an answer as JSON, which cannot fail.
fn print(answer: &Answer) -> Arc<RawValue> {
    to_raw_value(answer)
        .unwrap_or_else(|error| unreachable!("an answer always serialises: {error}"))
        .into()
}

/// Builds the `meta` object of a page.
fn meta(lens: Lens, page: AnswerPage) -> Meta {
    let is_summed_up = page
        .answers
        .iter()
        .any(|one| one.resolution.summary.is_some());
    let version = if is_summed_up {
        page.lenses.version.with(LensFeature::ValueGroups)
    } else {
        page.lenses.version
    };
    Meta {
        lens: lens.as_str().into(),
        lens_version: version.number(),
        as_of: page.as_of.to_string(),
        placement_epoch: page.placement_epoch,
        copies_consulted: page.copies_consulted,
        freshness_ms: page.freshness_ms,
        stable_at: page.stable_at.map(|stamp| stamp.to_string()),
        cursor: None,
        more_claims: Vec::new(),
        sources: BTreeMap::new(),
        agents: BTreeMap::new(),
        damaged: page.damaged.into_iter().map(unanswered).collect(),
        may_be_incomplete: page.may_be_incomplete,
        stale: page.is_stale,
        abridged: page.abridged.into_iter().map(abridged).collect(),
        too_many_names: page.too_many_names.into_iter().collect(),
        names: page.names.iter().map(ToString::to_string).collect(),
        total: None,
    }
}

fn abridged(
    database::AbridgedQuestion {
        question,
        claims_left_out,
    }: database::AbridgedQuestion,
) -> Abridged {
    let Question { subject, predicate } = question;
    Abridged {
        subject: subject.to_string(),
        predicate: predicate.to_string(),
        claims_left_out,
    }
}

fn unanswered(damaged: database::DamagedQuestion) -> Unanswered {
    let Question { subject, predicate } = damaged.question;
    Unanswered {
        subject: subject.to_string(),
        predicate: predicate.to_string(),
        position: damaged.position,
    }
}

/// Returns where an answer's lists continue after `window`; `None` if no claims follow.
fn more(answer: &ResolvedQuestion, window: ClaimWindow) -> Option<MoreClaims> {
    let resolution = &answer.resolution;
    let told = |length: usize| {
        if resolution.tells_statements {
            length
        } else {
            0
        }
    };
    let of_decision = |decision: &WinningClaim| {
        let others = decision.runners_up.len().max(decision.beside.len());
        others.max(told(decision.list.claims.len()))
    };
    let of_conflict = |conflict: &LensConflict| {
        let values = conflict
            .values
            .iter()
            .map(|value| value.claims.len().max(value.authors.len()));
        let statements = conflict.statements.iter();
        values
            .chain(statements.map(|one| told(one.support.claims.len())))
            .max()
            .unwrap_or(0)
    };
    let longest = match &resolution.outcome {
        LensOutcome::All(all) => all.len(),
        LensOutcome::Decision(decision) => decision.as_ref().map_or(0, of_decision),
        LensOutcome::Conflict(conflict) => of_conflict(conflict),
        LensOutcome::Layers(layers) => {
            let of_tier =
                |tier: &TierAnswer| of_decision(&tier.decision).max(of_conflict(&tier.conflict));
            layers.tiers.iter().map(of_tier).max().unwrap_or(0)
        }
        LensOutcome::Constraints(rows) => {
            rows.iter().map(|row| row.claims.len()).max().unwrap_or(0)
        }
    };
    let longest = longest.max(resolution.excluded.len() - answer.unlisted.claims.len());
    let claims_from = window.from.saturating_add(window.max);
    (claims_from < longest).then(|| MoreClaims {
        subject: answer.question.subject.to_string(),
        predicate: answer.question.predicate.to_string(),
        period: shown_period(answer),
        claims_from,
        claims: answer.claims.len(),
    })
}

fn answer(answer: &ResolvedQuestion, detail: AnswerDetail, window: ClaimWindow) -> Answer {
    let claims = NumberedClaims::of(answer, detail).within(window);
    let subject = answer.question.subject.to_string();
    let predicate = answer.question.predicate.to_string();
    let mut excluded = answer.resolution.excluded.clone();
    excluded.retain(|it| !answer.unlisted.claims.contains(&it.claim));
    let excluded = claims.all_excluded(&excluded);
    match &answer.resolution.outcome {
        LensOutcome::All(all) => Answer::Candidates(Candidates {
            subject,
            predicate,
            period: shown_period(answer),
            candidates: claims.listed(all),
            excluded,
        }),
        LensOutcome::Decision(decision) => Answer::Decision(Box::new(decided(
            answer,
            decision.as_ref(),
            claims,
            excluded,
        ))),
        LensOutcome::Conflict(conflict) => Answer::Conflict(Box::new(Contested {
            other_periods: Some(answer.other_periods).filter(|count| *count > 0),
            subject,
            predicate,
            period: shown_period(answer),
            conflict: claims.whole_conflict(conflict),
            decision: values::decision(claims),
            excluded,
            more_excluded: answer.unlisted.may_exist,
        })),
        LensOutcome::Layers(layers) => Answer::Layers(Box::new(Layered {
            subject,
            predicate,
            period: shown_period(answer),
            winner: layers
                .overall()
                .and_then(|decision| claims.winner(decision)),
            tiers: layers
                .tiers
                .iter()
                .filter_map(|layer| claims.tier(layer))
                .collect(),
            cross_tier: claims.conflict(&layers.cross_tier),
            excluded,
            more_excluded: answer.unlisted.may_exist,
        })),
        LensOutcome::Constraints(rows) => {
            let constraints = rows
                .iter()
                .filter_map(|row| claims.constraint(row))
                .collect();
            Answer::Constraints(Ruled {
                subject,
                predicate,
                period: shown_period(answer),
                constraints,
                excluded,
            })
        }
    }
}

fn decided(
    answer: &ResolvedQuestion,
    decision: Option<&WinningClaim>,
    claims: NumberedClaims<'_>,
    excluded: Vec<Excluded>,
) -> Decided {
    let resolution = &answer.resolution;
    let beside = decision.map_or_else(Vec::new, |decision| claims.beside(decision));
    let runners_up = decision.map_or_else(Vec::new, |decision| claims.runners_up(decision));
    let list = decision
        .map(|decision| claims.list(decision))
        .unwrap_or_default();
    let rows = beside
        .iter()
        .chain(list.held.iter().flatten())
        .chain(&runners_up)
        .filter_map(|claim| claim.value_row);
    Decided {
        subject: answer.question.subject.to_string(),
        predicate: answer.question.predicate.to_string(),
        period: shown_period(answer),
        lens: resolution
            .summary
            .as_ref()
            .map(|_| resolution.lens.as_str().into()),
        winner: decision.and_then(|decision| claims.winner(decision)),
        confidence: decision.map(|decision| Decimal::of_millionths(decision.confidence)),
        reason: decision.map(|decision| decision.reason.as_str().into()),
        explanation: explain::decision(decision, claims),
        support: values::support(decision, rows.max().unwrap_or(0), claims),
        beside,
        list,
        runners_up,
        excluded,
        more_excluded: answer.unlisted.may_exist,
    }
}
