//! Reads the authors of a record and their signatures, and pairs them.

use super::fields::{HEX_64, agent, array, check_count, hex, once, required};
use super::path::JsonPath;
use super::reader::JsonReader;
use model::record::Authors;
use model::{AgentId, InputRefusal, RefusalCode, Signature};

pub(super) const HEX_128: &str = "128 lower-case hex digits";

/// Pairs each author with a signature. If `authors` is omitted, the signers are the authors.
pub(super) fn signed(
    authors: Option<Authors>,
    signatures: Option<Vec<(AgentId, Signature)>>,
) -> Result<(Authors, Vec<Signature>), InputRefusal> {
    let signatures = required(signatures, "signatures", "one signature for each author")?;
    let agents: Vec<AgentId> = signatures.iter().map(|(agent, _)| *agent).collect();
    let path = JsonPath::Field("signatures");
    let Some(authors) = authors else {
        if agents.is_empty() {
            return Err(path.refuse(
                RefusalCode::MissingSignature,
                "one signature for each author",
            ));
        }
        return Ok((
            Authors::new(agents)?,
            signatures
                .into_iter()
                .map(|(_, signature)| signature)
                .collect(),
        ));
    };
    if let Some(stranger) = agents
        .iter()
        .find(|agent| authors.as_slice().binary_search(agent).is_err())
    {
        return Err(path.refuse(
            RefusalCode::ExtraSignature,
            format!("no signature of {stranger}, who is not an author"),
        ));
    }
    match authors
        .as_slice()
        .iter()
        .find(|author| agents.binary_search(author).is_err())
    {
        Some(author) => Err(path.refuse(
            RefusalCode::MissingSignature,
            format!("a signature of {author}, who is an author"),
        )),
        None => Ok((
            authors,
            signatures
                .into_iter()
                .map(|(_, signature)| signature)
                .collect(),
        )),
    }
}

pub(super) fn authors(
    reader: &mut JsonReader<'_>,
    path: JsonPath<'_>,
) -> Result<Authors, InputRefusal> {
    let expected = "at most 16 authors";
    Authors::new(array(reader, path, agent, Authors::COUNT_MAX, expected)?)
}

pub(super) fn signatures(
    reader: &mut JsonReader<'_>,
    path: JsonPath<'_>,
) -> Result<Vec<(AgentId, Signature)>, InputRefusal> {
    let mut signatures: Vec<(AgentId, Signature)> = Vec::with_capacity(1);
    reader.array(path, |reader, position| {
        let element = JsonPath::Element(&path, position);
        check_count(position, Authors::COUNT_MAX, path, "at most 16 signatures")?;
        let (agent, signature) = signature(reader, element)?;
        if signatures.last().is_some_and(|(last, _)| *last >= agent) {
            return Err(path.refuse(
                RefusalCode::UnsortedSignatures,
                "distinct signers in ascending order of `agent_id`",
            ));
        }
        signatures.push((agent, signature));
        Ok(())
    })?;
    Ok(signatures)
}

fn signature(
    reader: &mut JsonReader<'_>,
    path: JsonPath<'_>,
) -> Result<(AgentId, Signature), InputRefusal> {
    let mut signer = None;
    let mut signature = None;
    reader.object(path, |reader, key| {
        let path = JsonPath::Member(&path, key);
        match key {
            "agent_id" => once(&mut signer, path, || agent(reader, path)),
            "signature" => once(&mut signature, path, || {
                hex(reader, path, Signature::from_hex, HEX_128)
            }),
            _ => Err(path.refuse(RefusalCode::UnknownField, "`agent_id` and `signature`")),
        }
    })?;
    let missing =
        |key, expected| JsonPath::Member(&path, key).refuse(RefusalCode::MissingField, expected);
    Ok((
        signer.ok_or_else(|| missing("agent_id", HEX_64))?,
        signature.ok_or_else(|| missing("signature", HEX_128))?,
    ))
}
