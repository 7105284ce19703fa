//! The audit log on a disk that crashes and fails: its entries stay readable, and never exceed the
//! limits.

use super::{AuditLimits, AuditSender, AuditWriter, SubjectDigest, WAITING_MAX, audited, search};
use crate::audit::files::{AuditFiles, sheets};
use crate::metrics::NodeMetrics;
use api::database::{AskedQuestion, AuditPage, AuditPlan, ResultDigest, ServedRequest};
use api_types::admin::{AuditedAnswer, AuditedRequest};
use axum::body::Bytes;
use model::{RecordId, Stamp, Timestamp};
use node_world::World;
use std::path::{Path, PathBuf};
use std::sync::Arc;
use std::time::Duration;
use storage::disk::{Disk, DiskCrash, DiskFault, MemoryDisk};

const FOLDER: &str = "/data/audit";
const START_MS: u64 = 1_785_000_000_000;
const DAY: Duration = Duration::from_secs(86_400);
const LIMITS: AuditLimits = AuditLimits {
    bytes_max: 40_000,
    keep: DAY,
    is_printed: false,
};

fn asked(number: u64) -> AskedQuestion {
    let mut id = RecordId([0; 32]);
    id.0[..8].copy_from_slice(&number.to_be_bytes());
    AskedQuestion {
        address: Some([10, 0, 0, 7].into()),
        agent: Some(format!("agent-{}", number % 3)),
        key: None,
        question: format!("/v1/query?subject={number}"),
        subject: Some(number.to_string()),
        lens: "authority",
        lens_version: Some(5),
        as_of: Stamp::new(START_MS, 0).unwrap(),
        ids: vec![id],
        claims: 1,
        is_aliased: false,
        result: vec![Bytes::from(number.to_string())],
        digest: ResultDigest::default(),
    }
}

fn audit_files(disk: &MemoryDisk) -> AuditFiles {
    AuditFiles::new(Arc::new(disk.clone()), PathBuf::from(FOLDER), LIMITS)
}

fn line(number: u64, at: u64) -> Vec<u8> {
    let mut line = serde_json::to_vec(&audited(at, asked(number))).unwrap();
    line.push(b'\n');
    line
}

/// All entries that match a plan, fetched page by page.
fn found(disk: &MemoryDisk, plan: &AuditPlan) -> Vec<AuditedAnswer> {
    let mut plan = plan.clone();
    let mut all = Vec::new();
    loop {
        let page = search(disk, Path::new(FOLDER), &plan).unwrap();
        assert!(page.entries.len() <= plan.limit);
        all.extend(page.entries);
        match page.next {
            Some(next) => plan.before = Some(next),
            None => return all,
        }
    }
}

fn subjects(questions: &[AuditedAnswer]) -> Vec<u64> {
    questions
        .iter()
        .map(|question| question.subject.as_ref().unwrap().parse().unwrap())
        .collect()
}

#[test]
fn entries_are_found_by_time_agent_subject_and_id_newest_first() {
    let disk = MemoryDisk::new();
    let mut audit_files = audit_files(&disk);
    for number in 0..30 {
        audit_files
            .write(&line(number, START_MS + number), START_MS + number)
            .unwrap();
    }
    let all = AuditPlan {
        limit: 7,
        ..AuditPlan::default()
    };
    assert_eq!(
        subjects(&found(&disk, &all)),
        (0..30).rev().collect::<Vec<_>>()
    );
    let at = |ms| Timestamp::from_ms(START_MS + ms);
    let some = AuditPlan {
        since: at(5),
        until: at(9),
        ..all.clone()
    };
    assert_eq!(subjects(&found(&disk, &some)), [8, 7, 6, 5]);
    let hers = AuditPlan {
        agent: Some("agent-1".to_owned()),
        since: at(20),
        ..all.clone()
    };
    assert_eq!(subjects(&found(&disk, &hers)), [28, 25, 22]);
    assert_eq!(
        subjects(&found(
            &disk,
            &AuditPlan {
                subject: Some("12".to_owned()),
                ..all.clone()
            }
        )),
        [12]
    );
    let by_id = found(
        &disk,
        &AuditPlan {
            id: asked(3).ids.first().copied(),
            ..all
        },
    );
    assert_eq!(by_id, [audited(START_MS + 3, asked(3))]);
    assert_eq!(by_id[0].digest, blake3::hash(b"3").to_hex().to_string());
}

