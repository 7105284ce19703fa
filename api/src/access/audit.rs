//! Access control for the audit log: a key restricted to prefixes sees every query that names its
//! subjects, but no answer that may involve other subjects.

use crate::database::AuditPlan;
use crate::query::{named_prefix, without_cursor};
use api_types::access::SubjectScope;
use api_types::admin::{AuditedAnswer, HIDDEN, PrintedIds};

/// How much of an audit entry a key may see.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum VisiblePart {
    Nothing,
    Question,
    All,
}

impl AuditPlan {
    /// Whether the reader may see an audit entry. The search itself must check this: if entries
    /// were filtered afterwards, a page's cursor could reveal a hidden one.
    pub fn shows(&self, entry: &AuditedAnswer) -> bool {
        match visible(entry, &self.within) {
            VisiblePart::Nothing => false,
            VisiblePart::Question => self.id.is_none(),
            VisiblePart::All => true,
        }
    }
}

/// Redacts an audit entry for a reader restricted to `scope`. Returns whether any of it is visible.
pub(super) fn cut(entry: &mut AuditedAnswer, scope: &SubjectScope) -> bool {
    let part = visible(entry, scope);
    if part == VisiblePart::Question {
        entry.question = without_cursor(&entry.question);
        entry.claims = 0;
        entry.ids = PrintedIds::of(&[]);
        entry.aliased = None;
        HIDDEN.clone_into(&mut entry.digest);
    }
    part != VisiblePart::Nothing
}

fn visible(entry: &AuditedAnswer, scope: &SubjectScope) -> VisiblePart {
    let Some(prefixes) = scope.prefixes() else {
        // An entry without an answer is only for teams. Other readers find it among the requests.
        return match entry.is_withheld() {
            true => VisiblePart::Nothing,
            false => VisiblePart::All,
        };
    };
    let covers = |name: &str| prefixes.iter().any(|own| own.covers(name));
    let question = &entry.question;
    let reaches_out = match (&entry.subject, named_prefix(question)) {
        // A constraints answer includes the rules on the context's parent subjects.
        (Some(subject), _) if covers(subject) => question.starts_with("/v1/constraints"),
        // A query for the prefix `hr://a` also lists `hr://ab`.
        (None, Some(prefix)) if covers(&prefix) => !covers(&format!("{prefix}b")),
        _ => return VisiblePart::Nothing,
    };
    let may_be_aliased =
        || question.contains("aliases=follow") || question.starts_with("/v1/contested");
    match reaches_out || entry.is_withheld() || entry.aliased.unwrap_or_else(may_be_aliased) {
        true => VisiblePart::Question,
        false => VisiblePart::All,
    }
}

#[test]
fn a_team_sees_questions_on_its_subjects_and_only_answers_that_stay_within_them() {
    use VisiblePart::{All, Nothing, Question};
    let scope = SubjectScope::of([&model::SubjectPrefix::parse("a").unwrap()]);
    for (question, subject, aliased, expected) in [
        ("query?aliases=follow", Some("a/1"), Some(false), All),
        ("query?aliases=follow", Some("a/1"), Some(true), Question),
        ("query?aliases=follow", Some("a/1"), None, Question),
        ("query?", Some("a/1"), None, All),
        ("query?", Some("ab"), Some(false), Nothing),
        ("constraints?", Some("a/1"), Some(false), Question),
        ("search?prefix=a%2F", None, Some(false), All),
        ("query?cursor=secret&prefix=a", None, Some(false), Question),
        ("contested?prefix=a%2F", None, None, Question),
        ("query?limit=1", None, Some(false), Nothing),
    ] {
        let entry = serde_json::json!({
            "at": 1, "question": format!("/v1/{question}"), "subject": subject, "lens": "",
            "as_of": "", "claims": 1, "ids": ["secret"], "digest": "secret", "aliased": aliased,
        });
        let mut entry = serde_json::from_str(&entry.to_string()).unwrap();
        assert_eq!(visible(&entry, &scope), expected, "{question}");
        let tells_answer = cut(&mut entry, &scope) && format!("{entry:?}").contains("secret");
        assert_eq!(tells_answer, expected == All, "{question}");
    }
}
