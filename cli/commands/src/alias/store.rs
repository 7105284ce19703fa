//! The aliases that a node has: listing, adding and retracting them.

use crate::acts::decide::no_curator;
use api_types::answer::Receipt;
use importer::bulk::send_all;
use model::record::{
    Brief, OpaqueKind as _, Predicate, PredicateAlias, Retraction, RetractionScope, Subject,
    SubjectPair,
};
use model::{Alias, InputRefusal, RecordBody, RecordId, RecordKind, Timestamp};
use serde::{Deserialize, Serialize};
use signing::key_folder::NamedKey;
use signing::options::post_for_effect;
use signing::{refused, signed_line, sole_author};
use std::collections::BTreeSet;
use stemedb_client::NodeClient;
use stemedb_client::typed::understood;
use terminal::failure::CommandFailure;

/// What the names of an alias are.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
#[serde(rename_all = "lowercase")]
pub(super) enum AliasKind {
    Subject,
    Predicate,
}

/// Two names of one thing; `to` is the preferred one.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
pub(super) struct NamePair {
    pub(super) kind: AliasKind,
    pub(super) from: String,
    pub(super) to: String,
}

/// An alias that counts.
#[derive(Debug, Serialize, Deserialize)]
pub(super) struct KnownAlias {
    pub(super) id: String,
    #[serde(flatten)]
    pub(super) pair: NamePair,
}

#[derive(Deserialize)]
struct KnownAliasPage {
    aliases: Vec<KnownAlias>,
    cursor: Option<String>,
}

/// Signs and sends aliases and their retractions.
pub(super) struct AliasWriter<'a> {
    pub(super) client: &'a NodeClient,
    pub(super) key: NamedKey,
    pub(super) time: Timestamp,
}

impl AliasKind {
    pub(super) fn of(is_predicate: bool) -> Self {
        if is_predicate {
            Self::Predicate
        } else {
            Self::Subject
        }
    }

    pub(super) fn as_str(self) -> &'static str {
        match self {
            Self::Subject => "subject",
            Self::Predicate => "predicate",
        }
    }
}

/// The aliases that count, or `None` if the node's release does not list them.
pub(super) fn listed(client: &NodeClient) -> Result<Option<Vec<KnownAlias>>, CommandFailure> {
    let mut aliases = Vec::new();
    let mut parameters = Vec::new();
    loop {
        let reply = client.get("/v1/aliases", &parameters)?;
        if matches!(reply.status, 404 | 405) {
            return Ok(None);
        }
        let page: KnownAliasPage = understood(reply.taken()?)?;
        aliases.extend(page.aliases);
        match page.cursor {
            Some(cursor) => parameters = vec![("cursor", cursor)],
            None => return Ok(Some(aliases)),
        }
    }
}

/// The aliases that count, for a command that cannot do without them.
pub(super) fn known(client: &NodeClient) -> Result<Vec<KnownAlias>, CommandFailure> {
    let why = "this node's release cannot list aliases: upgrade it, or find them with `stemedb \
               show feed --kind alias --from start` and take one back with `stemedb retract ID`";
    listed(client)?.ok_or_else(|| CommandFailure::Failed(why.to_owned()))
}

impl AliasWriter<'_> {
    /// Stores the aliases that do not count yet, and returns their number.
    pub(super) fn add(&self, pairs: &[NamePair]) -> Result<usize, CommandFailure> {
        let before = listed(self.client)?;
        let mut new: BTreeSet<_> = pairs.iter().collect();
        if before.is_none() && new.iter().any(|pair| pair.kind == AliasKind::Predicate) {
            let why = "this node's release has no aliases of predicates: upgrade it";
            return Err(CommandFailure::Failed(why.to_owned()));
        }
        for alias in before.iter().flatten() {
            new.remove(&alias.pair);
        }
        let signed = new.iter().map(|pair| self.signed(pair));
        let signed = signed
            .collect::<Result<Vec<_>, _>>()
            .map_err(|why| refused(&why))?;
        // What does not count is taken back, or it would count once the key becomes a curator's.
        if let Some((id, line)) = signed.first()
            && new
                .first()
                .is_some_and(|pair| pair.kind == AliasKind::Subject)
        {
            let receipt = post_for_effect(self.client, RecordKind::Alias, line, false)?;
            if understood::<Receipt>(receipt)?
                .effect
                .is_some_and(|it| !it.counts)
            {
                self.retract(&[*id])?;
                return Err(no_curator("no alias is added", &self.key));
            }
        }
        send_all(self.client, signed.iter().map(|(_, line)| Ok(line.clone())))?;
        let predicates = signed
            .iter()
            .zip(&new)
            .filter(|(_, it)| it.kind == AliasKind::Predicate);
        let mut idle: BTreeSet<_> = predicates.map(|((id, _), _)| *id).collect();
        if !idle.is_empty() {
            for alias in known(self.client)? {
                RecordId::from_hex(&alias.id).map(|id| idle.remove(&id));
            }
        }
        if !idle.is_empty() {
            self.retract(&Vec::from_iter(idle))?;
            let what = "no alias of a predicate is added, which takes a curator of all subjects";
            return Err(no_curator(what, &self.key));
        }
        Ok(signed.len())
    }

    pub(super) fn retract(&self, ids: &[RecordId]) -> Result<(), CommandFailure> {
        let signed = |target: &RecordId| {
            let retraction = Retraction {
                authors: sole_author(self.key.agent_id())?,
                timestamp: self.time,
                target: *target,
                scope: RetractionScope::Global,
                reason: Brief::new("the alias is taken back")?,
            };
            signed_line(retraction.into(), &self.key).map(|(_, line)| line)
        };
        let lines = ids.iter().map(|id| signed(id).map_err(|why| refused(&why)));
        send_all(self.client, lines)
    }

    fn signed(&self, pair: &NamePair) -> Result<(RecordId, Vec<u8>), InputRefusal> {
        let authors = sole_author(self.key.agent_id())?;
        let timestamp = self.time;
        let body = match pair.kind {
            AliasKind::Subject => {
                let pair = SubjectPair::new(Subject::new(&*pair.from)?, Subject::new(&*pair.to)?)?;
                Alias {
                    authors,
                    timestamp,
                    pair,
                }
                .into()
            }
            AliasKind::Predicate => {
                let from = Predicate::new(&*pair.from)?;
                let to = Predicate::new(&*pair.to)?;
                let alias = PredicateAlias {
                    authors,
                    timestamp,
                    from,
                    to,
                };
                RecordBody::Opaque(Box::new(alias.into_opaque()))
            }
        };
        signed_line(body, &self.key)
    }
}
