//! Finds blocs (authors who copy each other), and counts each author's checkable statements.

use super::arithmetic::{add_at, entry, narrow};
use super::pools::{AuthorFooting, PROVEN_FROM};
use super::sample::{QuestionSample, SampledQuestion};
use std::cmp::Reverse;
use std::collections::BTreeMap;

/// An author counts as copying another only if at most 1/N of its claims differ from the other's,
/// where N is this number.
const DEPARTS_ONE_IN: usize = 10;
/// Number of an author's rarest claims that are used to search for the author it copies.
const PROBES_MAX: usize = 8;
/// Maximum number of possible originals examined per rare claim, latest first.
const ORIGINALS_MAX: usize = 32;
/// Maximum number of possible originals that are compared with an author in full.
const COMPARISONS_MAX: usize = 4;
/// If more voices than this answer a question and all belong to one bloc of copying authors, their
/// agreement is not taken as evidence of reliability.
const BLOC_WITNESSES_MAX: usize = 3;

/// Computes each author's bloc and number of checked statements. Clears `compared` on questions
/// that only one bloc answers.
pub(super) fn footings(sample: &mut QuestionSample) -> Vec<AuthorFooting> {
    let blocs = blocs(sample);
    let mut checks = vec![0; blocs.len()];
    for question in sample.questions_mut() {
        question.compared &= !is_one_bloc(question, &blocs);
        if question.checks() {
            for claim in question.statements().filter_map(<[_]>::first) {
                add_at(&mut checks, claim.author as usize, 1);
            }
        }
    }
    let footing = |(bloc, checks)| AuthorFooting { checks, bloc };
    blocs.into_iter().zip(checks).map(footing).collect()
}

/// Statistics on one claimed value of a question, used to detect authors who copy each other.
#[derive(Clone, Copy)]
struct StatedValue {
    authors: u32,
    contested: bool,
    /// Head of the linked list of original (non-copying) authors that state this value.
    chain: Option<u32>,
}

fn is_one_bloc(question: &SampledQuestion, blocs: &[u32]) -> bool {
    let mut of = (question.claims.iter()).map(|claim| blocs.get(claim.author as usize));
    let first = of.next().flatten();
    let voices = question.claims.chunk_by(|a, b| a.voice == b.voice);
    first != Some(&0) && of.all(|bloc| bloc == first) && voices.count() > BLOC_WITNESSES_MAX
}

/// Assigns bloc numbers. Authors are visited in descending order of claim count; each joins the
/// bloc of an earlier author that it copies, or becomes an original.
fn blocs(sample: &QuestionSample) -> Vec<u32> {
    let (mut values, stated) = stated_values(sample);
    let mut order: Vec<_> = stated.iter().enumerate().collect();
    order.retain(|(_, own)| own.len() as u64 >= PROVEN_FROM);
    order.sort_by_key(|(_, own)| Reverse(own.len()));
    let mut blocs = vec![0; stated.len()];
    let mut links = Vec::new();
    for (author, own) in order {
        let copied = |original: &u32| {
            let theirs = stated.get(*original as usize);
            theirs.is_some_and(|theirs| copies(own, theirs, &values))
        };
        if let Some(original) = suspects(own, &values, &links).find(copied) {
            for member in [author, original as usize] {
                if let Some(bloc) = blocs.get_mut(member) {
                    *bloc = original + 1;
                }
            }
            continue;
        }
        for place in own {
            if let Some(value) = values.get_mut(*place as usize) {
                let before = value.chain.replace(narrow(links.len()));
                links.push((narrow(author), before));
            }
        }
    }
    blocs
}

/// Returns the values of all questions, and the sorted indices of the values each author states.
fn stated_values(sample: &QuestionSample) -> (Vec<StatedValue>, Vec<Vec<u32>>) {
    let mut values = Vec::new();
    let mut stated = vec![Vec::new(); sample.authors.len()];
    for question in sample.questions() {
        let mut authors = vec![0; question.values];
        for claim in &question.claims {
            add_at(&mut authors, claim.value as usize, 1);
            if let Some(own) = stated.get_mut(claim.author as usize) {
                own.push(narrow(values.len() + claim.value as usize));
            }
        }
        let statements = question.statements().count() as u64;
        values.extend((0..question.values).map(|value| StatedValue {
            authors: narrow(entry(&authors, value)),
            contested: entry(&authors, value) < statements,
            chain: None,
        }));
    }
    for own in &mut stated {
        own.sort_unstable();
        own.dedup();
    }
    (values, stated)
}

/// Finds the authors that an author may be copying: the non-copiers that share the most of its
/// rarest claims.
fn suspects(
    own: &[u32],
    values: &[StatedValue],
    links: &[(u32, Option<u32>)],
) -> impl Iterator<Item = u32> + use<> {
    let own = own.iter().filter_map(|place| values.get(*place as usize));
    let mut probes: Vec<_> = own.filter(|value| value.chain.is_some()).collect();
    probes.sort_by_key(|value| (!value.contested, value.authors));
    let mut shared = BTreeMap::<u32, usize>::new();
    for probe in probes.into_iter().take(PROBES_MAX) {
        let link = |place: Option<u32>| links.get(place? as usize);
        let chain = std::iter::successors(link(probe.chain), |(_, before)| link(*before));
        for (original, _) in chain.take(ORIGINALS_MAX) {
            *shared.entry(*original).or_default() += 1;
        }
    }
    let mut shared: Vec<_> = shared.into_iter().collect();
    shared.sort_by_key(|(_, count)| Reverse(*count));
    let best = shared.into_iter().take(COMPARISONS_MAX);
    best.map(|(original, _)| original)
}

/// Whether one author appears to copy another: nearly all of its values (`own`) are among the
/// other's (`theirs`), also when only contested values are counted.
fn copies(own: &[u32], theirs: &[u32], values: &[StatedValue]) -> bool {
    let is_contested = |place: &&u32| values.get(**place as usize).is_some_and(|v| v.contested);
    let nearly_all = |places: &[u32]| {
        let mut departures = places.iter().filter(|at| theirs.binary_search(at).is_err());
        departures.nth(places.len() / DEPARTS_ONE_IN).is_none()
    };
    let contested = || own.iter().filter(is_contested).copied().collect::<Vec<_>>();
    nearly_all(own) && nearly_all(&contested())
}
