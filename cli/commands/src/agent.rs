//! `stemedb agent curator`, `stemedb agent tier` and `stemedb agent`: make and show the rulings on
//! which agents count, how much, and since when.
//!
//! An agent is named by its id, by a file with its key, or by the name of its key in the key
//! folder.

use crate::withdrawal::CuratedWork;
use ::cluster::control::LIFELONG_SINCE;
use api_types::admin::{ClusterReport, CurrentAuthorities, DatedRuling};
use api_types::request::{RulingKind, RulingRequest};
use comfy_table::ColumnConstraint;
use host::text_input::composed;
use model::record::SourceClass;
use model::{AgentId, Stamp};
use signing::key_folder::{KeyFolder, NamedKey};
use signing::options::source_class;
use std::collections::BTreeMap;
use std::path::Path;
use stemedb_client::typed::{get, post, understood};
use stemedb_client::{ClientError, NodeClient};
use terminal::console::{CommandConsole, TextTone, tell, warn};
use terminal::failure::CommandFailure;
use terminal::text::harmless;
use terminal::time_flags;

pub(crate) const AUTHORITIES: &str = "/v1/admin/authorities";

/// Commands for curators.
#[derive(Clone, Debug, clap::Subcommand)]
pub enum CuratorCommand {
    /// Makes a source a curator, of all subjects or of some, from now on
    Add(CuratorAppointment),
    /// Ends a source's role as curator; its work so far goes on counting
    ///
    /// Its aliases, rules, decisions and retractions stay until another curator undoes them. What
    /// it signs from now on counts like any other source's records.
    Remove(CuratorRemoval),
    /// Lists the curators, and the retired ones whose work counts
    List(HistoryArguments),
}

/// Commands for tiers.
#[derive(Clone, Debug, clap::Subcommand)]
pub enum TierCommand {
    /// Grants a source a tier, the strongest that its claims may have from now on
    #[command(name = "set", alias = "grant")]
    Grant(TierGrant),
    /// Revokes a source's tier
    ///
    /// Its claims are then treated like those of any source without a tier: see
    /// `cluster config set --tiers-open`.
    #[command(name = "remove", alias = "revoke")]
    Revoke(AgentArgument),
    /// Lists the sources with their granted tiers
    List(HistoryArguments),
}

/// Commands for agents.
#[derive(Clone, Debug, clap::Subcommand)]
pub enum AgentCommand {
    /// Admits a source
    ///
    /// Its records then count even after `cluster config set --agents-open false`.
    #[command(name = "add", alias = "admit")]
    Admit(AgentArgument),
    /// Revokes a source's admission
    #[command(name = "remove", alias = "expel")]
    Expel(AgentArgument),
    /// Blocks a source whose key leaked
    ///
    /// Its records from now on, or since --since, do not count. Answers as of an earlier time do
    /// not change.
    Block(BlockedAgent),
    /// Lifts the block on a source
    Unblock(AgentArgument),
    /// Lists the admitted and the blocked sources
    List(HistoryArguments),
}

/// Arguments of `agent block`: the agent and the start of the block.
#[derive(Clone, Debug, clap::Args)]
pub struct BlockedAgent {
    /// The source to block.
    #[command(flatten)]
    pub agent: AgentArgument,
    /// Records that nodes accepted after this time do not count, like 2027-01-15T12:00:00Z
    /// [default: now]
    #[arg(long, value_name = "TIME", value_parser = time_flags::for_ruling)]
    pub since: Option<String>,
}

/// A command-line argument that names an agent.
#[derive(Clone, Debug, clap::Args)]
pub struct AgentArgument {
    /// The source's id, the file with its key, or the name of its key in the key folder
    #[arg(value_name = "KEY-OR-AGENT")]
    pub agent: String,
}

/// Arguments of `agent curator add`: the agent and the subjects that it may curate.
#[derive(Clone, Debug, clap::Args)]
pub struct CuratorAppointment {
    /// The source to appoint.
    #[command(flatten)]
    pub agent: AgentArgument,
    /// Only for this subject and all below it, like hr://team-a; repeatable, and replaces the
    /// curator's earlier prefixes [default: all subjects]
    #[arg(long = "prefix", value_name = "PREFIX")]
    pub prefixes: Vec<String>,
}

