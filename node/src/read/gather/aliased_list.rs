//! Pages through a list of questions in which each entity appears once, whatever its names.
//!
//! The list is scanned in consecutive ranges ("stretches"). Subjects that are displayed under
//! another name are dropped, and each displayed subject gets the claims of all its names. The list
//! is therefore sorted by displayed name, and a cursor needs only the last question.

use crate::read::gather::ClaimGatherer;
use crate::read::gather::by_name::{NamedThing, ThingRequest, gather_by, read_names};
use crate::read::gather::owners::GatheredAnswers;
use api::database::{QueryPlan, QuestionSelection, ReadError};
use futures_util::{StreamExt as _, TryStreamExt as _, stream};
use model::record::{Predicate, Subject};
use model::search::SubjectPart;
use model::{Question, QuestionSelector};
use proto::limits::SCAN_QUESTIONS_MAX;
use proto::{ScanRequest, ScanSelector, VoteForm};
use resolve::curation::aliases::{FollowedAliases, SubjectRows};
use resolve::scan::{SCAN_BYTES_MAX, ScannedQuestion};
use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

/// Minimum number of questions in a page's first scan. Each further scan is twice as long, since
/// all of a scan's results may be displayed under other names.
const STRETCH_QUESTIONS_MIN: u32 = 32;
/// Maximum number of questions per scan of a list with aliases. Each scan for a page is twice as
/// long as the last, up to this limit.
const STRETCH_QUESTIONS_MAX: u32 = 2_048;
/// Maximum number of aliased subjects in one scanned range.
const STRETCH_ALIASES_MAX: usize = 2_048;
/// Maximum number of entities whose other names are read in one scan. That scan may return
/// `QUESTIONS_AHEAD` times as many questions as the page needs.
const THINGS_A_SCAN_MAX: usize = 256;
const QUESTIONS_AHEAD: u32 = 4;
/// Number of entities read concurrently when each name needs its own scan.
const THINGS_IN_FLIGHT_MAX: usize = 8;
/// A page ends early, with a cursor, after scanning this many questions.
const PAGE_QUESTIONS_MAX: usize = 20_000;
/// A page ends early, with a cursor, after reading this many alias names.
const PAGE_NAMES_MAX: usize = 2_048;

/// The state of one page of an alias-aware list while it is being gathered.
#[derive(Debug)]
pub(crate) struct AliasedList {
    rows: SubjectRows,
    /// The subset of the list's subjects that this page covers; `None` for all.
    part: Option<SubjectPart>,
    stretch_questions: u32,
    questions_scanned: usize,
    names_read: usize,
}

/// The result of scanning one range of the list, keyed by the subjects that the claims use.
struct ScannedStretch {
    by_subject: BTreeMap<Subject, Vec<ScannedQuestion>>,
    after: Option<Question>,
    end: Option<Question>,
    /// Whether the scanned questions can be merged without another read. False for a scan by author
    /// or source, which is partial, and if votes were already tallied per name.
    is_joinable: bool,
}

impl AliasedList {
    /// Starts a list for `selection`. Returns `None` if it is not a list, or no alias affects it.
    pub(crate) fn of(selection: &QuestionSelection, aliases: &FollowedAliases) -> Option<Self> {
        let prefix = selection.prefix.clone().map(SubjectPart::Beginning);
        let (listed, part) = match (&selection.part_of, &selection.subject) {
            (None, Some(_)) => return None,
            (None, None) => (selection.listed(), prefix),
            (Some(whole), subject) => (
                whole.0.clone(),
                subject.clone().map(SubjectPart::One).or(prefix),
            ),
        };
        let is_concerned = aliases.concern(part.as_ref(), selection.predicate.as_ref());
        is_concerned.then(|| Self {
            rows: aliases.rows(listed),
            part,
            stretch_questions: STRETCH_QUESTIONS_MIN,
            questions_scanned: 0,
            names_read: 0,
        })
    }

    /// Whether the page has used up its work budget.
    pub(crate) fn is_spent(&self) -> bool {
        self.questions_scanned >= PAGE_QUESTIONS_MAX || self.names_read >= PAGE_NAMES_MAX
    }

    /// Returns the subjects that a scanned range may display, and whether the range was shortened
    /// because it has too many aliased subjects.
    fn subjects(&self, stretch: &ScannedStretch) -> (BTreeSet<Subject>, bool) {
        let first = stretch.after.as_ref().map(|after| &after.subject);
        let aliases = &self.rows.aliases;
        let end = stretch.end.as_ref().map(|end| &end.subject);
        let aliased = aliases.aliased_subjects(self.part.as_ref(), first, end, STRETCH_ALIASES_MAX);
        let last = (aliased.get(STRETCH_ALIASES_MAX - 1)).filter(|last| Some(*last) != end);
        let subjects = stretch.by_subject.keys().chain(&aliased).chain(first);
        let is_due = |subject: &&Subject| {
            self.is_in_part(subject) && last.or(end).is_none_or(|last| *subject <= last)
        };
        (subjects.filter(is_due).cloned().collect(), last.is_some())
    }

