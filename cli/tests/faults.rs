//! Faults of disk and clock, seen through the HTTP interface of a node in this process.

use crate::support::cluster::until;
use crate::support::{claim, client, get, key, post};
use api_types::json::envelope_json;
use host::clock::NodeClock;
use node::serve::Daemon;
use node::settings::Settings;
use node_world::World;
use std::path::Path;
use std::sync::Arc;
use std::sync::atomic::{AtomicI64, AtomicU64, Ordering};
use std::time::Duration;
use storage::disk::{DiskCrash, DiskFault, MemoryDisk};

const SEGMENT_BYTES: u64 = 1 << 20;
/// An arbitrary start time: 2026-07-25.
const START_MS: u64 = 1_785_000_000_000;

/// A clock that the test controls. Monotonic and wall time advance together, and wall time can also
/// jump.
#[derive(Debug)]
struct PlayedClock {
    elapsed_ms: AtomicU64,
    jump_ms: AtomicI64,
}

impl PlayedClock {
    fn new() -> Arc<Self> {
        Arc::new(Self {
            elapsed_ms: AtomicU64::new(1),
            jump_ms: AtomicI64::new(0),
        })
    }

    fn jump(&self, ms: i64) {
        self.jump_ms.store(ms, Ordering::SeqCst);
    }
}

impl NodeClock for PlayedClock {
    fn wall_ms(&self) -> u64 {
        let elapsed = self.elapsed_ms.fetch_add(1, Ordering::SeqCst);
        (START_MS + elapsed).saturating_add_signed(self.jump_ms.load(Ordering::SeqCst))
    }

    fn monotonic(&self) -> Duration {
        Duration::from_millis(self.elapsed_ms.load(Ordering::SeqCst))
    }
}

fn settings(folder: &Path) -> Settings {
    Settings {
        data_dir: folder.to_owned(),
        wal_dir: Some("/wal".into()),
        bind_addr: ([127, 0, 0, 1], 0).into(),
        admin_addr: ([127, 0, 0, 1], 0).into(),
        log_segment_bytes_max: SEGMENT_BYTES,
        scrub_bytes_per_second: 0,
        disk_free_bytes_min: 0, // no reserve, so that writes hit the full disk
        ..Settings::default()
    }
}

/// Builds the real machine's `World` with a fake disk and clock.
fn world(disk: &MemoryDisk, clock: Arc<PlayedClock>) -> World {
    World {
        disk: Arc::new(disk.clone()),
        clock,
        ..World::machine()
    }
}

/// A node that keeps its log and identity on an in-memory disk.
struct PlayedNode {
    node: Daemon,
    disk: MemoryDisk,
    clock: Arc<PlayedClock>,
    url: String,
    http: reqwest::blocking::Client,
    sent: u64,
}

impl PlayedNode {
    fn start(folder: &Path) -> Self {
        let disk = MemoryDisk::new();
        let clock = PlayedClock::new();
        let node = Daemon::start_in(&settings(folder), world(&disk, clock.clone())).unwrap();
        let url = format!("http://{}", node.client_addr());
        Self {
            node,
            disk,
            clock,
            url,
            http: client(),
            sent: 0,
        }
    }

    /// Writes a new claim, and returns its id and the response's status and body.
    fn assert_one(&mut self, bytes: usize) -> (String, u16, String) {
        self.sent += 1;
        let record = claim(&key(1), "fault://x", "says", &"x".repeat(bytes), self.sent);
        let (status, body) = post(
            &self.http,
            &format!("{}/v1/assert", self.url),
            &envelope_json(record.envelope()),
        )
        .unwrap();
        (record.id().to_string(), status, body)
    }

    fn read(&self, id: &str) -> u16 {
        get(&self.http, &format!("{}/v1/records/{id}", self.url)).0
    }

    fn ready(&self) -> (u16, String) {
        get(&self.http, &format!("{}/v1/ready", self.url))
    }
}

#[test]
fn a_full_disk_refuses_writes_with_507_while_reads_go_on_and_recovers_by_itself() {
    let folder = tempfile::tempdir().unwrap();
    let mut played = PlayedNode::start(folder.path());
    let (first, status, body) = played.assert_one(10);
    assert_eq!(status, 201, "{body}");

    played.disk.set_capacity(Some(played.disk.used()));
    let mut acknowledged = vec![first];
    let refused = loop {
        match played.assert_one(60_000) {
            (id, 201, _) => acknowledged.push(id),
            other => break other,
        }
        assert!(
            acknowledged.len() < 40,
            "two segments of 1 MiB are full by now"
        );
    };
    assert_eq!(refused.1, 507, "{}", refused.2);
    assert!(refused.2.contains("disk_full"), "{}", refused.2);
    for id in &acknowledged {
        assert_eq!(played.read(id), 200);
    }
    assert_eq!(played.read(&refused.0), 404);

    played.disk.set_capacity(None);
    let (id, status, body) = played.assert_one(60_000);
    assert_eq!(status, 201, "{body}");
    acknowledged.push(id);
    assert!(acknowledged.iter().all(|id| played.read(id) == 200));
    assert_eq!(played.node.stop(), None);
}

