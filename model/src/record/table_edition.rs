//! The record that completes an import: which table the file was, and which cells it has.
//!
//! [`crate::editions`] implements its effect.

use super::edition::{CellKey, Edition};
use super::field::{Authors, Brief, Predicate, Subject};
use super::{Import, OpaqueKind, OpaqueTopic};
use crate::canonical::{MemberReader, MemberWriter};
use crate::editions::{ContentDigest, EditionId};
use crate::id::RecordId;
use crate::prefix::SubjectPrefix;
use crate::time::Timestamp;
use std::collections::BTreeSet;

/// One part of an edition of a source's table. Not signed.
///
/// Most editions have one part. The parts of a larger one differ only in `part` and `lists`, and
/// take effect together.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct TableEdition {
    /// The source's key.
    pub authors: Authors,
    /// When the import began.
    pub timestamp: Timestamp,
    /// The id of the [`Import`](super::Import) record that this edition completes.
    pub import: RecordId,
    /// The `sequence` of that record.
    pub sequence: u64,
    /// The name of the table; not empty.
    pub table: Brief,
    /// The edition of the table with which the file was compared; it has a smaller sequence.
    pub follows: Option<EditionId>,
    /// The edition affects no subject outside these prefixes; empty for all subjects. See
    /// [`TableEdition::covers`].
    pub prefixes: BTreeSet<Subject>,
    /// How the file dates its claims.
    pub dating: EditionDating,
    /// The new source of the kept claims; `None` keeps their own.
    pub source_hash: Option<RecordId>,
    /// The source's claims that name no edition count as earlier than this edition if their
    /// timestamp is no later than this.
    pub adopts_until: Option<Timestamp>,
    /// Which unchanged cells the edition keeps from the editions that it follows.
    pub keeping: KeptCells,
    /// Which of the cells that the edition does not have it ends.
    pub pruning: PrunedCells,
    /// A digest of all claims of the file and of the flags of the import.
    pub contents: ContentDigest,
    /// Number of claims that the import signed for this source.
    pub signed: u64,
    /// The earliest timestamp of those claims; `None` if there are none.
    pub earliest: Option<Timestamp>,
    /// The number of this part, from 1 to `parts`.
    pub part: u64,
    /// Number of parts of the edition, at most [`TableEdition::PARTS_MAX`].
    pub parts: u64,
    /// This part's share of the edition's lists.
    pub lists: EditionLists,
}

/// The lists of an edition. Any of them may be empty.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct EditionLists {
    /// The file's predicates. With `periods` and the prefixes, they form the edition's **scope**.
    pub predicates: BTreeSet<Predicate>,
    /// The file's period names. The empty name stands for claims without a named period.
    pub periods: BTreeSet<String>,
    /// Unchanged cells that the edition keeps, whatever its scope.
    pub kept: BTreeSet<CellKey>,
    /// Cells that the table had and the file lacks. Later editions need not list them again.
    pub lacking: BTreeSet<CellKey>,
    /// Cells whose earlier claims the edition ends, whatever its `pruning`.
    pub ended: BTreeSet<CellKey>,
    /// Cells in which the edition's claims replace earlier ones, so that those stay ended if the
    /// edition's are missing. `None` if the edition does not say, as before format version 5.
    pub replaced: Option<BTreeSet<CellKey>>,
}

/// How a file dates the claims of one source.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum EditionDating {
    /// All claims have this date, which the kept claims get too.
    Dated(Timestamp),
    /// No claim has a date. The claims on a question form one statement, and keep their timestamps.
    Undated,
    /// The claims have dates of their own, by which they replace each other.
    PerClaim,
}

crate::named_enum! {
    /// Which cells an edition keeps without signing their claims again.
    #[derive(Clone, Copy, Debug, PartialEq, Eq)]
    pub enum KeptCells {
        /// Only the cells in [`EditionLists::kept`].
        Listed = "listed",
        /// Also all cells of the table that lie in the edition's scope and are not lacking.
        Scope = "scope",
        /// The listed cells, whose claims the file adds to the source's earlier ones (`--add`).
        /// From format version 5 on.
        Added = "added",
    }
}

