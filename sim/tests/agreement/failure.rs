//! Finds the first step after which a law fails, and a short history that fails in the same way.

use super::HISTORY_VARIABLE;
use super::history::{self, Order, Script, Step};
use super::laws::{Law, check_between_periods, take_step};
use model::canonical::canonical_bytes;
use std::collections::BTreeMap;

/// Maximum number of shorter histories that are tried.
const REPLAYS_MAX: usize = 40;
/// A replay checks only this many last steps. The first of these checks fills the caches.
const REPLAY_CHECKS: usize = 2;

/// Makes the databases of a law.
pub(super) type NewLaw = fn() -> Box<dyn Law>;

/// A history after whose last step a law does not hold.
struct FailedHistory {
    steps: Vec<Step>,
    /// The orders of each step.
    orders: Vec<Vec<Order>>,
    differences: BTreeMap<String, String>,
}

/// Checks a law after each step, and panics with a short history if it does not hold.
pub(super) fn must_hold(law: NewLaw, steps: &[Step]) {
    if let Some(failed) = play(law, steps, steps.len()) {
        eprintln!("The law fails after: {}", history::print(&failed.steps));
        panic!("{}", describe(&shortened(law, failed)));
    }
}

/// Plays `steps` up to the first failure, and checks the law after the last `checks` of them.
fn play(law: NewLaw, steps: &[Step], checks: usize) -> Option<FailedHistory> {
    let mut law = law();
    let mut script = Script::default();
    let mut orders = Vec::new();
    for (place, step) in steps.iter().enumerate() {
        orders.push(take_step(law.as_mut(), &mut script, *step));
        if place + checks < steps.len() {
            continue;
        }
        let differences = check_between_periods(law.as_mut(), &script).0;
        if !differences.is_empty() {
            return Some(FailedHistory {
                steps: steps[..=place].to_vec(),
                orders,
                differences,
            });
        }
    }
    None
}

/// Leaves out ever smaller runs of steps, as long as one of the same comparisons fails.
fn shortened(law: NewLaw, mut failed: FailedHistory) -> FailedHistory {
    let mut length = failed.steps.len() / 2;
    let mut start = 0;
    for _ in 0..REPLAYS_MAX {
        let last = failed.steps.len() - 1;
        if start >= last {
            length /= 2;
            start = 0;
        }
        if length == 0 || last == 0 {
            break;
        }
        let mut steps = failed.steps.clone();
        steps.drain(start..last.min(start + length));
        let is_alike = |it: &FailedHistory| {
            (it.differences.keys()).any(|name| failed.differences.contains_key(name))
        };
        match play(law, &steps, REPLAY_CHECKS).filter(is_alike) {
            Some(shorter) => failed = shorter,
            None => start += length,
        }
    }
    failed
}

fn describe(failed: &FailedHistory) -> String {
    let mut lines = Vec::new();
    for (step, orders) in failed.steps.iter().zip(&failed.orders) {
        lines.push(step.to_string());
        lines.extend(orders.iter().map(|order| match order {
            Order::Store(record) | Order::Repeat(record) => {
                let body = canonical_bytes(record.body());
                format!("    {} {}", record.id(), String::from_utf8_lossy(&body))
            }
            Order::Rule(path, body) | Order::Erase(path, body) => format!("    {path} {body}"),
            Order::Wait(time) | Order::Sleep(time) => format!("    {time:?} pass"),
        }));
    }
    let differences = failed.differences.iter();
    lines.extend(differences.map(|(name, difference)| format!("`{name}` fails: {difference}")));
    let replay = history::print(&failed.steps);
    let text = Vec::from_iter(lines.iter().map(|it| with_short_ids(it))).join("\n");
    format!("{text}\nTo repeat it, run this test with {HISTORY_VARIABLE}='{replay}'")
}

/// Cuts the ids and keys in a line to their first 16 digits.
fn with_short_ids(line: &str) -> String {
    let mut digits = 0;
    let is_kept = |letter: &char| {
        digits = if letter.is_ascii_hexdigit() {
            digits + 1
        } else {
            0
        };
        digits <= 16
    };
    line.chars().filter(is_kept).collect()
}
