//! `stemedb predicate rule`: curators' rules for predicates.

mod file;
mod preview;
mod sources;

use crate::sending::send;
use api_types::answer::{Receipt, RuleList, ShownRule};
use file::RuleFile;
pub(crate) use file::{RecordedRule, WrittenRule};
use host::text_input::composed;
use importer::bulk::erased_among;
use merging::aliases::AliasWriter;
use model::erasure::TRIAL_TIME;
use model::record::{OpaqueKind as _, PredicateRule};
use model::{AgentId, RecordBody, RecordKind, Timestamp};
use signing::key_folder::NamedKey;
use signing::options::{SigningOptions, post_for_effect};
use signing::{no_curator, refused, signed_line, sole_author};
use sources::SourceNames;
use std::path::{Path, PathBuf};
use stemedb_client::NodeClient;
use stemedb_client::typed::{get, understood};
use terminal::console::{CommandConsole, warn};
use terminal::failure::CommandFailure;
use terminal::text::{counted, harmless};

/// Subcommands of `predicate rule`.
#[derive(Clone, Debug, clap::Subcommand)]
pub enum RuleCommand {
    /// Sets the rule for a predicate; parts that are not given stay as they are
    Set(Box<SetRule>),
    /// Lists the rules in force
    List,
    /// Removes the rule for a predicate
    Remove {
        /// The predicate and prefix of the rule to remove.
        #[command(flatten)]
        place: RulePlaceOptions,
        /// The signing and dry-run options.
        #[command(flatten)]
        change: RuleChangeOptions,
    },
    /// Prints all rules as a file for `rule apply`
    Export,
    /// Signs the rules of a file that differ from those in force
    Apply {
        /// The rules, as `rule export` prints them
        file: PathBuf,
        /// Also removes the rules that are not in the file
        #[arg(long)]
        prune: bool,
        /// The signing and dry-run options.
        #[command(flatten)]
        change: RuleChangeOptions,
    },
}

/// The predicate and the subjects of a rule.
#[derive(Clone, Debug, clap::Args)]
pub struct RulePlaceOptions {
    /// The predicate, like revenue
    pub predicate: String,
    /// Only this subject and those below it; there it replaces a wider rule
    #[arg(long)]
    pub prefix: Option<String>,
}

/// Flags for a change of rules: a dry run, or the key to sign with.
#[derive(Clone, Debug, clap::Args)]
pub struct RuleChangeOptions {
    /// Lists the answers that would change, and signs nothing
    #[arg(long)]
    pub dry_run: bool,
    /// The flags that choose the signing key and the timestamp to sign.
    #[command(flatten)]
    pub signing: SigningOptions,
}

/// Arguments of `rule set`: the parts of a rule to change.
#[derive(Clone, Debug, clap::Args)]
pub struct SetRule {
    /// The predicate and prefix of the rule to set.
    #[command(flatten)]
    pub place: RulePlaceOptions,
    /// A source to believe, by its name or key; repeat it, the best first
    #[arg(long, value_name = "SOURCE")]
    pub prefer: Vec<String>,
    /// Which value to take where the sources do not decide
    #[arg(long)]
    #[arg(value_parser = ["newest", "largest", "smallest", "longest", "none"])]
    pub fallback: Option<String>,
    /// Lets the preferred sources and the fallback override the evidence
    #[arg(long)]
    pub strict: bool,
    /// Uses the preferred sources and the fallback only to break ties: the default
    #[arg(long, conflicts_with = "strict")]
    pub ties: bool,
    /// Adds values that mean the same, like Switzerland=CH; the first is shown if it is stated
    #[arg(long, value_name = "VALUES")]
    pub synonyms: Vec<String>,
    /// Takes this predicate from the same source, like longitude with latitude; repeat it for more
    #[arg(long, value_name = "PREDICATE")]
    pub together: Vec<String>,
    /// Takes no other predicate from the same source: the default
    #[arg(long, conflicts_with = "together")]
    pub alone: bool,
    /// The signing and dry-run options.
    #[command(flatten)]
    pub change: RuleChangeOptions,
}