#[test]
fn the_report_of_a_full_disk_follows_its_free_space_without_a_write() {
    let folder = tempfile::tempdir().unwrap();
    let disk = MemoryDisk::new();
    let settings = Settings {
        disk_free_bytes_min: SEGMENT_BYTES,
        ..settings(folder.path())
    };
    let node = Daemon::start_in(&settings, world(&disk, PlayedClock::new())).unwrap();
    let url = format!("http://{}/v1/admin/status", node.admin_addr());
    for capacity in [Some(disk.used()), None] {
        disk.set_capacity(capacity);
        until("the status follows the disk", || {
            let (_, status) = get(&client(), &url);
            let is_right = status.contains(r#""disk_full""#) == capacity.is_some();
            is_right.then_some(()).ok_or(status)
        });
    }
    assert_eq!(node.stop(), None);
}

#[test]
fn a_task_that_has_ended_is_reported_and_the_only_node_stays_ready() {
    let folder = tempfile::tempdir().unwrap();
    let disk = MemoryDisk::new();
    let clock = PlayedClock::new();
    let world = world(&disk, clock);
    let tasks = world.tasks.clone();
    let node = Daemon::start_in(&settings(folder.path()), world).unwrap();
    let http = client();
    let url = format!("http://{}", node.client_addr());
    assert_eq!(get(&http, &format!("{url}/v1/ready")).0, 200);

    let runtime = tokio::runtime::Runtime::new().unwrap();
    runtime.block_on(tasks.watch_job("a job", async {}));
    let (_, body) = get(&http, &format!("{url}/v1/ready"));
    assert!(
        body.contains("job_ended") && !body.contains("task_ended"),
        "{body}"
    );
    let killed = runtime.spawn(tasks.watch("one more", async { panic!("as asked") }));
    assert!(runtime.block_on(killed).unwrap_err().is_panic());
    let (status, body) = get(&http, &format!("{url}/v1/ready"));
    assert!(
        status == 200 && body.contains("`one more`") && body.contains("task_ended"),
        "{status} {body}"
    );
    let (_, metrics) = get(&http, &format!("{url}/metrics"));
    assert!(
        metrics.contains("stemedb_ready 1\n") && metrics.contains("code=\"task_ended\""),
        "{metrics}"
    );
    assert_eq!(node.stop(), None);
}

#[test]
fn a_failed_sync_acknowledges_nothing_and_stops_the_node() {
    let folder = tempfile::tempdir().unwrap();
    let mut played = PlayedNode::start(folder.path());
    let (kept, status, _) = played.assert_one(10);
    assert_eq!(status, 201);
    played.disk.fail_at(2, DiskFault::ForEver); // fail the sync after the batch's write
    let (refused, status, body) = played.assert_one(10);
    assert!(status >= 500, "{status} {body}");
    assert!(played.assert_one(10).1 >= 500);
    assert_eq!(played.ready().0, 503);
    let why = played.node.stop();
    assert!(why.is_some_and(|why| why.contains("stop the node")));

    // Acknowledged writes survive a power failure and a restart with the disk working again.
    played.disk.heal();
    played.disk.crash(DiskCrash::DropUnsynced);
    let node = Daemon::start_in(
        &settings(folder.path()),
        world(&played.disk, PlayedClock::new()),
    )
    .unwrap();
    let url = format!("http://{}", node.client_addr());
    assert_eq!(
        get(&played.http, &format!("{url}/v1/records/{kept}")).0,
        200
    );
    assert_eq!(
        get(&played.http, &format!("{url}/v1/records/{refused}")).0,
        404
    );
    assert_eq!(node.stop(), None);
}

#[test]
fn a_clock_that_jumps_makes_the_node_refuse_writes_and_name_the_clock() {
    let folder = tempfile::tempdir().unwrap();
    let mut played = PlayedNode::start(folder.path());
    assert_eq!(played.assert_one(10).1, 201);
    for jump_ms in [60_000, -60_000] {
        played.clock.jump(jump_ms);
        let (id, status, body) = played.assert_one(10);
        assert_eq!(status, 503, "{body}");
        assert!(body.contains("clock"), "{body}");
        assert_eq!(played.read(&id), 404);
        let (status, body) = played.ready();
        assert_eq!(status, 503);
        assert!(body.contains("clock"), "{body}");
        played.clock.jump(0);
        assert_eq!(played.assert_one(10).1, 201);
        assert_eq!(played.ready().0, 200);
    }
    assert_eq!(played.node.stop(), None);
}
