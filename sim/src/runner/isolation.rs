//! Runs a seed in a thread of its own, and turns a panic into its result.
//!
//! When a task panics, tokio drops its host's other tasks while the scheduler is borrowed. Each
//! destructor that wakes a task then panics too, which soon aborts the process. So a thread reports
//! at its second panic and then sleeps for good, without freeing its memory.

use std::cell::RefCell;
use std::panic::{self, AssertUnwindSafe, catch_unwind};
use std::sync::{Once, mpsc};
use std::thread;

/// Stack size of a seed's thread, equal to that of a main thread.
const STACK_BYTES: usize = 8 << 20;

struct SeedThread {
    /// The message and location of the thread's first panic.
    first_panic: Option<String>,
    /// Gives a message to the thread that waits for the result.
    fail: Box<dyn Fn(String)>,
}

thread_local! {
    static SEED_THREAD: RefCell<Option<SeedThread>> = const { RefCell::new(None) };
}

/// Runs `seed` in a new thread. The error is the message of its first panic.
pub(super) fn isolated<T: Send + 'static>(
    seed: impl FnOnce() -> T + Send + 'static,
) -> Result<T, String> {
    static HOOK: Once = Once::new();
    HOOK.call_once(install_panic_hook);
    let (ended, result) = mpsc::sync_channel(1);
    let run = move || {
        let failed = ended.clone();
        SEED_THREAD.set(Some(SeedThread {
            first_panic: None,
            fail: Box::new(move |message| drop(failed.send(Err(message)))),
        }));
        let result = catch_unwind(AssertUnwindSafe(seed)).map_err(|_payload| {
            let message = SEED_THREAD.take().and_then(|it| it.first_panic);
            message.unwrap_or_else(|| "a panic without a message".to_owned())
        });
        drop(ended.send(result));
    };
    (thread::Builder::new().stack_size(STACK_BYTES).spawn(run))
        .map_err(|error| format!("cannot start a thread: {error}"))?;
    (result.recv()).map_err(|error| format!("the thread of the seed died: {error}"))?
}

fn install_panic_hook() {
    let print = panic::take_hook();
    panic::set_hook(Box::new(move |panic| {
        SEED_THREAD.with_borrow_mut(|seed| {
            let Some(seed) = seed else {
                return print(panic);
            };
            if let Some(first) = seed.first_panic.replace(panic.to_string()) {
                (seed.fail)(first);
                loop {
                    thread::park();
                }
            }
        });
    }));
}

#[test]
fn a_task_that_panics_beside_others_fails_only_its_seed() {
    const IS_CHILD: &str = "SIM_ISOLATION_CHILD";
    // The sleeping thread keeps the panic hook locked, and the harness needs that lock to end.
    if std::env::var_os(IS_CHILD).is_none() {
        let child = std::process::Command::new(std::env::current_exe().unwrap())
            .args(["--nocapture", "a_task_that_panics_beside_others"])
            .env(IS_CHILD, "1")
            .output()
            .unwrap();
        let results = String::from_utf8(child.stdout).unwrap();
        for expected in ["the first cause", "the only cause", "Ok(7)"] {
            assert!(results.contains(expected), "{results}");
        }
        return;
    }
    let in_task = isolated(|| {
        let mut sim = turmoil::Builder::new().build();
        sim.client("node", async {
            tokio::spawn(async {
                let mut tasks = tokio::task::JoinSet::new();
                for _ in 0..100 {
                    tasks.spawn(std::future::pending::<()>());
                }
                tokio::spawn(async { panic!("the first cause") });
                tasks.join_next().await;
            });
            std::future::pending().await
        });
        sim.run().is_ok()
    });
    let in_thread = isolated::<()>(|| panic!("the only cause"));
    println!("{in_task:?} {in_thread:?} {:?}", isolated(|| 7));
    std::process::exit(0);
}
