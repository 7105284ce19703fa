//! Edits lists as an SDK does: a node drafts the records, and the client checks, signs and sends
//! them.
//!
//! In each round, all clients act on one list at the same moment, and at different nodes if enough
//! are healthy. Two of every three clients share a key. An act that fails is not repeated.

use super::{LIST_PREDICATE, LISTS_PREFIX, ListAct, ListLog};
use crate::chance::SimRng;
use crate::client::policy::now;
use crate::client::{HttpClient, HttpRequest, NodeChoice, SigningAuthor, Workload, write};
use crate::history::RunHistory;
use crate::world::EPOCH_MS;
use api_types::acts::{ACTS_PATH, ActDrafts, ActRequest};
use api_types::request::RequestBody as _;
use model::acts::{ActDraft, ActKind};
use model::record::{Object, Text};
use model::{AgentId, Record, RecordId, Timestamp};
use serde_json::json;
use std::error::Error;
use std::net::SocketAddr;
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};

/// A client makes one act for this many writes of its background load.
const WRITES_PER_ROUND: u32 = 25;
/// A new list begins after this many rounds. The last of them returns to an older list.
const ROUNDS_PER_LIST: u64 = 4;
/// Number of older lists to which clients may return.
const OLDER_LISTS: u64 = 4;
/// There are few items, so that acts often meet on one.
const ITEMS: [&str; 4] = ["apples", "bread", "cheese", "milk"];
/// The number of the first of the two authors. No scenario blocks them.
const FIRST_AUTHOR: u64 = 2_000;

/// The part of a client that adds items to lists and removes them.
#[derive(Debug)]
pub(crate) struct ListEditor {
    /// The client's number, from 0.
    pub(crate) client: usize,
    pub(crate) workload: Workload,
    pub(crate) http: HttpClient,
    pub(crate) nodes: Arc<[SocketAddr]>,
    pub(crate) choice: NodeChoice,
    /// Whether clients write.
    pub(crate) on: Arc<AtomicBool>,
    pub(crate) history: RunHistory,
    pub(crate) log: ListLog,
}

impl ListEditor {
    /// Begins an act in every round, and never returns. Deadlines limit the acts under way.
    pub(crate) async fn run(self) {
        let editor = Arc::new(self);
        for round in 1_u32.. {
            let due = editor.workload.every * WRITES_PER_ROUND * round;
            tokio::time::sleep(due.saturating_sub(now())).await;
            if let Some(chance) = editor.log.chance().filter(|_| editor.may_write()) {
                let act = editor.draw(u64::from(round), &chance);
                tokio::spawn(Arc::clone(&editor).carry_out(act));
            }
        }
    }

    fn draw(&self, round: u64, chance: &SimRng) -> ListAct {
        let mut shared = chance.branch("round", round);
        let mut own = shared.branch("client", self.client as u64);
        let mut list = round / ROUNDS_PER_LIST;
        if (round + 1).is_multiple_of(ROUNDS_PER_LIST) {
            list = list.saturating_sub(1 + shared.below(OLDER_LISTS));
        }
        let is_new = round.is_multiple_of(ROUNDS_PER_LIST);
        let item = ITEMS.get(own.index(ITEMS.len()));
        let first_node = shared.index(self.nodes.len());
        ListAct {
            subject: format!("{LISTS_PREFIX}{list}"),
            item: item.copied().unwrap_or_default(),
            is_removal: !is_new && own.below(2) == 0,
            author: FIRST_AUTHOR + u64::from(self.client % 3 == 2),
            node: self.choice.from(first_node + self.client),
            ..ListAct::default()
        }
    }

    async fn carry_out(self: Arc<Self>, act: ListAct) {
        let index = self.log.begin(act.clone());
        let author = SigningAuthor::numbered(act.author);
        let writes = match self.draft(&act, author.agent()).await {
            Ok(Some(draft)) => signed(draft, &author),
            Ok(None) => return,
            Err(fault) => {
                self.log.note_fault(index, fault.to_string());
                return;
            }
        };
        for (claim, record) in writes {
            if !self.may_write() {
                return;
            }
            self.log.note_write(index, claim, false);
            let written = write(
                &self.http,
                &self.nodes,
                &self.choice,
                act.node,
                record,
                self.workload.attempt_deadline,
                &self.history,
            );
            if !written.await {
                return;
            }
            self.log.note_write(index, claim, true);
        }
        self.log.complete(index);
    }

    /// Fetches and verifies the drafts of an act. Returns `None` if the node gives none, or cannot
    /// mark an addition because format version 4 is not active.
    async fn draft(
        &self,
        act: &ListAct,
        agent: AgentId,
    ) -> Result<Option<ActDraft>, Box<dyn Error + Send + Sync>> {
        let kind = match act.is_removal {
            true => ActKind::Remove,
            false => ActKind::Add,
        };
        let time_ms = EPOCH_MS + u64::try_from(now().as_millis())?;
        let time = Timestamp::from_ms(time_ms).ok_or("the time is out of range")?;
        let values = [Object::Text(Text::new(act.item)?)];
        let request = ActRequest {
            predicate: Some(LIST_PREDICATE.to_owned()),
            ..ActRequest::new(kind, agent, time, &act.subject).with_values(&values, None)
        };
        let body = json!(request).to_string().into_bytes();
        let post = HttpRequest::post(format!("{ACTS_PATH}?marks=true"), body);
        let to = *self.nodes.get(act.node).ok_or("there is no such node")?;
        let answer = self.http.ask(to, post, self.workload.read_deadline()).await;
        let status = answer.as_ref().ok().map(|it| it.status);
        tracing::info!(target: "sim", ?act, ?status, "a client asked for drafts");
        let Some(answer) = answer.ok().filter(|it| it.status == 200) else {
            return Ok(None);
        };
        let drafts: ActDrafts = serde_json::from_slice(&answer.body)?;
        let draft = drafts.verified(&request.check()?.act)?;
        if drafts.marks && !act.is_removal && draft.claims.is_empty() {
            return Err("an addition has no claim, so a concurrent removal would undo it".into());
        }
        Ok((drafts.marks || act.is_removal).then_some(draft))
    }

    fn may_write(&self) -> bool {
        self.on.load(Ordering::Relaxed) && self.log.chance().is_some()
    }
}

/// Signs the records of a draft. Each comes with the id of the claim that it adds or retracts.
fn signed(draft: ActDraft, author: &SigningAuthor) -> Vec<(RecordId, Record)> {
    let mut writes = Vec::new();
    for drafted in draft.claims {
        let record = author.sign(drafted.claim.into());
        writes.push((record.id(), record));
    }
    for drafted in draft.retractions {
        let target = drafted.retraction.target;
        writes.push((target, author.sign(drafted.retraction.into())));
    }
    writes
}
