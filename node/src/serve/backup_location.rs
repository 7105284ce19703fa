//! The commands that work on backups themselves, and need no node: verify, list, pin and unpin.

use crate::backup::fetch::find_all;
use crate::backup::points::{self, PinError, RestorePoint};
use crate::backup::verify::{VerifyReport, verify};
use crate::backup::{BackupKeys, BackupPin, BackupRepository, RepositoryError};
use crate::failure::NodeFailure;
use host::chain;
use model::clock::CEILING_RESERVE_MS_MAX;
use node_world::World;
use std::path::Path;
use std::time::Duration;
use tokio::runtime::Runtime;

/// A folder or bucket with backups, opened by a command. Its calls block.
#[derive(Debug)]
pub struct BackupLocation {
    address: String,
    world: World,
    pub(super) repository: BackupRepository,
    pub(super) runtime: Runtime,
}

impl BackupLocation {
    /// Opens the backups at `address`. `key_file` has the keys of encrypted ones.
    ///
    /// # Errors
    ///
    /// [`NodeFailure::Failed`] if the keys cannot be read, or the address is unusable.
    pub fn open(address: &str, key_file: Option<&Path>) -> Result<Self, NodeFailure> {
        Self::open_in(World::machine(), address, key_file)
    }

    pub(super) fn open_in(
        world: World,
        address: &str,
        key_file: Option<&Path>,
    ) -> Result<Self, NodeFailure> {
        const FAILED: &str = "cannot open the backups";
        let keys = BackupKeys::read(world.disk.as_ref(), key_file);
        let keys = keys.map_err(|error| NodeFailure::of(FAILED, &error))?;
        let runtime = tokio::runtime::Builder::new_current_thread()
            .enable_all()
            .build();
        let repository = BackupRepository::existing(&world, address, keys);
        Ok(Self {
            address: address.to_owned(),
            repository: repository.map_err(|error| NodeFailure::of(FAILED, &error))?,
            runtime: runtime.map_err(|error| NodeFailure::of(FAILED, &error))?,
            world,
        })
    }

    /// Reads all that a restore would read, and reports what is damaged or missing.
    ///
    /// # Errors
    ///
    /// [`NodeFailure::Failed`] if there is no backup, or the repository cannot be read.
    pub fn verify(&self) -> Result<VerifyReport, NodeFailure> {
        let report = self.runtime.block_on(verify(&self.repository));
        let report = report.map_err(|error| NodeFailure::of("cannot verify the backup", &error))?;
        report.ok_or_else(|| self.has_no_backup())
    }

    /// Lists the pins and the last backup of each day, by cluster and time.
    ///
    /// # Errors
    ///
    /// [`NodeFailure::Failed`] if there is no backup, or the repository cannot be read.
    pub fn points(&self) -> Result<Vec<RestorePoint>, NodeFailure> {
        let points = self.runtime.block_on(points::list(&self.repository));
        let points = points.map_err(unreadable)?;
        (Some(points).filter(|it| !it.is_empty())).ok_or_else(|| self.has_no_backup())
    }

    /// Pins the time `at_ms`, or the present, of the cluster whose id starts with `cluster`.
    ///
    /// # Errors
    ///
    /// [`NodeFailure::Refused`] if the name is taken or malformed, or the cluster is not clear.
    pub fn pin(
        &self,
        name: &str,
        cluster: Option<&str>,
        at_ms: Option<u64>,
    ) -> Result<(BackupPin, RestorePoint), NodeFailure> {
        // After a restart, a node's stamps are ahead of the clock. So the present is pinned a
        // little ahead, and the call returns once that time has passed on slow clocks too.
        const SLOW_CLOCK_MS_MAX: u64 = 1_000;
        let slack_ms = at_ms.map_or(SLOW_CLOCK_MS_MAX, |_| 1);
        let lead_ms = at_ms.map_or(CEILING_RESERVE_MS_MAX, |_| 0);
        let now_ms = self.world.clock.wall_ms() + lead_ms;
        self.runtime.block_on(async {
            let pinned = points::pin(&self.repository, name, cluster, at_ms, now_ms).await?;
            let left_ms = (now_ms + slack_ms).saturating_sub(self.world.clock.wall_ms());
            tokio::time::sleep(Duration::from_millis(left_ms)).await;
            Ok(pinned)
        })
    }

    /// Removes a pin, so that its snapshots expire.
    ///
    /// # Errors
    ///
    /// [`NodeFailure::Refused`] unless exactly one pin has that name, or if the location has
    /// backups of another cluster too and `cluster` is not given.
    pub fn unpin(&self, name: &str, cluster: Option<&str>) -> Result<BackupPin, NodeFailure> {
        self.runtime.block_on(async {
            let pin = points::find_pin(&self.repository, name, cluster).await?;
            let found = find_all(&self.repository).await.map_err(unreadable)?;
            let mut clusters = found.iter().filter_map(|it| it.head.cluster.as_ref());
            if cluster.is_none() && clusters.any(|id| *id != pin.cluster) {
                return Err(NodeFailure::Refused(format!(
                    "this location holds backups of several clusters: to remove the pin {name}, \
                     confirm its cluster with --cluster {}",
                    pin.cluster
                )));
            }
            self.repository.remove_pin(&pin).await.map_err(unreadable)?;
            Ok(pin)
        })
    }

    pub(super) fn has_no_backup(&self) -> NodeFailure {
        NodeFailure::Failed(format!("there is no backup in {}", self.address))
    }
}

/// A lost object refuses a command, and any other error of the repository may pass.
pub(super) fn unreadable(error: RepositoryError) -> NodeFailure {
    if error.is_lasting() {
        NodeFailure::Refused(chain(&error))
    } else {
        NodeFailure::of("cannot use the backups", &error)
    }
}

impl From<PinError> for NodeFailure {
    fn from(error: PinError) -> Self {
        match error {
            PinError::Refused(why) => Self::Refused(why),
            PinError::Repository(error) => unreadable(error),
        }
    }
}