    /// Returns the entity displayed as `shown`, or `None` if that is not a displayed name.
    fn thing(&mut self, shown: &Subject, stretch: &ScannedStretch) -> Option<NamedThing> {
        let names = self.rows.of(shown);
        if names.first() != Some(shown) {
            return None;
        }
        let is_scanned = |name: &&Subject| {
            self.is_in_part(name)
                && (stretch.after.as_ref()).is_none_or(|after| after.subject < **name)
                && (stretch.end.as_ref()).is_none_or(|end| **name < end.subject)
        };
        let (scanned, mut unread): (Vec<_>, Vec<_>) = names.iter().partition(is_scanned);
        let read = scanned
            .iter()
            .flat_map(|name| stretch.by_subject.get(*name));
        let mut read: Vec<_> = read.flatten().cloned().collect();
        let has_aliases = |found: &ScannedQuestion| {
            let names = self.rows.aliases.predicates(&found.question.predicate);
            names.len() > 1
        };
        let is_joined = names.len() > 1 || read.iter().any(has_aliases);
        if !stretch.is_joinable && is_joined && !(read.is_empty() && unread.is_empty()) {
            read.clear();
            unread.extend(scanned);
        }
        self.names_read += unread.len();
        Some(NamedThing {
            shown: shown.clone(),
            unread: unread.into_iter().cloned().collect(),
            read,
        })
    }

    fn is_in_part(&self, subject: &Subject) -> bool {
        self.part.as_ref().is_none_or(|part| part.contains(subject))
    }
}

/// Gathers the next questions of a list, each with the claims under all its names.
pub(crate) async fn gather_list(
    gatherer: &Arc<ClaimGatherer>,
    list: &mut AliasedList,
    plan: &QueryPlan,
    scan: ScanRequest,
) -> Result<GatheredAnswers, ReadError> {
    let aliases = list.rows.aliases.clone();
    let wanted = ThingRequest::of(plan, &aliases, &scan);
    let mut all = GatheredAnswers::nothing();
    let stretch = scan_stretch(gatherer, list, wanted, &mut all).await?;
    let (subjects, is_shortened) = list.subjects(&stretch);
    let mut end = match subjects.last().filter(|_| is_shortened) {
        Some(last) => Some(somewhere_on(last)?),
        None => stretch.end.clone(),
    };
    let mut subjects = subjects.iter();
    let mut bytes = 0;
    'subjects: while subjects.len() > 0 {
        let at_once = (scan.limit as usize).clamp(THINGS_IN_FLIGHT_MAX, THINGS_A_SCAN_MAX);
        let next = subjects.by_ref().take(at_once);
        let mut things = Vec::from_iter(next.filter_map(|it| list.thing(it, &stretch)));
        all.count_in(Box::pin(read_ahead(gatherer, &mut things, wanted)).await?);
        let reads = Vec::from_iter(things.into_iter().map(|it| gather_by(gatherer, it, wanted)));
        let mut reads = stream::iter(reads).buffered(THINGS_IN_FLIGHT_MAX);
        while let Some(gathered) = reads.try_next().await? {
            let united = all.count_in(gathered);
            bytes += united.found.iter().map(ScannedQuestion::bytes).sum::<u64>();
            all.united.found.extend(united.found);
            if united.looked_to.is_some() {
                end = united.looked_to;
                break 'subjects;
            }
            if all.united.found.len() > scan.limit as usize || bytes > SCAN_BYTES_MAX {
                end = all.united.found.last().map(|last| last.question.clone());
                break 'subjects;
            }
        }
    }
    // The range's last subject was read completely, possibly past the end of the range.
    let last = all.united.found.last().map(|last| last.question.clone());
    all.united.looked_to = end.and_then(|end| Some(end).max(last));
    all.united.cut(scan.limit);
    Ok(all)
}

