//! Gathers the claims on one entity under all its subject and predicate names, and merges them
//! under one name.

use crate::read::gather::ClaimGatherer;
use crate::read::gather::merge::UnitedAnswers;
use crate::read::gather::owners::GatheredAnswers;
use ::cluster::control::TYPED_SINCE;
use api::database::{Consistency, QueryPlan, ReadError};
use model::record::{Predicate, Subject};
use model::{Question, QuestionSelector};
use proto::limits::{SCAN_PREDICATES_MAX, SCAN_SUBJECTS_MAX};
use proto::{NamedQuestions, ScanRequest, ScanSelector};
use resolve::curation::aliases::FollowedAliases;
use resolve::plan::joinable_votes;
use resolve::scan::ScannedQuestion;
use std::collections::{BTreeMap, BTreeSet};
use std::iter::{from_fn, repeat_n};
use std::sync::Arc;

/// Maximum size of the claims read for one entity at a time, across all its names.
const THING_BYTES_MAX: u64 = 512 << 20;

/// An entity that may have several names, and the claims read for it so far.
#[derive(Clone, Debug)]
pub(crate) struct NamedThing {
    /// The name under which answers display the entity.
    pub(crate) shown: Subject,
    /// The names whose claims have not been read yet.
    pub(crate) unread: Vec<Subject>,
    /// All claims under the names already read.
    pub(crate) read: Vec<ScannedQuestion>,
}

/// The parameters for gathering the claims on one entity.
#[derive(Clone, Copy, Debug)]
pub(crate) struct ThingRequest<'a> {
    pub(super) aliases: &'a FollowedAliases,
    /// If set, only this predicate is read, and the answer uses this name for it.
    pub(super) predicate: Option<&'a Predicate>,
    pub(super) consistency: Consistency,
    /// The template for the scan of each of the entity's names. Its selector is ignored.
    pub(super) scan: &'a ScanRequest,
}

impl<'a> ThingRequest<'a> {
    pub(crate) fn of(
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

/// Gathers the next questions on one entity, merged under its displayed name and each predicate's
/// preferred name.
pub(crate) async fn gather_by(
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
    reading.found.extend(thing.read);
    let mut found = under_one_name(&thing.shown, reading.found, aliases);
    if let Some(asked) = wanted.predicate {
        found.retain(|it| it.question.predicate == *aliases.preferred(asked));
        found.iter_mut().for_each(|it| it.question = on(asked));
    }
    found.retain(|it| is_due(&it.question.predicate));
    let united = UnitedAnswers {
        found,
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

/// Reads the unread names of many entities in one scan; names beyond the scan's limits stay unread.
/// Empty `predicates` means all predicates. The selector of `scan` is ignored.
pub(crate) async fn read_names(
    gatherer: &Arc<ClaimGatherer>,
    things: &mut [NamedThing],
    predicates: &BTreeSet<Predicate>,
    consistency: Consistency,
    scan: &ScanRequest,
) -> Result<GatheredAnswers, ReadError> {
    if !gatherer.node.is_alone() && gatherer.node.version() < Some(TYPED_SINCE) {
        return Ok(GatheredAnswers::nothing());
    }
    // With aliases by prefix curators, one name may belong to several entities.
    let mut places = BTreeMap::<_, Vec<_>>::new();
    for (place, thing) in things.iter().enumerate() {
        for name in &thing.unread {
            places.entry(name.clone()).or_default().push(place);
        }
    }
    let are_few = predicates.len() <= SCAN_PREDICATES_MAX;
    let named = NamedQuestions {
        subjects: places.keys().take(SCAN_SUBJECTS_MAX).cloned().collect(),
        predicates: predicates.iter().filter(|_| are_few).cloned().collect(),
    };
    let request = ScanRequest {
        selector: ScanSelector::Named(named),
        after: None,
        votes: joinable_votes(scan.votes),
        ..scan.clone()
    };
    let mut heard = Box::pin(gatherer.gather(consistency, &None, request)).await?;
    let united = std::mem::take(&mut heard.united);
    let end = united.looked_to.map(|last| last.subject);
    let asked = places.into_iter().take(SCAN_SUBJECTS_MAX);
    let mut found = united.found.into_iter().peekable();
    for (name, places) in asked.take_while(|(name, _)| end.as_ref().is_none_or(|end| name < end)) {
        let own = Vec::from_iter(from_fn(|| found.next_if(|it| it.question.subject == name)));
        for (own, place) in repeat_n(own, places.len()).zip(places) {
            let thing = things.get_mut(place).ok_or(ReadError::Fault)?;
            thing.unread.retain(|it| *it != name);
            thing.read.extend(own);
        }
    }
    Ok(heard)
}

/// Renames questions to the subject `shown` and to preferred predicates, then sorts and merges
/// them.
pub(crate) fn under_one_name(
    shown: &Subject,
    mut found: Vec<ScannedQuestion>,
    aliases: &FollowedAliases,
) -> Vec<ScannedQuestion> {
    for ScannedQuestion { question, .. } in &mut found {
        if let [preferred, _other, ..] = aliases.predicates(&question.predicate) {
            question.predicate = preferred.clone();
        }
    }
    found.sort_by(|one, other| one.question.predicate.cmp(&other.question.predicate));
    let mut joined = Vec::<ScannedQuestion>::with_capacity(found.len());
    for mut next in found {
        match joined.last_mut() {
            Some(last) if last.question.predicate == next.question.predicate => last.join(next),
            Some(_) | None => {
                next.question.subject.clone_from(shown);
                joined.push(next);
            }
        }
    }
    joined
}

/// Accumulates the scans of one entity's names.
struct ThingReading {
    scan: ScanRequest,
    consistency: Consistency,
    /// The paging cursor: a scan of all predicates of a subject resumes after this predicate.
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
        if thing.unread.len() > 1 || !thing.read.is_empty() || joins_predicates {
            scan.votes = joinable_votes(scan.votes);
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

    /// Reads one predicate of `name` or, for `None`, its next predicates. Returns the last
    /// predicate scanned if more may follow.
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
