//! `stemedb alias`: manages alternative names of subjects and predicates.

pub(crate) mod propose;
mod table;
pub(crate) mod twins;

use crate::record::add::AliasCommand;
use api_types::answer::QueryAnswer;
use host::text_input::composed;
use merging::aliases::{AliasKind, AliasWriter, KnownAlias, NamePair, NameRelation, known, listed};
use model::RecordId;
use propose::ProposeAliases;
use serde_json::json;
use signing::no_curator;
use signing::options::SigningOptions;
use std::collections::BTreeSet;
use std::path::{Path, PathBuf};
use stemedb_client::NodeClient;
use table::AliasVerdicts;
use terminal::console::{CommandConsole, tell, warn};
use terminal::failure::CommandFailure;
use terminal::text::{counted, harmless};

/// Minimum length of an id prefix that selects an alias.
const ID_DIGITS_MIN: usize = 8;

/// A subcommand of `alias`, or the older form `alias FROM TO`.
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
    /// Proposes aliases between sources, by their names and their values
    Propose(ProposeAliases),
    /// States that FROM is another name of TO
    Add {
        /// The alternative name
        from: String,
        /// The preferred name
        to: String,
        /// The names are predicates
        #[arg(long)]
        predicate: bool,
        #[command(flatten)]
        signing: SigningOptions,
    },
    /// States that two names are not the same, so that they are never proposed again
    Refuse {
        /// The first name
        one: String,
        /// The second name
        other: String,
        /// The names are predicates
        #[arg(long)]
        predicate: bool,
        #[command(flatten)]
        signing: SigningOptions,
    },
    /// Adds the aliases in a table with the columns from, to, and optionally kind and accept
    Import {
        /// The table; `no` under `accept` refuses a pair, and an empty cell leaves it undecided
        file: PathBuf,
        /// Treats rows without a kind as predicates
        #[arg(long)]
        predicates: bool,
        #[command(flatten)]
        signing: SigningOptions,
    },
    /// Lists the aliases in force
    List {
        /// Lists refused aliases instead
        #[arg(long)]
        refused: bool,
    },
    /// Retracts aliases
    Remove {
        /// The two names of an alias, or its id
        #[arg(num_args = 1..=2, value_name = "NAME", required_unless_present = "file")]
        names: Vec<String>,
        /// Retracts all aliases that this table accepts
        #[arg(long, conflicts_with = "names")]
        file: Option<PathBuf>,
        /// Retracts refusals instead
        #[arg(long)]
        refused: bool,
        /// The names are predicates
        #[arg(long)]
        predicate: bool,
        #[command(flatten)]
        signing: SigningOptions,
    },
}

