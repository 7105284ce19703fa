//! The titles of all sources of a page. A node names only the first hundred beside its answer,
//! since each costs it a look-up; tables, reports and rows name all.

use api_types::answer::NamedSource;
use model::RecordId;
use serde_json::{Value, json};
use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;
use stemedb_client::NodeClient;
use terminal::console::tell;
use terminal::failure::CommandFailure;

/// How many sources are remembered from one page to the next.
const KEPT_MAX: usize = 10_000;

/// Title and address of the sources that one command has looked up.
#[derive(Debug, Default)]
pub struct SourceTitles {
    /// Nothing for a source that the cluster lacks.
    known: BTreeMap<RecordId, Option<Arc<NamedSource>>>,
    /// A node is away. Each source that never came would wait for it, so no more are looked up.
    has_given_up: bool,
}

impl SourceTitles {
    /// Adds to `meta.sources` those that claims of the page rest on, and that it lacks.
    pub fn complete(
        &mut self,
        client: &NodeClient,
        page: &mut Value,
    ) -> Result<(), CommandFailure> {
        let ids = sources_in(page.get("result"));
        // Where a node names none, the claims rest on no records, or on ones that it gets soon.
        let Some(Value::Object(named)) = page.pointer_mut("/meta/sources") else {
            return Ok(());
        };
        let missing = ids
            .into_iter()
            .filter(|id| !named.contains_key(&id.to_string()));
        let found = self.of(client, missing)?;
        named.extend(found.into_iter().map(|(id, source)| (id, json!(source))));
        Ok(())
    }

    /// Those of these sources that the cluster has, by their ids.
    pub fn of(
        &mut self,
        client: &NodeClient,
        ids: impl IntoIterator<Item = RecordId>,
    ) -> Result<BTreeMap<String, Arc<NamedSource>>, CommandFailure> {
        let mut found = BTreeMap::new();
        for id in ids {
            if !self.known.contains_key(&id) && !self.has_given_up {
                self.look_up(client, id)?;
            }
            let source = self.known.get(&id).cloned().flatten();
            found.extend(source.map(|source| (id.to_string(), source)));
        }
        Ok(found)
    }

    fn look_up(&mut self, client: &NodeClient, id: RecordId) -> Result<(), CommandFailure> {
        let reply = client.get_in_turn(&format!("/v1/records/{id}"), &[])?;
        let source = match reply.status {
            404 | 410 => None,
            503 => {
                self.has_given_up = true;
                let warning = "a node does not answer, so some sources may lack their titles";
                tell(warning);
                return Ok(());
            }
            _ => serde_json::from_value(reply.taken()?).ok(),
        };
        if self.known.len() >= KEPT_MAX {
            self.known.clear();
        }
        self.known.insert(id, source);
        Ok(())
    }
}

/// The sources that claims name, anywhere in these parts of an answer.
pub fn sources_in<'a>(parts: impl IntoIterator<Item = &'a Value>) -> BTreeSet<RecordId> {
    let mut ids = BTreeSet::new();
    parts.into_iter().for_each(|part| gather(part, &mut ids));
    ids
}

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
