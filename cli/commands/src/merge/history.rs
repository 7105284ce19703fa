//! The history of a merge: the facts that each run leaves for the next.
//!
//! The database holds this history. The merge's sources follow from their editions; the aliases
//! that it made and its last result are records of its curator. Before format version 4, the
//! [journal](super::journal) stands in for the database.

use super::journal::MergeJournal;
use super::plan::MergePlan;
use super::rows::MatchOutcome;
use crate::acts::decide::no_curator;
use crate::alias::store::{AliasKind, AliasWriter, KnownAlias, NamePair, NameRelation, known};
use api_types::answer::{IdentityList, MergeState, MergedSource};
use importer::bulk::send_all;
use model::editions::ContentDigest;
use model::record::{MergeAliases, MergeRun, OpaqueKind, Subject, merge_table};
use model::{AgentId, RecordBody, RecordId, Timestamp};
use signing::identities::how_to_get_a_key;
use signing::key_folder::{KeyFolder, as_read};
use signing::{refused, signed_line, sole_author};
use std::collections::BTreeSet;
use std::path::Path;
use stemedb_client::NodeClient;
use stemedb_client::typed::understood;
use terminal::console::{tell, warn};
use terminal::failure::CommandFailure;
use terminal::text::{counted, harmless};
use terminal::upgrade::activation_command;

/// The history of one merge, for the length of a run.
pub(super) struct MergeHistory<'a> {
    writer: &'a AliasWriter<'a>,
    prefix: Subject,
    journal: MergeJournal,
    /// The history in the database when the run began; `None` before format version 4.
    stored: Option<StoredHistory>,
    /// The sources in the plan, by their normalised names.
    planned: BTreeSet<String>,
    /// The sources that have left the plan, and may still have rows.
    former: BTreeSet<String>,
    fingerprint: Option<ContentDigest>,
    claim_time: Timestamp,
    /// The result of the last matching, while the merge's claims are the same as then.
    last_match: Option<MatchOutcome>,
}

/// The answer of `GET /v1/merges`, with the aliases of all its pages.
struct StoredHistory {
    state: MergeState,
    aliases: BTreeSet<String>,
}

/// The inputs of one run of a merge.
pub(super) struct MergeInputs<'a> {
    pub(super) plan: &'a MergePlan,
    pub(super) fingerprint: Option<ContentDigest>,
    /// The folder of signing keys.
    pub(super) keys: &'a Path,
    pub(super) journal_folder: &'a Path,
    pub(super) now: Timestamp,
}

impl<'a> MergeHistory<'a> {
    /// Reads the history, and checks that this run may continue it.
    pub(super) fn begin(
        inputs: &MergeInputs<'_>,
        writer: &'a AliasWriter<'a>,
    ) -> Result<Self, CommandFailure> {
        let prefix = inputs.plan.settings.prefix.as_str();
        let journal = MergeJournal::open(inputs.journal_folder, prefix)?;
        let prefix = Subject::new(prefix).map_err(|why| refused(&why))?;
        // The sources follow from their editions, so the journal serves until imports sign those.
        let is_stored = writer.client.next_import("merge", None)?.takes_editions;
        let stored = is_stored.then(|| StoredHistory::read(writer.client, &prefix));
        let stored = stored.transpose()?;
        let mut earlier = journal.sources.clone();
        if let Some(stored) = &stored {
            earlier.extend(stored.source_names(writer.client, inputs.keys)?);
        }
        let planned = BTreeSet::from_iter(inputs.plan.files.iter().map(|it| as_read(it.source())));
        // Refuse to run over an unrelated merge, whose rows would all be pruned.
        if let Some(other) = earlier.first().filter(|_| earlier.is_disjoint(&planned)) {
            return Err(CommandFailure::Usage(harmless(&format!(
                "this database has a merge of other files under {prefix}, such as {other}: name \
                 another --out or --url"
            ))));
        }
        let mut history = Self {
            writer,
            prefix,
            journal,
            stored,
            former: &earlier - &planned,
            planned,
            fingerprint: inputs.fingerprint,
            claim_time: inputs.now,
            last_match: None,
        };
        match is_stored {
            true => history.continue_stored(earlier.is_empty())?,
            false => history.continue_journal()?,
        }
        Ok(history)
    }

    /// The name of the table of which each file is an edition.
    pub(super) fn table_name(&self) -> String {
        merge_table(&self.prefix).to_string()
    }

    /// The timestamp of the first file's claims. It changes only with the plan or a file.
    pub(super) fn claim_time(&self) -> Timestamp {
        self.claim_time
    }

    /// The sources that have left the plan, and whose rows are not pruned yet.
    pub(super) fn former_sources(&self) -> Vec<String> {
        self.former.iter().cloned().collect()
    }

    /// Notes that an import has pruned the rows of the former sources.
    pub(super) fn note_pruned(&mut self) {
        self.former.clear();
    }

    /// Notes that an import has changed claims, so that all rows must be matched again.
    pub(super) fn note_changed(&mut self) {
        self.last_match = None;
    }

