//! The processes of a cluster on this machine: started together, killed and restarted one by one,
//! stopped together. The demo, the tests and the benchmarks all launch their clusters with it.

use super::ground::{DemoGround, DemoNodePlace};
use super::process::{NodeLaunch, NodeProcess, tail};
use std::path::Path;
use std::process::ExitStatus;
use stemedb_client::NodeClient;
use terminal::failure::CommandFailure;

/// How often a node that ends by itself is started again.
const REVIVALS_MAX: u32 = 20;

/// The processes on a ground.
#[derive(Debug)]
pub struct DemoNodes {
    ground: DemoGround,
    /// By number, from 0.
    pub slots: Vec<NodeSlot>,
}

/// A node, whether it runs or not.
#[derive(Debug)]
pub struct NodeSlot {
    /// How it is started the next time.
    pub launch: NodeLaunch,
    /// Nothing before it is started, and after it was killed.
    pub process: Option<NodeProcess>,
    /// How often it was restarted because it had ended by itself.
    revivals: u32,
}

/// A node that had ended by itself.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct EndedNode {
    /// Which one, from 0.
    pub node: usize,
    /// How it ended.
    pub status: ExitStatus,
    /// Its new process; nothing if it ended too often.
    pub pid: Option<u32>,
}

impl DemoNodes {
    /// A node of `program` at every place, none of which runs yet.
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

    /// Starts a process of `program` at every place.
    ///
    /// # Errors
    ///
    /// Those of [`NodeLaunch::start`]; the nodes that were already started are ended.
    pub fn start(program: &Path, ground: DemoGround) -> Result<Self, CommandFailure> {
        let mut nodes = Self::prepare(program, ground);
        (0..nodes.slots.len()).try_for_each(|node| nodes.start_one(node))?;
        Ok(nodes)
    }

    /// Starts the process of a node, from 0, that does not run.
    ///
    /// # Errors
    ///
    /// Those of [`NodeLaunch::start`].
    pub fn start_one(&mut self, node: usize) -> Result<(), CommandFailure> {
        if let Some(slot) = self.slots.get_mut(node) {
            slot.process = Some(slot.launch.start()?);
        }
        Ok(())
    }

    /// Where they are, by number from 0.
    pub fn places(&self) -> &[DemoNodePlace] {
        self.ground.places()
    }

    /// The folder of all of it.
    pub fn folder(&self) -> &Path {
        self.ground.folder()
    }

    /// The number that the system gave to a node's process, if it runs.
    pub fn pid(&self, node: usize) -> Option<u32> {
        Some(self.slots.get(node)?.process.as_ref()?.pid())
    }

    /// Kills a node, from 0, with SIGKILL.
    ///
    /// # Errors
    ///
    /// Those of [`NodeProcess::kill`].
    pub fn kill(&mut self, node: usize) -> Result<(), CommandFailure> {
        let slot = self.slots.get_mut(node);
        slot.and_then(|slot| slot.process.take())
            .map_or(Ok(()), NodeProcess::kill)
    }

    /// Looks whether all that should run do.
    ///
    /// # Errors
    ///
    /// [`CommandFailure::Failed`] with the end of the log of one that has ended by itself.
    pub fn check_running(&mut self) -> Result<(), CommandFailure> {
        for slot in &mut self.slots {
            if let Some(status) = slot.ended() {
                let place = &slot.launch.place;
                let number = place.number;
                let said = tail(&place.log);
                return Err(CommandFailure::Failed(format!(
                    "node {number} ended by itself with {status}:\n{said}"
                )));
            }
        }
        Ok(())
    }

    /// Whether one of those that should run has ended by itself.
    pub fn has_one_ended(&mut self) -> bool {
        self.slots.iter_mut().any(|slot| slot.ended().is_some())
    }

    /// Starts those again that have ended by themselves, unless they do so again and again.
    ///
    /// # Errors
    ///
    /// Those of [`NodeLaunch::start`].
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
    /// None in practice: the URLs are our own.
    pub fn clients(&self) -> Result<(Vec<NodeClient>, Vec<NodeClient>), CommandFailure> {
        let clients = |url: fn(&DemoNodePlace) -> String| {
            let urls = self.places().iter().map(url);
            urls.map(|url| NodeClient::new(&url))
                .collect::<Result<Vec<_>, _>>()
        };
        let admins = clients(DemoNodePlace::admin_url)?;
        Ok((clients(DemoNodePlace::url)?, admins))
    }

    /// Stops all that run, in order and at the same time.
    ///
    /// # Errors
    ///
    /// The first of those of [`NodeProcess::stop`]; all are ended in any case.
    pub fn stop_all(&mut self) -> Result<(), CommandFailure> {
        let running = self.slots.iter_mut().filter_map(|slot| slot.process.take());
        let mut running: Vec<_> = running.collect();
        running.iter_mut().for_each(NodeProcess::ask_to_stop);
        let stopped: Vec<_> = running.into_iter().map(NodeProcess::stop).collect();
        stopped.into_iter().collect()
    }

    /// Stops all, and gives the ground back.
    ///
    /// # Errors
    ///
    /// Those of [`DemoNodes::stop_all`].
    pub fn stop(mut self) -> Result<DemoGround, CommandFailure> {
        self.stop_all().map(|()| self.ground)
    }
}

impl NodeSlot {
    fn ended(&mut self) -> Option<ExitStatus> {
        self.process.as_mut()?.ended()
    }
}
