//! Gathers the claims under each name of a subject, and treats them all as claims on the first
//! name.

use crate::read::QueryCoordinator;
use crate::read::merge::UnitedAnswers;
use crate::read::owners::GatheredAnswers;
use crate::read::scan::ScannedQuestion;
use api::database::{Consistency, ReadError};
use model::record::Subject;
use model::{Question, QuestionSelector};
use proto::{ScanRequest, VoteForm};
use std::collections::BTreeMap;
use std::collections::btree_map::Entry;
use std::sync::Arc;

impl QueryCoordinator {
    /// The same about one thing under several names, as if all was said under the first of them.
    pub(super) async fn gather_by(
        self: &Arc<Self>,
        names: &[Subject],
        consistency: Consistency,
        request: ScanRequest,
    ) -> Result<GatheredAnswers, ReadError> {
        // An agent that votes under two names has one vote: counted per name, it would have two.
        let votes = if request.votes == VoteForm::Counted {
            VoteForm::Whole
        } else {
            request.votes
        };
        let mut received = Vec::new();
        let request = ScanRequest { votes, ..request };
        for name in names {
            let request = by_name(&request, name);
            received.push(
                self.gather(consistency, &Some(name.clone()), request)
                    .await?,
            );
        }
        let limit = usize::try_from(request.limit).unwrap_or(usize::MAX);
        names
            .first()
            .and_then(|first| as_one(received, first, limit))
            .ok_or(ReadError::Fault)
    }
}

/// The same scan about another name of its subject.
pub(super) fn by_name(request: &ScanRequest, name: &Subject) -> ScanRequest {
    let predicate =
        if let proto::ScanSelector::Indexed(QuestionSelector::Subject { predicate, .. }) =
            &request.selector
        {
            predicate.clone()
        } else {
            None
        };
    let after = request.after.as_ref();
    let after = after.map(|after| Question {
        subject: name.clone(),
        predicate: after.predicate.clone(),
    });
    ScanRequest {
        selector: proto::ScanSelector::Indexed(QuestionSelector::Subject {
            subject: name.clone(),
            predicate,
        }),
        after,
        ..request.clone()
    }
}

/// What was heard of one thing under several names, as if all was said under the first of them;
/// none if no node was asked.
pub(super) fn as_one(
    received: Vec<GatheredAnswers>,
    name: &Subject,
    limit: usize,
) -> Option<GatheredAnswers> {
    let renamed = |question: Question| Question {
        subject: name.clone(),
        ..question
    };
    let looked_to = received
        .iter()
        .filter_map(|received| received.united.looked_to.clone())
        .map(renamed)
        .min();
    let mut questions: BTreeMap<Question, ScannedQuestion> = BTreeMap::new();
    let mut all: Option<GatheredAnswers> = None;
    for GatheredAnswers {
        united,
        copies,
        freshness_ms,
        stable_at,
    } in received
    {
        for found in united.found {
            let question = renamed(found.question.clone());
            match questions.entry(question.clone()) {
                Entry::Vacant(place) => drop(place.insert(ScannedQuestion { question, ..found })),
                Entry::Occupied(mut place) => place.get_mut().join(found),
            }
        }
        let before = all.take().unwrap_or(GatheredAnswers {
            united: UnitedAnswers::default(),
            copies,
            freshness_ms,
            stable_at,
        });
        all = Some(GatheredAnswers {
            united: UnitedAnswers::default(),
            copies: before.copies.min(copies),
            freshness_ms: before
                .freshness_ms
                .zip(freshness_ms)
                .map(|(one, other)| one.max(other)),
            stable_at: before.stable_at.min(stable_at),
        });
    }
    let mut found: Vec<_> = questions.into_values().collect();
    found.retain(|found| looked_to.as_ref().is_none_or(|end| found.question <= *end));
    let cut = found.len() > limit;
    found.truncate(limit);
    let looked_to = if cut {
        found.last().map(|found| found.question.clone())
    } else {
        looked_to
    };
    all.map(|all| GatheredAnswers {
        united: UnitedAnswers {
            found,
            looked_to,
            ..UnitedAnswers::default()
        },
        ..all
    })
}
