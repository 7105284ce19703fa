//! Points out the names in use that are near a new one.
//!
//! It reads a few pages of questions from the store: all of a small memory, and of a large one
//! those whose subjects begin like the new one. Only if these have nothing near does it ask the
//! text index, without waiting for it. If a request fails, there is no hint.

use super::call::{RequestTerms, ToolCall, about};
use super::similar::{self, NameLikeness, words};
use answers::survey::counting;
use api_types::answer::{Claim, SearchAnswer, SearchHit, Terms};
use std::collections::BTreeSet;

/// The most questions that are read of one subject, and of one prefix.
const QUESTIONS_MAX: usize = 200;
/// The most questions that are read of each narrower prefix, and names taken from the text index.
const NEIGHBOURS_MAX: usize = 40;
/// The most near names in a hint.
const NEAR_MAX: usize = 3;
/// The most properties of a subject that a hint lists.
const LISTED_MAX: usize = 30;
/// The properties that say what a subject is called.
const LABELS: [&str; 3] = ["name", "label", "title"];

/// What an agent should know who is about to write on this question.
pub(super) fn for_write(call: &ToolCall<'_>, subject: &str, property: &str) -> Vec<String> {
    let mut names = NameLookup::new(call, subject);
    let new = |what: &str, near: String| {
        format!("The {what} is new, but near {near}. If that is meant, `forget` this and use it.")
    };
    let subjects = names.near_subjects().map(|near| new("subject", near));
    let properties = names
        .near_properties(property)
        .map(|near| new("property", near));
    subjects.into_iter().chain(properties).collect()
}

/// What an agent may have meant who found nothing.
pub(super) fn for_miss(call: &ToolCall<'_>, subject: &str, property: Option<&str>) -> Vec<String> {
    let mut names = NameLookup::new(call, subject);
    if let Some(near) = names.near_subjects() {
        return vec![format!("Did you mean the subject {near}?")];
    }
    let known = &names.own.properties;
    let Some(property) = property.filter(|it| !known.is_empty() && !known.contains(*it)) else {
        return Vec::new();
    };
    if let Some(near) = nearest(property, known, similar::of_sibling_properties) {
        return vec![format!("Did you mean the property {near}?")];
    }
    let mut listed: Vec<_> = known.iter().take(LISTED_MAX).map(String::as_str).collect();
    listed.extend((known.len() > LISTED_MAX || !names.own.is_whole).then_some("…"));
    vec![format!(
        "The subject has these properties: {}.",
        listed.join(", ")
    )]
}

/// The names of some questions on which a claim counts.
#[derive(Default)]
struct NameSample {
    subjects: BTreeSet<String>,
    properties: BTreeSet<String>,
    /// Whether there are no other questions of the kind that was asked for.
    is_whole: bool,
}

/// Finds the names around one subject.
struct NameLookup<'a> {
    call: &'a ToolCall<'a>,
    subject: &'a str,
    /// The questions of the subject, under all its aliases.
    own: NameSample,
    /// Those of all subjects, or of a large memory those of the subject's kind; read once needed.
    others: Option<NameSample>,
}

impl<'a> NameLookup<'a> {
    fn new(call: &'a ToolCall<'a>, subject: &'a str) -> Self {
        let mut terms = about(subject, None);
        terms.push(("aliases", "follow".to_owned()));
        Self {
            call,
            subject,
            own: sample(call, terms, QUESTIONS_MAX),
            others: None,
        }
    }

    /// Nothing if the subject is in use.
    fn near_subjects(&mut self) -> Option<String> {
        if !self.own.subjects.is_empty() || !self.own.is_whole {
            return None;
        }
        let (call, subject) = (self.call, self.subject);
        let near = |names: &BTreeSet<String>| nearest(subject, names, similar::of_subjects);
        let others = self.others();
        let mut known = others.subjects.clone();
        if !others.is_whole {
            for prefix in prefixes(subject) {
                known.extend(sample(call, vec![("prefix", prefix)], NEIGHBOURS_MAX).subjects);
            }
        }
        let has_labels = LABELS.iter().any(|it| others.properties.contains(*it));
        let may_be_indexed = !others.is_whole || has_labels;
        near(&known).or_else(|| may_be_indexed.then(|| near_in_index(call, subject))?)
    }

    /// Those of the subject, else those of others unless one of these has this very property.
    fn near_properties(&mut self, property: &str) -> Option<String> {
        let near = |names: &BTreeSet<String>| match names.contains(property) {
            true => None,
            false => nearest(property, names, similar::of_properties),
        };
        if self.own.properties.contains(property) {
            return None;
        }
        let siblings = &self.own.properties;
        if let Some(near) = nearest(property, siblings, similar::of_sibling_properties) {
            return Some(near);
        }
        let call = self.call;
        let others = self.others();
        if others.is_whole || others.properties.contains(property) {
            return near(&others.properties);
        }
        near(&others.properties).or_else(|| near(&indexed_properties(call, property)?))
    }

