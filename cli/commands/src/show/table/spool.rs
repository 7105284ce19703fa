//! The pages of a resolved table, kept in a temporary file until its columns are known.

use api_types::answer::{ResolvedCell, ResolvedRow, TableAnswer, TableMeta};
use std::cmp::Reverse;
use std::collections::BTreeMap;
use std::io::{self, Read as _, Seek as _, SeekFrom, Write as _};
use std::sync::mpsc::sync_channel;
use stemedb_client::{ClientError, NodeReply};
use tabular::{CellDetails, FoundColumns, RowCell, RowColumn};
use tempfile::SpooledTempFile;
use terminal::failure::CommandFailure;
use terminal::text::{counted, harmless};

/// Maximum bytes of pages kept in memory before they spill to a temporary file.
const MEMORY_BYTES_MAX: usize = 4 << 20;
/// Maximum number of cells that one remark names.
const CELLS_NAMED_MAX: usize = 3;

/// Typed columns, and the rows that go with them.
pub(crate) struct TypedRows {
    pub(crate) columns: Vec<RowColumn>,
    pub(crate) rows: Box<dyn Iterator<Item = io::Result<Vec<RowCell>>>>,
}

/// The buffered pages of a table, with the columns and statistics collected from them.
pub(crate) struct RowSpool {
    file: SpooledTempFile,
    pages: Vec<SpooledPage>,
    pub(crate) columns: FoundColumns,
    pub(crate) meta: TableMeta,
    pub(crate) rows: u64,
    pub(crate) ties: MarkedCells,
    /// The decided cells whose sources have changed since.
    overtaken: MarkedCells,
    /// How many cells of each predicate are marked as contested.
    pub(crate) contested: BTreeMap<String, u64>,
    /// Whether a curator or a gold standard decides any cell.
    pub(crate) has_decisions: bool,
    /// Number of rows in which every value comes from a curator's decision, and the first such
    /// row's subject. `None` if there is no such row.
    pub(crate) only_decided: Option<(u64, String)>,
}

/// The place of a page in the spool, and its first and last subject.
struct SpooledPage {
    start: u64,
    length: usize,
    subjects: [String; 2],
}

/// The number of cells that have some mark, and the names of the first few.
#[derive(Default)]
pub(crate) struct MarkedCells {
    pub(crate) count: u64,
    first: Vec<String>,
}

impl RowSpool {
    /// Buffers all pages, processing each while the next is fetched. `see` gets each row.
    pub(crate) fn of(
        mut replies: impl Iterator<Item = Result<NodeReply, ClientError>> + Send,
        mut see: impl FnMut(&ResolvedRow),
    ) -> Result<Self, CommandFailure> {
        let mut spool = Self {
            file: SpooledTempFile::new(MEMORY_BYTES_MAX),
            pages: Vec::new(),
            columns: FoundColumns::default(),
            meta: TableMeta::default(),
            rows: 0,
            ties: MarkedCells::default(),
            overtaken: MarkedCells::default(),
            contested: BTreeMap::new(),
            has_decisions: false,
            only_decided: None,
        };
        std::thread::scope(|scope| {
            let (queue, fetched) = sync_channel(1);
            scope.spawn(move || replies.all(|reply| queue.send(reply).is_ok()));
            fetched
                .into_iter()
                .try_for_each(|reply| spool.push(&reply?, &mut see))
        })?;
        Ok(spool)
    }

    /// Notes on ties, decisions and mixed units, which the cells do not show. One sentence each.
    pub(crate) fn remarks(&self) -> Vec<String> {
        let mut remarks = Vec::new();
        if self.ties.count > 0 {
            remarks.push(format!(
                "Ties in {}, where another value has as much support: {}. See `stemedb contested`.",
                counted(self.ties.count, "cell"),
                self.ties.names()
            ));
        }
        remarks.extend(self.overtaken_decisions());
        remarks.extend(self.mixed_units());
        remarks
    }

    /// A note on the decisions whose sources have changed since, if there are any.
    pub(crate) fn overtaken_decisions(&self) -> Option<String> {
        (self.overtaken.count > 0).then(|| {
            format!(
                "The sources have changed since a curator decided {}: {}. A decision stays until \
                 it is retracted or made again.",
                counted(self.overtaken.count, "cell"),
                self.overtaken.names()
            )
        })
    }

    /// A note for each predicate that is split into several columns because its units differ.
    pub(crate) fn mixed_units(&self) -> impl Iterator<Item = String> {
        let mixed = self.columns.units().filter(|(_, units)| *units > 1);
        mixed.map(|(predicate, units)| {
            let predicate = harmless(predicate);
            format!("{predicate} has values in {units} units, and a column for each.")
        })
    }

