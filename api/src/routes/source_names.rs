//! Looks up the titles of the sources on which an answer's claims rest.
//!
//! An answer names them by their ids alone, so that its result is the same everywhere. The titles
//! stand beside it, and are kept for some seconds: a source may be erased.

use super::looked_up::LookedUp;
use crate::database::Database;
use model::RecordId;
use serde::Serialize;
use serde_json::value::RawValue;
use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;
use utoipa::ToSchema;

/// The most sources that are named beside one answer.
const NAMED_MAX: usize = 100;
/// How much of each answer is gone over for them, in bytes.
const LOOKED_AT_MAX: usize = 1 << 20;
/// What stands before the id of a source. No text of a claim has it: there each quotation mark has
/// a backslash before it.
const FIELD: &str = "\"source_hash\":\"";
const ID_CHARS: usize = 64;

/// A source, as people know it.
#[derive(Clone, Debug, Serialize, ToSchema)]
#[schema(as = Source)]
pub(crate) struct NamedSource {
    /// Its title.
    title: String,
    /// Where it was found.
    #[serde(skip_serializing_if = "String::is_empty")]
    #[schema(required = false)]
    url: String,
    /// What kind of source it is: no claim that rests on it weighs more.
    #[schema(value_type = String, examples("expert"))]
    source_class: &'static str,
}

/// The titles that were looked up last.
#[derive(Debug, Default)]
pub(crate) struct KnownSources(LookedUp<RecordId, NamedSource>);

impl KnownSources {
    /// The sources on which the claims of these answers rest, by their ids. A client that was shown
    /// a claim may also see its source.
    pub(crate) async fn of(
        &self,
        database: &dyn Database,
        answers: &[Arc<RawValue>],
    ) -> BTreeMap<String, Arc<NamedSource>> {
        let ids: BTreeSet<_> = answers
            .iter()
            .flat_map(|answer| ids(answer.get()))
            .collect();
        let mut named = BTreeMap::new();
        for id in ids.into_iter().take(NAMED_MAX) {
            let now = database.monotonic();
            let source = self.0.get(id, now, look_up(database, id)).await;
            named.extend(source.map(|source| (id.to_string(), source)));
        }
        named
    }
}

fn ids(answer: &str) -> impl Iterator<Item = RecordId> {
    let length = answer.floor_char_boundary(LOOKED_AT_MAX);
    let answer = answer.get(..length).unwrap_or_default();
    answer.match_indices(FIELD).filter_map(|(at, _)| {
        let begin = at + FIELD.len();
        RecordId::from_hex(answer.get(begin..begin + ID_CHARS)?)
    })
}

async fn look_up(database: &dyn Database, id: RecordId) -> Option<NamedSource> {
    let source = database.source(id).await?;
    Some(NamedSource {
        title: source.title.to_string(),
        url: source.url.to_string(),
        source_class: source.source_class.as_str(),
    })
}

#[test]
fn a_source_is_told_from_a_text_that_looks_like_one() {
    let id = "ab".repeat(32);
    let answer = format!(r#"{{"value":"\"source_hash\":\"{id}\"","source_hash":"{id}"}}"#);
    assert_eq!(ids(&answer).count(), 1);
    assert_eq!(ids(r#""source_hash":"é"#).count(), 0);
}
