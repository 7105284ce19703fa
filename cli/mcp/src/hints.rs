//! Suggests existing names that are similar to a new subject or predicate.
//!
//! It reads a few pages of questions from the store: all of a small database, or else those whose
//! subjects share a prefix with the new one. If none is similar, it queries the text index without
//! waiting for it to catch up. If a request fails, there is no hint.

use super::call::{RequestTerms, ToolCall, about, has_value};
use super::similar::{self, NameLikeness, words};
use answers::survey::counting;
use api_types::answer::{Claim, SearchAnswer, SearchHit, Terms};
use std::collections::BTreeSet;

/// Maximum number of questions read per subject or prefix.
const QUESTIONS_MAX: usize = 200;
/// Maximum number of questions read per narrower prefix, and of names taken from the text index.
const NEIGHBOURS_MAX: usize = 40;
/// Maximum number of similar names in a hint.
const NEAR_MAX: usize = 3;
/// Maximum number of a subject's predicates listed in a hint.
const LISTED_MAX: usize = 30;
/// The predicates that hold a subject's display name.
const LABELS: [&str; 3] = ["name", "label", "title"];

/// Returns warnings if a write would introduce a subject or predicate similar to an existing one.
pub(super) fn for_write(call: &ToolCall<'_>, subject: &str, property: &str) -> Vec<String> {
    let mut names = NameLookup::new(call, subject);
    let new = |what: &str, near: String| {
        format!(
            "The {what} is new, but resembles {near}. If you meant that name, `forget` this \
             claim and use that name."
        )
    };
    let subjects = names.near_subjects().map(|near| new("subject", near));
    let properties = names
        .near_properties(property)
        .map(|near| new("property", near));
    subjects.into_iter().chain(properties).collect()
}

/// Returns "did you mean" hints for a look-up that found nothing.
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

/// The subjects and predicates of a sample of questions on which a claim counts.
#[derive(Default)]
struct NameSample {
    subjects: BTreeSet<String>,
    properties: BTreeSet<String>,
    /// Whether the sample includes every question that matches its query.
    is_whole: bool,
}

/// Finds existing names similar to one subject and its predicates.
struct NameLookup<'a> {
    call: &'a ToolCall<'a>,
    subject: &'a str,
    /// The questions of the subject, under all its aliases.
    own: NameSample,
    /// A lazily read sample of all questions. In a large database, the subject's siblings are
    /// added.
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

    /// Returns similar existing subjects as a phrase; `None` if there are none or the subject
    /// exists.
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

    /// Returns similar predicates of this subject as a phrase. Falls back to the predicates of
    /// other subjects, unless one of them uses exactly this predicate.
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

/// Joins the few known names most similar to `name` with "or"; `None` if none is similar.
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

/// Splits a subject after its last slash.
fn split(subject: &str) -> (&str, &str) {
    let slash = subject.trim_end_matches('/').rfind('/');
    subject.split_at(slash.map_or(0, |slash| slash + 1))
}

/// Returns up to seven prefixes under which to look for similar subjects: the name in common naming
/// styles, and truncated before possible typos.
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
    let known = page.result.answers.iter().filter(|it| has_value(it));
    let names = known.map(|it| (it.question().0.to_owned(), it.question().1.to_owned()));
    let (subjects, properties) = names.unzip();
    NameSample {
        subjects,
        properties,
        is_whole: page.meta.cursor.is_none(),
    }
}

/// Searches the text index for similar subjects, or else for subjects with this name as a label.
fn near_in_index(call: &ToolCall<'_>, subject: &str) -> Option<String> {
    let name = words(split(subject).1).join(" ");
    // Skip numeric names: typos do not apply, and the prefix scans have found other styles.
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
