//! Each source's share of an import, and the `Import` record with which it begins.
//!
//! A share that was interrupted is found in the database by the digest of its input. The same
//! command then goes on under the same record, so the claims that were sent are not stored twice.

use super::ImportCommand;
use super::identity::SourceKey;
use super::places::ImportFile;
use api_types::answer::{ErasedFiles, LatestImport, NextImport, TableHead};
use common::failure::CommandFailure;
use model::editions::{ContentDigest, EditionId};
use model::record::{Brief, Import, OpaqueKind as _, TableEdition};
use model::{AgentId, RecordId, Timestamp};
use signing::key_folder::NamedKey;
use signing::{refused, signed_line, sole_author};
use std::collections::BTreeMap;
use std::fs;
use std::path::Path;
use std::sync::Arc;
use stemedb_client::{ClientError, NodeClient};

/// Maximum characters of the file name used in an import's name.
const NAME_CHARS_MAX: usize = 40;

/// The shares of all sources that an import has met, by identity.
#[derive(Debug)]
pub(crate) struct ImportShares {
    client: NodeClient,
    /// Whether the cluster stores editions. If not, no share has an `Import` record.
    pub takes_editions: bool,
    /// False if the cluster has erased no imported value.
    pub may_have_erased_values: bool,
    stem: String,
    name: String,
    file: String,
    input: Option<ContentDigest>,
    began: Timestamp,
    has_begun: bool,
    shares: BTreeMap<AgentId, SourceShare>,
}

/// One source's share of an import.
#[derive(Debug)]
pub(crate) struct SourceShare {
    pub key: Arc<NamedKey>,
    /// Whether the source may have claims from before this import.
    pub has_past: bool,
    /// Whether the source may be that of an erased import, under a new key.
    pub may_repeat_erased: bool,
    /// The latest edition of each of the source's tables, the latest first.
    pub tables: Vec<TableHead>,
    pub erased: ErasedFiles,
    /// Whether the source's latest import is out of force although it is not undone, as it is while
    /// its source record is withdrawn.
    pub is_latest_withdrawn: bool,
    /// The id of the source's latest import, as the node spells it.
    pub latest_import: Option<String>,
    pub sequence: u64,
    /// The share's `Import` record, once that is signed.
    pub import: Option<RecordId>,
    /// When the share began, which is the timestamp of its undated claims.
    pub began: Timestamp,
    /// Number of claims signed so far.
    pub signed: u64,
    /// The earliest timestamp of those claims.
    pub earliest: Option<Timestamp>,
}

impl ImportShares {
    /// Asks the node for the name of an import of `file` that begins `now`.
    pub(crate) fn new(
        client: &NodeClient,
        file: &Path,
        input: Option<ContentDigest>,
        now: Timestamp,
    ) -> Result<Self, CommandFailure> {
        let stem = name_stem(file);
        let next = next_import(client, &stem, None)?;
        let mut file = file.to_string_lossy().into_owned();
        file.drain(..file.ceil_char_boundary(file.len().saturating_sub(Brief::BYTES_MAX)));
        Ok(Self {
            client: client.clone(),
            takes_editions: next.takes_editions,
            may_have_erased_values: next.may_have_erased_values,
            stem,
            name: next.name,
            file,
            input,
            began: now,
            has_begun: false,
            shares: BTreeMap::new(),
        })
    }

    /// Adds the share of a source, unless its identity has one.
    pub(crate) fn add(&mut self, source: &SourceKey) -> Result<(), CommandFailure> {
        if self.shares.contains_key(&source.identity) {
            return Ok(());
        }
        let NextImport {
            latest,
            tables,
            erased,
            ..
        } = match source.has_past && self.takes_editions {
            true => next_import(&self.client, &self.stem, Some(source.identity))?,
            false => NextImport::default(),
        };
        // Undone imports do not count, so a stolen key cannot use the numbers up.
        let standing = latest
            .iter()
            .filter(|it| !it.is_undone)
            .map(|it| it.sequence);
        let heads = tables.iter().filter_map(|it| EditionId::parse(&it.edition));
        let last = standing.chain(heads.map(|it| it.sequence)).max();
        let after_latest = last.map_or(0, |it| it.saturating_add(1));
        if after_latest > EditionId::SEQUENCE_MAX {
            return Err(CommandFailure::Refused(format!(
                "an import by {} has taken the last sequence number: find it with `stemedb import \
                 --history`, and undo it",
                source.identity
            )));
        }
        let is_withdrawn = |it: &LatestImport| {
            it.is_finished && !it.is_undone && tables.iter().all(|head| head.import != it.id)
        };
        let mut share = SourceShare {
            is_latest_withdrawn: latest.as_ref().is_some_and(is_withdrawn),
            key: Arc::clone(&source.key),
            has_past: source.has_past,
            may_repeat_erased: source.may_have_erased_import && tables.is_empty(),
            tables,
            erased,
            latest_import: latest.as_ref().map(|it| it.id.clone()),
            sequence: after_latest.max(self.began.ms()),
            import: None,
            began: self.began,
            signed: 0,
            earliest: None,
        };
        if let Some(interrupted) = latest.filter(|it| self.can_resume(it)) {
            share.import = RecordId::from_hex(&interrupted.id);
            share.sequence = interrupted.sequence;
            share.began = Timestamp::from_ms(interrupted.timestamp).unwrap_or(self.began);
            // If the interrupted run made the key, all its claims come from these files.
            let is_first = source.key.source_since == Some(share.began);
            share.has_past = !is_first || source.identity != source.key.agent_id();
            if !std::mem::replace(&mut self.has_begun, true) {
                self.name = interrupted.name;
                self.began = share.began;
            }
        }
        self.shares.insert(source.identity, share);
        Ok(())
    }

