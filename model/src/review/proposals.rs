//! Proposes an order of sources for a predicate, from the judged disputes.
//!
//! Each predicate has few judged disputes, so a source's accuracy there is shrunk towards its
//! accuracy on all predicates, and that towards the accuracy of all sources. An order is evaluated
//! by leave-one-out cross-validation.

use super::{JudgedAnswer, SourceVerdict};
use crate::id::AgentId;
use crate::record::RuleTerms;
use std::collections::{BTreeMap, BTreeSet};

/// Minimum number of disputes that curators must have judged, over all predicates, before a ranking
/// of sources is proposed.
const DISPUTES_MIN: usize = 10;
/// Strength, in judgements, of the broader accuracy that serves as a prior.
const PRIOR_JUDGEMENTS: f64 = 4.0;

/// How the sources did in the judged disputes.
#[derive(Debug, Default)]
pub struct SourceRecords {
    disputes: BTreeMap<String, Vec<JudgedAnswer>>,
    of_all: RightCount,
    of_source: BTreeMap<AgentId, RightCount>,
    on_predicate: BTreeMap<String, BTreeMap<AgentId, RightCount>>,
}

/// An order of sources, and how it does on the judged disputes of its predicate.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct ProposedOrder {
    /// The sources, best first.
    pub sources: Vec<AgentId>,
    /// True if the proposed ranking of sources gets more disputes right when it overrides the
    /// evidence than when it only breaks ties.
    pub is_strict: bool,
    /// How many disputes were judged.
    pub judged: usize,
    /// Number of judged disputes that this order gets right.
    pub right: usize,
    /// Number of judged disputes that are answered correctly without this order.
    pub right_at_present: usize,
}

#[derive(Clone, Copy, Debug, Default)]
struct RightCount {
    right: u32,
    of: u32,
}

impl SourceRecords {
    /// Adds a contested question that a curator judged to the track record of each of its sources.
    pub fn add(&mut self, predicate: &str, dispute: JudgedAnswer) {
        let on_predicate = self.on_predicate.entry(predicate.to_owned()).or_default();
        for verdict in &dispute.sources {
            let of_source = self.of_source.entry(verdict.author).or_default();
            let own = on_predicate.entry(verdict.author).or_default();
            for count in [&mut self.of_all, of_source, own] {
                count.right += u32::from(verdict.is_right);
                count.of += 1;
            }
        }
        let disputes = self.disputes.entry(predicate.to_owned()).or_default();
        disputes.push(dispute);
    }

    /// Ranks a predicate's sources, as far as the judgements tell them apart. `None` if there are
    /// too few judgements or no single best source.
    pub fn order(&self, predicate: &str, authors: &BTreeSet<AgentId>) -> Option<ProposedOrder> {
        if self.disputes.values().map(Vec::len).sum::<usize>() < DISPUTES_MIN {
            return None;
        }
        let judged = authors.iter().filter(|it| self.of_source.contains_key(it));
        let mut rated = Vec::from_iter(judged.map(|it| (self.rate(*it, predicate, None), *it)));
        rated.sort_by(|(one, _), (other, _)| other.total_cmp(one));
        // Between sources that did equally well, a tie stays a tie.
        let level = rated.array_windows().position(|[a, b]| a.0 == b.0);
        let distinct = level.unwrap_or(rated.len()).min(RuleTerms::SOURCES_MAX);
        let disputes = self.disputes.get(predicate).map_or(&[][..], Vec::as_slice);
        let right = |is_strict| {
            let is_right = |it: &&JudgedAnswer| self.would_be_right(it, predicate, is_strict);
            disputes.iter().filter(is_right).count()
        };
        let (strictly, in_ties) = (right(true), right(false));
        (distinct > 0 && rated.len() > 1).then(|| ProposedOrder {
            sources: rated.iter().take(distinct).map(|(_, it)| *it).collect(),
            is_strict: strictly > in_ties,
            judged: disputes.len(),
            right: strictly.max(in_ties),
            right_at_present: disputes.iter().filter(|it| it.is_right).count(),
        })
    }

    fn would_be_right(&self, dispute: &JudgedAnswer, predicate: &str, is_strict: bool) -> bool {
        let contending = dispute.sources.iter().filter(|it| is_strict || it.leads);
        let rated = contending.map(|it| (self.rate(it.author, predicate, Some(it)), !it.is_right));
        // Count a tie between sources as wrong if one of them is, so that luck earns no credit.
        let best = rated.max_by(|one, other| one.0.total_cmp(&other.0).then(one.1.cmp(&other.1)));
        best.is_some_and(|(_, is_wrong)| !is_wrong)
    }

    /// How likely a source is to be right in a dispute on a predicate.
    fn rate(&self, author: AgentId, predicate: &str, left_out: Option<&SourceVerdict>) -> f64 {
        let shrunk = |count: Option<&RightCount>, prior: f64| {
            let mut count = count.copied().unwrap_or_default();
            count.right -= u32::from(left_out.is_some_and(|it| it.is_right));
            count.of -= u32::from(left_out.is_some());
            (f64::from(count.right) + PRIOR_JUDGEMENTS * prior)
                / (f64::from(count.of) + PRIOR_JUDGEMENTS)
        };
        let of_all = (f64::from(self.of_all.right) + 0.5) / f64::from(self.of_all.of + 1);
        let own = self
            .on_predicate
            .get(predicate)
            .and_then(|it| it.get(&author));
        shrunk(own, shrunk(self.of_source.get(&author), of_all))
    }
}