crate::named_enum! {
    /// Where an edition ends the source's earlier claims in cells that it does not have.
    #[derive(Clone, Copy, Debug, PartialEq, Eq)]
    pub enum PrunedCells {
        /// Only in [`EditionLists::ended`].
        Listed = "listed",
        /// Also in the edition's scope. If it lists the cells that it replaces, it spares those
        /// that another table stated last.
        Scope = "scope",
        /// Also under the edition's prefixes, for any predicate and period.
        Prefixes = "prefixes",
    }
}

impl TableEdition {
    /// Maximum number of parts of one edition.
    pub const PARTS_MAX: u64 = 100_000;
    /// Maximum number of prefixes of one edition.
    pub const PREFIXES_MAX: usize = 32;
    /// How the table of a copy begins that a node signs in place of an erased part.
    const STAND_IN_START: &str = "erased-";

    /// The table of the copy that stands in for an erased part of `table`. It hides the name, and
    /// still tells a source's tables apart.
    pub fn stand_in_table(table: &str) -> String {
        Self::table_of_hash(Self::table_hash(table))
    }

    /// The hash of a table's name, which its stand-ins have too.
    pub fn table_hash(table: &str) -> u32 {
        Self::hash_in(table).unwrap_or_else(|| {
            let [first, second, third, fourth, ..] = *blake3::hash(table.as_bytes()).as_bytes();
            u32::from_be_bytes([first, second, third, fourth])
        })
    }

    /// The [`Self::stand_in_table`] for a table with this hash.
    pub fn table_of_hash(hash: u32) -> String {
        format!("{}{hash:08x}", Self::STAND_IN_START)
    }

    /// Whether a table's name has the form of [`Self::stand_in_table`].
    pub fn is_stand_in_table(table: &str) -> bool {
        Self::hash_in(table).is_some()
    }

    fn hash_in(stand_in_table: &str) -> Option<u32> {
        let digits = stand_in_table.strip_prefix(Self::STAND_IN_START)?;
        crate::hex::parse(digits).map(u32::from_be_bytes)
    }

    /// The id by which claims and later editions name this edition.
    pub fn id(&self) -> EditionId {
        EditionId::of(self.import, self.sequence)
    }

    /// Whether the subject lies under one of the edition's prefixes.
    pub fn covers(&self, subject: &str) -> bool {
        self.prefixes.is_empty()
            || (self.prefixes.iter()).any(|prefix| Self::prefix_covers(prefix.as_str(), subject))
    }

    /// Whether `subject` lies under `prefix`. A prefix that ends in one of [`Edition::SEPARATORS`]
    /// covers every subject that begins with it; any other is a [`SubjectPrefix`].
    pub fn prefix_covers(prefix: &str, subject: &str) -> bool {
        match prefix.ends_with(Edition::SEPARATORS) {
            true => subject.starts_with(prefix),
            false => SubjectPrefix::text_covers(prefix, subject),
        }
    }

    /// Whether the edition may have replaced claims in cells that it does not list.
    pub fn may_replace_unlisted(&self) -> bool {
        self.lists.replaced.is_none() && (self.follows.is_some() || self.adopts_until.is_some())
    }

    /// Whether the edition can change an answer in which none of its own claims takes part, or in
    /// which claims without an edition do. The first edition of a simple table cannot.
    pub fn reaches_other_claims(&self) -> bool {
        // A claim for a named period replaces one without, also in another table.
        let has_periods = self.lists.periods.iter().any(|it| !it.is_empty());
        self.follows.is_some()
            || self.adopts_until.is_some()
            || self.pruning != PrunedCells::Listed
            || has_periods
    }
}

impl OpaqueKind for TableEdition {
    const KIND: &str = "table_edition";
    const SINCE: u16 = Import::SINCE;
    const LIST: Option<u8> = Some(21);

