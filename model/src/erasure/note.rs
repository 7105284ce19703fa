//! The kinds of notes, and their encoding as tombstones.
//!
//! A note has 32 bytes, which stand where a tombstone has the hash of its record's signatures. One
//! kind has 32 more in place of the eraser's key. The tombstone's id follows from these bytes, so
//! no erased record can pass for a note.

use super::{ErasureRule, NameDigest, start_of};
use crate::editions::{ClaimRole, EditionId, EditionMark, cell_of};
use crate::identities::comparable_name;
use crate::record::{ArchivedAssertion, CellKey, ClaimCell, SourceClass, TableEdition, Validity};
use crate::{AgentId, ErasedRecord, Home, RecordId, Stamp, Timestamp, ValidTime, hex};
use std::fmt;

/// The beginning of an agent's key, which is too long for anybody to find a second key with it.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub struct KeyStart([u8; 12]);

/// The hash of a claim's subject, predicate and validity.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub struct ClaimPlace([u8; 12]);

/// One thing that a cluster remembers of an erasure.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub enum ErasureNote {
    /// The subject or the value with this hash was erased, and imports leave it out.
    Hash(RecordId),
    /// The records that this rule covers are erased.
    Rule(ErasureRule),
    /// An edition replaced the claims in a cell by one that is erased.
    ReplacedCell {
        /// The key that signed the erased claim.
        signer: KeyStart,
        /// The edition that the claim named.
        edition: EditionId,
        /// The claim's cell.
        cell: CellKey,
    },
    /// An edition had signed a claim of this shape, beside its source's claims in other cells.
    Claim {
        /// The key that signed the erased claim.
        signer: KeyStart,
        /// The cell without a period of the claim's subject and predicate.
        question: CellKey,
        /// All else that editions need to know about the claim.
        shape: ClaimShape,
    },
    /// An erased claim that named no edition had replaced its source's claims in a place.
    EndedClaims {
        /// The key that signed the erased claim.
        signer: KeyStart,
        /// The subject, predicate and validity of the replaced claims.
        place: ClaimPlace,
        /// The latest [`ClaimPlace::order_of`] a replaced claim.
        until: u64,
    },
    /// An erased claim had superseded or replaced this claim, but not those before it.
    EndedClaim {
        /// The key that signed the ended claim.
        signer: KeyStart,
        /// The beginning of the id of the ended claim.
        record: [u8; 19],
    },
    /// An erased claim that named no edition had replaced this claim in a period.
    Gap {
        /// The beginning of the id of the replaced claim.
        record: [u8; 17],
        /// When it was replaced.
        period: Validity,
    },
    /// An import was undone when its record, or the retraction of that record, was erased.
    Undone {
        /// The key that signed the import.
        signer: KeyStart,
        /// The import's sequence.
        sequence: u64,
        /// The beginning of the id of the import's record.
        import: [u8; 12],
    },
    /// A node has signed a copy of an erased part of an edition, without its names.
    StandIn {
        /// The key that signed the erased part.
        signer: KeyStart,
        /// The beginning of the id of the copy.
        record: [u8; 19],
    },
    /// An erased epoch had superseded this one.
    SupersededEpoch {
        /// The beginning of the id of the superseded epoch.
        record: [u8; 19],
        /// A key that had signed the erased epoch. The note counts where that key's epoch would.
        key: KeyStart,
    },
    /// A key was an author of an erased source or epoch that had been ended.
    Author {
        /// The beginning of the id of the source or the epoch.
        record: [u8; 19],
        /// The author.
        key: KeyStart,
    },
    /// An erased import had this file. The note outlasts a restore to a time before the import.
    File {
        /// The key that signed the import.
        signer: KeyStart,
        /// The file, as its edition described it.
        file: ErasedFile,
    },
    /// An erased source had this tier, which still caps that of the claims that cite it.
    Tier {
        /// The beginning of the id of the source.
        record: [u8; 19],
        /// The source's tier.
        class: SourceClass,
    },
}

