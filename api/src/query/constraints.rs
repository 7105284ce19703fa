//! Turns the parameters of `GET /v1/constraints` into plans: two questions each for the context and
//! its ancestors.
//!
//! A subject's parent is the subject without its last `/`-separated part, up to the scheme. The
//! ancestors of `geo://country/BO` are `geo://country` and `geo://`; `Tesla_Inc` has none. An
//! ancestor may also be written with its slash, as in `geo://country/`.

use super::{ConstraintsQuery, QueryParameters, declared, follows_aliases, plan, refuse};
use crate::database::{QueryPlan, QuestionSelection};
use crate::problem::RequestFault;
use model::RefusalCode;
use model::lens::{Lens, Rule};
use model::record::{Predicate, Subject};
use std::num::NonZeroUsize;

/// The maximum number of levels queried for one context, including its own.
const SUBJECTS_MAX: usize = 32;
/// The lens for constraints. It is epoch-aware, so that rules of a superseded epoch bind no agent.
pub(crate) const CONSTRAINTS_LENS: Lens = Lens {
    rule: Rule::Constraints,
    epoch_aware: true,
};

model::named_enum! {
    /// The kind of a constraint, given by its predicate.
    #[derive(Clone, Copy, Debug, PartialEq, Eq)]
    pub(crate) enum Binding {
        /// The agent must use the constraint's value.
        MustUse = "must_use",
        /// The agent must not use the constraint's value.
        Forbidden = "forbidden",
    }
}

/// A request for the constraints on a subject that an agent is about to act on.
#[derive(Debug)]
pub(crate) struct ConstraintsRequest {
    /// The subject to act on.
    pub(crate) context: Subject,
    /// The first query about the context. Its answer fixes `as_of` for the others.
    pub(crate) first: QueryPlan,
    /// The remaining queries, one per question: about the context, then its ancestors, nearest
    /// first.
    pub(crate) others: Vec<QueryPlan>,
    /// The parameters as the client sent them.
    pub(crate) parameters: QueryParameters,
}

/// Parses the query string of `GET /v1/constraints`.
pub(crate) fn constraints(query: Option<&str>) -> Result<ConstraintsRequest, RequestFault> {
    let parameters = QueryParameters::parse(query, ConstraintsQuery::NAMES)?;
    let context = parameters.field(declared::CONTEXT, |text| Subject::new(text))?;
    let context = context.ok_or_else(|| {
        refuse(
            RefusalCode::MissingField,
            "context",
            "the subject to act on",
        )
    })?;
    let subjects = with_above(&context);
    if path_ends(context.as_str()).count() >= SUBJECTS_MAX {
        return Err(refuse(
            RefusalCode::TooDeep,
            "context",
            "a subject with at most 31 ancestors in its path",
        ));
    }
    let terms = super::must_name_a_time(plan(
        &parameters,
        Some(CONSTRAINTS_LENS),
        NonZeroUsize::MIN,
    )?)?;
    let follow_aliases = follows_aliases(&parameters)?;
    let about = |subject: &Subject, binding: Binding| -> Result<QueryPlan, RequestFault> {
        let predicate = Some(Predicate::new(binding.as_str()).map_err(RequestFault::Parameter)?);
        let selection = QuestionSelection {
            subject: Some(subject.clone()),
            predicate,
            follow_aliases,
            ..QuestionSelection::default()
        };
        Ok(QueryPlan {
            selection,
            ..terms.clone()
        })
    };
    let questions = subjects
        .iter()
        .flat_map(|subject| Binding::ALL.map(|binding| (subject, binding)));
    let others = questions
        .skip(1)
        .map(|(subject, binding)| about(subject, binding))
        .collect::<Result<_, _>>()?;
    Ok(ConstraintsRequest {
        first: about(&context, Binding::MustUse)?,
        others,
        context,
        parameters,
    })
}

/// Returns the subject and its ancestors, nearest first.
fn with_above(subject: &Subject) -> Vec<Subject> {
    let text = subject.as_str();
    let with_slash = |end: usize| text.get(end..)?.starts_with('/').then_some(end + 1);
    let ends = path_ends(text).flat_map(|end| with_slash(end).into_iter().chain([end]));
    let above = ends.filter_map(|end| Subject::new(text.get(..end)?).ok());
    let mut subjects: Vec<_> = std::iter::once(subject.clone()).chain(above).collect();
    subjects.dedup();
    subjects
}

/// Yields the length of each ancestor of a subject, the longest first.
fn path_ends(subject: &str) -> impl Iterator<Item = usize> {
    let scheme = subject.find("://").map_or(0, |colon| colon + 3);
    let slashes = subject.rmatch_indices('/').map(|(at, _)| at);
    let ends = slashes.filter(move |at| *at > scheme).chain([scheme]);
    ends.filter(|end| *end > 0)
}

#[test]
fn above_a_subject_stand_its_parts_and_its_scheme() {
    for (subject, above) in [
        (
            "geo://country/BO",
            vec!["geo://country/", "geo://country", "geo://"],
        ),
        (
            "rfc://7519/exp/",
            vec!["rfc://7519/exp", "rfc://7519/", "rfc://7519", "rfc://"],
        ),
        ("geo://", vec![]),
        ("a:///é", vec!["a:///", "a://"]),
        ("org/team", vec!["org/", "org"]),
        ("/etc", vec![]),
        ("Tesla_Inc", vec![]),
    ] {
        let subjects = with_above(&Subject::new(subject).unwrap());
        let names: Vec<_> = subjects.iter().map(Subject::as_str).collect();
        assert_eq!(names, [vec![subject], above].concat());
    }
}

#[test]
fn two_questions_a_subject_are_asked_under_the_terms_of_the_request() {
    let asked = constraints(Some(
        "context=a://b&valid_at=9&consistency=all&aliases=follow",
    ))
    .unwrap();
    let about = |plan: &QueryPlan| {
        let QuestionSelection {
            subject, predicate, ..
        } = plan.selection.clone();
        format!(
            "{} {} by {}",
            subject.unwrap(),
            predicate.unwrap(),
            plan.lens.unwrap().as_str()
        )
    };
    let by = "by epoch_aware:constraints";
    let questions = [
        "a://b must_use",
        "a://b forbidden",
        "a:// must_use",
        "a:// forbidden",
    ];
    let plans = [vec![asked.first], asked.others].concat();
    assert_eq!(
        plans.iter().map(about).collect::<Vec<_>>(),
        questions.map(|question| format!("{question} {by}"))
    );
    assert!(
        plans
            .iter()
            .all(|plan| plan.valid_at != crate::database::ValidAt::AsOf
                && plan.as_of.is_none()
                && plan.selection.follow_aliases)
    );
    let deep =
        |parts: usize| constraints(Some(&format!("context=a://{}", vec!["x"; parts].join("/"))));
    assert_eq!(deep(31).unwrap().others.len(), 123);
    for wrong in [
        deep(32),
        constraints(None),
        constraints(Some("context=a&lens=none")),
    ] {
        assert!(
            matches!(wrong, Err(RequestFault::Parameter(_))),
            "{wrong:?}"
        );
    }
}
