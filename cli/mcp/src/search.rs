//! The tool `search`: one line for each matching question, with its answer.

use super::answers::{AgentReply, is_tie, ranked};
use super::arguments::ToolArguments;
use super::authors::AuthorNames;
use super::call::{ToolCall, with};
use super::notes::{INCOMPLETE, INDEX_BEHIND, more, with_notes};
use super::size::page;
use api_types::answer::{SearchAnswer, SearchHit};
use model::search::ClaimSearch;
use std::collections::BTreeSet;
use stemedb_client::MeaningSearch;
use stemedb_client::typed::understood;
use terminal::embedding_flags::words_only;
use terminal::failure::CommandFailure;

const LIMIT_DEFAULT: usize = 10;
/// Maximum number of pages to read for one response. A short page is not necessarily the last.
const PAGES_MAX: usize = 8;

pub(super) fn search(call: &ToolCall<'_>, given: &ToolArguments) -> Result<String, CommandFailure> {
    let words = given.text("words").filter(|it| !it.trim().is_empty());
    let Some((embedder, words)) = call.memory.embedder.as_ref().zip(words) else {
        return find(call, given, None);
    };
    let is_continued = given.text("cursor").is_some();
    let by_meaning = embedder
        .meaning_of(&words, is_continued)
        .and_then(|meaning| {
            // New vectors would shift the ranks between two pages.
            let lacking = match is_continued {
                false => embedder.fill_in(call, &meaning, given.scope.terms()),
                true => None,
            };
            Ok(with_notes(find(call, given, Some(&meaning))?, lacking))
        });
    match by_meaning {
        Err(failure) => Ok(with_notes(find(call, given, None)?, [words_only(&failure)])),
        found => found,
    }
}

fn find(
    call: &ToolCall<'_>,
    given: &ToolArguments,
    meaning: Option<&MeaningSearch>,
) -> Result<String, CommandFailure> {
    let limit = given.limit(LIMIT_DEFAULT)?;
    let words = given.text("words").map(|mut words| {
        words.truncate(words.floor_char_boundary(ClaimSearch::WORDS_BYTES_MAX));
        words
    });
    let mut terms = with(&given.parameters(), "q", words);
    let mut cursor = given.text("cursor");
    let mut found = FoundLines::default();
    terms.extend(
        given
            .text("valid_at")
            .is_none()
            .then(|| ("valid_at", "each".to_owned())),
    );
    for _ in 0..PAGES_MAX {
        let mut terms = with(&terms, "cursor", cursor);
        terms.push(("limit", (limit - found.lines.len()).to_string()));
        let page: SearchAnswer = understood(match meaning {
            Some(meaning) => call.search_by_meaning(meaning, terms)?,
            None => call.get("/v1/search", terms)?,
        })?;
        found.add(call, &page);
        cursor = page.meta.cursor;
        if cursor.is_none() || found.lines.len() >= limit {
            break;
        }
    }
    let is_listing = given.text("words").is_none_or(|it| it.trim().is_empty());
    let listing =
        is_listing.then(|| "No keywords were given: these are the latest claims.".to_owned());
    let notes = listing.into_iter().chain(found.notes(meaning.is_some()));
    let notes = notes.chain(more(cursor.as_deref()));
    let text = match found.lines.is_empty() {
        true if cursor.is_some() || found.is_behind => "Nothing so far.".to_owned(),
        true => "No matching claims were found.".to_owned(),
        false => page(found.lines.into_iter().map(|line| line.text).collect()),
    };
    Ok(with_notes(text, notes))
}

/// The search results that one tool call has collected.
#[derive(Default)]
struct FoundLines {
    /// The hits, best first.
    lines: Vec<FoundLine>,
    /// The search words that hits matched only approximately.
    guessed_words: BTreeSet<String>,
    is_behind: bool,
    may_be_incomplete: bool,
}

/// A search hit, formatted for the agent.
struct FoundLine {
    text: String,
    has_all_words: bool,
}

impl FoundLines {
    fn add(&mut self, call: &ToolCall<'_>, SearchAnswer { result, meta }: &SearchAnswer) {
        let reply = AgentReply(
            AuthorNames {
                local: &call.names,
                published: &meta.agents,
                sources: &meta.sources,
            },
            call.client.zone(),
        );
        let hits = result.hits.iter();
        self.lines.extend(hits.map(|hit| FoundLine::of(reply, hit)));
        if result.hits.iter().any(|hit| hit.guessed) {
            self.guessed_words.extend(meta.guessed_words.clone());
        }
        self.is_behind |= meta.index_behind;
        self.may_be_incomplete |= meta.may_be_incomplete;
    }

    fn notes(&self, is_by_meaning: bool) -> Vec<String> {
        let guessed: Vec<_> = self.guessed_words.iter().map(String::as_str).collect();
        let guessed = guessed.join(", ");
        let is_partial =
            !is_by_meaning && self.lines.first().is_some_and(|best| !best.has_all_words);
        let notes = [
            (!guessed.is_empty()).then(|| format!("Only approximate matches for: {guessed}.")),
            is_partial.then(|| "No result has all the keywords.".to_owned()),
            self.is_behind.then(|| INDEX_BEHIND.to_owned()),
            self.may_be_incomplete.then(|| INCOMPLETE.to_owned()),
        ];
        notes.into_iter().flatten().collect()
    }
}

impl FoundLine {
    /// Formats a hit's answer, adding the matching claim if it was overruled, and the present
    /// value if the hit is in another period.
    fn of(reply: AgentReply<'_>, hit: &SearchHit) -> Self {
        let answer = &hit.answer;
        // The mark goes first, so that it survives truncation.
        let mark = if hit.guessed { "(a guess) " } else { "" };
        let mut text = format!("{mark}{}", reply.brief(answer));
        let mut overruled = ranked(answer).overruled;
        overruled.retain(|list| list.iter().any(|claim| claim.id == hit.claim));
        if !overruled.is_empty() && !answer.decided().is_some_and(is_tie) {
            text.push_str("; the match is overruled: ");
            text.push_str(&reply.mention(&overruled));
        }
        if let Some(present) = &hit.present {
            text.push_str("; now: ");
            text.push_str(&reply.brief(present));
        }
        Self {
            text,
            has_all_words: hit.all_words,
        }
    }
}