impl AliasArguments {
    pub(crate) fn only_reads(&self) -> bool {
        matches!(self.task, Some(AliasTask::List { .. }))
    }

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
            Some(AliasTask::List { refused }) => list(client, NameRelation::of(refused), console),
            Some(AliasTask::Add {
                from,
                to,
                predicate,
                signing,
            }) => {
                let verdicts = AliasVerdicts {
                    accepted: vec![pair(predicate, &from, &to)],
                    ..AliasVerdicts::default()
                };
                let writer = writer(client, &signing, keys, console)?;
                add(&writer, &verdicts, console)?;
                // The preferred name may well be new, but one of the two must have claims.
                let pair = pair(predicate, &from, &to);
                if let Ok([from, to]) = unknown_names(client, &pair).as_deref() {
                    warn(&harmless(&format!(
                        "the alias changes no answer yet: neither {from} nor {to} has claims. \
                         Check the spelling"
                    )));
                }
                Ok(())
            }
            Some(AliasTask::Refuse {
                one,
                other,
                predicate,
                signing,
            }) => {
                let writer = writer(client, &signing, keys, console)?;
                let pair = pair(predicate, &one, &other);
                for name in unknown_names(client, &pair)? {
                    warn(&harmless(&format!(
                        "{name} has no claims: check the spelling"
                    )));
                }
                let created = refuse(&writer, &[pair])?;
                let existing = 1 - created;
                Ok(match console.is_json {
                    true => console.json(&json!({"created": created, "existing": existing})),
                    false => console.line(format_args!(
                        "refusals: {created} created, {existing} existing"
                    )),
                }?)
            }
            Some(AliasTask::Import {
                file,
                predicates,
                signing,
            }) => {
                let verdicts = table::read(&file, AliasKind::of(predicates))?;
                add(
                    &writer(client, &signing, keys, console)?,
                    &verdicts,
                    console,
                )
            }
            Some(AliasTask::Remove {
                names,
                file,
                refused,
                predicate,
                signing,
            }) => {
                let mut id = None;
                let pairs = match (file, names.as_slice()) {
                    (Some(file), _) if refused => {
                        let pairs = table::read(&file, AliasKind::of(predicate))?.refused;
                        pairs
                            .into_iter()
                            .flat_map(|it| [it.reversed(), it])
                            .collect()
                    }
                    (Some(file), _) => table::read(&file, AliasKind::of(predicate))?.accepted,
                    (None, [from, to]) => {
                        vec![pair(predicate, from, to), pair(predicate, to, from)]
                    }
                    (None, names) => {
                        id = names.first().filter(|id| id.len() >= ID_DIGITS_MIN);
                        Vec::new()
                    }
                };
                let pairs = BTreeSet::from_iter(pairs);
                let is_meant = |it: &KnownAlias| {
                    pairs.contains(&it.pair) || id.is_some_and(|id| it.id.starts_with(id))
                };
                let writer = writer(client, &signing, keys, console)?;
                remove(&writer, NameRelation::of(refused), is_meant, console)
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
    verdicts: &AliasVerdicts,
    console: &mut CommandConsole<'_>,
) -> Result<(), CommandFailure> {
    let created = writer.add(NameRelation::Same, &verdicts.accepted)?;
    let existing = verdicts.accepted.len() - created;
    let declined = verdicts.refused.len() + verdicts.open;
    let refusals = match verdicts.refused.as_slice() {
        [] => 0,
        _ if listed(writer.client, NameRelation::Distinct)?.is_none() => {
            warn("this node's release cannot store refused aliases: they may be proposed again");
            0
        }
        pairs => refuse(writer, pairs)?,
    };
    if console.is_json {
        return Ok(console.json(&json!({
            "created": created,
            "existing": existing,
            "not_accepted": declined,
            "refusals_created": refusals,
        }))?);
    }
    console.line(format_args!(
        "aliases: {created} created, {existing} existing, {declined} not accepted"
    ))?;
    if refusals > 0 {
        tell(format_args!(
            "{} with `no` will not be proposed again: `stemedb alias list --refused` lists them.",
            counted(refusals as u64, "pair")
        ));
    }
    Ok(())
}

/// The names of a pair that have no claims, which suggests a typing error.
fn unknown_names(client: &NodeClient, pair: &NamePair) -> Result<Vec<String>, CommandFailure> {
    let mut unknown = Vec::new();
    for name in [&pair.from, &pair.to] {
        let terms = [
            (pair.kind.as_str(), name.as_str()),
            ("lens", "none"),
            ("valid_at", "any"),
            ("aliases", "follow"),
            ("limit", "1"),
        ];
        let reply = client.get("/v1/query", &terms.map(|(term, it)| (term, it.to_owned())))?;
        if reply
            .parsed::<QueryAnswer>()
            .is_ok_and(|it| it.result.answers.is_empty())
        {
            unknown.push(name.clone());
        }
    }
    Ok(unknown)
}

/// Records that the names of each pair are distinct. Returns the number of new refusals.
fn refuse(writer: &AliasWriter<'_>, pairs: &[NamePair]) -> Result<usize, CommandFailure> {
    let created = writer.add(NameRelation::Distinct, pairs)?;
    let pairs = BTreeSet::from_iter(pairs);
    for KnownAlias { pair, .. } in known(writer.client, NameRelation::Same)? {
        if pairs.contains(&pair) || pairs.contains(&pair.reversed()) {
            warn(&harmless(&format!(
                "an alias still joins {} and {}: `stemedb alias remove` retracts it, and so does \
                 the next `stemedb merge` if a merge made it",
                pair.from, pair.to
            )));
        }
    }
    Ok(created)
}

fn list(
    client: &NodeClient,
    relation: NameRelation,
    console: &mut CommandConsole<'_>,
) -> Result<(), CommandFailure> {
    let mut aliases = known(client, relation)?;
    aliases.sort_by(|one, other| one.pair.cmp(&other.pair));
    if console.is_json {
        return Ok(console.json(&json!({ relation.plural(): aliases }))?);
    }
    if aliases.is_empty() {
        return Ok(console.line(match relation {
            NameRelation::Same => "There are no aliases. `stemedb alias propose` looks for some.",
            NameRelation::Distinct => "No alias is refused.",
        })?);
    }
    let mut table = console.table(&["Kind", "From", "To", "Id"]);
    for KnownAlias { id, pair } in &aliases {
        table.add_row([pair.kind.as_str(), &pair.from, &pair.to, &console.id(id)].map(harmless));
    }
    Ok(console.line(table.trim_fmt())?)
}

fn remove(
    writer: &AliasWriter<'_>,
    relation: NameRelation,
    is_meant: impl Fn(&KnownAlias) -> bool,
    console: &mut CommandConsole<'_>,
) -> Result<(), CommandFailure> {
    let meant = || {
        let aliases = known(writer.client, relation)?
            .into_iter()
            .filter(&is_meant);
        Ok::<Vec<_>, CommandFailure>(
            aliases
                .filter_map(|it| RecordId::from_hex(&it.id))
                .collect(),
        )
    };
    let ids = meant()?;
    if ids.is_empty() {
        let why = match relation {
            NameRelation::Same => {
                "no such alias is in force: `stemedb alias list` shows their names, kinds and \
                 ids, and --refused retracts a refusal"
            }
            NameRelation::Distinct => {
                "no such refusal is in force: see `stemedb alias list --refused`"
            }
        };
        return Err(CommandFailure::Refused(why.to_owned()));
    }
    writer.retract(&ids)?;
    let left = meant()?.len();
    if left > 0 {
        let what = format!("{left} of {} {} still count", ids.len(), relation.plural());
        return Err(no_curator(&what, &writer.key));
    }
    if console.is_json {
        return Ok(console.json(&json!({"removed": ids.len()}))?);
    }
    Ok(console.line(format_args!("{}: {} removed", relation.plural(), ids.len()))?)
}
