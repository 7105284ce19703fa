//! Interactive prompts of a review. An answer is one key press on a terminal, or one line from a
//! pipe.

use super::judgement::{about_text, choice_text, question_text};
use super::typed::typed_values;
use api_types::acts::RequestedValue;
use api_types::answer::ReviewQuestion;
use console::{Key, Term};
use merging::aliases::NameRelation;
use signing::refused;
use std::io::{self, IsTerminal as _};
use terminal::console::{CommandConsole, TextTone};
use terminal::text::harmless;

/// Maximum number of choices selectable with one key. With more, the user types a number and Enter.
const KEYED_CHOICES_MAX: usize = 9;

/// The user's response to a review question.
pub(super) enum ReviewInput {
    Judged(Vec<RequestedValue>),
    Skip,
    Undo,
    Quit,
}

/// The user's response to a pair of possibly identical subjects.
pub(super) enum PairInput {
    Judged(NameRelation),
    Skip,
    Undo,
    Quit,
}

/// Reads the user's responses from standard input.
pub(super) struct ReviewPrompt {
    /// The terminal for reading single keys. `None` if input or output is redirected.
    terminal: Option<Term>,
    has_ended: bool,
}

impl ReviewPrompt {
    pub(super) fn of_process() -> Self {
        let terminal = Some(Term::stdout()).filter(|it| it.is_term() && io::stdin().is_terminal());
        Self {
            terminal,
            has_ended: false,
        }
    }

    /// Prints a question, and prompts until the response is valid.
    pub(super) fn ask(
        &mut self,
        number: usize,
        question: &ReviewQuestion,
        console: &mut CommandConsole<'_>,
    ) -> io::Result<ReviewInput> {
        let title = harmless(&format!("{number}. {}", question_text(question)));
        console.line(console.paint(TextTone::Strong, &title))?;
        if !question.about.is_empty() {
            console.line(format_args!("   {}", harmless(&about_text(question))))?;
        }
        let choices = &question.choices;
        for (key, choice) in (1..).zip(choices) {
            console.line(format_args!(
                "   [{key}] {}",
                harmless(&choice_text(choice))
            ))?;
        }
        let keys = "   Which is true? Its number, or [t]ype another, [s]kip, [u]ndo, [q]uit: ";
        let input = loop {
            let Some(answer) = self.read(keys, choices.len() <= KEYED_CHOICES_MAX, console)? else {
                break ReviewInput::Quit;
            };
            let place = answer
                .parse()
                .ok()
                .and_then(|key: usize| key.checked_sub(1));
            if let Some(choice) = place.and_then(|place| choices.get(place)) {
                break ReviewInput::Judged(choice.clone());
            }
            match answer.to_lowercase().as_str() {
                "s" => break ReviewInput::Skip,
                "u" => break ReviewInput::Undo,
                "q" => break ReviewInput::Quit,
                "t" => {
                    if let Some(values) = self.typed(question, console)? {
                        break ReviewInput::Judged(values);
                    }
                }
                _ => {}
            }
        };
        console.line("")?;
        Ok(input)
    }

    /// Waits for a verdict on the pair that is shown.
    pub(super) fn ask_of_pair(
        &mut self,
        console: &mut CommandConsole<'_>,
    ) -> io::Result<PairInput> {
        let keys = " Same thing? [y]es, [n]o, [s]kip, [u]ndo, [q]uit: ";
        let input = loop {
            let answer = self.read(keys, true, console)?.map(|it| it.to_lowercase());
            break match answer.as_deref() {
                Some("y" | "yes") => PairInput::Judged(NameRelation::Same),
                Some("n" | "no") => PairInput::Judged(NameRelation::Distinct),
                Some("s") => PairInput::Skip,
                Some("u") => PairInput::Undo,
                Some("q") | None => PairInput::Quit,
                Some(_) => continue,
            };
        };
        console.line("")?;
        Ok(input)
    }

    /// Asks whether the proposals are to be signed.
    pub(super) fn accepts(&mut self, console: &mut CommandConsole<'_>) -> io::Result<bool> {
        let answer = self.read("Sign these? [y/N] ", true, console)?;
        Ok(answer.is_some_and(|it| ["y", "yes"].contains(&it.to_lowercase().as_str())))
    }

    /// Prompts the user to type the true value. `None` if the line is empty or invalid.
    fn typed(
        &mut self,
        question: &ReviewQuestion,
        console: &mut CommandConsole<'_>,
    ) -> io::Result<Option<Vec<RequestedValue>>> {
        let text = self.read("   The true value: ", false, console)?;
        match text
            .filter(|it| !it.is_empty())
            .map(|it| typed_values(&it, &question.choices, question.list))
        {
            Some(Err(why)) => console
                .line(format_args!("   {}", refused(&why)))
                .map(|()| None),
            typed => Ok(typed.and_then(Result::ok)),
        }
    }

    /// Prints a prompt and reads one key or one line. `None` once the input has ended.
    fn read(
        &mut self,
        question: &str,
        by_key: bool,
        console: &mut CommandConsole<'_>,
    ) -> io::Result<Option<String>> {
        if self.has_ended {
            return Ok(None);
        }
        write!(console.out, "{question}")?;
        console.out.flush()?;
        let mut answer = String::new();
        match self.terminal.as_ref().filter(|_| by_key) {
            Some(terminal) => {
                let key = terminal.read_key()?;
                self.has_ended = matches!(key, Key::Char('\u{4}'));
                if let Key::Char(letter) = key {
                    answer.extend(Some(letter).filter(|it| !it.is_control()));
                }
            }
            None => self.has_ended = io::stdin().read_line(&mut answer)? == 0,
        }
        let answer = answer.trim();
        // Echo the response, unless the terminal has already done so for a typed line.
        if self.terminal.is_none() || by_key {
            console.line(harmless(answer))?;
        }
        Ok((!self.has_ended).then(|| answer.to_owned()))
    }
}