/// Arguments of `agent curator remove`: the curator, and what becomes of its work.
#[derive(Clone, Debug, clap::Args)]
pub struct CuratorRemoval {
    /// The curator to remove.
    #[command(flatten)]
    pub agent: AgentArgument,
    /// Also withdraws all its work, even if it was removed before, and says how much stops
    /// counting; answers as of an earlier time do not change
    #[arg(long)]
    pub withdraw: bool,
    /// Keeps only the work that nodes accepted by this time, like 2027-01-15T12:00:00Z
    /// [default: now]
    #[arg(
        long,
        value_name = "TIME",
        value_parser = time_flags::for_ruling,
        conflicts_with = "withdraw"
    )]
    pub since: Option<String>,
}

/// Arguments of `agent tier set`: the agent and the tier to grant.
#[derive(Clone, Debug, clap::Args)]
pub struct TierGrant {
    /// The source that is granted the tier.
    #[command(flatten)]
    pub agent: AgentArgument,
    /// regulatory, clinical, observational, expert, community or anecdotal, from the strongest to
    /// the weakest
    #[arg(value_name = "TIER", value_parser = source_class)]
    pub tier: SourceClass,
}

/// Selects whether a list shows only the current rulings or past ones too.
#[derive(Clone, Copy, Debug, clap::Args)]
pub struct HistoryArguments {
    /// Includes past entries, also revoked ones
    #[arg(long)]
    pub history: bool,
}

impl CuratorCommand {
    /// Appoints, removes or lists curators, through the admin listener of any node. `reader`
    /// connects to the client listener, to count withdrawn work.
    ///
    /// # Errors
    ///
    /// [`CommandFailure`] if there is no such key, the node refuses, the control plane has no
    /// leader, or the node does not answer.
    pub fn run(
        &self,
        admin: &NodeClient,
        reader: &dyn Fn() -> Result<NodeClient, CommandFailure>,
        keys: &Path,
        console: &mut CommandConsole<'_>,
    ) -> Result<(), CommandFailure> {
        let keys = KeyFolder::new(keys, true);
        match self {
            Self::Add(CuratorAppointment { agent, prefixes }) => {
                let mut request = agent.ruling(RulingKind::Appoint, &keys)?;
                let mut is = "is a curator".to_owned();
                if !prefixes.is_empty() {
                    let prefixes: Vec<_> = prefixes.iter().map(|text| composed(text)).collect();
                    is = format!("{is} of {}", harmless(&prefixes.join(", ")));
                    request.prefixes = Some(prefixes);
                }
                rule(admin, &request, &is, console)
            }
            Self::Remove(removal) if removal.withdraw => {
                let request = removal.agent.ruling(RulingKind::Dismiss, &keys)?;
                withdraw(admin, reader, &request, console)
            }
            Self::Remove(CuratorRemoval { agent, since, .. }) => {
                let mut request = agent.ruling(RulingKind::Retire, &keys)?;
                request.since.clone_from(since);
                retire(admin, &request, console)
            }
            Self::List(shown) => {
                let present = |all: CurrentAuthorities| [all.curators, all.retired].concat();
                let rulings = ShownRulings(&["appoint", "retire", "dismiss"], present);
                shown.list(admin, &rulings, &keys, console)
            }
        }
    }
}

impl AgentCommand {
    /// Admits, expels, blocks, unblocks or lists agents, through the admin listener of any node.
    ///
    /// # Errors
    ///
    /// Fails in the same cases as [`CuratorCommand::run`].
    pub fn run(
        &self,
        admin: &NodeClient,
        keys: &Path,
        console: &mut CommandConsole<'_>,
    ) -> Result<(), CommandFailure> {
        let keys = KeyFolder::new(keys, true);
        let (ruling, agent, is) = match self {
            Self::Admit(agent) => (RulingKind::Admit, agent, "is admitted"),
            Self::Expel(agent) => (RulingKind::Expel, agent, "is not admitted"),
            Self::Unblock(agent) => (RulingKind::Unblock, agent, "is not blocked"),
            Self::Block(BlockedAgent { agent, since }) => {
                let mut request = agent.ruling(RulingKind::Block, &keys)?;
                request.since.clone_from(since);
                return rule(admin, &request, "is blocked", console);
            }
            Self::List(shown) => {
                let words = [
                    "admit",
                    "expel",
                    "block",
                    "unblock",
                    "open_agents",
                    "close_agents",
                ];
                let rulings = ShownRulings(&words, |all| all.agents);
                return shown.list(admin, &rulings, &keys, console);
            }
        };
        rule(admin, &agent.ruling(ruling, &keys)?, is, console)?;
        // The ruling is stored, so a failed request only costs this note.
        let are_open =
            || get(admin, AUTHORITIES).is_ok_and(|it: CurrentAuthorities| it.agents_open);
        if !matches!(self, Self::Unblock(_)) && are_open() {
            tell(
                "This changes no answer yet: every source counts until `stemedb cluster config set \
                 --agents-open false`. `stemedb agent block` stops a single source.",
            );
        }
        Ok(())
    }
}

