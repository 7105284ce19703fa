//! Parses lists of columns, sort orders and conditions.
//!
//! Names and operands may have several words. They need quotes, single or double, if they hold a
//! keyword or a sign; a doubled quote stands for itself. A refusal names the part that is at fault.

use super::condition::{CellTest, ValueTest};
use super::{ColumnCondition, ColumnOrder, TableColumn};
use crate::comparison::with_folded_letters;
use crate::record::{Predicate, Subject};
use crate::{InputRefusal, RefusalCode};
use std::cmp::Ordering::{Equal, Greater, Less};
use std::collections::BTreeMap;
use std::ops::Range;

/// Maximum length of one parameter, in bytes.
const TEXT_BYTES_MAX: usize = 16 << 10;
const CONDITIONS_MAX: usize = 32;
const ORDERS_MAX: usize = 8;
const OPERATOR_SIGNS: [char; 5] = ['=', '<', '>', '!', '~'];
const PUNCTUATION: [char; 3] = ['(', ')', ','];
const OPERATOR_WORDS: [&str; 5] = ["is", "in", "not", "contains", "refers"];
/// These words are operators only in a condition without any other, since names often have them.
const TIME_WORDS: [&str; 4] = ["before", "until", "after", "since"];
const OPERATORS: &str =
    "a column and one of =, !=, <, <=, >, >=, `in`, `contains`, `refers to`, `is`";

/// A parse result whose error describes the expected input.
type PhraseResult<T> = Result<T, &'static str>;

/// Parses a column list such as `name, "size, net"`. `field` names the parameter in errors.
///
/// # Errors
///
/// An [`InputRefusal`] if the text is too long or a column is malformed. It quotes that column.
pub fn parse_columns(field: &'static str, text: &str) -> Result<Vec<TableColumn>, InputRefusal> {
    parse_list(field, text, ",", usize::MAX, |phrase| phrase.column())
}

/// Parses a sort order such as `elevation desc, name`.
///
/// # Errors
///
/// An [`InputRefusal`] if the list is too long or a column is malformed. It quotes that column.
pub fn parse_order(text: &str) -> Result<Vec<ColumnOrder>, InputRefusal> {
    parse_list("order", text, ",", ORDERS_MAX, |mut phrase| {
        let is_descending =
            phrase.tokens.len() > 1 && !phrase.take_last("asc") && phrase.take_last("desc");
        if phrase.text().starts_with('-') {
            return Err("`desc` after the column");
        }
        Ok(ColumnOrder {
            column: phrase.column()?,
            is_descending,
            unit: None,
        })
    })
}

/// Parses conditions such as `country = Peru and elevation > 3,000 m`.
///
/// # Errors
///
/// An [`InputRefusal`] if the list is too long or a condition is malformed. It quotes that
/// condition.
pub fn parse_conditions(text: &str) -> Result<Vec<ColumnCondition>, InputRefusal> {
    parse_list("where", text, "and", CONDITIONS_MAX, |phrase| {
        phrase.condition()
    })
}

/// Quotes any predicate so that this module's parsers read it as a column name.
pub fn quoted_column(predicate: &str) -> String {
    format!("\"{}\"", predicate.replace('"', "\"\""))
}

fn parse_list<T>(
    field: &'static str,
    source: &str,
    separator: &str,
    max: usize,
    read: impl Fn(TokenPhrase<'_>) -> PhraseResult<T>,
) -> Result<Vec<T>, InputRefusal> {
    let too_large = |expected: String| InputRefusal::new(RefusalCode::TooLarge, field, expected);
    if source.len() > TEXT_BYTES_MAX {
        return Err(too_large(format!("at most {TEXT_BYTES_MAX} bytes")));
    }
    let refuse = |expected, part: &str| {
        let part: String = part
            .chars()
            .filter(|it| !it.is_control())
            .take(200)
            .collect();
        InputRefusal::new(
            RefusalCode::UnknownValue,
            field,
            format!("{expected}, in “{part}”"),
        )
    };
    let tokens = tokens(source).map_err(|rest| refuse("a closing quote", rest))?;
    let phrases = TokenPhrase {
        source,
        tokens: &tokens,
    }
    .split(separator);
    if phrases.len() > max {
        return Err(too_large(format!("at most {max} parts")));
    }
    let read = |phrase: TokenPhrase<'_>| {
        let part = if phrase.tokens.is_empty() {
            source
        } else {
            phrase.text()
        };
        read(phrase).map_err(|expected| refuse(expected, part))
    };
    phrases.into_iter().map(read).collect()
}

/// Splits `source` into the byte ranges of words, symbols and quoted strings. The error holds an
/// unterminated quoted string.
fn tokens(source: &str) -> Result<Vec<Range<usize>>, &str> {
    let mut tokens = Vec::new();
    let mut rest = source.trim_start();
    while let Some(first) = rest.chars().next() {
        let start = source.len() - rest.len();
        if first == '"' || first == '\'' {
            while let Some(inside) = rest.strip_prefix(first) {
                rest = inside.split_once(first).ok_or(rest)?.1;
            }
        } else if OPERATOR_SIGNS.contains(&first) {
            rest = rest.trim_start_matches(OPERATOR_SIGNS);
        } else {
            let is_in_word = |it: char| {
                !(it.is_whitespace() || OPERATOR_SIGNS.contains(&it) || PUNCTUATION.contains(&it))
            };
            rest = rest
                .strip_prefix(PUNCTUATION)
                .unwrap_or_else(|| rest.trim_start_matches(is_in_word));
        }
        tokens.push(start..source.len() - rest.len());
        rest = rest.trim_start();
    }
    Ok(tokens)
}

/// A run of consecutive tokens in a list of columns, sort orders or conditions.
#[derive(Clone, Copy)]
struct TokenPhrase<'a> {
    source: &'a str,
    tokens: &'a [Range<usize>],
}

