//! The history of a merge: the facts that each run leaves for the next.
//!
//! The database holds this history. The merge's sources follow from their editions; the aliases
//! that it made and its last result are records of its curator. Before format version 4, the
//! [journal](super::compat) stands in for the database.

use super::compat::MergeJournal;
use super::fingerprint::{of_same_inputs, with_table};
use super::{MergeTarget, PublishedRows};
use crate::aliases::{AliasKind, AliasWriter, KnownAlias, NamePair, NameRelation, known};
use crate::consent::PlanConsent;
use crate::plan::PlannedFile;
use crate::plan::file::PlanFile;
use crate::rows::MatchedRows;
use api_types::answer::{IdentityList, ListedCell, MergeState, MergedSource, TableHead};
use common::failure::CommandFailure;
use common::text::{counted, harmless};
use common::upgrade::activation_command;
use importer::bulk::send_all;
use model::editions::ContentDigest;
use model::record::{
    MergeAliases, MergeRun, MergeStart, OpaqueKind, Predicate, Subject, merge_table,
};
use model::{AgentId, RecordBody, RecordId, Timestamp};
use signing::identities::{how_to_get_a_key, identity_of};
use signing::key_folder::{KeyFolder, as_read};
use signing::no_curator;
use signing::{refused, signed_line, sole_author};
use std::collections::BTreeSet;
use std::path::Path;
use stemedb_client::NodeClient;
use stemedb_client::typed::understood;

/// The room for the pairs in a run's result, and for its columns. JSON's escapes may double it.
const NAMES_BYTES_MAX: usize = 30_000;
/// The quotes, commas and brackets around a pair.
const PUNCTUATION_BYTES: usize = 8;

/// The history of one merge, for the length of a run.
#[derive(Debug)]
pub struct MergeHistory<'a> {
    pub(super) target: &'a MergeTarget<'a>,
    writer: &'a AliasWriter<'a>,
    pub(super) prefix: Subject,
    journal: MergeJournal,
    /// The history in the database when the run began; `None` before format version 4.
    stored: Option<StoredHistory>,
    /// The sources in the plan, by their normalised names.
    planned: BTreeSet<String>,
    /// The sources that have left the plan, and may still have rows.
    former: BTreeSet<String>,
    /// The sources in the plan that no earlier run has had.
    added: BTreeSet<String>,
    fingerprint: Option<ContentDigest>,
    claim_time: Timestamp,
    /// The digest of the corrections at the end of the last run, if that run finished.
    last_basis: Option<String>,
    /// The record that tells readers of an unfinished run: this one, or one that was interrupted.
    start: Option<RecordId>,
}

/// The answer of `GET /v1/merges`, with the aliases of all its pages.
#[derive(Debug)]
struct StoredHistory {
    state: MergeState,
    aliases: BTreeSet<String>,
}

impl<'a> MergeHistory<'a> {
    /// Reads the history, and checks that this run may continue it.
    pub fn begin(
        file: &PlanFile,
        target: &'a MergeTarget<'a>,
        consent: &mut PlanConsent,
    ) -> Result<Self, CommandFailure> {
        let writer = &target.writer;
        let sources = file.plan.files.iter().map(PlannedFile::source);
        (target.identity).check_all(target.context(), sources.clone())?;
        let prefix = file.plan.settings.prefix.as_str();
        let journal = MergeJournal::open(target.journal_folder, prefix)?;
        let prefix = Subject::new(prefix).map_err(|why| refused(&why))?;
        // The sources follow from their editions, so the journal serves until imports sign those.
        let is_stored = writer.client.next_import("merge", None)?.takes_editions;
        let stored = is_stored.then(|| StoredHistory::read(writer.client, &prefix));
        let stored = stored.transpose()?;
        let mut earlier = journal.sources.clone();
        if let Some(stored) = &stored {
            earlier.extend(stored.source_names(writer.client, target.keys)?);
        }
        let planned = BTreeSet::from_iter(sources.map(as_read));
        // Refuse to run over an unrelated merge, whose rows would all be pruned.
        if let Some(other) = earlier.first().filter(|_| earlier.is_disjoint(&planned)) {
            return Err(CommandFailure::Usage(harmless(&format!(
                "this database has a merge of other files under {prefix}, such as {other}: name \
                 another --out or --url"
            ))));
        }
        let start = stored.as_ref().and_then(|it| it.state.last_start.as_ref());
        let mut history = Self {
            start: start
                .filter(|it| it.unfinished)
                .and_then(|it| RecordId::from_hex(&it.id)),
            target,
            writer,
            prefix,
            journal,
            stored,
            former: &earlier - &planned,
            added: &planned - &earlier,
            planned,
            fingerprint: file.fingerprint(writer.client)?,
            claim_time: target.now,
            last_basis: None,
        };
        history.must_not_repeat_erased()?;
        history.note_foreign_claims(consent)?;
        consent.must_be_given()?;
        match is_stored {
            true => history.continue_stored(earlier.is_empty())?,
            false => history.continue_journal()?,
        }
        Ok(history)
    }

