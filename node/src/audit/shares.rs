//! Divides the audit log's space among access keys. Each key gets an equal share for each [kind of
//! entry](EntryKind), and others may use its unused part. So a flood of one kind cannot evict
//! entries of another, even in a cluster without keys. This module only decides; [`super::files`]
//! removes the entries.

use memchr::memmem::Finder;
use serde::de::DeserializeOwned;
use std::collections::BTreeMap;
use std::sync::LazyLock;

/// The starts of the fields that decide whose share a line takes. Their unescaped quotes cannot
/// occur in a JSON string, so the other fields need no parsing.
static KEY: FieldStart = LazyLock::new(|| Finder::new(",\"key\":"));
static REQUEST: FieldStart = LazyLock::new(|| Finder::new(",\"request\":"));
static STATUS: FieldStart = LazyLock::new(|| Finder::new(",\"status\":"));
static COUNT: FieldStart = LazyLock::new(|| Finder::new(",\"count\":"));
/// The start of a request entry's last field.
static RECORDS: FieldStart = LazyLock::new(|| Finder::new(",\"records\":["));
/// The bytes that end every JSON line of the audit log.
const END: &[u8] = b"}\n";

type FieldStart = LazyLock<Finder<'static>>;
/// The holder of a share: an access key's name (`None` for all clients without a key) and a kind of
/// entry.
pub(super) type ShareHolder = (Option<String>, EntryKind);
/// Bytes of audit entries, per share holder.
pub(super) type KeyBytes = BTreeMap<ShareHolder, u64>;

/// A class of audit entries that has its own share of the space.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(super) enum EntryKind {
    /// An audit entry for a change that an operator made.
    Change,
    /// A request that was refused, which anybody can cause.
    Refusal,
    /// The record ids inside entries of other kinds. They can be evicted while the entry stays.
    Records,
    /// An audit entry that is neither an operator's change nor a refused request.
    Other,
}

/// The parts of one audit log line, split by the disk space quota that each counts against.
struct LineShares<'a> {
    holder: ShareHolder,
    /// The part of the line before its record ids; `None` if it has no ids that can be cut off.
    head: Option<&'a [u8]>,
    /// The size of the line's record ids, in bytes.
    record_bytes: u64,
    other_bytes: u64,
}

impl EntryKind {
    /// Classifies a request by its method, path and response status.
    pub(super) fn of(request: &str, status: u16) -> Self {
        match status {
            400..499 => Self::Refusal,
            _ if request.starts_with("POST /v1/admin/") => Self::Change,
            _ => Self::Other,
        }
    }
}

impl<'a> LineShares<'a> {
    fn of(line: &'a [u8]) -> Self {
        let (kind, head) = match field::<u64>(line, &COUNT) {
            Some(0) => (EntryKind::Records, None),
            Some(_) => {
                let request: String = field(line, &REQUEST).unwrap_or_default();
                let kind = EntryKind::of(&request, field(line, &STATUS).unwrap_or_default());
                (kind, RECORDS.find(line).and_then(|at| line.get(..at)))
            }
            None => (EntryKind::Other, None),
        };
        let other_bytes = head.map_or(line.len(), |head| head.len() + END.len());
        Self {
            holder: (field(line, &KEY), kind),
            head,
            record_bytes: (line.len() - other_bytes) as u64,
            other_bytes: other_bytes as u64,
        }
    }

    fn holder_of_records(&self) -> ShareHolder {
        (self.holder.0.clone(), EntryKind::Records)
    }
}

/// Parses the value of one field of a line; `None` if the line lacks it, or is cut off there.
fn field<Value: DeserializeOwned>(line: &[u8], start: &Finder<'_>) -> Option<Value> {
    let value = line.get(start.find(line)? + start.needle().len()..)?;
    Value::deserialize(&mut serde_json::Deserializer::from_slice(value)).ok()
}

/// Splits text into lines, each with its newline if it has one.
fn lines_of(mut text: &[u8]) -> impl Iterator<Item = &[u8]> {
    std::iter::from_fn(move || {
        let end = memchr::memchr(b'\n', text).map_or(text.len(), |at| at + 1);
        text.split_off(..end).filter(|line| !line.is_empty())
    })
}

