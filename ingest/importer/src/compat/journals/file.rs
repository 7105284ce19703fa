//! The journal of an import: the records that it created, under a name, so that it can be undone.
//!
//! Each import has a text file in the folder `imports` beside the keys. It lists the input file and
//! the node, every new record that the import signed, and finally whether it was undone. The file
//! is created with the first such record. A torn line counts as never written.

use crate::shares::name_stem;
use common::failure::CommandFailure;
use model::record::Subject;
use model::{AgentId, RecordId, Timestamp};
use serde_json::Value;
use std::collections::BTreeSet;
use std::fs::{self, DirBuilder, File, OpenOptions};
use std::io::{self, BufRead as _, BufReader, Write as _};
use std::os::unix::fs::{DirBuilderExt as _, OpenOptionsExt as _};
use std::path::{Path, PathBuf};

const FOLDER: &str = "imports";
const EXTENSION: &str = "import";

/// A record that an import signed.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) struct OwnRecord {
    pub agent: AgentId,
    pub id: RecordId,
    /// The record's subject; `None` for an edition.
    pub subject: Option<Subject>,
}

impl OwnRecord {
    /// Encodes the record as bytes that sort by subject, then by agent.
    pub(crate) fn packed(&self) -> Vec<u8> {
        let subject = self.subject.as_ref().map_or("", Subject::as_str);
        [subject.as_bytes(), &[0], &self.agent.0, &self.id.0].concat()
    }

    pub(crate) fn parse(packed: &[u8]) -> Option<Self> {
        let (rest, id) = packed.split_last_chunk()?;
        let (rest, agent) = rest.split_last_chunk()?;
        Some(Self {
            agent: AgentId(*agent),
            id: RecordId(*id),
            subject: Subject::new(str::from_utf8(rest.strip_suffix(&[0])?).ok()?).ok(),
        })
    }
}

/// A log of the records that a running import creates, so that it can be undone.
#[derive(Debug)]
pub(crate) struct ImportJournal {
    folder: PathBuf,
    stem: String,
    heading: String,
    begun: Option<(File, String)>,
    /// The signer of the most recently written records.
    agent: Option<AgentId>,
}

impl ImportJournal {
    /// Creates the journal for an import from `source` to `node`. Nothing is written yet.
    pub(crate) fn new(keys: &Path, source: &Path, node: &str, now: Timestamp) -> Self {
        let [file, node] = [&source.to_string_lossy(), node].map(Value::from);
        Self {
            folder: keys.join(FOLDER),
            stem: name_stem(source),
            heading: format!("file {file}\nnode {node}\nat {}\n", now.ms()),
            begun: None,
            agent: None,
        }
    }

    /// The name of the import, if it created anything.
    pub(crate) fn name(&self) -> Option<&str> {
        self.begun.as_ref().map(|(_, name)| name.as_str())
    }

    /// Appends records that the node accepted.
    ///
    /// # Errors
    ///
    /// [`CommandFailure::Failed`] if the journal cannot be written.
    pub(crate) fn note(&mut self, records: &[OwnRecord]) -> Result<(), CommandFailure> {
        if records.is_empty() {
            return Ok(());
        }
        let failed = |error| {
            let folder = self.folder.display();
            CommandFailure::of(format!("cannot write into {folder}"), &error)
        };
        let mut lines = String::new();
        if self.begun.is_none() {
            self.begun = Some(begin(&self.folder, &self.stem).map_err(failed)?);
            lines.push_str(&self.heading);
        }
        for OwnRecord { agent, id, subject } in records {
            if self.agent.replace(*agent) != Some(*agent) {
                lines += &format!("agent {agent}\n");
            }
            let subject = Value::from(subject.as_ref().map(Subject::as_str));
            lines += &format!("record {id} {subject}\n");
        }
        match &mut self.begun {
            Some((file, _)) => file.write_all(lines.as_bytes()).map_err(failed),
            None => Ok(()),
        }
    }
}

/// Creates a journal file with the first free numeric suffix, and returns it with its name.
fn begin(folder: &Path, stem: &str) -> io::Result<(File, String)> {
    DirBuilder::new()
        .recursive(true)
        .mode(0o700)
        .create(folder)?;
    let mut number = 0_u64;
    loop {
        number += 1;
        let name = format!("{stem}-{number}");
        let path = folder.join(format!("{name}.{EXTENSION}"));
        let mut options = OpenOptions::new();
        match options.append(true).create_new(true).mode(0o600).open(path) {
            Err(error) if error.kind() == io::ErrorKind::AlreadyExists => {}
            opened => return Ok((opened?, name)),
        }
    }
}

/// A finished or interrupted import, as read from its journal.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) struct PastImport {
    pub path: PathBuf,
    pub name: String,
    /// The imported file.
    pub file: String,
    /// The URL of the node that received the import.
    pub node: String,
    pub at: Timestamp,
    /// Number of records that the import created.
    pub records: u64,
    /// The agents that signed any of the import's records.
    pub authors: BTreeSet<AgentId>,
    pub edition_authors: BTreeSet<AgentId>,
    /// When an undo of this import first started, if one did.
    pub undo: Option<Timestamp>,
    /// Whether this import has been completely undone.
    pub is_undone: bool,
    /// Number of claims that the undo kept because editions from other imports confirm them.
    pub kept: u64,
}