#[test]
fn the_files_never_exceed_the_limits() {
    let disk = MemoryDisk::new();
    let mut audit_files = audit_files(&disk);
    let all = AuditPlan {
        limit: 1_000,
        ..AuditPlan::default()
    };
    let mut now = START_MS;
    for number in 0..1_000 {
        now += 1_000;
        audit_files.write(&line(number, now), now).unwrap();
        assert!(disk.used_bytes(Path::new(FOLDER)).unwrap() <= LIMITS.bytes_max);
        if number % 100 == 99 {
            let kept = subjects(&found(&disk, &all));
            assert_eq!(
                kept,
                (number + 1 - kept.len() as u64..=number)
                    .rev()
                    .collect::<Vec<_>>()
            );
            assert!(kept.len() > 70 || number < 100, "{} are kept", kept.len());
        }
    }
    now += 2 * u64::try_from(DAY.as_millis()).unwrap();
    audit_files.write(&line(1_000, now), now).unwrap();
    assert_eq!(
        subjects(&found(&disk, &all)),
        [1_000],
        "all others are too old"
    );
    audit_files.sweep(now + 1_000).unwrap();
    assert_eq!(subjects(&found(&disk, &all)), [1_000]);
    audit_files
        .sweep(now + 2 * u64::try_from(DAY.as_millis()).unwrap())
        .unwrap();
    assert!(found(&disk, &all).is_empty());
}

#[test]
fn entries_stay_readable_after_crashes_and_disk_errors() {
    let all = AuditPlan {
        limit: 1_000,
        ..AuditPlan::default()
    };
    for crash in [
        DiskCrash::KeepAll,
        DiskCrash::DropUnsynced,
        DiskCrash::Torn(7),
    ] {
        for call in 1..60 {
            let disk = MemoryDisk::new();
            disk.fail_at(call, DiskFault::Once);
            let mut written = Vec::new();
            for life in 0..3_u64 {
                let mut audit_files = audit_files(&disk);
                for number in life * 40..life * 40 + 40 {
                    if audit_files
                        .write(&line(number, START_MS + number), START_MS + number)
                        .is_ok()
                    {
                        written.push(number);
                    }
                }
                disk.crash(crash);
            }
            let found = subjects(&found(&disk, &all));
            assert!(
                found.is_sorted_by(|a, b| a > b)
                    && found.iter().all(|number| written.contains(number))
            );
            if matches!(crash, DiskCrash::KeepAll) {
                written.reverse();
                assert!(
                    written.starts_with(&found) && found.len() > 70,
                    "{} of {}",
                    found.len(),
                    written.len()
                );
            }
        }
    }
    let disk = MemoryDisk::new();
    audit_files(&disk)
        .write(b"{\"at\":1\n\0\0\0\n{}\n", START_MS)
        .unwrap();
    assert!(found(&disk, &all).is_empty());
    assert_eq!(sheets(&disk, Path::new(FOLDER)).unwrap().len(), 1);
}

#[tokio::test]
async fn entries_beyond_the_queue_are_dropped_and_counted() {
    let world = World {
        disk: Arc::new(MemoryDisk::new()),
        ..World::machine()
    };
    let metrics = NodeMetrics::new().unwrap();
    let (audit, audit_writer) = AuditSender::new(&world, Path::new("/data"), LIMITS, &metrics);
    let long = Bytes::from(vec![0; super::WAITING_BYTES_MAX / 2 - 8_000]);
    for number in 0..3 {
        audit.note(
            AskedQuestion {
                result: vec![long.clone()],
                ..asked(number)
            },
            START_MS,
        );
    }
    for number in 0..WAITING_MAX as u64 {
        audit.note(asked(number), START_MS);
    }
    let counted = |outcome| metrics.readers.audit.with_label_values(&[outcome]).get();
    assert_eq!((counted("dropped"), counted("written")), (1 + 2, 0));
    drop(audit);
    audit_writer.work().await;
    assert_eq!(counted("written"), WAITING_MAX as u64);
}

