//! `stemedb show feed`: prints records as they are accepted anywhere in the cluster.
//!
//! [`FeedStream`] fails over to another node if one becomes unreachable.

use host::text_input::composed;
use model::Timestamp;
use model::record::Lifecycle;
use serde_json::Value;
use signing::key_folder::KeyFolder;
use std::collections::BTreeMap;
use std::path::Path;
use stemedb_client::NodeClient;
use stemedb_client::feed_stream::{FeedEvent, FeedStream};
use terminal::console::{CommandConsole, TextTone};
use terminal::failure::CommandFailure;
use terminal::text::{harmless, number, short};
use terminal::waiting::tell_of_wait;

/// Arguments of `show feed`: filters on the records, and where to start.
#[derive(Clone, Debug, Default, clap::Args)]
pub struct FeedCommand {
    /// Only records about this subject, like geo://country/BO
    pub subject: Option<String>,
    /// Only records with this predicate, like capital
    pub predicate: Option<String>,
    /// Waits for new records until Ctrl-C
    #[arg(long, short)]
    pub follow: bool,
    /// Where to begin: now, start, a time, or the last cursor of another feed [default: now with
    /// --follow, else start]
    #[arg(long, value_name = "CURSOR")]
    pub from: Option<String>,
    /// All subjects with this prefix, instead of one subject
    #[arg(long, conflicts_with = "subject")]
    pub prefix: Option<String>,
    /// Only records signed by this source
    #[arg(long, value_name = "AGENT_ID")]
    pub agent: Option<String>,
    /// Only claims and sources of this tier
    #[arg(long, value_name = "CLASS")]
    pub source_class: Option<String>,
    /// Only claims in this lifecycle stage
    #[arg(long)]
    pub lifecycle: Option<String>,
    /// Only claims of this epoch
    #[arg(long, value_name = "ID")]
    pub epoch: Option<String>,
    /// Only records of this kind: assertion, vote, retraction, source, epoch, alias,
    /// `gold_standard`, outcome
    #[arg(long)]
    pub kind: Option<String>,
}

impl FeedCommand {
    /// Prints records up to now, or indefinitely with `--follow`.
    ///
    /// # Errors
    ///
    /// [`CommandFailure::Refused`] if a node refuses the request. Without `--follow`,
    /// [`CommandFailure::Failed`] if no node responds.
    pub fn run(
        &self,
        client: &NodeClient,
        keys: &Path,
        console: &mut CommandConsole<'_>,
    ) -> Result<(), CommandFailure> {
        let from = self.from.clone();
        let from = from.unwrap_or_else(|| if self.follow { "now" } else { "start" }.to_owned());
        let shown = ShownRecords {
            names: KeyFolder::new(keys, true).names(),
        };
        let mut feed = FeedStream::of(client, self.filters(), from, self.follow);
        feed.read::<CommandFailure>(|event| {
            match event {
                FeedEvent::Line(line, value) => shown.line((line, value), console)?,
                FeedEvent::Silence if self.follow => {}
                FeedEvent::Silence => tell_of_wait(
                    "the feed: some records may have no reachable owner (see `stemedb status`)",
                ),
            }
            Ok(())
        })?;
        if !console.is_json && console.for_person {
            let hint = format!("To continue: --from {}", feed.cursor);
            console.line(console.paint(TextTone::Dim, &hint))?;
        }
        Ok(())
    }

    fn filters(&self) -> Vec<(&'static str, String)> {
        // Names are signed in NFC, but macOS may produce decomposed characters.
        let [subject, predicate, prefix] = [&self.subject, &self.predicate, &self.prefix]
            .map(|text| text.as_deref().map(composed));
        let named = [
            ("subject", &subject),
            ("predicate", &predicate),
            ("prefix", &prefix),
            ("agent", &self.agent),
            ("source_class", &self.source_class),
            ("lifecycle", &self.lifecycle),
            ("epoch", &self.epoch),
            ("kind", &self.kind),
        ];
        let given = named.into_iter();
        given
            .filter_map(|(name, value)| Some((name, value.clone()?)))
            .collect()
    }
}