    /// The result of the last matching, unless claims have changed since.
    pub(super) fn last_match(&self) -> Option<&MatchOutcome> {
        self.last_match.as_ref()
    }

    /// Whether this merge made the alias, and may therefore retract it.
    pub(super) fn has_made(&self, alias: &KnownAlias) -> bool {
        match &self.stored {
            Some(stored) => stored.aliases.contains(&alias.id),
            None => self.journal.aliases.contains(&alias.pair),
        }
    }

    /// Records that this merge makes these aliases. It must precede them, so that a killed run
    /// leaves no alias that passes for a user's.
    pub(super) fn note_aliases(&mut self, new: &[&NamePair]) -> Result<(), CommandFailure> {
        if self.stored.is_some() {
            return self.list_aliases(&self.writer.alias_ids(new)?);
        }
        self.journal.aliases.extend(new.iter().copied().cloned());
        self.journal.save()
    }

    /// Records that these are now all aliases of this merge. Only the journal needs to be told,
    /// since the database lists only the aliases in force.
    pub(super) fn note_all_aliases(&mut self, all: BTreeSet<NamePair>) {
        if self.stored.is_none() {
            self.journal.aliases = all;
        }
    }

    /// Stores the result of the run, unless it is that of the last run. `is_complete` says that no
    /// line was refused, so that every source has an edition.
    pub(super) fn finish(
        mut self,
        matched: &MatchOutcome,
        is_complete: bool,
    ) -> Result<(), CommandFailure> {
        if self.stored.is_none() {
            self.journal.sources = &self.planned | &self.former;
            self.journal.last_match = Some(matched.clone());
            self.journal.save()?;
            tell(format_args!(
                "only {} has the history of this merge; to keep it in the database, where other \
                 machines and backups find it, run once: {}",
                self.journal.folder().display(),
                activation_command(self.writer.client)
            ));
            return Ok(());
        }
        let state = read_page(self.writer.client, &self.prefix, None)?;
        let fingerprint = self.fingerprint.map(|it| it.to_string());
        let is_known = state.last_run.is_some_and(|last| {
            last.basis == matched.basis
                && last.fingerprint == fingerprint
                && last.claim_time == self.claim_time.ms()
        });
        if !is_known {
            let run = MergeRun {
                authors: sole_author(self.writer.key.agent_id()).map_err(|it| refused(&it))?,
                timestamp: self.writer.time,
                prefix: self.prefix.clone(),
                editions: digest(&state.editions)?,
                fingerprint: self.fingerprint,
                claim_time: self.claim_time,
                basis: digest(&matched.basis)?,
                joined: matched.joined.clone(),
                keyed: matched.keyed,
                doubtful: matched.doubtful,
            };
            send_all(self.writer.client, std::iter::once(self.signed(run)))?;
        }
        match is_complete {
            true => self.journal.delete(),
            false => Ok(()),
        }
    }

    fn continue_stored(&mut self, is_first: bool) -> Result<(), CommandFailure> {
        if is_first {
            self.warn_of_unknown_aliases()?;
        }
        self.adopt_journal_aliases()?;
        let last = self
            .stored
            .as_ref()
            .and_then(|it| it.state.last_run.as_ref());
        let Some(last) = last else {
            return Ok(());
        };
        self.claim_time = self.time_after(last.fingerprint.as_deref(), last.claim_time);
        self.last_match = Some(MatchOutcome {
            basis: last.basis.clone(),
            joined: last.joined.clone(),
            keyed: last.keyed,
            doubtful: last.doubtful,
        });
        Ok(())
    }

    fn continue_journal(&mut self) -> Result<(), CommandFailure> {
        let fingerprint = self.journal.fingerprint.as_deref();
        self.claim_time = self.time_after(fingerprint, self.journal.edition_ms);
        self.last_match = self.journal.last_match.take();
        self.journal.fingerprint = self.fingerprint.map(|it| it.to_string());
        self.journal.edition_ms = self.claim_time.ms();
        self.journal.sources.extend(self.planned.iter().cloned());
        self.journal.save()
    }

    /// The time of this run's claims, given the fingerprint and the time of the last run. With new
    /// inputs, every file gets a later time, even if this machine's clock is behind.
    fn time_after(&self, fingerprint: Option<&str>, last_ms: u64) -> Timestamp {
        let last = fingerprint.and_then(ContentDigest::from_hex);
        let ms = match last.is_some() && last == self.fingerprint {
            true => last_ms,
            false => (last_ms.saturating_add(self.planned.len() as u64)).max(self.claim_time.ms()),
        };
        Timestamp::from_ms(ms).unwrap_or(self.claim_time)
    }