#[derive(Debug)]
enum JournalLine {
    File(String),
    Node(String),
    At(Timestamp),
    Agent(AgentId),
    Record(RecordId, Option<Subject>),
    Undo(Timestamp),
    /// The undo completed, keeping this many claims.
    Undone(u64),
}

impl JournalLine {
    fn parse(line: &str) -> Option<Self> {
        let (word, rest) = line.split_once(' ').unwrap_or((line, ""));
        let time = || Timestamp::from_ms(rest.parse().ok()?);
        match word {
            "file" => serde_json::from_str(rest).ok().map(Self::File),
            "node" => serde_json::from_str(rest).ok().map(Self::Node),
            "at" => time().map(Self::At),
            "agent" => AgentId::from_hex(rest).map(Self::Agent),
            "record" => {
                let (id, subject) = rest.split_once(' ')?;
                let subject: Option<String> = serde_json::from_str(subject).ok()?;
                Some(Self::Record(
                    RecordId::from_hex(id)?,
                    subject.map(Subject::new).transpose().ok()?,
                ))
            }
            "undo" => time().map(Self::Undo),
            "undone" => Some(Self::Undone(rest.parse().unwrap_or(0))),
            _ => None,
        }
    }
}

impl PastImport {
    /// Lists all past imports, the latest first.
    ///
    /// # Errors
    ///
    /// Fails if a journal cannot be read.
    pub(crate) fn all(keys: &Path) -> io::Result<Vec<Self>> {
        let imports = journals(keys)?.into_iter().map(Self::read);
        let mut imports: Vec<_> = imports.collect::<io::Result<_>>()?;
        imports.sort_by(|a, b| b.at.cmp(&a.at).then_with(|| a.name.cmp(&b.name)));
        Ok(imports)
    }

    /// Finds an import by name, without reading the other journals.
    ///
    /// # Errors
    ///
    /// Fails if the journal cannot be read.
    pub(super) fn find(keys: &Path, name: &str) -> io::Result<Option<Self>> {
        let mut journals = journals(keys)?.into_iter();
        let found = journals.find(|path| path.file_stem().is_some_and(|stem| stem == name));
        found.map(Self::read).transpose()
    }

    /// Reads the journal at `path`.
    pub(super) fn read(path: PathBuf) -> io::Result<Self> {
        let name = path.file_stem().unwrap_or_default().to_string_lossy();
        let mut import = Self {
            name: name.into_owned(),
            file: String::new(),
            node: String::new(),
            at: Timestamp::EPOCH,
            records: 0,
            authors: BTreeSet::new(),
            edition_authors: BTreeSet::new(),
            undo: None,
            is_undone: false,
            kept: 0,
            path,
        };
        let mut author = None;
        for line in lines(&import.path)? {
            match line? {
                JournalLine::File(file) => import.file = file,
                JournalLine::Node(node) => import.node = node,
                JournalLine::At(at) => import.at = at,
                JournalLine::Agent(agent) => {
                    import.authors.insert(agent);
                    author = Some(agent);
                }
                JournalLine::Record(_, subject) => {
                    import.records += 1;
                    import
                        .edition_authors
                        .extend(author.filter(|_| subject.is_none()));
                }
                JournalLine::Undo(at) => import.undo = Some(at),
                JournalLine::Undone(kept) => (import.is_undone, import.kept) = (true, kept),
            }
        }
        Ok(import)
    }

    /// Iterates over the records that the import created, in order.
    ///
    /// # Errors
    ///
    /// Fails if the journal cannot be opened. Later read errors are yielded as items.
    pub(super) fn own_records(&self) -> io::Result<impl Iterator<Item = io::Result<OwnRecord>>> {
        let mut author = None;
        Ok(lines(&self.path)?.filter_map(move |line| match line {
            Ok(JournalLine::Agent(agent)) => {
                author = Some(agent);
                None
            }
            Ok(JournalLine::Record(id, subject)) => {
                let agent = author?;
                Some(Ok(OwnRecord { agent, id, subject }))
            }
            Ok(
                JournalLine::File(_)
                | JournalLine::Node(_)
                | JournalLine::At(_)
                | JournalLine::Undo(_)
                | JournalLine::Undone(_),
            ) => None,
            Err(error) => Some(Err(error)),
        }))
    }

    /// Returns the time of the undo, recording `now` on the first attempt. A repeated undo
    /// therefore writes identical records.
    ///
    /// # Errors
    ///
    /// Fails if the journal cannot be written.
    pub(super) fn begin_undo(&mut self, now: Timestamp) -> io::Result<Timestamp> {
        if let Some(at) = self.undo {
            return Ok(at);
        }
        self.append(&format!("undo {}", now.ms()))?;
        Ok(*self.undo.insert(now))
    }

