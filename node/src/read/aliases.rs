//! Finds the other names of a subject: aliases that curators have stated, and the other Unicode
//! spelling of the same word.

use crate::read::QueryCoordinator;
use crate::read::curated::{said_by, upheld, whole};
use crate::text_input::composed;
use api::access::SubjectScope;
use api::database::{QueryPlan, QuestionSelection, ReadError};
use model::lens::AuthorStanding;
use model::record::Subject;
use model::{AgentId, Stamp};
use std::collections::BTreeSet;
use std::sync::Arc;
use storage::reference::{ReferenceAnchor, ReferenceKind};
use storage::store::StoreReader;
use storage::stored::StoredRecord;

/// The most names that are followed, the one asked for included: the nearest, by the number of
/// aliases between them.
const NAMES_MAX: usize = 32;
/// How many aliases of one name are looked at, of each curator: the first.
const ALIASES_MAX: usize = 1_000;

/// Whether what is asked for may lie under another name, too.
pub(crate) fn has_other_names(selection: &QuestionSelection) -> bool {
    selection.follow_aliases
        || selection
            .subject
            .as_ref()
            .is_some_and(|subject| composed_name(subject).is_some())
}

/// The subject with its letters composed, as commands sign it, if it is another one then.
pub(crate) fn composed_name(subject: &Subject) -> Option<Subject> {
    let composed = Some(subject.as_str())
        .filter(|name| !name.is_ascii())
        .map(composed)?;
    Subject::new(composed)
        .ok()
        .filter(|composed| composed != subject)
}

impl QueryCoordinator {
    /// The subject of a plan and its other names: the composed one always, aliases if they are to
    /// be followed.
    pub(crate) async fn names_asked_for(
        self: &Arc<Self>,
        plan: &QueryPlan,
        as_of: Stamp,
    ) -> Result<Vec<Subject>, ReadError> {
        let Some(subject) = plan.selection.subject.clone() else {
            return Ok(Vec::new());
        };
        let within = plan.selection.within.clone();
        let composed = composed_name(&subject).filter(|name| within.contains(name));
        if !plan.selection.follow_aliases {
            return Ok(composed.map_or_else(Vec::new, |composed| vec![subject, composed]));
        }
        let subjects = [subject].into_iter().chain(composed).collect();
        let standing = self.node.standing(as_of);
        let read = self
            .node
            .store
            .read(move |reader| names(reader, (&standing, &within), subjects, as_of));
        read.await.or(Err(ReadError::Fault))?
    }
}

/// The names of what `names` name, of those that may be seen, themselves first. Aliases lead both
/// ways, and a cycle yields no name twice.
fn names(
    reader: &StoreReader,
    (standing, within): (&AuthorStanding, &SubjectScope),
    mut names: Vec<Subject>,
    as_of: Stamp,
) -> Result<Vec<Subject>, ReadError> {
    let Some(asked) = names.first().cloned() else {
        return Ok(names);
    };
    let mut at = 0;
    while let Some(name) = names.get(at).cloned() {
        at += 1;
        let to = ReferenceAnchor::subject(&name);
        let times = (Stamp::ZERO, as_of);
        let said = whole(said_by(
            (reader, standing),
            (to, ReferenceKind::Alias),
            standing.all_curators(),
            times,
            ALIASES_MAX,
        ))?;
        // In the order of names, so that every node follows the same where there are too many.
        let mut others = BTreeSet::new();
        for alias in said {
            let both = pair(&alias);
            // It changes the answers on both names, and that on the name that was asked for.
            let concerned: Vec<_> = both.iter().chain([&asked]).map(Subject::as_str).collect();
            let standing = standing.on(&concerned);
            if standing.has_curator::<AgentId>(&alias.agents())
                && !upheld(reader, vec![alias], &standing, as_of)?.is_empty()
            {
                others.extend(both);
            }
        }
        for other in others {
            let is_new = within.contains(&other) && !names.contains(&other);
            if names.len() < NAMES_MAX && is_new {
                names.push(other);
            }
        }
    }
    Ok(names)
}

fn pair(alias: &StoredRecord) -> Vec<Subject> {
    let pair = alias.alias().map(|signed| &signed.body.pair);
    let both = pair
        .into_iter()
        .flat_map(|pair| [pair.from().as_str(), pair.to().as_str()]);
    both.filter_map(|name| Subject::new(name).ok()).collect()
}