/// Formats the records of the feed for display.
struct ShownRecords {
    /// The local names of agents, by agent id.
    names: BTreeMap<String, String>,
}

impl ShownRecords {
    /// Prints one line of the record feed, as raw JSON or as readable text.
    fn line(
        &self,
        (line, value): (&str, &Value),
        console: &mut CommandConsole<'_>,
    ) -> Result<(), CommandFailure> {
        if console.is_json {
            console.line(line)?;
        } else if let Some(text) = self.text(value, console) {
            console.line(text)?;
        }
        Ok(console.out.flush()?)
    }

    /// Formats a feed entry as text. `None` for entries that only programs need, such as cursors.
    fn text(&self, value: &Value, console: &CommandConsole<'_>) -> Option<String> {
        let text = |name: &str| value.get(name).and_then(Value::as_str);
        if let Some(id) = text("erased") {
            return Some(console.paint(TextTone::Dim, &format!("erased  {id}")));
        }
        if let Some(id) = text("missing") {
            return Some(console.paint(
                TextTone::Bad,
                &format!("missing  {id}: no node can read it"),
            ));
        }
        if let Some(detail) = text("detail").filter(|_| text("notice") != Some("current")) {
            return Some(console.paint(TextTone::Warning, &harmless(detail)));
        }
        let record = value.get("record")?;
        let time = console.paint(TextTone::Dim, &time(text("received_at")?));
        let id = text("id").map(|id| console.id(id))?;
        let authors = record
            .get("authors")
            .and_then(Value::as_array)
            .into_iter()
            .flatten()
            .filter_map(Value::as_str);
        let name = |agent: &str| {
            self.names
                .get(agent)
                .map_or_else(|| short(agent), |name| harmless(name))
        };
        let who = authors.map(name).collect::<Vec<_>>().join(", ");
        let tail = console.paint(TextTone::Dim, &format!("{who}  {id}"));
        Some(format!("{time}  {}  {tail}", said(record, console)))
    }
}

/// Summarises a record's content in one line.
fn said(record: &Value, console: &CommandConsole<'_>) -> String {
    let text = |name: &str| {
        record
            .get(name)
            .and_then(Value::as_str)
            .map(harmless)
            .unwrap_or_default()
    };
    let id = |name: &str| short(&text(name));
    let strong = |text: &str| console.paint(TextTone::Strong, text);
    let object = || match record.pointer("/object/value") {
        Some(Value::String(value)) => harmless(value),
        Some(value) => number(&value.to_string()),
        None => String::new(),
    };
    match text("kind").as_str() {
        "assertion" => {
            let confidence = record
                .get("confidence")
                .map(Value::to_string)
                .unwrap_or_default();
            let question = format!("{}  {}", text("subject"), text("predicate"));
            let stage = text("lifecycle");
            let is_ended = Lifecycle::from_word(&stage).is_some_and(|it| !it.is_active());
            let stage = if is_ended {
                format!(", {stage}")
            } else {
                String::new()
            };
            format!(
                "{question}  {}  ({}, {confidence}{stage})",
                strong(&object()),
                text("source_class")
            )
        }
        "vote" => {
            let weight = record
                .get("weight")
                .map(Value::to_string)
                .unwrap_or_default();
            format!("vote  {}  {weight} on {}", text("subject"), id("target"))
        }
        "retraction" => format!(
            "{}  {}  of {}: {}",
            record
                .get("quarantine")
                .map_or("retraction", |_| "quarantine"),
            text("subject"),
            id("target"),
            text("reason")
        ),
        "source" => format!("source  {}  {}", strong(&text("title")), text("url")),
        "epoch" => format!("epoch  {}", strong(&text("name"))),
        "alias" => format!("alias  {} is {}", text("from"), text("to")),
        "predicate_alias" => format!("predicate alias  {} is {}", text("from"), text("to")),
        "distinct_subjects" | "distinct_predicates" => {
            format!("refused alias  {} is not {}", text("from"), text("to"))
        }
        "predicate_rule" => format!("rule  for {}  {}", text("predicate"), text("prefix")),
        "key_link" => format!(
            "key link  {} {}, of the source {}",
            text("change"),
            id("key"),
            id("identity")
        ),
        "edition" => format!("edition  confirms claims on {}…", text("prefix")),
        "import" => format!("import  {}  of {}", strong(&text("name")), text("file")),
        "table_edition" => format!("edition  of the table {}", strong(&text("table"))),
        "embedding" => format!("vector  of {} by the model {}", id("target"), text("model")),
        "merge_start" => format!("start of the merge under {}", text("prefix")),
        "merge_aliases" => format!("list of aliases of the merge under {}", text("prefix")),
        "merge_run" => format!("result of the merge under {}", text("prefix")),
        "imported_records" => format!("list of the records of the import {}", id("import")),
        "gold_standard" => format!(
            "gold standard  {}  {}  {}",
            text("subject"),
            text("predicate"),
            strong(&object())
        ),
        "outcome" => {
            let verdict = if record.get("correct") == Some(&Value::Bool(true)) {
                "right"
            } else {
                "wrong"
            };
            format!("outcome  claim {} is {verdict}", id("claim"))
        }
        "learned_run" => format!("learned run  {}  {}", text("method"), text("prefix")),
        "learned_part" => "part of a learned run".to_owned(),
        other => other.to_owned(),
    }
}

