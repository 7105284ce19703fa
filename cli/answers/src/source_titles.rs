//! Fetches the titles of all sources of a page. A node includes only the first hundred, since each
//! costs a look-up, but tables, reports and rows need them all.

use api_types::answer::NamedSource;
use model::RecordId;
use serde_json::{Value, json};
use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;
use stemedb_client::NodeClient;
use terminal::console::tell;
use terminal::failure::CommandFailure;

/// Maximum number of sources whose titles are cached.
const KEPT_MAX: usize = 10_000;

/// A cache of the titles and URLs of the sources that one command has looked up.
#[derive(Debug, Default)]
pub struct SourceTitles {
    /// The cached sources; `None` for a source that the cluster does not have.
    known: BTreeMap<RecordId, Option<Arc<NamedSource>>>,
    /// Set once a node is found to be down. Look-ups then stop, because each unknown source would
    /// wait for that node.
    has_given_up: bool,
}

impl SourceTitles {
    /// Adds to `meta.sources` any missing sources that the page's claims cite.
    pub fn complete(
        &mut self,
        client: &NodeClient,
        page: &mut Value,
    ) -> Result<(), CommandFailure> {
        let ids = sources_in(page.get("result"));
        // Without `meta.sources`, the cited sources do not exist or have not reached the node yet.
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

    /// Looks up sources by id, omitting those that the cluster does not have.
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
                let warning = "a node is not responding, so some source titles may be missing";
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
