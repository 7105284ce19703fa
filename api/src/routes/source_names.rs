//! Looks up the titles of the sources that an answer's claims cite.
//!
//! An answer's `result` has only their ids, so that it is the same on every node. The titles go in
//! `meta`, and are cached for only a few seconds because a source may be erased.

use super::looked_up::LookedUp;
use crate::access::GuardedDatabase;
use crate::database::{Database, DatabaseReads, IdentityPage, IdentityPlan, ListedIdentity};
use api_types::access::KeyId;
use api_types::answer::NamedSource;
use memchr::memmem::Finder;
use model::identities::comparable_name;
use model::{AgentId, RecordId};
use serde_json::Value;
use serde_json::value::RawValue;
use std::collections::{BTreeMap, BTreeSet};
use std::sync::{Arc, LazyLock, OnceLock};

/// The maximum number of source titles in one response.
const NAMED_MAX: usize = 100;
/// How many bytes of each answer are scanned for source ids.
const LOOKED_AT_MAX: usize = 1 << 20;
/// The JSON text that precedes a source id. It cannot occur inside a claim's text, where quotation
/// marks are escaped.
const FIELD: &str = "\"source_hash\":\"";
const ID_CHARS: usize = 64;

/// A cache of source titles, and of which keys may read them.
#[derive(Debug, Default)]
pub(crate) struct KnownSources {
    named: LookedUp<RecordId, NamedSource>,
    /// The sources that a key restricted to prefixes may read, as it sees them.
    readable: LookedUp<(KeyId, RecordId), NamedSource>,
}

/// The unrestricted database, and the view restricted to one request's rights.
type Databases<'a> = (&'a dyn Database, GuardedDatabase<'a>);

impl KnownSources {
    /// Returns the sources cited in these answers that the request may read, by id.
    pub(crate) async fn of(
        &self,
        databases: Databases<'_>,
        answers: &[Arc<RawValue>],
    ) -> BTreeMap<String, Arc<NamedSource>> {
        let ids: BTreeSet<_> = answers
            .iter()
            .flat_map(|answer| ids(answer.get()))
            .collect();
        let citations = OnceLock::new();
        let mut named = BTreeMap::new();
        for id in ids.into_iter().take(NAMED_MAX) {
            let citing = || {
                let citations = citations.get_or_init(|| authors_by_source(answers));
                Vec::from_iter(citations.get(&id).into_iter().flatten().copied())
            };
            let source = Box::pin(self.one(databases, id, citing)).await;
            named.extend(source.map(|source| (id.to_string(), source)));
        }
        mark_namesakes(&mut named);
        named
    }

    /// Returns one source, if the request may read it. `citing` gives the authors of citing claims
    /// that the request was shown.
    pub(crate) async fn one(
        &self,
        (database, guarded): Databases<'_>,
        id: RecordId,
        citing: impl FnOnce() -> Vec<AgentId>,
    ) -> Option<Arc<NamedSource>> {
        let now = database.monotonic();
        let source = self.named.get(id, now, look_up(database, id)).await?;
        let Some(key) = guarded.confined_key() else {
            return Some(source);
        };
        let readable = async {
            let citing = citing();
            let may = guarded.may_read_source((id, &source.authors), &citing);
            Box::pin(may).await.ok()?.then_some(())?;
            let mut seen = NamedSource::clone(&source);
            if seen.has_namesakes {
                let plan = holders(&seen.title, &seen.authors);
                let page = Box::pin(guarded.identities(plan)).await.ok()?;
                seen.has_namesakes = has_namesakes(&page, &seen.authors);
            }
            Some(seen)
        };
        self.readable.get((key, id), now, readable).await
    }
}

/// Marks the sources that were cached before a namesake on the same page appeared.
fn mark_namesakes(sources: &mut BTreeMap<String, Arc<NamedSource>>) {
    let shared = sources.values().filter(|it| it.has_namesakes);
    let shared = BTreeSet::from_iter(shared.map(|it| comparable_name(&it.title)));
    if shared.is_empty() {
        return;
    }
    for source in sources.values_mut() {
        if !source.has_namesakes && shared.contains(&comparable_name(&source.title)) {
            Arc::make_mut(source).has_namesakes = true;
        }
    }
}

/// Groups the authors of the claims in these answers by the source that they cite.
fn authors_by_source(answers: &[Arc<RawValue>]) -> BTreeMap<RecordId, BTreeSet<AgentId>> {
    let short = answers.iter().map(|answer| answer.get());
    let short = short.filter(|answer| answer.len() <= LOOKED_AT_MAX);
    let mut left: Vec<Value> = short.flat_map(serde_json::from_str).collect();
    let mut found = BTreeMap::<_, BTreeSet<_>>::new();
    while let Some(value) = left.pop() {
        let source = value.get("source_hash").and_then(Value::as_str);
        let authors = value.get("authors").and_then(Value::as_array);
        if let Some((source, authors)) = source.and_then(RecordId::from_hex).zip(authors) {
            let authors = authors.iter().filter_map(Value::as_str);
            let known = found.entry(source).or_default();
            known.extend(authors.filter_map(AgentId::from_hex));
        } else if let Value::Array(items) = value {
            left.extend(items);
        } else if let Value::Object(fields) = value {
            left.extend(fields.into_iter().map(|(_, field)| field));
        }
    }
    found
}

fn ids(answer: &str) -> impl Iterator<Item = RecordId> {
    let length = answer.floor_char_boundary(LOOKED_AT_MAX);
    let answer = answer.get(..length).unwrap_or_default();
    static FINDER: LazyLock<Finder<'_>> = LazyLock::new(|| Finder::new(FIELD));
    FINDER.find_iter(answer.as_bytes()).filter_map(|at| {
        let begin = at + FIELD.len();
        RecordId::from_hex(answer.get(begin..begin + ID_CHARS)?)
    })
}

async fn look_up(database: &dyn DatabaseReads, id: RecordId) -> Option<NamedSource> {
    let source = database.source(id).await?;
    let mut authors = source.authors.as_slice().to_vec();
    let plan = holders(source.title.as_str(), &authors);
    let page = database.identities(plan).await.ok()?;
    let has_namesakes = has_namesakes(&page, &authors);
    let own = (page.identities.iter()).filter(|it| authors.iter().any(|key| it.has_key(key)));
    authors.extend(Vec::from_iter(own.map(|it| it.id)));
    authors.sort_unstable();
    authors.dedup();
    Some(NamedSource {
        title: source.title.to_string(),
        url: source.url.to_string(),
        source_class: source.source_class.as_str().into(),
        has_namesakes,
        authors,
    })
}

/// Asks for the identities that have a source's title, and for that of its first author.
fn holders(title: &str, authors: &[AgentId]) -> IdentityPlan {
    IdentityPlan {
        name: Some(title.to_owned()),
        key: authors.first().copied(),
        after: None,
    }
}

fn has_namesakes(holders: &IdentityPage, authors: &[AgentId]) -> bool {
    let is_other = |it: &ListedIdentity| !authors.iter().any(|key| it.has_key(key));
    // A namesake may be among the sources that were not read.
    holders.is_cut || holders.identities.iter().any(is_other)
}

#[test]
fn a_source_is_told_from_a_text_that_looks_like_one() {
    let id = "ab".repeat(32);
    let answer = format!(r#"{{"value":"\"source_hash\":\"{id}\"","source_hash":"{id}"}}"#);
    assert_eq!(ids(&answer).count(), 1);
    assert_eq!(ids(r#""source_hash":"é"#).count(), 0);
}
