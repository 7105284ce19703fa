//! The definitions of the MCP tools.
//!
//! Schemas use only what all clients support: one `type` or an `anyOf`, and no keywords other than
//! `items`, `description` and `required`.

use super::arguments::{FieldKind, ToolArguments, ToolField};
use super::call::ToolCall;
use super::{acts, ask, contested, history, listing, search, table};
use rmcp::model::{JsonObject, Tool, ToolAnnotations};
use serde_json::{Value, json};
use terminal::failure::CommandFailure;

/// An MCP tool: its description, parameters and handler.
pub(super) struct AgentTool {
    pub(super) name: &'static str,
    about: &'static str,
    pub(super) fields: &'static [ToolField],
    effect: ToolEffect,
    pub(super) run: fn(&ToolCall<'_>, &ToolArguments) -> Result<String, CommandFailure>,
}

/// Whether a tool reads, adds or retracts claims.
#[derive(Clone, Copy, PartialEq, Eq)]
enum ToolEffect {
    Reads,
    /// Reads, and adds missing vectors if the server has an embeddings service.
    Searches,
    Adds,
    Removes,
}

const SUBJECT: ToolField =
    ToolField::text("subject", "The entity, like project://apollo").required();
const PROPERTY: ToolField = ToolField::text("property", "The property, like deadline");
const PREFIX: ToolField = ToolField::text("prefix", "Subject prefix, like project://");
const CURSOR: ToolField = ToolField::text("cursor", "From the previous page");
const AS_OF: ToolField = ToolField::text("as_of", "As known at this date or time, or yesterday");
const VALID_AT: ToolField = ToolField::text(
    "valid_at",
    "When the values apply: a year, month, day or today",
);
const PERIOD: ToolField = ToolField::text(
    "period",
    "When the value applies: a year, month, day, today, 2015-2020, since 2023; or all",
);
const UNIT: ToolField = ToolField::text("unit", "The unit of a number, like kg");

pub(super) static TOOLS: [AgentTool; 9] = [
    AgentTool {
        name: "remember",
        about: "Stores a fact and reports whether it wins against the claims of others. It \
                replaces your earlier value for this property. For one more value (\"also \
                allergic to …\"), set add.",
        fields: &[
            SUBJECT,
            PROPERTY.required(),
            ToolField::text(
                "value",
                "A text, a number, true or false; or a list of them, which keeps its order",
            )
            .of(FieldKind::Values)
            .required(),
            ToolField::text(
                "add",
                "True to append to your earlier values instead of replacing them",
            )
            .of(FieldKind::Boolean),
            ToolField::text("confidence", "How sure you are, 0 to 1; 0.5 if not given")
                .of(FieldKind::Number),
            PERIOD,
            UNIT,
        ],
        effect: ToolEffect::Adds,
        run: acts::remember,
    },
    AgentTool {
        name: "ask",
        about: "Returns the winning value of a subject's property, with its supporters, reason, \
                confidence and overruled values. Omit property to get all properties. Set \
                valid_at to each to get every period.",
        fields: &[
            ToolField::text(SUBJECT.name, SUBJECT.about),
            ToolField::text(
                "tail",
                "Instead of subject: all that end so, like tls/verify",
            ),
            PROPERTY,
            AS_OF,
            VALID_AT,
            CURSOR,
            ToolField::text("incoming", "True to list what refers to the subject")
                .of(FieldKind::Boolean),
        ],
        effect: ToolEffect::Reads,
        run: ask::ask,
    },
    AgentTool {
        name: "search",
        about: "Searches claims by keywords, in any language. Use it if you do not know the \
                subject.",
        fields: &[
            ToolField::text("words", "Keywords, or a whole question").required(),
            ToolField::text("limit", "Maximum results, up to 100; default 10")
                .of(FieldKind::Integer),
            PREFIX,
            VALID_AT,
            CURSOR,
        ],
        effect: ToolEffect::Searches,
        run: search::search,
    },
    AgentTool {
        name: "contested",
        about: "Lists disagreements between agents or sources that no curator has decided, most \
                serious first.",
        fields: &[PREFIX, VALID_AT, CURSOR],
        effect: ToolEffect::Reads,
        run: contested::contested,
    },
    AgentTool {
        name: "table",
        about: "Lists, sorts or counts the subjects whose values meet conditions, a row each. Use \
                it for questions about many subjects; `words` lists their properties.",
        fields: &[
            PREFIX,
            ToolField::text("columns", "The properties to show, like: name, elevation"),
            ToolField::text(
                "where",
                "Like: country = Peru and elevation > 3000 m and due < today. Also !=, <=, \
                 in (a, b), contains, refers to SUBJECT, is missing, is contested",
            ),
            ToolField::text("order", "Like: elevation desc"),
            ToolField::text("count", "True to get only the number of rows").of(FieldKind::Boolean),
            ToolField::text(
                "count_by",
                "Counts the rows for each value of this property",
            ),
            ToolField::text("sources", "True to see who supports each value")
                .of(FieldKind::Boolean),
            ToolField::text("limit", "Maximum rows, up to 100; default 20").of(FieldKind::Integer),
            AS_OF,
            VALID_AT,
            CURSOR,
        ],
        effect: ToolEffect::Reads,
        run: table::table,
    },
    AgentTool {
        name: "history",
        about: "Lists every claim on a property, latest first, and whether it still counts. Use \
                as_of to see older entries of a long history.",
        fields: &[
            ToolField::text("subject", "The entity"),
            PROPERTY,
            AS_OF,
            ToolField::text(
                "since",
                "Lists instead what changed since a date or today; needs no subject",
            ),
            CURSOR,
        ],
        effect: ToolEffect::Reads,
        run: history::history,
    },
    AgentTool {
        name: "forget",
        about: "Retracts what you said: one value of a list, a property, or a whole subject. The \
                claims of others stay, and so does the history.",
        fields: &[
            SUBJECT,
            ToolField::text(
                "property",
                "The property; omit it to retract the whole subject",
            ),
            ToolField::text(
                "value",
                "The value or values to retract; the rest of a list stays",
            )
            .of(FieldKind::Values),
            ToolField::text("reason", "The reason, shown in the history"),
            ToolField::text(
                "ended",
                "If it was true and is no more: since which day, or today",
            ),
            PERIOD,
            UNIT,
        ],
        effect: ToolEffect::Removes,
        run: acts::forget,
    },
    AgentTool {
        name: "subjects",
        about: "Lists the known subjects. Reuse one rather than inventing a second name for the \
                same thing.",
        fields: &[
            PREFIX,
            ToolField::text("limit", "Maximum subjects, up to 100; default 50")
                .of(FieldKind::Integer),
            CURSOR,
        ],
        effect: ToolEffect::Reads,
        run: listing::subjects,
    },
    AgentTool {
        name: "words",
        about: "Lists the properties in use, with their claim counts. Reuse one rather than \
                inventing a synonym.",
        fields: &[PREFIX],
        effect: ToolEffect::Reads,
        run: listing::words,
    },
];

impl AgentTool {
    /// Describes the tool for a server that `embeds`: it sends texts to an embeddings service.
    pub(super) fn described(&self, embeds: bool) -> Tool {
        let only_reads =
            self.effect == ToolEffect::Reads || self.effect == ToolEffect::Searches && !embeds;
        let fields = self.fields.iter();
        let properties = fields.clone().map(|it| (it.name.to_owned(), schema(it)));
        let required: Vec<_> = fields
            .filter(|it| it.is_required)
            .map(|it| it.name)
            .collect();
        let schema = JsonObject::from_iter([
            ("type".to_owned(), "object".into()),
            ("properties".to_owned(), properties.collect()),
            ("required".to_owned(), json!(required)),
        ]);
        let mut hints = ToolAnnotations::new()
            .read_only(only_reads)
            .destructive(self.effect == ToolEffect::Removes)
            .open_world(embeds && matches!(self.effect, ToolEffect::Searches | ToolEffect::Adds));
        // The protocol gives this hint a meaning only for tools that write.
        hints.idempotent_hint = (!only_reads).then_some(true);
        let mut tool = Tool::new(self.name, self.about, schema);
        tool.annotations = Some(hints);
        tool
    }
}

fn schema(field: &ToolField) -> Value {
    let of = |kind: &str| json!({"type": kind, "description": field.about});
    match field.kind {
        FieldKind::Text => of("string"),
        FieldKind::Number => of("number"),
        FieldKind::Integer => of("integer"),
        FieldKind::Boolean => of("boolean"),
        FieldKind::Values => {
            let mut kinds =
                Vec::from(["string", "number", "boolean"].map(|it| json!({"type": it})));
            kinds.push(json!({"type": "array", "items": {"anyOf": kinds}}));
            json!({"anyOf": kinds, "description": field.about})
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn assert_plain(schema: &Value) {
        for (keyword, value) in schema.as_object().unwrap() {
            match keyword.as_str() {
                "type" | "description" => assert!(value.is_string(), "{schema}"),
                "required" => assert!(value.is_array(), "{schema}"),
                "items" => assert_plain(value),
                "anyOf" => value.as_array().unwrap().iter().for_each(assert_plain),
                "properties" => value.as_object().unwrap().values().for_each(assert_plain),
                other => panic!("{other} in {schema}"),
            }
        }
    }

    #[test]
    fn a_schema_has_no_list_as_a_type_and_no_rare_keyword() {
        for tool in &TOOLS {
            assert_plain(&json!(tool.described(false).input_schema));
        }
    }

    #[test]
    fn only_forget_is_marked_destructive() {
        for tool in &TOOLS {
            let hints = tool.described(false).annotations.unwrap();
            let writes = ["remember", "forget"].contains(&tool.name);
            assert_eq!(hints.destructive_hint, Some(tool.name == "forget"));
            assert_eq!(hints.read_only_hint, Some(!writes));
            let hints = tool.described(true).annotations.unwrap();
            assert_eq!(hints.read_only_hint, Some(!writes && tool.name != "search"));
        }
    }
}