    /// Refuses a file whose last import is erased. Its import would do so too, but only after the
    /// files before it have changed the table.
    fn must_not_repeat_erased(&self) -> Result<(), CommandFailure> {
        if self.stored.is_none() || self.target.allow_erased.is_some() {
            return Ok(());
        }
        let client = self.writer.client;
        for (agent, key) in &KeyFolder::new(self.target.keys, true).all_by_agent() {
            if self.planned.contains(&as_read(&key.name)) {
                let next = client.next_import("merge", Some(identity_of(client, *agent)?))?;
                if next.erased.has_table(&self.table_name()) {
                    let what = format!("an import of {} into this merge", key.name);
                    return Err(importer::erased_import(&what));
                }
            }
        }
        Ok(())
    }

    /// Notes each new source that already has claims under the prefix which name no table. The
    /// merge would take them for its own, and prune them.
    fn note_foreign_claims(&self, consent: &mut PlanConsent) -> Result<(), CommandFailure> {
        let client = self.writer.client;
        let folder = KeyFolder::new(self.target.keys, true).all_by_agent();
        for (agent, key) in folder
            .iter()
            .filter(|(_, it)| self.added.contains(&as_read(&it.name)))
        {
            let mut terms = vec![
                ("prefix", self.prefix.to_string()),
                ("agent", identity_of(client, *agent)?.to_string()),
            ];
            let table = TableHead::name_hash(&self.table_name());
            terms.extend(self.stored.is_some().then(|| ("table", table.to_string())));
            let is_foreign = |it: &ListedCell| {
                it.claims > 0 && (self.stored.is_none() || it.loose_until.is_some())
            };
            for page in client.statements(&terms) {
                let statements = page?.result.statements;
                if statements.iter().flat_map(|it| &it.cells).any(is_foreign) {
                    let (source, prefix) = (&key.name, &self.prefix);
                    consent.note_step(format!("replace all claims of {source} under {prefix}"));
                    break;
                }
            }
        }
        Ok(())
    }

    /// Whether an earlier run has had any of the plan's sources.
    pub(super) fn has_run_before(&self) -> bool {
        self.added != self.planned
    }

    /// The name of the table of which each file is an edition.
    pub(super) fn table_name(&self) -> String {
        merge_table(&self.prefix).to_string()
    }

    /// Whether the database keeps the history, which it does from format version 4 on.
    pub(super) fn is_stored(&self) -> bool {
        self.stored.is_some()
    }

    /// The timestamp of the claims of the file at `place` in the plan. It changes only with the
    /// plan or a file.
    pub(super) fn claim_time(&self, place: u64) -> Option<Timestamp> {
        // Earlier releases know no rule for ties. There, the newer claim wins.
        let lead_ms = if self.is_stored() { 0 } else { place };
        Timestamp::from_ms(self.claim_time.ms().saturating_sub(lead_ms))
    }

    /// Whether the last run finished with this plan and these files, and its claims still stand.
    pub fn has_same_inputs(&self) -> bool {
        of_same_inputs(self.last_fingerprint(), self.fingerprint)
    }

    /// Whether the last run has also stored every line of these files, and left this `table`.
    pub(super) fn has_left(&self, table: &blake3::Hash) -> bool {
        let expected = self.fingerprint.map(|it| with_table(it, table));
        expected.is_some() && expected == self.last_fingerprint()
    }

    fn last_fingerprint(&self) -> Option<ContentDigest> {
        let last = self.stored.as_ref()?.state.last_run.as_ref()?;
        ContentDigest::from_hex(last.fingerprint.as_ref()?)
    }

    /// Tells readers that the rows are changing, unless an interrupted run has told them.
    pub(super) fn begin_changes(&mut self) -> Result<(), CommandFailure> {
        let Some(stored) = self.stored.as_ref().filter(|_| self.start.is_none()) else {
            return Ok(());
        };
        // The newer start counts, and this machine's clock may be behind.
        let last = stored.state.last_start.as_ref();
        let after = last.and_then(|it| Timestamp::from_ms(it.timestamp + 1));
        let start = MergeStart {
            authors: sole_author(self.writer.key.agent_id()).map_err(|it| refused(&it))?,
            timestamp: after.map_or(self.writer.time, |it| it.max(self.writer.time)),
            prefix: self.prefix.clone(),
        };
        let body = RecordBody::from(start.into_opaque());
        let (id, line) = signed_line(body, &self.writer.key).map_err(|why| refused(&why))?;
        send_all(self.writer.client, std::iter::once(Ok(line)))?;
        self.start = Some(id);
        Ok(())
    }

