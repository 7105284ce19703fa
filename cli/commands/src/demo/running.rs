//! The end of a demo: prints the addresses of the cluster and its dashboard, and commands to try,
//! and keeps it running until asked to stop.

use super::ground::DemoNodePlace;
use super::hints::{CommandHints, typed};
use super::nodes::EndedNode;
use super::releases::ImportedRelease;
use super::report::DemoReport;
use super::stage::DemoStage;
use crate::status::overview;
use host::clock::NodeClock as _;
use serde_json::{Value, json};
use std::path::Path;
use std::time::Duration;
use stemedb_client::NodeClient;
use terminal::console::TextTone;
use terminal::failure::CommandFailure;
use terminal::text::span;

/// Interval between checks of the node processes.
const LOOK: Duration = Duration::from_millis(250);

/// A node that was started again and is not ready yet.
struct ReturningNode {
    node: usize,
    begun: Duration,
}

impl DemoStage<'_, '_> {
    /// Prints the report and, unless `exit` is set, the running nodes and commands to try.
    pub(super) fn print_report(
        &mut self,
        report: &DemoReport,
        answer: Value,
        releases: &[ImportedRelease],
        exit: bool,
        program: &Path,
    ) -> Result<(), CommandFailure> {
        let hints = self.hints(program, releases);
        if self.console.is_json {
            let mut output = report.json();
            if let Some(object) = output.as_object_mut() {
                object.insert("answer".to_owned(), answer);
                object.insert("releases".to_owned(), json!(releases));
                if !exit {
                    object.insert("running".to_owned(), self.running()?);
                    object.insert(
                        "folder".to_owned(),
                        self.nodes.folder().display().to_string().into(),
                    );
                    if let Some(hints) = &hints {
                        object.insert("dashboard".to_owned(), json!(hints.dashboard));
                        object.insert("try".to_owned(), to_json(hints));
                    }
                }
            }
            self.console.json(&output)?;
        } else {
            report.print(self.console)?;
            if !exit {
                self.show_nodes()?;
                hints.map_or(Ok(()), |hints| self.show_hints(&hints))?;
            }
        }
        Ok(self.console.out.flush()?)
    }

    fn hints(&self, program: &Path, releases: &[ImportedRelease]) -> Option<CommandHints> {
        let past = &releases.first()?.as_of;
        let here = std::env::current_dir().unwrap_or_default();
        let folders =
            std::env::var_os("PATH").map(|path| std::env::split_paths(&path).collect::<Vec<_>>());
        let program = typed(program, &here, folders.unwrap_or_default());
        let keys = self.nodes.folder().join("keys");
        self.nodes
            .places()
            .first()
            .map(|place| CommandHints::new(&program, place, &keys, past))
    }

    /// Lists the nodes as JSON, with their addresses and their state as the first node sees it.
    fn running(&self) -> Result<Value, CommandFailure> {
        let (clients, admins) = self.nodes.clients()?;
        let seen = admins
            .first()
            .map(|admin| admin.get("/v1/admin/nodes", &[])?.taken())
            .transpose()?;
        let seen = seen.unwrap_or_default();
        let rows =
            self.nodes
                .places()
                .iter()
                .zip(&clients)
                .enumerate()
                .map(|(node, (place, client))| {
                    let name = node_id(client)?;
                    let nodes = seen
                        .get("nodes")
                        .and_then(Value::as_array)
                        .into_iter()
                        .flatten();
                    let own = nodes
                        .into_iter()
                        .find(|node| node.get("node_id") == Some(&name));
                    let of_own = |member: &str| {
                        own.and_then(|own| own.get(member))
                            .cloned()
                            .unwrap_or_default()
                    };
                    Ok(json!({
                        "number": place.number,
                        "node_id": name,
                        "state": of_own("state"),
                        "is_leader": of_own("is_leader"),
                        "pid": self.nodes.pid(node),
                        "url": place.url(),
                        "admin_url": place.admin_url(),
                    }))
                });
        rows.collect()
    }

    fn show_nodes(&mut self) -> Result<(), CommandFailure> {
        self.say("The cluster keeps running")?;
        let mut table =
            self.console
                .table(&["Node", "State", "Clients", "Operators", "Process", "Name"]);
        for row in self.running()?.as_array().into_iter().flatten() {
            let cell = |name| {
                row.get(name).map(|value| {
                    value
                        .as_str()
                        .map_or_else(|| value.to_string(), str::to_owned)
                })
            };
            let cells = ["number", "state", "url", "admin_url", "pid", "node_id"]
                .map(|name| cell(name).unwrap_or_default());
            table.add_row(cells);
        }
        self.console.line(table.trim_fmt())?;
        self.console.line("")?;
        let (_, admins) = self.nodes.clients()?;
        admins
            .first()
            .map_or(Ok(()), |admin| overview(admin, self.console))
    }

