//! Lists, adds and retracts the aliases and refused aliases on a node.

use crate::past::past_records;
use api_types::ALIASES_MAX;
use api_types::answer::Receipt;
use api_types::json::envelope_json;
use common::failure::CommandFailure;
use common::text::harmless;
use importer::bulk::{erased_among, send_all};
use model::acceptance::sign_batch;
use model::canonical::{canonical_bytes, id_of};
use model::erasure::TRIAL_TIME;
use model::record::{
    Brief, DistinctNames, OpaqueKind, Predicate, PredicateAlias, Retraction, RetractionScope,
    Subject, SubjectPair,
};
use model::{Alias, InputRefusal, RecordBody, RecordId, RecordKind, Timestamp};
use serde::{Deserialize, Serialize};
use signing::key_folder::NamedKey;
use signing::no_curator;
use signing::options::post_for_effect;
use signing::{refused, signed_line, sole_author};
use std::collections::BTreeSet;
use stemedb_client::typed::understood;
use stemedb_client::{ClientError, NodeClient};

/// Maximum pairs that are signed together.
const BATCH_PAIRS_MAX: usize = 1024;

/// Whether an alias joins two subjects or two predicates.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
#[serde(rename_all = "lowercase")]
pub enum AliasKind {
    /// The names are subjects.
    Subject,
    /// The names are predicates.
    Predicate,
}

/// A curator's verdict on whether two names mean the same thing.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum NameRelation {
    /// The names mean the same thing: an alias.
    Same,
    /// The names mean different things: a refused alias.
    Distinct,
}

/// Two names. In an alias, `to` is the preferred one.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
pub struct NamePair {
    /// Whether the names are subjects or predicates.
    pub kind: AliasKind,
    /// The name that is joined to the other.
    pub from: String,
    /// The other name.
    pub to: String,
}

/// An alias or a refusal that is in force, with the id of its record.
#[derive(Debug, Serialize, Deserialize)]
pub struct KnownAlias {
    /// The id of the record.
    pub id: String,
    /// The two names.
    #[serde(flatten)]
    pub pair: NamePair,
}

#[derive(Deserialize)]
struct KnownAliasPage {
    aliases: Vec<KnownAlias>,
    cursor: Option<String>,
}

#[derive(Deserialize)]
struct MergeAliasList {
    aliases: Vec<String>,
}

/// Signs and sends aliases and their retractions.
#[derive(Debug)]
pub struct AliasWriter<'a> {
    /// The node.
    pub client: &'a NodeClient,
    /// A curator's key.
    pub key: NamedKey,
    /// The timestamp to sign.
    pub time: Timestamp,
}

/// The aliases and refusals that are in force.
#[derive(Debug)]
pub struct NameVerdicts {
    /// The aliases.
    pub aliases: Vec<KnownAlias>,
    /// The refused aliases.
    pub refusals: Vec<KnownAlias>,
}

impl NameVerdicts {
    /// Fetches them from a node. A release that cannot list them is taken to have none.
    pub fn read(client: &NodeClient) -> Result<Self, CommandFailure> {
        Ok(Self {
            aliases: listed(client, NameRelation::Same)?.unwrap_or_default(),
            refusals: listed(client, NameRelation::Distinct)?.unwrap_or_default(),
        })
    }
}

/// Returns `[from, to]` for each pair of the given kind.
pub fn names<'a>(
    pairs: impl IntoIterator<Item = &'a NamePair>,
    kind: AliasKind,
) -> impl Iterator<Item = [&'a str; 2]> {
    let pairs = pairs.into_iter().filter(move |it| it.kind == kind);
    pairs.map(|it| [&*it.from, &*it.to])
}

impl AliasKind {
    /// The kind that a flag selects.
    pub fn of(is_predicate: bool) -> Self {
        if is_predicate {
            Self::Predicate
        } else {
            Self::Subject
        }
    }

    /// The word for the kind.
    pub fn as_str(self) -> &'static str {
        match self {
            Self::Subject => "subject",
            Self::Predicate => "predicate",
        }
    }
}

impl NameRelation {
    /// The relation that a flag selects.
    pub fn of(is_refused: bool) -> Self {
        if is_refused {
            Self::Distinct
        } else {
            Self::Same
        }
    }

