//! Scans many questions as of one time, period by period.

use super::reply;
use api_types::answer::{Answer, Claim, Contested, Meta, NamedSource, QueryAnswer};
use serde_json::Value;
use std::collections::BTreeMap;
use std::panic::resume_unwind;
use std::sync::Arc;
use std::thread::JoinHandle;
use stemedb_client::typed::understood;
use stemedb_client::whole_answer::whole;
use stemedb_client::{NodeClient, NodeReply};
use terminal::connection::INCOMPLETE;
use terminal::failure::CommandFailure;
use terminal::text::counted;

/// The initial and the maximum number of answers per page.
const PAGE_ANSWERS: (usize, usize) = (20, 1000);
/// The target size of a page, to which the number of answers is adapted.
const PAGE_BYTES: usize = 4 << 20;
/// Maximum number of source and agent names to keep.
const NAMES_MAX: usize = 10_000;

/// A parsed answer with its raw JSON.
pub(crate) type SurveyedAnswer = (Answer, Value);

/// A paginated scan over many questions, all as of the same time.
#[derive(Debug)]
pub struct QuestionSurvey<'a> {
    client: &'a NodeClient,
    path: &'static str,
    terms: Vec<(&'static str, String)>,
    limit: usize,
    cursor: Option<String>,
    is_over: bool,
    /// Whether to parse answers directly as conflicts and drop their raw JSON, which is much
    /// faster.
    pub(crate) has_bare_conflicts: bool,
    /// Whether to prefetch the next page. Set it only if all pages will be read.
    pub(crate) reads_ahead: bool,
    next_reply: Option<JoinHandle<Result<NodeReply, CommandFailure>>>,
    /// The time of the first page, and so of all answers.
    pub as_of: String,
    /// The sources that the answers so far have named, by id.
    pub sources: BTreeMap<String, Arc<NamedSource>>,
    /// The self-declared names of the authors seen so far, by id.
    pub agents: BTreeMap<String, String>,
    /// True if any page was marked `may_be_incomplete`.
    pub may_be_incomplete: bool,
    /// The number of answers on all pages of a ranking.
    pub(crate) total: u64,
    damaged: u64,
    abridged: u64,
}

impl<'a> QuestionSurvey<'a> {
    /// Starts a scan. If `valid_at` is `None`, each period of a question gets its own answer.
    pub fn new(
        client: &'a NodeClient,
        path: &'static str,
        mut terms: Vec<(&'static str, String)>,
        valid_at: Option<&str>,
    ) -> Self {
        terms.push(("valid_at", valid_at.unwrap_or("each").to_owned()));
        terms.push(("statements", "true".to_owned()));
        Self {
            client,
            path,
            terms,
            limit: PAGE_ANSWERS.0,
            cursor: None,
            is_over: false,
            has_bare_conflicts: false,
            reads_ahead: false,
            next_reply: None,
            as_of: String::new(),
            sources: BTreeMap::new(),
            agents: BTreeMap::new(),
            may_be_incomplete: false,
            total: 0,
            damaged: 0,
            abridged: 0,
        }
    }

    /// Fetches the next page of answers, with all their claims; `None` after the last page.
    pub fn page(&mut self) -> Result<Option<Vec<SurveyedAnswer>>, CommandFailure> {
        while !self.is_over {
            let asked = self.asked(self.cursor.clone());
            let reply = match self.next_reply.take() {
                Some(fetching) => fetching.join().unwrap_or_else(|panic| resume_unwind(panic)),
                None => reply(self.client, self.path, &asked),
            }?;
            // The node's `page_max` may be smaller.
            if reply.refuses("limit") && self.limit > 1 {
                self.limit /= 2;
                continue;
            }
            let fitting = self.limit * PAGE_BYTES / reply.body.len().max(1);
            self.limit = fitting.clamp(1, PAGE_ANSWERS.1.min(self.limit * 8));
            self.next_reply = self.fetch_after(&reply);
            let (answers, mut meta) = self.read(&asked, reply)?;
            self.note(&mut meta);
            self.damaged += meta.damaged.len() as u64;
            self.abridged += meta.abridged.len() as u64;
            self.is_over = meta.cursor.is_none();
            self.cursor = meta.cursor;
            self.as_of = meta.as_of;
            return Ok(Some(answers));
        }
        Ok(None)
    }

    /// Fetches up to `limit` answers, from the cursor `from` on. Returns them with the cursor for
    /// the answers that follow.
    pub(crate) fn some(
        &mut self,
        limit: usize,
        from: Option<String>,
    ) -> Result<(Vec<SurveyedAnswer>, Option<String>), CommandFailure> {
        let mut answers = Vec::new();
        self.cursor = from;
        self.limit = PAGE_ANSWERS.1;
        while !self.is_over && answers.len() < limit {
            self.limit = self.limit.min(limit - answers.len());
            answers.extend(self.page()?.into_iter().flatten());
        }
        Ok((answers, self.cursor.take()))
    }

    fn asked(&self, cursor: Option<String>) -> Vec<(&'static str, String)> {
        let mut asked = self.terms.clone();
        asked.push(("limit", self.limit.to_string()));
        asked.extend(cursor.map(|cursor| ("cursor", cursor)));
        asked
    }

    fn fetch_after(
        &self,
        page: &NodeReply,
    ) -> Option<JoinHandle<Result<NodeReply, CommandFailure>>> {
        let cursor = self.reads_ahead.then(|| page.cursor())??;
        let (client, path) = (self.client.clone(), self.path);
        let asked = self.asked(Some(cursor));
        let fetch = move || reply(&client, path, &asked);
        std::thread::Builder::new().spawn(fetch).ok()
    }

    fn read(
        &self,
        asked: &[(&str, String)],
        reply: NodeReply,
    ) -> Result<(Vec<SurveyedAnswer>, Meta), CommandFailure> {
        if self.has_bare_conflicts {
            let QueryAnswer { result, meta } = reply.parsed::<QueryAnswer<Box<Contested>>>()?;
            if meta.more_claims.is_empty() {
                let bare = |conflict| (Answer::Conflict(conflict), Value::Null);
                return Ok((result.answers.into_iter().map(bare).collect(), meta));
            }
        }
        let mut page = whole(self.client, (self.path, asked), reply)?;
        let mut part = |path| page.pointer_mut(path).map(Value::take).unwrap_or_default();
        let meta = understood(part("/meta"))?;
        let answers: Vec<Value> = understood(part("/result/answers"))?;
        let typed = |json: Value| Ok((understood(json.clone())?, json));
        let answers: Result<_, CommandFailure> = answers.into_iter().map(typed).collect();
        Ok((answers?, meta))
    }

    fn note(&mut self, meta: &mut Meta) {
        self.may_be_incomplete |= meta.may_be_incomplete;
        self.total = meta.total.unwrap_or_default();
        if self.sources.len() + self.agents.len() < NAMES_MAX {
            self.sources.append(&mut meta.sources);
            self.agents.append(&mut meta.agents);
        }
    }

    /// Returns a warning sentence for each way in which the answers are incomplete or stale.
    pub fn warnings(&self) -> Vec<String> {
        let some = |count: u64, what: &str| {
            (count > 0).then(|| format!("{} {what}", counted(count, "question")))
        };
        let warnings = [
            self.may_be_incomplete.then(|| INCOMPLETE.to_owned()),
            some(self.damaged, "left out because of damaged claims."),
            some(self.abridged, "answered from the newest claims alone."),
        ];
        warnings.into_iter().flatten().collect()
    }
}

/// Returns an answer's non-excluded claims, the strongest first.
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