/// Prefetches the unread names of several entities in one scan. Skipped for a single entity, whose
/// names need only their own owners.
async fn read_ahead(
    gatherer: &Arc<ClaimGatherer>,
    things: &mut [NamedThing],
    wanted: ThingRequest<'_>,
) -> Result<GatheredAnswers, ReadError> {
    if things.iter().filter(|it| !it.unread.is_empty()).count() < 2 {
        return Ok(GatheredAnswers::nothing());
    }
    let names = wanted.predicate.map(|it| wanted.aliases.predicates(it));
    let predicates = names.into_iter().flatten().cloned().collect();
    let limit = wanted.scan.limit * QUESTIONS_AHEAD;
    let scan = ScanRequest {
        limit: limit.clamp(STRETCH_QUESTIONS_MIN, SCAN_QUESTIONS_MAX),
        ..wanted.scan.clone()
    };
    read_names(gatherer, things, &predicates, wanted.consistency, &scan).await
}

/// Takes questions that were found out of name order, removes duplicates under aliases, and gathers
/// the claims under all their names.
pub(crate) async fn gather_again(
    gatherer: &Arc<ClaimGatherer>,
    list: &mut AliasedList,
    found: Vec<ScannedQuestion>,
    wanted: ThingRequest<'_>,
) -> Result<GatheredAnswers, ReadError> {
    let mut all = GatheredAnswers::nothing();
    let mut known = BTreeSet::new();
    for found in found {
        let shown = list.rows.shown(&found.question, wanted.predicate);
        let Some(shown) = shown.filter(|shown| known.insert(shown.clone())) else {
            continue;
        };
        if wanted.aliases.questions(&shown).len() == 1 {
            all.united.found.push(found);
            continue;
        }
        let thing = NamedThing {
            unread: list.rows.of(&shown.subject).to_vec(),
            shown: shown.subject,
            read: Vec::new(),
        };
        let predicate = Some(&shown.predicate);
        let gathered = gather_by(
            gatherer,
            thing,
            ThingRequest {
                predicate,
                ..wanted
            },
        );
        let united = all.count_in(gathered.await?);
        all.united.found.extend(united.found);
    }
    Ok(all)
}

/// Scans the next range of the list, once for each name of the requested predicate.
async fn scan_stretch(
    gatherer: &Arc<ClaimGatherer>,
    list: &mut AliasedList,
    wanted: ThingRequest<'_>,
    heard: &mut GatheredAnswers,
) -> Result<ScannedStretch, ReadError> {
    let scan = wanted.scan;
    // Two extra questions reveal the end of a list that exactly fills the page.
    let limit = (scan.limit + 2).max(list.stretch_questions);
    list.stretch_questions = (limit * 2).min(STRETCH_QUESTIONS_MAX);
    let is_by_origin = matches!(
        scan.selector,
        ScanSelector::Indexed(QuestionSelector::Origin(_))
    );
    let scans = match wanted.predicate.filter(|_| !is_by_origin) {
        Some(only) => (wanted.aliases.predicates(only).iter())
            .map(|name| with_predicate(scan, name))
            .collect(),
        None => vec![scan.clone()],
    };
    let subject = match &list.part {
        Some(SubjectPart::One(subject)) => Some(subject.clone()),
        Some(SubjectPart::Beginning(_)) | None => None,
    };
    let mut stretch = ScannedStretch {
        by_subject: BTreeMap::new(),
        after: scan.after.clone(),
        end: None,
        is_joinable: !is_by_origin && scan.votes != VoteForm::Counted,
    };
    for scan in scans {
        let scan = ScanRequest { limit, ..scan };
        let gathered = Box::pin(gatherer.gather(wanted.consistency, &subject, scan)).await?;
        let united = heard.count_in(gathered);
        stretch.end = stretch.end.into_iter().chain(united.looked_to).min();
        list.questions_scanned += united.found.len();
        for found in united.found {
            let subject = found.question.subject.clone();
            stretch.by_subject.entry(subject).or_default().push(found);
        }
    }
    Ok(stretch)
}

/// Copies `scan` with another predicate, starting after the cursor's subject.
fn with_predicate(scan: &ScanRequest, name: &Predicate) -> ScanRequest {
    let mut scan = scan.clone();
    if let ScanSelector::Indexed(
        QuestionSelector::Predicate(predicate)
        | QuestionSelector::Prefix {
            predicate: Some(predicate),
            ..
        }
        | QuestionSelector::Subject {
            predicate: Some(predicate),
            ..
        },
    ) = &mut scan.selector
    {
        *predicate = name.clone();
    }
    if let Some(after) = &mut scan.after {
        after.predicate = name.clone();
    }
    scan
}

/// Returns a cursor for a page that ends with `subject`. The next page scans the rest of that
/// subject again, and finds nothing new.
fn somewhere_on(subject: &Subject) -> Result<Question, ReadError> {
    Ok(Question {
        subject: subject.clone(),
        predicate: Predicate::new("~").or(Err(ReadError::Fault))?,
    })
}