    /// Marks the import as undone, with the number of claims that were kept.
    ///
    /// # Errors
    ///
    /// Fails if the journal cannot be written.
    pub(super) fn end_undo(&mut self, kept: u64) -> io::Result<()> {
        self.is_undone = true;
        self.kept = kept;
        self.append(&format!("undone {kept}"))
    }

    /// Appends and syncs a line. A leading newline separates it from any torn line.
    fn append(&self, line: &str) -> io::Result<()> {
        let mut file = OpenOptions::new().append(true).open(&self.path)?;
        file.write_all(format!("\n{line}\n").as_bytes())?;
        file.sync_data()
    }
}

/// The beginning of a journal, which is enough to tell which database it belongs to.
#[derive(Debug)]
pub(super) struct JournalHeading {
    pub path: PathBuf,
    /// The URL of the node that received the import.
    pub node: String,
    pub at: Timestamp,
    /// The first record that the import created.
    pub first: Option<RecordId>,
}

impl JournalHeading {
    /// Reads the journal at `path` up to its first record.
    pub(super) fn read(path: PathBuf) -> io::Result<Self> {
        let (mut node, mut at, mut first) = (String::new(), Timestamp::EPOCH, None);
        for line in lines(&path)? {
            match line? {
                JournalLine::Node(url) => node = url,
                JournalLine::At(time) => at = time,
                JournalLine::Record(id, _) => {
                    first = Some(id);
                    break;
                }
                JournalLine::File(_)
                | JournalLine::Agent(_)
                | JournalLine::Undo(_)
                | JournalLine::Undone(_) => {}
            }
        }
        Ok(Self {
            path,
            node,
            at,
            first,
        })
    }
}

/// Lists the journal files; empty if nothing was ever imported.
///
/// # Errors
///
/// Fails if the folder of journals cannot be read.
pub fn journals(keys: &Path) -> io::Result<Vec<PathBuf>> {
    let entries = match fs::read_dir(keys.join(FOLDER)) {
        Err(error) if error.kind() == io::ErrorKind::NotFound => return Ok(Vec::new()),
        entries => entries?,
    };
    let paths: io::Result<Vec<_>> = entries.map(|entry| Ok(entry?.path())).collect();
    let is_journal = |path: &PathBuf| path.extension().is_some_and(|found| found == EXTENSION);
    Ok(paths?.into_iter().filter(is_journal).collect())
}

/// Parses the lines of a journal, skipping blank and malformed ones.
fn lines(path: &Path) -> io::Result<impl Iterator<Item = io::Result<JournalLine>> + use<>> {
    let lines = BufReader::new(File::open(path)?).split(b'\n');
    Ok(lines.filter_map(|line| match line {
        Ok(line) => JournalLine::parse(str::from_utf8(&line).ok()?).map(Ok),
        Err(error) => Some(Err(error)),
    }))
}

#[cfg(test)]
mod tests {
    use super::*;

    fn record(agent: u8, id: u8) -> OwnRecord {
        OwnRecord {
            agent: AgentId([agent; 32]),
            id: RecordId([id; 32]),
            subject: Subject::new("a thing://x").ok().filter(|_| id != 2),
        }
    }

    #[test]
    fn a_journal_is_read_back_except_for_a_torn_line() {
        let keys = tempfile::tempdir().unwrap();
        let at = |ms| Timestamp::from_ms(ms).unwrap();
        let source = Path::new("/somewhere/my doses.v2.csv");
        let mut journal = ImportJournal::new(keys.path(), source, "http://n", at(5));
        journal.note(&[]).unwrap();
        assert!(PastImport::all(keys.path()).unwrap().is_empty());
        let noted = [record(1, 1), record(1, 2), record(2, 3)];
        journal.note(&noted[..1]).unwrap();
        journal.note(&noted[1..]).unwrap();
        assert_eq!(journal.name(), Some("mydoses-1"));
        let (mut file, _) = journal.begun.unwrap();
        file.write_all(b"record 0101").unwrap();

        let mut next = ImportJournal::new(keys.path(), source, "http://n", at(6));
        next.note(&noted).unwrap();
        assert_eq!(next.name(), Some("mydoses-2"));

        let mut past = PastImport::all(keys.path()).unwrap().pop().unwrap();
        assert_eq!((past.name.as_str(), past.records), ("mydoses-1", 3));
        assert_eq!(past.file, source.to_str().unwrap());
        assert_eq!(past.begin_undo(at(7)).unwrap(), at(7));
        let mut again = PastImport::read(past.path.clone()).unwrap();
        assert_eq!(again.begin_undo(at(8)).unwrap(), at(7));
        again.end_undo(2).unwrap();
        let again = PastImport::read(past.path).unwrap();
        assert_eq!((again.is_undone, again.kept), (true, 2));
        let records: io::Result<Vec<_>> = again.own_records().unwrap().collect();
        assert_eq!(records.unwrap(), noted);
    }
}
