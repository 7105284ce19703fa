//! A feed with failover: if its node fails, it resumes on another one from the last cursor.
//!
//! Duplicate records are dropped, as long as the stream remembers their ids.

use super::NodeClient;
use super::retry::{self, Attempt, RetryPolicy};
use crate::ClientError;
use crate::client::StreamPatience;
use serde_json::Value;
use std::borrow::Cow;
use std::collections::{BTreeSet, VecDeque};
use std::io::{BufRead, BufReader};
use std::time::Duration;
use tokio::time::Instant;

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
    client: Cow<'a, NodeClient>,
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
    /// When the feed last delivered a record or a change, or was known to be up to date.
    advanced_at: Instant,
    ids: BTreeSet<String>,
    order: VecDeque<String>,
}

/// How one connection to a node's feed ended.
enum FeedEnding {
    /// The feed has caught up, and is not followed.
    Whole,
    /// No node opened the feed.
    Unopened(ClientError),
    /// The node at `url` stopped sending too early.
    Broken { url: String, failure: ClientError },
}

impl<'a> FeedStream<'a> {
    /// Like [`FeedStream::of`], but also fails over to the members that `admin` lists.
    pub fn new(
        client: &'a NodeClient,
        admin: &'a NodeClient,
        filters: Vec<(&'static str, String)>,
        cursor: String,
        follow: bool,
    ) -> Self {
        Self {
            client: Cow::Owned(client.detached().learning_from(admin.clone())),
            ..Self::of(client, filters, cursor, follow)
        }
    }

    /// Creates a feed that starts at `cursor`, and uses the nodes of `client`. Nothing is sent yet.
    pub fn of(
        client: &'a NodeClient,
        filters: Vec<(&'static str, String)>,
        cursor: String,
        follow: bool,
    ) -> Self {
        Self {
            client: Cow::Borrowed(client),
            advanced_at: Instant::now(),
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
        self.advanced_at = Instant::now();
        let mut retries = RETRIES;
        if self.follow {
            retries.attempts_max = u32::MAX;
        }
        retries.run(retry::sleep, || {
            let before = self.lines;
            let failure = match self.listen(&mut take) {
                Err(failure) => return Attempt::Final(Err(failure)),
                Ok(FeedEnding::Whole) => return Attempt::Final(Ok(())),
                Ok(FeedEnding::Unopened(failure)) => {
                    self.report_stall(&format!("open the feed: {}", failure.with_cause()));
                    failure
                }
                Ok(FeedEnding::Broken { url, failure }) => {
                    if !self.client.leave(&url, failure.with_cause()) {
                        self.report_stall(&format!("resume the feed: {}", failure.with_cause()));
                    }
                    failure
                }
            };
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
        take: &mut impl FnMut(FeedEvent<'_>) -> Result<(), E>,
    ) -> Result<FeedEnding, E> {
        let patience = StreamPatience {
            silence_max: SILENCE_MAX,
            may_idle: self.follow,
            is_resumable: true,
        };
        let body = match self.client.open(self.path, &self.parameters(), patience) {
            Ok(body) => body,
            Err(error) if error.is_refusal() => return Err(error.into()),
            Err(error) => return Ok(FeedEnding::Unopened(error)),
        };
        // The admin listener usually dies with the node, so it must be asked before that.
        self.client.learn_members();
        let url = body.url.clone();
        for line in BufReader::new(body).lines() {
            match line {
                // A node sends an empty line after every ten idle seconds.
                Ok(line) if line.is_empty() => take(FeedEvent::Silence)?,
                Ok(line) => self.line(&line, take)?,
                Err(error) => {
                    let failure = ClientError::FeedBroken {
                        url: self.client.name_of(&url).to_owned(),
                        source: error.into(),
                    };
                    return Ok(FeedEnding::Broken { url, failure });
                }
            }
            if self.is_behind {
                self.report_stall("catch up with the latest writes");
            }
        }
        if self.follow || self.is_behind {
            let failure = ClientError::FeedEnded;
            return Ok(FeedEnding::Broken { url, failure });
        }
        Ok(FeedEnding::Whole)
    }

    fn report_stall(&self, awaited: &str) {
        if self.client.is_worth_reporting(self.advanced_at.elapsed()) {
            (self.client).report_wait(&self.client.nodes.current(), awaited.to_owned());
        }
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
        take(FeedEvent::Line(line, &value))?;
        if !self.is_behind || value.pointer("/changes/0").is_some() {
            self.advanced_at = Instant::now();
        }
        Ok(())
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
