//! Finds the records of learned models that must be erased along with claims.
//!
//! A model holds predicate names, and the values of predicates that have few distinct values. Such
//! a text is erased once no other claim contains it. Only the model parts that hold it are erased,
//! since a later run may need the others. A run with a missing part is no longer used.

use crate::erasure::Erasures;
use crate::erasure::records::not_ready;
use crate::read::gather::lookup::find_record;
use crate::read::view::ReadView;
use api::database::{ClaimView, EraseError, QueryPlan, ValidAt};
use model::comparison::comparison_key;
use model::learning::ReliabilityModel;
use model::lens::Rule;
use model::record::{
    Edition, LearnedPart, LearnedRun, Object, Predicate, PredicateRule, Subject, TableEdition,
};
use model::{RecordBody, RecordId, Stamp};
use resolve::curation::editions::ALL_EDITIONS;
use resolve::curation::learned::ALL_RUNS;
use resolve::curation::rules::ALL_RULES;
use std::collections::{BTreeMap, BTreeSet};
use std::num::NonZeroUsize;
use storage::log::LogPosition;
use storage::reference::ReferenceKind;
use storage::store::{IdLookup, ReadError, StoreReader};
use storage::stored::StoredRecord;

/// Page size, in questions, when searching for another claim with the same text.
const QUESTIONS_AT_ONCE: NonZeroUsize = NonZeroUsize::new(256).unwrap();

/// Text from a claim that a model may hold: the predicate, optionally with its value's comparison
/// key.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(super) struct ModelText {
    predicate: Predicate,
    label: Option<String>,
}

/// The records that are about to be erased.
#[derive(Clone, Copy, Debug)]
pub(super) enum ErasedClaims<'a> {
    One(RecordId),
    About(&'a [Subject]),
    /// Those under these prefixes, or those of an import. No other claim has the given texts.
    Under(&'a [Subject]),
}

/// The learned models that a store has.
#[derive(Debug)]
pub(super) struct StoredModels {
    whole: Vec<ReliabilityModel>,
    /// The bytes of the models that lack a part, and so cannot be decoded.
    remains: Vec<Vec<u8>>,
}

/// The readable parts of a learned run, in order.
type ModelParts = Vec<(RecordId, Vec<u8>)>;

impl ModelText {
    /// Returns the predicate and value texts that a learned model may have copied from a claim or
    /// gold standard; none for other records.
    pub(super) fn of(body: &RecordBody) -> Vec<Self> {
        let Some((predicate, object)) = statement(body) else {
            return Vec::new();
        };
        let text = |label| Self {
            predicate: predicate.clone(),
            label,
        };
        vec![text(None), text(Some(label(object)))]
    }

    fn is_in_model(&self, model: &ReliabilityModel) -> bool {
        let labels = model.labels(self.predicate.as_str());
        labels.is_some_and(|labels| self.label.iter().all(|label| labels.contains(label)))
    }

    fn bytes(&self) -> Vec<u8> {
        ReliabilityModel::encode_text(self.label.as_deref().unwrap_or(self.predicate.as_str()))
    }
}

impl ErasedClaims<'_> {
    fn include(self, claim: &ClaimView) -> bool {
        match self {
            Self::One(id) => claim.id == id,
            Self::About(names) => names.contains(&claim.assertion.subject),
            Self::Under(_) => true,
        }
    }

    /// Whether a subject, or a prefix that a record has, goes with the erased records. A prefix
    /// that ends in a separator names no subject by itself.
    pub(super) fn name(self, name: &Subject) -> bool {
        let bare = name.as_str().trim_end_matches(Edition::SEPARATORS);
        let covers = |it: &Subject| TableEdition::prefix_covers(it.as_str(), bare);
        match self {
            Self::One(_) => false,
            Self::About(names) => names.iter().any(|it| it == name || it.as_str() == bare),
            Self::Under(prefixes) => prefixes.iter().any(covers),
        }
    }
}

impl StoredModels {
    /// The texts of a record that one of the models may hold.
    pub(super) fn texts_of(&self, body: &RecordBody) -> Vec<ModelText> {
        let mut texts = ModelText::of(body);
        texts.retain(|text| {
            let sought = text.bytes();
            let is_in = |bytes: &Vec<u8>| bytes.windows(sought.len()).any(|it| it == sought);
            self.whole.iter().any(|it| text.is_in_model(it)) || self.remains.iter().any(is_in)
        });
        texts
    }
}