    /// Moves the journal's aliases into the database. Its sources stay until they have editions.
    fn adopt_journal_aliases(&mut self) -> Result<(), CommandFailure> {
        if self.journal.aliases.is_empty() {
            return Ok(());
        }
        let mut own = known(self.writer.client, NameRelation::Same)?;
        own.retain(|it| self.journal.aliases.contains(&it.pair) && !self.has_made(it));
        let ids = own.iter().filter_map(|it| RecordId::from_hex(&it.id));
        self.list_aliases(&Vec::from_iter(ids))?;
        self.stored = Some(StoredHistory::read(self.writer.client, &self.prefix)?);
        if !own.iter().all(|it| self.has_made(it)) {
            let what = "the merge's list of aliases cannot move into the database";
            return Err(no_curator(what, &self.writer.key));
        }
        self.journal.aliases.clear();
        self.journal.save()
    }

    /// Warns if a merge without any history meets aliases, since only another machine's journal can
    /// tell whether an earlier release's merge made them.
    fn warn_of_unknown_aliases(&self) -> Result<(), CommandFailure> {
        let is_below = |name: &String| name.starts_with(self.prefix.as_str());
        let mut aliases = known(self.writer.client, NameRelation::Same)?;
        aliases.retain(|alias| {
            let NamePair { kind, from, to } = &alias.pair;
            *kind == AliasKind::Subject && is_below(from) && is_below(to) && !self.has_made(alias)
        });
        if !aliases.is_empty() {
            warn(&harmless(&format!(
                "aliases already join {} under {}, and this merge never retracts them. If a merge \
                 made them before format version 4, merge once with the key folder that it used",
                counted(aliases.len() as u64, "row"),
                self.prefix
            )));
        }
        Ok(())
    }

    fn list_aliases(&self, ids: &[RecordId]) -> Result<(), CommandFailure> {
        let authors = sole_author(self.writer.key.agent_id()).map_err(|why| refused(&why))?;
        let mut lines = ids.chunks(MergeAliases::ALIASES_MAX).map(|some| {
            self.signed(MergeAliases {
                authors: authors.clone(),
                timestamp: self.writer.time,
                prefix: self.prefix.clone(),
                aliases: some.iter().copied().collect(),
            })
        });
        // Each list has up to 69 kB, so a batch of them could exceed the size of a request.
        lines.try_for_each(|line| send_all(self.writer.client, std::iter::once(line)))
    }

    fn signed(&self, record: impl OpaqueKind) -> Result<Vec<u8>, CommandFailure> {
        let body = RecordBody::from(record.into_opaque());
        let (_, line) = signed_line(body, &self.writer.key).map_err(|why| refused(&why))?;
        Ok(line)
    }
}

impl StoredHistory {
    fn read(client: &NodeClient, prefix: &Subject) -> Result<Self, CommandFailure> {
        let mut aliases = BTreeSet::new();
        let mut cursor = None;
        loop {
            let mut state = read_page(client, prefix, cursor)?;
            aliases.extend(std::mem::take(&mut state.aliases));
            cursor = state.cursor.take();
            if cursor.is_none() {
                return Ok(Self { state, aliases });
            }
        }
    }

    /// The normalised names of the sources that have rows. A run must sign for each of them, to
    /// update its rows or to prune them, so it fails if the folder has no key of one.
    fn source_names(
        &self,
        client: &NodeClient,
        keys: &Path,
    ) -> Result<Vec<String>, CommandFailure> {
        let folder = KeyFolder::new(keys, true).all_by_agent();
        let mut names = Vec::new();
        for source in &self.state.sources {
            let mut agents = source.keys.iter().filter_map(|it| AgentId::from_hex(it));
            let Some(key) = agents.find_map(|agent| folder.get(&agent)) else {
                return Err(missing_key(client, source, keys)?);
            };
            names.push(as_read(&key.name));
        }
        Ok(names)
    }
}

/// The refusal of a merge that has rows of `source`, if the folder `keys` has no key of it.
fn missing_key(
    client: &NodeClient,
    source: &MergedSource,
    keys: &Path,
) -> Result<CommandFailure, CommandFailure> {
    let id = source.keys.first().cloned().unwrap_or_default();
    let reply = client.get("/v1/identities", &[("key", id.clone())])?;
    let listed: IdentityList = understood(reply.taken()?)?;
    let mut names = listed.identities.iter().flat_map(|it| &it.names);
    let name = names.next().unwrap_or(&id);
    Ok(CommandFailure::Refused(format!(
        "the merge has rows of the source {}, whose key this machine does not have, so nothing is \
         stored. It needs that key to update the rows, or to prune them.\n\
         Do one of these, and then merge again:\n{}",
        harmless(name),
        how_to_get_a_key(name, &[id.as_str()], client, keys)
    )))
}

fn read_page(
    client: &NodeClient,
    prefix: &Subject,
    cursor: Option<String>,
) -> Result<MergeState, CommandFailure> {
    let mut parameters = vec![("prefix", prefix.to_string())];
    parameters.extend(cursor.map(|cursor| ("cursor", cursor)));
    Ok(understood(client.get("/v1/merges", &parameters)?.taken()?)?)
}

fn digest(text: &str) -> Result<ContentDigest, CommandFailure> {
    let failure = || CommandFailure::Failed(format!("{} is not a digest", harmless(text)));
    ContentDigest::from_hex(text).ok_or_else(failure)
}
