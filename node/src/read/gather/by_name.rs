//! Gathers the claims on one thing under each of its names and each name of its predicates, and
//! treats them all as claims under one name.

use crate::read::curation::aliases::FollowedAliases;
use crate::read::gather::ClaimGatherer;
use crate::read::gather::merge::UnitedAnswers;
use crate::read::gather::owners::GatheredAnswers;
use crate::read::scan::ScannedQuestion;
use api::database::{Consistency, QueryPlan, ReadError};
use model::record::{Predicate, Subject};
use model::{Question, QuestionSelector};
use proto::{ScanRequest, ScanSelector, VoteForm};
use std::collections::BTreeMap;
use std::collections::btree_map::Entry;
use std::sync::Arc;

/// The most bytes of claims that are read on one thing at a time, under all its names.
const THING_BYTES_MAX: u64 = 512 << 20;

/// One thing, and where the claims on it are.
#[derive(Debug)]
pub(super) struct NamedThing {
    /// The name under which it is answered.
    pub(super) shown: Subject,
    /// Its names whose claims are still to be read.
    pub(super) unread: Vec<Subject>,
    /// All claims under its other names.
    pub(super) read: Vec<ScannedQuestion>,
}

/// What is wanted of a thing.
#[derive(Clone, Copy, Debug)]
pub(super) struct ThingRequest<'a> {
    pub(super) aliases: &'a FollowedAliases,
    /// Only the question with this predicate, which is answered under this name.
    pub(super) predicate: Option<&'a Predicate>,
    pub(super) consistency: Consistency,
    /// All else; its selector does not count.
    pub(super) scan: &'a ScanRequest,
}

impl<'a> ThingRequest<'a> {
    pub(super) fn of(
        plan: &'a QueryPlan,
        aliases: &'a FollowedAliases,
        scan: &'a ScanRequest,
    ) -> Self {
        Self {
            aliases,
            predicate: plan.selection.predicate.as_ref(),
            consistency: plan.consistency,
            scan,
        }
    }
}

/// The next questions on one thing, as if all was said under the shown name and under the
/// preferred name of each predicate.
pub(super) async fn gather_by(
    gatherer: &Arc<ClaimGatherer>,
    thing: NamedThing,
    wanted: ThingRequest<'_>,
) -> Result<GatheredAnswers, ReadError> {
    let aliases = wanted.aliases;
    let after = wanted.scan.after.as_ref();
    let on = |predicate: &Predicate| Question {
        subject: thing.shown.clone(),
        predicate: predicate.clone(),
    };
    let mut reading = ThingReading::new(&thing, wanted);
    let mut end = None;
    if wanted.predicate.is_none() {
        for name in &thing.unread {
            let looked_to = reading.read(gatherer, name, None).await?;
            end = end.into_iter().chain(looked_to.as_ref().map(on)).min();
        }
    }
    let is_due = |predicate: &Predicate| {
        let question = on(predicate);
        after.is_none_or(|after| question > *after)
            && end.as_ref().is_none_or(|end| question <= *end)
    };
    // Predicates that were not scanned may be other names of those that were.
    let missing: Vec<_> = match wanted.predicate {
        _ if thing.unread.is_empty() => Vec::new(),
        Some(only) if is_due(only) => aliases.predicates(only).iter().collect(),
        Some(_) => Vec::new(),
        None => (aliases.aliased_predicates())
            .filter(|name| !is_due(name) && is_due(aliases.preferred(name)))
            .collect(),
    };
    (reading.found).retain(|found| is_due(&found.question.predicate));
    for predicate in missing {
        for name in &thing.unread {
            reading.read(gatherer, name, Some(predicate)).await?;
        }
    }
    let mut questions = BTreeMap::new();
    for found in reading.found.into_iter().chain(thing.read) {
        let own = aliases.preferred(&found.question.predicate);
        let shown = wanted.predicate.unwrap_or(own);
        if aliases.preferred(shown) == own && is_due(shown) {
            join(&mut questions, on(shown), found);
        }
    }
    let united = UnitedAnswers {
        found: questions.into_values().collect(),
        looked_to: end,
        ..UnitedAnswers::default()
    };
    let mut gathered = GatheredAnswers {
        united,
        ..reading.heard
    };
    gathered.united.cut(wanted.scan.limit);
    Ok(gathered)
}

/// The scans of the names of one thing.
struct ThingReading {
    scan: ScanRequest,
    consistency: Consistency,
    /// Where the scans of whole names begin.
    after: Option<Predicate>,
    heard: GatheredAnswers,
    found: Vec<ScannedQuestion>,
    bytes: u64,
}

impl ThingReading {
    fn new(thing: &NamedThing, wanted: ThingRequest<'_>) -> Self {
        let mut scan = wanted.scan.clone();
        let joins_predicates = match wanted.predicate {
            Some(only) => wanted.aliases.predicates(only).len() > 1,
            None => wanted.aliases.aliased_predicates().next().is_some(),
        };
        // An agent that votes under two names has one vote: counted per name, it would have two.
        if scan.votes == VoteForm::Counted && (thing.unread.len() > 1 || joins_predicates) {
            scan.votes = VoteForm::Whole;
        }
        let after = (scan.after.take()).filter(|after| after.subject == thing.shown);
        Self {
            scan,
            consistency: wanted.consistency,
            after: after.map(|after| after.predicate),
            heard: GatheredAnswers::nothing(),
            found: Vec::new(),
            bytes: 0,
        }
    }

    /// Reads one question on a name, or the next ones. Returns the last predicate if more may
    /// follow.
    async fn read(
        &mut self,
        gatherer: &Arc<ClaimGatherer>,
        name: &Subject,
        predicate: Option<&Predicate>,
    ) -> Result<Option<Predicate>, ReadError> {
        let after = self.after.clone().filter(|_| predicate.is_none());
        let request = ScanRequest {
            selector: ScanSelector::Indexed(QuestionSelector::Subject {
                subject: name.clone(),
                predicate: predicate.cloned(),
            }),
            after: after.map(|predicate| Question {
                subject: name.clone(),
                predicate,
            }),
            ..self.scan.clone()
        };
        let name = Some(name.clone());
        let gathered = Box::pin(gatherer.gather(self.consistency, &name, request)).await?;
        let united = self.heard.count_in(gathered);
        self.bytes += united.found.iter().map(ScannedQuestion::bytes).sum::<u64>();
        if self.bytes > THING_BYTES_MAX {
            let bytes_max = THING_BYTES_MAX;
            return Err(ReadError::TooLarge { bytes_max });
        }
        self.found.extend(united.found);
        Ok(united.looked_to.map(|end| end.predicate))
    }
}

/// Takes what was found as said on `question`.
fn join(all: &mut BTreeMap<Question, ScannedQuestion>, question: Question, found: ScannedQuestion) {
    match all.entry(question.clone()) {
        Entry::Vacant(place) => drop(place.insert(ScannedQuestion { question, ..found })),
        Entry::Occupied(mut place) => place.get_mut().join(found),
    }
}