impl Erasures {
    /// Erases the model parts that hold text unique to this record. Returns the number of parts.
    ///
    /// # Errors
    ///
    /// [`EraseError`] if the models cannot be searched or the erasure cannot be ordered.
    pub(crate) async fn erase_in_models(&self, id: RecordId) -> Result<usize, EraseError> {
        if self.learned_runs().await?.is_empty() {
            return Ok(0);
        }
        // If the record cannot be read, its own erasure reports why.
        let Ok(record) = find_record(&self.gatherer, id, None).await else {
            return Ok(0);
        };
        let texts = ModelText::of(record.envelope.body()).into_iter().collect();
        let learned = self.learned_from(texts, ErasedClaims::One(id)).await?;
        for id in &learned {
            self.order(*id).await?;
        }
        Ok(learned.len())
    }

    /// Finds the derived records to erase: model parts with a text that only the erased claims
    /// have, and runs, editions and rules whose prefix is an erased subject.
    pub(super) async fn learned_from(
        &self,
        texts: BTreeSet<ModelText>,
        erased: ErasedClaims<'_>,
    ) -> Result<BTreeSet<RecordId>, EraseError> {
        let runs = self.learned_runs().await?;
        let named = runs
            .iter()
            .filter(|(_, run)| run.prefix.iter().any(|it| erased.name(it)));
        let mut learned = BTreeSet::from_iter(named.map(|(id, _)| *id));
        if !matches!(erased, ErasedClaims::One(_)) {
            let prefixes = self.prefixes_of_records().await?.into_iter();
            let named = prefixes.filter(|(_, it)| erased.name(it)).map(|(id, _)| id);
            learned.extend(self.with_retractions(named.collect()).await?);
        }
        let held = self.read(move |reader| {
            let mut held = BTreeMap::<_, BTreeSet<_>>::new();
            for run in runs.values().filter(|_| !texts.is_empty()) {
                for (text, parts) in held_by(&parts_of(reader, run)?, &texts) {
                    held.entry(text.clone()).or_default().extend(parts);
                }
            }
            Ok(held)
        });
        for (text, parts) in held.await? {
            let is_unique = matches!(erased, ErasedClaims::Under(_));
            if is_unique || !Box::pin(self.is_said_elsewhere(&text, erased)).await? {
                learned.extend(parts);
            }
        }
        Ok(learned)
    }

    /// Adds the retractions of these global records. They name no subject, but their reasons may.
    async fn with_retractions(&self, mut ids: Vec<RecordId>) -> Result<Vec<RecordId>, EraseError> {
        let found = self.read(move |reader| {
            let (relation, from) = (ReferenceKind::Retraction, LogPosition::START);
            for id in ids.clone() {
                let take = &mut |record: StoredRecord| ids.push(record.id());
                reader.visit_referring((&id).into(), relation, from, Stamp::MAX, take)?;
            }
            Ok(ids)
        });
        found.await
    }

    /// Lists the prefixes of the rules, and of the editions from before format version 4.
    async fn prefixes_of_records(&self) -> Result<Vec<(RecordId, Subject)>, EraseError> {
        let found = self.read(move |reader| {
            let mut found = Vec::new();
            let mut take = |record: StoredRecord| {
                let prefix = record.view::<Edition>().and_then(|edition| edition.prefix);
                let prefix = prefix.or_else(|| record.view::<PredicateRule>()?.prefix);
                found.extend(prefix.map(|it| (record.id(), it)));
            };
            let (relation, from) = (ReferenceKind::Opaque, LogPosition::START);
            for list in [ALL_EDITIONS, ALL_RULES] {
                reader.visit_referring(list, relation, from, Stamp::MAX, &mut take)?;
            }
            Ok(found)
        });
        found.await
    }

    /// Reads the models of all learned runs; `None` if there are none.
    pub(super) async fn stored_models(&self) -> Result<Option<StoredModels>, EraseError> {
        let runs = self.learned_runs().await?;
        let models = self.read(move |reader| {
            let (mut whole, mut remains) = (Vec::new(), Vec::new());
            for run in runs.values() {
                let parts = parts_of(reader, run)?.into_iter();
                let encoded = Vec::from_iter(parts.flat_map(|(_, data)| data));
                match ReliabilityModel::decode(&encoded) {
                    Some(model) => whole.push(model),
                    None => remains.push(encoded),
                }
            }
            Ok((!runs.is_empty()).then_some(StoredModels { whole, remains }))
        });
        models.await
    }