/// An erased claim of an edition, without its value and its names.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub struct ClaimShape {
    /// The edition that signed the claim, and the claim's role in it.
    pub mark: EditionMark,
    /// The [hash](ClaimShape::period_hash) of the name of its period.
    pub period: [u8; 4],
    /// When the claim was valid.
    pub validity: Validity,
    /// Its signed timestamp, capped as for a lens.
    pub timestamp: Timestamp,
    /// False if the claim was retracted or otherwise overruled, and so replaced no other.
    pub replaces: bool,
    /// True if an export has only left the claim out. The shape counts only where that is missing.
    pub is_left_out: bool,
}

impl ClaimShape {
    /// The key of a claim's cell without its period, and its shape as it was signed. `None` if the
    /// claim names no edition.
    pub fn of(claim: &ArchivedAssertion) -> Option<(CellKey, Self)> {
        let cell = cell_of(claim);
        let shape = Self {
            mark: EditionMark::of(claim)?,
            period: Self::period_hash(cell.period),
            validity: (&claim.validity).into(),
            timestamp: (&claim.timestamp).into(),
            replaces: true,
            is_left_out: false,
        };
        Some((ClaimCell { period: "", ..cell }.key(), shape))
    }

    /// Hashes the name of a period, which need only be told from the source's other names.
    pub fn period_hash(name: &str) -> [u8; 4] {
        start_of(&blake3::derive_key(
            "stemedb erased period",
            name.as_bytes(),
        ))
    }
}

/// The file of an erased import.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub struct ErasedFile {
    /// The import's sequence.
    pub sequence: u64,
    /// The [hash](TableEdition::table_hash) of the name of its table.
    pub table: u32,
    /// The beginning of the digest of its claims.
    pub contents: [u8; 8],
}

/// The number of bytes in which a note stores a sequence or a time, which are below 2^54.
const NUMBER_BYTES: usize = 7;
/// The one kind of note that has 64 bytes.
const WIDE_KIND: u8 = 14;

impl KeyStart {
    /// The beginning of `key`.
    pub fn of(key: AgentId) -> Self {
        Self(start_of(&key.0))
    }
}

impl ClaimPlace {
    /// Hashes the place of a claim.
    pub fn of(subject: &str, predicate: &str, validity: Validity) -> Self {
        let mut hasher = blake3::Hasher::new_derive_key("stemedb place of a claim");
        for text in [subject, predicate] {
            hasher.update(text.as_bytes()).update(&[0]);
        }
        let from = validity.from().map_or(i64::MIN, |it| it.ms());
        let to = validity.to().map_or(i64::MAX, |it| it.ms());
        hasher.update(&from.to_le_bytes()).update(&to.to_le_bytes());
        Self(start_of(hasher.finalize().as_bytes()))
    }

    /// When a source made a claim, in milliseconds. An imported claim has the time of its import,
    /// whatever its date, so that importing a file again states its values again.
    pub fn order_of(mark: Option<EditionMark>, timestamp: Timestamp) -> u64 {
        mark.map_or(timestamp.ms(), |it| it.edition.sequence)
    }
}

/// The hash by which a cluster remembers that a source record with this name was erased.
pub fn name_note(name: &str) -> RecordId {
    let name = comparable_name(name);
    RecordId(blake3::derive_key("stemedb erased source", name.as_bytes()))
}

/// The hash by which a copy of a cluster knows that the record `id` is erased. An imported claim
/// has a note of its value instead.
pub fn record_note(id: RecordId) -> RecordId {
    RecordId(blake3::derive_key("stemedb erased record", &id.0))
}

/// The hash by which a cluster remembers that `latest` was the last edition of its table when an
/// earlier one was erased. Its file may have the erased values too.
pub fn table_note(latest: EditionId) -> RecordId {
    let id = latest.to_string();
    RecordId(blake3::derive_key("stemedb erased table", id.as_bytes()))
}

impl ErasureNote {
    /// The note that the import with the record `import` stays undone.
    pub fn undone(signer: AgentId, import: RecordId, sequence: u64) -> Self {
        Self::Undone {
            signer: KeyStart::of(signer),
            sequence,
            import: start_of(&import.0),
        }
    }