    /// Tells readers that the rows are complete.
    pub fn end_changes(&mut self) -> Result<(), CommandFailure> {
        match self.start.take() {
            Some(id) => self.writer.retract_because(&[id], "the merge has finished"),
            None => Ok(()),
        }
    }

    /// The sources that have left the plan, and whose rows are not pruned yet.
    pub(super) fn former_sources(&self) -> Vec<String> {
        self.former.iter().cloned().collect()
    }

    /// Notes that an import has pruned the rows of the former sources.
    pub(super) fn note_pruned(&mut self) {
        self.former.clear();
    }

    /// The digest of the corrections at the end of the last run; `None` unless that run finished,
    /// and the merge's claims are the same as then.
    pub fn last_basis(&self) -> Option<&str> {
        self.last_basis.as_deref()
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
    pub(super) fn note_all_aliases(&mut self, all: &BTreeSet<&NamePair>) {
        if self.stored.is_none() {
            self.journal.aliases = all.iter().copied().cloned().collect();
        }
    }

    /// Stores the result of the run, unless it is that of the last run. `table` is a hash of the
    /// resolved rows.
    pub fn finish(
        mut self,
        plan: &PlanFile,
        rows: &MatchedRows,
        published: &PublishedRows,
        table: &blake3::Hash,
    ) -> Result<(), CommandFailure> {
        let matched = &rows.outcome;
        if self.stored.is_none() {
            self.journal.sources = &self.planned | &self.former;
            self.journal.last_match = Some(matched.clone());
            self.journal.save()?;
            self.target.progress.note(&format!(
                "only {} has the history of this merge; to keep it in the database, where other \
                 machines and backups find it, run once: {}",
                self.journal.folder().display(),
                activation_command(self.writer.client)
            ));
            return Ok(());
        }
        let state = read_page(self.writer.client, &self.prefix, None)?;
        let fingerprint = match published.is_complete() {
            true => self.fingerprint.map(|it| with_table(it, table)),
            false => self.fingerprint,
        };
        let is_known = state.last_run.is_some_and(|last| {
            last.basis == matched.basis
                && last.doubtful == matched.doubtful
                && last.fingerprint == fingerprint.map(|it| it.to_string())
                && last.claim_time == self.claim_time.ms()
        });
        if !is_known {
            let pairs = rows.doubtful_ids.iter().map(|[from, to]| [&**from, &**to]);
            let pairs = fitting(pairs, |pair| pair.map(str::len).iter().sum())
                .filter_map(|[from, to]| Some([Subject::new(from).ok()?, Subject::new(to).ok()?]));
            let columns = plan.plan.settings.first_columns.iter();
            let columns =
                fitting(columns, |it| it.len()).flat_map(|it| Predicate::new(it.as_str()));
            let run = MergeRun {
                authors: sole_author(self.writer.key.agent_id()).map_err(|it| refused(&it))?,
                timestamp: self.writer.time,
                prefix: self.prefix.clone(),
                editions: digest(&state.editions)?,
                fingerprint,
                claim_time: self.claim_time,
                basis: digest(&matched.basis)?,
                joined: matched.joined.clone(),
                keyed: matched.keyed,
                doubtful: matched.doubtful,
                pairs: pairs.collect(),
                columns: columns.collect(),
            };
            send_all(self.writer.client, std::iter::once(self.signed(run)))?;
        }
        // After refused lines, a source may lack an edition.
        match published.refused() == 0 {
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
        self.last_basis = Some(last.basis.clone());
        Ok(())
    }

    fn continue_journal(&mut self) -> Result<(), CommandFailure> {
        let fingerprint = self.journal.fingerprint.as_deref();
        self.claim_time = self.time_after(fingerprint, self.journal.edition_ms);
        self.last_basis = self.journal.last_match.take().map(|it| it.basis);
        self.journal.fingerprint = self.fingerprint.map(|it| it.to_string());
        self.journal.edition_ms = self.claim_time.ms();
        self.journal.sources.extend(self.planned.iter().cloned());
        self.journal.save()
    }

    /// The time of this run's claims, given the fingerprint and the time of the last run. With new
    /// inputs, every file gets a later time, even if this machine's clock is behind.
    fn time_after(&self, fingerprint: Option<&str>, last_ms: u64) -> Timestamp {
        let ms = match of_same_inputs(
            fingerprint.and_then(ContentDigest::from_hex),
            self.fingerprint,
        ) {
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
            self.target.progress.warn(&harmless(&format!(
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

/// The first of these names, as many as fit into the result of a run.
fn fitting<Names>(
    all: impl Iterator<Item = Names>,
    length: impl Fn(&Names) -> usize,
) -> impl Iterator<Item = Names> {
    let mut bytes = 0;
    all.take_while(move |names| {
        bytes += length(names) + PUNCTUATION_BYTES;
        bytes <= NAMES_BYTES_MAX
    })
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