impl<'a> TokenPhrase<'a> {
    fn condition(mut self) -> PhraseResult<ColumnCondition> {
        if self.split("or").len() > 1 {
            return Err("`in (a, b)` in place of `or`, or quotes around a text that contains `or`");
        }
        if self.take("not") || self.take("(") {
            return Err("a column first");
        }
        // An operator symbol takes priority over a keyword, so that `born in = Lima` needs no
        // quotes.
        let sign = self.words().position(|it| it.starts_with(OPERATOR_SIGNS));
        let is_keyword = |word: &str| {
            OPERATOR_WORDS
                .iter()
                .any(|it| it.eq_ignore_ascii_case(word))
        };
        let at = sign.or_else(|| Some(self.words().skip(1).position(is_keyword)? + 1));
        let is_of_time = |token: &Range<usize>| TIME_WORDS.iter().any(|it| self.spells(token, it));
        let at = at.or_else(|| self.tokens.iter().rposition(is_of_time));
        let (name, rest) = self.tokens.split_at(at.ok_or(OPERATORS)?);
        let column = Self {
            tokens: name,
            ..self
        }
        .column()?;
        self.tokens = rest;
        let is_of_state = self.take("is");
        let is_unequal = self.take("!=") || self.take("<>");
        let is_negated = is_unequal || self.take("not");
        let test = match (is_of_state, is_unequal) {
            (true, _) => self.state()?,
            (false, true) => CellTest::Value(ValueTest::OneOf(vec![self.operand()?])),
            (false, false) => CellTest::Value(self.value_test()?),
        };
        Ok(ColumnCondition {
            column,
            test,
            is_negated,
            dates: BTreeMap::new(),
        })
    }

    fn state(self) -> PhraseResult<CellTest> {
        match self.text().to_ascii_lowercase().as_str() {
            "missing" | "null" => Ok(CellTest::Missing),
            "contested" => Ok(CellTest::Contested),
            "tie" | "a tie" => Ok(CellTest::Tie),
            _ => Err("`missing`, `contested` or `tie` after `is`"),
        }
    }

    fn value_test(mut self) -> PhraseResult<ValueTest> {
        for (sign, wanted) in [
            ("<", Less..=Less),
            ("<=", Less..=Equal),
            (">", Greater..=Greater),
            (">=", Equal..=Greater),
            ("before", Less..=Less),
            ("until", Less..=Equal),
            ("after", Greater..=Greater),
            ("since", Equal..=Greater),
        ] {
            if self.take(sign) {
                return Ok(ValueTest::Ordered(wanted, self.operand()?));
            }
        }
        if self.take("=") || self.take("==") {
            Ok(ValueTest::OneOf(vec![self.operand()?]))
        } else if self.take("contains") {
            Ok(ValueTest::Contains(with_folded_letters(&self.operand()?)))
        } else if self.take("in") {
            (self.take("(") && self.take_last(")"))
                .then_some(())
                .ok_or("values in parentheses after `in`")?;
            let operands = self.split(",").into_iter().map(Self::operand);
            Ok(ValueTest::OneOf(operands.collect::<Result<_, _>>()?))
        } else if self.take("refers") && self.take("to") {
            let subject = Subject::new(self.operand()?).or(Err("a subject after `refers to`"))?;
            Ok(ValueTest::RefersTo(vec![subject]))
        } else {
            Err(OPERATORS)
        }
    }

    fn column(self) -> PhraseResult<TableColumn> {
        match self.text() {
            "subject" => Ok(TableColumn::Subject),
            "period" => Ok(TableColumn::Period),
            _ => {
                let name = self
                    .operand()
                    .ok()
                    .and_then(|name| Predicate::new(name).ok());
                name.map(TableColumn::Predicate)
                    .ok_or("the name of a column")
            }
        }
    }

    fn operand(self) -> PhraseResult<String> {
        let text = self.text();
        for quote in ["\"", "'"] {
            if let ([_], Some(inside)) = (
                self.tokens,
                text.strip_prefix(quote)
                    .and_then(|it| it.strip_suffix(quote)),
            ) {
                return Ok(inside.replace(&quote.repeat(2), quote));
            }
        }
        let is_plain =
            |word: &str| !(word.starts_with(OPERATOR_SIGNS) || word.starts_with(['"', '\'']));
        match !text.is_empty() && self.words().all(is_plain) {
            true => Ok(text.to_owned()),
            false => Err("one value, and `and` before the next condition"),
        }
    }

    fn split(self, separator: &str) -> Vec<Self> {
        let parts = self.tokens.split(|token| self.spells(token, separator));
        parts.map(|tokens| Self { tokens, ..self }).collect()
    }

    /// Consumes the first token and returns true if it is `word`.
    fn take(&mut self, word: &str) -> bool {
        let is_it = self.tokens.first().is_some_and(|it| self.spells(it, word));
        is_it && self.tokens.split_off_first().is_some()
    }

    fn take_last(&mut self, word: &str) -> bool {
        let is_it = self.tokens.last().is_some_and(|it| self.spells(it, word));
        is_it && self.tokens.split_off_last().is_some()
    }

    fn spells(self, token: &Range<usize>, word: &str) -> bool {
        self.source
            .get(token.clone())
            .is_some_and(|it| it.eq_ignore_ascii_case(word))
    }

    fn words(self) -> impl Iterator<Item = &'a str> {
        self.tokens
            .iter()
            .filter_map(move |token| self.source.get(token.clone()))
    }

    fn text(self) -> &'a str {
        let ends = self.tokens.first().zip(self.tokens.last());
        ends.and_then(|(first, last)| self.source.get(first.start..last.end))
            .unwrap_or_default()
    }
}
