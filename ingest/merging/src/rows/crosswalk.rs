//! Accounts for every input row: the row of the merged table that has it, or why none has.

use super::MatchedRows;
use super::source::{PlacedRow, SourceRows, SourceThing};
use crate::profile::RowOmission;
use matching::ProposedAlias;
use serde::Serialize;
use std::collections::{BTreeMap, BTreeSet};
use std::io;
use tabular::escaping::csv_cell;

/// The reason for a join that a person has made or confirmed.
pub(super) const JOINED_BY_PERSON: &str = "joined by a person";

const COLUMNS: [&str; 7] = [
    "file",
    "row",
    "subject",
    "score",
    "reason",
    "line",
    "own_subject",
];

/// What became of the rows of one file.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize)]
pub struct FileRowCounts {
    /// All data rows.
    pub read: u64,
    /// Rows that are one with an earlier row of the file.
    pub repeated: u64,
    /// Rows of a series or a long table that got another subject, since theirs has that cell.
    pub set_apart: u64,
    /// Rows that are in the table, but lack the shared key.
    pub without_key: u64,
    /// Rows that the plan's `where` leaves out.
    pub filtered: u64,
    /// Rows that have no value.
    pub without_value: u64,
    /// Rows that cannot be read.
    pub refused: u64,
    /// Rows that were read but are not in the table, such as those of erased subjects.
    pub not_stored: u64,
}

/// The evidence on each row, by subject.
struct RowReasons<'a> {
    matched: &'a MatchedRows,
    /// The id of each merged row, by the root of its group.
    ids: BTreeMap<&'a str, &'a str>,
    /// The number of things in each merged row, by the root of its group.
    sizes: BTreeMap<&'a str, usize>,
    /// The number of things in each merged row, without those that it only looks up.
    own_sizes: BTreeMap<&'a str, usize>,
    joins: BTreeMap<&'a str, &'a ProposedAlias>,
    /// The look-ups, by their two subjects.
    look_ups: BTreeMap<[&'a str; 2], &'a ProposedAlias>,
    /// The best look-up of each row that has one.
    looking_up: BTreeMap<&'a str, &'a ProposedAlias>,
    doubtful: BTreeMap<&'a str, &'a ProposedAlias>,
}

impl MatchedRows {
    /// Writes the crosswalk as CSV, and returns the counts of each file's rows.
    ///
    /// `paths` has the path of each table of each file, and `table` the subjects of the merge's
    /// rows in the database.
    pub fn write_crosswalk(
        &self,
        paths: &[Vec<String>],
        table: &BTreeSet<String>,
        is_erased: impl Fn(&str) -> bool,
        out: impl io::Write,
    ) -> io::Result<Vec<FileRowCounts>> {
        let reasons = RowReasons::of(self, table);
        let mut out = csv::Writer::from_writer(out);
        out.write_record(COLUMNS)?;
        let mut all = Vec::new();
        for (file, paths) in self.files.iter().zip(paths) {
            let mut counts = FileRowCounts::default();
            let mut first_rows = BTreeMap::new();
            let mut first_things = BTreeMap::<&String, &String>::new();
            for row in &file.inputs {
                counts.read += 1;
                let path = paths.get(row.table).map_or("", String::as_str);
                let mut write = |subject: &str, score: Option<f64>, reason: &str, own: &str| {
                    let score = score.map(|it| format!("{it:.2}")).unwrap_or_default();
                    let [number, line] = [row.number, row.line].map(|it| it.to_string());
                    out.write_record(
                        [path, &number, subject, &score, reason, &line, own].map(csv_cell),
                    )
                };
                let thing = match thing_of(file, row, &mut counts) {
                    Ok(thing) => thing,
                    Err(reason) => {
                        write("", None, &reason, "")?;
                        continue;
                    }
                };
                let first = *first_rows.entry(&thing.subject).or_insert(row.line);
                let is_repeated = first != row.line && file.has_row_for_each_thing;
                counts.repeated += u64::from(is_repeated);
                counts.without_key += u64::from(file.lacks_key(thing));
                let is_set_apart = !file.has_row_for_each_thing
                    && !file.lacks_key(thing)
                    && **first_things.entry(&thing.key).or_insert(&thing.subject) != thing.subject;
                counts.set_apart += u64::from(is_set_apart);
                let is_stored = thing
                    .stored_under()
                    .iter()
                    .any(|it| reasons.id(it).is_some() && !is_erased(it));
                let shown = |it| Some((it, reasons.id(it).filter(|_| is_stored)?));
                let mut hosts =
                    Vec::from_iter(self.shown_in(thing).filter_map(|it| shown(it.as_str())));
                if hosts.is_empty() {
                    // The rows that would look this one up are not stored.
                    hosts.extend(
                        thing
                            .stored_under()
                            .iter()
                            .filter_map(|it| shown(it.as_str())),
                    );
                }
                if hosts.is_empty() {
                    counts.not_stored += 1;
                    write("", None, "not stored: it was erased or refused", "")?;
                }
                for (host, id) in hosts {
                    let (score, mut reason) = reasons.of_thing(file, thing, host);
                    if is_repeated {
                        reason = format!("repeats line {first}; {reason}");
                    } else if is_set_apart {
                        reason = format!("repeats a key, predicate and period; {reason}");
                    }
                    write(id, score, &reason, &thing.subject)?;
                }
            }
            all.push(counts);
        }
        out.flush()?;
        Ok(all)
    }
}

