//! The tools of agents. Each is a command of this program.

use rmcp::model::{JsonObject, Tool, ToolAnnotations};
use serde_json::{Value, json};

/// What a command prints.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum PrintedAnswer {
    /// A text to read.
    Text,
    /// JSON, of which the agent reads what holds.
    Claims,
    /// JSON, of which the agent reads each claim.
    History,
}

/// A tool, and the command that it is.
pub(super) struct AgentTool {
    pub(super) name: &'static str,
    about: &'static str,
    /// Its fields: name, what it is, and whether it must be there.
    fields: &'static [(&'static str, &'static str, bool)],
    pub(super) changes: bool,
    /// What is typed before the flags and the words.
    command: &'static [&'static str],
    /// Fields that are flags.
    flags: &'static [(&'static str, &'static str)],
    /// Fields that are words of the command, in their order.
    words: &'static [&'static str],
    pub(super) prints: PrintedAnswer,
}

const SUBJECT: (&str, &str, bool) = ("subject", "What it is about, like project://apollo", true);
const CURSOR: (&str, &str, bool) = (
    "cursor",
    "Goes on where an answer ended that has one",
    false,
);
const AS_OF: (&str, &str, bool) = (
    "as_of",
    "As it was known then: a day like 2026-12-22, or a time",
    false,
);
const VALID_AT: (&str, &str, bool) = (
    "valid_at",
    "The time that the values are about: a year like 2019, a month or a day",
    false,
);
const PROPERTY: (&str, &str, bool) = ("property", "Which property, like deadline", true);

pub(super) const TOOLS: [AgentTool; 7] = [
    AgentTool {
        name: "remember",
        about: "Says what you hold true. It replaces what you said of this property before, and \
                stands beside what others say.",
        fields: &[
            SUBJECT,
            PROPERTY,
            ("value", "What it is: a text, a number, true or false", true),
            (
                "confidence",
                "How sure you are, 0 to 1; 0.5 if not given",
                false,
            ),
        ],
        changes: true,
        command: &["assert"],
        flags: &[("confidence", "--confidence")],
        words: &["subject", "property", "value"],
        prints: PrintedAnswer::Text,
    },
    AgentTool {
        name: "ask",
        about: "What is held true of a subject, who supports it, why it counts, how sure that is, \
                and what it overruled. Without a property: all that is known.",
        fields: &[
            SUBJECT,
            ("property", "Which property, like deadline", false),
            AS_OF,
            VALID_AT,
            CURSOR,
        ],
        changes: false,
        command: &["query", "--json", "--limit", "50"],
        flags: &[
            ("as_of", "--as-of"),
            ("valid_at", "--valid-at"),
            ("cursor", "--cursor"),
        ],
        words: &["subject", "property"],
        prints: PrintedAnswer::Claims,
    },
    AgentTool {
        name: "search",
        about: "Finds what is known by words, in any language.",
        fields: &[
            ("words", "Some words of it", true),
            (
                "limit",
                "The most answers, up to 50; 10 if not given",
                false,
            ),
            VALID_AT,
            CURSOR,
        ],
        changes: false,
        command: &["search"],
        flags: &[
            ("limit", "--limit"),
            ("valid_at", "--valid-at"),
            ("cursor", "--cursor"),
        ],
        words: &["words"],
        prints: PrintedAnswer::Text,
    },
    AgentTool {
        name: "contested",
        about: "What agents and sources disagree on and no curator has decided, conflicts of \
                substance first.",
        fields: &[
            (
                "prefix",
                "Only subjects that begin so, like project://",
                false,
            ),
            VALID_AT,
            CURSOR,
        ],
        changes: false,
        command: &["contested", "--limit", "10"],
        flags: &[
            ("prefix", "--prefix"),
            ("valid_at", "--valid-at"),
            ("cursor", "--cursor"),
        ],
        words: &[],
        prints: PrintedAnswer::Text,
    },
    AgentTool {
        name: "history",
        about: "All that was ever said of a property, the latest first, with what replaced it. \
                as_of reaches the end of a long history.",
        fields: &[SUBJECT, PROPERTY, AS_OF],
        changes: false,
        command: &["query", "--json", "--lens", "none", "--valid-at", "any"],
        flags: &[("as_of", "--as-of")],
        words: &["subject", "property"],
        prints: PrintedAnswer::History,
    },
    AgentTool {
        name: "forget",
        about: "Takes back what you said of a property. The claims of others stay.",
        fields: &[
            SUBJECT,
            PROPERTY,
            ("reason", "Why, for those who read the history", false),
        ],
        changes: true,
        command: &["retract"],
        flags: &[("reason", "--reason")],
        words: &["subject", "property"],
        prints: PrintedAnswer::Text,
    },
    AgentTool {
        name: "words",
        about: "The properties in use, with the number of claims that have them. Use one of these \
                rather than a new word for the same.",
        fields: &[("prefix", "Only those of subjects that begin so", false)],
        changes: false,
        command: &["list", "predicates", "--all"],
        flags: &[("prefix", "--prefix")],
        words: &[],
        prints: PrintedAnswer::Text,
    },
];