    fn show_hints(&mut self, hints: &CommandHints) -> Result<(), CommandFailure> {
        let dashboard = &hints.dashboard;
        self.say(&format!("The dashboard is at {dashboard}"))?;
        if let Some(pid) = self.nodes.pid(1) {
            self.console.line(format_args!(
                "  Stop node 2 with `kill -9 {pid}`, and watch it at {dashboard}#/cluster"
            ))?;
            self.console
                .line("  The demo restarts the node, and no data is lost")?;
        }
        self.say("What to try next, in another terminal")?;
        self.console.line(format_args!("  {}", hints.environment))?;
        let commands = &hints.commands;
        let width = commands
            .iter()
            .map(|(command, _)| command.chars().count())
            .max()
            .unwrap_or(0);
        for (command, shows) in commands {
            let shows = self.console.paint(TextTone::Dim, &format!("# {shows}"));
            self.console
                .line(format_args!("  {command:<width$}  {shows}"))?;
        }
        let end = format!(
            "To stop the cluster, press Ctrl-C or run `kill {}`",
            std::process::id()
        );
        self.say(&end)
    }

    /// Keeps the cluster running until a stop is requested, and restarts nodes that exit.
    pub(super) fn stay(&mut self) -> Result<(), CommandFailure> {
        let mut returning: Vec<ReturningNode> = Vec::new();
        while self.stop.wait(LOOK) {
            // Ctrl-C also reaches the nodes, possibly first, so wait once more before restarting
            // them.
            if self.nodes.has_one_ended() && self.stop.wait(LOOK) {
                for ended in self.nodes.revive()? {
                    self.print_ended(&ended)?;
                    let begun = self.clock.monotonic();
                    returning.extend(ended.pid.map(|_| ReturningNode {
                        node: ended.node,
                        begun,
                    }));
                }
            }
            let mut away = Vec::new();
            for one in returning {
                if self.is_back(&one)? {
                    self.print_return(&one)?
                } else {
                    away.push(one)
                }
            }
            returning = away;
        }
        Ok(())
    }

    fn is_back(&self, one: &ReturningNode) -> Result<bool, CommandFailure> {
        let Some(place) = self.nodes.places().get(one.node) else {
            return Ok(false);
        };
        Ok(NodeClient::new(&place.url())?
            .get("/v1/ready", &[])
            .is_ok_and(|reply| reply.is_success()))
    }

    fn print_ended(&mut self, ended: &EndedNode) -> Result<(), CommandFailure> {
        let number = ended.node + 1;
        let status = ended.status;
        if self.console.is_json {
            let event = json!({
                "event": "ended",
                "number": number,
                "status": status.to_string(),
                "pid": ended.pid,
            });
            self.console.json(&event)?;
            return Ok(self.console.out.flush()?);
        }
        let log = self
            .nodes
            .places()
            .get(ended.node)
            .map(DemoNodePlace::said_in)
            .unwrap_or_default();
        let now = match ended.pid {
            Some(pid) => format!("restarted as process {pid}"),
            None => format!("not restarted, because it keeps exiting; {log} says why"),
        };
        let line = self.console.paint(
            TextTone::Warning,
            &format!("  ! node {number} ended ({status}); {now}"),
        );
        self.console.line(line)?;
        Ok(self.console.out.flush()?)
    }

    fn print_return(&mut self, one: &ReturningNode) -> Result<(), CommandFailure> {
        let number = one.node + 1;
        let took = self.clock.monotonic().saturating_sub(one.begun);
        if self.console.is_json {
            self.console
                .json(&json!({"event": "ready", "number": number}))?;
            return Ok(self.console.out.flush()?);
        }
        self.done(&format!(
            "node {number} is back after {}",
            span(took.as_secs_f64())
        ))
    }
}

/// Fetches the id of the node that `client` connects to, as a JSON value.
pub(super) fn node_id(client: &NodeClient) -> Result<Value, CommandFailure> {
    Ok(client
        .get("/v1/health", &[])?
        .taken()?
        .get("node_id")
        .cloned()
        .unwrap_or_default())
}

fn to_json(hints: &CommandHints) -> Value {
    let commands: Vec<_> = hints
        .commands
        .iter()
        .map(|(command, shows)| json!({"run": command, "shows": shows}))
        .collect();
    json!({"environment": hints.environment, "commands": commands})
}
