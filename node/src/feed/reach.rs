//! Which answers a record may change.

use api_types::access::SubjectScope;
use model::RecordBody;
use model::lens::AuthorStanding;
use model::record::{Edition, Embedding, KeyLink, Subject, TableEdition};

/// The answers that a new record may change, and that must therefore be read again.
#[derive(Clone, Copy, Debug)]
pub(crate) enum RecordReach<'a> {
    Nothing,
    /// The answers on one subject, under any of its names.
    Subject(&'a Subject),
    /// The answers whose claims cite this source. Such claims usually arrive after the source.
    Citations,
    Everything,
}

impl<'a> RecordReach<'a> {
    /// Determines which answers within `scope` a record may change. Valid until the next ruling.
    pub(crate) fn of(
        body: &'a RecordBody,
        scope: &SubjectScope,
        standing: &AuthorStanding,
    ) -> Self {
        let is_curators = || {
            standing
                .all_curators()
                .any(|it| body.authors().as_slice().contains(it))
        };
        let on = |subject| {
            if scope.contains(subject) {
                Self::Subject(subject)
            } else {
                Self::Nothing
            }
        };
        match body {
            RecordBody::Assertion(claim) => on(&claim.subject),
            RecordBody::Vote(vote) => on(&vote.subject),
            RecordBody::GoldStandard(gold) => on(&gold.subject),
            RecordBody::Retraction(it) => it.subject().map_or(Self::Everything, on),
            RecordBody::Source(_) => Self::Citations,
            RecordBody::Epoch(_) => Self::Everything,
            RecordBody::Alias(_) if scope.lists(body) && is_curators() => Self::Everything,
            RecordBody::Opaque(_) if body.view::<Embedding>().is_some() => Self::Nothing,
            RecordBody::Opaque(_) if KeyLink::of(body).is_some() => Self::Everything,
            RecordBody::Opaque(_) if is_edition_in(body, scope) => Self::Everything,
            RecordBody::Opaque(_) if body.is_of_an_import() => Self::Nothing,
            RecordBody::Outcome(_) | RecordBody::Opaque(_) if is_curators() => Self::Everything,
            RecordBody::Alias(_) | RecordBody::Outcome(_) | RecordBody::Opaque(_) => Self::Nothing,
        }
    }
}

/// Whether `body` is an edition that may change answers in `scope` by itself.
fn is_edition_in(body: &RecordBody, scope: &SubjectScope) -> bool {
    if let Some(edition) = body.view::<TableEdition>() {
        // Any part may be the one that completes an edition, whose other parts may end cells.
        let may_end = !edition.lists.ended.is_empty() || edition.parts > 1;
        return (edition.reaches_other_claims() || may_end) && scope.meets_table(&edition.prefixes);
    }
    body.view::<Edition>().is_some_and(|edition| {
        let parts = scope.parts(edition.prefix.as_ref());
        parts.is_none_or(|parts| !parts.is_empty())
    })
}