impl RuleCommand {
    /// Lists, exports, previews or signs rules.
    ///
    /// # Errors
    ///
    /// [`CommandFailure`] if a rule is invalid, or the node refuses it or does not respond.
    pub fn run(
        &self,
        client: &NodeClient,
        keys: &Path,
        console: &mut CommandConsole<'_>,
    ) -> Result<(), CommandFailure> {
        let listed = get(client, "/v1/rules")?;
        if console.is_json && matches!(self, Self::List | Self::Export) {
            return Ok(console.json(&listed)?);
        }
        let RuleList { rules } = understood(listed)?;
        let mut names = SourceNames::new(client, keys);
        let in_force = Vec::from_iter(rules.iter().map(WrittenRule::from));
        let (wanted, change) = match self {
            Self::List => return list(&rules, &mut names, console),
            Self::Export => return RuleFile::print(in_force, &mut names, console),
            Self::Set(set) => (vec![set.over(&in_force)], &set.change),
            Self::Remove { place, change } => (vec![place.ending(&in_force)?], change),
            Self::Apply {
                file,
                prune,
                change,
            } => {
                let mut wanted = RuleFile::read(file)?;
                if *prune {
                    let mut ended = change.replaceable(client, keys)?;
                    ended.retain(|old| !wanted.iter().any(|new| new.replaces(old)));
                    wanted.extend(ended.iter().map(WrittenRule::ended));
                }
                (wanted, change)
            }
        };
        let mut changed = Vec::new();
        for mut rule in wanted {
            for source in &mut rule.prefer {
                *source = names.key_of(source)?;
            }
            let before = in_force.iter().find(|old| rule.replaces(old));
            if rule != before.cloned().unwrap_or_else(|| rule.ended()) {
                changed.push(rule);
            }
        }
        let timestamp = change
            .signing
            .time(console.now)
            .map_err(|why| refused(&why))?;
        let mut newer =
            (in_force.iter().zip(&rules)).filter(|(_, it)| it.timestamp >= timestamp.ms());
        if let Some((old, _)) = newer.find(|(old, _)| changed.iter().any(|new| new.replaces(old))) {
            return Err(CommandFailure::Refused(format!(
                "the rule for {} is newer than this change, and would stay in force: check \
                 --timestamp and this machine's clock",
                old.place()
            )));
        }
        if changed.is_empty() {
            console.note("No rule changes.");
            return Ok(());
        }
        if change.dry_run {
            // A preview does not depend on the author, so use a dummy id.
            let records = records(&changed, AgentId([0; 32]), timestamp)?;
            return preview::print(records, &in_force, client, console);
        }
        let key = change.signing.key(keys)?;
        sign(&changed, timestamp, &key, client, console)
    }
}

/// The rules in force, with the names of their sources. A release that has no rules has none.
pub(crate) fn written_rules(
    client: &NodeClient,
    keys: &Path,
) -> Result<Vec<WrittenRule>, CommandFailure> {
    let reply = client.get("/v1/rules", &[])?;
    if reply.status == 404 {
        return Ok(Vec::new());
    }
    let RuleList { rules } = reply.parsed()?;
    with_source_names(rules.iter().map(WrittenRule::from).collect(), client, keys)
}

/// Replaces the keys of the rules' sources with their names.
pub(crate) fn with_source_names(
    mut rules: Vec<WrittenRule>,
    client: &NodeClient,
    keys: &Path,
) -> Result<Vec<WrittenRule>, CommandFailure> {
    let mut names = SourceNames::new(client, keys);
    for source in rules.iter_mut().flat_map(|rule| &mut rule.prefer) {
        *source = names.name_of(source)?;
    }
    Ok(rules)
}

/// Signs rules that name their sources, and returns their number. Leaves out the erased ones, with
/// a warning, unless the caller `allows_erased`. Fails if a rule does not count.
pub(crate) fn sign_written(
    mut rules: Vec<WrittenRule>,
    writer: &AliasWriter<'_>,
    keys: &Path,
    allows_erased: bool,
) -> Result<usize, CommandFailure> {
    let mut names = SourceNames::new(writer.client, keys);
    for source in rules.iter_mut().flat_map(|rule| &mut rule.prefer) {
        *source = names.key_of(source)?;
    }
    if !allows_erased {
        pass_over_erased(&mut rules, writer)?;
    }
    for record in records(&rules, writer.key.agent_id(), writer.time)? {
        let body = RecordBody::Opaque(Box::new(record.into_opaque()));
        let (id, line) = signed_line(body, &writer.key).map_err(|why| refused(&why))?;
        let receipt = post_for_effect(writer.client, RecordKind::PredicateRule, &line, false)?;
        if (understood::<Receipt>(receipt)?.effect).is_some_and(|it| !it.counts) {
            // It would take effect if the signer later became a curator.
            writer.retract_because(&[id], "the rule has no effect")?;
            return Err(no_curator("no rule is set", &writer.key));
        }
    }
    Ok(rules.len())
}

/// Drops the rules that an operator has erased. The node is asked by a dry run.
fn pass_over_erased(
    rules: &mut Vec<WrittenRule>,
    writer: &AliasWriter<'_>,
) -> Result<(), CommandFailure> {
    let trials = records(rules, writer.key.agent_id(), TRIAL_TIME)?;
    let trials = (0..).zip(trials).map(|(at, record)| {
        let body = RecordBody::Opaque(Box::new(record.into_opaque()));
        let (_, line) = signed_line(body, &writer.key).map_err(|why| refused(&why))?;
        Ok((at, line))
    });
    let erased = erased_among(writer.client, trials)?.numbers;
    let mut numbers = 0..;
    for rule in rules.extract_if(.., |_| {
        numbers.next().is_some_and(|it| erased.contains(&it))
    }) {
        warn(&harmless(&format!(
            "passed over the rule for {} in the corrections: an operator has erased it; to make it \
             count, repeat it with `stemedb predicate rule set`, and merge again",
            rule.place()
        )));
    }
    Ok(())
}

