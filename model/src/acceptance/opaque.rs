//! The only check on a body of unknown kind: it must name the authors who signed it.
//!
//! Without the check an agent could submit a stranger's body under its own signature. A later
//! release, which knows the kind, would then refuse a record that this one accepted. Nothing else
//! in such a body is looked at, and nothing is parsed into values.

use crate::hex;
use crate::record::OpaqueBody;
use crate::refusal::{InputRefusal, RefusalCode};

/// Checks that the canonical bytes have exactly one top-level `authors` field, and that it lists
/// the envelope's authors.
///
/// # Errors
///
/// [`RefusalCode::BadSignature`] on `authors` if the field is missing, repeated or different.
pub(super) fn check_authors(opaque: &OpaqueBody) -> Result<(), InputRefusal> {
    let mut expected = b"\"authors\":[".to_vec();
    for (position, agent) in opaque.authors.as_slice().iter().enumerate() {
        expected.extend_from_slice(if position == 0 { b"\"" } else { b",\"" });
        hex::push(&agent.0, &mut expected);
        expected.push(b'"');
    }
    expected.push(b']');
    let mut found =
        top_level_members(&opaque.canonical).filter(|member| member.starts_with(b"\"authors\":"));
    match (found.next(), found.next()) {
        (Some(member), None) if member == expected => Ok(()),
        _ => Err(InputRefusal::new(
            RefusalCode::BadSignature,
            "authors",
            "the same authors as in the record's signed body",
        )),
    }
}

/// Splits a canonical JSON object into its `"key":value` members. The result for any other input is
/// meaningless.
fn top_level_members(object: &[u8]) -> impl Iterator<Item = &[u8]> {
    let inside = object
        .strip_prefix(b"{")
        .and_then(|rest| rest.strip_suffix(b"}"))
        .unwrap_or_default();
    let mut depth = 0_usize;
    let mut in_string = false;
    let mut escaped = false;
    inside.split(move |byte| {
        match (in_string, byte) {
            (true, _) if escaped => escaped = false,
            (true, b'\\') => escaped = true,
            (_, b'"') => in_string = !in_string,
            (false, b'{' | b'[') => depth += 1,
            (false, b'}' | b']') => depth = depth.saturating_sub(1),
            (false, b',') => return depth == 0,
            _ => {}
        }
        false
    })
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::home::Home;
    use crate::id::AgentId;
    use crate::record::Authors;

    fn check(canonical: &str) -> bool {
        let authors = Authors::new(vec![AgentId([0xaa; 32]), AgentId([0xbb; 32])]).unwrap();
        let a = "aa".repeat(32);
        let b = "bb".repeat(32);
        let canonical = canonical
            .replace("AB", &format!("[\"{a}\",\"{b}\"]"))
            .replace("BA", &format!("[\"{b}\",\"{a}\"]"));
        check_authors(&OpaqueBody {
            home: Home::GLOBAL,
            authors,
            canonical: canonical.into_bytes(),
        })
        .is_ok()
    }

    #[test]
    fn a_body_of_unknown_kind_names_its_authors_once_at_the_top() {
        assert!(check(
            r#"{"agent":[{"authors":["x"]}],"authors":AB,"kind":"new","v":2}"#
        ));
        assert!(check(r#"{"authors":AB}"#));
        for wrong in [
            "",
            "{}",
            r#"{"authors":BA}"#,
            r#"{"authors":[]}"#,
            r#"{"authors":AB,"authors":BA}"#,
            r#"{"inner":{"authors":AB}}"#,
            r#"{"inner":[1,"authors":AB,2]}"#,
            r#"{"text":"\",\"authors\":AB,\""}"#,
            r#"{"authors":AB,"#,
            r#"["authors":AB]"#,
        ] {
            assert!(!check(wrong), "{wrong}");
        }
    }
}
