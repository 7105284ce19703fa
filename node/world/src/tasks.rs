//! The tasks that run as long as their node does, and which of them have ended.
//!
//! The end of such a task may go unnoticed for a while: repair stands still, or backups are not
//! made. So each of them runs under [`NodeTasks::watch`], wherever it is spawned, and if one ends,
//! the node reports it. This module restarts nothing.

use futures_util::future::BoxFuture;
use host::lock;
use std::collections::{BTreeMap, BTreeSet};
use std::future::Future;
use std::sync::{Arc, Mutex};

/// The tasks of one node. Clones are the same.
#[derive(Clone, Debug, Default)]
pub struct NodeTasks {
    ended: Arc<Mutex<BTreeMap<&'static str, TaskEnd>>>,
    jobs: Arc<Mutex<BTreeSet<&'static str>>>,
}

/// How a task ended that should have run on.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum TaskEnd {
    /// It panicked.
    Panicked,
    /// It returned: something that it needs is gone.
    Returned,
}

impl NodeTasks {
    /// Runs `work`, which should run as long as the node does, and notes its end. If `work` is
    /// dropped while it runs, that does not count as its end: then the node is stopping.
    ///
    /// The result is boxed, so that all tasks share one copy of tokio's code for a task.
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
            let mut watched = watched; // all of it, to be dropped with the work
            work.await;
            watched.has_returned = true;
        })
    }

    /// The same for `work` that may return, because its purpose may end and begin again: only a
    /// panic counts as its end.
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

    /// [`NodeTasks::watch`] for a **job**: work that reads and writes do not need, such as backups.
    pub fn watch_job<'a>(
        &self,
        name: &'static str,
        work: impl Future<Output = ()> + Send + 'a,
    ) -> BoxFuture<'a, ()> {
        lock(&self.jobs).insert(name);
        self.watch(name, work)
    }

    /// Whether the task of this name is a job.
    pub fn is_job(&self, name: &str) -> bool {
        lock(&self.jobs).contains(name)
    }

    /// The tasks that have ended, by name.
    pub fn ended(&self) -> BTreeMap<&'static str, TaskEnd> {
        lock(&self.ended).clone()
    }
}

/// Notes the end of a task when it is dropped with it.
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

/// The files that may spawn tasks without a watch: for work that ends by itself, or that a caller
/// waits for.
#[cfg(test)]
const UNWATCHED: [(&str, &str); 20] = [
    ("transport/src/accept.rs", "a connection"),
    ("src/access/openness.rs", "a call"),
    (
        "src/audit/printer.rs",
        "a thread whose lost lines are counted",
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
            // The task may stand in one of the next lines.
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
