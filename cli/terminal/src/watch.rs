//! `--watch`: redraws a command's output in place, at an interval.
//!
//! An error is shown like any other output and never ends the watch, since a node that restarts
//! comes back.

use super::console::{CommandConsole, TextTone};
use crate::failure::CommandFailure;
use crate::time_flags;
use host::stop::StopRequest;
use std::time::Duration;

/// Clears what is below the cursor; lines are cleared as they are drawn, so that nothing flickers.
const CLEAR_BELOW: &str = "\u{1b}[J";
const CLEAR_LINE: &str = "\u{1b}[K";
const HOME: &str = "\u{1b}[H";
const CLEAR_ALL: &str = "\u{1b}[2J";

/// The `--watch` option, which repeats a command.
#[derive(Clone, Copy, Debug, Default, clap::Args)]
pub struct WatchOptions {
    /// Refreshes at this interval, 2s if none is given, until Ctrl-C
    #[arg(long, value_name = "DURATION", num_args = 0..=1, default_missing_value = "2")]
    #[arg(value_parser = time_flags::seconds(1..=3600))]
    pub watch: Option<u32>,
}

impl WatchOptions {
    /// Draws once or, with `--watch`, until Ctrl-C. Frames overwrite each other in a terminal, and
    /// are appended in a pipe.
    ///
    /// # Errors
    ///
    /// Without `--watch`, returns any error of `draw`. While watching, returns only
    /// [`CommandFailure::Output`], [`CommandFailure::Usage`] and `Restart`.
    pub fn run(
        self,
        console: &mut CommandConsole<'_>,
        draw: impl FnMut(&mut CommandConsole<'_>) -> Result<(), CommandFailure>,
    ) -> Result<(), CommandFailure> {
        let mut draw = draw;
        let Some(seconds) = self.watch else {
            return draw(console);
        };
        let stop = StopRequest::default();
        let every = Duration::from_secs(seconds.into());
        if console.for_person {
            write!(console.out, "{CLEAR_ALL}")?;
        }
        stop.on_interrupt(|| {
            loop {
                show(console, &mut draw)?;
                if !stop.wait(every) {
                    return Ok(());
                }
            }
        })
    }
}

/// Redraws the watched command's output once, by calling `draw`.
fn show(
    console: &mut CommandConsole<'_>,
    draw: &mut impl FnMut(&mut CommandConsole<'_>) -> Result<(), CommandFailure>,
) -> Result<(), CommandFailure> {
    let mut frame = Vec::new();
    match draw(&mut console.onto(&mut frame)) {
        Ok(()) => {}
        Err(
            failure @ (CommandFailure::Output(_)
            | CommandFailure::Usage(_)
            | CommandFailure::Restart(_)),
        ) => {
            return Err(failure);
        }
        Err(
            failure @ (CommandFailure::Failed(_)
            | CommandFailure::Refused(_)
            | CommandFailure::Incomplete(_)),
        ) => {
            let line = console.paint(TextTone::Bad, &failure.to_string());
            console.onto(&mut frame).line(line)?;
        }
    }
    if console.for_person {
        let frame = String::from_utf8_lossy(&frame).replace('\n', &format!("{CLEAR_LINE}\n"));
        write!(console.out, "{HOME}{frame}{CLEAR_BELOW}")?;
    } else {
        console.out.write_all(&frame)?;
    }
    Ok(console.out.flush()?)
}

#[cfg(test)]
mod tests {
    use super::*;
    use model::Timestamp;

    fn frames(for_person: bool) -> String {
        let mut out = Vec::new();
        let mut console = CommandConsole {
            out: &mut out,
            is_json: false,
            for_person,
            color: false,
            columns: 80,
            progress: false,
            now: Timestamp::from_ms(1).unwrap(),
            database: None,
        };
        let mut round = 0;
        for _ in 0..2 {
            let draw = &mut |console: &mut CommandConsole<'_>| {
                round += 1;
                console.line(format_args!("round {round}"))?;
                if round == 2 {
                    Err(CommandFailure::Failed("no node answers".to_owned()))
                } else {
                    Ok(())
                }
            };
            show(&mut console, draw).unwrap();
        }
        String::from_utf8(out).unwrap()
    }

    #[test]
    fn a_frame_is_drawn_over_the_one_before_and_shows_what_went_wrong() {
        expect_test::expect_file!["snapshots/watch_frames.txt"]
            .assert_eq(&format!("{:?}", frames(true)));
        assert_eq!(frames(false), "round 1\nround 2\nno node answers\n");
    }
}
