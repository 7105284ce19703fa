//! Starts the store's threads: the signature verifiers, the writer and the maintenance worker.

use crate::settings::Settings;
use crate::store::blocking_pool::BlockingPool;
use crate::store::clock_watch::ClockWatch;
use crate::store::local::LocalStore;
use crate::store::loss_watch::LossWatch;
use crate::store::maintenance::MaintenanceWorker;
use crate::store::rebuild_pace::RebuildPace;
use crate::store::state::NodeState;
use crate::store::tally::TallyFile;
use crate::store::text_index::TextIndex;
use crate::store::text_indexer::TextIndexWorker;
use crate::store::verifier::WaitingSubmissions;
use crate::store::writer::StoreWriterTask;
use model::AgentId;
use node_world::{BlockingLoop, BlockingWorkers, World};
use std::io;
use std::path::PathBuf;
use std::sync::Arc;
use storage::store::{OpenReport, StoreWriter};
use tokio::sync::{Semaphore, mpsc, watch};

/// Capacity of the verifier's queue, in submissions. `write.queue_max` bounds their records.
const VERIFIER_JOBS_MAX: usize = 8192;
/// Capacity of the writer's queue: enough jobs to fill two commits.
const WRITER_JOBS_MAX: usize = 2048;
/// Maximum number of concurrent blocking reads. With the page size limit, this bounds query memory.
const READS_IN_FLIGHT_MAX: usize = 16;
/// The text index's folder, relative to `data_dir`.
const TEXT_INDEX_FOLDER: &str = "search";

/// Starts the loops of a node: the verifier's, the writer and the maintenance worker. Returns them
/// and a handle on the store.
pub(crate) fn start_loops(
    settings: &Settings,
    world: &World,
    state: &Arc<NodeState>,
    eraser: AgentId,
    (appender, tally): (StoreWriter, TallyFile),
    report: OpenReport,
) -> Result<(Vec<BlockingLoop>, LocalStore), io::Error> {
    let World { disk, workers, .. } = world;
    let wal_dir = settings.wal_folder();
    let db_dir = settings.db_folder();
    let reader = appender.reader();
    let stamper = appender.stamper();
    let (spares, wanted_spares) = mpsc::channel(1);
    let (writer_queue, writer_jobs) = mpsc::channel(WRITER_JOBS_MAX);
    let (verifier_queue, submissions) = mpsc::channel(VERIFIER_JOBS_MAX);
    let tally = Arc::new(tally);
    let losses = LossWatch::start(
        (Arc::clone(&tally), reader.clone(), Arc::clone(state)),
        (Arc::clone(disk), settings.data_dir.clone()),
        report.counted_before,
    );
    let maintenance = MaintenanceWorker {
        maintenance: appender.maintenance(),
        reader: reader.clone(),
        state: Arc::clone(state),
        writer: writer_queue.downgrade(),
        disk: Arc::clone(disk),
        workers: workers.clone(),
        wal_dir,
        db_dir,
        scrub_bytes_per_second: settings.scrub_bytes_per_second,
        to_scrub: (0, state.clock.monotonic()),
        rebuild: RebuildPace::default(),
        spare: None,
        compared_at: state.clock.monotonic(),
        healed: std::collections::BTreeSet::new(),
        found_at_start: report.recovery.damages,
        losses,
        was_short_of_space: false,
    };
    let writer = StoreWriterTask {
        clock: ClockWatch::default(),
        appender,
        reader: reader.clone(),
        state: Arc::clone(state),
        tally: Arc::clone(&tally),
        eraser,
        spares,
        workers: workers.clone(),
        commits: 0,
    };
    let waiting = WaitingSubmissions::new(submissions);
    let mut loops = vec![
        start(workers, "writer", state, writer.work(writer_jobs))?,
        start(
            workers,
            "maintenance",
            state,
            maintenance.work(wanted_spares),
        )?,
    ];
    for _ in 0..workers.parallelism() {
        loops.push(start(
            workers,
            "verifier",
            state,
            crate::store::verifier::work(waiting.clone(), writer_queue.clone()),
        )?);
    }
    let queued_max = usize::try_from(settings.write_queue_max).unwrap_or(Semaphore::MAX_PERMITS);
    let local = LocalStore {
        read_time_renewal: Arc::default(),
        reader,
        verifier: verifier_queue,
        queued: Arc::new(Semaphore::new(queued_max)),
        queued_max,
        writer: writer_queue,
        blocking_pool: BlockingPool::new(READS_IN_FLIGHT_MAX, workers.clone()),
        closing_pool: BlockingPool::new(1, workers.clone()),
        probing_pool: BlockingPool::new(1, workers.clone()),
        tally,
        stamper,
        state: Arc::clone(state),
        text: Arc::new(TextIndex::new(
            settings.search_enabled && text_index_folder(settings, world).is_some(),
        )),
    };
    Ok((loops, local))
}

/// Starts the loop that feeds the text index. If it ends, only searches are refused.
pub(crate) fn start_text_index(
    settings: &Settings,
    world: &World,
    local: &LocalStore,
    stop: watch::Receiver<bool>,
) -> Result<Option<BlockingLoop>, io::Error> {
    let Some(folder) = text_index_folder(settings, world) else {
        local.text.note_no_files();
        return Ok(None);
    };
    let worker = TextIndexWorker {
        index: Arc::clone(&local.text),
        reader: local.reader.clone(),
        clock: Arc::clone(&world.clock),
        has_own_thread: has_threads(world),
        folder,
        data_dir: settings.data_dir.clone(),
        reserve: local.reader.reserve().clone(),
        shortages: Arc::clone(&local.state.shortages),
        stored: local.state.watch_stored(),
        stop,
    };
    let panicked = || tracing::error!("the text index has stopped; searches are refused");
    let work = world.tasks.watch_job("text-index", worker.work());
    world.workers.start("text-index", work, panicked).map(Some)
}

/// The folder of the text index; `None` for a simulated node that was given none.
fn text_index_folder(settings: &Settings, world: &World) -> Option<PathBuf> {
    let usual = has_threads(world).then(|| settings.data_dir.join(TEXT_INDEX_FOLDER));
    world.text_index_folder.clone().or(usual)
}

fn has_threads(world: &World) -> bool {
    matches!(world.workers, BlockingWorkers::Threads)
}

/// Starts a loop of the node. If the loop panics, the node stops: otherwise it would go on taking
/// writes, and never acknowledge them.
fn start(
    workers: &BlockingWorkers,
    name: &'static str,
    state: &Arc<NodeState>,
    work: impl Future<Output = ()> + Send + 'static,
) -> Result<BlockingLoop, io::Error> {
    let state = Arc::clone(state);
    let panicked = move || state.stop_for_good(format!("the {name} thread panicked"));
    workers.start(name, work, panicked)
}