    /// The note that the claim `record` by `signer` stays ended.
    pub fn ended_claim(signer: AgentId, record: RecordId) -> Self {
        Self::EndedClaim {
            signer: KeyStart::of(signer),
            record: start_of(&record.0),
        }
    }

    /// The note that an erased claim had replaced the claim `record` in `period`.
    pub fn gap(record: RecordId, period: Validity) -> Self {
        let record = start_of(&record.0);
        Self::Gap { record, period }
    }

    /// The note that `record` stands in for a part of an edition by `signer`.
    pub fn stand_in(signer: KeyStart, record: RecordId) -> Self {
        let record = start_of(&record.0);
        Self::StandIn { signer, record }
    }

    /// The note that an erased epoch by `key` had superseded the epoch `record`.
    pub fn superseded_epoch(record: RecordId, key: AgentId) -> Self {
        Self::SupersededEpoch {
            record: start_of(&record.0),
            key: KeyStart::of(key),
        }
    }

    /// The note that `key` still has the right of an author to the source or epoch `record`.
    pub fn author(record: RecordId, key: AgentId) -> Self {
        Self::Author {
            record: start_of(&record.0),
            key: KeyStart::of(key),
        }
    }

    /// The note that the file of an `edition` by `signer` is erased.
    pub fn file(signer: AgentId, edition: &TableEdition) -> Self {
        let file = ErasedFile {
            sequence: edition.sequence,
            table: TableEdition::table_hash(edition.table.as_str()),
            contents: (edition.contents.0.first_chunk().copied()).unwrap_or_default(),
        };
        let signer = KeyStart::of(signer);
        Self::File { signer, file }
    }

    /// The note that the source `record` had the tier `class`.
    pub fn tier(record: RecordId, class: SourceClass) -> Self {
        let record = start_of(&record.0);
        Self::Tier { record, class }
    }

    /// The key on whose rights the note's effect depends, if there is one.
    pub fn judge(self) -> Option<KeyStart> {
        match self {
            Self::SupersededEpoch { key, .. } => Some(key),
            Self::Hash(_)
            | Self::Rule(_)
            | Self::ReplacedCell { .. }
            | Self::Claim { .. }
            | Self::EndedClaims { .. }
            | Self::EndedClaim { .. }
            | Self::Gap { .. }
            | Self::Undone { .. }
            | Self::StandIn { .. }
            | Self::Author { .. }
            | Self::File { .. }
            | Self::Tier { .. } => None,
        }
    }

    /// The time from which the note counts, given its tombstone. A note that keeps the effect of a
    /// record has that record's stamp, so that it changes no earlier answer. What is erased is
    /// erased at all times.
    pub fn since(self, tombstone: &ErasedRecord) -> Stamp {
        match self {
            Self::Hash(_)
            | Self::Rule(_)
            | Self::Author { .. }
            | Self::File { .. }
            | Self::Tier { .. } => Stamp::ZERO,
            Self::ReplacedCell { .. }
            | Self::Claim { .. }
            | Self::EndedClaims { .. }
            | Self::EndedClaim { .. }
            | Self::Gap { .. }
            | Self::Undone { .. }
            | Self::StandIn { .. }
            | Self::SupersededEpoch { .. } => tombstone.stamp,
        }
    }

    /// Whether a tombstone counts at a time, as all do but the notes for later records.
    pub fn counts_at(tombstone: &ErasedRecord, time: Stamp) -> bool {
        Self::of(tombstone).is_none_or(|note| note.since(tombstone) <= time)
    }

    /// The key whose editions or claims the note concerns, if it concerns one source.
    pub(super) fn signer(self) -> Option<KeyStart> {
        match self {
            Self::Rule(ErasureRule::Import { signer, .. })
            | Self::ReplacedCell { signer, .. }
            | Self::Claim { signer, .. }
            | Self::EndedClaims { signer, .. }
            | Self::EndedClaim { signer, .. }
            | Self::Undone { signer, .. }
            | Self::StandIn { signer, .. }
            | Self::File { signer, .. } => Some(signer),
            Self::Hash(_)
            | Self::Rule(_)
            | Self::Gap { .. }
            | Self::SupersededEpoch { .. }
            | Self::Author { .. }
            | Self::Tier { .. } => None,
        }
    }