#[tokio::test(start_paused = true)]
async fn alike_requests_of_one_second_share_an_entry() {
    let disk = MemoryDisk::new();
    let world = World {
        disk: Arc::new(disk.clone()),
        ..World::machine()
    };
    let metrics = NodeMetrics::new().unwrap();
    let (audit, audit_writer) = AuditSender::new(&world, Path::new("/data"), LIMITS, &metrics);
    let served = |request: &str, status| ServedRequest {
        address: None,
        agent: None,
        key: Some("team".to_owned()),
        request: request.to_owned(),
        body: None,
        status,
        count: 1,
        records: Vec::new(),
    };
    for at in 0..100 {
        audit.note_request(served("POST /v1/assert", 201), START_MS + at);
    }
    audit.note_request(served("GET /v1/records", 200), START_MS + 7);
    let folder = audit.request_folder();
    drop(audit);
    audit_writer.work().await;
    let plan = |key: &str| AuditPlan {
        limit: 10,
        key: Some(key.to_owned()),
        ..AuditPlan::default()
    };
    let found = |key| {
        let page: AuditPage<AuditedRequest> = search(&disk, &folder, &plan(key)).unwrap();
        let entries = page.entries.into_iter();
        entries
            .map(|entry| (entry.request, entry.at - START_MS, entry.count))
            .collect::<Vec<_>>()
    };
    let expected = [("GET /v1/records", 7, 1), ("POST /v1/assert", 0, 100)];
    assert_eq!(
        found("team"),
        expected.map(|(request, at, count)| (request.to_owned(), at, count))
    );
    assert!(found("other").is_empty());
}

#[test]
fn a_busy_key_does_not_push_out_the_entries_of_other_keys() {
    let disk = MemoryDisk::new();
    let mut audit_files = audit_files(&disk);
    let key_of = |number| match number {
        0..20 => "early",
        _ if number % 100 == 0 => "quiet",
        _ => "loud",
    };
    for number in 0..3_000 {
        let now = START_MS + number * 1_000;
        let asked = AskedQuestion {
            key: Some(key_of(number).to_owned()),
            ..asked(number)
        };
        let mut line = serde_json::to_vec(&audited(now, asked)).unwrap();
        line.push(b'\n');
        audit_files.write(&line, now).unwrap();
        assert!(disk.used_bytes(Path::new(FOLDER)).unwrap() <= LIMITS.bytes_max);
    }
    let kept = |key: &str| {
        let plan = AuditPlan {
            limit: 7,
            key: Some(key.to_owned()),
            ..AuditPlan::default()
        };
        subjects(&found(&disk, &plan))
    };
    let all = |key| {
        (0..3_000)
            .rev()
            .filter(move |number| key_of(*number) == key)
    };
    assert_eq!(kept("early"), all("early").collect::<Vec<_>>());
    assert_eq!(kept("quiet"), all("quiet").collect::<Vec<_>>());
    let loud = kept("loud");
    assert_eq!(loud, all("loud").take(loud.len()).collect::<Vec<_>>());
    assert!(loud.len() > 30, "{} of what is free", loud.len());
    let files = sheets(&disk, Path::new(FOLDER)).unwrap().len();
    assert!(files <= 12, "{files} files");
}

fn audit_on(disk: &MemoryDisk, limits: AuditLimits) -> (AuditSender, AuditWriter) {
    let world = World {
        disk: Arc::new(disk.clone()),
        ..World::machine()
    };
    let metrics = NodeMetrics::new().unwrap();
    AuditSender::new(&world, Path::new("/data"), limits, &metrics)
}

/// A request without a key.
fn request(request: &str, status: u16, records: Vec<RecordId>) -> ServedRequest {
    ServedRequest {
        address: None,
        agent: None,
        key: None,
        request: request.to_owned(),
        body: None,
        status,
        count: 1,
        records,
    }
}

fn requests(disk: &MemoryDisk, id: Option<RecordId>) -> Vec<AuditedRequest> {
    let plan = AuditPlan {
        limit: 1_000,
        id,
        ..AuditPlan::default()
    };
    let folder = Path::new(FOLDER).join("requests");
    search(disk, &folder, &plan).unwrap().entries
}

