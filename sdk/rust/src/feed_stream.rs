//! A feed with failover: if its node fails, it resumes on another one from the last cursor.
//!
//! Duplicate records are dropped, as long as the stream remembers their ids.

use super::NodeClient;
use super::retry::{self, Attempt, RetryPolicy};
use crate::ClientError;
use serde_json::Value;
use std::collections::{BTreeSet, VecDeque};
use std::io::{BufRead, BufReader};
use std::time::Duration;

/// How many recent record ids are kept for deduplication.
const REMEMBERED_MAX: usize = 65_536;
/// The read timeout: three times the interval of a node's keep-alive lines.
const SILENCE_MAX: Duration = Duration::from_secs(30);
/// The reconnection policy. With `follow`, the number of attempts is unlimited.
const RETRIES: RetryPolicy = RetryPolicy {
    attempts_max: 8,
    wait_min: Duration::from_millis(200),
    wait_max: Duration::from_secs(5),
};

/// A line or a keep-alive received from a node's feed of records.
#[derive(Debug)]
pub enum FeedEvent<'a> {
    /// A line of the feed, both raw and parsed.
    Line(&'a str, &'a Value),
    /// A keep-alive: the node had nothing to send for ten seconds.
    Silence,
}

/// A resumable reader of a node's feed.
#[derive(Debug)]
pub struct FeedStream<'a> {
    client: &'a NodeClient,
    /// A client of the admin listener, used to discover other nodes for failover.
    admin: &'a NodeClient,
    path: &'static str,
    /// Whether a feed of table changes has yet to catch up. Unused for a feed of records.
    is_behind: bool,
    /// The query parameters that select the records.
    filters: Vec<(&'static str, String)>,
    /// Whether to keep waiting for new records after catching up.
    pub follow: bool,
    /// The position from which the feed resumes.
    pub cursor: String,
    lines: u64,
    ids: BTreeSet<String>,
    order: VecDeque<String>,
}

/// How one connection to a node's feed ended.
enum FeedEnding {
    /// The node ended the response normally.
    Whole,
    /// The connection failed or was interrupted.
    Broken(ClientError),
}

impl<'a> FeedStream<'a> {
    /// Creates a feed that starts at `cursor`. Nothing is sent yet.
    pub fn new(
        client: &'a NodeClient,
        admin: &'a NodeClient,
        filters: Vec<(&'static str, String)>,
        cursor: String,
        follow: bool,
    ) -> Self {
        Self {
            client,
            admin,
            path: "/v1/feed",
            is_behind: false,
            filters,
            follow,
            cursor,
            lines: 0,
            ids: BTreeSet::new(),
            order: VecDeque::new(),
        }
    }

    /// Reads the changes of the table that the filters choose, in place of records. Each line is an
    /// [`api_types::answer::TableChanges`].
    #[must_use]
    pub fn of_table(self) -> Self {
        Self {
            path: "/v1/table/changes",
            is_behind: true,
            ..self
        }
    }

    /// Calls `take` for each event until the feed has caught up or, with `follow`, indefinitely.
    ///
    /// # Errors
    ///
    /// Returns any error of `take`, or [`ClientError::Problem`] if a node rejects the request.
    /// Without `follow`, also returns a [`ClientError`] if no node responds.
    pub fn read<E: From<ClientError>>(
        &mut self,
        mut take: impl FnMut(FeedEvent<'_>) -> Result<(), E>,
    ) -> Result<(), E> {
        let mut nodes = vec![self.client.clone()];
        let mut at = 0;
        let mut retries = RETRIES;
        if self.follow {
            retries.attempts_max = u32::MAX;
        }
        retries.run(retry::sleep, || {
            let before = self.lines;
            let failure = match self.listen(nodes.get(at).unwrap_or(self.client), &mut take) {
                Err(failure) => return Attempt::Final(Err(failure)),
                Ok(FeedEnding::Whole) if !self.follow && !self.is_behind => {
                    return Attempt::Final(Ok(()));
                }
                Ok(FeedEnding::Whole) => ClientError::FeedEnded,
                Ok(FeedEnding::Broken(failure)) => failure,
            };
            if nodes.len() == 1 {
                let members = self.admin.members().into_iter();
                nodes.extend(members.filter(|node| node.url() != self.client.url()));
            }
            at = (at + 1) % nodes.len();
            Attempt::Retry {
                outcome: Err(failure.into()),
                made_progress: self.lines > before,
                retry_after: None,
            }
        })
    }

    /// Reads the feed from one node until the connection ends, calling `take` for each event.
    fn listen<E: From<ClientError>>(
        &mut self,
        node: &NodeClient,
        take: &mut impl FnMut(FeedEvent<'_>) -> Result<(), E>,
    ) -> Result<FeedEnding, E> {
        let lines = match node.listen(self.path, &self.parameters(), SILENCE_MAX) {
            Ok(lines) => BufReader::new(lines),
            Err(error) if error.is_refusal() => return Err(error.into()),
            Err(error) => return Ok(FeedEnding::Broken(error)),
        };
        for line in lines.lines() {
            match line {
                // A node sends an empty line after every ten idle seconds.
                Ok(line) if line.is_empty() => take(FeedEvent::Silence)?,
                Ok(line) => self.line(&line, take)?,
                Err(error) => {
                    return Ok(FeedEnding::Broken(ClientError::FeedBroken {
                        url: node.url().to_owned(),
                        source: error.into(),
                    }));
                }
            }
        }
        Ok(FeedEnding::Whole)
    }

    fn parameters(&self) -> Vec<(&'static str, String)> {
        let own = [
            ("from", self.cursor.clone()),
            ("follow", self.follow.to_string()),
            ("format", "ndjson".to_owned()),
        ];
        own.into_iter()
            .chain(self.filters.iter().cloned())
            .collect()
    }

    /// Parses a line, advances the cursor and calls `take`, unless the record is a duplicate.
    ///
    /// # Errors
    ///
    /// Returns any error of `take`, or [`ClientError::NotJson`] if the line is malformed.
    pub fn line<E: From<ClientError>>(
        &mut self,
        line: &str,
        take: &mut impl FnMut(FeedEvent<'_>) -> Result<(), E>,
    ) -> Result<(), E> {
        let value: Value = serde_json::from_str(line).or(Err(ClientError::NotJson("feed")))?;
        self.lines += u64::from(value.get("error").is_none());
        self.is_behind = value.get("current") == Some(&Value::Bool(false));
        if let Some(cursor) = value.get("cursor").and_then(Value::as_str) {
            cursor.clone_into(&mut self.cursor);
        }
        let id = value.get("id").and_then(Value::as_str);
        if id.is_some_and(|id| !self.remember(id)) {
            return Ok(());
        }
        take(FeedEvent::Line(line, &value))
    }

    /// Remembers a record id, and returns true if it is new.
    fn remember(&mut self, id: &str) -> bool {
        let is_new = self.ids.insert(id.to_owned());
        if is_new {
            self.order.push_back(id.to_owned());
        }
        if self.order.len() > REMEMBERED_MAX
            && let Some(oldest) = self.order.pop_front()
        {
            self.ids.remove(&oldest);
        }
        is_new
    }
}