    /// The id of the note's tombstone.
    pub fn id(self) -> RecordId {
        if let Self::Hash(id) = self {
            return id;
        }
        id_of(&self.to_bytes())
    }

    /// The tombstone that stores the note.
    pub fn tombstone(self, stamp: Stamp, eraser: AgentId, at: Timestamp) -> ErasedRecord {
        let bytes = self.to_bytes();
        let mut halves = bytes.as_chunks().0.iter().copied();
        ErasedRecord {
            id: self.id(),
            home: Home::GLOBAL,
            stamp,
            signatures: halves.next().unwrap_or_default(),
            eraser: halves.next().map_or(eraser, AgentId),
            at,
        }
    }

    /// The note that a tombstone stores; `None` if it is that of a record.
    pub fn of(tombstone: &ErasedRecord) -> Option<Self> {
        let ErasedRecord { id, signatures, .. } = *tombstone;
        if tombstone.home != Home::GLOBAL {
            return None;
        }
        if id.0 == signatures {
            return Some(Self::Hash(id));
        }
        let [kind, ..] = signatures;
        let both = [signatures, tombstone.eraser.0];
        let bytes = both.as_flattened().get(..length_of(kind))?;
        Self::from_bytes(bytes).filter(|_| id == id_of(bytes))
    }

    /// The note as it holds in another cluster.
    #[must_use]
    pub fn for_other_cluster(self) -> Self {
        if let Self::Rule(rule) = self {
            return Self::Rule(rule.without_stamp());
        }
        self
    }

    /// Parses the `Display` form.
    pub fn parse(text: &str) -> Option<Self> {
        match text.split_once(':')? {
            ("hash", digits) => RecordId::from_hex(digits).map(Self::Hash),
            ("note", digits) => Self::from_bytes(&hex::parse_all(digits)?),
            _ => None,
        }
    }

    /// Encodes a note as its kind, and then its fields in their order. Numbers are little-endian.
    fn to_bytes(self) -> Vec<u8> {
        let short =
            |number: u64| Vec::from_iter(number.to_le_bytes().into_iter().take(NUMBER_BYTES));
        let of_edition = |id: EditionId| [short(id.sequence), id.tag.to_vec()].concat();
        let of_period = |it: Validity| {
            [it.from(), it.to()]
                .map(|it| short(bound_number(it)))
                .concat()
        };
        let of_name = |number: u16, name: NameDigest, until: Stamp| {
            let until = until.to_bits().to_le_bytes();
            [number.to_le_bytes().as_slice(), &name.0, &until].concat()
        };
        let (kind, fields) = match self {
            Self::Hash(id) => return id.0.to_vec(),
            Self::Rule(ErasureRule::Subject { home, name, until }) => {
                (1, of_name(home.number(), name, until))
            }
            Self::Rule(ErasureRule::Prefix {
                length,
                name,
                until,
            }) => (2, of_name(length, name, until)),
            Self::Rule(ErasureRule::Import { signer, edition }) => {
                (3, [signer.0.as_slice(), &of_edition(edition)].concat())
            }
            Self::ReplacedCell {
                signer,
                edition,
                cell,
            } => (4, [&signer.0[..], &of_edition(edition), &cell.0].concat()),
            Self::Claim {
                signer,
                question,
                shape,
            } => {
                let ClaimShape { mark, .. } = shape;
                let state = u8::from(shape.replaces) | u8::from(shape.is_left_out) << 1;
                let flags = [mark.role as u8, state];
                let place = [&signer.0[..], &question.0, &of_edition(mark.edition)].concat();
                let times = [of_period(shape.validity), short(shape.timestamp.ms())].concat();
                (
                    WIDE_KIND,
                    [&place[..], &shape.period, &times, &flags].concat(),
                )
            }
            Self::EndedClaims {
                signer,
                place,
                until,
            } => (5, [&signer.0[..], &place.0, &short(until)].concat()),
            Self::Undone {
                signer,
                sequence,
                import,
            } => (6, [&signer.0[..], &short(sequence), &import].concat()),
            Self::StandIn { signer, record } => (7, [&signer.0[..], &record].concat()),
            Self::EndedClaim { signer, record } => (8, [&signer.0[..], &record].concat()),
            Self::SupersededEpoch { record, key } => (9, [&record[..], &key.0].concat()),
            Self::Author { record, key } => (10, [&record[..], &key.0].concat()),
            Self::Tier { record, class } => (12, [&record[..], &[class as u8]].concat()),
            Self::File { signer, file } => {
                let names = [&file.table.to_le_bytes()[..], &file.contents].concat();
                (11, [&signer.0[..], &short(file.sequence), &names].concat())
            }
            Self::Gap { record, period } => (13, [&record[..], &of_period(period)].concat()),
        };
        let mut encoded = [vec![kind], fields].concat();
        encoded.resize(length_of(kind), 0);
        encoded
    }

