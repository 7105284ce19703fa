//! Goes over many questions as of one time, and answers them period by period.
//!
//! A node resolves a question for one moment. So this first asks regardless of validity, which
//! shows the periods of all claims, and then once more for each period that needs a decision.

use super::labels::{ClaimPeriod, time_parameter, unit};
use super::reply;
use api_types::answer::{Answer, Claim, Meta, NamedSource};
use serde_json::Value;
use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;
use stemedb_client::typed::understood;
use stemedb_client::whole_answer::whole;
use stemedb_client::{NodeClient, NodeReply};
use terminal::connection::INCOMPLETE;
use terminal::failure::CommandFailure;
use terminal::text::{counted, grouped, harmless};

/// How many questions the first page has, and the most that a later one has.
const PAGE_QUESTIONS: (usize, usize) = (20, 1000);
/// How long a page should be: questions with many periods are long.
const PAGE_BYTES: usize = 2 << 20;
/// How many claims of each list are asked for at first in one period. The claims of all other
/// periods are a list, too.
const LISTED_CLAIMS: usize = 4;
/// The most periods of one question, or of one subject in a table.
pub const PERIODS_MAX: usize = 20_000;
/// The most names of sources and agents that are kept.
const NAMES_MAX: usize = 10_000;
/// The parameters that choose among questions.
const CHOOSING: [&str; 6] = ["subject", "prefix", "predicate", "verdict", "kind", "dated"];

/// An answer, and the JSON that it came as.
pub(crate) type SurveyedAnswer = (Answer, Value);

/// One reading of many questions.
#[derive(Debug)]
pub struct QuestionSurvey<'a> {
    client: &'a NodeClient,
    path: &'static str,
    terms: Vec<(&'static str, String)>,
    limit: usize,
    cursor: Option<String>,
    is_over: bool,
    /// The time of the first page, and so of all answers.
    pub as_of: String,
    /// The sources that the answers so far have named, by id.
    pub sources: BTreeMap<String, Arc<NamedSource>>,
    /// The names of their authors, by id.
    pub agents: BTreeMap<String, String>,
    /// True if a node has marked an answer because records are lost.
    pub may_be_incomplete: bool,
    may_be_stale: bool,
    damaged: u64,
    abridged: u64,
}

