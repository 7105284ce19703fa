//! Looks up identities by name or by key.

use super::App;
use super::describe::QueryProblems;
use crate::database::ListedIdentity;
use crate::problem::RequestFault;
use crate::query::{self, IdentitiesQuery};
use api_types::answer::{IdentityKey, IdentityList, IdentitySource, ShownIdentity, ShownKeyLink};
use axum::Json;
use axum::extract::RawQuery;
use model::identities::KnownLink;
use std::collections::BTreeSet;

/// List the identities that have a name, or the identity of a key.
///
/// An identity is a source or an agent with all its keys. Its names are the titles of the source
/// records that it signed, and several identities may share one. Without parameters, lists all
/// identities that have a source or several keys. A key restricted to prefixes must give a
/// parameter, and sees only the names of the sources that it may read. With `name`, any key also
/// sees the sources that have imported a table where it writes.
#[utoipa::path(
    get, path = "/v1/identities", tag = "read", params(IdentitiesQuery),
    responses((status = 200, description = "The identities.", body = IdentityList), QueryProblems),
)]
pub(crate) async fn identities(
    app: App,
    RawQuery(query): RawQuery,
) -> Result<Json<IdentityList>, RequestFault> {
    let plan = query::identities(query.as_deref())?;
    let database = app.database()?;
    let shows_sources = plan.name.is_some();
    let page = database.identities(plan).await?;
    let identities = page.identities.into_iter();
    Ok(Json(IdentityList {
        identities: identities.map(|it| shown(it, shows_sources)).collect(),
        complete: !page.is_cut,
        cursor: page.cursor.map(|it| it.to_string()),
        names_hidden: database.confined_key().is_some(),
        may_have_erased_import: !page.erased_importers.is_empty(),
        requests: page.requests.iter().map(ToString::to_string).collect(),
        links: page.links.iter().map(shown_link).collect(),
    }))
}

fn shown(identity: ListedIdentity, shows_sources: bool) -> ShownIdentity {
    let sources = identity.sources.iter().filter(|_| shows_sources);
    let sources = Vec::from_iter(sources.map(|source| IdentitySource {
        id: source.id.to_string(),
        url: source.url.clone(),
        source_class: source.source_class.as_str().into(),
        timestamp: source.timestamp.ms(),
    }));
    let names = BTreeSet::from_iter(identity.sources.into_iter().map(|source| source.title));
    let keys = identity.keys.iter().map(|(key, state)| IdentityKey {
        key: key.to_string(),
        state: state.as_str().into(),
    });
    ShownIdentity {
        id: identity.id.to_string(),
        names: names.into_iter().collect(),
        keys: keys.collect(),
        sources,
    }
}

fn shown_link(KnownLink { id, link, .. }: &KnownLink) -> ShownKeyLink {
    let authors = link.authors.as_slice().iter();
    ShownKeyLink {
        id: id.to_string(),
        identity: link.identity.to_string(),
        change: link.change.as_str().into(),
        authors: authors.map(ToString::to_string).collect(),
    }
}