impl TierCommand {
    /// Grants, revokes or lists tiers, through the admin listener of any node.
    ///
    /// # Errors
    ///
    /// Fails in the same cases as [`CuratorCommand::run`].
    pub fn run(
        &self,
        admin: &NodeClient,
        keys: &Path,
        console: &mut CommandConsole<'_>,
    ) -> Result<(), CommandFailure> {
        let keys = KeyFolder::new(keys, true);
        match self {
            Self::Grant(TierGrant { agent, tier }) => {
                let mut request = agent.ruling(RulingKind::Grant, &keys)?;
                request.tier = Some(tier.as_str().to_owned());
                let is = format!("is granted {}", tier.as_str());
                rule(admin, &request, &is, console)?;
                if !console.is_json {
                    tell(
                        "A grant is an upper limit, and raises no claim: each claim states its \
                         own tier (`--source-class`).",
                    );
                }
                Ok(())
            }
            Self::Revoke(agent) => {
                let request = agent.ruling(RulingKind::Revoke, &keys)?;
                rule(admin, &request, "is granted no tier", console)
            }
            Self::List(shown) => {
                let words = ["grant", "revoke", "open_tiers", "close_tiers"];
                let rulings = ShownRulings(&words, |all| all.tiers);
                shown.list(admin, &rulings, &keys, console)
            }
        }
    }
}

impl AgentArgument {
    fn ruling(&self, kind: RulingKind, keys: &KeyFolder) -> Result<RulingRequest, CommandFailure> {
        Ok(RulingRequest::new(kind, self.id(keys)?))
    }

    /// The id of the agent that the argument names.
    fn id(&self, keys: &KeyFolder) -> Result<AgentId, CommandFailure> {
        if let Some(agent) = AgentId::from_hex(&self.agent) {
            return Ok(agent);
        }
        let path = Path::new(&self.agent);
        if path.is_file() {
            return Ok(NamedKey::read(path)?.agent_id());
        }
        let named: Vec<_> = keys
            .names()
            .into_iter()
            .filter(|(_, name)| *name == self.agent)
            .collect();
        match named.as_slice() {
            [(agent, _)] => AgentId::from_hex(agent).ok_or_else(|| {
                CommandFailure::Failed(format!("{agent} is not the id of a source"))
            }),
            [] => Err(CommandFailure::Usage(format!(
                "{:?} is not a source: give its id, 64 lower-case hex digits, a file with its key, \
                 or the name of a key in the key folder",
                self.agent
            ))),
            _ => Err(CommandFailure::Usage(format!(
                "several keys in the key folder are called {:?}: give the source's id",
                self.agent
            ))),
        }
    }
}

/// Sends a ruling, and prints the agent's new status (`is`) with the time when it takes effect.
fn rule(
    admin: &NodeClient,
    request: &RulingRequest,
    is: &str,
    console: &mut CommandConsole<'_>,
) -> Result<(), CommandFailure> {
    let answer = post(admin, AUTHORITIES, request)?;
    if console.is_json {
        return Ok(console.json(&answer)?);
    }
    Ok(console.line(status(request, is, &understood(answer)?))?)
}

/// Retires a curator, and says that its work stays. A cluster that cannot retire curators yet
/// dismisses it, as the command did in earlier releases.
fn retire(
    admin: &NodeClient,
    request: &RulingRequest,
    console: &mut CommandConsole<'_>,
) -> Result<(), CommandFailure> {
    let answer = match post(admin, AUTHORITIES, request) {
        Err(ClientError::Problem {
            status: 400 | 409 | 422,
            ..
        }) if request.since.is_none() && lacks_retirements(admin) => {
            return dismiss_instead(admin, request, console);
        }
        answer => answer?,
    };
    if console.is_json {
        return Ok(console.json(&answer)?);
    }
    let ruled: DatedRuling = understood(answer)?;
    console.line(status(request, "is not a curator", &ruled))?;
    if ruled.retired_after.is_some() {
        console.line("its work so far goes on counting; --withdraw ends that")?;
    }
    Ok(())
}

