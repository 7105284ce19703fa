//! Keeps the text "8080" from opposing the number 8080.
//!
//! Models quote numbers at random, but a stored text never equals a number. So a value takes the
//! type in which its question already has it.

use super::call::{ToolCall, about};
use api_types::acts::ActRequest;
use api_types::answer::ClaimObject;
use model::acts::ActKind;
use signing::options::object;

/// Gives the act's numerals their stored type, and returns whether any changed. If the question
/// cannot be read, the values stay as they are.
pub(super) fn match_stored_types(call: &ToolCall<'_>, act: &mut ActRequest, kind: ActKind) -> bool {
    if act
        .values
        .iter()
        .flatten()
        .all(|it| twin(&it.object).is_none())
    {
        return false;
    }
    let mut terms = about(&act.subject, act.predicate.as_deref());
    terms.extend([("lens", "none".to_owned()), ("valid_at", "any".to_owned())]);
    let Ok(page) = call.query(terms) else {
        return false;
    };
    let mut stored = Vec::<&ClaimObject>::new();
    for answer in &page.result.answers {
        let own = call.own_authors(answer);
        for claim in answer.candidates() {
            // An agent forgets only its own values, and may restate those to change their type.
            let counts =
                kind == ActKind::Add || (claim.authors == own) == (kind == ActKind::Forget);
            stored.extend((counts && claim.unit.is_none()).then_some(&claim.object));
        }
    }
    let is_stored = |wanted: &ClaimObject| stored.iter().any(|it| it.value() == wanted.value());
    let mut has_changed = false;
    for value in act.values.iter_mut().flatten() {
        if value.unit.is_none()
            && !is_stored(&value.object)
            && let Some(twin) = twin(&value.object).filter(is_stored)
        {
            value.object = twin;
            has_changed = true;
        }
    }
    has_changed
}

/// Returns a number as a text, or a text as the number that is written in exactly that way.
fn twin(value: &ClaimObject) -> Option<ClaimObject> {
    let typed = |text: &str, kind| Some(ClaimObject::from(&object(text, Some(kind)).ok()?));
    let digits = |it: &ClaimObject| it.number().map(|number| number.to_string());
    if let ClaimObject::Text(text) = value {
        return typed(text, "Number").filter(|it| digits(it).as_deref() == Some(text.as_str()));
    }
    typed(&digits(value)?, "Text")
}

#[test]
fn only_a_plainly_written_number_has_a_twin() {
    let text = |it: &str| ClaimObject::Text(it.into());
    let number = twin(&text("8080")).unwrap();
    assert_eq!(number.number(), Some(8080.0));
    assert_eq!(twin(&number).unwrap().value(), "8080");
    for code in ["08080", "3.10", "1e3", "+49", "port"] {
        assert!(twin(&text(code)).is_none(), "{code}");
    }
}
