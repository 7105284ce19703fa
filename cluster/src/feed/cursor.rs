//! Writes feed marks as a short text, which any node of the cluster can read.
//!
//! ```text
//! hex of: version 1 | cluster id prefix 8 | stamp of the other partitions 8, big-endian
//!         | for each further stamp: stamp 8, its partitions 33 (bitmap, lowest first) | check 4
//! ```
//!
//! The check is the beginning of the BLAKE3 of everything before it, so that a truncated or
//! mistyped text is refused. It is neither secret nor a proof: a client that makes up a cursor only
//! starts somewhere else.
//!
//! Marks that lie less than [`ALIKE_MS`] apart are written as the lowest of them, so that most
//! cursors have one stamp, and no cursor has more than `STAMPS_MAX`. So a cursor is never ahead of
//! its marks.

use super::FeedMarks;
use crate::id::ClusterId;
use crate::placement::homes;
use model::{Home, Stamp, hex};
use std::collections::BTreeSet;

const VERSION: u8 = 1;
/// How far a feed position may be rounded down to shorten a cursor, in milliseconds: about the
/// spread of the partitions' positions in a healthy cluster.
pub const ALIKE_MS: u64 = 5_000;
/// Maximum number of stamps in one cursor.
const STAMPS_MAX: usize = 8;
const HOMES_BYTES: usize = (Home::COUNT as usize).div_ceil(8);
const CHECK_BYTES: usize = 4;
/// Maximum length of a cursor's text.
pub const TEXT_BYTES_MAX: usize =
    2 * (1 + 8 + 8 + (STAMPS_MAX - 1) * (8 + HOMES_BYTES) + CHECK_BYTES);

/// A decoded cursor: the position from which a subscriber resumes the feed.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct FeedCursor {
    /// The first bytes of the id of the cluster that issued the cursor.
    pub cluster: [u8; 8],
    /// The feed position in each partition up to which all records were sent.
    pub marks: FeedMarks,
}

/// The bytes that tell the cursors of a cluster from those of others.
pub fn tag(cluster: ClusterId) -> [u8; 8] {
    cluster.0.first_chunk().copied().unwrap_or_default()
}

/// Writes marks as the cursor of a cluster.
pub fn print(cluster: ClusterId, marks: &FeedMarks) -> String {
    let mut groups = alike(marks);
    // The stamp that most partitions have comes first, without a list of those partitions.
    let most = groups
        .iter()
        .enumerate()
        .max_by_key(|(_, (_, homes))| homes.len())
        .map_or(0, |(at, _)| at);
    let (others, _) = if groups.is_empty() {
        (Stamp::ZERO, BTreeSet::new())
    } else {
        groups.swap_remove(most)
    };
    let mut bytes = vec![VERSION];
    bytes.extend(tag(cluster));
    bytes.extend(others.to_bits().to_be_bytes());
    for (stamp, homes) in groups {
        bytes.extend(stamp.to_bits().to_be_bytes());
        let bit = |home: &Home| usize::from(home.number());
        let byte = |at: usize| {
            homes
                .iter()
                .filter(|home| bit(home) / 8 == at)
                .fold(0, |byte, home| byte | 1 << (bit(home) % 8))
        };
        bytes.extend((0..HOMES_BYTES).map(byte));
    }
    let check = check(&bytes);
    bytes.extend(check);
    let mut text = Vec::with_capacity(bytes.len() * 2);
    hex::push(&bytes, &mut text);
    String::from_utf8(text).unwrap_or_default()
}