/// Signs and sends rules whose sources are resolved to agent ids. If one is malformed, none is
/// signed.
fn sign(
    rules: &[WrittenRule],
    timestamp: Timestamp,
    key: &NamedKey,
    client: &NodeClient,
    console: &mut CommandConsole<'_>,
) -> Result<(), CommandFailure> {
    for (rule, record) in rules.iter().zip(records(rules, key.agent_id(), timestamp)?) {
        if rules.len() > 1 && !console.is_json {
            console.line(format_args!("{}:", rule.place()))?;
        }
        let body = RecordBody::Opaque(Box::new(record.into_opaque()));
        send(client, RecordKind::PredicateRule, body, key, console)?;
    }
    Ok(())
}

fn records(
    rules: &[WrittenRule],
    author: AgentId,
    timestamp: Timestamp,
) -> Result<Vec<PredicateRule>, CommandFailure> {
    let authors = sole_author(author).map_err(|refusal| refused(&refusal))?;
    let records = rules.iter().map(|rule| rule.record(&authors, timestamp));
    records.collect()
}

impl RulePlaceOptions {
    fn empty_rule(&self) -> WrittenRule {
        WrittenRule {
            predicate: composed(&self.predicate),
            prefix: self.prefix.as_deref().map(composed),
            ..WrittenRule::default()
        }
    }

    fn ending(&self, in_force: &[WrittenRule]) -> Result<WrittenRule, CommandFailure> {
        let rule = self.empty_rule();
        match in_force.iter().any(|old| rule.replaces(old)) {
            true => Ok(rule),
            false => Err(CommandFailure::Refused(format!(
                "there is no rule for {}: `stemedb predicate rule list` lists them",
                rule.place()
            ))),
        }
    }
}

impl SetRule {
    /// Applies the given flags to the rule in force, or to an empty rule if there is none.
    fn over(&self, in_force: &[WrittenRule]) -> WrittenRule {
        let empty = self.place.empty_rule();
        let before = in_force.iter().find(|old| empty.replaces(old));
        let mut rule = before.cloned().unwrap_or(empty);
        if !self.prefer.is_empty() {
            rule.prefer.clone_from(&self.prefer);
        }
        rule.fallback = (self.fallback.clone().or(rule.fallback)).filter(|word| word != "none");
        rule.strict = self.strict || (rule.strict && !self.ties);
        if self.alone || !self.together.is_empty() {
            rule.together = self.together.iter().map(|name| composed(name)).collect();
        }
        for values in &self.synonyms {
            let set = Vec::from_iter(values.split('=').map(|value| composed(value.trim())));
            let shares_a_value = |old: &&mut Vec<String>| old.iter().any(|it| set.contains(it));
            match rule.synonyms.iter_mut().find(shares_a_value) {
                Some(old) => {
                    old.retain(|value| !set.contains(value));
                    old.splice(..0, set);
                }
                None => rule.synonyms.push(set),
            }
        }
        rule
    }
}

impl RuleChangeOptions {
    /// Fetches the predicate rules in force that the signing curator has the right to replace.
    fn replaceable(
        &self,
        client: &NodeClient,
        keys: &Path,
    ) -> Result<Vec<WrittenRule>, CommandFailure> {
        let curator = self.signing.key(keys)?.agent_id().to_string();
        let RuleList { rules } = client.get("/v1/rules", &[("curator", curator)])?.parsed()?;
        Ok(rules.iter().map(WrittenRule::from).collect())
    }
}

fn list(
    rules: &[ShownRule],
    names: &mut SourceNames<'_>,
    console: &mut CommandConsole<'_>,
) -> Result<(), CommandFailure> {
    if rules.is_empty() {
        return Ok(console.line("No curator has set a rule yet.")?);
    }
    let mut table = console.table(&[
        "Predicate",
        "Prefix",
        "Believes",
        "When",
        "Synonyms",
        "With",
        "Rule",
    ]);
    for rule in rules {
        let sources = rule.sources.iter().map(|key| names.name_of(key));
        let mut believed = sources.collect::<Result<Vec<_>, _>>()?;
        believed.extend(rule.fallback.as_deref().map(|word| format!("the {word}")));
        let when = match (&rule.order, believed.is_empty()) {
            (_, true) => "",
            (Some(_), false) => "always",
            (None, false) => "in ties",
        };
        let synonyms = match rule.synonyms.as_slice() {
            [] => String::new(),
            [set] => set.join(" = "),
            sets => counted(sets.len() as u64, "set"),
        };
        let prefix = rule.prefix.as_deref().unwrap_or_default();
        let texts = [
            &rule.predicate,
            prefix,
            &believed.join(", then "),
            when,
            &synonyms,
            &rule.together.join(", "),
        ];
        table.add_row(
            texts
                .map(harmless)
                .into_iter()
                .chain([console.id(&rule.id)]),
        );
    }
    console.line(table.trim_fmt())?;
    for rule in rules {
        if let Some(better) = rules
            .iter()
            .find(|it| Some(&it.id) == rule.shadowed_by.as_ref())
        {
            let (own, better) = (WrittenRule::from(rule).place(), harmless(&better.predicate));
            warn(&format!(
                "the rule for {own} does not apply: the rule for its preferred name {better} does"
            ));
        }
    }
    Ok(())
}
