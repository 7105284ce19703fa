//! The processes of a cluster on this machine: started together, killed and restarted one by one,
//! stopped together. The demo, the tests and the benchmarks all launch their clusters with it.

use super::ground::{DemoGround, DemoNodePlace};
use super::process::{NodeLaunch, NodeProcess, tail};
use std::path::Path;
use std::process::ExitStatus;
use stemedb_client::NodeClient;
use terminal::failure::CommandFailure;

/// Maximum number of restarts of a node that keeps exiting.
const REVIVALS_MAX: u32 = 20;

/// The node processes of a local cluster, with their folders and ports.
#[derive(Debug)]
pub struct DemoNodes {
    ground: DemoGround,
    /// One slot per node, indexed from 0.
    pub slots: Vec<NodeSlot>,
}

/// A node's launch settings, and its process if it is running.
#[derive(Debug)]
pub struct NodeSlot {
    /// The program and settings for the node's next start.
    pub launch: NodeLaunch,
    /// The running process. `None` before the start, and after a kill or stop.
    pub process: Option<NodeProcess>,
    /// Number of restarts after unexpected exits.
    revivals: u32,
}

/// A node whose process exited unexpectedly.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct EndedNode {
    /// The node's index, starting at 0.
    pub node: usize,
    /// The exit status of the process.
    pub status: ExitStatus,
    /// The id of the restarted process. `None` if the node has used up its restarts.
    pub pid: Option<u32>,
}

impl DemoNodes {
    /// Prepares to run `program` for each node of `ground`, without starting any process.
    pub fn prepare(program: &Path, ground: DemoGround) -> Self {
        let slot = |place: &DemoNodePlace| NodeSlot {
            launch: NodeLaunch {
                program: program.to_owned(),
                place: place.clone(),
                variables: ground.variables(place),
            },
            process: None,
            revivals: 0,
        };
        let slots = ground.places().iter().map(slot).collect();
        Self { ground, slots }
    }

    /// Starts a process of `program` for each node of `ground`.
    ///
    /// # Errors
    ///
    /// Fails if [`NodeLaunch::start`] fails. Nodes that were already started are then killed.
    pub fn start(program: &Path, ground: DemoGround) -> Result<Self, CommandFailure> {
        let mut nodes = Self::prepare(program, ground);
        (0..nodes.slots.len()).try_for_each(|node| nodes.start_one(node))?;
        Ok(nodes)
    }

    /// Starts the node with this zero-based index, which must not be running.
    ///
    /// # Errors
    ///
    /// Fails if [`NodeLaunch::start`] cannot start the process.
    pub fn start_one(&mut self, node: usize) -> Result<(), CommandFailure> {
        if let Some(slot) = self.slots.get_mut(node) {
            slot.process = Some(slot.launch.start()?);
        }
        Ok(())
    }

    /// The paths and addresses of the nodes, indexed from 0.
    pub fn places(&self) -> &[DemoNodePlace] {
        self.ground.places()
    }

    /// The folder that holds the files of all nodes.
    pub fn folder(&self) -> &Path {
        self.ground.folder()
    }

    /// The process id of a node, or `None` if it is not running.
    pub fn pid(&self, node: usize) -> Option<u32> {
        Some(self.slots.get(node)?.process.as_ref()?.pid())
    }

    /// Kills the node with this zero-based index, with SIGKILL.
    ///
    /// # Errors
    ///
    /// Fails if [`NodeProcess::kill`] cannot kill the process.
    pub fn kill(&mut self, node: usize) -> Result<(), CommandFailure> {
        let slot = self.slots.get_mut(node);
        slot.and_then(|slot| slot.process.take())
            .map_or(Ok(()), NodeProcess::kill)
    }

    /// Checks that no node has exited unexpectedly.
    ///
    /// # Errors
    ///
    /// [`CommandFailure::Failed`] if a node has exited. The message includes the end of its log.
    pub fn check_running(&mut self) -> Result<(), CommandFailure> {
        for slot in &mut self.slots {
            if let Some(status) = slot.ended() {
                let place = &slot.launch.place;
                let number = place.number;
                let said = tail(&place.log);
                return Err(CommandFailure::Failed(format!(
                    "node {number} exited unexpectedly with {status}:\n{said}"
                )));
            }
        }
        Ok(())
    }

    /// Whether any node has exited unexpectedly.
    pub fn has_one_ended(&mut self) -> bool {
        self.slots.iter_mut().any(|slot| slot.ended().is_some())
    }

    /// Restarts the nodes that exited unexpectedly, at most `REVIVALS_MAX` times each.
    ///
    /// # Errors
    ///
    /// Fails if [`NodeLaunch::start`] cannot restart a process.
    pub fn revive(&mut self) -> Result<Vec<EndedNode>, CommandFailure> {
        let mut ended = Vec::new();
        for (node, slot) in self.slots.iter_mut().enumerate() {
            let Some(status) = slot.ended() else { continue };
            slot.process = None;
            if slot.revivals < REVIVALS_MAX {
                slot.revivals += 1;
                slot.process = Some(slot.launch.start()?);
            }
            let pid = slot.process.as_ref().map(NodeProcess::pid);
            ended.push(EndedNode { node, status, pid });
        }
        Ok(ended)
    }

    /// Clients of the nodes' client listeners and of their admin listeners.
    ///
    /// # Errors
    ///
    /// Fails only if a URL is invalid, which does not happen with these generated URLs.
    pub fn clients(&self) -> Result<(Vec<NodeClient>, Vec<NodeClient>), CommandFailure> {
        let clients = |url: fn(&DemoNodePlace) -> String| {
            let urls = self.places().iter().map(url);
            urls.map(|url| NodeClient::new(&url))
                .collect::<Result<Vec<_>, _>>()
        };
        let admins = clients(DemoNodePlace::admin_url)?;
        Ok((clients(DemoNodePlace::url)?, admins))
    }

    /// Stops all running nodes gracefully and concurrently.
    ///
    /// # Errors
    ///
    /// Returns the first error of [`NodeProcess::stop`]. All processes end in any case.
    pub fn stop_all(&mut self) -> Result<(), CommandFailure> {
        let running = self.slots.iter_mut().filter_map(|slot| slot.process.take());
        let mut running: Vec<_> = running.collect();
        running.iter_mut().for_each(NodeProcess::ask_to_stop);
        let stopped: Vec<_> = running.into_iter().map(NodeProcess::stop).collect();
        stopped.into_iter().collect()
    }

    /// Stops all nodes, and returns their `DemoGround` so that the caller can remove the folder.
    ///
    /// # Errors
    ///
    /// Fails if a node does not stop cleanly; see [`DemoNodes::stop_all`].
    pub fn stop(mut self) -> Result<DemoGround, CommandFailure> {
        self.stop_all().map(|()| self.ground)
    }
}

impl NodeSlot {
    fn ended(&mut self) -> Option<ExitStatus> {
        self.process.as_mut()?.ended()
    }
}