/// Whether the cluster's format version is known to be too early for curators to retire.
fn lacks_retirements(admin: &NodeClient) -> bool {
    let cluster = get::<ClusterReport>(admin, "/v1/admin/cluster").ok();
    let active = cluster.and_then(|it| it.active_version);
    active.is_some_and(|version| version < LIFELONG_SINCE.0)
}

/// Dismisses the curator that `retirement` names, and says how to make its work count again.
fn dismiss_instead(
    admin: &NodeClient,
    retirement: &RulingRequest,
    console: &mut CommandConsole<'_>,
) -> Result<(), CommandFailure> {
    let dismissal = RulingRequest {
        ruling: RulingKind::Dismiss,
        ..retirement.clone()
    };
    rule(admin, &dismissal, "is not a curator", console)?;
    warn(&format!(
        "its aliases, rules, decisions and retractions no longer count, since the cluster's format \
         version cannot keep them. To keep them, run `stemedb node activate {LIFELONG_SINCE}`, add \
         the curator again, and remove it with --since and the time of this removal"
    ));
    Ok(())
}

/// Dismisses a curator, and says how much stops counting. The curator is dismissed even if that
/// cannot be counted, as with an access key that may not read.
fn withdraw(
    admin: &NodeClient,
    reader: &dyn Fn() -> Result<NodeClient, CommandFailure>,
    request: &RulingRequest,
    console: &mut CommandConsole<'_>,
) -> Result<(), CommandFailure> {
    let before = reader().and_then(|client| Ok((CuratedWork::fetch(&client)?, client)));
    let mut answer = post(admin, AUTHORITIES, request)?;
    let ruled: DatedRuling = understood(answer.clone())?;
    if !console.is_json {
        console.line(status(request, "is not a curator", &ruled))?;
    }
    let ruled_at = ruled.since.and_then(|since| since.parse().ok());
    let withdrawn = ruled_at.map(|at| before.and_then(|(work, client)| work.ended_by(&client, at)));
    match (withdrawn, answer.as_object_mut()) {
        (Some(Ok(withdrawn)), Some(fields)) if console.is_json => {
            fields.insert("withdrawn".to_owned(), serde_json::json!(withdrawn));
        }
        (Some(Ok(withdrawn)), _) => console.line(withdrawn)?,
        (Some(Err(why)), _) => warn(&format!(
            "its aliases, rules, decisions, retractions and key links no longer count, but their \
             number is unknown: {why}"
        )),
        (None, _) => {}
    }
    if console.is_json {
        console.json(&answer)?;
    }
    Ok(())
}

/// Says what the agent of a request now `is`, and since when.
fn status(request: &RulingRequest, is: &str, ruled: &DatedRuling) -> String {
    let since = start(ruled).map(moment);
    let since = since.map_or_else(String::new, |since| format!(" since {since}"));
    format!("{} {is}{since}", request.agent_id)
}

