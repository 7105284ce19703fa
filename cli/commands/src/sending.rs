//! Sends one signed record, and prints its receipt.

use api_types::admin::AckScope;
use api_types::answer::Receipt;
use model::{RecordBody, RecordId, RecordKind};
use serde_json::Value;
use signing::key_folder::NamedKey;
use signing::options::post_for_effect;
use signing::{refused, signed_line};
use stemedb_client::NodeClient;
use stemedb_client::typed::understood;
use terminal::console::{CommandConsole, TextTone, warn};
use terminal::failure::CommandFailure;
use terminal::text::harmless;

/// Signs a record, posts it to the route for its kind, and prints the receipt.
///
/// # Errors
///
/// Returns [`CommandFailure::Refused`] if the record is invalid or the node rejects it.
pub(crate) fn send(
    client: &NodeClient,
    kind: RecordKind,
    body: RecordBody,
    key: &NamedKey,
    console: &mut CommandConsole<'_>,
) -> Result<(), CommandFailure> {
    let (id, line) = signed_line(body, key).map_err(|refusal| refused(&refusal))?;
    let answer = post_for_effect(client, kind, &line, false)?;
    tell(id, &answer, console)
}

/// Prints a record's receipt: its status, copies and effect.
pub(crate) fn tell(
    id: RecordId,
    answer: &Value,
    console: &mut CommandConsole<'_>,
) -> Result<(), CommandFailure> {
    if console.is_json {
        // A script may keep only the id, and the exit code is 0.
        warn_if_idle(answer);
        return Ok(console.json(answer)?);
    }
    let Receipt {
        status,
        copies,
        ack,
        effect,
        target_known,
        ..
    } = understood(answer.clone())?;
    let copies = match (copies, ack) {
        (1, _) => "1 copy".to_owned(),
        (_, Some(AckScope::Local | AckScope::Nodes)) => format!("{copies} copies in one zone"),
        (_, Some(AckScope::Zones) | None) => format!("{copies} copies"),
    };
    let summary = console.paint(TextTone::Dim, &format!("{status}, durable in {copies}"));
    console.line(format_args!("{id}  {summary}"))?;
    if let Some(effect) = effect {
        let tone = match effect.counts {
            true => TextTone::Dim,
            false => TextTone::Warning,
        };
        console.line(console.paint(tone, &harmless(&effect.explanation)))?;
    } else if target_known == Some(false) {
        let note = console.paint(
            TextTone::Warning,
            "the target claim has not reached this node yet; the vote is kept",
        );
        console.line(note)?;
    }
    Ok(())
}

/// Warns with the node's explanation if a receipt says that its record has no effect.
pub(crate) fn warn_if_idle(receipt: &Value) {
    let effect = understood::<Receipt>(receipt.clone()).map(|it| it.effect);
    if let Ok(Some(effect)) = effect
        && !effect.counts
    {
        warn(&harmless(&effect.explanation));
    }
}