    fn others(&mut self) -> &NameSample {
        self.others.get_or_insert_with(|| {
            let mut all = sample(self.call, Vec::new(), QUESTIONS_MAX);
            let (parent, _) = split(self.subject);
            if !all.is_whole && !parent.is_empty() {
                let terms = vec![("prefix", parent.to_lowercase())];
                let mut siblings = sample(self.call, terms, QUESTIONS_MAX);
                all.subjects.append(&mut siblings.subjects);
                all.properties.append(&mut siblings.properties);
            }
            all
        })
    }
}

/// The nearest few of some names, as a phrase.
fn nearest(
    name: &str,
    known: &BTreeSet<String>,
    likeness: fn(&str, &str) -> Option<NameLikeness>,
) -> Option<String> {
    let others = known.iter().filter(|other| *other != name);
    let near: BTreeSet<_> = others
        .filter_map(|it| Some((likeness(name, it)?, it)))
        .collect();
    let near: Vec<_> = near
        .iter()
        .take(NEAR_MAX)
        .map(|(_, it)| it.as_str())
        .collect();
    (!near.is_empty()).then(|| near.join(" or "))
}

/// A subject up to its last slash, and the rest.
fn split(subject: &str) -> (&str, &str) {
    let slash = subject.trim_end_matches('/').rfind('/');
    subject.split_at(slash.map_or(0, |slash| slash + 1))
}

/// At most seven prefixes that near subjects may have: the whole name in the usual styles, and its
/// beginning up to where a typo may be.
fn prefixes(subject: &str) -> BTreeSet<String> {
    let (parent, name) = split(subject);
    let words = words(name);
    let dashed = words.join("-");
    let length = dashed.chars().count();
    let starts = [2, length / 2, length.saturating_sub(2)];
    let starts = starts.map(|count| dashed.chars().take(count).collect::<String>());
    let mut letters = dashed.chars();
    let initial = letters.next().into_iter().flat_map(char::to_uppercase);
    let capitalised = initial.chain(letters.take(2)).collect();
    let styles = [words.join("_"), dashed.to_uppercase(), capitalised, dashed];
    let names = starts.into_iter().chain(styles).filter(|it| !it.is_empty());
    names
        .map(|name| format!("{}{name}", parent.to_lowercase()))
        .collect()
}

fn sample(call: &ToolCall<'_>, mut terms: RequestTerms, limit: usize) -> NameSample {
    terms.push(("limit", limit.to_string()));
    let Ok(page) = call.questions(terms) else {
        return NameSample::default();
    };
    let known = page
        .result
        .answers
        .iter()
        .filter(|it| !it.candidates().is_empty());
    let names = known.map(|it| (it.question().0.to_owned(), it.question().1.to_owned()));
    let (subjects, properties) = names.unzip();
    NameSample {
        subjects,
        properties,
        is_whole: page.meta.cursor.is_none(),
    }
}

/// The near subjects that the text index finds, else those whose label is the subject's name.
fn near_in_index(call: &ToolCall<'_>, subject: &str) -> Option<String> {
    let name = words(split(subject).1).join(" ");
    // No typo is looked for in a number, and the prefixes have found its other styles.
    name.contains(char::is_alphabetic).then_some(())?;
    let terms = vec![
        ("q", name.clone()),
        ("limit", NEIGHBOURS_MAX.to_string()),
        ("valid_at", "each".to_owned()),
        ("detail", "brief".to_owned()),
        ("claims", "1".to_owned()),
    ];
    let hits = call
        .glance::<SearchAnswer>("/v1/search", terms)?
        .result
        .hits;
    let subject_of = |hit: &SearchHit| hit.answer.question().0.to_owned();
    let is_label = |hit: &&SearchHit| {
        let is_name = |claim: &&Claim| words(&claim.object.to_string()).join(" ") == name;
        LABELS.contains(&hit.answer.question().1) && counting(&hit.answer).iter().any(is_name)
    };
    let found = hits.iter().map(subject_of).collect();
    let labelled = hits.iter().filter(is_label).map(subject_of).collect();
    nearest(subject, &found, similar::of_subjects)
        .or_else(|| nearest(subject, &labelled, |_, _| Some(NameLikeness::SameWords)))
}

fn indexed_properties(call: &ToolCall<'_>, property: &str) -> Option<BTreeSet<String>> {
    let name = Some(words(property).join(" ")).filter(|name| !name.is_empty())?;
    let terms = vec![("q", name), ("limit", QUESTIONS_MAX.to_string())];
    let terms = call.glance::<Terms>("/v1/terms", terms)?.terms;
    Some(terms.into_iter().map(|term| term.name).collect())
}