    /// The word for several records of this relation.
    pub fn plural(self) -> &'static str {
        match self {
            Self::Same => "aliases",
            Self::Distinct => "refusals",
        }
    }
}

impl NamePair {
    /// The same names, with the other one preferred.
    pub fn reversed(&self) -> Self {
        Self {
            kind: self.kind,
            from: self.to.clone(),
            to: self.from.clone(),
        }
    }
}

/// Fetches the aliases or refusals in force. `None` if the node's release cannot list them.
pub fn listed(
    client: &NodeClient,
    relation: NameRelation,
) -> Result<Option<Vec<KnownAlias>>, CommandFailure> {
    let mut aliases = Vec::new();
    let is_refused = relation == NameRelation::Distinct;
    let wanted = Vec::from_iter(is_refused.then(|| ("refused", "true".to_owned())));
    let mut parameters = wanted.clone();
    loop {
        let reply = client.get("/v1/aliases", &parameters)?;
        if matches!(reply.status, 404 | 405) || (is_refused && reply.status == 400) {
            return Ok(None);
        }
        let page: KnownAliasPage = understood(reply.taken()?)?;
        aliases.extend(page.aliases);
        match page.cursor {
            Some(cursor) => parameters = [wanted.as_slice(), &[("cursor", cursor)]].concat(),
            None => return Ok(Some(aliases)),
        }
    }
}

/// Fetches the aliases or refusals in force, and fails if the node's release cannot list them.
pub fn known(
    client: &NodeClient,
    relation: NameRelation,
) -> Result<Vec<KnownAlias>, CommandFailure> {
    let why = match relation {
        NameRelation::Same => {
            "this node's release cannot list aliases: upgrade it, or find them with `stemedb show \
             feed --kind alias --from start` and retract one with `stemedb retract ID`"
        }
        NameRelation::Distinct => "this node's release cannot store refused aliases: upgrade it",
    };
    listed(client, relation)?.ok_or_else(|| CommandFailure::Failed(why.to_owned()))
}

/// The ids of all aliases that merges have made, in force or not. The node scans its records for
/// this.
pub fn made_by_merges(client: &NodeClient) -> Result<BTreeSet<String>, ClientError> {
    let lists = past_records::<MergeAliasList>(client, &[("kind", "merge_aliases")], || {})?;
    Ok(lists.into_iter().flat_map(|it| it.record.aliases).collect())
}

/// Fails if there would be more than `ALIASES_MAX` subject aliases: nodes would then follow none.
pub fn must_fit<'a>(all: impl Iterator<Item = &'a NamePair>) -> Result<(), CommandFailure> {
    match all.filter(|it| it.kind == AliasKind::Subject).count() {
        ..=ALIASES_MAX => Ok(()),
        count => Err(CommandFailure::Refused(format!(
            "no alias is added: there would be {count}, and nodes follow at most {ALIASES_MAX}"
        ))),
    }
}