impl<'a> QuestionSurvey<'a> {
    /// Without a moment in `valid_at`, the pages have the claims of all periods.
    pub fn new(
        client: &'a NodeClient,
        path: &'static str,
        mut terms: Vec<(&'static str, String)>,
        valid_at: Option<&str>,
    ) -> Self {
        terms.push(("valid_at", valid_at.unwrap_or("any").to_owned()));
        Self {
            client,
            path,
            terms,
            limit: PAGE_QUESTIONS.0,
            cursor: None,
            is_over: false,
            as_of: String::new(),
            sources: BTreeMap::new(),
            agents: BTreeMap::new(),
            may_be_incomplete: false,
            may_be_stale: false,
            damaged: 0,
            abridged: 0,
        }
    }

    /// The next questions, with all their claims; nothing after the last page.
    pub fn page(&mut self) -> Result<Option<Vec<SurveyedAnswer>>, CommandFailure> {
        while !self.is_over {
            let mut asked = self.terms.clone();
            asked.push(("limit", self.limit.to_string()));
            asked.extend(self.cursor.clone().map(|cursor| ("cursor", cursor)));
            let reply = reply(self.client, self.path, &mut asked)?;
            let is_kept = |name: &str| asked.iter().any(|(other, _)| *other == name);
            self.terms.retain(|(name, _)| is_kept(name));
            if self.gives_way(&reply) {
                continue;
            }
            let fitting = self.limit * PAGE_BYTES / reply.body.len().max(1);
            self.limit = fitting.clamp(1, PAGE_QUESTIONS.1.min(self.limit * 8));
            let page = whole(self.client, (self.path, &asked), reply)?;
            let (answers, meta) = self.read(page)?;
            self.damaged += meta.damaged.len() as u64;
            self.abridged += meta.abridged.len() as u64;
            self.is_over = meta.cursor.is_none();
            self.cursor = meta.cursor;
            self.as_of = meta.as_of;
            return Ok(Some(answers));
        }
        Ok(None)
    }

    /// Drops what a node refuses and the command can do without: the filters that an earlier
    /// release lacks, or a page size above the node's limit.
    fn gives_way(&mut self, reply: &NodeReply) -> bool {
        if reply.refuses("limit") && self.limit > 1 {
            self.limit /= 2;
            return true;
        }
        let before = self.terms.len();
        if reply.refuses("dated") || reply.refuses("kind") {
            let filters = ["dated", "kind", "verdict"];
            self.terms.retain(|(name, _)| !filters.contains(name));
        }
        self.terms.len() < before
    }

    /// One question as a page would have it. The first fixes the time of all.
    pub(crate) fn one(
        &mut self,
        subject: &str,
        predicate: &str,
    ) -> Result<Option<SurveyedAnswer>, CommandFailure> {
        let mut asked = self.terms.clone();
        asked.retain(|(name, _)| !CHOOSING.contains(name));
        asked.extend([
            ("subject", subject.to_owned()),
            ("predicate", predicate.to_owned()),
        ]);
        asked.extend((!self.as_of.is_empty()).then(|| ("as_of", self.as_of.clone())));
        let first = reply(self.client, self.path, &mut asked)?;
        let (mut answers, meta) = self.read(whole(self.client, (self.path, &asked), first)?)?;
        self.abridged += meta.abridged.len() as u64;
        self.as_of = meta.as_of;
        Ok(answers.pop())
    }

    /// The answer to the same question at one moment. Its `excluded` may be cut short.
    pub fn at(
        &mut self,
        question: &Answer,
        moment: u64,
    ) -> Result<Option<SurveyedAnswer>, CommandFailure> {
        let (subject, predicate) = question.question();
        let mut asked = self.terms.clone();
        asked.retain(|(name, _)| !CHOOSING.contains(name) && !["as_of", "valid_at"].contains(name));
        asked.extend([
            ("subject", subject.to_owned()),
            ("predicate", predicate.to_owned()),
            ("as_of", self.as_of.clone()),
            ("valid_at", time_parameter(moment)),
            ("claims", LISTED_CLAIMS.to_string()),
        ]);
        let page = reply(self.client, self.path, &mut asked)?.taken()?;
        let answer = self.read(page)?.0.pop();
        if !answer.as_ref().is_some_and(|(answer, _)| is_cut(answer)) {
            return Ok(answer);
        }
        asked.retain(|(name, _)| *name != "claims");
        let first = reply(self.client, self.path, &mut asked)?;
        let page = whole(self.client, (self.path, &asked), first)?;
        Ok(self.read(page)?.0.pop())
    }

    fn read(&mut self, mut page: Value) -> Result<(Vec<SurveyedAnswer>, Meta), CommandFailure> {
        let mut part = |path| page.pointer_mut(path).map(Value::take).unwrap_or_default();
        let mut meta: Meta = understood(part("/meta"))?;
        let answers: Vec<Value> = understood(part("/result/answers"))?;
        self.may_be_incomplete |= meta.may_be_incomplete;
        self.may_be_stale |= meta.stale || meta.freshness_ms.is_none();
        if self.sources.len() + self.agents.len() < NAMES_MAX {
            self.sources.append(&mut meta.sources);
            self.agents.append(&mut meta.agents);
        }
        let typed = |json: Value| Ok((understood(json.clone())?, json));
        let answers: Result<_, CommandFailure> = answers.into_iter().map(typed).collect();
        Ok((answers?, meta))
    }

    /// What the answers lack, a sentence each.
    pub fn warnings(&self) -> Vec<String> {
        let some = |count: u64, what: &str| {
            (count > 0).then(|| format!("{} {what}", counted(count, "question")))
        };
        let warnings = [
            self.may_be_incomplete.then(|| INCOMPLETE.to_owned()),
            self.may_be_stale.then(|| "This may be stale.".to_owned()),
            some(self.damaged, "left out because of damaged claims."),
            some(self.abridged, "answered from the newest claims alone."),
        ];
        warnings.into_iter().flatten().collect()
    }
}

/// Whether a list of claims that count may go on.
fn is_cut(answer: &Answer) -> bool {
    let is_full = |claims: &[Claim]| claims.len() >= LISTED_CLAIMS;
    match answer {
        Answer::Decision(decided) => is_full(&decided.beside) || is_full(&decided.runners_up),
        Answer::Conflict(answer) => answer.conflict.values.iter().any(|it| is_full(&it.claims)),
        Answer::Candidates(_) | Answer::Layers(_) | Answer::Constraints(_) => true,
    }
}

/// The claims of an answer, the one that counts most first.
pub fn counting(answer: &Answer) -> Vec<&Claim> {
    match answer {
        Answer::Decision(decided) => super::placed(decided).map(|(claim, _)| claim).collect(),
        Answer::Layers(layered) => {
            let of_tiers = layered.tiers.iter().map(|tier| &tier.winner);
            layered.winner.iter().chain(of_tiers).collect()
        }
        Answer::Conflict(contested) => {
            let values = contested.conflict.values.iter();
            values.flat_map(|value| &value.claims).collect()
        }
        Answer::Candidates(all) => all.candidates.iter().collect(),
        Answer::Constraints(ruled) => {
            let rows = ruled.constraints.iter();
            rows.flat_map(|row| &row.claims).collect()
        }
    }
}

/// The claims on one question that may count at some time, by their periods.
#[derive(Debug)]
pub struct ClaimTimeline<'a> {
    periods: BTreeMap<(u64, u64), (ClaimPeriod, Vec<&'a Claim>)>,
}

impl<'a> ClaimTimeline<'a> {
    /// From an answer that was given regardless of validity.
    pub fn of(answer: &'a Answer) -> Result<Self, CommandFailure> {
        let excluded = answer.excluded().iter();
        // What is outdated across periods may be the latest in its own.
        let others = excluded.filter(|one| matches!(&*one.reason, "outdated" | "inactive"));
        let mut periods = BTreeMap::new();
        for claim in (counting(answer).into_iter()).chain(others.map(|one| &one.claim)) {
            let period = ClaimPeriod::of(claim);
            let (_, claims) = periods.entry(period.ends()).or_insert((period, Vec::new()));
            claims.push(claim);
        }
        if periods.len() > PERIODS_MAX {
            return Err(too_many_periods(answer.question().0));
        }
        Ok(Self { periods })
    }

