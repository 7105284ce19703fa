//! The report of a demo: sentences for a person, JSON for a program.

use serde_json::{Value, json};
use std::io;
use std::time::Duration;
use terminal::console::{CommandConsole, TextTone};
use terminal::text::{grouped, span};

/// The measurements of one demo run.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct DemoReport {
    /// Number of nodes in the cluster.
    pub nodes: usize,
    /// Time from starting the processes until all nodes were ready.
    pub founded_in: Duration,
    /// Number of imported lines.
    pub imported: u64,
    /// Number of distinct imported claims. Some lines are duplicates.
    pub imported_claims: u64,
    /// Duration of the import.
    pub imported_in: Duration,
    /// The node that was killed, and whether it was the leader.
    pub victim: KilledNode,
    /// Number of acknowledged claims, before and after the kill.
    pub acknowledged: u64,
    /// Number of claims acknowledged after the kill.
    pub acknowledged_after: u64,
    /// The longest write latency after the kill, including retries.
    pub slowest: Duration,
    /// The lowest number of copies that any claim had when it was acknowledged.
    pub copies_min: u64,
    /// Number of write attempts, including retries.
    pub attempts: u64,
    /// Number of write attempts that failed.
    pub failed_attempts: u64,
    /// Claims for which every attempt failed.
    pub failed_writes: u64,
    /// Time from the kill to the last failed attempt.
    pub errors_seen_for: Duration,
    /// Imported claims that the other nodes showed while the killed node was down.
    pub imported_found: u64,
    /// Acknowledged claims read back from the other nodes while the killed node was down.
    pub found: u64,
    /// Acknowledged claims that were missing or altered.
    pub lost: u64,
    /// Acknowledged claims that could not be checked, because no node responded.
    pub unanswered: u64,
    /// Time from restarting the killed node until every record was fully replicated.
    pub caught_up_in: Duration,
}

/// The node that the demo killed while claims were being written.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct KilledNode {
    /// The killed node's number in the demo, starting at 1.
    pub number: usize,
    /// The id of the killed node.
    pub node_id: String,
    /// Whether the node was the leader of the control plane.
    pub led: bool,
}

impl DemoReport {
    /// Explains why the demo failed: a claim was not read back, or none was acknowledged after the
    /// kill. `None` if it succeeded.
    pub fn trouble(&self) -> Option<String> {
        if self.acknowledged_after == 0 {
            return Some(
                "no claim was acknowledged after the kill: the cluster did not keep working \
                 without the node"
                    .to_owned(),
            );
        }
        (!self.nothing_lost()).then(|| "not every acknowledged claim was read back".to_owned())
    }

    /// Whether every claim that was acknowledged, imported ones included, was read back.
    fn nothing_lost(&self) -> bool {
        self.acknowledged > 0
            && self.found == self.acknowledged
            && self.imported_found == self.imported_claims
    }

    /// Returns the report as JSON, with durations in milliseconds.
    pub fn json(&self) -> Value {
        let ms = |time: Duration| u64::try_from(time.as_millis()).unwrap_or(u64::MAX);
        json!({
            "nodes": self.nodes,
            "founded_ms": ms(self.founded_in),
            "imported": self.imported,
            "imported_claims": self.imported_claims,
            "imported_ms": ms(self.imported_in),
            "killed": {
                "number": self.victim.number,
                "node_id": self.victim.node_id,
                "led": self.victim.led,
            },
            "acknowledged": self.acknowledged,
            "acknowledged_after_kill": self.acknowledged_after,
            "copies_min": self.copies_min,
            "slowest_write_ms": ms(self.slowest),
            "attempts": self.attempts,
            "failed_attempts": self.failed_attempts,
            "failed_writes": self.failed_writes,
            "errors_seen_ms": ms(self.errors_seen_for),
            "imported_found": self.imported_found,
            "found": self.found,
            "lost": self.lost,
            "unanswered": self.unanswered,
            "caught_up_ms": ms(self.caught_up_in),
        })
    }

    /// Prints the report as text.
    ///
    /// # Errors
    ///
    /// Fails if the output cannot be written.
    pub fn print(&self, console: &mut CommandConsole<'_>) -> io::Result<()> {
        let heading = console.paint(TextTone::Strong, "What happened");
        console.line(format_args!("\n{heading}"))?;
        let led = if self.victim.led { ", the leader," } else { "" };
        self.row(
            console,
            "founded",
            &format!("{} nodes in {}", self.nodes, time(self.founded_in)),
        )?;
        self.row(console, "imported", &self.imported())?;
        let killed = format!(
            "node {}{led} with SIGKILL, while {} clients were writing",
            self.victim.number, self.nodes
        );
        self.row(console, "killed", &killed)?;
        let copies = if self.copies_min == 1 {
            "1 disk"
        } else {
            &format!("{} disks", self.copies_min)
        };
        let all = grouped(self.acknowledged);
        let after = grouped(self.acknowledged_after);
        let acknowledged =
            format!("{all} claims, {after} of them after the kill; each on at least {copies}");
        self.row(console, "acknowledged", &acknowledged)?;
        let found = grouped(self.found);
        let imported = grouped(self.imported_found);
        let read_back = format!(
            "{found} of {all} written and {imported} of {} imported,",
            grouped(self.imported_claims)
        );
        self.row(
            console,
            "read back",
            &format!("{read_back} from the surviving nodes"),
        )?;
        let (verdict, tone) = self.verdict();
        let verdict = console.paint(tone, &verdict);
        self.row(console, "lost", &verdict)?;
        self.row(console, "errors seen", &self.errors())?;
        let back = format!(
            "node {} caught up {} after restarting",
            self.victim.number,
            time(self.caught_up_in)
        );
        self.row(console, "came back", &back)
    }

