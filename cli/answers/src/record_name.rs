//! Resolves record ids typed on the command line, which may be abbreviated to a prefix.

use api_types::answer::{RuleList, SearchAnswer, Terms};
use model::RecordId;
use stemedb_client::NodeClient;
use stemedb_client::typed::understood;
use terminal::failure::CommandFailure;
use terminal::text::short;

/// Minimum length of an id prefix, in hex digits.
const DIGITS_MIN: usize = 6;
const DIGITS: usize = 64;

/// A record that was named on the command line.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum RecordName {
    /// A full record id.
    Whole(RecordId),
    /// A prefix of a record id.
    Begin(String),
}

impl RecordName {
    /// Parses an id, or an id prefix as tables show it: `2debd94e53…`.
    ///
    /// # Errors
    ///
    /// Fails with a description of the expected format unless the text has 6 to 64 lower-case hex
    /// digits.
    pub fn parse(text: &str) -> Result<Self, String> {
        let digits = text.trim_end_matches('…');
        let is_hex = digits
            .bytes()
            .all(|byte| matches!(byte, b'0'..=b'9' | b'a'..=b'f'));
        match RecordId::from_hex(digits) {
            Some(id) => Ok(Self::Whole(id)),
            None if is_hex && (DIGITS_MIN..DIGITS).contains(&digits.len()) => {
                Ok(Self::Begin(digits.to_owned()))
            }
            None => Err(format!(
                "expected {DIGITS} lower-case hex digits, or at least the first {DIGITS_MIN}"
            )),
        }
    }

    /// Resolves the name to a full id. A prefix is looked up among claims, then among rules.
    ///
    /// # Errors
    ///
    /// Returns [`CommandFailure::Refused`] if the prefix matches no record, or several.
    pub fn id(&self, client: &NodeClient) -> Result<RecordId, CommandFailure> {
        let begin = match self {
            Self::Whole(id) => return Ok(*id),
            Self::Begin(begin) => begin,
        };
        let asked = [("id", begin.clone()), ("lens", "none".to_owned())];
        let found: SearchAnswer = understood(client.get("/v1/search", &asked)?.taken()?)?;
        let mut ids = Vec::from_iter(found.result.hits.into_iter().map(|hit| hit.claim));
        if ids.is_empty() {
            let RuleList { rules } = client.get("/v1/rules", &[])?.parsed()?;
            ids.extend(
                rules
                    .into_iter()
                    .map(|rule| rule.id)
                    .filter(|id| id.starts_with(begin)),
            );
        }
        match ids.as_slice() {
            [only] => RecordId::from_hex(only).ok_or_else(|| {
                CommandFailure::Failed("cannot parse the node's response".to_owned())
            }),
            [] => Err(CommandFailure::Refused(format!(
                "no claim in force matches the id prefix {begin}. Any other record needs its whole \
                 id: `stemedb query --json` shows that of a retraction as `retracted_by`"
            ))),
            several => {
                let several: Vec<_> = several.iter().map(|id| short(id)).collect();
                Err(CommandFailure::Refused(format!(
                    "several claims match this id prefix: {}; type more digits",
                    several.join(", ")
                )))
            }
        }
    }
}

/// Expands an id prefix to the full id of an agent or a source, as `kind` says. Other text is
/// returned unchanged, for the node to validate.
///
/// # Errors
///
/// Returns [`CommandFailure::Refused`] if the prefix matches no id, or several.
pub fn whole_id(client: &NodeClient, kind: &str, text: &str) -> Result<String, CommandFailure> {
    let Ok(RecordName::Begin(begin)) = RecordName::parse(text) else {
        return Ok(text.to_owned());
    };
    let asked = [("by", kind), ("after", &begin), ("limit", "2")];
    let asked = asked.map(|(name, value)| (name, value.to_owned()));
    let Terms { terms, .. } = understood(client.get("/v1/terms", &asked)?.taken()?)?;
    let ids = terms.iter().map(|term| term.name.as_str());
    let ids: Vec<_> = ids.filter(|id| id.starts_with(&begin)).collect();
    match ids.as_slice() {
        [only] => Ok((*only).to_owned()),
        [] => Err(CommandFailure::Refused(format!(
            "no {kind} matches the id prefix {begin}: `stemedb show names {kind}s` shows them"
        ))),
        _ => Err(CommandFailure::Refused(format!(
            "several {kind}s match the id prefix {begin}; type more digits"
        ))),
    }
}

/// Expands id prefixes in a request's `agent` and `source` parameters.
///
/// # Errors
///
/// Fails like [`whole_id`] if a prefix matches no id, or several.
pub fn complete_ids(
    client: &NodeClient,
    parameters: &mut [(&str, String)],
) -> Result<(), CommandFailure> {
    for (name, value) in parameters {
        if matches!(*name, "agent" | "source") {
            *value = whole_id(client, name, value)?;
        }
    }
    Ok(())
}

#[test]
fn an_id_may_be_cut() {
    let whole = "ab".repeat(32);
    assert_eq!(
        RecordName::parse(&whole),
        Ok(RecordName::Whole(RecordId([0xab; 32])))
    );
    let begin = Ok(RecordName::Begin("2debd94e53".to_owned()));
    assert_eq!(RecordName::parse("2debd94e53…"), begin);
    for wrong in ["2debd", "2DEBD94E", "xyzxyz", "", &format!("{whole}a")] {
        assert!(RecordName::parse(wrong).is_err(), "{wrong}");
    }
}
