//! `stemedb gold`: known truth, and how claims measure up to it.

use super::client::NodeClient;
use super::console::{CommandConsole, TextTone};
use super::failure::CommandFailure;
use super::signing::{refused, sole_author};
use super::text::short;
use super::whole_answer::whole;
use super::write::{SigningOptions, object, send};
use api::json::submit_path;
use model::record::{GoldStandard, Outcome, Predicate, Subject};
use model::{AgentId, InputRefusal, RecordBody, RecordId, RecordKind, Timestamp};
use node::text_input::composed;
use serde_json::{Value, json};
use std::path::Path;

/// The most questions or gold standards that are asked for at once.
const PAGE: &str = "100";

/// Known truth, by which claims are measured
#[derive(Clone, Debug, clap::Subcommand)]
pub enum GoldCommand {
    /// Signs the true value for a question
    Add(AddGold),
    /// Lists the values that curators know to be true
    List,
    /// Compares claims with the known truth; with --sign a curator signs an outcome for each, which
    /// changes how far their authors are trusted
    Check(CheckGold),
}

/// A question and its true value.
#[derive(Clone, Debug, clap::Args)]
pub struct AddGold {
    /// The subject, like geo://country/BO
    pub subject: String,
    /// Which property, like capital
    pub predicate: String,
    /// The true value, as in `assert`
    #[arg(allow_hyphen_values = true)]
    pub value: String,
    /// Takes the value as this type
    #[arg(long = "type", value_name = "TYPE")]
    #[arg(value_parser = ["Text", "Number", "Boolean", "Reference"], ignore_case = true)]
    pub object_type: Option<String>,
    /// The signing key and the time.
    #[command(flatten)]
    pub signing: SigningOptions,
}

/// Whether to sign the outcomes of the comparison.
#[derive(Clone, Debug, clap::Args)]
pub struct CheckGold {
    /// Signs and sends an outcome for each claim and author; the same claim is judged once, however
    /// often this runs
    #[arg(long)]
    pub sign: bool,
    /// The signing key; an outcome counts if a curator signs it.
    #[command(flatten)]
    pub signing: SigningOptions,
}

/// One claim of one agent, measured.
struct MeasuredClaim {
    agent: AgentId,
    claim: RecordId,
    gold: RecordId,
    question: String,
    says: String,
    correct: bool,
    /// The later of both: so the outcome is the same record whenever it is made.
    timestamp: Timestamp,
}

impl GoldCommand {
    /// Signs, lists or compares.
    ///
    /// # Errors
    ///
    /// [`CommandFailure`] if the node refuses or does not answer.
    pub fn run(
        &self,
        client: &NodeClient,
        keys: &Path,
        json: bool,
        console: &mut CommandConsole<'_>,
    ) -> Result<(), CommandFailure> {
        match self {
            Self::Add(add) => add.run(client, keys, json, console),
            Self::List => list(client, json, console),
            Self::Check(check) => check.run(client, keys, json, console),
        }
    }
}

impl AddGold {
    fn run(
        &self,
        client: &NodeClient,
        keys: &Path,
        json: bool,
        console: &mut CommandConsole<'_>,
    ) -> Result<(), CommandFailure> {
        let key = self.signing.key(keys)?;
        let body = || {
            Ok(GoldStandard {
                authors: sole_author(key.agent_id())?,
                timestamp: self.signing.time(console.now)?,
                subject: Subject::new(composed(&self.subject))?,
                predicate: Predicate::new(composed(&self.predicate))?,
                object: object(&self.value, self.object_type.as_deref())?,
            })
        };
        let gold: GoldStandard = body().map_err(|refusal: InputRefusal| refused(&refusal))?;
        send(
            client,
            RecordKind::GoldStandard,
            gold.into(),
            &key,
            json,
            console,
        )
    }
}

/// What curators know, page by page.
fn all(client: &NodeClient) -> Result<Vec<Value>, CommandFailure> {
    let mut all = Vec::new();
    let mut cursor = None;
    loop {
        let terms = [("limit", PAGE.to_owned())]
            .into_iter()
            .chain(cursor.map(|cursor| ("cursor", cursor)));
        let page = client
            .get("/v1/gold", &terms.collect::<Vec<_>>())?
            .taken()?;
        all.extend(
            page.get("gold_standards")
                .and_then(Value::as_array)
                .cloned()
                .unwrap_or_default(),
        );
        cursor = page
            .get("cursor")
            .and_then(Value::as_str)
            .map(str::to_owned);
        if cursor.is_none() {
            return Ok(all);
        }
    }
}

fn list(
    client: &NodeClient,
    json: bool,
    console: &mut CommandConsole<'_>,
) -> Result<(), CommandFailure> {
    let all = all(client)?;
    if json {
        return Ok(console.json(&json!({ "gold_standards": all }))?);
    }
    if all.is_empty() {
        return Ok(console.line(
            "No curator has signed any: `stemedb gold add` does, with the key of a curator.",
        )?);
    }
    let mut table = console.table(&["subject", "predicate", "is", "id"]);
    for gold in &all {
        let text = |field| {
            gold.pointer(field)
                .and_then(Value::as_str)
                .unwrap_or_default()
                .to_owned()
        };
        let value = gold
            .pointer("/envelope/object/value")
            .map(plain)
            .unwrap_or_default();
        table.add_row([
            text("/envelope/subject"),
            text("/envelope/predicate"),
            value,
            short(&text("/id")),
        ]);
    }
    Ok(console.line(table)?)
}