    fn from_bytes(bytes: &[u8]) -> Option<Self> {
        let mut fields = NoteFields(bytes);
        let [kind] = fields
            .take()
            .filter(|[kind]| length_of(*kind) == bytes.len())?;
        Some(match kind {
            1 => Self::Rule(ErasureRule::Subject {
                home: Home::from_number(u16::from_le_bytes(fields.take()?))?,
                name: NameDigest(fields.take()?),
                until: Stamp::from_bits(u64::from_le_bytes(fields.take()?)),
            }),
            2 => Self::Rule(ErasureRule::Prefix {
                length: u16::from_le_bytes(fields.take()?),
                name: NameDigest(fields.take()?),
                until: Stamp::from_bits(u64::from_le_bytes(fields.take()?)),
            }),
            3 => Self::Rule(ErasureRule::Import {
                signer: KeyStart(fields.take()?),
                edition: fields.edition()?,
            }),
            4 => Self::ReplacedCell {
                signer: KeyStart(fields.take()?),
                edition: fields.edition()?,
                cell: CellKey(fields.take()?),
            },
            5 => Self::EndedClaims {
                signer: KeyStart(fields.take()?),
                place: ClaimPlace(fields.take()?),
                until: fields.number()?,
            },
            6 => Self::Undone {
                signer: KeyStart(fields.take()?),
                sequence: fields.number()?,
                import: fields.take()?,
            },
            7 => Self::StandIn {
                signer: KeyStart(fields.take()?),
                record: fields.take()?,
            },
            8 => Self::EndedClaim {
                signer: KeyStart(fields.take()?),
                record: fields.take()?,
            },
            9 => Self::SupersededEpoch {
                record: fields.take()?,
                key: KeyStart(fields.take()?),
            },
            10 => Self::Author {
                record: fields.take()?,
                key: KeyStart(fields.take()?),
            },
            11 => Self::File {
                signer: KeyStart(fields.take()?),
                file: ErasedFile {
                    sequence: fields.number()?,
                    table: u32::from_le_bytes(fields.take()?),
                    contents: fields.take()?,
                },
            },
            12 => Self::Tier {
                record: fields.take()?,
                class: *SourceClass::ALL.get(usize::from(u8::from_le_bytes(fields.take()?)))?,
            },
            13 => Self::Gap {
                record: fields.take()?,
                period: fields.period()?,
            },
            WIDE_KIND => Self::Claim {
                signer: KeyStart(fields.take()?),
                question: CellKey(fields.take()?),
                shape: fields.shape()?,
            },
            _ => return None,
        })
    }
}

impl fmt::Display for ErasureNote {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let is_hash = matches!(self, Self::Hash(_));
        f.write_str(if is_hash { "hash:" } else { "note:" })?;
        hex::write(&self.to_bytes(), f)
    }
}

fn length_of(kind: u8) -> usize {
    if kind == WIDE_KIND { 64 } else { 32 }
}

fn id_of(note: &[u8]) -> RecordId {
    RecordId(blake3::derive_key("stemedb erasure note", note))
}

/// Counts the milliseconds of a period's bound from 1 at the earliest time. No bound is 0.
fn bound_number(bound: Option<ValidTime>) -> u64 {
    bound.map_or(0, |it| it.ms().abs_diff(ValidTime::MIN.ms()) + 1)
}

/// The bytes of a note that are not decoded yet.
struct NoteFields<'a>(&'a [u8]);