    /// The distinct periods of the claims.
    pub fn periods(&self) -> impl Iterator<Item = &ClaimPeriod> {
        self.periods.values().map(|(period, _)| period)
    }

    /// True if a claim holds for a part of all time only.
    pub fn is_dated(&self) -> bool {
        self.periods().any(ClaimPeriod::is_bounded)
    }

    /// The claims that are valid at a moment.
    pub fn at(&self, moment: u64) -> Vec<&'a Claim> {
        let valid = self.periods.values().filter(|(it, _)| it.contains(moment));
        valid.flat_map(|(_, claims)| claims).copied().collect()
    }

    /// The stretches of time in which the same claims are valid, in their order. Where only claims
    /// without a period are, that is one stretch, [`ClaimPeriod::ALWAYS`]. Each has a moment in it.
    pub fn stretches(&self) -> Vec<(ClaimPeriod, u64)> {
        let ends: BTreeSet<_> = self.periods.keys().flat_map(|it| [it.0, it.1]).collect();
        let mut stretches = Vec::new();
        let mut undated = None;
        for (from, to) in ends.iter().zip(ends.iter().skip(1)) {
            let stretch = match self.periods.get(&(*from, *to)) {
                Some((period, _)) => period.clone(),
                None => ClaimPeriod::between(*from, *to),
            };
            let moment = stretch.moment();
            let valid = self.periods().filter(|period| period.contains(moment));
            match valid.map(ClaimPeriod::is_bounded).max() {
                Some(true) => stretches.push((stretch, moment)),
                Some(false) => undated = Some((ClaimPeriod::ALWAYS, moment)),
                None => {}
            }
        }
        undated.into_iter().chain(stretches).collect()
    }
}

/// Whether these claims all state the very same.
pub fn are_alike(claims: &[&Claim]) -> bool {
    let mut pairs = claims.iter().zip(claims.iter().skip(1));
    pairs.all(|(one, next)| one.object == next.object && unit(one) == unit(next))
}

/// Whether a claim says that its value holds, and not that it holds no longer.
pub fn is_active(claim: &Claim) -> bool {
    !matches!(claim.lifecycle.as_deref(), Some("deprecated" | "rejected"))
}

/// The failure for a subject with more than [`PERIODS_MAX`] periods.
pub fn too_many_periods(subject: &str) -> CommandFailure {
    CommandFailure::Refused(format!(
        "{} has more than {} periods: choose one with --valid-at",
        harmless(subject),
        grouped(PERIODS_MAX as u64)
    ))
}