    /// Returns the typed columns and the rows. `wanted` predicates keep their order, and others are
    /// sorted by name.
    ///
    /// The rows come in the order of the longest of `prefixes` that their subjects have, and
    /// otherwise as the node sent them. Rows that have none of the prefixes come last.
    pub(crate) fn finish(
        mut self,
        wanted: &[String],
        prefixes: Vec<String>,
        details: CellDetails,
    ) -> TypedRows {
        let layout = self.columns.into_layout(wanted, &self.meta.absent, details);
        let groups = RowGroups(prefixes);
        let visits = (0..=groups.0.len()).flat_map(|group| {
            let pages = self.pages.iter();
            let pages = Vec::from_iter(pages.filter(|it| groups.may_have(group, &it.subjects)));
            pages
                .into_iter()
                .map(move |page| (group, page.start, page.length))
        });
        let visits = Vec::from_iter(visits).into_iter();
        let mut read = move |(group, start, length)| {
            let mut page = vec![0; length];
            self.file.seek(SeekFrom::Start(start))?;
            self.file.read_exact(&mut page)?;
            let mut rows = serde_json::from_slice::<TableAnswer>(&page)?.result.rows;
            rows.retain(|row| groups.of(&row.subject) == group);
            io::Result::Ok(rows)
        };
        let rows = visits.flat_map(move |visit| match read(visit) {
            Ok(rows) => rows.into_iter().map(Ok).collect(),
            Err(error) => vec![Err(error)],
        });
        TypedRows {
            columns: layout.columns.clone(),
            rows: Box::new(rows.map(move |row| layout.cells(&row?).map_err(io::Error::other))),
        }
    }

    fn push(
        &mut self,
        reply: &NodeReply,
        mut see: impl FnMut(&ResolvedRow),
    ) -> Result<(), CommandFailure> {
        let TableAnswer { result, meta } = reply.parsed()?;
        for row in &result.rows {
            see(row);
            self.columns.take(row).map_err(|error| {
                CommandFailure::Refused(format!("{error}: choose some with --predicate"))
            })?;
            self.ties.note(row, |cell| cell.tie);
            self.overtaken.note(row, |cell| cell.sources_changed);
            self.has_decisions |= row.cells.values().any(|cell| cell.decided_at.is_some());
            if row.cells.values().all(|cell| cell.decided_at.is_some()) {
                self.only_decided
                    .get_or_insert_with(|| (0, row.subject.clone()))
                    .0 += 1;
            }
            for (predicate, _) in row.cells.iter().filter(|(_, cell)| cell.contested) {
                *self.contested.entry(predicate.clone()).or_default() += 1;
            }
        }
        self.rows += result.rows.len() as u64;
        self.meta.append(meta);
        let ends = [result.rows.first(), result.rows.last()];
        self.pages.push(SpooledPage {
            start: (self.pages.last()).map_or(0, |it| it.start + it.length as u64),
            length: reply.body.len(),
            subjects: ends.map(|row| row.map(|it| it.subject.clone()).unwrap_or_default()),
        });
        self.file
            .write_all(&reply.body)
            .map_err(|error| CommandFailure::of("cannot write a temporary file", &error))
    }
}

/// The prefixes by which rows are grouped. The last group has the subjects without any of them.
struct RowGroups(Vec<String>);

impl RowGroups {
    fn of(&self, subject: &str) -> usize {
        let found = self.0.iter().enumerate();
        let found = found.filter(|(_, prefix)| subject.starts_with(*prefix));
        let longest = found.max_by_key(|(place, prefix)| (prefix.len(), Reverse(*place)));
        longest.map_or(self.0.len(), |(place, _)| place)
    }

    /// Whether a page may have rows of a group. Its rows are sorted by subject if there are groups.
    fn may_have(&self, group: usize, [first, last]: &[String; 2]) -> bool {
        let own = self.0.get(group).map_or("", String::as_str);
        let covers_page = |it: &&String| first.starts_with(*it) && last.starts_with(*it);
        let mut longer = self.0.iter().filter(covers_page);
        let reaches = own <= last.as_str() && (first.as_str() <= own || first.starts_with(own));
        reaches && !longer.any(|it| it.len() > own.len())
    }
}

impl MarkedCells {
    fn note(&mut self, row: &ResolvedRow, is_marked: fn(&ResolvedCell) -> bool) {
        for (predicate, _) in row.cells.iter().filter(|(_, cell)| is_marked(cell)) {
            self.count += 1;
            if self.first.len() < CELLS_NAMED_MAX {
                let period = row.period.as_ref().map_or("", |it| &it.label);
                let place = format!("{} {predicate} {period}", row.subject);
                self.first.push(harmless(place.trim_end()));
            }
        }
    }

    fn names(&self) -> String {
        let has_more = self.count > self.first.len() as u64;
        self.first.join(", ") + if has_more { ", …" } else { "" }
    }
}

#[test]
fn a_page_is_read_for_each_group_that_may_have_rows_on_it() {
    let groups = RowGroups(["m://z/", "m://", "m://a/"].map(str::to_owned).into());
    let of_page = |ends: [&str; 2]| {
        let ends = ends.map(str::to_owned);
        Vec::from_iter((0..4).filter(|it| groups.may_have(*it, &ends)))
    };
    assert_eq!(of_page(["m://a/1", "m://a/9"]), [2]);
    assert_eq!(of_page(["m://1", "m://b"]), [1, 2]);
    assert_eq!(of_page(["m://a/9", "n://1"]), [0, 1, 2, 3]);
    assert_eq!(
        ["m://z/1", "m://zz", "n://"].map(|it| groups.of(it)),
        [0, 1, 3]
    );
}
