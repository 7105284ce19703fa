//! Filtered exports: the selected claims, plus the records that decide whether they count.
//!
//! The whole export is kept in a temporary file, since a source or a rule may precede its claims,
//! and the order of the lines must not change.

use super::differences::{count_ended, count_revived, retracted_on};
use super::lines::{ExportLine, ExportLines, ExportWriter};
use super::replaced::ReplacedCells;
use super::selection::PartSelection;
use answers::record_name::{RecordName, whole_id};
use api_types::export::{ERASURES_A_LINE, ExportNotice};
use host::text_input::composed;
use merging::aliases::names;
use merging::aliases::{AliasKind, NameRelation, listed};
use model::AgentId;
use model::erasure::{ErasureNote, KeyStart};
use signing::identities::{IdentityLookup, look_up};
use std::collections::BTreeSet;
use std::io::{self, BufWriter, Seek as _, Write as _};
use stemedb_client::NodeClient;
use terminal::console::{tell, warn};
use terminal::failure::CommandFailure;
use terminal::text::counted;

/// Filters for an export. The selected claims come with the records and rulings that bear on them.
#[derive(Clone, Debug, Default, PartialEq, Eq, clap::Args)]
pub(crate) struct ExportPart {
    /// Only records on subjects with this prefix, and on those that aliases join to them
    #[arg(long)]
    pub(super) prefix: Option<String>,
    /// Only claims with this predicate
    #[arg(long)]
    pub(super) predicate: Option<String>,
    /// Only claims that cite this source; `stemedb show names sources` shows the ids
    #[arg(long, value_name = "ID", value_parser = id)]
    pub(super) source: Option<String>,
    /// Only claims that this source signed
    #[arg(long, value_name = "AGENT_ID", value_parser = id)]
    pub(super) agent: Option<String>,
}

fn id(text: &str) -> Result<String, String> {
    RecordName::parse(text).map(|_| text.to_owned())
}

impl ExportPart {
    pub(super) fn is_all(&self) -> bool {
        *self == Self::default()
    }

    /// Normalises the filters to match signed records: expands id prefixes, and converts text to
    /// NFC.
    pub(super) fn as_signed(&self, client: &NodeClient) -> Result<Self, CommandFailure> {
        let whole = |kind, id: &Option<String>| {
            let id = id.as_deref().map(|id| whole_id(client, kind, id));
            id.transpose()
        };
        Ok(Self {
            prefix: self.prefix.as_deref().map(composed),
            predicate: self.predicate.as_deref().map(composed),
            source: whole("source", &self.source)?,
            agent: whole("agent", &self.agent)?,
        })
    }

    /// All keys of the identity that `--agent` names; none without that filter.
    fn agent_keys(&self, client: &NodeClient) -> Result<Vec<String>, CommandFailure> {
        let mut keys = Vec::from_iter(self.agent.clone());
        if let Some(key) = self.agent.as_deref().and_then(AgentId::from_hex)
            && let IdentityLookup::Found(found) = look_up(client, None, Some(key))?
        {
            let linked = found.identities.into_iter().flat_map(|it| it.keys);
            keys.extend(linked.map(|it| it.key));
        }
        Ok(keys)
    }