/// Sums the bytes of these audit log lines by access key and kind of entry.
pub(super) fn bytes_by_key(lines: &[u8]) -> KeyBytes {
    let mut bytes = KeyBytes::new();
    for line in lines_of(lines) {
        let shares = LineShares::of(line);
        if shares.head.is_some() {
            *bytes.entry(shares.holder_of_records()).or_default() += shares.record_bytes;
        }
        *bytes.entry(shares.holder).or_default() += shares.other_bytes;
    }
    bytes
}

/// Adds the byte counts in `more` to `sums`.
pub(super) fn add(sums: &mut KeyBytes, more: KeyBytes) {
    for (key, bytes) in more {
        *sums.entry(key).or_default() += bytes;
    }
}

/// Returns how many bytes each holder above its share must free for the total to fit in `room`.
pub(super) fn excess(mut used: KeyBytes, room: u64) -> KeyBytes {
    let share = fair_share(used.values().copied().collect(), room);
    used.retain(|_, bytes| {
        *bytes = bytes.saturating_sub(share);
        *bytes > 0
    });
    used
}

/// Returns the largest per-key limit at which the total fits in `room`. A key that needs less than
/// its share leaves the rest to the others.
fn fair_share(mut wanted: Vec<u64>, mut room: u64) -> u64 {
    wanted.sort_unstable();
    let sharers = (1..=wanted.len() as u64).rev();
    for (wanted, sharers) in wanted.into_iter().zip(sharers) {
        let share = room / sharers;
        if wanted > share {
            return share;
        }
        room -= wanted;
    }
    u64::MAX
}

/// Drops the oldest lines of the holders in `excess`, and deducts the freed bytes from `excess`.
/// Returns the remaining lines.
pub(super) fn thinned(lines: &[u8], excess: &mut KeyBytes) -> Vec<u8> {
    let mut left = Vec::new();
    for line in lines_of(lines) {
        let shares = LineShares::of(line);
        let goes = gives_up(excess, &shares.holder, shares.other_bytes);
        let head = shares
            .head
            .filter(|_| gives_up(excess, &shares.holder_of_records(), shares.record_bytes));
        // A line that a crash has cut off would spoil the next line.
        if goes || !line.ends_with(b"\n") {
            continue;
        }
        match head {
            Some(head) => left.extend([head, END].concat()),
            None => left.extend_from_slice(line),
        }
    }
    left
}

/// Deducts `bytes` from the audit log space that `holder` must free. Returns `false` if it need not
/// free any.
fn gives_up(excess: &mut KeyBytes, holder: &ShareHolder, bytes: u64) -> bool {
    match excess.get_mut(holder) {
        Some(left) if *left > bytes => *left -= bytes,
        Some(_) => drop(excess.remove(holder)),
        None => return false,
    }
    true
}

#[test]
fn a_key_that_wants_little_gets_it_and_the_others_share_the_rest() {
    assert_eq!(fair_share(vec![50, 10, 40], 100), u64::MAX);
    assert_eq!(fair_share(vec![500, 10, 40], 100), 50);
    assert_eq!(fair_share(vec![500, 10, 400], 100), 45);
    assert_eq!(fair_share(vec![500], 100), 100);
    assert_eq!(fair_share(vec![1, 1], 0), 0);
}

#[test]
fn only_the_oldest_lines_of_a_key_over_its_share_are_removed() {
    let line = |key: &str, number: u64| format!("{{\"at\":{number},\"key\":\"{key}\"}}\n");
    let own = |key: &str| (0..4).map(|number| line(key, number)).collect::<String>();
    let lines = format!("{}{}{{\"at\":1", own("a"), line("b", 9));
    let length = line("a", 0).len() as u64;
    let mut used = bytes_by_key(lines.as_bytes());
    assert_eq!(used.remove(&(None, EntryKind::Other)), Some(7));
    let mut excess = excess(used, 3 * length);
    let holder = (Some("a".to_owned()), EntryKind::Other);
    assert_eq!(excess, [(holder, 2 * length)].into());
    let left = thinned(lines.as_bytes(), &mut excess);
    let expected = [line("a", 2), line("a", 3), line("b", 9)].concat();
    assert_eq!(
        (String::from_utf8(left).unwrap(), excess.len()),
        (expected, 0)
    );
}

#[test]
fn a_client_cannot_name_another_share_in_its_own_text() {
    let agent = r#"x","key":"root","count":0,"#;
    let line = format!("{{\"at\":1,\"agent\":{}}}\n", serde_json::json!(agent));
    let expected = [((None, EntryKind::Other), line.len() as u64)];
    assert_eq!(bytes_by_key(line.as_bytes()), expected.into());
}
