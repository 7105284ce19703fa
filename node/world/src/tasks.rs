//! Monitors a node's long-running tasks, and records any that end.
//!
//! The end of such a task could otherwise go unnoticed while repair stalls or backups stop. So each
//! one runs under [`NodeTasks::watch`], wherever it is spawned, and the node reports it if it ends.
//! This module restarts nothing.

use futures_util::future::BoxFuture;
use host::lock;
use std::collections::{BTreeMap, BTreeSet};
use std::future::Future;
use std::sync::{Arc, Mutex};

/// Tracks the long-running tasks of one node. Clones share the state.
#[derive(Clone, Debug, Default)]
pub struct NodeTasks {
    ended: Arc<Mutex<BTreeMap<&'static str, TaskEnd>>>,
    jobs: Arc<Mutex<BTreeSet<&'static str>>>,
}

/// How a long-running task ended unexpectedly.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum TaskEnd {
    /// The task panicked.
    Panicked,
    /// The task returned, because something that it depends on is gone.
    Returned,
}

impl NodeTasks {
    /// Wraps `work`, which should run for the node's lifetime, and records if it returns or panics.
    /// Cancellation is not recorded, since it means that the node is stopping.
    ///
    /// The future is boxed, so that tokio's generic task code is compiled only once.
    pub fn watch<'a>(
        &self,
        name: &'static str,
        work: impl Future<Output = ()> + Send + 'a,
    ) -> BoxFuture<'a, ()> {
        let watched = WatchedTask {
            tasks: self.clone(),
            name,
            has_returned: false,
        };
        Box::pin(async move {
            let mut watched = watched; // capture the whole guard, to drop it with the work
            work.await;
            watched.has_returned = true;
        })
    }

    /// Wraps `work` that may return normally and be started again later. Only a panic is recorded.
    pub fn watch_part<'a>(
        &self,
        name: &'static str,
        work: impl Future<Output = ()> + Send + 'a,
    ) -> BoxFuture<'a, ()> {
        let watched = WatchedTask {
            tasks: self.clone(),
            name,
            has_returned: false,
        };
        Box::pin(async move {
            let _watched = watched;
            work.await;
        })
    }

    /// Like [`NodeTasks::watch`], but marks the task as a **job**: work that reads and writes do
    /// not depend on, such as backups.
    pub fn watch_job<'a>(
        &self,
        name: &'static str,
        work: impl Future<Output = ()> + Send + 'a,
    ) -> BoxFuture<'a, ()> {
        lock(&self.jobs).insert(name);
        self.watch(name, work)
    }

    /// Whether the named task is a job, which reads and writes do not depend on.
    pub fn is_job(&self, name: &str) -> bool {
        lock(&self.jobs).contains(name)
    }

    /// The tasks that have ended, by name.
    pub fn ended(&self) -> BTreeMap<&'static str, TaskEnd> {
        lock(&self.ended).clone()
    }
}

/// A guard that is dropped with its task, and records how the task ended.
struct WatchedTask {
    tasks: NodeTasks,
    name: &'static str,
    has_returned: bool,
}

impl Drop for WatchedTask {
    fn drop(&mut self) {
        let end = match self.has_returned {
            true => TaskEnd::Returned,
            false if std::thread::panicking() => TaskEnd::Panicked,
            false => return,
        };
        lock(&self.tasks.ended).insert(self.name, end);
    }
}

#[tokio::test]
async fn a_task_that_panics_or_returns_has_ended_and_one_that_is_aborted_has_not() {
    let tasks = NodeTasks::default();
    let panics = tokio::spawn(tasks.watch("panics", async { panic!("as asked") }));
    let returns = tokio::spawn(tasks.watch("returns", async {}));
    tasks.watch_part("part", async {}).await;
    let runs = tokio::spawn(tasks.watch("runs", std::future::pending()));
    assert!(panics.await.unwrap_err().is_panic());
    returns.await.unwrap();
    runs.abort();
    assert!(runs.await.unwrap_err().is_cancelled());
    assert_eq!(
        tasks.ended(),
        [
            ("panics", TaskEnd::Panicked),
            ("returns", TaskEnd::Returned)
        ]
        .into()
    );
}

/// Files that may spawn unmonitored tasks, each with its reason: the work ends by itself, or a
/// caller waits for it.
#[cfg(test)]
const UNWATCHED: [(&str, &str); 23] = [
    ("transport/src/accept.rs", "a connection"),
    ("src/access/openness.rs", "a call"),
    (
        "src/audit/printer.rs",
        "a thread whose lost lines are counted",
    ),
    (
        "src/serve/log_output.rs",
        "a thread that starts before the node, and ends with the log",
    ),
    ("host/src/stop.rs", "the signals of a command"),
    ("src/consensus/founder.rs", "a greeting"),
    ("src/membership/greeting_rounds.rs", "a greeting"),
    ("src/read/gather/catch_up.rs", "a call"),
    ("src/write/global_copies.rs", "a call"),
    ("src/read/gather/lookup.rs", "a read"),
    ("src/serve/peer_service.rs", "a store that a peer waits for"),
    (
        "src/anti_entropy/server.rs",
        "a store that a peer waits for",
    ),
    (
        "src/write/coordinator.rs",
        "a write that a client waits for",
    ),
    (
        "raft/src/runtime.rs",
        "tasks of openraft, which tells when it ends",
    ),
    (
        "src/store/local.rs",
        "one ceiling of the clock, which the next read asks for again",
    ),
    (
        "src/erasure/records.rs",
        "one question to each peer at the start, with a deadline",
    ),
    ("src/feed", "a subscription: its reader is told of its end"),
    ("transport/src/rpc/admission.rs", "a call"),
    (
        "transport/src/rpc/store_batcher",
        "a message that its callers wait for",
    ),
    (
        "transport/src/batching",
        "a batch that its callers wait for",
    ),
    (
        "transport/src/unread_answers.rs",
        "an answer, which ends with it",
    ),
    (
        "src/serve/daemon.rs",
        "word to the supervisor, which ends a node that is silent",
    ),
    ("world/src/workers.rs", "whatever is handed over"),
];

#[test]
fn every_task_that_runs_as_long_as_the_node_is_watched() {
    fn visit(folder: &std::path::Path, unwatched: &mut Vec<String>) {
        for entry in std::fs::read_dir(folder).unwrap() {
            let path = entry.unwrap().path();
            if path.is_dir() {
                visit(&path, unwatched);
                continue;
            }
            let text = std::fs::read_to_string(&path).unwrap();
            let path = path.to_string_lossy().into_owned();
            let lines: Vec<_> = text.lines().map(str::trim).collect();
            // The spawned future may be on one of the following lines.
            let spawns = lines.windows(4).filter(|lines| lines[0].contains("spawn("));
            let spawns = spawns.filter(|lines| lines.iter().all(|line| !line.contains(".watch")));
            unwatched.extend(spawns.map(|lines| format!("{path}: {}", lines.concat())));
        }
    }
    let source = concat!(env!("CARGO_MANIFEST_DIR"), "/../");
    let mut unwatched = Vec::new();
    visit(source.as_ref(), &mut unwatched);
    let may = |line: &String| {
        let line = line.strip_prefix(source).unwrap();
        line.contains("tests")
            || line.starts_with("world/src/tasks.rs")
            || UNWATCHED.iter().any(|(file, _)| line.starts_with(file))
    };
    unwatched.retain(|line| !may(line));
    assert!(
        unwatched.is_empty(),
        "run these under `NodeTasks::watch`, or say why not:\n{}",
        unwatched.join("\n")
    );
}
