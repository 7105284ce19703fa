//! The resolved table.

use crate::{ClientError, NodeClient, NodeReply};
use api_types::answer::{RowCountAnswer, StatementList, TableAnswer, TableMeta};
use serde::Deserialize;
use serde::de::IgnoredAny;

/// The parts of a table page that are needed to request the next one.
#[derive(Deserialize)]
struct SkimmedPage {
    result: SkimmedRows,
    meta: TableMeta,
}

#[derive(Deserialize)]
struct SkimmedRows {
    rows: Vec<IgnoredAny>,
}

impl NodeClient {
    /// Iterates over the pages of `GET /v1/table`, all as of one time. Stops after `limit` rows, if
    /// given, or at the first error.
    pub fn table(
        &self,
        parameters: &[(&str, String)],
        limit: Option<usize>,
    ) -> impl Iterator<Item = Result<TableAnswer, ClientError>> {
        self.table_replies(parameters, limit)
            .map(|reply| reply?.parsed())
    }

    /// Iterates over the unparsed pages of `GET /v1/table`, so that another thread can parse one
    /// page while the next is fetched.
    pub fn table_replies(
        &self,
        parameters: &[(&str, String)],
        limit: Option<usize>,
    ) -> impl Iterator<Item = Result<NodeReply, ClientError>> {
        let mut left = limit.unwrap_or(usize::MAX);
        let mut next = Some(parameters.to_vec());
        std::iter::from_fn(move || {
            let mut asked = next.take()?;
            asked.push(("limit", left.to_string()));
            Some(self.get_in_turn("/v1/table", &asked).and_then(|reply| {
                let SkimmedPage { result, meta } = reply.parsed()?;
                left = left.saturating_sub(result.rows.len());
                if let Some(cursor) = meta.cursor.filter(|_| left > 0) {
                    asked.retain(|(name, _)| !["limit", "cursor"].contains(name));
                    asked.push(("cursor", cursor));
                    next = Some(asked);
                }
                Ok(reply)
            }))
        })
    }

    /// Iterates over the pages of `GET /v1/statements`, all as of one time. Stops at the first
    /// error.
    pub fn statements(
        &self,
        parameters: &[(&str, String)],
    ) -> impl Iterator<Item = Result<StatementList, ClientError>> {
        let mut next = Some(parameters.to_vec());
        std::iter::from_fn(move || {
            let mut asked = next.take()?;
            let reply = self.get_in_turn("/v1/statements", &asked);
            let page = reply.and_then(|reply| reply.parsed::<StatementList>());
            if let Some(cursor) = page.as_ref().ok().and_then(|it| it.meta.cursor.clone()) {
                asked.retain(|(name, _)| *name != "cursor");
                asked.push(("cursor", cursor));
                next = Some(asked);
            }
            Some(page)
        })
    }

    /// Counts the rows of the resolved table with `GET /v1/table/count`.
    ///
    /// # Errors
    ///
    /// Returns a [`ClientError`] if the node rejects the request or does not respond.
    pub fn count_rows(&self, parameters: &[(&str, String)]) -> Result<RowCountAnswer, ClientError> {
        self.get_in_turn("/v1/table/count", parameters)?.parsed()
    }
}