/// The time of a stamp, in UTC.
fn time(stamp: &str) -> String {
    let ms = stamp
        .split('.')
        .next()
        .and_then(|ms| ms.parse().ok())
        .and_then(Timestamp::from_ms);
    let ms = ms
        .and_then(|time| i64::try_from(time.ms()).ok())
        .and_then(|ms| jiff::Timestamp::from_millisecond(ms).ok());
    ms.map_or_else(
        || stamp.to_owned(),
        |time| time.strftime("%F %T").to_string(),
    )
}

#[cfg(test)]
mod tests {
    use super::*;
    use expect_test::expect;

    #[test]
    fn records_are_shown_once_and_in_a_line_each() {
        let key = "ab".repeat(32);
        let line = |id: &str, record: &str| {
            format!(
                "{{\"id\":\"{id}\",\"received_at\":\"1785000000000.1\",\
                 \"record\":{{\"authors\":[\"{key}\"],{record}}}}}"
            )
        };
        let claim = concat!(
            r#""kind":"assertion","subject":"geo://country/BO","predicate":"population","#,
            r#""object":{"type":"Number","value":12345678},"confidence":0.9,"#,
            r#""source_class":"expert""#,
        );
        let retraction =
            r#""kind":"retraction","target":"0123456789","subject":"a\u001b[2J","reason":"wrong""#;
        let mut out = Vec::new();
        let shown = ShownRecords {
            names: [(key.clone(), "Ann".to_owned())].into(),
        };
        let nobody = NodeClient::new("http://127.0.0.1:1").unwrap();
        let mut feed = FeedStream::of(&nobody, Vec::new(), "start".to_owned(), false);
        {
            let now = Timestamp::from_ms(0).unwrap();
            let for_person = false;
            let color = false;
            let progress = false;
            let mut console = CommandConsole {
                out: &mut out,
                is_json: false,
                for_person,
                color,
                columns: 100,
                progress,
                now,
                database: None,
            };
            for line in [
                line("01", claim),
                line("01", claim),
                r#"{"cursor":"01ab"}"#.to_owned(),
                line("02", retraction),
                r#"{"notice":"behind","detail":"too slow"}"#.to_owned(),
            ] {
                let mut show = |event: FeedEvent<'_>| match event {
                    FeedEvent::Line(line, value) => shown.line((line, value), &mut console),
                    FeedEvent::Silence => Ok(()),
                };
                feed.line(&line, &mut show).unwrap();
            }
        }
        assert_eq!(feed.cursor, "01ab");
        expect![[r#"
            2026-07-25 17:20:00  geo://country/BO  population  12,345,678  (expert, 0.9)  Ann  01
            2026-07-25 17:20:00  retraction  a␣[2J  of 01234567…: wrong  Ann  02
            too slow
        "#]]
        .assert_eq(std::str::from_utf8(&out).unwrap());
    }
}