impl AgentTool {
    pub(super) fn described(&self) -> Tool {
        let property = |(name, what, _): &(&str, &str, bool)| {
            let kinds = match *name {
                "value" => json!(["string", "number", "boolean"]),
                "confidence" => json!("number"),
                "limit" => json!("integer"),
                _ => json!("string"),
            };
            (
                (*name).to_owned(),
                json!({"type": kinds, "description": what}),
            )
        };
        let properties: JsonObject = self.fields.iter().map(property).collect();
        let needed = self.fields.iter().filter(|(_, _, is_needed)| *is_needed);
        let needed: Vec<_> = needed.map(|(name, ..)| *name).collect();
        let schema = JsonObject::from_iter([
            ("type".to_owned(), "object".into()),
            ("properties".to_owned(), properties.into()),
            ("required".to_owned(), json!(needed)),
            ("additionalProperties".to_owned(), false.into()),
        ]);
        let mut tool = Tool::new(self.name, self.about, schema);
        let hints = ToolAnnotations::new().read_only(!self.changes);
        tool.annotations = Some(hints.destructive(false).idempotent(true));
        tool
    }

    /// The command line that the arguments of a call stand for.
    pub(super) fn typed(&self, given: &JsonObject) -> Result<Vec<String>, String> {
        let known = |name: &String| self.fields.iter().any(|(field, ..)| field == name);
        if let Some(unknown) = given.keys().find(|name| !known(name)) {
            let names: Vec<_> = self.fields.iter().map(|(name, ..)| *name).collect();
            return Err(format!(
                "there is no field {unknown}, only {}",
                names.join(", ")
            ));
        }
        let is_needed = |name: &str| {
            self.fields
                .iter()
                .any(|(field, _, needed)| *field == name && *needed)
        };
        let text = |name: &str| match given.get(name) {
            None | Some(Value::Null) => None,
            // Models fill in what they leave open.
            Some(Value::String(text)) if text.is_empty() && !is_needed(name) => None,
            Some(Value::String(text)) => Some(text.clone()),
            Some(other) => Some(other.to_string()),
        };
        let missing =
            |(name, _, is_needed): &&(&str, &str, bool)| *is_needed && text(name).is_none();
        if let Some((name, what, _)) = self.fields.iter().find(missing) {
            return Err(format!("{name} is missing: {what}"));
        }
        let mut typed = vec!["stemedb".to_owned()];
        typed.extend(self.command.iter().map(|&word| word.to_owned()));
        for (name, flag) in self.flags {
            typed.extend(text(name).map(|value| format!("{flag}={value}")));
        }
        if let Some(value) = given.get("value") {
            typed.push(format!("--type={}", type_of(value)?));
        }
        // The remaining arguments are not flags, even if they begin with a dash.
        typed.push("--".to_owned());
        typed.extend(self.words.iter().filter_map(|name| text(name)));
        Ok(typed)
    }
}

/// The type of what is remembered: a text that looks like a number stays one.
fn type_of(value: &Value) -> Result<&'static str, String> {
    match value {
        Value::String(_) => Ok("Text"),
        Value::Number(_) => Ok("Number"),
        Value::Bool(_) => Ok("Boolean"),
        Value::Null | Value::Array(_) | Value::Object(_) => {
            Err("value: a text, a number, true or false is expected".to_owned())
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::arguments::CliArguments;
    use clap::Parser as _;

    fn typed(tool: &str, given: Value) -> Result<String, String> {
        let tool = TOOLS.iter().find(|known| known.name == tool).unwrap();
        let given = given.as_object().unwrap();
        tool.typed(given).map(|typed| typed.join(" "))
    }

    #[test]
    fn a_call_is_a_command_that_exists() {
        let calls = [
            (
                "remember",
                json!({"subject": "a://b", "property": "is", "value": -1.5, "confidence": 0.9}),
            ),
            ("ask", json!({"subject": "a://b", "as_of": "2026-12-22"})),
            ("search", json!({"words": "--help me", "limit": 3})),
            ("contested", json!({"prefix": "a://"})),
            ("history", json!({"subject": "a://b", "property": "is"})),
            (
                "forget",
                json!({"subject": "a://b", "property": "is", "reason": "-"}),
            ),
            ("words", json!({})),
        ];
        assert_eq!(calls.len(), TOOLS.len());
        for (tool, given) in calls {
            let tool = TOOLS.iter().find(|known| known.name == tool).unwrap();
            let typed = tool.typed(given.as_object().unwrap()).unwrap();
            let parsed = CliArguments::try_parse_from(typed);
            assert!(parsed.is_ok(), "{}: {parsed:?}", tool.name);
        }
    }

    #[test]
    fn a_value_keeps_the_type_that_it_was_sent_with() {
        let remembered = |value: Value| {
            typed(
                "remember",
                json!({"subject": "a", "property": "b", "value": value}),
            )
        };
        for (value, expected) in [
            (json!("7"), "--type=Text -- a b 7"),
            (json!(5.0), "--type=Number -- a b 5.0"),
            (json!(true), "--type=Boolean -- a b true"),
        ] {
            let typed = remembered(value).unwrap();
            assert!(typed.ends_with(expected), "{typed}");
        }
        assert!(remembered(json!(["a"])).unwrap_err().starts_with("value: "));
    }

    #[test]
    fn a_wrong_call_is_refused_with_the_cause() {
        let missing = typed("ask", json!({}));
        assert_eq!(
            missing.unwrap_err(),
            "subject is missing: What it is about, like project://apollo"
        );
        let unknown = typed("ask", json!({"subject": "a", "predicate": "b"}));
        assert_eq!(
            unknown.unwrap_err(),
            "there is no field predicate, only subject, property, as_of, valid_at, cursor"
        );
    }
}