#[tokio::test(start_paused = true)]
async fn no_flood_pushes_an_operators_entry_out_of_the_queue_or_the_files() {
    const CHANGE: &str = "POST /v1/admin/erase";
    for status in [200, 401] {
        let disk = MemoryDisk::new();
        let (audit, writer) = audit_on(&disk, LIMITS);
        audit.note_request(request(CHANGE, 200, Vec::new()), START_MS);
        for number in 0..3 * WAITING_MAX {
            let flood = format!("GET /v1/records/{number}");
            audit.note_request(request(&flood, status, Vec::new()), START_MS + 1);
        }
        audit.note_request(request(CHANGE, 503, Vec::new()), START_MS + 2);
        drop(audit);
        writer.work().await;
        let kept = requests(&disk, None);
        let changes = kept.iter().filter(|entry| entry.request == CHANGE);
        let statuses: Vec<_> = changes.map(|entry| entry.status).collect();
        assert_eq!(statuses, [503, 200]);
        assert!(disk.used_bytes(Path::new(FOLDER)).unwrap() <= LIMITS.bytes_max / 4);
    }
}

#[tokio::test(start_paused = true)]
async fn a_write_is_found_by_its_record_and_outlasts_the_ids_of_its_records() {
    let disk = MemoryDisk::new();
    let (audit, writer) = audit_on(&disk, LIMITS);
    let ids: Vec<_> = (0..1_000).map(|number| asked(number).ids[0]).collect();
    audit.note_request(request("POST /v1/assert", 201, vec![ids[0]]), START_MS);
    audit.note_request(
        request("POST /v1/records", 200, ids[1..].into()),
        START_MS + 1,
    );
    drop(audit);
    writer.work().await;
    let sent = requests(&disk, Some(ids[999]));
    let sent: Vec<_> = sent.iter().map(|entry| entry.request.as_str()).collect();
    assert_eq!(sent, ["POST /v1/records"]);
    assert_eq!(requests(&disk, Some(ids[0])), []);
    let counted = requests(&disk, None).into_iter().filter(|it| it.count > 0);
    let counted: Vec<_> = counted.map(|it| (it.status, it.count)).collect();
    assert_eq!(counted, [(200, 1), (201, 1)]);
}

#[tokio::test(start_paused = true)]
async fn an_erasure_takes_words_and_names_from_old_files_even_if_the_audit_is_off() {
    let disk = MemoryDisk::new();
    let search = AskedQuestion {
        question: "/v1/search?limit=10&q=marzipan".to_owned(),
        subject: None,
        ..asked(0)
    };
    let lines = [
        serde_json::to_vec(&audited(START_MS, search)).unwrap(),
        b"\n".to_vec(),
        line(71, START_MS),
        line(72, START_MS),
        b"{\"at\":1,\"question\":\"/v1/search?q=marzi".to_vec(),
    ];
    audit_files(&disk).write(&lines.concat(), START_MS).unwrap();
    let off = AuditLimits {
        bytes_max: 0,
        ..LIMITS
    };
    let (audit, writer) = audit_on(&disk, off);
    let scrubbed = async move { audit.scrub([SubjectDigest::of("71")].into()).await };
    assert!(tokio::join!(scrubbed, writer.work()).0);
    disk.crash(DiskCrash::DropUnsynced);
    let all = AuditPlan {
        limit: 10,
        ..AuditPlan::default()
    };
    let left = found(&disk, &all);
    let told = left
        .iter()
        .map(|it| (it.question.as_str(), it.subject.as_deref()));
    let expected = [
        ("/v1/query?subject=72", Some("72")),
        ("/v1/query?subject=*", None),
        ("/v1/search?limit=10&q=*", None),
    ];
    assert_eq!(told.collect::<Vec<_>>(), expected);
    assert!(left[1].ids.contains(&asked(71).ids[0]));
    let length = left
        .iter()
        .map(|it| serde_json::to_vec(it).unwrap().len() as u64 + 1);
    let used = disk.used_bytes(Path::new(FOLDER)).unwrap();
    assert_eq!(
        used,
        length.sum::<u64>(),
        "the line that was cut off is gone"
    );
}