/// The kinds of ruling that a list shows, and a function that selects the rulings now in force.
struct ShownRulings<'a>(&'a [&'a str], fn(CurrentAuthorities) -> Vec<DatedRuling>);

impl HistoryArguments {
    /// Prints the selected rulings as a table, or the node's whole response with `--json`.
    fn list(
        self,
        admin: &NodeClient,
        ShownRulings(words, present): &ShownRulings<'_>,
        keys: &KeyFolder,
        console: &mut CommandConsole<'_>,
    ) -> Result<(), CommandFailure> {
        let answer = admin.get(AUTHORITIES, &[])?.taken()?;
        if console.is_json {
            return Ok(console.json(&answer)?);
        }
        let mut answer: CurrentAuthorities = understood(answer)?;
        let rulings = if self.history {
            answer
                .history
                .retain(|ruled| words.contains(&ruled.ruling.as_str()));
            answer.history
        } else {
            present(answer)
        };
        Ok(print(&rulings, &keys.names(), console)?)
    }
}

fn print(
    rulings: &[DatedRuling],
    names: &BTreeMap<String, String>,
    console: &mut CommandConsole<'_>,
) -> std::io::Result<()> {
    if rulings.is_empty() {
        return console.line(console.paint(TextTone::Dim, "nobody"));
    }
    let mut table = console.table(&["Source", "Name", "Is", "Since"]);
    for ruled in rulings {
        let agent = ruled.agent_id.as_deref().unwrap_or("all others");
        let name = names.get(agent).map_or("", String::as_str);
        let since = start(ruled).map(moment).unwrap_or_default();
        let is = match ruled.prefixes.as_slice() {
            [] => effect(ruled).to_owned(),
            prefixes => format!("{} of {}", effect(ruled), prefixes.join(", ")),
        };
        table.add_row([
            harmless(agent),
            harmless(name),
            harmless(&is),
            harmless(&since),
        ]);
    }
    // Never wrap the ids, so that users can copy them.
    if let Some(agents) = table.column_mut(0) {
        agents.set_constraint(ColumnConstraint::ContentWidth);
    }
    console.line(table.trim_fmt())
}

/// The time at which a ruling on an agent, such as a block or an appointment, takes effect.
fn start(ruled: &DatedRuling) -> Option<&str> {
    let after = ruled
        .blocked_after
        .as_ref()
        .or(ruled.retired_after.as_ref());
    after.or(ruled.since.as_ref()).map(String::as_str)
}

/// Describes the status that a ruling gives its agent, such as "curator" or "blocked".
fn effect(ruled: &DatedRuling) -> &str {
    match (ruled.ruling.as_str(), &ruled.tier) {
        ("appoint", _) => "curator",
        ("retire", _) => "retired curator",
        ("dismiss", _) => "no curator",
        ("revoke", _) => "granted no tier",
        ("open_tiers", _) => "as they claim",
        ("close_tiers", _) => "anecdotal",
        ("admit", _) => "admitted",
        ("expel", _) => "not admitted",
        ("block", _) => "blocked",
        ("unblock", _) => "not blocked",
        ("open_agents", _) => "count",
        ("close_agents", _) => "do not count",
        (_, Some(tier)) => tier,
        (other, None) => other,
    }
}

/// Formats a stamp as an RFC 3339 time. Text that is not a stamp is returned unchanged.
fn moment(stamp: &str) -> String {
    let seconds = stamp
        .parse()
        .ok()
        .and_then(|stamp: Stamp| i64::try_from(stamp.ms() / 1000).ok());
    let moment = seconds.and_then(|seconds| jiff::Timestamp::from_second(seconds).ok());
    moment.map_or_else(|| stamp.to_owned(), |moment| moment.to_string())
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::status::tests::shown;
    use expect_test::expect_file;
    use serde_json::json;

    const AGENT: &str = "3b6a27bcceb6a42d62a3a8d02a6f0d73653215771de243a63ac048a18b59da29";

    #[test]
    fn rulings_are_shown_with_the_names_of_agents_and_when_they_began_to_count() {
        let ruled = |ruling: &str, agent: bool, tier: Option<&str>| {
            let agent = agent.then_some(AGENT);
            understood::<DatedRuling>(json!({
                "since": "1785000000123.4",
                "ruling": ruling,
                "agent_id": agent,
                "tier": tier,
            }))
            .unwrap()
        };
        let rulings = [
            ruled("appoint", true, None),
            ruled("dismiss", true, None),
            ruled("grant", true, Some("clinical")),
            ruled("revoke", true, None),
            ruled("close_tiers", false, None),
            ruled("open_tiers", false, None),
        ];
        let names = BTreeMap::from([(AGENT.to_owned(), "the\nagency".to_owned())]);
        expect_file!["snapshots/rulings.txt"].assert_eq(
            &shown(|console| print(&rulings, &names, console))
                .replace("\n ", "\n")
                .replacen(' ', "", 1),
        );
        assert_eq!(shown(|console| print(&[], &names, console)), "nobody\n");
    }

    #[test]
    fn an_agent_is_named_by_id_key_or_name() {
        let folder = tempfile::tempdir().unwrap();
        let mut keys = KeyFolder::new(folder.path(), false);
        let key = keys.key_of("the agency").unwrap().agent_id();
        let id = |agent: &str| {
            AgentArgument {
                agent: agent.to_owned(),
            }
            .id(&keys)
        };
        assert_eq!(id(AGENT).unwrap().to_string(), AGENT);
        assert_eq!(id("the agency").unwrap(), key);
        let own = folder.path().join("own.key");
        NamedKey::generate("the agency")
            .unwrap()
            .write(&own)
            .unwrap();
        assert_eq!(
            id(own.to_str().unwrap()).unwrap(),
            NamedKey::read(&own).unwrap().agent_id()
        );
        assert!(
            id("the agency")
                .unwrap_err()
                .to_string()
                .contains("several keys")
        );
        assert!(
            id("nobody")
                .unwrap_err()
                .to_string()
                .contains("64 lower-case hex digits")
        );
    }
}
