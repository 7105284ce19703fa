//! Parses `{"ruling":"grant","agent_id":"...","tier":"clinical"}` into a ruling on an agent's
//! authority.

use crate::access::SubjectScope;
use crate::database::OperatorRuling;
use crate::json::path::JsonPath;
use crate::json::reader::JsonReader;
use model::acceptance::check_key;
use model::record::SourceClass;
use model::{AgentId, InputRefusal, RefusalCode, SubjectPrefix};

const RULINGS: &str =
    "`appoint`, `dismiss`, `grant`, `revoke`, `admit`, `expel`, `block` or `unblock`";
/// The most prefixes of one curator.
const PREFIXES_MAX: usize = 16;
const PREFIXES: &str = "1 to 16 prefixes of subjects, like `hr://team-a`, or `*` for all";
const MOMENT: &str = "a stamp `<ms>.<counter>`, or an RFC 3339 time";
const AGENT: &str = "the public key of an agent: 64 lower-case hex digits";
const TIERS: &str =
    "`regulatory`, `clinical`, `observational`, `expert`, `community` or `anecdotal`";

/// Reads `ruling`, `agent_id`, `tier` for `grant`, `prefixes` for `appoint` if it is not for all
/// subjects, and `since` for `block` if it is not from now on.
///
/// # Errors
///
/// A [`InputRefusal`] that names the first rule broken and the field.
pub fn parse_ruling(bytes: &[u8]) -> Result<OperatorRuling, InputRefusal> {
    let mut name = None;
    let mut agent = None;
    let mut tier = None;
    let mut since = None;
    let mut prefixes = None;
    let mut reader = JsonReader::new(bytes)?;
    reader.object(JsonPath::Body, |reader, key| {
        let path = JsonPath::Field(key);
        let before = match key {
            "ruling" => name.replace(reader.string(path)?.into_owned()).is_some(),
            "agent_id" => {
                let read = AgentId::from_hex(&reader.string(path)?);
                let read = read.ok_or_else(|| path.refuse(RefusalCode::BadHex, AGENT))?;
                check_key(&read).map_err(|refusal| path.relocate(refusal))?;
                agent.replace(read).is_some()
            }
            "tier" => {
                let read = SourceClass::from_word(&reader.string(path)?);
                tier.replace(read.ok_or_else(|| path.refuse(RefusalCode::UnknownValue, TIERS))?)
                    .is_some()
            }
            "since" => {
                let read = crate::query::time::as_of(&reader.string(path)?);
                let read = read.ok_or_else(|| path.refuse(RefusalCode::UnknownValue, MOMENT))?;
                since.replace(read).is_some()
            }
            "prefixes" => prefixes.replace(read_prefixes(reader, path)?).is_some(),
            _ => {
                let expected = "`ruling`, `agent_id`, `prefixes`, `tier` and `since`";
                return Err(path.refuse(RefusalCode::UnknownField, expected));
            }
        };
        if before {
            Err(path.refuse(RefusalCode::DuplicateKey, "every key once"))
        } else {
            Ok(())
        }
    })?;
    reader.end()?;
    let missing = |field, expected: &'static str| {
        move || JsonPath::Field(field).refuse(RefusalCode::MissingField, expected)
    };
    let name = name.ok_or_else(missing("ruling", RULINGS))?;
    let ruling = match (name.as_str(), agent.ok_or_else(missing("agent_id", AGENT))?) {
        ("appoint", agent) => match prefixes.as_ref().and_then(SubjectScope::prefixes) {
            Some(prefixes) => OperatorRuling::AppointFor(agent, prefixes.to_vec()),
            None => OperatorRuling::Appoint(agent),
        },
        ("dismiss", agent) => OperatorRuling::Dismiss(agent),
        ("grant", agent) => OperatorRuling::Grant(agent, tier.ok_or_else(missing("tier", TIERS))?),
        ("revoke", agent) => OperatorRuling::Revoke(agent),
        ("admit", agent) => OperatorRuling::Admit(agent),
        ("expel", agent) => OperatorRuling::Expel(agent),
        ("block", agent) => OperatorRuling::Block(agent, since),
        ("unblock", agent) => OperatorRuling::Unblock(agent),
        _ => return Err(JsonPath::Field("ruling").refuse(RefusalCode::UnknownValue, RULINGS)),
    };
    for (field, is_given, belongs_to) in [
        ("tier", tier.is_some(), "grant"),
        ("since", since.is_some(), "block"),
        ("prefixes", prefixes.is_some(), "appoint"),
    ] {
        if is_given && name != belongs_to {
            let expected = "nothing, with this ruling";
            return Err(JsonPath::Field(field).refuse(RefusalCode::UnknownField, expected));
        }
    }
    Ok(ruling)
}