impl CheckGold {
    fn run(
        &self,
        client: &NodeClient,
        keys: &Path,
        json: bool,
        console: &mut CommandConsole<'_>,
    ) -> Result<(), CommandFailure> {
        let mut measured = Vec::new();
        for gold in all(client)? {
            measured.extend(compare(client, &gold)?);
        }
        if self.sign {
            let key = self.signing.key(keys)?;
            let authors = sole_author(key.agent_id()).map_err(|refusal| refused(&refusal))?;
            for MeasuredClaim {
                agent,
                claim,
                gold,
                correct,
                timestamp,
                ..
            } in &measured
            {
                let authors = authors.clone();
                let timestamp = self.signing.timestamp.unwrap_or(*timestamp);
                let agent = *agent;
                let claim = *claim;
                let gold = *gold;
                let correct = *correct;
                let outcome: RecordBody = Outcome {
                    authors,
                    timestamp,
                    agent,
                    correct,
                    claim,
                    gold,
                }
                .into();
                let (_, line) = super::signing::signed_line(outcome, &key)
                    .map_err(|refusal| refused(&refusal))?;
                client
                    .post(
                        submit_path(RecordKind::Outcome),
                        &[],
                        "application/json",
                        &line,
                    )?
                    .taken()?;
            }
        }
        show(&measured, self.sign, json, console)
    }
}

/// The claims on the question of a gold standard, one for each author.
fn compare(client: &NodeClient, gold: &Value) -> Result<Vec<MeasuredClaim>, CommandFailure> {
    let strange = || {
        CommandFailure::Failed(
            "the node answered in a form that this release does not know".to_owned(),
        )
    };
    let field = |pointer| {
        gold.pointer(pointer)
            .and_then(Value::as_str)
            .map(str::to_owned)
            .ok_or_else(strange)
    };
    let subject = field("/envelope/subject")?;
    let predicate = field("/envelope/predicate")?;
    let truth = gold.pointer("/envelope/object").ok_or_else(strange)?;
    let gold_time = gold
        .pointer("/envelope/timestamp")
        .and_then(Value::as_u64)
        .ok_or_else(strange)?;
    let gold = RecordId::from_hex(&field("/id")?).ok_or_else(strange)?;
    let asked = [
        ("subject", subject.clone()),
        ("predicate", predicate.clone()),
    ];
    let terms = [("lens", "none".to_owned()), ("limit", PAGE.to_owned())];
    let terms = [asked, terms].concat();
    let reply = client.get_in_turn("/v1/query", &terms)?;
    let answer = whole(client, ("/v1/query", &terms), reply)?;
    let claims = answer
        .pointer("/result/answers/0/candidates")
        .and_then(Value::as_array)
        .cloned()
        .unwrap_or_default();
    let mut measured = Vec::new();
    for claim in claims {
        let says = claim.get("object").ok_or_else(strange)?;
        let id = claim
            .get("id")
            .and_then(Value::as_str)
            .and_then(RecordId::from_hex)
            .ok_or_else(strange)?;
        let time = claim
            .get("timestamp")
            .and_then(Value::as_u64)
            .ok_or_else(strange)?
            .max(gold_time);
        for author in claim
            .get("authors")
            .and_then(Value::as_array)
            .ok_or_else(strange)?
        {
            measured.push(MeasuredClaim {
                agent: author
                    .as_str()
                    .and_then(AgentId::from_hex)
                    .ok_or_else(strange)?,
                claim: id,
                gold,
                question: format!("{subject} {predicate}"),
                says: says.get("value").map(plain).unwrap_or_default(),
                correct: says == truth,
                timestamp: Timestamp::from_ms(time).ok_or_else(strange)?,
            });
        }
    }
    Ok(measured)
}

fn show(
    measured: &[MeasuredClaim],
    signed: bool,
    json: bool,
    console: &mut CommandConsole<'_>,
) -> Result<(), CommandFailure> {
    if json {
        let one = |one: &MeasuredClaim| {
            let agent = one.agent.to_string();
            let claim = one.claim.to_string();
            let gold = one.gold.to_string();
            json!({ "agent": agent, "claim": claim, "gold": gold, "correct": one.correct })
        };
        return Ok(console.json(
            &json!({ "signed": signed, "outcomes": measured.iter().map(one).collect::<Vec<_>>() }),
        )?);
    }
    let mut table = console.table(&["question", "agent", "says", ""]);
    for one in measured {
        let (tone, verdict) = if one.correct {
            (TextTone::Good, "right")
        } else {
            (TextTone::Bad, "wrong")
        };
        let verdict = console.paint(tone, verdict);
        table.add_row([
            one.question.clone(),
            short(&one.agent.to_string()),
            one.says.clone(),
            verdict,
        ]);
    }
    console.line(table)?;
    let right = measured.iter().filter(|one| one.correct).count();
    let then = if signed {
        "an outcome is signed for each"
    } else {
        "--sign signs an outcome for each"
    };
    Ok(console.line(format_args!("{right} of {} right; {then}", measured.len()))?)
}

/// A value without the quotes of JSON.
fn plain(value: &Value) -> String {
    value
        .as_str()
        .map_or_else(|| value.to_string(), str::to_owned)
}