    /// Writes the lines that belong to this part, in their order.
    pub(super) fn copy(
        &self,
        client: &NodeClient,
        lines: impl Iterator<Item = Result<ExportLine, CommandFailure>>,
        writer: &mut ExportWriter<'_>,
    ) -> Result<(), CommandFailure> {
        let no_spool = |error: io::Error| CommandFailure::of("cannot use a temporary file", &error);
        let aliases = listed(client, NameRelation::Same)?.unwrap_or_default();
        let aliased = names(aliases.iter().map(|it| &it.pair), AliasKind::Subject).collect();
        let mut selection = PartSelection::new(self, aliased, self.agent_keys(client)?);
        let mut spool = tempfile::tempfile().map_err(no_spool)?;
        let mut buffered = BufWriter::new(&spool);
        let mut spooled = ExportWriter::new(&mut buffered, false);
        let mut judges = BTreeSet::new();
        for (number, line) in (0..).zip(lines) {
            let line = line?;
            if let ExportLine::Record(envelope) = &line {
                selection.take(number, envelope)?;
            } else if let ExportLine::Notice(ExportNotice::Erasures(notes)) = &line {
                judges.extend(
                    notes
                        .iter()
                        .filter_map(|it| ErasureNote::parse(it)?.judge()),
                );
            }
            spooled.write(line).map_err(no_spool)?;
        }
        buffered.flush().map_err(no_spool)?;
        drop(buffered);
        spool.rewind().map_err(no_spool)?;

        selection.add_context();
        let mut fetched = fetch(client, selection.missing())?;
        let mut replaced = ReplacedCells::default();
        let is_judge =
            |key: &str| AgentId::from_hex(key).is_some_and(|it| judges.contains(&KeyStart::of(it)));
        for (number, line) in (0..).zip(ExportLines::of_node(spool)) {
            let mut line = line?;
            if matches!(line, ExportLine::Notice(_)) {
                replaced.drop_retracted(|question| retracted_on(client, question))?;
            }
            // The other filters take all of a source's claims in a cell, or none.
            if let (ExportLine::Record(envelope), Some(_)) = (&line, &self.source) {
                replaced.take(number, envelope, &selection);
            } else if let ExportLine::Notice(ExportNotice::Erasures(notes)) = &mut line {
                notes.retain(|it| !replaced.is_outdated(it));
            } else if matches!(line, ExportLine::Notice(ExportNotice::End(_))) {
                for notes in replaced.notes().chunks(ERASURES_A_LINE) {
                    writer.write(ExportLine::Notice(ExportNotice::Erasures(notes.to_vec())))?;
                }
            }
            let is_kept = match &line {
                ExportLine::Record(_) => selection.has_line(number),
                ExportLine::Notice(ExportNotice::Ruling(ruling)) => {
                    (ruling.agent_id.iter()).all(|it| selection.has_author(it) || is_judge(it))
                }
                ExportLine::Notice(ExportNotice::Erasures(notes)) => !notes.is_empty(),
                ExportLine::Notice(ExportNotice::Begin(_) | ExportNotice::End(_)) => true,
            };
            if !matches!(line, ExportLine::Notice(ExportNotice::Begin(_))) {
                writer.copy(fetched.drain(..).map(Ok))?;
            }
            if is_kept {
                writer.write(line)?;
            }
        }
        if let claims @ 1.. = count_revived(client, &selection, &replaced)? {
            warn(&format!(
                "the export has {} that left-out claims may have replaced, and that may count \
                 again in a copy; an export by --prefix has all claims on its subjects",
                counted(claims, "claim")
            ));
        }
        if let claims @ 1.. = count_ended(client, &replaced)? {
            warn(&format!(
                "a copy may not count {} of the export, since it lacks the retracted or withdrawn \
                 claims that had replaced them; an export by --agent or --prefix has those too",
                counted(claims, "claim")
            ));
        }
        if selection.may_lack_confirmed() {
            warn(
                "if this source has only confirmed claims of earlier editions, the export lacks \
                 them; an export by --agent or --prefix has those too",
            );
        }
        if let joined @ 1.. = selection.joined_subjects() {
            tell(format_args!(
                "aliases join the rows to {} outside the prefix, whose claims are exported too",
                counted(joined, "subject")
            ));
        }
        Ok(())
    }
}

/// Fetches sources and other records by id. A key with prefixes can read some records only so.
fn fetch<'a>(
    client: &NodeClient,
    ids: impl Iterator<Item = &'a String>,
) -> Result<Vec<ExportLine>, CommandFailure> {
    let mut records = Vec::new();
    for id in ids {
        let reply = client.get(&format!("/v1/records/{id}"), &[])?;
        if reply.is_success() {
            records.push(ExportLine::Record(reply.body));
        } else if !matches!(reply.status, 404 | 410) {
            return Err(reply.refusal().into());
        }
    }
    Ok(records)
}