impl NoteFields<'_> {
    fn take<const N: usize>(&mut self) -> Option<[u8; N]> {
        self.0.split_off(..N)?.try_into().ok()
    }

    fn number(&mut self) -> Option<u64> {
        let bytes = self.take::<NUMBER_BYTES>()?.into_iter().rev();
        Some(bytes.fold(0, |number, byte| number << 8 | u64::from(byte)))
    }

    fn period(&mut self) -> Option<Validity> {
        let mut bound = || match self.number()?.checked_sub(1) {
            Some(ms) => ValidTime::from_ms(ValidTime::MIN.ms() + ms.cast_signed()).map(Some),
            None => Some(None),
        };
        Validity::new(bound()?, bound()?).ok()
    }

    fn shape(&mut self) -> Option<ClaimShape> {
        let (edition, period, validity) = (self.edition()?, self.take()?, self.period()?);
        let timestamp = Timestamp::from_ms(self.number()?)?;
        let [role, state] = self.take()?;
        let mut roles = [ClaimRole::Replaces, ClaimRole::Extends, ClaimRole::Adds].into_iter();
        let role = roles.find(|it| *it as u8 == role)?;
        Some(ClaimShape {
            mark: EditionMark { edition, role },
            period,
            validity,
            timestamp,
            replaces: state & 1 != 0,
            is_left_out: state & 2 != 0,
        })
    }

    fn edition(&mut self) -> Option<EditionId> {
        Some(EditionId {
            sequence: self.number()?,
            tag: self.take()?,
        })
    }
}

#[test]
fn every_note_reads_back_from_its_tombstone_and_from_its_text() {
    let key = AgentId([7; 32]);
    let signer = KeyStart::of(key);
    let subject = crate::record::Subject::new("hr://ada").unwrap();
    let id = RecordId([9; 32]);
    let edition = EditionId::of(id, EditionId::SEQUENCE_MAX);
    let until = Stamp::end_of_ms(1_800_000_000_000);
    let all_time = Validity::new(Some(ValidTime::MIN), Some(ValidTime::MAX)).unwrap();
    for note in [
        ErasureNote::Hash(id),
        ErasureNote::Rule(ErasureRule::of_subject(&subject, until)),
        ErasureNote::Rule(ErasureRule::of_prefix(&subject, until)),
        ErasureNote::Rule(ErasureRule::Import { signer, edition }),
        ErasureNote::ReplacedCell {
            signer,
            edition,
            cell: CellKey([3; 8]),
        },
        ErasureNote::Claim {
            signer,
            question: CellKey([3; 8]),
            shape: ClaimShape {
                mark: EditionMark {
                    edition,
                    role: ClaimRole::Adds,
                },
                period: ClaimShape::period_hash("2020"),
                validity: all_time,
                timestamp: Timestamp::from_ms(Timestamp::LIMIT - 1).unwrap(),
                replaces: true,
                is_left_out: true,
            },
        },
        ErasureNote::EndedClaims {
            signer,
            place: ClaimPlace::of("hr://ada", "phone", Validity::default()),
            until: until.ms(),
        },
        ErasureNote::ended_claim(key, id),
        ErasureNote::gap(id, Validity::default()),
        ErasureNote::gap(id, all_time),
        ErasureNote::undone(key, id, 17),
        ErasureNote::stand_in(signer, id),
        ErasureNote::superseded_epoch(id, key),
        ErasureNote::author(id, key),
        ErasureNote::tier(id, SourceClass::Anecdotal),
        ErasureNote::File {
            signer,
            file: ErasedFile {
                sequence: EditionId::SEQUENCE_MAX,
                table: 0x0102_0304,
                contents: [5; 8],
            },
        },
    ] {
        let tombstone = note.tombstone(until, key, Timestamp::EPOCH);
        assert_eq!(ErasureNote::of(&tombstone), Some(note));
        assert_eq!(ErasureNote::parse(&note.to_string()), Some(note));
        let of_a_record = ErasedRecord {
            id: RecordId([1; 32]),
            ..tombstone
        };
        assert_eq!(ErasureNote::of(&of_a_record), None);
    }
}