impl AliasWriter<'_> {
    /// Stores the pairs that are not yet in force, and returns their number. An alias that a merge
    /// has made does not count, since that merge may end it.
    pub fn add(&self, relation: NameRelation, pairs: &[NamePair]) -> Result<usize, CommandFailure> {
        let before = match relation {
            NameRelation::Same => listed(self.client, relation)?,
            NameRelation::Distinct => Some(known(self.client, relation)?),
        };
        let mut new: BTreeSet<_> = pairs.iter().collect();
        if before.is_none() && new.iter().any(|pair| pair.kind == AliasKind::Predicate) {
            let why = "this node's release has no aliases of predicates: upgrade it";
            return Err(CommandFailure::Failed(why.to_owned()));
        }
        let has_any = before.iter().flatten().any(|it| new.contains(&it.pair));
        let matched = match has_any && relation == NameRelation::Same {
            true => made_by_merges(self.client)?,
            false => BTreeSet::new(),
        };
        for alias in before
            .iter()
            .flatten()
            .filter(|it| !matched.contains(&it.id))
        {
            new.remove(&alias.pair);
            if relation == NameRelation::Distinct {
                new.remove(&alias.pair.reversed());
            }
        }
        if relation == NameRelation::Same && !new.is_empty() {
            must_fit(
                before
                    .iter()
                    .flatten()
                    .map(|it| &it.pair)
                    .chain(new.iter().copied()),
            )?;
        }
        Ok(self.state(relation, &Vec::from_iter(new))?.len())
    }

    /// Signs and sends the pairs, and returns the record ids. Subject pairs must come before
    /// predicate pairs.
    pub fn state(
        &self,
        relation: NameRelation,
        new: &[&NamePair],
    ) -> Result<Vec<RecordId>, CommandFailure> {
        let has_receipt =
            |it: &NamePair| relation == NameRelation::Same && it.kind == AliasKind::Subject;
        let signed = in_halves(new, |pairs| self.signed_lines(relation, pairs))?;
        let signed = Vec::from_iter(signed.into_iter().flatten());
        // Retract records that have no effect, or they would take effect if the signer later became
        // a curator.
        if let Some((id, line)) = signed.first()
            && new.first().is_some_and(|pair| has_receipt(pair))
        {
            let receipt = post_for_effect(self.client, RecordKind::Alias, line, false)?;
            if let Some(effect) = understood::<Receipt>(receipt)?
                .effect
                .filter(|it| !it.counts)
            {
                self.retract(&[*id])?;
                let why = harmless(effect.reason());
                return Err(CommandFailure::Refused(format!("no alias is added: {why}")));
            }
        }
        in_halves(signed.as_slice(), |half| {
            send_all(self.client, half.iter().map(|(_, line)| Ok(line.clone())))
        })?;
        let unchecked = signed.iter().zip(new).filter(|(_, it)| !has_receipt(it));
        let mut idle: BTreeSet<_> = unchecked.map(|((id, _), _)| *id).collect();
        if !idle.is_empty() {
            for alias in known(self.client, relation)? {
                RecordId::from_hex(&alias.id).map(|id| idle.remove(&id));
            }
        }
        if !idle.is_empty() {
            let what = match relation {
                NameRelation::Same => {
                    "cannot add a predicate alias, which needs a curator of all subjects".into()
                }
                NameRelation::Distinct => {
                    format!("{} of {} refusals were not saved", idle.len(), signed.len())
                }
            };
            self.retract(&Vec::from_iter(idle))?;
            return Err(no_curator(&what, &self.key));
        }
        Ok(signed.into_iter().map(|(id, _)| id).collect())
    }

    /// Asks by a dry run which of the pairs an operator has erased.
    pub fn erased(
        &self,
        relation: NameRelation,
        pairs: &[NamePair],
    ) -> Result<BTreeSet<NamePair>, CommandFailure> {
        let trial = Self {
            client: self.client,
            key: self.key.clone(),
            time: TRIAL_TIME,
        };
        let lines = trial.signed_lines(relation, &Vec::from_iter(pairs))?;
        let lines = (0..).zip(lines).map(|(at, (_, line))| Ok((at, line)));
        let erased = erased_among(self.client, lines)?.numbers;
        let pairs = (0..).zip(pairs).filter(|(at, _)| erased.contains(at));
        Ok(pairs.map(|(_, pair)| pair.clone()).collect())
    }

    /// Retracts aliases or refusals by the ids of their records.
    pub fn retract(&self, ids: &[RecordId]) -> Result<(), CommandFailure> {
        self.retract_because(ids, "the alias is taken back")
    }

    /// Retracts records of the global partition by their ids.
    pub fn retract_because(&self, ids: &[RecordId], reason: &str) -> Result<(), CommandFailure> {
        let signed = |target: &RecordId| {
            let retraction = Retraction {
                authors: sole_author(self.key.agent_id())?,
                timestamp: self.time,
                target: *target,
                scope: RetractionScope::Global,
                reason: Brief::new(reason)?,
            };
            signed_line(retraction.into(), &self.key).map(|(_, line)| line)
        };
        let lines = ids.iter().map(|id| signed(id).map_err(|why| refused(&why)));
        send_all(self.client, lines)
    }

    /// The ids that [`Self::state`] would give to aliases of these pairs.
    pub fn alias_ids(&self, pairs: &[&NamePair]) -> Result<Vec<RecordId>, CommandFailure> {
        let bodies = pairs.iter().map(|it| self.body(NameRelation::Same, it));
        let ids = bodies.map(|body| body.map(|body| id_of(&canonical_bytes(&body))));
        ids.collect::<Result<_, _>>().map_err(|why| refused(&why))
    }

    /// Signs the pairs, and returns the id and the JSON of each record.
    fn signed_lines(
        &self,
        relation: NameRelation,
        pairs: &[&NamePair],
    ) -> Result<Vec<(RecordId, Vec<u8>)>, CommandFailure> {
        let mut lines = Vec::with_capacity(pairs.len());
        for batch in pairs.chunks(BATCH_PAIRS_MAX) {
            let bodies = batch.iter().map(|pair| self.body(relation, pair));
            let bodies = bodies.collect::<Result<Vec<_>, _>>();
            for record in sign_batch(bodies.map_err(|why| refused(&why))?, &self.key.secret) {
                let record = record.map_err(|why| refused(&why))?;
                lines.push((record.id(), envelope_json(record.envelope())));
            }
        }
        Ok(lines)
    }

    fn body(&self, relation: NameRelation, pair: &NamePair) -> Result<RecordBody, InputRefusal> {
        let authors = sole_author(self.key.agent_id())?;
        let timestamp = self.time;
        let body = match pair.kind {
            AliasKind::Subject => {
                let (from, to) = (Subject::new(&*pair.from)?, Subject::new(&*pair.to)?);
                let pair = SubjectPair::new(from.clone(), to.clone())?;
                match relation {
                    NameRelation::Same => Alias {
                        authors,
                        timestamp,
                        pair,
                    }
                    .into(),
                    NameRelation::Distinct => opaque(DistinctNames {
                        authors,
                        timestamp,
                        from,
                        to,
                    }),
                }
            }
            AliasKind::Predicate => {
                let (from, to) = (Predicate::new(&*pair.from)?, Predicate::new(&*pair.to)?);
                match relation {
                    NameRelation::Same => opaque(PredicateAlias {
                        authors,
                        timestamp,
                        from,
                        to,
                    }),
                    NameRelation::Distinct => opaque(DistinctNames {
                        authors,
                        timestamp,
                        from,
                        to,
                    }),
                }
            }
        };
        Ok(body)
    }
}