    pub(crate) fn get(&self, identity: AgentId) -> Option<&SourceShare> {
        self.shares.get(&identity)
    }

    /// Signs the share's `Import` record, if the cluster takes one and the share has none yet.
    /// Returns the share, and the new record to send.
    pub(crate) fn begin(
        &mut self,
        identity: AgentId,
    ) -> Result<(&mut SourceShare, Option<Vec<u8>>), CommandFailure> {
        let share = (self.shares.get_mut(&identity))
            .unwrap_or_else(|| unreachable!("a source is added before its first claim"));
        if !self.takes_editions || share.import.is_some() {
            return Ok((share, None));
        }
        share.began = self.began;
        let signed = || {
            let import = Import {
                authors: sole_author(share.key.agent_id())?,
                timestamp: share.began,
                sequence: share.sequence,
                name: Brief::new(self.name.as_str())?,
                file: Brief::new(self.file.as_str())?,
                input: self.input,
            };
            signed_line(import.into_opaque().into(), &share.key)
        };
        let (id, line) = signed().map_err(|refusal| refused(&refusal))?;
        share.import = Some(id);
        self.has_begun = true;
        Ok((share, Some(line)))
    }

    /// Places the share after `edition`, which the node may have stored since the share was added.
    pub(crate) fn follow(
        &mut self,
        identity: AgentId,
        edition: EditionId,
    ) -> Result<(), CommandFailure> {
        let share = self.shares.get_mut(&identity);
        match share.filter(|it| it.sequence <= edition.sequence) {
            Some(share) if share.import.is_some() => return Err(overtaken()),
            Some(share) => share.sequence = edition.sequence.saturating_add(1),
            None => {}
        }
        Ok(())
    }

    /// The name of the import, once one of its shares has begun.
    pub(crate) fn name(&self) -> Option<&str> {
        self.has_begun.then_some(self.name.as_str())
    }

    /// The name for a new table: that of the file, without a number or a date at its end.
    pub(crate) fn new_table(&self) -> &str {
        let is_suffix = |letter: char| letter.is_ascii_digit() || "-_".contains(letter);
        match self.stem.trim_end_matches(is_suffix) {
            "" => "table",
            name => name,
        }
    }

    /// The name under which the sources have the table `name`. It differs if all editions with that
    /// name are erased.
    pub(crate) fn stored_name<'s>(&'s self, name: &'s str, sources: &[AgentId]) -> &'s str {
        let erased = TableEdition::stand_in_table(name);
        let mut heads = sources.iter().filter_map(|it| self.get(*it)?.head(&erased));
        heads.next().map_or(name, |it| &it.table)
    }

    /// The path of the imported file, as the history shows it.
    pub(crate) fn file(&self) -> &str {
        &self.file
    }

    /// Whether the imported file has the same name as that of `head`, in whichever folder.
    pub(crate) fn has_file_of(&self, head: &TableHead) -> bool {
        Path::new(&self.file).file_name() == Path::new(&head.file).file_name()
    }

    fn can_resume(&self, latest: &LatestImport) -> bool {
        let input = latest.input.as_deref().and_then(ContentDigest::from_hex);
        input.is_some() && input == self.input && !latest.is_finished && !latest.is_undone
    }
}

impl SourceShare {
    /// The id of the share's edition, once the share has begun.
    pub(crate) fn edition(&self) -> Option<EditionId> {
        Some(EditionId::of(self.import?, self.sequence))
    }

    /// The latest edition of the source's table `name`.
    pub(crate) fn head(&self, name: &str) -> Option<&TableHead> {
        self.tables.iter().find(|it| it.table == name)
    }
}

/// The failure of an import during which a later one of the same table was finished.
pub(crate) fn overtaken() -> CommandFailure {
    CommandFailure::Failed(
        "another import of this table was finished or undone meanwhile; run the same command again"
            .to_owned(),
    )
}

/// Hashes the command and its files' metadata to recognise a repeated import; `None` for a stream.
pub(crate) fn input_digest(command: &ImportCommand, files: &[ImportFile]) -> Option<ContentDigest> {
    // Use the archive's own path: it is unpacked to different paths each time.
    let mut paths = vec![&command.file];
    if command.file.is_dir() {
        paths = files.iter().map(|file| &file.path).collect();
    }
    let mut hash = blake3::Hasher::new();
    hash.update(format!("{command:?}").as_bytes());
    for path in paths
        .into_iter()
        .chain(&command.sources)
        .chain(&command.table.mapping)
    {
        let file = fs::metadata(path).ok().filter(fs::Metadata::is_file)?;
        let state = (path.canonicalize().ok()?, file.len(), file.modified().ok()?);
        hash.update(format!("{state:?}").as_bytes());
    }
    hash.finalize()
        .as_bytes()
        .first_chunk()
        .copied()
        .map(ContentDigest)
}

/// The name of an import of `file`, without its number.
pub(crate) fn name_stem(file: &Path) -> String {
    let name = file.file_name().unwrap_or_default().to_string_lossy();
    let letters = name.split('.').next().unwrap_or_default().chars();
    let letters = letters.filter(|letter| letter.is_alphanumeric() || "-_".contains(*letter));
    let stem: String = letters.take(NAME_CHARS_MAX).collect();
    match stem.trim_matches('-') {
        "" => "import".to_owned(),
        stem => stem.to_owned(),
    }
}

/// Asks the node about the next import. A key without any right to records learns nothing, and the
/// node will refuse its claims one by one.
fn next_import(
    client: &NodeClient,
    stem: &str,
    source: Option<AgentId>,
) -> Result<NextImport, CommandFailure> {
    match client.next_import(stem, source) {
        Err(ClientError::Problem { status: 403, .. }) => Ok(NextImport::default()),
        next => Ok(next?),
    }
}