    /// Lists all learned runs, whether in force or not.
    async fn learned_runs(&self) -> Result<BTreeMap<RecordId, LearnedRun>, EraseError> {
        let runs = self.read(|reader| {
            let mut runs = BTreeMap::new();
            reader.visit_referring(
                ALL_RUNS,
                ReferenceKind::Opaque,
                LogPosition::START,
                Stamp::MAX,
                &mut |record| runs.extend(record.view::<LearnedRun>().map(|it| (record.id(), it))),
            )?;
            Ok(runs)
        });
        runs.await
    }

    /// Whether a claim that is not being erased contains the text, even a replaced or retracted
    /// one.
    async fn is_said_elsewhere(
        &self,
        text: &ModelText,
        erased: ErasedClaims<'_>,
    ) -> Result<bool, EraseError> {
        let mut plan = QueryPlan {
            valid_at: ValidAt::Any,
            limit: QUESTIONS_AT_ONCE,
            ..QueryPlan::every(Rule::None.into())
        };
        plan.selection.predicate = Some(text.predicate.clone());
        let says_it = |claim: &ClaimView| {
            let is_its = |wanted: &String| *wanted == label(&claim.assertion.object);
            !erased.include(claim) && text.label.iter().all(is_its)
        };
        loop {
            let page = async { ReadView::as_is(&self.gatherer)?.query(&plan).await }.await;
            let page = page.map_err(|error| not_ready(format!("erasure: {error}")))?;
            let mut claims = page.answers.iter().flat_map(|answer| &answer.claims);
            let is_said = claims.any(says_it);
            if is_said || page.next.is_none() {
                return Ok(is_said);
            }
            plan.after = page.next;
        }
    }
}

/// The predicate and the value of a claim or a gold standard.
pub(super) fn statement(body: &RecordBody) -> Option<(&Predicate, &Object)> {
    if let RecordBody::GoldStandard(gold) = body {
        return Some((&gold.predicate, &gold.object));
    }
    let claim = body.assertion()?;
    Some((&claim.predicate, &claim.object))
}

fn label(object: &Object) -> String {
    comparison_key(object.into())
}

fn parts_of(reader: &StoreReader, run: &LearnedRun) -> Result<ModelParts, ReadError> {
    let mut parts = Vec::new();
    for id in &run.parts {
        if let IdLookup::Found(record) = reader.get(id)? {
            parts.extend(record.view::<LearnedPart>().map(|part| (*id, part.data)));
        }
    }
    Ok(parts)
}

/// Returns the texts that a model holds, each with the parts that contain it. An incomplete model
/// cannot be decoded, so only its raw bytes are searched.
fn held_by<'t>(
    parts: &ModelParts,
    texts: &'t BTreeSet<ModelText>,
) -> Vec<(&'t ModelText, BTreeSet<RecordId>)> {
    let encoded: Vec<u8> = parts.iter().flat_map(|(_, data)| data).copied().collect();
    let model = ReliabilityModel::decode(&encoded);
    let mut held = Vec::new();
    for text in texts {
        if model.as_ref().is_some_and(|model| !text.is_in_model(model)) {
            continue;
        }
        let bytes = text.bytes();
        let places = encoded.windows(bytes.len()).enumerate();
        let places = places.filter_map(|(at, found)| (found == bytes).then_some(at));
        let places: Vec<_> = places.collect();
        let mut holders = BTreeSet::new();
        let mut begin = 0;
        for (id, data) in parts {
            let end = begin + data.len();
            if places
                .iter()
                .any(|at| *at < end && begin < at + bytes.len())
            {
                holders.insert(*id);
            }
            begin = end;
        }
        if !holders.is_empty() {
            held.push((text, holders));
        }
    }
    held
}

#[test]
fn a_text_is_held_by_every_part_that_has_a_piece_of_it() {
    let text = |label: &str| ModelText {
        predicate: Predicate::new("p").unwrap(),
        label: Some(label.to_owned()),
    };
    let data: [&[u8]; 4] = [b"\x04t:no", b"\x06t:ra", b"re", b"\x07t:rarer"];
    let parts = (0..)
        .zip(data)
        .map(|(n, data)| (RecordId([n; 32]), data.to_vec()));
    let texts = [text("t:rare"), text("t:yes")].into();
    let holders = [RecordId([1; 32]), RecordId([2; 32])].into();
    assert_eq!(
        held_by(&parts.collect(), &texts),
        [(&text("t:rare"), holders)]
    );
}
