//! The table of `node list`, with one row per node.

use api_types::admin::{Candidate, NodeReport, NodeState, Shortfall, Speaks};
use comfy_table::{Cell, CellAlignment, Color, ColumnConstraint};
use std::io;
use terminal::console::{CommandConsole, TextTone};
use terminal::text::{grouped, harmless, span};

/// Shown in place of a value that was not reported.
const PLACEHOLDER: &str = "–";

/// Prints the table of nodes, and how many are alive.
pub(crate) fn print(nodes: &[NodeReport], console: &mut CommandConsole<'_>) -> io::Result<()> {
    let header = [
        "Node",
        "State",
        "Address",
        "Zone",
        "Speaks",
        "Partitions",
        "Lag",
        "Hints",
        "Under-replicated",
        "Role",
    ];
    let has_names = nodes.iter().any(|node| node.name.is_some());
    let header: Vec<_> = (header.into_iter().chain(has_names.then_some("Name"))).collect();
    let mut table = console.table(&header);
    for node in nodes {
        let name = (node.name.as_deref()).map(|name| Cell::new(harmless(name)));
        table.add_row(row(node).into_iter().chain(name).collect::<Vec<_>>());
    }
    // Never wrap the node ids, so that users can copy them.
    if let Some(names) = table.column_mut(0) {
        names.set_constraint(ColumnConstraint::ContentWidth);
    }
    console.line(table.trim_fmt())?;
    let alive = nodes
        .iter()
        .filter(|node| node.state == NodeState::Alive)
        .count();
    let total = console.paint(TextTone::Dim, &format!("{alive} of {} alive", nodes.len()));
    console.line(total)
}

/// Prints the nodes that are waiting to join, each with the command that admits it. If a member is
/// down, also suggests `node replace`.
pub(crate) fn print_candidates(
    candidates: &[Candidate],
    nodes: &[NodeReport],
    console: &mut CommandConsole<'_>,
) -> io::Result<()> {
    for Candidate {
        node_id,
        addresses,
        in_place_of,
        ..
    } in candidates
    {
        let is_down = |node: &&NodeReport| node.state == NodeState::Down;
        let down = nodes.iter().find(is_down).map(|node| &node.node_id);
        let node = harmless(node_id);
        let at = addresses.client.as_deref().unwrap_or(PLACEHOLDER);
        let line = format!(
            "{node} at {} waits to join: `stemedb node join {node}`",
            harmless(at)
        );
        let line = match in_place_of.as_ref().or(down).map(|old| harmless(old)) {
            Some(old) => {
                format!("{line}, or if {old} is gone for good: `stemedb node replace {old} {node}`")
            }
            None => line,
        };
        console.line(console.paint(TextTone::Warning, &line))?;
    }
    Ok(())
}

fn row(node: &NodeReport) -> [Cell; 10] {
    let figure = |text: String| Cell::new(text).set_alignment(CellAlignment::Right);
    let or_placeholder = |figure: Option<String>| figure.unwrap_or_else(|| PLACEHOLDER.to_owned());
    let roles = [
        (node.is_leader, "leader"),
        (node.is_voter && !node.is_leader, "voter"),
        (node.is_self, "asked"),
        (node.is_draining, "draining"),
    ];
    let roles: Vec<_> = roles
        .into_iter()
        .filter_map(|(holds, role)| holds.then_some(role))
        .collect();
    let state = Cell::new(node.state.as_str()).fg(match node.state {
        NodeState::Alive => Color::Green,
        NodeState::Down => Color::Red,
        NodeState::Suspect | NodeState::Unknown => Color::Yellow,
    });
    [
        Cell::new(harmless(&node.node_id)),
        state,
        Cell::new(harmless(&or_placeholder(node.addresses.client.clone()))),
        Cell::new(harmless(&or_placeholder(node.zone.clone()))),
        Cell::new(versions(node.speaks)),
        figure(node.homes.to_string()),
        figure(or_placeholder(node.replication_lag_seconds.map(span))),
        figure(or_placeholder(node.hints_pending.map(grouped))),
        figure(or_placeholder(node.under_replicated.map(shortfall))),
        Cell::new(roles.join(", ")),
    ]
}

/// A count, marked if it is only a lower bound.
pub(crate) fn shortfall(shortfall: Shortfall) -> String {
    let count = grouped(shortfall.records);
    if shortfall.is_exact {
        count
    } else {
        format!("≥ {count}")
    }
}

/// The versions of formats and protocol that a node supports.
pub(crate) fn versions(Speaks { min, max }: Speaks) -> String {
    if min == max {
        min.to_string()
    } else {
        format!("{min} to {max}")
    }
}