    fn row(&self, console: &mut CommandConsole<'_>, name: &str, text: &str) -> io::Result<()> {
        console.line(format_args!("  {name:<13} {text}"))
    }

    fn imported(&self) -> String {
        let lines = grouped(self.imported);
        let claims = grouped(self.imported_claims);
        format!(
            "{lines} lines ({claims} distinct claims) in {}",
            time(self.imported_in)
        )
    }

    fn errors(&self) -> String {
        let slowest = time(self.slowest);
        if self.failed_attempts == 0 {
            return format!(
                "none in {} attempts; the slowest claim took {slowest}",
                grouped(self.attempts)
            );
        }
        format!(
            "for {} after the kill: {} attempts, {} failed; claims that failed after retries: {}; \
             the slowest took {slowest}",
            time(self.errors_seen_for),
            grouped(self.attempts),
            grouped(self.failed_attempts),
            if self.failed_writes == 0 {
                "none".to_owned()
            } else {
                grouped(self.failed_writes)
            },
        )
    }

    fn verdict(&self) -> (String, TextTone) {
        if self.nothing_lost() {
            return ("nothing".to_owned(), TextTone::Good);
        }
        let imported = self.imported_claims.saturating_sub(self.imported_found);
        let [lost, unanswered, imported] = [self.lost, self.unanswered, imported].map(grouped);
        let written =
            format!("{lost} written claims are missing, and {unanswered} could not be checked");
        (
            format!("{written}; {imported} imported claims are missing"),
            TextTone::Bad,
        )
    }
}

fn time(time: Duration) -> String {
    span(time.as_secs_f64())
}

#[cfg(test)]
mod tests {
    use super::*;
    use model::Timestamp;

    fn report() -> DemoReport {
        DemoReport {
            nodes: 3,
            founded_in: Duration::from_millis(1240),
            imported: 6478,
            imported_claims: 6471,
            imported_in: Duration::from_millis(3100),
            victim: KilledNode {
                number: 2,
                node_id: "3b6a27bcceb6a42d".to_owned(),
                led: true,
            },
            acknowledged: 2411,
            acknowledged_after: 1720,
            slowest: Duration::from_millis(341),
            copies_min: 2,
            attempts: 2414,
            failed_attempts: 3,
            failed_writes: 0,
            errors_seen_for: Duration::from_millis(212),
            imported_found: 6471,
            found: 2411,
            lost: 0,
            unanswered: 0,
            caught_up_in: Duration::from_millis(2300),
        }
    }

    fn printed(report: &DemoReport) -> String {
        let mut out = Vec::new();
        let mut console = CommandConsole {
            out: &mut out,
            is_json: false,
            for_person: true,
            color: false,
            columns: 100,
            progress: false,
            now: Timestamp::from_ms(1).unwrap(),
            database: None,
        };
        report.print(&mut console).unwrap();
        String::from_utf8(out).unwrap()
    }

    #[test]
    fn a_report_says_what_happened_in_the_order_in_which_it_did() {
        expect_test::expect_file!["snapshots/report.txt"].assert_eq(&printed(&report()));
        expect_test::expect_file!["snapshots/report_json.txt"]
            .assert_eq(&report().json().to_string());
    }

    #[test]
    fn a_loss_is_reported_as_one() {
        let quiet = DemoReport {
            failed_attempts: 0,
            errors_seen_for: Duration::ZERO,
            ..report()
        };
        let lost = DemoReport {
            found: 2400,
            lost: 10,
            unanswered: 1,
            copies_min: 1,
            ..quiet
        };
        assert_eq!(
            lost.trouble().as_deref(),
            Some("not every acknowledged claim was read back")
        );
        assert!(
            DemoReport {
                imported_found: 6470,
                ..report()
            }
            .trouble()
            .is_some()
        );
        expect_test::expect_file!["snapshots/report_loss.txt"].assert_eq(&printed(&lost));
    }

    #[test]
    fn a_demo_without_acknowledged_claims_is_no_success() {
        assert_eq!(report().trouble(), None);
        let silent = DemoReport {
            acknowledged: 0,
            acknowledged_after: 0,
            found: 0,
            ..report()
        };
        assert!(silent.trouble().is_some_and(|trouble| {
            trouble.starts_with("no claim was acknowledged after the kill")
        }));
        let stopped = DemoReport {
            acknowledged_after: 0,
            ..report()
        };
        assert!(
            stopped.trouble().is_some(),
            "claims acknowledged before the kill say nothing of the time after it"
        );
    }
}