fn read_prefixes(
    reader: &mut JsonReader<'_>,
    path: JsonPath<'_>,
) -> Result<SubjectScope, InputRefusal> {
    let mut prefixes = Vec::new();
    reader.array(path, |reader, position| {
        if position == PREFIXES_MAX {
            return Err(path.refuse(RefusalCode::TooLarge, PREFIXES));
        }
        let prefix = SubjectPrefix::parse(&reader.string(path)?);
        prefixes.push(prefix.ok_or_else(|| path.refuse(RefusalCode::UnknownValue, PREFIXES))?);
        Ok(())
    })?;
    if prefixes.is_empty() {
        return Err(path.refuse(RefusalCode::Empty, PREFIXES));
    }
    Ok(SubjectScope::of(&prefixes))
}

#[test]
fn a_ruling_names_an_agent_and_a_grant_its_tier() {
    let parse = |text: &str| parse_ruling(text.as_bytes());
    let key = "3b6a27bcceb6a42d62a3a8d02a6f0d73653215771de243a63ac048a18b59da29";
    let agent = AgentId::from_hex(key).unwrap();
    let id = format!(r#""agent_id":"{key}""#);
    assert_eq!(
        parse(&format!(r#"{{"ruling":"appoint",{id}}}"#)),
        Ok(OperatorRuling::Appoint(agent))
    );
    assert_eq!(
        parse(&format!(r#"{{{id},"ruling":"dismiss"}}"#)),
        Ok(OperatorRuling::Dismiss(agent))
    );
    assert_eq!(
        parse(&format!(r#"{{"ruling":"revoke",{id}}}"#)),
        Ok(OperatorRuling::Revoke(agent))
    );
    assert_eq!(
        parse(&format!(r#"{{"ruling":"grant",{id},"tier":"clinical"}}"#)),
        Ok(OperatorRuling::Grant(agent, SourceClass::Clinical))
    );
    let appoint = |prefixes| format!(r#"{{"ruling":"appoint",{id},"prefixes":{prefixes}}}"#);
    let own = vec![SubjectPrefix::parse("a://").unwrap()];
    assert_eq!(
        parse(&appoint(r#"["a://b","a://"]"#)),
        Ok(OperatorRuling::AppointFor(agent, own))
    );
    assert_eq!(
        parse(&appoint(r#"["*"]"#)),
        Ok(OperatorRuling::Appoint(agent))
    );
    for (text, code, field) in [
        (appoint("[]"), RefusalCode::Empty, "prefixes"),
        (appoint(r#"[""]"#), RefusalCode::UnknownValue, "prefixes"),
        ("{}".to_owned(), RefusalCode::MissingField, "ruling"),
        (
            r#"{"ruling":"appoint"}"#.to_owned(),
            RefusalCode::MissingField,
            "agent_id",
        ),
        (
            r#"{"ruling":"appoint","agent_id":"0F"}"#.to_owned(),
            RefusalCode::BadHex,
            "agent_id",
        ),
        (
            format!(r#"{{"ruling":"appoint","agent_id":"{}"}}"#, "00".repeat(32)),
            RefusalCode::WeakKey,
            "agent_id",
        ),
        (
            format!(r#"{{"ruling":"promote",{id}}}"#),
            RefusalCode::UnknownValue,
            "ruling",
        ),
        (
            format!(r#"{{"ruling":"grant",{id}}}"#),
            RefusalCode::MissingField,
            "tier",
        ),
        (
            format!(r#"{{"ruling":"grant",{id},"tier":"holy"}}"#),
            RefusalCode::UnknownValue,
            "tier",
        ),
        (
            format!(r#"{{"ruling":"revoke",{id},"tier":"expert"}}"#),
            RefusalCode::UnknownField,
            "tier",
        ),
        (
            format!(r#"{{"ruling":"revoke",{id},{id}}}"#),
            RefusalCode::DuplicateKey,
            "agent_id",
        ),
        (
            format!(r#"{{"ruling":"revoke",{id},"why":"x"}}"#),
            RefusalCode::UnknownField,
            "why",
        ),
    ] {
        let refusal = parse(&text).unwrap_err();
        assert_eq!(
            (refusal.code, refusal.field.as_ref()),
            (code, field),
            "{text}"
        );
    }
}
