//! The titles of all sources of a page. A node names only the first hundred beside its answer,
//! since each costs it a look-up; tables, reports and rows name all.

use crate::client::NodeClient;
use crate::failure::CommandFailure;
use model::RecordId;
use serde_json::{Value, json};
use std::collections::{BTreeMap, BTreeSet};

/// How many sources are remembered from one page to the next.
const KEPT_MAX: usize = 10_000;

/// Title and address of the sources that were looked up; nothing for one that the node lacks.
#[derive(Debug, Default)]
pub(super) struct SourceTitles(BTreeMap<RecordId, Option<Value>>);

impl SourceTitles {
    /// Adds to `meta.sources` those that claims of the page rest on, and that it lacks.
    pub(super) fn complete(
        &mut self,
        client: &NodeClient,
        page: &mut Value,
    ) -> Result<(), CommandFailure> {
        let mut ids = BTreeSet::new();
        page.get("result")
            .into_iter()
            .for_each(|result| gather(result, &mut ids));
        // A node that names none has none.
        let Some(Value::Object(named)) = page.pointer_mut("/meta/sources") else {
            return Ok(());
        };
        ids.retain(|id| !named.contains_key(&id.to_string()));
        for id in ids {
            named.extend(
                self.look_up(client, id)?
                    .map(|source| (id.to_string(), source)),
            );
        }
        Ok(())
    }

    fn look_up(
        &mut self,
        client: &NodeClient,
        id: RecordId,
    ) -> Result<Option<Value>, CommandFailure> {
        if let Some(known) = self.0.get(&id) {
            return Ok(known.clone());
        }
        let reply = client.get_in_turn(&format!("/v1/records/{id}"), &[])?;
        let record = match reply.status {
            404 | 410 => Value::Null,
            _ => reply.taken()?,
        };
        let texts = record.get("title").zip(record.get("url"));
        let source = texts.map(|(title, url)| json!({"title": title, "url": url}));
        if self.0.len() >= KEPT_MAX {
            self.0.clear();
        }
        self.0.insert(id, source.clone());
        Ok(source)
    }
}

/// The sources that claims name, anywhere in a part of an answer.
fn gather(part: &Value, ids: &mut BTreeSet<RecordId>) {
    let named = part.get("source_hash").and_then(Value::as_str);
    ids.extend(named.and_then(RecordId::from_hex));
    let members = part
        .as_object()
        .into_iter()
        .flat_map(|fields| fields.values());
    for inner in members.chain(part.as_array().into_iter().flatten()) {
        gather(inner, ids);
    }
}
