//! The history of imports.

use crate::{ClientError, NodeClient};
use api_types::answer::{ImportList, ListedImport, NextImport};
use model::AgentId;

impl NodeClient {
    /// Fetches a name for a new import from `GET /v1/imports/next`, and the latest import and the
    /// tables of the source `agent`. A node without that route takes no editions.
    ///
    /// # Errors
    ///
    /// Returns a [`ClientError`] if the node rejects the request or does not respond.
    pub fn next_import(
        &self,
        stem: &str,
        agent: Option<AgentId>,
    ) -> Result<NextImport, ClientError> {
        let mut parameters = vec![("stem", stem.to_owned())];
        parameters.extend(agent.map(|agent| ("agent", agent.to_string())));
        let reply = self.get_in_turn("/v1/imports/next", &parameters)?;
        match reply.status {
            404 => Ok(NextImport::default()),
            _ => reply.parsed(),
        }
    }

    /// Fetches all pages of `GET /v1/imports`: the imports, the latest first.
    ///
    /// # Errors
    ///
    /// Returns a [`ClientError`] if the node rejects a request or does not respond.
    pub fn imports(&self, parameters: &[(&str, String)]) -> Result<Vec<ListedImport>, ClientError> {
        let mut imports = Vec::new();
        let mut asked = parameters.to_vec();
        loop {
            let page: ImportList = self.get_in_turn("/v1/imports", &asked)?.parsed()?;
            imports.extend(page.imports);
            let Some(cursor) = page.cursor else {
                return Ok(imports);
            };
            asked.retain(|(name, _)| *name != "cursor");
            asked.push(("cursor", cursor));
        }
    }
}
