//! The environment of a demo's nodes: folders, ports and the cluster key.
//!
//! It starts nothing. On request it removes the temporary folder that it made.

use crate::identity::secrets::write_cluster_key;
use node::settings::Settings;
use std::fs::{self, DirBuilder};
use std::io;
use std::net::{Ipv4Addr, SocketAddr, TcpListener, UdpSocket};
use std::os::unix::fs::DirBuilderExt as _;
use std::path::{Path, PathBuf};
use terminal::failure::CommandFailure;

/// Distance between the first ports of consecutive nodes.
const PORTS_APART: u16 = 10;
/// Number of ports per node: client, admin, RPC and gossip.
const PORTS: u16 = 4;
/// Start of the range that is searched for free ports.
const FREE_FROM: u16 = 20_000;
/// End of the range that is searched for free ports. It is below Linux's ephemeral ports.
const FREE_TO: u16 = 32_000;
/// Maximum number of attempts to find free ports.
const TRIES_MAX: u32 = 64;

/// The addresses for clients and for operators that nodes and commands use by default.
pub(super) fn default_addresses() -> [SocketAddr; 2] {
    let defaults = Settings::default();
    [defaults.bind_addr, defaults.admin_addr]
}

/// The paths and addresses of one demo node.
#[derive(Clone, Debug)]
pub struct DemoNodePlace {
    /// The node's number, starting at 1.
    pub number: usize,
    /// The node's data folder.
    pub data_dir: PathBuf,
    /// The file that receives the node's output.
    pub log: PathBuf,
    /// The address of the client listener.
    pub client: SocketAddr,
    /// The address of the admin listener.
    pub admin: SocketAddr,
    rpc: SocketAddr,
    gossip: SocketAddr,
}

impl DemoNodePlace {
    /// The URL of the node's client listener.
    pub fn url(&self) -> String {
        format!("http://{}", self.client)
    }

    /// The URL of the node's admin listener.
    pub fn admin_url(&self) -> String {
        format!("http://{}", self.admin)
    }

    /// The path of the node's log file, for display.
    pub(super) fn said_in(&self) -> String {
        self.log.display().to_string()
    }
}

/// The folder, ports and cluster key of all nodes of a demo.
#[derive(Debug)]
pub struct DemoGround {
    folder: PathBuf,
    is_temporary: bool,
    places: Vec<DemoNodePlace>,
    cluster_key: PathBuf,
}

impl DemoGround {
    /// Assigns paths and ports to `nodes` nodes, under `folder` or a new temporary folder. Ports
    /// start at `base_port`, ten per node; without it, free ports are chosen.
    ///
    /// # Errors
    ///
    /// [`CommandFailure::Usage`] if the folder is not empty or a port would exceed 65,535.
    /// [`CommandFailure::Failed`] if the folder cannot be created, or no free ports or random
    /// numbers are available.
    pub fn prepare(
        folder: Option<&Path>,
        base_port: Option<u16>,
        nodes: usize,
    ) -> Result<Self, CommandFailure> {
        let ports = match base_port {
            Some(base) => ports_from(base, nodes).ok_or_else(|| {
                CommandFailure::Usage(format!("not enough ports for {nodes} nodes from {base} on"))
            })?,
            None => free_ports(nodes).map_err(|error| {
                CommandFailure::of("cannot get free ports from the system", &error)
            })?,
        };
        let temporary = std::env::temp_dir().join(format!("stemedb-demo-{}", std::process::id()));
        let path = folder.unwrap_or(&temporary);
        claim_folder(path)?;
        let cluster_key = path.join("cluster.key");
        write_cluster_key(&cluster_key)?;
        let places = ports
            .into_iter()
            .zip(1..)
            .map(|([client, admin, rpc, gossip], number)| DemoNodePlace {
                number,
                data_dir: path.join(format!("node-{number}")),
                log: path.join(format!("node-{number}.log")),
                client,
                admin,
                rpc,
                gossip,
            });
        let places = places.collect();
        Ok(Self {
            folder: path.to_owned(),
            is_temporary: folder.is_none(),
            places,
            cluster_key,
        })
    }