/// The thing that a row describes, or else why it describes none, which is counted.
fn thing_of<'f>(
    file: &'f SourceRows,
    row: &PlacedRow,
    counts: &mut FileRowCounts,
) -> Result<&'f SourceThing, String> {
    let (count, reason) = match &row.thing {
        Ok(index) => return file.things.get(*index).ok_or_else(String::new),
        Err(RowOmission::Filtered) => (&mut counts.filtered, "left out by `where`".to_owned()),
        Err(RowOmission::WithoutValue) => (&mut counts.without_value, "has no value".to_owned()),
        Err(RowOmission::Refused(why)) => (&mut counts.refused, format!("refused: {why}")),
    };
    *count += 1;
    Err(reason)
}

impl<'a> RowReasons<'a> {
    fn of(matched: &'a MatchedRows, table: &'a BTreeSet<String>) -> Self {
        let root = |subject: &'a String| matched.groups.root(subject);
        // Later entries replace earlier ones, so the best pair comes last. A row that joined a
        // group has the pair by which it did.
        let by_subject = |pairs: &'a [ProposedAlias]| {
            let targets = pairs.iter().rev().map(|it| (it.to.as_str(), it));
            let joining = pairs.iter().rev().map(|it| (it.from.as_str(), it));
            BTreeMap::from_iter(targets.chain(joining))
        };
        let look_ups = matched.look_ups.iter().rev();
        let mut own_sizes = BTreeMap::new();
        for thing in matched.files.iter().flat_map(|it| &it.things) {
            let is_own = thing.stored_under().contains(&thing.subject);
            *own_sizes.entry(root(&thing.subject)).or_default() += usize::from(is_own);
        }
        Self {
            matched,
            own_sizes,
            ids: table.iter().map(|id| (root(id), id.as_str())).collect(),
            sizes: matched.row_sizes(),
            joins: by_subject(&matched.joins),
            look_ups: (look_ups.clone().map(|it| ([&*it.from, &*it.to], it))).collect(),
            looking_up: look_ups.map(|it| (it.to.as_str(), it)).collect(),
            doubtful: by_subject(&matched.doubtful),
        }
    }

    /// The id of the merged row that has a subject's cells; `None` if the table lacks them.
    fn id(&self, subject: &str) -> Option<&'a str> {
        self.ids.get(self.matched.groups.root(subject)).copied()
    }

    /// The score and the reason for which a thing is in the merged row of `host`.
    fn of_thing(
        &self,
        file: &SourceRows,
        thing: &SourceThing,
        host: &str,
    ) -> (Option<f64>, String) {
        let subject = thing.subject.as_str();
        let group = self.matched.groups.root(host);
        let is_planned = host != subject && !file.looked_up_by.is_empty();
        let is_joined = is_planned || self.sizes.get(group) > Some(&1);
        let doubt = self.doubtful.get(subject).map(|pair| {
            let other = if pair.from == subject {
                &pair.to
            } else {
                &pair.from
            };
            format!("perhaps the same as {other} (score {:.2})", pair.score)
        });
        // A row that is joined to another has that reason, whatever it looks up besides.
        let is_member = host == subject && self.own_sizes.get(group) > Some(&1);
        let looked_up = self.look_ups.get(&[subject, host]);
        let pair = looked_up
            .or(self.joins.get(subject).filter(|_| !is_planned))
            .or(self
                .looking_up
                .get(host)
                .filter(|_| !is_member && !is_planned));
        let (score, reason) = match pair {
            _ if !is_joined && file.lacks_key(thing) => return (None, "has no key".to_owned()),
            _ if !is_joined => return (None, doubt.unwrap_or_else(|| "no match".to_owned())),
            Some(pair) if host != subject => (pair.score, format!("looked up: {}", pair.reason)),
            Some(pair) => (pair.score, pair.reason.clone()),
            None if is_planned => (
                1.0,
                format!("looked up: same: {}", file.looked_up_by.join(", ")),
            ),
            None if file.shares_subjects => (1.0, "the same key".to_owned()),
            None if host == subject && !is_member => (1.0, "same: an id in the table".to_owned()),
            None => (1.0, JOINED_BY_PERSON.to_owned()),
        };
        (
            Some(score),
            Vec::from_iter([reason].into_iter().chain(doubt)).join("; "),
        )
    }
}
