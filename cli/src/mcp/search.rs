//! The tool `search`: a line for each question that was found, with what holds.

use super::answers::{AgentReply, INCOMPLETE, INDEX_BEHIND, more, ranked, with_notes};
use super::arguments::ToolArguments;
use super::authors::AuthorNames;
use super::call::{RequestTerms, ToolCall, about, with};
use super::size::page;
use crate::client::typed::understood;
use crate::failure::CommandFailure;
use crate::query::labels::{ClaimPeriod, time_parameter};
use crate::query::survey::counting;
use api::answer::{SearchAnswer, SearchHit};
use model::search::ClaimSearch;
use serde::Deserialize;
use std::collections::BTreeSet;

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
    let mut found = FoundLines::default();
    let mut cursor = given.text("cursor");
    for _ in 0..PAGES_MAX {
        let wanted = limit.saturating_sub(found.lines.len());
        let terms = with(
            &with(&terms, "cursor", cursor),
            "limit",
            Some(wanted.to_string()),
        );
        cursor = found.add_page(call, terms)?;
        if cursor.is_none() || found.lines.len() >= limit {
            break;
        }
    }
    if cursor.is_none() && given.text("valid_at").is_none() {
        found.add_other_periods(call, &terms, limit)?;
    }
    let notes = found.notes().into_iter().chain(more(cursor.as_deref()));
    let text = match found.lines.is_empty() {
        true if cursor.is_some() => "Nothing so far.".to_owned(),
        true => "There are no claims like that.".to_owned(),
        false => page(found.lines),
    };
    Ok(with_notes(text, notes))
}

/// What one call has found.
#[derive(Default)]
struct FoundLines {
    lines: Vec<String>,
    questions: BTreeSet<(String, String)>,
    guessed_words: BTreeSet<String>,
    has_all_words: bool,
    is_behind: bool,
    may_be_incomplete: bool,
}

/// How far a page can be relied on. Earlier releases tell none of this.
#[derive(Default, Deserialize)]
#[serde(default)]
struct SearchCaveats {
    index_behind: bool,
    guessed_words: Vec<String>,
}

impl FoundLines {
    /// Returns the cursor of the next page.
    fn add_page(
        &mut self,
        call: &ToolCall<'_>,
        terms: RequestTerms,
    ) -> Result<Option<String>, CommandFailure> {
        let (found, guesses) = self.read(call, terms)?;
        let reply = AgentReply(AuthorNames {
            local: &call.names,
            published: &found.meta.agents,
            sources: &found.meta.sources,
        });
        for (hit, is_guess) in found.result.hits.iter().zip(guesses) {
            self.add(reply, hit, is_guess);
        }
        Ok(found.meta.cursor)
    }

    /// Adds the matches among claims that are not valid now, each answered for its own period.
    fn add_other_periods(
        &mut self,
        call: &ToolCall<'_>,
        terms: &RequestTerms,
        limit: usize,
    ) -> Result<(), CommandFailure> {
        let mut terms = with(terms, "cursor", None);
        terms.extend([("valid_at", "any".to_owned()), ("limit", limit.to_string())]);
        let (found, guesses) = self.read(call, terms)?;
        for (hit, is_guess) in found.result.hits.into_iter().zip(guesses) {
            let (subject, predicate) = hit.answer.question();
            let is_new = !self
                .questions
                .contains(&(subject.to_owned(), predicate.to_owned()));
            let claim = counting(&hit.answer)
                .into_iter()
                .find(|it| it.id == hit.claim);
            let period = claim.map(ClaimPeriod::of);
            let Some(period) = period.filter(|it| is_new && !it.contains(call.now().ms())) else {
                continue;
            };
            let moment = Some(time_parameter(period.moment()));
            let mut then =
                call.query(with(&about(subject, Some(predicate)), "valid_at", moment))?;
            if let Some(answer) = then.result.answers.pop() {
                self.add(
                    call.reply(&then.meta),
                    &SearchHit { answer, ..hit },
                    is_guess,
                );
            }
        }
        Ok(())
    }

    /// A page, and for each hit whether it is a guess.
    fn read(
        &mut self,
        call: &ToolCall<'_>,
        terms: RequestTerms,
    ) -> Result<(SearchAnswer, Vec<bool>), CommandFailure> {
        let page = call.get("/v1/search", terms)?;
        let caveats = page
            .get("meta")
            .and_then(|it| SearchCaveats::deserialize(it).ok());
        let caveats = caveats.unwrap_or_default();
        let hits = page
            .pointer("/result/hits")
            .and_then(|hits| hits.as_array());
        let guesses = hits.into_iter().flatten();
        let guesses = guesses
            .map(|hit| hit.get("guessed").is_some_and(|it| it == true))
            .collect();
        let found: SearchAnswer = understood(page)?;
        self.is_behind |= caveats.index_behind;
        self.guessed_words.extend(caveats.guessed_words);
        self.may_be_incomplete |= found.meta.may_be_incomplete;
        Ok((found, guesses))
    }

    fn add(&mut self, reply: AgentReply<'_>, hit: &SearchHit, is_guess: bool) {
        let (subject, predicate) = hit.answer.question();
        self.questions
            .insert((subject.to_owned(), predicate.to_owned()));
        self.has_all_words |= hit.all_words;
        let mut line = reply.brief(&hit.answer);
        let mut overruled = ranked(&hit.answer).overruled;
        overruled.retain(|list| list.iter().any(|claim| claim.id == hit.claim));
        if !overruled.is_empty() {
            line.push_str(&format!(
                "; the match is overruled: {}",
                reply.mention(&overruled)
            ));
        }
        // In front, where a line that is cut keeps it.
        self.lines.push(if is_guess {
            format!("(a guess) {line}")
        } else {
            line
        });
    }

    fn notes(&self) -> Vec<String> {
        let has_hits = !self.lines.is_empty();
        let guessed: Vec<_> = self.guessed_words.iter().map(String::as_str).collect();
        let notes = [
            (has_hits && !guessed.is_empty()).then(|| {
                format!(
                    "Guesses have words that only resemble: {}.",
                    guessed.join(", ")
                )
            }),
            (has_hits && !self.has_all_words)
                .then(|| "No claim has all of these words.".to_owned()),
            self.is_behind.then(|| INDEX_BEHIND.to_owned()),
            self.may_be_incomplete.then(|| INCOMPLETE.to_owned()),
        ];
        notes.into_iter().flatten().collect()
    }
}