    /// Moves the first node to the default ports if both are free, so that commands find it without
    /// flags. Returns whether they were free.
    pub fn take_default_ports(&mut self) -> bool {
        let addresses = default_addresses();
        let are_free = addresses.iter().all(|it| TcpListener::bind(it).is_ok());
        if let Some(first) = self.places.first_mut().filter(|_| are_free) {
            [first.client, first.admin] = addresses;
        }
        are_free
    }

    /// The paths and addresses of all nodes, ordered by node number.
    pub fn places(&self) -> &[DemoNodePlace] {
        &self.places
    }

    /// The folder that holds all files of the demo.
    pub fn folder(&self) -> &Path {
        &self.folder
    }

    /// The settings of the node at `place`, as environment variables. A single node runs
    /// standalone; several nodes bootstrap a cluster together.
    pub fn variables(&self, place: &DemoNodePlace) -> Vec<(&'static str, String)> {
        let mut variables = vec![
            ("STEMEDB_DATA_DIR", place.data_dir.display().to_string()),
            ("STEMEDB_BIND_ADDR", place.client.to_string()),
            ("STEMEDB_ADMIN_ADDR", place.admin.to_string()),
        ];
        if self.places.len() > 1 {
            let others = self
                .places
                .iter()
                .filter(|other| other.number != place.number);
            let seeds: Vec<_> = others.map(|other| other.gossip.to_string()).collect();
            variables.extend([
                ("STEMEDB_RPC_ADDR", place.rpc.to_string()),
                ("STEMEDB_GOSSIP_ADDR", place.gossip.to_string()),
                ("STEMEDB_SEEDS", seeds.join(",")),
                ("STEMEDB_BOOTSTRAP_EXPECT", self.places.len().to_string()),
                (
                    "STEMEDB_CLUSTER_KEY_FILE",
                    self.cluster_key.display().to_string(),
                ),
            ]);
        }
        variables
    }

    /// Removes the folder if it is a temporary one.
    ///
    /// # Errors
    ///
    /// [`CommandFailure::Failed`] if the folder cannot be removed.
    pub fn remove(self) -> Result<(), CommandFailure> {
        if !self.is_temporary {
            return Ok(());
        }
        let failed =
            |error| CommandFailure::of(format!("cannot remove {}", self.folder.display()), &error);
        fs::remove_dir_all(&self.folder).map_err(failed)
    }
}

/// Creates the folder, or accepts an existing one if it is empty.
fn claim_folder(path: &Path) -> Result<(), CommandFailure> {
    let made = DirBuilder::new()
        .recursive(true)
        .mode(0o700)
        .create(path)
        .and_then(|()| {
            let mut names = fs::read_dir(path)?.map(|entry| entry.map(|it| it.file_name()));
            names
                .find(|name| !name.as_ref().is_ok_and(host::is_system_file))
                .transpose()
        });
    match made {
        Ok(None) => Ok(()),
        Ok(Some(_)) => Err(CommandFailure::Usage(format!(
            "{} is not empty: a demo needs an empty folder; name another folder, or start the \
             nodes in it with `stemedb serve`",
            path.display()
        ))),
        Err(error) => Err(CommandFailure::of(
            format!("cannot make {}", path.display()),
            &error,
        )),
    }
}

/// The ports of each node: clients, admin, RPC, gossip.
type NodePorts = [SocketAddr; PORTS as usize];

fn local(port: u16) -> SocketAddr {
    (Ipv4Addr::LOCALHOST, port).into()
}

fn ports_from(base: u16, nodes: usize) -> Option<Vec<NodePorts>> {
    let first = |node| base.checked_add(u16::try_from(node).ok()?.checked_mul(PORTS_APART)?);
    let ports = |node| {
        let first: u16 = first(node)?;
        first.checked_add(PORTS - 1)?;
        Some([0, 1, 2, 3].map(|offset| local(first + offset)))
    };
    (base > 0).then(|| (0..nodes).map(ports).collect())?
}

/// Finds free ports outside the ephemeral range, so that the system does not assign one to another
/// program while its node is down.
fn free_ports(nodes: usize) -> io::Result<Vec<NodePorts>> {
    let mut last = io::Error::from(io::ErrorKind::AddrInUse);
    for _ in 0..TRIES_MAX {
        let mut draw = [0; 2];
        getrandom::fill(&mut draw).map_err(io::Error::other)?;
        let base = FREE_FROM + u16::from_le_bytes(draw) % (FREE_TO - FREE_FROM);
        let ports = ports_from(base, nodes).unwrap_or_default();
        match ports.iter().try_for_each(are_free) {
            Ok(()) => return Ok(ports),
            Err(error) => last = error,
        }
    }
    Err(last)
}

