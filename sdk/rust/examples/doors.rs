//! Acts, timelines, disputes and searches: this client's part in `tests/trials/doors`.
//!
//! Each line of the input is a step as JSON, and gets a list of texts in reply.

use serde::Deserialize;
use serde_json::json;
use std::env::var;
use std::error::Error;
use std::io::{Write as _, stdin, stdout};
use stemedb_client::api_types::acts::ActRequest;
use stemedb_client::api_types::answer::{Answer, ContestedList, SearchAnswer, ShownPeriod};
use stemedb_client::typed::understood;
use stemedb_client::{ClientError, NodeClient, SigningKey};

#[derive(Deserialize)]
struct TrialStep {
    request: Option<ActRequest>,
    read: String,
    subject: String,
    predicate: String,
    period: Option<String>,
    words: String,
}

fn main() -> Result<(), Box<dyn Error>> {
    let access_key = var("STEMEDB_ACCESS_KEY")?.parse()?;
    let node = NodeClient::new(&var("STEMEDB_URL")?)?.with_key(Some(access_key));
    let key = SigningKey::from_bytes(&serde_json::from_str(&var("SEED")?)?);
    for line in stdin().lines() {
        let step: TrialStep = serde_json::from_str(&line?)?;
        let result = match step.request.as_ref().map(|act| node.act(act, &key)) {
            None => read(&node, step)?,
            Some(Ok(_)) => Vec::new(),
            Some(Err(ClientError::AmbiguousPeriod { periods, .. })) => {
                periods.into_iter().map(|period| period.label).collect()
            }
            Some(Err(error)) => return Err(error.into()),
        };
        writeln!(stdout(), "{}", json!(result))?;
    }
    Ok(())
}

fn read(node: &NodeClient, step: TrialStep) -> Result<Vec<String>, Box<dyn Error>> {
    Ok(match step.read.as_str() {
        "holds" => {
            let mut terms = vec![("subject", step.subject.as_str()), ("aliases", "follow")];
            terms.extend(step.period.as_deref().map(|period| ("valid_at", period)));
            let answers = node.query(&terms)?.result.answers;
            answers.iter().flat_map(held_in).collect()
        }
        "periods" => {
            let answers = node.periods(&step.subject, &step.predicate)?;
            answers.iter().map(Answer::period).map(label).collect()
        }
        "contested" => {
            let terms = [("subject", step.subject), ("wait_ms", "5000".into())];
            let list: ContestedList = understood(node.get("/v1/contested", &terms)?.taken()?)?;
            let rows = list.result.questions.iter();
            rows.map(|row| label(row.period.as_ref())).collect()
        }
        "search" => {
            let terms = [
                ("subject", step.subject),
                ("q", step.words),
                ("valid_at", "each".into()),
            ];
            let found: SearchAnswer = understood(node.get("/v1/search", &terms)?.taken()?)?;
            let hits = found.result.hits.iter();
            hits.flat_map(|hit| held_in(&hit.answer)).collect()
        }
        other => return Err(format!("there is no read {other:?}").into()),
    })
}

fn held_in(answer: &Answer) -> Vec<String> {
    let Answer::Decision(decided) = answer else {
        return Vec::new();
    };
    let values = decided.held().map(|claim| match &claim.unit {
        Some(unit) => format!("{} {unit}", claim.object),
        None => claim.object.to_string(),
    });
    values.collect()
}

fn label(period: Option<&ShownPeriod>) -> String {
    period.map_or_else(|| "undated".to_owned(), |period| period.label.clone())
}
