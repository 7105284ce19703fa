//! `stemedb record value`: corrects, adds, removes, ends and forgets one's own values.

use super::{ActOptions, TypedAct, shown};
use answers::{ClaimPlace, placed};
use host::text_input::composed;
use model::acts::ActKind;
use serde_json::json;
use std::path::Path;
use stemedb_client::{ActReceipt, NodeClient};
use terminal::console::{CommandConsole, tell};
use terminal::failure::CommandFailure;
use terminal::text::{grouped, harmless};

/// Subcommands of `record value`.
#[derive(Clone, Debug, clap::Subcommand)]
pub enum ValueCommand {
    /// Replaces your earlier values; a corrected decision stays a decision
    #[command(mut_args = required)]
    Correct(ValueArguments),
    /// Appends values to your list, unless they are in it
    #[command(mut_args = required)]
    Add(ValueArguments),
    /// Removes values from your list
    #[command(mut_args = required)]
    Remove(ValueArguments),
    /// Makes your values stop holding, now or at the start of --period; their past stays
    #[command(mut_args = required_but_values)]
    End(ValueArguments),
    /// Retracts your claims of some values, of a predicate or of a whole subject
    Forget(ValueArguments),
}

/// Arguments of `record value`: a subject, a predicate and values.
#[derive(Clone, Debug, clap::Args)]
pub struct ValueArguments {
    /// The subject, like geo://country/BO
    pub subject: String,
    /// The predicate, like capital
    pub predicate: Option<String>,
    /// The values, as in `assert`
    #[arg(value_name = "VALUE", allow_negative_numbers = true)]
    pub values: Vec<String>,
    /// The reason for retractions, or for a corrected decision
    #[arg(long, value_name = "TEXT")]
    pub reason: Option<String>,
    /// The period, the unit and the key.
    #[command(flatten)]
    pub options: ActOptions,
}

impl ValueCommand {
    pub(crate) fn run(
        &self,
        client: &NodeClient,
        keys: &Path,
        console: &mut CommandConsole<'_>,
    ) -> Result<(), CommandFailure> {
        let (kind, given) = match self {
            Self::Correct(given) => (ActKind::Correct, given),
            Self::Add(given) => (ActKind::Add, given),
            Self::Remove(given) => (ActKind::Remove, given),
            Self::End(given) => (ActKind::End, given),
            Self::Forget(given) => (ActKind::Forget, given),
        };
        let act = TypedAct {
            kind,
            subject: &given.subject,
            predicate: given.predicate.as_deref(),
            values: &given.values,
            reason: given.reason.as_deref().unwrap_or_default(),
            options: &given.options,
        };
        let done = act.run(client, keys, console.now)?;
        show(&act, &done, console)?;
        if matches!(self, Self::Add(_)) {
            for item in overruled(client, &given.subject, &done).unwrap_or_default() {
                tell(format!(
                    "{item} does not hold: a curator has decided this question."
                ));
            }
        }
        Ok(())
    }
}

/// The stated values that a curator's decision overrules. The act is stored, so a failed query
/// only costs this note.
fn overruled(client: &NodeClient, subject: &str, done: &ActReceipt) -> Option<Vec<String>> {
    let subject = composed(subject);
    let valid_at = done.period.as_ref().map_or("now", |it| &it.valid_at);
    let terms = [
        ("subject", subject.as_str()),
        ("predicate", done.stated.first()?.predicate.as_str()),
        ("valid_at", valid_at),
    ];
    let page = client.query(&terms).ok()?;
    let answer = page.result.answers.first()?;
    let decided = answer.decision().and(answer.decided())?;
    let lost = done.stated.iter().filter(|new| {
        placed(decided).any(|(it, place)| it.id == new.id && place == ClaimPlace::Opposing)
    });
    Some(lost.map(shown).collect())
}

/// Prints the claims that an act stated or retracted. Fails if a retraction matched no claim.
pub(super) fn show(
    act: &TypedAct<'_>,
    done: &ActReceipt,
    console: &mut CommandConsole<'_>,
) -> Result<(), CommandFailure> {
    if !act.kind.states() && done.retracted.is_empty() && done.stated.is_empty() {
        if done.effect.leaves_values() {
            return Err(CommandFailure::Refused(harmless(&done.effect.explanation)));
        }
        let named = [
            act.subject,
            act.predicate.unwrap_or_default(),
            &act.values.join(" "),
        ]
        .join(" ");
        let period = act.options.period.as_ref();
        let period = period.map_or_else(String::new, |it| format!(" (period {it})"));
        let when = if act.kind == ActKind::End {
            " that holds then"
        } else {
            ""
        };
        return Err(CommandFailure::Refused(format!(
            "you have no such claim{when}: {}{period}",
            named.trim_end()
        )));
    }
    if console.is_json {
        return Ok(console.json(&json!({
            "ids": Vec::from_iter(done.stated.iter().map(|claim| &claim.id)),
            "retracted": Vec::from_iter(done.retracted.iter().map(|claim| &claim.id)),
            "period": done.period,
            "effect": done.effect,
        }))?);
    }
    if act.kind == ActKind::End {
        for claim in &done.stated {
            console.line(format_args!("{}  {}", console.id(&claim.id), shown(claim)))?;
        }
        return Ok(console.line(harmless(&done.effect.explanation))?);
    }
    let (claims, what) = match act.kind.states() {
        true => (&done.stated, "stated"),
        false => (&done.retracted, "of your claims retracted"),
    };
    // Superseded claims are retracted too. Mark them, since their value may still be in force.
    let ended = &done.effect.ended;
    let knows_ended = !act.kind.states() && ended.count == ended.claims.len();
    for claim in claims {
        let mut line = format!("{}  {}", console.id(&claim.id), shown(claim));
        if knows_ended && ended.claims.iter().all(|it| it.id != claim.id) {
            line.push_str("  (did not count)");
        }
        console.line(line)?;
    }
    console.line(format_args!("{} {what}", grouped(claims.len() as u64)))?;
    if act.kind.states() || done.effect.leaves_values() {
        console.line(harmless(&done.effect.explanation))?;
    }
    Ok(())
}

/// Makes positional arguments required. Only `forget` may omit the predicate.
fn required(argument: clap::Arg) -> clap::Arg {
    let is_positional = argument.is_positional();
    argument.required(is_positional)
}

fn required_but_values(argument: clap::Arg) -> clap::Arg {
    match argument.get_id() == "values" {
        true => argument,
        false => required(argument),
    }
}
