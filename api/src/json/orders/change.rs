//! From `{"change":"drain","node":"3b6a27bcceb6a42d"}` to a change of the cluster.

use crate::database::{MembershipChange, NodeName};
use crate::json::path::JsonPath;
use crate::json::reader::JsonReader;
use model::{InputRefusal, RefusalCode};

/// What a change may be called.
const NAMES: &str = "`join`, `drain`, `keep`, `remove`, `replace`, `pause`, `resume` or `activate`";
const VERSION: &str = "a version, 1 to 65535";
const HEX: &str = "the name of a node: 16 lower-case hex digits";

/// Reads `change`, `node` for what concerns one, `by` for `replace`, `version` for `activate`, and
/// `plan` if it is only to be shown; returns the change, and whether it is only to be shown.
///
/// # Errors
///
/// A [`InputRefusal`] that names the first rule broken and the field.
pub fn parse_change(bytes: &[u8]) -> Result<(MembershipChange, bool), InputRefusal> {
    let mut name = None;
    let mut node = None;
    let mut by = None;
    let mut version = None;
    let mut plan = None;
    let mut reader = JsonReader::new(bytes)?;
    reader.object(JsonPath::Body, |reader, key| {
        let path = JsonPath::Field(key);
        let before = match key {
            "change" => name.replace(reader.string(path)?.into_owned()).is_some(),
            "node" => node
                .replace(node_name(&reader.string(path)?, path)?)
                .is_some(),
            "by" => by
                .replace(node_name(&reader.string(path)?, path)?)
                .is_some(),
            "version" => version.replace(number(reader, path)?).is_some(),
            "plan" => plan.replace(reader.boolean(path)?).is_some(),
            _ => {
                return Err(path.refuse(
                    RefusalCode::UnknownField,
                    "`change`, `node`, `by`, `version` and `plan`",
                ));
            }
        };
        if before {
            Err(path.refuse(RefusalCode::DuplicateKey, "every key once"))
        } else {
            Ok(())
        }
    })?;
    reader.end()?;
    let name =
        name.ok_or_else(|| JsonPath::Field("change").refuse(RefusalCode::MissingField, NAMES))?;
    let needed = |field: &'static str, value: Option<NodeName>| {
        value.ok_or_else(|| JsonPath::Field(field).refuse(RefusalCode::MissingField, HEX))
    };
    let change = match name.as_str() {
        "join" => MembershipChange::Join(needed("node", node.take())?),
        "drain" => MembershipChange::Drain(needed("node", node.take())?),
        "keep" => MembershipChange::Keep(needed("node", node.take())?),
        "remove" => MembershipChange::Remove(needed("node", node.take())?),
        "replace" => MembershipChange::Replace {
            old: needed("node", node.take())?,
            new: needed("by", by.take())?,
        },
        "pause" => MembershipChange::Pause,
        "resume" => MembershipChange::Resume,
        "activate" => {
            let missing = || JsonPath::Field("version").refuse(RefusalCode::MissingField, VERSION);
            MembershipChange::Activate(version.take().ok_or_else(missing)?)
        }
        _ => return Err(JsonPath::Field("change").refuse(RefusalCode::UnknownValue, NAMES)),
    };
    for (field, is_left) in [
        ("node", node.is_some()),
        ("by", by.is_some()),
        ("version", version.is_some()),
    ] {
        if is_left {
            return Err(JsonPath::Field(field)
                .refuse(RefusalCode::UnknownField, "nothing, with this change"));
        }
    }
    Ok((change, plan.unwrap_or(false)))
}

fn number(reader: &mut JsonReader<'_>, path: JsonPath<'_>) -> Result<u16, InputRefusal> {
    let number = reader
        .number(path)?
        .parse()
        .ok()
        .filter(|version: &u16| *version > 0);
    number.ok_or_else(|| path.refuse(RefusalCode::OutOfRange, VERSION))
}

fn node_name(text: &str, path: JsonPath<'_>) -> Result<NodeName, InputRefusal> {
    let is_hex = text.len() == 16
        && text
            .bytes()
            .all(|byte| matches!(byte, b'0'..=b'9' | b'a'..=b'f'));
    let number = u64::from_str_radix(text, 16).ok().filter(|_| is_hex);
    number
        .map(NodeName)
        .ok_or_else(|| path.refuse(RefusalCode::BadHex, HEX))
}

#[test]
fn a_change_names_its_target_and_nothing_else() {
    let parse = |text: &str| parse_change(text.as_bytes());
    let one = NodeName(1);
    let other = NodeName(0xab);
    let node = r#""node":"0000000000000001""#;
    assert_eq!(
        parse(&format!(r#"{{"change":"drain",{node}}}"#)),
        Ok((MembershipChange::Drain(one), false))
    );
    assert_eq!(
        parse(&format!(
            r#"{{"plan":true,"change":"replace","by":"00000000000000ab",{node}}}"#
        )),
        Ok((
            MembershipChange::Replace {
                old: one,
                new: other
            },
            true
        ))
    );
    assert_eq!(
        parse(r#"{"change":"pause"}"#),
        Ok((MembershipChange::Pause, false))
    );
    assert_eq!(
        parse(r#"{"change":"activate","version":2}"#),
        Ok((MembershipChange::Activate(2), false))
    );
    for (text, code, field) in [
        ("{}".to_owned(), RefusalCode::MissingField, "change"),
        (
            r#"{"change":"grow"}"#.to_owned(),
            RefusalCode::UnknownValue,
            "change",
        ),
        (
            r#"{"change":"activate"}"#.to_owned(),
            RefusalCode::MissingField,
            "version",
        ),
        (
            r#"{"change":"activate","version":65536}"#.to_owned(),
            RefusalCode::OutOfRange,
            "version",
        ),
        (
            r#"{"change":"pause","version":2}"#.to_owned(),
            RefusalCode::UnknownField,
            "version",
        ),
        (
            r#"{"change":"join"}"#.to_owned(),
            RefusalCode::MissingField,
            "node",
        ),
        (
            r#"{"change":"join","node":"1"}"#.to_owned(),
            RefusalCode::BadHex,
            "node",
        ),
        (
            r#"{"change":"join","node":"000000000000000A"}"#.to_owned(),
            RefusalCode::BadHex,
            "node",
        ),
        (
            format!(r#"{{"change":"replace",{node}}}"#),
            RefusalCode::MissingField,
            "by",
        ),
        (
            format!(r#"{{"change":"pause",{node}}}"#),
            RefusalCode::UnknownField,
            "node",
        ),
        (
            format!(r#"{{"change":"join",{node},{node}}}"#),
            RefusalCode::DuplicateKey,
            "node",
        ),
        (
            format!(r#"{{"change":"join",{node},"plan":1}}"#),
            RefusalCode::WrongType,
            "plan",
        ),
        (
            format!(r#"{{"change":"join",{node},"zone":"a"}}"#),
            RefusalCode::UnknownField,
            "zone",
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
