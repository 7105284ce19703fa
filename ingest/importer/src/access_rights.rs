//! Asks a node what the command's access key may do.

use api_types::access::SubjectScope;
use api_types::answer::AgentLimit;
use common::failure::CommandFailure;
use model::{AgentId, SubjectPrefix};
use serde_json::Value;
use stemedb_client::NodeClient;
use stemedb_client::typed::understood;

/// The subjects on which the access key has rights.
pub(crate) struct AccessRights {
    pub read: SubjectScope,
    pub write: SubjectScope,
    /// The subjects among those that the agent in question curates.
    pub curates: SubjectScope,
    /// The limit on the claims of the agent in question.
    pub limit: Option<AgentLimit>,
}

impl AccessRights {
    /// Fetches the rights. A node too old to report them grants none; it has no editions either.
    pub(crate) fn fetch(
        client: &NodeClient,
        agent: Option<AgentId>,
    ) -> Result<Self, CommandFailure> {
        let parameters = Vec::from_iter(agent.map(|agent| ("agent", agent.to_string())));
        let reply = client.get_in_turn("/v1/access", &parameters)?;
        let rights = match reply.status {
            403 | 404 => Value::Null,
            _ => reply.taken()?,
        };
        let scope = |name: &str| {
            let listed = rights.get(name).and_then(Value::as_array);
            let listed = listed.into_iter().flatten();
            let prefixes = listed.filter_map(|it| SubjectPrefix::parse(it.as_str()?));
            SubjectScope::of(&Vec::from_iter(prefixes))
        };
        Ok(Self {
            read: scope("read"),
            write: scope("write"),
            curates: scope("curates"),
            limit: (rights.get("limit")).and_then(|it| understood(it.clone()).ok()),
        })
    }
}