    fn authors(&self) -> &Authors {
        &self.authors
    }

    fn write(&self, members: &mut MemberWriter) {
        members.put("timestamp", &self.timestamp);
        members.put("import", &self.import);
        members.put("sequence", &self.sequence);
        members.put("table", &self.table);
        members.put("follows", &self.follows);
        members.put("prefixes", &self.prefixes);
        members.put("source_hash", &self.source_hash);
        members.put("adopts_until", &self.adopts_until);
        members.put("keeping", &self.keeping);
        members.put("pruning", &self.pruning);
        members.put("contents", &self.contents);
        members.put("signed", &self.signed);
        members.put("earliest", &self.earliest);
        members.put("part", &self.part);
        members.put("part_count", &self.parts);
        members.put_word("dating", self.dating.as_str());
        members.put("date", &self.dating.date());
        members.put("predicates", &self.lists.predicates);
        members.put("periods", &self.lists.periods);
        members.put("kept", &self.lists.kept);
        members.put("lacking", &self.lists.lacking);
        members.put("ended", &self.lists.ended);
        if let Some(replaced) = &self.lists.replaced {
            members.put_word("replacing", "listed");
            members.put("replaced", replaced);
        }
    }

    fn read(members: &MemberReader) -> Option<Self> {
        Some(Self {
            authors: members.get("authors")?,
            timestamp: members.get("timestamp")?,
            import: members.get("import")?,
            sequence: members.get("sequence")?,
            table: members.get("table")?,
            follows: members.get("follows")?,
            prefixes: members.get("prefixes")?,
            source_hash: members.get("source_hash")?,
            adopts_until: members.get("adopts_until")?,
            keeping: members.get("keeping")?,
            pruning: members.get("pruning")?,
            contents: members.get("contents")?,
            signed: members.get("signed")?,
            earliest: members.get("earliest")?,
            part: members.get("part")?,
            parts: members.get("part_count")?,
            dating: EditionDating::from_word(members.word("dating"), members.get("date")?)?,
            lists: EditionLists {
                predicates: members.get("predicates")?,
                periods: members.get("periods")?,
                kept: members.get("kept")?,
                lacking: members.get("lacking")?,
                ended: members.get("ended")?,
                replaced: Some(members.get("replaced")?)
                    .filter(|_| members.word("replacing") == "listed"),
            },
        })
    }

    /// Whether the edition's fields are within their limits.
    fn is_well_formed(&self) -> bool {
        (1..=self.parts).contains(&self.part)
            && self.parts <= Self::PARTS_MAX
            && (self.keeping != KeptCells::Added || self.lists.replaced.is_some())
            && self.prefixes.len() <= Self::PREFIXES_MAX
            && !self.table.as_str().is_empty()
            && self.sequence <= EditionId::SEQUENCE_MAX
            && self.follows.is_none_or(|it| it.sequence < self.sequence)
    }

    /// An edition may have several prefixes, so access checks read them from the edition itself.
    fn topic(self) -> OpaqueTopic {
        OpaqueTopic::NONE
    }
}

impl EditionDating {
    /// The date of all claims, if they share one.
    pub fn date(self) -> Option<Timestamp> {
        match self {
            Self::Dated(date) => Some(date),
            Self::Undated | Self::PerClaim => None,
        }
    }

    /// The value of the field `dating`.
    pub fn as_str(self) -> &'static str {
        match self {
            Self::Dated(_) => "dated",
            Self::Undated => "undated",
            Self::PerClaim => "per_claim",
        }
    }

    /// Parses the fields `dating` and `date`. Only a dated edition has a date.
    pub fn from_word(word: &str, date: Option<Timestamp>) -> Option<Self> {
        let mut all = (date.map(Self::Dated).into_iter()).chain([Self::Undated, Self::PerClaim]);
        all.find(|it| it.as_str() == word && it.date() == date)
    }
}
