//! A read with a write token shows the token's writes, at any node, or says that it cannot.
//!
//! Right after an acknowledgement, every node is queried, either with that write's token or with
//! the joined tokens of all writes so far.
//!
//! Source: Terry et al., "Session Guarantees for Weakly Consistent Replicated Data", 1994.

use super::reading::subject_of;
use super::{Invariant, InvariantVerdict};
use crate::client::HttpRequest;
use crate::cluster::{OpenQuestion, ProcessState, SimCluster};
use crate::history::WrittenRecord;
use crate::run::{RunFailure, SimRun};
use api_types::write_tokens::JoinedTokens;
use model::{Record, RecordBody, RecordId};
use std::collections::BTreeMap;
use std::time::Duration;

/// Timeout of a read.
const DEADLINE: Duration = Duration::from_secs(2);
/// One in this many claims is read back.
const READ_ONE_IN: usize = 5;

/// Checks that reads with a write token include the token's writes.
#[derive(Debug, Default)]
pub struct AReadWithATokenSeesItsWrites {
    tokens: JoinedTokens,
    /// The acknowledged claims on each subject.
    claims: BTreeMap<String, Vec<RecordId>>,
    claims_in_all: usize,
    open: Vec<TokenRead>,
    shown: usize,
    declined: usize,
}

/// A read in flight, with the record ids that it must return.
#[derive(Debug)]
struct TokenRead {
    node: usize,
    request: HttpRequest,
    due: Vec<RecordId>,
    question: OpenQuestion,
}

impl Invariant for AReadWithATokenSeesItsWrites {
    fn name(&self) -> &'static str {
        "a_read_with_a_token_sees_its_writes"
    }

    fn watch(&mut self, cluster: &SimCluster, news: &[WrittenRecord]) -> InvariantVerdict {
        for write in news {
            let token = write.acknowledgement().map_or("", |it| &it.write_token);
            self.tokens
                .add(token)
                .map_err(|error| format!("{token}: {error}"))?;
            let Some((request, due)) = self.read_after(&write.record, token) else {
                continue;
            };
            let up = (0..cluster.nodes()).filter(|node| cluster.process(*node) == ProcessState::Up);
            self.open.extend(up.map(|node| TokenRead {
                node,
                request: request.clone(),
                due: due.clone(),
                question: cluster.put(node, request.clone(), DEADLINE),
            }));
        }
        for read in std::mem::take(&mut self.open) {
            match read.question.answer() {
                None => self.open.push(read),
                Some(Ok(answer)) if answer.status == 200 => self.judge(&read, &answer.text())?,
                Some(Ok(answer)) if answer.status == 400 => return Err(answer.text()),
                Some(_) => self.declined += 1,
            }
        }
        Ok(())
    }

    fn check(&mut self, _: &mut SimRun) -> Result<InvariantVerdict, RunFailure> {
        Ok(match self.shown > self.declined {
            true => Ok(()),
            false => Err(format!(
                "{} reads succeeded, but {} were declined",
                self.shown, self.declined
            )),
        })
    }
}

impl AReadWithATokenSeesItsWrites {
    /// The read to send after writing `record`, and the ids that its response must contain. Returns
    /// `None` if this write is not read back.
    fn read_after(&mut self, record: &Record, token: &str) -> Option<(HttpRequest, Vec<RecordId>)> {
        let get = |path: String, token: &str| HttpRequest {
            write_token: Some(token.to_owned()),
            ..HttpRequest::get(path)
        };
        // A node reads a source's retractions from its own copy of the global partition.
        if let RecordBody::Retraction(withdrawal) = record.body()
            && withdrawal.subject().is_none()
        {
            let path = format!("/v1/trace/{}", withdrawal.target);
            return Some((get(path, token), vec![record.id()]));
        }
        let subject = subject_of(record)?;
        let predicate = record.body().assertion()?.predicate.as_str();
        let claims = self.claims.entry(subject.clone()).or_default();
        claims.push(record.id());
        self.claims_in_all += 1;
        if !self.claims_in_all.is_multiple_of(READ_ONE_IN) {
            return None;
        }
        // Alternate between three read paths: relayed or cached, gathered from an owner, and a
        // prefix listing.
        let path = match self.claims_in_all % 3 {
            0 => format!("/v1/query?lens=none&subject={subject}&predicate={predicate}"),
            1 => format!("/v1/query?lens=none&subject={subject}"),
            _ => format!("/v1/query?lens=none&prefix={subject}&limit=1"),
        };
        Some(match self.claims_in_all.is_multiple_of(2) {
            true => (get(path, token), vec![record.id()]),
            false => (get(path, &self.tokens.to_string()), claims.clone()),
        })
    }

    fn judge(&mut self, read: &TokenRead, answer: &str) -> InvariantVerdict {
        if answer.contains(r#""may_be_incomplete":true"#) {
            self.declined += 1;
            return Ok(());
        }
        self.shown += 1;
        match read.due.iter().find(|id| !answer.contains(&id.to_string())) {
            Some(id) => Err(format!(
                "node {} left {id} out of {:?}",
                read.node, read.request
            )),
            None => Ok(()),
        }
    }
}