fn are_free([client, admin, rpc, gossip]: &NodePorts) -> io::Result<()> {
    for stream in [client, admin, rpc] {
        TcpListener::bind(stream)?;
    }
    UdpSocket::bind(gossip).map(drop)
}

#[cfg(test)]
mod tests {
    use super::*;
    use std::os::unix::fs::PermissionsExt as _;

    #[test]
    fn three_nodes_know_only_each_other() {
        let folder = tempfile::tempdir().unwrap();
        let ground = DemoGround::prepare(Some(&folder.path().join("new")), Some(18180), 3).unwrap();
        let environment = |number: usize| {
            let variables = ground.variables(&ground.places()[number - 1]);
            let lines = variables
                .iter()
                .map(|(name, value)| format!("{name}={value}\n"))
                .collect::<String>();
            lines.replace(folder.path().to_str().unwrap(), "FOLDER")
        };
        expect_test::expect![[r#"
            STEMEDB_DATA_DIR=FOLDER/new/node-2
            STEMEDB_BIND_ADDR=127.0.0.1:18190
            STEMEDB_ADMIN_ADDR=127.0.0.1:18191
            STEMEDB_RPC_ADDR=127.0.0.1:18192
            STEMEDB_GOSSIP_ADDR=127.0.0.1:18193
            STEMEDB_SEEDS=127.0.0.1:18183,127.0.0.1:18203
            STEMEDB_BOOTSTRAP_EXPECT=3
            STEMEDB_CLUSTER_KEY_FILE=FOLDER/new/cluster.key
        "#]]
        .assert_eq(&environment(2));
        let key = folder.path().join("new/cluster.key");
        assert_eq!(
            fs::metadata(&key).unwrap().permissions().mode() & 0o777,
            0o600
        );
        node::cluster_key::ClusterKeyFile::read(&storage::disk::StdDisk, &key).unwrap();
    }

    #[test]
    fn a_node_alone_has_no_cluster_settings() {
        let folder = tempfile::tempdir().unwrap();
        let ground = DemoGround::prepare(Some(folder.path()), None, 1).unwrap();
        let names: Vec<_> = ground
            .variables(&ground.places()[0])
            .into_iter()
            .map(|(name, _)| name)
            .collect();
        assert_eq!(
            names,
            [
                "STEMEDB_DATA_DIR",
                "STEMEDB_BIND_ADDR",
                "STEMEDB_ADMIN_ADDR"
            ]
        );
    }

    #[test]
    fn free_ports_lie_below_the_ephemeral_range() {
        let ports = free_ports(3).unwrap();
        assert_eq!(ports.len(), 3);
        assert!(
            ports
                .iter()
                .flatten()
                .all(|address| (FREE_FROM..32_768).contains(&address.port()))
        );
        let taken = TcpListener::bind(ports[1][2]).unwrap();
        assert!(are_free(&ports[1]).is_err());
        drop(taken);
    }

    #[test]
    fn a_folder_that_holds_something_and_ports_that_do_not_exist_are_refused() {
        let folder = tempfile::tempdir().unwrap();
        fs::write(folder.path().join("mine"), "x").unwrap();
        assert!(matches!(
            DemoGround::prepare(Some(folder.path()), None, 3),
            Err(CommandFailure::Usage(_))
        ));
        assert!(matches!(
            DemoGround::prepare(None, Some(65_530), 3),
            Err(CommandFailure::Usage(_))
        ));
        assert_eq!(ports_from(0, 1), None);
        assert!(ports_from(65_532, 1).is_some() && ports_from(65_533, 1).is_none());
    }

    #[test]
    fn a_temporary_folder_is_removed_and_a_named_one_is_kept() {
        let ground = DemoGround::prepare(None, None, 1).unwrap();
        let path = ground.folder().to_owned();
        assert!(path.is_dir());
        ground.remove().unwrap();
        assert!(!path.exists());
        let named = tempfile::tempdir().unwrap();
        DemoGround::prepare(Some(named.path()), None, 1)
            .unwrap()
            .remove()
            .unwrap();
        assert!(named.path().is_dir());
    }
}
