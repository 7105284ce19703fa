//! The tool `search`: a line for each question that was found, with what holds.

use super::answers::{AgentReply, is_tie, ranked};
use super::arguments::ToolArguments;
use super::authors::AuthorNames;
use super::call::{RequestTerms, ToolCall, with};
use super::notes::{INCOMPLETE, INDEX_BEHIND, more, with_notes};
use super::size::page;
use answers::labels::ClaimPeriod;
use answers::survey::counting;
use api_types::answer::{Answer, SearchAnswer, SearchHit};
use model::search::ClaimSearch;
use std::collections::BTreeSet;
use stemedb_client::typed::understood;
use terminal::failure::CommandFailure;

const LIMIT_DEFAULT: usize = 10;
/// The most pages that are read to fill one answer: a page may be short, and yet not the last.
const PAGES_MAX: usize = 8;

pub(super) fn search(call: &ToolCall<'_>, given: &ToolArguments) -> Result<String, CommandFailure> {
    let limit = given.limit(LIMIT_DEFAULT)?;
    let words = given.text("words").map(|mut words| {
        words.truncate(words.floor_char_boundary(ClaimSearch::WORDS_BYTES_MAX));
        words
    });
    let terms = with(&given.parameters(), "q", words);
    let mut cursor = given.text("cursor");
    let mut found = FoundLines::default();
    let dated = match cursor.is_none() && given.text("valid_at").is_none() {
        true => found.read_other_periods(call, &terms, limit)?,
        false => Vec::new(),
    };
    let wanted = limit.saturating_sub(dated.len()).max(1);
    for _ in 0..PAGES_MAX {
        let mut terms = with(&terms, "cursor", cursor);
        terms.push(("limit", (wanted - found.lines.len()).to_string()));
        let page: SearchAnswer = understood(call.get("/v1/search", terms)?)?;
        found.add(call, &page);
        cursor = page.meta.cursor;
        if cursor.is_none() || found.lines.len() >= wanted {
            break;
        }
    }
    found.merge(dated, limit);
    let is_listing = given.text("words").is_none_or(|it| it.trim().is_empty());
    let listing = is_listing.then(|| "No words were given: these are the latest.".to_owned());
    let notes = listing.into_iter().chain(found.notes());
    let notes = notes.chain(more(cursor.as_deref()));
    let text = match found.lines.is_empty() {
        true if cursor.is_some() || found.is_behind => "Nothing so far.".to_owned(),
        true => "There are no claims like that.".to_owned(),
        false => page(found.lines.into_iter().map(|line| line.text).collect()),
    };
    Ok(with_notes(text, notes))
}

/// What one call has found.
#[derive(Default)]
struct FoundLines {
    /// The best first.
    lines: Vec<FoundLine>,
    /// The words that the guesses among the lines only resemble.
    guessed_words: BTreeSet<String>,
    is_behind: bool,
    may_be_incomplete: bool,
}

/// A hit as the agent reads it.
struct FoundLine {
    text: String,
    question: (String, String),
    has_all_words: bool,
    score: f64,
}

impl FoundLines {
    fn add(&mut self, call: &ToolCall<'_>, SearchAnswer { result, meta }: &SearchAnswer) {
        let reply = AgentReply(AuthorNames {
            local: &call.names,
            published: &meta.agents,
            sources: &meta.sources,
        });
        let hits = result.hits.iter();
        self.lines
            .extend(hits.map(|hit| FoundLine::of(reply, hit, &hit.answer)));
        if result.hits.iter().any(|hit| hit.guessed) {
            self.guessed_words.extend(meta.guessed_words.clone());
        }
        self.is_behind |= meta.index_behind;
        self.may_be_incomplete |= meta.may_be_incomplete;
    }

    /// Those of the best matches that are not valid now, each answered for its own period. Without
    /// them a figure of last year would be found only by an agent that knows its year.
    fn read_other_periods(
        &mut self,
        call: &ToolCall<'_>,
        terms: &RequestTerms,
        limit: usize,
    ) -> Result<Vec<FoundLine>, CommandFailure> {
        let mut terms = terms.clone();
        terms.extend([("valid_at", "any".to_owned()), ("limit", limit.to_string())]);
        let found: SearchAnswer = match call.get("/v1/search", terms) {
            // The search for now will tell why, unless the node is too old for periods.
            Err(CommandFailure::Refused(_)) => return Ok(Vec::new()),
            page => understood(page?)?,
        };
        self.is_behind |= found.meta.index_behind;
        let mut lines = Vec::new();
        for hit in &found.result.hits {
            let outdated = hit.answer.excluded().iter().map(|it| &it.claim);
            let mut claims = counting(&hit.answer).into_iter().chain(outdated);
            let period = claims.find(|it| it.id == hit.claim).map(ClaimPeriod::of);
            let Some(period) = period.filter(|it| !it.contains(call.now().ms())) else {
                continue;
            };
            let then = call.query_in(&hit.answer, &period)?;
            let answer = then.result.answers.first();
            lines.extend(answer.map(|it| FoundLine::of(call.reply(&then.meta), hit, it)));
        }
        Ok(lines)
    }

    /// Puts lines on other questions at their ranks, while there is room.
    fn merge(&mut self, others: Vec<FoundLine>, limit: usize) {
        let rank = |line: &FoundLine| (line.has_all_words, line.score);
        for other in others {
            let is_new = self.lines.iter().all(|it| it.question != other.question);
            if is_new && self.lines.len() < limit {
                let place = self.lines.partition_point(|it| rank(it) >= rank(&other));
                self.lines.insert(place, other);
            }
        }
    }

    fn notes(&self) -> Vec<String> {
        let guessed: Vec<_> = self.guessed_words.iter().map(String::as_str).collect();
        let guessed = guessed.join(", ");
        let is_partial = self.lines.first().is_some_and(|best| !best.has_all_words);
        let notes = [
            (!guessed.is_empty()).then(|| format!("Guesses only resemble: {guessed}.")),
            is_partial.then(|| "None of these has all the words.".to_owned()),
            self.is_behind.then(|| INDEX_BEHIND.to_owned()),
            self.may_be_incomplete.then(|| INCOMPLETE.to_owned()),
        ];
        notes.into_iter().flatten().collect()
    }
}

impl FoundLine {
    /// What holds, and the claim that was found if that lost.
    fn of(reply: AgentReply<'_>, hit: &SearchHit, answer: &Answer) -> Self {
        // In front, where a line that is cut keeps it.
        let mark = if hit.guessed { "(a guess) " } else { "" };
        let mut text = format!("{mark}{}", reply.brief(answer));
        let mut overruled = ranked(answer).overruled;
        overruled.retain(|list| list.iter().any(|claim| claim.id == hit.claim));
        if !overruled.is_empty() && !answer.decided().is_some_and(is_tie) {
            text.push_str("; the match is overruled: ");
            text.push_str(&reply.mention(&overruled));
        }
        let (subject, property) = answer.question();
        Self {
            text,
            question: (subject.to_owned(), property.to_owned()),
            has_all_words: hit.all_words,
            score: hit.score.get(),
        }
    }
}