/// Reads a cursor; `None` if the text is not one of this or an earlier release.
pub fn parse(text: &str) -> Option<FeedCursor> {
    let (pairs, rest) = text.as_bytes().as_chunks::<2>();
    let pair = |pair: &[u8; 2]| hex::parse::<1>(str::from_utf8(pair).ok()?).map(|[byte]| byte);
    let bytes: Vec<u8> = pairs
        .iter()
        .take(TEXT_BYTES_MAX)
        .map(pair)
        .collect::<Option<_>>()
        .filter(|_| rest.is_empty())?;
    let (said, checked) = bytes.split_last_chunk::<CHECK_BYTES>()?;
    let (&version, said) = (*checked == check(said)).then(|| said.split_first())??;
    let (&cluster, said) = (version == VERSION).then(|| said.split_first_chunk::<8>())??;
    let (&others, mut said) = said.split_first_chunk::<8>()?;
    let mut marks: Vec<_> = homes()
        .map(|_| Stamp::from_bits(u64::from_be_bytes(others)))
        .collect();
    while !said.is_empty() {
        let (&stamp, rest) = said.split_first_chunk::<8>()?;
        let (set, rest) = rest.split_first_chunk::<HOMES_BYTES>()?;
        for (at, mark) in marks.iter_mut().enumerate() {
            if set
                .get(at / 8)
                .is_some_and(|byte| byte >> (at % 8) & 1 == 1)
            {
                *mark = Stamp::from_bits(u64::from_be_bytes(stamp));
            }
        }
        said = rest;
    }
    let mut read = FeedMarks::at(Stamp::ZERO);
    homes()
        .zip(marks)
        .for_each(|(home, mark)| read.raise(home, mark));
    Some(FeedCursor {
        cluster,
        marks: read,
    })
}

/// Groups partitions with similar marks, each group under its lowest mark. There are at most
/// `STAMPS_MAX` groups.
fn alike(marks: &FeedMarks) -> Vec<(Stamp, BTreeSet<Home>)> {
    let mut groups: Vec<(Stamp, BTreeSet<Home>)> = Vec::new();
    for (stamp, homes) in marks.groups() {
        match groups.last_mut() {
            Some((lowest, alike)) if stamp.ms() - lowest.ms() < ALIKE_MS => alike.extend(homes),
            _ => groups.push((stamp, homes)),
        }
    }
    while groups.len() > STAMPS_MAX {
        let gap = |at: usize| {
            groups
                .get(at)
                .zip(groups.get(at + 1))
                .map_or(u64::MAX, |(one, next)| next.0.ms() - one.0.ms())
        };
        let closest = (0..groups.len() - 1)
            .min_by_key(|at| gap(*at))
            .unwrap_or_default();
        let (_, homes) = groups.remove(closest + 1);
        if let Some((_, lower)) = groups.get_mut(closest) {
            lower.extend(homes);
        }
    }
    groups
}

fn check(bytes: &[u8]) -> [u8; CHECK_BYTES] {
    blake3::hash(bytes)
        .as_bytes()
        .first_chunk()
        .copied()
        .unwrap_or_default()
}

#[cfg(test)]
mod tests {
    use super::*;
    use expect_test::expect;
    use proptest::prelude::*;

    const CLUSTER: ClusterId = ClusterId([0xab; 16]);

    #[test]
    fn equal_marks_make_a_short_cursor_whose_format_never_changes() {
        let marks = FeedMarks::at(Stamp::new(1_785_000_000_000, 7).unwrap());
        let text = print(CLUSTER, &marks);
        expect!["01abababababababab019f9a4a7a000007187c2a33"].assert_eq(&text);
        assert_eq!(
            parse(&text),
            Some(FeedCursor {
                cluster: [0xab; 8],
                marks
            })
        );
    }

    #[test]
    fn an_invalid_cursor_is_refused() {
        let text = print(CLUSTER, &FeedMarks::at(Stamp::MAX));
        let mut other = text.clone();
        other.replace_range(20..21, if &text[20..21] == "0" { "1" } else { "0" });
        for wrong in [
            "",
            "01",
            "é",
            &text[2..],
            &text[..40],
            &text.to_uppercase(),
            &other,
            &format!("{text}00"),
        ] {
            assert_eq!(parse(wrong), None, "{wrong}");
        }
    }

    proptest! {
        #[test]
        fn a_cursor_is_never_ahead_of_its_marks_nor_far_behind(
            stamps in prop::collection::vec((0..35_000_u64, 0..257_u16), 0..30),
        ) {
            let mut marks = FeedMarks::at(Stamp::new(5_000, 0).unwrap());
            for (ms, home) in &stamps {
                marks.raise(Home::from_number(*home).unwrap(), Stamp::new(*ms, 3).unwrap());
            }
            let text = print(CLUSTER, &marks);
            prop_assert!(text.len() <= TEXT_BYTES_MAX);
            let read = parse(&text).unwrap().marks;
            for home in homes() {
                prop_assert!(read.of(home) <= marks.of(home));
                // Marks within 35 s of each other never exceed the group limit.
                prop_assert!(marks.of(home).ms() - read.of(home).ms() < ALIKE_MS);
            }
            prop_assert_eq!(print(CLUSTER, &read), text);
        }
    }
}
