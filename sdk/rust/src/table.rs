//! The resolved table.

use crate::{ClientError, NodeClient, NodeReply};
use api_types::answer::{RowCountAnswer, StatementList, TableAnswer, TableMeta};
use serde::Deserialize;
use serde::de::IgnoredAny;

/// As much of a page as leads to the next one.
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
    /// The pages of `GET /v1/table`, as of one time: all of them, or those with the first `limit`
    /// rows. They end with the first error.
    pub fn table(
        &self,
        parameters: &[(&str, String)],
        limit: Option<usize>,
    ) -> impl Iterator<Item = Result<TableAnswer, ClientError>> {
        self.table_replies(parameters, limit)
            .map(|reply| reply?.parsed())
    }

    /// The same unparsed, so that another thread can read one page while the next is fetched.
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

    /// The pages of `GET /v1/statements`, as of one time. They end with the first error.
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

    /// `GET /v1/table/count`.
    ///
    /// # Errors
    ///
    /// [`ClientError`] if the node refuses or does not answer.
    pub fn count_rows(&self, parameters: &[(&str, String)]) -> Result<RowCountAnswer, ClientError> {
        self.get_in_turn("/v1/table/count", parameters)?.parsed()
    }
}
