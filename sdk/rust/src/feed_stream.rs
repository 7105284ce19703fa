//! A feed that outlives its node: it goes on at another one, from the last cursor.
//!
//! A record that arrives twice is handed over once, as long as the stream remembers its id.

use super::NodeClient;
use super::retry::{self, Attempt, RetryPolicy};
use crate::ClientError;
use serde_json::Value;
use std::collections::{BTreeSet, VecDeque};
use std::io::{BufRead, BufReader};
use std::time::Duration;

/// How many records it remembers, so as to hand over each once.
const REMEMBERED_MAX: usize = 65_536;
/// How long a node may say nothing: three times as long as it does.
const SILENCE_MAX: Duration = Duration::from_secs(30);
/// A feed that follows has no limit on its attempts.
const RETRIES: RetryPolicy = RetryPolicy {
    attempts_max: 8,
    wait_min: Duration::from_millis(200),
    wait_max: Duration::from_secs(5),
};

/// What comes of a feed.
#[derive(Debug)]
pub enum FeedEvent<'a> {
    /// A line, as it came and read.
    Line(&'a str, &'a Value),
    /// Nothing came for ten seconds.
    Silence,
}

/// A feed, and how far it was read.
#[derive(Debug)]
pub struct FeedStream<'a> {
    client: &'a NodeClient,
    /// It is asked for the other nodes, if it answers.
    admin: &'a NodeClient,
    path: &'static str,
    /// Whether the last batch of a table left its copy behind.
    is_behind: bool,
    /// Which records come.
    filters: Vec<(&'static str, String)>,
    /// Whether it goes on with what comes.
    pub follow: bool,
    /// Where it goes on.
    pub cursor: String,
    lines: u64,
    ids: BTreeSet<String>,
    order: VecDeque<String>,
}

/// How one connection ended.
enum FeedEnding {
    /// Everything there was came.
    Whole,
    /// It broke off.
    Broken(ClientError),
}

impl<'a> FeedStream<'a> {
    /// A feed from a cursor on. Nothing is sent yet.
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

    /// Hands over what comes until there is no more, or for ever.
    ///
    /// # Errors
    ///
    /// What `take` fails with; [`ClientError::Problem`] if a node refuses the question;
    /// [`ClientError`] if none answers, unless it follows.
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

    /// Hands over what one node says, until it says no more.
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
                // A node says so for each ten seconds in which nothing came.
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

    /// Hands over a line, unless it is of a record that came before.
    ///
    /// # Errors
    ///
    /// What `take` fails with, or [`ClientError::NotJson`].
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

    /// Whether a record did not come yet.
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
