//! Runs each seed in two processes. Their full logs must be the same bytes, or the seed cannot
//! replay a run.

use super::arguments::SimArguments;
use crate::scenario::Scenario;
use std::fs::{self, File};
use std::io::{self, BufRead as _, BufReader};
use std::path::{Path, PathBuf};
use std::process::{Child, Command, Stdio};

/// The longest part of a differing line that is shown, in characters.
const SHOWN_MAX: usize = 400;

/// Runs each seed twice, and returns whether the logs always matched. At the first mismatch it
/// prints the differing line, and leaves both logs in the temporary folder.
pub(super) fn compare(scenario: &Scenario, arguments: &SimArguments) -> io::Result<bool> {
    for seed in arguments.seeds.iter() {
        let files = [1, 2].map(|run| log_of(scenario, seed, run));
        let [one, two] = &files;
        let mut first = start(scenario, seed, one)?;
        let mut second = start(scenario, seed, two)?;
        let first = first.wait()?;
        let second = second.wait()?;
        if first.code() == Some(2) || second.code() == Some(2) {
            return Err(io::Error::other(format!("seed {seed} did not run")));
        }
        match difference(one, two)? {
            Some(found) => {
                eprintln!("{}, seed {seed}: {found}", scenario.name);
                eprintln!("  the logs: {} {}", one.display(), two.display());
                return Ok(false);
            }
            None => eprintln!(
                "{}, seed {seed}: {} bytes, identical in both runs",
                scenario.name,
                fs::metadata(one)?.len()
            ),
        }
        files.iter().try_for_each(fs::remove_file)?;
    }
    Ok(true)
}

fn log_of(scenario: &Scenario, seed: u64, run: u32) -> PathBuf {
    std::env::temp_dir().join(format!(
        "sim-{}-{}-{seed}-{run}.log",
        std::process::id(),
        scenario.name
    ))
}

/// A process that runs one seed and writes its log to `file`.
fn start(scenario: &Scenario, seed: u64, file: &Path) -> io::Result<Child> {
    Command::new(std::env::current_exe()?)
        .args([
            "--scenario",
            scenario.name,
            "--seeds",
            &seed.to_string(),
            "--trace",
        ])
        .arg(file)
        .stdout(Stdio::null())
        .stderr(Stdio::null())
        .spawn()
}

/// The first line in which two logs differ, if there is one.
fn difference(one: &Path, two: &Path) -> io::Result<Option<String>> {
    let mut one = BufReader::new(File::open(one)?);
    let mut two = BufReader::new(File::open(two)?);
    let mut left = Vec::new();
    let mut right = Vec::new();
    for line in 1_u64.. {
        left.clear();
        right.clear();
        let read = [
            one.read_until(b'\n', &mut left)?,
            two.read_until(b'\n', &mut right)?,
        ];
        if left != right {
            return Ok(Some(format!(
                "line {line} differs\n  {}\n  {}",
                shown(&left),
                shown(&right)
            )));
        }
        if read == [0, 0] {
            return Ok(None);
        }
    }
    Ok(None)
}

fn shown(line: &[u8]) -> String {
    match line {
        [] => "(the end)".to_owned(),
        line => String::from_utf8_lossy(line)
            .trim_end()
            .chars()
            .take(SHOWN_MAX)
            .collect(),
    }
}

#[test]
fn the_first_line_that_differs_is_shown() {
    let folder = tempfile::tempdir().unwrap();
    let file = |name: &str, text: &str| {
        let path = folder.path().join(name);
        fs::write(&path, text).unwrap();
        path
    };
    let one = file("one", "a\nb\n");
    let same = file("same", "a\nb\n");
    assert_eq!(difference(&one, &same).unwrap(), None);
    let found = |text: &str| difference(&one, &file("other", text)).unwrap().unwrap();
    assert_eq!(found("a\nc\n"), "line 2 differs\n  b\n  c");
    assert_eq!(found("a\n"), "line 2 differs\n  b\n  (the end)");
}