/// Works on both halves of `items` at once, unless they fit into one batch. The results keep their
/// order.
fn in_halves<Item: Sync, Done: Send>(
    items: &[Item],
    work: impl Fn(&[Item]) -> Result<Done, CommandFailure> + Sync,
) -> Result<Vec<Done>, CommandFailure> {
    if items.len() <= BATCH_PAIRS_MAX {
        return Ok(vec![work(items)?]);
    }
    let (front, back) = items.split_at(items.len() / 2);
    std::thread::scope(|scope| {
        let thread = scope.spawn(|| work(back));
        let first = work(front);
        let second = (thread.join()).unwrap_or_else(|panic| std::panic::resume_unwind(panic));
        Ok(vec![first?, second?])
    })
}

fn opaque(record: impl OpaqueKind) -> RecordBody {
    RecordBody::Opaque(Box::new(record.into_opaque()))
}

#[test]
fn one_alias_more_than_nodes_follow_is_refused() {
    let pair = NamePair {
        kind: AliasKind::Subject,
        from: "a".into(),
        to: "b".into(),
    };
    assert!(must_fit(std::iter::repeat_n(&pair, ALIASES_MAX)).is_ok());
    assert!(must_fit(std::iter::repeat_n(&pair, ALIASES_MAX + 1)).is_err());
}

#[test]
fn work_in_halves_keeps_the_order_and_reports_a_failure_of_either() {
    let items = Vec::from_iter(0..=BATCH_PAIRS_MAX);
    let halves = in_halves(items.as_slice(), |half| Ok(half.to_vec())).unwrap();
    assert_eq!(halves.len(), 2);
    assert_eq!(halves.concat(), items);
    for bad in [0, BATCH_PAIRS_MAX] {
        let work = |half: &[usize]| match half.contains(&bad) {
            true => Err(CommandFailure::Failed(String::new())),
            false => Ok(()),
        };
        assert!(in_halves(items.as_slice(), work).is_err());
    }
}
