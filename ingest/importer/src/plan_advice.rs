//! Rewords advice for a merge, which has keys in its plan where an import has flags.

/// The flags that the messages on a table name, each with its key in a plan.
const PLAN_KEYS: [(&str, &str); 22] = [
    ("column", "predicate"),
    ("date", "date"),
    ("date-order", "date_order"),
    ("decimal", "decimal_comma"),
    ("encoding", "encoding"),
    ("header", "header"),
    ("keep", "keep"),
    ("missing", "missing"),
    ("only", "only"),
    ("period", "period"),
    ("predicate", "predicate"),
    ("records", "sheet"),
    ("scale", "scale"),
    ("separator", "separator"),
    ("sheet", "sheet"),
    ("skip", "skip"),
    ("source", "source"),
    ("subject", "subject"),
    ("type", "type"),
    ("unit", "unit"),
    ("value", "value"),
    ("where", "where"),
];
/// Advice whose values are spelled differently in a plan.
const PHRASES: [(&str, &str); 4] = [
    (
        "`--date-order dmy` or `mdy`",
        "the plan's `date_order = \"dmy\"` or `\"mdy\"`",
    ),
    (
        "`--decimal point` or `comma`",
        "the plan's `decimal_comma = false` or `true`",
    ),
    ("--header none", "the plan's `header = 0`"),
    ("--period none", "the plan's `period = \"none\"`"),
];

/// Replaces the flags of `import` in a message with the keys of a merge plan.
pub fn in_plan_terms(message: &str) -> String {
    let phrases = PHRASES.iter();
    let message = phrases.fold(message.to_owned(), |text, (flag, key)| {
        text.replace(flag, key)
    });
    let mut parts = message.split("--");
    let mut text = parts.next().unwrap_or_default().to_owned();
    for part in parts {
        let begins_word = text.is_empty() || text.ends_with([' ', '(']);
        let reworded = reworded(part).filter(|_| begins_word);
        text.push_str(&reworded.unwrap_or_else(|| format!("--{part}")));
    }
    text
}

/// Rewords a text that begins with the name of a flag; `None` if a plan has no key for it.
fn reworded(text: &str) -> Option<String> {
    let rest = text.trim_start_matches(|it: char| it.is_ascii_lowercase() || it == '-');
    let flag = text.strip_suffix(rest)?;
    let (_, key) = PLAN_KEYS.iter().find(|(known, _)| *known == flag)?;
    let of_column = || {
        let (argument, rest) = rest.strip_prefix(" '")?.split_once("' ")?;
        let (column, value) = argument.rsplit_once('=')?;
        // A second choice for the same column comes without the flag.
        let rest = ["text", "mixed"]
            .iter()
            .fold(rest.to_owned(), |rest, other| {
                rest.replace(&format!("'{column}={other}'"), &format!("`{other:?}`"))
            });
        Some(format!(
            "`{key} = {value:?}` on its line in the plan {rest}"
        ))
    };
    Some(of_column().unwrap_or_else(|| format!("the plan's `{key}`{rest}")))
}

#[test]
fn advice_names_the_keys_of_the_plan() {
    for (message, expected) in [
        ("--where chooses rows", "the plan's `where` chooses rows"),
        (
            "--type 'zip=number' or 'zip=mixed'",
            "`type = \"number\"` on its line in the plan or `\"mixed\"`",
        ),
        ("(--header none)", "(the plan's `header = 0`)"),
        ("a--type, -- and --trust", "a--type, -- and --trust"),
    ] {
        assert_eq!(in_plan_terms(message), expected);
    }
}
