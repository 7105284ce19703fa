//! `stemedb alias`: other names of subjects and predicates.

mod matcher;
mod propose;
mod store;
mod table;

use crate::acts::decide::no_curator;
use crate::record::add::AliasCommand;
use host::text_input::composed;
use model::RecordId;
use propose::ProposeAliases;
use serde_json::json;
use signing::options::SigningOptions;
use std::collections::BTreeSet;
use std::path::{Path, PathBuf};
use stemedb_client::NodeClient;
use store::{AliasKind, AliasWriter, KnownAlias, NamePair, known};
use terminal::console::CommandConsole;
use terminal::failure::CommandFailure;
use terminal::text::harmless;

/// The fewest digits of an id that name an alias.
const ID_DIGITS_MIN: usize = 8;

/// A command below `alias`, or `alias FROM TO` as in earlier releases.
#[derive(Clone, Debug, clap::Args)]
#[command(
    subcommand_negates_reqs = true,
    override_usage = "stemedb alias <COMMAND>"
)]
#[command(mut_args(|flag| flag.hide(true)), arg_required_else_help = true)]
pub struct AliasArguments {
    #[command(subcommand)]
    task: Option<AliasTask>,
    #[arg(required = true, hide = true)]
    from: Option<String>,
    #[arg(required = true, hide = true)]
    to: Option<String>,
    #[command(flatten)]
    signing: SigningOptions,
}

#[derive(Clone, Debug, clap::Subcommand)]
enum AliasTask {
    /// Proposes aliases between sources, by their names and by values that agree
    Propose(ProposeAliases),
    /// States that FROM is another name of TO
    Add {
        /// The other name
        from: String,
        /// The preferred name
        to: String,
        /// The names are predicates
        #[arg(long)]
        predicate: bool,
        #[command(flatten)]
        signing: SigningOptions,
    },
    /// Adds the aliases in a table with the columns from, to, and optionally kind and accept
    Import {
        /// The table
        file: PathBuf,
        /// Rows without a kind name predicates
        #[arg(long)]
        predicates: bool,
        #[command(flatten)]
        signing: SigningOptions,
    },
    /// Lists the aliases that count
    List,
    /// Takes aliases back
    Remove {
        /// The two names of an alias, or its id
        #[arg(num_args = 1..=2, value_name = "NAME", required_unless_present = "file")]
        names: Vec<String>,
        /// Takes back all that a table accepts
        #[arg(long, conflicts_with = "names")]
        file: Option<PathBuf>,
        /// The names are predicates
        #[arg(long)]
        predicate: bool,
        #[command(flatten)]
        signing: SigningOptions,
    },
}

impl AliasArguments {
    pub(crate) fn run(
        self,
        client: &NodeClient,
        keys: &Path,
        console: &mut CommandConsole<'_>,
    ) -> Result<(), CommandFailure> {
        match self.task {
            None => AliasCommand {
                from: self.from.unwrap_or_default(),
                to: self.to.unwrap_or_default(),
                signing: self.signing,
            }
            .run(client, keys, console),
            Some(AliasTask::Propose(it)) => it.run(client, keys, console),
            Some(AliasTask::List) => list(client, console),
            Some(AliasTask::Add {
                from,
                to,
                predicate,
                signing,
            }) => {
                let writer = writer(client, &signing, keys, console)?;
                add(&writer, (vec![pair(predicate, &from, &to)], 0), console)
            }
            Some(AliasTask::Import {
                file,
                predicates,
                signing,
            }) => {
                let rows = table::read(&file, AliasKind::of(predicates))?;
                add(&writer(client, &signing, keys, console)?, rows, console)
            }
            Some(AliasTask::Remove {
                names,
                file,
                predicate,
                signing,
            }) => {
                let (pairs, id) = match (file, names.as_slice()) {
                    (Some(file), _) => (table::read(&file, AliasKind::of(predicate))?.0, None),
                    (None, [from, to]) => (
                        vec![pair(predicate, from, to), pair(predicate, to, from)],
                        None,
                    ),
                    (None, names) => (
                        Vec::new(),
                        names.first().filter(|id| id.len() >= ID_DIGITS_MIN),
                    ),
                };
                let pairs = BTreeSet::from_iter(pairs);
                let is_meant = |it: &KnownAlias| {
                    pairs.contains(&it.pair) || id.is_some_and(|id| it.id.starts_with(id))
                };
                remove(&writer(client, &signing, keys, console)?, is_meant, console)
            }
        }
    }
}

fn pair(is_predicate: bool, from: &str, to: &str) -> NamePair {
    NamePair {
        kind: AliasKind::of(is_predicate),
        from: composed(from),
        to: composed(to),
    }
}

fn writer<'a>(
    client: &'a NodeClient,
    signing: &SigningOptions,
    keys: &Path,
    console: &CommandConsole<'_>,
) -> Result<AliasWriter<'a>, CommandFailure> {
    let (key, time) = signing.key_and_time(keys, console.now)?;
    Ok(AliasWriter { client, key, time })
}

fn add(
    writer: &AliasWriter<'_>,
    (pairs, declined): (Vec<NamePair>, usize),
    console: &mut CommandConsole<'_>,
) -> Result<(), CommandFailure> {
    let created = writer.add(&pairs)?;
    let existing = pairs.len() - created;
    if console.is_json {
        let counts = json!({"created": created, "existing": existing, "not_accepted": declined});
        return Ok(console.json(&counts)?);
    }
    Ok(console.line(format_args!(
        "aliases: {created} created, {existing} existing, {declined} not accepted"
    ))?)
}

fn list(client: &NodeClient, console: &mut CommandConsole<'_>) -> Result<(), CommandFailure> {
    let mut aliases = known(client)?;
    aliases.sort_by(|one, other| one.pair.cmp(&other.pair));
    if console.is_json {
        return Ok(console.json(&json!({ "aliases": aliases }))?);
    }
    if aliases.is_empty() {
        return Ok(console.line("There are no aliases. `stemedb alias propose` looks for some.")?);
    }
    let mut table = console.table(&["Kind", "From", "To", "Id"]);
    for KnownAlias { id, pair } in &aliases {
        table.add_row([pair.kind.as_str(), &pair.from, &pair.to, &console.id(id)].map(harmless));
    }
    Ok(console.line(table.trim_fmt())?)
}

fn remove(
    writer: &AliasWriter<'_>,
    is_meant: impl Fn(&KnownAlias) -> bool,
    console: &mut CommandConsole<'_>,
) -> Result<(), CommandFailure> {
    let meant = || {
        let aliases = known(writer.client)?.into_iter().filter(&is_meant);
        Ok::<Vec<_>, CommandFailure>(
            aliases
                .filter_map(|it| RecordId::from_hex(&it.id))
                .collect(),
        )
    };
    let ids = meant()?;
    if ids.is_empty() {
        let why = "no such alias counts: `stemedb alias list` shows their names, kinds and ids";
        return Err(CommandFailure::Refused(why.to_owned()));
    }
    writer.retract(&ids)?;
    let left = meant()?.len();
    if left > 0 {
        let what = format!("{left} of {} aliases still count", ids.len());
        return Err(no_curator(&what, &writer.key));
    }
    if console.is_json {
        return Ok(console.json(&json!({"removed": ids.len()}))?);
    }
    Ok(console.line(format_args!("aliases: {} removed", ids.len()))?)
}
