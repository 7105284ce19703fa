//! Lists identities with their keys and names.

use crate::read::view::ReadView;
use api::database::{IdentityPage, IdentityPlan, ListedIdentity, ReadError, TitledSource};
use model::erasure::name_note;
use model::identities::KnownLink;
use model::record::SourceClass;
use model::{AgentId, Stamp, Timestamp};
use resolve::curation::imports::ImportRegister;
use resolve::curation::source_names::{NameView, TITLED_MAX};
use resolve::error::ContextError;
use std::collections::BTreeMap;
use storage::reference::ReferenceAnchor;
use storage::store::{self, PostingsEnd};
use storage::stored::StoredRecord;

/// Number of source records read for a page of the list of all identities.
const ALL_SOURCES_MAX: usize = 50_000;
/// Maximum number of source records read for each key of the requested identity. The newest are
/// read.
const SOURCES_PER_KEY_MAX: usize = 8;
/// Maximum number of links shown that others signed about a key, and of those that it signed.
const LINKS_MAX: usize = 1_000;

/// Looks up the identities that `plan` names.
pub(crate) async fn list_identities(
    view: &ReadView,
    plan: IdentityPlan,
) -> Result<IdentityPage, ReadError> {
    let as_of = Stamp::MAX;
    let ruled = view.rulings(as_of);
    let read = view.read_store(move |reader, caches| {
        let list = || -> Result<_, ContextError> {
            let standing = &*caches.identities.standing(reader, &ruled, as_of)?;
            let view = NameView {
                reader,
                standing,
                as_of,
            };
            let (mut page, is_name_lost) = page(view, &plan)?;
            if let Some(key) = plan.key {
                caches.identities.links(reader, |links| {
                    page.requests = Vec::from_iter(links.requests(key, standing));
                    page.requests.truncate(LINKS_MAX);
                    page.links = newest_links(key, &links.about(key));
                })?;
            }
            if is_name_lost {
                let importers = |it: &ImportRegister| Ok(Vec::from_iter(it.latest.keys().copied()));
                let importers = caches.imports.read(reader, importers)?;
                page.erased_importers = view.nameless_erased(importers)?;
            }
            Ok(page)
        };
        Ok(list()?)
    });
    read.await
}

/// Also returns whether a source with the name in `plan` is erased or withdrawn.
fn page(view: NameView<'_>, plan: &IdentityPlan) -> Result<(IdentityPage, bool), store::ReadError> {
    let identities = &view.standing.identities;
    let titled = plan.name.as_deref().map(ReferenceAnchor::title);
    let anchor = titled.unwrap_or(ReferenceAnchor::TITLED_SOURCES);
    let mut found = BTreeMap::<AgentId, Vec<TitledSource>>::new();
    let mut page = IdentityPage::default();
    let mut sources = Vec::new();
    if titled.is_some() || plan.key.is_none() {
        let limit = titled.map_or(ALL_SOURCES_MAX, |_| TITLED_MAX);
        let from = PostingsEnd::OldestAfter(plan.after.unwrap_or(Stamp::ZERO));
        let read = view.sources(anchor, from, limit)?;
        page.is_cut = read.records.len() + read.damaged.len() >= limit;
        sources = read.records;
        let last = sources.iter().map(StoredRecord::stamp).max();
        page.cursor = last.filter(|_| page.is_cut);
    }
    if let Some(key) = plan.key {
        for key in identities.keys(key) {
            let own = anchor.by_agent(&key);
            let read = view.sources(own, PostingsEnd::Newest, SOURCES_PER_KEY_MAX)?;
            sources.extend(read.records);
        }
        found.insert(identities.identity(key), Vec::new());
    } else if titled.is_none() && plan.after.is_none() {
        let linked = identities.known_keys();
        found.extend(linked.map(|key| (identities.identity(key), Vec::new())));
    }
    sources.sort_unstable_by_key(StoredRecord::id);
    sources.dedup_by_key(|source| source.id());
    let is_erased = |name: &str| view.reader.erasure_notes(|it| it.has_hash(name_note(name)));
    let mut is_name_lost = plan.name.as_deref().is_some_and(is_erased);
    for record in &sources {
        let counts = view.counts(record)?;
        is_name_lost |= titled.is_some() && !counts;
        if let Some(source) = record.source().filter(|_| counts) {
            for signer in record.agents() {
                let own = found.entry(identities.identity(signer)).or_default();
                own.push(TitledSource {
                    id: record.id(),
                    title: source.body.title.as_str().to_owned(),
                    url: source.body.url.as_str().to_owned(),
                    source_class: SourceClass::from(&source.body.source_class),
                    timestamp: Timestamp::from(&source.body.timestamp),
                    signers: record.agents(),
                });
            }
        }
    }
    if let Some(key) = plan.key.filter(|_| titled.is_none()) {
        // Others may have signed the key's sources too.
        found.retain(|id, _| *id == identities.identity(key));
    }
    for sources in found.values_mut() {
        sources.sort_unstable_by_key(|source| (source.timestamp, source.id));
    }
    let with_state = |key| (key, identities.state(key));
    let listed = found.into_iter().map(|(id, sources)| ListedIdentity {
        id,
        keys: identities.keys(id).map(with_state).collect(),
        sources,
    });
    page.identities = listed.collect();
    Ok((page, is_name_lost))
}

/// The newest of the links about `key`. Those of others cannot crowd out the key's own.
fn newest_links(key: AgentId, links: &[KnownLink]) -> Vec<KnownLink> {
    let about = links.iter().rev();
    let (own, others): (Vec<&KnownLink>, Vec<&KnownLink>) =
        about.partition(|known| known.link.authors.as_slice().contains(&key));
    let shown = [own, others].map(|some| some.into_iter().take(LINKS_MAX).cloned());
    let mut shown = Vec::from_iter(shown.into_iter().flatten());
    shown.sort_by_key(|known| std::cmp::Reverse(known.received_at));
    shown
}
